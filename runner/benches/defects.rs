//! Measures how soon `isrlab fuzz` finds each defect, and prints a Markdown table:
//! `cargo bench -p isrlab-runner --bench defects --profile release [-- DEFECT…]`.
//!
//! With names of defects it only prints their rows. All rows take up to one CPU hour.
//!
//! A *defect* is a known bug of Kafka that a profile can have. Each is searched for with both kinds of [`Strategy`].

use std::sync::atomic::AtomicBool;
use std::time::Duration;

use isrlab_runner::fuzz::{
    BATCH_SEEDS, CAMPAIGN_SEEDS, Corpus, Coverage, Generator, random_cluster, shorten,
};
use isrlab_runner::shrink::{checks, shrink};
use isrlab_runner::{CheckKind, Control, Finding, Plan, Sampling, cores, parallel, run};
use isrlab_scenarios::Scenario;
use isrlab_sim::event::Cause;
use isrlab_sim::protocol::Profile;
use isrlab_sim::protocol::profile::{Defect, Fix};

const HEADER: &str = "| defect | version | guided: runs | CPU s | uniform: runs | CPU s | first violation | faults, \
    found → shrunk | brokers |\n| --- | --- | ---: | ---: | ---: | ---: | --- | ---: | ---: |";

/// The first seeds of the three searches for each defect.
const FIRST_SEEDS: [u64; 3] = [1, 10_000_001, 20_000_001];
/// The limit for a guided search.
const CPU_TIME_MAX: Duration = Duration::from_secs(60);
/// The limit without guidance. It is lower, so that the table takes less than one CPU hour.
const UNIFORM_CPU_TIME_MAX: Duration = Duration::from_secs(20);
/// The limit for a guided search for one of [`DEEP`].
const DEEP_CPU_TIME_MAX: Duration = Duration::from_secs(600);

/// The first two bugs that isrlab found in Kafka 4.4.
const DEEP: [Defect; 2] = [Defect::ForgottenProposal, Defect::RemovedReplicaElected];

/// No real fault makes these defects violate a property. Most only delay records or ISR changes.
const WITHOUT_VIOLATION: [Defect; 10] = [
    // It needs an ISR change that changes nothing, which no known event causes.
    Defect::Kafka12751,
    // Only a consumer that reads from a follower could see it.
    Defect::Kafka14704,
    // No property limits the time until a fencing.
    Defect::Kafka18138,
    Defect::Kafka8733,
    Defect::Kafka9672,
    Defect::Kafka13091,
    Defect::Kafka15021,
    Defect::Kafka19476,
    Defect::Kafka19996,
    Defect::ProduceStall,
];

/// How a search draws its scenarios.
#[derive(Clone, Copy, PartialEq)]
enum Strategy {
    /// The search also continues the scenarios in its corpus, which reached new states. `isrlab fuzz` does that.
    Guided,
    /// The corpus stays empty, so all scenarios are independent.
    Uniform,
}

/// One row of the table.
struct Target {
    defect: Defect,
    /// The last version that has the defect. If none has, the last in which it can be switched on.
    profile: Profile,
}

impl Target {
    fn of(defect: Defect) -> Self {
        let versions = Profile::VERSIONS.into_iter();
        let possible = versions.filter(|profile| defect.occurs_in(profile));
        // The last of equal elements wins.
        let profile = possible.max_by_key(|profile| {
            let has_zookeeper = profile.controller.has_zookeeper();
            (profile.defects.contains(defect), !has_zookeeper)
        });
        Target {
            defect,
            profile: profile.expect("a defect occurs in some version"),
        }
    }

    /// Whether the finding names the defect, or names no other and disappears without the defect.
    fn explains(&self, finding: &Finding, scenario: &Scenario) -> bool {
        if finding.kind != CheckKind::Guarantee {
            return false;
        }
        if finding.cause == Some(Cause::Defect(self.defect)) {
            return true;
        }

        // These findings are frequent, and any change of timing can hide them.
        let mut known_defects = self.profile.defects.iter();
        let names_other_defect =
            known_defects.any(|defect| finding.cause == Some(Cause::Defect(defect)));
        let is_loss_under_zookeeper = self.profile.controller.has_zookeeper()
            && matches!(finding.cause, Some(Cause::PowerLoss | Cause::DiskLoss));
        if names_other_defect || is_loss_under_zookeeper {
            return false;
        }

        let mut file = scenario.file().clone();
        file.fixed = file.defects.drain(..).map(Fix::Of).collect();
        let without = scenario.with_file(file).expect("a valid scenario");
        checks(&without, &self.profile)
            .is_ok_and(|checks| !Finding::all_in(&checks).contains(finding))
    }
}

/// The first run that shows the defect.
struct Hit {
    runs: usize,
    cpu_time: Duration,
    finding: Finding,
    scenario: Scenario,
}

/// Returns the CPU time after which one search gives up.
fn limit(target: &Target, strategy: Strategy) -> Duration {
    match strategy {
        Strategy::Uniform => UNIFORM_CPU_TIME_MAX,
        Strategy::Guided if DEEP.contains(&target.defect) => DEEP_CPU_TIME_MAX,
        Strategy::Guided => CPU_TIME_MAX,
    }
}

fn thread_cpu_time() -> Duration {
    cpu_time::ThreadTime::now().as_duration()
}

/// Does what `isrlab fuzz --profile P --set defects=D --seed FIRST --threads 1` does.
///
/// The command keeps only the first scenario of each finding, and [`Target::explains`] needs all.
fn search(target: &Target, first: u64, strategy: Strategy, limit: Duration) -> Option<Hit> {
    let mut file = random_cluster().file().clone();
    file.compare = vec![target.profile.name().into()];
    file.defects = vec![target.defect];
    let base = Scenario::from_values(file, "random").expect("the defect occurs in the version");
    let generator = Generator::new(&base, &target.profile);

    let started = thread_cpu_time();
    let mut corpus = Corpus::default();
    let mut next_corpus = Corpus::default();
    let hit = (0..)
        .take_while(|_| thread_cpu_time() - started <= limit)
        .find_map(|index| {
            // Each campaign starts with an empty corpus. Discoveries are used from the next batch on.
            if index % CAMPAIGN_SEEDS == 0 {
                next_corpus = Corpus::default();
            }
            if index % BATCH_SEEDS == 0 && strategy == Strategy::Guided {
                corpus = next_corpus.clone();
            }

            let drawn = generator.scenario(first + index as u64, &corpus).ok()?;
            let mut cell = Plan::replay(drawn, "").prepare(0).ok()?;
            let mut coverage = Coverage::default();
            shorten(&mut cell, index as u64);
            let run = run(
                &cell,
                cell.scenario.seed(),
                Sampling::ForChecks,
                &mut coverage,
                &mut |_| true,
            )
            .ok()??;

            let visits = next_corpus.discoveries(&coverage);
            if !visits.is_empty() {
                next_corpus.add(cell.scenario.file().clone(), &visits);
            }

            let mut found = Finding::all_in(&run.record.checks).into_iter();
            Some(Hit {
                runs: index + 1,
                cpu_time: thread_cpu_time() - started,
                finding: found.find(|finding| target.explains(finding, &cell.scenario))?,
                scenario: cell.scenario,
            })
        });

    let outcome = hit.as_ref().map(|hit| (hit.runs, hit.finding.to_string()));
    let uniform = strategy == Strategy::Uniform;
    eprintln!(
        "{}, seed {first}, uniform {uniform}: {outcome:?}",
        target.defect
    );
    hit
}

/// Returns the search with the median CPU time; `None` if two of the three reach the limit.
fn median(target: &Target, strategy: Strategy) -> Option<Hit> {
    let mut hits: Vec<Hit> = Vec::new();
    for (done, first) in FIRST_SEEDS.into_iter().enumerate() {
        let misses = done - hits.len();
        if misses == 2 {
            break;
        }
        // A third search that takes longer than both others does not change the median.
        let limit = match hits.get(1) {
            Some(slower) => slower.cpu_time,
            None => limit(target, strategy),
        };
        hits.extend(search(target, first, strategy, limit));
        hits.sort_by_key(|hit| hit.cpu_time);
    }
    hits.into_iter().nth(1)
}

/// Searches with both strategies, shrinks one scenario that was found, and prints the results.
fn print_row(target: &Target) {
    let guided = median(target, Strategy::Guided);
    let uniform = median(target, Strategy::Uniform);
    let effort = |hit: &Option<Hit>, strategy| match hit {
        Some(hit) => format!("{} | {:.1}", hit.runs, hit.cpu_time.as_secs_f64()),
        None => format!("– | over {}", limit(target, strategy).as_secs()),
    };

    let example = guided.as_ref().or(uniform.as_ref()).map(|hit| {
        let stop = &AtomicBool::new(false);
        let shrunk = shrink(
            &hit.scenario,
            &target.profile,
            &hit.finding,
            Control::without_progress(stop),
        )
        .expect("it fails");
        let property = &hit.finding.property;
        format!(
            "{property} | {} → {} | {}",
            shrunk.before.faults, shrunk.after.faults, shrunk.after.brokers
        )
    });

    println!(
        "| {} | {} | {} | {} | {} |",
        target.defect,
        target.profile.name().trim_start_matches("kafka-"),
        effort(&guided, Strategy::Guided),
        effort(&uniform, Strategy::Uniform),
        example.as_deref().unwrap_or("not found | – | –"),
    );
}

fn main() {
    let names = std::env::args()
        .skip(1)
        .filter(|word| !word.starts_with('-'));
    let named: Vec<Defect> = names
        .map(|name| name.parse().unwrap_or_else(|error| panic!("{error}")))
        .collect();

    let findable = Defect::ALL
        .into_iter()
        .filter(|defect| !WITHOUT_VIOLATION.contains(defect));
    let targets: Vec<Target> = findable
        .map(Target::of)
        .filter(|target| named.is_empty() || named.contains(&target.defect))
        .collect();

    println!("{HEADER}");
    parallel(cores(), targets.len(), |index| {
        print_row(&targets[index]);
        Ok(Some(()))
    })
    .expect("no row fails");
}
