//! `sweep --find`. The unit tests of `runner/src/search/threshold` count how often its intervals cover.

use crate::common::{Got, Lab, unwrapped};

/// A producer with a constant rate, whose runs are nearly the same in all seeds.
const STEP: &str = "title = 'step'
duration = '300ms'
brokers = 1
compare = ['kafka-4.4']
topic = [{ name = 't', replicas = [1] }]
producer = [{ name = 'p', rate = '20/s', acks = 1, record.bytes = 500 }]
";
const SIZE: &str = "--find producer.p.max.request.size=100..2000";
/// A record of [`STEP`] needs a request of 561 bytes. A narrow range around that takes few runs.
const NEAR_SIZE: &str = "--find producer.p.max.request.size=555..565";

fn sweep(lab: &Lab, options: &str) -> Got {
    lab.write("s.toml", STEP);
    lab.run_line(&format!("isrlab sweep s.toml {options}"))
}

#[test]
fn a_step_lies_between_two_values_of_the_key() {
    let lab = Lab::new();
    let options = "--where 'records_failed > 0' --vary producer.p.record.bytes=300,600";
    let got = sweep(&lab, &format!("{SIZE} {options} --out out --junit out.xml")).code(0);
    assert!(got.verdict().starts_with("Done. "), "{}", got.shown());
    assert!(!lab.read("out.xml").contains("<failure"));
    assert!(lab.read("out/thresholds.svg").contains("Bands are"));

    let rows = lab.rows("out/thresholds.csv");
    assert_eq!(rows.len(), 2);
    for row in rows {
        let number = |ending: &str| -> u32 {
            let column = format!("producer.p.max.request.size{ending}");
            row[&column].parse().unwrap()
        };
        assert_eq!(row["result"], "falling");
        assert_eq!(
            (number("_low"), number("_high")),
            (number(""), number("") + 1)
        );

        // Ordinary runs confirm both sides.
        let record = format!(
            "--set producer.p.record.bytes={}",
            row["producer.p.record.bytes"]
        );
        let sizes = format!(
            "--vary producer.p.max.request.size={},{}",
            number("_low"),
            number("_high")
        );
        sweep(&lab, &format!("{record} {sizes} --out sides")).code(0);
        let runs = lab.rows("sides/summary.csv");
        let has_failed = runs.iter().map(|run| run["records_failed"] != "0");
        assert_eq!(has_failed.collect::<Vec<_>>(), [true, false]);
    }
}

#[test]
#[ignore = "slow: .ci/run"]
fn without_a_condition_it_names_a_value_at_which_new_seeds_pass() {
    let lab = Lab::new();
    let expect = "expect = [{ that = 'few records', holds = 'records_offered <= 10' }]";
    lab.write("t.toml", format!("{STEP}{expect}"));
    let line = "isrlab sweep t.toml --find producer.p.rate=0/s..100/s --out out --format json";
    let results = lab.run_line(line).code(0).json();
    assert_eq!(results["verdict"], "Done.");

    // A run has 11 records in every seed from 11 / 300 ms on, and in none up to 10 / 300 ms.
    let threshold = &results["thresholds"][0];
    let number = |value: &serde_json::Value| value.as_f64().unwrap();
    assert!(
        (33.4..36.6).contains(&number(&threshold["value"])),
        "{threshold}"
    );
    let passing = &threshold["passing"];
    assert!(
        (32.5..33.6).contains(&number(&passing["value"])),
        "{threshold}"
    );

    let text = results["text"].as_str().unwrap();
    let repeat = text
        .lines()
        .find_map(|line| line.trim().strip_prefix("repeat "));
    lab.run_line(repeat.unwrap().trim()).code(1);
    let figure = lab.read("out/threshold-runs.svg");
    assert!(figure.contains("1 to 4 runs") && figure.contains("20 or more runs"));

    let got = lab.run_line("isrlab sweep t.toml --find producer.p.rate=50/s..100/s --no-files");
    let count = "in 2 of 2 seeds at that value";
    assert!(unwrapped(&got.out).contains(count), "{}", got.shown());

    let (rate, first) = (&passing["value"], &passing["seeds"]["first"]);
    let options = format!("--set producer.p.rate={rate}/s --seed {first} --seeds 50");
    lab.run_line(&format!("isrlab sweep t.toml {options} --no-files"))
        .code(0);
}

#[test]
fn no_threshold_and_several_give_no_number() {
    let lab = Lab::new();
    for (condition, code, result, text) in [
        ("records_offered > 1000", 0, "never", "not up to 100/s"),
        ("records_offered < 1000", 0, "always", "at every value"),
        (
            "records_offered > 5 && records_offered < 15",
            3,
            "several",
            "more than one threshold",
        ),
        (
            "reported_lag_max > 5",
            3,
            "unclear",
            "could not decide the condition",
        ),
    ] {
        let options = format!("--find producer.p.rate=10/s..100/s --where '{condition}' --out out");
        let got = sweep(&lab, &options).code(code);
        assert!(unwrapped(&got.out).contains(text), "{}", got.shown());

        let row = &lab.rows("out/thresholds.csv")[0];
        assert_eq!(row["result"], result);
        for ending in ["", "_low", "_high"] {
            assert_eq!(row[&format!("producer.p.rate_per_s{ending}")], "");
        }
    }
}

#[test]
fn no_threshold_speaks_only_of_the_majority() {
    for (condition, wanted) in [
        (
            "records_offered > 1000",
            "fewer than half of the seeds have records_offered > 1000 throughout the range \
             (0 of 5 at 10/s and 0 of 5 at 100/s). That does not mean none",
        ),
        (
            "records_offered < 1000",
            "more than half of the seeds have records_offered < 1000 throughout the range \
             (5 of 5 at 10/s and 5 of 5 at 100/s). That does not mean all",
        ),
    ] {
        let options =
            format!("--find producer.p.rate=10/s..100/s --where '{condition}' --no-files");
        let got = sweep(&Lab::new(), &options).code(0);
        assert!(unwrapped(&got.out).contains(wanted), "{}", got.shown());
    }
}

#[test]
fn several_thresholds_are_roughly_located() {
    let options = "--find producer.p.rate=10/s..100/s --no-files \
                   --where 'records_offered > 5 && records_offered < 15'";
    let got = sweep(&Lab::new(), options).code(3);
    let (_, rest) = got.out.split_once("more than one (near ").unwrap();
    let (changes, _) = rest.split_once("/s)").unwrap();
    let (first, second) = changes.split_once("/s and ").unwrap();

    // The majority changes at 5.5 and at 14.5 records in 300 ms.
    for (found, records) in [(first, 5.5), (second, 14.5)] {
        let ratio = found.parse::<f64>().unwrap() * 0.3 / records;
        assert!((0.8..1.25).contains(&ratio), "{changes}");
    }
}

#[test]
fn the_table_and_the_curve_say_that_a_profile_ignores_a_key() {
    let lab = Lab::new();
    let options = "--where 'records_failed > 0' --vary broker.session.timeout.ms=6s,9s \
                   --profile kafka-2.8 --out out";
    let note = "kafka-2.8 ignores broker.session.timeout.ms";
    sweep(&lab, &format!("{NEAR_SIZE} {options}"))
        .code(0)
        .out_has(note);
    assert!(lab.read("out/thresholds.svg").contains(note));
}

#[test]
fn a_varied_rate_keeps_its_unit() {
    let options =
        format!("{NEAR_SIZE} --where 'records_failed > 0' --vary producer.p.rate=10/s,20/s");
    sweep(&Lab::new(), &format!("{options} --no-files"))
        .code(0)
        .out_has("20/s");
}

#[test]
fn a_range_from_zero_begins_at_the_first_value_that_the_key_accepts() {
    let options = "--find replica.lag.time.max.ms=0..30s --where 'isr_shrinks > 0' --no-files";
    sweep(&Lab::new(), options)
        .code(0)
        .out_has("There is no threshold from 500 ms to 30 s: fewer than half");
}

#[test]
fn bad_ranges_and_conditions_are_refused() {
    let lab = Lab::new();
    for (options, message) in [
        (
            "--find producer.p.rate=9/s..1/s",
            "--find producer.p.rate=9/s..1/s: does not rise",
        ),
        (
            "--find producer.p.rate=1..9",
            "--find: producer.p.rate: is an integer",
        ),
        ("--find nothing=1..9", "--find: nothing: cannot be set"),
        (
            "--find brokers=1..3 --vary brokers=1,2",
            "both --find and --vary",
        ),
        (
            "--find settings.min.insync.replicas=1..3 --vary min.insync.replicas=1,2",
            "is varied twice",
        ),
        ("--find brokers=1..3 --seeds 5", "cannot be used with"),
        (
            "--find brokers=1..3 --where 'isr_shrink > 0'",
            "did you mean \"isr_shrinks\"",
        ),
        (
            "--find brokers=1..3 --where 'isr_shrinks >= 0'",
            "--where: is true for every",
        ),
        ("--where 'isr_shrinks > 0'", "--find <KEY=LOW..HIGH>"),
    ] {
        sweep(&lab, options).code(2).err_has(message);
    }
}

#[test]
fn the_table_has_a_key_as_typed_and_the_figure_names_the_metric() {
    let lab = Lab::new();
    let latency = "--set 'link.follower.latency={kind=\"log-normal\",median=\"1ms\",sigma=0.1}'";
    let vary = "--vary link.follower.latency.median=1ms,3ms";
    let options = format!("{NEAR_SIZE} --where 'records_failed > 0' {latency} {vary} --out out");
    let out = sweep(&lab, &options).code(0).out;
    let rows = out.lines().skip_while(|line| !line.starts_with('─'));
    let cells: Vec<Vec<&str>> = rows
        .skip(1)
        .take(2)
        .map(|row| row.split_whitespace().take(3).collect())
        .collect();
    assert_eq!(cells, [["1ms", "2", "ms"], ["3ms", "6", "ms"]], "{out}");

    let figure = lab.read("out/thresholds.svg");
    assert!(figure.contains("records failed &gt; 0"), "{figure}");
}
