//! Stories of violations, in `replay` and in the playground.

use isrlab_runner::Control;
use serde_json::{Value, json};

use crate::common::*;

fn send(request: Value) -> Value {
    let control = Control::default();
    let response = isrlab_playground::respond(&request.to_string(), 1, control);
    serde_json::from_str(&response).unwrap()
}

/// Runs a scenario as the page does. Its results must name `violation`, and its steps must follow the run.
#[track_caller]
fn assert_is_story(text: &str, profile: &str, violation: &str) -> Vec<f64> {
    let run = send(json!({ "type": "run", "text": text, "name": "mine", "profiles": [] }));
    let verdict = run["verdict"].to_string();
    assert!(
        verdict.contains(['✗', '!']) && format!("{verdict}{}", run["results"]).contains(violation),
        "{verdict} {}",
        run["problem"]
    );
    let playbacks = run["playbacks"].as_array().unwrap();
    assert!(
        playbacks
            .iter()
            .any(|playback| playback["profile"] == profile),
        "{text}"
    );
    let steps = run["story"].as_array().unwrap();
    let times: Vec<_> = steps
        .iter()
        .filter_map(|step| step["at"].as_f64())
        .collect();
    // The last step goes back to the first violation.
    assert!(
        times.len() >= 2 && times[..times.len() - 1].is_sorted(),
        "{text}"
    );
    assert!(
        times.last().copied() <= run["duration_ms"].as_f64(),
        "{text}"
    );
    times
}

/// Returns the file of the first `isrlab play` command in `output`.
#[track_caller]
fn played(output: &str) -> &str {
    let (_, rest) = output.split_once("isrlab play ").expect(output);
    rest.lines().next().unwrap()
}

#[test]
#[ignore = "slow: .ci/full searches"]
fn a_finding_of_fuzz_is_a_story() {
    let lab = Lab::new();
    let search = "isrlab fuzz --seeds 40 --profile kafka-3.9 --rule hybrid --set defects=no-high-watermark-check \
                  --set fuzz.kinds=crash,partition";
    for (options, is_shrunk) in [("--out a --no-shrink", false), ("--out b", true)] {
        let got = lab
            .run_line(&format!("{search} {options} --verbose"))
            .code(1);
        let (_, rest) = got.out.rsplit_once("repeat  isrlab replay ").unwrap();
        let file = rest.split(' ').next().unwrap();
        assert_eq!(!file.ends_with(".found.toml"), is_shrunk, "{file}");
        assert_is_story(&lab.read(file), "kafka-3.9+hybrid", "Failed");
        let page = lab.read(&format!("{}/report.html", &file[..1]));
        assert!(page.contains(&format!("isrlab play {}", &file[2..])));
    }
}

#[test]
fn a_counterexample_of_the_isr_model_is_a_story() {
    let lab = Lab::new();
    let got = lab.run_line(
        "isrlab check isr --profile pre-4485 --followers 1 --property stays-in-isr --save run.toml",
    );
    assert_eq!(played(&got.out), "run.toml");
    assert_is_story(&lab.read("run.toml"), "pre-4485", "stays-in-isr");
}

#[test]
fn a_check_and_its_page_say_how_to_watch_a_counterexample() {
    let lab = Lab::new();
    let check = "isrlab check isr --profile pre-4485 --followers 1 --property stays-in-isr";
    lab.run_line(check)
        .out_has("add --save run.toml, and then: isrlab play run.toml");
    let got = lab.run_line(&format!("{check} --out c"));
    let file = played(&got.out);
    assert!(
        file.ends_with("stays-in-isr.toml") && lab.path(file).exists(),
        "{file}"
    );
    assert!(
        lab.read("c/report.html")
            .contains(&format!("isrlab play {file}"))
    );
}

#[test]
fn the_menu_has_the_bugs_of_kafka_4_4_as_stories() {
    let groups = send(json!({ "type": "options" }))["scenarios"].take();
    assert_eq!(groups[1][1][0][0], "broker-killed");
    assert_eq!(groups[2][0], "Bugs in Kafka 4.4");
    for (index, name) in ["removed-replica-elected", "forgotten-proposal"]
        .into_iter()
        .enumerate()
    {
        assert_eq!(groups[2][1][index][0], name);
        let opened = send(json!({ "type": "open", "name": name }));
        let times = assert_is_story(opened["text"].as_str().unwrap(), "kafka-4.4", name);
        assert!(times.len() >= 7, "{times:?}");
    }
}

#[test]
fn the_story_of_a_violation_has_the_step_that_went_wrong() {
    for (scenario, steps) in [
        (
            "removed-replica-elected",
            ["the ELR becomes {1,3}", "broker 1 is elected from the ELR"],
        ),
        (
            "forgotten-proposal",
            [
                "At 27.11 s, a leader treats offset 0 as replicated",
                "broker 2 starts epoch 1 at offset 0",
            ],
        ),
        (
            "renumbered-duplicates",
            [
                "Broker 1 appends a retry of batch 2 of app at offset 3",
                "after 3 retries, while the high watermark of broker 1 is 4",
            ],
        ),
        (
            "kafka-6361",
            [
                "At 70.001 s, the logs of brokers 2 and 1 begin to differ",
                "offset 1 has epoch 1 on broker 2, and epoch 2 on broker 1",
            ],
        ),
        (
            "kafka-6361",
            [
                "At 58.002 s, broker 1 is elected uncleanly",
                "broker 2 has not truncated its different record at offset 1",
            ],
        ),
        (
            "stuck-reassignment",
            [
                "broker 3 pauses",
                "the reassignment completes (adds {3}, removes {2})",
            ],
        ),
        (
            "evicted-batches",
            [
                "messages from broker 1 to client app are blocked",
                "a retry of batch 10 of app gets a sequence error",
            ],
        ),
        (
            "kafka-14154",
            [
                "is refused with FENCED_LEADER_EPOCH",
                "The leader can no longer change the ISR",
            ],
        ),
        (
            "kafka-13173",
            [
                "The controller is down",
                "broker 2 is fenced and broker 2 is elected",
            ],
        ),
        (
            "reassigned-below-min-isr",
            [
                "Fewer than min.insync.replicas electable replicas remain",
                "broker 4 loses its disk",
            ],
        ),
    ] {
        let out = Lab::new()
            .run(&["replay", scenario, "--no-files", "--verbose"])
            .code(0)
            .out;
        let (_, story) = out.split_once("\nHow ").expect(&out);
        let story = story.split_whitespace().collect::<Vec<_>>().join(" ");
        assert!(steps.iter().all(|step| story.contains(step)), "{story}");
    }
}

#[test]
fn the_page_shows_a_change_of_min_isr() {
    let lab = Lab::new();
    lab.run_line("isrlab replay cleared-elr --out a").code(0);
    assert!(
        lab.read("a/report.html")
            .contains("min.insync.replicas in use becomes 1")
    );
}

#[test]
fn incidents_have_their_own_reasons_and_the_return_of_their_brokers() {
    let lab = Lab::new();
    let scenario = r#"
title = "An unclean election, and then a pause of a broker without log-0"
timer.phases = "fixed"
duration = "100s"
brokers = 3
compare = "kafka-4.4"
settings = { unclean.leader.election.enable = true, replica.lag.time.max.ms = "10s" }
topic = [{ name = "log", replicas = [[1, 2], [2, 3]] }]
producer = [{ name = "app", partition = "round-robin", acks = "all", rate = "20/s" }]
fault = [
    { name = "switch", kind = "partition", from = 1, to = 2, at = "10s", for = "30s" },
    { name = "die", kind = "crash", broker = 1, at = "35s", restart.after = "25s" },
    { name = "gc", kind = "pause", broker = 3, at = "85s", for = "12s" },
]
"#;
    lab.write("case.toml", scenario);
    let out = lab
        .run_line("isrlab replay case.toml --out a --verbose")
        .code(0)
        .out;
    let out = out.split_whitespace().collect::<Vec<_>>().join(" ");
    assert!(out.contains("started at 60.00 s"), "{out}");
    assert!(out.contains("resumed at 97.00 s"), "{out}");
    let table = lab.read("a/incidents.csv");
    assert!(
        table.contains("no failover yet;broker.session.timeout.ms expired;unclean election"),
        "{table}"
    );
    assert!(lab.read("a/waits.csv").contains("behind those of log-1"));
    // The cut link explains only the first incident.
    assert!(
        table.contains("fault switch;a follower is missing"),
        "{table}"
    );
    assert_eq!(table.matches("fault switch").count(), 1, "{table}");
}

#[test]
fn an_incident_names_only_the_faults_that_touch_its_partition() {
    let lab = crate::cases::lab();
    for case in ["innocent-fault", "innocent-producer"] {
        lab.run_line(&format!("isrlab replay {case}.toml --out {case}"))
            .code(0);
        let table = lab.read(&format!("{case}/incidents.csv")).replace(case, "");
        assert!(table.contains("fault slow"), "{table}");
        assert!(!table.contains("innocent"), "{table}");
    }
}

#[test]
fn a_wait_for_a_resumed_follower_names_it() {
    let lab = Lab::new();
    let text = r#"title = "t"
duration = "40s"
brokers = 3
compare = "kafka-3.9"
settings = { "request.timeout.ms" = "20s" }
topic = [{ name = "pay", partitions = 3, "replication.factor" = 3 }]
producer = [{ name = "app", rate = "20/s", partition = 2 }]
fault = [{ name = "freeze", kind = "pause", broker = 1, at = "10s", for = "24990ms" }]
"#;
    lab.write("t.toml", text);
    lab.run_line("isrlab replay t.toml --out o").code(0);
    let rows = lab.rows("o/waits.csv");
    assert!(
        rows.iter()
            .any(|row| row["from_ms"].starts_with("350") && row["follower"] == "1"),
        "{rows:?}"
    );
}
