//! Phrases that several documents share.

use std::path::Path;

use isrlab_runner::quoted;

/// Returns a sentence that names the all-zero columns removed from a table.
/// The sentence is empty if `titles` is.
pub(crate) fn always_zero(titles: &[String]) -> String {
    if titles.is_empty() {
        String::new()
    } else {
        format!("Always 0: {}.", titles.join(", "))
    }
}

/// Returns the command that opens a scenario file in the playground.
pub fn play_command(scenario: &Path) -> String {
    format!("isrlab play {}", quoted(&scenario.to_string_lossy()))
}
