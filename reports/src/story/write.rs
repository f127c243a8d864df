//! Writes a shrunk scenario and its story.
//!
//! A *shrunk* scenario is the smallest one that the shrinker found to have the same failure.
//! Each file gets a *stamp*, a comment that marks it as written by isrlab.

use std::path::{Component, Path, PathBuf};

use isrlab_runner::RunError;
use isrlab_runner::folder::{AtomicFile, Comment, stamped};
use isrlab_runner::shrink::Shrunk;
use isrlab_scenarios::Scenario;

use super::{Story, markdown};

/// The files of a shrunk scenario.
#[derive(Debug)]
pub struct ShrunkFiles {
    /// The scenario, with the story in `about`.
    pub(crate) scenario: PathBuf,
    /// Markdown with the story, the sequence diagram and the scenario.
    pub(crate) page: PathBuf,
    pub(crate) story: Story,
    /// The content of `scenario`, without its stamp.
    pub(crate) toml: String,
}

impl ShrunkFiles {
    /// Returns the path of the page that belongs to a scenario: `NAME.story.md` for `NAME.toml`.
    pub fn page_of(scenario: &Path) -> PathBuf {
        scenario.with_extension("story.md")
    }
}

/// Whether the file of a shrunk scenario expects the violations that it shows.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Violations {
    /// The file expects them, so that its replay exits with 0.
    Expected,
    /// The file gets no expectation for them.
    Unexpected,
}

/// Writes the scenario to `path`, which should end in `.toml`, and the page with its `story` beside it.
///
/// # Errors
/// If the folder cannot be created, or a file cannot be written.
pub fn write_shrunk(
    shrunk: &Shrunk,
    story: Story,
    path: &Path,
    violations: Violations,
) -> Result<ShrunkFiles, RunError> {
    let mut file = match violations {
        Violations::Expected => shrunk.file_expecting_violations(),
        Violations::Unexpected => shrunk.scenario.file().clone(),
    };

    // The page already tells the story, so it quotes the scenario before the story goes into `about`.
    let page = format!(
        "# {}\n\n{}\n{}\n{}",
        markdown::text(&story.headline),
        markdown::text(&story.text()),
        markdown::code_block("mermaid", &story.diagram),
        markdown::code_block("toml", &file.to_toml()?)
    );
    file.about = Some(story.text());
    let files = ShrunkFiles {
        scenario: path.to_owned(),
        page: ShrunkFiles::page_of(path),
        story,
        toml: file.to_toml()?,
    };

    write(&files.scenario, &stamped(&files.toml, Comment::Toml))?;
    write(&files.page, &stamped(&page, Comment::Html))?;
    copy_recordings(&shrunk.scenario, path)?;
    Ok(files)
}

/// Puts the recorded files that the scenario still reads beside it. It never replaces a file, and
/// never writes outside the folder.
fn copy_recordings(scenario: &Scenario, path: &Path) -> Result<(), RunError> {
    let arrivals = scenario
        .file()
        .producers
        .iter()
        .flat_map(|producer| &producer.arrivals);
    let names: Vec<&String> = arrivals.flat_map(|arrivals| &arrivals.file).collect();
    for input in scenario.inputs() {
        let target = path.with_file_name(&input.name);
        let is_read = names.contains(&&input.name);
        if is_read && stays_in_folder(Path::new(&input.name), path) && !target.exists() {
            write(&target, &input.text)?;
        }
    }
    Ok(())
}

/// Whether `name` stays in the folder of the file `scenario`: it is relative, and has no `..` or symbolic link.
fn stays_in_folder(name: &Path, scenario: &Path) -> bool {
    let is_inside = name
        .components()
        .all(|part| matches!(part, Component::Normal(_) | Component::CurDir));
    let has_link = name
        .ancestors()
        .filter(|part| part.file_name().is_some())
        .any(|part| scenario.with_file_name(part).is_symlink());
    is_inside && !has_link
}

/// Writes a file atomically, and creates its folder if necessary.
fn write(path: &Path, text: &str) -> Result<(), RunError> {
    let folder = path.parent().unwrap_or(path);
    std::fs::create_dir_all(folder)
        .map_err(|source| RunError::results("create folder", folder, source))?;
    AtomicFile::write(path, text.as_bytes())
}
