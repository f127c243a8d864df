//! A mirror under faults: the history checker's counts agree with the logs.

use isrlab_scenarios::Scenario;
use isrlab_sim::engine::SimTime;
use isrlab_sim::event::{Event, Observer};
use isrlab_sim::{RunOptions, Simulation};
use proptest::prelude::*;
use proptest::sample::select;

const RECORDS: u64 = 600;

/// The faults, without their names and times.
const FAULTS: [&str; 7] = [
    "kind = 'mirror-restart'",
    "kind = 'mirror-crash'",
    "kind = 'mirror-crash'\n'restart.after' = '3s'",
    "kind = 'crash'\nbroker = 1\n'restart.after' = '4s'",
    "kind = 'crash'\nbroker = 2\n'restart.after' = '4s'",
    "kind = 'pause'\nbroker = 2\nfor = '33s'",
    "kind = 'partition'\nfrom = 'm'\nfor = '7s'",
];

/// The backlog and the number of copied records in the last sample.
#[derive(Default)]
struct LastSample(i64, u64);

impl Observer for LastSample {
    fn event(&mut self, _: SimTime, event: &Event<'_>) {
        if let Event::Lag(sample) = event {
            *self = LastSample(sample.backlog, sample.processed);
        }
    }
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(64))]

    #[test]
    fn the_target_has_every_record_but_for_the_counted_skips_and_duplicates(
        faults in prop::collection::vec((select(&FAULTS), 1..30_000), 0..6),
        in_flight in select(&[1, 5]),
        buffer in select(&[2_000, 1_000_000]),
        (partitions, tasks) in select(&[(1, 1), (2, 1), (4, 3)]),
        has_gaps: bool,
        (acks, is_idempotent) in select(&[("all", true), ("all", false), ("1", false), ("0", false)]),
    ) {
        let gaps = if has_gaps { "'gap.every' = 3" } else { "" };
        let mut text = format!(
            "title = 'faults'\nduration = '300s'\ncompare = 'kafka-4.4'\nbrokers = 2\nsample.every = '2s'\n\
             [[topic]]\nname = 'a'\npartitions = {partitions}\nreplication.factor = 1\n[[topic]]\nname = 'b'\nreplicas = [2]\n\
             [[producer]]\nname = 'p'\ntopic = 'a'\npartition = 'round-robin'\narrivals = {{ rate = '20/s', until = '30s' }}\n\
             [[mirror]]\nname = 'm'\nsource = 'a'\ntarget = 'b'\n'target.latency' = '150ms'\n{gaps}\ntasks.max = {tasks}\n\
             'offset.flush.interval.ms' = '4s'\n'producer.override.batch.size' = 500\n\
             'producer.override.buffer.memory' = {buffer}\n\
             'producer.override.acks' = '{acks}'\n'producer.override.enable.idempotence' = {is_idempotent}\n\
             'producer.override.max.in.flight.requests.per.connection' = {in_flight}\n"
        );
        for (index, (fault, at)) in faults.iter().enumerate() {
            text += &format!("[[fault]]\nname = 'f{index}'\nat = '{at}ms'\n{fault}\n");
        }
        let scenario = Scenario::parse(&text, "mirror.toml").unwrap();
        let spec = scenario.cluster_spec(&scenario.profiles()[0]).unwrap();
        let mut last = LastSample::default();
        let mut simulation = Simulation::new(&spec, 1).unwrap();
        let (_, summary) = simulation.run(&RunOptions::default(), &mut last, &mut |_| true).unwrap();

        let (copies, mirrors) = (if has_gaps { RECORDS / 3 * 2 } else { RECORDS }, summary.history.mirrors);
        prop_assert_eq!(summary.records_appended + mirrors.skipped, RECORDS + copies + mirrors.duplicated, "{}", text);
        prop_assert_eq!(last.0, 0, "{}", text);
        // Only acks=0 loses records. A restarted task may copy them again.
        let lost = summary.history.records.lost;
        prop_assert!(mirrors.skipped <= lost && (lost == 0 || acks == "0"), "{}", text);
        prop_assert_eq!(summary.history.forbidden().count(), 0, "{}", text);
        // A record that was sent again counts twice only if the task got both acknowledgements.
        let sent_again = mirrors.duplicated + (lost - mirrors.skipped);
        prop_assert!((copies..=copies + sent_again).contains(&last.1), "{} copied\n{}", last.1, text);
    }
}
