//! Checks that the tools are leaves: the core builds without them, as ARCHITECTURE.md says.

use std::fs;
use std::path::Path;

use toml::{Table, Value};

/// The folders of the core. Its crates, including those in subfolders, may depend only on each other.
const CORE: [&str; 5] = ["sim", "models", "scenarios", "runner", "reports"];

/// The tests of the models select them with a command line, so they need the whole program.
const EXCEPTION: &str = "models/tests";

fn manifest(folder: &str) -> Table {
    let workspace = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../..");
    let text = fs::read_to_string(workspace.join(folder).join("Cargo.toml"));
    text.unwrap().parse().unwrap()
}

fn is_core(folder: &str) -> bool {
    CORE.iter().any(|core| Path::new(folder).starts_with(core))
}

/// Returns the dependencies of every kind in a manifest, and those for single targets.
fn dependencies(table: &Table) -> Vec<(&String, &Value)> {
    let mut found = Vec::new();
    for (key, value) in table {
        match value.as_table() {
            Some(listed) if key.ends_with("dependencies") => found.extend(listed),
            Some(inner) => found.extend(dependencies(inner)),
            None => {}
        }
    }
    found
}

#[test]
fn the_core_depends_on_no_tool() {
    let workspace = &manifest("")["workspace"];
    let members = workspace["members"].as_array().unwrap();
    let members = members.iter().filter_map(Value::as_str);

    for member in members.filter(|member| is_core(member)) {
        for (name, source) in dependencies(&manifest(member)) {
            assert!(
                source.get("path").is_none(),
                "{member} must take {name} from the workspace"
            );
            let shared = workspace["dependencies"].get(name);
            let folder = shared.and_then(|shared| shared.get("path")?.as_str());
            let is_allowed =
                folder.is_none_or(is_core) || (member, folder) == (EXCEPTION, Some("cli"));
            assert!(is_allowed, "{member} depends on {name}");
        }
    }
}
