//! The time for which a reported lag is wrong, and the comparison of formulas on it.

use crate::common::Lab;

fn lab() -> Lab {
    Lab::with_files_of("cli/tests/formulas")
}

/// The samples in `lag.csv` give 26.1 s and 0.5 s. They are 100 ms apart, and the metric is exact.
#[test]
fn a_sweep_compares_a_formula_with_kafkas() {
    let got = lab()
        .run_line("isrlab sweep purge.toml --rule clamp.toml --seeds 30 --no-files --format json")
        .code(0)
        .out_has("off by over 100 records")
        .out_has("difference from")
        .json();

    let formulas = got["cells"][0]["formulas"].as_array().unwrap();
    let of = |name| {
        formulas
            .iter()
            .find(|formula| formula["name"] == name)
            .unwrap()
    };
    for (name, expected_ms) in [("kip-1226", 26_100.0), ("clamp", 500.0)] {
        let mean = of(name)["metrics"]["reported_lag_wrong_ms"]["mean"]
            .as_f64()
            .unwrap();
        assert!((mean - expected_ms).abs() < 100.0, "{name}: {mean}");
    }
    assert_eq!(
        of("clamp")["differences"]["reported_lag_wrong_ms"]["result"],
        "lower"
    );
}

#[test]
fn the_table_and_the_figure_agree_on_a_lag_that_reaches_0_late() {
    let lab = lab();
    lab.run_line("isrlab replay purge.toml --rule clamp.toml --out o")
        .code(0)
        .out_has("kip-1226 is off by up to 1,405, is wrong for 22.")
        .out_has("reaches 0 late")
        .out_lacks("stays at");
    assert!(
        lab.read("o/lag.svg")
            .contains("kip-1226 reaches 0 late, clamp ends at 0")
    );
}

#[test]
fn the_tolerance_decides_what_is_wrong_for_a_mirror() {
    let lab = lab();
    lab.run_line(
        "isrlab sweep kafka-14112 --vary lag.tolerance=0,100000 --plot reported_lag_wrong_ms --out o",
    )
    .code(0)
    .out_has("corrected-14112");

    for row in lab.rows("o/formulas.csv") {
        let wrong_ms: f64 = row["reported_lag_wrong_ms"].parse().unwrap();
        assert_eq!(wrong_ms > 0.0, row["lag.tolerance"] == "0", "{row:?}");
    }
    assert!(
        lab.read("o/formulas-reported_lag_wrong_ms.svg")
            .contains("proposed-14112")
    );
}

#[test]
fn an_expectation_limits_the_time_with_a_wrong_lag() {
    let lab = lab();
    // At 50 s, Kafka's lag is still wrong, so its time is only a lower bound.
    for (formula, limit, options, code) in [
        ("clamp", "2s", "", 0),
        ("kip-1226", "2s", "", 1),
        ("kip-1226", "40s", "", 0),
        ("kip-1226", "40s", "--duration 50s", 3),
    ] {
        let expectation = format!(
            "expect = [{{ that = 'right', of = 'formula {formula}', holds = 'reported_lag_wrong_ms <= {limit}' }}]"
        );
        lab.write("test.toml", lab.read("purge.toml") + &expectation);
        lab.run_line(&format!(
            "isrlab replay test.toml --rule clamp.toml --seed 1 --no-files {options}"
        ))
        .code(code);
    }
}
