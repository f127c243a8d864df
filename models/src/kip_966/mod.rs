//! Model of KIP-966 (eligible leader replicas), and of the protocol before it.
//!
//! It has one partition, `acks=all`, a single controller node and no time. Brokers crash with or without their
//! logs, are fenced, and register again. The network delivers messages late and in any order.
//!
//! The rules follow Jack Vanlightly's TLA+ specification. The tests compare state counts and shortest
//! counterexamples with TLC's. The variant `as-released` runs the simulator's rules instead.

use isrlab_checker::{Engine, Verdict};
use isrlab_sim::protocol::profile::Defect;
use strum::VariantArray;

use crate::check::summary::{guarantees, listed, violated_when};
use crate::check::{Check, Models, Results, StateSpace};
use crate::parameter::{Parameter, ParameterError, Values};

mod action;
mod broker;
mod controller;
mod describe;
mod limits;
mod log;
mod message;
mod model;
mod properties;
mod released;
mod scenario;
mod set;
mod state;
mod symmetry;
mod transitions;
mod variant;

pub use action::Action;
pub use limits::Limits;
pub use model::Kip966;
pub use state::{ALL_MESSAGES, ALTER_REQUESTS, State};
pub use variant::Variant;

/// The defects of Kafka 4.4 that `as-released` finds, and that have a proposed fix. [`default_bounds`] has the same order.
const DEFECTS: [Defect; 4] = [
    Defect::ForgottenProposal,
    Defect::RemovedReplicaElected,
    Defect::StaleMinIsr,
    Defect::ClearedElr,
];

pub static CHECK: Check = Check {
    name: "kip-966",
    about: "Guarantees of eligible leader replicas (KIP-966)",
    parameters: &[
        Parameter::names(
            "rule",
            || {
                Variant::VARIANTS
                    .iter()
                    .map(|variant| variant.name())
                    .collect()
            },
            "elr: the specification of KIP-966. as-released: Kafka 4.4, by the rules of the simulator. kafka-3.5: the \
             protocol before KIP-966. no-...: KIP-966 without one of its checks. Repeatable. Without any of the bounds \
             below, each rule is searched at bounds that show its flaws",
        ),
        Parameter::names(
            "fixed",
            || DEFECTS.map(Defect::name).to_vec(),
            "Search as-released with the proposed fix for this defect. Repeatable. Without any of the bounds below, \
             it is searched at the bounds that show the fixed defects",
        ),
        Parameter::number("replicas", 2, "Initial number of replicas (1 to 4)"),
        Parameter::optional(
            "brokers",
            "Number of brokers, up to 4 [default: as many as replicas]",
        ),
        Parameter::optional("isr", "Initial size of the ISR [default: all replicas]"),
        Parameter::number("min-isr", 2, "min.insync.replicas; at most --isr"),
        Parameter::number("records", 1, "Records that the producer writes (0 to 7)"),
        Parameter::number("stops", 0, "How often a broker may stop and keep its log"),
        Parameter::number("wipes", 1, "How often a broker may crash and lose its log"),
        Parameter::number(
            "fencings",
            1,
            "How often the controller may fence a broker that runs",
        ),
        Parameter::number(
            "shrinks",
            0,
            "How often a leader may remove members from the ISR",
        ),
        Parameter::number("reassignments", 0, "How often replicas may be reassigned"),
        Parameter::number(
            "min-isr-changes",
            0,
            "How often min.insync.replicas may change (0 to 4); only for as-released",
        ),
        Parameter::flag(
            "spare-last",
            "Never let the last member of the ISR lose its log",
        ),
        Parameter::flag(
            "no-delays",
            "Deliver all messages, and let followers catch up, before anything else happens (far fewer states)",
        ),
        Parameter::flag(
            "all-messages",
            "Also distinguish states by the messages already processed (slower, same results)",
        )
        .keeps_survey(),
    ],
    models: Models::Listed(models),
    engine: Engine::Fast,
    summarize,
};

fn models(values: &Values) -> Result<Vec<StateSpace>, ParameterError> {
    let replicas = values.number("replicas");
    let limits = Limits {
        brokers: values.optional("brokers").unwrap_or(replicas),
        replicas,
        records: values.number("records"),
        min_isr: values.number("min-isr"),
        isr: values.optional("isr").unwrap_or(replicas),
        stops: values.number("stops"),
        wipes: values.number("wipes"),
        fencings: values.number("fencings"),
        shrinks: values.number("shrinks"),
        reassignments: values.number("reassignments"),
        min_isr_changes: values.number("min-isr-changes"),
        spare_last: values.is_given("spare-last"),
        no_delays: values.is_given("no-delays"),
    };
    let has_bound = CHECK.parameters[2..]
        .iter()
        .any(|parameter| parameter.selects && values.is_given(parameter.name));
    let (variants, fixed) = variants_and_fixes(values, &limits)?;
    let mut models = Vec::new();
    for variant in variants {
        let name = variant.name().to_owned() + if fixed.is_empty() { "" } else { "-fixed" };
        for limits in if has_bound {
            vec![limits]
        } else {
            default_bounds(variant, limits, &fixed)
        } {
            let space = if values.is_given("all-messages") {
                StateSpace::new(
                    &name,
                    Kip966::<ALL_MESSAGES>::new(variant, limits)?.with_fixes(&fixed),
                )
            } else {
                StateSpace::new(
                    &name,
                    Kip966::<ALTER_REQUESTS>::new(variant, limits)?.with_fixes(&fixed),
                )
            };
            let summary_names_bound =
                !has_bound && matches!(variant, Variant::AsReleased | Variant::NoPartitionEpoch);
            let when = if summary_names_bound {
                format!(
                    "with min.insync.replicas {} ({})",
                    limits.min_isr,
                    limits.faults()
                )
            } else {
                String::new()
            };
            models.push(StateSpace { when, ..space });
        }
    }
    Ok(models)
}

/// Returns the variants to search, and the defects to fix in them. A fix or a change of `min.insync.replicas`
/// selects `as-released`.
fn variants_and_fixes(
    values: &Values,
    limits: &Limits,
) -> Result<(Vec<Variant>, Vec<Defect>), ParameterError> {
    let mut fixed = values.chosen("fixed", &DEFECTS, Defect::name);
    if !values.is_given("fixed") {
        fixed.clear();
    }
    if !values.is_given("rule") && (!fixed.is_empty() || limits.min_isr_changes > 0) {
        return Ok((vec![Variant::AsReleased], fixed));
    }
    let variants = values.chosen("rule", Variant::VARIANTS, Variant::name);
    match variants
        .iter()
        .find(|&&variant| variant != Variant::AsReleased)
    {
        Some(other) if !fixed.is_empty() => Err(ParameterError::OnlyAsReleased {
            name: "fixed",
            variant: other.name(),
        }),
        _ => Ok((variants, fixed)),
    }
}

/// Returns the bounds at which a variant shows its flaws. `common` is enough for most of them. If some defects are
/// `fixed`, these are only the bounds that show those defects.
fn default_bounds(variant: Variant, common: Limits, fixed: &[Defect]) -> Vec<Limits> {
    let shrink = Limits {
        min_isr: 1,
        wipes: 0,
        shrinks: 1,
        ..common
    };
    let outage = Limits {
        wipes: 0,
        fencings: 2,
        no_delays: true,
        ..common
    };
    let of_defects = [
        shrink,
        Limits {
            reassignments: 2,
            ..outage
        },
        Limits {
            shrinks: 0,
            min_isr_changes: 1,
            ..shrink
        },
        Limits {
            min_isr_changes: 1,
            ..outage
        },
    ];
    let crash = Limits {
        fencings: 0,
        stops: 1,
        ..common
    };
    match variant {
        Variant::Elr => vec![common, shrink],
        Variant::AsReleased if fixed.is_empty() => [&of_defects[..], &[crash]].concat(),
        Variant::AsReleased => (DEFECTS.iter().zip(of_defects))
            .filter_map(|(defect, limits)| fixed.contains(defect).then_some(limits))
            .collect(),
        Variant::NoPartitionEpoch => vec![shrink],
        _ => vec![common],
    }
}

fn summarize(results: &mut Results) {
    let released = Variant::AsReleased.name();
    let cells = results
        .matrix
        .iter()
        .filter(|cell| cell.rule == released && cell.property == properties::NOT_LOST);
    let headline = cells
        .clone()
        .any(|cell| cell.verdict == Verdict::Violated)
        .then(|| {
            let sentence = format!(
                "Kafka 4.4 ({released}) can lose acknowledged records {}",
                listed(&violated_when(cells), "or")
            );
            format!("{}.", sentence.trim_end())
        });
    guarantees(results);
    results.summary.splice(..0, headline);
}
