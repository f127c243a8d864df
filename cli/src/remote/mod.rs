//! `isrlab sweep --on`: hands the shards of a sweep to Slurm or Dask.

mod dask;
pub mod slurm;

use crate::output;
use clap::{Args, ValueEnum};
use isrlab_reports::document::SweepReport;
use isrlab_reports::folder::DATASET;
use isrlab_reports::run::Control;
use isrlab_reports::run::shards::{self, Sharded};
use isrlab_reports::{ClusterSimulator, ExitCode, ReportError};
use serde::{Deserialize, Serialize};
use std::path::{Path, PathBuf};
use std::sync::atomic::AtomicBool;

/// A worker writes this file into its round if another attempt would fail in the same way.
const REFUSAL: &str = "refusal.txt";

#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum, Serialize, Deserialize)]
pub enum Engine {
    Slurm,
    Dask,
}

#[derive(Clone, Debug, Args, Serialize, Deserialize)]
#[command(next_help_heading = "On a cluster")]
pub struct Remote {
    /// Run on a cluster; the files are the same as on one machine
    #[arg(long, value_enum, value_name = "ENGINE")]
    pub on: Option<Engine>,
    /// Number of workers, each with one core [default: 16 with Slurm; all cores, or all threads of
    /// the scheduler's workers, with Dask]
    #[arg(long, value_name = "N", requires = "on", value_parser = clap::value_parser!(u16).range(1..=10_000))]
    tasks: Option<u16>,
    /// Slurm: the partition for the jobs
    #[arg(long, value_name = "NAME", requires = "on")]
    partition: Option<String>,
    /// Slurm: time limit of each job, such as 30 (minutes) or 2:00:00. New jobs continue the work
    #[arg(long, value_name = "LIMIT", requires = "on")]
    time: Option<String>,
    /// Slurm: another option for sbatch, such as --sbatch=--account=lab; repeatable
    #[arg(long, value_name = "OPTION", requires = "on", allow_hyphen_values = true)]
    sbatch: Vec<String>,
    /// Slurm: submit the jobs and exit with 3; `--resume DIR --on slurm` waits for them
    #[arg(long, requires = "on")]
    detach: bool,
    /// Dask: address of the scheduler, such as tcp://head:8786 [default: start a local cluster]
    #[arg(long, value_name = "ADDRESS", requires = "on")]
    scheduler: Option<String>,
    /// Also write the runs as partitioned Parquet (runs.dataset). On a cluster it is ready before
    /// the merge
    #[arg(long, help_heading = None::<&str>)]
    pub dataset: bool,
}

/// Opens the sweep once the cluster has answered; `None` if the sweep is finished.
type Open<'a> = &'a dyn Fn() -> Result<Option<Sharded>, ReportError>;

impl Remote {
    pub fn check(&self) -> Result<(), ReportError> {
        let is_for_slurm =
            self.partition.is_some() || self.time.is_some() || !self.sbatch.is_empty() || self.detach;
        if is_for_slurm && self.on != Some(Engine::Slurm) {
            return Err(ReportError::refused("--partition, --time, --sbatch and --detach need --on slurm"));
        }
        if self.scheduler.is_some() && self.on != Some(Engine::Dask) {
            return Err(ReportError::refused("--scheduler needs --on dask"));
        }
        if let Some(word) = self.sbatch.iter().find(|word| !word.starts_with('-')) {
            return Err(ReportError::refused(format!(
                "--sbatch {word}: expected an option with its value, such as --sbatch=--account=lab"
            )));
        }
        if self.dataset { shards::check_dataset() } else { Ok(()) }
    }

    /// Runs a sweep on the cluster. Returns `None` without `--on`, or if the sweep was finished before.
    pub fn sweep(
        &self,
        resumed: Option<&Path>,
        open: Open<'_>,
        control: Control<'_>,
    ) -> Result<Option<SweepReport>, ReportError> {
        match self.on {
            Some(Engine::Slurm) => slurm::sweep(self, resumed, open, control),
            Some(Engine::Dask) => dask::sweep(self, open, control),
            None => Ok(None),
        }
    }

    fn merge(&self, sweep: Sharded, stop: &AtomicBool) -> Result<SweepReport, ReportError> {
        if self.dataset {
            sweep.publish_dataset()?;
            output::note(&format!("{} is ready; the tables follow", sweep.path().join(DATASET).display()));
        }
        sweep.merge(stop)
    }
}

/// `isrlab worker`. It catches no signal: every finished run is already in a journal.
pub fn worker(round: &Path, until_eof: bool) -> ExitCode {
    if until_eof {
        std::thread::spawn(|| {
            let _ = std::io::copy(&mut std::io::stdin(), &mut std::io::sink());
            std::process::exit(ExitCode::Inconclusive as i32)
        });
    }
    let Err(error) = shards::work(round, &ClusterSimulator, &AtomicBool::new(false), &|| {}) else {
        return ExitCode::Held;
    };
    if error.exit_code() == ExitCode::BadInput {
        // Without the file, the shard is tried a few more times.
        let _ = std::fs::write(round.join(REFUSAL), error.to_string());
    }
    output::failure(&error)
}

fn check_refusal(round: &Path) -> Result<(), ReportError> {
    std::fs::read_to_string(round.join(REFUSAL)).map_or(Ok(()), |reason| Err(ReportError::refused(reason)))
}

pub fn this_program() -> Result<PathBuf, ReportError> {
    std::env::current_exe().map_err(|source| ReportError::io("find", Path::new("isrlab"), source))
}

/// A command that does not get the terminal's Ctrl-C: this process ends it in good order.
fn shielded(program: impl AsRef<std::ffi::OsStr>) -> std::process::Command {
    let mut command = std::process::Command::new(program);
    #[cfg(unix)]
    std::os::unix::process::CommandExt::process_group(&mut command, 0);
    // The flag is CREATE_NEW_PROCESS_GROUP.
    #[cfg(windows)]
    std::os::windows::process::CommandExt::creation_flags(&mut command, 0x200);
    command
}
