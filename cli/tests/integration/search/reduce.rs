//! `--reduce`, the estimate of long work, and the limit on the work of a command.

use std::collections::{BTreeMap, BTreeSet};
use std::io::{BufRead, BufReader};
use std::process::Stdio;

use isrlab_scenarios::Scenario;
use isrlab_sim::spec::ClusterSpec;
use serde_json::{Value, json};

use crate::common::*;

/// Ten topics with 24 partitions, of which the first six have a producer, and two a consumer. `more` precedes them.
fn cluster(more: &str) -> String {
    let mut text = format!(
        "title = 't'\nduration = '40s'\nbrokers = 6\nracks = ['a', 'b', 'c']\nsettings.min.insync.replicas = 2
        fuzz = {{ kinds = 'crash', targets = 'broker', length.max = '15s', faults.max = 1 }}\n{more}\n"
    );
    for n in 0..10 {
        text += &format!("[[topic]]\nname = 't{n}'\npartitions = 24\nreplication.factor = 3\n");
    }
    for n in 0..6 {
        text += &format!(
            "[[producer]]\nname = 'p{n}'\ntopic = 't{n}'\nrate = '50/s'\nrecord.bytes = 4000\n"
        );
    }
    for n in 0..2 {
        text += &format!("[[consumer]]\nname = 'c{n}'\ntopic = 't{n}'\n");
    }
    text
}

const CRASH: &str =
    "fault = [{ name = 'f', kind = 'crash', broker = 1, at = '5s', restart.after = '15s' }]";

fn limit(seconds: u32) -> String {
    format!("expect = [{{ that = 'limit', holds = 'unavailable_ms_max <= {seconds}s' }}]")
}

fn lab(more: &str) -> Lab {
    let lab = Lab::new();
    lab.write("c.toml", cluster(more));
    lab
}

fn run(lab: &Lab, arguments: &str, code: i32) -> Value {
    lab.run_line(&format!("isrlab {arguments} --format json"))
        .code(code)
        .json()
}

fn spec(scenario: &Scenario) -> ClusterSpec {
    scenario.cluster_spec(&scenario.profiles()[0]).unwrap()
}

/// Returns the full cluster and its copy, after checking what each remaining topic must have kept.
fn reduce(text: &str) -> [ClusterSpec; 2] {
    let full = Scenario::parse(text, "c").unwrap();
    let [full, copy] = [spec(&full), spec(&full.reduced(&[]).unwrap())];
    assert_eq!(
        (&full.brokers, &full.quorum, &full.replication),
        (&copy.brokers, &copy.quorum, &copy.replication)
    );
    for topic in &copy.topics {
        let original = full
            .topics
            .iter()
            .find(|other| other.name == topic.name)
            .unwrap();
        assert!(original.partitions.starts_with(&topic.partitions));
        let [before, after] = [original, topic].map(|topic| {
            BTreeSet::from_iter(
                topic
                    .partitions
                    .iter()
                    .map(|partition| partition.replicas[0]),
            )
        });
        assert_eq!(before, after);
    }
    [full, copy]
}

fn partitions(spec: &ClusterSpec) -> BTreeMap<&str, usize> {
    spec.topics
        .iter()
        .map(|topic| (&*topic.name, topic.partitions.len()))
        .collect()
}

#[test]
fn a_copy_has_one_topic_of_each_kind() {
    let [_, copy] = reduce(&cluster(""));
    assert_eq!(partitions(&copy), [("t0", 6), ("t2", 6)].into());

    for (old, new) in [
        ("name = 'p4'", "acks = 1"),
        ("name = 'p4'", "client.rack = 'b'"),
        ("name = 't4'", "min.insync.replicas = 3"),
    ] {
        let [_, copy] = reduce(&cluster("").replace(old, &format!("{old}\n{new}")));
        assert_eq!(
            partitions(&copy),
            [("t0", 6), ("t2", 6), ("t4", 6)].into(),
            "{new}"
        );
    }
}

#[test]
fn a_copy_keeps_each_leader_and_each_spread_over_racks() {
    // Brokers 1 and 4 share a rack.
    let placed = "replicas = [[1, 2], [2, 3], [1, 2], [2, 3], [1, 4], [1, 2]]";
    let text = cluster("").replace(
        "'t5'\npartitions = 24\nreplication.factor = 3",
        &format!("'t5'\n{placed}"),
    );
    assert_eq!(partitions(&reduce(&text)[1])["t5"], 5);

    let [_, narrow] = reduce(&cluster("").replace("partitions = 24", "partitions = 2"));
    assert_eq!(
        Vec::from_iter(partitions(&narrow).into_keys()),
        ["t0", "t1", "t2", "t3", "t4"]
    );
}

#[test]
fn a_copy_keeps_what_the_scenario_names() {
    let fault = |keys| format!("fault = [{{ name = 'f', at = '5s', {keys} }}]");
    for (more, topic, count) in [
        (
            fault("kind = 'crash', broker = 'leader of t9-17'"),
            "t9",
            18,
        ),
        (
            fault("kind = 'preferred-election', topic = 't8', partition = 11"),
            "t8",
            12,
        ),
        (
            fault("kind = 'partition', from = ['c1'], for = '1s'"),
            "t1",
            6,
        ),
        (
            "link.far = { client.producer = 'p5', latency = '9ms' }".into(),
            "t5",
            6,
        ),
        (
            "expect = [{ that = 'x', of = 'producer p3', holds = 'records_failed == 0' }]".into(),
            "t3",
            6,
        ),
        (
            "expect = [{ that = 'x', of = 't4-20', events = [{ change = 'election', at = [] }] }]"
                .into(),
            "t4",
            21,
        ),
        (
            "mirror = [{ name = 'm', source = 't5', target = 't7' }]\nallow = ['topic.t9']".into(),
            "t7",
            24,
        ),
    ] {
        assert_eq!(
            partitions(&reduce(&cluster(&more))[1])[topic],
            count,
            "{more}"
        );
    }
}

#[test]
fn a_copy_has_the_largest_records_and_a_producer_with_the_light_rate() {
    let named = cluster("link.far = { client.producer = 'p2', latency = '9ms' }");
    let large = named.replace(
        "topic = 't5'\nrate = '50/s'\nrecord.bytes = 4000",
        "topic = 't5'\nrate = '1/s'\nrecord.bytes = 9000",
    );
    let [_, copy] = reduce(&large);
    assert_eq!(
        Vec::from_iter(copy.producers.iter().map(|producer| &*producer.name)),
        ["p0", "p2", "p3", "p5"]
    );
}

#[test]
fn a_copy_has_a_partition_between_the_brokers_of_a_fault() {
    let followers = |spec: &ClusterSpec| {
        let led = spec
            .partitions()
            .filter(|partition| partition.replicas[0] == 1);
        BTreeSet::from_iter(led.flat_map(|partition| partition.replicas[1..].to_vec()))
    };
    let text = |more: &str| cluster(more).replace("brokers = 6", "brokers = 12");
    let [full, copy] = reduce(&text("")).each_ref().map(followers);
    let id = full.difference(&copy).next().unwrap();
    let fault = format!(
        "fault = [{{ name = 'f', kind = 'lag-timeout', broker = 1, follower = {id}, at = '5s' }}]"
    );
    assert!(followers(&reduce(&text(&fault))[1]).contains(id));
}

#[test]
fn each_kind_of_load_gets_light_and_a_recorded_one_stays() {
    let with_load = |load: &str| cluster("").replace("rate = '50/s'", load);
    for load in [
        "rate = '4MB/s'\ncount = 40\nrecords = 10",
        "arrivals = { kind = 'poisson', mean = '1ms' }",
        "arrivals = { kind = 'on-off', interval = '1ms', on = '1s', off = '1s' }",
        "arrivals = { kind = 'ramp', from = 10, to = 900, over = '9s' }",
    ] {
        let [_, copy] = reduce(&with_load(load));
        let rates = copy
            .producers
            .iter()
            .map(|producer| producer.arrivals.rate() * f64::from(producer.records_per_arrival));
        assert_eq!(
            Vec::from_iter(rates.map(f64::round)),
            [10.0, 10.0],
            "{load}"
        );
    }

    let recorded = with_load("arrivals = { kind = 'recorded', times = ['1s', '1.001s'] }");
    let [full, copy] = reduce(&recorded);
    assert_eq!(full.producers, copy.producers);
    let lab = Lab::new();
    lab.write("c.toml", recorded);
    lab.run_line("isrlab replay c.toml --reduce --no-files")
        .code(0)
        .err_has("--reduce keeps the recorded load of producer p5");
}

#[test]
fn a_test_that_finds_nothing_is_incomplete_in_each_command() {
    let lab = lab(&format!("{CRASH}\n{}", limit(20)));
    for command in ["replay", "sweep", "worst", "fuzz"] {
        let line = format!("{command} c.toml --reduce --seeds 1 --no-files");
        let line = line
            + if command == "fuzz" {
                " --set fuzz.kinds=pause --set fuzz.length.max=15s"
            } else {
                ""
            };
        let sizes = |partitions, rate| json!({ "partitions": partitions, "records_per_s": rate });
        assert_eq!(
            run(&lab, &line, 3)["reduction"],
            json!({ "kept": sizes(12, 20.0), "full": sizes(240, 300.0) })
        );
        run(
            &lab,
            &format!("{line} --allow not-simulated.full-load --allow topic.t9"),
            0,
        );
    }
}

#[test]
fn a_lower_limit_on_records_does_not_fail_for_the_light_load() {
    let lab = lab("expect = [{ that = 'many', holds = 'records_offered >= 9000' }]");
    lab.run_line("isrlab replay c.toml --reduce --seed 1 --no-files")
        .code(3)
        .err_has("does not test \"many\"");
}

#[test]
fn a_cluster_that_cannot_be_smaller_has_its_usual_results() {
    let lab = Lab::new();
    let small = "title = 't'\nduration = '40s'\nbrokers = 3\ntopic = [{ name = 't', replicas = [1, 2, 3] }]\nproducer = [{ name = 'p', rate = '2/s' }]";
    lab.write("c.toml", format!("{small}\n{CRASH}\n{}", limit(20)));
    assert_eq!(
        run(&lab, "replay c.toml --seed 1 --reduce --out a", 0)["reduction"],
        Value::Null
    );
    run(&lab, "replay c.toml --seed 1 --out b", 0);
    assert_eq!(lab.rows("a/summary.csv"), lab.rows("b/summary.csv"));
}

#[test]
fn a_saved_scenario_has_the_full_cluster_and_confirms_the_finding() {
    let lab = lab(&limit(5));
    let [full, _] = reduce(&lab.read("c.toml"));
    for command in ["worst", "fuzz"] {
        run(
            &lab,
            &format!("{command} c.toml --reduce --seeds 1 --out {command}"),
            1,
        );
        run(&lab, &format!("replay {command} --no-files"), 1)["repetition"]["identical"]
            .as_bool()
            .filter(|&same| same)
            .unwrap();

        let names = lab
            .names(command)
            .into_iter()
            .filter(|name| name.ends_with(".toml"));
        let paths = Vec::from_iter(names.map(|name| format!("{command}/{name}")));
        for path in &paths {
            let saved = spec(&Scenario::parse(&lab.read(path), path).unwrap());
            assert_eq!(
                (&saved.topics, &saved.consumers),
                (&full.topics, &full.consumers)
            );
            assert!(
                saved
                    .producers
                    .iter()
                    .map(|producer| &producer.arrivals)
                    .eq(full.producers.iter().map(|producer| &producer.arrivals))
            );
        }
        assert_eq!(
            total(
                &run(&lab, &format!("replay {} --no-files", paths[0]), 1),
                "limit"
            )["outcome"],
            "failed"
        );
    }
}

#[test]
fn worst_keeps_sticky_producers_if_one_is_slow_in_the_full_cluster() {
    let lab = Lab::new();
    for (rate, starts) in [("50/s", 4), ("5000/s", 3)] {
        lab.write("c.toml", cluster("").replace("50/s", rate));
        run(
            &lab,
            "worst c.toml --reduce --set fuzz.targets=broker --set brokers=12 --out w --force",
            0,
        );
        assert_eq!(lab.rows("w/worst.csv").len(), 12 * starts, "{rate}");
    }
}

#[test]
fn a_varied_rate_stays() {
    let lab = lab("");
    run(
        &lab,
        "sweep c.toml --reduce --vary producer.p5.rate=20/s,40/s --out s",
        0,
    );
    let offered = lab
        .rows("s/producers.csv")
        .into_iter()
        .filter(|row| row["producer"] == "p5");
    assert_eq!(
        Vec::from_iter(offered.map(|row| row["records_offered"].clone())),
        ["800", "1600"]
    );
}

#[test]
fn each_cell_has_the_same_copy_and_a_command_that_repeats_it() {
    let lab = Lab::new();
    lab.write(
        "c.toml",
        cluster(&format!("{CRASH}\n{}", limit(5))).replace("rate =", "acks = 'all'\nrate ="),
    );
    for vary in ["producer.p2.acks=all,1", "producer.p3.rate=20/s,21/s"] {
        let results = run(
            &lab,
            &format!("sweep c.toml --reduce --seeds 1 --vary {vary} --out s --force"),
            1,
        );
        let producers = lab.rows("s/producers.csv");
        let (first, second) = producers.split_at(producers.len() / 2);
        assert!(
            first
                .iter()
                .map(|row| &row["producer"])
                .eq(second.iter().map(|row| &row["producer"]))
        );

        let limit = total(&results, "limit");
        let repeated = lab
            .run_line(&format!(
                "{} --no-files --format json",
                limit["command"].as_str().unwrap()
            ))
            .json();
        assert_eq!(
            total(&repeated, "limit")["check"]["measurement"]["value"]
                .as_f64()
                .unwrap(),
            limit["check"]["measurement"]["value"]
        );
    }
}

#[test]
fn a_baseline_has_the_same_copy() {
    let lab = lab("");
    run(&lab, "worst c.toml --reduce --seeds 2 --out main", 0);
    let compare = "worst c.toml --reduce --seeds 2 --baseline main --no-files --allow not-simulated.full-load";
    run(&lab, &format!("{compare} --set producer.p4.linger.ms=6"), 0);
    // The baseline's own copy lacks this topic.
    let results = run(
        &lab,
        &format!("{compare} --set topic.t4.min.insync.replicas=3"),
        1,
    );
    assert_eq!(
        results["baseline"]["worse"][0]["metric"],
        "unavailable_ms_max of topic t4"
    );
    assert_eq!(results["baseline"]["changes"].as_array().unwrap().len(), 1);
}

#[test]
fn long_work_begins_with_an_estimate_and_then_shows_progress() {
    let lab = Lab::new();
    lab.write("c.toml", cluster(&limit(20)).replace("50/s", "20000/s"));
    for (command, advice) in [
        ("replay", "--seed 1"),
        ("sweep", "--on dask"),
        ("worst", "fuzz.kinds"),
        ("fuzz", "fuzz.kinds"),
    ] {
        let mut command = lab.command(&[
            command,
            "c.toml",
            "--duration",
            "5h",
            "--set",
            "fuzz.length.max=5h",
            "--no-files",
        ]);
        let mut child = command
            .env("ISRLAB_FREQUENT_PROGRESS", "1")
            .stderr(Stdio::piped())
            .spawn()
            .unwrap();
        let mut lines = BufReader::new(child.stderr.take().unwrap())
            .lines()
            .map(Result::unwrap);
        let estimate = lines.find(|line| line.contains(" CPU "));
        let progress = lines.find(|line| line.contains("of virtual time"));
        child.kill().unwrap();
        child.wait().unwrap();
        let estimate = estimate.unwrap();
        assert!(
            estimate.contains("--reduce") && estimate.contains(advice) && progress.is_some(),
            "{estimate}"
        );
    }
    assert!(
        !lab.run_line("isrlab replay c.toml --seed 1 --duration 1s --no-files")
            .err
            .contains("CPU")
    );
}

#[test]
fn too_much_work_is_refused() {
    let lab = lab("");
    let values = "--vary broker.session.timeout.ms=4s..14s/1000";
    lab.run_line(&format!(
        "isrlab sweep c.toml {values} --seeds 1000000 --duration 1h -q"
    ))
    .code(2)
    .err_has("trillion");
    lab.run_line(&format!("isrlab worst c.toml {values} --seeds 1000 -q"))
        .code(2)
        .err_has("about 6 million runs");
    assert_eq!(lab.names("."), ["c.toml"]);
}
