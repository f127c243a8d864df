//! Buffers CSV rows, so that only complete rows reach a file.

use std::fmt::{self, Display, Write};

use super::Column;

/// Nanoseconds, written as milliseconds with six decimals.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Millis(pub u64);

impl Display for Millis {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}.{:06}", self.0 / 1_000_000, self.0 % 1_000_000)
    }
}

/// A statistic, written with at most nine significant digits so that it is the same on every machine.
#[derive(Clone, Copy, Debug)]
pub struct Digits(pub f64);

impl Display for Digits {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if self.0 == 0.0 || !self.0.is_finite() {
            return f.write_str("0");
        }
        let rounded: f64 = format!("{:.8e}", self.0).parse().map_err(|_| fmt::Error)?;
        write!(f, "{rounded}")
    }
}

/// Collects rows in the format of RFC 4180.
pub struct Rows {
    writer: csv::Writer<Vec<u8>>,
    /// A reused buffer for formatting one value.
    scratch: String,
    /// The approximate size of the buffered rows. It ignores quoting.
    bytes: usize,
}

impl Default for Rows {
    fn default() -> Self {
        Rows {
            writer: new_writer(),
            scratch: String::new(),
            bytes: 0,
        }
    }
}

fn new_writer() -> csv::Writer<Vec<u8>> {
    csv::WriterBuilder::new()
        .has_headers(false)
        .terminator(csv::Terminator::CRLF)
        .buffer_capacity(4 * 1024)
        .from_writer(Vec::new())
}

impl Rows {
    /// Returns the header line of a file.
    pub fn header(columns: &[Column]) -> Vec<u8> {
        let mut rows = Rows::default();
        columns.iter().for_each(|column| rows.text(&column.name));
        rows.end();
        rows.take()
    }

    /// Adds a field of text.
    pub fn text(&mut self, text: &str) {
        self.bytes += text.len() + 1;
        self.writer
            .write_field(text)
            .expect("writing to a Vec cannot fail");
    }

    /// Formats a value and adds it as a field.
    pub fn value(&mut self, value: impl Display) {
        let mut scratch = std::mem::take(&mut self.scratch);
        scratch.clear();
        write!(scratch, "{value}").expect("writing to a String cannot fail");
        self.text(&scratch);
        self.scratch = scratch;
    }

    /// Ends the row.
    pub fn end(&mut self) {
        self.writer
            .write_record(None::<&[u8]>)
            .expect("every row of a table has the same number of fields");
    }

    /// Returns the approximate size of the buffered rows, in bytes.
    pub fn buffered_bytes(&self) -> usize {
        self.bytes
    }

    /// Removes and returns the buffered rows. Call it only between rows.
    pub fn take(&mut self) -> Vec<u8> {
        self.bytes = 0;
        let writer = std::mem::replace(&mut self.writer, new_writer());
        writer.into_inner().expect("writing to a Vec cannot fail")
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn special_characters_are_quoted() {
        let mut rows = Rows::default();
        for text in ["plain", "a,b", "say \"hi\"", "two\nlines", "日本", ""] {
            rows.text(text);
        }
        rows.end();
        assert_eq!(
            String::from_utf8(rows.take()).unwrap(),
            "plain,\"a,b\",\"say \"\"hi\"\"\",\"two\nlines\",日本,\r\n"
        );
        assert!(rows.take().is_empty());
    }

    #[test]
    fn milliseconds_keep_every_nanosecond() {
        assert_eq!(Millis(20_030_000_000).to_string(), "20030.000000");
        assert_eq!(Millis(1).to_string(), "0.000001");
        assert_eq!(Millis(u64::MAX).to_string(), "18446744073709.551615");
    }

    #[test]
    fn statistics_have_nine_digits() {
        for (value, wanted) in [
            (0.0, "0"),
            (-0.0, "0"),
            (0.1 + 0.2, "0.3"),
            (1.0 / 3.0, "0.333333333"),
            (123_456_789_012.0, "123456789000"),
            (-2.5, "-2.5"),
            (20_030.0, "20030"),
        ] {
            assert_eq!(Digits(value).to_string(), wanted);
        }
    }
}
