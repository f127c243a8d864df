//! All answers of a setting.

use super::bound::{Bound, bound};
use super::expected::{Expectation, expected};
use super::graph::Graph;
use super::measure::Measure;
use super::setting::Setting;
use isrlab_checker::{Limits, StopReason};

#[derive(Clone, Debug)]
pub struct Answer {
    pub measure: Measure,
    pub bound: Bound,
    /// The line of the table, if it has one for this setting.
    pub expectation: Option<&'static Expectation>,
}

#[derive(Clone, Debug)]
pub struct Answers {
    pub setting: Setting,
    pub graph: Graph,
    pub answers: Vec<Answer>,
}

/// Answers those of `measures` that mean something in `setting`.
pub fn answer(setting: &Setting, measures: &[Measure], limits: &Limits) -> Result<Answers, StopReason> {
    setting.validate().expect("a valid setting");
    let graph = Graph::explore(setting, limits)?;
    let applying = measures.iter().copied().filter(|measure| measure.applies(setting));
    let answers = applying
        .map(|measure| Answer {
            measure,
            bound: bound(&graph, measure),
            expectation: expected(setting, measure),
        })
        .collect();
    Ok(Answers { setting: *setting, graph, answers })
}
