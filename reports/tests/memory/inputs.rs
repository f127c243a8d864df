//! The files that a scenario names are parsed once, and shared by all its producers and cells.

use std::fs;
use std::sync::Arc;

use isrlab_runner::Plan;
use isrlab_scenarios::{OutsideFiles, Scenario};
use isrlab_sim::spec::{Arrivals, ProducerSpec, RecordedArrival};
use itertools::Itertools;

use crate::{EXCLUSIVE, allocator};

const SCENARIO: &str = r#"
title = "recorded"
duration = "1s"
brokers = 1
topic = [{ name = "t", replicas = [1] }]
producer = [
    { name = "a", count = 3, arrivals = { kind = "recorded", file = "early.csv" } },
    { name = "b", arrivals = { kind = "recorded", file = "late.csv" } },
    { name = "c", arrivals = { kind = "recorded", file = "late.csv" } },
]
"#;

/// Returns a sweep whose files have `rows` Unix times each. They no longer exist when it returns.
fn sweep(rows: u64, vary: &[&str]) -> Plan {
    let folder = tempfile::tempdir().unwrap();
    for (name, first) in [("early.csv", 0), ("late.csv", 5), ("other.csv", 7)] {
        let mut times = (first..first + rows).map(|ms| 1_700_000_000_000 + ms);
        let text = format!("time_ms\n{}", times.join("\n"));
        fs::write(folder.path().join(name), text).unwrap();
    }
    let path = folder.path().join("s.toml");
    fs::write(&path, SCENARIO).unwrap();

    let scenario = Scenario::from_path(&path, OutsideFiles::Refuse).unwrap();
    Plan::replay(scenario, "s.toml")
        .into_sweep(vary, None)
        .unwrap()
}

fn rows(producer: &ProducerSpec) -> Arc<Vec<RecordedArrival>> {
    let Arrivals::Recorded { arrivals } = &producer.arrivals else {
        panic!("{} is not recorded", producer.name)
    };
    arrivals.clone()
}

#[test]
fn clones_producers_and_cells_share_their_rows() {
    let _lock = EXCLUSIVE.lock();
    let plan = sweep(2, &["producer.a.record.bytes=10,20"]);
    let cells = [0, 1].map(|cell| plan.prepare(cell).unwrap());

    let producers = cells.iter().flat_map(|cell| &cell.spec.producers);
    let lists = producers.map(rows).unique_by(Arc::as_ptr);
    let starts = lists.map(|rows| rows[0].at.as_millis()).collect_vec();
    assert_eq!(starts, [0, 5]);
}

#[test]
fn a_cell_parses_no_rows_even_if_its_file_is_varied() {
    let _lock = EXCLUSIVE.lock();
    let allocations = |rows| {
        let plan = sweep(rows, &["producer.b.arrivals.file=late.csv,other.csv"]);
        allocator::count_of(|| drop(plan.prepare(1).unwrap()))
    };
    let (few, many) = (allocations(2), allocations(500));
    assert!(many < few + 100, "{few} and {many} allocations");
}

#[test]
fn a_stored_plan_has_the_varied_files() {
    let _lock = EXCLUSIVE.lock();
    let plan = sweep(2, &["producer.b.arrivals.file=late.csv,other.csv"]);
    let restored = Plan::from_file(plan.to_file(Vec::new()).as_bytes(), "").unwrap();
    let cell = restored.plan.prepare(1).unwrap();
    assert_eq!(rows(&cell.spec.producers[3])[0].at.as_millis(), 7);
}
