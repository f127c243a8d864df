//! Finds the parts of a scenario that took no part in a run. A pass says nothing about them.
//!
//! For example, the crash of a broker without a replica tests nothing, whatever the expectations measure.
//! [`Exposure`](isrlab_sim::summary::Exposure) says which records *met* each fault.
//!
//! An operation acts until it has finished, and a stopped broker until it has restarted. Any other fault without a
//! length acts until `duration`, and none acts on a broker that had already stopped. A reassignment also acts on the
//! brokers that send or receive its copies, and for at least `outage.threshold`.
//!
//! Each part gets a check that holds if the run used it, so that one seed is enough.
//! docs/reference/verdicts.md has the rules for users.

use std::ops::Range;

use isrlab_scenarios::{Expectation, ScenarioPart, Subject};
use isrlab_sim::spec::{BrokerRef, FaultEffect, Partitioner, ProducerSpec, Target};
use isrlab_sim::summary::{FaultExposure, RunSummary};
use itertools::Itertools;

use crate::{Cell, CheckId, Gap, Observation, Observed};

/// Why a part is unused, and what would make the run use it.
struct Unused {
    reason: String,
    /// Empty if only the user can know.
    remedy: &'static str,
}

impl Unused {
    fn because(reason: impl Into<String>) -> Self {
        Unused {
            reason: reason.into(),
            remedy: "",
        }
    }
}

/// Observes each part to which a rule applies.
pub(crate) fn observations(cell: &Cell, summary: &RunSummary) -> Vec<Observation> {
    let mut checks = producer_tables(cell, summary);

    // A real run has no exposure, like a run without faults. An expected violation shows that the scenario took place.
    if summary.exposure.faults.is_empty() || cell.scenario.expects_a_violation() {
        return checks;
    }
    checks.extend(topics(cell, summary));

    // The faults of a search often miss.
    if cell.is_searched() {
        return checks;
    }
    checks.extend(faults(cell, summary));

    // An unused fault has its own entry, which explains the rest.
    let exposures = summary.exposure.faults.iter();
    let used = exposures.filter(|fault| fault.takes_part()).collect_vec();
    if used.is_empty() {
        return checks;
    }
    checks.extend(all_producers(cell, summary, &used));
    checks.extend(all_readers(cell, &used));

    let expectations = cell.scenario.expectations().iter();
    let applying = expectations.filter(|expectation| expectation.applies_to(&cell.spec.profile));
    for expectation in applying {
        // A subject without any record already has an entry under the same name, unless `allow` accepts that entry.
        let is_new = |new: &Observation| {
            let mut same = checks
                .iter()
                .filter(|old| old.id == new.id && old.place.is_empty());
            same.all(|old| old.result == Observed::Held || cell.policy.gate.allows(old))
        };
        let check = subject(cell, summary, expectation, &used).filter(is_new);
        checks.extend(check);
    }
    checks
}

/// Returns the check of a part, which holds unless the part is `unused`.
fn check(part: ScenarioPart, unused: Option<Unused>) -> Observation {
    let Some(Unused { reason, remedy }) = unused else {
        return Observation::held(CheckId::Part(part));
    };

    let allow = format!("allow = [\"{}\"] in the scenario", part.allowed_name());
    let advice = if remedy.is_empty() {
        format!("{allow}, if that is intended")
    } else {
        format!("{remedy}, or {allow}")
    };
    Observation {
        advice,
        ..Observation::new(
            CheckId::Part(part),
            Observed::NotTested(Gap::Records),
            reason,
        )
    }
}

/// A `[[producer]]` table is unused if it offered no record. All are unused if no record was acknowledged.
fn producer_tables(cell: &Cell, summary: &RunSummary) -> Vec<Observation> {
    // The producers of mirrors belong to no table.
    let count = cell.spec.application_producers().len();
    let mut producers = summary.history.producers.iter().take(count);
    let has_acknowledged = producers.clone().any(|counts| counts.acknowledged > 0);
    let profile = &cell.spec.profile;
    let writes_nothing =
        !has_acknowledged && !cell.scenario.expects_failed_records(profile, summary);

    // A table with `count` stands for that many consecutive producers.
    let mut checks = Vec::new();
    for table in &cell.scenario.file().producers {
        let clones = producers.by_ref().take(table.count.unwrap_or(1));
        let offered: u64 = clones.map(|counts| counts.records.offered).sum();
        let unused = if offered == 0 {
            Some(Unused::because(
                "it offered no record before the load ended",
            ))
        } else if writes_nothing {
            Some(Unused {
                reason: "no record was acknowledged".into(),
                remedy: "an expectation such as records_failed >= 1",
            })
        } else {
            None
        };
        checks.push(check(ScenarioPart::Producer(table.name.clone()), unused));
    }
    checks
}

/// A topic is unused if it has no records.
fn topics(cell: &Cell, summary: &RunSummary) -> Vec<Observation> {
    let mut has_offers = summary.exposure.has_offers.as_slice();
    let mut checks = Vec::new();
    for topic in &cell.spec.topics {
        let (own, later) = has_offers.split_at(topic.partitions.len());
        has_offers = later;

        let has_records = topic.storage.records > 0 || own.contains(&true);
        let unused = (!has_records).then(|| Unused {
            reason: "it has no records: none was offered or mirrored to it, and it has no size"
                .into(),
            remedy: "a producer for it",
        });
        checks.push(check(ScenarioPart::Topic(topic.name.clone()), unused));
    }
    checks
}

/// Observes that `isrlab worst` cannot test a topic, because nothing writes to it.
pub(crate) fn unwritten_topic(name: &str) -> Observation {
    let unused = Unused {
        reason: "nothing writes to it, so no fault has tested it".into(),
        remedy: "a producer for it",
    };
    check(ScenarioPart::Topic(name.to_owned()), Some(unused))
}

/// A fault is unused if no record met it, and it destroyed or copied none.
fn faults(cell: &Cell, summary: &RunSummary) -> Vec<Observation> {
    let mut checks = Vec::new();
    for (index, fault) in cell.spec.faults.iter().enumerate() {
        // A fault that never happened has another check.
        let (_, occurrences) = summary.exercised.faults[index];
        if occurrences == 0 {
            continue;
        }

        let exposure = &summary.exposure.faults[index];
        let unused = if exposure.takes_part() {
            None
        } else if exposure.was_needed && exposure.needing_producers.is_empty() {
            Some(Unused::because(
                "no record met it: no producer needed what it acted on, and no reader had a record to read there",
            ))
        } else if exposure.was_needed {
            let all = 0..cell.spec.application_producers().len();
            Some(missed_by(cell, all, &[exposure], "no record met it"))
        } else {
            let is_random = matches!(fault.effect.target(), Some(Target::One(BrokerRef::Random)));
            Some(Unused {
                reason: why_unneeded(&fault.effect),
                remedy: if is_random {
                    "isrlab sweep with several seeds"
                } else {
                    ""
                },
            })
        };
        checks.push(check(ScenarioPart::Fault(fault.name.clone()), unused));
    }
    checks
}

/// Explains why no partition and no client needed what a fault acted on.
fn why_unneeded(effect: &FaultEffect) -> String {
    let target = effect.target();
    match (effect, target.as_ref().map(|target| target.ids())) {
        (FaultEffect::Links { .. }, _) => {
            "no record needed its links: they led to no running leader".into()
        }
        (_, Some([id])) => format!("broker {id} had no replica while the fault acted on it"),
        _ => "none of its brokers had a replica while the fault acted on it".into(),
    }
}

/// The producers together are unused if none of their records met a fault, on its way to a log or to a reader.
fn all_producers(
    cell: &Cell,
    summary: &RunSummary,
    used: &[&FaultExposure],
) -> Option<Observation> {
    let count = cell.spec.application_producers().len();
    let producers = &summary.history.producers[..count];
    // Producers without any record have their own entries.
    if producers.iter().all(|counts| counts.records.offered == 0) {
        return None;
    }

    let is_met = |fault: &&FaultExposure| !fault.producers.is_empty() || fault.met_reader_of_writes;
    let unused = (!used.iter().any(is_met))
        .then(|| missed_by(cell, 0..count, used, "none of their records met a fault"));
    Some(check(ScenarioPart::Producers, unused))
}

/// The readers together are unused if no record met a fault on its way to one of them.
fn all_readers(cell: &Cell, used: &[&FaultExposure]) -> Option<Observation> {
    cell.spec.reader_names().next()?;
    let unused = (!used.iter().any(|fault| fault.met_reader)).then(|| {
        Unused::because(
            "none of their records met a fault: no started reader had a record to read while a fault acted on \
             that reader or its partitions",
        )
    });
    Some(check(ScenarioPart::Readers, unused))
}

/// The subject of an expectation is unused unless its records met each used fault in `given`, or else any fault.
fn subject(
    cell: &Cell,
    summary: &RunSummary,
    expectation: &Expectation,
    used: &[&FaultExposure],
) -> Option<Observation> {
    let (part, subject) = expectation.named_part()?;
    let is_met = |fault: &FaultExposure| match subject {
        Subject::Producers(indexes) => {
            let mut producers = fault.producers.iter();
            producers.any(|&index| indexes.contains(&(index as usize)))
        }
        Subject::Partitions(indexes) => {
            let mut partitions = fault.partitions.iter().chain(&fault.stored);
            partitions.any(|partition| indexes.contains(&partition.0))
        }
    };
    let explain = |faults: &[&FaultExposure], statement: &str| match subject {
        Subject::Producers(indexes) => missed_by(cell, indexes.clone(), faults, statement),
        Subject::Partitions(_) => Unused::because(statement),
    };

    let exposures = &summary.exposure.faults;
    let missed_in_given = expectation
        .given_faults()
        .find(|&index| exposures[index].takes_part() && !is_met(&exposures[index]));
    let unused = if let Some(index) = missed_in_given {
        let name = &cell.spec.faults[index].name;
        let statement =
            format!("none of its records met the fault \"{name}\", which `given` names");
        Some(explain(&[&exposures[index]], &statement))
    } else if !used.iter().any(|fault| is_met(fault)) {
        Some(explain(used, "none of its records met a fault"))
    } else {
        None
    };

    Some(Observation {
        place: cell.scenario.location_of(expectation),
        ..check(part.clone(), unused)
    })
}

/// Explains why the producers with these `indexes` missed all `faults`, after a `statement` that they did.
fn missed_by(
    cell: &Cell,
    indexes: Range<usize>,
    faults: &[&FaultExposure],
    statement: &str,
) -> Unused {
    // Each producer that needed the target of a fault, and whether its load was running when that fault began.
    let mut needing: Vec<(&ProducerSpec, bool)> = Vec::new();
    for fault in faults {
        for &index in &fault.needing_producers {
            let producer = &cell.spec.producers[index as usize];
            let is_running = fault
                .began
                .is_some_and(|at| producer.arrivals.are_under_way(at));
            if indexes.contains(&(index as usize)) {
                needing.push((producer, is_running));
            }
        }
    }

    // No change of the load can help producers that needed no target.
    if needing.is_empty() {
        return Unused::because(statement);
    }

    let is_sticky = |producer: &ProducerSpec| {
        let has_choice = cell.spec.topics[producer.topic].partitions.len() > 1;
        has_choice && matches!(producer.partitioner, Partitioner::Sticky(_))
    };
    let running = needing.iter().find(|(_, is_running)| *is_running);
    let (reason, remedy) = match running {
        None => (
            "the load was not running at that time",
            "a load that runs during the fault",
        ),
        Some((producer, _)) if is_sticky(producer) => (
            "no record was offered to an affected partition at that time",
            "partition = \"round-robin\"",
        ),
        Some(_) => (
            "no record was offered to an affected partition at that time",
            "a higher rate",
        ),
    };
    Unused {
        reason: format!("{statement}, because {reason}"),
        remedy,
    }
}
