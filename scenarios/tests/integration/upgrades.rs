//! A cluster whose `metadata.version` is older than its software.

use isrlab_scenarios::Scenario;
use isrlab_sim::engine::SimTime;
use isrlab_sim::event::{Change, Event, NoObserver, Observer};
use isrlab_sim::summary::RunSummary;

use crate::outcome::{simulate, spec};

fn text(level: &str, brokers: u32, fault: &str) -> String {
    format!(
        "title = 'T'\nduration = '60s'\nbrokers = {brokers}\ncompare = 'kafka-4.4'\n\
         settings.metadata.version = '{level}'\ntopic = [{{ name = 't', replication.factor = {brokers} }}]\n\
         producer = [{{ name = 'p', rate = '2/s' }}]\nfault = [{{ name = 'f', at = '2s', {fault} }}]"
    )
}

#[test]
fn a_new_disk_leaves_its_partition_offline_only_with_directory_ids() {
    let offline_seeds = |level| {
        let fault = "kind = 'disk-loss', broker = 1, restart.after = '12s'";
        let spec = spec(&text(level, 1, fault));
        let runs = (1..=10).map(|seed| simulate(&spec, seed, &mut NoObserver));
        runs.filter(|run: &RunSummary| run.history.leaderless_partitions > 0)
            .count()
    };
    assert_eq!(offline_seeds("3.7-IV1"), 0);
    assert!(offline_seeds("3.7-IV2") > 0);
}

/// The leader epoch of the last election.
struct Epoch(i32);

impl Observer for Epoch {
    fn event(&mut self, _: SimTime, event: &Event<'_>) {
        if let Event::Change(Change::Election(election)) = event {
            self.0 = election.leader_epoch;
        }
    }
}

#[test]
fn a_smaller_isr_has_a_new_leader_epoch_before_3_6() {
    let epoch = |level| {
        let mut epoch = Epoch(0);
        let faults =
            "kind = 'crash', broker = 3 }, { name = 'g', at = '30s', kind = 'crash', broker = 1";
        let spec = spec(&text(level, 3, faults));
        simulate(&spec, 1, &mut epoch);
        epoch.0
    };
    assert_eq!(["3.5", "3.6-IV0"].map(epoch), [2, 1]);
}

#[test]
fn an_empty_replica_joins_the_isr_without_broker_epochs() {
    let library = include_str!("../../library/earlier-bugs/kafka-14139.toml");
    let (text, _) = library.split_once("[[expect]]").unwrap();
    let text = text.replace(r#"["kafka-3.4", "kafka-3.5"]"#, "'kafka-3.9'");
    let lost = |level| {
        let settings = format!("[settings]\nmetadata.version = '{level}'");
        let spec = spec(&text.replace("[settings]", &settings));
        simulate(&spec, 1, &mut NoObserver).history.records.lost
    };
    assert!(lost("3.5-IV0") >= 2_000);
    assert_eq!(lost("3.5-IV1"), 0);
}

#[test]
fn a_level_that_kafka_refuses_is_an_error() {
    let crash = "kind = 'crash', broker = 1";
    for (text, wanted) in [
        (text("3.2", 1, crash), "does not start"),
        (
            text("4.4", 1, crash).replace("a-4.4", "a-4.3"),
            "does not start",
        ),
        (text("3.10", 1, crash), "no level"),
        (
            text("3.4", 1, crash) + "\nfixed = 'KAFKA-14139'",
            "metadata.version decides",
        ),
        (
            text("3.9", 1, crash) + "\nsettings.eligible.leader.replicas.version = 1",
            "no eligible leader replicas",
        ),
    ] {
        let error = Scenario::parse(&text, "s").map(drop).unwrap_err();
        assert!(error.to_string().contains(wanted), "{error}");
    }
}
