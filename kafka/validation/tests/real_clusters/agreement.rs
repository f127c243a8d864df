//! The rule by which one simulated seed matches a real run. `recordings/corrections/README.md` describes it.

use isrlab_validation::recording::ResultValues;
use itertools::Itertools;

/// A seed's longest wait may differ from the real one by this share of the real one.
const WAIT_MARGIN_PERCENT: u64 = 25;
/// Shorter waits all match each other, because they depend on the machine.
const WAIT_MIN_MS: u64 = 1_000;

/// The results of a real run or a seed that the rule compares.
#[derive(Debug, PartialEq)]
pub(crate) struct Harm {
    /// Two cells of a table: the leaders, and whether records were lost, failed or duplicated.
    pub outcome: String,
    /// The longest time from `send` to its callback.
    pub wait_ms: u64,
}

impl Harm {
    pub(crate) fn of(run: &ResultValues) -> Harm {
        let kinds = ["lost", "failed", "duplicated"].into_iter();
        let records = kinds
            .filter(|kind| run[&format!("records_{kind}")] != 0)
            .join(", ");
        let records = if records.is_empty() {
            "unharmed"
        } else {
            &records
        };
        Harm {
            outcome: format!("{} | {records}", run["leaders"].as_str().unwrap()),
            wait_ms: run["produce_wait_ms_max"].as_u64().unwrap(),
        }
    }

    /// Counts the `seeds` that match this real run.
    pub(crate) fn count_matches(&self, seeds: &[Harm]) -> usize {
        let matches = |seed: &&Harm| {
            let is_close =
                100 * seed.wait_ms.abs_diff(self.wait_ms) <= WAIT_MARGIN_PERCENT * self.wait_ms;
            let are_short = seed.wait_ms.max(self.wait_ms) < WAIT_MIN_MS;
            seed.outcome == self.outcome && (is_close || are_short)
        };
        seeds.iter().filter(matches).count()
    }
}

/// Returns each outcome of the `seeds` with its sorted waits, the most frequent outcome first.
pub(crate) fn waits_by_outcome(seeds: &[Harm]) -> Vec<(&str, Vec<u64>)> {
    let by_wait = seeds.iter().sorted_by_key(|seed| seed.wait_ms);
    let groups = by_wait
        .map(|seed| (seed.outcome.as_str(), seed.wait_ms))
        .into_group_map();
    groups
        .into_iter()
        .sorted_by_key(|(outcome, waits_ms)| (std::cmp::Reverse(waits_ms.len()), *outcome))
        .collect()
}

#[test]
fn a_seed_needs_the_real_outcome_and_a_similar_wait() {
    let harm = |outcome: &str, wait_ms| Harm {
        outcome: outcome.to_owned(),
        wait_ms,
    };
    for (real_ms, seed, count) in [
        (40_000, harm("a", 29_999), 0),
        (40_000, harm("a", 30_000), 1),
        (40_000, harm("a", 50_000), 1),
        (40_000, harm("a", 50_001), 0),
        (40_000, harm("b", 40_000), 0),
        (200, harm("a", 5), 1),
    ] {
        let seeds = [seed];
        assert_eq!(harm("a", real_ms).count_matches(&seeds), count, "{seeds:?}");
    }
}
