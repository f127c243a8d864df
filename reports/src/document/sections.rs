//! Sections and phrases that several documents share. Most are built from the manifest.
//!
//! The *manifest* describes a result folder: its scenario, profiles, seeds, progress and files.

use std::path::Path;

use isrlab_runner::evaluate::VerdictKind;
use isrlab_runner::folder::{FileEntry, FolderKind, Manifest};
use isrlab_runner::quoted;
use itertools::Itertools;

use super::{Block, Section};
use crate::human::{self, count, duration, ms};

pub const BUG: &str = "This is a bug in isrlab: a self-check failed. Do not trust these results";
pub const SEEDS_AGREE: &str =
    "Every seed gives the same results: no random value of the scenario matters.";

pub fn settings(manifest: &Manifest, description: &str) -> Section {
    let mut pairs = vec![("scenario", manifest.scenario_reference.clone())];
    pairs.extend(
        manifest
            .vary
            .iter()
            .map(|key| (key.key.as_str(), key.values.join(", "))),
    );
    let overrides = if manifest.overrides.is_empty() {
        "none".into()
    } else {
        manifest.overrides.join(", ")
    };
    let seeds = human::seeds(manifest.seeds.first, manifest.seeds.count);
    pairs.extend([
        (profile_noun(manifest).plural, manifest.profiles.join(", ")),
        ("changed settings", overrides),
        (
            "seeds",
            seeds
                .trim_start_matches(|c: char| !c.is_ascii_digit())
                .into(),
        ),
        (
            "virtual time",
            format!("{} per run", duration(ms(manifest.duration_ns))),
        ),
    ]);
    pairs.extend(
        manifest
            .sample_every_ns
            .map(|every| ("samples", format!("every {}", duration(ms(every))))),
    );
    pairs.extend([
        ("progress", progress(manifest)),
        ("isrlab", format!("version {}", manifest.version)),
        ("files", file_list(&manifest.files)),
    ]);
    let paragraphs = description.split("\n\n").map(str::trim).map(Block::text);
    let file = Block::collapsed(
        "Scenario file",
        [Block::Preformatted(manifest.scenario_text.clone())],
    );
    Section::new(
        "settings",
        "Settings",
        paragraphs.chain([Block::definitions(pairs), file]),
    )
    .html_only()
}

/// Summarises the verdicts on the invariants, unless one is violated or there are none.
pub fn invariants_held(kinds: &[VerdictKind]) -> Option<String> {
    let all = human::counted(kinds.len(), "invariant");
    match kinds.iter().filter(|kind| kind.is_undecided()).count() {
        _ if kinds.is_empty() || kinds.contains(&VerdictKind::Violated) => None,
        0 => Some(format!("{all} held.")),
        open => Some(format!("{open} of {all} could not be decided.")),
    }
}

pub struct Noun {
    pub singular: &'static str,
    pub plural: &'static str,
}

/// Returns the word that the output uses for the compared profiles.
pub fn profile_noun(manifest: &Manifest) -> Noun {
    let (singular, plural) = match manifest
        .profiles
        .iter()
        .filter(|name| name.starts_with("kafka-"))
        .count()
    {
        0 => ("ISR rule", "ISR rules"),
        versions if versions == manifest.profiles.len() => ("version", "versions"),
        _ => ("rule or version", "rules and versions"),
    };
    Noun { singular, plural }
}

pub fn progress(manifest: &Manifest) -> String {
    format!(
        "{} of {} runs finished",
        count(manifest.runs_finished),
        count(manifest.runs)
    )
}

/// Lists the files, except tables without rows.
pub fn file_list(files: &[FileEntry]) -> String {
    let name = |entry: &FileEntry| match entry.rows {
        Some(rows) => format!("{} ({})", entry.file, human::counted(rows, "row")),
        None => entry.file.clone(),
    };
    files
        .iter()
        .filter(|entry| entry.rows != Some(0))
        .map(name)
        .join(", ")
}

/// Lists the files in `folder`. `replaced` is whether they replaced an earlier result.
pub fn files(manifest: &Manifest, folder: &Path, replaced: bool) -> Section {
    let replaced = if replaced {
        ", replacing an earlier result"
    } else {
        ""
    };
    let title = format!("Files in {}{replaced}", folder.display());
    Section::new("files", &title, [Block::Text(file_list(&manifest.files))]).text_only()
}

pub fn reproduce(manifest: &Manifest) -> Section {
    let Manifest {
        scenario_reference: reference,
        version,
        ..
    } = manifest;
    let is_file = reference.contains(['/', '\\']) || reference.ends_with(".toml");
    let save = is_file.then(|| {
        Block::Text(format!(
            "First save the scenario file, under Settings, as {reference}."
        ))
    });
    let label = if manifest.kind == FolderKind::Sweep {
        "The whole sweep:"
    } else {
        "The whole replay:"
    };
    let note = format!(
        "Version {version} of isrlab writes the same bytes on every machine and with any number of threads."
    );
    let blocks = [
        Block::Command {
            label,
            command: manifest.command.clone(),
        },
        Block::Note(note),
    ];
    Section::new("reproduce", "Reproduce", save.into_iter().chain(blocks)).html_only()
}

/// Returns a sentence that names the all-zero columns removed from a table.
/// The sentence is empty if `titles` is.
pub fn always_zero(titles: &[String]) -> String {
    if titles.is_empty() {
        String::new()
    } else {
        format!("Always 0: {}.", titles.join(", "))
    }
}

/// Joins the non-empty sentences into one note.
pub fn note_of(sentences: &[&str]) -> Block {
    Block::Note(
        sentences
            .iter()
            .filter(|sentence| !sentence.is_empty())
            .join(" "),
    )
}

/// Returns the sentence that says that all of `total` expectations held.
pub fn all_held(total: usize) -> String {
    match total {
        1 => "The expectation held.".to_owned(),
        2 => "Both expectations held.".to_owned(),
        _ => format!("All {} held.", human::counted(total, "expectation")),
    }
}

/// Returns the command that opens a scenario file in the playground.
pub fn play_command(scenario: &Path) -> String {
    format!("isrlab play {}", quoted(&scenario.to_string_lossy()))
}
