//! Opens the folder of `--baseline`.

use std::path::Path;

use super::{Manifest, Original};
use crate::execution::command_kind::CommandKind;
use crate::{Baseline, RunError};

impl Baseline {
    /// Reads the plan in a folder, and nothing else. Its runs are done again, so that a new version of isrlab is no change.
    ///
    /// # Errors
    /// If the folder has no finished result of `isrlab worst` without `--vary`.
    pub fn open(folder: &Path) -> Result<Self, RunError> {
        let refuse = |problem: String| {
            Err(RunError::refused(format!(
                "--baseline {} {problem}\n  accepted: the folder that an earlier `isrlab worst` wrote, without --vary",
                folder.display()
            )))
        };
        if !folder.is_dir() {
            return refuse("is not a folder".to_owned());
        }
        match Manifest::find(folder)? {
            Some(manifest) if manifest.kind == CommandKind::Worst => {}
            Some(manifest) => {
                return refuse(format!("holds the results of `{}`", manifest.command));
            }
            None => return refuse("has no manifest.json of isrlab".to_owned()),
        }

        let (original, plan) = Original::open(folder)?;
        let baseline = Baseline::of(original.path.to_string_lossy().into_owned(), plan);
        baseline.map_or_else(
            || refuse("has several combinations of values".to_owned()),
            Ok,
        )
    }
}
