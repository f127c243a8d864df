//! `--properties` simulates the settings that are in force on the nodes that read them.
//!
//! A file is written in one line here, with a space between its settings.

use isrlab_scenarios::{Axis, ByDefault, Changes, LoadError, Scenario};
use isrlab_settings::LOADERS;
use itertools::Itertools;
use proptest::prelude::*;
use proptest::sample::{select, subsequence};

const COMBINED: &str = "process.roles=broker,controller node.id=1 controller.quorum.voters=1@a:1";
const BROKER: &str = "process.roles=broker node.id=1";
const CONTROLLER: &str = "process.roles=controller node.id=100";

const MIN_2: &str = "settings.min.insync.replicas = 2";
const NO_ELR: &str = "settings.eligible.leader.replicas.version = 0";

fn file(start: &str, settings: &str) -> String {
    format!("{start} {settings}").replace(' ', "\n")
}

/// Returns a log with one block of settings, in Kafka's default layout.
fn log(start: &str, settings: &str) -> String {
    let all = format!("{start} {settings}");
    let lines = all.split_whitespace().sorted();
    let lines = lines
        .map(|setting| format!("\t{}\n", setting.replace('=', " = ")))
        .join("");
    format!(
        "[2026-11-02 08:00:01,100] INFO KafkaConfig values: \n{lines} (kafka.server.KafkaConfig)\n"
    )
}

/// Returns the output of `kafka-configs` for three brokers. Broker 2 has the `own` dynamic setting.
fn dump(own: &str, for_cluster: &str) -> String {
    let line = |source: &str, setting: &str| match setting {
        "" => String::new(),
        _ => format!("  {setting} sensitive=false synonyms={{{source}_BROKER_CONFIG:{setting}}}\n"),
    };
    format!(
        "Dynamic configs for broker 1 are:\nDynamic configs for broker 2 are:\n{}Dynamic configs for broker 3 are:\n\
        Default configs for brokers in the cluster are:\n{}",
        line("DYNAMIC", own),
        line("DYNAMIC_DEFAULT", for_cluster)
    )
}

fn scenario(head: &str) -> Scenario {
    let text = format!(
        "{head}\ntitle = 't'\nduration = '1s'\nbrokers = 3\ntopic = [{{ name = 'a', replication.factor = 3 }}]\n\
        producer = [{{ name = 'p', rate = '1/s', linger.ms = 50 }}]"
    );
    Scenario::parse(&text, "s").unwrap()
}

/// Applies files with these `texts`, and then the overrides in `set`.
fn apply(scenario: Scenario, texts: &[String], set: &str) -> Result<Scenario, LoadError> {
    let folder = tempfile::tempdir().unwrap();
    let mut changes = Changes::default();
    for (index, text) in texts.iter().enumerate() {
        let path = folder.path().join(index.to_string());
        std::fs::write(&path, text).unwrap();
        changes.properties.push(path);
    }
    changes.overrides.extend(
        set.split_once('=')
            .map(|(key, value)| (key.into(), value.into())),
    );
    Ok(changes.apply(scenario, ByDefault::Compared, LOADERS)?.0)
}

/// Returns the simulated `min.insync.replicas`, followed by the name of each difference or unused setting.
/// The logs of these tests have only a few lines, so their gaps are left out.
fn result(scenario: &Scenario) -> String {
    let cluster = scenario.cluster_spec(&scenario.selected()[0]).unwrap();
    let minimum = cluster.effective_min_isrs().next().unwrap();
    let names = scenario
        .unused_settings(&[])
        .into_iter()
        .map(|unused| unused.name)
        .filter(|name| name != "partial-log");
    [minimum.to_string()].into_iter().chain(names).join(" ")
}

#[track_caller]
fn check(head: &str, texts: &[String], expected: &str) -> Scenario {
    let scenario = apply(scenario(head), texts, "").unwrap();
    assert_eq!(
        result(&scenario),
        expected,
        "{:#?}",
        scenario.unused_settings(&[])
    );
    scenario
}

#[track_caller]
fn check_error(texts: &[String], expected: &str) {
    let error = apply(scenario(""), texts, "").unwrap_err().to_string();
    assert!(error.contains(expected), "{error}");
}

#[test]
fn a_line_that_only_the_scenario_has_is_a_difference() {
    let without = [file(COMBINED, "")];
    check(MIN_2, &without, "2 min.insync.replicas");
    check("settings.broker.session.timeout.ms = '9s'", &without, "1");

    // No file can hold these.
    check("settings.metadata.time = '1ms'", &without, "1");
    check(
        "settings.follower.replication.throttled.rate = 9000",
        &without,
        "1",
    );

    let overridden = apply(scenario(MIN_2), &without, "min.insync.replicas=3").unwrap();
    assert_eq!(result(&overridden), "3");
    let axis: Axis = "min.insync.replicas=2,3".parse().unwrap();
    let varied = apply(scenario(MIN_2), &without, "").unwrap();
    assert_eq!(varied.unused_settings(&[axis]), []);
}

#[test]
fn only_the_readers_whose_files_are_given_lack_a_setting() {
    check(MIN_2, &[file("acks=all", "linger.ms=5")], "2");
    check(MIN_2, &[file("producer.acks=all", "")], "2 linger.ms");
    check(MIN_2, &["Dynamic configs for broker 1 are:".into()], "2");
    check(MIN_2, &[file("bootstrap.servers=a:1", "")], "2 linger.ms");
    let session = "settings.broker.session.timeout.ms = '4s'";
    check(session, &[file(BROKER, "")], "1 controllers");
}

#[test]
fn a_mirror_lacks_only_what_its_given_files_can_hold() {
    let text = "title = 't'\nduration = '1s'\nbrokers = 1\n\
        topic = [{ name = 'a', replicas = [1] }, { name = 'b', replicas = [1] }]\n\
        producer = [{ name = 'p', topic = 'a', rate = '1/s' }]\n\
        mirror = [{ name = 'm', source = 'a', target = 'b', offset.flush.interval.ms = 5 }]";
    for (line, expected) in [
        ("tasks.max=1", "1"),
        ("offset.flush.timeout.ms=9", "1 offset.flush.interval.ms"),
    ] {
        let scenario = apply(Scenario::parse(text, "s").unwrap(), &[line.into()], "");
        assert_eq!(result(&scenario.unwrap()), expected);
    }
}

#[test]
fn a_built_in_scenario_takes_the_default_that_the_files_leave() {
    let built_in = Scenario::from_library("broker-killed").unwrap();
    assert_eq!(result(&built_in), "2");

    let changed = apply(built_in, &[file("num.io.threads=8", "")], "").unwrap();
    assert_eq!(result(&changed), "1");
    let notes = changed.notes(&[]).concat();
    assert!(
        notes.contains("Kafka's default replaces min.insync.replicas=2"),
        "{notes}"
    );

    let stored = Scenario::from_layers(changed.layers(), vec![], &[]).unwrap();
    assert_eq!(stored.file(), changed.file());
}

#[test]
fn with_the_elr_the_stored_minimum_is_in_force() {
    let [one, two] = ["min.insync.replicas=1", "min.insync.replicas=2"];
    let replaced = dump("", one).replace('}', &format!(", STATIC_BROKER_CONFIG:{two}}}"));
    for (texts, expected, is_proven) in [
        (vec![file(COMBINED, two)], "2", false),
        (vec![file(BROKER, ""), file(CONTROLLER, two)], "2", false),
        // A real cluster with these files lost its records.
        (
            vec![file(BROKER, two), file(CONTROLLER, "")],
            "1 min.insync.replicas",
            false,
        ),
        (
            vec![file(BROKER, two), log(CONTROLLER, one)],
            "1 min.insync.replicas",
            true,
        ),
        (
            vec![
                file(BROKER, two),
                log("process.roles=broker node.id=2", one),
            ],
            "1 controllers min.insync.replicas",
            true,
        ),
        (vec![log(BROKER, two), file(CONTROLLER, one)], "2", true),
        (
            vec![log(BROKER, two), log(CONTROLLER, one)],
            "2 min.insync.replicas",
            true,
        ),
        (
            vec![file(COMBINED, two), dump("", one)],
            "1 min.insync.replicas",
            true,
        ),
        (vec![file(COMBINED, two), dump("", two)], "2", true),
        (vec![file(COMBINED, one), dump("", two)], "2", true),
        // A cluster that has stored no value has no ELR.
        (
            vec![file(BROKER, ""), file(CONTROLLER, two), dump("", "")],
            "1 eligible.leader.replicas.version",
            true,
        ),
        (vec![replaced], "1 min.insync.replicas", true),
    ] {
        let scenario = check("", &texts, expected);
        assert_eq!(
            scenario.settings_caveat(&[]).is_none(),
            is_proven,
            "{texts:?}"
        );
    }
}

#[test]
fn without_the_elr_each_leader_has_its_own_minimum() {
    let two = "min.insync.replicas=2";
    let second = "process.roles=broker node.id=2";
    let own_line = format!("  {two} sensitive=false synonyms={{DYNAMIC_BROKER_CONFIG:{two}}}");
    let only_first = format!("Dynamic configs for broker 1 are:\n{own_line}");
    for (texts, expected) in [
        (vec![file(BROKER, two), file(CONTROLLER, "")], "2"),
        (vec![file(BROKER, ""), file(CONTROLLER, two)], "1"),
        (
            vec![file(COMBINED, ""), file(second, two)],
            "1 min.insync.replicas",
        ),
        (
            vec![file(COMBINED, two), file(second, "")],
            "2 min.insync.replicas",
        ),
        (
            vec![file(COMBINED, ""), dump(two, "")],
            "1 min.insync.replicas",
        ),
        (vec![dump(two, "")], "1 min.insync.replicas"),
        (
            vec![file(COMBINED, ""), only_first],
            "2 min.insync.replicas",
        ),
        (vec![file(COMBINED, ""), own_line], "1 min.insync.replicas"),
        (vec![file(COMBINED, two), dump("", "")], "2"),
    ] {
        let scenario = check(NO_ELR, &texts, expected);
        assert_eq!(scenario.settings_caveat(&[]), None);
    }

    // The lowest id decides, also against the scenario.
    let texts = [file(COMBINED, ""), file(second, two)];
    check(
        &format!("{NO_ELR}\n{MIN_2}"),
        &texts,
        "1 min.insync.replicas",
    );
}

#[test]
fn the_options_and_each_profile_decide_whether_there_is_an_elr() {
    let texts = [file(BROKER, ""), file(CONTROLLER, "min.insync.replicas=2")];
    let without = apply(scenario(""), &texts, "eligible.leader.replicas.version=0");
    assert_eq!(result(&without.unwrap()), "1");
    check(
        "compare = ['kafka-4.4', 'kafka-3.9']",
        &texts,
        "2 min.insync.replicas",
    );
}

#[test]
fn a_setting_counts_only_on_its_readers() {
    let session = "broker.session.timeout.ms=4000";
    let factor = "default.replication.factor=3";
    for (of_broker, of_controller, expected) in [
        (session, "", "1 broker.session.timeout.ms"),
        ("", session, "1"),
        (session, session, "1"),
        (factor, "", "1 default.replication.factor"),
        (factor, factor, "1"),
        ("", factor, "1"),
        (
            "num.io.threads=16 log.retention.hours=24",
            "num.io.threads=8 log.retention.hours=168",
            "1",
        ),
        ("", "log.cleanup.policy=compact", "1"),
        (
            "",
            "controller.quorum.append.linger.ms=1",
            "1 controller.quorum.append.linger.ms",
        ),
        (
            "follower.replication.throttled.rate=9000",
            "",
            "1 follower.replication.throttled.rate",
        ),
    ] {
        check(
            "",
            &[file(BROKER, of_broker), file(CONTROLLER, of_controller)],
            expected,
        );
    }

    // Before Kafka 4.3, a broker creates topics with its own factor.
    let texts = [file(BROKER, ""), file(CONTROLLER, factor)];
    check(
        "compare = 'kafka-4.2'",
        &texts,
        "1 default.replication.factor",
    );
}

#[test]
fn only_a_command_sets_a_throttle_or_a_feature() {
    let throttle = "follower.replication.throttled.rate=9000";
    let name = "follower.replication.throttled.rate";
    let as_static = format!(
        "All configs for broker 1 are:\n  {throttle} sensitive=false synonyms={{STATIC_BROKER_CONFIG:{throttle}}}"
    );
    for (text, expected, is_simulated) in [
        (file(COMBINED, throttle), format!("1 {name}"), false),
        (as_static, format!("1 {name}"), false),
        (dump("", throttle), "1".to_owned(), true),
    ] {
        let settings = check(NO_ELR, &[text], &expected).file().settings.clone();
        assert_eq!(
            settings.is_some_and(|settings| settings.has(name)),
            is_simulated
        );
    }

    let feature = [file(COMBINED, "eligible.leader.replicas.version=1")];
    check(
        "compare = 'kafka-4.0'",
        &feature,
        "1 eligible.leader.replicas.version",
    );
    check("", &feature, "1");
}

#[test]
fn the_files_need_both_roles() {
    check(
        "",
        &[file(BROKER, "unclean.leader.election.enable=false")],
        "1 controllers",
    );
    check("", &[file(CONTROLLER, "")], "1 brokers");

    // The scenario then stands for the controllers.
    let session = [file(BROKER, "broker.session.timeout.ms=4000")];
    check("", &session, "1 controllers broker.session.timeout.ms");
    check(
        "settings.broker.session.timeout.ms = '4s'",
        &session,
        "1 controllers",
    );

    check(
        "",
        &[file(
            "min.insync.replicas=2",
            "broker.session.timeout.ms=9000",
        )],
        "2",
    );
}

#[test]
fn a_file_without_an_id_applies_to_the_nodes_of_its_roles() {
    let two = "min.insync.replicas=2";
    let template = "process.roles=broker,controller controller.quorum.voters=1@a:1";
    let reversed = "process.roles=controller,broker";
    for (texts, expected) in [
        (
            vec![file(two, ""), file(BROKER, ""), file(CONTROLLER, "")],
            "2",
        ),
        (
            vec![
                file(template, two),
                file("node.id=1", ""),
                file("node.id=2", ""),
            ],
            "2",
        ),
        (
            vec![file(reversed, two), file(COMBINED, "")],
            "1 min.insync.replicas",
        ),
        (
            vec![file("process.roles=broker", two), file("node.id=1", "")],
            "2 controllers",
        ),
        (
            vec![file(template, two), file(reversed, "")],
            "2 min.insync.replicas",
        ),
    ] {
        check(NO_ELR, &texts, expected);
    }

    let controllers = [
        file("process.roles=controller", two),
        file("node.id=100", ""),
        file(BROKER, two),
    ];
    check("", &controllers, "2");

    let zookeeper = [
        file("zookeeper.connect=z:1", two),
        file("zookeeper.connect=z:1", ""),
    ];
    check("compare = 'kafka-2.8'", &zookeeper, "1 min.insync.replicas");
}

#[test]
fn two_files_of_one_node_or_client_must_agree() {
    let [one, two] = ["min.insync.replicas=1", "min.insync.replicas=2"];
    check_error(&[file(two, ""), file(one, "")], "is 2, and 1 in");
    check_error(&[log(BROKER, two), log(BROKER, one)], "is 2, and 1 in");
    check_error(&[dump("", two), dump("", one)], "is 2, and 1 in");
    check_error(&[file(BROKER, ""), file(COMBINED, "")], "other roles");
    check_error(&[file(one, "KAFKA_MIN_INSYNC_REPLICAS=2")], "mixes");
    check_error(&[file("acks=1", ""), file("acks=0", "")], "is 1, and 0 in");
}

#[test]
fn a_log_shows_that_a_setting_is_not_set() {
    let unset = log(COMBINED, "log.retention.ms=null");
    let scenario = check("settings.log.retention.ms = 5", &[unset], "1");
    assert!(
        !scenario
            .file()
            .settings
            .as_ref()
            .unwrap()
            .has("log.retention.ms")
    );
}

#[test]
fn the_release_in_a_log_must_be_the_simulated_one() {
    for (release, profile, expected) in [
        ("4.4.0", "4.4", "1"),
        ("3.8.0", "4.4", "1 version"),
        ("99.0.0", "4.4", "1 version"),
        ("8.0.0-ccs", "4.0", "1"),
        ("8.0.0-ccs", "4.1", "1 version"),
        ("7.9.2-ce", "3.9", "1"),
    ] {
        let text =
            log(COMBINED, "") + &format!("INFO Kafka version: {release} (o.a.k.AppInfoParser)");
        check(&format!("compare = 'kafka-{profile}'"), &[text], expected);
    }
    check(
        "",
        &[log(COMBINED, "inter.broker.protocol.version=3.8-IV0")],
        "1 version",
    );
}

#[test]
fn each_node_of_a_log_has_its_own_release() {
    let start = |id: u32, release: &str| {
        log(&format!("node.id={id}"), "") + &format!("INFO Kafka version: {release}\n")
    };
    check("", &[start(1, "3.8.0") + &start(2, "4.4.0")], "1 version");
    check("", &[start(1, "3.8.0") + &start(1, "4.4.0")], "1");
}

#[test]
fn a_log_that_shows_no_elr_differs_from_a_simulation_with_it() {
    let old =
        "INFO Publishing initial metadata at offset X with metadata.version Optional[4.0-IV3].\n";
    let new = &old.replace("4.0-IV3", "4.4-IV2");
    let off =
        "INFO Loaded new metadata Features(finalizedFeatures={metadata.version=33}, epoch=9).\n";
    let on = "INFO Replayed a FeatureLevelRecord setting feature eligible.leader.replicas.version to 1\n";
    for (head, lines, differs) in [
        ("", [old, ""], false),
        (NO_ELR, [old, ""], false),
        ("", [old, new], false),
        ("", [on, old], false),
        ("", [on, off], true),
        (NO_ELR, [off, on], true),
    ] {
        let expected = if differs {
            "1 eligible.leader.replicas.version"
        } else {
            "1"
        };
        check(head, &[lines.concat() + &log(COMBINED, "")], expected);
    }

    let logs = [
        on.to_owned() + &log(COMBINED, ""),
        off.to_owned() + &log(CONTROLLER, ""),
    ];
    check("", &logs, "1 eligible.leader.replicas.version");
}

#[test]
fn the_metadata_version_of_a_log_or_file_is_simulated() {
    let started = "INFO Publishing initial metadata at offset X with metadata.version 3.9-IV0.\n";
    let finalised = "INFO Replayed a FeatureLevelRecord setting metadata.version to 4.4-IV2\n";
    let loaded = |features: &str| {
        format!("INFO Loaded new metadata Features(finalizedFeatures={{{features}}}, epoch=9).\n")
    };
    let logged = |lines: &str| lines.to_owned() + &log(COMBINED, "");
    let enabled = "eligible.leader.replicas.version=1, metadata.version=25";
    for (text, has_elr) in [
        (logged(""), true),
        (logged(started), false),
        (logged(&loaded("metadata.version=21")), false),
        (logged(&loaded(enabled)), true),
        (logged(&format!("{started}{finalised}")), true),
        (file(COMBINED, "metadata.version=3.9-IV0"), false),
    ] {
        let scenario = check("", std::slice::from_ref(&text), "1");
        let spec = scenario.cluster_spec(&scenario.selected()[0]).unwrap();
        assert_eq!(spec.profile.has_elr(), has_elr, "{text}");
    }
}

#[test]
fn a_damaged_dump_is_an_error() {
    let heading = "INFO KafkaConfig values: \n";
    let start = format!("{heading}\tbroker.session.timeout.ms = 9000\n");
    let all = "All configs for broker 1 are:\n";
    let other_block = "INFO LogConfig values: \n\tflush.ms = 1\n (kafka.log.LogConfig)\n";
    let rest = "\tmin.insync.replicas = 3\n\tnode.id = 1\n (kafka.server.KafkaConfig)\n";
    let old = "\tinter.broker.protocol.version = 2.8\n\tunclean.leader.election.enable = false\n";
    for (text, expected) in [
        (start.clone(), "cut off"),
        (format!("{start}\tmin.ins"), "cut off"),
        (format!("{start}--\n"), "cut off"),
        (format!("{start}{old}"), "cut off"),
        (
            format!("{start}INFO started (kafka.server.KafkaServer)\n"),
            "cut off",
        ),
        (
            format!("{all}  alter.config.policy.class.name=null sensitive=false synonyms={{}}"),
            "cut off",
        ),
        (
            format!("{start}{rest}{other_block}{rest}"),
            "lacks its heading",
        ),
        (
            start.replace("\n\t", "#012#011") + "INFO started\n",
            "cut off",
        ),
        (format!("{start}INFO other\n{other_block}{rest}"), "mixed"),
        (format!("{heading}{start}{rest}"), "interrupts"),
        (format!("{start}\tmin.insync.replicas = 2\n{rest}"), "mixed"),
        (
            "All configs for broker 1 are:\n".to_owned(),
            "no settings below",
        ),
        (
            format!("All configs for broker 1 are:\n{}", dump("", "")),
            "no settings below",
        ),
        (
            format!("broker.session.timeout.ms=18000\n{}", dump("", "")),
            "a form that isrlab does not read",
        ),
        (
            "[2026-11-02 08:00:01,100] INFO Kafka version: 4.4.0\n".to_owned(),
            "a log without settings",
        ),
    ] {
        check_error(&[text], expected);
    }
}

#[test]
fn a_whole_block_is_read_among_other_lines() {
    let start = "INFO KafkaConfig values: \n\tbroker.session.timeout.ms = 9000\n";
    let minimum = "\tmin.insync.replicas = 3\n";
    let last = "\tunclean.leader.election.enable = false\n";
    let whole = format!("{start}{minimum}{last}");
    for text in [
        whole.clone(),
        format!("{start}{minimum}INFO started\n"),
        // Strimzi prints the properties before it starts Kafka.
        format!("min.insync.replicas=2\nbroker.rack=${{RACK}}\n{whole}"),
        // journald removes the tabs.
        format!("{start}INFO other\n{minimum}{last}").replace('\t', ""),
        format!("{start}{minimum}INFO set min.insync.replicas = 1\n{last}"),
    ] {
        check("", &[text], "3");
    }
}

#[test]
fn a_prefix_with_a_time_tells_mixed_blocks_apart() {
    let mut text = String::new();
    for (time, lines) in [
        ["INFO KafkaConfig values: "; 2],
        ["\tmin.insync.replicas = 3", "\tmin.insync.replicas = 2"],
        ["\tnode.id = 1", "\tnode.id = 2"],
        [" (kafka.server.KafkaConfig)"; 2],
    ]
    .into_iter()
    .enumerate()
    {
        text += &format!(
            "a | 09:00:0{time} {}\nb | 09:00:0{time} {}\n",
            lines[0], lines[1]
        );
    }
    check(NO_ELR, &[text], "3 min.insync.replicas");
}

/// Returns the files of up to four nodes and clients, which often contradict each other.
fn any_files() -> impl Strategy<Value = Vec<String>> {
    let starts = vec![
        COMBINED,
        BROKER,
        CONTROLLER,
        "node.id=2",
        "num.io.threads=8",
        "process.roles=broker",
        "process.roles=broker,controller controller.quorum.voters=2@b:1,3@c:1",
    ];
    let settings = vec![
        "min.insync.replicas=1",
        "min.insync.replicas=2",
        "broker.session.timeout.ms=4000",
        "broker.rack=a",
        "log.retention.hours=1",
    ];
    let of_node = (select(starts), subsequence(settings, 0..3), 0..6);
    let of_node = of_node.prop_map(|(start, settings, form)| match form {
        0 => log(start, &settings[..settings.len().min(1)].concat()),
        _ => file(start, &settings.join(" ")),
    });
    let of_client = select(vec![
        "acks=all",
        "acks=-1",
        "linger.ms=5",
        "message.timeout.ms=90000",
    ]);
    let any_file = prop_oneof![4 => of_node, 1 => of_client.prop_map(str::to_owned)];
    prop::collection::vec(any_file, 2..5)
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(128))]

    #[test]
    fn the_order_of_the_files_changes_neither_the_cluster_nor_the_differences(
        (texts, shuffled) in any_files().prop_flat_map(|texts| (Just(texts.clone()), Just(texts).prop_shuffle()))
    ) {
        // An error exits with 2, and any unused setting with 3. Otherwise the cluster decides the exit code.
        let outcome = |texts: &[String]| {
            let scenario = apply(scenario(MIN_2), texts, "").ok()?;
            let cluster = scenario.cluster_spec(&scenario.selected()[0]).unwrap();
            let unused = scenario.unused_settings(&[]).into_iter();
            Some((cluster, unused.map(|setting| setting.name).sorted().collect_vec()))
        };
        prop_assert!(outcome(&texts) == outcome(&shuffled));
    }
}
