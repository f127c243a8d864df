//! A live cluster, and which of its brokers can be restarted.

use super::human::{count, listed, plural};
use super::{Block, Cell, Document, Head, Item, Mark, Place, Section, Table, Verdict, grouped};
use crate::ExitCode;
use isrlab_kafka::snapshot::{Answer, Partition, Restart, Snapshot, State};
use serde_json::{Value, json};

/// Partitions that are shown as the reason for one answer; JSON has all.
const REASONS_MAX: usize = 3;

/// Brokers that would stop at the same time.
struct Question<'a> {
    /// `Broker 1`, or the name of a rack.
    name: String,
    brokers: Vec<i32>,
    restart: Restart<'a>,
}

/// The state of a cluster, and the exit code. `together` are brokers that the user wants to restart at the same time.
pub fn snapshot(snapshot: &Snapshot, together: &[i32]) -> (Document, ExitCode) {
    let ask = |name, brokers: Vec<i32>| Question { name, restart: snapshot.restart(&brokers), brokers };
    let each: Vec<_> = snapshot.brokers.keys().map(|&id| ask(names(&[id]), vec![id])).collect();
    let racks = grouped(snapshot.brokers.iter().filter_map(|(&id, broker)| Some((broker.rack.clone()?, id))));
    let racks: Vec<_> = racks.into_iter().map(|(rack, ids)| ask(rack, ids)).collect();
    let asked = (!together.is_empty()).then(|| ask(names(together), together.to_vec()));
    let (mark, headline, code) = match &asked {
        _ if snapshot.partitions.is_empty() => (
            Mark::Unsure,
            "The cluster has no topic, or this user may not describe any".to_owned(),
            ExitCode::NothingRan,
        ),
        Some(asked) => asked.verdict(),
        None => verdict(snapshot, &each),
    };
    let warnings = snapshot.warnings.iter().map(|warning| Block::Text(warning.clone()));
    let sections = [
        brokers(snapshot, &each),
        whole_racks(&racks),
        reasons(snapshot, asked.as_ref().map_or(&each, std::slice::from_ref)),
        Section::of("warnings", "Warnings", Place::Everywhere, warnings.collect()),
    ];
    let document = Document {
        kind: "snapshot",
        name: "snapshot".to_owned(),
        title: String::new(),
        extent: format!(
            "{}, {}, {}, {}",
            snapshot.profile.map_or("unknown version", |profile| profile.name),
            plural(snapshot.brokers.len() as f64, "broker", "brokers"),
            plural(snapshot.topics().count() as f64, "topic", "topics"),
            partitions(snapshot.partitions.len()),
        ),
        verdict: Verdict { mark, headline, findings: health(snapshot) },
        sections: sections.into_iter().flatten().collect(),
        data: data(snapshot, &each, &racks, asked.as_ref()),
    };
    (document, code)
}

impl Question<'_> {
    fn verdict(&self) -> (Mark, String, ExitCode) {
        let (name, partitions) = (&self.name, partitions(self.restart.partitions.len()));
        let when = if self.brokers.len() > 1 { "together" } else { "now" };
        match self.restart.answer {
            Answer::Yes => (Mark::Good, format!("{name} can be restarted {when}"), ExitCode::Held),
            Answer::Unknown => {
                (Mark::Unsure, format!("{name} may be needed by {partitions}"), ExitCode::Inconclusive)
            }
            Answer::No => {
                let text = format!(
                    "{name} cannot be restarted {when}: {partitions} would be below min.insync.replicas"
                );
                (Mark::Bad, text, ExitCode::Violated)
            }
        }
    }

    fn data(&self) -> Value {
        let reasons: Vec<String> = self.restart.partitions.iter().map(ToString::to_string).collect();
        json!({ "brokers": self.brokers, "answer": self.restart.answer.name(), "partitions": reasons })
    }
}

fn ids(brokers: &[i32]) -> String {
    let ids: Vec<String> = brokers.iter().map(i32::to_string).collect();
    listed(&ids.iter().map(String::as_str).collect::<Vec<_>>())
}

fn names(brokers: &[i32]) -> String {
    format!("{} {}", if brokers.len() == 1 { "Broker" } else { "Brokers" }, ids(brokers))
}

fn partitions(number: usize) -> String {
    plural(number as f64, "partition", "partitions")
}

fn verdict(snapshot: &Snapshot, each: &[Question<'_>]) -> (Mark, String, ExitCode) {
    let with = |answer| -> Vec<i32> {
        let ids = each
            .iter()
            .filter(|question| question.restart.answer == answer)
            .map(|question| question.brokers[0]);
        ids.filter(|&id| snapshot.state(id) != State::Down).collect()
    };
    let (safe, unknown) = (with(Answer::Yes), with(Answer::Unknown));
    if !unknown.is_empty() {
        return (
            Mark::Unsure,
            format!("It is unknown whether {} can be restarted now", names(&unknown).to_lowercase()),
            ExitCode::Inconclusive,
        );
    }
    let (mark, text) = match safe.len() {
        0 => (Mark::Alert, "No running broker can be restarted now".to_owned()),
        all if all == each.len() => (Mark::Good, "Any one broker can be restarted now".to_owned()),
        1 => (Mark::Alert, format!("{} can be restarted now", names(&safe))),
        _ => (Mark::Alert, format!("Any one of brokers {} can be restarted now", ids(&safe))),
    };
    (mark, format!("{text} without taking a partition below min.insync.replicas"), ExitCode::Held)
}

fn health(snapshot: &Snapshot) -> Vec<String> {
    let finding = |name: &str, is_so: fn(&Partition) -> bool| {
        let found = snapshot.partitions.iter().filter(|partition| is_so(partition)).count();
        (found > 0).then(|| format!("{name}: {}", partitions(found)))
    };
    let findings = [
        finding("Under-replicated", |partition| partition.isr.len() < partition.replicas.len()),
        finding("Already below min.insync.replicas", |partition| {
            Some(partition.isr.len()) < partition.min_insync_replicas
        }),
        finding("Without a leader", |partition| partition.leader.is_none()),
    ];
    findings.into_iter().flatten().collect()
}

fn brokers(snapshot: &Snapshot, each: &[Question<'_>]) -> Option<Section> {
    let mut heads = Vec::from(["broker", "rack", "state"].map(Head::text));
    heads.extend(["replicas", "in sync", "leads"].map(|title| Head::number(title, "")));
    heads.push(Head::text("can restart"));
    let rows = snapshot.brokers.iter().zip(each).map(|((id, broker), question)| {
        let number = |has: &dyn Fn(&&Partition) -> bool| {
            Cell::number(Some(snapshot.partitions.iter().filter(has).count() as f64), count)
        };
        vec![
            Cell::text(id.to_string()),
            Cell::text(broker.rack.as_deref().unwrap_or("–")),
            Cell::text(broker.state.name()),
            number(&|partition| partition.replicas.contains(id)),
            number(&|partition| partition.isr.contains(id)),
            number(&|partition| partition.leader == Some(*id)),
            Cell::text(question.restart.answer.name()),
        ]
    });
    let table = Table { caption: "Brokers".to_owned(), heads, rows: rows.collect() };
    Section::of("brokers", "Brokers", Place::Everywhere, vec![Block::Table(table)])
}

fn whole_racks(racks: &[Question<'_>]) -> Option<Section> {
    racks.iter().find(|rack| rack.brokers.len() > 1)?;
    let heads = ["rack", "brokers", "can restart together"].map(Head::text).into();
    let rows = racks
        .iter()
        .map(|rack| [&rack.name, &ids(&rack.brokers), rack.restart.answer.name()].map(Cell::text).into());
    let table = Table { caption: "Racks".to_owned(), heads, rows: rows.collect() };
    Section::of("racks", "Racks", Place::Everywhere, vec![Block::Table(table)])
}

fn reasons(snapshot: &Snapshot, questions: &[Question<'_>]) -> Option<Section> {
    let items = questions.iter().filter(|question| !question.restart.partitions.is_empty()).map(|question| {
        let (mark, text, _) = question.verdict();
        let all = &question.restart.partitions;
        let mut details: Vec<String> =
            all.iter().take(REASONS_MAX).map(|partition| reason(snapshot, question, partition)).collect();
        if all.len() > REASONS_MAX {
            details.push(format!(
                "and {} more; --format json lists all",
                count((all.len() - REASONS_MAX) as f64)
            ));
        }
        Block::Items(vec![Item { mark, text, details, commands: Vec::new() }])
    });
    Section::of("reasons", "Reasons", Place::Everywhere, items.collect())
}

fn reason(snapshot: &Snapshot, question: &Question<'_>, partition: &Partition) -> String {
    let Some(least) = partition.min_insync_replicas else {
        return format!(
            "{partition}: min.insync.replicas is unknown. It comes from kafka-configs, which needs DescribeConfigs on the topic."
        );
    };
    let others = partition.replicas.iter().copied().filter(|id| !question.brokers.contains(id));
    let missing: Vec<i32> = others
        .clone()
        .filter(|&id| !partition.isr.contains(&id) || snapshot.state(id) != State::Up)
        .collect();
    let advice = if others.count() < least {
        "Too few replicas are on other brokers.".to_owned()
    } else if question.restart.answer == Answer::Unknown {
        format!("Check {}.", names(&missing).to_lowercase())
    } else {
        format!("Wait for {}.", names(&missing).to_lowercase())
    };
    format!("{partition}: ISR {:?}, min.insync.replicas {least}. {advice}", partition.isr)
}

fn data(
    snapshot: &Snapshot,
    each: &[Question<'_>],
    racks: &[Question<'_>],
    asked: Option<&Question<'_>>,
) -> Value {
    let brokers = snapshot.brokers.iter().zip(each).map(|((id, broker), question)| {
        json!({
            "id": id, "address": broker.address, "rack": broker.rack, "state": broker.state.name(),
            "restart": question.data(),
        })
    });
    let racks = racks.iter().map(|rack| json!({ "name": rack.name, "restart": rack.data() }));
    json!({
        "profile": snapshot.profile.map(|profile| profile.name),
        "brokers": brokers.collect::<Vec<_>>(),
        "racks": racks.collect::<Vec<_>>(),
        "restart": asked.map(Question::data),
        "partitions": snapshot.partitions,
        "settings": snapshot.settings,
        "warnings": snapshot.warnings,
    })
}
