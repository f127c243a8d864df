//! docs/findings/validation.md: what was recorded and what is simulated, side by side.

use crate::{DISAGREEMENTS, bench_of, bench_scenario, causes};
use isrlab_validation::compare::Comparison;
use isrlab_validation::compare::recording::{BrokerStep, PartitionStory, Story, errors};
use isrlab_validation::compare::spread::SEEDS;
use isrlab_validation::compare::tolerance::falling_lags;
use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Write;

type Time = fn(&Story) -> Option<i64>;

const TIMES: [(&str, Time); 4] = [
    ("first broker out of an ISR", |story| {
        first(story, |partition| partition.isr.first().map(|step| step.at_ms))
    }),
    ("first new leader", |story| first(story, |partition| partition.leaders.first().map(|step| step.at_ms))),
    ("first broker fenced", first_fenced),
    ("longest time without an acknowledgement", |story| {
        story.partitions.iter().map(|partition| partition.longest_gap_ms).max()
    }),
];

/// The beginning of the page, and the runs of the bench.
pub fn bench(all: Vec<Comparison>) -> String {
    let agreeing = all.iter().filter(|run| run.differences.is_empty()).count();
    let count = format!("{agreeing} of {} runs agree. These do not:\n\n", all.len());
    let causes = named_causes(&all);
    let (random, runs): (Vec<_>, Vec<_>) = all.into_iter().partition(|run| run.spread.is_some());
    let runs = &runs;
    let repeats = runs.chunk_by(|one, next| {
        let (one, next) = (bench_of(&one.recording), bench_of(&next.recording));
        (&one.scenario, &one.version) == (&next.scenario, &next.version)
    });
    let disagreements = DISAGREEMENTS.iter().map(|(names, why)| format!("- {}: {why}\n", names.join(", ")));
    include_str!("page.md")
        .replace("{runs}", &String::from_iter(repeats.map(row)))
        .replace("{differences}", &TIMES.map(|time| differences(runs, time)).concat())
        .replace("{disagreements}", &(count + &String::from_iter(disagreements)))
        .replace("{others}", &String::from_iter(runs.iter().map(lags_and_timestamps)))
        .replace("{causes}\n", &causes)
        .replace("{seeds}", &SEEDS.to_string())
        .replace("{spreads}", &String::from_iter(random.iter().map(spread_row)))
}

fn spread_row(run: &Comparison) -> String {
    let cells = run.spread.iter().flat_map(|spread| &spread.rows).map(|row| match row.simulated {
        [lowest, _, highest] if lowest == highest => format!(" {} · {lowest} |", row.recorded),
        [lowest, median, highest] => format!(" {} · {lowest}–{highest} (median {median}) |", row.recorded),
    });
    format!("| {} |{}\n", bench_of(&run.recording).version, String::from_iter(cells))
}

fn row(runs: &[Comparison]) -> String {
    let (recorded, simulated): (Vec<_>, Vec<_>) =
        runs.iter().map(|run| (&run.recording.story, &run.simulated)).unzip();
    let times = TIMES.map(|(_, time)| format!("{} · {}", spread(&recorded, time), spread(&simulated, time)));
    let bench = bench_of(&runs[0].recording);
    format!(
        "| [{name}](../../kafka/validation/scenarios/{name}.toml) | {} | {} | {} | {} · {} |\n",
        bench.version,
        runs.len(),
        times.join(" | "),
        error_names(&recorded),
        error_names(&simulated),
        name = bench.scenario,
    )
}

fn spread(stories: &[&Story], time: Time) -> String {
    let times: Vec<i64> = stories.iter().copied().filter_map(time).collect();
    let (Some(&lowest), Some(&highest)) = (times.iter().min(), times.iter().max()) else {
        return "–".to_owned();
    };
    let mut ends = vec![seconds(lowest), seconds(highest)];
    ends.dedup();
    ends.join("–") + &if times.len() < stories.len() { format!(" ({})", times.len()) } else { String::new() }
}

fn differences(runs: &[Comparison], (what, time): (&str, Time)) -> String {
    let all = runs
        .iter()
        .filter_map(|run| Some((time(&run.recording.story)? - time(&run.simulated)?, &run.recording.name)));
    let all = Vec::from_iter(BTreeSet::from_iter(all));
    let quartiles = [0, 1, 2, 3, 4]
        .map(|quarter| format!("{:.2}", all[(all.len() - 1) * quarter / 4].0 as f64 / 1_000.0));
    let worst = all.iter().max_by_key(|(ms, _)| ms.abs()).unwrap().1;
    format!("| {what} | {} | {} | {worst} |\n", all.len(), quartiles.join(" | "))
}

fn lags_and_timestamps(run: &Comparison) -> String {
    let row = |what: &str, cell: fn(&Story) -> Option<String>| {
        Some(format!(
            "| {} | {what} | {} · {} |\n",
            run.recording.name,
            cell(&run.recording.story)?,
            cell(&run.simulated)?
        ))
    };
    let rows = [
        row("lag", |story| story.share_lags.first().map(|_| format!("{:?}", falling_lags(story)))),
        row("accepted records", |story| Some(story.timestamps?.accepted.to_string())),
        row("refused records were too old by at least", |story| {
            Some(format!("{} ms", story.timestamps?.nearest_refused_ms[0]?))
        }),
        row("refused records were too new by at least", |story| {
            Some(format!("{} ms", story.timestamps?.nearest_refused_ms[1]?))
        }),
    ];
    rows.into_iter().flatten().collect()
}

fn named_causes(runs: &[Comparison]) -> String {
    let mut counts = BTreeMap::new();
    for bench in runs.iter().map(|run| bench_of(&run.recording)) {
        *counts.entry((&bench.scenario, causes::named(bench))).or_insert(0) += 1;
    }
    let rows = counts.iter().map(|((name, named), count)| {
        let named: Vec<String> =
            named.iter().map(|(cause, broker)| format!("broker {broker} `{cause}`")).collect();
        let named = if named.is_empty() { "–".to_owned() } else { named.join(", ") };
        format!("| {name} | {} | {named} | {count} |\n", bench_scenario(name).title())
    });
    rows.collect()
}

/// The runs that were recorded by hand.
pub fn by_hand(runs: &[Comparison]) -> String {
    let mut text = String::from(
        "\n## Kafka 3.9, longer runs\n\n\
         These runs have Kafka's default timeouts. The producer wrote with acks=all to six partitions. The runs called \"elr\" had the preview of eligible leader \
         replicas switched on. A range gives the lowest and the highest value of all partitions.\n\n\
         | run | first broker fenced at | longest time without an acknowledgement | longest time without a record for the consumer | producer errors | records truncated |\n\
         | --- | --- | --- | --- | --- | --- |\n",
    );
    for Comparison { recording, simulated, .. } in runs {
        let observed = &recording.story;
        let both = |cell: fn(&Story) -> String| format!("{} · {}", cell(observed), cell(simulated));
        writeln!(
            text,
            "| [{name}](../../scenarios/recorded/kafka-3.9/{name}.toml) | {} | {} | {} | {} | {} |",
            both(|story| first_fenced(story).map_or_else(|| "–".to_owned(), seconds)),
            both(|story| range(story, |partition| partition.longest_gap_ms)),
            both(|story| range(story, |partition| partition.longest_gap_read_ms)),
            both(|story| error_names(&[story])),
            both(|story| story.truncated_records.to_string()),
            name = recording.name,
        )
        .expect("a String takes everything");
    }
    text.push_str(
        "\nThe scenarios take two things from the recordings: when each broker sent its heartbeats, which decides the \
         moment and the order of fencing, and how long each process took to start. Everything else follows from the \
         simulated protocol. Truncated records are not compared: their number depends on differences of a millisecond.\n\nThe recorded machine was small and busy. After a controlled shutdown its new leaders took up to 1.1 s to \
         start, and without any fault it needed 0.2 s and more to acknowledge a record. Simulated brokers act on new \
         metadata immediately, so there the recorded times are longer.\n",
    );
    text
}

pub fn seconds(ms: i64) -> String {
    format!("{:.1}", ms as f64 / 1_000.0)
}

fn first(story: &Story, at: fn(&PartitionStory) -> Option<i64>) -> Option<i64> {
    story.partitions.iter().filter_map(at).min()
}

fn first_fenced(story: &Story) -> Option<i64> {
    story.brokers.iter().filter(|(_, _, step)| *step == BrokerStep::Fenced).map(|step| step.0).min()
}

fn range(story: &Story, gap: fn(&PartitionStory) -> i64) -> String {
    let gaps = || story.partitions.iter().map(gap);
    let (shortest, longest) = (gaps().min().unwrap_or(0), gaps().max().unwrap_or(0));
    format!("{}–{}", seconds(shortest), seconds(longest))
}

fn error_names(stories: &[&Story]) -> String {
    let errors =
        Vec::from_iter(BTreeSet::from_iter(stories.iter().flat_map(|story| errors(story).into_keys())));
    if errors.is_empty() { "none".to_owned() } else { errors.join(", ") }
}
