//! The README and the pages in `docs` show the program's real output.

use crate::common::Lab;
use snapbox::{Data, assert_data_eq, file};
use std::path::Path;

/// Compares the first text block of a page with `output`.
#[track_caller]
fn assert_shows(page: &str, output: &str) {
    let path = Path::new(env!("CARGO_MANIFEST_DIR")).join("..").join(page);
    let text = std::fs::read_to_string(&path).unwrap();
    let start = text.find("```text\n").expect("the page shows a result") + "```text\n".len();
    let end = start + text[start..].find("\n```").unwrap();
    let updated = format!("{}{output}{}", &text[..start], &text[end..]);
    assert_data_eq!(updated, Data::read_from(&path, None).raw());
}

#[test]
fn the_readme_shows_what_the_main_command_prints() {
    let lab = Lab::new();
    let output = lab.run(&["replay", "kafka-4485"]).code(0).out;
    let table = &output[output.find("rule or ").expect("a table of the ISR rules")..];
    assert_shows("README.md", table.split("\nAlways 0").next().unwrap());
    assert_data_eq!(
        lab.read("isrlab-out/kafka-4485/timeline.svg"),
        file!["../../../docs/kafka-4485.svg"].raw()
    );
}

#[test]
fn the_page_about_lags_shows_what_its_command_draws() {
    let page = include_str!("../../../docs/lag.md");
    assert!(page.contains("](mirror-lag.svg)") && page.contains("isrlab replay mirror-lag-idle`"));
    let lab = Lab::new();
    lab.run(&["replay", "mirror-lag-idle"]).code(0);
    assert_data_eq!(
        lab.read("isrlab-out/mirror-lag-idle/lag.svg"),
        file!["../../../docs/mirror-lag.svg"].raw()
    );
}

#[test]
fn the_page_on_sweeps_shows_what_the_command_prints() {
    let lab = Lab::new();
    assert_shows("docs/sweep.md", lab.run(&["sweep", "flapping-map"]).code(0).out.trim_end());
    let map = lab.read("isrlab-out/flapping-map-sweep/heat-map-isr_flaps.svg");
    assert_data_eq!(map, file!["../../../docs/flapping-map.svg"].raw());
}
