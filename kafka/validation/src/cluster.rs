//! A cluster of Kafka brokers on this machine: their ports, settings files and processes.
//!
//! A *node* is a broker, the controller, the ZooKeeper server or the Connect worker of a mirror. An `id` is the id of a
//! node. A KRaft cluster has either one *dedicated* controller, or several *combined* nodes, which are both broker and
//! controller. The controllers are the *voters*, and they elect the active one.
//!
//! The files of node 1 are `1.properties`, `1.log`, `1.out` (its standard output and error) and the folder `1.data`.

use std::collections::BTreeMap;
use std::net::{Ipv4Addr, TcpListener};
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::{Duration, Instant};

use isrlab_sim::engine::SimTime;
use isrlab_sim::spec::TopicSpec;
use itertools::Itertools;

use crate::build::files;
use crate::cards::{CLIENTS, Cards};
use crate::faults::drops_packets;
use crate::limits::card_limits;
use crate::metadata::active_controller;
use crate::network::dropped_pairs;
use crate::process::{Process, Signal, redirect};
use crate::proxy::{DelayHook, Proxy};
use crate::recording::Startup;
use crate::segments::FinalLog;
use crate::{Action, Error, Kafka, RealRunPlan, Result, read, write};

/// The longest wait for a node or the clients.
pub(crate) const TIMEOUT: Duration = Duration::from_secs(120);
/// An idle controller writes three records in this time (`metadata.max.idle.interval.ms`).
const HEAD_START: Duration = Duration::from_millis(1_500);
/// The time that a signal gets to reach its process.
const SIGNAL_TIME: Duration = Duration::from_millis(100);
/// The time that a combined node gets after a pause in the setup.
const REJOIN_TIME: Duration = Duration::from_secs(3);
/// A node logs this when it serves requests.
pub(crate) const STARTED: &str = " started (kafka.server.Kafka";
const CLUSTER_ID: &str = "AAAAAAAAAAAAAAAAAAAAAQ";
/// The ports of nodes. The system takes those of outgoing connections from a higher range, so the port of a
/// stopped node stays free.
const PORTS: std::ops::Range<u16> = 21_000..32_000;

/// The scenario's brokers, and their controllers or ZooKeeper server. Dropping it kills them and deletes their data.
pub struct RealCluster<'a> {
    pub(crate) kafka: &'a Kafka<'a>,
    pub(crate) plan: &'a RealRunPlan,
    /// Holds the settings, data and logs of all nodes, and is their working directory.
    pub folder: PathBuf,
    /// The times that nodes need to start. [`start`](Self::start) measures them.
    pub(crate) startup: Startup,
    /// The port on which each node listens.
    ports: BTreeMap<i32, u16>,
    /// The second port of each combined node, on which its controller listens.
    voter_ports: BTreeMap<i32, u16>,
    /// One socket on the port after each of these. It keeps other clusters from choosing that pair.
    port_locks: Vec<TcpListener>,
    proxies: BTreeMap<i32, Proxy>,
    processes: BTreeMap<i32, Process>,
    /// `None` if all nodes use the loopback interface.
    cards: Option<Cards>,
}

impl<'a> RealCluster<'a> {
    /// Chooses the ports. If there is a `gate`, all Kafka traffic passes through proxies that call it.
    ///
    /// # Errors
    /// If `folder` is not empty, or a port or a network namespace cannot be opened.
    pub fn new(
        kafka: &'a Kafka<'a>,
        plan: &'a RealRunPlan,
        folder: &Path,
        gate: Option<DelayHook>,
    ) -> Result<RealCluster<'a>> {
        if files(folder).is_ok_and(|files| !files.is_empty()) {
            return Err(Error::Invalid(format!("{} is not empty", folder.display())));
        }
        write(&folder.join("log4j2.xml"), kafka.log_config)?;

        let has_cards = plan.spec.has_shared_limits() || plan.spec.faults.iter().any(drops_packets);
        let mut cluster = RealCluster {
            kafka,
            plan,
            folder: folder.to_owned(),
            startup: Startup::default(),
            ports: BTreeMap::new(),
            voter_ports: BTreeMap::new(),
            port_locks: Vec::new(),
            proxies: BTreeMap::new(),
            processes: BTreeMap::new(),
            cards: has_cards.then(|| Cards::new(plan.nodes())).transpose()?,
        };
        cluster.choose_ports(gate).map_err(Error::Port)?;
        Ok(cluster)
    }

    /// Reserves a port for each node and each voter, and starts the proxies.
    fn choose_ports(&mut self, gate: Option<DelayHook>) -> std::io::Result<()> {
        let bind = |port: u16| TcpListener::bind(("127.0.0.1", port)).ok();
        let mut free = PORTS.step_by(2).filter_map(|port| {
            let lock = bind(port + 1)?;
            // This only tests the port. The socket closes again, so that the node can open it.
            bind(port).map(|_| (port, lock))
        });

        for id in self.plan.nodes() {
            let (port, lock) = free.next().ok_or(std::io::ErrorKind::AddrInUse)?;
            self.ports.insert(id, port);
            self.port_locks.push(lock);
            if self.plan.combined.contains(&id) {
                let (port, lock) = free.next().ok_or(std::io::ErrorKind::AddrInUse)?;
                self.voter_ports.insert(id, port);
                self.port_locks.push(lock);
            }
            if let Some(gate) = gate.clone()
                && !self.is_zookeeper(id)
            {
                self.proxies
                    .insert(id, Proxy::start(id, self.ports[&id], gate)?);
            }
        }
        Ok(())
    }

    /// Starts the controller and the brokers, and creates the topics.
    ///
    /// `overrides` returns extra lines for a node's properties file.
    ///
    /// # Errors
    /// If a broker does not start, or one of Kafka's tools fails.
    pub fn start(&mut self, overrides: impl Fn(i32) -> String) -> Result<()> {
        for id in self.plan.nodes() {
            write(&self.properties(id), &(self.settings(id) + &overrides(id)))?;
            self.format(id)?;
        }

        match self.plan.dedicated_controller() {
            Some(id) if self.is_zookeeper(id) => self.launch(id)?,
            Some(id) => self.startup.controller_ms = self.start_nodes(&[id])?,
            None => {}
        }

        // One broker starts alone, as it does after a fault. That gives the start-up time for the simulation.
        let mut brokers: Vec<_> = self.plan.brokers().collect();
        // A broker that is to become the active controller moves to the front.
        brokers.sort_by_key(|id| *id != self.plan.controller);
        // With ZooKeeper, the broker that starts first becomes the controller.
        let hosts = &self.plan.spec.quorum.hosts;
        if let Some(&host) = hosts.first().filter(|_| hosts.len() < brokers.len()) {
            brokers.retain(|id| *id != host);
            self.start_nodes(&[host])?;
        }
        let (others, last) = brokers.split_at(brokers.len() - 1);
        self.start_nodes(others)?;
        self.startup.broker_ms = self.start_nodes(last)?;

        self.elect_controller()?;
        let mut topics = std::iter::zip(&self.plan.spec.topics, &self.plan.topic_properties);
        topics.try_for_each(|(topic, settings)| self.create_topic(topic, settings))
    }

    /// Starts nodes for the first time, and returns the milliseconds until all serve requests.
    fn start_nodes(&mut self, ids: &[i32]) -> Result<u64> {
        let start = Instant::now();
        ids.iter().try_for_each(|&id| self.launch(id))?;
        ids.iter().try_for_each(|&id| self.wait_for(id, STARTED))?;
        Ok(start.elapsed().as_millis() as u64)
    }

    /// Pauses each other active controller until the voters elect the planned one. Kafka has no command for that.
    fn elect_controller(&mut self) -> Result<()> {
        let start = Instant::now();
        let planned = self.plan.controller;
        let active = |cluster: &Self| cluster.read_logs().map(|logs| active_controller(&logs));

        while let Some(other) = active(self)?.filter(|id| *id != planned) {
            // The remaining voters first miss some records, so that the planned one has the longest log.
            let mut rivals = self.plan.combined.clone();
            rivals.retain(|id| ![planned, other].contains(id));
            for &id in &rivals {
                self.act(Action::Pause, id)?;
            }
            self.sleep(HEAD_START)?;

            self.act(Action::Pause, other)?;
            // Signals are sent in the background, and no rival may fetch before this one has arrived.
            self.sleep(SIGNAL_TIME)?;
            for &id in &rivals {
                self.act(Action::Resume, id)?;
            }

            let rest = TIMEOUT.saturating_sub(start.elapsed());
            let monitor = self.kafka.monitor;
            let is_replaced = monitor.wait(rest, || Ok(active(self)? != Some(other)))?;
            if !is_replaced {
                return Err(self.failure(planned, "did not become the active controller"));
            }

            self.act(Action::Resume, other)?;
            // It must catch up before the next election, and renew its session before the topics are created.
            self.sleep(REJOIN_TIME)?;
        }
        Ok(())
    }

    /// Prepares the empty log directory of a KRaft node. Only the controllers of a new cluster need Kafka's tool.
    fn format(&mut self, id: i32) -> Result<()> {
        if self.plan.has_zookeeper() {
            return Ok(());
        }
        let is_new_cluster = self.processes.is_empty();
        if !self.plan.is_controller(id) || !is_new_cluster {
            return format_log_dir(&self.data(id), id);
        }

        let mut format = self.tool("kafka.tools.StorageTool");
        format.args([
            "format",
            "-t",
            CLUSTER_ID,
            "-c",
            &format!("{id}.properties"),
        ]);
        format.args(&self.plan.format_options);
        self.run("formatting the controller", &mut format)
    }

    /// Starts the Connect worker, and waits until a task runs. The task's flush timer starts then.
    pub(crate) fn start_mirror(&mut self, id: i32) -> Result<()> {
        let mut settings =
            include_str!("../mirror.properties").to_owned() + &self.plan.mirror_properties;
        for prefix in ["", "source.cluster.", "target.cluster."] {
            settings += &format!("{prefix}bootstrap.servers={}\n", self.servers());
        }
        settings += "offset.storage.file.filename=mirror.offsets\n";
        write(&self.properties(id), &settings)?;
        self.launch(id)?;
        self.wait_for(id, " topic-partitions source->target")
    }

    /// Creates a topic with the scenario's replicas. `settings` are `key=value` lines.
    fn create_topic(&mut self, topic: &TopicSpec, settings: &str) -> Result<()> {
        let name = &topic.name;
        let replicas = &replica_assignment(topic);

        let mut create;
        if self.kafka.version.is_at_least(3, 0) {
            create = self.tool("CreateTopic");
            create.args([&self.servers(), name, replicas]);
            create.args(settings.lines());
        } else {
            create = self.tool("kafka.admin.TopicCommand");
            create.args([
                "--create",
                "--zookeeper",
                &self.address(self.plan.controller),
            ]);
            create.args(["--topic", name, "--replica-assignment", replicas]);
            create.args(settings.lines().flat_map(|setting| ["--config", setting]));
        }
        self.run(&format!("creating the topic {name}"), &mut create)
    }

    /// Returns a command that runs one of Kafka's tools.
    pub fn tool(&self, class: &str) -> Command {
        self.java(CLIENTS, class, "tools")
    }

    /// Runs a tool to its end. Fails early if a node exits unexpectedly.
    fn run(&mut self, name: &str, tool: &mut Command) -> Result<()> {
        self.kafka.monitor.run(name, tool, || self.check_nodes())
    }

    /// Returns the command of [`Kafka::java`], for the machine of a node or of the [`CLIENTS`].
    pub(crate) fn java(&self, id: i32, class: &str, name: &str) -> Command {
        let mut java = self.kafka.java(class, name);
        if let Some(cards) = &self.cards {
            java = cards.enter(id, &java);
        }
        java.current_dir(&self.folder);
        java
    }

    /// Applies the limits of the cards and the dropped packets of this time of the scenario.
    pub(crate) fn update_network(&mut self, now: SimTime) -> Result<()> {
        let spec = &self.plan.spec;
        let Some(cards) = &mut self.cards else {
            return Ok(());
        };
        cards.drop_packets(dropped_pairs(spec, self.plan.dedicated_controller(), now))?;
        spec.brokers
            .iter()
            .try_for_each(|broker| cards.limit(broker.id, card_limits(spec, broker, now)))
    }

    pub(crate) fn host(&self, id: i32) -> Ipv4Addr {
        let cards = self.cards.as_ref();
        cards.map_or(Ipv4Addr::LOCALHOST, |cards| cards.address(id))
    }

    /// Waits until the log of a node contains `text`.
    ///
    /// # Errors
    /// If a node exits unexpectedly, or 120 s pass.
    pub fn wait_for(&mut self, id: i32, text: &str) -> Result<()> {
        let log = self.log(id);
        if self.wait(TIMEOUT, || read(&log).is_ok_and(|log| log.contains(text)))? {
            return Ok(());
        }
        Err(self.failure(id, &format!("did not log {text:?}")))
    }

    /// Returns whether `is_done` became true in time. Fails if a node exits unexpectedly.
    pub(crate) fn wait(
        &mut self,
        timeout: Duration,
        mut is_done: impl FnMut() -> bool,
    ) -> Result<bool> {
        let monitor = self.kafka.monitor;
        monitor.wait(timeout, || self.check_nodes().map(|()| is_done()))
    }

    /// Waits for the whole `duration`. Fails if a node exits unexpectedly.
    pub(crate) fn sleep(&mut self, duration: Duration) -> Result<()> {
        self.wait(duration, || false)?;
        Ok(())
    }

    /// Fails if a node has exited although nobody stopped it.
    fn check_nodes(&mut self) -> Result<()> {
        for (&id, process) in &mut self.processes {
            if !process.is_ending && process.has_exited() {
                return Err(self.failure(id, "exited unexpectedly"));
            }
        }
        Ok(())
    }

    fn failure(&self, id: i32, problem: &str) -> Error {
        let log = self.log(id);
        let problem = format!("node {id} {problem}, see {}", log.display());
        Error::process(problem, &[log.with_extension("out"), log])
    }

    /// Returns the port on which a controller listens, behind its proxy.
    pub(crate) fn controller_port(&self, id: i32) -> u16 {
        *self.voter_ports.get(&id).unwrap_or(&self.ports[&id])
    }

    /// Returns the value for `controller.quorum.voters`.
    fn voters(&self) -> String {
        if let Some(id) = self.plan.dedicated_controller() {
            return format!("{id}@{}", self.address(id));
        }
        self.voter_ports
            .iter()
            .map(|(&id, port)| format!("{id}@{}:{port}", self.host(id)))
            .join(",")
    }

    /// Returns a node's advertised address: that of its proxy, if it has one.
    fn address(&self, id: i32) -> String {
        format!(
            "{}:{}",
            self.host(id),
            self.proxies
                .get(&id)
                .map_or(self.ports[&id], |proxy| proxy.port)
        )
    }

    /// Returns the value for `bootstrap.servers`.
    pub fn servers(&self) -> String {
        self.plan.brokers().map(|id| self.address(id)).join(",")
    }

    /// Returns the file to which a node logs.
    pub fn log(&self, id: i32) -> PathBuf {
        self.folder.join(format!("{id}.log"))
    }

    /// Returns the controller and each broker with the text of its log.
    pub(crate) fn read_logs(&self) -> Result<Vec<(i32, String)>> {
        let logs = self.plan.nodes().map(|id| Ok((id, read(&self.log(id))?)));
        logs.collect()
    }

    /// Reads the log of a partition on each broker that had a replica at some time.
    pub(crate) fn final_logs(&self, partition: usize) -> Result<BTreeMap<i32, FinalLog>> {
        let (topic, number) = self.plan.partitions[partition];
        let topic = &self.plan.spec.topics[topic].name;
        let brokers = self.plan.checker.partitions[partition].brokers.iter();
        brokers
            .map(|&id| Ok((id, FinalLog::read(&self.data(id), topic, number)?)))
            .collect()
    }

    fn data(&self, id: i32) -> PathBuf {
        self.folder.join(format!("{id}.data"))
    }

    /// Kills all processes at the same time, and waits for their end.
    pub(crate) fn kill_all(&mut self) {
        for process in self.processes.values_mut() {
            let _ = process.child.kill();
        }
        self.processes.clear();
    }

    fn properties(&self, id: i32) -> PathBuf {
        self.folder.join(format!("{id}.properties"))
    }

    fn is_zookeeper(&self, id: i32) -> bool {
        id == self.plan.controller && self.plan.has_zookeeper()
    }

    pub(crate) fn process(&mut self, id: i32) -> &mut Process {
        self.processes
            .get_mut(&id)
            .expect("a plan names nodes that exist")
    }

    /// Returns the content of a node's properties file.
    fn settings(&self, id: i32) -> String {
        let host = self.host(id);
        let port = self.ports[&id];
        if self.is_zookeeper(id) {
            return format!(
                "dataDir={id}.data\nclientPort={port}\nclientPortAddress={host}\nadmin.enableServer=false\n"
            );
        }

        let is_dedicated = Some(id) == self.plan.dedicated_controller();
        let (mut role, name) = if is_dedicated {
            ("controller", "CONTROLLER")
        } else {
            ("broker", "PLAINTEXT")
        };
        let mut listeners = format!("{name}://{host}:{port}\n");
        if let Some(port) = self.voter_ports.get(&id) {
            role = "broker,controller";
            listeners = format!("CONTROLLER://{host}:{port},{listeners}");
        }
        // From 3.9 on, brokers fetch metadata from the address that the controller advertises.
        if !is_dedicated || self.kafka.version.is_at_least(3, 9) {
            listeners += &format!("advertised.listeners={name}://{}\n", self.address(id));
        }

        let address = self.address(self.plan.controller);
        let mut membership = if self.plan.has_zookeeper() {
            format!("broker.id={id}\nzookeeper.connect={address}\n")
        } else {
            format!(
                "process.roles={role}\nnode.id={id}\ncontroller.listener.names=CONTROLLER\n\
                 controller.quorum.voters={}\n",
                self.voters()
            )
        };

        if let Some(broker) = self.plan.spec.brokers.iter().find(|broker| broker.id == id) {
            if let Some(rack) = &broker.rack {
                membership += &format!("broker.rack={rack}\n");
            }
            membership += &format!("num.io.threads={}\n", broker.io_threads);
        }

        let common = include_str!("../server.properties");
        format!(
            "{common}{}{membership}listeners={listeners}log.dirs={id}.data\n",
            self.plan.server_properties
        )
    }

    /// Starts the process of a node, and does not wait until it is ready.
    fn launch(&mut self, id: i32) -> Result<()> {
        let (class, file_count) = if self.plan.mirror == Some(id) {
            // The worker and its connector each take a file.
            ("org.apache.kafka.connect.cli.ConnectStandalone", 2)
        } else if self.is_zookeeper(id) {
            ("org.apache.zookeeper.server.ZooKeeperServerMain", 1)
        } else {
            ("kafka.Kafka", 1)
        };
        let mut java = self.java(id, class, &id.to_string());
        java.args(vec![format!("{id}.properties"); file_count]);
        redirect(&mut java, &self.log(id).with_extension("out"))?;
        self.processes.insert(id, Process::spawn(&mut java)?);
        Ok(())
    }

    /// Sends a signal to a node's process, starts the process again, or replaces its disk.
    ///
    /// # Errors
    /// If the process cannot be started, or its files cannot be deleted.
    ///
    /// # Panics
    /// If no node with this id has been started.
    pub fn act(&mut self, action: Action, id: i32) -> Result<()> {
        let monitor = self.kafka.monitor;
        let process = self.process(id);
        if matches!(action, Action::Start | Action::LoseDisk) {
            monitor.wait(TIMEOUT, || Ok(process.has_exited()))?;
        }

        let signal = match action {
            Action::Pause => Signal::Stop,
            Action::Resume => Signal::Cont,
            Action::Kill => Signal::Kill,
            Action::Terminate => Signal::Term,
            Action::Start => return self.launch(id),
            Action::LoseDisk => {
                std::fs::remove_dir_all(self.data(id)).map_err(Error::file(&self.data(id)))?;
                return self.format(id);
            }
        };
        let sent = process.signal(signal);
        sent.map_err(|error| self.failure(id, &format!("got no signal ({error})")))
    }
}

/// Prepares an empty log directory of a KRaft broker.
///
/// # Errors
/// If the directory cannot be written.
pub fn format_log_dir(folder: &Path, id: i32) -> Result<()> {
    let text = format!("version=1\ncluster.id={CLUSTER_ID}\nnode.id={id}\n");
    write(&folder.join("meta.properties"), &text)
}

/// Returns the value for `--replica-assignment`, such as `1:2:3,2:3:1`.
fn replica_assignment(topic: &TopicSpec) -> String {
    topic
        .partitions
        .iter()
        .map(|partition| partition.replicas.iter().join(":"))
        .join(",")
}

impl Drop for RealCluster<'_> {
    fn drop(&mut self) {
        self.kill_all();
        for id in self.plan.nodes() {
            let _ = std::fs::remove_dir_all(self.data(id));
        }
    }
}
