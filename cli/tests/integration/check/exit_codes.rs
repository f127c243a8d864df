//! All models of `isrlab check` have one rule for their marks and exit codes.

use crate::cases::run_in;
use crate::common::Lab;

/// Runs a check with a selection, and asserts its exit code. It must be 1 exactly if a guarantee has a ✗.
/// Returns the guarantees' part of the table.
#[track_caller]
fn guarantees(line: &str, code: i32) -> String {
    let got = run_in(&Lab::new(), &format!("check {line}")).code(code);
    let (_, table) = got.out.split_once("Guarantees (should hold)").expect(line);

    // Another kind of property follows, or else the legend.
    let ends = [
        "Allowed losses (",
        "Probes (",
        "✓ holds in every run.",
        "✗ is violated in some run.",
        "! is violated, but allowed.",
    ];
    let end = ends.iter().filter_map(|text| table.find(text)).min();
    let rows = &table[..end.expect(line)];
    assert_eq!(rows.contains('✗'), code == 1, "{line}: {}", got.out);
    rows.to_owned()
}

#[test]
fn the_legend_says_which_violations_do_not_fail() {
    let lab = Lab::new();
    let known = "each ✗ is known";
    run_in(&lab, "check mirror-lag").code(0).out_has(known);
    run_in(&lab, "check mirror-lag --profile flushed")
        .code(1)
        .out_lacks(known);
    run_in(&lab, "check timestamps")
        .code(0)
        .out_has("A probe's ✗ does not fail the check.");
}

#[test]
fn any_selection_fails_on_a_known_violation() {
    for line in [
        "isr --followers 1 --lag 2 --start established --behaviour diligent",
        "replication --replicas 2 --records 1",
        "mirror-lag --condition restart",
        "share-lag --records 1",
        "cluster --faults 1",
    ] {
        guarantees(line, 1);
        guarantees(&format!("{line} --allow all"), 0);
    }
    guarantees("cluster --search cleared-elr", 1);
}

#[test]
#[ignore = "slow: .ci/run"]
fn a_known_violation_fails_only_if_it_is_named() {
    let cases = [
        (
            "isr --profile post-4485 --lag 2 --start election --behaviour any",
            "earlier-commits",
        ),
        (
            "timestamps --profile kafka-4.0 --condition clock-back --max-clock 1",
            "log-append-time-holds",
        ),
        (
            "timestamps --profile kafka-4.0 --condition overflow --records 1",
            "create-time-within-limits",
        ),
        (
            "mirror-lag --profile corrected-14112 --condition restart",
            "monotone",
        ),
        (
            "mirror-lag --rule end_offset-lro-1 --condition gaps",
            "reaches-zero",
        ),
        (
            "share-lag --profile kip-1226 --condition write-lost --strict",
            "monotone",
        ),
    ];

    // The models share the code for these options, so they take turns.
    let options = ["--property", "--require"].into_iter().cycle();
    for ((line, property), option) in cases.into_iter().zip(options) {
        assert!(guarantees(line, 0).contains('!'), "{line}");
        guarantees(&format!("{line} {option} {property}"), 1);
    }

    let (line, property) = cases[1];
    guarantees(
        &format!("{line} --property {property} --allow {property}"),
        0,
    );
}

#[test]
fn only_the_named_and_the_required_properties_are_judged() {
    let line = "check mirror-lag --profile proposed-14112 --condition no-fault --property monotone";
    let lab = Lab::new();
    run_in(&lab, line).code(0).out_lacks("reaches-zero");
    assert!(!lab.read("j.xml").contains("reaches-zero"));
    run_in(&lab, &format!("{line} --verbose"))
        .code(0)
        .out_has("not judged")
        .out_lacks("✗");

    let json = lab
        .run_line(&format!(
            "isrlab {line} --require reaches-zero --format json"
        ))
        .code(1)
        .out_has("The check fails because of reaches-zero.")
        .json();
    let cells = json["matrix"].as_array().unwrap().iter();
    let failures: Vec<_> = cells
        .filter(|cell| cell["fails"] == true)
        .map(|cell| &cell["property"])
        .collect();
    assert_eq!(failures, ["reaches-zero"]);
    assert_eq!(json["checks"].as_array().unwrap().len(), 2);

    let is_unjudged = |name: &str| json["unjudged"].as_array().unwrap().contains(&name.into());
    assert!(is_unjudged("never-overstated") && !is_unjudged("reaches-zero"));
}

#[test]
fn an_untested_property_counts_only_if_it_is_judged() {
    // A follower that keeps up never leaves the ISR under this rule.
    let line = "check isr --profile equal-leo --followers 1 --lag 2 --start established --behaviour diligent --strict";
    let lab = Lab::new();
    run_in(&lab, line).code(3);
    run_in(&lab, &format!("{line} --property stays-in-isr")).code(0);
    run_in(
        &lab,
        &format!("{line} --property stays-in-isr --max-states 1"),
    )
    .code(3);
}

#[test]
fn two_faults_have_the_excuses_of_both_and_no_others() {
    let line = "mirror-lag --profile corrected-14112 --condition";
    guarantees(&format!("{line} restart+gaps"), 0);

    // Neither of these faults violates this guarantee alone.
    let both = format!("{line} restart+source-recreated");
    guarantees(&both, 1);
    guarantees(&format!("{both} --allow rise-is-real"), 0);
}

#[test]
fn a_survey_expects_its_stored_violations_unless_they_are_named() {
    let check = |options| run_in(&Lab::new(), &format!("check mirror-lag {options}"));
    // A property that holds everywhere leaves the known violations of the others alone.
    check("--require unknown-until-known")
        .code(0)
        .out_has("the violations in the table are known");
    check("--property never-negative").code(1);
    check("--require never-negative")
        .code(1)
        .out_has("never-negative must hold, but is violated under");
}

#[test]
fn the_reason_for_an_excuse_is_in_the_detailed_results() {
    let line = "check timestamps --profile kafka-4.0 --condition clock-back --verbose";
    let reason = "known violation: a leader stamps records with its clock as it is";
    let lab = Lab::new();
    run_in(&lab, line).code(0).out_has("steps; known");
    assert!(lab.read("j.xml").contains(reason));
}
