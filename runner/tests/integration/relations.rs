//! Relations between two runs of a generated scenario, or between a run and its trace. They know no
//! expected value, so they can find a false pass that nobody has thought of.
//!
//! `PROPTEST_CASES=5000 PROPTEST_RNG_SEED=1` runs more and other cases.

use std::collections::BTreeMap;
use std::path::Path;

use isrlab_protocol::Profile;
use isrlab_runner::fuzz::{Fuzzer, Shrinking};
use isrlab_runner::{
    CheckKind, Control, FinishedRun, Outcome, Parts, Plan, PlanResults, Sampling, Status,
};
use isrlab_scenarios::Scenario;
use isrlab_scenarios::file::*;
use isrlab_sim::engine::{SimDuration, SimTime};
use isrlab_sim::event::NoObserver;
use isrlab_sim::spec::{FaultTrigger, MessageKind};
use isrlab_sim::summary::metric::Component;
use isrlab_sim::summary::{METRICS, MetricId, MetricValue, ReadAt, RunSummary};
use proptest::prelude::*;
use proptest::sample::{Index, select};
use proptest::strategy::ValueTree;
use proptest::test_runner::{TestRunner, contextualize_config};

use crate::common::*;
use crate::naive::Naive;

/// A relation gets further cases, up to this number, until each of its situations has occurred.
const CASES_FOR_RARE_SITUATIONS: u32 = 200;

/// Tests a relation on many cases. It returns a list of situations, and whether the case had each.
/// Each situation must occur, and at least once for every 50 planned cases. Otherwise a pass would mean nothing.
fn relation<T: std::fmt::Debug, const N: usize>(
    name: &str,
    inputs: impl Strategy<Value = (Case, T)>,
    test: impl Fn(&Case, T) -> Result<[(&'static str, bool); N], TestCaseError>,
) {
    let mut runner = TestRunner::new(contextualize_config(config(40)));
    let cases = runner.config().cases;
    let (mut situations, mut failures) = (BTreeMap::<_, u32>::new(), Vec::new());
    for number in 0..cases.max(CASES_FOR_RARE_SITUATIONS) {
        if number >= cases && situations.values().all(|&count| count > 0) {
            break;
        }

        let (case, choice) = inputs.new_tree(&mut runner).unwrap().current();
        match test(&case, choice) {
            Ok(found) => found.into_iter().for_each(|(name, occurred)| {
                *situations.entry(name).or_default() += u32::from(occurred)
            }),
            Err(error) => {
                let path =
                    Path::new(env!("CARGO_TARGET_TMPDIR")).join(format!("{name}-{number}.toml"));
                std::fs::write(&path, case.0.source_text()).unwrap();
                println!("{}: {error}", path.display());
                failures.push(case);
            }
        }
    }
    println!("{name}: {situations:?} in {cases} cases");
    if let Some(case) = failures
        .iter()
        .min_by_key(|failure| failure.0.source_text().len())
    {
        panic!(
            "{} of {cases} cases fail. The shortest is:{case:?}",
            failures.len()
        );
    }
    assert!(situations.values().all(|count| count * 50 >= cases));
}

/// The fuzzer's clusters, with any profile, `acks` and kind of fault. They have few faults, so that one
/// failure does not cover another. Some get what the fuzzer never draws. `adapt` comes last.
fn scenarios(adapt: fn(&mut ScenarioFile)) -> impl Strategy<Value = Case> {
    let keys = [("duration", "40s"), ("fuzz.faults.max", "4")];
    let base = with_keys(&unsafe_base(FaultKind::all()), &keys);
    let newest: Profile = base.profiles()[0].clone();
    let sometimes = || prop::bool::weighted(0.3);
    let choices = (
        prop::option::weighted(0.3, 200..4_000u64),
        prop::option::weighted(0.2, any::<Index>()),
        prop::option::weighted(0.3, any::<Index>()),
        [sometimes(), sometimes()],
    );
    let cases = cases(base, prop_oneof![profiles(), Just(newest)]);
    (cases, choices).prop_map(
        move |(case, (timeout_ms, isolated, endless, [has_topic, has_consumers]))| {
            case.edit(|file| {
                if let Some(timeout_ms) = timeout_ms {
                    give_up_early(&mut file.producers[0], timeout_ms);
                }
                if has_topic {
                    add_topic(file, "second", vec![2, 1]);
                    add_producer(file, "second");
                }
                if has_consumers {
                    add_consumers(file);
                }
                if let Some(client) = isolated {
                    isolate(file, client);
                }
                if let Some(index) = endless.filter(|_| !file.faults.is_empty()) {
                    let fault = index.get_mut(&mut file.faults);
                    fault.restart_after = None;
                    if fault.every.is_none() {
                        fault.length = fault.length.and(Some(Duration::from_millis(7_200_000)));
                    }
                }
                adapt(file);
            })
        },
    )
}

/// Leaves only the records of applications, and consumers that read all of them.
fn only_applications(file: &mut ScenarioFile) {
    file.mirrors.clear();
    let is_mirror = |name: &String| name.starts_with("m.");
    file.faults.retain(|fault| {
        !(fault.kind.needs_mirror()
            || fault.client_producer.iter().any(is_mirror)
            || fault
                .from
                .iter()
                .any(|node| matches!(node, Node::Client(name) if is_mirror(name))))
    });
    (file.topics[0].size, file.topics[0].record_bytes) = (None, None);
    for consumer in &mut file.consumers {
        consumer.start = None;
        consumer.settings.set("auto.offset.reset", "earliest");
    }
}

/// Constant latencies and no limits on throughput, so that one record does not delay or redraw another.
fn without_contention(file: &mut ScenarioFile) {
    file.brokers.clear();
    for link in file.links.values_mut() {
        (link.latency, link.bandwidth) = (Some(SimDuration::from_millis(7).into()), None);
    }
    file.faults.retain(|fault| {
        fault.network_bandwidth.is_none()
            && fault.leader_throttled_rate.is_none()
            && fault.kind != FaultKind::SlowDisk
    });
}

fn expect(file: &mut ScenarioFile, condition: &str) {
    file.expectations.push(Expect {
        that: format!("condition {}", file.expectations.len()),
        holds: Some(condition.into()),
        ..Expect::default()
    });
}

/// Adds the same limit as an expectation and as an invariant.
fn limit_outages(file: &mut ScenarioFile, limit_ms: u64) {
    expect(file, &format!("unavailable_ms_max <= {limit_ms}ms"));
    file.invariants.push(Invariant {
        name: "writes".into(),
        condition: "writable".into(),
        premise: None,
        within: Some(format!("{limit_ms}ms")),
    });
}

/// Does what `isrlab replay --strict` does.
fn replay(scenario: &Scenario) -> (FinishedRun, PlanResults) {
    let plan = Plan {
        strict: true,
        ..Plan::replay(scenario.clone(), "case")
    };
    let cell = plan.prepare(0).unwrap();
    let run = isrlab_runner::run(
        &cell,
        scenario.seed(),
        Sampling::ForChecks,
        &mut NoObserver,
        &mut |_| true,
    );
    let run = run.unwrap().unwrap();
    let results = PlanResults::of(&plan, [Ok(run.record.clone())]).unwrap();
    (run, results)
}

fn status(run: &FinishedRun, kind: CheckKind) -> Status {
    let check = run.record.checks.iter().find(|check| check.kind == kind);
    check.unwrap().status
}

/// Returns the checks that `--strict` rejects, except those about the generator's idle parts and settings.
fn objections(results: &PlanResults) -> Vec<String> {
    let rejected = results.checks.iter().filter(|total| {
        total.outcome > Outcome::Skipped
            && !matches!(
                total.check.kind,
                CheckKind::Fault | CheckKind::Part | CheckKind::Setting
            )
    });
    rejected
        .map(|total| format!("{}: {}", total.check.name, total.check.evidence))
        .collect()
}

/// Times from 1 ms to about a minute. Each magnitude is equally likely.
fn lengths() -> impl Strategy<Value = SimDuration> {
    (0..16u32)
        .prop_flat_map(|bits| 1u64 << bits..2 << bits)
        .prop_map(SimDuration::from_millis)
}

#[test]
fn a_comment_a_name_or_a_default_changes_no_verdict() {
    let cases = scenarios(|file| {
        limit_outages(file, 8_000);
        expect(file, "records_lost == 0 && isr_shrinks <= 2");
    });
    relation("cosmetic", (cases, 0..7usize), |case, choice| {
        let spec = case.spec();
        let (brokers, producer) = (&spec.replication, &spec.producers[0].settings);
        let time = |duration: SimDuration| format!("{}ms", duration.as_millis());
        let (key, value) = &[
            (
                "replica.lag.time.max.ms",
                time(brokers.replica_lag_time_max),
            ),
            (
                "replica.fetch.wait.max.ms",
                time(brokers.replica_fetch_wait_max),
            ),
            (
                "topic.a.min.insync.replicas",
                brokers.min_insync_replicas.to_string(),
            ),
            (
                "unclean.leader.election.enable",
                brokers.unclean_leader_election.to_string(),
            ),
            ("producer.p0.linger.ms", time(producer.linger)),
            (
                "producer.p0.request.timeout.ms",
                time(producer.request_timeout),
            ),
            ("outage.threshold", time(spec.outage_threshold)),
        ][choice];
        let renamed = case.edit(|file| file.title = "Another title".into());
        let text = format!("# A comment.\n{}", renamed.0.source_text());
        // A file may have the name of a built-in scenario.
        let other = with_keys(
            &Scenario::parse(&text, "kafka-4485.toml").unwrap(),
            &[(key, value)],
        );
        let [before, after] = [&case.0, &other].map(|scenario| {
            let (run, results) = replay(scenario);
            let checks = run
                .record
                .checks
                .iter()
                .map(|check| (check.name.clone(), check.status));
            (
                results.outcome(),
                checks.into_iter().collect::<Vec<_>>(),
                run.record.values().collect::<Vec<_>>(),
            )
        });
        prop_assert_eq!(&before, &after, "with {}={}", key, value);
        Ok([
            ("passes", before.0 <= Outcome::Tolerated),
            ("fails", before.0 == Outcome::Failed),
        ])
    });
}

/// Does what `isrlab fuzz --strict --seeds 1` does.
fn fuzz(scenario: &Scenario) -> PlanResults {
    let plan = Plan {
        strict: true,
        ..Plan::replay(scenario.clone(), "case")
    };
    let fuzzer = Fuzzer::new(plan, None, Shrinking::Off);
    let folder = tempfile::tempdir().unwrap();
    let parts = Parts::open(&fuzzer.plan, folder.path(), Control::default()).unwrap();
    fuzzer.run(&parts).unwrap().0
}

#[test]
fn one_sentence_for_all_expectations_changes_no_verdict() {
    let cases = scenarios(|file| {
        // A search drops this one, so the others move.
        file.expectations.push(Expect {
            that: "the cluster is stuck".into(),
            violates: Some("recovers".into()),
            ..Expect::default()
        });
        expect(file, "records_lost == 0");
        expect(file, "unavailable_ms_max <= 2s");
        file.fuzz = Some(Fuzz {
            kinds: vec![isrlab_scenarios::file::SearchKind::Fault(FaultKind::Pause)],
            ..Fuzz::default()
        });
    });
    // A search takes several runs, so fewer cases get one.
    relation(
        "sentence",
        (cases, prop::bool::weighted(0.15)),
        |case, is_search| {
            let reworded = case.edit(|file| {
                for table in &mut file.expectations {
                    table.that = "all is well".into();
                }
            });
            let [before, after] = [&case.0, &reworded.0].map(|scenario| {
                let results = if is_search {
                    fuzz(scenario)
                } else {
                    replay(scenario).1
                };
                results
                    .checks
                    .into_iter()
                    .map(|total| (total.check.id.clone(), (total.outcome, total.runs)))
                    .collect::<Vec<_>>()
            });
            prop_assert_eq!(&before, &after);

            let has = |wanted| {
                before
                    .iter()
                    .any(|(id, (outcome, _))| id.expectation().is_some() && *outcome == wanted)
            };
            let is_mixed = has(Outcome::Passed) && has(Outcome::Failed);
            Ok([
                ("mixed verdicts in a replay", is_mixed && !is_search),
                ("mixed verdicts in a search", is_mixed && is_search),
            ])
        },
    );
}

/// The other topic has one replica. Otherwise its records would end the waits of shared fetches.
#[test]
fn a_producer_of_another_topic_changes_no_outage_or_lag() {
    let cases = scenarios(|file| {
        without_contention(file);
        add_topic(file, "other", vec![1]);
        // The other producer must not set off a fault.
        file.faults.retain(|fault| {
            fault.after != Some(FaultTrigger::Append)
                && !matches!(
                    fault.message,
                    Some(MessageKind::Produce | MessageKind::ProduceResponse)
                )
        });
    });
    relation("bystander", (cases, Just(())), |case, ()| {
        let joined = case.edit(|file| add_producer(file, "other"));
        let runs = [case, &joined].map(|variant| variant.run(&mut NoObserver, None));
        let [alone, beside] = runs.each_ref().map(|run| {
            let (_other, partitions) = run
                .history
                .outages
                .observed
                .partitions
                .split_last()
                .unwrap();
            partitions
        });
        prop_assert_eq!(alone, beside);
        for metric in METRICS.iter().filter(|metric| {
            use Component::*;
            let is_of_reader = matches!(metric.needs, Consumers | Mirrors | ShareGroups | Formulas);
            is_of_reader && metric.read_at == ReadAt::EndOfLoad
                || metric.id == MetricId::LagMessagesMax
        }) {
            prop_assert_eq!(
                metric.value(&runs[0]),
                metric.value(&runs[1]),
                "{}",
                metric.name
            );
        }
        let is_set = |id: MetricId| id.metric().value(&runs[0]).unwrap().as_f64() > 0.0;
        Ok([
            (
                "outage",
                alone.iter().any(|outages| !outages.listed().is_empty()),
            ),
            ("consumer", runs[0].consumers.lag_max > 0),
            ("mirror", is_set(MetricId::MirrorBacklogMax)),
            ("share group", is_set(MetricId::ShareBacklogMax)),
        ])
    });
}

/// Removes the ways in which a longer load changes what happens to earlier records.
fn cuttable(file: &mut ScenarioFile) {
    only_applications(file);
    without_contention(file);
    // Lost packets make latencies random.
    file.faults.retain(|fault| fault.one_in.is_none());
    let settings = file.settings.get_or_insert_default();
    // A higher value limits the rate of commits, so later records delay earlier ones.
    settings.set("replica.fetch.min.bytes", 1);
    // Like a fault, leader balancing does not begin after the cut.
    settings.set("auto.leader.rebalance.enable", false);
}

/// The last fault makes one record after another fail. A cut during that series shortens its wait.
fn ending_with_failures(file: &mut ScenarioFile) {
    cuttable(file);
    give_up_early(&mut file.producers[0], 1_000);

    let last = isolation(&file.producers[0].name);
    file.faults.retain(|fault| fault.at.time() < last.at.time());
    file.faults.push(last);
}

/// Later records move the events of the whole run a little, which can cost another fetch and retry.
/// So the limit is a quarter, and at least 1.5 s, below the wait.
///
/// A wait that a later record shares counts only if the load did not pause for most of it: two distant
/// failures form one series, and the first does not announce the second.
#[test]
fn a_shorter_run_hides_no_loss_and_no_wait() {
    let cases = prop_oneof![3 => scenarios(cuttable), 1 => scenarios(ending_with_failures)];
    relation("cut", (cases, lengths()), |case, delay| {
        let spec = case.spec();
        let mut trace = Naive::new(&spec);
        let whole = case.run(&mut trace, None);
        let starts = case.file().faults.iter().map(|fault| fault.at.time());
        let last_fault = starts.chain(whole.last_fault).max().unwrap_or_default();
        let cut = SimTime::from_millis((last_fault + delay).as_millis()).min(spec.end_of_load());

        let has_loss = trace.first_lost_offer().is_some_and(|at| at < cut);
        let mut waits = trace.waits(SimTime::from_nanos(whole.duration_ns));
        waits.sort_unstable();
        let shared = waits.chunk_by(|a, b| (a.stream, a.until) == (b.stream, b.until));
        let earlier = shared
            .filter(|records| records[0].from < cut)
            .filter_map(|records| {
                let wait = records[0].until - records[0].from;
                let has_pause = records
                    .windows(2)
                    .map(|pair| (pair[0].from, pair[1].from))
                    .any(|(last, next)| last < cut && next > cut && next - last > wait / 2);
                (!has_pause).then_some(wait)
            });
        let wait = earlier.max().unwrap_or_default();
        let margin_ms = (wait.as_millis() / 4).max(1_500);
        let limit = SimDuration::from_millis(wait.as_millis().saturating_sub(margin_ms));
        let has_wait = limit > spec.outage_threshold;
        let conditions = [
            has_loss.then(|| "records_lost == 0".to_owned()),
            has_wait.then(|| format!("produce_wait_ms_max <= {limit}")),
        ];
        let mut is_only_cut_short = false;
        for condition in conditions.into_iter().flatten() {
            let duration = (cut - SimTime::ZERO).to_string();
            let limited = case.edit(|file| expect(file, &condition));
            let (run, results) = replay(&with_keys(&limited.0, &[("duration", &duration)]));
            prop_assert!(
                !objections(&results).is_empty(),
                "{condition} passes with --duration {duration}"
            );
            is_only_cut_short |= status(&run, CheckKind::Expectation) != Status::Violated;
        }
        Ok([
            ("loss", has_loss),
            ("wait", has_wait),
            ("the values so far do not fail", is_only_cut_short),
        ])
    });
}

#[test]
fn writable_agrees_with_the_longest_outage() {
    let distances = prop_oneof![select(&[0i64, 1]), -20_000..20_000i64];
    relation(
        "writable",
        (scenarios(|_| ()), distances),
        |case, distance_ms| {
            let spec = case.spec();
            let linger = spec
                .producers
                .iter()
                .map(|producer| producer.settings.linger)
                .max()
                .unwrap();
            let longest = case
                .run(&mut NoObserver, None)
                .history
                .outages
                .observed
                .longest();
            let lowest_ms = (linger + spec.outage_threshold).as_millis() + 1;
            let limit_ms = lowest_ms.max(longest.as_millis().saturating_add_signed(distance_ms));
            let (run, _) = replay(&case.edit(|file| limit_outages(file, limit_ms)).0);
            let expectation = status(&run, CheckKind::Expectation);
            prop_assert_eq!(
                status(&run, CheckKind::Invariant),
                expectation,
                "within {}ms",
                limit_ms
            );
            Ok([
                (
                    "holds despite an outage",
                    expectation == Status::Held && !longest.is_zero(),
                ),
                ("violated", expectation == Status::Violated),
            ])
        },
    );
}

/// Returns the shortest load in which each mirror and share group gets four polls, with their processing and writes.
fn time_for_four_polls(case: &Case) -> SimDuration {
    let lag = case.spec().lag;
    let mirrors = lag.mirrors.iter().map(|mirror| mirror.poll_interval);
    let groups = lag.share_groups.iter().map(|group| {
        let slowest_member = group.process_times.iter().copied().max();
        group.fetch_interval + slowest_member.unwrap_or_default() + group.write_latency * 3
    });
    mirrors.chain(groups).max().unwrap_or_default() * 4
}

/// Whether a response may have come after `request.timeout.ms`. Kafka's producer overlooks that if a later record
/// has prolonged its sleep, so the same request can time out in a shorter run.
fn has_late_response(case: &Case, summary: &RunSummary) -> bool {
    let latency = MetricId::ProduceLatencyMaxMs.metric().value(summary);
    let latency_ms = latency.map_or(0.0, MetricValue::as_f64);
    let spec = case.spec();
    let mut timeouts = spec
        .producers
        .iter()
        .map(|producer| producer.settings.request_timeout);
    timeouts.any(|timeout| latency_ms > timeout.as_millis() as f64)
}

/// A cluster is healthy if it has no faults, and carries its load for longer than any of the durations.
/// No reader may ever be behind: a run that ends in the first such period cannot know that it will end.
/// A run with fewer than four polls of a reader cannot know that it keeps up, so only that warning is accepted there.
#[test]
fn a_healthy_cluster_passes_for_every_duration() {
    let cases = scenarios(|file| {
        file.faults.clear();
        file.duration = Duration::from_millis(70_000);
        limit_outages(file, 3_000);
        expect(
            file,
            "records_lost == 0 && records_failed == 0 && records_pending == 0",
        );
        expect(file, "records_acked == records_offered");
        expect(
            file,
            "produce_wait_ms_max <= 3s && produce_latency_max_ms <= 3s",
        );
    });

    // With fixed timers, a constant load offers a record at the last instant of a whole second.
    let phases = select(&[TimerPhases::Fixed, TimerPhases::Random]);
    let cases = (cases, phases)
        .prop_map(|(case, phases)| case.edit(|file| file.timer_phases = Some(phases)));
    let durations = prop_oneof![lengths(), (1..60u64).prop_map(SimDuration::from_secs)];
    relation("healthy", (cases, durations), |case, duration| {
        use MetricId::*;
        let whole = case.run(&mut NoObserver, None);
        let harms = [
            UnavailableMsMax,
            RecordsFailed,
            RecordsLost,
            IsrShrinks,
            MirrorTasksBehind,
            ShareGroupsBehind,
            MirrorBacklogGoneMs,
            ShareBacklogGoneMs,
        ];
        let is_unharmed = harms
            .iter()
            .all(|id| id.metric().value(&whole).unwrap().as_f64() == 0.0);
        let is_healthy = is_unharmed && !has_late_response(case, &whole);
        let (run, results) = replay(&with_keys(&case.0, &[("duration", &duration.to_string())]));
        let records = run.summary.at(ReadAt::EndOfLoad).history.records;
        let applies = is_healthy && run.summary.history.outages.has_application_records;

        let mut objections = objections(&results);
        if duration < time_for_four_polls(case) {
            objections.retain(|objection| !objection.contains("was still falling behind"));
        }
        prop_assert!(
            !applies || objections.is_empty(),
            "--duration {duration}: {objections:?}"
        );
        Ok([
            ("records in flight", applies && records.pending > 0),
            ("all records done", applies && records.pending == 0),
        ])
    });
}
