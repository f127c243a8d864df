//! The one result of all commands that do runs, and the steps from which each builds it.
//!
//! A *cell* is the runs that differ only in their seed. [`PlanResults`] is built in three steps: the runs of each cell
//! are added up in their `CellTotals`, `add_cell` stores these, and `finish` adds the
//! checks of the whole command.

mod formulas;

use std::collections::{BTreeMap, BTreeSet};

use isrlab_protocol::Profile;
use isrlab_scenarios::{COUNTEREXAMPLE_MARK, Expectation, RULE_TRIAL, UnusedSetting};
use isrlab_sim::summary::MetricId;
use isrlab_sim::summary::metric::Prominence;
use itertools::Itertools;
use serde::{Serialize, Serializer};
use serde_json::json;

pub use self::formulas::FormulaResult;
use crate::execution::digest::{FailedRuns, RunDigest};
use crate::execution::effects::{self, Effect, RANKED_KEYS_MIN};
use crate::execution::estimates::{Moments, Quantiles};
use crate::execution::evaluate::of_expectation;
use crate::execution::parts::PartReader;
use crate::{
    Check, CheckId, CheckKind, CheckTotal, Fact, Gap, MAIN_METRICS, Mode, Observation, Observed,
    Outcome, Parts, Plan, ProfileComparison, RunError, RunRecord, Seeds, Statistic, Status,
};

/// The most cells for which all results stay in memory. A larger sweep keeps only the metrics that summaries show,
/// and no built-in property that passed. The CSV files have all metrics.
const FULL_CELLS_MAX: usize = 1_000;

/// All runs of a plan, added up. Its memory grows with the cells, but not with the seeds.
#[derive(Clone, Debug, Serialize)]
pub struct PlanResults {
    /// The plan of the runs. If a budget ended a search, this has the seeds that were run.
    #[serde(skip)]
    pub plan: Plan,
    /// The command line that repeats all runs.
    pub command: String,
    /// The sum over all cells, including resumed runs.
    pub runs_finished: u64,
    /// The cells with a finished run, in order.
    pub cells: Vec<CellResult>,
    /// In a sweep: each further profile against the first, in the order of the cells.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub differences: Vec<ProfileComparison>,
    /// In a sweep of three or more keys: the effects of the keys, by profile, metric and kind, and then the largest first.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub effects: Vec<Effect>,
    /// The checks of each cell, and then those of the whole command.
    /// They alone decide the [`outcome`](Self::outcome).
    #[serde(skip)]
    pub checks: Vec<CheckTotal>,
    /// The parts of the simulator that a run rests on, and that were not compared with real Kafka. A search lists none.
    #[serde(skip_serializing_if = "BTreeSet::is_empty")]
    pub not_validated: BTreeSet<String>,
    /// Whether any run [assumes](RunRecord::assumes_elr) that the cluster has eligible leader replicas.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub assumes_elr: bool,
    /// The behaviour of Kafka that a run lacks, and that would have changed its results. A search lists none.
    #[serde(skip_serializing_if = "BTreeSet::is_empty")]
    pub not_simulated: BTreeSet<String>,
    /// The run of each cell with each seed, if `checks` add up more seeds than `cells` show. Otherwise it is empty.
    #[serde(skip)]
    judged: Vec<Vec<RunRecord>>,
    /// The number of seeds that an interrupt has kept out of `judged`.
    #[serde(skip)]
    seeds_missing: u64,
    /// Why runs are missing, if any are.
    #[serde(skip)]
    stop: Stop,
}

/// Why a command can lack some of its runs.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Stop {
    /// The user interrupted it.
    Interrupt,
    /// Something else ended it, which this clause describes.
    Because(String),
}

/// All runs with the same profile and the same varied values.
#[derive(Clone, Debug, Default, Serialize)]
pub struct CellResult {
    /// The number of the cell in its plan.
    pub cell: usize,
    /// The name of the profile.
    pub profile: String,
    /// The value of each varied key that can affect the profile.
    pub settings: BTreeMap<String, String>,
    /// The outcome of its checks. It is at least `Incomplete` if runs are missing. In a sweep it is
    /// at least `Skipped` if none of the scenario's expectations applies, or a varied key is unused.
    pub outcome: Outcome,
    /// Whether a run was cut short, although the scenario does not mean to end that way.
    #[serde(skip)]
    pub is_cut_short: bool,
    /// The number of finished runs.
    pub runs: u64,
    /// The number of these whose outcome is `Failed` or `Bug`.
    pub runs_failed: u64,
    /// The seed that its most serious failure quotes. Without a failure, the seed with the most serious harm.
    pub worst_seed: u64,
    /// Each metric that has a value in some run, and each share of runs. A search has none.
    #[serde(serialize_with = "serialize_metrics")]
    metrics: BTreeMap<Statistic, Moments>,
    /// Each formula for the lag, if the plan [compares them](Plan::formula_metrics).
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub formulas: Vec<FormulaResult>,
    /// The values of each metric, for its median. Only a plan with one cell keeps them, because they take much memory.
    #[serde(skip)]
    quantiles: BTreeMap<Statistic, Quantiles>,
    /// The severity of the worst run. A search has none.
    #[serde(skip)]
    worst_severity: Option<Severity>,
    /// The metrics whose value in some run is only a lower bound, because a wait never ended.
    #[serde(skip_serializing_if = "BTreeSet::is_empty")]
    pub lower_bounds: BTreeSet<MetricId>,
    /// The first runs, which start the sample of an experiment. Only a failed cell keeps them.
    #[serde(skip)]
    pub(crate) first_runs: Vec<RunDigest>,
    /// The runs that an experiment repeats for each failed check.
    #[serde(skip)]
    pub(crate) failed_runs: FailedRuns,
    /// The first runs that were cut short.
    #[serde(skip)]
    pub(crate) cut_short_runs: Vec<RunDigest>,
}

/// The sums of one cell so far.
#[derive(Clone, Default)]
pub(crate) struct CellTotals {
    pub result: CellResult,
    pub checks: Vec<CheckTotal>,
}

/// Orders runs by how bad they are. The fields are compared from first to last.
#[derive(Clone, Debug, PartialEq, PartialOrd)]
struct Severity {
    /// The outcome of a failed or unfinished run, and otherwise `Passed`.
    outcome: Outcome,
    failed_checks: usize,
    /// The value of each metric of [`MAIN_METRICS`]; 0 for a harm that the run did not have.
    main_values: Vec<f64>,
}

impl Severity {
    fn of(record: &RunRecord, outcome: Outcome) -> Self {
        let checks = &record.checks;
        let main_values = MAIN_METRICS.iter().map(|row| {
            let is_its_harm = |check: &Check| check.is(CheckId::Harm(row.metric));
            if row.harm.is_none() || checks.iter().any(is_its_harm) {
                record.value(row.metric).unwrap_or(0.0)
            } else {
                0.0
            }
        });

        // A run in which a fault did not happen is not worse than one in which it did.
        let is_unfinished = checks.iter().any(|check| {
            matches!(
                check.kind,
                CheckKind::Completion | CheckKind::Settling | CheckKind::Premise
            ) && !check.outcome().is_pass()
        });
        let outcome = if outcome.is_failure() || is_unfinished {
            outcome
        } else {
            Outcome::Passed
        };

        let failed = checks.iter().filter(|check| check.outcome().is_failure());
        Severity {
            outcome,
            failed_checks: failed.count(),
            main_values: main_values.collect(),
        }
    }
}

/// Writes the statistics of each metric, sorted by the metric's name.
fn serialize_metrics<S: Serializer>(
    metrics: &BTreeMap<Statistic, Moments>,
    serializer: S,
) -> Result<S::Ok, S::Error> {
    serializer.collect_map(
        metrics
            .iter()
            .map(|(&metric, values)| {
                let statistics = json!({
                    "runs": values.count(),
                    "mean": values.mean(),
                    "interval_95": values.interval(metric),
                    "min": values.min(),
                    "max": values.max(),
                });
                (metric.name(), statistics)
            })
            .collect::<BTreeMap<_, _>>(),
    )
}

impl CellResult {
    /// Returns the statistics of a metric. They are empty if no run has a value.
    pub fn metric(&self, metric: impl Into<Statistic>) -> Moments {
        self.metrics
            .get(&metric.into())
            .copied()
            .unwrap_or_default()
    }

    /// Returns the median of a metric; `None` if no run has a value, or if the plan has several cells.
    pub fn median(&self, metric: Statistic) -> Option<f64> {
        self.quantiles.get(&metric)?.at(0.5)
    }

    /// Adds the checks of a run to the `totals` of the cell, and keeps its digest if an experiment can need it.
    fn add_checks(&mut self, record: RunRecord, totals: &mut Vec<CheckTotal>) {
        let digest = record.digest();
        if self.first_runs.len() < RunDigest::SAMPLE_MAX {
            self.first_runs.push(digest.clone());
        }
        if record.is_cut_short() && self.cut_short_runs.len() < RunDigest::SAMPLE_MAX {
            self.cut_short_runs.push(digest.clone());
        }

        CheckTotal::add_run_to(record.checks, record.seed, totals, |total| {
            self.failed_runs.add(total, &digest)
        });
    }

    /// Adds a run to the counts and the statistics, and stores its seed if it is the worst so far.
    pub(crate) fn add(&mut self, record: &RunRecord, plan: &Plan) {
        let keeps_quantiles = plan.cells() == 1;
        let outcome = record.outcome();
        self.cell = record.cell;
        self.runs += 1;
        self.lower_bounds.extend(&record.lower_bounds);
        if outcome.is_failure() {
            self.runs_failed += 1;
        }
        for (metric, value) in record.values() {
            let values = self.metrics.entry(metric).or_default();
            values.add_within(value, record.possible(metric));
            if keeps_quantiles {
                self.quantiles.entry(metric).or_default().add(value);
            }
        }

        formulas::add(&mut self.formulas, record, plan);

        let severity = Some(Severity::of(record, outcome));
        if severity > self.worst_severity {
            self.worst_severity = severity;
            self.worst_seed = record.seed;
        }
    }
}

impl PlanResults {
    /// For a saved counterexample: returns a profile that repeats it, and its violation as a clause.
    ///
    /// The simulator does not check most properties of the models. Instead, the scenario expects the model's states,
    /// and one expectation names the violation after [`COUNTEREXAMPLE_MARK`]. So the run shows the violation if all
    /// of them hold.
    fn model_violation(&self) -> Option<(&str, &str)> {
        self.cells.iter().find_map(|cell| {
            let mut checks = self
                .of_kind(CheckKind::Expectation)
                .filter(|total| total.cell == Some(cell.cell));
            let all_held = checks.clone().all(|total| total.outcome == Outcome::Passed);
            let (_, violation) =
                checks.find_map(|total| total.check.name.split_once(COUNTEREXAMPLE_MARK))?;
            all_held.then_some((cell.profile.as_str(), violation))
        })
    }

    /// Adds up the runs of a replay or a sweep. They must be in the order of the plan; missing ones make it incomplete.
    ///
    /// # Errors
    /// The first error among `records`.
    pub fn of(
        plan: &Plan,
        records: impl IntoIterator<Item = Result<RunRecord, RunError>>,
    ) -> Result<Self, RunError> {
        PlanResults::of_seeds(plan, Vec::new(), 0, &mut records.into_iter())
    }

    /// Like [`Self::of`], with the fields `judged` and `seeds_missing`. `records` are the runs to show.
    pub(crate) fn of_seeds(
        plan: &Plan,
        judged: Vec<Vec<RunRecord>>,
        seeds_missing: u64,
        records: &mut dyn Iterator<Item = Result<RunRecord, RunError>>,
    ) -> Result<Self, RunError> {
        let empty = PlanResults {
            judged,
            seeds_missing,
            ..PlanResults::new(plan, plan.command_line(), Stop::Interrupt)
        };
        let mut results = empty.add_up(records)?;
        plan.set_violation_commands(&mut results.checks);

        results.use_seeds_of_failures();
        if matches!(plan.mode, Mode::Sweep | Mode::Find(_)) {
            results.skip_cells_without_expectation();
        }

        let mut checks = results.untested(results.unchecked(), no_run_uses);
        checks.extend(untested_profiles(plan));
        if let Some((profile, violation)) = results.model_violation() {
            checks.push(Observation {
                name: format!(
                    "the run repeats a model's counterexample under {profile}: {violation}"
                ),
                ..Observation::new(Fact::RepeatsCounterexample, Observed::Noted, "")
            });
        }
        Ok(results.finish(Some(plan.runs()), checks))
    }

    /// Lets a cell pass only if one of the scenario's expectations applies to it, if there are any.
    fn skip_cells_without_expectation(&mut self) {
        let expectations = self.of_kind(CheckKind::Expectation);
        let judged: BTreeSet<_> = expectations.filter_map(|total| total.cell).collect();
        for cell in &mut self.cells {
            if !self.plan.scenario.expectations().is_empty() && !judged.contains(&cell.cell) {
                cell.outcome = cell.outcome.max(Outcome::Skipped);
            }
        }
    }

    /// Sets the worst seed of each failed cell to the seed that its most serious failure quotes.
    fn use_seeds_of_failures(&mut self) {
        // `add_cell` has put the most serious kind first. In reverse, its seed is stored last, and stays.
        for total in self.checks.iter().rev() {
            if total.outcome.is_failure()
                && let Some(cell) = total.cell
                && let Some(seed) = total.seed
                && let Ok(index) = self.cells.binary_search_by_key(&cell, |result| result.cell)
            {
                self.cells[index].worst_seed = seed;
            }
        }
    }

    /// Adds up the cells. The caller must [`finish`](Self::finish) the results.
    pub(crate) fn add_up<E>(
        mut self,
        records: impl IntoIterator<Item = Result<RunRecord, E>>,
    ) -> Result<Self, E> {
        let mut sums = CellTotals::default();
        for record in records {
            let mut record = record?;
            if record.cell != sums.result.cell {
                self.add_cell(std::mem::take(&mut sums));
            }
            sums.result.add(&record, &self.plan);
            self.not_validated.append(&mut record.not_validated);
            self.assumes_elr |= record.assumes_elr;

            for runs in &self.judged {
                let mut run = runs[record.cell].clone();
                // A harm describes the table, which has only the shown run.
                run.checks
                    .retain(|check| !check.kind.is_harm() || run.seed == record.seed);
                sums.result.add_checks(run, &mut sums.checks);
            }
            if self.judged.is_empty() {
                sums.result.add_checks(record, &mut sums.checks);
            }
        }

        self.add_cell(sums);
        Ok(self)
    }

    pub(crate) fn new(plan: &Plan, command: String, stop: Stop) -> Self {
        PlanResults {
            plan: plan.clone(),
            command,
            runs_finished: 0,
            cells: Vec::new(),
            differences: Vec::new(),
            effects: Vec::new(),
            checks: Vec::new(),
            not_validated: BTreeSet::new(),
            assumes_elr: false,
            not_simulated: BTreeSet::new(),
            judged: Vec::new(),
            seeds_missing: 0,
            stop,
        }
    }

    /// Stores a cell and the totals of its checks, unless it is empty.
    /// Each violation gets the command that repeats all runs.
    pub(crate) fn add_cell(&mut self, sums: CellTotals) {
        let (mut cell, mut totals) = (sums.result, sums.checks);
        if cell.runs == 0 && totals.is_empty() {
            return;
        }

        let plan = &self.plan;
        let number = cell.cell;
        cell.profile = plan.profile(number).name().to_owned();
        let point = plan.point(number).into_iter();
        cell.settings = point
            .filter(|(axis, _)| plan.affects(axis, plan.profile(number)))
            .map(|(axis, value)| {
                (
                    axis.key().to_owned(),
                    axis.values()[value].text().to_owned(),
                )
            })
            .collect();

        if cell.runs < plan.seed_count(number) {
            let evidence = format!("{} runs of this combination finished", cell.runs);
            totals.push(CheckTotal::new(self.missing_runs(evidence), &plan.policy()));
        }

        // The check of a used part only served to outrank the seeds that missed it.
        totals.retain(|total| {
            total.check.kind != CheckKind::Part || total.check.result != Observed::Held
        });
        cell.outcome = Outcome::of(&totals);
        if !cell.outcome.is_failure() {
            cell.first_runs = Vec::new();
        }
        cell.is_cut_short = totals
            .iter()
            .any(|total| total.check.kind == CheckKind::Settling && !total.outcome.is_pass());

        let missing = totals
            .iter()
            .filter(|total| total.check.kind == CheckKind::NotSimulated);
        self.not_simulated
            .extend(missing.map(|total| format!("{}. {}", total.check.name, total.check.evidence)));

        trim_metrics(plan, &mut cell.metrics);
        trim_passed_properties(plan, &mut totals);

        // Kinds are ordered from the most serious to the least.
        totals.sort_by_key(|total| total.check.kind);
        self.checks
            .extend(totals.into_iter().map(|total| CheckTotal {
                // In `isrlab worst`, a total already has the cell with the fault of its run.
                cell: total.cell.or(Some(number)),
                profile: cell.profile.to_owned(),
                settings: plan.settings(number).join(", "),
                command: match total.seed {
                    Some(_) if total.check.status == Status::Violated => self.command.clone(),
                    _ => String::new(),
                },
                ..total
            }));
        self.runs_finished += cell.runs;
        self.cells.push(cell);
    }

    /// Returns the expectations for which no run has a check; none while runs are missing.
    pub(crate) fn unchecked(&self) -> impl Iterator<Item = &Expectation> {
        let scenario = &self.plan.scenario;
        let ids = self.checks.iter().map(|total| &total.check.id);
        let checked: BTreeSet<_> = ids.filter_map(CheckId::expectation).collect();
        let all = scenario.expectations().iter();
        all.filter(move |expectation| self.is_complete() && !checked.contains(&expectation.index()))
    }

    /// Returns a check for each of `expectations`, or one for all if the scenario is a demonstration.
    pub(crate) fn untested<'a>(
        &self,
        expectations: impl Iterator<Item = &'a Expectation>,
        reason: fn(&Expectation) -> String,
    ) -> Vec<Observation> {
        let checks: Vec<_> = expectations
            .map(|expectation| self.skipped(expectation, Gap::Premise, reason(expectation)))
            .collect();
        if checks.is_empty() || !self.plan.scenario.is_demonstration() {
            return checks;
        }

        let all = self.plan.scenario.expectations().len();
        let dropped = match checks.len() {
            number if number == all => "its expectations".to_owned(),
            number => format!("{number} of its {all} expectations"),
        };
        let evidence =
            format!("this command changes the built-in scenario, and so drops {dropped}");
        let result = Observed::NotTested(Gap::ScenarioChanged);
        vec![Observation::new(
            Fact::DroppedExpectations,
            result,
            evidence,
        )]
    }

    /// Observes that an expectation was not tested.
    pub(crate) fn skipped(
        &self,
        expectation: &Expectation,
        gap: Gap,
        reason: String,
    ) -> Observation {
        of_expectation(
            &self.plan.scenario,
            expectation,
            Observed::NotTested(gap),
            reason,
        )
    }

    /// Adds the checks of the whole command. `planned` is the number of runs, if it was known in advance.
    pub(crate) fn finish(mut self, planned: Option<usize>, untested: Vec<Observation>) -> Self {
        let plan = &self.plan;
        let planned = planned.map_or(String::new(), |runs| format!(" of {runs}"));
        let seeds = self.judged.len() as u64;
        let evidence = match self.seeds_missing {
            0 => format!("{}{planned} runs finished", self.runs_finished),
            missing => format!("{seeds} of {} seeds finished", seeds + missing),
        };
        let mut seen = vec![if self.is_complete() {
            Observation::new(Fact::AllRunsFinished, Observed::Held, evidence)
        } else {
            Observation {
                advice: self.advice_to_resume().to_owned(),
                ..self.missing_runs(evidence)
            }
        }];
        seen.extend(untested);
        if plan.reduction().is_some() {
            let missing = super::not_simulated::full_load(plan);
            self.not_simulated
                .insert(format!("{}. {}", missing.name, missing.evidence));
            seen.push(missing);
        }

        for unused in plan.scenario.unused_settings(&plan.axes) {
            let is_varied = plan
                .axes
                .iter()
                .map(|axis| axis.key().trim_start_matches("settings."))
                .any(|key| key.starts_with(&unused.name));
            // If a varied key is unused, no cell has tested its value.
            if is_varied {
                for cell in &mut self.cells {
                    cell.outcome = cell.outcome.max(Outcome::Skipped);
                }
            }
            seen.push(unused_setting(unused));
        }

        let policy = plan.policy();
        let judged = |observation| CheckTotal::new(observation, &policy);
        self.checks.extend(seen.into_iter().map(judged));
        self
    }

    /// Observes that runs are missing.
    fn missing_runs(&self, evidence: String) -> Observation {
        let interrupted = Observation::not_tested(Fact::MissingRuns, evidence);
        match &self.stop {
            Stop::Interrupt => interrupted,
            Stop::Because(reason) => Observation {
                name: reason.clone(),
                ..interrupted
            },
        }
    }

    /// Says how to get the missing runs; empty if the command would start again.
    fn advice_to_resume(&self) -> &'static str {
        // Real runs are not saved, and neither are the unfinished classic sequences of a search.
        let has_nothing_saved = match self.plan.mode {
            Mode::Reproduce => true,
            Mode::Fuzz(_) => self.runs_finished == 0,
            _ => false,
        };
        if has_nothing_saved {
            ""
        } else {
            "the same command again. It continues with the missing runs, unless it has --no-files"
        }
    }

    /// Returns the totals of one kind of check, in the order of the cells.
    pub fn of_kind(&self, kind: CheckKind) -> impl Iterator<Item = &CheckTotal> + Clone {
        self.checks
            .iter()
            .filter(move |total| total.check.kind == kind)
    }

    /// Returns each expectation with its totals, in the order of the file and then of the cells.
    pub fn by_expectation(&self) -> impl Iterator<Item = (&Expectation, Vec<&CheckTotal>)> {
        let mut totals = self
            .checks
            .iter()
            .into_group_map_by(|total| total.check.id.expectation());
        let expectations = self.plan.scenario.expectations().iter();
        expectations.map(move |expectation| {
            (
                expectation,
                totals
                    .remove(&Some(expectation.index()))
                    .unwrap_or_default(),
            )
        })
    }

    /// Returns the totals of one subject, in the order of the cells.
    pub fn about(&self, id: impl Into<CheckId>) -> impl Iterator<Item = &CheckTotal> {
        let id = id.into();
        self.checks.iter().filter(move |total| total.check.id == id)
    }

    /// Returns the results that stand for a cell: those of its [combination](Plan::combination_of). `None` without a finished run.
    pub fn cell(&self, number: usize) -> Option<&CellResult> {
        let source = self.plan.combination_of(number);
        let index = self.cells.binary_search_by_key(&source, |cell| cell.cell);
        index.ok().map(|index| &self.cells[index])
    }

    /// Whether every run of the plan has finished.
    pub fn is_complete(&self) -> bool {
        self.runs_finished == self.plan.runs() as u64 && self.seeds_missing == 0
    }

    /// Returns the seeds that the checks add up.
    pub fn seeds_judged(&self) -> Seeds {
        let listed = self.plan.listed.iter().flat_map(|runs| runs.iter());
        if let Some((first, last)) = listed.map(|&(_, seed)| seed).minmax().into_option() {
            let count = last - first + 1;
            return Seeds { first, count };
        }
        self.judged.first().map_or(self.plan.seeds, |runs| Seeds {
            first: runs[0].seed,
            count: self.judged.len() as u64,
        })
    }

    /// Returns the run that each cell shows, if the checks also add up further seeds.
    pub fn shown_runs(&self) -> Option<&[RunRecord]> {
        let mut seeds = self.judged.iter().map(Vec::as_slice);
        seeds.find(|runs| runs[0].seed == self.plan.seeds.first)
    }

    /// Returns the worst outcome of all checks, which decides the exit code.
    pub fn outcome(&self) -> Outcome {
        Outcome::of(&self.checks)
    }

    /// Returns the first of the cells with the worst run.
    pub fn worst_cell(&self) -> Option<&CellResult> {
        self.worst_cell_among(|_| true)
    }

    /// Returns the first of the wanted cells with the worst run.
    pub fn worst_cell_among(&self, is_wanted: impl Fn(&CellResult) -> bool) -> Option<&CellResult> {
        self.cells
            .iter()
            .filter(|cell| is_wanted(cell))
            .reduce(|worst, cell| {
                if cell.worst_severity > worst.worst_severity {
                    cell
                } else {
                    worst
                }
            })
    }

    /// Fills [`effects`](Self::effects) from the finished runs, for the metrics that were asked for or that vary.
    ///
    /// # Errors
    /// If a part cannot be read.
    pub fn rank_keys(&mut self, parts: &Parts<'_>) -> Result<(), RunError> {
        if self.plan.axes.len() < RANKED_KEYS_MIN {
            return Ok(());
        }

        let varying = Statistic::all().filter(|&metric| {
            let values = self.cells.iter().map(|cell| cell.metric(metric));
            let extremes = values.flat_map(|values| [values.min(), values.max()]);
            !extremes.flatten().all_equal()
        });
        let metrics = self.plan.asked_metrics().into_iter().chain(varying);
        let metrics = metrics.unique().collect_vec();

        for profile in 0..self.plan.profiles.len() {
            let values = |cell, metric| Some(self.cell(cell)?.metric(metric));
            let effects = effects::estimate(parts, &self.plan, profile, &metrics, values)?;
            self.effects.extend(effects);
        }
        Ok(())
    }

    /// Fills [`differences`](Self::differences) from the finished pairs. It holds two parts in memory at a time.
    ///
    /// `write` gets each comparison with all its metrics, of which a large sweep then keeps only some.
    ///
    /// # Errors
    /// If a part cannot be read, or `write` fails.
    pub fn compare(
        &mut self,
        parts: &Parts<'_>,
        mut write: impl FnMut(&ProfileComparison) -> Result<(), RunError>,
    ) -> Result<(), RunError> {
        let plan = &self.plan;
        let mut baselines = PartReader::new(parts);
        let mut others = PartReader::new(parts);

        for cell in 0..plan.cells() {
            // The cells with the same varied values are consecutive, in the order of the profiles.
            let baseline = cell - cell % plan.profiles.len();
            if cell == baseline || self.cell(cell).is_none() {
                continue;
            }

            let settings = plan.point(cell).into_iter().map(|(axis, value)| {
                (
                    axis.key().to_owned(),
                    axis.values()[value].text().to_owned(),
                )
            });
            let mut comparison = ProfileComparison {
                cell,
                profile: plan.profile(cell).name().to_owned(),
                baseline: plan.profile(baseline).name().to_owned(),
                settings: settings.collect(),
                metrics: BTreeMap::new(),
            };

            for (baseline_run, run) in plan.runs_of(baseline).zip(plan.runs_of(cell)) {
                let baseline_record = baselines.get(baseline_run)?;
                let record = others.get(run)?;
                if let Some(baseline_record) = baseline_record
                    && let Some(record) = record
                {
                    comparison.add(baseline_record, record);
                }
            }

            write(&comparison)?;
            trim_metrics(plan, &mut comparison.metrics);
            self.differences.push(comparison);
        }
        Ok(())
    }
}

/// Observes that a setting of the user has no effect, or differs from the one in force.
fn unused_setting(unused: UnusedSetting) -> Observation {
    let (kind, name) = match &unused.difference {
        Some(difference) => (CheckKind::Difference, difference.statement.clone()),
        None => (CheckKind::Setting, unused.label()),
    };
    Observation {
        kind,
        name,
        advice: unused.advice(),
        place: unused.place,
        ..Observation::not_tested(CheckId::Setting(unused.name), unused.reason.to_string())
    }
}

/// Observes each profile to which none of the scenario's expectations applies. A built-in scenario may compare such
/// profiles itself.
fn untested_profiles(plan: &Plan) -> Vec<Observation> {
    let scenario = &plan.scenario;
    let expectations = scenario.expectations();
    if expectations.is_empty() {
        return Vec::new();
    }

    let are_dropped = scenario.drops_expectations(&plan.axes);
    let is_judged = |profile: &Profile| {
        !are_dropped
            && expectations
                .iter()
                .any(|expectation| expectation.is_under(profile))
    };
    let is_any_judged = plan.profiles.iter().any(is_judged);

    let mut checks = Vec::new();
    for profile in &plan.profiles {
        if is_judged(profile) || (scenario.is_built_in() && scenario.is_own_profile(profile)) {
            continue;
        }

        let id = CheckId::Profile(profile.name().to_owned());
        // Without a judged profile, a built-in scenario has only dropped its expectations.
        let gap = if scenario.is_built_in() && !is_any_judged {
            Gap::ScenarioChanged
        } else {
            Gap::Premise
        };
        let evidence = "none of the scenario's expectations applies to it";
        let mut check = Observation::new(id, Observed::NotTested(gap), evidence);
        if profile.custom_rule().is_some() {
            check.advice = format!(
                "isrlab sweep {RULE_TRIAL} --rule FILE, which has expectations for any rule"
            );
        } else if !is_any_judged {
            // The checks of the untested expectations already say that.
            continue;
        } else if !scenario.is_built_in() {
            check.advice = format!(
                "an expectation with under = \"{}\", or one without that key",
                profile.name()
            );
        }
        checks.push(check);
    }
    checks
}

/// Removes the pass of a built-in property that another run of the cell violated.
/// A large plan loses the passes of all built-in properties.
fn trim_passed_properties(plan: &Plan, totals: &mut Vec<CheckTotal>) {
    let is_large = plan.cells() > FULL_CELLS_MAX;
    let violated = totals
        .iter()
        .filter(|total| total.check.violation.is_some());
    let violated_ids: Vec<_> = violated.map(|total| total.check.id.clone()).collect();

    totals.retain(|CheckTotal { check, outcome, .. }| {
        let is_built_in = matches!(check.kind, CheckKind::SelfCheck | CheckKind::Guarantee);
        if !is_built_in || outcome.needs_attention() {
            return true;
        }
        !is_large && !violated_ids.contains(&check.id)
    });
}

/// Removes the metrics that no summary shows, if the plan is large.
fn trim_metrics<T>(plan: &Plan, metrics: &mut BTreeMap<Statistic, T>) {
    if plan.cells() > FULL_CELLS_MAX {
        let asked = plan.asked_metrics();
        metrics.retain(|statistic, _| {
            asked.contains(statistic)
                || statistic
                    .metric()
                    .is_none_or(|metric| metric.prominence == Prominence::Main)
        });
    }
}

/// Returns the usual reason why an expectation has no check.
pub(crate) fn no_run_uses(expectation: &Expectation) -> String {
    let names: Vec<_> = expectation
        .profiles()
        .iter()
        .map(|profile| profile.name())
        .collect();
    format!("no run uses {}", names.join(" or "))
}
