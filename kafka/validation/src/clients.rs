//! Kafka's own producer and consumers, in the programs of the folder `java`.

use crate::cluster::Cluster;
use crate::write;
use std::collections::BTreeSet;
use std::io::{BufRead, BufReader, Write};
use std::process::{Child, Stdio};
use std::sync::mpsc::{Receiver, channel};
use std::time::Duration;

/// A line that the clients printed.
pub(crate) struct Event<'a> {
    pub what: &'a str,
    pub partition: usize,
    /// The number of a record, or a lag.
    pub number: i64,
    pub at: i64,
    pub error: &'a str,
}

pub struct Clients {
    process: Child,
    lines: Receiver<String>,
    /// What they printed so far.
    seen: Vec<String>,
}

impl Clients {
    /// Starts the load, and waits until each partition has acknowledged a record.
    pub fn start(cluster: &Cluster<'_>) -> Result<Clients, String> {
        for (name, settings) in &cluster.plan.client_properties {
            let text = format!("bootstrap.servers={}\n{settings}", cluster.servers());
            write(&cluster.folder.join(format!("{name}.properties")), &text)?;
        }
        let class = if cluster.plan.spec.lag.share_groups.is_empty() { "Clients" } else { "ShareClients" };
        let mut java = cluster.kafka.java(class, &cluster.client_log());
        let path = cluster.folder.join("clients.err");
        let errors = std::fs::File::create(&path).map_err(|error| format!("{}: {error}", path.display()))?;
        java.arg(&cluster.folder).stderr(errors);
        let mut process = java
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .spawn()
            .map_err(|error| format!("the clients cannot be started: {error}"))?;
        let output = process.stdout.take().expect("it is piped");
        let (sender, lines) = channel();
        std::thread::spawn(move || {
            BufReader::new(output).lines().map_while(Result::ok).try_for_each(|line| sender.send(line))
        });
        let mut clients = Clients { process, lines, seen: Vec::new() };
        clients
            .wait_for("ready", Duration::from_secs(90))
            .map_err(|problem| format!("{problem}, see {}", path.display()))?;
        Ok(clients)
    }

    /// Ends the warm-up.
    pub(crate) fn begin_scenario(&mut self) -> Result<(), String> {
        let input = self.process.stdin.as_mut().expect("it is piped");
        input.write_all(b"\n").map_err(|error| format!("the clients have ended: {error}"))
    }

    /// Counts the acknowledged records that a new consumer did not find at the end.
    pub fn lost(&self) -> usize {
        let numbers = |what: &str| -> BTreeSet<i64> {
            self.events().filter(|event| event.what == what).map(|event| event.number).collect()
        };
        numbers("ack").difference(&numbers("kept")).count()
    }

    pub(crate) fn events(&self) -> impl Iterator<Item = Event<'_>> {
        self.seen.iter().filter_map(|line| {
            let mut words = line.splitn(5, ' ');
            Some(Event {
                what: words.next()?,
                partition: words.next()?.parse().ok()?,
                number: words.next()?.parse().ok()?,
                at: words.next()?.parse().ok()?,
                error: words.next().unwrap_or_default(),
            })
        })
    }

    /// Waits for a line.
    ///
    /// # Errors
    /// If it does not come in time.
    fn wait_for(&mut self, word: &str, most: Duration) -> Result<(), String> {
        let end = std::time::Instant::now() + most;
        loop {
            let left = end.saturating_duration_since(std::time::Instant::now());
            let line = self
                .lines
                .recv_timeout(left)
                .map_err(|_| format!("the clients did not say \"{word}\" within {} s", most.as_secs()))?;
            if line == word {
                return Ok(());
            }
            self.seen.push(line);
        }
    }

    /// Ends the load, and waits until everything was read.
    ///
    /// # Errors
    /// If that takes too long.
    pub fn finish(&mut self) -> Result<(), String> {
        drop(self.process.stdin.take());
        self.wait_for("done", Duration::from_secs(150))
    }
}

impl Drop for Clients {
    fn drop(&mut self) {
        let _ = self.process.kill();
        let _ = self.process.wait();
    }
}
