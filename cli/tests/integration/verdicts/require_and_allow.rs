//! `--require`, `--allow` and the key `allow` in each command.

use isrlab::check::Outcome;

use crate::cases::run_in;
use crate::common::Lab;

/// Every run violates the invariant `small`, and none tests `read-consistent`.
const CLUSTER: &str = "title = 't'
duration = '20s'
brokers = 3
compare = 'kafka-4.4'
topic = [{ name = 't', replicas = [1, 2, 3] }]
producer = [{ name = 'p', rate = '1/s' }]
invariant = [{ name = 'small', condition = 'hw < 3' }]
fuzz = { kinds = 'pause', 'faults.max' = 2, 'length.max' = '1s', triggers = false }
";

const RUNS: [&str; 4] = [
    "replay c.toml --no-files --seeds 2",
    "replay c.toml --no-files --set replica.lag.time.max.ms=9s",
    "sweep c.toml --no-files --seeds 1 --vary replica.lag.time.max.ms=9s,20s",
    "fuzz c.toml --no-files --seeds 1 --no-shrink",
];

fn lab(allow: &str) -> Lab {
    let lab = Lab::new();
    let key = if allow.is_empty() { "" } else { "allow = " };
    lab.write("c.toml", format!("{key}{allow}\n{CLUSTER}"));
    lab
}

/// Tests each way to allow or require a property: with the command whose turn it is, or else with the others.
fn assert_commands_agree(takes_turns: bool) {
    let untested = "required property read-consistent was not tested";
    let ways = [
        ("", "", 1, "small"),
        ("", "--allow recovers", 1, "small"),
        ("", "--allow small", 0, "allowed"),
        ("", "--set allow=small", 0, "allowed"),
        ("'small'", "", 0, "allowed"),
        ("'small'", "--require small", 1, "small"),
        ("", "--allow all --require small", 1, "small"),
        ("", "--allow all --require committed-is-kept", 0, "allowed"),
        ("'small'", "--require read-consistent", 3, untested),
        ("'small'", "--require monotone", 3, "it does not apply"),
    ];
    for (number, (allow, options, code, text)) in ways.into_iter().enumerate() {
        let own = RUNS[number % RUNS.len()];
        for command in RUNS
            .into_iter()
            .filter(|&command| (command == own) == takes_turns)
        {
            run_in(&lab(allow), &format!("{command} {options}"))
                .code(code)
                .out_has(text);
        }
    }
}

#[test]
fn each_way_to_allow_or_require_works_with_one_command() {
    assert_commands_agree(true);
}

#[test]
#[ignore = "slow: .ci/run"]
fn all_commands_with_runs_agree() {
    assert_commands_agree(false);
}

#[test]
fn all_commands_refuse_the_same_names() {
    // The first two commands differ only in an option.
    for command in RUNS[1..].iter().chain(&["check cluster --faults 0"]) {
        for (options, error) in [
            ("--allow recover", "did you mean \"recovers\"?"),
            ("--require recover", "did you mean \"recovers\"?"),
            ("--require KAFKA-1211", "accepted: a property ("),
            (
                "--require all",
                "--require: \"all\" is not an accepted name",
            ),
            ("--allow history-adds-up", "is not an accepted name"),
            ("--allow recovers --require recovers", "contradicts"),
        ] {
            let line = format!("isrlab {command} {options}");
            lab("").run_line(&line).code(2).err_has(error);
        }
    }
    for (allow, similar) in [
        ("'forgoten-proposal'", "forgotten-proposal"),
        ("'recovers:unknwn'", "unknown"),
    ] {
        let got = lab(allow).run_line("isrlab replay c.toml").code(2);
        got.err_has("c.toml:1:")
            .err_has(&format!("did you mean \"{similar}\"?"));
    }
}

#[test]
fn a_requirement_overrides_each_excuse_and_is_in_the_printed_command() {
    let lab = Lab::new();
    for scenario in [
        "kafka-1211",
        "kafka-1211 --allow KAFKA-1211",
        "zombie-leader --profile kafka-4.4 --set producer.app.acks=1 --set producer.app.rate=5/s",
    ] {
        let line = format!("isrlab replay {scenario} --no-files");
        lab.run_line(&line).code(0);
        let got = lab
            .run_line(&format!("{line} --require committed-is-kept"))
            .code(1);
        let start = got.out.find("isrlab replay").unwrap();
        let printed = got.out[start..].lines().next().unwrap();
        lab.run_line(&format!("{printed} --no-files")).code(1);
    }
}

#[test]
fn each_profile_must_test_a_required_property() {
    for command in [
        "replay c.toml --no-files --require no-duplicates",
        "fuzz c.toml --no-files --seeds 4 --no-shrink --require no-duplicates",
        "check cluster --fencings 1 --require fenced-not-in-isr  --property fenced-not-in-isr",
    ] {
        let run = |options| run_in(&lab("'all'"), &format!("{command} {options}"));
        run("--profile kafka-4.4").code(0);

        run("--profile kafka-4.4 --profile kafka-2.4")
            .code(3)
            .out_has("not tested under kafka-2.4");
    }
}

#[test]
fn a_folder_repeats_the_options_and_is_not_reused_with_others() {
    let lab = lab("");
    lab.run_line("isrlab replay c.toml --allow small --out o")
        .code(0);
    let manifest = lab.json("o/manifest.json");
    lab.run_line(manifest["command"].as_str().unwrap()).code(0);
    lab.run_line("isrlab replay c.toml").code(1);
}

#[test]
fn a_shrunk_scenario_fails_although_its_source_allows_that() {
    let lab = lab("'small'");
    lab.run_line("isrlab replay c.toml --no-files")
        .code(0)
        .out_has("which is allowed by the scenario's key allow");
    lab.run_line("isrlab shrink c.toml --out s.toml").code(0);
    lab.run_line("isrlab replay s.toml --no-files").code(1);
}

#[test]
fn a_skipped_expectation_still_allows_its_violation() {
    run_in(
        &Lab::new(),
        "replay kafka-1211 --no-files --set replica.lag.time.max.ms=9s",
    )
    .code(0)
    .out_has("as the scenario expects (committed-is-kept)");
}

#[test]
fn a_bug_that_is_put_back_into_another_version_is_not_expected() {
    for options in [
        "kafka-1211 --set defects=KAFKA-1211",
        "kafka-4485 --rule pre-4485",
    ] {
        run_in(
            &Lab::new(),
            &format!("replay {options} --profile kafka-4.4 --duration 30s --no-files"),
        )
        .code(1);
    }
}

#[test]
fn a_search_does_not_pass_a_required_property_that_was_false_in_one_run() {
    let lab = Lab::new();
    lab.write(
        "m.toml",
        include_str!("../../../../scenarios/tests/cases/lag/mirror-rise.toml"),
    );
    let search = "fuzz m.toml --no-files --seeds 24 --set fuzz.kinds=mirror-crash --allow all";
    for command in ["replay m.toml --no-files", search] {
        run_in(&lab, &format!("{command} --require monotone"))
            .code(3)
            .out_has("not promised");
    }
}

#[test]
fn the_library_has_both_options() {
    let scenario = isrlab::Scenario::parse(CLUSTER).unwrap().allow("all");
    assert_eq!(scenario.replay().unwrap().outcome, Outcome::Tolerated);
    let require = |name| scenario.clone().require(name).replay();
    assert_eq!(require("small").unwrap().outcome, Outcome::Failed);
    assert_eq!(require("exact").unwrap().outcome, Outcome::Incomplete);
    assert!(require("smal").is_err());
}

#[test]
fn only_its_own_name_excuses_an_unused_setting() {
    let [replay, _, sweep, fuzz] = RUNS;
    for (commands, allow, options, code) in [
        (&[replay][..], "'small'", "", 3),
        (&[sweep], "'all'", "", 3),
        (
            &[replay, sweep, fuzz],
            "'small'",
            "--allow max.poll.records",
            3,
        ),
        (
            &[replay],
            "'small'",
            "--allow max.poll.records --allow isolation.level",
            0,
        ),
        (
            &[sweep, fuzz],
            "['small', 'isolation.level']",
            "--allow max.poll.records",
            0,
        ),
    ] {
        let lab = lab(allow);
        lab.write("c.toml", lab.read("c.toml") + "consumer = [{ name = 'c' }]");
        lab.write(
            "consumer.properties",
            "auto.offset.reset=earliest\nmax.poll.records=200\nisolation.level=read_committed",
        );
        for command in commands {
            let command = format!("{command} --strict --properties consumer.properties {options}");
            run_in(&lab, &command)
                .code(code)
                .out_has("isolation.level is not used");
        }
    }
}
