//! Two properties of `isrlab worst` on random small clusters: its numbers are maximums, and it misses no fault.

use std::collections::BTreeMap;

use proptest::prelude::*;
use proptest::sample::select;
use proptest::test_runner::TestRunner;
use serde_json::Value;

use crate::common::*;

type Row = BTreeMap<String, String>;

const KINDS: [&str; 10] = [
    "crash",
    "shutdown",
    "pause",
    "power-loss",
    "disk-loss",
    "slow-disk",
    "isolation",
    "cut-from-brokers",
    "cut-from-controller",
    "cut-from-clients",
];
const LIMITED: [(&str, &str); 8] = [
    ("unavailable_ms_max", ""),
    ("unavailable_ms_max", "of = 'producer p1', "),
    ("produce_wait_ms_max", ""),
    ("records_failed", ""),
    ("records_failed", "of = 'producer p0', "),
    ("records_lost", ""),
    ("consumer_gap_ms_max", ""),
    ("consumer_lag_max", ""),
];

/// Returns the keys of a producer of a topic with two partitions or more.
fn producers() -> impl Strategy<Value = String> {
    let load = select(vec![
        "rate = '4/s'",
        "arrivals = { kind = 'poisson', rate = '6/s' }",
        "arrivals = { kind = 'ramp', from = 1, to = 12, over = '25s' }",
        "arrivals = { kind = 'ramp', from = 12, to = 2, over = '25s' }",
        "arrivals = { kind = 'on-off', rate = '10/s', on = '6s', off = '17s' }",
        "arrivals = { rate = '8/s', first = '14s', until = '30s' }",
    ]);
    let partition = select(vec!["", ", partition = 1", ", partition = 'round-robin'"]);
    let settings = select(vec![
        "",
        ", acks = 1",
        ", delivery.timeout.ms = '4s', request.timeout.ms = '2s'",
    ]);
    (load, partition, settings)
        .prop_map(|(load, partition, settings)| [load, partition, settings].concat())
}

/// Returns a scenario without faults and expectations, and its number of brokers.
fn clusters() -> impl Strategy<Value = (String, u32)> {
    let profile = select(vec!["kafka-2.8", "kafka-3.9", "kafka-4.4"]);
    let voters = select(vec!["[1, 2, 3]", "['rack a', 'rack b', 'rack c']"]);
    let topics = [(2..5u32, 2..4u32), (2..5, 2..4)];
    let consumer = select(vec!["", ", partition = 1", ", rate = '20/s'"]);
    let parts = (
        3..7u32,
        profile,
        voters,
        1..3u32,
        topics,
        [producers(), producers()],
        consumer,
    );
    parts.prop_map(|(brokers, profile, voters, min_isr, topics, producers, consumer)| {
        let voters = if profile == "kafka-2.8" { String::new() } else { format!("controller.voters = {voters}") };
        let [(a, a_copies), (b, b_copies)] = topics;
        let [first, second] = producers;
        let text = format!(
            "title = 't'\nduration = '45s'\nbrokers = {brokers}\nracks = ['a', 'b', 'c']\ncompare = '{profile}'\n{voters}
            settings = {{ min.insync.replicas = {min_isr} }}
            topic = [{{ name = 'a', partitions = {a}, replication.factor = {a_copies} }}, {{ name = 'b', partitions = {b}, replication.factor = {b_copies} }}]
            producer = [{{ name = 'p0', topic = 'a', {first} }}, {{ name = 'p1', topic = 'b', {second} }}]
            consumer = [{{ name = 'c', topic = 'b'{consumer} }}]\n"
        );
        (text, brokers)
    })
}

fn limit((metric, of): (&str, &str), value: f64) -> String {
    let unit = if metric.contains("_ms") { "ms" } else { "" };
    format!(
        "expect = [{{ that = 'limit', {of}holds = '{metric} <= {}{unit}' }}]\n",
        value.floor()
    )
}

fn maximum<'a>(rows: impl Iterator<Item = &'a Row>, column: &str) -> Option<f64> {
    rows.filter_map(|row| row[column].parse().ok())
        .reduce(f64::max)
}

/// Whether `text` has the value of a column, however it is rounded.
fn shows(text: &str, column: &str, value: f64) -> bool {
    let text = text.replace(',', "");
    let words = Vec::from_iter(text.split_whitespace().chain([""]));
    words.windows(2).any(|pair| {
        let number = pair[0].trim_start_matches('≥').trim_end_matches('!');
        let scale = if column.contains("_ms") && pair[1] == "s" {
            1e3
        } else {
            1.0
        };
        let digit = 0.1f64.powi(
            number
                .split_once('.')
                .map_or(0, |(_, decimals)| decimals.len() as i32),
        );
        number
            .parse()
            .is_ok_and(|shown: f64| (shown - value / scale).abs() <= 0.5001 * digit)
    })
}

/// Returns the contents of the elements that start with `open`, without their tags.
fn elements(markup: &str, open: &str, close: &str) -> Vec<String> {
    let contents = markup
        .split(open)
        .skip(1)
        .map(|rest| rest.split(close).next().unwrap());
    let texts = contents.map(|content| {
        content
            .split('<')
            .map(|part| part.split_once('>').map_or("", |(_, text)| text))
    });
    texts.map(|texts| Vec::from_iter(texts).join(" ")).collect()
}

fn each_number_is_a_maximum(cases: u32) {
    let options = select(vec![
        "",
        "",
        "--faults 2",
        "--faults 2 --profile kafka-3.9 --profile kafka-4.4",
        "--vary replica.lag.time.max.ms=5s,30s",
    ]);
    let inputs = (
        clusters(),
        select(&KINDS[..]),
        select(&LIMITED[..]),
        0.0..20_000f64,
        options,
    );
    check(
        cases,
        inputs,
        |((cluster, _), kind, limited, value, options)| {
            let lab = Lab::new();
            lab.write("c.toml", cluster + &limit(limited, value));
            let line = format!(
                "isrlab worst c.toml --seeds 2 --set fuzz.kinds=shutdown,{kind} --set fuzz.length.max=20s {options}"
            );
            let results = lab
                .run_line(&format!("{line} --out w --format json"))
                .json();
            let (runs, page) = (lab.rows("w/worst.csv"), lab.read("w/report.html"));
            let tallies = results["ranking"].as_array().unwrap();
            let table = elements(
                page.split("id=\"ranking\"")
                    .nth(1)
                    .unwrap()
                    .split("</section>")
                    .next()
                    .unwrap(),
                "<tr",
                "</tr>",
            );
            // If no fault does harm, there is no table and no chart.
            let has_rows = !tallies.is_empty();
            assert_eq!(lab.path("w/ranking.svg").exists(), has_rows);
            let chart = has_rows.then(|| lab.read("w/ranking.svg"));
            let bars = elements(&chart.unwrap_or_default(), "<text", "</text>").join(" ");

            let is_varied = options.contains("--vary");
            let rows = tallies.chunk_by(|one, next| !is_varied && one["fault"] == next["fault"]);
            assert_eq!(rows.clone().count() + usize::from(has_rows), table.len());
            for (row, cells) in rows.zip(table.iter().skip(1)) {
                for tally in row {
                    let is_own = |run: &&Row| match tally["settings"][0].as_str() {
                        Some(setting) => {
                            setting.ends_with("=5s")
                                == run["replica.lag.time.max.ms"].starts_with('5')
                        }
                        None => {
                            tally["fault"] == *run["fault"] && tally["profile"] == *run["profile"]
                        }
                    };
                    assert_eq!(tally["runs"], runs.iter().filter(is_own).count());

                    let columns = runs[0].keys().filter(|name| tally[name].is_f64());
                    for column in columns.clone() {
                        let highest = maximum(runs.iter().filter(is_own), column).unwrap();
                        assert!(
                            (highest - tally[column].as_f64().unwrap()).abs() < 1e-5,
                            "{column}"
                        );
                        assert!(
                            highest == 0.0 || shows(cells, column, highest),
                            "{column} in {cells}"
                        );
                    }
                    let mut times = columns.filter(|column| column.contains("_ms"));
                    assert!(times.any(|column| shows(
                        &bars,
                        column,
                        tally[column].as_f64().unwrap()
                    )));
                }
            }

            // A single fault without a row has done no harm.
            for run in runs
                .iter()
                .filter(|run| !is_varied && !run["fault"].contains('+'))
            {
                let has_row = tallies.iter().any(|tally| tally["fault"] == *run["fault"]);
                let is_harmless = ["records_lost", "records_failed", "unavailable_ms_max"]
                    .iter()
                    .all(|column| maximum([run].into_iter(), column) <= Some(0.0));
                assert!(has_row || is_harmless, "{run:?}");
            }
            if options.contains("--faults") {
                assert_map_has_the_maximums(&lab, &runs);
            }
        },
    );
}

/// Compares the cells of `pairs.svg` with the runs of each first fault and kind of second fault.
fn assert_map_has_the_maximums(lab: &Lab, runs: &[Row]) {
    let mut groups: BTreeMap<_, Vec<&Row>> = BTreeMap::new();
    for run in runs {
        if let Some((first, second)) = run["fault"].split_once('+') {
            let kind = KINDS.iter().find(|kind| second.contains(*kind));
            groups
                .entry((&run["profile"], first, kind))
                .or_default()
                .push(run);
        }
    }
    let mut texts = elements(&lab.read("w/pairs.svg"), "<text", "</text>");
    for (cell, runs) in groups {
        let wanted = match maximum(runs.iter().copied(), "records_lost") > Some(0.0) {
            true => "loss".to_owned(),
            false => format!(
                "{:.0} s",
                maximum(runs.into_iter(), "unavailable_ms_max").unwrap_or(0.0) / 1e3
            ),
        };
        let found = texts
            .iter()
            .position(|text| text.trim().trim_start_matches('≥') == wanted);
        texts.swap_remove(found.unwrap_or_else(|| panic!("{cell:?} lacks {wanted}")));
    }
}

/// Returns the keys of a fault of a kind of `fuzz.kinds`, on a broker or else on rack `a`, `b` or `c`.
fn fault(kind: &str, broker: Option<u32>, rack: u32, brokers: u32, length_s: u32) -> String {
    let name = ["a", "b", "c"][rack as usize];
    let is_hit = |id: &u32| broker.map_or((id - 1) % 3 == rack, |broker| broker == *id);
    let (hit, others): (Vec<_>, Vec<_>) = (1..=brokers).partition(is_hit);
    let target = broker.map_or(format!("rack = '{name}'"), |id| format!("broker = {id}"));
    let cut =
        |to: String| format!("kind = 'partition', from = {hit:?}, to = {to}, for = '{length_s}s'");
    match kind {
        "isolation" if broker.is_none() => {
            format!("kind = 'partition', from = ['rack {name}'], for = '{length_s}s'")
        }
        "isolation" => format!("kind = 'partition', from = {hit:?}, for = '{length_s}s'"),
        "cut-from-brokers" => cut(format!("{others:?}")),
        "cut-from-controller" => cut("['controller']".to_owned()),
        "cut-from-clients" => cut("['p0', 'p1', 'c']".to_owned()),
        "pause" => format!("kind = 'pause', {target}, for = '{length_s}s'"),
        "slow-disk" => format!("kind = 'slow-disk', extra = '2s', {target}, for = '{length_s}s'"),
        _ => format!("kind = '{kind}', {target}, restart.after = '{length_s}s'"),
    }
}

fn no_fault_is_missed(cases: u32) {
    let faults = (
        select(&KINDS[..]),
        prop::option::weighted(0.7, 0..60u32),
        0..3u32,
        20..40u32,
        5..45u32,
    );
    check(
        cases,
        (clusters(), faults, 0..LIMITED.len()),
        |((cluster, brokers), drawn, first_limited)| {
            let (kind, broker, rack, length_s, at_s) = drawn;
            let broker = broker
                .or((kind == "disk-loss").then_some(rack))
                .map(|number| 1 + number % brokers);
            let keys = fault(kind, broker, rack, brokers, length_s);
            let lab = Lab::new();
            lab.write(
                "r.toml",
                format!("{cluster}fault = [{{ name = 'f', at = '{at_s}s', {keys} }}]"),
            );
            // As in `worst`, the load outlasts the fault. A load that stops within it can leave a consumer waiting for longer.
            lab.run_line("isrlab sweep r.toml --seeds 10 --duration 100s --out r");

            // The limit is on the first metric that the fault raises in every seed.
            let lowest = |&(metric, of): &(&str, &str)| {
                let mut rows = lab.rows(if of.is_empty() {
                    "r/summary.csv"
                } else {
                    "r/producers.csv"
                });
                rows.retain(|row| of.is_empty() || of.contains(&row["producer"]));
                rows.iter()
                    .map(|row| row[metric].parse().unwrap_or(0.0))
                    .fold(f64::INFINITY, f64::min)
            };
            let mut candidates = LIMITED
                .iter()
                .cycle()
                .skip(first_limited)
                .take(LIMITED.len());
            let limited = candidates
                .find(|limited| lowest(limited) > 0.0)
                .expect("each record waits");
            lab.write("c.toml", cluster + &limit(*limited, lowest(limited) / 1.25));

            let target = if broker.is_some() { "broker" } else { "rack" };
            let options = format!(
                "--set fuzz.kinds={kind} --set fuzz.targets={target} --set fuzz.length.max={length_s}s"
            );
            let results: Value = lab
                .run_line(&format!(
                    "isrlab worst c.toml {options} --no-files --format json"
                ))
                .json();
            let limit = total(&results, "limit");
            assert!(
                limit["outcome"] == "failed" || limit["left_out"].is_object(),
                "{}{}\n{}",
                lab.read("c.toml"),
                keys,
                results["text"].as_str().unwrap()
            );
        },
    );
}

/// Tests some inputs. They are always the same, unless `PROPTEST_RNG_SEED` chooses others.
fn check<S: Strategy>(cases: u32, inputs: S, test: impl Fn(S::Value)) {
    let mut config = ProptestConfig {
        cases,
        max_shrink_iters: 0,
        failure_persistence: None,
        ..ProptestConfig::default()
    };
    if std::env::var_os("PROPTEST_RNG_SEED").is_none() {
        config.rng_seed = prop::test_runner::RngSeed::Fixed(1);
    }
    let result = TestRunner::new(config).run(&inputs, |input| {
        test(input);
        Ok(())
    });
    result.unwrap();
}

#[test]
fn each_number_of_a_few_clusters_is_a_maximum() {
    each_number_is_a_maximum(2);
}

#[test]
#[ignore = "slow: .ci/full searches"]
fn each_number_of_many_clusters_is_a_maximum() {
    each_number_is_a_maximum(100);
}

#[test]
fn no_fault_of_a_few_clusters_is_missed() {
    no_fault_is_missed(2);
}

#[test]
#[ignore = "slow: .ci/full searches"]
fn no_fault_of_many_clusters_is_missed() {
    no_fault_is_missed(300);
}
