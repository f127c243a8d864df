//! A pass has tested each profile and rule that the command adds, and no bug of Kafka takes the blame for a rule.

use super::harmful::lab;
use crate::common::Lab;

/// Two healthy brokers. Records arrive faster than a fetch takes, which the rules before KAFKA-4485 misjudge.
const BUSY: &str = "title = 'Many small requests'
duration = '10s'
brokers = 2
settings = { replica.lag.time.max.ms = '4s' }
topic = [{ name = 't', replicas = [1, 2] }]
producer = [{ name = 'p', acks = 1, rate = '500/s', linger.ms = 0 }]
link.follower.latency = '20ms'
";

#[test]
fn a_rule_without_an_expectation_is_untested() {
    let line = "isrlab replay kafka-13091 --rule keeps-everyone.toml --no-files";
    let entry = "the profile kafka-3.1+keeps-everyone was not tested";

    lab()
        .run_line(line)
        .code(3)
        .out_has(&format!("? {entry}"))
        .out_has("isrlab sweep rule-trial --rule FILE");
}

#[test]
fn each_profile_of_a_test_needs_an_expectation() {
    let lab = Lab::new();
    let compare = "compare = ['kafka-4.4', 'kafka-3.9']";
    let expect =
        "expect = [{ that = 'it stays', under = 'kafka-4.4', holds = 'isr_shrinks == 0' }]";
    lab.write("judged.toml", format!("{BUSY}{compare}\n{expect}"));
    lab.write("unjudged.toml", BUSY);

    let added = "--profile kafka-4.4 --profile kafka-2.6";
    for command in ["replay", "sweep"] {
        let run = |words: &str| {
            lab.run_line(&format!(
                "isrlab {command} {words} --seeds 1 --strict --no-files"
            ))
        };
        run("judged.toml")
            .code(3)
            .out_has("? the profile kafka-3.9 was not tested");
        run("judged.toml --profile kafka-4.4").code(0);
        run(&format!("unjudged.toml {added}")).code(0);
        run(&format!("judged.toml {added}"))
            .code(3)
            .out_has("? the profile kafka-2.6 was not tested")
            .out_lacks("rule-trial");
    }
}

#[test]
fn kafka_4485_explains_no_removal_that_a_rule_decided() {
    let lab = lab();
    lab.write(
        "busy.toml",
        format!("{BUSY}compare = 'pre-4485'\nallow = ['KAFKA-4485']"),
    );
    lab.write(
        "leaves.toml",
        "base = 'pre-4485'\nleaves = 'base && lag > 1'",
    );
    lab.write(
        "joins.toml",
        "base = 'pre-4485'\njoins = 'base && lag < 1000'",
    );

    let run = |rule: &str| {
        lab.run_line(&format!(
            "isrlab replay busy.toml --rule {rule}.toml --no-files"
        ))
    };
    for rule in ["five-behind", "looks-often", "leaves"] {
        run(rule)
            .code(1)
            .out_has(&format!("The cause is the rule {rule}."));
    }
    // This rule leaves every decision on removals to its base.
    run("joins").code(0).out_has("why KAFKA-4485.");
}

#[test]
fn a_version_that_does_not_promise_to_keep_healthy_followers_says_so() {
    let lab = Lab::new();
    lab.write(
        "busy.toml",
        format!("{BUSY}compare = ['max-messages', 'post-4485']"),
    );
    lab.run_line(
        "isrlab replay busy.toml --set replica.lag.max.messages=5 --seed 1 --strict --no-files",
    )
    .code(0)
    .out_has("Under max-messages, a ")
    .out_has("That does not fail the run, because the property stays-in-isr is not promised");
}

#[test]
fn a_built_in_rule_in_place_of_a_profile_suggests_the_option() {
    let lab = Lab::new();
    lab.write("busy.toml", format!("{BUSY}compare = ['hybrid']"));
    for line in [
        "isrlab replay busy.toml",
        "isrlab replay healthy --profile hybrid",
    ] {
        lab.run_line(line)
            .code(2)
            .err_has("use --rule hybrid instead");
    }
}
