//! The figures of replays.

use isrlab_runner::VERSION;
use snapbox::{assert_data_eq, file};

use crate::common::{library, plan_of, run};

#[track_caller]
fn assert_well_formed(svg: &str) {
    assert!(svg.starts_with("<svg ") && svg.ends_with("</svg>\n"));
    assert_eq!(svg.matches("<g ").count(), svg.matches("</g>").count());
    assert!(!svg.contains("NaN") && !svg.contains("inf"), "{svg}");
}

#[test]
fn the_timeline_is_drawn_as_recorded() {
    let svg = run(&library("kafka-4485-stall")).read("timeline.svg");
    assert_well_formed(&svg);
    assert_data_eq!(
        svg.replace(VERSION, "VERSION"),
        file!["../golden/timeline.svg"].raw()
    );
}

#[test]
fn lags_and_timestamps_are_drawn() {
    let lags = run(&library("mirror-lag")).read("lag.svg");
    assert_well_formed(&lags);
    for text in [
        "true backlog, records",
        "jira, records: ",
        "end-offsets, records: ",
        ">no lag reported<",
        ">virtual time<",
    ] {
        assert!(lags.contains(text), "{text}");
    }
    let stamps = run(&library("timestamps")).read("timestamps.svg");
    assert_well_formed(&stamps);
    assert!(stamps.contains(">rejected, as sent<"));
}

/// Forty partitions, of which only the last one has a follower that is paused.
#[test]
fn the_partitions_that_changed_are_drawn_and_the_others_are_counted() {
    let healthy = "[[topic]]\nname = 'healthy'\npartitions = 39\nreplicas = [1, 2]\n";
    let text = format!(
        "title = 'many partitions'\nduration = '40s'\nbrokers = 3\n{healthy}\n[[topic]]\nname = 'ill'\nreplicas = [1, 3]\n\
         [[producer]]\nname = 'p'\ntopic = 'ill'\narrivals = {{ kind = 'constant', interval = '50ms' }}\n\
         [[fault]]\nname = 'pause'\nkind = 'pause'\nbroker = 3\nat = '5s'\nfor = '20s'\n"
    );
    let svg = run(&plan_of(&text, "demo", &["post-4485"], 1)).read("timeline.svg");
    assert!(svg.contains("post-4485, ill-0"), "{svg}");
    assert!(svg.contains("of 40 partitions"), "{svg}");
    let first = svg.find("ill-0").unwrap();
    assert!(
        svg.find("healthy-").is_none_or(|other| first < other),
        "the partition that changed comes first"
    );
}

#[test]
fn odd_names_leave_a_figure_well_formed() {
    let scenario = "]]> <script>alert(1)</script> & 日本";
    let plan = plan_of(crate::common::DEMO, scenario, &["pre-4485"], 1);
    let svg = run(&plan).read("timeline.svg");
    assert_well_formed(&svg);
    assert!(!svg.contains("<script"));
}
