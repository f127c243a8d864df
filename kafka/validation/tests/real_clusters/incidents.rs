//! `isrlab logs` shows four incidents in logs with Kafka's default levels. `logs/README.md` describes them.

use std::collections::BTreeSet;
use std::io::Write;
use std::path::Path;
use std::thread::sleep;
use std::time::Duration;

use flate2::Compression;
use flate2::write::GzEncoder;
use isrlab_logs::{Author, Logs, MembershipChange, NO_LEADER};
use isrlab_runner::folder::AtomicFile;
use isrlab_scenarios::Scenario;
use isrlab_validation::recording::RecordedEvent;
use isrlab_validation::{
    Action, Build, Clients, Kafka, RealCluster, RealRunPlan, Result, RunControl, format_log_dir,
    read, write,
};

use crate::recordings::{RecordedRun, stored};

const ZOOKEEPER: &str = "2.8.2";
const KRAFT: &str = "4.4.0";

const SCENARIO: &str = "\
title = 'An incident'
duration = '1s'
brokers = 3
topic = [{ name = 'orders', replicas = [1, 2] }]
producer = [{ name = 'producer', acks = 'all', rate = '20/s' }]
";
const SESSION_SETTINGS: &str =
    "broker.session.timeout.ms=6000\nzookeeper.session.timeout.ms=6000\n";
/// The session timeout, one tick of ZooKeeper, and the time to elect a new controller.
const SESSION_END: Duration = Duration::from_secs(13);
/// The producer writes for this long between two steps.
const STEP: Duration = Duration::from_secs(3);
/// A broker logs this when it becomes the leader.
const LEADS: &str = "] Leader orders-0 ";
/// The log directories of broker 1.
const DISKS: [&str; 2] = ["1.data-a", "1.data-b"];

struct Incident {
    name: &'static str,
    /// Lines for the properties of each node.
    settings: &'static str,
    inject: fn(&mut RealCluster<'_>, &str) -> Result<()>,
    /// The last ISR of the partition.
    isr: &'static [i32],
    /// The leader that is elected last. Nothing is elected if the partition goes offline.
    elected: Option<i32>,
}

const INCIDENTS: [Incident; 4] = [
    Incident {
        name: "failed-log-directory",
        settings: "",
        inject: |cluster, _| {
            // The broker notices the file at its next checkpoint, and goes on with its other directory.
            let disk = DISKS
                .iter()
                .map(|name| cluster.folder.join(name))
                .find(|folder| folder.join("orders-0").exists())
                .unwrap();
            std::fs::rename(&disk, disk.with_extension("failed")).unwrap();
            write(&disk, "")?;
            cluster.wait_for(2, LEADS)
        },
        isr: &[2],
        elected: Some(2),
    },
    Incident {
        name: "reassignment",
        settings: "",
        inject: reassign,
        isr: &[2, 3],
        elected: Some(3),
    },
    Incident {
        name: "offline-partition",
        settings: "",
        inject: |cluster, _| stop_both_replicas(cluster),
        isr: &[1],
        elected: None,
    },
    Incident {
        name: "unclean-election",
        settings: "unclean.leader.election.enable=true\n",
        inject: |cluster, _| {
            stop_both_replicas(cluster)?;
            cluster.act(Action::Start, 2)?;
            cluster.wait_for(2, LEADS)
        },
        isr: &[2],
        elected: Some(2),
    },
];

/// Shuts down the follower, lets the leader commit more records, and kills it.
fn stop_both_replicas(cluster: &mut RealCluster<'_>) -> Result<()> {
    cluster.act(Action::Terminate, 2)?;
    cluster.wait_for(2, "shut down completed")?;
    sleep(STEP);
    cluster.act(Action::Kill, 1)?;
    sleep(SESSION_END);
    Ok(())
}

/// Moves the leader's replica to broker 3, with Kafka's tool.
fn reassign(cluster: &mut RealCluster<'_>, release: &str) -> Result<()> {
    let file = cluster.folder.join("reassignment.json");
    let partition = r#"{"topic": "orders", "partition": 0, "replicas": [3, 2]}"#;
    write(&file, &format!(r#"{{"partitions": [{partition}]}}"#))?;
    let mut tool = cluster.tool(match release {
        ZOOKEEPER => "kafka.admin.ReassignPartitionsCommand",
        _ => "org.apache.kafka.tools.reassign.ReassignPartitionsCommand",
    });
    tool.args(["--bootstrap-server", &cluster.servers(), "--execute"]);
    let output = tool.arg("--reassignment-json-file").arg(file).output();
    assert!(output.as_ref().unwrap().status.success(), "{output:?}");
    cluster.wait_for(3, LEADS)
}

impl Incident {
    /// Runs the incident on a new cluster, and writes the log of each Kafka node to `folder`.
    fn record(&self, release: &str, folder: &Path) -> Result<()> {
        let (build, work) = (
            Build::find(release, &[], None)?,
            tempfile::tempdir().unwrap(),
        );
        let plan = RealRunPlan::new(&Scenario::parse(SCENARIO, self.name)?, &build.version)?;
        let (stop, progress) = (&false.into(), &drop);
        let mut kafka = Kafka::open(&build, &plan, RunControl { stop, progress })?;
        kafka.log_config = include_str!("../../log4j2-default-levels.xml");
        let mut cluster = RealCluster::new(&kafka, &plan, work.path(), None)?;
        if release == KRAFT {
            for disk in DISKS {
                format_log_dir(&cluster.folder.join(disk), 1)?;
            }
        }
        let disks = format!("log.dirs={}\nmetadata.log.dir=1.data\n", DISKS.join(","));
        cluster.start(|id| {
            [
                SESSION_SETTINGS,
                self.settings,
                if id == 1 { &disks } else { "" },
            ]
            .concat()
        })?;
        let _load = Clients::start(&mut cluster)?;
        sleep(STEP);
        (self.inject)(&mut cluster, release)?;
        sleep(STEP);
        std::fs::create_dir_all(folder).unwrap();
        let controller = (release == KRAFT).then_some(plan.controller);
        for id in (1..=3).chain(controller) {
            let text = read(&cluster.log(id))?.replace(cluster.folder.to_str().unwrap(), "/kafka");
            let mut gzip = GzEncoder::new(Vec::new(), Compression::best());
            // ZooKeeper's client describes the machine. The node may be in the middle of its last line.
            let is_kept =
                |line: &&str| line.ends_with('\n') && !line.contains("Client environment:");
            let kept: String = text.split_inclusive('\n').filter(is_kept).collect();
            gzip.write_all(kept.as_bytes()).unwrap();
            let path = folder.join(format!("node-{id}.log.gz"));
            AtomicFile::write(&path, &gzip.finish().unwrap()).unwrap();
        }
        Ok(())
    }

    fn assert_is_shown(&self, release: &str, folder: &Path) {
        let Logs { input, history, .. } = Logs::read(&[folder.to_owned()]).unwrap();
        let context = format!("{release} {}: {history:#?}", self.name);
        let partition = &history.partitions[0];
        assert_eq!(partition.isr.as_deref(), Some(self.isr), "{context}");
        let elected = history
            .elections
            .iter()
            .rfind(|election| election.to > Some(NO_LEADER));
        let expected = self
            .elected
            .map(|to| (Some(to), self.name == "unclean-election"));
        assert_eq!(
            elected.map(|election| (election.to, election.is_unclean)),
            expected,
            "{context}"
        );
        // At INFO, a KRaft controller only logs that it fences the last replica.
        let is_offline = partition.leader == Some(NO_LEADER) || partition.down_since.contains(&1);
        assert_eq!(is_offline, self.elected.is_none(), "{context}");
        assert_eq!(history.versions.iter().collect::<Vec<_>>(), [release]);
        assert!(
            input.messages.iter().all(|message| !message.is_malformed),
            "{:#?}",
            input.messages
        );
    }
}

fn assert_all_are_shown(release: &str, root: &Path) {
    for incident in &INCIDENTS {
        incident.assert_is_shown(release, &root.join(release).join(incident.name));
    }
}

#[test]
fn each_recorded_incident_is_shown() {
    for release in [ZOOKEEPER, KRAFT] {
        assert_all_are_shown(release, &crate::in_repository("kafka/validation/logs"));
    }
}

pub(crate) fn read_text(text: &str) -> Logs {
    let file = tempfile::NamedTempFile::new().unwrap();
    std::fs::write(&file, text).unwrap();
    Logs::read(&[file.path().to_owned()]).unwrap()
}

fn decompress(bytes: &[u8]) -> String {
    std::io::read_to_string(flate2::read::GzDecoder::new(bytes)).unwrap()
}

/// Returns the logs of a run of `kafka-0.10` or `kafka-3.9`, if they are stored.
fn converted_logs(name: &str) -> Option<Logs> {
    let all = decompress(include_bytes!(
        "../../../logs/reports/tests/logs/recorded.log.gz"
    ));
    all.split_once(&format!("# {name}\n"))?
        .1
        .split("# ")
        .next()
        .map(read_text)
}

#[test]
fn logs_of_kafka_0_10_have_the_isr_changes_that_another_recorder_found() {
    let mut runs = 0;
    for RecordedRun {
        id: name,
        recording,
        ..
    } in stored("kafka-0.10")
    {
        let Some(logs) = converted_logs(&name) else {
            continue;
        };
        let by_leader = logs
            .history
            .changes
            .iter()
            .filter(|change| change.author == Author::Leader && change.status.is_applied());
        let recorded = recording
            .observed
            .events
            .unwrap()
            .into_iter()
            .filter_map(|(_, event)| match event {
                RecordedEvent::Isr { to, by_leader, .. } if by_leader => {
                    Some(to.into_iter().collect::<Vec<_>>())
                }
                _ => None,
            });
        let found: Vec<_> = by_leader.map(|change| change.new_isr.clone()).collect();
        assert_eq!(found, recorded.into_iter().collect::<Vec<_>>(), "{name}");
        runs += 1;
    }
    assert_eq!(runs, 26);
}

#[test]
fn logs_of_kafka_3_9_have_the_truncations_and_leaders_that_another_recorder_found() {
    for RecordedRun {
        id: name,
        recording,
        ..
    } in stored("kafka-3.9")
    {
        let logs = converted_logs(&name).unwrap();
        let mut leaders = BTreeSet::new();
        for (_, event) in recording.observed.events.unwrap() {
            if let RecordedEvent::Leader {
                partition,
                to,
                epoch,
            } = event
            {
                leaders.insert((partition as u32, Some(to), Some(epoch)));
            }
        }
        assert_eq!(
            logs.truncations
                .iter()
                .map(|truncation| truncation.records)
                .sum::<Option<i64>>(),
            recording.observed.values["records_truncated"].as_i64(),
            "{name}"
        );
        // No broker logs an election while all are down.
        let elections = &logs.history.elections;
        assert_eq!(elections.is_empty(), leaders.is_empty(), "{name}");
        for election in elections {
            let partition = logs.history.partitions[election.partition].name.number;
            assert!(
                leaders.remove(&(partition, election.to, election.leader_epoch)),
                "{name}: {election:?}"
            );
        }
    }
}

#[test]
fn a_change_that_the_controller_logs_twice_counts_once() {
    let run = stored("new")
        .into_iter()
        .find(|run| run.id == "repeated-stalls-3.9.2");
    let changes = read_text(&run.unwrap().recording.log.join("\n"))
        .history
        .changes;
    // A follower leaves and joins two ISRs three times.
    assert_eq!(
        changes
            .iter()
            .map(|change| change.author)
            .collect::<Vec<_>>(),
        [Author::Leader; 12]
    );
}

/// Runs in which every broker failed are skipped.
#[test]
fn only_brokers_with_an_injected_fault_left_an_isr() {
    for RecordedRun { id, recording, .. } in stored("faults") {
        let history = read_text(&recording.log.join("\n")).history;
        let applied = history
            .changes
            .iter()
            .filter(|change| change.status.is_applied());
        let removals = applied
            .flat_map(|change| change.replicas())
            .filter(|&(_, direction)| direction == MembershipChange::Left);
        let expected = match recording.name.as_str() {
            _ if recording.observed.events.unwrap().is_empty() => vec![],
            "rolling-restart" | "all-killed" | "controller-paused-10s" => continue,
            "two-killed" | "two-killed-acks-1" | "small-requests" => vec![2, 3],
            _ => vec![3],
        };
        let removed: BTreeSet<_> = removals.map(|(broker, _)| broker).collect();
        assert_eq!(removed.into_iter().collect::<Vec<_>>(), expected, "{id}");
    }
}

mod live {
    use super::*;

    /// With `SNAPSHOTS=overwrite`, the new logs replace those in the repository.
    fn record_and_read(release: &str) {
        let root = if std::env::var("SNAPSHOTS").is_ok_and(|value| value == "overwrite") {
            crate::in_repository("kafka/validation/logs")
        } else {
            Path::new(env!("CARGO_TARGET_TMPDIR")).join("logs")
        };
        for incident in &INCIDENTS {
            let folder = root.join(release).join(incident.name);
            incident.record(release, &folder).unwrap();
        }
        assert_all_are_shown(release, &root);
    }

    #[test]
    #[ignore = "needs Java and Maven: .ci/full brokers"]
    fn each_incident_is_shown_with_zookeeper() {
        record_and_read(ZOOKEEPER);
    }

    #[test]
    #[ignore = "needs Java and Maven: .ci/full brokers"]
    fn each_incident_is_shown_with_kraft() {
        record_and_read(KRAFT);
    }
}
