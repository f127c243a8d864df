//! Compares the recorded outcomes of random and shrunk scenarios with the simulator.

use isrlab_scenarios::Scenario;
use isrlab_validation::compare::outcome::{
    COUNT_TOLERANCE_PERCENT, OutcomeComparison, PHASE_SHIFT_MS, SEEDS, TABLE_HEAD, Verdict,
};
use isrlab_validation::outcome::{Outcome, OutcomeRecording, PartitionOutcome};

const FOLDER: &str = "kafka/validation/outcomes";

/// The runs that differ from their simulations, as `NAME-RELEASE`, and why.
const DISAGREEMENTS: &[(&str, &str)] = &[(
    "forgotten-proposal-4.4.0",
    "The leader's first proposal reached the real controller at 26.4 s, and the simulated one at 25.7 s. So the leader never made its \
     second proposal. The likely reason is that a real broker opens its connection for proposals when it first needs it, and the fault \
     held back the response of that handshake. The simulator has no handshake. [A forced order of messages](../../kafka/validation/tests/real_clusters/forgotten_proposal.rs) \
     shows this loss on real brokers.",
)];

fn recordings() -> Vec<OutcomeRecording> {
    let files = crate::files::in_folder(&crate::in_repository(FOLDER)).into_iter();
    files
        .map(|json| serde_json::from_value(json).unwrap())
        .collect()
}

fn compare(recording: OutcomeRecording) -> OutcomeComparison {
    let path = crate::in_repository(&format!("{FOLDER}/{}.toml", recording.name));
    OutcomeComparison::new(recording, &Scenario::from_path(path).unwrap()).unwrap()
}

/// Returns the section of the page. Panics unless exactly the [`DISAGREEMENTS`] differ.
pub fn section() -> String {
    let runs = Vec::from_iter(recordings().into_iter().map(compare));
    let is_unexpected = |run: &&OutcomeComparison| {
        let id = format!("{}-{}", run.recording.name, run.recording.kafka);
        (run.verdict() == Verdict::Differs) != DISAGREEMENTS.iter().any(|(name, _)| *name == id)
    };
    let unexpected = String::from_iter(
        runs.iter()
            .filter(is_unexpected)
            .map(|run| format!("{run}\n")),
    );
    assert!(unexpected.is_empty(), "{unexpected}");

    let count = |verdict| {
        runs.iter()
            .filter(|run| run.verdict() == verdict)
            .count()
            .to_string()
    };
    let rows = runs.iter().map(|run| {
        let name = &run.recording.name;
        run.row(&format!("[{name}](../../{FOLDER}/{name}.toml)"))
    });
    let reasons = DISAGREEMENTS
        .iter()
        .map(|(name, why)| format!("\n{name}: {why}\n"));
    let text = include_str!("outcomes.md")
        .replace("{seeds}", &SEEDS.to_string())
        .replace("{tolerance}", &COUNT_TOLERANCE_PERCENT.to_string())
        .replace("{shift}", &PHASE_SHIFT_MS.to_string())
        .replace("{agree}", &count(Verdict::Agrees))
        .replace("{differ}", &count(Verdict::Differs))
        .replace("{slow}", &count(Verdict::TooSlow));
    text + TABLE_HEAD + &String::from_iter(rows.chain(reasons))
}

fn removed_replica() -> OutcomeRecording {
    let mut all = recordings().into_iter();
    all.find(|run| run.name == "removed-replica-elected" && run.kafka == "4.4.0")
        .unwrap()
}

#[test]
fn real_brokers_lose_the_partition_of_a_removed_replica() {
    let Outcome { violated, lost, .. } = removed_replica().outcome;
    assert_eq!(violated["committed-is-kept"], "removed-replica-elected");
    assert!(lost > 0);
}

#[test]
fn a_changed_outcome_is_a_difference() {
    fn partition(outcome: &mut Outcome) -> &mut PartitionOutcome {
        outcome.partitions.values_mut().next().unwrap()
    }
    type Change = fn(&mut Outcome);
    let changes: [(&str, Change); 6] = [
        ("violated properties", |outcome| outcome.violated.clear()),
        ("any loss with acks=all", |outcome| {
            outcome.lost_with_acks_all = 0
        }),
        ("failed records", |outcome| {
            outcome.failed += outcome.sent / 5
        }),
        ("recovery", |outcome| outcome.is_recovered ^= true),
        ("leaders of", |outcome| {
            partition(outcome).leaders.insert(1, -1)
        }),
        ("final ISR of", |outcome| partition(outcome).isr.clear()),
    ];
    for (name, change) in changes {
        let mut recording = removed_replica();
        change(&mut recording.outcome);
        let run = compare(recording);
        let differences = Vec::from_iter(run.aspects.iter().filter(|aspect| !aspect.agrees));
        assert!(
            matches!(differences[..], [only] if only.name.starts_with(name)),
            "{run}"
        );
    }
}

#[test]
fn a_disturbed_run_shows_its_differences_but_does_not_count() {
    let mut recording = removed_replica();
    recording.outcome.is_recovered ^= true;
    recording.disturbances = vec!["a stall".to_owned()];
    let run = compare(recording);
    assert_eq!(run.verdict(), Verdict::TooSlow);
    assert!(
        run.row("")
            .contains("**too slow**: a stall; **differs** in recovery"),
        "{run}"
    );
}
