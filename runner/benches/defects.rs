//! Measures how soon `isrlab fuzz` finds each bug in eight searches, and prints a Markdown table:
//! `cargo bench -p isrlab-runner --bench defects --profile release [-- PROFILE [FIRST_SEED [SECONDS]]]`.
//!
//! The defaults are `kafka-4.4`, seed 1, and 240 s of CPU time for each search. Each later search starts 1,000,000
//! seeds after the previous one.
//!
//! A *hit* is a run that violates a guarantee with that cause. Only the first hit of a search counts, because the search
//! mutates a lucky scenario into many more. Its position is the same on every machine, but its time is not.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use isrlab_protocol::Profile;
use isrlab_runner::fuzz::{
    BATCH_SEEDS, CAMPAIGN_SEEDS, Corpus, Coverage, Generator, random_cluster, shorten,
};
use isrlab_runner::{CheckKind, Finding, Plan, Sampling, cores, parallel, run};
use itertools::Itertools;

const SEARCHES: usize = 8;
/// The distance between the first seeds of two searches.
const SEED_DISTANCE: u64 = 1_000_000;

/// The first run of a search that has one cause.
#[derive(Clone, Copy)]
struct Hit {
    /// The number of runs up to this one.
    runs: usize,
    cpu_time: Duration,
}

#[derive(Default)]
struct Search {
    first_hits: BTreeMap<&'static str, Hit>,
    runs: usize,
}

/// Does the random runs of `isrlab fuzz --profile PROFILE --seed FIRST_SEED --threads 1`, for `budget` of CPU time.
fn search(profile: &Profile, first_seed: u64, budget: Duration) -> Search {
    let started = cpu_time::ThreadTime::now();
    let generator = Generator::new(&random_cluster(), profile);
    let mut corpus = Corpus::default();
    let mut next_corpus = Corpus::default();
    let mut search = Search::default();

    while started.elapsed() < budget {
        let seed = first_seed + search.runs as u64;
        let index = search.runs % CAMPAIGN_SEEDS;
        search.runs += 1;

        // Each campaign starts with an empty corpus. Discoveries are used from the next batch on.
        if index == 0 {
            next_corpus = Corpus::default();
        }
        if index.is_multiple_of(BATCH_SEEDS) {
            corpus = next_corpus.clone();
        }

        let drawn = generator.scenario(seed, &corpus);
        let plan = Plan::replay(drawn.expect("the generator draws valid scenarios"), "");
        let mut cell = plan.prepare(0).expect("a valid scenario has a cell");
        shorten(&mut cell, index as u64);

        let mut coverage = Coverage::default();
        let run_seed = cell.scenario.seed();
        let result = run(
            &cell,
            run_seed,
            Sampling::ForChecks,
            &mut coverage,
            &mut |_| true,
        );
        let Ok(Some(run)) = result else {
            continue;
        };

        let visits = corpus.discoveries(&coverage);
        if !visits.is_empty() {
            next_corpus.add(cell.scenario.file().clone(), &visits);
        }

        let findings = Finding::all_in(&run.record.checks).into_iter();
        let violations = findings.filter(|finding| finding.kind == CheckKind::Guarantee);
        for cause in violations.filter_map(|finding| finding.cause) {
            search.first_hits.entry(cause.name()).or_insert(Hit {
                runs: search.runs,
                cpu_time: started.elapsed(),
            });
        }
    }
    search
}

fn print_table(searches: &[Search]) {
    println!(
        "| cause | searches with a hit | CPU seconds until the first hit | runs until the first hit |"
    );
    println!("| --- | ---: | --- | --- |");

    let causes: BTreeSet<_> = searches
        .iter()
        .flat_map(|search| search.first_hits.keys())
        .collect();
    for cause in causes {
        let hits: Vec<Hit> = searches
            .iter()
            .filter_map(|search| search.first_hits.get(cause).copied())
            .sorted_by_key(|hit| hit.cpu_time)
            .collect();

        let seconds = hits
            .iter()
            .map(|hit| format!("{:.1}", hit.cpu_time.as_secs_f64()))
            .join(", ");
        let runs = hits.iter().map(|hit| hit.runs).join(", ");
        println!("| `{cause}` | {} | {seconds} | {runs} |", hits.len());
    }

    let runs: usize = searches.iter().map(|search| search.runs).sum();
    println!("\nThe searches had {runs} runs in all.");
}

fn main() -> Result<(), Box<dyn std::error::Error>> {
    // Cargo adds `--bench`.
    let mut words = std::env::args().skip(1).filter(|word| word != "--bench");
    let profile: Profile = words.next().as_deref().unwrap_or("kafka-4.4").parse()?;
    let first_seed: u64 = words.next().map_or(Ok(1), |word| word.parse())?;
    let budget_s: u64 = words.next().map_or(Ok(240), |word| word.parse())?;

    let searches = parallel(cores(), SEARCHES, |number| {
        let seed = first_seed + number as u64 * SEED_DISTANCE;
        Ok(Some(search(&profile, seed, Duration::from_secs(budget_s))))
    })?;
    print_table(&searches);
    Ok(())
}
