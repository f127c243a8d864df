//! The supervisor, faults of a process that starts or stops, and the recovery of logs.

use isrlab_scenarios::Scenario;
use isrlab_sim::engine::SimTime;
use isrlab_sim::event::BrokerChangeKind::{self, *};
use isrlab_sim::event::{Change, Event, Observer};
use isrlab_sim::summary::RunSummary;

use crate::outcome::{simulate, spec};

const CLUSTER: &str = "title = 'T'\nduration = '200s'\nbrokers = 3\n\
                       producer = [{ name = 'p', rate = '1/s', partition = 'round-robin' }]\n";
const TOPIC: &str = "topic = [{ name = 't', partitions = 3, replication.factor = 3 }]\n";

/// The changes of broker 2, with their times in whole seconds.
#[derive(Default)]
struct Life {
    changes: Vec<(BrokerChangeKind, u64)>,
    summary: RunSummary,
}

impl Observer for Life {
    fn event(&mut self, at: SimTime, event: &Event<'_>) {
        if let Event::Change(Change::Broker(change)) = event
            && change.broker == 2
        {
            self.changes.push((change.kind, at.as_millis() / 1_000));
        }
    }
}

impl Life {
    fn times(&self, wanted: BrokerChangeKind) -> Vec<u64> {
        let changes = self.changes.iter().filter(|&&(kind, _)| kind == wanted);
        changes.map(|&(_, second)| second).collect()
    }

    /// Returns the seconds from its last start until it was unfenced.
    fn last_startup(&self) -> u64 {
        self.times(Unfenced).last().unwrap() - self.times(Started).last().unwrap()
    }
}

/// Runs the cluster with `more` lines, and with these faults of broker 2.
fn life(more: &str, faults: &[&str]) -> Life {
    let topic = if more.contains("topic") { "" } else { TOPIC };
    let faults: Vec<_> = (0..)
        .zip(faults)
        .map(|(number, keys)| format!("{{ name = 'f{number}', broker = 2, {keys} }}"))
        .collect();
    let text = format!("{CLUSTER}{topic}{more}\nfault = [{}]", faults.join(", "));
    let mut life = Life::default();
    life.summary = simulate(&spec(&text), 1, &mut life);
    assert_eq!(life.summary.history.forbidden().next(), None);
    life
}

const CRASH: &str = "kind = 'crash', at = '10s'";
const RESTARTS: &str = "supervisor.restart.after = '20s'";
const SLOW_BROKER: &str = "broker = [{ id = 2, shutdown.time = '90s', recovery.time = '60s' }]";
const SHUTDOWN: &str = "kind = 'shutdown', at = '10s', restart.after = '1s'";

#[test]
fn it_starts_a_killed_broker_unless_the_fault_has_its_own_time() {
    assert!(life("", &[CRASH]).times(Started).is_empty());

    let restarted = life(RESTARTS, &[CRASH]);
    assert_eq!(restarted.times(RestartedBySupervisor), [30]);
    assert_eq!(restarted.times(Started), [30]);

    let later = life(RESTARTS, &[&format!("{CRASH}, restart.after = '50s'")]);
    assert!(later.times(RestartedBySupervisor).is_empty());
    assert_eq!(later.times(Started), [60]);

    let stopped = life(RESTARTS, &["kind = 'shutdown', at = '10s'"]);
    assert!(stopped.times(Started).is_empty());
}

#[test]
fn it_starts_a_broker_that_has_given_up_its_registration() {
    let text = format!(
        "{CLUSTER}{TOPIC}{RESTARTS}\nfault = [\
         {{ name = 'cut', kind = 'partition', from = 2, to = 'controller', at = '1s', for = '90s' }},\
         {{ name = 'crash', kind = 'crash', broker = 2, at = '2s', restart.after = '1s' }}]"
    );
    let mut life = Life::default();
    simulate(&spec(&text), 1, &mut life);
    let exit = life.times(RegistrationTimedOut)[0];
    assert_eq!(life.times(RestartedBySupervisor), [exit + 20]);
    assert!(life.times(Unfenced)[0] >= 91);
}

#[test]
fn the_probe_kills_only_a_pause_that_outlasts_it() {
    let probe = format!("{RESTARTS}\nsupervisor.liveness.timeout = '30s'");
    let short = life(&probe, &["kind = 'pause', at = '10s', for = '29s'"]);
    assert!(short.times(Stopped).is_empty());

    let long = life(&probe, &["kind = 'pause', at = '10s', for = '100s'"]);
    assert_eq!(long.times(KilledByProbe), [40]);
    assert_eq!(long.times(Started), [60]);
    assert!(long.last_startup() < 10, "the pause ends with its process");
    assert_eq!(long.summary.restart_loops, []);
}

#[test]
fn a_probe_that_is_shorter_than_the_recovery_makes_a_restart_loop() {
    let run = |timeout: &str| {
        let more = format!("{SLOW_BROKER}\n{RESTARTS}\nsupervisor.liveness.timeout = '{timeout}'");
        life(&more, &[CRASH])
    };
    let looping = run("40s");
    assert_eq!(looping.times(KilledByProbe)[..3], [70, 130, 190]);
    assert!(looping.times(Unfenced).is_empty());
    assert_eq!(looping.summary.restart_loops[0].broker, 2);

    let patient = run("80s");
    assert!(patient.times(KilledByProbe).is_empty());
    assert_eq!(patient.times(Unfenced).len(), 1);
}

#[test]
fn a_kill_during_a_shutdown_needs_a_recovery() {
    let clean = life(SLOW_BROKER, &[SHUTDOWN]);
    assert!(clean.times(Started)[0] > 100 && clean.last_startup() < 10);

    let kill = "kind = 'crash', at = '40s', restart.after = '1s'";
    let by_fault = life(SLOW_BROKER, &[SHUTDOWN, kill]);
    let grace = format!("{SLOW_BROKER}\nsupervisor.grace.period = '30s'");
    let by_supervisor = life(&grace, &[SHUTDOWN]);
    assert_eq!(by_supervisor.times(KilledAfterGracePeriod), [40]);
    for killed in [by_fault, by_supervisor] {
        assert_eq!(killed.times(Started), [41]);
        assert!(killed.last_startup() >= 60);
    }
}

#[test]
fn a_rolling_restart_goes_on_after_the_grace_period() {
    let text = format!(
        "{CLUSTER}{TOPIC}{SLOW_BROKER}\nsupervisor.grace.period = '30s'\n\
         fault = [{{ name = 'roll', kind = 'rolling-restart', at = '1s' }}]"
    );
    let mut life = Life::default();
    let summary = simulate(&spec(&text), 1, &mut life);
    assert_eq!(life.times(KilledAfterGracePeriod).len(), 1);
    assert_eq!(life.times(Started).len(), 1);
    assert!(life.last_startup() >= 60);
    assert_eq!(summary.operations[0].steps_completed, 3);
}

#[test]
fn a_stop_during_the_recovery_begins_it_again() {
    for kind in ["crash", "shutdown"] {
        let second = format!("kind = '{kind}', at = '50s', restart.after = '1s'");
        let first = format!("{CRASH}, restart.after = '1s'");
        let twice = life(SLOW_BROKER, &[&first, &second]);
        assert_eq!(twice.times(Started), [11, 51], "{kind}");
        assert!(twice.last_startup() >= 60, "{kind}");
    }
}

#[test]
fn a_limited_disk_reads_the_open_segments_after_an_unclean_stop() {
    let startup = |size: &str, broker: &str, kind: &str| {
        let more = format!(
            "machine.disk.throughput = '32MiB/s'\nbroker = [{{ id = 2, {broker} }}]\n\
             topic = [{{ name = 't', partitions = 3, replication.factor = 3, size = '{size}' }}]"
        );
        let fault = format!("kind = '{kind}', at = '10s', restart.after = '20s'");
        life(&more, &[&fault]).last_startup()
    };
    // Three whole logs of 320 MiB, or half a segment of 1 GiB in each. The start itself takes a few seconds.
    assert!((30..38).contains(&startup("960MiB", "", "crash")));
    assert!((48..56).contains(&startup("30GiB", "", "crash")));
    assert!(startup("30GiB", "", "shutdown") < 8);
    assert!(startup("30GiB", "recovery.time = '0s'", "crash") < 8);
}

#[test]
fn a_probe_needs_a_restart_and_a_loop_has_a_shortest_period() {
    for (table, wanted) in [
        ("liveness.timeout = '9s'", "supervisor.restart.after"),
        ("liveness.timeout = '1ms', restart.after = '1ms'", "restart"),
    ] {
        let text = format!("{CLUSTER}{TOPIC}supervisor = {{ {table} }}");
        let error = Scenario::parse(&text, "s").map(drop).unwrap_err();
        assert!(error.to_string().contains(wanted), "{error}");
    }
}

#[test]
fn a_lost_disk_does_not_start_a_broker_that_was_shut_down() {
    let disk = "kind = 'disk-loss', at = '50s'";
    let stopped = life(RESTARTS, &["kind = 'shutdown', at = '10s'", disk]);
    assert!(stopped.times(Started).is_empty());
    assert_eq!(life(RESTARTS, &[disk]).times(Started), [70]);
}
