//! Finds the lag times at which a pause of 15 s removes a follower from the ISR.

fn main() -> Result<(), isrlab::Error> {
    let scenario = isrlab::Scenario::load("follower-pause")?.profile("post-4485");
    let results = scenario.sweep(&["replica.lag.time.max.ms=5s,10s,30s"])?;
    for run in &results.runs {
        let shrinks = run.count("isr_shrinks")?;
        let stall = run.duration("hw_stalled_ms_max")?;
        println!("{:?}: {shrinks} shrinks, stalled {stall:?}", run.settings);
    }
    Ok(())
}
