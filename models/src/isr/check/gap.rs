//! Tells the author of a rule if a shorter `--gap` would remove its violations.
//!
//! The *gap* is the longest time between two fetches of a follower that keeps up. A rule that removes followers sooner
//! than Kafka violates `stays-in-isr` with the default gap, and that may be its purpose. But the same violations can
//! have another cause. So the failed searches are repeated with a shorter gap before the summary suggests one.

use isrlab_checker::{StopReason, Verdict};
use isrlab_sim::engine::SimDuration;
use itertools::{Itertools, chain};

use super::finding::Finding;
use super::plan::{SMALL_STATES, Task};
use crate::check::budget::SearchBudget;
use crate::check::{CheckRequest, Judged};
use crate::isr::bounds::exact_bound;
use crate::isr::bounds::graph::Graph;
use crate::isr::properties::{self, STAYS_IN_ISR, TOLERATES};
use crate::isr::setting::Setting;

/// Returns a hint for each of the user's rules that only fails because it removes followers sooner than Kafka.
pub(super) fn hints(
    tasks: &[Task],
    request: &CheckRequest,
    budget: &SearchBudget<'_>,
) -> Vec<String> {
    let findings = tasks
        .iter()
        .filter(|task| task.setting.own_rule().is_some())
        .flat_map(|task| &task.findings);
    let rules = findings
        .clone()
        .map(|finding| finding.setting.profile_name())
        .unique();

    let hint_for = |rule| {
        let of_rule = findings
            .clone()
            .filter(|finding| finding.setting.profile_name() == rule);
        hint(&of_rule.collect_vec(), request, budget)
    };
    rules.filter_map(hint_for).collect()
}

/// Returns the hint for the findings of one rule, if it needs one.
fn hint(
    findings: &[&Finding],
    request: &CheckRequest,
    budget: &SearchBudget<'_>,
) -> Option<String> {
    // Only the findings have the names of the user's invariants.
    let built_in = properties::ALL.map(|counter| (counter.info.name, counter.info.kind));
    let searched = findings
        .iter()
        .map(|finding| (finding.name(), finding.counter.info.kind));
    let judged = Judged::of(request, chain!(built_in, searched));

    let failures = findings
        .iter()
        .filter(|finding| judged.contains(finding.name()) && finding.fails(request))
        .unique_by(|finding| finding.name())
        .collect_vec();
    let removal = failures
        .iter()
        .find(|finding| finding.counter == STAYS_IN_ISR)?;
    if !failures
        .iter()
        .all(|finding| finding.counter.depends_on_gap)
    {
        return None;
    }

    let setting = &removal.setting;
    let tolerated = findings
        .iter()
        .filter(|finding| finding.counter == TOLERATES)
        .filter_map(|finding| finding.bound.as_ref()?.size())
        .min()?;
    if tolerated >= u16::from(setting.lag) {
        return None;
    }

    // A fetch only proves what the previous one read, so a follower needs two fetches in the tolerated time.
    let longest = setting.gap.min(tolerated as u8 / 2);
    let halves = std::iter::successors(Some(longest), |gap| Some(gap / 2));
    let gap = halves.take_while(|&gap| gap > 0).find(|&gap| {
        failures
            .iter()
            .all(|finding| remains(finding, gap, budget) == Ok(false))
    })?;

    Some(format!(
        "{} removes followers sooner than Kafka: after {} instead of {}. If you intend that, check it again with \
         --gap {}. A short search with that option finds none of these violations.",
        setting.profile_name(),
        setting.time(tolerated),
        setting.time(setting.lag),
        SimDuration::from_millis(u64::from(gap) * setting.tick_ms.unsigned_abs())
    ))
}

/// Whether a short search still finds the violation if a follower that keeps up fetches every `gap` ticks.
fn remains(finding: &Finding, gap: u8, budget: &SearchBudget<'_>) -> Result<bool, StopReason> {
    let setting = Setting {
        gap,
        ..finding.setting.clone()
    };
    let mut graph = Graph::start(&setting, SMALL_STATES, budget)?;
    graph.grow(SMALL_STATES, budget)?;

    let bound = exact_bound(&graph, finding.counter, budget)?;
    Ok(bound.verdict(finding.counter.limit_in(&setting)) == Verdict::Violated)
}
