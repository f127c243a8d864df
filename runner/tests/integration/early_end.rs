//! A run of the fuzzer that ends after the recovery has the findings of the whole run.

use isrlab_runner::fuzz::{Corpus, Generator, random_cluster, shorten};
use isrlab_runner::{Finding, FinishedRun, Plan, Sampling, run};
use isrlab_scenarios::Scenario;
use isrlab_sim::engine::SimDuration;
use isrlab_sim::event::NoObserver;
use isrlab_sim::history::Recovery;

/// The position of a seed that always runs whole.
const WHOLE: u64 = 31;

fn run_at(scenario: &Scenario, index: u64) -> FinishedRun {
    let mut cell = Plan::replay(scenario.clone(), "t").prepare(0).unwrap();
    shorten(&mut cell, index);
    let run = run(
        &cell,
        scenario.seed(),
        Sampling::ForChecks,
        &mut NoObserver,
        &mut |_| true,
    );
    run.unwrap().unwrap()
}

/// Returns the length of the load in seconds.
fn length_s(tables: &str, index: u64) -> u64 {
    let text = format!(
        "title = 't'\nduration = '200s'\nbrokers = 3\ncompare = 'kafka-4.4'
topic = [{{ name = 't', replicas = [1, 2, 3] }}]\n{tables}\n[[producer]]\nname = 'p'\nrate = '5/s'"
    );
    let run = run_at(&Scenario::parse(&text, "t").unwrap(), index);
    assert!(matches!(
        run.summary.history.recovery,
        Recovery::Held | Recovery::NoFault
    ));
    run.record.duration_ns / 1_000_000_000
}

#[test]
fn the_load_ends_five_seconds_after_the_last_change_unless_it_is_needed() {
    let pause = "[[fault]]\nname = 'a'\nkind = 'pause'\nbroker = 2\nat = '10s'\nfor = '500ms'\n";
    assert_eq!(length_s("", 0), 200);
    assert_eq!(length_s(pause, WHOLE), 200);
    let expect = |holds| format!("[[expect]]\nthat = 'e'\nholds = '{holds}'");
    for (tables, wanted) in [
        ("", 16),
        ("every = '40s'\nuntil = '60s'", 56),
        (
            "[[fault]]\nname = 'b'\nkind = 'crash'\nbroker = 1\nat = '1s'\nafter = 'election'\nuntil = '70s'",
            71,
        ),
        ("[[consumer]]\nname = 'c'", 16),
        ("[[consumer]]\nname = 'c'\nrate = '4/s'", 200),
        (&expect("records_lost == 0 && produce_wait_ms_max < 9s"), 16),
        (&expect("produce_wait_ms_max > 9s"), 200),
        (&expect("records_lost == 0 && records_acked > 900"), 200),
        (&expect("produce_latency_p99_ms < 100ms"), 200),
        ("[[invariant]]\nname = 'i'\ncondition = 'isr_size > 1'", 16),
        ("[[invariant]]\nname = 'i'\ncondition = 'time < 100s'", 200),
    ] {
        assert_eq!(length_s(&format!("{pause}{tables}"), 0), wanted, "{tables}");
    }
}

/// Leader balancing can disturb a cluster minutes after its recovery. Only whole runs see that.
#[test]
fn shortened_runs_differ_from_whole_ones_only_by_late_leader_balancing() {
    let base = random_cluster();
    let (mut shortened, mut with_findings) = (0, 0);
    for profile in ["kafka-1.1", "kafka-4.4"] {
        let mut file = base.file().clone();
        file.fuzz.as_mut().unwrap().safe = Some(false);
        let generator = Generator::new(&base.with_file(file).unwrap(), &profile.parse().unwrap());
        for seed in 0..32 {
            let scenario = generator.scenario(seed, &Corpus::default()).unwrap();
            let [short, whole] = [0, WHOLE].map(|index| run_at(&scenario, index).record);
            let findings = Finding::all_in(&whole.checks);
            let (found, text) = (Finding::all_in(&short.checks), scenario.source_text());
            if found != findings {
                // The example of such a run is saved with its actual duration.
                let mut cut = scenario.file().clone();
                cut.duration = SimDuration::from_nanos(short.duration_ns).into();
                let replay = run_at(&scenario.with_file(cut).unwrap(), WHOLE).record;
                assert_eq!(found, Finding::all_in(&replay.checks), "{text}");

                let off = [("auto.leader.rebalance.enable", "false")];
                let unbalanced = Scenario::parse(text, "t").unwrap().with_overrides(&off);
                let whole = run_at(&unbalanced.unwrap(), WHOLE).record;
                assert_eq!(found, Finding::all_in(&whole.checks), "{text}");
            }
            if short.duration_ns < whole.duration_ns {
                shortened += 1;
                with_findings += usize::from(!findings.is_empty());
            }
        }
    }
    assert!(
        shortened > 32 && with_findings > 2,
        "{shortened}, {with_findings}"
    );
}
