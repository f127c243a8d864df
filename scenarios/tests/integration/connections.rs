//! Machines without power, attempts to connect, and the backoff of fetchers.

use isrlab_sim::summary::{METRICS, RunSummary};

use crate::fault_runs::{run, run_text, text};

const POWER: &str = "kind = 'power-loss', at = '10s', broker = 1, unflushed = '0s'";

fn seconds(summary: &RunSummary, name: &str) -> f64 {
    let metric = METRICS.iter().find(|it| it.name == name).unwrap();
    (metric.value(summary).unwrap().as_f64() / 1e3).round()
}

#[test]
fn clients_notice_a_power_loss_by_their_timeout_or_when_the_machine_is_back() {
    for version in ["2.3", "4.4"] {
        for (restart, expected) in [("", 30.0), (", restart.after = '20s'", 20.0)] {
            let text = text(&[&format!("{POWER}{restart}")]) + "\nconsumer = [{ name = 'reader' }]";
            let summary = run_text(version, &text).summary;
            assert_eq!(seconds(&summary, "produce_wait_ms_max"), expected);
            assert_eq!(
                summary.consumers.gap_max_ns / 1_000_000_000,
                expected as u64
            );
        }
    }
}

/// The request times out after 2 s. The producer then asks for the leader after each failed attempt,
/// and there is a new one after 7 to 10.2 s.
#[test]
fn the_setup_timeout_of_a_client_doubles_up_to_its_maximum() {
    for (keys, expected) in [
        ("client.version = '3.9'", 2 + 10),
        (
            "client.version = '2.6', SETUP.ms = '4s', delivery.timeout.ms = '5m'",
            2 + 127,
        ),
        ("SETUP.ms = '4s'", 2 + 4 + 8),
        ("SETUP.ms = '4s', SETUP.max.ms = '5s'", 2 + 4 + 5),
    ] {
        let keys = keys.replace("SETUP", "socket.connection.setup.timeout");
        let text = text(&[POWER]).replace(
            "acks =",
            &format!("{keys}, request.timeout.ms = '2s', acks ="),
        );
        // A periodic refresh of the metadata would end the wait earlier.
        let text = format!("timer.phases = 'fixed'\n{text}");
        let wait = seconds(&run_text("4.4", &text).summary, "produce_wait_ms_max");
        assert_eq!(wait, f64::from(expected), "{keys}");
    }
}

/// The fetch times out at 40 s, and the follower tries to connect at 42 s. The link is back at 53 s.
#[test]
fn a_fetcher_backs_off_after_its_setup_timeout() {
    let stall = text(&["kind = 'link-stall', at = '10s', for = '43s', client.broker = 3"]);
    for (version, timeout, joins_at) in [("4.4", 10, 54), ("4.4", 20, 53), ("2.6", 10, 53)] {
        let keys = format!(
            "settings = {{ replica.lag.time.max.ms = '5s', socket.connection.setup.timeout.ms = '{timeout}s',"
        );
        let summary = run_text(version, &stall.replace("settings = {", &keys)).summary;
        assert_eq!(seconds(&summary, "isr_change_last_ms"), f64::from(joins_at));
    }
}

/// The fetch has timed out when the pause ends, so the follower waits for two backoffs.
#[test]
fn an_outage_includes_the_backoff_of_a_fetcher() {
    let outage = |length, timeout| {
        let text = text(&[&format!(
            "kind = 'pause', at = '10s', for = '{length}s', broker = 3"
        )]);
        let text = text.replace(
            "settings = {",
            &format!("settings = {{ request.timeout.ms = '{timeout}s',"),
        );
        run_text("4.4", &text)
            .summary
            .history
            .outages
            .observed
            .total()
            .as_nanos() as f64
            / 1e9
    };
    // After 20 s it is outside the ISR, but the high watermark waits for it again.
    for length in [5, 20] {
        assert_eq!((outage(length, 3) - outage(length, 30)).round(), 2.0);
    }
    assert_eq!(
        run("4.4", &[])
            .summary
            .history
            .outages
            .observed
            .total()
            .as_nanos(),
        0
    );
}
