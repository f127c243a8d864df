//! `isrlab sweep --on` and `isrlab fuzz --on`, and the hidden command that their workers run.
//!
//! A round splits the missing runs of a sweep into shards of consecutive runs, which workers
//! execute. A worker appends each finished run to a journal file. The `round` argument is the
//! path of a round's instructions.

use std::path::Path;
use std::sync::atomic::AtomicBool;

use clap::{Args, ValueEnum};
use isrlab_reports::output::SweepFiles;
use isrlab_runner::folder::{FolderKind, Manifest};
use isrlab_runner::remote::{Sweep, dask};
use isrlab_runner::shards::{Worker, refuse_budget};
use isrlab_runner::{ClusterSimulator, Control, ExitCode, RunError, SweepResult, SweepRunner};

#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub enum Engine {
    Dask,
}

#[derive(Clone, Debug, Args)]
#[command(next_help_heading = "On a cluster")]
pub struct Remote {
    /// Run on a cluster; the files are the same as on one machine
    #[arg(long, value_enum, value_name = "ENGINE")]
    on: Option<Engine>,
    /// Number of workers, each with one core [default: all cores, or all threads of the scheduler's
    /// workers]
    #[arg(long, value_name = "N", requires = "on", value_parser = clap::value_parser!(u16).range(1..=10_000))]
    tasks: Option<u16>,
    /// Address of the Dask scheduler, such as tcp://head:8786 [default: start a local cluster]
    #[arg(long, value_name = "ADDRESS", requires = "on")]
    scheduler: Option<String>,
}

impl Remote {
    /// Runs a sweep on the chosen engine, or on this machine. `kind` is the command that asks for it.
    pub fn run(
        &self,
        kind: FolderKind,
        sweep: Sweep<'_>,
        control: Control<'_>,
    ) -> Result<SweepResult, RunError> {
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
        let runner = SweepRunner {
            simulator: &ClusterSimulator,
            reporter: &SweepFiles,
            control,
        };
        match (self.on, sweep) {
            (None, Sweep::New(plan)) => runner.start(plan),
            (None, Sweep::Resumed { folder, threads }) => runner.resume(folder, threads),
            (Some(Engine::Dask), _) => dask::sweep(
                runner,
                &dask::Options {
                    tasks: self.tasks,
                    scheduler: self.scheduler.clone(),
                },
                sweep,
            ),
        }
    }
}

/// `isrlab worker`. It catches no signal: every finished run is already in a journal.
pub fn worker(round: &Path) -> Result<ExitCode, RunError> {
    // Standard input closes if the Dask worker that started this process dies.
    std::thread::spawn(|| {
        let _ = std::io::copy(&mut std::io::stdin(), &mut std::io::sink());
        std::process::exit(ExitCode::Inconclusive as i32)
    });
    let worker = Worker {
        simulator: &ClusterSimulator,
        stop: &AtomicBool::new(false),
        after_run: &|| {},
    };
    worker.work(round)?;
    Ok(ExitCode::Held)
}
