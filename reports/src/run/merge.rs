//! Merges the shards of a sweep into the bytes of a sweep without shards.

use super::journal::Journal;
use super::plan::Plan;
use super::sweep::{begin, finish, tables};
use crate::document::SweepReport;
use crate::error::ReportError;
use crate::folder::{FileEntry, Folder, FolderKind, Manifest, Replace, Shard, check_files, open_member};
use crate::table::{Column, CsvFile, Rows};
use std::path::{Path, PathBuf};

/// Merges the folders of all shards, in any order, into `out`.
pub fn merge(folders: &[PathBuf], out: &Path) -> Result<SweepReport, ReportError> {
    let shards = folders.iter().map(|folder| Ok((Manifest::of_sweep(folder)?, folder.as_path())));
    let mut shards: Vec<(Manifest, &Path)> = shards.collect::<Result<_, ReportError>>()?;
    let real = |folder: &Path| folder.canonicalize().unwrap_or_else(|_| folder.to_owned());
    if let Some(folder) = folders.iter().find(|folder| real(folder) == real(out)) {
        return Err(refuse(format!(
            "{} is one of the shards and would be overwritten; nothing was changed: choose another folder with --out",
            folder.display()
        )));
    }
    check(&shards)?;
    shards.sort_by_key(|(manifest, _)| manifest.shard.index);
    let (first, first_folder) = shards.first().ok_or_else(|| refuse("no folder is given".to_owned()))?;
    Plan::check_version(first, first_folder)?;
    let mut plan = Plan::of_manifest(first, first_folder, 1)?;
    plan.shard = Shard::default();
    for (manifest, folder) in &shards {
        check_files(folder, &manifest.files)?;
    }
    let folder = Folder::claim(out, FolderKind::Sweep, plan.scenario.name(), Replace::Same)?;
    begin(&plan, &folder)?;
    let merge_tables = || {
        let files = tables(&plan)
            .into_iter()
            .map(|(name, columns)| merge_table(&plan, name, &columns, &shards, &folder));
        finish(&plan, &folder, plan.runs(), files.collect::<Result<_, _>>()?, Vec::new())
    };
    merge_tables().inspect_err(|_| {
        // Half a merge is useless and must not stand in the way of the next one. If this fails, the
        // first error is still the one to report.
        let _ = Manifest::find(out).map(|manifest| {
            manifest
                .iter()
                .flat_map(|manifest| &manifest.files)
                .for_each(|entry| drop(folder.remove(&entry.file)));
        });
        let _ = folder.remove(crate::folder::MANIFEST);
    })
}

fn refuse(reason: String) -> ReportError {
    ReportError::refused(format!("the folders cannot be merged: {reason}"))
}

/// Makes sure that the shards belong to one sweep and are complete.
fn check(shards: &[(Manifest, &Path)]) -> Result<(), ReportError> {
    let Some((first, first_folder)) = shards.first() else { return Ok(()) };
    for (manifest, folder) in shards {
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
                manifest.scenario_text != first.scenario_text || manifest.scenario != first.scenario,
            ),
            ("recorded file", manifest.inputs != first.inputs),
            ("command", manifest.command != first.command),
            ("--strict", manifest.strict != first.strict),
            ("number of shards", manifest.shard.count != first.shard.count),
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
    let with = |index: usize| shards.iter().filter(move |(manifest, _)| manifest.shard.index == index);
    let missing: Vec<String> = (1..=count)
        .filter(|index| with(*index).count() == 0)
        .map(|index| format!("{index}/{count}"))
        .collect();
    if let Some(index) = (1..=count).find(|index| with(*index).count() > 1) {
        let folders: Vec<String> = with(index).map(|(_, folder)| folder.display().to_string()).collect();
        return Err(refuse(format!("shard {index}/{count} is given twice: {}", folders.join(" and "))));
    }
    match missing.as_slice() {
        [] => Ok(()),
        [one] => Err(refuse(format!("shard {one} is missing"))),
        several => Err(refuse(format!("shards {} are missing", several.join(", ")))),
    }
}

fn merge_table(
    plan: &Plan,
    name: &str,
    columns: &[Column],
    shards: &[(Manifest, &Path)],
    out: &Folder,
) -> Result<FileEntry, ReportError> {
    let mut sources = Vec::new();
    for (_, folder) in shards {
        let path = folder.join(format!("{name}.csv"));
        let file = open_member(&path)?.ok_or_else(|| ReportError::input(&path, None, "is missing"))?;
        sources.push((csv::Reader::from_reader(file).into_records().peekable(), path));
    }
    let mut file = CsvFile::create(Some(out), name, columns)?;
    let mut rows = Rows::default();
    for cell in 0..plan.cells_in_all() {
        let (records, path) = &mut sources[cell % shards.len()];
        let cell = cell.to_string();
        let is_of_cell = |record: &Result<csv::StringRecord, csv::Error>| {
            record.as_ref().map_or(true, |record| record.get(0) == Some(&cell))
        };
        while let Some(record) = records.next_if(is_of_cell) {
            let record = record.map_err(|error| ReportError::input(path, None, error.to_string()))?;
            record.iter().for_each(|field| rows.text(field));
            rows.end();
        }
        if rows.waiting() > 32 * 1024 {
            file.push(&rows.take())?;
        }
    }
    file.push(&rows.take())?;
    Ok(file.entry())
}
