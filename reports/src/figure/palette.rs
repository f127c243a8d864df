//! The named colours of figures and pages, for the light and the dark theme. Lines use the Okabe–Ito hues, which
//! colour-blind readers can distinguish, and each has its own dash pattern for greyscale printing.
//!
//! `paper` is the page background, `ink` is text, and `soft` is secondary text. `band` shades
//! faults. `c0` to `c7` are for lines, and `m0` to `m4` for heat maps.

use super::Shape::{Hatch, Line};
use super::Style;

/// The name (`--NAME` in CSS), the light value and the dark value of each colour. SVG files use the light values.
const COLOURS: [(&str, &str, &str); 28] = [
    ("paper", "#ffffff", "#14171a"),
    ("sheet", "#f6f7f8", "#1c2024"),
    ("ink", "#1b1f23", "#e7eaed"),
    ("soft", "#57606a", "#a4adb6"),
    ("rule", "#d5d9dd", "#3a4148"),
    ("grid", "#e0e3e6", "#2a3036"),
    ("hover", "#eef3f8", "#242b32"),
    ("link", "#0058a3", "#7cc0f4"),
    ("good", "#006b4f", "#4fd1a5"),
    ("good-paper", "#e3f4ee", "#12302a"),
    ("bad", "#a3340a", "#ff9e78"),
    ("bad-paper", "#fdebe3", "#3a2018"),
    ("unsure", "#7a5500", "#f0c14b"),
    ("unsure-paper", "#fdf3d8", "#352b12"),
    ("band", "#dfe2e5", "#30363c"),
    ("c0", "#0072b2", "#4fb0ea"),
    ("c1", "#d55e00", "#ff8a3d"),
    ("c2", "#008a64", "#2fd0a0"),
    ("c3", "#b65a8f", "#e39ac4"),
    ("c4", "#a87400", "#f0b429"),
    ("c5", "#3c94cc", "#8fd0ff"),
    ("c6", "#3f464d", "#c3cad1"),
    ("c7", "#7a7000", "#d8cc4a"),
    // The colour scale of heat maps, from low to high.
    ("m0", "#f7fbff", "#00204d"),
    ("m1", "#c6dbef", "#3c4d6e"),
    ("m2", "#6baed6", "#7c7b78"),
    ("m3", "#2171b5", "#bbaf71"),
    ("m4", "#08306b", "#ffea46"),
];

/// The names of the stops of a heat map's colour scale.
pub const HEAT_STOPS: [&str; 5] = ["m0", "m1", "m2", "m3", "m4"];

/// Marks a cell of a heat map that has no value.
pub const NO_VALUE: Style = Style::new("bad", Hatch);

/// The colour and dash pattern of each line.
const SERIES: [(&str, &[f64]); 8] = [
    ("c0", &[]),
    ("c1", &[4.0, 1.4]),
    ("c2", &[1.4, 1.2]),
    ("c3", &[5.0, 1.2, 1.2, 1.2]),
    ("c4", &[7.0, 1.6]),
    ("c5", &[3.0, 1.0, 1.0, 1.0, 1.0, 1.0]),
    ("c6", &[2.4, 2.4]),
    ("c7", &[8.0, 1.2, 2.0, 1.2]),
];

/// Returns the line style of series number `index`.
pub fn series(index: usize) -> Style {
    let (colour, dash) = SERIES[index % SERIES.len()];
    Style {
        colour,
        dash,
        shape: Line,
    }
}

/// Returns the line style of a broker, which is the same in every partition and figure.
pub fn broker(id: i32) -> Style {
    series((id - 1).rem_euclid(SERIES.len() as i32) as usize)
}

/// Returns the light theme's value of a colour, or black if the name is unknown.
pub fn light(name: &str) -> &'static str {
    COLOURS
        .iter()
        .find(|(other, ..)| *other == name)
        .map_or("#000000", |(_, light, _)| light)
}

/// Returns `--NAME:COLOUR;…` for a style sheet.
pub fn css_variables(is_dark: bool) -> String {
    let colours = COLOURS
        .iter()
        .map(|(name, light, dark)| (name, if is_dark { dark } else { light }));
    colours
        .map(|(name, colour)| format!("--{name}:{colour};"))
        .collect()
}

/// Parses `#rrggbb` into red, green and blue, each from 0 to 255.
fn channels(colour: &str) -> [f64; 3] {
    [1, 3, 5].map(|at| {
        f64::from(u8::from_str_radix(colour.get(at..at + 2).unwrap_or("00"), 16).unwrap_or(0))
    })
}

/// Interpolates between two colours. `share` is 0 for `a` and 1 for `b`.
fn mixed(a: &str, b: &str, share: f64) -> String {
    let (a, b) = (channels(a), channels(b));
    let [red, green, blue] = [0, 1, 2].map(|at| (a[at] + (b[at] - a[at]) * share).round() as u8);
    format!("#{red:02x}{green:02x}{blue:02x}")
}

/// Returns the background and text colours of a heat map cell. `share` is its position on the scale, from 0 to 1.
pub fn heat(share: f64) -> (String, &'static str) {
    let at = share.clamp(0.0, 1.0) * 4.0;
    let index = (at.floor() as usize).min(3);
    let stop = |index: usize| light(HEAT_STOPS[index]);
    let text = if share > 0.55 { "paper" } else { "ink" };
    (mixed(stop(index), stop(index + 1), at - index as f64), text)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn higher_values_are_darker() {
        let brightness = |step: u8| {
            channels(&heat(f64::from(step) / 100.0).0)
                .iter()
                .sum::<f64>()
        };
        assert!((0..100).all(|step| brightness(step) > brightness(step + 1)));
        assert_eq!(
            (heat(0.0).0, heat(7.0).0),
            ("#f7fbff".to_owned(), "#08306b".to_owned())
        );
    }

    #[test]
    fn every_series_has_a_colour() {
        assert!(SERIES.iter().all(|(name, _)| light(name) != "#000000"));
    }
}
