//! Runs Kafka's own producer and consumers, through the programs in the `java` folder.
//!
//! All clients share one Java process. It reads its settings from `.properties` files, and commands from its standard
//! input. It prints `ready` after its start, `done` at its end, and one line for each [`ClientEvent`].

use std::io::{BufRead, BufReader, Write};
use std::path::PathBuf;
use std::process::Stdio;
use std::sync::mpsc::{Receiver, TryRecvError, channel};

use crate::cards::CLIENTS;
use crate::cluster::TIMEOUT;
use crate::process::{Process, redirect};
use crate::{Error, RealCluster, Result, write};

/// `Clients.java` makes a key from the producer's index, followed by this many bits that count its records.
const RECORD_NUMBER_BITS: u32 = 40;

/// One line of the clients' output. It has these fields in this order, separated by spaces.
pub(crate) struct ClientEvent<'a> {
    /// The kind of event, such as `ack` or `lag`. The programs in the `java` folder describe the kinds that they print.
    pub kind: &'a str,
    /// The index of the partition, counted across all topics.
    pub partition: usize,
    /// The key of a record, an offset, or a number of records. For `admin`, the index of the fault in the plan.
    pub number: i64,
    /// Milliseconds since 1970.
    pub time_ms: i64,
    /// The rest of the line, such as an offset or an error message.
    pub detail: &'a str,
}

impl ClientEvent<'_> {
    /// Whether the record was sent before the scenario. The warm-up and the stored records have negative keys.
    pub(crate) fn predates_scenario(&self) -> bool {
        self.number < 0
    }

    /// Returns the index of the record's producer, or `None` for a record of the warm-up.
    pub(crate) fn producer(&self) -> Option<usize> {
        // A negative key stays negative, so the conversion fails.
        usize::try_from(self.number >> RECORD_NUMBER_BITS).ok()
    }
}

/// The lines that the clients printed.
pub(crate) struct ClientOutput(pub Vec<String>);

impl ClientOutput {
    /// Parses the lines of one kind, and skips malformed ones.
    pub(crate) fn events(&self, kind: &'static str) -> impl Iterator<Item = ClientEvent<'_>> {
        // The prefix saves parsing most lines. The whole kind is compared below.
        let lines = self.0.iter().filter(move |line| line.starts_with(kind));
        let events = lines.filter_map(|line| {
            let mut fields = line.splitn(5, ' ');
            Some(ClientEvent {
                kind: fields.next()?,
                partition: fields.next()?.parse().ok()?,
                number: fields.next()?.parse().ok()?,
                time_ms: fields.next()?.parse().ok()?,
                detail: fields.next().unwrap_or_default(),
            })
        });
        events.filter(move |event| event.kind == kind)
    }
}

/// The Java process with the clients. Dropping this kills it.
pub struct Clients {
    process: Process,
    stdout: Receiver<String>,
    folder: PathBuf,
    /// The lines received from `stdout` so far.
    lines: Vec<String>,
}

impl Clients {
    /// Writes the stored records, starts the load, and waits until each partition has acknowledged a record.
    ///
    /// # Errors
    /// If the clients cannot be started, exit, or are not ready within 120 s.
    pub fn start(cluster: &mut RealCluster<'_>) -> Result<Clients> {
        let plan = cluster.plan;
        let servers = cluster.servers();
        for (name, settings) in &plan.client_properties {
            let mut text = format!("bootstrap.servers={servers}\n{settings}");
            if name == "load" {
                // The operator bypasses the controller's proxy.
                let host = cluster.host(plan.controller);
                let port = cluster.controller_port(plan.controller);
                text += &format!("controller.host={host}\ncontroller.port={port}\n");
            }
            write(&cluster.folder.join(format!("{name}.properties")), &text)?;
        }

        let mut java = cluster.java(CLIENTS, plan.main_class(), "clients");
        redirect(java.arg("."), &cluster.folder.join("clients.out"))?;
        let mut process = Process::spawn(java.stdin(Stdio::piped()).stdout(Stdio::piped()))?;

        // A thread reads the output, so that a full pipe never blocks the clients.
        let output = BufReader::new(process.child.stdout.take().expect("stdout is piped"));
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
            folder: cluster.folder.clone(),
            lines: Vec::new(),
        };
        clients.wait_for(cluster, "ready")?;
        Ok(clients)
    }

    /// Sends a line to the clients. The first one ends the warm-up.
    pub(crate) fn command(&mut self, line: &str) -> Result<()> {
        let stdin = self.process.child.stdin.as_mut().expect("stdin is piped");
        let result = stdin.write_all(format!("{line}\n").as_bytes());
        result.map_err(|_| self.failure())
    }

    /// Stops the clients, and returns their output.
    pub(crate) fn finish(mut self, cluster: &mut RealCluster<'_>) -> Result<ClientOutput> {
        // The end of their input tells the clients to stop.
        drop(self.process.child.stdin.take());
        self.wait_for(cluster, "done")?;
        Ok(ClientOutput(self.lines))
    }

    /// Collects the output up to the line `expected`.
    pub(crate) fn wait_for(&mut self, cluster: &mut RealCluster<'_>, expected: &str) -> Result<()> {
        let mut is_found = false;
        cluster.wait(TIMEOUT, || {
            while !is_found {
                match self.stdout.try_recv() {
                    Ok(line) if line == expected => is_found = true,
                    Ok(line) => self.lines.push(line),
                    // Without a new line, keep waiting unless the process has closed its output.
                    Err(error) => return error == TryRecvError::Disconnected,
                }
            }
            true
        })?;

        if is_found {
            Ok(())
        } else {
            Err(self.failure())
        }
    }

    fn failure(&self) -> Error {
        let files = ["clients.out", "clients.log"].map(|name| self.folder.join(name));
        let folder = self.folder.display();
        Error::process(
            format!("the clients exited or timed out, see {folder}"),
            &files,
        )
    }
}
