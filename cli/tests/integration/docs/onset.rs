//! The measured and the predicted rate at which the rule before KAFKA-4485 begins to remove healthy followers.

use isrlab_reports::figure::{self, Data, Series};
use isrlab_runner::{Driver, Plan, cores, no_table, threshold};
use isrlab_scenarios::Scenario;
use snapbox::{assert_data_eq, file};

use crate::common::Lab;

/// The command of `docs/findings/isr.md`.
pub(super) const COMMAND: &str = "isrlab sweep flapping-map --profile pre-4485 \
                                  --find producer.p.arrivals.rate=50/s..3000/s --where \"isr_shrinks > 0\"";

/// Returns the requests per second at which half of the runs of `flapping-map` remove a follower.
///
/// It follows from the scenario's settings alone. Let λ be the request rate, r the round trip, T the value of
/// `replica.lag.time.max.ms`, and D the length of the run.
///
/// 1. Requests arrive independently, so a round trip has no new record with probability e^(−λr).
/// 2. A follower makes T / r round trips within T. It is removed if all have a new record, which has the probability
///    p = (1 − e^(−λr))^(T/r).
/// 3. The leader checks two followers every T, and the first check is too early to remove one. So a run has
///    n = 2 (D / T − 1) chances of a removal.
/// 4. Half of the runs have none if (1 − p)^n = 1/2.
pub(super) fn predicted_rate(round_trip_ms: f64) -> f64 {
    const LAG_TIME_S: f64 = 10.0;
    const DURATION_S: f64 = 60.0;
    const FOLLOWERS: f64 = 2.0;

    let round_trip_s = round_trip_ms / 1e3;
    let chances = FOLLOWERS * (DURATION_S / LAG_TIME_S - 1.0);
    let removal = 1.0 - 0.5_f64.powf(1.0 / chances);
    -(1.0 - removal.powf(round_trip_s / LAG_TIME_S)).ln() / round_trip_s
}

#[test]
#[ignore = "a large sweep: .ci/full searches"]
fn the_measured_curve_follows_the_prediction_and_is_in_the_documentation() {
    let scenario = Scenario::from_library("flapping-map").unwrap();
    let condition = scenario.condition("isr_shrinks > 0", "--where").unwrap();
    let plan = Plan {
        profiles: scenario.profiles()[..1].to_vec(),
        threads: cores(),
        ..Plan::replay(scenario, "flapping-map")
    };
    let plan = plan.into_sweep(&[""; 0], None).unwrap();
    let range = "producer.p.arrivals.rate=50/s..3000/s";
    let plan = plan.with_find(range, Some(condition)).unwrap();

    let strategy = threshold::FindThresholds::default();
    let (results, thresholds) = Driver::default().run(&plan, strategy, no_table).unwrap();

    let number = |axis: usize, value: usize| plan.axes[axis].values()[value].number().unwrap();
    let mut rates = Vec::new();
    for (latency, threshold) in thresholds.iter().enumerate() {
        let Some(threshold::Answer::Found { value, .. }) = threshold.answer else {
            panic!("{threshold:?}");
        };
        let (measured, predicted) = (number(1, value), predicted_rate(2.0 * number(0, latency)));
        println!(
            "{} runs: {measured}/s, predicted {predicted:.1}/s",
            threshold.runs()
        );
        // The search is within 4 %. Round trips vary by 14 %, and short ones help a follower, which adds up to 6 %.
        assert!((0.96..=1.10).contains(&(measured / predicted)));
        rates.push((measured, predicted));
    }

    // The figure has logarithms, scaled to its own range. Its first and last point give that scale.
    let mut curve = figure::of_thresholds(&results, &thresholds).remove(0);
    let series = &mut curve.panels[0].rows[0].series;
    let points = series.iter().find_map(|series| match &series.data {
        Data::Line { parts, .. } => Some(parts[0].clone()),
        _ => None,
    });
    let points = points.unwrap();
    let last = points.len() - 1;
    let scale = (points[0].1 - points[last].1) / (rates[0].0 / rates[last].0).ln();
    let prediction = points
        .iter()
        .zip(rates)
        .map(|(&(x, y), (measured, predicted))| (x, Some(y + scale * (predicted / measured).ln())));
    series.push(Series::line("prediction", ("#1b1f23", "6 2"), prediction));
    assert_data_eq!(
        curve.svg_file().1,
        file!["../../../../docs/findings/flapping-onset.svg"].raw()
    );
}

#[test]
#[ignore = "a large sweep: .ci/full searches"]
fn one_command_finds_the_onset_for_three_latencies() {
    let lab = Lab::new();
    let text = "title = 'Healthy followers under Poisson load'
duration = '120s'
brokers = 3
compare = ['pre-4485']
settings = { 'replica.lag.time.max.ms' = '10s' }
topic = [{ name = 't', replication.factor = 3 }]
producer = [{ name = 'p', arrivals = { kind = 'poisson', rate = '150/s' }, records.per.request = 1, acks = 1 }]
";
    lab.write("paper.toml", text);
    lab.run_line(
        "isrlab sweep paper.toml --find producer.p.arrivals.rate=5/s..5000/s --where 'isr_shrinks > 0' \
         --vary link.follower.latency=10ms,30ms,100ms --out out",
    )
    .code(0);

    // These values are from a probit fit to ordinary sweeps.
    let rows = lab.rows("out/thresholds.csv");
    for (index, wanted) in [252.0, 66.0, 14.0].into_iter().enumerate() {
        let found: f64 = rows[index]["producer.p.arrivals.rate_per_s"]
            .parse()
            .unwrap();
        println!("{:?}", rows[index].values());
        assert!((found / wanted - 1.0).abs() < 0.05, "{found}, {wanted}");
    }
}
