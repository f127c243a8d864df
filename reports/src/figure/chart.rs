//! Draws a [`Figure`] as SVG. This is the only file that uses the plotting library kuva.
//!
//! A `Sheet` is filled from top to bottom: the title, the legend, the panels and the caption. kuva draws the axes and
//! the data of each [`FigureRow`], and this file places all other text.
//!
//! Lengths are in pixels (1/96 inch), and y grows downwards. Text widths are estimates, because no font is measured.

use std::sync::Arc;

use isrlab_scenarios::printable::escape;
use itertools::Itertools;
use kuva::backend::svg::SvgBackend;
use kuva::plot::legend::{LegendEntry, LegendShape};
use kuva::prelude::{
    BandPlot, ColorMap, Layout, LinePlot, LineStyle, MarkerShape, Plot, ScatterPlot, Theme,
    TickFormat,
};
use kuva::render::render::{Primitive, Scene, TextAnchor, render_legend_at, render_multiple};
use serde::Serialize;

use super::model::{
    ALL, ColourBar, Data, ErrorBar, Extent, Figure, FigureRow, GREY, INK, Marker, Panel, Point,
    Series, by_start, extent,
};
use super::reduce::{BandPoint, clipped, envelope};
use super::scale::Scale;
use crate::human;

/// The default width of a figure: 180 mm, the text width of a printed page.
pub(crate) const WIDTH: f64 = 680.0;
/// The minimum and the maximum width of a drawing. A requested width is clamped to this range.
const WIDTH_MIN: f64 = 320.0;
const WIDTH_MAX: f64 = 4_000.0;
/// A range of the x axis that is shorter than this counts as empty. On a time axis, this is a microsecond.
const X_RANGE_MIN: f64 = 1e-3;
/// Each margin takes at most this share of a panel's width, so that long labels leave room for the plot.
const MARGIN_SHARE_MAX: f64 = 0.35;
/// A figure narrower than this stacks its panels in one column, and has no legends beside its plots.
const COLUMNS_WIDTH_MIN: f64 = 480.0;
const PADDING: f64 = 10.0;
const FONT_SIZE: u32 = 10;
const TITLE_FONT_SIZE: u32 = 13;
/// The mean width of a character, as a fraction of the font size. This is a high estimate for Helvetica.
const CHARACTER_WIDTH: f64 = 0.53;
/// The factor of extra room for text at the edge of a figure, because the reader may only have a wide font, such as
/// DejaVu Sans.
const WIDE_FONT: f64 = 1.1;
/// The factor by which bold text is wider than normal text.
const BOLD: f64 = 1.1;
const LINE_HEIGHT: f64 = 14.0;
/// The width of the symbol in front of a legend's text.
const SYMBOL_WIDTH: f64 = 25.0;
const FAULT_COLOUR: &str = "#e6e8eb";
const FAULT_START_COLOUR: &str = "#b9c0c7";
const GRID_COLOUR: &str = "#d5d9dd";
/// The maximum number of fault periods whose starts are marked with vertical lines. More lines would merge, so a panel
/// with more periods gets no such lines.
const FAULT_STARTS_MAX: usize = 30;
/// The least distance between the ticks of a numeric x axis, which leaves room for their labels.
const X_TICK_DISTANCE_MIN: f64 = 55.0;
/// The free space between the labels of two ticks.
const LABEL_GAP: f64 = 7.0;
/// A series with more markers than this gets smaller markers, so that they overlap less.
const LARGE_MARKERS_MAX: usize = 50;
/// A legend shows a bar as a line if the bar fills less than this share of the height of its lane. A lane is the
/// horizontal band of one name on a named y axis.
const THIN_BAR: f64 = 0.5;
/// The maximum number of text lines for the names of the injected faults above a panel.
const FAULT_LINES_MAX: usize = 8;
const BAND_OPACITY: f64 = 0.3;
const LIMIT_DASH: &str = "4 3";

/// An SVG document, with the position and the range of its x axis.
#[derive(Serialize)]
pub struct Drawing {
    pub(crate) svg: String,
    /// The left edge, top edge, width and height of each row's plot, panel by panel.
    #[serde(skip)]
    pub(crate) plots: Vec<[f64; 4]>,
    /// The margins beside the x axis, as shares of a panel's width.
    left: f64,
    right: f64,
    /// The values at the ends of the x axis.
    range: Extent,
    /// The number of lines that the legend above the panels takes.
    legend_lines: usize,
}

/// Returns the colour of a heat map for a fraction from 0 to 1.
pub(crate) fn heat(fraction: f64) -> String {
    ColorMap::Blues.map(0.1 + 0.9 * fraction)
}

impl Figure {
    /// Returns the name and the content of the figure's SVG file.
    pub fn svg_file(&self) -> (String, String) {
        (format!("{}.svg", self.name), self.draw(WIDTH, ALL).svg)
    }

    fn is_strip(&self) -> bool {
        self.title.is_empty()
    }

    /// Draws the part of the figure whose x is within `range`, or the whole figure if that part is empty.
    ///
    /// `width` is in pixels, and is clamped to the range from 320 to 4,000.
    pub fn draw(&self, width: f64, range: Extent) -> Drawing {
        self.draw_in_columns(self.columns, width, range)
    }

    /// Draws the whole figure for a wide screen. To save height, even panels with a time axis are placed side by side.
    pub(crate) fn draw_wide(&self, width: f64) -> Drawing {
        // Three columns are narrow, so use them only for exactly three panels, which then fit side by side.
        let columns = if self.panels.len() == 3 { 3 } else { 2 };
        self.draw_in_columns(self.columns.max(columns), width, ALL)
    }

    fn draw_in_columns(&self, columns_max: usize, width: f64, range: Extent) -> Drawing {
        let width = width.clamp(WIDTH_MIN, WIDTH_MAX);
        let columns = if width < COLUMNS_WIDTH_MIN {
            1
        } else {
            columns_max.min(self.panels.len()).max(1)
        };
        let panel_width = width / columns as f64;
        let mut sheet = Sheet::new(self, width, columns, self.visible_range(range));
        sheet.choose_margins(panel_width);
        sheet.header();

        // Draw all headings of adjacent panels first, so that the panels start at the same height.
        sheet.width = panel_width;
        for panels in self.panels.chunks(columns) {
            sheet.side_by_side(panels, Sheet::heading);
            sheet.side_by_side(panels, Sheet::panel);
        }

        sheet.panel_left = 0.0;
        sheet.width = width;
        if !self.is_strip() {
            sheet.caption();
        }

        let height = sheet.cursor_y.ceil() + 6.0;
        Drawing {
            svg: self.svg_of(sheet.scene, width, height),
            left: sheet.margin_left / panel_width,
            right: sheet.margin_right / panel_width,
            range: sheet.x_range,
            plots: sheet.plots,
            legend_lines: sheet.legend_lines,
        }
    }

    /// Returns the part of the x axis within a range, or the whole axis if that part is empty.
    fn visible_range(&self, (from, to): Extent) -> Extent {
        let (first, last) = self.x_range;
        let from = from.max(first);
        let to = to.min(last);
        if to - from >= X_RANGE_MIN {
            (from, to)
        } else {
            self.x_range
        }
    }

    /// Converts the finished scene to an SVG document that a page can scale.
    fn svg_of(&self, scene: Scene, width: f64, height: f64) -> String {
        let scene = Scene {
            height,
            font_family: Some("Helvetica, Arial, Liberation Sans, sans-serif".into()),
            text_color: Some(INK.into()),
            ..scene
        };
        let svg = SvgBackend::new().with_pretty(true).render_scene(&scene);

        // Remove attributes that have no effect, to shorten the file.
        let svg = escape(&svg)
            .replace(r#" stroke="none" stroke-width="0""#, "")
            .replace(r#" fill-opacity="1""#, "");

        let stretch = if self.is_strip() {
            " preserveAspectRatio=\"none\""
        } else {
            ""
        };
        let opening = format!("<svg viewBox=\"0 0 {width} {height}\"{stretch}");
        svg.replacen("<svg", &opening, 1)
    }
}

/// Estimates the width of a text at [`FONT_SIZE`].
fn text_width(text: &str) -> f64 {
    textwrap::core::display_width(text) as f64 * CHARACTER_WIDTH * f64::from(FONT_SIZE)
}

/// Returns the width of the widest text, or 0 if there are no texts.
fn widest(texts: impl IntoIterator<Item: AsRef<str>>) -> f64 {
    let (_, widest) = extent(texts.into_iter().map(|text| text_width(text.as_ref())));
    widest
}

/// Breaks a text into lines that fit into `width` at the font size `size`.
///
/// Replaces control characters, which XML forbids, and escapes `$`, which starts a formula in kuva.
fn wrapped(text: &str, width: f64, size: u32) -> Vec<String> {
    let text = text.replace(char::is_control, " ");
    let lines = textwrap::wrap(
        &text,
        (width / CHARACTER_WIDTH / f64::from(size)).round() as usize,
    );
    lines
        .iter()
        .filter(|line| !line.is_empty())
        .map(|line| line.replace('$', "\\$"))
        .collect()
}

/// Whether a row shows the labels of the x axis. Only the last row of a panel shows them.
#[derive(Clone, Copy, PartialEq)]
enum XLabels {
    Shown,
    Hidden,
}

/// A figure that is being drawn from top to bottom.
struct Sheet<'a> {
    scene: Scene,
    figure: &'a Figure,
    /// Each row with the range of its visible values.
    extents: Vec<(&'a FigureRow, Extent)>,
    /// The visible range of x, in data units.
    x_range: Extent,
    /// The number of panels side by side.
    columns: usize,
    /// The left edge of the current panel.
    panel_left: f64,
    /// The width of the current panel, or of the whole figure while its header or caption is drawn.
    width: f64,
    /// The margins beside the x axis.
    margin_left: f64,
    margin_right: f64,
    /// The top of the free space.
    cursor_y: f64,
    /// Whether a line had too many points to draw, so that a shaded band shows their range. The caption then explains
    /// the band.
    has_envelope: bool,
    /// See [`Drawing::plots`].
    plots: Vec<[f64; 4]>,
    legend_lines: usize,
}

impl<'a> Sheet<'a> {
    /// Creates an empty sheet for the part of a figure within the range `x`.
    fn new(figure: &'a Figure, width: f64, columns: usize, x: Extent) -> Self {
        Sheet {
            scene: Scene::new(width, 0.0),
            figure,
            extents: figure.rows().map(|row| (row, row.extent(x))).collect(),
            x_range: x,
            columns,
            panel_left: 0.0,
            width,
            margin_left: 0.0,
            margin_right: 0.0,
            cursor_y: 0.0,
            has_envelope: false,
            plots: Vec::new(),
            legend_lines: 0,
        }
    }

    /// Sets the left margin to fit the labels of the y axes, and the right margin to fit the names of the lines. All
    /// rows get the same margins, so that they stay aligned.
    fn choose_margins(&mut self, panel_width: f64) {
        let figure = self.figure;
        let margin_max = MARGIN_SHARE_MAX * panel_width;

        let ticks = figure
            .rows()
            .flat_map(|row| row.y.ticks(self.y_range(row), row.height));
        let label_width = widest(ticks.map(|(_, label)| label));
        self.margin_left = (label_width + 2.0 * PADDING).min(margin_max);

        self.margin_right = 2.0 * PADDING;
        if !self.has_one_legend() {
            let lines = figure.series().filter(|series| series.is_named_line());
            let widths =
                lines.map(|line| WIDE_FONT * text_width(&line.name) + SYMBOL_WIDTH + PADDING);
            self.margin_right = widths.fold(self.margin_right, f64::max).min(margin_max);
        }
    }

    /// Draws everything above the panels: the title, the colour bar and the legend.
    fn header(&mut self) {
        let figure = self.figure;
        if !figure.is_strip() {
            self.cursor_y = 4.0;
            self.paragraph(&figure.title, TITLE_FONT_SIZE);
        }
        if let Some(bar) = &figure.colour_bar {
            self.colour_bar(bar);
        }

        // This series is only the legend entry for the shading of faults, so it needs no data.
        let fault = Series::new("fault", FAULT_COLOUR, Data::Spans(ALL, Vec::new()));
        let named = figure.series().filter(|series| !series.name.is_empty());
        let (lines, mut entries): (Vec<&Series>, Vec<&Series>) =
            named.partition(|series| series.is_named_line());
        if self.has_one_legend() {
            entries.extend(lines);
        }
        if figure.panels.iter().any(|panel| !panel.faults.is_empty()) {
            entries.push(&fault);
        }
        self.legend(figure.legend.iter().chain(entries));
    }

    fn caption(&mut self) {
        let figure = self.figure;
        let mut sentences = figure.caption.iter().map(String::as_str).collect_vec();
        if self.has_envelope {
            sentences.push("Shading below a line: the range from minimum to maximum.");
        }
        self.cursor_y += 6.0;
        self.paragraph(&sentences.join(" "), FONT_SIZE);
    }
}

impl Sheet<'_> {
    /// Whether the legend at the top also names the lines. Otherwise each row has a legend of its lines on its right.
    fn has_one_legend(&self) -> bool {
        let has_narrow_panels = self.columns > 1 || self.scene.width < COLUMNS_WIDTH_MIN;
        has_narrow_panels || self.figure.is_strip() || !self.figure.legend_title.is_empty()
    }

    fn plot_width(&self) -> f64 {
        self.width - self.margin_left - self.margin_right
    }

    /// Converts an x in data units to pixels from the left edge of the panel.
    fn x_of(&self, x: f64) -> f64 {
        let (from, to) = self.x_range;
        self.margin_left + self.plot_width() * (x - from) / (to - from)
    }

    /// Clips `spans` to the visible range of x, and widens each span to at least a pixel. Spans that touch are merged.
    fn visible(&self, spans: &[Extent]) -> Vec<Extent> {
        let (from, to) = self.x_range;
        let pixel = (to - from) / self.plot_width();

        let mut merged: Vec<Extent> = Vec::new();
        for &(start, end) in spans
            .iter()
            .filter(|&&(start, end)| end >= from && start <= to)
        {
            let left = start.max(from);
            let right = end.min(to).max(start + pixel);
            match merged.last_mut() {
                Some((_, last_right)) if left <= *last_right => *last_right = last_right.max(right),
                _ => merged.push((left, right)),
            }
        }
        merged
    }

    /// Returns the range of a row's y axis, in data units. Rows with the same title get the same range.
    fn y_range(&self, row: &FigureRow) -> Extent {
        if let Scale::Named(lanes) = &row.y {
            return (-0.5, lanes.len() as f64 - 0.5);
        }

        let shared = self
            .extents
            .iter()
            .filter(|(other, _)| other.title == row.title);
        let (low, high) = extent(shared.flat_map(|(other, (low, high))| {
            let (included_low, included_high) = other.includes;
            [*low, high.min(other.cap), included_low, included_high]
        }));
        (low, if high > low { high } else { 1.0 })
    }

    /// Writes one line of text. `x` counts from the left edge of the panel, and `y` is the baseline.
    fn text(
        &mut self,
        (x, y): Point,
        content: String,
        size: u32,
        anchor: TextAnchor,
        colour: &str,
    ) {
        self.scene.add(Primitive::Text {
            x: self.panel_left + x,
            y,
            content,
            size,
            anchor,
            rotate: None,
            bold: size > FONT_SIZE,
            color: Some(colour.into()),
        });
    }

    /// Writes a text on as many lines as it needs. Sizes above [`FONT_SIZE`] are bold.
    fn paragraph(&mut self, text: &str, size: u32) {
        let stretch = WIDE_FONT * if size > FONT_SIZE { BOLD } else { 1.0 };
        for line in wrapped(text, (self.width - 2.0 * PADDING) / stretch, size) {
            self.cursor_y += f64::from(size) + 3.0;
            self.text((PADDING, self.cursor_y), line, size, TextAnchor::Start, INK);
        }
    }

    /// Draws a rectangle from its top left corner and its size. `stroke` is the colour and width of its border.
    fn rectangle(
        &mut self,
        (x, y): Point,
        (width, height): Point,
        fill: &str,
        stroke: Option<(&str, f64)>,
    ) {
        self.scene.add(Primitive::Rect {
            x: self.panel_left + x,
            y,
            width,
            height,
            fill: fill.into(),
            stroke: stroke.map(|(colour, _)| colour.into()),
            stroke_width: stroke.map(|(_, width)| width),
            opacity: None,
        });
    }

    /// Draws a border that is visible on light and dark colours.
    fn frame(&mut self, corner: Point, size: Point) {
        for stroke in [("white", 4.0), (INK, 2.0)] {
            self.rectangle(corner, size, "none", Some(stroke));
        }
    }

    /// Draws the ticks of a horizontal axis, each given as its x in pixels and its label. Wraps labels at
    /// `label_width`, and skips a tick if its label has no room.
    fn ticks<'a>(&mut self, ticks: impl Iterator<Item = (f64, &'a String)>, label_width: f64) {
        let top = self.cursor_y;
        let ticks: Vec<_> = ticks
            .map(|(x, label)| (x, wrapped(label, label_width, FONT_SIZE)))
            .collect();
        // Reserve the width of the widest label for every label, so that evenly spaced ticks are skipped regularly.
        let room = widest(ticks.iter().flat_map(|(_, lines)| lines)) + LABEL_GAP;

        let mut free_from = 0.0;
        for (tick, lines) in ticks {
            let half = widest(&lines) / 2.0;
            let x = tick.max(half).min(self.width - half);
            if x < free_from {
                continue;
            }
            free_from = x + room;

            self.rectangle((tick - 0.5, top), (1.0, 3.0), GREY, None);
            for (number, line) in (1..).zip(lines) {
                let y = top + f64::from(number) * LINE_HEIGHT;
                self.text((x, y), line, FONT_SIZE, TextAnchor::Middle, INK);
                self.cursor_y = self.cursor_y.max(y);
            }
        }
    }

    /// Draws the key to the colours of a heat map, with its title and its ticks.
    fn colour_bar(&mut self, bar: &ColourBar) {
        const STEPS: u32 = 65;
        const BAR_WIDTH: f64 = 260.0;
        const BAR_HEIGHT: f64 = 10.0;

        self.cursor_y += 5.0;
        self.paragraph(&bar.title, FONT_SIZE);
        self.cursor_y += 5.0;

        // Each colour is painted up to the right end of the bar, over the previous colour, so that no gaps show.
        for step in 0..STEPS {
            let x = BAR_WIDTH * f64::from(step) / f64::from(STEPS);
            let colour = heat(f64::from(step) / f64::from(STEPS - 1));
            self.rectangle(
                (PADDING + x, self.cursor_y),
                (BAR_WIDTH - x, BAR_HEIGHT),
                &colour,
                None,
            );
        }
        self.cursor_y += BAR_HEIGHT;

        let ticks = bar
            .ticks
            .iter()
            .map(|(fraction, label)| (PADDING + BAR_WIDTH * fraction, label));
        self.ticks(ticks, self.width);
    }

    /// Writes the values into the cells of a heat map, and frames the cell that has the scenario's original settings.
    /// The values are written only if they fit into their cells in all panels. `height` is the height of one cell.
    fn cell_marks(&mut self, row: &FigureRow, height: f64) {
        let width = self.x_of(1.0) - self.x_of(0.0);
        let is_too_long = |series: &Series| match &series.data {
            // The numbers have a font of 90 % of the normal size.
            Data::Cell { text, .. } => 0.9 * text_width(text) + 3.0 > width,
            _ => false,
        };
        let has_numbers = self.figure.colour_bar.is_some()
            && height >= f64::from(FONT_SIZE)
            && !self.figure.series().any(is_too_long);

        for series in &row.series {
            let Data::Cell {
                at,
                text,
                is_dark,
                is_marked,
                ..
            } = &series.data
            else {
                continue;
            };

            let (column, lane) = *at;
            let x = self.x_of(column);
            let y = self.cursor_y + (lane + 0.5) * height;
            if *is_marked {
                self.frame((x - width / 2.0, y - height / 2.0), (width, height));
            }

            // A final `*` marks a value beyond its limit; see `Data::Cell`. That mark is always drawn.
            let (label, baseline) = if has_numbers {
                (text.as_str(), y + 3.0)
            } else if text.ends_with('*') {
                ("*", y + 5.0)
            } else {
                continue;
            };
            let colour = if *is_dark { "white" } else { INK };
            self.text(
                (x, baseline),
                label.into(),
                FONT_SIZE - 1,
                TextAnchor::Middle,
                colour,
            );
        }
    }

    /// Writes each [`Data::Label`] of a row to the right of the range of x that it describes, or else to the left. A
    /// label that fits on neither side is omitted. `height` is the height of one lane (one name on the y axis).
    fn lane_labels(&mut self, row: &FigureRow, height: f64) {
        for series in &row.series {
            let Data::Label { beside, lane, text } = &series.data else {
                continue;
            };
            let [(from, to)] = self.visible(&[*beside])[..] else {
                continue;
            };

            let width = WIDE_FONT * text_width(text);
            let after = self.x_of(to) + LABEL_GAP;
            let before = self.x_of(from) - LABEL_GAP;
            let (x, anchor) = if after + width <= self.width - self.margin_right {
                (after, TextAnchor::Start)
            } else if before - width >= self.margin_left {
                (before, TextAnchor::End)
            } else {
                continue;
            };
            let baseline = self.cursor_y + (lane + 0.5) * height + 3.5;
            self.text(
                (x, baseline),
                text.clone(),
                FONT_SIZE,
                anchor,
                &series.colour,
            );
        }
    }

    /// Draws a legend entry for each distinct series name, from left to right, on as many lines as needed.
    fn legend<'a>(&mut self, series: impl Iterator<Item = &'a Series>) {
        let title = &self.figure.legend_title;
        if !title.is_empty() {
            self.cursor_y += 5.0;
            self.paragraph(&format!("{title}:"), FONT_SIZE);
        }

        // The x of the next entry on the current line; `None` before the first line.
        let mut next_x: Option<f64> = None;
        for series in series.unique_by(|series| &series.name) {
            let width = SYMBOL_WIDTH + WIDE_FONT * text_width(&series.name) + 4.0;
            let at = match next_x {
                Some(x) if x + width < self.width => x,
                _ => {
                    self.legend_lines += 1;
                    self.cursor_y += LINE_HEIGHT + 3.0;
                    PADDING / 2.0
                }
            };

            let height = self.legend_entry((at, self.cursor_y - 9.0), self.width, series);
            if series.is_marked_cell() {
                self.frame((at + 6.0, self.cursor_y - 9.0), (10.0, 10.0));
            }
            self.cursor_y += height - LINE_HEIGHT;
            next_x = Some(at + width + if title.is_empty() { 0.0 } else { PADDING });
        }
    }

    /// Draws the symbol and the name of a series. Returns the height of the entry.
    fn legend_entry(&mut self, (x, y): Point, width: f64, series: &Series) -> f64 {
        let (shape, dash) = match series.data {
            Data::Line { dash, .. } => (LegendShape::Line, dash),
            Data::Limit(_) => (LegendShape::Line, LIMIT_DASH),
            Data::Points(marker, _) => (LegendShape::Marker(shape(marker)), ""),
            Data::Spans((low, high), _) if high - low < THIN_BAR => (LegendShape::Line, ""),
            _ => (LegendShape::Rect, ""),
        };

        // Each further line of a long name is an entry with an invisible symbol.
        let entries = wrapped(&series.name, width - SYMBOL_WIDTH, FONT_SIZE)
            .into_iter()
            .enumerate();
        let entries: Vec<_> = entries
            .map(|(line, label)| LegendEntry {
                label,
                color: if line == 0 { &series.colour } else { "none" }.into(),
                shape,
                dasharray: (!dash.is_empty()).then(|| dash.into()),
            })
            .collect();

        render_legend_at(
            &entries,
            None,
            None,
            false,
            &mut self.scene,
            self.panel_left + x,
            y,
            width,
            FONT_SIZE,
            &Theme::light(),
        );
        LINE_HEIGHT * entries.len() as f64
    }

    /// Calls `draw` for each panel in its own column, and then moves the cursor below the tallest panel.
    fn side_by_side(&mut self, panels: &[Panel], draw: fn(&mut Self, &Panel)) {
        let top = self.cursor_y;
        let mut bottom = top;
        for (column, panel) in panels.iter().enumerate() {
            self.panel_left = self.width * column as f64;
            self.cursor_y = top;
            draw(self, panel);
            bottom = bottom.max(self.cursor_y);
        }
        self.cursor_y = bottom;
    }

    /// Writes the title of a panel. The panel's summary goes to the right of the title if it fits, or else below it.
    fn heading(&mut self, panel: &Panel) {
        if panel.title.is_empty() {
            return;
        }
        self.cursor_y += 8.0;
        self.paragraph(&panel.title, FONT_SIZE + 1);

        let end = self.width - self.margin_right;
        // The title is bold and has a larger font.
        let title_width = 1.2 * text_width(&panel.title);
        if title_width + text_width(&panel.summary) + PADDING < end {
            self.text(
                (end, self.cursor_y),
                panel.summary.clone(),
                FONT_SIZE,
                TextAnchor::End,
                INK,
            );
        } else {
            self.paragraph(&panel.summary, FONT_SIZE);
        }
    }

    /// Draws a bar for each period in which an injected fault was active, with the fault's name above. Faults that
    /// overlap get separate lines.
    fn fault_names(&mut self, panel: &Panel) {
        let mut faults: Vec<_> = panel
            .faults
            .iter()
            .map(|(name, spans)| (name, self.visible(spans)))
            .collect();
        faults.retain(|(_, spans)| !spans.is_empty());
        faults.sort_by(|(_, one), (_, other)| by_start(&one[0], &other[0]));

        // For each line of names, the x at which its free space begins.
        let mut free = [0.0; FAULT_LINES_MAX];
        let mut omitted = 0_usize;
        let top = self.cursor_y;
        for (name, spans) in faults {
            let width = text_width(name);
            let (first_start, _) = spans[0];
            let (_, last_end) = spans[spans.len() - 1];
            let x = self.x_of(first_start).min(self.width - width).max(0.0);
            let Some(line) = free.iter().position(|&free| free <= x) else {
                omitted += 1;
                continue;
            };
            free[line] = self.x_of(last_end).max(x + width) + 5.0;

            let y = top + (line + 1) as f64 * (LINE_HEIGHT + 2.0);
            let name = wrapped(name, self.width, FONT_SIZE).join(" ");
            self.text((x, y - 4.0), name, FONT_SIZE, TextAnchor::Start, INK);
            for (from, to) in spans {
                self.scene.add(Primitive::Line {
                    x1: self.panel_left + self.x_of(from),
                    x2: self.panel_left + self.x_of(to),
                    y1: y,
                    y2: y,
                    stroke: GREY.into(),
                    stroke_width: 2.5,
                    stroke_dasharray: None,
                });
            }
            self.cursor_y = self.cursor_y.max(y);
        }

        if omitted > 0 {
            let more = human::counted(omitted, "more fault");
            self.paragraph(&format!("and {more}"), FONT_SIZE);
        }
    }

    /// Draws a panel below its heading: the names of its faults, its rows, and the title of the x axis.
    fn panel(&mut self, panel: &Panel) {
        let figure = self.figure;
        self.fault_names(panel);

        let faults = fault_shading(panel);
        for (index, row) in panel.rows.iter().enumerate() {
            let x_labels = if index + 1 == panel.rows.len() {
                XLabels::Shown
            } else {
                XLabels::Hidden
            };
            self.row(row, &faults, x_labels);
        }

        // In a figure with a single column, only the last panel shows the title of the x axis.
        let is_last = figure
            .panels
            .last()
            .is_some_and(|last| std::ptr::eq(last, panel));
        if figure.columns > 1 || self.columns > 1 || is_last {
            let (from, to) = self.x_range;
            for line in wrapped(
                &figure.x_title,
                self.plot_width() + 4.0 * PADDING,
                FONT_SIZE,
            ) {
                self.cursor_y += LINE_HEIGHT;
                self.text(
                    (self.x_of(from.midpoint(to)), self.cursor_y),
                    line,
                    FONT_SIZE,
                    TextAnchor::Middle,
                    INK,
                );
            }
        }
    }

    /// Draws one row with its title and labels. `faults` are shaded behind its data.
    fn row(&mut self, row: &FigureRow, faults: &[Series], x_labels: XLabels) {
        let range = self.y_range(row);
        self.row_title(row, range);

        let top = self.cursor_y;
        self.plots.push([
            self.panel_left + self.margin_left,
            top,
            self.plot_width(),
            row.height,
        ]);
        let (low, high) = y_axis_ends(row, range);
        self.axes_and_data(row, faults, range, x_labels);
        self.cell_marks(row, row.height / (high - low));
        self.lane_labels(row, row.height / (high - low).abs());

        let mut legend_bottom = top;
        if !self.has_one_legend() {
            for line in row.series.iter().filter(|series| series.is_named_line()) {
                let corner = (self.width - self.margin_right + 4.0, legend_bottom);
                legend_bottom += self.legend_entry(corner, self.margin_right - PADDING, line);
            }
        }
        if row.labels_peak {
            self.label_peak(row, (low, high));
        }

        self.cursor_y += row.height;
        if x_labels == XLabels::Shown {
            self.label_x_axis();
        }
        self.cursor_y = self.cursor_y.max(legend_bottom);
    }

    /// Writes the title of a row. If the peak lies above the range of the y axis, the title gives its value.
    fn row_title(&mut self, row: &FigureRow, (_, axis_max): Extent) {
        let mut title = format!("{}{}", row.title, row.note);
        if !title.is_empty() && row.cap.is_finite() {
            // The end of an error bar is no measured value.
            let measured = row
                .series
                .iter()
                .filter(|series| !matches!(series.data, Data::Intervals(_)));
            let (_, peak) = extent(measured.flat_map(|series| series.heights(self.x_range)));
            let (_, highest) = row.extent(self.x_range);
            if peak > axis_max {
                title += &format!(" (the peak of {} is off the scale)", row.y.label(peak));
            } else if highest > axis_max {
                title += " (an error bar is off the scale)";
            }
        }

        self.cursor_y += if title.is_empty() { 2.0 } else { 5.0 };
        self.paragraph(&title, FONT_SIZE);
        self.cursor_y += 5.0;
    }

    /// Lets kuva draw a row, from back to front: faults, grid lines and data. `range` is the range of the y axis.
    fn axes_and_data(
        &mut self,
        row: &FigureRow,
        faults: &[Series],
        range: Extent,
        x_labels: XLabels,
    ) {
        let (from, to) = self.x_range;
        let y_ends = y_axis_ends(row, range);
        let (ticks, labels): (Vec<f64>, Vec<String>) =
            row.y.ticks(range, row.height).into_iter().unzip();
        let ticks = ticks.into_iter().map(|y| row.y.position(y)).collect_vec();

        let mut plots: Vec<Plot> = Vec::new();
        for fault in faults {
            plots.extend(self.series_plots(fault, row, y_ends));
        }
        // kuva draws axes only if there is a plot.
        plots.push(LinePlot::new().into());
        if !matches!(row.y, Scale::Named(_)) {
            for &y in &ticks {
                plots.push(line([(from, y), (to, y)], GRID_COLOUR, 0.5, ""));
            }
        }
        for series in &row.series {
            plots.extend(self.series_plots(series, row, y_ends));
        }

        let mut layout = self.layout(row, y_ends, &labels);
        layout.y_category_positions = Some(ticks);
        layout.suppress_x_ticks =
            x_labels == XLabels::Hidden || matches!(self.figure.x, Scale::Named(_));

        // Drop kuva's clip paths: their ids come from a global counter, so the SVG would differ between runs. They are
        // not needed, because the data is already clipped.
        let mut elements = render_multiple(plots, layout).elements;
        elements
            .retain(|element| !matches!(element, Primitive::ClipStart { .. } | Primitive::ClipEnd));
        self.scene.elements.extend(elements);
    }

    /// Returns kuva's layout for a row. The layout's margins move the plot to the current position on the sheet.
    fn layout(&self, row: &FigureRow, (low, high): Extent, y_labels: &[String]) -> Layout {
        let top = self.cursor_y;
        let (from, to) = self.x_range;
        let (step, format) = self
            .figure
            .x
            .step(self.x_range, self.plot_width() / X_TICK_DISTANCE_MIN);
        let y_labels = y_labels
            .iter()
            .map(|label| wrapped(label, self.width, FONT_SIZE).join(" "));

        Layout::new(self.x_range, (low, high))
            .with_width(self.panel_left + self.width)
            .with_height(top + row.height)
            .with_force_margins(self.panel_left + self.margin_left, self.margin_right)
            .with_force_margins_y(top, 0.0)
            .with_x_axis_min(from)
            .with_x_axis_max(to)
            .with_y_axis_min(low)
            .with_y_axis_max(high)
            .with_x_tick_step(step)
            .with_x_tick_format(TickFormat::Custom(Arc::new(format)))
            .with_y_categories(y_labels.collect())
            .with_tick_size(FONT_SIZE)
            .with_tick_length(3.0)
            .with_theme(Theme {
                axis_color: GREY.into(),
                tick_color: GREY.into(),
                ..Theme::light()
            })
    }

    /// Draws the ticks of a [`Scale::Named`] x axis. kuva has already drawn the ticks of a numeric axis, so in that
    /// case this only moves the cursor below them.
    fn label_x_axis(&mut self) {
        let figure = self.figure;
        let Scale::Named(values) = &figure.x else {
            self.cursor_y += LINE_HEIGHT;
            return;
        };
        let ticks = figure.x_ticks.as_ref().unwrap_or(values);

        let label_width = if figure.has_categories {
            0.85 * self.plot_width() / ticks.len() as f64 - LABEL_GAP
        } else {
            self.width
        };
        let ticks: Vec<_> = ticks
            .iter()
            .map(|(x, label)| (self.x_of(*x), label))
            .collect();
        self.ticks(ticks.into_iter(), label_width);
    }

    /// Writes the highest visible value of a row's lines above its point.
    fn label_peak(&mut self, row: &FigureRow, (low, high): Extent) {
        let parts = row.series.iter().flat_map(|series| match &series.data {
            Data::Line { parts, .. } => parts.as_slice(),
            _ => &[],
        });
        let points = parts.flat_map(|part| clipped(part, self.x_range));
        let higher =
            |best @ (_, best_y): Point, next @ (_, y): Point| if y > best_y { next } else { best };
        let Some((x, peak)) = points.reduce(higher) else {
            return;
        };

        let text = format!("peak: {}", row.y.label(peak));
        let half = text_width(&text) / 2.0;
        let x = self
            .x_of(x)
            .max(self.margin_left + half)
            .min(self.width - self.margin_right - half);
        let y = self.cursor_y + row.height * (high - row.y.position(peak)) / (high - low);
        self.text((x, y - 5.0), text, FONT_SIZE, TextAnchor::Middle, INK);
    }

    /// Converts the visible part of a series to kuva plots. `low` and `high` are the positions of the ends of the y
    /// axis.
    fn series_plots(
        &mut self,
        Series { colour, data, .. }: &Series,
        row: &FigureRow,
        (low, high): Extent,
    ) -> Vec<Plot> {
        let (from, to) = self.x_range;
        let pixel_width = (to - from) / self.plot_width();
        let pixel_height = (high - low) / row.height;
        let pixel = (pixel_width, pixel_height);
        let y = |value: f64| row.y.position(value).max(low).min(high);
        let rectangle = |(left, right): Extent, (bottom, top): Extent| {
            let edge = |x| BandPoint {
                x,
                low: y(bottom),
                high: y(top),
            };
            band(&[edge(left), edge(right)], colour, 1.0)
        };

        match data {
            Data::Line { parts, width, dash } => {
                let mut plots = Vec::new();
                for part in parts {
                    let visible = clipped(part, self.x_range).into_iter();
                    let points = envelope(
                        &visible.map(|(x, value)| (x, y(value))).collect_vec(),
                        pixel,
                    );
                    if points
                        .iter()
                        .any(|point| point.high - point.low > pixel_height)
                    {
                        self.has_envelope = true;
                        plots.push(band(&points, colour, 0.1 * width));
                    }
                    let upper_edge = points.iter().map(|point| (point.x, point.high));
                    plots.push(line(upper_edge, colour, *width, dash));
                }
                plots
            }
            Data::Intervals(bars) => bars
                .iter()
                .map(|bar| {
                    let ErrorBar {
                        x,
                        low: bottom,
                        high: top,
                    } = *bar;
                    // Each end of an error bar has a short horizontal cap, unless the top of the axis cuts that end
                    // off. The whole bar is one line, which draws a cap by going left, right and back to the middle.
                    let cap = |end: f64| {
                        let half = if end > high { 0.0 } else { 3.0 * pixel_width };
                        [x, x - half, x + half, x].map(|x| (x, y(end)))
                    };
                    line([cap(bottom), cap(top)].concat(), colour, 0.7, "")
                })
                .collect::<Vec<_>>(),
            Data::Band(bars) => {
                let points = bars.iter().map(|bar| BandPoint {
                    x: bar.x,
                    low: y(bar.low),
                    high: y(bar.high),
                });
                vec![band(&points.collect_vec(), colour, BAND_OPACITY)]
            }
            Data::Points(marker, points) => {
                let visible = points.iter().filter(|(x, _)| (from..=to).contains(x));
                let points = visible.map(|&(x, value)| (x, y(value)));
                vec![scatter(points, *marker, colour, pixel)]
            }
            Data::Spans(heights, spans) => {
                let spans = self.visible(spans).into_iter();
                spans.map(|span| rectangle(span, *heights)).collect()
            }
            Data::Limit(value) => vec![line(
                [(from, y(*value)), (to, y(*value))],
                colour,
                1.0,
                LIMIT_DASH,
            )],
            Data::Label { .. } => Vec::new(),
            // kuva's own heat map cannot share its colour scale between panels, and has no empty cells.
            // A cell is slightly smaller than 1 × 1, which leaves a seam between neighbours.
            Data::Cell { at: (x, y), .. } => vec![rectangle(
                (x - 0.5, x + 0.5 - pixel_width / 2.0),
                (y - 0.48, y + 0.48),
            )],
        }
    }
}

/// Returns the positions of the bottom and the top of a y axis that shows this range of values.
fn y_axis_ends(row: &FigureRow, (min, max): Extent) -> Extent {
    let low = row.y.position(min);
    let high = row.y.position(max);
    if matches!(row.y, Scale::Named(_)) {
        // A named axis lists its names from top to bottom.
        return (high, low);
    }

    // Pad by three pixels, so that a line at y = 0 does not coincide with the x axis.
    let padding = 3.0 * (high - low) / row.height;
    (low - padding, high + padding)
}

/// Returns the shaded periods of a panel's faults, and the lines that mark their starts.
fn fault_shading(panel: &Panel) -> [Series; 2] {
    let periods = panel.faults.iter().flat_map(|(_, spans)| spans.clone());
    let periods = periods.sorted_by(by_start).collect_vec();
    let starts = if periods.len() <= FAULT_STARTS_MAX {
        periods.iter().map(|&(start, _)| (start, start)).collect()
    } else {
        Vec::new()
    };
    [
        Series::new("", FAULT_COLOUR, Data::Spans(ALL, periods)),
        Series::new("", FAULT_START_COLOUR, Data::Spans(ALL, starts)),
    ]
}

/// Fills the area between the low and the high values.
fn band(points: &[BandPoint], colour: &str, opacity: f64) -> Plot {
    let x = points.iter().map(|point| point.x).collect_vec();
    let low = points.iter().map(|point| point.low).collect_vec();
    let high = points.iter().map(|point| point.high).collect_vec();
    BandPlot::new(x, low, high)
        .with_color(colour)
        .with_opacity(opacity)
        .into()
}

/// Draws markers, at most one in each area of 2 × 1 pixels. `pixel_width` and `pixel_height` are the size of a pixel in
/// the units of the points.
fn scatter(
    points: impl Iterator<Item = Point>,
    marker: Marker,
    colour: &str,
    (pixel_width, pixel_height): Point,
) -> Plot {
    let points = points
        .unique_by(|&(x, y)| ((x / pixel_width / 2.0) as i64, (y / pixel_height) as i64))
        .collect_vec();

    let mut size: f64 = if points.len() > LARGE_MARKERS_MAX {
        2.2
    } else {
        3.2
    };
    size *= match marker {
        Marker::SmallDot => 0.45,
        Marker::Dot => 0.7,
        Marker::LargeDot => 1.2,
        Marker::Cross | Marker::Down | Marker::Up => 1.0,
    };

    ScatterPlot::new()
        .with_data(points)
        .with_marker(shape(marker))
        .with_size(size)
        .with_color(colour)
        .into()
}

/// Connects the points. `dash` is an SVG dash array; empty for a solid line.
fn line(points: impl IntoIterator<Item = Point>, colour: &str, width: f64, dash: &str) -> Plot {
    let style = if dash.is_empty() {
        LineStyle::Solid
    } else {
        LineStyle::Custom(dash.into())
    };
    LinePlot::new()
        .with_data(points)
        .with_color(colour)
        .with_stroke_width(width)
        .with_line_style(style)
        .into()
}

fn shape(marker: Marker) -> MarkerShape {
    match marker {
        Marker::Dot | Marker::SmallDot | Marker::LargeDot => MarkerShape::Circle,
        Marker::Cross => MarkerShape::Cross,
        Marker::Down => MarkerShape::TriangleDown,
        Marker::Up => MarkerShape::Triangle,
    }
}
