//! Runs parts on Dask. Dask has only a Python client, so `dask_client.py` runs as a child process.
//!
//! Dask spreads tasks over the machines of a cluster. Each task here continues one *part*, a range of runs.
//! A [`Session`] sends the plan and then the parts to the client, as lines of JSON. A worker calls [`work`], and returns
//! the part with more finished runs. This process saves the part, and submits it again until it is done.

use std::io::{BufRead, BufReader, Write};
use std::path::{Path, PathBuf};
use std::process::{Child, Stdio};
use std::sync::mpsc::{Receiver, RecvTimeoutError, channel};
use std::time::{Duration, Instant};

use serde::Deserialize;
use serde_json::json;

use crate::execution::parts::Part;
use crate::search::fuzz::Campaign;
use crate::{Control, Finished, Parts, Plan, RunError, RunRecord};

/// The number of parts that Dask has at the same time. It bounds the memory.
const SUBMITTED_MAX: usize = 4_096;
/// A worker starts no run after this time, and returns its part.
const WORK_INTERVAL: Duration = Duration::from_secs(30);
/// The longest wait for a message between two checks for an interrupt.
const POLL_INTERVAL: Duration = Duration::from_millis(100);

/// A line that the client prints.
#[derive(Deserialize)]
#[serde(rename_all = "snake_case")]
enum Message<F> {
    /// The client has reached its scheduler.
    Connected(()),
    /// A worker has continued this part.
    Part(Part<F>),
    /// The request is invalid, so a retry would fail again.
    Refused(String),
    /// The work ended early. A retry may succeed.
    Failed(String),
}

/// The connection of one command to Dask. It starts with the first plan, and serves all later ones.
pub struct Session<F> {
    scheduler: Option<String>,
    client: Option<Client<F>>,
}

impl<F: Finished> Session<F> {
    /// `scheduler` is an address such as `tcp://head:8786`. Without one, a worker starts for each thread of the plan.
    pub fn new(scheduler: Option<&str>) -> Self {
        Session {
            scheduler: scheduler.map(str::to_owned),
            client: None,
        }
    }

    /// Does the missing runs on Dask, until an interrupt.
    ///
    /// # Errors
    /// If Dask cannot be reached, or a part keeps failing. The finished runs are saved.
    pub fn run(&mut self, parts: &Parts<'_, F>) -> Result<(), RunError> {
        if let Some(client) = &mut self.client {
            return run(client, parts);
        }

        let mut client = Client::start(self.scheduler.as_deref(), parts.plan.threads)?;
        // The first message is `Connected`.
        let is_interrupted = client.receive(parts.control)?.is_none();
        if is_interrupted {
            // While the client connects, it does not notice that its input closes.
            drop(client.child.kill());
            return Ok(());
        }
        run(self.client.insert(client), parts)
    }
}

/// Sends the plan, and then submits its parts until they are done or an interrupt comes.
fn run<F: Finished>(client: &mut Client<F>, parts: &Parts<'_, F>) -> Result<(), RunError> {
    client.send(&format!("plan {}", parts.plan.to_worker_json()));

    let mut numbers = 0..parts.count();
    let mut submitted = 0;
    loop {
        // Take a new part while Dask has room. Otherwise wait for a part to come back.
        let part = if submitted < SUBMITTED_MAX
            && let Some(number) = numbers.next()
        {
            parts.load(number)?
        } else if submitted > 0
            && let Some(Message::Part(part)) = client.receive(parts.control)?
        {
            let saved = parts.load(part.number)?.finished.count();
            let new_runs = part.finished.count().saturating_sub(saved);
            parts.save(&part)?;
            parts.report(new_runs, parts.virtual_ns(new_runs));
            submitted -= 1;
            part
        } else {
            // All parts are done, or an interrupt has ended the wait.
            return Ok(());
        };

        if !parts.is_done(&part) {
            client.send(&json!(part).to_string());
            submitted += 1;
        }
    }
}

/// Continues a part for about 30 s, as a remote worker does. The plan and both parts are JSON.
///
/// # Errors
/// If the input is invalid or of another version, or a cell cannot be simulated.
pub fn work(plan_json: &str, part_json: &str) -> Result<String, RunError> {
    let plan = Plan::from_json(plan_json)?;

    // The text does not name the type of the part, so try both.
    let continued =
        resume::<Vec<RunRecord>>(&plan, part_json).or_else(|| resume::<Campaign>(&plan, part_json));
    continued.ok_or_else(|| RunError::refused("the second line is not a part of the plan"))?
}

/// Continues a part, and returns it as JSON. Returns `None` unless the text is a part of this type and plan.
fn resume<F: Finished>(plan: &Plan, part_json: &str) -> Option<Result<String, RunError>> {
    // A worker neither loads nor saves a part, so it needs no folder.
    let parts = Parts::<F>::new(plan, Path::new(""), Control::default());
    let mut part = serde_json::from_str::<Part<F>>(part_json)
        .ok()
        .filter(|part| part.number < parts.count())?;

    let runs = parts.runs(part.number);
    let deadline = Instant::now() + WORK_INTERVAL;
    let resumed = part.finished.resume(&parts, runs, deadline);
    Some(resumed.map(|()| serde_json::to_string(&part).expect("a part is plain data")))
}

/// The child process that runs `dask_client.py`.
///
/// The client cancels its tasks and ends when its standard input closes, even if this process is killed.
struct Client<F> {
    child: Child,
    messages: Receiver<Message<F>>,
}

impl<F: Finished> Client<F> {
    fn start(scheduler: Option<&str>, workers: usize) -> Result<Self, RunError> {
        let program = std::env::current_exe().map_err(RunError::io("find", Path::new("isrlab")))?;
        let python = python(&program);
        let settings = json!({ "scheduler": scheduler, "workers": workers, "program": program.to_string_lossy() });
        let mut command = isolated_command(&python);
        // The script is an argument, so that it can send its own text to the workers.
        command.args(["-c", "import sys; exec(sys.argv[1])"]);
        command.args([include_str!("dask_client.py"), &settings.to_string()]);

        let mut child = command.stdin(Stdio::piped()).stdout(Stdio::piped()).spawn().map_err(|error| {
            RunError::refused(format!(
                "--on dask: cannot start {}: {error}; set ISRLAB_PYTHON to a Python that has Dask",
                python.display()
            ))
        })?;

        // A thread does the blocking reads, so that `receive` can notice an interrupt.
        let lines = BufReader::new(child.stdout.take().expect("it is piped"))
            .lines()
            .map_while(Result::ok);
        let (sender, messages) = channel();
        std::thread::spawn(move || {
            lines
                .filter(|line| line.starts_with('{'))
                .map(|line| {
                    serde_json::from_str(&line).unwrap_or_else(|error| {
                        Message::Failed(format!("a worker returned an invalid part: {error}"))
                    })
                })
                .try_for_each(|message| sender.send(message))
        });
        Ok(Client { child, messages })
    }

    fn send(&mut self, line: &str) {
        // If the client has ended, `receive` reports it.
        let _ = writeln!(self.child.stdin.as_mut().expect("it is piped"), "{line}");
    }

    /// Waits for the next message. Returns `None` after an interrupt.
    fn receive(&self, control: Control<'_>) -> Result<Option<Message<F>>, RunError> {
        let failed = |reason: &str| {
            Err(RunError::Incomplete(format!(
                "{reason}; the same command continues the runs"
            )))
        };
        while !control.is_stopped() {
            match self.messages.recv_timeout(POLL_INTERVAL) {
                Ok(Message::Refused(reason)) => return Err(RunError::refused(reason)),
                Ok(Message::Failed(reason)) => return failed(&reason),
                Ok(message) => return Ok(Some(message)),
                Err(RecvTimeoutError::Disconnected) => {
                    return failed("the Dask client ended unexpectedly");
                }
                Err(RecvTimeoutError::Timeout) => {}
            }
        }
        Ok(None)
    }
}

impl<F> Drop for Client<F> {
    fn drop(&mut self) {
        // `wait` closes the client's standard input, which makes it exit.
        let _ = self.child.wait();
    }
}

/// Returns the Python to start: `ISRLAB_PYTHON`, or else the one beside this program, or else the one on the path.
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

/// A command in its own process group. It does not get the terminal's Ctrl-C, so this process can stop it cleanly.
fn isolated_command(program: &Path) -> std::process::Command {
    #[cfg_attr(target_family = "wasm", expect(unused_mut))]
    let mut command = std::process::Command::new(program);
    #[cfg(unix)]
    std::os::unix::process::CommandExt::process_group(&mut command, 0);
    // The flag is CREATE_NEW_PROCESS_GROUP.
    #[cfg(windows)]
    std::os::windows::process::CommandExt::creation_flags(&mut command, 0x200);
    command
}
