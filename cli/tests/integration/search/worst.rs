//! `isrlab worst` as a command, and the table of faults that it shares with `fuzz`.

use std::collections::{BTreeMap, BTreeSet};

use serde_json::Value;

use crate::common::*;

const CLUSTER: &str = r#"title = "Orders"
duration = "20s"
brokers = 3
compare = "kafka-4.4"
settings = { min.insync.replicas = 2 }
fuzz = { length.max = "20s" }

[[topic]]
name = "orders"
replication.factor = 3

[[producer]]
name = "app"
topic = "orders"
rate = "2/s"
"#;

/// The start of a command with one seed for each fault.
const WORST: &str = "isrlab worst c.toml --seeds 1 --out w --force";

type Row = BTreeMap<String, String>;

fn lab_with(tables: &str) -> Lab {
    let lab = Lab::new();
    lab.write("c.toml", format!("{CLUSTER}{tables}"));
    lab
}

fn cases() -> Lab {
    Lab::with_files_of("cli/tests/inputs/worst")
}

/// Runs a command, and returns the rows of its table.
fn ranking_of(lab: &Lab, line: &str, code: i32) -> Vec<Value> {
    let results = lab
        .run_line(&format!("{line} --format json"))
        .code(code)
        .json();
    results["ranking"].as_array().unwrap().clone()
}

fn distinct(rows: &[Row], fault: &str, column: &str) -> Vec<String> {
    let own = rows.iter().filter(|row| row["fault"] == fault);
    Vec::from_iter(BTreeSet::from_iter(own.map(|row| row[column].clone())))
}

fn outage_s(row: &Row) -> f64 {
    row["unavailable_ms_max"].parse::<f64>().unwrap() / 1_000.0
}

fn row_of<'a>(rows: &'a [Row], fault: &str) -> &'a Row {
    let row = rows.iter().find(|row| row["fault"] == fault);
    row.unwrap_or_else(|| panic!("{fault} was not tried"))
}

#[test]
fn faults_that_leave_the_leader_in_office_block_writes_until_they_end() {
    let lab = lab_with("");
    lab.run_line(WORST).code(0);
    let rows = lab.rows("w/worst.csv");
    for fault in ["broker-cut-from-brokers", "broker-cut-from-clients"] {
        assert!(outage_s(row_of(&rows, fault)) > 19.0, "{fault}");
    }
    assert!(outage_s(row_of(&rows, "broker-crash")) < 15.0);
    assert!(lab.read("w/ranking.svg").contains("<svg"));
}

#[test]
fn a_saved_scenario_repeats_its_run() {
    let lab = lab_with("");
    let rows = ranking_of(&lab, &format!("{WORST} --set fuzz.kinds=crash,pause"), 0);
    assert!(rows.len() > 1);

    for row in rows {
        let file = row["file"].as_str().unwrap();
        lab.run_line(&format!("isrlab replay w/{file} --out r --force"))
            .code(0);
        let run = ["cell", "seed"].map(|key| row[key].to_string());
        let runs = lab.rows("w/worst.csv");
        let original = runs
            .iter()
            .find(|own| [&own["cell"], &own["seed"]] == run.each_ref());
        for metric in ["unavailable_ms_max", "records_acked", "isr_shrinks"] {
            assert_eq!(
                lab.rows("r/summary.csv")[0][metric],
                original.unwrap()[metric],
                "{file}"
            );
        }
    }
}

#[test]
fn the_folder_is_repeated_without_its_inputs() {
    let lab = lab_with("");
    let options = "--faults 2 --set fuzz.kinds=pause --vary min.insync.replicas=1,2";
    lab.run_line(&format!("{WORST} {options}")).code(0);
    std::fs::remove_file(lab.path("c.toml")).unwrap();

    lab.run_line("isrlab replay w --out again").code(0);
    assert_eq!(lab.read("again/worst.csv"), lab.read("w/worst.csv"));
}

#[test]
fn pairs_show_which_known_loss_each_version_has() {
    let lab = lab_with("");
    let pairs = "--faults 2 --set fuzz.kinds=shutdown,disk-loss --set topic.orders.partitions=3";
    let line =
        format!("isrlab worst c.toml {pairs} --profile kafka-3.9 --profile kafka-4.1 --out w");
    let rows = ranking_of(&lab, &line, 1);
    for (profile, bug) in [
        ("kafka-3.9", "KIP-966"),
        ("kafka-4.1", "new-disk-clears-elr"),
    ] {
        let shows = |row: &Value| {
            row["profile"] == profile
                && row["why"] == bug
                && row["records_lost"].as_f64() > Some(0.0)
        };
        assert!(rows.iter().any(shows), "{bug}");
    }
    let answers = rows
        .iter()
        .map(|row| (row["fault"].to_string(), row["profile"].to_string()));
    assert_eq!(BTreeSet::from_iter(answers).len(), rows.len());
    assert!(lab.read("w/pairs.svg").contains("<svg"));

    let mut seeds = BTreeMap::new();
    for row in lab.rows("w/worst.csv") {
        if row["fault"].contains('+') {
            *seeds.entry(row["cell"].clone()).or_insert(0) += 1;
        }
    }
    assert_eq!(seeds.into_values().collect::<BTreeSet<_>>(), [1, 3].into());

    let runs_under = |profile: &str| {
        let rows = lab.rows("w/worst.csv").into_iter();
        let own = rows.filter(|row| row["profile"] == profile);
        own.map(|row| ["fault", "targets", "seed"].map(|column| row[column].clone()))
            .collect::<BTreeSet<_>>()
    };
    assert!(!runs_under("kafka-3.9").is_empty());
    assert_eq!(runs_under("kafka-3.9"), runs_under("kafka-4.1"));
}

#[test]
#[ignore = "slow: .ci/run"]
fn no_target_time_or_partition_is_missed() {
    for (arguments, fault, targets) in [
        ("successor.toml", "broker-shutdown", &["broker 4"][..]),
        ("early-fault.toml", "broker-crash", &["broker 1"]),
        (
            "pinned-producer.toml",
            "broker-crash",
            &["broker 5", "broker 6"],
        ),
        (
            "pinned-consumer.toml",
            "broker-crash",
            &["broker 6", "broker 7"],
        ),
        ("hidden-row.toml", "rack-crash", &["rack c"]),
        (
            "pair.toml --faults 2",
            "leader-shutdown+next-leader-shutdown",
            &["broker 3;broker 4"],
        ),
    ] {
        let rows = ranking_of(&cases(), &format!("isrlab worst {arguments} --no-files"), 1);
        let failed = rows.iter().find(|row| row["has_failed"] == true).unwrap();
        assert_eq!(failed["fault"], fault, "{arguments}");
        assert!(
            targets.contains(&failed["targets"].as_str().unwrap()),
            "{failed}"
        );
    }
}

#[test]
fn a_healthy_cluster_passes_a_limit_below_the_length_of_its_faults() {
    let gate = "isrlab worst all-followers.toml --seeds 1 --no-files";
    cases().run_line(gate).code(0);
    cases()
        .run_line(&format!("{gate} --set topic.orders.replication.factor=2"))
        .code(1);
}

#[test]
fn each_target_gets_the_same_runs_at_each_start() {
    let lab = lab_with(
        "arrivals = { kind = 'ramp', from = 1, to = 4, over = '12s' }\npartition = 0\n\
         [[fault]]\nname = 'own'\nkind = 'crash'\nbroker = 1\nat = '7s'\n",
    );
    lab.write("c.toml", lab.read("c.toml").replace("rate = \"2/s\"", ""));
    let size = "--set brokers=6 --set topic.orders.partitions=6 --set fuzz.targets=broker";
    lab.run_line(&format!(
        "isrlab worst c.toml --out w --set fuzz.kinds=shutdown {size}"
    ))
    .code(0);

    // Only the partition that the producer names has clients.
    let rows = lab.rows("w/worst.csv");
    assert_eq!(
        distinct(&rows, "broker-shutdown", "targets"),
        ["broker 1", "broker 2", "broker 3"]
    );
    assert_eq!(rows.len(), 3 * 12);
    let starts = distinct(&rows, "broker-shutdown", "start_ms");
    // The load changes, so nine starts join its peak, the scenario's own fault and its end.
    assert_eq!(starts.len(), 12);
    for start in ["12000.000000", "20000.000000", "7000.000000"] {
        assert!(starts.contains(&start.to_owned()), "{starts:?}");
    }
}

#[test]
fn a_fault_begins_with_a_burst_and_also_within_it() {
    let lab = lab_with("arrivals = { kind = 'on-off', rate = '4/s', on = '4s', off = '8s' }\n");
    lab.write("c.toml", lab.read("c.toml").replace("rate = \"2/s\"", ""));
    lab.run_line("isrlab worst c.toml --out w --set fuzz.kinds=shutdown")
        .code(0);
    let starts = distinct(&lab.rows("w/worst.csv"), "broker-shutdown", "start_ms");
    for start in ["12000.000000", "13000.000000"] {
        assert!(starts.contains(&start.to_owned()), "{starts:?}");
    }
}

#[test]
fn a_sticky_producer_stays_so_in_some_runs() {
    let lab = lab_with("[[consumer]]\nname = 'reader'\n");
    let options = "--set fuzz.kinds=cut-from-clients --set topic.orders.partitions=3 --set fuzz.targets=broker";
    let rows = ranking_of(
        &lab,
        &format!(
            "isrlab worst c.toml --out w {options} --set producer.app.delivery.timeout.ms=4s --set producer.app.request.timeout.ms=2s"
        ),
        0,
    );

    // In turn, the broker gets only a third of the 40 records during the cut.
    assert!(
        rows[0]["records_failed"].as_f64() > Some(20.0),
        "{}",
        rows[0]
    );
}

#[test]
fn a_broker_is_tried_with_and_without_the_controller() {
    let lab = lab_with("");
    let options =
        "--set fuzz.kinds=crash --set fuzz.targets=broker --set controller.voters=[1,2,3]";
    lab.run_line(&format!("isrlab worst c.toml --out w {options}"))
        .code(0);
    let outages = Vec::from_iter(lab.rows("w/worst.csv").iter().map(outage_s));
    assert!(
        outages.iter().any(|&outage| outage < 10.0) && outages.iter().any(|&outage| outage > 11.5)
    );
}

#[test]
fn the_limit_chooses_the_column_the_order_and_the_reason() {
    let lab = cases();
    let rows = ranking_of(&lab, "isrlab worst why.toml --seeds 1 --no-files", 1);
    assert_eq!(rows[0]["wait"]["partition"], "logins-0");

    let limit = "of = 'topic logins', holds = 'unavailable_ms_max <= 8s'";
    lab.write(
        "why.toml",
        lab.read("why.toml")
            .replace("holds = \"records_failed == 0\"", limit),
    );
    let rows = ranking_of(&lab, "isrlab worst why.toml --seeds 1 --no-files", 1);
    let of_logins = |row: &Value| row["unavailable_ms_max of topic logins"].as_f64().unwrap();
    assert!(rows.iter().rev().map(of_logins).is_sorted());
    assert!(of_logins(&rows[0]) < rows[0]["unavailable_ms_max"].as_f64().unwrap());
    assert_eq!(rows[0]["wait"]["partition"], "logins-0");
}

#[test]
fn a_lower_limit_shows_the_lowest_value() {
    let lab = lab_with(
        "delivery.timeout.ms = 4000\nrequest.timeout.ms = 2000\n[[expect]]\nthat = 'enough'\nholds = 'records_acked >= 10'\n",
    );
    let rows = ranking_of(
        &lab,
        &format!("{WORST} --set fuzz.kinds=crash --set fuzz.targets=broker"),
        0,
    );
    let acked = lab
        .rows("w/worst.csv")
        .into_iter()
        .map(|row| row["records_acked"].parse::<u32>().unwrap());
    assert_eq!(
        rows[0]["records_acked"].as_f64(),
        acked.min().map(f64::from)
    );
}

#[test]
fn the_row_of_an_isolated_rack_names_the_producer_in_it() {
    let line = "isrlab worst limit.toml --seeds 1 --set fuzz.kinds=isolation --set fuzz.targets=rack --no-files";
    let [row] = &ranking_of(&cases(), line, 1)[..] else {
        panic!("one fault has one row");
    };
    assert_eq!(row["targets"], "rack b");
    assert!(
        row["why"]
            .as_str()
            .unwrap()
            .contains("the producer pay runs in rack b")
    );
}

#[test]
#[ignore = "slow: .ci/run"]
fn a_failed_limit_quotes_the_maximum_of_all_combinations() {
    let options = "--set fuzz.kinds=crash,pause --set fuzz.length.max=40s --set broker.heartbeat.interval.ms=1s";
    let line = format!(
        "isrlab worst limit.toml {options} --vary broker.session.timeout.ms=4s,9s --no-files --format json"
    );
    let results = cases().run_line(&line).code(1).json();
    let outages = results["ranking"]
        .as_array()
        .unwrap()
        .iter()
        .map(|row| row["unavailable_ms_max"].as_f64().unwrap());
    assert!(outages.clone().all(|outage| outage > 40_000.0));
    let got = format!("got     {:.2} s", outages.fold(0.0, f64::max) / 1e3);
    assert!(results["text"].as_str().unwrap().contains(&got));
}

#[test]
fn a_run_that_is_not_simulated_makes_a_test_incomplete() {
    let lab = Lab::new();
    lab.write("c.toml", format!("racks = ['a', 'b', 'c']\n{CLUSTER}"));
    let test = format!("{WORST} --set fuzz.kinds=crash --strict");
    lab.run_line(&test).code(3);
    lab.run_line(&format!("{test} --allow not-simulated.controller-loss"))
        .code(0);
    lab.run_line(&format!("{test} --set fuzz.targets=broker"))
        .code(0);
}

#[test]
fn a_target_that_the_cluster_lacks_is_refused() {
    lab_with("")
        .run_line(&format!("{WORST} --set fuzz.targets=rack,broker"))
        .code(2)
        .err_has("fuzz.targets has rack");
}

#[test]
fn the_fuzzer_draws_only_the_selected_cut() {
    let lab = lab_with("[[expect]]\nthat = 'no outage'\nholds = 'unavailable_ms_max == 0'\n");
    let search =
        "isrlab fuzz c.toml --set fuzz.kinds=cut-from-clients --seeds 8 --no-shrink --out f";
    lab.run_line(search).code(1);
    let names = lab.names("f");
    let saved = lab.read(&format!(
        "f/{}",
        names.iter().find(|name| name.ends_with(".toml")).unwrap()
    ));
    let cuts = saved.matches("[[fault]]").count();
    assert!(
        cuts > 0 && cuts == saved.matches("to = [\"app\"]").count(),
        "{saved}"
    );
}

#[test]
fn advice_says_that_it_is_about_one_fault() {
    let lab = lab_with("[[expect]]\nthat = 'writes resume'\nholds = 'unavailable_ms_max < 15s'\n");
    let slow = "--set broker.session.timeout.ms=45s --set min.insync.replicas=1";
    lab.run_line(&format!("{WORST} --set fuzz.kinds=crash {slow}"))
        .code(1)
        .out_has("Only this fault was repeated");
}

#[test]
fn more_unclean_shutdowns_than_kafka_survives_fail_nothing() {
    let lab = lab_with("[[expect]]\nthat = 'all is kept'\nholds = 'records_lost == 0'\n");
    let pairs = "--faults 2 --set fuzz.kinds=crash,disk-loss --set fixed=all";
    let options = "--allow not-simulated.controller-loss";
    let rows = ranking_of(&lab, &format!("{WORST} {pairs} {options}"), 0);
    let row = rows
        .iter()
        .find(|row| row["records_lost"].as_f64() > Some(0.0))
        .unwrap();
    assert_eq!(row["is_loss_unpromised"], true);

    let saved = format!("w/{}", row["file"].as_str().unwrap());
    lab.run_line(&format!("isrlab replay {saved} --strict --no-files"))
        .code(0)
        .out_has("acknowledged records were lost");
}

#[test]
fn a_check_counts_the_runs_with_an_unavoidable_loss_as_left_out() {
    let lab = lab_with("[[expect]]\nthat = 'all is kept'\nholds = 'records_lost == 0'\n");
    let options = "--faults 2 --set fuzz.kinds=crash,disk-loss --set fixed=all";
    let results = lab
        .run_line(&format!("{WORST} {options} --format json"))
        .json();

    let rows = lab.rows("w/worst.csv");
    let losing = rows.iter().filter(|row| row["records_lost"] != "0").count();
    let kept = total(&results, "all is kept");
    assert_eq!(kept["outcome"], "passed");
    assert_eq!(kept["runs"], rows.len() - losing);
    assert_eq!(kept["left_out"]["runs"], losing);
    assert_eq!(kept["left_out"]["voided_by"], "unavoidable-loss");
}

#[test]
fn a_test_fails_if_one_lost_disk_has_the_only_copy() {
    let lab = lab_with("");
    let pairs = "--faults 2 --set fuzz.kinds=shutdown,disk-loss --set fixed=all";
    let weak = format!("{WORST} {pairs} --set min.insync.replicas=1");
    lab.run_line(&weak).code(0);
    lab.run_line(&format!("{weak} --strict"))
        .code(1)
        .out_has("min.insync.replicas=1 allows that");
}

#[test]
fn the_one_topic_with_two_replicas_is_found() {
    let lab = lab_with(
        "[[topic]]\nname = 'audit'\nreplicas = [2, 3]\n\
         [[producer]]\nname = 'auditor'\ntopic = 'audit'\nrate = '2/s'\n",
    );
    lab.run_line(&format!("{WORST} --set fuzz.kinds=crash"))
        .code(0);
    let rows = lab.rows("w/worst.csv");
    let blocks = |row: &Row| row["targets"] == "broker 3" && outage_s(row) > 19.0;
    assert!(rows.iter().any(blocks), "{rows:?}");
}

#[test]
fn an_expectation_about_one_partition_gets_faults_of_its_brokers() {
    let lab = Lab::new();
    let cluster = CLUSTER.replace("replication.factor", "partitions = 12\nreplication.factor");
    let expectation =
        "that = 'stays in sync'\nof = 'orders-5'\nevents = [{ change = 'isr-shrink', at = [] }]";
    lab.write("c.toml", format!("{cluster}[[expect]]\n{expectation}\n"));
    lab.run_line(&format!(
        "{WORST} --set fuzz.kinds=shutdown --set brokers=12"
    ))
    .code(1)
    .out_has("✗ stays in sync");
}

#[test]
fn too_many_pairs_are_refused() {
    let topic = |number| {
        format!(
            "[[topic]]\nname = 't{number}'\nreplication.factor = 3\n\
             [[producer]]\nname = 'p{number}'\ntopic = 't{number}'\nrate = '1/s'\n\
             linger.ms = {number}\n"
        )
    };
    let lab = lab_with(&(10..70).map(topic).collect::<String>());
    lab.run_line(&format!("{WORST} --faults 2"))
        .code(2)
        .err_has("more than 100000 faults and pairs");
}

#[test]
fn a_limit_fails_only_for_the_kinds_that_break_it() {
    let lab = lab_with("[[expect]]\nthat = 'writes resume'\nholds = 'unavailable_ms_max < 15s'\n");
    let gate = format!("{WORST} --set min.insync.replicas=1 --junit j.xml");
    lab.run_line(&format!("{gate} --set fuzz.kinds=cut-from-brokers"))
        .code(1)
        .out_has("fuzz.kinds");
    assert!(lab.read("j.xml").contains("<failure"));

    lab.run_line(&format!("{gate} --set fuzz.kinds=crash"))
        .code(0);
    assert!(!lab.read("j.xml").contains("<failure"));
}

#[test]
fn the_best_value_of_a_setting_comes_first() {
    let lab = lab_with("[[expect]]\nthat = 'writes resume'\nholds = 'unavailable_ms_max < 16s'\n");
    let crashes = "--set fuzz.kinds=crash --set min.insync.replicas=1";
    let rows = ranking_of(
        &lab,
        &format!("{WORST} {crashes} --vary broker.session.timeout.ms=30s,12s,4s"),
        1,
    );
    let order = Vec::from_iter(rows.iter().map(|row| row["settings"][0].as_str().unwrap()));
    assert_eq!(
        order,
        ["4s", "12s", "30s"].map(|value| format!("broker.session.timeout.ms={value}"))
    );
}

#[test]
fn a_cluster_without_a_producer_is_refused() {
    let lab = Lab::new();
    lab.write("c.toml", CLUSTER.split("[[producer]]").next().unwrap());
    lab.run_line(WORST).code(2).err_has("producer");
}

#[test]
fn the_fuzzer_loses_a_rack_as_one_fault() {
    let lab = Lab::new();
    lab.write("c.toml", format!("racks = ['a', 'b', 'c']\n{CLUSTER}"));
    let search = "isrlab fuzz c.toml --set brokers=6 --set fuzz.faults.max=1 --seeds 1 --no-files";
    let got = lab.run_line(&format!("{search} --no-shrink --verbose"));
    let mut lines = got.out.lines();
    let rack = lines.find(|line| line.contains("lose a rack"));
    assert!(rack.unwrap().contains("survived"), "{}", got.shown());
}
