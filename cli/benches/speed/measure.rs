//! Does one piece of work in a process of its own, and returns its cost.

use std::io::{BufRead, BufReader, Write};
use std::net::TcpStream;
use std::path::Path;
use std::process::{Child, Command, Stdio};
use std::time::Instant;
use std::{fmt, fs, io};

use wait4::Wait4;

use crate::{CHECKOUT, Result, inputs};

/// The resources that one command used.
#[derive(Clone, Copy)]
pub(crate) struct Cost {
    pub(crate) cpu_s: f64,
    pub(crate) wall_s: f64,
    pub(crate) peak_mb: f64,
    /// The distinct states of a model check that prints JSON; 0 for other commands.
    pub(crate) states: f64,
}

/// A scenario that has no file.
pub(crate) struct Text {
    pub(crate) name: String,
    pub(crate) text: String,
}

/// What one measurement runs.
pub(crate) enum Work {
    /// A command line without the program's name.
    Command {
        line: String,
        threads: usize,
    },
    Replay(Text),
    /// One run by the playground's server.
    Click(Text),
    /// A call of the Python package, without `isrlab.` before it.
    Python(String),
    /// The peer `simpy_4485.py`.
    SimPy,
}

impl fmt::Display for Work {
    fn fmt(&self, f: &mut fmt::Formatter) -> fmt::Result {
        match self {
            Work::Command { line, threads: 1 } => write!(f, "`{line}`"),
            Work::Command { line, threads } => write!(f, "`{line} --threads {threads}`"),
            Work::Replay(scenario) => write!(f, "replay of {}", scenario.name),
            Work::Click(scenario) => write!(f, "playground with {}", scenario.name),
            Work::Python(call) => write!(f, "`isrlab.{call}`"),
            Work::SimPy => write!(f, "`simpy_4485.py`"),
        }
    }
}

/// Returns the exit code and the cost of a process with its children.
fn wait(child: Child, start: Instant) -> Result<(Option<i32>, Cost)> {
    let wait4::ResUse { status, rusage } = child.wait4()?;
    let cost = Cost {
        cpu_s: (rusage.utime + rusage.stime).as_secs_f64(),
        wall_s: start.elapsed().as_secs_f64(),
        peak_mb: rusage.maxrss as f64 / 1e6,
        states: 0.0,
    };
    Ok((status.code(), cost))
}

/// Runs a command with its output in `log`. Fails unless it exits with one of `codes`.
pub(crate) fn run(command: &mut Command, codes: &[i32], log: &Path) -> Result<Cost> {
    let file = fs::File::create(log)?;
    let start = Instant::now();
    let child = command.stdout(file.try_clone()?).stderr(file).spawn()?;
    let (code, mut cost) = wait(child, start)?;
    if !code.is_some_and(|code| codes.contains(&code)) {
        let output = fs::read_to_string(log)?;
        return Err(format!("{command:?} exited with {code:?}: {output:.2000}").into());
    }

    for line in BufReader::new(fs::File::open(log)?).lines() {
        if let Some(states) = line?.trim().strip_prefix("\"distinct_states\": ") {
            cost.states += states.trim_end_matches(',').parse::<f64>()?;
        }
    }
    Ok(cost)
}

/// Asks the playground's server for a run, as the page does after a click.
fn click(server: &mut Child, text: &str) -> Result<()> {
    let mut line = String::new();
    BufReader::new(server.stdout.as_mut().ok_or("no pipe")?).read_line(&mut line)?;
    let (_, url) = line.trim().split_once("http://").ok_or("no URL")?;
    let (host, path) = url.split_once('/').ok_or("no path")?;

    let body = serde_json::json!({ "type": "run", "name": "mine", "profiles": [], "text": text });
    let mut stream = TcpStream::connect(host)?;
    let length = body.to_string().len();
    let head = format!("POST /{path}request HTTP/1.1\r\nHost: {host}\r\nContent-Length: {length}");
    stream.write_all(format!("{head}\r\n\r\n{body}").as_bytes())?;

    // The fencing of the killed broker shows that the simulation ran.
    match io::read_to_string(stream)? {
        response if response.contains(r#""fenced"]"#) => Ok(()),
        response => Err(format!("the playground responded with {response:.500}").into()),
    }
}

/// Runs a command of isrlab in `folder`.
fn command(program: &Path, folder: &Path, line: &str, threads: usize) -> Result<Cost> {
    inputs::create(folder, line)?;
    let mut isrlab = Command::new(program);
    isrlab.current_dir(folder).args(line.split_whitespace());
    if !["logs", "shrink", "trace"]
        .iter()
        .any(|name| line.starts_with(name))
    {
        isrlab.args(["--threads", &threads.to_string()]);
    }

    // A search exits with 1 if it finds a bug of Kafka.
    let may_fail = ["fuzz", "worst", "replay failing"]
        .iter()
        .any(|name| line.starts_with(name));
    let codes: &[i32] = match may_fail {
        // The company has idle topics, so its tests are incomplete.
        _ if line.contains("company") => &[1, 3],
        true => &[0, 1],
        false => &[0],
    };
    run(&mut isrlab, codes, &folder.join("log"))
}

/// Does `work` once with this build of isrlab, in a new folder.
pub(crate) fn measure(program: &Path, work: &Work) -> Result<Cost> {
    let folder = tempfile::tempdir()?;
    let folder = folder.path();
    let python = |arguments: &[&str]| {
        let mut python = Command::new(if cfg!(windows) { "python" } else { "python3" });
        python.args(arguments).current_dir(folder);
        python
            .env("ISRLAB", program)
            .env("PYTHONPATH", format!("{CHECKOUT}/cli/python"));
        run(&mut python, &[0], &folder.join("log"))
    };

    match work {
        Work::Command { line, threads } => command(program, folder, line, *threads),
        Work::Replay(scenario) => {
            fs::write(folder.join("mine.toml"), &scenario.text)?;
            command(program, folder, "replay mine.toml", 1)
        }
        Work::Click(scenario) => {
            let mut isrlab = Command::new(program);
            isrlab.args(["play", "--port", "0"]).current_dir(folder);
            let start = Instant::now();
            let mut server = isrlab
                .stdout(Stdio::piped())
                .stderr(Stdio::null())
                .spawn()?;
            let clicked = click(&mut server, &scenario.text);
            server.kill()?;
            let (_, cost) = wait(server, start)?;
            clicked.map(|()| cost)
        }
        Work::Python(call) => {
            inputs::create(folder, call)?;
            python(&["-c", &format!("import isrlab; isrlab.{call}")])
        }
        Work::SimPy => python(&[&format!("{CHECKOUT}/cli/benches/simpy_4485.py")]),
    }
}
