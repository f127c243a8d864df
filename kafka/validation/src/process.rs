//! Child processes that cannot outlive this one, and waits that can be interrupted.
//!
//! Each child shares a new process group with a *guard*: a shell that reads from a pipe to this program. The pipe
//! closes even if this program is killed, and the guard then kills the group. It also sends the signals of faults.

use std::fs::File;
use std::io::{self, Write};
use std::path::Path;
use std::process::{Child, Command, Stdio};
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

use crate::{Error, Result};

/// A wait checks its condition this often. A shorter time reacts sooner, and uses more of the processor.
const POLL_INTERVAL: Duration = Duration::from_millis(20);
/// Passes each line to `kill`. Its input ends with this program at the latest, and it then kills its process group.
const GUARD: &str = "trap '' HUP INT TERM; while read line; do kill $line; done; kill -KILL 0";

/// A step of a real run.
#[derive(Clone, Copy, Debug, PartialEq, Eq, strum::Display)]
pub enum Phase {
    /// The cache lacks some jars.
    #[strum(to_string = "downloading jars with Maven")]
    Downloading,
    /// The jars are hashed, and the clients are compiled.
    #[strum(to_string = "compiling the clients")]
    Preparing,
    /// The nodes start, and the topics are created.
    #[strum(to_string = "starting the brokers")]
    Starting,
    /// The clients send records that do not count.
    #[strum(to_string = "warming up")]
    WarmingUp,
    /// The load and the faults are applied. This is reported once a second.
    #[strum(to_string = "running the scenario")]
    Running {
        /// The time of the scenario.
        elapsed_ms: u64,
    },
    /// The processes end, and the history is checked.
    #[strum(to_string = "checking the history")]
    Checking,
}

/// Lets the caller follow and stop a run.
#[derive(Clone, Copy)]
pub struct RunControl<'a> {
    /// Ends every wait with [`Error::Interrupted`].
    pub stop: &'a AtomicBool,
    /// Receives each phase. The callback must return quickly, because faults wait for it.
    pub progress: &'a dyn Fn(Phase),
}

impl RunControl<'_> {
    /// Fails with [`Error::Interrupted`] if the caller has stopped the run.
    pub(crate) fn check(self) -> Result<()> {
        if self.stop.load(Ordering::Relaxed) {
            return Err(Error::Interrupted);
        }
        Ok(())
    }

    /// Returns whether `is_done` became true in time.
    pub(crate) fn wait(
        self,
        timeout: Duration,
        mut is_done: impl FnMut() -> Result<bool>,
    ) -> Result<bool> {
        let start = Instant::now();
        while start.elapsed() < timeout {
            self.check()?;
            if is_done()? {
                return Ok(true);
            }
            std::thread::sleep(POLL_INTERVAL);
        }
        Ok(false)
    }

    /// Runs a command to its end, or until `watch` fails. `tool` names it in the error.
    pub(crate) fn run(
        self,
        tool: &str,
        command: &mut Command,
        mut watch: impl FnMut() -> Result<()>,
    ) -> Result<()> {
        let output = tempfile::NamedTempFile::new().map_err(Error::file(&std::env::temp_dir()))?;
        let mut process = Process::spawn(redirect(command, output.path())?)?;
        self.wait(Duration::MAX, || watch().map(|()| process.has_exited()))?;
        match process.child.wait() {
            Ok(status) if status.success() => Ok(()),
            _ => Err(Error::process(format!("{tool} failed"), &[output.path()])),
        }
    }
}

/// Appends all that a command prints to a file, and gives it no input.
pub(crate) fn redirect<'a>(command: &'a mut Command, path: &Path) -> Result<&'a mut Command> {
    let open = || File::options().create(true).append(true).open(path);
    command.stdout(open().map_err(Error::file(path))?);
    command.stderr(open().map_err(Error::file(path))?);
    Ok(command.stdin(Stdio::null()))
}

/// A Unix signal. Its text is the name that `kill` takes.
#[derive(Clone, Copy, strum::Display)]
#[strum(serialize_all = "UPPERCASE")]
pub(crate) enum Signal {
    Stop,
    Cont,
    Kill,
    Term,
}

/// A child in a process group of its own, which Ctrl-C does not reach. Dropping this kills the group.
pub(crate) struct Process {
    pub child: Child,
    /// The shell that runs [`GUARD`].
    guard: Child,
    /// Whether the exit of the child is expected, usually because it has received SIGKILL or SIGTERM.
    pub is_ending: bool,
}

impl Process {
    pub(crate) fn spawn(command: &mut Command) -> Result<Process> {
        let mut shell = Command::new("/bin/sh");
        shell.args(["-c", GUARD]).stdin(Stdio::piped());
        let guard = spawn_in_group(shell.stdout(Stdio::null()).stderr(Stdio::null()), 0)?;
        Ok(Process {
            child: spawn_in_group(command, guard.id())?,
            guard,
            is_ending: false,
        })
    }

    pub(crate) fn has_exited(&mut self) -> bool {
        !matches!(self.child.try_wait(), Ok(None))
    }

    /// Sends a signal, unless the process has exited. The guard delivers it in the background.
    pub(crate) fn signal(&mut self, signal: Signal) -> io::Result<()> {
        self.is_ending |= matches!(signal, Signal::Kill | Signal::Term);
        if self.has_exited() {
            return Ok(());
        }
        let input = self.guard.stdin.as_mut().expect("stdin is piped");
        writeln!(input, "-{signal} {}", self.child.id())
    }
}

impl Drop for Process {
    fn drop(&mut self) {
        let _ = self.child.kill();
        // This closes its input first.
        let _ = self.guard.wait();
        let _ = self.child.wait();
    }
}

/// Starts a command in a process group. The group 0 is a new one.
#[cfg_attr(not(unix), expect(unused_variables))]
fn spawn_in_group(command: &mut Command, group: u32) -> Result<Child> {
    #[cfg(unix)]
    std::os::unix::process::CommandExt::process_group(command, group as i32);
    command
        .spawn()
        .map_err(Error::file(command.get_program().as_ref()))
}

#[cfg(unix)]
#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_process_is_killed_even_without_a_drop() {
        let mut process = Process::spawn(Command::new("sleep").arg("20")).unwrap();
        process.guard.stdin = None;
        assert_eq!(process.child.wait().unwrap().code(), None);
    }
}
