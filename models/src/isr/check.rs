//! `isrlab check isr`: answers every question in every setting, on several threads, and compares the answers
//! with the table of formulas.

use std::sync::Mutex;
use std::sync::atomic::{AtomicU64, AtomicUsize, Ordering::Relaxed};
use std::time::{Duration, Instant};

use isrlab_sim::protocol::IsrCriterion;
use strum::VariantNames;

use super::answer::answer;
use super::bound::Extent;
use super::expected::Expectation;
use super::grid::{default_settings, grid_settings, resets};
use super::measure::Measure;
use super::model::Watch;
use super::question::Question;
use super::refutation::Refutation;
use super::scenario::scenario;
use super::sentences::sentences;
use super::setting::{Behaviour, LimitedReads, Setting as IsrSetting, Start, reset_name};
use super::step::Action;
use super::verify::{Opinion, verify};
use crate::check::{Answers, Cell, Check, Comparison, Model, Scenario, Search, Setting, Tables, Values};
use crate::checker::{
    ActionCount, ClaimReport, Described, Engine, Limits, Options, Progress, Report, StopReason, Verdict,
    default_memory_limit,
};

/// Settings of up to this many states are also checked by a second search, unless `--verify` says otherwise.
const VERIFY_UP_TO: u32 = 3_000;

const QUESTIONS: &str = "\
Answer only this question, given by name or number; repeatable
1, g1: how far can a member of the ISR fall behind?
2, removal: can a follower be removed although it fetches regularly?
3, g2: how long must a follower lag before it is removed, and how long can it stay outside?
4, flap: can a follower leave and rejoin the ISR again and again?
5, invariants: is committed data safe?
6, lag: can the lag grow without new records, and does it return to 0?";

pub static CHECK: Check = Check {
    name: "isr",
    about: "Exact guarantees of each ISR rule, and whether the claims of KAFKA-4485 are true",
    settings: &[
        Setting::names(
            "rule",
            || IsrCriterion::ALL.map(IsrCriterion::name).to_vec(),
            "Check only this ISR rule; repeatable",
        ),
        Setting::names("question", Question::names, QUESTIONS),
        Setting::names(
            "behaviour",
            || Behaviour::ALL.map(Behaviour::name).to_vec(),
            "How follower 1 fetches. diligent: regularly, at least every F ticks. any: it may stop. returning: it \
             may stop, then fetches regularly. Follower 2 is not restricted. Repeatable",
        ),
        Setting::names(
            "start",
            || Start::ALL.map(Start::name).to_vec(),
            "Start with an established leader or with an election; repeatable",
        ),
        Setting::optional("followers", "Number of followers, 1 or 2 [default: check both]"),
        Setting::optional("lag", "replica.lag.time.max.ms in ticks (D) [default: 4]"),
        Setting::optional(
            "period",
            "Ticks between two ISR checks (P) [default: D or D/2, depending on the ISR rule]",
        ),
        Setting::optional("gap", "Maximum ticks between two fetches of a diligent follower (F) [default: 2]"),
        Setting::optional("writes", "Maximum records appended per tick (w) [default: 1]"),
        Setting::flag(
            "steady",
            "Append exactly w records in every tick; there are no expected results for this",
        ),
        Setting::optional("reads", "Maximum records per fetch response (b) [default: no limit]"),
        Setting::number(
            "backlog",
            "8",
            "With --reads: pause the producer while a follower is N or more records behind (K)",
        ),
        Setting::number("messages", "4", "replica.lag.max.messages for the ISR rule max-messages (M)"),
        Setting::flag("grid", "Check 12,000 combinations of small values of D, P, F, w, M and b"),
        Setting::optional(
            "verify",
            "Repeat the search with another method if there are at most N states [default: 3000; 0 with --grid]",
        ),
        Setting::names(
            "measure",
            || Measure::ALL.map(Measure::name).to_vec(),
            "Quantity to explore [default: diligent-removed]",
        )
        .explore_only(),
        Setting::number("bound", "0", "Limit to test for this quantity").explore_only(),
    ],
    models: explored,
    own: Some(answer_all),
};

/// The settings that the numbers on the command line describe.
fn own_settings(values: &Values<'_>) -> Vec<IsrSetting> {
    let number = |name, default: u8| values.optional(name).unwrap_or(default);
    let backlog = values.number("backlog");
    let reads = values.optional("reads").map(|records| LimitedReads { records, backlog });
    let mut settings = Vec::new();
    for criterion in IsrCriterion::ALL {
        // A lag time that is refused later must not be divided here.
        let base = IsrSetting::of(criterion).with_lag(number("lag", 4).max(1));
        for followers in 1..=values.optional("followers").unwrap_or(2).max(2) {
            for start in Start::ALL {
                for reset in resets(criterion, start) {
                    settings.extend(Behaviour::ALL.map(|behaviour| IsrSetting {
                        followers,
                        start,
                        reset,
                        behaviour,
                        reads,
                        alike: reads.is_some(),
                        lag: number("lag", 4),
                        gap: number("gap", 2),
                        writes: number("writes", 1),
                        steady: values.flag("steady"),
                        messages_max: values.number("messages"),
                        period: number("period", base.period),
                        ..base
                    }));
                }
            }
        }
    }
    settings
}

fn settings(values: &Values<'_>) -> Result<Vec<IsrSetting>, String> {
    let numbers = ["lag", "period", "gap", "writes", "reads"];
    let own = values.flag("steady") || numbers.iter().any(|name| values.optional::<u8>(name).is_some());
    let mut settings = match (values.flag("grid"), own) {
        (true, true) => {
            return Err(
                "--grid chooses the settings; leave out --lag, --period, --gap, --writes, --steady and \
                        --reads"
                    .to_owned(),
            );
        }
        (true, false) => grid_settings(),
        (false, true) => own_settings(values),
        (false, false) => default_settings(),
    };
    let criteria = values.chosen("rule", &IsrCriterion::ALL, IsrCriterion::name);
    let behaviours = values.chosen("behaviour", &Behaviour::ALL, Behaviour::name);
    let starts = values.chosen("start", &Start::ALL, Start::name);
    let followers: Option<u8> = values.optional("followers");
    settings.retain(|setting| {
        criteria.contains(&setting.criterion)
            && behaviours.contains(&setting.behaviour)
            && starts.contains(&setting.start)
            && followers.is_none_or(|followers| followers == setting.followers)
    });
    settings.iter().try_for_each(IsrSetting::validate)?;
    Ok(settings)
}

/// The model of one claim, for `explore`: a diligent follower of an established leader unless told otherwise.
fn explored(values: &Values<'_>) -> Result<Vec<Model>, String> {
    let chosen = own_settings(values).into_iter().find(|setting| {
        let is = |name, value: &str, default: &str| match values.names(name).first() {
            Some(&asked) => asked == value,
            None => value == default,
        };
        let criteria = values.chosen("rule", &IsrCriterion::ALL, IsrCriterion::name);
        let criterion =
            if criteria.len() == IsrCriterion::ALL.len() { IsrCriterion::Pre4485 } else { criteria[0] };
        setting.criterion == criterion
            && is("behaviour", setting.behaviour.name(), "diligent")
            && is("start", setting.start.name(), "established")
            && setting.followers == values.optional("followers").unwrap_or(1)
    });
    let setting = chosen.ok_or("--followers must be 1 or 2")?;
    setting.validate()?;
    let measures = values.chosen("measure", &Measure::ALL, Measure::name);
    let measure = if measures.len() == 1 { measures[0] } else { Measure::DiligentRemoved };
    Ok(vec![Model::new("isr", None, Watch { setting, measure, bound: values.number("bound") })])
}

pub(super) struct Row {
    pub setting: IsrSetting,
    pub measure: Measure,
    pub extent: Extent,
    pub expectation: Option<&'static Expectation>,
    observations: u64,
    /// The second search; `None` if the setting has too many states for it.
    second: Option<Opinion>,
}

/// The answers in one setting, and the size of its state space.
struct Found {
    rows: Vec<Row>,
    states: u64,
    steps: u64,
    depth: u32,
    taken: [u64; Action::VARIANTS.len()],
}

fn answer_all(values: &Values<'_>, search: &mut Search<'_>, answers: &mut Answers) -> Result<(), String> {
    search.expect_claims(&Measure::ALL.map(Measure::name))?;
    let settings = settings(values)?;
    let questions = values.names("question");
    let measures: Vec<Measure> = Question::ALL
        .into_iter()
        .filter(|question| questions.is_empty() || questions.iter().any(|name| question.is_called(name)))
        .flat_map(|question| question.measures())
        .copied()
        .collect();
    let default = if values.flag("grid") { 0 } else { VERIFY_UP_TO };
    let verify_up_to = u64::from(values.optional("verify").unwrap_or(default));
    let engine = search.common.engine.unwrap_or(Engine::Stateright);
    let memory = search.common.max_memory.unwrap_or_else(default_memory_limit);
    let options = Options {
        engine,
        limits: Limits { max_memory: Some(memory), ..search.limits() },
        ..Options::default()
    };

    let results = on_threads(search, &settings, &options, |setting, options| {
        find(setting, &measures, verify_up_to, options)
    });
    let mut rows: Vec<Row> = Vec::new();
    answers.tables = Tables::Claim;
    for (setting, result) in settings.iter().zip(results) {
        let found = match result {
            Ok(found) => found,
            Err(reason) => {
                answers.reports.push(report(setting, None, Some(reason)));
                continue;
            }
        };
        let stopped = found.rows.iter().find_map(|row| match row.second {
            Some(Opinion::Stopped(reason)) => Some(reason),
            _ => None,
        });
        let mut report = report(setting, Some(&found), stopped);
        for row in found.rows {
            let claim = claim(&row);
            let place = (answers.reports.len(), report.claims.len());
            answers.matrix.push(cell(&row, &claim, place, &options));
            report.claims.push(claim);
            rows.push(row);
        }
        let untaken = report.actions.iter().filter(|action| action.taken == 0);
        let untaken = untaken.map(|action| format!("{setting}: action \"{}\" never happened", action.kind));
        answers.unexercised.extend(untaken);
        answers.reports.push(report);
    }
    for measure in measures {
        let mut of = rows.iter().filter(|row| row.measure == measure).peekable();
        if of.peek().is_some() && of.all(|row| row.observations == 0) {
            let premise = measure.claim().premise;
            answers.unexercised.push(format!("claim \"{measure}\": no state in which {premise}"));
        }
    }
    answers.sentences = sentences(&rows);
    Ok(())
}

/// Answers the settings on several threads; the results are in the order of the settings.
fn on_threads(
    search: &mut Search<'_>,
    settings: &[IsrSetting],
    options: &Options,
    find: impl Fn(&IsrSetting, &Options) -> Result<Found, StopReason> + Sync,
) -> Vec<Result<Found, StopReason>> {
    let started = Instant::now();
    let (next, done) = (AtomicUsize::new(0), AtomicUsize::new(0));
    let (states, depth) = (AtomicU64::new(0), AtomicU64::new(0));
    let results = Mutex::new(Vec::new());
    let work = || {
        while let Some((number, setting)) = {
            let number = next.fetch_add(1, Relaxed);
            settings.get(number).map(|setting| (number, setting))
        } {
            let timeout = options.limits.timeout.map(|all| all.saturating_sub(started.elapsed()));
            let limits = Limits { timeout, ..options.limits.clone() };
            let result = find(setting, &Options { limits, ..options.clone() });
            if let Ok(found) = &result {
                states.fetch_add(found.states, Relaxed);
                depth.fetch_max(found.depth.into(), Relaxed);
            }
            done.fetch_add(1, Relaxed);
            results.lock().expect("no worker panicked").push((number, result));
        }
    };
    let progress = || Progress {
        states: states.load(Relaxed),
        resumed: 0,
        transitions: 0,
        depth: depth.load(Relaxed) as u32,
        pending: None,
        left: None,
        memory: None,
        elapsed: started.elapsed(),
    };
    let name = || format!("isr, {} of {} settings", done.load(Relaxed), settings.len());
    std::thread::scope(|scope| {
        let workers: Vec<_> = (0..search.threads()).map(|_| scope.spawn(work)).collect();
        while workers.iter().any(|worker| !worker.is_finished()) {
            std::thread::sleep(Duration::from_millis(10));
            search.ticker.tick(&name(), &progress());
        }
    });
    let mut results = results.into_inner().expect("no worker panicked");
    results.sort_by_key(|(number, _)| *number);
    let stopped = results.iter().find_map(|(_, result)| result.as_ref().err().copied());
    search.ticker.end(&name(), progress().states, stopped);
    results.into_iter().map(|(_, result)| result).collect()
}

/// Explores one setting, and confirms its answers by a second search if it is small enough.
fn find(
    setting: &IsrSetting,
    measures: &[Measure],
    verify_up_to: u64,
    options: &Options,
) -> Result<Found, StopReason> {
    let answers = answer(setting, measures, &options.limits)?;
    let graph = answers.graph;
    let states = graph.states().len() as u64;
    let mut taken = [0; Action::VARIANTS.len()];
    for edge in (0..states as u32).flat_map(|state| graph.edges(state)) {
        taken[edge.action.kind()] += 1;
    }
    let row = |answer: super::answer::Answer| Row {
        setting: *setting,
        measure: answer.measure,
        second: (states <= verify_up_to)
            .then(|| verify(setting, answer.measure, &answer.bound.extent, options)),
        extent: answer.bound.extent,
        observations: answer.bound.observations,
        expectation: answer.expectation,
    };
    let rows = answers.answers.into_iter().map(row).collect();
    Ok(Found { rows, states, steps: graph.edge_count() as u64, depth: graph.depth(), taken })
}

fn report(setting: &IsrSetting, found: Option<&Found>, stopped: Option<StopReason>) -> Report {
    let model = Watch { setting: *setting, measure: Measure::Broken, bound: 0 };
    let actions = found.map_or(Vec::new(), |found| ActionCount::of(&model, found.taken));
    Report {
        model: setting.to_string(),
        bound: model.bound(),
        engine: "graph",
        symmetry: false,
        distinct_states: found.map_or(0, |found| found.states),
        transitions: found.map_or(0, |found| found.steps),
        depth: found.map(|found| found.depth),
        stopped,
        collision_chance: None,
        actions,
        claims: Vec::new(),
    }
}

fn claim(row: &Row) -> ClaimReport {
    let crate::checker::Claim { name, statement, premise } = row.measure.claim();
    let counterexample = match &row.second {
        Some(Opinion::Agrees(evidence)) => evidence.counterexample.as_ref().map(|found| found.trace.clone()),
        _ => None,
    };
    // Whether the measure has a bound at all.
    let verdict = if matches!(row.extent, Extent::Unbounded(_)) { Verdict::Violated } else { Verdict::Holds };
    let premise_states = row.observations;
    ClaimReport { name, statement, premise, verdict, premise_states, violating_states: 0, counterexample }
}

fn cell(row: &Row, claim: &ClaimReport, place: (usize, usize), options: &Options) -> Cell {
    let Row { setting, measure, extent, expectation, second, .. } = row;
    let value = match extent {
        Extent::Never => "never".to_owned(),
        Extent::Exactly(value) => value.to_string(),
        Extent::Unbounded(_) => "unbounded".to_owned(),
    };
    let expected = expectation.map(|line| ((line.value)(setting), line.formula));
    let (comparison, evidence) = match (second, expected) {
        (Some(Opinion::Differs(what)), _) => {
            (Comparison::Changed(format!("the second search disagrees: {what}")), None)
        }
        (_, Some((expected, formula))) if !expected.matches(extent) => {
            (Comparison::Changed(format!("expected {expected} ({formula}), got {value}")), None)
        }
        (Some(Opinion::Agrees(evidence)), None) => (Comparison::NotInTable, Some(evidence.to_string())),
        (Some(Opinion::Agrees(evidence)), Some(_)) => (Comparison::AsExpected, Some(evidence.to_string())),
        (Some(Opinion::Stopped(_)), _) => (Comparison::Unfinished, None),
        (None, None) => (Comparison::NotInTable, None),
        (None, Some(_)) => (Comparison::AsExpected, None),
    };
    Cell {
        variant: variant(setting),
        condition: Some(condition(setting)),
        model: setting.to_string(),
        claim: measure.name(),
        verdict: claim.verdict,
        value: Some(value),
        counterexample_states: claim.counterexample_states(),
        as_expected: !matches!(comparison, Comparison::Changed(_)),
        comparison,
        formula: expectation.map(|line| line.formula),
        why: expectation.map(|line| line.why),
        evidence: Some(evidence.unwrap_or_else(|| "no second search".to_owned())),
        place,
        scenario: refutation(row, options.clone()),
    }
}

/// Saves what refutes the next tighter bound. A setting that was too large for the second search is searched
/// when its counterexample is asked for.
fn refutation(row: &Row, options: Options) -> Scenario {
    let (setting, measure, extent) = (row.setting, row.measure, row.extent.clone());
    Box::new(move |_| {
        let found = Refutation::of_answer(&setting, measure, &extent, &options);
        let found = found.map_err(|reason| format!("stopped by {reason}"))?;
        found.map(|refutation| scenario(&refutation)).transpose()
    })
}

/// Criterion and start.
fn variant(setting: &IsrSetting) -> String {
    match setting.start {
        Start::Established => format!("{} {}", setting.criterion, setting.start),
        Start::Election => format!("{} {} {}", setting.criterion, setting.start, reset_name(setting.reset)),
    }
}

/// Cluster, behaviour and load.
fn condition(setting: &IsrSetting) -> String {
    let mut label = format!("n={} {}", setting.followers, setting.behaviour);
    if setting.behaviour != Behaviour::Any {
        label += &format!(" F={}", setting.gap);
    }
    if setting.writes != 1 || setting.reads.is_some() {
        label += &format!(" w={}", setting.writes);
    }
    if let Some(reads) = setting.reads {
        label += &format!(" b={} K={}", reads.records, reads.backlog);
    }
    label
}
