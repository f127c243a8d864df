//! Counts how often `isrlab fuzz` finds each bug in eight searches of 16,384 seeds, and prints a Markdown table:
//! `cargo bench -p isrlab-runner --bench defects --profile release [-- PROFILE [FIRST_SEED]]`.
//!
//! The defaults are `kafka-4.4` and seed 1. Each later search starts 1,000,000 seeds after the previous one.
//!
//! A *hit* is a run that violates a guarantee with that cause. One lucky scenario can give many hits, because the
//! search mutates it. So the table also has the hits of each search, and the position of its first one.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use isrlab_protocol::Profile;
use isrlab_runner::fuzz::{BATCH_SEEDS, Corpus, Coverage, Generator, random_cluster, shorten};
use isrlab_runner::{CheckKind, Finding, Plan, Sampling, cores, parallel, run};
use itertools::Itertools;

const SEARCHES: usize = 8;
/// The seeds of one search. They fit into one campaign, so they share one corpus.
const SEEDS: usize = 16_384;
/// The distance between the first seeds of two searches.
const SEED_DISTANCE: u64 = 1_000_000;

/// The runs of one search that have one cause.
#[derive(Clone, Copy)]
struct Hits {
    count: usize,
    /// The position of the first, from 1.
    first: usize,
}

struct Search {
    hits_by_cause: BTreeMap<&'static str, Hits>,
    cpu_time: Duration,
}

/// Does the random runs of `isrlab fuzz --profile PROFILE --seed FIRST_SEED --seeds 16384 --threads 1`.
fn search(profile: &Profile, first_seed: u64) -> Search {
    let started = cpu_time::ThreadTime::now();
    let generator = Generator::new(&random_cluster(), profile);
    let mut corpus = Corpus::default();
    let mut next_corpus = Corpus::default();
    let mut hits_by_cause = BTreeMap::new();

    for index in 0..SEEDS {
        // Discoveries are used from the next batch on.
        if index % BATCH_SEEDS == 0 {
            corpus = next_corpus.clone();
        }

        let drawn = generator.scenario(first_seed + index as u64, &corpus);
        let plan = Plan::replay(drawn.expect("the generator draws valid scenarios"), "");
        let mut cell = plan.prepare(0).expect("a valid scenario has a cell");
        shorten(&mut cell, index as u64);

        let mut coverage = Coverage::default();
        let seed = cell.scenario.seed();
        let result = run(&cell, seed, Sampling::ForChecks, &mut coverage, &mut |_| {
            true
        });
        let Ok(Some(run)) = result else {
            continue;
        };

        let visits = corpus.discoveries(&coverage);
        if !visits.is_empty() {
            next_corpus.add(cell.scenario.file().clone(), &visits);
        }

        let findings = Finding::all_in(&run.record.checks).into_iter();
        let violations = findings.filter(|finding| finding.kind == CheckKind::Guarantee);
        let causes = violations.filter_map(|finding| Some(finding.cause?.name()));
        for cause in BTreeSet::from_iter(causes) {
            let first = index + 1;
            let hits = hits_by_cause
                .entry(cause)
                .or_insert(Hits { count: 0, first });
            hits.count += 1;
        }
    }

    Search {
        hits_by_cause,
        cpu_time: started.elapsed(),
    }
}

fn print_table(searches: &[Search]) {
    println!("| cause | searches with a hit | hits | hits in each | first hit in each |");
    println!("| --- | ---: | ---: | --- | --- |");

    let causes = (searches.iter()).flat_map(|search| search.hits_by_cause.keys());
    for cause in BTreeSet::from_iter(causes) {
        let all = (searches.iter()).map(|search| search.hits_by_cause.get(cause).copied());
        let list = |value: fn(Hits) -> usize| {
            let text =
                |hits: Option<Hits>| hits.map_or("–".into(), |hits| value(hits).to_string());
            all.clone().map(text).join(", ")
        };

        let successes = all.clone().flatten().count();
        let total: usize = all.clone().flatten().map(|hits| hits.count).sum();
        let counts = list(|hits| hits.count);
        let firsts = list(|hits| hits.first);
        println!("| `{cause}` | {successes} | {total} | {counts} | {firsts} |");
    }

    let cpu_time: Duration = searches.iter().map(|search| search.cpu_time).sum();
    println!("\nThe searches took {} s of CPU time.", cpu_time.as_secs());
}

fn main() -> Result<(), Box<dyn std::error::Error>> {
    // Cargo adds `--bench`.
    let mut words = std::env::args().skip(1).filter(|word| word != "--bench");
    let profile: Profile = words.next().as_deref().unwrap_or("kafka-4.4").parse()?;
    let first_seed: u64 = words.next().map_or(Ok(1), |word| word.parse())?;

    let searches = parallel(cores(), SEARCHES, |number| {
        let seed = first_seed + number as u64 * SEED_DISTANCE;
        Ok(Some(search(&profile, seed)))
    })?;
    print_table(&searches);
    Ok(())
}
