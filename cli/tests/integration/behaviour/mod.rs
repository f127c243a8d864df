//! What a simulated cluster does, in the scenarios of `scenarios/tests/cases`.

mod all_cases;
mod clients;
mod failover;
mod fencing;
mod isr;
mod lag;
mod one_seed;
mod outages;
mod producers;
mod settling;
mod timers;
mod timestamps;

use crate::cases::case;
use crate::common::Lab;

/// Returns the text of a case.
fn text_of(name: &str) -> String {
    std::fs::read_to_string(case(name)).unwrap()
}

/// Returns a folder with only this case.
fn lab_with(name: &str) -> Lab {
    let lab = Lab::new();
    lab.write(&format!("{name}.toml"), text_of(name));
    lab
}

/// Returns a folder with a case about the loss of a zone, cut down to one partition for each broker.
///
/// The file has the changes, because the explanation of a failure would undo each `--set`.
fn lab_with_small_zones(name: &str) -> Lab {
    let text = text_of(name)
        .replace("150s", "90s")
        .replace("partitions = 24", "partitions = 6")
        .replace("100/s", "12/s");
    let lab = Lab::new();
    lab.write(&format!("{name}.toml"), text);
    lab
}
