//! The guarantees `fenced-in-time`, `fenced-after-session` and `isr-not-throttled`.

use super::one_seed::run;
use crate::common::{Got, Lab};

const PROFILES: &str = "--profile kafka-2.8 --profile kafka-3.9 --profile kafka-4.4";

/// Replays a cluster of five brokers with these faults, and demands that `fenced-in-time` is tested and holds.
fn require_fencing(faults: &[&str], options: &str) -> Got {
    let lab = Lab::new();
    let cluster = "title = 't'\nduration = '90s'\nbrokers = 5\ncompare = 'kafka-4.4'\n\
                   topic = [{ name = 'a', replicas = [1, 2, 3] }]\nproducer = [{ name = 'p', rate = '2/s', acks = 'all' }]";
    let tables: Vec<_> = faults.iter().map(|keys| format!("{{ {keys} }}")).collect();
    lab.write(
        "s.toml",
        format!("{cluster}\nfault = [{}]", tables.join(", ")),
    );
    lab.run_line(&format!(
        "isrlab replay s.toml --no-files --require fenced-in-time {options}"
    ))
}

const CRASH: &str = "name = 'crash', kind = 'crash', broker = 1, at = '10s', restart.after = '60s'";

#[test]
fn a_silent_broker_is_fenced_in_time_whatever_happens_to_the_controller() {
    let pause = "name = 'c', kind = 'controller-failover', how = 'pause', at = '15s', for = '15s'";
    let failover = "name = 'c', kind = 'controller-failover', at = '15s', for = '5s'";
    let all_from_start =
        "name = 'cut', kind = 'partition', from = ['controller'], at = '0s', for = '40s'";
    for faults in [
        &[CRASH][..],
        &[CRASH, pause],
        &[CRASH, failover],
        &[all_from_start],
    ] {
        require_fencing(faults, &format!("{PROFILES} --seeds 3")).code(0);
    }
}

#[test]
fn voters_replace_a_paused_controller_which_then_fences() {
    let pause = "name = 'c', kind = 'controller-failover', how = 'pause', at = '5s', for = '80s'";
    require_fencing(&[CRASH, pause], "--set controller.voters=[3,4,5]").code(0);
}

#[test]
fn fencing_is_not_tested_without_a_silent_broker_or_an_active_controller() {
    let short_pause = "name = 'pause', kind = 'pause', broker = 1, at = '10s', for = '5s'";
    require_fencing(&[short_pause], "").code(3);

    let outage = "name = 'c', kind = 'controller-failover', at = '11s', for = '5000s'";
    require_fencing(&[CRASH, outage], "--seed 1").code(3);
}

#[test]
fn only_a_fencing_for_silence_must_wait_for_the_session() {
    let require = "--require fenced-after-session";
    let failover = "name = 'c', kind = 'controller-failover', at = '11s', for = '15s'";
    let expiry = "name = 'e', kind = 'session-expiry', broker = 2, at = '5s'";
    let shutdown = "name = 's', kind = 'shutdown', broker = 3, at = '40s', restart.after = '1s'";
    let options = format!("{require} --profile kafka-3.9 --profile kafka-4.4");
    require_fencing(&[CRASH, failover, expiry, shutdown], &options).code(0);
}

#[test]
fn the_time_until_a_fencing_starts_again_with_a_new_controller() {
    // That is active at 7 s, so the limit ends after 7 s + 9 s + 1.125 s. The next heartbeat shows the violation.
    run("replay kafka-18138.toml --verbose")
        .code(0)
        .out_has("first at 17.51 s")
        .out_has("why KAFKA-18138.");
}

#[test]
fn the_throttle_of_the_isr_is_tested_only_while_the_quota_is_exceeded() {
    let replay = "replay in-sync-follower-throttled.toml --require isr-not-throttled";
    run(replay).code(0);

    // The two followers copy about 110 kB/s.
    run(&format!(
        "{replay} --set leader.replication.throttled.rate=1000000"
    ))
    .code(3);
}
