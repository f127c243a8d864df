//! Merges the folders of `sweep --shard`. The result has the same bytes as a sweep without shards.
//!
//! Here a shard is every Nth cell of a sweep: see [`Shard`].

use std::path::{Path, PathBuf};

use super::{SweepResult, finish, write_first_manifest};
use crate::RunError;
use crate::folder::{Folder, FolderKind, MANIFEST, Manifest, Replace, Shard, check_files};
use crate::journal::Journal;
use crate::output::SweepReporter;
use crate::plan::Plan;

/// Merges the folders of all shards, in any order, into `out`.
///
/// # Errors
/// If a shard is missing, repeated, unfinished, changed or from another sweep.
pub fn merge(
    folders: &[PathBuf],
    out: &Path,
    reporter: &dyn SweepReporter,
) -> Result<SweepResult, RunError> {
    let shards = folders
        .iter()
        .map(|folder| Ok((Manifest::of_sweep(folder)?, folder.as_path())));
    let mut shards: Vec<(Manifest, &Path)> = shards.collect::<Result<_, RunError>>()?;
    let canonical = |folder: &Path| folder.canonicalize().unwrap_or_else(|_| folder.to_owned());
    if let Some(folder) = folders
        .iter()
        .find(|folder| canonical(folder) == canonical(out))
    {
        return Err(refuse(format!(
            "{} is one of the shards and would be overwritten; nothing was changed: choose another folder with --out",
            folder.display()
        )));
    }
    check(&shards)?;
    shards.sort_by_key(|(manifest, _)| manifest.shard.index);
    let (first, first_folder) = shards
        .first()
        .ok_or_else(|| refuse("no folder is given".to_owned()))?;
    Plan::check_version(first, first_folder)?;
    let mut plan = Plan::from_manifest(first, first_folder, 1)?;
    plan.shard = Shard::default();
    for (manifest, folder) in &shards {
        check_files(folder, &manifest.files)?;
    }
    let folder = Folder::claim(out, FolderKind::Sweep, plan.scenario.name(), Replace::Same)?;
    write_first_manifest(&plan, &folder, reporter)?;
    let paths: Vec<&Path> = shards.iter().map(|(_, path)| *path).collect();
    let files = reporter.merge(&plan, &paths, &folder);
    files
        .and_then(|files| finish(&plan, &folder, reporter, plan.runs(), files))
        .inspect_err(|_| {
            // Remove the partial result, so that it does not block the next merge. Ignore errors
            // here, and report the first one.
            let _ = Manifest::find(out).map(|manifest| {
                manifest
                    .iter()
                    .flat_map(|manifest| &manifest.files)
                    .for_each(|entry| drop(folder.remove(&entry.file)));
            });
            let _ = folder.remove(MANIFEST);
        })
}

fn refuse(reason: String) -> RunError {
    RunError::refused(format!("the folders cannot be merged: {reason}"))
}

/// Makes sure that the shards belong to one sweep and are complete.
fn check(shards: &[(Manifest, &Path)]) -> Result<(), RunError> {
    let Some((first, first_folder)) = shards.first() else {
        return Ok(());
    };
    for (manifest, folder) in shards {
        if manifest.kind != FolderKind::Sweep {
            return Err(refuse(format!("{} holds no sweep", folder.display())));
        }
        if !manifest.is_finished() {
            return Err(refuse(format!(
                "{folder} is not finished ({} of {} runs): finish it with isrlab sweep --resume {folder}",
                Journal::count(folder)?.max(super::shards::runs_done(folder)?),
                manifest.runs,
                folder = folder.display()
            )));
        }
        let differs = [
            ("version", manifest.version != first.version),
            (
                "scenario",
                manifest.scenario_text != first.scenario_text
                    || manifest.scenario != first.scenario,
            ),
            ("recorded file", manifest.inputs != first.inputs),
            ("command", manifest.command != first.command),
            ("--strict", manifest.strict != first.strict),
            (
                "number of shards",
                manifest.shard.count != first.shard.count,
            ),
        ];
        if let Some((what, _)) = differs.iter().find(|(_, differs)| *differs) {
            return Err(refuse(format!(
                "{} and {} do not belong to the same sweep: the {what} differs",
                first_folder.display(),
                folder.display()
            )));
        }
    }
    let count = first.shard.count;
    let with_index = |index: usize| {
        shards
            .iter()
            .filter(move |(manifest, _)| manifest.shard.index == index)
    };
    let missing: Vec<String> = (1..=count)
        .filter(|index| with_index(*index).count() == 0)
        .map(|index| format!("{index}/{count}"))
        .collect();
    if let Some(index) = (1..=count).find(|index| with_index(*index).count() > 1) {
        let folders: Vec<String> = with_index(index)
            .map(|(_, folder)| folder.display().to_string())
            .collect();
        return Err(refuse(format!(
            "shard {index}/{count} is given twice: {}",
            folders.join(" and ")
        )));
    }
    match missing.as_slice() {
        [] => Ok(()),
        [one] => Err(refuse(format!("shard {one} is missing"))),
        several => Err(refuse(format!("shards {} are missing", several.join(", ")))),
    }
}
