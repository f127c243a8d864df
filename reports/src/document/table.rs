//! Tables within a document. A table is built column by column, so that each header stands next to its values.

use num_traits::AsPrimitive;

use super::{Block, Mark};
use crate::human;

/// A finished table. [`TableBuilder`] creates it.
#[derive(Default)]
pub struct Table {
    /// The name that screen readers announce. It is not displayed.
    pub(crate) caption: String,
    /// The heading above all columns of numbers, such as the key whose values they are; may be empty.
    pub(crate) numbers_heading: String,
    /// Whether the last column explains its row. If it has no room in the terminal, it moves below each row.
    pub(crate) has_notes: bool,
    /// The columns from left to right. All have the same number of cells.
    pub(crate) columns: Vec<Column>,
}

/// A header and the cells below it.
pub(crate) struct Column {
    pub title: String,
    /// The tooltip of the header; may be empty.
    pub help: String,
    /// Whether the cells are numbers, which are right-aligned.
    pub is_number: bool,
    pub cells: Vec<TableCell>,
}

/// The content of one row in one column.
#[derive(Clone, Default, PartialEq)]
pub struct TableCell {
    /// The content; may be empty.
    pub text: String,
    /// A second line, shown only in HTML.
    pub subtext: String,
    /// The number that `text` shows, if any.
    pub value: Option<f64>,
    /// A symbol in front of the text.
    pub mark: Option<Mark>,
}

impl<T: Into<String>> From<T> for TableCell {
    fn from(text: T) -> Self {
        TableCell {
            text: text.into(),
            ..TableCell::default()
        }
    }
}

impl TableCell {
    /// Shows `value` in the given format, or a dash for `None`.
    pub fn number(value: Option<f64>, format: impl Fn(f64) -> String) -> Self {
        TableCell {
            value,
            ..value.map_or("–".into(), format).into()
        }
    }

    /// Returns the text, after the symbol of the mark.
    pub(crate) fn marked_text(&self) -> String {
        self.mark.unwrap_or(Mark::Unmarked).before(&self.text)
    }

    /// Shows a count with separators, such as `1,200`.
    pub fn count(count: impl AsPrimitive<f64>) -> Self {
        TableCell::number(Some(count.as_()), human::count)
    }
}

impl Table {
    pub(crate) fn row_count(&self) -> usize {
        self.columns.first().map_or(0, |column| column.cells.len())
    }
}

/// Builds a table that has one row for each `R`.
pub struct TableBuilder<R> {
    rows: Vec<R>,
    pub(crate) table: Table,
}

impl<R> TableBuilder<R> {
    /// Starts a table without columns. Only screen readers announce the `caption`.
    pub fn new(caption: &str, rows: impl IntoIterator<Item = R>) -> Self {
        TableBuilder {
            rows: rows.into_iter().collect(),
            table: Table {
                caption: caption.into(),
                ..Table::default()
            },
        }
    }

    /// Adds a column of text.
    pub fn text<C: Into<TableCell>>(&mut self, title: &str, cell: impl Fn(&R) -> C) -> &mut Self {
        let cells = self.rows.iter().map(|row| cell(row).into()).collect();
        self.table.columns.push(Column {
            title: title.into(),
            help: String::new(),
            is_number: false,
            cells,
        });
        self
    }

    /// Adds a column of numbers.
    pub fn number(&mut self, title: &str, cell: impl Fn(&R) -> TableCell) -> &mut Self {
        self.text(title, cell).last_column().is_number = true;
        self
    }

    /// Sets the tooltip of the column that was added last.
    pub fn help(&mut self, help: &str) -> &mut Self {
        self.last_column().help = help.into();
        self
    }

    fn last_column(&mut self) -> &mut Column {
        self.table.columns.last_mut().expect("a column was added")
    }

    /// Removes the number columns that are 0 or empty in every row.
    pub fn remove_zero_columns(&mut self) {
        let is_set = |cell: &TableCell| cell.value.is_some_and(|value| value != 0.0);
        self.table
            .columns
            .retain(|column| !column.is_number || column.cells.iter().any(is_set));
    }

    /// Returns the table as a block, and leaves the builder without columns.
    pub fn build(&mut self) -> Block {
        Block::Table(std::mem::take(&mut self.table))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn columns_of_zeros_are_removed() {
        let mut builder = TableBuilder::new("", [(1, None), (0, Some(0.0))]);
        builder
            .text("x", |_| "x")
            .number("a", |&(count, _)| TableCell::count(count));
        builder.number("b", |&(_, zero)| TableCell::number(zero, human::count));
        builder.remove_zero_columns();
        assert_eq!(builder.table.columns[1].title, "a");
        assert_eq!(
            (builder.table.columns.len(), builder.table.row_count()),
            (2, 2)
        );
    }
}
