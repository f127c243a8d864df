//! The one function that decides whether an observation passes.

use isrlab_sim::event::Cause;
use serde::{Deserialize, Serialize};

use crate::{CheckKind, Foreseen, Gap, Gate, Observation, Observed, Outcome, Void};

/// Everything that a command adds to its observations.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Policy {
    /// `--require`, and the names that `--allow` or the scenario allows.
    pub gate: Gate,
    /// Whether the command is a test.
    pub strictness: Strictness,
    /// Where the observations come from.
    pub source: Source,
}

/// How much a command demands. Each variant demands all that the one before it does.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub enum Strictness {
    /// Nothing is expected. Only a violated guarantee fails.
    #[default]
    Exploration,
    /// A loss that the settings allow fails too, and whatever was not tested makes the command incomplete.
    Test,
    /// `--strict`: a test that also misses the expectations that a changed built-in scenario has dropped.
    Strict,
}

impl Strictness {
    /// Returns the strictness of a command. `--strict` or `--require` make it a test, and so does `expects_something`.
    pub fn of(has_strict_option: bool, gate: &Gate, expects_something: bool) -> Self {
        if has_strict_option {
            Strictness::Strict
        } else if expects_something || !gate.require.is_empty() {
            Strictness::Test
        } else {
            Strictness::Exploration
        }
    }

    /// Whether the command is a test.
    pub fn is_test(self) -> bool {
        self >= Strictness::Test
    }
}

/// The origin of an observation.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Source {
    /// A simulation of the scenario as it is written.
    #[default]
    Simulation,
    /// A simulation of `sweep --find`, which goes beyond what the cluster can bear on purpose.
    ThresholdSearch {
        /// Whether its condition is that a run fails. That includes the violation of a required property.
        seeks_failure: bool,
    },
    /// A simulation with random faults. Known bugs are findings there.
    Fuzzer,
    /// A simulation with faults of `isrlab worst`.
    FaultTable(Severity),
    /// A run on real brokers. It asks whether that build has a bug, so nothing excuses a violated guarantee.
    RealBrokers,
    /// The search of a model.
    Model,
}

/// What the faults of one run of `isrlab worst` ask of Kafka. It decides which losses fail.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Severity {
    /// Whether one broker loses its disk, and no other loses data. A test fails on a loss that the settings then allow.
    pub loses_one_disk: bool,
    /// Whether a pair of faults destroys data on several brokers. The settings are then not to blame for a loss.
    pub destroys_several_copies: bool,
    /// Whether `min.insync.replicas` replicas of a partition stop uncleanly. Kafka survives only fewer (KIP-966).
    pub exceeds_promise: bool,
}

impl Severity {
    /// Whether a violation is a loss, or the effect of one, that Kafka cannot prevent under these faults.
    fn excuses(self, observation: &Observation) -> bool {
        let is_by_fault = matches!(observation.cause, Some(Cause::PowerLoss | Cause::DiskLoss));
        match observation.kind {
            CheckKind::AllowedLoss => self.destroys_several_copies,
            CheckKind::Guarantee => self.exceeds_promise && is_by_fault,
            _ => false,
        }
    }
}

/// Why a violation or a missing test does not fail its command.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Excuse {
    /// See [`Foreseen::Expected`].
    Expected,
    /// `--allow` or the key `allow` names it.
    AllowedByName,
    /// See [`Foreseen::KnownRisk`].
    KnownRisk,
    /// Kafka promises nothing with these settings, and the command is no test, or its [faults](Severity) lose no disk.
    AllowedBySettings,
    /// The [faults](Severity) that `isrlab worst` chose are more than Kafka promises to survive.
    Unavoidable,
    /// The run would fail, but it belongs to a search for a threshold.
    Sought,
    /// See [`Void::AsInBaseline`].
    AsInBaseline,
    /// A fact about the run [voids](Observation::voided_by) the result, so the run has not tested the check.
    Voided,
}

/// The result of [`judge`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Judgement {
    /// The effect on the command.
    pub outcome: Outcome,
    /// The excuse that applied, if any.
    pub excuse: Option<Excuse>,
}

/// Returns the effect of an observation on a command with this policy. The first arm that matches decides.
pub fn judge(observation: &Observation, policy: &Policy) -> Judgement {
    use {CheckKind::*, Observed::*, Outcome::*};
    let is_test = policy.strictness.is_test();
    let is_real = policy.source == Source::RealBrokers;
    let severity = match policy.source {
        Source::FaultTable(severity) => Some(severity),
        _ => None,
    };
    let fails_on_losses = is_test && severity.is_none_or(|severity| severity.loses_one_disk);
    let is_unavoidable = severity.is_some_and(|severity| severity.excuses(observation));
    let is_search = matches!(policy.source, Source::ThresholdSearch { .. });
    let seeks_failure = policy.source
        == Source::ThresholdSearch {
            seeks_failure: true,
        };
    let is_required = policy.gate.demands(observation);
    let is_allowed = || policy.gate.allows(observation);

    // A void is no pass: unless another run tests the check, a test is incomplete.
    if let Some(void) = observation.voided_by
        && !is_required
        && observation.kind != SelfCheck
    {
        let (outcome, excuse) = match void {
            Void::AsInBaseline => (Tolerated, Excuse::AsInBaseline),
            Void::SearchedFaults => (NotApplicable, Excuse::Voided),
            _ if observation.kind == Guarantee => (NotApplicable, Excuse::Voided),
            _ if is_test => (Incomplete, Excuse::Voided),
            _ => (Skipped, Excuse::Voided),
        };
        let excuse = Some(excuse);
        return Judgement { outcome, excuse };
    }

    let (outcome, excuse) = match (observation.result, observation.kind) {
        (Held, _) | (Noted, Harm) => (Passed, None),
        (Noted, _) => (Tolerated, None),

        (Violated(_), SelfCheck) => (Bug, None),
        (Violated(_), _) if is_required && seeks_failure => (Tolerated, Some(Excuse::Sought)),
        (Violated(_), _) if is_required => (Failed, None),
        (Violated(_), Guarantee) if is_real => (Failed, None),
        (Violated(_), Probe) => (Passed, Some(Excuse::Expected)),
        (Violated(Foreseen::Expected), _) => (Tolerated, Some(Excuse::Expected)),
        (Violated(_), _) if is_unavoidable => (Tolerated, Some(Excuse::Unavoidable)),
        (Violated(_), _) if is_allowed() && !is_real => (Tolerated, Some(Excuse::AllowedByName)),
        (Violated(Foreseen::KnownRisk), _) if policy.source != Source::Fuzzer => {
            (Tolerated, Some(Excuse::KnownRisk))
        }
        (Violated(_), AllowedLoss) if !fails_on_losses => {
            (Tolerated, Some(Excuse::AllowedBySettings))
        }
        (Violated(_), _) if is_search => (Tolerated, Some(Excuse::Sought)),
        (Violated(_), _) => (Failed, None),

        (NotPromised, _) if is_required => (Incomplete, None),
        (NotTested(_), Start) if is_search => (Skipped, None),
        (NotTested(_), Start) => (NothingRan, None),
        (NotTested(_), Completion) => (Incomplete, None),
        (NotPromised | NotTested(Gap::Inapplicable), _)
        | (NotTested(_), SelfCheck | Guarantee | AllowedLoss | Probe) => (NotApplicable, None),
        (NotTested(Gap::ScenarioChanged), _) if policy.strictness != Strictness::Strict => {
            (NotApplicable, None)
        }
        (NotTested(_), Part | NotSimulated) if is_allowed() => {
            (Passed, Some(Excuse::AllowedByName))
        }
        (NotTested(_), _) if is_allowed() => (Tolerated, Some(Excuse::AllowedByName)),
        (NotTested(_), _) if is_search && policy.strictness != Strictness::Strict => {
            (Skipped, None)
        }
        (NotTested(_), _) if is_test => (Incomplete, None),
        (NotTested(_), _) => (Skipped, None),
    };
    Judgement { outcome, excuse }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::CheckId;
    use {CheckKind::*, Observed::*, Outcome::*};

    const VIOLATED: Observed = Violated(Foreseen::No);
    const UNTESTED: Observed = NotTested(Gap::Premise);

    /// Returns the outcomes in an exploration, in a test, and with `--strict`. The observation has the name `p`.
    fn outcomes(kind: CheckKind, result: Observed, gate: &Gate, source: Source) -> [Outcome; 3] {
        let observation = Observation {
            kind,
            ..Observation::new(CheckId::Model("p".into()), result, "")
        };
        [
            Strictness::Exploration,
            Strictness::Test,
            Strictness::Strict,
        ]
        .map(|strictness| {
            let policy = Policy {
                gate: gate.clone(),
                strictness,
                source,
            };
            judge(&observation, &policy).outcome
        })
    }

    fn gate(require: &[&str], allow: &[&str]) -> Gate {
        let owned = |names: &[&str]| names.iter().map(|&name| name.to_owned()).collect();
        Gate {
            require: owned(require),
            allow: owned(allow),
        }
    }

    #[test]
    fn a_test_demands_more_than_an_exploration() {
        for (kind, result, wanted) in [
            (Guarantee, Held, [Passed; 3]),
            (Guarantee, VIOLATED, [Failed; 3]),
            (Guarantee, Violated(Foreseen::Expected), [Tolerated; 3]),
            (Guarantee, UNTESTED, [NotApplicable; 3]),
            (AllowedLoss, VIOLATED, [Tolerated, Failed, Failed]),
            (Expectation, UNTESTED, [Skipped, Incomplete, Incomplete]),
            (NotSimulated, UNTESTED, [Skipped, Incomplete, Incomplete]),
            (Completion, UNTESTED, [Incomplete; 3]),
            (
                Expectation,
                NotTested(Gap::ScenarioChanged),
                [NotApplicable, NotApplicable, Incomplete],
            ),
        ] {
            let got = outcomes(kind, result, &Gate::default(), Source::Simulation);
            assert_eq!(got, wanted, "{kind:?}, {result:?}");
        }
    }

    #[test]
    fn allowing_all_excuses_only_violations_in_a_simulation() {
        let all = gate(&[], &["all"]);
        assert_eq!(
            outcomes(Guarantee, VIOLATED, &all, Source::Simulation),
            [Tolerated; 3]
        );
        assert_eq!(
            outcomes(Guarantee, VIOLATED, &all, Source::RealBrokers),
            [Failed; 3]
        );
        assert_eq!(
            outcomes(SelfCheck, VIOLATED, &all, Source::Simulation),
            [Bug; 3]
        );
        assert_eq!(
            outcomes(Expectation, UNTESTED, &all, Source::Simulation)[1],
            Incomplete
        );
    }

    #[test]
    fn nothing_excuses_a_required_property() {
        let required = gate(&["p"], &["all"]);
        for foreseen in [Foreseen::No, Foreseen::Expected, Foreseen::KnownRisk] {
            let got = outcomes(Guarantee, Violated(foreseen), &required, Source::Simulation);
            assert_eq!(got, [Failed; 3]);
        }
    }

    #[test]
    fn a_search_for_a_threshold_fails_only_for_what_it_does_not_seek() {
        let required = gate(&["p"], &[]);
        let (condition, failure) = (false, true);
        for (kind, result, gate, seeks_failure, wanted) in [
            (
                Guarantee,
                VIOLATED,
                &Gate::default(),
                condition,
                [Tolerated; 3],
            ),
            (Guarantee, VIOLATED, &required, condition, [Failed; 3]),
            (Guarantee, VIOLATED, &required, failure, [Tolerated; 3]),
            (SelfCheck, VIOLATED, &required, failure, [Bug; 3]),
            (
                Settling,
                UNTESTED,
                &required,
                failure,
                [Skipped, Skipped, Incomplete],
            ),
        ] {
            let got = outcomes(
                kind,
                result,
                gate,
                Source::ThresholdSearch { seeks_failure },
            );
            assert_eq!(got, wanted, "{kind:?}, {result:?}");
        }
    }

    #[test]
    fn a_voided_check_neither_fails_nor_passes_a_test_unless_it_is_required() {
        let judged = |result, gate: Gate| {
            let observation = Observation {
                voided_by: Some(Void::UnavoidableLoss),
                ..Observation::new(CheckId::Invariant("p".into()), result, "")
            };
            let policy = Policy {
                gate,
                strictness: Strictness::Test,
                source: Source::Simulation,
            };
            let Judgement { outcome, excuse } = judge(&observation, &policy);
            (outcome, excuse)
        };
        for result in [Held, VIOLATED] {
            let got = judged(result, gate(&[], &["all"]));
            assert_eq!(got, (Incomplete, Some(Excuse::Voided)));
        }
        assert_eq!(judged(VIOLATED, gate(&["p"], &[])), (Failed, None));
    }

    #[test]
    fn a_known_risk_is_a_finding_only_of_the_fuzzer() {
        let under = |source| {
            outcomes(
                Guarantee,
                Violated(Foreseen::KnownRisk),
                &Gate::default(),
                source,
            )
        };
        assert_eq!(under(Source::Simulation), [Tolerated; 3]);
        assert_eq!(under(Source::Fuzzer), [Failed; 3]);
    }
}
