//! The generated pages in `docs` are up to date.

use snapbox::{assert_data_eq, file};

#[test]
fn the_reference_is_up_to_date() {
    assert_data_eq!(
        isrlab_scenarios::reference(),
        file!["../../../docs/reference/scenarios.md"].raw()
    );
}

#[test]
fn every_property_and_cause_is_documented() {
    use isrlab_protocol::properties::Property;
    use isrlab_sim::event::Cause;
    let page = include_str!("../../../docs/reference/guarantees.md");
    let mut text = page[..page.find("-->").unwrap()].to_owned()
        + "-->\n\n| guarantee | statement |\n|---|---|\n";
    let mut self_checks = Vec::new();
    for property in Property::ALL {
        if property.is_self_check() {
            self_checks.push(format!("`{}`", property.name()));
        } else {
            text += &format!("| `{}` | {property} |\n", property.name());
        }
    }
    text += &format!("\nThe self-checks are {}.\n", self_checks.join(", "));
    text += "\n| cause | explanation |\n|---|---|\n";
    text.extend(
        Cause::GENERAL
            .map(Cause::describe)
            .map(|(name, words)| format!("| `{name}` | {words} |\n")),
    );
    assert_data_eq!(text, file!["../../../docs/reference/guarantees.md"].raw());
}

#[test]
fn the_schema_is_up_to_date() {
    let text = serde_json::to_string_pretty(&isrlab_scenarios::schema()).unwrap() + "\n";
    assert_data_eq!(
        text,
        file!["../../../docs/reference/scenario.schema.json"].raw()
    );
}
