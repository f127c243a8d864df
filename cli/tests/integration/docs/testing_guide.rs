//! The Rust test of `docs/guides/testing.md` passes, and fails after the change that the page names.

use std::time::Duration;

use isrlab::check::ExitCode;
use isrlab::{Error, Scenario};

const CRASH: &str = r#"
title = "A leader crashes"
duration = "60s"
brokers = 3
topic = [{ name = "orders", replication.factor = 3, min.insync.replicas = 2 }]
producer = [{ name = "app", rate = "10/s" }]
fault = [{ name = "crash", kind = "crash", broker = 1, at = "10s" }]
"#;

fn assert_quick_failover(session_timeout: &str) -> Result<(), Error> {
    let scenario = Scenario::parse(CRASH)?.set("broker.session.timeout.ms", session_timeout);
    let results = scenario.seeds(3).strict().replay()?;
    for run in &results.runs {
        let outage = run.duration("unavailable_ms_max")?;
        assert!(outage <= Duration::from_secs(15), "outage of {outage:?}");
    }
    assert_eq!(results.outcome.exit_code(), ExitCode::Held);
    Ok(())
}

#[test]
fn failover_is_quick() -> Result<(), Error> {
    assert_quick_failover("9s")
}

#[test]
#[should_panic(expected = "outage of")]
fn a_longer_session_timeout_fails() {
    assert_quick_failover("45s").unwrap();
}

#[test]
fn the_page_shows_this_test() {
    let page = include_str!("../../../../docs/guides/testing.md");
    let (_, rest) = page.split_once("```rust\n").unwrap();
    let (example, after) = rest.split_once("```").unwrap();

    assert!(example.contains("#[test]"));
    assert!(include_str!("testing_guide.rs").contains(example));
    assert!(after.contains(r#"Change `"9s"` to `"45s"`"#));
}
