//! Assembles the partitioned data set of a sweep. Each worker writes the files of its own runs, so the
//! data set is ready before the merge.
//!
//! The data set holds the runs as Parquet files. Its partitions are folders, not Kafka partitions.
//! A segment is a range of consecutive runs in one journal.

use std::path::{Path, PathBuf};

use super::segment::Segment;
use super::{Sharded, create_folder, entries, unique_name};
use crate::RunError;
use crate::folder::{DATASET, Folder, SHARDS};
use crate::output::SweepReporter;
use crate::plan::Plan;

/// Adds the data set to a finished sweep, unless it has one.
///
/// # Errors
/// If the sweep cannot be read, or a file cannot be written.
pub fn add_dataset(sweep: &Path, reporter: &dyn SweepReporter) -> Result<(), RunError> {
    let (folder, _, plan) = crate::sweep::open(sweep, 1)?;
    if folder.file(DATASET).exists() {
        return Ok(());
    }
    let staged = stage(&folder)?;
    reporter.export_dataset(&plan, &folder, &staged)?;
    rename(&staged, &folder.file(DATASET))?;
    folder.remove_tree(SHARDS)
}

impl Sharded<'_> {
    /// Moves the files of the workers into the data set, and writes those of workers that died.
    pub(crate) fn publish_dataset(&self) -> Result<(), RunError> {
        if self.folder.file(DATASET).exists() {
            return Ok(());
        }
        let staged = stage(&self.folder)?;
        for segment in self.all_segments()? {
            if !folder_of(&segment).exists() {
                write_segment(&self.plan, &segment, self.runner.reporter)?;
            }
            // Rename the folder before emptying it, so it does not look complete after a crash.
            let taken = folder_of(&segment).with_extension(unique_name());
            rename(&folder_of(&segment), &taken)?;
            for partition in entries(&taken)? {
                let target = staged.join(partition.file_name().unwrap_or_default());
                create_folder(&target)?;
                for file in entries(&partition)? {
                    rename(&file, &target.join(file.file_name().unwrap_or_default()))?;
                }
            }
        }
        rename(&staged, &self.folder.file(DATASET))
    }
}

/// Writes the runs of a journal as a small data set beside it, atomically.
pub fn write_segment(
    plan: &Plan,
    segment: &Segment,
    reporter: &dyn SweepReporter,
) -> Result<(), RunError> {
    let staged = folder_of(segment).with_extension(unique_name());
    create_folder(&staged)?;
    reporter.write_dataset(
        plan,
        segment.runs.clone(),
        &|visit| segment.read(plan, visit),
        &staged,
    )?;
    rename(&staged, &folder_of(segment))
}

/// Returns the folder of a segment's own data set, beside its journal.
fn folder_of(segment: &Segment) -> PathBuf {
    segment
        .path
        .with_file_name(format!("{}-{}", segment.runs.start, segment.runs.end))
}

/// Creates the folder that becomes the data set when it is complete.
fn stage(folder: &Folder) -> Result<PathBuf, RunError> {
    let staged = folder.file(SHARDS).join(unique_name());
    create_folder(&staged).map(|()| staged)
}

fn rename(from: &Path, to: &Path) -> Result<(), RunError> {
    std::fs::rename(from, to).map_err(|source| RunError::results("create", to, source))
}
