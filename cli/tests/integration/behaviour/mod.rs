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
mod production;
mod settling;
mod timers;
mod timestamps;

use crate::cases::text_of;
use crate::common::Lab;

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
