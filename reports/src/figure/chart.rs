//! Draws a [`Figure`] as SVG. This is the only file that uses kuva. Lengths are pixels (1/96 inch).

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
    ALL, ColourBar, Data, Figure, GREY, INK, Marker, Panel, Point, Row, Series, Span, extent,
};
use super::reduce::{clipped, envelope};
use super::scale::Scale;
use crate::human;

/// 180 mm, the text width of a printed page.
pub(crate) const WIDTH: f64 = 680.0;
/// A narrower figure has its panels below each other, and no legends beside them.
const COLUMNS_WIDTH_MIN: f64 = 480.0;
const PADDING: f64 = 10.0;
const FONT_SIZE: u32 = 10;
/// The mean width of a character, in font sizes. It is generous for Helvetica.
const CHARACTER_WIDTH: f64 = 0.53;
/// Text at the edge of a figure gets this much more room, because the reader may only have a wide font, such as DejaVu Sans.
const WIDE_FONT: f64 = 1.1;
/// Bold text is this much wider.
const BOLD: f64 = 1.1;
const LINE_HEIGHT: f64 = 14.0;
/// The width of the symbol in front of a legend's text.
const SYMBOL_WIDTH: f64 = 25.0;
const FAULT_COLOUR: &str = "#e6e8eb";
/// The maximum number of lines for the names of faults.
const FAULT_LINES_MAX: usize = 8;
const LIMIT_DASH: &str = "4 3";

/// An SVG document, and the place of its x axis.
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
    range: Span,
}

/// Returns the colour of a heat map for a fraction from 0 to 1.
pub(crate) fn heat(fraction: f64) -> String {
    ColorMap::Blues.map(0.1 + 0.9 * fraction)
}

impl Figure {
    /// Returns the name and the content of its SVG file.
    pub fn svg_file(&self) -> (String, String) {
        (format!("{}.svg", self.name), self.draw(WIDTH, ALL).svg)
    }

    fn has_one_legend(&self, width: f64) -> bool {
        self.title.is_empty() || !self.legend_title.is_empty() || width < COLUMNS_WIDTH_MIN
    }

    /// Draws the part within a range of x, or the whole figure if that part is empty. `width` is in pixels, at least 320.
    pub fn draw(&self, width: f64, (from, to): Span) -> Drawing {
        let x = Some((from.max(self.x_range.0), to.min(self.x_range.1)));
        let x = x.filter(|x| x.1 - x.0 >= 1e-3).unwrap_or(self.x_range);
        let width = width.clamp(320.0, 4_000.0);
        let is_strip = self.title.is_empty();
        let columns = if width < COLUMNS_WIDTH_MIN {
            1
        } else {
            self.columns.min(self.panels.len()).max(1)
        };
        let rows = || self.panels.iter().flat_map(|panel| &panel.rows);
        let extents = rows().map(|row| (row, row.extent(x))).collect();
        let mut sheet = Sheet {
            scene: Scene::new(width, 0.0),
            figure: self,
            extents,
            x,
            origin: 0.0,
            width,
            left: 0.0,
            right: 0.0,
            y: 0.0,
            has_envelope: false,
            plots: Vec::new(),
        };
        let series = rows()
            .flat_map(|row| &row.series)
            .filter(|it| !it.name.is_empty());
        let (lines, mut legend): (Vec<_>, Vec<_>) = series.partition(|it| is_line(it));
        let panel_width = width / columns as f64;
        let ticks = rows().flat_map(|row| row.y.ticks(sheet.y_range(row), row.height));
        sheet.left =
            (extent(ticks.map(|it| text_width(&it.1))).1 + 2.0 * PADDING).min(0.35 * panel_width);
        sheet.right = 2.0 * PADDING;
        if self.has_one_legend(width) {
            legend.extend(lines);
        } else {
            let names = lines
                .iter()
                .map(|it| WIDE_FONT * text_width(&it.name) + SYMBOL_WIDTH + PADDING);
            sheet.right = names.fold(sheet.right, f64::max).min(0.35 * panel_width);
        }
        if !is_strip {
            sheet.y = 4.0;
            sheet.paragraph(&self.title, 13);
        }
        let fault = Series::new("fault", FAULT_COLOUR, Data::Spans(ALL, Vec::new()));
        if self.panels.iter().any(|it| !it.faults.is_empty()) {
            legend.push(&fault);
        }
        if let Some(bar) = &self.colour_bar {
            sheet.colour_bar(bar);
        }
        sheet.legend(self.legend.iter().chain(legend));
        sheet.width = panel_width;
        for panels in self.panels.chunks(columns) {
            sheet.side_by_side(panels, Sheet::heading);
            sheet.side_by_side(panels, Sheet::panel);
        }
        sheet.origin = 0.0;
        sheet.width = width;
        if !is_strip {
            let note = "Shading below a line: the range from minimum to maximum.";
            let sentences = self.caption.iter().map(String::as_str);
            sheet.y += 6.0;
            sheet.paragraph(
                &sentences
                    .chain(sheet.has_envelope.then_some(note))
                    .join(" "),
                FONT_SIZE,
            );
        }
        let height = sheet.y.ceil() + 6.0;
        let scene = Scene {
            height,
            font_family: Some("Helvetica, Arial, Liberation Sans, sans-serif".into()),
            text_color: Some(INK.into()),
            ..sheet.scene
        };
        let svg = SvgBackend::new().with_pretty(true).render_scene(&scene);
        // These attributes have no effect.
        let svg = escape(&svg)
            .replace(r#" stroke="none" stroke-width="0""#, "")
            .replace(r#" fill-opacity="1""#, "");
        let stretch = if is_strip {
            " preserveAspectRatio=\"none\""
        } else {
            ""
        };
        Drawing {
            svg: svg.replacen(
                "<svg",
                &format!("<svg viewBox=\"0 0 {width} {height}\"{stretch}"),
                1,
            ),
            left: sheet.left / panel_width,
            right: sheet.right / panel_width,
            range: x,
            plots: sheet.plots,
        }
    }
}

fn is_line(series: &Series) -> bool {
    matches!(series.data, Data::Line { .. }) && !series.name.is_empty()
}

fn text_width(text: &str) -> f64 {
    textwrap::core::display_width(text) as f64 * CHARACTER_WIDTH * f64::from(FONT_SIZE)
}

/// Breaks a text into lines. XML allows no control characters, and kuva reads `$` as the start of a formula.
fn wrapped(text: &str, width: f64, size: u32) -> Vec<String> {
    let text = text.replace(char::is_control, " ");
    let lines = textwrap::wrap(
        &text,
        (width / CHARACTER_WIDTH / f64::from(size)).round() as usize,
    );
    lines
        .iter()
        .filter(|it| !it.is_empty())
        .map(|it| it.replace('$', "\\$"))
        .collect()
}

/// A figure that is being drawn from top to bottom.
struct Sheet<'a> {
    scene: Scene,
    figure: &'a Figure,
    /// Each row with the range of its visible values.
    extents: Vec<(&'a Row, Span)>,
    /// The visible range of x.
    x: Span,
    /// The left edge and the width of the current panel.
    origin: f64,
    width: f64,
    /// The margins beside the x axis.
    left: f64,
    right: f64,
    /// The top of the free space.
    y: f64,
    has_envelope: bool,
    /// See [`Drawing::plots`].
    plots: Vec<[f64; 4]>,
}

impl Sheet<'_> {
    fn plot_width(&self) -> f64 {
        self.width - self.left - self.right
    }

    /// Returns the distance of a value from the left edge of the panel.
    fn x_of(&self, x: f64) -> f64 {
        self.left + self.plot_width() * (x - self.x.0) / (self.x.1 - self.x.0)
    }

    /// Returns the visible parts of ranges of x, each at least a pixel wide.
    fn visible(&self, spans: &[Span]) -> Vec<Span> {
        let (from, to) = self.x;
        let pixel = (to - from) / self.plot_width();
        let visible = spans.iter().filter(|it| it.1 >= from && it.0 <= to);
        let widened = visible.map(|it| (it.0.max(from), it.1.min(to).max(it.0 + pixel)));
        let merged = widened.coalesce(|a, b| {
            if b.0 <= a.1 {
                Ok((a.0, a.1.max(b.1)))
            } else {
                Err((a, b))
            }
        });
        merged.collect()
    }

    fn y_range(&self, row: &Row) -> Span {
        if let Scale::Named(lanes) = &row.y {
            return (-0.5, lanes.len() as f64 - 0.5);
        }
        let shared = self.extents.iter().filter(|it| it.0.title == row.title);
        let (low, high) = extent(shared.flat_map(|(row, (low, high))| {
            [*low, high.min(row.cap), row.includes.0, row.includes.1]
        }));
        (low, if high > low { high } else { 1.0 })
    }

    fn text(
        &mut self,
        (x, y): Point,
        content: String,
        size: u32,
        anchor: TextAnchor,
        colour: &str,
    ) {
        self.scene.add(Primitive::Text {
            x: self.origin + x,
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
            self.y += f64::from(size) + 3.0;
            self.text((PADDING, self.y), line, size, TextAnchor::Start, INK);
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
            x: self.origin + x,
            y,
            width,
            height,
            fill: fill.into(),
            stroke: stroke.map(|it| it.0.into()),
            stroke_width: stroke.map(|it| it.1),
            opacity: None,
        });
    }

    /// Draws a border that is visible on light and dark colours.
    fn frame(&mut self, corner: Point, size: Point) {
        for stroke in [("white", 4.0), (INK, 2.0)] {
            self.rectangle(corner, size, "none", Some(stroke));
        }
    }

    /// Draws one row of ticks, given in pixels. It wraps labels at `label_width`, and skips those that have no room.
    fn ticks<'a>(&mut self, ticks: impl Iterator<Item = (f64, &'a String)>, label_width: f64) {
        let (top, mut free) = (self.y, 0.0);
        let ticks = Vec::from_iter(ticks.map(|it| (it.0, wrapped(it.1, label_width, FONT_SIZE))));
        // Each label gets the room of the widest, so that even ticks are skipped evenly.
        let room = extent(ticks.iter().flat_map(|it| &it.1).map(|it| text_width(it))).1 + 7.0;
        for (tick, lines) in ticks {
            let half = extent(lines.iter().map(|it| text_width(it))).1 / 2.0;
            let x = tick.max(half).min(self.width - half);
            if x < free {
                continue;
            }
            free = x + room;
            self.rectangle((tick - 0.5, top), (1.0, 3.0), GREY, None);
            for (number, line) in (1..).zip(lines) {
                let y = top + f64::from(number) * LINE_HEIGHT;
                self.text((x, y), line, FONT_SIZE, TextAnchor::Middle, INK);
                self.y = self.y.max(y);
            }
        }
    }

    fn colour_bar(&mut self, bar: &ColourBar) {
        const STEPS: u32 = 65;
        const SIZE: Point = (260.0, 10.0);
        self.y += 5.0;
        self.paragraph(&bar.title, FONT_SIZE);
        self.y += 5.0;
        // Each step reaches the right end, so that no seams show between them.
        for step in 0..STEPS {
            let x = SIZE.0 * f64::from(step) / f64::from(STEPS);
            let colour = heat(f64::from(step) / f64::from(STEPS - 1));
            self.rectangle((PADDING + x, self.y), (SIZE.0 - x, SIZE.1), &colour, None);
        }
        self.y += SIZE.1;
        self.ticks(
            bar.ticks.iter().map(|it| (PADDING + SIZE.0 * it.0, &it.1)),
            self.width,
        );
    }

    /// Draws the numbers and the frame of a heat map. It shows numbers only if those of all panels fit.
    fn cell_marks(&mut self, row: &Row, height: f64) {
        let width = self.x_of(1.0) - self.x_of(0.0);
        let is_long = |it: &Series| matches!(&it.data, Data::Cell { text, .. } if 0.9 * text_width(text) + 3.0 > width);
        let has_numbers = self.figure.colour_bar.is_some()
            && height >= 10.0
            && !self.extents.iter().flat_map(|it| &it.0.series).any(is_long);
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
            let (x, y) = (self.x_of(at.0), self.y + (at.1 + 0.5) * height);
            if *is_marked {
                self.frame((x - width / 2.0, y - height / 2.0), (width, height));
            }
            // The mark of a violation is always drawn.
            let (text, baseline) = match text {
                _ if has_numbers => (text.as_str(), y + 3.0),
                _ if text.ends_with('*') => ("*", y + 5.0),
                _ => continue,
            };
            let colour = if *is_dark { "white" } else { INK };
            self.text(
                (x, baseline),
                text.into(),
                FONT_SIZE - 1,
                TextAnchor::Middle,
                colour,
            );
        }
    }

    fn legend<'a>(&mut self, series: impl Iterator<Item = &'a Series>) {
        let title = &self.figure.legend_title;
        if !title.is_empty() {
            self.y += 5.0;
            self.paragraph(&format!("{title}:"), FONT_SIZE);
        }
        let mut x = None;
        for series in series.unique_by(|it| &it.name) {
            let width = SYMBOL_WIDTH + text_width(&series.name) + 4.0;
            // A strip has room for only one line.
            let fitting = x.filter(|x| x + width < self.width || self.figure.title.is_empty());
            let at = fitting.unwrap_or_else(|| {
                self.y += LINE_HEIGHT + 3.0;
                PADDING / 2.0
            });
            let height = self.legend_entry((at, self.y - 9.0), self.width, series);
            if let Data::Cell {
                is_marked: true, ..
            } = series.data
            {
                self.frame((at + 6.0, self.y - 9.0), (10.0, 10.0));
            }
            self.y += height - LINE_HEIGHT;
            x = Some(at + width + if title.is_empty() { 0.0 } else { PADDING });
        }
    }

    /// Returns the height of the entry.
    fn legend_entry(&mut self, (x, y): Point, width: f64, series: &Series) -> f64 {
        let (shape, dash) = match series.data {
            Data::Line { dash, .. } => (LegendShape::Line, dash),
            Data::Limit(_) => (LegendShape::Line, LIMIT_DASH),
            Data::Points(marker, _) => (LegendShape::Marker(shape(marker)), ""),
            Data::Spans((low, high), _) if high - low < 0.5 => (LegendShape::Line, ""),
            _ => (LegendShape::Rect, ""),
        };
        let entries = wrapped(&series.name, width - SYMBOL_WIDTH, FONT_SIZE)
            .into_iter()
            .enumerate();
        let entries = Vec::from_iter(entries.map(|(line, label)| LegendEntry {
            label,
            color: if line == 0 { &series.colour } else { "none" }.into(),
            shape,
            dasharray: (!dash.is_empty()).then(|| dash.into()),
        }));
        render_legend_at(
            &entries,
            None,
            None,
            false,
            &mut self.scene,
            self.origin + x,
            y,
            width,
            FONT_SIZE,
            &Theme::light(),
        );
        LINE_HEIGHT * entries.len() as f64
    }

    fn side_by_side(&mut self, panels: &[Panel], draw: fn(&mut Self, &Panel)) {
        let (top, mut bottom) = (self.y, self.y);
        for (column, panel) in panels.iter().enumerate() {
            self.origin = self.width * column as f64;
            self.y = top;
            draw(self, panel);
            bottom = bottom.max(self.y);
        }
        self.y = bottom;
    }

    fn heading(&mut self, panel: &Panel) {
        if panel.title.is_empty() {
            return;
        }
        self.y += 8.0;
        self.paragraph(&panel.title, FONT_SIZE + 1);
        let end = self.width - self.right;
        if 1.2 * text_width(&panel.title) + text_width(&panel.summary) + PADDING < end {
            self.text(
                (end, self.y),
                panel.summary.clone(),
                FONT_SIZE,
                TextAnchor::End,
                INK,
            );
        } else {
            self.paragraph(&panel.summary, FONT_SIZE);
        }
    }

    /// Writes the name of each fault above bars for its periods. Faults that overlap get separate lines.
    fn fault_names(&mut self, panel: &Panel) {
        let mut faults = Vec::from_iter(panel.faults.iter().map(|it| (&it.0, self.visible(&it.1))));
        faults.retain(|it| !it.1.is_empty());
        faults.sort_by(|a, b| a.1[0].0.total_cmp(&b.1[0].0));
        // The x from which each line is free.
        let mut free = [0.0; FAULT_LINES_MAX];
        let mut omitted = 0_usize;
        let top = self.y;
        for (name, spans) in faults {
            let width = text_width(name);
            let x = self.x_of(spans[0].0).min(self.width - width).max(0.0);
            let Some(line) = free.iter().position(|&free| free <= x) else {
                omitted += 1;
                continue;
            };
            free[line] = self.x_of(spans[spans.len() - 1].1).max(x + width) + 5.0;
            let y = top + (line + 1) as f64 * (LINE_HEIGHT + 2.0);
            let name = wrapped(name, self.width, FONT_SIZE).join(" ");
            self.text((x, y - 4.0), name, FONT_SIZE, TextAnchor::Start, INK);
            for (from, to) in spans {
                self.scene.add(Primitive::Line {
                    x1: self.origin + self.x_of(from),
                    x2: self.origin + self.x_of(to),
                    y1: y,
                    y2: y,
                    stroke: GREY.into(),
                    stroke_width: 2.5,
                    stroke_dasharray: None,
                });
            }
            self.y = self.y.max(y);
        }
        if omitted > 0 {
            let more = human::counted(omitted, "more fault");
            self.paragraph(&format!("and {more}"), FONT_SIZE);
        }
    }

    fn panel(&mut self, panel: &Panel) {
        let (figure, (from, to)) = (self.figure, self.x);
        self.fault_names(panel);
        let spans = panel.faults.iter().flat_map(|it| it.1.clone());
        let spans = spans.sorted_by(|a, b| a.0.total_cmp(&b.0)).collect_vec();
        // A line marks each start, unless the lines would merge.
        let starts = spans
            .iter()
            .filter(|_| spans.len() <= 30)
            .map(|it| (it.0, it.0))
            .collect();
        let faults = [(FAULT_COLOUR, spans), ("#b9c0c7", starts)]
            .map(|(colour, spans)| Series::new("", colour, Data::Spans(ALL, spans)));
        for (index, row) in panel.rows.iter().enumerate() {
            self.row(row, &faults, index + 1 == panel.rows.len());
        }
        if figure.columns > 1
            || figure
                .panels
                .last()
                .is_some_and(|it| std::ptr::eq(it, panel))
        {
            for line in wrapped(
                &figure.x_title,
                self.plot_width() + 4.0 * PADDING,
                FONT_SIZE,
            ) {
                self.y += LINE_HEIGHT;
                self.text(
                    (self.x_of(from.midpoint(to)), self.y),
                    line,
                    FONT_SIZE,
                    TextAnchor::Middle,
                    INK,
                );
            }
        }
    }

    fn row(&mut self, row: &Row, faults: &[Series], is_last: bool) {
        let (figure, range) = (self.figure, self.y_range(row));
        let mut title = format!("{}{}", row.title, row.note);
        if !title.is_empty()
            && row.cap.is_finite()
            && let peak = row.extent(self.x).1
            && peak > range.1
        {
            title += &format!(" (the peak of {} is off the scale)", row.y.label(peak));
        }
        self.y += if title.is_empty() { 2.0 } else { 5.0 };
        self.paragraph(&title, FONT_SIZE);
        self.y += 5.0;
        let top = self.y;
        self.plots
            .push([self.origin + self.left, top, self.plot_width(), row.height]);
        let has_lanes = matches!(row.y, Scale::Named(_));
        let [low, high] = [range.0, range.1].map(|y| row.y.position(y));
        // The padding keeps a line at 0 off the axis.
        let padding = 3.0 * (high - low) / row.height;
        let (low, high) = if has_lanes {
            (high, low)
        } else {
            (low - padding, high + padding)
        };
        let (ticks, labels): (Vec<_>, Vec<_>) = row.y.ticks(range, row.height).into_iter().unzip();
        let ticks = ticks.into_iter().map(|y| row.y.position(y)).collect_vec();
        let mut plots = faults
            .iter()
            .flat_map(|it| self.plots(it, row, (low, high)))
            .collect_vec();
        // kuva draws axes only if there is a plot.
        plots.push(LinePlot::new().into());
        plots.extend(
            ticks
                .iter()
                .filter(|_| !has_lanes)
                .map(|&y| line([(self.x.0, y), (self.x.1, y)], "#d5d9dd", 0.5, "")),
        );
        for series in &row.series {
            plots.extend(self.plots(series, row, (low, high)));
        }
        let (step, format) = figure.x.step(self.x, self.plot_width() / 55.0);
        let mut layout = Layout::new(self.x, (low, high))
            .with_width(self.origin + self.width)
            .with_height(top + row.height)
            .with_force_margins(self.origin + self.left, self.right)
            .with_force_margins_y(top, 0.0)
            .with_x_axis_min(self.x.0)
            .with_x_axis_max(self.x.1)
            .with_y_axis_min(low)
            .with_y_axis_max(high)
            .with_x_tick_step(step)
            .with_x_tick_format(TickFormat::Custom(Arc::new(format)))
            .with_y_categories(
                labels
                    .iter()
                    .map(|it| wrapped(it, self.width, FONT_SIZE).join(" "))
                    .collect(),
            )
            .with_tick_size(FONT_SIZE)
            .with_tick_length(3.0)
            .with_theme(Theme {
                axis_color: GREY.into(),
                tick_color: GREY.into(),
                ..Theme::light()
            });
        layout.y_category_positions = Some(ticks);
        layout.suppress_x_ticks = !is_last || matches!(figure.x, Scale::Named(_));
        // The ids of clip paths come from a global counter, so they would differ between runs. The data is already clipped.
        let elements = render_multiple(plots, layout).elements.into_iter();
        self.scene.elements.extend(
            elements.filter(|it| !matches!(it, Primitive::ClipStart { .. } | Primitive::ClipEnd)),
        );
        let mut legend_bottom = top;
        self.cell_marks(row, row.height / (high - low));
        for series in &row.series {
            if is_line(series) && !figure.has_one_legend(self.scene.width) {
                legend_bottom += self.legend_entry(
                    (self.width - self.right + 4.0, legend_bottom),
                    self.right - PADDING,
                    series,
                );
            }
        }
        if row.labels_peak {
            self.label_peak(row, (low, high));
        }
        self.y += row.height;
        match &figure.x {
            _ if !is_last => {}
            Scale::Named(ticks) => {
                let label_width = if figure.has_categories {
                    0.85 * self.plot_width() / ticks.len() as f64 - 7.0
                } else {
                    self.width
                };
                let ticks = Vec::from_iter(ticks.iter().map(|it| (self.x_of(it.0), &it.1)));
                self.ticks(ticks.into_iter(), label_width);
            }
            _ => self.y += LINE_HEIGHT,
        }
        self.y = self.y.max(legend_bottom);
    }

    /// Writes the highest visible value of a row's lines above its point.
    fn label_peak(&mut self, row: &Row, (low, high): Span) {
        let parts = row.series.iter().flat_map(|it| match &it.data {
            Data::Line { parts, .. } => parts.as_slice(),
            _ => &[],
        });
        let points = parts.flat_map(|part| clipped(part, self.x));
        let Some((x, peak)) = points.reduce(|a, b| if b.1 > a.1 { b } else { a }) else {
            return;
        };
        let text = format!("peak: {}", row.y.label(peak));
        let half = text_width(&text) / 2.0;
        let x = self
            .x_of(x)
            .max(self.left + half)
            .min(self.width - self.right - half);
        let y = self.y + row.height * (high - row.y.position(peak)) / (high - low);
        self.text((x, y - 5.0), text, FONT_SIZE, TextAnchor::Middle, INK);
    }

    /// Converts the visible part of a series. `low` and `high` are the positions of the ends of the y axis.
    fn plots(
        &mut self,
        Series { colour, data, .. }: &Series,
        row: &Row,
        (low, high): Span,
    ) -> Vec<Plot> {
        let (from, to) = self.x;
        let pixel = ((to - from) / self.plot_width(), (high - low) / row.height);
        let y = |value| row.y.position(value).max(low).min(high);
        let band = |points: &[(f64, f64, f64)], opacity| -> Plot {
            let (x, low, high): (Vec<_>, Vec<_>, Vec<_>) = points.iter().copied().multiunzip();
            BandPlot::new(x, low, high)
                .with_color(colour)
                .with_opacity(opacity)
                .into()
        };
        let rectangle = |x: Span, (a, b): Span| band(&[(x.0, y(a), y(b)), (x.1, y(a), y(b))], 1.0);
        match data {
            Data::Line { parts, width, dash } => {
                let mut plots = Vec::new();
                for part in parts {
                    let points = clipped(part, self.x).into_iter().map(|it| (it.0, y(it.1)));
                    let points = envelope(&points.collect_vec(), pixel);
                    if points.iter().any(|it| it.2 - it.1 > pixel.1) {
                        self.has_envelope = true;
                        plots.push(band(&points, 0.1 * width));
                    }
                    plots.push(line(
                        points.iter().map(|it| (it.0, it.2)),
                        colour,
                        *width,
                        dash,
                    ));
                }
                plots
            }
            Data::Intervals(bars) => Vec::from_iter(bars.iter().map(|&(x, bottom, top)| {
                // An end that is cut off has no cap.
                let cap = |end: f64| {
                    let half = if end > high { 0.0 } else { 3.0 * pixel.0 };
                    [x, x - half, x + half, x].map(|x| (x, y(end)))
                };
                line([cap(bottom), cap(top)].concat(), colour, 0.7, "")
            })),
            Data::Points(marker, points) => {
                let points = points
                    .iter()
                    .filter(|it| (from..=to).contains(&it.0))
                    .map(|it| (it.0, y(it.1)));
                let points = points
                    .unique_by(|it| ((it.0 / pixel.0 / 2.0) as i64, (it.1 / pixel.1) as i64))
                    .collect_vec();
                let size = if points.len() > 50 { 2.2 } else { 3.2 }
                    * if *marker == Marker::Dot { 0.7 } else { 1.0 };
                vec![
                    ScatterPlot::new()
                        .with_data(points)
                        .with_marker(shape(*marker))
                        .with_size(size)
                        .with_color(colour)
                        .into(),
                ]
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
            // kuva's own heat map cannot share its colour scale between panels, and has no empty cells.
            Data::Cell { at: (x, y), .. } => vec![rectangle(
                (x - 0.5, x + 0.5 - pixel.0 / 2.0),
                (y - 0.48, y + 0.48),
            )],
        }
    }
}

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
        Marker::Dot => MarkerShape::Circle,
        Marker::Cross => MarkerShape::Cross,
        Marker::Down => MarkerShape::TriangleDown,
        Marker::Up => MarkerShape::Triangle,
    }
}
