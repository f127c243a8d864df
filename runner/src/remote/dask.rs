//! Sweeps on Dask. Dask has only a Python client, so `dask_client.py` runs as a child process.
//!
//! See [`shards`] for the terms shard and round.

use std::io::{BufRead, BufReader, Write};
use std::path::{Path, PathBuf};
use std::process::{Child, Stdio};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::mpsc::{Receiver, RecvTimeoutError, channel};
use std::time::Duration;

use serde::Deserialize;
use serde_json::json;

use super::Sweep;
use crate::shards::{self, Workers};
use crate::{RunError, SweepResult, SweepRunner};

/// A line that the client prints.
#[derive(Deserialize)]
#[serde(rename_all = "snake_case")]
enum Message {
    /// The first count is the number of workers. Each later one is the number of runs in a shard
    /// that was just saved.
    Count(usize),
    /// The request is invalid, so a retry would fail again.
    Refused(String),
    /// The sweep ended early. A retry may succeed.
    Failed(String),
}

/// The options of `--on dask`.
pub struct Options {
    /// The number of workers; `None` for all that are available.
    pub tasks: Option<u16>,
    /// An address such as `tcp://head:8786`; `None` starts a local cluster.
    pub scheduler: Option<String>,
}

/// Runs a sweep on Dask and merges it here.
///
/// # Errors
/// If Dask cannot be reached, the sweep is interrupted, or its tasks keep failing.
pub fn sweep(
    runner: SweepRunner<'_>,
    options: &Options,
    sweep: Sweep<'_>,
) -> Result<SweepResult, RunError> {
    let control = runner.control;
    let mut client = Client::start(options)?;
    // Kill the client on an error: while it connects, it does not notice that its input closes.
    let count = client
        .next_count(control.stop)
        .inspect_err(|_| drop(client.child.kill()))?;
    sweep.run(runner, |sweep| {
        if let Some(round) = sweep.next_round(Workers {
            count,
            short_shards: true,
        })? {
            let runs_done_before = shards::runs_done(sweep.path())?;
            let mut done = runs_done_before;
            client.send(&round.folder);
            for _ in 0..round.shards {
                done += client
                    .next_count(control.stop)
                    .map_err(|error| match error {
                        RunError::Refused(_) => error,
                        _ => shards::unfinished(&sweep.plan, &error.to_string()),
                    })?;
                (control.progress)(&shards::progress(&sweep.plan, runs_done_before, done));
            }
        }
        // Releases the workers before the merge.
        drop(client.child.stdin.take());
        sweep.merge()
    })
}

/// The client cancels its tasks and ends when its standard input closes, even if this process is killed.
struct Client {
    child: Child,
    messages: Receiver<Message>,
}

impl Client {
    fn start(options: &Options) -> Result<Self, RunError> {
        let program = this_program()?;
        let python = python(&program);
        let settings = json!({ "scheduler": options.scheduler, "tasks": options.tasks, "program": program.to_string_lossy() });
        let mut command = isolated_command(&python);
        command.args(["-c", include_str!("dask_client.py"), &settings.to_string()]);
        let mut child = command.stdin(Stdio::piped()).stdout(Stdio::piped()).spawn().map_err(|error| {
            RunError::refused(format!(
                "--on dask: cannot start {}: {error}; set ISRLAB_PYTHON to a Python that has Dask",
                python.display()
            ))
        })?;
        let lines = BufReader::new(child.stdout.take().expect("it is piped"))
            .lines()
            .map_while(Result::ok);
        let (sender, messages) = channel();
        std::thread::spawn(move || {
            lines
                .filter_map(|line| serde_json::from_str(&line).ok())
                .try_for_each(|message| sender.send(message))
        });
        Ok(Client { child, messages })
    }

    /// Passes the folder of a round to the client.
    fn send(&mut self, round: &Path) {
        // If the client has ended, `next_count` reports it.
        let _ = writeln!(
            self.child.stdin.as_mut().expect("it is piped"),
            "{}",
            json!(round.to_string_lossy())
        );
    }

    fn next_count(&self, stop: &AtomicBool) -> Result<usize, RunError> {
        let failed = |reason: &str| Err(RunError::Incomplete(reason.to_owned()));
        while !stop.load(Ordering::Relaxed) {
            match self.messages.recv_timeout(Duration::from_millis(100)) {
                Ok(Message::Count(count)) => return Ok(count),
                Ok(Message::Refused(reason)) => return Err(RunError::refused(reason)),
                Ok(Message::Failed(reason)) => return failed(&reason),
                Err(RecvTimeoutError::Disconnected) => {
                    return failed("the Dask client ended unexpectedly");
                }
                Err(RecvTimeoutError::Timeout) => {}
            }
        }
        failed("the sweep was interrupted, and its tasks are cancelled")
    }
}

impl Drop for Client {
    fn drop(&mut self) {
        // `wait` closes the client's standard input, which makes it exit.
        let _ = self.child.wait();
    }
}

/// Prefers the Python of the environment in which this program is installed.
fn python(program: &Path) -> PathBuf {
    let name = if cfg!(windows) {
        "python.exe"
    } else {
        "python3"
    };
    let sibling = Some(program.with_file_name(name)).filter(|python| python.exists());
    std::env::var_os("ISRLAB_PYTHON")
        .map(PathBuf::from)
        .or(sibling)
        .unwrap_or_else(|| name.into())
}

fn this_program() -> Result<PathBuf, RunError> {
    std::env::current_exe().map_err(|source| RunError::io("find", Path::new("isrlab"), source))
}

/// A command in its own process group. It does not get the terminal's Ctrl-C, so this process can stop it cleanly.
fn isolated_command(program: impl AsRef<std::ffi::OsStr>) -> std::process::Command {
    let mut command = std::process::Command::new(program);
    #[cfg(unix)]
    std::os::unix::process::CommandExt::process_group(&mut command, 0);
    // The flag is CREATE_NEW_PROCESS_GROUP.
    #[cfg(windows)]
    std::os::windows::process::CommandExt::creation_flags(&mut command, 0x200);
    command
}
