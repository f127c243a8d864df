//! `isrlab fuzz` as a command. `parts.rs` tests resuming.

use crate::common::*;

const CLUSTER: &str = r#"title = "three brokers"
duration = "20s"
brokers = 3
compare = ["kafka-4.4"]

[[topic]]
name = "orders"
replicas = [1, 2, 3]

[[producer]]
name = "p"
acks = "all"
rate = "2/s"
"#;

fn lab_with(tables: &str) -> Lab {
    let lab = Lab::new();
    lab.write("c.toml", format!("{CLUSTER}{tables}"));
    lab
}

#[test]
fn a_broken_rule_is_found_and_only_a_known_cause_is_suggested() {
    let lab = lab_with("[fuzz]\nkinds = [\"crash\", \"partition\"]\n");
    let search =
        "isrlab fuzz c.toml --seeds 8 --set defects=no-high-watermark-check --no-shrink --out f";
    let got = lab
        .run_line(&format!("{search} --junit junit.xml"))
        .code(1)
        .out_has("✗ an ISR member was below the high watermark (high-watermark-within-isr)")
        .out_has("try Kafka without the defect no-high-watermark-check")
        .out_lacks("bug of Kafka");
    assert!(lab.read("junit.xml").contains("<failure"));
    let replay = got
        .out
        .lines()
        .find_map(|line| line.strip_prefix("    repeat  "));
    lab.run_line(&format!("{} --no-files", replay.unwrap()))
        .code(1)
        .out_has("high-watermark-within-isr");
    assert!(!got.out.contains("--allow"), "{}", got.shown());
    let search = "isrlab fuzz --seed 25 --seeds 1 --set defects=KAFKA-13173 --no-shrink --out g";
    let hint = "--allow KAFKA-13173";
    lab.run_line(search)
        .code(1)
        .out_has("Failed: 1 finding, which is a bug of Kafka")
        .out_has("why KAFKA-13173. When the sessions")
        .out_has(&format!("try {hint},"));
    lab.run_line(&format!("{search} {hint} --allow KAFKA-1211 --force"))
        .code(0)
        .out_has("Passed, with 1 warning.")
        .out_has("Allowed, but never found: KAFKA-1211.");
}

#[test]
fn random_clusters_take_settings_and_give_the_same_bytes_on_any_threads() {
    let lab = Lab::new();
    let search = "isrlab fuzz --seeds 6 --no-shrink --set min.insync.replicas=2 --set fixed=forgotten-proposal --set fuzz.kinds=crash,pause";
    for threads in ["1", "3"] {
        let got = lab.run_line(&format!("{search} --threads {threads} --out {threads}"));
        assert!(!got.code(0).err.contains("changes nothing"));
    }
    for name in lab.names("1") {
        assert_eq!(
            lab.read(&format!("1/{name}")),
            lab.read(&format!("3/{name}"))
        );
    }
    assert_eq!(lab.read("1/checks.csv").matches(",probe,").count(), 2);
    assert!(lab.read("1/manifest.json").contains(" --no-shrink"));
    for args in [["sweep", "1"], ["replay", "1/plan.json"]] {
        lab.run(&args)
            .code(2)
            .err_has("`isrlab replay FOLDER` repeats");
    }
}

/// KAFKA-1211 has two entries: the risk that fails the search must not hide the loss that the settings allow.
#[test]
fn the_effects_of_one_cause_share_an_entry() {
    let search = "isrlab fuzz --seeds 40 --profile kafka-0.10.1 --set fuzz.safe=false --no-files";
    let got = Lab::new()
        .run_line(search)
        .out_has("Failed: 2 findings, which are bugs of Kafka")
        .out_has("With acks=0, Kafka promises nothing for these records.")
        .out_has("also acknowledged records were lost (committed-is-kept), in 1 run");
    assert_eq!(got.out.matches("\n    why ").count(), 6);
}

#[test]
fn a_default_value_of_a_link_replaces_the_random_ones() {
    let search = "isrlab fuzz --seeds 1 --no-files --set link.controller.latency=1ms";
    let got = Lab::new().run_line(search);
    assert!(!got.err.contains("changes nothing"), "{}", got.shown());
}

#[test]
fn more_time_is_not_spent_on_a_mirror_that_falls_behind() {
    let lab = Lab::new();
    let text = "title = 't'\nduration = '20s'\nbrokers = 2\ncompare = 'kafka-4.4'
fuzz = { kinds = 'metadata-delay', faults.max = 1 }
topic = [{ name = 'east', replicas = [1, 2] }, { name = 'west', replicas = [1, 2] }]
producer = [{ name = 'p', topic = 'east', rate = '2/s', record.bytes = 1000 }]
mirror = [{ name = 'm', source = 'east', target = 'west', poll.interval = '1s', consumer.max.partition.fetch.bytes = 1000 }]";
    lab.write("c.toml", text);
    let got = lab.run_line("isrlab fuzz c.toml --no-files --seeds 1 --format json");
    let events = got.json()["search"]["events"].as_u64().unwrap();
    assert!(events < 100_000, "{events}");
}

#[test]
#[ignore = "slow: .ci/run"]
fn a_budget_ends_normally_and_names_its_seeds() {
    let lab = lab_with("[fuzz]\nkinds = \"pause\"\n");
    lab.run_line("isrlab fuzz c.toml --budget 700ms --threads 1 --seed 3 --no-files --verbose")
        .code(0)
        .out_has("isrlab fuzz c.toml --profile kafka-4.4 --seed 3 --seeds ");
}

#[test]
#[ignore = "slow: .ci/run"]
fn the_classic_faults_show_progress_and_stop_at_the_budget() {
    // This expectation keeps each run from ending early.
    let lab = lab_with("[[expect]]\nthat = 'writes'\nholds = 'records_acked >= 1'");
    let search = "fuzz c.toml --budget 2s --threads 1 --duration 10h --set producer.p.rate=10000/s";
    let mut command = std::process::Command::new(env!("CARGO_BIN_EXE_isrlab"));
    command
        .current_dir(lab.path("."))
        .env("ISRLAB_FREQUENT_PROGRESS", "1");
    let got = command.args(search.split(' ')).output().unwrap();
    assert_eq!(got.status.code(), Some(3));
    assert!(String::from_utf8_lossy(&got.stderr).contains("0 of 8 runs with classic faults"));
    assert!(String::from_utf8_lossy(&got.stdout).contains("the budget ended during"));
}

#[test]
fn sound_clusters_pass() {
    let lab = Lab::new();
    lab.run_line("isrlab init c.toml").code(0);
    let search = "isrlab fuzz c.toml --strict --no-files --seeds 2 --allow cleared-elr --allow stuck-reassignment";
    lab.run_line(search)
        .code(0)
        .out_has("so \"no outage lasts longer than 15 s\" does not apply.");

    let recovery = "expect = [{ that = 'heals', holds = 'recovery_ms <= 1h' }]";
    let premise =
        "invariant = [{ name = 'i', premise = 'isr_size == 2', condition = 'hw <= leo' }]";
    for (duration, topic, producer, tables) in [
        (
            "60s",
            "partitions = 30",
            "rate = '0.1/s', partition = 'round-robin'",
            "",
        ),
        ("10s", "partitions = 3", "rate = '10/s'", recovery),
        ("60s", "partitions = 3", "rate = '10/s'", premise),
    ] {
        let text = format!("title = 't'\nduration = '{duration}'\nbrokers = 5\nsettings.min.insync.replicas = 2
topic = [{{ name = 't', replication.factor = 3, {topic} }}]\nproducer = [{{ name = 'p', {producer} }}]\n{tables}");
        lab.write("c.toml", text);
        lab.run_line(search).code(0);
    }
}

/// A follower copies at most 50 kB/s of the 200 kB/s that arrive.
#[test]
fn more_time_does_not_pass_a_cluster_that_never_catches_up() {
    let lab = lab_with(
        "record.bytes = 2000\n[settings]\nreplica.fetch.max.bytes = 20000\n[link.follower]\nlatency = '200ms'",
    );
    let load = "--set producer.p.acks=1 --set producer.p.rate=100/s --set fuzz.kinds=shutdown";
    lab.run_line(&format!(
        "isrlab fuzz c.toml --strict --no-files --seeds 1 --allow all {load}"
    ))
    .code(3)
    .out_has("? no run tested recovery");
}

#[test]
fn an_allowed_loss_fails_unless_its_cause_is_allowed() {
    let lab = lab_with("[fuzz]\nkinds = \"partition\"\n");
    let search = "isrlab fuzz c.toml --seeds 2 --no-files --set producer.p.acks=1";
    lab.run_line(search)
        .code(1)
        .out_has("5 runs: 3 with classic faults, and 2 with random ones")
        .out_has("✗ acknowledged records were lost (committed-is-kept)")
        .out_has("why acks=1 allows that.")
        .out_has("A test fails on such a loss");
    let json = lab.run_line(&format!("{search} --format json")).json();
    let finding = serde_json::json!({
        "kind": "allowed-loss", "property": "committed-is-kept", "cause": "acks=1", "outcome": "failed",
    });
    assert_eq!(json["findings"][0], finding);
    lab.run_line(search)
        .code(1)
        .out_has("try producer.p.acks=all")
        .out_lacks("--allow acks=1");
    lab.run_line(&format!("{search} --allow acks=1"))
        .code(0)
        .out_has("! acknowledged records were lost, which is allowed by --allow");
}

#[test]
fn a_failure_that_needs_the_full_load_is_found() {
    // A follower copies at most 50 kB/s.
    let lab = lab_with(
        "record.bytes = 2000\n[settings]\nreplica.fetch.max.bytes = 20000\n[link.follower]\nlatency = '200ms'\n\
         [[expect]]\nthat = 'in sync'\nholds = 'isr_shrinks == 0'\n[fuzz]\nkinds = 'metadata-delay'\n",
    );
    let search =
        "isrlab fuzz c.toml --no-shrink --set producer.p.acks=1 --set producer.p.rate=100/s";
    lab.run_line(&format!("{search} --seeds 1 --out f"))
        .code(1)
        .out_has("✗ in sync")
        .out_has("when in 2 runs");
    lab.run_line("isrlab replay f/expectation.found.toml --no-files")
        .code(1);
}

#[test]
fn a_failure_that_needs_the_full_load_and_a_fault_is_found() {
    let lab = lab_with(
        "record.bytes = 2000\n[settings]\nmin.insync.replicas = 2\n[fuzz]\nkinds = 'link-loss'\nfaults.max = 1\n\
         [[expect]]\nthat = 'short waits'\nholds = 'produce_wait_ms_max <= 30s'\n",
    );
    let cluster = "c.toml --profile kafka-4.1 --duration 60s --set producer.p.rate=100/s";
    lab.run_line(&format!(
        "isrlab fuzz {cluster} --strict --no-files --seed 11 --seeds 1"
    ))
    .code(1)
    .out_has("✗ short waits");
}

#[test]
fn every_search_finds_the_loss_of_the_only_copy() {
    let lab = lab_with("");
    let search = "isrlab fuzz c.toml --profile kafka-4.1 --strict --no-files --seeds 1 --allow cleared-elr -v";
    for seed in [1, 5_001] {
        lab.run_line(&format!("{search} --seed {seed}"))
            .code(1)
            .out_has("why min.insync.replicas=1 allows that")
            .out_has("violates controller-acts and committed-is-kept");
    }

    // Before Kafka 4.3, the ELR does not survive a new disk.
    let safe = format!("{search} --set min.insync.replicas=2");
    lab.run_line(&safe)
        .code(1)
        .out_has("why new-disk-clears-elr");
    lab.run_line(&safe.replace("kafka-4.1", "kafka-4.3"))
        .code(0)
        .out_has("then destroy the leader's disk survived");
}

#[test]
fn classic_faults_stay_within_the_limits_of_the_search() {
    let lab = lab_with("");
    for (options, gap) in [
        ("--set fuzz.kinds=partition", "fuzz.kinds lacks disk-loss"),
        ("--set fuzz.faults.max=1", "fuzz.faults.max is too low"),
        ("--set fuzz.length.max=5s", "fuzz.length.max is too short"),
    ] {
        let search = format!("isrlab fuzz c.toml --no-files --seeds 1 --format json {options}");
        let result = &lab.run_line(&search).json()["search"]["classics"][5];
        assert_eq!(
            (result["runs"].as_u64(), result["gap"].as_str()),
            (Some(0), Some(gap))
        );
    }
}

#[test]
fn classic_faults_reach_each_topic_and_each_rack() {
    let lab = Lab::new();
    let text = "title = 't'\nduration = '30s'\nbrokers = 4\nracks = ['a', 'b']\ncompare = 'kafka-4.4'
topic = [{ name = 'safe', replicas = [1, 2] }, { name = 'weak', replicas = [4, 2] }]
producer = [{ name = 'p', topic = 'safe', rate = '2/s' }, { name = 'q', topic = 'weak', rate = '2/s', acks = 1 }]
invariant = [{ name = 'led', condition = 'has_leader' }]";
    lab.write("c.toml", text);
    lab.run_line("isrlab fuzz c.toml --no-files --seeds 1 -v")
        .out_has("pause the leader survived")
        .out_has("with a producer violates committed-is-kept")
        .out_has("lose a rack violates led");
}

/// Cutting off two of three combined nodes would stop the controller, so the ISR could not shrink.
#[test]
fn classic_faults_find_the_only_copy_among_combined_nodes() {
    let lab = lab_with("");
    let search = "isrlab fuzz c.toml --no-files --seeds 1 --strict -v --duration 60s --set controller.voters=[1,2,3]";
    lab.run_line(search)
        .code(1)
        .out_has("violates controller-acts and committed-is-kept");
    let search = format!("{search} --set min.insync.replicas=2");
    lab.run_line(&search)
        .code(0)
        .out_has("then destroy the leader's disk survived");
    lab.run_line(&format!("{search} --set replica.lag.time.max.ms=60s"))
        .code(3)
        .out_has("it needs a longer fuzz.length.max");
}

#[test]
fn classic_faults_reach_a_single_replica_and_the_voters_of_a_rack() {
    let lab = Lab::new();
    let text = "title = 't'\nduration = '30s'\nbrokers = 2\nracks = ['a', 'b']\ncompare = 'kafka-4.4'
topic = [{ name = 'safe', replicas = [1, 2] }]\nproducer = [{ name = 'p', topic = 'safe', rate = '2/s' }]\n";
    let search = "isrlab fuzz c.toml --no-files --seeds 1 --strict -v";
    let weak = text
        .replace(
            "[1, 2] }",
            "[1, 2], min.insync.replicas = 2 }, { name = 'weak', replicas = [2] }",
        )
        .replace(
            "'2/s' }",
            "'2/s' }, { name = 'q', topic = 'weak', rate = '2/s' }",
        );
    lab.write("c.toml", weak);
    lab.run_line(search)
        .code(1)
        .out_has("violates controller-acts and committed-is-kept");

    let limit = "expect = [{ that = 'led', holds = 'leaderless_ms_max <= 20s' }]";
    for (third, result) in [("controller", "survived"), ("rack a", "violates")] {
        let voters = format!("controller.voters = ['rack a', 'rack b', '{third}']");
        lab.write("c.toml", format!("{text}{limit}\n{voters}"));
        lab.run_line(search)
            .out_has(&format!("lose a rack {result}"));
    }
}

#[test]
fn a_cluster_survives_only_what_was_tested() {
    let lab = Lab::new();
    let search = "isrlab fuzz c.toml --no-files --seeds 1 --strict --allow all -v";

    // The faults move to a record of a load that ends early.
    let arrivals = "arrivals = { kind = 'constant', interval = '1s', first = '0s', until = '3s' }";
    lab.write("c.toml", CLUSTER.replace("rate = \"2/s\"", arrivals));
    lab.run_line(search)
        .code(0)
        .out_has("kill the leader survived");

    let idle = "[[producer]]\nname = 'late'\narrivals = { interval = '1s', first = '1h' }";
    lab.write("c.toml", format!("{CLUSTER}{idle}"));
    lab.run_line(search)
        .code(3)
        .out_has("kill the leader not fully tested: the producer late")
        .out_has("classic fault sequence was not fully tested");
}

/// The slow producer sends at 0 s and 70 s, so it would miss a cut from 5 s to 65 s.
#[test]
fn a_slow_producer_neither_hides_a_loss_nor_fails_a_sound_cluster() {
    let lab = Lab::new();
    let text = "title = 't'\nduration = '60s'\nbrokers = 6\ncompare = 'kafka-4.1'\nsettings.min.insync.replicas = 2
topic = [{ name = 'x', replicas = [[1, 2, 3], [4, 5, 6]] }, { name = 'y', replicas = [4, 5, 6] }]
producer = [
  { name = 'slow', topic = 'x', partition = 0, arrivals = { interval = '70s', first = '0s' } },
  { name = 'fast', topic = 'x', partition = 1, rate = '2/s' },
]";
    lab.write("c.toml", text);
    let search = "isrlab fuzz c.toml --no-files --seeds 1 --strict -v";
    lab.run_line(&format!(
        "{search} --set unclean.leader.election.enable=true"
    ))
    .code(1)
    .out_has("violates controller-acts and committed-is-kept")
    .out_has("then kill the other replicas violates committed-is-kept");
    // Only Kafka 4.3 and later survive the lost disk.
    lab.run_line(&format!(
        "{search} --set producer.slow.topic=y --profile kafka-4.4"
    ))
    .code(0)
    .out_has("then kill the other replicas survived");
}

#[test]
fn classic_faults_hit_the_partition_that_a_sticky_producer_writes() {
    let lab = Lab::new();
    let text = "title = 't'\nduration = '20s'\nbrokers = 6\ncompare = 'kafka-4.4'\nfuzz.kinds = 'pause'
topic = [{ name = 't', partitions = 6, replication.factor = 2 }]\nproducer = [{ name = 'p', rate = '2/s' }]
expect = [{ that = 'short', holds = 'unavailable_ms_max <= 15s' }]";
    lab.write("c.toml", text);
    for seed in 1..5 {
        lab.run_line(&format!(
            "isrlab fuzz c.toml --no-files --seeds 1 --seed {seed} -v"
        ))
        .out_has("pause the leader violates");
    }
}

#[test]
fn classic_faults_cause_an_unclean_election() {
    let lab =
        lab_with("[settings]\nunclean.leader.election.enable = true\nmin.insync.replicas = 2");
    // The follower that is cut off can be the only voter.
    for options in ["", "--duration 70s --set controller.voters=[3]"] {
        lab.run_line(&format!(
            "isrlab fuzz c.toml --no-files --seeds 1 --strict -v {options}"
        ))
        .code(1)
        .out_has("then kill the other replicas violates committed-is-kept");
    }
}

/// The rule removes nobody, and a follower that is a voter too is not fenced.
#[test]
fn a_stall_that_removes_no_follower_has_tested_nothing() {
    let lab = Lab::new();
    lab.write("c.toml", CLUSTER);
    lab.write("never.toml", "leaves = 'false'");
    let options = "--strict --rule never.toml --allow all --set controller.voters=[1,2,3]";
    let search = format!("isrlab fuzz c.toml --no-files --seeds 1 --format json {options}");
    let gap = &lab.run_line(&search).code(3).json()["search"]["classics"][5]["gap"];
    assert_eq!(gap, "no follower left the ISR during the first fault");
}

/// In the whole run, leader balancing changes which records differ.
#[test]
fn an_example_keeps_the_early_end_that_its_finding_needs() {
    let lab = Lab::new();
    let search =
        "isrlab fuzz --profile kafka-1.1 --set fuzz.safe=false --seed 1749 --seeds 1 --no-shrink";
    let json = lab
        .run_line(&format!("{search} --out f --format json"))
        .json();
    let examples = json["search"]["examples"].as_array().unwrap();
    let example = examples
        .iter()
        .find(|example| example["finding"]["property"] == "no-divergence")
        .unwrap();
    let file = example["files"][0].as_str().unwrap();
    let replay = lab
        .run_line(&format!("isrlab replay f/{file} --no-files --format json"))
        .json();
    assert_eq!(causes(&replay), causes(&json));
}

/// Returns the property and the cause of each finding.
fn causes(results: &serde_json::Value) -> Vec<[&serde_json::Value; 2]> {
    let findings = results["findings"].as_array().unwrap().iter();
    findings
        .map(|finding| [&finding["property"], &finding["cause"]])
        .collect()
}

#[test]
fn the_header_names_a_few_profiles() {
    lab_with("")
        .run_line("isrlab fuzz c.toml --seeds 1 --no-files --profile kafka-3.9 --profile kafka-4.4")
        .out_has("kafka-3.9 and kafka-4.4, 18 runs");
}

#[test]
#[ignore = "slow: .ci/run"]
fn a_failed_expectation_is_a_finding_and_is_shrunk() {
    let lab =
        lab_with("[[expect]]\nthat = \"the ISR never shrinks\"\nholds = \"isr_shrinks == 0\"\n");
    let search =
        "isrlab fuzz c.toml --seeds 2 --set fuzz.kinds=shutdown --set fuzz.faults.max=3 --out f";
    let got = lab
        .run_line(&format!("{search} --verbose"))
        .code(1)
        .out_has("✗ the ISR never shrinks (c.toml:14)")
        .out_has("repeat isrlab replay f/expectation.toml");
    assert!(!got.out.contains("--allow"), "{}", got.shown());
    assert_eq!(
        lab.read("f/expectation.toml").matches("[[fault]]").count(),
        1
    );
    for file in ["expectation.toml", "expectation.found.toml"] {
        lab.run_line(&format!("isrlab replay f/{file} --no-files"))
            .code(1);
    }
    // The page tells the minimised example, not the one that was drawn.
    let page = lab.read("f/report.html");
    assert!(page.contains("href=\"expectation.toml\""));
    let told = lab.read("f/expectation.story.md");
    let first_step = told.lines().find(|line| line.starts_with("At ")).unwrap();
    assert!(page.contains(&format!("<li>{first_step}")), "{first_step}");
    lab.run_line(&format!("{search} -q"))
        .code(1)
        .out_has("expectation.toml");
    // Another search needs --force, and then removes all files of the old one.
    let other = "isrlab fuzz c.toml --seeds 1 --no-shrink --set fuzz.kinds=delete-records --out f";
    lab.run_line(other)
        .code(2)
        .err_has("f holds the examples of another search");
    lab.run_line(&format!("{other} --force"));
    assert!(!lab.names("f").concat().contains("expectation"));
    // Without --out, another search gets the next free folder.
    let failing = "isrlab fuzz c.toml --no-shrink --set fuzz.kinds=crash --seeds";
    lab.run_line(&format!("{failing} 1")).code(1);
    lab.run_line(&format!("{failing} 2")).code(1);
    assert_eq!(lab.names("isrlab-out")[..2], ["c-fuzz", "c-fuzz-2"]);
}

#[test]
fn a_run_with_two_findings_is_saved_once() {
    let lab = lab_with(
        "[[expect]]\nthat = 'no shrink'\nholds = 'isr_shrinks == 0'\n\
         [[invariant]]\nname = 'full'\ncondition = 'isr_size == 3'\n",
    );
    let search = "isrlab fuzz c.toml --seeds 2 --set fuzz.kinds=shutdown --no-shrink --out f";
    let got = lab.run_line(search).code(1);
    let mut files = lab.names("f");
    files.retain(|name| name.ends_with(".found.toml"));
    assert_eq!(files.len(), 1, "{files:?}");
    let example = format!("isrlab replay f/{}", files[0]);
    assert_eq!(got.out.matches(&example).count(), 2, "{}", got.shown());
    // Each finding has its own steps.
    let page = lab.read("f/report.html");
    for ending in ["<li>The expectation &quot;no shrink", "<li>So &quot;"] {
        assert_eq!(page.matches(ending).count(), 1, "{ending}");
    }
}

#[test]
fn a_search_without_records_gets_no_green_tick() {
    let lab = Lab::new();
    lab.write("c.toml", CLUSTER.split_once("[[producer]]").unwrap().0);
    lab.run_line("isrlab fuzz c.toml --seeds 2 --no-files")
        .code(3)
        .out_has("? no record was acknowledged")
        .out_has("a [[producer]]");
}

#[test]
fn junit_has_a_case_for_each_expectation() {
    let lab = lab_with(
        "[[expect]]\nthat = 'holds'\nholds = 'records_acked >= 1'\n\
         [[expect]]\nthat = 'dropped'\nviolates = 'committed-is-kept'\n\
         [[expect]]\nthat = 'never'\nholds = 'records_acked == 0'\n",
    );
    lab.run_line(
        "isrlab fuzz c.toml --seeds 1 --set fuzz.kinds=pause --set fuzz.faults.max=1 --junit j.xml",
    )
    .code(1)
    .out_has("also fails without faults");
    let junit = lab.read("j.xml");
    for (name, wanted) in [
        ("holds", (false, false)),
        ("dropped", (true, false)),
        ("never", (false, true)),
    ] {
        let name = format!("name=\"{name}\"");
        let cases = junit.split("<testcase").filter(|case| case.contains(&name));
        let outcomes = cases.map(|case| (case.contains("<error"), case.contains("<failure")));
        assert_eq!(
            outcomes.into_iter().collect::<Vec<_>>(),
            [wanted],
            "{junit}"
        );
    }
}

#[test]
fn a_bad_table_is_refused_with_its_line() {
    for (line, wanted) in [
        (
            "kinds = [\"crash\", \"partiton\"]",
            "did you mean \"partition\"?",
        ),
        ("kinds = \"mirror-crash\"", "it needs a [[mirror]]"),
        ("kinds = \"unclean-election\"", "it needs safe = false"),
        (
            "kinds = 'disk-loss'\nrandom.cluster = true\n[settings]\nmin.insync.replicas = 1",
            "or safe = false",
        ),
        ("faults.max = 0", "faults.max"),
    ] {
        let lab = lab_with(&format!("[fuzz]\n{line}\n"));
        lab.run_line("isrlab fuzz c.toml --seeds 1")
            .code(2)
            .err_has("c.toml:15:")
            .err_has(wanted);
        assert_eq!(lab.names("."), ["c.toml"]);
    }
}

#[test]
fn bad_options_are_refused_before_the_first_run() {
    let lab = Lab::new();
    for (options, wanted) in [
        ("--allow KAFKA-1212", "did you mean \"KAFKA-1211\"?"),
        ("--allow zzzz", "forgotten-proposal"),
        ("--set brokers=5", "brokers: has no effect"),
        ("--set topic.a.partitions=4", "draws random brokers, topics"),
        ("--set broker.1.startup.time=1s", "has no effect"),
        ("--duration 10ms", "leaves no time for the faults"),
        ("--seeds 1 --budget 1s", "cannot be used with"),
        ("--budget 1s --on dask", "needs --seeds"),
        (
            "--set replica.fetch.wait.max.ms=9s",
            "random scenarios cannot be drawn",
        ),
    ] {
        lab.run_line(&format!("isrlab fuzz {options}"))
            .code(2)
            .err_has(wanted);
    }
    assert!(lab.names(".").is_empty());
}

#[test]
#[ignore = "slow: .ci/run"]
fn the_default_search_finds_kafka_4485_and_shrinks_it_to_a_healthy_cluster() {
    let lab = Lab::new();
    lab.run_line("isrlab fuzz --profile kafka-0.10.1 --seeds 32 --no-shrink --out f")
        .code(1)
        .out_has("KAFKA-4485");
    lab.run_line("isrlab shrink f/KAFKA-4485.found.toml --out small.toml");
    assert!(!lab.read("small.toml").contains("[[fault]]"));
    lab.run_line("isrlab replay small.toml --no-files")
        .code(1)
        .out_has("KAFKA-4485");
}
