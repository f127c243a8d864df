//! The part of the document of `isrlab worst` that compares it with a baseline.

use isrlab_runner::worst::FaultId;
use isrlab_runner::{Baseline, FaultComparison, Plan, PlanResults, Ranking, Regression};
use isrlab_scenarios::{ChangedKey, SettingValue};
use itertools::{Itertools, chain};
use serde_json::{Value, json};

use crate::document::{Block, Mark, Section, TableBuilder, TableCell};
use crate::group::grouped;
use crate::human::{self, count, counted, listed, plural};
use crate::{explanation, ranking, wording};

/// The most changed keys that the terminal names, and the most faults that only one side has.
const NAMED_MAX: usize = 12;

/// Returns the keys that differ from those in the baseline under some profile.
fn changes(plan: &Plan, baseline: &Baseline) -> Vec<ChangedKey> {
    let of_profiles = (0..plan.profiles.len()).filter_map(|cell| {
        let old = baseline
            .plan
            .profile(baseline.combination_for(plan, cell).ok()?);
        Some(
            plan.scenario
                .full()
                .changes_from(plan.profile(cell), (baseline.plan.scenario.full(), old)),
        )
    });
    let all = grouped(of_profiles.flatten().map(|change| (change, ())));
    all.into_iter().map(|(change, _)| change).collect()
}

/// Returns a sentence for each changed key.
pub(super) fn changed(plan: &Plan, baseline: &Baseline) -> Vec<String> {
    let changes = changes(plan, baseline);
    let sentences = changes.iter().take(NAMED_MAX).map(
        |ChangedKey {
             key,
             values: [old, new],
         }| {
            let shown = |value: &Option<SettingValue>| {
                value
                    .as_ref()
                    .map_or("unset".to_owned(), |value| explanation::value(key, value))
            };
            let place = new.as_ref().and_then(|value| value.place.as_ref());
            format!(
                "Changed: {key} from {} to {}{}",
                shown(old),
                shown(new),
                human::in_brackets("", place.into_iter())
            )
        },
    );
    let rest = match changes.len() {
        0 => Some(format!(
            "No simulated setting differs from those in {}.",
            baseline.folder
        )),
        1..=NAMED_MAX => None,
        all => Some(format!(
            "--format json has {}.",
            counted(all - NAMED_MAX, "further change")
        )),
    };
    sentences.chain(rest).collect()
}

/// Returns the columns in which a fault is worse, in the order of the table of faults.
pub(super) fn regressions(ranking: &Ranking) -> Vec<(&FaultComparison, &Regression)> {
    let all = ranking
        .comparisons
        .iter()
        .flat_map(|fault| fault.worse.iter().map(move |own| (fault, own)));
    let position = |fault: FaultId| {
        ranking
            .rows
            .iter()
            .position(|row| row[0].worst.fault == fault)
    };
    all.sorted_by_key(|(own, _)| position(own.fault).unwrap_or(usize::MAX))
        .collect()
}

/// Counts the faults that are worse under some profile.
pub(super) fn worse_faults(ranking: &Ranking) -> usize {
    regressions(ranking)
        .iter()
        .unique_by(|(own, _)| own.fault)
        .count()
}

/// Builds the table of the faults that do more harm, and the sentences on the others.
pub(super) fn section(results: &PlanResults, ranking: &Ranking) -> Section {
    let plan = &results.plan;
    let mut table = TableBuilder::new("Faults that do more harm", regressions(ranking));
    table.text("fault", |(fault, _)| TableCell {
        mark: Some(Mark::Failed),
        ..human::joined(
            &ranking::combination(plan, fault.combination),
            ": ",
            &fault.fault.clause(),
        )
        .into()
    });
    table.text("target", |(_, own)| ranking::targets(plan, own.worst.0));
    table.text("metric", |(_, own)| {
        ranking::title(&ranking.compared[own.column])
    });
    let highest = |own: &Regression, value| {
        TableCell::number(value, |value| {
            wording::measured(ranking.compared[own.column].metric.into(), value)
        })
    };
    table.number("worst in baseline", |(_, own)| {
        highest(own, own.pairs.from.max())
    });
    table.number("worst now", |(_, own)| {
        let reading = ranking.runs[&own.worst].compared[own.column];
        reading
            .map_or(String::new(), |reading| {
                ranking::value(&ranking.compared[own.column], reading)
            })
            .into()
    });
    table.number("mean rise", |(_, own)| {
        highest(own, own.pairs.difference.mean())
    });

    let by_fault = ranking
        .comparisons
        .iter()
        .into_group_map_by(|own| own.fault);
    let others = by_fault
        .values()
        .filter(|sides| sides.iter().all(|own| own.worse.is_empty()));
    let better = others
        .clone()
        .filter(|sides| sides.iter().any(|own| own.is_better))
        .count();
    let same = others.count() - better;
    let other = if worse_faults(ranking) > 0 {
        "other "
    } else {
        ""
    };
    let faults = |number| plural(number, &format!("{other}fault"), &format!("{other}faults"));
    let sentence = match (same, better) {
        _ if !results.is_complete() => String::new(),
        (0, 0) => String::new(),
        (0, _) => format!("Better: {}.", faults(better)),
        (_, 0) => format!("No clear difference: {}.", faults(same)),
        _ => format!(
            "No clear difference: {}. Better: {}.",
            faults(same),
            count(better)
        ),
    };

    let unmatched = ["the baseline", "this command"]
        .iter()
        .zip(&ranking.unmatched);
    let unmatched = unmatched
        .filter(|(_, cases)| !cases.is_empty())
        .map(|(side, cases)| {
            // A fault that both sides have lacks only some targets.
            let names = cases.iter().map(|(fault, targets)| {
                match by_fault.contains_key(fault)
                    || ranking
                        .unmatched
                        .iter()
                        .all(|side| side.iter().any(|(other, _)| other == fault))
                {
                    _ if fault.second.is_some() => "some pairs".to_owned(),
                    true => targets.join("; "),
                    false => fault.name(),
                }
            });
            let names = names.unique().collect_vec();
            let more = names.len().checked_sub(NAMED_MAX).filter(|&more| more > 0);
            let names = chain!(
                names.into_iter().take(NAMED_MAX),
                more.map(|more| format!("{} more", count(more)))
            );
            Block::note(format!(
                "Not compared, and only in {side}: {}.",
                listed(names)
            ))
        });
    let blocks = chain!([table.build(), Block::note(sentence)], unmatched);
    Section::new("baseline", "Against the baseline", blocks).without_title_in_text()
}

/// Returns the comparison for `--format json`.
pub(super) fn json(plan: &Plan, baseline: &Baseline, ranking: &Ranking) -> Value {
    let changes = changes(plan, baseline).into_iter();
    let changes = changes.map(
        |ChangedKey {
             key,
             values: [from, to],
         }| json!({ "key": key, "from": from, "to": to }),
    );
    let worse = regressions(ranking).into_iter().map(|(fault, own)| {
        json!({
            "fault": fault.fault.name(),
            "profile": plan.profile(fault.combination).name(),
            "targets": plan.case(own.worst.0).targets().join(";"),
            "start_ms": plan.case(own.worst.0).start.as_millis(),
            "metric": ranking.compared[own.column].name(),
            "baseline": own.pairs.from.max(),
            "now": own.pairs.to.max(),
            "runs": own.pairs.difference.count(),
            "mean_rise": own.pairs.difference.mean(),
            "file": ranking.files.get(&own.worst),
        })
    });
    let [only_in_baseline, only_now] = ranking.unmatched.each_ref().map(|cases| {
        let cases = cases
            .iter()
            .map(|(fault, targets)| json!({ "fault": fault.name(), "targets": targets.join(";") }));
        cases.collect_vec()
    });
    json!({
        "folder": baseline.folder,
        "changes": changes.collect_vec(),
        "worse": worse.collect_vec(),
        "only_in_baseline": only_in_baseline,
        "only_now": only_now,
    })
}
