//! Options that change a scenario.

use crate::common::*;

#[test]
fn a_setting_can_be_replaced() {
    let lab = Lab::new();
    let args = [
        "replay",
        "follower-pause",
        "--no-files",
        "--format",
        "json",
        "--profile",
        "post-4485",
    ];
    let shrinks = |more: &[&str]| {
        let got = lab.run(&[&args[..], more].concat());
        got.json()["cells"][0]["metrics"]["isr_shrinks"]["mean"]
            .as_f64()
            .unwrap()
    };
    assert_eq!(shrinks(&["--set", "replica.lag.time.max.ms=60s"]), 0.0);
    assert_eq!(shrinks(&["--set", "replica.lag.time.max.ms = 60000"]), 0.0);
    assert!(
        shrinks(&[
            "--set",
            "replica.lag.time.max.ms=60s",
            "--set",
            "replica.lag.time.max.ms=1s"
        ]) > 0.0,
        "the last one counts"
    );
}

#[test]
fn profiles_replace_those_that_are_compared() {
    let lab = Lab::new();
    let args = [
        "replay",
        "kafka-4485-stall",
        "--no-files",
        "--format",
        "json",
    ];
    let more = [
        "--profile",
        "kafka-0.10.1",
        "--profile",
        "pre-4485",
        "--profile",
        "pre-4485",
    ];
    let json = lab.run(&[&args[..], &more[..]].concat()).code(0).json();
    let names: Vec<&str> = json["cells"]
        .as_array()
        .unwrap()
        .iter()
        .map(|variant| variant["profile"].as_str().unwrap())
        .collect();
    assert_eq!(names, ["kafka-0.10.1", "pre-4485"]);
}

#[test]
fn the_manifest_makes_the_folder_again() {
    let lab = Lab::new();
    lab.write("my small.toml", SMALL);
    let args = [
        "replay",
        "my small.toml",
        "--seed",
        "7",
        "--seeds",
        "2",
        "--duration",
        "2s",
        "--out",
        "a",
    ];
    lab.run(&[&args[..], &["--set", "producer.p.acks=1"]].concat())
        .code(0);
    let manifest: serde_json::Value = serde_json::from_str(&lab.read("a/manifest.json")).unwrap();
    let command = manifest["command"].as_str().unwrap();
    let wanted = "isrlab replay \"my small.toml\" --profile post-4485 --set producer.p.acks=1 --set duration=2s --seed 7 --seeds 2";
    assert_eq!(command, wanted);
    assert_eq!(lab.json("a/plan.json")["layers"][0]["text"], SMALL);
    let again = command.replace("\"my small.toml\"", "my_small.toml");
    std::fs::rename(lab.path("my small.toml"), lab.path("my_small.toml")).unwrap();
    lab.run_line(&format!("{again} --out b")).code(0);
    // The scenario's name is in every row; all else must be the same.
    for name in [
        "summary.csv",
        "timeline.csv",
        "events.csv",
        "isr_changes.csv",
    ] {
        let (a, b) = (
            lab.read(&format!("a/{name}")),
            lab.read(&format!("b/{name}")),
        );
        assert_eq!(a.replace("my small", "my_small"), b, "{name}");
    }
}

#[test]
fn seeds_give_statistics() {
    let lab = Lab::new();
    lab.write("small.toml", SMALL);
    let args = [
        "replay",
        "small.toml",
        "--seed",
        "10",
        "--seeds",
        "8",
        "--out",
        "out",
    ];
    let got = lab
        .run(&args)
        .code(0)
        .out_has("seeds 10 to 17")
        .out_has("metric min median max");
    let json = lab
        .run(&[&args[..], &["--format", "json"]].concat())
        .code(0)
        .json();
    let records = &json["cells"][0]["metrics"]["records_appended"];
    let number = |key: &str| {
        records[key]
            .as_f64()
            .unwrap_or_else(|| panic!("{key}: {records:#}"))
    };
    assert_eq!(
        (number("runs"), json["runs_finished"].as_u64()),
        (8.0, Some(8))
    );
    assert!(
        number("min") < number("mean") && number("mean") < number("max"),
        "{}",
        got.shown()
    );
    let interval = &records["interval_95"];
    has_fields(interval, &["low", "high"]);
    assert!(
        interval["low"].as_f64() < Some(number("mean"))
            && Some(number("mean")) < interval["high"].as_f64()
    );
    // The same numbers from the rows of each run.
    let summary = lab.read("out/summary.csv");
    let mut lines = summary.lines();
    let column = lines
        .next()
        .unwrap()
        .split(',')
        .position(|name| name == "records_appended")
        .unwrap();
    let values: Vec<f64> = lines
        .map(|row| row.split(',').nth(column).unwrap().parse().unwrap())
        .collect();
    assert_eq!(
        values.iter().sum::<f64>() / 8.0,
        number("mean"),
        "{values:?}"
    );
}

#[test]
fn a_seed_that_is_given_replaces_the_scenarios() {
    let lab = Lab::new();
    lab.write("small.toml", SMALL);
    let run = |seed: &[&str]| {
        let args = [
            &["replay", "small.toml", "--no-files", "--format", "json"][..],
            seed,
        ]
        .concat();
        lab.run(&args).code(0).json()["cells"][0]["metrics"].clone()
    };
    assert_eq!(run(&["--seed", "3"]), run(&["--set", "seed=3"]));
    assert_ne!(run(&["--seed", "3"]), run(&["--seed", "4"]));
}

#[test]
fn a_value_that_does_something_else_than_expected_is_noted() {
    let lab = Lab::new();
    let set = [
        "--no-files",
        "--quiet",
        "--profile",
        "post-4485",
        "--set",
        "link.follower.latency=50ms",
    ];
    let wanted = "note: link.follower.latency also replaces response.latency";
    lab.run(
        &[
            &["replay", "kafka-4485-stall", "--duration", "1s"],
            &set[..],
        ]
        .concat(),
    )
    .err_has(wanted);
    let vary = [
        "--vary",
        "broker.session.timeout.ms=5s,9s",
        "--profile",
        "pre-4485",
        "--duration",
        "1s",
    ];
    lab.run(&[&["sweep", "healthy", "--quiet", "--no-files"], &vary[..]].concat())
        .err_has("note: broker.session.timeout.ms has no effect under pre-4485");
    let sweep = "\n[sweep]\nvary = [\"replica.lag.max.messages=1,2\"]\n";
    lab.write("idle.toml", format!("{SMALL}{sweep}"));
    lab.run(&["validate", "idle.toml"])
        .code(0)
        .err_has("idle.toml: note: replica.lag.max.messages has no effect");
}

/// A producer whose clock is two days ahead, under two old versions.
fn lab_with_fast_clock() -> Lab {
    let lab = Lab::new();
    lab.write(
        "t.toml",
        "title = 't'\nduration = '1s'\ncompare = ['kafka-3.6', 'kafka-3.5']\nbrokers = 1\n\
         [[topic]]\nname = 't'\nreplicas = [1]\n\
         [[producer]]\nname = 'p'\nrate = '10/s'\nclock.offset = '2d'\n",
    );
    lab
}

#[test]
fn overrides_are_checked_only_under_the_profiles_that_run() {
    let lab = lab_with_fast_clock();
    let key = "log.message.timestamp.after.max.ms";
    let run = |line: &str| lab.run_line(&format!("isrlab {}", line.replace("KEY", key)));
    run("replay t.toml --set KEY=3d")
        .code(2)
        .err_has("does not exist under kafka-3.5");
    run("replay t.toml --profile kafka-4.4 --set KEY=3d --out r").code(0);
    run("trace t.toml --profile kafka-4.4 --set KEY=3d").code(0);
    run("trace t.toml --set KEY=3d").code(0);
    run("sweep t.toml --profile kafka-4.4 --vary KEY=3d,4d").code(0);
    run("sweep t.toml --no-files --profile kafka-4.4 --set KEY=3d --vary producer.p.rate=5/s,9/s")
        .code(0);
}

#[test]
fn a_version_ignores_the_properties_that_it_lacks() {
    let lab = lab_with_fast_clock();
    let old = "log.message.timestamp.difference.max.ms";
    lab.write(
        "p",
        format!(
            "{old}=86400000\nlog.message.timestamp.after.max.ms=9223372036854775807\n\
                 group.share.delivery.count.limit=2\nmax.poll.records=1\n"
        ),
    );
    let replay = "isrlab replay t.toml --profile kafka-3.5 --profile kafka-4.4 --format json";
    let got = lab
        .run_line(&format!("{replay} --properties p --out r --verbose"))
        .code(0)
        .err_has(&format!(
            "{old} has no effect under kafka-4.4; it exists under"
        ))
        .err_has("count.limit has no effect under kafka-3.5; it exists under kafka-4.0 to")
        .err_has("settings of topics or other clients: max.poll.records");
    let accepts = |got: &Got| {
        [0, 1].map(|variant| {
            got.json()["cells"][variant]["metrics"]["timestamp_records_accepted"]["mean"]
                .as_f64()
                .unwrap()
                > 0.0
        })
    };
    // Without the file it is the other way round.
    assert_eq!(accepts(&got), [false, true]);

    let manifest: serde_json::Value = serde_json::from_str(&lab.read("r/manifest.json")).unwrap();
    let command = manifest["command"].as_str().unwrap();
    let again = lab
        .run_line(&format!("{command} --no-files --format json"))
        .code(0);
    assert_eq!(accepts(&again), [false, true]);

    lab.run_line(&format!("{replay} --properties p --set {old}=1d"))
        .code(2)
        .err_has(&format!("--set: settings.{old}"));
}

#[test]
fn a_setting_that_a_topic_replaces_changes_nothing() {
    let key = "message.timestamp.after.max.ms";
    lab_with_fast_clock()
        .run_line(&format!(
            "isrlab replay t.toml --no-files --profile kafka-4.4 --set log.{key}=1d --set topic.t.{key}=3d"
        ))
        .err_has(&format!(
            "log.{key}=1d changes nothing: the runs are the same without it"
        ));
}

#[test]
fn a_range_may_have_negative_durations() {
    let lab = lab_with_fast_clock();
    lab.run_line("isrlab sweep t.toml --vary producer.p.clock.offset=-1s..1s/3 --out s")
        .code(0);
    let cells = lab.read("s/cells.csv");
    let mut column: Vec<_> = cells
        .lines()
        .map(|row| row.split(',').nth(3).unwrap())
        .collect();
    column.dedup();
    assert_eq!(column, ["producer.p.clock.offset_ms", "-1000", "0", "1000"]);
}

#[test]
fn an_error_names_the_option_that_has_the_value() {
    for (options, start) in [
        ("--duration 120", "error: --duration: "),
        ("--set duration=120", "error: --set: "),
        ("--duration 1s --set seed=-1", "error: --set: "),
    ] {
        Lab::new()
            .run_line(&format!("isrlab replay healthy --no-files {options}"))
            .code(2)
            .err_has(start);
    }
}
