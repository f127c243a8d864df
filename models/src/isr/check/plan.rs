//! Runs the searches of `check isr`, the small ones first.
//!
//! By default a rule is checked in three steps:
//!
//! 1. Searches with one follower find most violations.
//! 2. Searches with hidden followers (`hidden.rs`) extend the other properties to larger clusters.
//! 3. If those have a violation, searches with up to two real followers confirm or refute it.
//!
//! A first pass takes these steps with a limit on the size of each search. A second pass finishes the searches that
//! were larger, unless their rule has failed by then. So a large search cannot use up the time of a small one.
//!
//! Safety comes first. Both its passes run before the other properties get more than the first step of the first pass.
//!
//! A [`Task`] is one of these searches. A [`Finding`] is its result for one property.

use std::sync::Arc;
use std::sync::atomic::AtomicU64;

use isrlab_checker::{Limits, PropertyKind, Report, StopReason, Verdict};
use itertools::{Itertools, chain, iproduct};

use super::analysis::Analysis;
use super::finding::Finding;
use super::selection::confirmations;
use crate::check::budget::SearchBudget;
use crate::check::{CheckRequest, Judged, SearchRunner};
use crate::error::CheckError;
use crate::isr::counter::Counter;
use crate::isr::custom::coverage::RuleCoverage;
use crate::isr::custom::invariant::OWN_FOR_BROKER_2;
use crate::isr::options::IsrOptions;
use crate::isr::setting::{PropertyGroup, Setting};

/// The limit on the states of a graph in the first pass. Such a search takes less than a second.
pub(super) const SMALL_STATES: usize = 200_000;

/// A confirmation first looks for its violation among this many states. Most counterexamples have only a few steps.
const CONFIRMATION_STATES: usize = 1_000;

/// The purpose of a search, in the order of the steps.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Role {
    /// Decides all properties with real followers.
    Exact,
    /// Decides the properties that have no counterexample yet, with hidden followers.
    Hidden,
    /// Looks for the violations of the task at this index, with only real followers.
    Confirms(usize),
}

/// A group of tasks that run in parallel. They see only the results of earlier stages, so no result depends on a race.
///
/// Stages run in this order. One counterexample makes the other confirmations unnecessary, so the simplest comes first.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
struct Stage {
    /// The searches with late removals or restarts come last, because the simulator cannot replay their counterexamples.
    delays_removals: bool,
    has_restarts: bool,
    step: SearchStage,
}

/// The stage of the smallest searches.
const FIRST_STAGE: Stage = Stage {
    delays_removals: false,
    has_restarts: false,
    step: SearchStage::Exact,
};

/// The steps of the plan, with the third one split by the size of its searches.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum SearchStage {
    Exact,
    Hidden,
    ConfirmWithDiligentFollower,
    ConfirmWithoutElection,
    ConfirmAfterElection,
    ConfirmWithFrozenHighWatermark,
}

/// A group of properties, in the order in which they are decided.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Priority {
    /// The properties of [`PropertyGroup::Safety`]. A violation can lose records.
    Safety,
    Other,
}

/// One round through all stages.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Pass {
    /// Stops each search at [`SMALL_STATES`].
    Small,
    /// Repeats the unfinished searches with a much higher limit, or none.
    Large,
}

/// A search that may be needed, and its results so far.
pub(super) struct Task {
    pub setting: Setting,
    role: Role,
    /// The report of the latest attempt; `None` if the search has not run.
    pub report: Option<Report>,
    pub findings: Vec<Finding>,
    /// Whether the search was left out or left unfinished, because its rule had failed.
    is_skipped: bool,
    /// Whether the search has reached the default limit on its states.
    pub is_too_large: bool,
}

impl Task {
    fn new(setting: Setting, role: Role) -> Self {
        Task {
            setting,
            role,
            report: None,
            findings: Vec::new(),
            is_skipped: false,
            is_too_large: false,
        }
    }

    fn priority(&self) -> Priority {
        match self.setting.focus {
            PropertyGroup::Safety => Priority::Safety,
            PropertyGroup::Membership | PropertyGroup::RecordAge => Priority::Other,
        }
    }

    fn stage(&self) -> Stage {
        let step = match self.role {
            Role::Exact => SearchStage::Exact,
            Role::Hidden => SearchStage::Hidden,
            Role::Confirms(_) if self.setting.freezes => {
                SearchStage::ConfirmWithFrozenHighWatermark
            }
            Role::Confirms(_) if !self.setting.may_stop() => {
                SearchStage::ConfirmWithDiligentFollower
            }
            Role::Confirms(_) if self.setting.is_established() => {
                SearchStage::ConfirmWithoutElection
            }
            Role::Confirms(_) => SearchStage::ConfirmAfterElection,
        };
        Stage {
            delays_removals: self.setting.delays_removals,
            has_restarts: self.setting.restarts,
            step,
        }
    }

    /// Returns why the search ended early; `None` if it is complete or has not run.
    pub(super) fn stop_reason(&self) -> Option<StopReason> {
        self.report.as_ref()?.stopped
    }

    /// Whether the search may have left a comparison of the rule untested, because it ended early.
    pub(super) fn is_partial(&self) -> bool {
        (self.is_skipped || self.stop_reason().is_some()) && !matches!(self.role, Role::Confirms(_))
    }

    /// Stores the results of a search. The counterexamples of an earlier attempt stay.
    fn update(&mut self, mut report: Report, mut findings: Vec<Finding>) {
        if let Some(earlier) = &self.report
            && !report.is_complete()
        {
            report.distinct_states = report.distinct_states.max(earlier.distinct_states);
        }

        for earlier in self.findings.drain(..) {
            if earlier.witness.is_none() {
                continue;
            }
            let latest = findings
                .iter_mut()
                .find(|finding| finding.name() == earlier.name());
            match latest {
                Some(finding) if finding.witness.is_some() => {}
                Some(finding) => *finding = earlier,
                None => findings.push(earlier),
            }
        }

        self.report = Some(report);
        self.findings = findings;
    }
}

/// All searches of one command.
pub(super) struct SearchPlan<'a> {
    request: &'a CheckRequest,
    options: &'a IsrOptions,
    /// The built-in properties to check.
    counters: &'a [&'static Counter],
    /// Records which comparisons of the user's rules the searches test.
    coverage: &'a [Arc<RuleCoverage>],
    /// The default limit on the states of a search of the user's own rules and invariants.
    own_states_max: Option<usize>,
    pub tasks: Vec<Task>,
}

impl<'a> SearchPlan<'a> {
    /// Plans a task for each setting, and for each confirmation that it may need.
    pub(super) fn new(
        request: &'a CheckRequest,
        options: &'a IsrOptions,
        settings: &[Setting],
        counters: &'a [&'static Counter],
        coverage: &'a [Arc<RuleCoverage>],
        own_states_max: Option<usize>,
    ) -> Self {
        let mut tasks = Vec::new();
        for setting in settings {
            let role = if setting.hidden == 0 {
                Role::Exact
            } else {
                Role::Hidden
            };
            let index = tasks.len();
            tasks.push(Task::new(setting.clone(), role));
            for real in confirmations(setting, options) {
                tasks.push(Task::new(real, Role::Confirms(index)));
            }
        }

        SearchPlan {
            request,
            options,
            counters,
            coverage,
            own_states_max,
            tasks,
        }
    }

    /// Runs both passes for each priority.
    pub(super) fn run(&mut self, search: &mut SearchRunner<'_>) -> Result<(), CheckError> {
        let stages = self
            .tasks
            .iter()
            .map(Task::stage)
            .sorted()
            .dedup()
            .collect_vec();

        // The few small searches of the first stage find most violations. So they do not wait for large ones.
        let (first, later): (Vec<_>, Vec<_>) =
            stages.iter().partition(|&&stage| stage == FIRST_STAGE);
        let order = chain!(
            iproduct!([Priority::Safety, Priority::Other], [Pass::Small], first),
            iproduct!([Priority::Safety], [Pass::Small], later.clone()),
            iproduct!([Priority::Safety], [Pass::Large], &stages),
            iproduct!([Priority::Other], [Pass::Small], later),
            iproduct!([Priority::Other], [Pass::Large], &stages),
        );

        for (priority, pass, &stage) in order {
            let due = self.take_due(priority, pass, stage);
            let others = self
                .tasks
                .iter()
                .enumerate()
                .filter(|(index, _)| !due.contains(index));
            search.set_finished(others.filter_map(|(_, task)| task.report.as_ref()));

            let results = search.in_parallel(
                &due,
                |&index, limits, states| self.search(&self.tasks[index], pass, limits, states),
                |result| result.as_ref().ok().map(|(report, _)| report),
            );
            for (index, result) in due.into_iter().zip(results) {
                let (report, findings) = result?;
                let has_limit =
                    pass == Pass::Large && self.states_max(&self.tasks[index]).is_some();
                let task = &mut self.tasks[index];
                task.is_too_large = has_limit && report.stopped == Some(StopReason::MaxStates);
                task.update(report, findings);
            }

            if self.request.stops_at_counterexample
                && self
                    .tasks
                    .iter()
                    .flat_map(|task| &task.findings)
                    .any(|finding| finding.is_wanted(self.request))
            {
                break;
            }
        }
        Ok(())
    }

    /// Returns the indices of the tasks to run now. Closes the unfinished ones that are no longer needed.
    fn take_due(&mut self, priority: Priority, pass: Pass, stage: Stage) -> Vec<usize> {
        let mut due = Vec::new();
        for index in 0..self.tasks.len() {
            let task = &self.tasks[index];
            if task.priority() != priority || task.stage() != stage || !self.is_open(task) {
                continue;
            }

            // The first stage always runs, so that each property has a row and each counterexample is the simplest.
            let is_optional =
                pass == Pass::Large || (stage != FIRST_STAGE && self.fails_named(task));
            let is_skipped = is_optional && self.has_failed(task, &[]);
            self.tasks[index].is_skipped = is_skipped;
            let task = &self.tasks[index];
            if !is_skipped && !self.counters_of(task).is_empty() {
                // The check is already incomplete, and each further large search would take as long.
                if pass == Pass::Small || !self.has_reached_limit(task) {
                    due.push(index);
                }
            } else if let Some(report) = &mut self.tasks[index].report {
                // Unlike a limit, this reason does not make the check incomplete: see `ModelCheckResults::reached_limit`.
                report.stopped = Some(StopReason::Found);
            }
        }

        // The user's own searches come first, so that the others cannot use up a `--timeout`.
        // (`false` sorts first.) The other keys put small searches before large ones.
        due.sort_by_key(|&index| {
            let setting = &self.tasks[index].setting;
            (
                setting.custom.is_none(),
                setting.replicas(),
                setting.may_stop(),
                setting.writes,
                setting.lag,
            )
        });
        due
    }

    /// Returns the default limit on the states of a task, if it has one.
    fn states_max(&self, task: &Task) -> Option<usize> {
        self.own_states_max
            .filter(|_| task.setting.custom.is_some())
    }

    /// Whether an earlier search of the same rule and invariant has reached the default limit.
    fn has_reached_limit(&self, task: &Task) -> bool {
        let mut too_large = self.tasks.iter().filter(|other| other.is_too_large);
        too_large.any(|other| other.setting.subject() == task.setting.subject())
    }

    /// Whether a task has not run, has reached a limit on its size, or has a new violation to confirm.
    fn is_open(&self, task: &Task) -> bool {
        let is_new = |counter: &&Counter| {
            !task
                .findings
                .iter()
                .any(|finding| finding.name() == counter.name_in(&task.setting))
        };
        task.stop_reason() == Some(StopReason::MaxStates)
            || self.counters_of(task).iter().any(is_new)
    }

    /// Returns the findings of all searches of a setting's rule.
    fn findings_of(&self, setting: &Setting) -> impl Iterator<Item = &Finding> + Clone {
        let tasks = self
            .tasks
            .iter()
            .filter(|task| task.setting.profile_name() == setting.profile_name());
        tasks.flat_map(|task| &task.findings)
    }

    /// Whether the rule of a setting has a counterexample to a property.
    fn is_violated(&self, setting: &Setting, counter: &Counter) -> bool {
        self.findings_of(setting).any(|finding| {
            finding.name() == counter.name_in(setting) && finding.verdict == Verdict::Violated
        })
    }

    /// Whether `--property` limits what is [`Judged`], and a judged property fails under the task's rule.
    fn fails_named(&self, task: &Task) -> bool {
        let findings = self.findings_of(&task.setting);
        let properties = findings
            .clone()
            .map(|finding| (finding.name(), finding.counter.info.kind));
        let judged = Judged::of(self.request, properties);
        judged != Judged::All
            && findings
                .clone()
                .any(|finding| judged.contains(finding.name()) && finding.fails(self.request))
    }

    /// Whether the task's rule fails the check, and has a counterexample to each property that the user has named.
    /// `latest` are the task's own findings so far. With `--all`, the user wants every result anyway.
    ///
    /// Safety is decided even if the rule fails for another reason, unless the user asks for certain counterexamples.
    fn has_failed(&self, task: &Task, latest: &[Finding]) -> bool {
        let request = self.request;
        let findings = chain!(self.findings_of(&task.setting), latest);
        let violations = findings.filter(|finding| finding.verdict == Verdict::Violated);
        let mut named = chain!(&request.properties, &request.gate.require);

        let needs_safety = task.priority() == Priority::Safety && request.properties.is_empty();
        let is_decisive = |finding: &Finding| {
            finding.fails(request)
                && (!needs_safety || finding.setting.focus == PropertyGroup::Safety)
        };
        !self.options.all
            && violations.clone().any(is_decisive)
            && named.all(|name| violations.clone().any(|finding| finding.name() == name))
    }

    /// Returns the properties that a task has to decide.
    fn counters_of(&self, task: &Task) -> Vec<&'static Counter> {
        let setting = &task.setting;
        let mut counters = match task.role {
            _ if setting.own_invariant().is_some() => vec![OWN_FOR_BROKER_2],
            Role::Exact | Role::Hidden => self.counters.to_vec(),
            Role::Confirms(hidden) => {
                let findings = self.tasks[hidden].findings.iter();
                findings
                    .filter(|finding| finding.is_unconfirmed)
                    .map(|finding| finding.counter)
                    .collect()
            }
        };

        // A later stage only adds something for a property without a counterexample.
        counters.retain(|counter| {
            counter.applies_to(setting)
                && (task.stage() == FIRST_STAGE || !self.is_violated(setting, counter))
        });
        counters
    }

    /// Runs the search of one task. `states` receives the number of visited states, for the progress display.
    fn search(
        &self,
        task: &Task,
        pass: Pass,
        limits: &Limits,
        states: &AtomicU64,
    ) -> Result<(Report, Vec<Finding>), CheckError> {
        let setting = &task.setting;
        let confirms = matches!(task.role, Role::Confirms(_));
        let is_enough = |findings: &[Finding]| {
            let all_violated = findings
                .iter()
                .all(|finding| finding.verdict == Verdict::Violated);
            (confirms && all_violated) || (pass == Pass::Large && self.has_failed(task, findings))
        };

        let analysis = Analysis {
            setting,
            counters: &self.counters_of(task),
            coverage: self.coverage,
            first_states: match pass {
                Pass::Small if confirms => CONFIRMATION_STATES,
                Pass::Small => SMALL_STATES,
                // The first pass has already analysed a graph of `SMALL_STATES`.
                Pass::Large => 2 * SMALL_STATES,
            },
            max_states: match pass {
                Pass::Small => SMALL_STATES,
                Pass::Large => self.states_max(task).unwrap_or(usize::MAX),
            },
            is_enough: &is_enough,
        };

        analysis
            .run(&SearchBudget::new(limits, Some(states)))
            .map_err(|mismatch| CheckError::Contradiction(format!("{setting}: {mismatch}")))
    }

    /// Whether the task at `index` has confirmations, and the property holds in all of them.
    fn is_refuted(&self, index: usize, counter: &Counter) -> bool {
        let holds = |finding: &Finding| {
            finding.counter == counter
                && matches!(finding.verdict, Verdict::Holds | Verdict::NotTested)
        };
        let mut confirmations = self
            .tasks
            .iter()
            .filter(|task| task.role == Role::Confirms(index))
            .peekable();
        confirmations.peek().is_some() && confirmations.all(|task| task.findings.iter().any(holds))
    }

    /// Drops the unconfirmed violations that real followers have since confirmed or refuted.
    ///
    /// A guarantee under the user's rule stays open if two real followers keep it, because three may not.
    pub(super) fn drop_settled(&mut self) {
        for index in 0..self.tasks.len() {
            let mut findings = std::mem::take(&mut self.tasks[index].findings);
            findings.retain(|finding| {
                let kind = self
                    .request
                    .kind_of(finding.name(), finding.counter.info.kind);
                let needs_any_cluster =
                    finding.setting.own_rule().is_some() && kind == PropertyKind::Guarantee;
                let is_settled = self.is_violated(&finding.setting, finding.counter)
                    || (!needs_any_cluster && self.is_refuted(index, finding.counter));
                !(finding.is_unconfirmed && is_settled)
            });
            self.tasks[index].findings = findings;
        }
    }
}
