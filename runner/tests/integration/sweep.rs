//! The grid of a sweep.

use std::sync::atomic::AtomicBool;

use crate::parts::{control, plan};

#[test]
fn a_grid_that_cannot_be_run_is_refused() {
    for (vary, seeds, reason) in [
        (&["link.folower.latency=1ms,2ms"][..], 1, "cannot be set"),
        (
            &["link.follower.latency.median=1ms,fast"],
            1,
            "median=fast under pre-4485",
        ),
        (&["title=a,b", "title=a,b"], 1, "varied twice"),
        (&["seed=1,2"], 1, "--seeds"),
        (&["compare=pre-4485,equal-leo"], 1, "--profile"),
        (&["properties.duration=1s,2s"], 1, "varied and set"),
        (&[], 0, "0 runs"),
    ] {
        let mut plan = plan(vary, seeds);
        let overrides = [("duration", "7s")];
        plan.scenario = plan.scenario.with_overrides(&overrides).unwrap();
        let error = plan.check(control(&AtomicBool::new(false))).unwrap_err();
        assert!(error.to_string().contains(reason), "{error}");
    }
}

#[test]
fn a_varied_value_replaces_a_set_one() {
    let mut plan = plan(&["duration=200ms,300ms"], 1);
    plan.scenario = plan.scenario.with_overrides(&[("duration", "7s")]).unwrap();
    plan.check(control(&AtomicBool::new(false))).unwrap();
    assert_eq!(plan.prepare(0).unwrap().spec.duration.as_millis(), 200);
    let notes = plan.scenario.notes(&plan.axes).concat();
    assert!(notes.contains("duration=7s changes nothing"), "{notes}");
}
