use super::*;
use crate::engine::SimTime;
use isrlab_protocol::formula::{Formula, ReaderKind};

#[test]
fn names_are_unique_and_end_in_their_unit() {
    for (index, metric) in METRICS.iter().enumerate() {
        assert!(
            METRICS[..index]
                .iter()
                .all(|other| other.name != metric.name && other.label != metric.label),
            "{}",
            metric.name
        );
        let in_ms = metric.name.ends_with("_ms") || metric.name.ends_with("_ms_max");
        assert_eq!(in_ms, metric.unit.name() == "ms", "{}", metric.name);
        assert_eq!(
            metric.name.ends_with("_per_s"),
            metric.unit == MetricUnit::PerSecond,
            "{}",
            metric.name
        );
        assert!(metric.doc.ends_with('.'), "{}", metric.name);
        assert!(!metric.label.contains('_'), "{}", metric.name);
    }
    assert!(Metric::find("isr_flaps").is_some() && Metric::find("flap").is_none());
}

#[test]
fn records_are_read_after_settling_and_rates_at_the_end_of_the_load() {
    let totals = |count| RunSummary {
        duration_ns: 1_000_000_000,
        isr_expands: count,
        records_acked: count,
        ..RunSummary::default()
    };
    let summary = RunSummary {
        end_of_load: Some(Box::new(totals(2))),
        ..totals(3)
    };
    let ids = [
        MetricId::IsrExpands,
        MetricId::RecordsAckedPerS,
        MetricId::RecordsAcked,
    ];
    let values = ids.map(|id| id.metric().value(&summary).unwrap().as_f64());
    assert_eq!(values, [2.0, 2.0, 3.0]);
}

#[test]
fn values_are_of_their_unit_and_absent_when_nothing_happened() {
    let mut summary = RunSummary::default();
    let absent: Vec<&str> = METRICS
        .iter()
        .filter(|metric| metric.value(&summary).is_none())
        .map(|metric| metric.name)
        .collect();
    assert!(absent.contains(&"isr_shrink_first_ms") && absent.contains(&"records_acked_per_s"));
    assert!(!absent.contains(&"isr_shrinks"));

    summary.duration_ns = 2_000_000_000;
    summary.records_acked = 3;
    summary.history.latency.count = 1;
    summary.history.recovery_time = Some(crate::engine::SimDuration::ZERO);
    summary.history.health.time_to_sync = summary.history.recovery_time;
    summary.consumers.caught_up_ns = Some(0);
    summary.operations.push(crate::summary::OperationSummary {
        name: "roll".to_owned(),
        unit: crate::summary::StepUnit::Broker,
        steps: 1,
        steps_completed: 1,
        skipped: 0,
        started: SimTime::ZERO,
        finished: Some(SimTime::ZERO),
    });
    summary.first_shrink = Some(SimTime::from_millis(20_000));
    summary.last_isr_change = summary.first_shrink;

    let mut lag_counts = crate::summary::LagCounts {
        last: Some(1),
        min: Some(-1),
        max: Some(2),
        ..Default::default()
    };
    lag_counts.rises.is_tested = true;
    for kind in ReaderKind::ALL {
        let mut reader = crate::summary::ReaderSummary::new(kind);
        reader.formulas = vec![(Formula::recommended(kind), lag_counts)];
        summary.lag.readers.insert(kind.to_string(), reader);
    }

    for metric in METRICS {
        let value = metric.value(&summary).unwrap();
        let unit = match value {
            MetricValue::Count(_) => MetricUnit::Count,
            MetricValue::Nanos(_) | MetricValue::Millis(_) => MetricUnit::Milliseconds,
            MetricValue::PerSecond(_) => MetricUnit::PerSecond,
        };
        assert_eq!(unit.name(), metric.unit.name(), "{}", metric.name);
    }

    let throughput = Metric::find("records_acked_per_s").unwrap();
    assert_eq!(
        throughput.value(&summary),
        Some(MetricValue::PerSecond(1.5))
    );
}

#[test]
fn values_are_written_without_losing_digits() {
    assert_eq!(MetricValue::Count(-3).to_string(), "-3");
    assert_eq!(MetricValue::Nanos(20_030_000_000).to_string(), "20030");
    assert_eq!(MetricValue::Nanos(1_500_001).to_string(), "1.500001");
    assert_eq!(MetricValue::Nanos(500_000).to_string(), "0.5");
    assert_eq!(MetricValue::Millis(-7).to_string(), "-7");
    assert_eq!(MetricValue::PerSecond(1.5).to_string(), "1.500");
    assert_eq!(format!("{:>6}", MetricValue::Nanos(2_000_000)), "     2");
}

#[test]
fn premises_depend_on_coverage() {
    let mut summary = RunSummary::default();
    let shrinks = Metric::find("isr_shrinks").unwrap();
    assert!(!(shrinks.premise.holds)(&summary));
    summary.exercised.isr_checks = 1;
    assert!((shrinks.premise.holds)(&summary));
}
