//! The kinds of files that users have published. Each file in `tests/public` states its right result.

use crate::common::{Lab, files, root};

fn lab() -> Lab {
    let lab = Lab::new();
    let own = ["prod.toml", "fast.properties"]
        .map(|name| root().join("scenarios/tests/new-users").join(name));
    for path in files(&root().join("cli/tests/public"))
        .into_iter()
        .chain(own)
    {
        let name = path.file_name().unwrap().to_str().unwrap();
        std::fs::copy(&path, lab.path(name)).unwrap();
    }
    lab.run_line("isrlab init").code(0);
    lab
}

#[test]
fn another_version_is_unused() {
    let lab = lab();
    let run = |options: &str| {
        lab.run_line(&format!(
            "isrlab replay last-replica.toml --properties kafka.env --allow controllers --seed 1 --strict --no-files{options}"
        ))
    };
    run("").code(3).out_has("use --profile kafka-3.9");
    run(" --profile kafka-3.9").code(1);
    run(" --allow version").code(0);
}

#[test]
fn a_new_mirror_flushes_after_a_whole_interval() {
    lab()
        .run_line("isrlab replay new-mirror.toml --seeds 20 --no-files")
        .code(0);
}

#[test]
fn a_slow_job_names_its_lock() {
    lab()
        .run_line("isrlab replay slow-job.toml --no-files")
        .out_has("longer than their lock (share.record.lock.duration.ms)");
}

#[test]
fn the_lines_of_controllers_are_read() {
    let lab = lab();
    let logs = |name: &str| lab.run_line(&format!("isrlab logs {name}.log -v")).code(0);
    logs("no-controller").out_has("Voter 1 knew no controller for 90 s, and then voter 3 led");
    logs("partitions-changed")
        .out_has("1,200 partitions in one step (handleBrokerFenced)")
        .out_has(" 400");
    logs("peers-merged").out_has("voter2").out_has("voter3");

    let zookeeper = lab.read("topic-deleted.log");
    let created = zookeeper.lines().nth(2).unwrap();
    let removed =
        "[2022-04-04 08:05:00,000] INFO Replayed RemoveTopicRecord for topic scratch with ID abc.";
    lab.write("kraft.log", format!("{created}\n{removed}"));
    for name in ["topic-deleted", "kraft"] {
        let got = logs(name).out_has("The logs show 1 deleted topic");
        assert!(!got.out.contains("scratch-0"), "{}", got.shown());
    }
    lab.write(
        "again.log",
        format!("{zookeeper}{}", created.replace("08:00", "08:06")),
    );
    logs("again").out_has("created again").out_has("scratch-0");
}

#[test]
fn a_file_with_prefixes_has_one_note_and_is_named() {
    let lab = lab();
    lab.write(
        "prod.toml",
        lab.read("prod.toml")
            .replace("50/s", "2/s")
            .replace("partitions = 24", "partitions = 3"),
    );
    let got = lab
        .run_line("isrlab replay prod.toml --properties fast.properties --allow min.insync.replicas --seed 1 --out r")
        .code(0);
    assert!(
        lab.read("r/report.html")
            .contains("prod.toml --properties fast.properties")
    );
    assert_eq!(got.err.matches("note:").count(), 1, "{}", got.shown());
    assert!(lab.read("r/timeline.svg").contains("fast.properties"));
}

#[test]
fn wrong_names_get_a_suggestion() {
    let lab = lab();
    for (text, meant) in [
        ("min.insync.replica=3", "min.insync.replicas"),
        ("lingr.ms=3", "linger.ms"),
    ] {
        lab.write("file", text);
        lab.run_line("isrlab replay mine.toml --properties file")
            .code(2)
            .err_has(&format!("did you mean \"{meant}\"?"));
    }

    lab.write(
        "s.toml",
        lab.read("prod.toml")
            .replace("unavailable_ms_max", "outage"),
    );
    lab.run_line("isrlab validate s.toml")
        .code(2)
        .err_has("\"unavailable_ms_max\"?");
}
