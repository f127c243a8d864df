//! Replays a built-in scenario, and reads a metric under each of its profiles.

fn main() -> Result<(), isrlab::Error> {
    for run in isrlab::Scenario::load("kafka-4485")?.replay()?.runs {
        println!("{}: {} shrinks", run.profile, run.count("isr_shrinks")?);
    }
    Ok(())
}
