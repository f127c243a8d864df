//! A minimal SVG writer. Numbers have fixed precision, and text is escaped.

use isrlab_scenarios::printable::one_line;
use maud::{PreEscaped, html};

use super::layer::Layer;
use super::palette;
use crate::human;

/// An SVG document under construction. Lengths are in points (1/72 inch).
#[derive(Default)]
pub struct Svg {
    elements: Vec<String>,
    /// The number of clip paths so far, which gives each a unique id.
    clips: usize,
    /// Whether colours are CSS variables, which follow the theme of an HTML page.
    is_themed: bool,
}

/// SVG's `text-anchor`.
#[derive(Clone, Copy)]
pub enum Anchor {
    Start,
    Middle,
    End,
}

#[derive(Clone, Copy)]
pub struct TextStyle {
    pub size: f64,
    pub bold: bool,
    pub fill: &'static str,
    pub anchor: Anchor,
}

/// Formats a length with at most two decimals.
pub fn number(value: f64) -> String {
    human::trimmed(value, 2)
}

/// Escapes text for XML, and replaces the characters that XML cannot represent.
fn escape(text: &str) -> String {
    let valid = one_line(text).replace(['\u{fffe}', '\u{ffff}'], "\u{fffd}");
    maud::Render::render(&valid).into_string()
}

/// Returns the path data of a rectangle.
pub fn rectangle(x: f64, y: f64, width: f64, height: f64) -> String {
    let [left, top, right, bottom] = [x, y, x + width, y + height].map(number);
    format!("M{left} {top}H{right}V{bottom}H{left}Z")
}

impl Svg {
    /// Returns an `svg` element for an HTML page.
    pub fn inline(view_box: &str, draw: impl FnOnce(&mut Svg)) -> String {
        let mut svg = Svg {
            is_themed: true,
            ..Svg::default()
        };
        draw(&mut svg);
        html! { svg viewBox=(view_box) aria-hidden="true" { (PreEscaped(svg.elements.concat())) } }
            .0
    }

    fn colour(&self, name: &str) -> String {
        match name {
            _ if name.starts_with('#') => name.into(),
            _ if self.is_themed => format!("var(--{name})"),
            _ => palette::light(name).into(),
        }
    }

    pub fn line(&mut self, from: (f64, f64), to: (f64, f64), layer: Layer<'_>) {
        let [x1, y1, x2, y2] = [from.0, from.1, to.0, to.1].map(number);
        self.path(&format!("M{x1} {y1}L{x2} {y2}"), layer);
    }

    /// Fills or strokes a path. An empty path adds nothing.
    pub fn path(&mut self, path: &str, layer: Layer<'_>) {
        if path.is_empty() {
            return;
        }
        let (colour, width) = (self.colour(layer.colour), number(layer.width));
        let opacity = (layer.opacity < 1.0).then_some(layer.opacity);
        let dash = (!layer.dash.is_empty()).then(|| itertools::join(layer.dash, " "));
        let element = if let Some((size, tile)) = layer.tile {
            let id = format!("tile-{}", layer.colour);
            let pattern = html! { pattern id=(id) width=(size) height=(size) patternUnits="userSpaceOnUse" {
                path d=(tile) stroke=(colour) stroke-width=(width) {}
            } };
            if !self.elements.contains(&pattern.0) {
                self.elements.push(pattern.0);
            }
            html! { path d=(path) fill={ "url(#" (id) ")" } opacity=[opacity] {} }
        } else if layer.width > 0.0 {
            html! { path d=(path) fill="none" stroke=(colour) stroke-width=(width) stroke-linejoin="round"
            stroke-dasharray=[dash] stroke-opacity=[opacity] {} }
        } else {
            html! { path d=(path) fill=(colour) fill-opacity=[opacity] {} }
        };
        self.elements.push(element.0);
    }

    /// Adds a line of text whose baseline is at `y`.
    pub fn text(&mut self, x: f64, y: f64, text: &str, style: TextStyle) {
        let anchor = match style.anchor {
            Anchor::Start => None,
            Anchor::Middle => Some("middle"),
            Anchor::End => Some("end"),
        };
        let element = html! { text x=(number(x)) y=(number(y)) font-size=(number(style.size)) fill=(self.colour(style.fill))
        font-weight=[style.bold.then_some(700)] text-anchor=[anchor] { (PreEscaped(escape(text))) } };
        self.elements.push(element.0);
    }

    /// Opens a labelled group, which helps people who edit the figure.
    pub fn open_group(&mut self, label: &str) {
        self.elements
            .push(format!(r#"<g aria-label="{}">"#, escape(label)));
    }

    /// Opens a group that is clipped to a rectangle.
    pub fn open_clip(&mut self, x: f64, y: f64, width: f64, height: f64) {
        self.clips += 1;
        let (id, path) = (self.clips, rectangle(x, y, width, height));
        self.elements.push(format!(
            r#"<clipPath id="clip{id}"><path d="{path}"/></clipPath><g clip-path="url(#clip{id})">"#
        ));
    }

    pub fn close_group(&mut self) {
        self.elements.push("</g>".into());
    }

    pub fn finish(self, width: f64, height: f64, title: &str, description: &str) -> String {
        let [width_mm, height_mm] = [width, height].map(|points| number(points * 25.4 / 72.0));
        let ([width, height], [title, description]) = (
            [width, height].map(number),
            [title, description].map(escape),
        );
        format!(
            "<svg xmlns=\"http://www.w3.org/2000/svg\" width=\"{width_mm}mm\" height=\"{height_mm}mm\" viewBox=\"0 0 {width} {height}\" \
            role=\"img\" font-family=\"'Noto Sans', 'Helvetica Neue', Helvetica, Arial, sans-serif\">\n\
            <title>{title}</title>\n<desc>{description}</desc>\n\
            <rect width=\"100%\" height=\"100%\" fill=\"#fff\"/>\n{}\n</svg>\n",
            self.elements.join("\n")
        )
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_cannot_break_out() {
        assert_eq!(
            escape("a<b>&\"c\"\n\u{1}日"),
            "a&lt;b&gt;&amp;&quot;c&quot; \u{fffd}日"
        );
    }

    #[test]
    fn numbers_are_short() {
        assert_eq!(
            [number(1.0), number(-0.001), number(2.345), number(10.0)],
            ["1", "0", "2.35", "10"].map(String::from)
        );
    }
}
