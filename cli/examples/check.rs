//! Checks an ISR rule in every run of a model, and prints a counterexample.

use isrlab::ModelCheck;
use isrlab::check::Outcome;

fn main() -> Result<(), isrlab::Error> {
    // `hybrid` is a built-in rule file. The path of your own works too.
    let results = ModelCheck::new("isr").parameter("rule", "hybrid").run()?;
    for total in &results.checks {
        if total.outcome == Outcome::Failed {
            println!("{}: {}", total.check.name, total.check.evidence);
        }
    }
    assert_eq!(results.outcome, Outcome::Failed, "a stopped follower stays");
    Ok(())
}
