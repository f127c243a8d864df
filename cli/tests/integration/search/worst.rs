//! `isrlab worst` as a command, and the table of faults that it shares with `fuzz`.

use std::collections::{BTreeMap, BTreeSet};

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
    lab.run_line(WORST)
        .code(0)
        .out_has("To watch the worst: isrlab play");
    let rows = lab.rows("w/worst.csv");
    for fault in ["leader-cut-from-brokers", "leader-cut-from-clients"] {
        assert!(outage_s(row_of(&rows, fault)) > 19.0, "{fault}");
    }
    assert!(outage_s(row_of(&rows, "leader-crash")) < 15.0);
    assert!(lab.read("w/ranking.svg").contains("<svg"));
}

#[test]
fn a_saved_scenario_repeats_its_run() {
    let lab = lab_with("");
    lab.run_line(&format!("{WORST} --set fuzz.kinds=crash,pause"))
        .code(0);
    let rows = lab.rows("w/worst.csv");
    let names = lab.names("w");
    let saved: Vec<_> = names
        .iter()
        .filter_map(|name| name.strip_suffix(".toml"))
        .collect();
    assert!(saved.len() > 1, "{names:?}");

    for fault in saved {
        lab.run_line(&format!("isrlab replay w/{fault}.toml --out r --force"))
            .code(0);
        let repeated = &lab.rows("r/summary.csv")[0];
        for metric in ["unavailable_ms_max", "records_acked", "isr_shrinks"] {
            assert_eq!(repeated[metric], row_of(&rows, fault)[metric], "{fault}");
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
    lab.run_line(&format!(
        "isrlab worst c.toml {pairs} --profile kafka-3.9 --profile kafka-4.1 --out w"
    ))
    .code(1)
    .out_has("KIP-966")
    .out_has("new-disk-clears-elr");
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
fn a_row_names_the_fault_of_a_loss_that_its_first_fault_does_not_cause() {
    let lab = Lab::new();
    lab.run_line("isrlab init").code(0);
    let pairs = "--faults 2 --set fuzz.kinds=shutdown,disk-loss --out w";
    let profiles = "--profile kafka-3.9 --profile kafka-4.1";
    lab.run_line(&format!("isrlab worst mine.toml {pairs} {profiles}"))
        .code(1);

    // The row begins with the pair whose second fault comes at the end. That loses records only under 3.9.
    let page = lab.read("w/report.html");
    let why = "kafka-3.9: KIP-966; kafka-4.1: new-disk-clears-elr, when all followers shut down, then the leader loses its disk";
    assert!(page.contains(why), "{page}");
}

fn ranking_of(lab: &Lab, options: &str) -> Vec<serde_json::Value> {
    let got = lab.run_line(&format!("{WORST} {options} --format json"));
    let json: serde_json::Value = serde_json::from_str(&got.out).unwrap();
    json["ranking"].as_array().unwrap().clone()
}

#[test]
fn the_broker_and_the_rack_that_lead_most_records_are_tried() {
    let lab = Lab::new();
    let replicas = "replicas = [[1, 2, 3], [2, 3, 1], [3, 1, 2], [3, 2, 1]]";
    let cluster = CLUSTER.replace("replication.factor = 3", replicas);
    lab.write("c.toml", format!("racks = ['a', 'b', 'c']\n{cluster}"));
    lab.run_line(&format!("{WORST} --set fuzz.kinds=pause"))
        .code(0);
    let rows = lab.rows("w/worst.csv");
    assert_eq!(row_of(&rows, "leader-pause")["targets"], "broker 3");
    assert_eq!(row_of(&rows, "rack-pause")["targets"], "rack c");
}

#[test]
fn the_rows_are_in_order_and_hide_no_harm() {
    let lab = lab_with("delivery.timeout.ms = 5000\nrequest.timeout.ms = 4000\n");
    let rows = ranking_of(&lab, "");
    assert!(rows.iter().any(|row| row["is_rest"] == true));
    let value = |row: &serde_json::Value, metric: &str| row["runs"][0][metric].as_f64().unwrap();
    assert!(
        rows.iter()
            .rev()
            .map(|row| value(row, "records_failed"))
            .is_sorted()
    );

    for run in lab.rows("w/worst.csv") {
        let shows = |row: &serde_json::Value| {
            let has = |metric| value(row, metric) + 1.0 > run[metric].parse::<f64>().unwrap();
            row["faults"]
                .as_array()
                .unwrap()
                .contains(&run["fault"].as_str().into())
                && has("records_failed")
                && has("unavailable_ms_max")
        };
        assert!(rows.iter().any(shows), "{run:?}");
    }
}

#[test]
fn the_top_row_is_the_one_to_watch() {
    let lab = lab_with("acks = 1\n");
    let options = "--set fuzz.kinds=pause,crash";
    let rows = ranking_of(&lab, options);
    assert_eq!(rows[0]["is_promised"], false);
    let top = rows.iter().find(|row| row["is_promised"] == true).unwrap();
    lab.run_line(&format!("{WORST} {options}"))
        .out_has(top["runs"][0]["file"].as_str().unwrap());
}

#[test]
fn a_fault_that_mainly_stalls_readers_gets_a_row() {
    let lab =
        lab_with("request.timeout.ms = 2000\n[[consumer]]\nname = 'reader'\ntopic = 'orders'\n");
    let rows = ranking_of(
        &lab,
        "--set fuzz.length.max=40s --set min.insync.replicas=1",
    );
    let row = rows
        .iter()
        .find(|row| row["faults"][0] == "leader-cut-from-controller")
        .unwrap();
    assert_eq!(row["is_rest"], false);
    assert!(
        row["runs"][0]["why"]
            .as_str()
            .unwrap()
            .ends_with("readers wait longest")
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
    lab.run_line(&format!("{WORST} {pairs}"))
        .code(0)
        .out_has("Losses that Kafka does not promise to prevent");

    let names = lab.names("w");
    let loses = |name: &&String| name.starts_with("followers-crash+leader-disk-loss");
    let saved = format!("w/{}", names.iter().find(loses).expect("it has a row"));
    assert!(lab.read(&saved).contains("allow = [\"disk-loss\"]"));
    // Both followers are most of this cluster, so the row has a `*`.
    let options = "--strict --no-files --allow not-simulated.controller-loss";
    lab.run_line(&format!("isrlab replay {saved} {options}"))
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
fn more_equal_brokers_add_no_case() {
    let lab = lab_with("");
    let cases = |brokers: u32| {
        let size = format!("--set brokers={brokers} --set topic.orders.partitions={brokers}");
        lab.run_line(&format!("{WORST} --set fuzz.kinds=crash {size}"))
            .code(0);
        lab.rows("w/worst.csv").len()
    };
    assert_eq!(cases(30), cases(3));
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
    assert!(lab.read("w/ranking.svg").contains("audit-0: "));
}

#[test]
fn profiles_are_compared_on_the_same_brokers_and_with_their_readers() {
    let lab = lab_with(
        "[[topic]]\nname = 'audit'\nreplicas = [2, 3]\n\
         [[producer]]\nname = 'auditor'\ntopic = 'audit'\nrate = '2/s'\n\
         [[consumer]]\nname = 'reader'\ntopic = 'orders'\n",
    );
    let profiles = "--profile kafka-4.3 --profile kafka-4.4";
    let got = lab.run_line(&format!("{WORST} --set fuzz.kinds=pause {profiles}"));
    // Both versions have the same reasons, so no row names a profile.
    assert!(!got.out.contains("kafka-4.3:"), "{}", got.shown());
    got.code(0).out_has("readers");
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
    lab.run_line(&format!("{gate} --set fuzz.kinds=partition"))
        .code(1)
        .out_has("fuzz.kinds");
    assert!(lab.read("j.xml").contains("<failure"));

    lab.run_line(&format!("{gate} --set fuzz.kinds=crash"))
        .code(0);
    assert!(!lab.read("j.xml").contains("<failure"));
}

#[test]
fn the_best_value_of_a_setting_comes_first() {
    let lab = lab_with("");
    let crashes = "--set fuzz.kinds=crash --set min.insync.replicas=1";
    let got = lab.run_line(&format!(
        "{WORST} {crashes} --vary broker.session.timeout.ms=12s,4s"
    ));
    let row = |value: &str| {
        let mut lines = got.out.lines();
        let row = lines.position(|line| line.trim_start().replace(' ', "").starts_with(value));
        row.unwrap_or_else(|| panic!("{}", got.shown()))
    };
    assert!(row("4s") < row("12s"), "{}", got.shown());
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
