//! Counterexamples of the timestamp models.

use isrlab_checker::{Options, Report, Verdict, check};
use isrlab_models::timestamps::{TimestampConstants, TimestampVariant, Timestamps};

fn report(variant: &str, constants: TimestampConstants) -> Report {
    let variant = TimestampVariant::ALL
        .into_iter()
        .find(|known| known.name == variant)
        .expect("a variant");
    check(
        &Timestamps::new(variant, constants).expect("within range"),
        &Options::default(),
        &mut |_| {},
    )
}

#[test]
fn a_counterexample_names_the_clocks_and_the_timestamps() {
    let report = report("append-2024", TimestampConstants::new(2, 2, 1));
    let property = report
        .properties
        .iter()
        .find(|property| property.name == "append-time-rises")
        .unwrap();
    assert_eq!(property.verdict, Verdict::Violated);
    let text = serde_json::to_string(property.counterexample.as_ref().unwrap()).unwrap();
    for part in [
        "leadership moves from broker 1 to broker 2",
        "broker 1, whose clock reads 1, appends a batch",
        "The record at offset 0 has the time 1, and the next one has the earlier time 0.",
    ] {
        assert!(text.contains(part), "{part}\n{text}");
    }
}
