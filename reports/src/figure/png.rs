//! Rasterizes SVG to PNG with bundled fonts, so that the machine needs none.

use std::sync::Arc;

use resvg::{tiny_skia, usvg};

const REGULAR: &[u8] = include_bytes!("../../fonts/NotoSans-Regular.ttf");
const BOLD: &[u8] = include_bytes!("../../fonts/NotoSans-Bold.ttf");

/// About 290 pixels per inch at the figure's printed width.
const WIDTH_PX: u32 = 2_040;

#[derive(Debug, thiserror::Error)]
pub enum PngError {
    #[error(transparent)]
    InvalidSvg(#[from] usvg::Error),
    #[error("{WIDTH_PX} × {height_px} pixels are too many")]
    TooLarge { height_px: u32 },
    #[error(transparent)]
    Encoding(std::io::Error),
}

/// Renders an SVG document as a PNG file that is 2,040 pixels wide.
///
/// # Errors
/// Fails if `svg` is not valid SVG, or if the image is too tall to allocate.
pub fn svg_to_png(svg: &str) -> Result<Vec<u8>, PngError> {
    let mut fonts = usvg::fontdb::Database::new();
    fonts.load_font_data(REGULAR.to_vec());
    fonts.load_font_data(BOLD.to_vec());
    let options = usvg::Options {
        font_family: "Noto Sans".to_owned(),
        fontdb: Arc::new(fonts),
        ..usvg::Options::default()
    };
    let tree = usvg::Tree::from_str(&replace_missing_glyphs(svg), &options)?;
    let size = tree.size();
    let scale = WIDTH_PX as f32 / size.width();
    let height_px = (size.height() * scale).ceil() as u32;
    let mut pixmap =
        tiny_skia::Pixmap::new(WIDTH_PX, height_px).ok_or(PngError::TooLarge { height_px })?;
    resvg::render(
        &tree,
        tiny_skia::Transform::from_scale(scale, scale),
        &mut pixmap.as_mut(),
    );
    pixmap
        .encode_png()
        .map_err(|error| PngError::Encoding(std::io::Error::other(error)))
}

/// The characters beyond ASCII in the bundled fonts, as ranges.
const GLYPHS: [(char, char); 9] = [
    ('\u{a0}', '\u{17f}'),
    ('\u{218}', '\u{21b}'),
    ('\u{2c6}', '\u{2dd}'),
    ('\u{370}', '\u{45f}'),
    ('\u{490}', '\u{491}'),
    ('\u{2010}', '\u{203a}'),
    ('\u{2070}', '\u{208e}'),
    ('\u{20ac}', '\u{20ac}'),
    ('\u{fffd}', '\u{fffd}'),
];

/// Replaces characters that the bundled fonts lack, so that a reader sees that something is
/// missing. The SVG file keeps them.
fn replace_missing_glyphs(svg: &str) -> String {
    let has_glyph = |c: char| {
        c.is_ascii()
            || GLYPHS
                .iter()
                .any(|(first, last)| (*first..=*last).contains(&c))
    };
    svg.chars()
        .map(|c| if has_glyph(c) { c } else { '\u{fffd}' })
        .collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn missing_glyphs_are_replaced() {
        assert_eq!(replace_missing_glyphs("é×日"), "é×\u{fffd}");
    }

    #[test]
    fn anything_but_svg_is_refused() {
        assert!(svg_to_png("no svg").is_err());
    }
}
