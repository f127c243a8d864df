//! Renders a [`Figure`] as SVG. The bytes are the same on every machine, whatever fonts it has.
//!
//! All lengths are in points (1/72 inch).

use itertools::Itertools;

use super::layer::{AXIS, DOTS_MAX, FAULT, GRID, Layer};
use super::line::{self, Paths};
use super::palette;
use super::shapes::{Anchor, Svg, TextStyle, number, rectangle};
use super::text_width::{ellipsized, text_width};
use super::{Band, Data, Figure, Mark, Panel, Scale, Style, Subplot, Unit, Visibility};

/// 180 mm, the text width of a printed page.
const WIDTH: f64 = 510.24;
/// The font size of labels.
pub(super) const SMALL: f64 = 6.5;
/// The font size of ticks.
const TINY: f64 = 6.0;
const PANEL_GAP: f64 = 10.0;
const PANEL_TITLE_HEIGHT: f64 = 11.0;
pub(super) const BAND_LABEL_HEIGHT: f64 = 7.5;
pub(super) const SUBPLOT_TITLE_HEIGHT: f64 = 8.0;
pub(super) const AXIS_HEIGHT: f64 = 20.0;
pub(super) const SUBPLOT_GAP: f64 = 3.0;
/// The least distance between round ticks, on the x and the y axis.
pub(super) const TICK_SPACING: (f64, f64) = (42.0, 13.0);

fn font(size: f64, colour: &'static str, anchor: Anchor) -> TextStyle {
    TextStyle {
        size,
        bold: false,
        fill: colour,
        anchor,
    }
}

/// The horizontal layout of a panel.
#[derive(Clone, Copy)]
struct Frame<'a> {
    x: &'a Scale,
    /// The left edge of the panel, including its labels.
    outer: f64,
    /// The left edge of the plot area.
    left: f64,
    /// The width of the plot area.
    width: f64,
    margin_right: f64,
}

impl Frame<'_> {
    /// Converts a data value to an x coordinate, clamped to the plot area.
    fn x_of(&self, x: f64) -> f64 {
        self.left + self.width * self.x.position(x).clamp(0.0, 1.0)
    }

    fn right(&self) -> f64 {
        self.left + self.width
    }
}

/// Returns the SVG document of a figure.
pub fn draw(figure: &Figure) -> String {
    let mut svg = Svg::default();
    let title = TextStyle {
        bold: true,
        ..font(9.5, "ink", Anchor::Start)
    };
    svg.text(
        8.0,
        14.0,
        &ellipsized(&figure.title, 9.5, true, WIDTH - 16.0),
        title,
    );
    let mut y = if figure.legend.is_empty() {
        22.0
    } else {
        draw_legend(&mut svg, 25.0, figure) + 9.0
    };
    let panels: Vec<&Panel> = figure.panels.iter().filter(|panel| panel.in_svg).collect();
    let columns = figure.columns.clamp(1, panels.len().max(1));
    let outer_width = WIDTH / columns as f64;
    let (margin_left, margin_right) = margins(&panels, outer_width);
    for row in panels.chunks(columns) {
        let mut bottom = y;
        for (column, panel) in row.iter().enumerate() {
            let outer = outer_width * column as f64;
            let width = outer_width - margin_left - margin_right;
            let frame = Frame {
                x: &figure.x,
                outer,
                left: outer + margin_left,
                width,
                margin_right,
            };
            let mut end = draw_panel(&mut svg, frame, y, panel);
            // Panels in a single column share one axis at the bottom.
            let is_last = std::ptr::eq(*panel, panels[panels.len() - 1]);
            if columns > 1 || is_last || !figure.x.ticks.is_empty() {
                end = draw_x_axis(&mut svg, frame, end);
            }
            bottom = bottom.max(end);
        }
        y = bottom + PANEL_GAP;
    }
    y = draw_caption(&mut svg, y + 2.0, &figure.caption);
    svg.finish(WIDTH, y + 6.0, &figure.title, &figure.description)
}

/// Returns the left margin, for the y labels, and the right margin, for the names of lines.
fn margins(panels: &[&Panel], width: f64) -> (f64, f64) {
    let subplots = || {
        panels
            .iter()
            .flat_map(|panel| &panel.subplots)
            .filter(|subplot| is_in_svg(subplot))
    };
    let labels = subplots()
        .flat_map(|subplot| subplot.y.ticks(4))
        .map(|(_, label)| text_width(&label, SMALL, false));
    let names = subplots()
        .flat_map(|subplot| &subplot.marks)
        .filter(|mark| is_labelled(mark));
    let names = names.map(|mark| text_width(&mark.name, SMALL, false));
    let left = labels.fold(18.0, f64::max) + 16.0;
    (
        left.min(width * 0.4),
        (names.fold(2.0, f64::max) + 12.0).min(width * 0.2),
    )
}

fn is_in_svg(subplot: &Subplot) -> bool {
    matches!(
        subplot.visibility,
        Visibility::Always | Visibility::ZoomedOut
    )
}

/// Returns whether a mark is labelled at its right end.
pub(super) fn is_labelled(mark: &Mark) -> bool {
    matches!(mark.data, Data::Line { .. }) && !mark.name.is_empty()
}

/// Draws the legend on as many lines as it needs. Returns the baseline of the last.
fn draw_legend(svg: &mut Svg, top: f64, figure: &Figure) -> f64 {
    let (mut x, mut y) = (8.0, top);
    for entry in &figure.legend {
        let width = 14.0 + text_width(&entry.text, SMALL, false) + 12.0;
        if x + width > WIDTH - 8.0 && x > 8.0 {
            (x, y) = (8.0, y + 10.0);
        }
        draw_legend_symbol(svg, entry.style, x, y - 6.7);
        svg.text(x + 14.0, y, &entry.text, font(SMALL, "ink", Anchor::Start));
        x += width;
    }
    y
}

/// Draws a sample of a style, 11 wide and 9 high.
fn draw_legend_symbol(svg: &mut Svg, style: Style, left: f64, top: f64) {
    let frame = Frame {
        x: &Scale::linear(Unit::Count, 0.0, 1.0),
        outer: left,
        left,
        width: 11.0,
        margin_right: 0.0,
    };
    let lane = Subplot::new("", 9.0, Scale::lanes([String::new()]), []);
    draw_mark(svg, frame, top, &lane, &style.sample());
}

/// Returns the legend symbol of a style as an element of an HTML page.
pub(super) fn page_symbol(style: Style) -> String {
    Svg::inline("0 0 11 9", |svg| draw_legend_symbol(svg, style, 0.0, 0.0))
}

/// Returns the bottom of the panel.
fn draw_panel(svg: &mut Svg, frame: Frame<'_>, top: f64, panel: &Panel) -> f64 {
    svg.open_group(&panel.title);
    let summary_width = text_width(&panel.summary, 7.0, false);
    svg.text(
        frame.right(),
        top + 7.2,
        &panel.summary,
        font(7.0, "ink", Anchor::End),
    );
    let heading = TextStyle {
        bold: true,
        ..font(8.0, "ink", Anchor::Start)
    };
    // Without a summary, the title may start left of the axis.
    let left = if panel.summary.is_empty() {
        frame.outer + 8.0
    } else {
        frame.left
    };
    let title = ellipsized(
        &panel.title,
        8.0,
        true,
        frame.right() - left - summary_width - 8.0,
    );
    svg.text(left, top + 7.2, &title, heading);
    let mut y = top + PANEL_TITLE_HEIGHT;
    let subplots = panel
        .subplots
        .iter()
        .filter(|subplot| is_in_svg(subplot))
        .collect_vec();
    let titles_height = subplots
        .iter()
        .filter(|subplot| !subplot.title.is_empty())
        .count() as f64
        * SUBPLOT_TITLE_HEIGHT;
    let band_labels_height = if panel.bands.is_empty() {
        0.0
    } else {
        BAND_LABEL_HEIGHT
    };
    let gaps = SUBPLOT_GAP * subplots.len().saturating_sub(1) as f64;
    let height = band_labels_height
        + titles_height
        + gaps
        + subplots.iter().map(|subplot| subplot.height).sum::<f64>();
    draw_bands(svg, frame, y, height, &panel.bands);
    y += band_labels_height;
    for subplot in subplots {
        if !subplot.title.is_empty() {
            y += SUBPLOT_TITLE_HEIGHT;
            let title = ellipsized(&subplot.title, TINY, false, frame.width);
            svg.text(
                frame.left,
                y - 3.0,
                &title,
                font(TINY, "soft", Anchor::Start),
            );
        }
        draw_subplot(svg, frame, y, subplot);
        y += subplot.height + SUBPLOT_GAP;
    }
    svg.close_group();
    y - SUBPLOT_GAP
}

/// Shades the windows of faults, and labels the first window of each.
fn draw_bands(svg: &mut Svg, frame: Frame<'_>, top: f64, height: f64, bands: &[Band]) {
    let windows = bands.iter().flat_map(|band| &band.windows);
    let windows = windows
        .copied()
        .sorted_by(|a, b| a.0.total_cmp(&b.0))
        .collect_vec();
    draw_spans(svg, frame, (top, height), &windows, FAULT);
    let first = |band: &Band| {
        band.windows
            .first()
            .map_or(0.0, |(from, _)| frame.x_of(*from))
    };
    let named = bands
        .iter()
        .map(|band| (first(band), &band.name))
        .sorted_by(|a, b| a.0.total_cmp(&b.0))
        .collect_vec();
    let mut next_label_x_min = frame.left;
    for (index, (x, name)) in named.iter().enumerate() {
        let width = text_width(name, TINY, false);
        let x = x.max(next_label_x_min).min(frame.right() - width);
        if x < next_label_x_min {
            let more = format!("+{} more", named.len() - index);
            svg.text(
                frame.right() + 4.0,
                top + 5.6,
                &more,
                font(TINY, "soft", Anchor::Start),
            );
            break;
        }
        svg.text(x + 1.0, top + 5.6, name, font(TINY, "soft", Anchor::Start));
        next_label_x_min = x + width + 6.0;
    }
}

fn draw_subplot(svg: &mut Svg, frame: Frame<'_>, top: f64, subplot: &Subplot) {
    let y = |value: f64| top + subplot.height * (1.0 - subplot.y.position(value));
    let is_lanes = subplot.has_lanes();
    let ticks = subplot.y.ticks((subplot.height / TICK_SPACING.1) as usize);
    let label_step = if is_lanes {
        (7.0 * ticks.len() as f64 / subplot.height).ceil().max(1.0) as usize
    } else {
        1
    };
    for (index, (value, label)) in ticks.iter().enumerate().step_by(label_step) {
        if !is_lanes {
            svg.line((frame.left, y(*value)), (frame.right(), y(*value)), GRID);
        }
        let ink = font(
            if is_lanes { SMALL } else { TINY },
            subplot.label_colour(index),
            Anchor::End,
        );
        svg.text(frame.left - 4.0, y(*value) + 2.1, label, ink);
    }
    svg.open_clip(
        frame.left - 0.5,
        top - 4.0,
        frame.width + 1.0,
        subplot.height + 8.0,
    );
    let mut ends = Vec::new();
    for mark in &subplot.marks {
        if let Some(end) = draw_mark(svg, frame, top, subplot, mark)
            && is_labelled(mark)
        {
            ends.push((end, mark));
        }
    }
    svg.close_group();
    draw_line_labels(svg, frame, top, top + subplot.height, ends);
}

/// Draws a mark. For a line, returns the y coordinate of its right end.
fn draw_mark(
    svg: &mut Svg,
    frame: Frame<'_>,
    top: f64,
    subplot: &Subplot,
    mark: &Mark,
) -> Option<f64> {
    let y = |value: f64| top + subplot.height * (1.0 - subplot.y.position(value).clamp(-0.1, 1.1));
    let lane_height = subplot.height / subplot.y.ticks.len().max(1) as f64;
    let point = |(x, value): (&f64, &f64)| (frame.x_of(*x), y(*value));
    let layers = mark.layers();
    match &mark.data {
        Data::Line {
            x,
            y: values,
            interpolation,
        } => {
            let mut paths = Paths::default();
            let mut last = None;
            let end = x.last().copied().unwrap_or(frame.x.high);
            for part in line::vertices(x, values, *interpolation, end) {
                let points = part.iter().map(|(x, y)| point((x, y))).collect_vec();
                line::draw(&points, &mut paths);
                last = points
                    .last()
                    .map(|(_, y)| y.clamp(top, top + subplot.height));
            }
            svg.path(&paths.areas, Layer::fill(mark.style.colour, 0.25));
            svg.path(&paths.strokes, layers[0]);
            let points = x
                .iter()
                .zip(values)
                .filter_map(|(x, y)| Some(point((x, y.as_ref()?))));
            draw_markers(svg, &points.collect_vec(), lane_height, &layers);
            // A follower that became the leader has no lag at the end, so its line gets no label.
            return last
                .filter(|_| x.len() <= DOTS_MAX || values.last().is_some_and(Option::is_some));
        }
        Data::Between { x, low, high } => {
            let outline = x.iter().zip(high).chain(x.iter().zip(low).rev()).map(point);
            let outline = outline
                .map(|(x, y)| format!("{} {}", number(x), number(y)))
                .join("L");
            svg.path(&format!("M{outline}Z"), layers[0]);
        }
        Data::Points { x, y } => {
            let points = x.iter().zip(y).map(point).collect_vec();
            draw_markers(svg, &points, lane_height, &layers);
        }
        Data::Labels {
            x,
            y: values,
            texts,
        } => {
            let mut drawn: Vec<(f64, f64)> = Vec::new();
            for ((x, value), text) in x.iter().zip(values).zip(texts) {
                let (x, y, width) = (frame.x_of(*x), y(*value), text_width(text, TINY, false));
                // A label that would cover an earlier one is left out.
                let is_clear = |&(other_x, other_y): &(f64, f64)| {
                    (other_x - x).abs() > width || (other_y - y).abs() > TINY
                };
                if drawn.iter().all(is_clear) {
                    let ink = font(TINY, mark.style.colour, Anchor::Start);
                    svg.text(x + 2.5, y - 2.5, text, ink);
                    drawn.push((x, y));
                }
            }
        }
        Data::Spans { lane, spans } => {
            let row = match lane {
                Some(lane) => (top + lane_height * *lane as f64, lane_height),
                None => (top, subplot.height),
            };
            for layer in layers {
                draw_spans(svg, frame, row, spans, layer);
            }
        }
        Data::Level { y: value } => {
            svg.line(
                (frame.left, y(*value)),
                (frame.right(), y(*value)),
                layers[0],
            );
        }
        Data::Cells {
            values,
            texts,
            low,
            high,
        } => {
            let width = frame.width / values.first().map_or(1, Vec::len) as f64;
            for (row, (values, texts)) in values.iter().zip(texts).enumerate() {
                for (column, (value, text)) in values.iter().zip(texts).enumerate() {
                    let (x, y) = (
                        frame.left + width * column as f64,
                        top + lane_height * row as f64,
                    );
                    let cell = rectangle(x, y, width, lane_height);
                    let Some(value) = value else {
                        for layer in palette::NO_VALUE.sample().layers() {
                            svg.path(&cell, layer);
                        }
                        continue;
                    };
                    let share = if high > low {
                        (value - low) / (high - low)
                    } else {
                        0.0
                    };
                    let (fill, ink) = palette::heat(share);
                    svg.path(&cell, Layer::fill(&fill, 1.0));
                    let fits = lane_height >= 8.0 && text_width(text, TINY, false) < width - 1.0;
                    if fits && !text.is_empty() {
                        let ink = font(TINY, ink, Anchor::Middle);
                        svg.text(x + width / 2.0, y + lane_height / 2.0 + 2.1, text, ink);
                    }
                }
            }
        }
    }
    None
}

/// Draws ranges of x in the row with the given top and height.
fn draw_spans(
    svg: &mut Svg,
    frame: Frame<'_>,
    (top, row): (f64, f64),
    spans: &[(f64, f64)],
    layer: Layer<'_>,
) {
    let top = top + row * (0.5 + layer.offset - layer.height / 2.0);
    let spans = spans.iter().map(|&(from, to)| {
        let from = frame.x_of(from);
        (from, frame.x_of(to).max(from + layer.span_width_min))
    });
    // Merging the spans that overlap keeps the file small.
    let merged = spans.coalesce(|a, b| {
        if (a.0..=a.1).contains(&b.0) {
            Ok((a.0, a.1.max(b.1)))
        } else {
            Err((a, b))
        }
    });
    let mut paths = merged.map(|(from, to)| rectangle(from, top, to - from, row * layer.height));
    svg.path(&paths.join(""), layer);
}

fn draw_markers(svg: &mut Svg, points: &[(f64, f64)], lane_height: f64, layers: &[Layer<'_>]) {
    for layer in layers {
        if let Some(marker) = layer.marker
            && layer
                .points
                .is_none_or(|(min, max)| (min..=max).contains(&points.len()))
        {
            let offset = lane_height * layer.offset;
            let paths = points
                .iter()
                .map(|(x, y)| format!("M{} {}{marker}", number(*x), number(y + offset)));
            svg.path(&paths.dedup().join(""), *layer);
        }
    }
}

/// Labels lines at their right ends, and moves labels apart where they would overlap.
fn draw_line_labels(
    svg: &mut Svg,
    frame: Frame<'_>,
    top: f64,
    bottom: f64,
    mut ends: Vec<(f64, &Mark)>,
) {
    const SPACING: f64 = 7.2;
    ends.sort_by(|a, b| a.0.total_cmp(&b.0));
    let mut label_ys: Vec<f64> = Vec::new();
    for (y, _) in &ends {
        label_ys.push(
            label_ys
                .last()
                .map_or(top + 1.0, |last| last + SPACING)
                .max(*y),
        );
    }
    let mut lowest_free = bottom;
    for label_y in label_ys.iter_mut().rev() {
        *label_y = label_y.min(lowest_free);
        lowest_free = *label_y - SPACING;
    }
    for ((y, mark), label_y) in ends.iter().zip(&label_ys) {
        svg.line(
            (frame.right() + 1.0, *y),
            (frame.right() + 4.5, *label_y),
            Layer::stroke(mark.style.colour, 0.5),
        );
        let name = ellipsized(&mark.name, SMALL, false, frame.margin_right - 7.0);
        svg.text(
            frame.right() + 6.0,
            label_y + 2.3,
            &name,
            font(SMALL, mark.style.colour, Anchor::Start),
        );
    }
}

/// Returns the bottom of the axis.
fn draw_x_axis(svg: &mut Svg, frame: Frame<'_>, top: f64) -> f64 {
    let top = top + 2.0;
    svg.line((frame.left, top), (frame.right(), top), AXIS);
    let mut next_label_x_min = f64::MIN;
    for (value, label) in frame.x.ticks((frame.width / TICK_SPACING.0) as usize) {
        let (x, half_width) = (frame.x_of(value), text_width(&label, TINY, false) / 2.0);
        svg.line((x, top), (x, top + 2.5), AXIS);
        if x - half_width >= next_label_x_min {
            svg.text(x, top + 9.0, &label, font(TINY, "ink", Anchor::Middle));
            next_label_x_min = x + half_width + 4.0;
        }
    }
    let title = ellipsized(
        &frame.x.title,
        SMALL,
        false,
        frame.width + frame.left - frame.outer,
    );
    svg.text(
        frame.right(),
        top + 17.5,
        &title,
        font(SMALL, "soft", Anchor::End),
    );
    top + AXIS_HEIGHT
}

/// Draws the caption on as many lines as it needs. Returns the baseline of the last.
fn draw_caption(svg: &mut Svg, top: f64, text: &str) -> f64 {
    let lines = text
        .split_whitespace()
        .map(String::from)
        .coalesce(|line, word| {
            let longer = format!("{line} {word}");
            if text_width(&longer, SMALL, false) <= WIDTH - 16.0 {
                Ok(longer)
            } else {
                Err((line, word))
            }
        });
    let mut y = top - 8.5;
    for line in lines {
        y += 8.5;
        svg.text(
            8.0,
            y,
            &ellipsized(&line, SMALL, false, WIDTH - 16.0),
            font(SMALL, "soft", Anchor::Start),
        );
    }
    y
}
