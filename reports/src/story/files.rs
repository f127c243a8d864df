//! The files that hold a story and its scenario.

use std::path::{Path, PathBuf};

use super::Story;

/// The files of a shrunk scenario.
#[derive(Clone, Debug)]
pub struct ShrunkFiles {
    /// The scenario, with the story in `about`.
    pub scenario: PathBuf,
    /// Markdown with the story, the sequence diagram and the scenario.
    pub page: PathBuf,
    pub story: Story,
    /// The content of `scenario`.
    pub toml: String,
}

impl ShrunkFiles {
    /// Returns the path of the page that belongs to a scenario: `NAME.story.md` for `NAME.toml`.
    pub fn page_of(scenario: &Path) -> PathBuf {
        scenario.with_extension("story.md")
    }
}
