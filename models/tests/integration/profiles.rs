//! Searches each profile of the lag and timestamp models at the smallest bounds that show what sets it apart.
//!
//! The tables in `models/expected` have larger bounds, and only slow tests compare them with the models.

use std::collections::BTreeSet;

use isrlab::model_args::ModelArgs;
use isrlab_checker::Verdict;

use crate::command::results;

/// Searches one profile under one condition, with further `options`. Returns the violated properties.
pub(crate) fn violated(
    check: &str,
    profile: &str,
    condition: &str,
    options: &str,
) -> BTreeSet<String> {
    let line = format!("{check} --profile {profile} --condition {condition} {options}");
    let results = results(&line);
    assert_eq!(results.reached_limit(), None, "{line}");

    // A check of a lag also searches the model without faults.
    let cells = results.matrix.into_iter();
    let cells = cells.filter(|cell| cell.condition.as_deref() == Some(condition));
    let cells: Vec<_> = cells.collect();
    assert!(!cells.is_empty(), "{line}");

    let violations = cells
        .into_iter()
        .filter(|cell| cell.verdict == Verdict::Violated);
    violations.map(|cell| cell.property).collect()
}

/// One search, and its result.
struct Case {
    profile: &'static str,
    condition: &'static str,
    options: &'static str,
    /// The names of all violated properties, separated by spaces.
    violates: &'static str,
}

/// Runs the cases, and checks that no profile of the check lacks one.
fn assert_results(check: &str, cases: &[Case]) {
    for case in cases {
        let expected = case.violates.split_whitespace().map(str::to_owned);
        assert_eq!(
            violated(check, case.profile, case.condition, case.options),
            expected.collect(),
            "{} under {}",
            case.profile,
            case.condition
        );
    }

    let args = ModelArgs::from_parameters(check, &[]).unwrap();
    let (_, profiles) = args.column_option();
    for profile in profiles {
        assert!(
            cases.iter().any(|case| case.profile == profile),
            "{profile}"
        );
    }
}

#[test]
fn each_formula_of_a_mirror_has_its_mistakes() {
    let without_faults = |profile, violates| Case {
        profile,
        condition: "no-fault",
        options: "--records 2",
        violates,
    };
    assert_results(
        "mirror-lag",
        &[
            without_faults("proposed-14112", "reaches-zero never-overstated"),
            without_faults("corrected-14112", ""),
            without_faults(
                "last-polled",
                "monotone rise-is-real reaches-zero never-understated never-overstated unknown-until-known",
            ),
            without_faults("end-offsets", "never-negative"),
            without_faults("end-offsets-expiring", "reaches-zero never-negative"),
            without_faults("flushed", "reaches-zero never-negative never-overstated"),
        ],
    );
}

#[test]
fn each_profile_of_a_share_group_has_its_mistakes() {
    let with_one_record = |profile, condition, violates| Case {
        profile,
        condition,
        options: "--records 1",
        violates,
    };
    assert_results(
        "share-lag",
        &[
            with_one_record("kip-1226", "no-fault", ""),
            with_one_record("kafka-4.4", "response-lost", "exact never-understated"),
            with_one_record("end-minus-start", "no-fault", "reaches-zero exact"),
            with_one_record("broken-read-order", "no-fault", "never-negative"),
            with_one_record(
                "kafka-4.2",
                "response-lost",
                "exact never-understated monotone rise-is-real count-never-falls",
            ),
            with_one_record(
                "broken-no-fencing",
                "fail-over",
                "exact never-understated start-offset-never-back",
            ),
            with_one_record(
                "bug-19476",
                "write-lost",
                "reaches-zero exact acquired-until-expiry",
            ),
            with_one_record(
                "kip-1226",
                "write-lost+deletion",
                "reaches-zero exact skips-deleted",
            ),
            with_one_record(
                "fixed-deletion",
                "write-lost+deletion",
                "reaches-zero exact",
            ),
            Case {
                profile: "bug-18494",
                condition: "fail-over",
                options: "--records 2 --writes 1 --deliveries 2",
                violates: "no-record-lost count-never-falls",
            },
            Case {
                profile: "bug-19859",
                condition: "deletion",
                options: "--records 3 --writes 1 --deliveries 1",
                violates: "start-offset-in-log reaches-zero exact start-offset-never-back count-never-falls",
            },
        ],
    );
}

#[test]
fn each_profile_of_timestamps_has_its_mistakes() {
    let with_two_records = |profile, condition, violates| Case {
        profile,
        condition,
        options: "--records 2 --max-clock 1",
        violates,
    };
    let overflows = |profile| {
        with_two_records(
            profile,
            "overflow",
            "binary-search create-time-within-limits",
        )
    };
    assert_results(
        "timestamps",
        &[
            with_two_records("proposed-3026", "overflow", "binary-search"),
            overflows("kafka-0.10"),
            overflows("kafka-0.11"),
            overflows("kafka-2.4"),
            overflows("kafka-2.5"),
            overflows("kafka-3.6"),
            overflows("kafka-4.0"),
            with_two_records("kafka-4.0", "create-time", "binary-search"),
            with_two_records(
                "kafka-4.0",
                "append-time",
                "binary-search monotone-on-election",
            ),
            with_two_records(
                "kafka-4.0",
                "clock-back",
                "binary-search monotone-on-election log-append-time-holds",
            ),
        ],
    );
}
