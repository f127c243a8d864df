//! Runs Kafka's own producer and consumers, through the programs in the `java` folder.

use std::collections::BTreeSet;
use std::fs::File;
use std::io::{BufRead, BufReader, Write};
use std::path::PathBuf;
use std::process::{Child, Stdio};
use std::sync::mpsc::{Receiver, channel};
use std::time::{Duration, Instant};

use crate::{Cluster, Error, Result, write};

/// One line of the clients' output.
pub(crate) struct ClientEvent<'a> {
    /// For example `ack` or `lag`. The programs in the `java` folder describe the kinds that they print.
    pub kind: &'a str,
    pub partition: usize,
    /// The sequence number of a record, an offset, or a number of records.
    pub number: i64,
    /// Milliseconds since 1970.
    pub at: i64,
    /// The error message of a `failed` event, or the timestamp of a consumed record; otherwise empty.
    pub detail: &'a str,
}

/// The Java process with the clients. Dropping this kills it.
pub struct Clients {
    process: Child,
    stdout: Receiver<String>,
    stderr_path: PathBuf,
    /// The lines received from `stdout` so far.
    lines: Vec<String>,
}

impl Clients {
    /// Starts the load, and waits until each partition has acknowledged a record.
    ///
    /// # Errors
    /// If the clients cannot be started, exit, or are not ready within 90 s.
    pub fn start(cluster: &Cluster<'_>) -> Result<Clients> {
        for (name, settings) in &cluster.plan.client_properties {
            let text = format!("bootstrap.servers={}\n{settings}", cluster.servers());
            write(&cluster.folder.join(format!("{name}.properties")), &text)?;
        }
        let class = if cluster.plan.mirror.is_some() {
            "MirrorClients"
        } else if cluster.plan.spec.lag.share_groups.is_empty() {
            "Clients"
        } else {
            "ShareClients"
        };
        let stderr_path = cluster.folder.join("clients.err");
        let stderr = File::create(&stderr_path).map_err(Error::file(&stderr_path))?;
        let mut java = cluster.kafka.java(class, &cluster.client_log());
        java.arg(&cluster.folder)
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .stderr(stderr);
        let mut process = java.spawn().map_err(Error::spawn("java"))?;
        let output = BufReader::new(process.stdout.take().expect("stdout is piped"));
        let (sender, stdout) = channel();
        std::thread::spawn(move || {
            output
                .lines()
                .map_while(Result::ok)
                .try_for_each(|line| sender.send(line))
        });
        let mut clients = Clients {
            process,
            stdout,
            stderr_path,
            lines: Vec::new(),
        };
        clients.wait_for("ready", Duration::from_secs(90))?;
        Ok(clients)
    }

    /// Ends the warm-up.
    pub(crate) fn begin_scenario(&mut self) -> Result<()> {
        let stdin = self.process.stdin.as_mut().expect("stdin is piped");
        stdin.write_all(b"\n").map_err(|_| self.failure())
    }

    /// Stops the load, and waits until the consumers have read all records.
    ///
    /// # Errors
    /// If the clients exit early, or need more than 150 s.
    pub fn finish(&mut self) -> Result<()> {
        drop(self.process.stdin.take());
        self.wait_for("done", Duration::from_secs(150))
    }

    /// Counts the acknowledged records that a new consumer did not find at the end.
    pub fn lost(&self) -> usize {
        self.records("ack")
            .difference(&self.records("kept"))
            .count()
    }

    /// Returns the sequence numbers in the events of one kind.
    pub(crate) fn records(&self, kind: &str) -> BTreeSet<i64> {
        self.events(kind).map(|event| event.number).collect()
    }

    pub(crate) fn events(&self, kind: &str) -> impl Iterator<Item = ClientEvent<'_>> {
        let events = self.lines.iter().filter_map(|line| {
            let mut fields = line.splitn(5, ' ');
            Some(ClientEvent {
                kind: fields.next()?,
                partition: fields.next()?.parse().ok()?,
                number: fields.next()?.parse().ok()?,
                at: fields.next()?.parse().ok()?,
                detail: fields.next().unwrap_or_default(),
            })
        });
        events.filter(move |event| event.kind == kind)
    }

    /// Collects the output up to the line `expected`.
    fn wait_for(&mut self, expected: &str, timeout: Duration) -> Result<()> {
        let start = Instant::now();
        while let Ok(line) = self
            .stdout
            .recv_timeout(timeout.saturating_sub(start.elapsed()))
        {
            if line == expected {
                return Ok(());
            }
            self.lines.push(line);
        }
        Err(self.failure())
    }

    fn failure(&self) -> Error {
        Error::ClientsFailed {
            log: self.stderr_path.clone(),
        }
    }
}

impl Drop for Clients {
    fn drop(&mut self) {
        let _ = self.process.kill();
        let _ = self.process.wait();
    }
}
