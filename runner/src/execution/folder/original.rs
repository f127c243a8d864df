//! Reads a finished result folder, so that its command can be repeated. Nothing here writes or locks it.

use std::path::{Path, PathBuf};

use super::{
    CommandKind, MANIFEST, Manifest, PLAN_FILE, checksum, is_plain_name, read_member, with_slashes,
};
use crate::{Plan, RunError};

/// The result folder whose command is repeated.
#[derive(Debug)]
pub struct Original {
    /// The path as it was given.
    pub path: PathBuf,
    /// The folder's manifest. Anyone can edit it, so its `command` is only text to show.
    pub manifest: Manifest,
    /// See [`RestoredPlan::version`](crate::RestoredPlan::version).
    pub version: String,
    /// See [`RestoredPlan::has_first_format`](crate::RestoredPlan::has_first_format).
    pub has_first_format: bool,
    /// See [`RestoredPlan::notes`](crate::RestoredPlan::notes).
    pub notes: Vec<String>,
    /// Whether `plan.json` has changed since isrlab wrote it.
    pub has_edited_plan: bool,
}

impl Original {
    /// Reads the folder at `path`, and returns it with its plan.
    ///
    /// # Errors
    /// If it has no finished results of simulated runs, or if its manifest or its plan is missing or damaged.
    pub fn open(path: &Path) -> Result<(Self, Plan), RunError> {
        let (mut original, json) = Self::read(path, false)?;
        let restored = Plan::from_file(&json, &original.manifest.command).map_err(|error| {
            let (file, version) = (path.join(PLAN_FILE), &original.version);
            RunError::refused(format!("{} (by isrlab {version}): {error}", file.display()))
        })?;

        original.version = restored.version;
        original.has_first_format = restored.has_first_format;
        original.notes = restored.notes;
        Ok((original, restored.plan))
    }

    /// Like [`Self::open`], for the folder of a model check. Returns the content of its `plan.json`.
    ///
    /// # Errors
    /// If the check is unfinished, or has stored no plan.
    pub fn open_check(path: &Path) -> Result<(Self, Vec<u8>), RunError> {
        Self::read(path, true)
    }

    fn read(path: &Path, accepts_check: bool) -> Result<(Self, Vec<u8>), RunError> {
        let refuse = |problem: &str| RunError::refused(format!("{} {problem}", path.display()));
        let Some(manifest) = Manifest::find(path)? else {
            return Err(refuse(if path.join(MANIFEST).exists() {
                "has a manifest.json that is damaged, or is not by this version of isrlab"
            } else {
                "is a folder without results: it has no manifest.json; \
                 accepted: a scenario, or the folder that one replay, sweep, search or check wrote"
            }));
        };

        let command = &manifest.command;
        let has_plan = manifest.files.iter().any(|file| file == PLAN_FILE);
        let obstacle = match manifest.kind {
            CommandKind::Check if !accepts_check => Some("holds a model check, and no scenario"),
            CommandKind::Check if manifest.is_finished() && !has_plan => {
                Some("holds a model check by an earlier version, which stored no plan")
            }
            CommandKind::Logs => Some("holds a report on logs, but not those logs"),
            CommandKind::Reproduce => {
                Some("holds runs on real brokers, which never repeat exactly")
            }
            _ => None,
        };
        if let Some(obstacle) = obstacle {
            return Err(refuse(&format!("{obstacle}. Its command was: {command}")));
        }
        if !manifest.is_finished() {
            return Err(refuse(&format!(
                "is unfinished, so it has no tables to compare: its command was interrupted, or still runs. \
                 To finish it, run this again with the same output folder: {command}"
            )));
        }

        let file = path.join(PLAN_FILE);
        let Some(json) = read_member(&file)? else {
            return Err(refuse(
                "is damaged: its plan.json, which has the scenario, is missing",
            ));
        };
        let stored_checksum = manifest.checksums.get(PLAN_FILE).copied();
        let original = Original {
            path: with_slashes(path),
            has_edited_plan: stored_checksum.is_some() && stored_checksum != checksum(&file)?,
            version: manifest.version.clone(),
            manifest,
            has_first_format: false,
            notes: Vec::new(),
        };
        Ok((original, json))
    }
}

impl Manifest {
    /// Returns the names of the folder's CSV files.
    pub fn tables(&self) -> impl Iterator<Item = &str> {
        let names = self.files.iter().map(String::as_str);
        names.filter(|name| name.ends_with(".csv") && is_plain_name(name))
    }

    /// Returns the [`checksum`] that a file had when isrlab wrote it.
    pub fn checksum_of(&self, name: &str) -> Option<u32> {
        self.checksums.get(name).copied()
    }
}
