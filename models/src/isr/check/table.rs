//! The table of `check isr`: the worst result of each rule for each property, and the clusters that it covers.
//!
//! A rule is searched in several settings, and each search gives a *finding* for each property. The table has a row for
//! each property and a column for each rule (or *profile*), so each entry combines several findings.
//!
//! *Hidden* followers stand for the rest of a larger cluster: see `hidden.rs`.

use isrlab_checker::Verdict;
use itertools::Itertools;

use super::finding::Finding;
use crate::check::{CheckRequest, ProfileResult, Sentence};
use crate::isr::bounds::Bound;
use crate::isr::counter::{Counter, Limit};
use crate::isr::custom::invariant::OWN;
use crate::isr::setting::Setting;
use crate::text::{capitalize, counted};

/// A rule that counts replicas is checked with up to this many.
pub(super) const MAX_REPLICAS: u8 = 5;

/// Names the clusters that the settings of one rule cover together, such as "1 or 2 followers".
pub(super) fn clusters(settings: &[&Setting]) -> String {
    let sizes = settings.iter().map(|setting| setting.replicas());
    let (fewest, most) = sizes.minmax().into_option().expect("there is a setting");
    match settings
        .iter()
        .find(|setting| setting.has_hidden_followers())
    {
        Some(setting) if !setting.counts_replicas() => "any number of followers".to_owned(),
        // A larger cluster has no setting if the rule cannot tell it from a smaller one.
        Some(_) if fewest < MAX_REPLICAS => format!("{fewest} to {MAX_REPLICAS} replicas"),
        Some(_) => format!("{fewest} replicas"),
        None if fewest < most => "1 or 2 followers".to_owned(),
        None => counted(fewest - 1, "follower"),
    }
}

/// The results of all searches, from which the rows are built.
pub(super) struct Table<'a> {
    pub request: &'a CheckRequest,
    /// The selected settings, without those that only confirm a violation.
    pub settings: &'a [Setting],
    /// The finding of each cell, in the order of [`ModelCheckResults::matrix`](crate::check::ModelCheckResults::matrix).
    pub findings: &'a [Finding],
}

impl Table<'_> {
    /// Returns the row of a property.
    pub(super) fn row(&self, counter: &Counter, name: &str, statement: &str) -> Sentence {
        let profiles = self
            .findings
            .iter()
            .map(|finding| finding.setting.profile_name())
            .unique();
        let results = profiles.filter_map(|profile| {
            let cells = self.findings.iter().positions(|finding| {
                finding.setting.profile_name() == profile
                    && finding.name_and_statement() == (name, statement)
            });
            self.entry(profile, counter, &cells.collect_vec())
        });

        let sentence = if OWN.contains(&counter) {
            statement.to_owned()
        } else {
            capitalize(statement) + "."
        };
        Sentence {
            violation: counter.harm.map(|harm| format!("the leader can {harm}")),
            results: results.collect(),
            ..Sentence::new(self.request, name, counter.info.kind, sentence)
        }
    }

    /// Combines the findings at the indices `cells`. Returns `None` if the profile does not have the property.
    fn entry(&self, profile: &str, counter: &Counter, cells: &[usize]) -> Option<ProfileResult> {
        let selected = self
            .settings
            .iter()
            .filter(|setting| {
                setting.profile_name() == profile && setting.own_invariant().is_none()
            })
            .collect_vec();
        let findings = cells.iter().map(|&cell| &self.findings[cell]).collect_vec();

        // Of equally bad results, the first has the simplest setting. Without `rev`, `max_by_key` returns the last.
        let worst_cell = cells
            .iter()
            .copied()
            .rev()
            .max_by_key(|&cell| severity(&self.findings[cell]));
        let mut result = ProfileResult {
            profile: profile.to_owned(),
            condition: None,
            cell: worst_cell,
            verdict: Verdict::NotTested,
            detail: String::new(),
            covers: None,
            excuse: None,
        };
        let Some(worst) = result.cell.map(|cell| &self.findings[cell]) else {
            // An invariant in one rule's file does not apply to the others.
            // A built-in property without a finding shows as not tested, if the rule promises it.
            let is_expected = !OWN.contains(&counter) && (counter.is_promised)(selected[0]);
            return is_expected.then_some(result);
        };

        result.verdict = worst.verdict;
        result.excuse = worst.excuse(self.request);
        if worst.verdict == Verdict::Holds {
            result.covers = Some(covered(counter, &selected, &findings));
        }

        let detail = if worst.is_unconfirmed && !worst.needs_rate() {
            "not confirmed".to_owned()
        } else if let Some(reason) = result.excuse {
            reason.to_owned()
        } else if let Some(covers) = &result.covers
            && *covers != clusters(&selected)
        {
            format!("{} with {covers}", worst.detail())
        } else if worst.verdict == Verdict::Violated && holds_with_one_follower(&findings) {
            worst.detail() + " with 2 followers"
        } else if worst.verdict == Verdict::Holds && worst.setting.restarts {
            // Kafka's rules are searched without restarts, so this value is not comparable with theirs.
            worst.detail() + " with a restart"
        } else {
            worst.detail()
        };
        // The finding's own detail can be empty.
        result.detail = detail.trim_start().to_owned();
        Some(result)
    }
}

/// Whether the searches with a leader and one follower show that a property holds.
fn holds_with_one_follower(findings: &[&Finding]) -> bool {
    let worst = findings
        .iter()
        .filter(|finding| finding.setting.replicas() == 2)
        .map(|finding| finding.verdict)
        .max();
    worst == Some(Verdict::Holds)
}

/// Orders the findings of one property from the best to the worst.
fn severity(finding: &Finding) -> impl Ord {
    // With hidden followers, the bound of a delay is not a time.
    let is_comparable = finding.counter.limit != Limit::FiniteDelay || finding.setting.hidden == 0;
    let size = match &finding.bound {
        // Of two shortest times, the smaller one is worse.
        Some(bound @ Bound::AtLeast(_)) => bound.size().map(|ticks| u16::MAX - ticks),
        Some(bound) if is_comparable => bound.size(),
        _ => None,
    };
    let has_open_violation = finding.is_unconfirmed && !finding.needs_rate();
    // The order of verdicts is `NotTested`, `Holds`, `Inconclusive`, `Violated`.
    (finding.verdict, has_open_violation, size)
}

/// Names the clusters in which a property holds. `selected` are the settings of its rule.
fn covered(counter: &Counter, selected: &[&Setting], findings: &[&Finding]) -> String {
    let mut searched = findings
        .iter()
        .map(|finding| &finding.setting)
        .collect_vec();

    let is_fully_searched = selected
        .iter()
        .filter(|setting| counter.applies_to(setting))
        .all(|setting| searched.contains(setting));
    // A setting with hidden followers has no finding if real followers have refuted its violation.
    if !is_fully_searched {
        searched.retain(|setting| setting.hidden == 0);
    }
    clusters(&searched)
}
