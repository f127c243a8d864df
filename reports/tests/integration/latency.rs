//! The distribution of produce latency agrees with the events of the single records.

use std::collections::BTreeMap;

use isrlab_reports::figure::Data;
use isrlab_runner::{Plan, Sampling};
use isrlab_sim::engine::SimTime;
use isrlab_sim::event::{Event, Interest, Observer, RecordEvent};
use isrlab_sim::spec::Stream;
use itertools::Itertools;

use crate::common::{assert_has, plan_of, run};

/// One producer gives up after the crash, and the other waits beyond the end of the run.
/// Newer clients would block in `send()` instead.
const OUTAGE: &str = r#"
title = "the only broker is paused, and later stops for good"
duration = "10s"
brokers = 1
topic = [{ name = "orders", partitions = 2, replicas = [1] }]
fault = [
    { name = "pause", kind = "pause", broker = 1, at = "2s", for = "500ms" },
    { name = "crash", kind = "crash", broker = 1, at = "7s" },
]

[[producer]]
name = "hasty"
client.version = "3.9"
acks = 1
arrivals = { kind = "poisson", rate = "100/s" }
request.timeout.ms = "1s"
delivery.timeout.ms = "2s"

[[producer]]
name = "patient"
client.version = "3.9"
acks = "all"
arrivals = { kind = "poisson", rate = "50/s" }
delivery.timeout.ms = "20d"
"#;

/// Keeps every record, unlike the simulator's histogram.
#[derive(Default)]
struct Stopwatch {
    sent: BTreeMap<Stream, Vec<SimTime>>,
    latencies_ns: Vec<u64>,
    failed: usize,
}

impl Observer for Stopwatch {
    fn interest(&self) -> Interest {
        Interest {
            records: true,
            ..Interest::default()
        }
    }

    fn event(&mut self, at: SimTime, event: &Event<'_>) {
        match event {
            Event::Record(RecordEvent::Sent { stream, records }) => {
                self.sent
                    .entry(*stream)
                    .or_default()
                    .extend((0..*records).map(|_| at));
            }
            Event::Record(RecordEvent::Acknowledged { batch, .. }) => {
                let sent =
                    &self.sent[&batch.stream][batch.first as usize..][..batch.records as usize];
                self.latencies_ns
                    .extend(sent.iter().map(|&sent| (at - sent).as_nanos()));
            }
            Event::Record(RecordEvent::Failed { batch, .. }) => {
                self.failed += batch.records as usize
            }
            _ => {}
        }
    }
}

fn plan(text: &str) -> Plan {
    plan_of(text, "outage", &["kafka-4.4"], 1)
}

#[test]
fn the_table_and_the_figure_account_for_every_record() {
    let (plan, mut watch) = (plan(OUTAGE), Stopwatch::default());
    let cell = plan.prepare(0).unwrap();
    isrlab_runner::run(&cell, 1, Sampling::ForChecks, &mut watch, &mut |_| true).unwrap();
    let total = watch.sent.values().flatten().count();
    let exact_ns = watch.latencies_ns.into_iter().sorted().collect_vec();

    let report = run(&plan);
    let rows = report.rows("latency.csv");
    let (acknowledged, others) = rows.split_at(rows.len() - 2);
    let pending = total - exact_ns.len() - watch.failed;
    for (row, (delivery, records)) in others
        .iter()
        .zip([("failed", watch.failed), ("pending", pending)])
    {
        let fields =
            ["delivery", "records", "latency_ms", "cumulative_fraction"].map(|column| &row[column]);
        assert_eq!(fields, [delivery, &records.to_string(), "", ""]);
    }

    let figure = report
        .figures
        .iter()
        .find(|figure| figure.name == "latency")
        .unwrap();
    let Data::Line { parts, .. } = &figure.panels[0].rows[0].series[0].data else {
        panic!("a CDF is a line")
    };
    let mut seen = 0;
    for row in acknowledged {
        let number = |column: &str| row[column].parse::<f64>().unwrap();
        let latency_ns = (number("latency_ms") * 1e6).round();
        assert!(latency_ns <= exact_ns[seen] as f64 * 1.001, "{row:?}");
        seen += number("records") as usize;
        assert_eq!(
            seen,
            exact_ns.partition_point(|&ns| ns as f64 <= latency_ns)
        );
        let drawn = parts[0]
            .iter()
            .rfind(|(x, _)| *x <= libm::log10(latency_ns))
            .unwrap();
        for fraction in [number("cumulative_fraction"), drawn.1] {
            assert!(
                (fraction - seen as f64 / total as f64).abs() < 1e-9,
                "{row:?}"
            );
        }
    }
    assert_eq!(seen, exact_ns.len());
    // The report also has values between the ticks.
    assert_has(&report.document.page(), &["100 ms to 126 ms"]);
    assert_has(
        &report.read("latency.svg"),
        &[&format!(" {} of ", total - seen)],
    );
}

#[test]
fn a_run_without_acknowledgements_has_a_figure() {
    let report = run(&plan(&OUTAGE.replace("\"7s\"", "\"1us\"")));
    assert!(
        report
            .rows("latency.csv")
            .iter()
            .all(|row| row["delivery"] != "acknowledged")
    );
    assert_has(&report.read("latency.svg"), &["got no acknowledgement"]);
}
