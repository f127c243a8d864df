//! Replays scenarios that a model check saved.

use isrlab_protocol::Profile;
use isrlab_scenarios::Scenario;
use isrlab_sim::event::Observer;
use isrlab_sim::summary::RunSummary;
use isrlab_sim::{RunOptions, Simulation};

pub(crate) use crate::command::results;

pub(crate) fn parse(text: &str) -> Scenario {
    Scenario::parse(text, "saved").unwrap_or_else(|problems| panic!("{problems}\n{text}"))
}

pub(crate) fn run<O: Observer>(
    scenario: &Scenario,
    profile: &Profile,
    observer: &mut O,
) -> RunSummary {
    let spec = scenario.cluster_spec(profile).expect("it is compared");
    let mut cluster = Simulation::new(&spec, scenario.seed()).expect("a sound specification");
    let options = RunOptions {
        sample_every: Some(scenario.sample_every()),
    };
    cluster
        .run(&options, observer, &mut |_| true)
        .expect("no invariant is broken")
        .1
}
