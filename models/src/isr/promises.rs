//! The guarantees of an ISR rule and the promises of KAFKA-4485, as sentences about exact bounds.
//!
//! KAFKA-4485 promises two guarantees. G1: the log end of a follower in the ISR has reached the
//! high watermark within the lag time. G2: a follower is only removed if no fetch has reached the
//! log end within the lag time.
//!
//! A *diligent* follower fetches at least once every F ticks (`Setting::gap`). An *extent* is the
//! extreme value of a measure over all runs: a number, unbounded, or never observed.

use isrlab_checker::PropertyKind::{self, Guarantee, Probe};
use isrlab_checker::Verdict;
use isrlab_sim::protocol::{IsrCriterion, NewLeaderReset};
use itertools::Itertools;

use super::bound::Extent;
use super::measure::Measure;
use super::setting::{Behaviour, Setting, Start};
use crate::check::summary::{guarantees, listed};
use crate::check::{Results, Sentence, VariantResult};

/// A sentence of the summary, and the results that it is about.
struct Promise {
    sentence: &'static str,
    kind: PropertyKind,
    measure: Measure,
    applies: fn(&Setting) -> bool,
}

/// Whether the follower reads everything at each fetch, at least once in every half lag time.
fn keeps_up(setting: &Setting) -> bool {
    setting.behaviour == Behaviour::Diligent
        && setting.reads.is_none()
        && 2 * setting.gap <= setting.lag
}

fn is_established(setting: &Setting, behaviour: Behaviour) -> bool {
    (setting.start, setting.behaviour) == (Start::Established, behaviour)
}

/// G1 and G2 are the two guarantees that KAFKA-4485 promises. `summarize` relies on the position of
/// the first and the last entry, and on the prefixes "G1" and "G2".
const PROMISES: [Promise; 10] = [
    Promise {
        sentence: "An established leader never removes a follower that reads everything every half lag time.",
        kind: Guarantee,
        measure: Measure::DiligentRemoved,
        applies: |setting| keeps_up(setting) && setting.start == Start::Established,
    },
    Promise {
        sentence: "Every member of the ISR has all committed records, and the high watermark never falls.",
        kind: Guarantee,
        measure: Measure::InvariantViolated,
        applies: |_| true,
    },
    Promise {
        sentence: "Lag is monotone: lag in records only grows by appends, and lag in time only by the clock.",
        kind: Guarantee,
        measure: Measure::LagRises,
        applies: |_| true,
    },
    Promise {
        sentence: "G1: the log end of a follower in the ISR has reached the high watermark within the lag time.",
        kind: Probe,
        measure: Measure::KnownBelowHighWatermark,
        applies: |setting| setting.behaviour == Behaviour::Any,
    },
    Promise {
        sentence: "G1, read more strictly: a follower in the ISR lacks no record older than the lag time.",
        kind: Probe,
        measure: Measure::BehindByHeld,
        applies: |setting| is_established(setting, Behaviour::Any),
    },
    Promise {
        sentence: "G2: a follower is only removed if no fetch has reached the log end within the lag time.",
        kind: Probe,
        measure: Measure::ReadBeforeRemoval,
        applies: |setting| is_established(setting, Behaviour::Any),
    },
    Promise {
        sentence: "G2, afterwards: a removed follower that fetches regularly again gets back into the ISR.",
        kind: Probe,
        measure: Measure::Outside,
        applies: |setting| is_established(setting, Behaviour::Returning),
    },
    Promise {
        sentence: "No flapping: a follower that fetches regularly again is not removed again and again.",
        kind: Probe,
        measure: Measure::Removals,
        applies: |setting| is_established(setting, Behaviour::Returning),
    },
    Promise {
        sentence: "A new leader never removes a follower that reads everything every half lag time.",
        kind: Probe,
        measure: Measure::DiligentRemoved,
        applies: |setting| keeps_up(setting) && setting.start == Start::Election,
    },
    Promise {
        sentence: "A follower that fetches regularly, but less often or with limited reads, is never removed.",
        kind: Probe,
        measure: Measure::DiligentRemoved,
        applies: |setting| !keeps_up(setting) && setting.behaviour == Behaviour::Diligent,
    },
];

/// Whether the setting was never in a Kafka release. KAFKA-4485 was merged with
/// [`NewLeaderReset::ForgetAll`], and KAFKA-4441 replaced that before the next release.
pub(super) fn is_unreleased(setting: &Setting) -> bool {
    setting.start == Start::Election && setting.reset == NewLeaderReset::ForgetAll
}

/// Returns the index in [`PROMISES`] of the first promise about this measure and setting.
fn promise_about(setting: &Setting, measure: Measure) -> Option<usize> {
    PROMISES
        .iter()
        .position(|promise| promise.measure == measure && (promise.applies)(setting))
}

/// Whether the summary has a sentence about this measure in some setting.
pub(super) fn has_promise(measure: Measure) -> bool {
    PROMISES.iter().any(|promise| promise.measure == measure)
}

/// Whether the summary has a sentence about this measure in this setting.
pub(super) fn is_promised(setting: &Setting, measure: Measure) -> bool {
    promise_about(setting, measure).is_some()
}

pub(super) fn kind(setting: &Setting, measure: Measure) -> PropertyKind {
    promise_about(setting, measure).map_or(Probe, |index| PROMISES[index].kind)
}

/// Compares an exact bound with the requirement on its measure: the lag time, any finite bound, or
/// 0.
pub(super) fn verdict(setting: &Setting, measure: Measure, extent: &Extent) -> Verdict {
    use Measure::*;
    let holds = match (extent, measure) {
        (Extent::Never, _) => return Verdict::NotTested,
        (Extent::Unbounded(_), _) => false,
        (Extent::Exactly(ticks), KnownBelowHighWatermark | BehindByHeld | BehindByKnown) => {
            *ticks <= setting.lag
        }
        (Extent::Exactly(ticks), ReadBeforeRemoval) => *ticks > setting.lag,
        (
            Extent::Exactly(_),
            Outside | Removals | DrainByHeld | DrainByKnown | AloneUncommitted,
        ) => true,
        (Extent::Exactly(count), _) => *count == 0,
    };
    if holds {
        Verdict::Holds
    } else {
        Verdict::Violated
    }
}

/// The result for one measure in one setting. `extent` is `None` if the search ended early.
pub(super) struct Row {
    pub setting: Setting,
    pub measure: Measure,
    pub extent: Option<Extent>,
    pub verdict: Verdict,
}

/// Returns the bound of a row in Kafka's terms, or an empty string if it adds nothing to the
/// sentence.
fn detail(row: &Row) -> String {
    let time = |ticks: u8| {
        if ticks == row.setting.lag {
            return "replica.lag.time.max.ms".to_owned();
        }
        let lag_times = (100.0 * f64::from(ticks) / f64::from(row.setting.lag)).round() / 100.0;
        format!("{lag_times} × replica.lag.time.max.ms")
    };
    match (row.measure, &row.extent, row.verdict) {
        (
            Measure::KnownBelowHighWatermark | Measure::BehindByHeld,
            Some(Extent::Exactly(ticks)),
            Verdict::Violated,
        ) => {
            let start = if row.setting.start == Start::Election {
                " after an election"
            } else {
                ""
            };
            format!("up to {}{start}", time(*ticks))
        }
        (Measure::ReadBeforeRemoval, Some(Extent::Exactly(0)), _) => {
            "even right after such a fetch".to_owned()
        }
        (Measure::ReadBeforeRemoval, Some(Extent::Exactly(ticks)), Verdict::Violated) => {
            format!("after {}", time(*ticks))
        }
        (Measure::Outside, Some(Extent::Exactly(ticks)), Verdict::Holds) => {
            format!("within {}", time(*ticks))
        }
        (Measure::Removals, Some(Extent::Exactly(1)), Verdict::Holds) => {
            "at most once more".to_owned()
        }
        (Measure::Removals, Some(Extent::Exactly(count @ 2..)), Verdict::Holds) => {
            format!("at most {count} more times")
        }
        (Measure::Outside, Some(Extent::Unbounded(_)), _) => "may stay out for good".to_owned(),
        (_, Some(Extent::Unbounded(_)), _) => "without limit".to_owned(),
        _ => String::new(),
    }
}

/// Returns each promise that the rows are about, with the worst row of each ISR rule. A guarantee about one of the
/// `requested` measures is not tested if it has no row.
pub(super) fn sentences(rows: &[Row], requested: &[Measure]) -> Vec<Sentence> {
    let severity = |row: &&Row| match row.extent {
        Some(Extent::Exactly(ticks)) if row.measure == Measure::ReadBeforeRemoval => {
            (row.verdict, u8::MAX - ticks)
        }
        Some(Extent::Exactly(ticks)) => (row.verdict, ticks),
        _ => (row.verdict, u8::MAX),
    };
    let sentence = |(index, promise): (usize, &Promise)| {
        let is_about = |row: &&Row| {
            promise_about(&row.setting, row.measure) == Some(index)
                && (promise.kind == Guarantee || !is_unreleased(&row.setting))
        };
        let is_required = promise.kind == Guarantee && requested.contains(&promise.measure);
        let result = |rule: IsrCriterion| {
            let mut rows = rows
                .iter()
                .filter(|row| row.setting.criterion == rule)
                .peekable();
            rows.peek()?;
            // Of equally bad rows, the one without an election comes first.
            let (verdict, detail) = match rows.filter(is_about).rev().max_by_key(severity) {
                Some(worst) => (worst.verdict, detail(worst)),
                None => is_required.then(|| (Verdict::NotTested, String::new()))?,
            };
            Some(VariantResult {
                variant: rule.name().to_owned(),
                verdict,
                detail,
            })
        };
        let results: Vec<VariantResult> =
            IsrCriterion::ALL.into_iter().filter_map(result).collect();
        let Promise {
            sentence,
            kind,
            measure,
            ..
        } = *promise;
        (!results.is_empty()).then(|| Sentence {
            sentence: sentence.to_owned(),
            property: measure.name(),
            kind,
            results,
        })
    };
    PROMISES.iter().enumerate().filter_map(sentence).collect()
}

pub(super) fn summarize(results: &Results) -> Vec<String> {
    let [old, proposed, merged] = [
        IsrCriterion::Pre4485,
        IsrCriterion::Proposed4485,
        IsrCriterion::Post4485,
    ]
    .map(IsrCriterion::name);
    let variants = |promise: &Promise, verdict| {
        let sentence = results
            .sentences
            .iter()
            .find(|sentence| sentence.sentence == promise.sentence);
        sentence.map_or(Vec::new(), |sentence| sentence.variants_with(verdict))
    };
    let [keeping_up, .., slow] = &PROMISES;
    let removing = variants(keeping_up, Verdict::Violated);
    let mut summary = if results.survey
        && removing.contains(&old)
        && variants(keeping_up, Verdict::Holds).contains(&merged)
    {
        vec![
            "The fix works: the old rule removes a follower that keeps up, and the merged rule does not."
                .to_owned(),
        ]
    } else {
        let slow = variants(slow, Verdict::Violated);
        let headline = match (&removing[..], &slow[..]) {
            ([], []) => None,
            ([], _) => Some(format!(
                "{} can remove a follower with such long fetch gaps or small reads.",
                listed(&slow, "and")
            )),
            _ => Some(format!(
                "{} can remove a follower that keeps up.",
                listed(&removing, "and")
            )),
        };
        headline.into_iter().chain(guarantees(results)).collect()
    };
    let is_broken =
        |sentence: &&Sentence| sentence.variants_with(Verdict::Violated).contains(&merged);
    let labels = results
        .sentences
        .iter()
        .filter(is_broken)
        .map(|sentence| &sentence.sentence[..2]);
    let broken_promises = labels
        .filter(|label| label.starts_with('G'))
        .unique()
        .collect_vec();
    if !broken_promises.is_empty() {
        summary.push(format!(
            "The merged rule does not keep every promise of the ticket: see {} below.",
            listed(&broken_promises, "and")
        ));
    }
    if removing.contains(&old) {
        summary.push(format!(
            "In {old} (Kafka 0.9 to 0.10.1) any record between two fetches makes a follower seem behind."
        ));
    }
    if results.survey {
        summary.push(format!(
            "{proposed} is the rule in the ticket. {merged} was merged (Kafka 0.10.2)."
        ));
    }
    summary
}
