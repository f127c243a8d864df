//! `isrlab sweep --on` and `isrlab fuzz --on`, and the hidden commands that their jobs run.
//!
//! A round splits the missing runs of a sweep into shards of consecutive runs, which workers
//! execute. A worker appends each finished run to a journal file. The `round` arguments are the
//! path of a round's instructions.

use std::path::Path;
use std::sync::atomic::AtomicBool;

use clap::{Args, ValueEnum};
use isrlab_reports::output::{SweepFiles, check_dataset};
use isrlab_runner::folder::{FolderKind, Manifest};
use isrlab_runner::remote::{self, Coordinator, Sweep, dask, slurm};
use isrlab_runner::shards::{Worker, refuse_budget};
use isrlab_runner::{ClusterSimulator, Control, ExitCode, RunError, SweepResult, SweepRunner};

use crate::output;

#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub enum Engine {
    Slurm,
    Dask,
}

#[derive(Clone, Debug, Args)]
#[command(next_help_heading = "On a cluster")]
pub struct Remote {
    /// Run on a cluster; the files are the same as on one machine
    #[arg(long, value_enum, value_name = "ENGINE")]
    on: Option<Engine>,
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
    #[arg(
        long,
        value_name = "OPTION",
        requires = "on",
        allow_hyphen_values = true
    )]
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

impl Remote {
    fn check(&self) -> Result<(), RunError> {
        let is_for_slurm = self.partition.is_some()
            || self.time.is_some()
            || !self.sbatch.is_empty()
            || self.detach;
        if is_for_slurm && self.on != Some(Engine::Slurm) {
            return Err(RunError::refused(
                "--partition, --time, --sbatch and --detach need --on slurm",
            ));
        }
        if self.scheduler.is_some() && self.on != Some(Engine::Dask) {
            return Err(RunError::refused("--scheduler needs --on dask"));
        }
        if let Some(word) = self.sbatch.iter().find(|word| !word.starts_with('-')) {
            return Err(RunError::refused(format!(
                "--sbatch {word}: expected an option with its value, such as --sbatch=--account=lab"
            )));
        }
        if self.dataset {
            check_dataset()
        } else {
            Ok(())
        }
    }

    /// Runs a sweep on the chosen engine, or on this machine. `kind` is the command that asks for it.
    pub fn run(
        &self,
        kind: FolderKind,
        sweep: Sweep<'_>,
        control: Control<'_>,
    ) -> Result<SweepResult, RunError> {
        self.check()?;
        if let Sweep::Resumed { folder, .. } = sweep
            && let found = Manifest::of_sweep(folder)?.kind
            && found != kind
        {
            return Err(RunError::refused(format!(
                "{} holds a {}; resume it with isrlab {} --resume",
                folder.display(),
                found.noun(),
                found.name()
            )));
        }
        if let (Some(_), Sweep::New(plan)) = (self.on, sweep) {
            refuse_budget(plan)?;
        }
        let coordinator = coordinator(control);
        let Remote {
            tasks,
            detach,
            dataset,
            ..
        } = *self;
        match (self.on, sweep) {
            (None, Sweep::New(plan)) => coordinator.runner.start(plan),
            (None, Sweep::Resumed { folder, threads }) => {
                coordinator.runner.resume(folder, threads)
            }
            (Some(Engine::Slurm), _) => {
                let mut sbatch = self.sbatch.clone();
                sbatch.extend(
                    self.partition
                        .iter()
                        .flat_map(|name| ["--partition".to_owned(), name.clone()]),
                );
                sbatch.extend(
                    self.time
                        .iter()
                        .flat_map(|limit| ["--time".to_owned(), limit.clone()]),
                );
                slurm::sweep(
                    coordinator,
                    &slurm::Options {
                        tasks,
                        sbatch,
                        detach,
                        dataset,
                    },
                    sweep,
                )
            }
            (Some(Engine::Dask), _) => dask::sweep(
                coordinator,
                &dask::Options {
                    tasks,
                    scheduler: self.scheduler.clone(),
                    dataset,
                },
                sweep,
            ),
        }
    }
}

fn coordinator(control: Control<'_>) -> Coordinator<'_> {
    let runner = SweepRunner {
        simulator: &ClusterSimulator,
        reporter: &SweepFiles,
        control,
    };
    Coordinator {
        runner,
        log: &output::note,
    }
}

/// `isrlab worker`. It catches no signal: every finished run is already in a journal.
pub fn worker(round: &Path, until_eof: bool) -> Result<ExitCode, RunError> {
    if until_eof {
        std::thread::spawn(|| {
            let _ = std::io::copy(&mut std::io::stdin(), &mut std::io::sink());
            std::process::exit(ExitCode::Inconclusive as i32)
        });
    }
    let stop = &AtomicBool::new(false);
    remote::work(
        Worker {
            simulator: &ClusterSimulator,
            reporter: &SweepFiles,
            stop,
            after_run: &|| {},
        },
        round,
    )?;
    Ok(ExitCode::Held)
}

/// `isrlab slurm-merge`.
pub fn merge_job(round: &Path) -> Result<ExitCode, RunError> {
    slurm::merge_job(
        coordinator(Control {
            stop: &AtomicBool::new(false),
            progress: &|_| {},
        }),
        round,
    )?;
    Ok(ExitCode::Held)
}
