//! Serializes a [`Figure`] for `assets/figure.js`: its markup, its look, and its data with the layers of each mark.

use itertools::Itertools;
use maud::{Markup, PreEscaped, html};
use serde::ser::{Serialize, SerializeMap, Serializer};
use serde_json::json;

use super::layer::{AXIS, FAULT, GRID, Layer};
use super::{Figure, Mark, ScaleKind, Style, Subplot, Unit, svg};

/// Makes the labels 11 pixels high.
const PIXELS_PER_POINT: f64 = 1.7;
/// Lanes are higher than in files, because they also hold the labels of steps.
const LANE_STRETCH: f64 = 1.25;

/// The text and the tooltip of each button, and the key that has the same effect.
const BUTTONS: [(&str, &str, &str); 7] = [
    ("−", "Zoom out (−)", "-"),
    ("+", "Zoom in (+)", "+"),
    ("◀", "Earlier (Page up)", "PageUp"),
    ("▶", "Later (Page down)", "PageDown"),
    ("Whole run", "The whole run (Home)", "Home"),
    ("◀ ISR change", "The ISR change before (p)", "p"),
    ("ISR change ▶", "The next ISR change (n)", "n"),
];

impl Figure {
    /// Only a time axis can be zoomed.
    fn is_zoomable(&self) -> bool {
        self.x.kind == ScaleKind::Linear && self.x.unit == Unit::Time && self.x.ticks.is_empty()
    }

    /// Returns the legend, and an entry for each line that has no other label. The page does not label the ends of lines.
    fn page_legend(&self) -> Vec<(&String, Style)> {
        let subplots = || self.panels.iter().flat_map(|panel| &panel.subplots);
        let entries = self.legend.iter().map(|entry| (&entry.text, entry.style));
        let ticks = subplots()
            .flat_map(|subplot| &subplot.y.ticks)
            .map(|(_, label)| label);
        let labels = ticks
            .chain(entries.clone().map(|(text, _)| text))
            .unique()
            .collect_vec();
        let lines = subplots()
            .flat_map(|subplot| &subplot.marks)
            .filter(|mark| svg::is_labelled(mark))
            .unique_by(|mark| &mark.name)
            .filter(|mark| !labels.iter().any(|label| label.starts_with(&mark.name)));
        entries
            .chain(lines.map(|mark| (&mark.name, mark.style)))
            .collect()
    }

    fn markup(&self) -> Markup {
        let partitions = self.panels.iter().flat_map(|panel| &panel.partition);
        let partitions = partitions.unique().collect_vec();
        html! {
            div.tools {
                @if partitions.len() > 1 {
                    label { "partition" select name="partition" { @for name in partitions { option value=(name) { (name) } } } }
                }
                @for (text, title, key) in BUTTONS.iter().filter(|_| self.is_zoomable()) {
                    button type="button" aria-label=(title) title=(title) value=(key) { (text) }
                }
                span.range aria-live="polite" {}
            }
            div.overview hidden { div.view {} }
            ul.legend { @for (text, style) in self.page_legend() { li { (PreEscaped(svg::page_symbol(style))) (text) } } }
            div.panels {}
            template { article.panel {
                h3 { span.facts {} }
                div.plot { canvas role="img" {} span.selection hidden {} div.readout hidden {} }
                details hidden { summary {} div.steps tabindex="0" role="region" aria-label="Steps in view" {} }
            } }
        }
    }
}

impl Serialize for Figure {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let look = json!({
            "pixelsPerPoint": PIXELS_PER_POINT,
            "fontSize": svg::SMALL,
            "bandLabelHeight": svg::BAND_LABEL_HEIGHT,
            "titleHeight": svg::SUBPLOT_TITLE_HEIGHT,
            "gap": svg::SUBPLOT_GAP,
            "axisHeight": svg::AXIS_HEIGHT,
            "tickSpacing": svg::TICK_SPACING,
            "grid": GRID,
            "axis": AXIS,
            "fault": FAULT,
            "step": Layer::stroke("ink", 0.7),
            "stepLabel": Layer::fill("paper", 0.85),
        });
        let mut map = serializer.serialize_map(None)?;
        map.serialize_entry("title", &self.title)?;
        map.serialize_entry("markup", &self.markup().0)?;
        map.serialize_entry("look", &look)?;
        map.serialize_entry("isZoomable", &self.is_zoomable())?;
        map.serialize_entry("x", &self.x)?;
        map.serialize_entry("panels", &self.panels)?;
        map.end()
    }
}

impl Serialize for Subplot {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let colours = (0..self.y.ticks.len()).map(|lane| self.label_colour(lane));
        let stretch = if self.has_lanes() { LANE_STRETCH } else { 1.0 };
        let mut map = serializer.serialize_map(None)?;
        map.serialize_entry("title", &self.title)?;
        map.serialize_entry("height", &(self.height * stretch))?;
        map.serialize_entry("y", &self.y)?;
        map.serialize_entry(
            "laneColours",
            &self.has_lanes().then(|| colours.collect_vec()),
        )?;
        map.serialize_entry("visibility", &self.visibility)?;
        map.serialize_entry("marks", &self.marks)?;
        map.end()
    }
}

impl Serialize for Mark {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let mut map = serializer.serialize_map(None)?;
        map.serialize_entry("name", &self.name)?;
        map.serialize_entry("layers", &self.layers())?;
        map.serialize_entry("data", &self.data)?;
        map.end()
    }
}
