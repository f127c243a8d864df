//! Logs as Windows, Docker, Kubernetes, syslog and Log4j's JSON layouts save them, and the forms of their times.

use isrlab_log_reports::document;
use isrlab_logs::{Logs, TimeProblem, format_time, parse_time};
use itertools::Itertools;
use serde_json::{Value, json};

use crate::logs::{assert_shows, facts, read_bytes};

/// 2026-03-02 08:00:00 UTC.
const START_S: i64 = 1_772_438_400;
const LOGGER: &str = "kafka.Logger";
const TRACE: &str = "a.BException: no\n\tat a.B.c(B.java:1)\nCaused by: a.CError: full";
/// The level and the message of one record in each second. The error has [`TRACE`].
const RECORDS: [(&str, &str); 6] = [
    (
        "INFO",
        "[ReplicaManager broker=4] Nothing {\"message\":\"é\"}",
    ),
    (
        "INFO",
        "[Partition t-0 broker=4] Shrinking ISR from 1,4 to 4.",
    ),
    (
        "INFO",
        "[Partition t-0 broker=4] ISR updated to 4 and version updated to 3",
    ),
    (
        "INFO",
        "UNCLEAN partition change for t-0 with topic ID A: isr: [4] -> [1], leader: 4 -> 1, partitionEpoch: 3 -> 4",
    ),
    ("ERROR", "Error while writing \"t-0\""),
    (
        "FATAL",
        "Shutdown broker because all log dirs in /d have failed",
    ),
];

fn read_saved(name: &str) -> Logs {
    Logs::read(&[format!("tests/logs/saved/{name}").into()]).unwrap()
}

fn clean() -> String {
    let lines = RECORDS
        .iter()
        .enumerate()
        .map(|(second, (level, message))| {
            let trace = if *level == "ERROR" { TRACE } else { "" };
            let record =
                format!("[2026-03-02 08:00:0{second},250] {level} {message} ({LOGGER})\n{trace}");
            format!("{}\n", record.trim_end())
        });
    lines.collect()
}

/// Changes each line of a log.
fn each(log: &str, save: impl Fn(&str) -> String) -> String {
    log.lines().map(|line| save(line) + "\n").collect()
}

/// Splits each line of a log in two. `save` gets each part, and whether it is the last.
fn split(log: &str, save: impl Fn(&str, bool) -> String) -> String {
    each(log, |line| {
        let (first, last) = line.split_at(line.floor_char_boundary(line.len() / 2));
        format!("{}\n{}", save(first, false), save(last, true))
    })
}

fn docker(log: &str) -> String {
    split(log, |part, is_last| {
        let text = part.to_owned() + if is_last { "\n" } else { "" };
        let record = json!({"log": text, "stream": "stdout", "time": "2026-03-02T07:00:09.5Z"});
        record.to_string().replace('>', "\\u003e")
    })
}

fn cri(log: &str) -> String {
    split(log, |part, is_last| {
        let tag = if is_last { "F" } else { "P" };
        format!("2026-03-02T07:00:09.5+00:00 stdout {tag} {part}")
    })
}

fn utf16(text: &str) -> Vec<u8> {
    text.encode_utf16().flat_map(u16::to_le_bytes).collect()
}

/// Returns all results, except for the numbers and places of lines.
fn results(bytes: &[u8]) -> Value {
    let mut data = document(&read_bytes(bytes)).data;
    data["lines"].take();
    for message in data["messages"].as_array_mut().unwrap() {
        message["location"].take();
    }
    data
}

#[track_caller]
fn assert_like_clean(saved: impl AsRef<[u8]>) {
    let text = String::from_utf8_lossy(saved.as_ref());
    assert_eq!(
        results(saved.as_ref()),
        results(clean().as_bytes()),
        "{text:.2000}"
    );
}

#[test]
fn each_saved_log_has_its_facts() {
    for (name, expected, part) in [
        (
            "docker-json.log",
            "-1 -1>2:unclean fenced:1",
            "1 election was unclean",
        ),
        ("json-layout.log", "-3 +3", "08:00:00.000 to 08:01:00.000"),
        (
            "twelve-hours.log",
            "-3 +3 -2 +2",
            "09:00:00.100 to 13:01:45.300",
        ),
        (
            "zone-after-space.log",
            "-3 +3",
            "09:00:00.100 to 09:00:20.300",
        ),
        (
            "summer-time-ends.log",
            "-3 +3",
            "summer-time-ends.log:3, where summer time ends",
        ),
        (
            "whole-seconds",
            "shutting-down:2 stopped:2",
            "07:00:12.100, stopped 07:00:12.900",
        ),
        ("halt-syslog.log", "halted:4", "4 halted 06:15:02.312"),
        ("other-dates.log", "-3 +3", "Accepted dates are 2026-03-04"),
        (
            "resigned.log",
            "unfenced:1",
            "leader at 09:10:20.705, and follows node 2 from 09:10:57.000",
        ),
    ] {
        let logs = read_saved(name);
        assert_eq!(facts(&logs), expected, "{name}");
        assert_shows(&logs, &[part]);
    }
}

#[test]
fn windows_and_collectors_change_nothing() {
    let log = clean();
    assert_eq!(
        facts(&read_bytes(log.as_bytes())),
        "-1 -4 4>1:unclean halted:4"
    );

    let windows = format!("\u{FEFF}{}", log.replace('\n', "\r\n"));
    assert_like_clean(&windows);
    assert_like_clean(log.replace('\n', "\r"));
    assert_like_clean(log.replace("\n\t", "#012#011"));
    assert_like_clean(log.replace(' ', "\u{A0}"));
    assert_like_clean(utf16(&windows));
    let lines = log
        .split_inclusive('\n')
        .map(|line| [b"2 d\xe9c.;", line.as_bytes()].concat());
    let input = read_bytes(&lines.concat()).input;
    assert_eq!(
        (input.lines_unreadable, input.period),
        (0, read_bytes(log.as_bytes()).input.period)
    );
    let mut encoder = flate2::write::GzEncoder::new(Vec::new(), flate2::Compression::fast());
    std::io::Write::write_all(&mut encoder, &utf16(&windows)).unwrap();
    assert_like_clean(encoder.finish().unwrap());

    for prefix in [
        "\0\0",
        "2026-03-02T07:00:09.500000000Z ",
        "kafka-1  | ",
        "\x1b[36mkafka-1  | \x1b[0m2026-03-02T07:00:09.5Z ",
        "[pod/kafka-0/kafka] 2026-03-02T07:00:09.5Z ",
        "Mar  2 07:00:09 node-a kafka[41]: ",
        "2026-03-02T07:00:09+0100 node-a kafka: ",
        "Mon 2026-03-02 07:00:09 CET node-a kafka.service[41]: ",
    ] {
        assert_like_clean(each(&log, |line| format!("{prefix}{line}")));
    }
    assert_like_clean(each(&log, |line| {
        format!(
            "Mar  2 07:00:09 a kafka[41]: {}",
            line.replace('\t', "#011")
        )
    }));

    let lines = log.lines().filter(|line| line.starts_with('['));
    let export = json!({"result": lines.map(|line| json!({"_raw": line})).collect_vec()});
    assert_eq!(
        facts(&read_bytes(export.to_string().as_bytes())),
        facts(&read_bytes(log.as_bytes()))
    );

    let coloured = log.replace("INFO", "\x1b[32mINFO\x1b[m");
    assert_like_clean(docker(&coloured));
    assert_like_clean(cri(&coloured));
    assert_like_clean(each(&coloured, |line| {
        json!({"MESSAGE": line.as_bytes(), "_PID": "41", "PRIORITY": "6"}).to_string()
    }));
    assert_like_clean(each(&log, |line| {
        json!({"short_message": line, "level": 3, "_container_id": "a"}).to_string()
    }));
}

#[test]
fn json_layouts_change_nothing() {
    type Layout = fn(i64, &str, &str) -> [Value; 2];
    let layouts: [Layout; 4] = [
        |second, level, message| {
            let cause = json!({"name": "a.CError", "message": "full", "frames": [{"line": 1}]});
            [
                json!({"instant": {"epochSecond": second, "nanoOfSecond": 250_999_999}, "level": level,
                       "loggerName": LOGGER, "message": message}),
                json!({"name": "a.BException", "cause": cause}),
            ]
        },
        |second, level, message| {
            let time = format_time(second * 1_000 + 250).replace(' ', "T") + "Z";
            let log = json!({"level": level, "logger": LOGGER});
            [
                json!({"@timestamp": time, "log": log, "message": message}),
                json!(TRACE),
            ]
        },
        |second, level, message| {
            let record = json!({"timeMillis": second * 1_000 + 250, "level": level.to_lowercase(),
                                "logger_name": LOGGER, "message": message});
            [record, json!({"stacktrace": TRACE})]
        },
        |second, level, message| {
            let severity = ["FATAL", "ERROR", "WARN", "", "INFO"]
                .iter()
                .position(|name| *name == level);
            let record = json!({"timestamp": second as f64 + 0.25, "level": severity.unwrap() + 2,
                                "host": "a", "_logger": LOGGER, "short_message": message});
            [record, json!(TRACE)]
        },
    ];

    for layout in layouts {
        let records = (START_S..).zip(RECORDS).map(|(second, (level, message))| {
            let [mut record, thrown] = layout(second, level, message);
            if level == "ERROR" {
                record["thrown"] = thrown;
            }
            record
        });
        let records = records.collect_vec();
        let pretty = || records.iter().map(|record| format!("{record:#}"));
        for log in [
            records.iter().join("\n"),
            records.iter().join(""),
            pretty().join("\r\n"),
            format!("[\n{}\n]", pretty().join("\n, ")),
            format!("[ {} ]", pretty().join(", ")),
            format!("{:#}", json!(records)),
            json!({"events": records}).to_string(),
        ] {
            assert_like_clean(&log);
            assert_like_clean(docker(&log));
            assert_like_clean(cri(&log));
            assert_like_clean(each(&log, |line| format!("kafka-1 | {line}")));
        }
    }
}

#[test]
fn records_with_the_fields_of_docker_need_no_line_breaks() {
    let log = (0..3).map(|second| {
        let line = format!("2026-03-02 08:00:0{second} INFO [KafkaServer id={second}] started");
        json!({"log": line, "stream": "stdout"})
    });
    let logs = read_bytes(log.format("\n").to_string().as_bytes());
    assert_eq!(logs.history.brokers.len(), 3);
}

#[test]
fn an_export_may_be_longer_than_a_record() {
    let records = (0..50).map(|id| {
        let line = format!("[2026-03-02 08:00:00,000] INFO [KafkaServer id={id}] started");
        json!({"message": line, "tag": "x".repeat(50_000)})
    });
    let export = json!({"events": records.collect_vec(), "next": "a"});
    for text in [export.to_string(), format!("{export:#}")] {
        let Logs { history, input, .. } = read_bytes(text.as_bytes());
        assert_eq!((history.brokers.len(), input.lines_unreadable), (50, 0));
    }
}

#[test]
fn a_wrapped_event_is_named_with_its_cause() {
    let logs = read_bytes(clean().replace("to 4.", "t\no 4.").as_bytes());
    assert_shows(&logs, &[":2. If lines were wrapped"]);
}

#[test]
fn epochs_order_the_elections_within_a_whole_second() {
    let log = "\
        b | @00 INFO [Broker id=2] Follower t-0 starts at leader epoch 0 from offset 9 with partition epoch 2 and high watermark 9. Current leader is 1.
b | @09 INFO [Broker id=2] Follower t-0 starts at leader epoch 1 from offset 9 with partition epoch 3 and high watermark 9. Current leader is -1.
c | @09 INFO UNCLEAN partition change for t-0 with topic ID A: isr: [] -> [2], leader: -1 -> 2, leaderEpoch: 1 -> 2, partitionEpoch: 3 -> 4";
    let logs = read_bytes(log.replace('@', "2026-03-02 08:00:").as_bytes());
    let leaders = logs.history.elections.iter().map(|election| election.to);
    assert_eq!(leaders.collect_vec(), [Some(-1), Some(2)]);
}

#[test]
fn the_processes_of_one_file_are_kept_apart() {
    let log = each(&clean(), |line| {
        let other = line.replace("broker=4", "broker=5").replace("t-0", "u-0");
        format!("May  4 06:15:02 a kafka[41]: {line}\nMay  4 06:15:02 a kafka[42]: {other}")
    });
    let logs = read_bytes(log.as_bytes());
    assert!(facts(&logs).ends_with("halted:4 halted:5"));
    assert_eq!(logs.input.lines_unrelated, 2);
}

#[test]
fn a_line_that_is_not_text_or_not_a_whole_record_is_unreadable() {
    let log = clean();
    let appended = utf16(&log.replace('\n', "\r\n"));
    for (bytes, unreadable) in [
        ([log.as_bytes(), &appended].concat(), 9),
        (
            [&utf16(&format!("\u{FEFF}{log}")), log.as_bytes()].concat(),
            9,
        ),
        ([b"\xff\x80 \n", log.as_bytes()].concat(), 1),
        (
            format!("{{\"log\":\"Shrinking ISR\n{}", docker(&log)).into(),
            1,
        ),
        (format!("{{\n  \"level\" : \"INFO\",\n{log}").into(), 1),
        (format!("{{\"unknown\":\"field\"}}\n{log}").into(), 1),
    ] {
        let logs = read_bytes(&bytes);
        assert_eq!(facts(&logs), "-1 -4 4>1:unclean halted:4");
        assert_eq!(
            (logs.input.lines_unreadable, logs.input.lines_unrelated),
            (unreadable, 1)
        );
        assert_shows(&logs, &["could not be read, first at"]);
    }
}

#[test]
fn a_time_is_read_in_each_accepted_form() {
    for time in [
        "2026-03-02 08:00:00",
        "2026/03/02 8:00:00.000 am",
        "02 Mar 2026 08:00:00,000",
        "2026-03-02T08:00:00.000999999Z",
        "2026-03-02 08:00:00, INFO",
        "2026-03-02 08:00:00 PMC",
        "2026-03-02 08:00:00 pm-kafka-1",
        "2026-03-02 12:00:00,000 AM -08",
        "2026-03-02 01:30:00 PM +05:30",
        "2026-03-02 10:00:00,000 GMT+02:00",
    ] {
        assert_eq!(parse_time(time), Some(START_S * 1_000), "{time}");
    }
    assert_eq!(parse_time("03/02/2026 08:00:00"), None);
}

#[test]
fn an_uncertain_time_is_named() {
    let message = "INFO [KafkaServer id=1] started at 2026-01-01 00:00:00";
    for (times, problem) in [
        (["02.03.2026 08:00:00"; 2], TimeProblem::Unreadable),
        (["2026-03-02 08:00:00 CST"; 2], TimeProblem::ZoneName),
        (
            ["2026-11-01 01:50:00", "2026-11-01 01:10:00"],
            TimeProblem::RepeatedHour,
        ),
        (
            ["2026-03-01 01:50:00", "2026-03-01 01:10:00"],
            TimeProblem::StepBack,
        ),
        (
            ["2026-11-02 01:50:00", "2026-11-02 01:10:00"],
            TimeProblem::StepBack,
        ),
    ] {
        let log = times.map(|time| format!("[{time}] {message}\n")).concat();
        let problems = read_bytes(log.as_bytes()).input.time_problems;
        assert_eq!(problems.into_keys().collect_vec(), [problem]);
    }
}

#[test]
fn the_order_of_files_decides_nothing_within_a_whole_second() {
    let folder = tempfile::tempdir().unwrap();
    let mut files = ["a-broker.log", "b-controller.log"].map(|name| {
        let log = std::fs::read_to_string(format!("tests/logs/saved/whole-seconds/{name}"));
        let without_exact_times =
            each(&log.unwrap(), |line| line.split_once(' ').unwrap().1.into());
        let file = folder.path().join(name);
        std::fs::write(&file, without_exact_times).unwrap();
        file
    });
    for _ in 0..2 {
        let logs = Logs::read(&files).unwrap();
        assert_eq!(facts(&logs), "shutting-down:2 stopped:2");
        assert_shows(&logs, &["have whole seconds"]);
        files.reverse();
    }
}
