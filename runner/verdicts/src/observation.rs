//! What a run or a model has shown about one subject. No option of the command changes it.

use isrlab_scenarios::{Margin, Measurement, PartKind, Safeguard, ScenarioPart};
use isrlab_sim::event::Cause;
use serde::{Deserialize, Serialize};

use crate::{CheckId, CheckKind};

/// The result in an [`Observation`].
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Observed {
    /// The statement was put to the test, and was true.
    Held,
    /// The statement was false.
    Violated(Foreseen),
    /// The statement of a guarantee was false, in a situation in which Kafka does not promise it.
    NotPromised,
    /// Nothing put the statement to the test.
    NotTested(Gap),
    /// Something happened that violates no promise, such as an outage.
    Noted,
}

/// Whether a violation was known before the run.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Foreseen {
    /// Nothing predicts it.
    No,
    /// The scenario demonstrates it, or the tables of its model list it.
    Expected,
    /// A known bug of this Kafka version has put records at risk. Their loss would be another observation.
    KnownRisk,
}

/// What was missing for a test.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Gap {
    /// Anything but the cases below. The evidence says what.
    Premise,
    /// No record was offered, or none met the fault that the check is about.
    Records,
    /// The fault that the check is about did not happen.
    Fault,
    /// The expectation describes a built-in scenario, which the command has changed.
    ScenarioChanged,
    /// This command can never test it. For example, a search has replaced the faults that it is about.
    Inapplicable,
}

/// A fact about a run, because of which the result of an [`Observation`] says nothing about the user's scenario.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Void {
    /// In `isrlab worst`, the faults caused a loss that Kafka cannot prevent. Failed records and waits follow from it.
    UnavoidableLoss,
    /// In `isrlab fuzz`, the run has a violation that the user allows. It can break any expectation.
    AllowedViolation,
    /// On real brokers, a stalled machine or a failed step of the harness can have caused the violation.
    Disturbance,
    /// On real brokers, the expectation also fails in a run without any harm. The build may simply have a fix.
    DemandsHarm,
    /// A search has chosen the faults. It expects them to do harm, to miss their target, or to cut the run short.
    SearchedFaults,
    /// With `isrlab worst --baseline`, the baseline fails the same check. So the violation says nothing about the change.
    AsInBaseline,
}

impl Void {
    /// Returns the fact as a clause about one run.
    pub fn clause(self) -> &'static str {
        match self {
            Void::UnavoidableLoss => "the run has a loss that Kafka does not promise to prevent",
            Void::AllowedViolation => "the run has a violation that you allow",
            Void::Disturbance => "the run was disturbed",
            Void::DemandsHarm => {
                "it requires a problem or an exact count, which no build has to show"
            }
            Void::AsInBaseline => "the baseline fails it too",
            Void::SearchedFaults => "the search has chosen the faults",
        }
    }
}

/// One statement about one run, one model or a whole command, with its result and its evidence.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Observation {
    /// The subject. Compare this, and not `name`.
    pub id: CheckId,
    /// The class of the subject.
    pub kind: CheckKind,
    /// For display: the name of a property, invariant, fault, setting or metric, or else a sentence.
    pub name: String,
    /// What happened.
    pub result: Observed,
    /// The fact that makes the `result` meaningless, if any. [`judge`](crate::judge) decides the effect.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub voided_by: Option<Void>,
    /// Set if a built-in property is violated. A real run may show none.
    #[serde(with = "cause_name")]
    pub cause: Option<Cause>,
    /// The name of the run's custom ISR rule, if it has one and the cause is unknown.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub suspected_rule: Option<Box<str>>,
    /// Whether the violation is a decision of that rule, so that no repetition is needed to confirm the rule as its cause.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_decided_by_rule: bool,
    /// The values or the reason behind the result; may be empty. The first line is a summary.
    pub evidence: String,
    /// For a tested expectation: the distances from its limits, the smallest first.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub margins: Vec<Margin>,
    /// For a tested expectation with a single value: that value and its limit.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub measurement: Option<Box<Measurement>>,
    /// What the user can change so that the check is tested, such as `a higher rate`; may be empty.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub advice: String,
    /// Where the user wrote it, as `file:line`; may be empty.
    pub place: String,
    /// The details, if the history of a run violates a property or an invariant.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub violation: Option<Box<Violation>>,
    /// Set if it is violated because of losses that Kafka allows: the settings that allow them. The list is empty if no
    /// other value would have helped, as after an operator's unclean election.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub allowing_settings: Option<Vec<Safeguard>>,
}

/// The parts of an [`Observation`] that identify it in other runs.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct CheckKey<'a> {
    id: &'a CheckId,
    cause: Option<Cause>,
    place: &'a str,
    allowed_by: Option<&'a str>,
}

/// Stores a cause as its name, and no cause as an empty text.
pub(crate) mod cause_name {
    use isrlab_sim::event::Cause;
    use serde::{Deserialize, Deserializer, Serializer};

    pub(crate) fn serialize<S: Serializer>(
        cause: &Option<Cause>,
        to: S,
    ) -> Result<S::Ok, S::Error> {
        to.serialize_str(cause.map_or("", Cause::name))
    }

    pub(crate) fn deserialize<'de, D: Deserializer<'de>>(
        from: D,
    ) -> Result<Option<Cause>, D::Error> {
        let name = String::deserialize(from)?;
        Ok(Cause::all().find(|cause| cause.name() == name))
    }
}

/// The violations of one property in one run that have the same cause, over all partitions.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Violation {
    /// The setting that allows it, such as `acks=1`.
    pub allowed_by: Option<String>,
    /// Whether faults destroyed the lost records on every replica, so that no setting is to blame.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub lost_every_copy: bool,
    /// The virtual time of the first occurrence. `no-divergence` and `recovers` have the time at
    /// which they were found.
    pub at_ns: u64,
    /// The name of the partition of the first occurrence, such as `orders-0`.
    pub partition: String,
    /// The `broker.id`, if the first occurrence is a missed shutdown. `partition` then has no meaning.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub broker: Option<i32>,
    /// The number of affected partitions.
    pub partitions: u64,
    /// The number of affected records; 0 if the property is not about records.
    pub records: u64,
    /// The details of a violated invariant; `None` for a built-in property.
    pub invariant: Option<InvariantFacts>,
}

/// The details of an [`InvariantViolation`](isrlab_sim::summary::InvariantViolation).
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct InvariantFacts {
    /// The statement of the invariant.
    pub text: String,
    /// The broker id, if the invariant is about a follower.
    pub follower: Option<i32>,
    /// The event at which it was violated, in words.
    pub event: String,
    /// The values at that moment, in words.
    pub state: String,
}

impl Observation {
    /// Creates an observation without a cause, a place or a violation.
    pub fn new(id: impl Into<CheckId>, result: Observed, evidence: impl Into<String>) -> Self {
        let id = id.into();
        let (kind, name) = id.describe();
        Observation {
            id,
            kind,
            name,
            result,
            voided_by: None,
            cause: None,
            suspected_rule: None,
            is_decided_by_rule: false,
            evidence: evidence.into(),
            margins: Vec::new(),
            measurement: None,
            advice: String::new(),
            place: String::new(),
            violation: None,
            allowing_settings: None,
        }
    }

    /// Observes that a statement held, without further evidence.
    pub fn held(id: impl Into<CheckId>) -> Self {
        Observation::new(id, Observed::Held, "")
    }

    /// Observes a violation that nothing has predicted.
    pub fn violated(id: impl Into<CheckId>, evidence: impl Into<String>) -> Self {
        Observation::new(id, Observed::Violated(Foreseen::No), evidence)
    }

    /// Observes that a statement was not tested, for this `reason`.
    pub fn not_tested(id: impl Into<CheckId>, reason: impl Into<String>) -> Self {
        Observation::new(id, Observed::NotTested(Gap::Premise), reason)
    }

    /// Whether it has this subject.
    pub fn is(&self, id: impl Into<CheckId>) -> bool {
        self.id == id.into()
    }

    /// Whether `--require` can name it. A probe of a model is a property too.
    pub fn can_be_required(&self) -> bool {
        let is_models_probe = self.kind == CheckKind::Probe && matches!(self.id, CheckId::Model(_));
        self.kind.is_property() || is_models_probe
    }

    /// Returns the kind of the part that it is about; `None` unless a scenario can have many such parts.
    pub fn part_kind(&self) -> Option<PartKind> {
        let CheckId::Part(part) = &self.id else {
            return None;
        };
        match part {
            // Only the subject of an expectation has a place.
            _ if !self.place.is_empty() => Some(PartKind::Subjects),
            ScenarioPart::Partition(_) => Some(PartKind::Subjects),
            ScenarioPart::Fault(_) => Some(PartKind::Faults),
            ScenarioPart::Topic(_) => Some(PartKind::Topics),
            ScenarioPart::Producer(_) => Some(PartKind::Producers),
            ScenarioPart::Producers | ScenarioPart::Readers => None,
        }
    }

    /// Whether the statement is violated, even if that is expected or allowed.
    pub fn is_violated(&self) -> bool {
        matches!(self.result, Observed::Violated(_))
    }

    /// Whether the statement was put to the test.
    pub fn is_tested(&self) -> bool {
        !matches!(self.result, Observed::NotTested(_) | Observed::NotPromised)
    }

    /// Whether it was not tested because of the timing of its seed. Another seed that tests it is enough.
    pub fn was_missed_by_seed(&self) -> bool {
        matches!(self.result, Observed::NotTested(Gap::Records | Gap::Fault))
    }

    /// Returns the setting that allows the violation, such as `acks=1`.
    pub fn allowed_by(&self) -> Option<&str> {
        self.violation.as_ref()?.allowed_by.as_deref()
    }

    /// Whether faults destroyed lost records on every replica, so that no setting is to blame.
    pub fn lost_every_copy(&self) -> bool {
        let violation = self.violation.as_ref();
        violation.is_some_and(|violation| violation.lost_every_copy)
    }

    /// Returns the setting that allows the violation, if the run shows that a safer value would have helped.
    ///
    /// Otherwise the setting only withdraws Kafka's promise. For example, a power loss or a bug can lose the same
    /// records with `acks=all`. And no value of `min.insync.replicas` protects records that were sent with a lower `acks`.
    pub fn blamed_setting(&self) -> Option<&str> {
        let cause = self.cause?;
        let mut settings = self.allowing_settings.iter().flatten();
        let has_low_acks = settings.any(|&setting| setting == Safeguard::Acks);
        let has_other_cause = has_low_acks && !matches!(cause, Cause::AcksZero | Cause::AcksOne);
        self.allowed_by()
            .filter(|_| !(has_other_cause || cause.is_known_bug() || self.lost_every_copy()))
    }

    /// Identifies the same check in other runs.
    pub fn key(&self) -> CheckKey<'_> {
        CheckKey {
            id: &self.id,
            cause: self.cause,
            place: &self.place,
            allowed_by: self.allowed_by(),
        }
    }

    /// Returns the statement of a built-in property or of a violated invariant; otherwise it is empty.
    pub fn sentence(&self) -> &str {
        if let CheckId::Property(property) = self.id {
            return property.sentence();
        }
        let invariant = self
            .violation
            .as_ref()
            .and_then(|first| first.invariant.as_ref());
        invariant.map_or("", |facts| &facts.text)
    }
}
