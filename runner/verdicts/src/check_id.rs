//! The identity of a check. Code compares this; a check's text is only for display and for the user's options.
//!
//! A [`CheckId`] names the subject of a check, such as one property or one fault. A [`CheckKind`] is its class, which
//! decides how serious a failure is. The table at the end lists each [`Fact`]: a subject that needs no parameter.

use isrlab_protocol::properties::Property;
use isrlab_scenarios::file::FaultKind;
use isrlab_scenarios::{ScenarioPart, Simplification};
use isrlab_sim::summary::MetricId;
use serde::{Deserialize, Serialize};

/// The class of a check, the most serious first.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum CheckKind {
    /// isrlab does not contradict itself.
    SelfCheck,
    /// A built-in property of a run or a model.
    Guarantee,
    /// An `[[invariant]]` table.
    Invariant,
    /// An `[[expect]]` table.
    Expectation,
    /// A violated property that Kafka does not promise with these settings.
    AllowedLoss,
    /// A change does no more harm than its baseline.
    Baseline,
    /// Anything ran at all.
    Start,
    /// All runs or searches reached their end, and could have failed.
    Completion,
    /// A fault of the scenario happened.
    Fault,
    /// A part of the scenario, such as a fault or a topic, took part in the run.
    Part,
    /// The run was not cut short.
    Settling,
    /// A setting of the user took effect.
    Setting,
    /// The settings in force in a real cluster are those that its files and the scenario say.
    Difference,
    /// The run does not depend on something that is not simulated.
    NotSimulated,
    /// Another condition without which a pass means less.
    Premise,
    /// Harm to clients that no expectation covers.
    UncoveredHarm,
    /// Any other harm, such as lost redundancy.
    Harm,
    /// A question. No answer fails.
    Probe,
}

impl CheckKind {
    /// Whether such a check is a property or an invariant that can be required.
    pub fn is_property(self) -> bool {
        matches!(
            self,
            CheckKind::Guarantee | CheckKind::Invariant | CheckKind::AllowedLoss
        )
    }

    /// Whether such a check reports trouble that violates no promise.
    pub fn is_harm(self) -> bool {
        matches!(self, CheckKind::Harm | CheckKind::UncoveredHarm)
    }

    /// Whether the user writes checks of this kind in the scenario.
    pub fn is_users(self) -> bool {
        matches!(self, CheckKind::Expectation | CheckKind::Invariant)
    }
}

/// The subject of a check. It is the same in all runs of a command.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum CheckId {
    /// A built-in guarantee or self-check of a run.
    Property(Property),
    /// A property or premise of a model, by its name.
    Model(String),
    /// The stored result of a model's property, by the name of that property.
    Stored(String),
    /// A model's violation that no search has confirmed: the names of the property and the profile.
    Unconfirmed(String, String),
    /// An `[[invariant]]` table, by its unique name.
    Invariant(String),
    /// An `[[expect]]` table, by its index from 0. A search uses the index in the user's scenario.
    Expectation(usize),
    /// A profile to which no expectation applies, by its name.
    Profile(String),
    /// A lag formula of the user, by its name.
    Formula(String),
    /// A `[[fault]]` table, by its unique name.
    Fault(String),
    /// All faults of one kind in a search.
    FaultKind(FaultKind),
    /// A part of the scenario that a run can leave unused.
    Part(ScenarioPart),
    /// An unused setting, by the name that `--allow` takes.
    Setting(String),
    /// Something that is not simulated, and that a run has met.
    NotSimulated(Simplification),
    /// A name of `--require` that no check has decided.
    Required(String),
    /// The harm that a row of [`MAIN_METRICS`](crate::harm::MAIN_METRICS) describes.
    Harm(MetricId),
    /// A panic of isrlab, by its place in the source code.
    Panic(String),
    /// A fixed statement about a run or a command.
    Fact(Fact),
}

impl CheckId {
    /// Returns the index of its `[[expect]]` table, if it has one.
    pub fn expectation(&self) -> Option<usize> {
        match *self {
            CheckId::Expectation(index) => Some(index),
            _ => None,
        }
    }

    /// Returns the usual kind and name of its check.
    pub(crate) fn describe(&self) -> (CheckKind, String) {
        use CheckKind::*;
        match self {
            Self::Property(property) if property.is_self_check() => {
                (SelfCheck, property.name().into())
            }
            Self::Property(property) => (Guarantee, property.name().into()),
            Self::Model(name) | Self::Stored(name) => (Guarantee, name.clone()),
            Self::Unconfirmed(property, profile) => (
                Premise,
                format!("the violation of {property} under {profile} is confirmed or refuted"),
            ),
            Self::Invariant(name) => (Invariant, name.clone()),
            Self::Expectation(index) => (Expectation, format!("expect.{}", index + 1)),
            Self::Profile(name) => (Premise, format!("the profile {name} was not tested")),
            Self::Formula(name) => (
                Expectation,
                format!("the formula {name} keeps its guarantees"),
            ),
            Self::Fault(name) => (Fault, name.clone()),
            Self::FaultKind(kind) => (Probe, kind.name()),
            Self::Part(part) => (Part, part.to_string()),
            Self::Setting(name) => (Setting, name.clone()),
            Self::NotSimulated(missing) => (NotSimulated, missing.allowed_name().into()),
            Self::Required(name) => (
                Completion,
                format!("the required property {name} was not tested"),
            ),
            Self::Harm(id) => (Harm, id.metric().name.into()),
            Self::Panic(_) => (SelfCheck, "panic".into()),
            Self::Fact(fact) => fact.describe(),
        }
    }
}

impl From<Property> for CheckId {
    fn from(property: Property) -> Self {
        CheckId::Property(property)
    }
}

impl From<Fact> for CheckId {
    fn from(fact: Fact) -> Self {
        CheckId::Fact(fact)
    }
}

/// Defines [`Fact`] from rows of a variant, its [`CheckKind`], and the clause that is shown as the check's name.
macro_rules! facts {
    ($($fact:ident, $kind:ident, $clause:literal;)*) => {
        /// A statement about a run or a command that has a check of its own.
        #[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
        #[serde(rename_all = "kebab-case")]
        pub enum Fact {
            $(#[doc = $clause] $fact,)*
        }

        impl Fact {
            fn describe(self) -> (CheckKind, String) {
                match self {
                    $(Fact::$fact => (CheckKind::$kind, $clause.into()),)*
                }
            }
        }
    };
}

facts! {
    // One run.
    NothingRan, Start, "nothing ran";
    LongEnough, Settling, "the run is long enough";
    Overload, Harm, "the cluster cannot keep up";
    SlowShutdown, Harm, "a controlled shutdown took more than a minute";
    RestartLoop, Harm, "a broker was in a restart loop";
    UnfinishedOperation, Harm, "a fault with several steps, such as a rolling restart, did not finish";
    ConsumerBehind, Harm, "a consumer had not caught up at the end";
    WrongShareLag, Harm, "a share group's reported lag was wrong";
    LagUnknown, Harm, "a formula had no value while records waited";
    // A whole command.
    CommandFinishes, Completion, "the command finishes";
    AllRunsFinished, Completion, "all runs finished";
    MissingRuns, Completion, "the runs were interrupted";
    DroppedExpectations, Premise, "some expectations were not tested";
    RepeatsCounterexample, Premise, "the run repeats a model's counterexample";
    // `isrlab replay FOLDER`.
    TablesIdentical, Expectation, "the tables are identical to the original ones";
    // `isrlab worst --baseline`.
    NoMoreHarm, Baseline, "no fault does more harm than in the baseline";
    KeepsDurability, Baseline, "no setting gives up durability";
    // `isrlab fuzz`.
    RunsCutShort, Premise, "runs that were cut short";
    ScenarioRefused, Premise, "a scenario could not be simulated";
    ClassicUntested, Premise, "a classic fault sequence was not fully tested";
    RecoveryUntested, Premise, "no run tested recovery";
    NothingAcknowledged, Completion, "no record was acknowledged";
    NoFaultHadEffect, Completion, "no fault had an effect";
    // `isrlab sweep --find`.
    ThresholdKnown, Completion, "the search for a threshold has an answer";
    SeveralThresholds, Completion, "the runs show more than one threshold";
    ThresholdUnclear, Completion, "the runs do not show whether the range has exactly one threshold";
    ConditionUndecided, Premise, "some runs could not decide the condition, and count as not meeting it";
    NoValuePasses, Premise, "new seeds did not all pass at any value that was tried";
    // `isrlab check`.
    SearchesAgree, SelfCheck, "the searches agree";
    SearchesComplete, Completion, "all searches are complete";
    // `isrlab reproduce`.
    ProcessEnded, Completion, "a process of Kafka ended without a fault";
    SlowMachine, Completion, "the machine was too slow";
    MissedStep, Completion, "a step of the scenario never happened";
    ViolationUnobservable, Completion, "the run cannot show the simulated violation";
}
