//! Collects the events and samples that expectations compare.
//!
//! A run's summary has neither single changes nor the state at one time. So an expectation with `events`, or
//! with `holds` and `at`, needs this observer while the run is in progress.

use std::collections::BTreeMap;

use isrlab_protocol::Profile;
use isrlab_sim::engine::SimTime;
use isrlab_sim::event::{Event, Observer};

use super::sample::SampleResult;
use super::{EventCheck, Expectation, ExpectationTest, SampleCheck};

/// Collects the data for a scenario's expectations during one run. Its memory does not grow with the
/// run: it keeps the expected number of events and a few more.
#[derive(Clone, Debug, Default)]
pub struct ExpectationObserver {
    /// The end of the scenario's `duration`. The run has no later samples.
    pub(super) end_of_load: SimTime,
    /// A follower stops after its listed fetches, so later changes would only show the end of that script.
    has_scripted_fetches: bool,
    /// The checks of `events` with the changes seen so far, by the index of the expectation.
    pub(super) events: BTreeMap<usize, EventCheck>,
    /// The results of [`SampleCheck::evaluate`], by the index of the expectation.
    pub(super) samples: BTreeMap<usize, SampleResult>,
    /// The checks to evaluate at each time, each with the index of its expectation.
    due: BTreeMap<SimTime, Vec<(usize, SampleCheck)>>,
}

impl ExpectationObserver {
    /// Returns an observer for those `expectations` that apply to the profile.
    pub(crate) fn for_expectations(
        expectations: &[Expectation],
        profile: &Profile,
        end_of_load: SimTime,
        has_scripted_fetches: bool,
    ) -> Self {
        let mut observer = ExpectationObserver {
            end_of_load,
            has_scripted_fetches,
            ..Self::default()
        };

        let applicable = expectations
            .iter()
            .filter(|expectation| expectation.applies_to(profile));
        for Expectation { index, check, .. } in applicable {
            if let ExpectationTest::Events(check) = check {
                observer.events.insert(*index, check.clone());
            } else if let ExpectationTest::Sample(check) = check {
                observer
                    .due
                    .entry(check.at)
                    .or_default()
                    .push((*index, check.clone()));
            }
        }
        observer
    }
}

impl Observer for ExpectationObserver {
    fn event(&mut self, at: SimTime, event: &Event<'_>) {
        match event {
            Event::Change(change) if at <= self.end_of_load || !self.has_scripted_fetches => {
                for check in self.events.values_mut() {
                    check.observe(at, change);
                }
            }
            Event::Sample(_) | Event::Lag(_) => {
                for (index, check) in self.due.get(&at).into_iter().flatten() {
                    if let Some(result) = check.evaluate(event) {
                        self.samples.insert(*index, result);
                    }
                }
            }
            _ => {}
        }
    }
}
