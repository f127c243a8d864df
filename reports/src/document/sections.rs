//! Sections that replays and sweeps share: all of it is in their manifest.

use super::{Block, Place, Section, human};
use crate::folder::{FileEntry, FolderKind, Manifest};

pub fn settings(manifest: &Manifest, about: &str) -> Option<Section> {
    let mut blocks: Vec<Block> = about
        .split("\n\n")
        .map(str::trim)
        .filter(|text| !text.is_empty())
        .map(|text| Block::Text(text.to_owned()))
        .collect();
    let mut facts = vec![("scenario".to_owned(), manifest.scenario_reference.clone())];
    facts.extend(manifest.vary.iter().map(|key| (key.key.clone(), key.values.join(", "))));
    let mut fact = |name: &str, value: String| facts.push((name.to_owned(), value));
    fact(variants(manifest).1, manifest.profiles.join(", "));
    fact(
        "changed settings",
        if manifest.overrides.is_empty() { "none".to_owned() } else { manifest.overrides.join(", ") },
    );
    fact("seeds", seeds(manifest));
    fact("virtual time", format!("{} per run", human::duration(manifest.duration_ns as f64 / 1e6)));
    if let Some(every) = manifest.sample_every_ns {
        fact("samples", format!("every {}", human::duration(every as f64 / 1e6)));
    }
    fact("progress", finished(manifest));
    fact("isrlab", format!("version {}", manifest.version));
    fact("files", files(&manifest.files));
    blocks.push(Block::Facts(facts));
    blocks.push(Block::Fold("Scenario file".to_owned(), vec![Block::Source(manifest.scenario_text.clone())]));
    Section::of("settings", "Settings", Place::Page, blocks)
}

/// What the runs are compared by, in the singular and in the plural.
pub fn variants(manifest: &Manifest) -> (&'static str, &'static str) {
    match manifest.profiles.iter().filter(|name| name.starts_with("kafka-")).count() {
        0 => ("ISR rule", "ISR rules"),
        versions if versions == manifest.profiles.len() => ("version", "versions"),
        _ => ("rule or version", "rules and versions"),
    }
}

/// `1`, or `1 to 20`.
pub fn seeds(manifest: &Manifest) -> String {
    let seeds = manifest.seeds;
    if seeds.count < 2 {
        seeds.first.to_string()
    } else {
        format!("{} to {}", seeds.first, seeds.first + (seeds.count - 1))
    }
}

pub fn finished(manifest: &Manifest) -> String {
    format!(
        "{} of {} runs finished",
        human::count(manifest.runs_finished as f64),
        human::count(manifest.runs as f64)
    )
}

/// Lists the files, except tables without rows.
pub fn files(files: &[FileEntry]) -> String {
    let names = files.iter().filter(|entry| entry.rows != Some(0)).map(|entry| match entry.rows {
        Some(rows) => format!("{} ({})", entry.file, human::plural(rows as f64, "row", "rows")),
        None => entry.file.clone(),
    });
    names.collect::<Vec<_>>().join(", ")
}

/// The command that makes everything again, and `others` that show one thing.
pub fn reproduce(manifest: &Manifest, others: Vec<Block>) -> Option<Section> {
    let reference = &manifest.scenario_reference;
    let mut blocks = Vec::new();
    if reference.contains(['/', '\\']) || reference.ends_with(".toml") {
        blocks.push(Block::Text(format!("First save the scenario file, under Settings, as {reference}.")));
    }
    let what = if manifest.kind == FolderKind::Sweep { "The whole sweep:" } else { "The whole replay:" };
    blocks.push(Block::Command { label: what.to_owned(), command: manifest.command.clone() });
    blocks.extend(others);
    blocks.push(Block::Note(format!(
        "Version {} of isrlab writes the same bytes on every machine and with any number of threads.",
        manifest.version
    )));
    Section::of("reproduce", "Reproduce", Place::Page, blocks)
}

pub fn notes(notes: Vec<String>) -> Option<Section> {
    Section::of("notes", "About this page", Place::Page, notes.into_iter().map(Block::Text).collect())
}
