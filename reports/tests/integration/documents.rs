//! Results as people read them.

use snapbox::{assert_data_eq, file};

use crate::common::{assert_has, library, plan, plan_of, run};

/// Also checks that the lines fit 100 columns.
fn text(name: &str) -> String {
    let text = run(&library(name)).document.verbose_text();
    assert!(
        text.lines().all(|line| line.chars().count() <= 100),
        "{text}"
    );
    text
}

#[test]
fn the_library_scenario_reads_as_recorded() {
    assert_data_eq!(
        text("kafka-4485-stall"),
        file!["../golden/kafka-4485-stall.txt"].raw()
    );
}

#[test]
fn the_page_explains_the_scenario_after_its_results() {
    let about = "about = 'The *old* rule is `pre-4485`.'";
    let text = about.to_owned() + &crate::common::DEMO.replace("30s", "1s");
    let plan = crate::common::plan_of(&text, "demo", &["pre-4485"], 1);
    let page = run(&plan).document.page();
    let (_, rest) = page.split_once("id=\"results\"").unwrap();
    assert!(rest.contains("The <em>old</em> rule is <code>pre-4485</code>."));
}

#[test]
fn many_seeds_read_as_recorded() {
    let report = run(&plan(&["pre-4485", "kafka-2.5"], 3));
    assert_data_eq!(
        report.document.verbose_text(),
        file!["../golden/seeds.txt"].raw()
    );
}

#[test]
fn a_scenario_about_lags_begins_with_lags() {
    for (name, formula) in [("kafka-14112", "corrected-14112"), ("kip-1226", "kip-1226")] {
        let text = run(&library(name)).document.text();
        let answer = format!("recommended formula is {formula}");
        let paragraph = |index| text.split("\n\n").nth(index).unwrap();
        assert_has(paragraph(2), &["reported lag", formula]);
        assert_has(paragraph(3), &[&answer]);
        assert!(!text.contains("ISR") && !text.contains('%'), "{text}");
    }
}

#[test]
fn a_scenario_about_timestamps_begins_with_its_records() {
    let (text, units) = (text("kafka-3026"), text("timestamps-units"));
    let paragraph = |index| text.split("\n\n").nth(index).unwrap();
    assert_has(paragraph(2), &["create-time fast-2 30 s ahead 0 60 0"]);
    assert_has(paragraph(3), &["CreateTime with no limit"]);
    assert_has(&units, &["50.7 million years ahead", "(nanoseconds?)"]);
}

#[test]
fn the_steps_of_a_scenario_are_a_list() {
    let about =
        "Steps:\nAt 1 s, a.\nAt 2 s, broker\n2. B.\n\nAt most, c.\n3. d\n4. e\n- f\n\nAt 3 s, g.";
    let text = format!(
        "about = {about:?}\ntitle = 't'\nduration = '1s'\nbrokers = 1\ntopic = [{{ name = 'a', replicas = [1] }}]"
    );
    let page = run(&plan_of(&text, "demo", &["post-4485"], 1))
        .document
        .page();
    let wanted = "<p>Steps:</p><ol><li>At 1 s, a.</li><li>At 2 s, broker\n2. B.</li></ol><p>At most, c.</p>\
                  <ol start=\"3\"><li>d</li><li>e</li></ol><ul><li>f</li></ul><p>At 3 s, g.</p>";
    assert!(page.contains(wanted), "{page}");
}
