//! Everything that can pass or fail is a [`Check`]. The mark, the exit code and JUnit follow from its [`Outcome`].
//!
//! A check has a [`Status`], which says what happened, such as "violated" or "not tested". Its *outcome* says what
//! that means for the command. For example, an untested expectation is skipped, but with `--strict` it makes the
//! command incomplete. docs/reference/verdicts.md has the whole table for users.
//!
//! A [`CheckTotal`] adds up one check over the runs of a *cell*, which are runs that differ only in their seed.

use isrlab_protocol::profile::Defect;
use isrlab_scenarios::{Expectation, Safeguard, Scenario};
pub use isrlab_scenarios::{Margin, Measurement, Side, Status};
use isrlab_sim::event::Cause;
use serde::{Deserialize, Serialize};

use crate::verdicts::explanation::{Explanation, RunDifference};
use crate::{CheckId, CheckKind, ExitCode, Fact};

/// The effect of a check on a command. The greatest of all checks decides.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Outcome {
    /// A built-in property had nothing to test, or the check is about a scenario that the command has changed.
    NotApplicable,
    /// The check held, is a probe with an answer, is a harm that needs no warning, or is a part that may be unused.
    #[default]
    Passed,
    /// An expected or allowed violation, or harm to clients that no expectation covers.
    Tolerated,
    /// The check was not tested. With `--strict`, the outcome would be `Incomplete`.
    Skipped,
    /// Runs are missing or could not have failed. With `--strict`, also an untested check.
    Incomplete,
    /// There was no event or no check, so a pass would mean nothing.
    NothingRan,
    /// A violation that is neither expected nor tolerated.
    Failed,
    /// A self-check failed, so the other results cannot be trusted.
    Bug,
}

impl Outcome {
    /// Returns the outcome of a command. Without any check, nothing ran.
    pub fn of<'a>(checks: impl IntoIterator<Item = &'a CheckTotal>) -> Outcome {
        let worst = checks.into_iter().map(|total| total.outcome).max();
        worst.map_or(Outcome::NothingRan, |worst| worst.max(Outcome::Passed))
    }

    /// Whether nothing failed and nothing is missing. A tolerated violation is a pass, but a skipped check is not.
    pub fn is_pass(self) -> bool {
        self <= Outcome::Tolerated
    }

    /// Whether something is known to be wrong, in the cluster or in isrlab.
    pub fn is_failure(self) -> bool {
        matches!(self, Outcome::Failed | Outcome::Bug)
    }

    /// Whether the exit code is not 0, because of a failure or of missing results.
    pub fn fails_command(self) -> bool {
        self > Outcome::Skipped
    }

    /// Whether a report must show at least a warning.
    pub fn needs_attention(self) -> bool {
        self > Outcome::Passed
    }

    /// Returns the exit code of a command with this outcome. It is 0 up to `Skipped`.
    pub fn exit_code(self) -> ExitCode {
        match self {
            Outcome::NotApplicable | Outcome::Passed | Outcome::Tolerated | Outcome::Skipped => {
                ExitCode::Held
            }
            Outcome::Incomplete => ExitCode::Inconclusive,
            Outcome::NothingRan => ExitCode::NothingRan,
            Outcome::Failed => ExitCode::Violated,
            Outcome::Bug => ExitCode::Bug,
        }
    }
}

/// Whether a command has the option `--strict`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Strictness {
    /// An untested check is skipped, and a loss that the settings allow is tolerated.
    Lenient,
    /// An untested check makes the command incomplete, and a loss that the settings allow fails it.
    Strict,
}

/// The effect of a [`Gate`](crate::Gate) on a check.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Policy {
    /// Any violation fails, even a loss that the settings allow.
    Required,
    /// The violation was not expected, but is allowed by name.
    Allowed,
    /// A known bug of this Kafka version has put records at risk. Their loss would be another check.
    KnownRisk,
    /// The check is about the scenario's own faults, which a search has replaced.
    Replaced,
}

/// What a run lacked for testing a check, although another seed may have it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Lack {
    /// No record was offered, or none met the fault that the check is about.
    Records,
    /// The fault that the check is about did not happen.
    Fault,
    /// The fault that the check is about spared some of its brokers.
    WholeFault,
}

/// One statement about one run, one model, or a whole command.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Check {
    /// The subject of the check. Compare this, and not `name`.
    pub id: CheckId,
    /// The class of the check. Together with `status`, it decides the [`Outcome`].
    pub kind: CheckKind,
    /// For display: the name of a property, invariant, fault, setting or metric, or else a sentence.
    pub name: String,
    /// The result, which does not depend on `--strict`.
    pub status: Status,
    /// The statement of this untested property was false, in a situation in which Kafka does not promise it.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub was_false: bool,
    /// Set if the check was not tested because of the timing of this seed. Another seed that tests it is enough.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub lacks: Option<Lack>,
    /// Set if `--require`, `--allow` or the key `allow` applies to it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub policy: Option<Policy>,
    /// Set if a built-in property is violated. A real run may show none.
    #[serde(with = "cause_name")]
    pub cause: Option<Cause>,
    /// The name of the run's custom ISR rule, if it has one and the cause is unknown.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub suspected_rule: Option<Box<str>>,
    /// Whether the violation is a decision of that rule, so that no repetition is needed to confirm the rule as its cause.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_decided_by_rule: bool,
    /// The values or the reason behind the status; may be empty. The first line is a summary.
    pub evidence: String,
    /// For a tested expectation: the distances from its limits, the smallest first.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub margins: Vec<Margin>,
    /// For a tested expectation with a single value: that value and its limit.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub measurement: Option<Box<Measurement>>,
    /// What the user can change so that the check is tested, such as `--duration 100s`; may be empty.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub advice: String,
    /// Where the user wrote it, as `file:line`; may be empty.
    pub place: String,
    /// The details, if the history of a run violates a property or an invariant.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub violation: Option<Box<Violation>>,
    /// Set if it failed because of losses that Kafka allows: the settings that allow them.
    /// The list is empty if an operator has requested an unclean election, or if faults destroyed every copy.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub allowing_settings: Option<Vec<Safeguard>>,
    /// The changes with which it holds. Only a failed total has them, after
    /// [`PlanResults::explain`](crate::PlanResults::explain).
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub explanation: Option<Box<Explanation>>,
}

/// The parts of a [`Check`] that identify it in other runs.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct CheckKey<'a> {
    id: &'a CheckId,
    cause: Option<Cause>,
    place: &'a str,
    allowed_by: Option<&'a str>,
}

/// The sort key of [`Check::rank`]. The fields are compared from first to last.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Rank {
    status: Status,
    is_required_but_false: bool,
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

impl Check {
    /// Creates a check without a cause, a place or a violation.
    pub fn new(id: impl Into<CheckId>, status: Status, evidence: impl Into<String>) -> Self {
        let id = id.into();
        let (kind, name) = id.describe();
        Check {
            id,
            kind,
            name,
            status,
            was_false: false,
            lacks: None,
            policy: None,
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
            explanation: None,
        }
    }

    /// Like [`Check::new`], with `reason` as the evidence of [`Status::NotTested`].
    pub fn not_tested(id: impl Into<CheckId>, reason: impl Into<String>) -> Self {
        Check::new(id, Status::NotTested, reason)
    }

    /// Creates the check of the scenario's expectation, with its sentence and its place.
    pub(crate) fn of_expectation(
        scenario: &Scenario,
        expectation: &Expectation,
        status: Status,
        evidence: String,
    ) -> Self {
        Check {
            name: expectation.sentence().to_owned(),
            place: scenario.location_of(expectation),
            ..Check::new(CheckId::Expectation(expectation.index()), status, evidence)
        }
    }

    /// Withdraws the result, so that the check is not tested for this `reason`.
    pub(crate) fn skip(&mut self, reason: impl Into<String>) {
        self.status = Status::NotTested;
        self.evidence = reason.into();
        self.margins.clear();
        self.measurement = None;
    }

    /// Whether the check has this subject.
    pub fn is(&self, id: impl Into<CheckId>) -> bool {
        self.id == id.into()
    }

    /// Whether `--require` names the check.
    pub fn is_required(&self) -> bool {
        self.policy == Some(Policy::Required)
    }

    /// Whether a required property was false where Kafka does not promise it.
    pub(crate) fn is_required_but_false(&self) -> bool {
        self.was_false && self.is_required()
    }

    /// Whether the check is violated, even if that is expected or allowed.
    pub(crate) fn has_violation(&self) -> bool {
        matches!(self.status, Status::Allowed | Status::Violated)
    }

    /// Orders the results of one check in several runs. From lowest to highest: not tested, held, required but false,
    /// allowed, violated.
    pub(crate) fn rank(&self) -> Rank {
        let is_required_but_false = self.is_required_but_false();
        let status = if is_required_but_false {
            Status::Held
        } else {
            self.status
        };
        Rank {
            status,
            is_required_but_false,
        }
    }

    /// Returns the effect of the check on its command.
    pub(crate) fn outcome(&self, strictness: Strictness) -> Outcome {
        use {CheckKind::*, Status::*};
        let is_strict = strictness == Strictness::Strict;

        // The first arm that matches decides: kinds with a fixed outcome, then violations, then untested checks.
        match (self.kind, self.status) {
            (_, Held) | (Harm, _) | (Probe, Allowed | Violated) | (Part, Allowed) => {
                Outcome::Passed
            }
            (SelfCheck, Allowed | Violated) => Outcome::Bug,
            (Start, _) => Outcome::NothingRan,
            (Completion, _) => Outcome::Incomplete,
            _ if self.is_required_but_false() => Outcome::Incomplete,
            (AllowedLoss, Violated) if !is_strict && !self.is_required() => Outcome::Tolerated,
            (_, Allowed) => Outcome::Tolerated,
            (_, Violated) => Outcome::Failed,
            (SelfCheck | Guarantee | Probe, NotTested) => Outcome::NotApplicable,
            (_, NotTested) if self.policy == Some(Policy::Replaced) => Outcome::NotApplicable,
            (_, NotTested) if is_strict => Outcome::Incomplete,
            // The user did not write these expectations, and has changed the scenario on purpose.
            (_, NotTested) if self.is(Fact::DroppedExpectations) => Outcome::NotApplicable,
            (_, NotTested) => Outcome::Skipped,
        }
    }

    /// Returns the setting that allows the violation, such as `acks=1`.
    pub fn allowed_by(&self) -> Option<&str> {
        self.violation.as_ref()?.allowed_by.as_deref()
    }

    /// Whether faults destroyed lost records on every replica, so that no setting is to blame.
    pub fn lost_every_copy(&self) -> bool {
        let is_fault = matches!(self.cause, Some(Cause::PowerLoss | Cause::DiskLoss));
        is_fault && self.allowing_settings.as_ref().is_some_and(Vec::is_empty)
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

    /// Whether it is a violation that a setting, a rule or a bug may explain, because no known bug does so far.
    pub(crate) fn can_depend_on_changes(&self) -> bool {
        let is_about_cluster = self.kind.is_property() || self.kind == CheckKind::Expectation;
        let has_culprit = self
            .cause
            .is_some_and(|cause| cause.defect().is_some() || cause == Cause::OwnFormula);
        self.status == Status::Violated && is_about_cluster && !has_culprit
    }

    /// Like [`Self::can_depend_on_changes`], and the events name no fault or setting as its cause either.
    pub(crate) fn can_be_unnamed_bug(&self) -> bool {
        self.can_depend_on_changes() && self.cause.is_none_or(|cause| cause == Cause::Unknown)
    }

    /// Whether `--strict` demands a test of the check, and the run was none.
    ///
    /// Whether a record meets a fault is chance, so that lack does not count. A missing fault does count, because a
    /// change that prevents the fault has not shown that it helps.
    pub(crate) fn lacks_test(&self) -> bool {
        self.lacks != Some(Lack::Records) && self.outcome(Strictness::Strict) == Outcome::Incomplete
    }

    /// Returns the changes that an experiment has confirmed.
    pub fn confirmed_changes(&self) -> impl Iterator<Item = &RunDifference> {
        self.explanation
            .iter()
            .flat_map(|explanation| explanation.confirmed())
    }

    /// Returns the cause for display: its name. In place of `unknown`, it is `the rule hybrid` if that rule made the
    /// wrong decision, or if the check holds without that rule.
    pub fn cause_label(&self) -> Option<String> {
        let cause = self.cause?;
        let deciding_rule = self
            .suspected_rule
            .as_deref()
            .filter(|_| self.is_decided_by_rule);
        let confirmed_rule = self.confirmed_changes().find_map(|change| match change {
            RunDifference::WithoutRule(name) if cause == Cause::Unknown => Some(name.as_str()),
            _ => None,
        });
        let rule = deciding_rule.or(confirmed_rule);
        Some(rule.map_or(cause.name().to_owned(), |name| format!("the rule {name}")))
    }

    /// Returns the explanation of the cause in complete sentences; it may be empty.
    pub fn explanation(&self) -> String {
        // A guarantee must hold with any settings, so only a rule or a fix settles an unknown cause.
        let is_settled =
            self.is_decided_by_rule || self.confirmed_changes().any(|change| !change.is_setting());
        let explanation = self.explanation.as_deref();
        let suspects = explanation.map_or(&[][..], |explanation| &explanation.unconfirmed_bugs);
        let rule = self.suspected_rule.as_deref();
        if !suspects.is_empty() && !is_settled {
            let names = suspects.iter().map(|bug| bug.name()).collect::<Vec<_>>();
            let other_suspect = rule.map(|rule| format!(" The rule {rule} is a suspect too."));
            return format!(
                "The cause is unknown. The suspect is {}, but that is not confirmed: with its fix, the run could not \
                 test this check.{}",
                names.join(" or "),
                other_suspect.unwrap_or_default()
            );
        }

        match self.cause {
            None => String::new(),
            Some(Cause::Unknown) if is_settled => String::new(),
            Some(cause) => cause.explanation_under(rule),
        }
    }
}

/// The results of one run, as far as an experiment needs to know them.
#[derive(Clone, Debug, PartialEq)]
pub struct RunDigest {
    /// The seed of the simulation.
    pub(crate) seed: u64,
    /// The number of simulated events.
    pub(crate) events: u64,
    /// The checks that it violated, even if that is expected or allowed.
    pub(crate) violated: Vec<CheckId>,
    /// The checks that [lack a test](Check::lacks_test).
    pub(crate) untested: Vec<CheckId>,
    /// The index and the [`Measurement::base_value`] of each expectation that has one.
    pub(crate) values: Vec<(usize, f64)>,
    /// The value of each of the [`PRICED`](crate::verdicts::harm::PRICED) metrics; 0 if it has none.
    pub(crate) harms: Vec<f64>,
    /// The bugs that have caused a violation, or that the brokers' state has shown.
    pub(crate) reported_bugs: Vec<Defect>,
    /// If the run was cut short: a duration in seconds that may be long enough.
    pub(crate) longer_duration_s: Option<u64>,
}

// The values come from integers, so none is NaN.
impl Eq for RunDigest {}

impl RunDigest {
    /// The most seeds of one cell that an experiment looks at.
    pub(crate) const SAMPLE_MAX: usize = 50;

    pub(crate) fn violates(&self, id: &CheckId) -> bool {
        self.violated.contains(id)
    }

    /// Returns the value of the expectation with this index, in the unit of `quoted`.
    pub(crate) fn value(&self, expectation: usize, quoted: &Measurement) -> Option<f64> {
        let (_, value) = self
            .values
            .iter()
            .find(|(index, _)| *index == expectation)?;
        Some(quoted.in_own_unit(*value))
    }
}

/// One check over all runs of a cell, or a check of the whole command.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct CheckTotal {
    /// The number of the cell; `None` for a check of the whole command or of a model.
    pub cell: Option<usize>,
    /// The profile or rule; may be empty.
    pub profile: String,
    /// The varied values of the cell, or the name of the model; may be empty.
    pub settings: String,
    /// The effect of `check` on the command, after `--strict` is applied.
    pub outcome: Outcome,
    /// The check in the worst run: the first with the largest violation, or the one that came closest to a limit or
    /// exceeded it most.
    pub check: Check,
    /// The seed of that run.
    pub seed: Option<u64>,
    /// The number of runs with that status.
    pub runs: u64,
    /// The command that shows a violation; otherwise empty.
    pub command: String,
    /// If it failed in a replay or a sweep: the first such run, and then the quoted run or else the second.
    #[serde(skip)]
    pub failed_runs: Vec<RunDigest>,
}

/// Whether a total quotes the `new` run in place of the `old` one, which has the same rank.
///
/// A margin is the distance from a limit, on either side. So the worst pass has the smallest margins, and the
/// worst failure has the largest. The worst violation of a property affects the most records, and then partitions.
fn is_worse(new: &Check, old: &Check) -> bool {
    if let Some((new, old)) = new.violation.as_ref().zip(old.violation.as_ref()) {
        return (new.records, new.partitions) > (old.records, old.partitions);
    }
    if new.status != Status::Held {
        // An infinite value has no margin, and is the furthest of all.
        return !old.margins.is_empty() && (new.margins.is_empty() || new.margins > old.margins);
    }

    // Margins are relative to their limits, so they would favour the higher end of a range.
    if let Some((new, old)) = new.measurement.as_ref().zip(old.measurement.as_ref()) {
        return new.distance() < old.distance();
    }
    !new.margins.is_empty() && (old.margins.is_empty() || new.margins < old.margins)
}

impl CheckTotal {
    /// Creates the total of a check that belongs to no run.
    pub fn new(check: Check, strictness: Strictness) -> Self {
        CheckTotal {
            cell: None,
            profile: String::new(),
            settings: String::new(),
            outcome: check.outcome(strictness),
            check,
            seed: None,
            runs: 0,
            command: String::new(),
            failed_runs: Vec::new(),
        }
    }

    /// Returns the total that a report quotes for one check in several cells: the first of those with the worst
    /// [run](Self::check). All `totals` must have the same status.
    pub fn quoted<'a>(totals: impl IntoIterator<Item = &'a CheckTotal>) -> Option<&'a CheckTotal> {
        totals.into_iter().reduce(|old, new| {
            if is_worse(&new.check, &old.check) {
                new
            } else {
                old
            }
        })
    }

    /// Creates the total of a single run.
    pub(crate) fn of_run(check: Check, seed: u64, strictness: Strictness) -> Self {
        CheckTotal {
            seed: Some(seed),
            runs: 1,
            ..CheckTotal::new(check, strictness)
        }
    }

    /// Adds later runs of a search to the totals of their cell. One random run that tests a check is enough.
    pub(crate) fn add_to(self, totals: &mut Vec<CheckTotal>) {
        // A used part outranks one that is unused and allowed.
        self.add_ranked(totals, |total| {
            (total.check.lacks != Some(Lack::Records), total.check.rank())
        });
    }

    /// Adds a later seed to the totals of its cell. The worst outcome counts, among the seeds without a [`Lack`].
    pub(crate) fn add_seed_to(self, totals: &mut Vec<CheckTotal>) {
        let rank = |total: &CheckTotal| {
            let had_its_chance = total.check.lacks.is_none();
            (had_its_chance, total.outcome, total.check.rank())
        };
        self.add_ranked(totals, rank);
    }

    /// Merges this total into that of the same check. A higher rank replaces a lower one, and equal ranks add up.
    fn add_ranked<R: Ord>(self, totals: &mut Vec<CheckTotal>, rank: fn(&CheckTotal) -> R) {
        let same_check = totals
            .iter_mut()
            .find(|total| total.check.key() == self.check.key());
        match same_check {
            None => totals.push(self),
            Some(total) if rank(total) == rank(&self) => {
                total.runs += self.runs;

                if is_worse(&self.check, &total.check) {
                    total.check = self.check;
                    total.seed = self.seed;
                    total.failed_runs.truncate(1);
                }
                total.failed_runs.extend(self.failed_runs);
                total.failed_runs.truncate(2);
            }
            Some(total) if rank(total) < rank(&self) => *total = self,
            Some(_) => {}
        }
    }
}
