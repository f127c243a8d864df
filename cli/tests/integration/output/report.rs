//! The `report.html` of each command.

use crate::cases::run_in;
use crate::common::*;

/// A column of numbers that is declared as a text would reach pandas as a text.
#[test]
fn the_columns_of_texts_are_those_that_are_not_numbers() {
    let lab = Lab::new();
    lab.run_line("isrlab init").code(0);
    lab.run_line("isrlab replay mine.toml --seed 1 --out o")
        .code(0);
    let lists_of_brokers = ["brokers", "followers"];

    let manifest = lab.json("o/manifest.json");
    let tables = lab
        .names("o")
        .into_iter()
        .filter(|name| name.ends_with(".csv"));
    for table in tables {
        let texts = manifest["text_columns"][&table].as_array().expect(&table);
        let mut has_text = std::collections::BTreeMap::<String, bool>::new();
        for (column, value) in lab.rows(&format!("o/{table}")).into_iter().flatten() {
            if !value.is_empty() && !lists_of_brokers.contains(&column.as_str()) {
                let is_text = value.parse::<f64>().is_err() && value.parse::<bool>().is_err();
                *has_text.entry(column).or_default() |= is_text;
            }
        }
        for (column, has_text) in has_text {
            assert_eq!(
                texts.contains(&column.as_str().into()),
                has_text,
                "{table}: {column}"
            );
        }
    }
}

#[test]
fn the_report_works_offline() {
    let lab = Lab::new();
    lab.write("small.toml", SMALL);
    lab.run_line("isrlab replay small.toml --out out").code(0);
    let page = lab.read("out/report.html");
    for tag in [
        "<link rel=\"stylesheet\"",
        "src=\"http",
        "href=\"http",
        "@import",
        "url(http",
        "fetch(",
        "XMLHttpRequest",
    ] {
        assert!(!page.contains(tag), "the page has {tag}");
    }
    assert!(page.contains("default-src 'none'"));
    for name in lab.names("out") {
        if name.ends_with(".csv") || name.ends_with(".svg") {
            assert!(page.contains(&format!("href=\"{name}\"")), "{name}");
        }
    }
}

#[test]
fn a_violation_is_on_the_page_with_its_command() {
    let lab = Lab::new();
    lab.write("kafka-13141.toml", KAFKA_13141);
    lab.run(&["replay", "kafka-13141.toml", "--out", "out", "--quiet"])
        .code(1);
    let page = lab.read("out/report.html");
    assert!(page.contains("verdict bad") && page.contains("(no-divergence)"));
    assert!(page.contains("isrlab replay kafka-13141.toml --profile kafka-3.9-zk --seed 1"));
}

#[test]
fn a_check_leaves_a_folder_and_its_report() {
    let lab = Lab::new();
    let checks: [&[&str]; 5] = [
        &[
            "replication",
            "--log-size=2",
            "--replicas",
            "2",
            "--profile",
            "kip-101",
            "--threads",
            "2",
        ],
        &[
            "isr",
            "--profile",
            "pre-4485",
            "--allow",
            "all",
            "--followers",
            "1",
        ],
        &[
            "timestamps",
            "--profile",
            "kafka-0.10",
            "--condition",
            "create-time",
        ],
        &[
            "mirror-lag",
            "--profile",
            "proposed-14112",
            "--condition",
            "no-fault",
        ],
        &[
            "share-lag",
            "--profile",
            "kip-1226",
            "--condition",
            "no-fault",
        ],
    ];
    for (check, code) in checks.into_iter().zip([1, 0, 0, 1, 0]) {
        let mut args = vec!["check"];
        args.extend(check);
        args.extend(["--out", "out", "--force"]);
        let got = lab.run(&args).code(code);
        assert!(got.verdict().ends_with("report.html"), "{}", got.shown());
        let manifest: serde_json::Value =
            serde_json::from_str(&lab.read("out/manifest.json")).unwrap();
        has_fields(
            &manifest,
            &[
                "made_by",
                "version",
                "kind",
                "name",
                "plan_sha256",
                "command",
                "exit_code",
                "files",
                "text_columns",
                "checksums",
            ],
        );
        let command = args[..args.len() - 3].join(" ").replace(" --threads 2", "");
        assert_eq!(manifest["command"], format!("isrlab {command}"));
        for entry in manifest["files"].as_array().unwrap() {
            assert!(
                lab.path("out").join(entry.as_str().unwrap()).exists(),
                "{entry}"
            );
        }
        let page = lab.read("out/report.html");
        assert!(
            page.contains(&format!("<h1>check {}</h1>", check[0])),
            "{check:?}"
        );
        assert!(page.contains(&format!("isrlab {command}")), "{check:?}");
    }
    // Another check takes the folder over.
    assert!(
        !lab.names("out")
            .iter()
            .any(|name| name.starts_with("kip-101")),
        "{:?}",
        lab.names("out")
    );
}

#[test]
fn a_check_does_not_touch_a_folder_of_somebody_elses() {
    let lab = Lab::new();
    std::fs::create_dir(lab.path("mine")).unwrap();
    lab.write("mine/notes.txt", "x");
    let args = [
        "check",
        "timestamps",
        "--profile",
        "kafka-0.10",
        "--condition",
        "create-time",
        "--out",
        "mine",
    ];
    lab.run(&args)
        .code(2)
        .out_is("")
        .err_has("was not written by isrlab");
    assert_eq!(lab.names("mine"), ["notes.txt"]);
}

#[test]
fn the_page_of_a_sweep_has_the_failure_and_its_command() {
    let lab = Lab::new();
    let expect = "[[expect]]\nthat = 'few records'\nholds = 'records_appended <= 100'\n";
    lab.write("small.toml", format!("{SMALL}{expect}"));
    let vary = "producer.p.record.bytes=100,200";
    lab.run(&[
        "sweep",
        "small.toml",
        "--vary",
        vary,
        "--seeds",
        "3",
        "--out",
        "out",
        "--quiet",
    ])
    .code(1);
    let page = lab.read("out/report.html");
    assert!(page.contains("data-kind=\"sweep\"") && page.contains("few records"));
    let runs = lab.rows("out/summary.csv");
    let most = runs
        .iter()
        .max_by_key(|run| run["records_appended"].parse::<u64>().unwrap());
    let seed = &most.unwrap()["seed"];
    let command = |bytes| {
        format!("isrlab replay small.toml --set producer.p.record.bytes={bytes} --seed {seed}")
    };
    assert!(page.contains(&command(100)));
    assert!(lab.read("out/checks.csv").contains(&command(200)));
}

#[test]
fn only_old_brokers_that_replace_a_silent_leader_get_a_note() {
    let lab = Lab::new();
    let text =
        include_str!("../../../../scenarios/tests/cases/failover/fetcher-blocks-failover.toml");
    lab.write("m.toml", text);
    for (options, has_note) in [
        ("", true),
        ("--set fault.gone.kind=pause --set fault.gone.for=20s", true),
        ("--profile kafka-1.1", false),
        ("--set fault.gone.kind=crash", false),
        ("--set fault.gone.broker=2", false),
    ] {
        let line = format!("isrlab replay m.toml --format json --no-files {options}");
        let json = lab.run_line(&line).json();
        assert_eq!(json["not_simulated"].is_array(), has_note, "{options}");
    }
    lab.run_line("isrlab replay m.toml --no-files")
        .code(0)
        .out_has("Not simulated: the wait for a fetcher to stop");
}

#[test]
fn only_runs_that_rest_on_an_unvalidated_part_say_so() {
    let lab = Lab::new();
    lab.write(
        "m.toml",
        include_str!("../../../../scenarios/tests/cases/isr/added-replica-old-kafka.toml"),
    );
    let paused =
        include_str!("../../../../scenarios/tests/cases/verdicts/loss-missing-in-table.toml");
    lab.write("p.toml", paused);
    lab.write(
        "wide.toml",
        paused.replace(
            "replicas = [1, 2, 3]",
            "partitions = 601\nreplication.factor = 3",
        ),
    );
    let slow = "[[fault]]\nname = 'slow'\nkind = 'slow-network'\nat = '1s'\nfor = '1s'\nbroker = 3\nnetwork.bandwidth = '1GB/s'";
    lab.write(
        "slow.toml",
        format!("{paused}\n{slow}").replace(
            "brokers = 3",
            "brokers = 3\n[[broker]]\nid = 1\nnetwork.bandwidth = '20kB/s'",
        ),
    );
    let cases = [
        (
            "replay p.toml",
            Some("the number of records lost in a handover"),
        ),
        ("replay p.toml --set producer.p.acks=all", None),
        ("replay slow.toml --set producer.p.acks=all", None),
        (
            "replay p.toml --set broker.session.timeout.ms=40s --set replica.lag.time.max.ms=10s",
            Some("the followers that a leader removes after its pause"),
        ),
        (
            "replay wide.toml --duration 25s",
            Some("failover times with this many partitions"),
        ),
        ("replay m.toml", None),
        ("replay m.toml --set machine.disk.throughput=1GB/s", None),
        (
            "replay m.toml --set machine.disk.throughput=4MB/s",
            Some("disks"),
        ),
        (
            "sweep m.toml --seeds 1 --vary machine.network.bandwidth=5MB/s,50MB/s",
            Some("network cards faster than 5 MB/s"),
        ),
    ];
    for (command, part) in cases {
        let json = lab
            .run_line(&format!("isrlab {command} --format json --no-files"))
            .json();
        assert_eq!(json["not_validated"][0].as_str(), part, "{command}");
    }

    // Pages are slow to draw. The last three cases have both commands, and a run without the line.
    for (index, (command, part)) in cases.into_iter().rev().take(3).enumerate() {
        lab.run_line(&format!("isrlab {command} --out o{index}"));
        let line = format!(
            "Not validated against real Kafka: {}",
            part.unwrap_or_default()
        );
        assert_eq!(
            lab.read(&format!("o{index}/report.html")).contains(&line),
            part.is_some()
        );
    }
}

#[test]
fn reports_name_the_real_cause() {
    #[rustfmt::skip]
    let cases = [
        ("0.9.0", "30s", "max.message.bytes = '5MB'", "rate = '1/s', record.bytes = '2MB', max.request.size = '5MB', acks = 'all'", "", "a record exceeds replica.fetch.max.bytes"),
        ("3.9", "3s", "max.message.bytes = 10000", "arrivals = { rate = '0.1/s', first = '0s' }, records = 15, record.bytes = 1000, acks = 'all'", "", "MESSAGE_TOO_LARGE"),
        ("4.4", "3s", "", "rate = '1/s', record.bytes = '2MB', acks = 'all'", "", "3 RecordTooLargeException"),
        ("4.4", "3s", "", "rate = '1/s', acks = 'all'", "broker = [{ id = 2, clock.offset = '8d' }]", "8 days ahead on broker 2"),
        ("4.4", "301s", "", "rate = '1/s', acks = 'all'", "expect = [{ that = 'kept', holds = 'timestamp_records_deleted_early == 0' }]", "✓ kept: timestamp_records_deleted_early = 0"),
        ("4.4", "8m", "", "rate = '2/s', timestamp.unit = 's', acks = 'all'", "partition.packets = 'held'\nconsumer = [{ name = 'c' }]\nfault = [{ name = 'f', kind = 'partition', from = 'c', at = '200s', for = '200s' }]", "consumers skipped 400 records"),
        ("4.4", "70s", "", "rate = '1/s', acks = 'all'", "fault = [{ name = 'f', kind = 'shutdown', broker = 1, at = '1s' }, { name = 'g', kind = 'pause', broker = 1, at = '1.1s', for = '65s' }]", "controlled shutdown took more than a minute"),
        ("4.4", "50s", "", "rate = '500/s', acks = 1", "settings.leader.imbalance.check.interval.seconds = 20\nfault = [{ name = 'f', kind = 'crash', broker = 1, at = '1s', 'restart.after' = '12s' }]", "records lost in a handover"),
    ];
    for (version, duration, topic, producer, rest, wanted) in cases {
        let lab = Lab::new();
        let text = format!(
            "title = 't'\nbrokers = 3\nduration = '{duration}'\nproducer = [{{ name = 'p', {producer} }}]\n\
             {rest}\n[[topic]]\nname = 't'\nreplication.factor = 3\n{topic}"
        );
        lab.write("s.toml", text);
        run_in(
            &lab,
            &format!("replay s.toml --profile kafka-{version} --no-files --verbose"),
        )
        .out_has(wanted);
    }
}
