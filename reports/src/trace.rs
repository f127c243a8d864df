//! Traces: a filter over the events of one run, and their lines as text or JSON.
//!
//! A [`Tracer`] observes the run, and passes a [`Line`] for each event that matches its [`Filter`].
//! [`Line::json`] or a [`Diagram`] formats the line. A *change* is a rare event, such as an election or a fault,
//! as opposed to messages and records.

use std::borrow::Cow;
use std::collections::BTreeSet;
use std::ops::RangeInclusive;

use isrlab_runner::layout::Layout;
use isrlab_scenarios::printable::{is_printable_ascii, one_line};
use isrlab_sim::engine::SimTime;
use isrlab_sim::event::{
    BrokerChangeKind, Change, Evaluation, Event, Evidence, Interest, IsrAuthor, Observer,
    RecordEvent, Scope, SentMessage, StepKind,
};
use isrlab_sim::spec::{ClusterSpec, Node};
use isrlab_sim::summary::RunSummary;
use serde::ser::{Serialize, SerializeMap, Serializer};
use serde_json::json;

use crate::fields::{Description, Empty, Field, describe, push_fields};

/// The most nodes that get a column each. With more, each line names its nodes.
const COLUMNS_MAX: usize = 12;
/// The width of a node's column, including one space.
const COLUMN_CHARS: usize = 6;
/// The widths of the time and of the kind. A longer text shifts the rest of its line.
const TIME_CHARS: usize = 14;
const KIND_CHARS: usize = 17;
const NANOS_PER_SECOND: u64 = 1_000_000_000;
/// Most lines are shorter than this, so that their text need not grow.
const LINE_BYTES_RESERVED: usize = 384;

/// Selects events. An empty list matches every event.
#[derive(Clone, Debug)]
pub struct Filter {
    /// The range of virtual time, including both ends.
    pub window: RangeInclusive<SimTime>,
    /// Select only a [`Change`] or a violation.
    pub only_changes: bool,
    /// Partition indexes. The changes of brokers and faults match every partition.
    pub partitions: Vec<usize>,
    /// Broker ids. A change that names no broker matches every broker.
    pub brokers: Vec<i32>,
    /// Kinds as the lines show them, such as `isr-shrink` or `Fetch`.
    pub kinds: Vec<String>,
}

/// One selected event.
pub struct Line {
    /// The virtual time of the event.
    pub at: SimTime,
    place: Place,
    description: Description,
}

/// Where an event is drawn in the diagram.
enum Place {
    /// A mark in the column of one node, or no mark.
    At(Option<Node>),
    /// An arrow between two nodes.
    Message {
        from: Node,
        to: Node,
        has_arrived: bool,
    },
}

/// How a [`Filter`] treats an event that names no partition, or no broker.
#[derive(Clone, Copy, PartialEq)]
enum Unnamed {
    /// The event concerns all of them, like a change of the controller.
    MatchesAll,
    MatchesNone,
}

/// Passes each selected event to a function. Its memory does not grow with the window.
pub struct Tracer<'a> {
    spec: &'a ClusterSpec,
    layout: Layout,
    filter: &'a Filter,
    on_line: &'a mut dyn FnMut(Line),
    /// The filter can match only changes and violations.
    only_changes: bool,
    /// For each fault, the broker that it named when it last started, and the client of its links.
    fault_brokers: Vec<Vec<i32>>,
    /// The kinds of the events that matched all other parts of the filter.
    pub kinds: BTreeSet<String>,
}

impl<'a> Tracer<'a> {
    /// Creates an observer for a run of `spec`. The partition indexes of `filter` must exist in it.
    pub fn new(
        spec: &'a ClusterSpec,
        filter: &'a Filter,
        on_line: &'a mut dyn FnMut(Line),
    ) -> Self {
        let are_all_kinds_changes =
            || !filter.kinds.is_empty() && filter.kinds.iter().all(|kind| is_change(kind));
        Tracer {
            spec,
            layout: Layout::of(spec),
            filter,
            on_line,
            only_changes: filter.only_changes || are_all_kinds_changes(),
            fault_brokers: vec![Vec::new(); spec.faults.len()],
            kinds: BTreeSet::new(),
        }
    }

    /// Adds the violations that began in the window. They come last, because they depend on the whole history.
    pub fn add_violations(&mut self, run: &RunSummary) {
        let properties = run.history.violations.iter().map(|violation| {
            let fields = match violation.broker {
                Some(broker) => json!({
                    "broker": broker,
                    "name": violation.property,
                    "cause": violation.cause,
                }),
                None => json!({
                    "partition": violation.partition,
                    "name": violation.property,
                    "cause": violation.cause,
                    "records": violation.records,
                }),
            };
            (violation.at, fields)
        });
        let invariants = run.invariants.iter().filter_map(|result| {
            let violation = result.violation.as_ref()?;
            let fields = json!({
                "partition": violation.partition,
                "name": result.name,
                "state": format!("{}; {}", violation.event, violation.state),
            });
            Some((violation.at, fields))
        });

        let mut violations: Vec<_> = properties.chain(invariants).collect();
        violations.retain(|(at, _)| self.filter.window.contains(at));
        violations.sort_by_key(|(at, _)| *at);
        for (at, fields) in violations {
            let description = self.describe(&json!({"violation": fields}));
            self.select(at, Place::At(None), description, Unnamed::MatchesAll);
        }
    }

    fn describe(&self, event: &impl Serialize) -> Description {
        describe(event, &self.layout, Some(self.spec))
    }

    /// Passes on a line if its partitions, brokers and kind match the filter.
    fn select(&mut self, at: SimTime, place: Place, description: Description, unnamed: Unnamed) {
        fn matches<T: PartialEq>(wanted: &[T], found: &[T], unnamed: Unnamed) -> bool {
            wanted.is_empty()
                || (found.is_empty() && unnamed == Unnamed::MatchesAll)
                || found.iter().any(|value| wanted.contains(value))
        }

        let Filter {
            partitions,
            brokers,
            kinds,
            ..
        } = self.filter;
        if matches(partitions, &description.partitions, unnamed)
            && matches(brokers, &description.brokers, unnamed)
        {
            let kind = &*description.kind;
            if !self.kinds.contains(kind) {
                self.kinds.insert(kind.to_owned());
            }
            if kinds.is_empty() || kinds.iter().any(|wanted| wanted == kind) {
                (self.on_line)(Line {
                    at,
                    place,
                    description,
                });
            }
        }
    }

    /// Traces the sending or the arrival of a message.
    fn trace_message(&mut self, at: SimTime, event: &Event<'_>, message: &SentMessage<'_>) {
        let mut description = self.describe(message.body);
        let ends = [message.from, message.to].map(|node| match node {
            Node::Broker(id) => Some(*id),
            _ => None,
        });
        description.brokers.extend(ends.iter().flatten());

        // An incremental fetch also serves the partitions that it does not list.
        if description.partitions.is_empty() || description.kind == "Fetch" {
            let shared = self.filter.partitions.iter().filter(|&&index| {
                let hosts = &self.layout.partitions[index].brokers;
                ends.iter().flatten().all(|id| hosts.contains(id))
            });
            description.partitions.extend(shared);
        }

        let mut add = |name: &'static str, value| description.fields.push((name.into(), value));
        match *event {
            Event::MessageSent { departs, .. } if departs != at => {
                add("departs_ms", millis(departs).into())
            }
            Event::MessageArrived {
                is_deferred: true, ..
            } => add("deferred", Field::Bool(true)),
            _ => {}
        }

        let place = Place::Message {
            from: message.from.clone(),
            to: message.to.clone(),
            has_arrived: matches!(event, Event::MessageArrived { .. }),
        };
        self.select(at, place, description, Unnamed::MatchesNone);
    }

    /// Traces an event that is not a message.
    fn trace_local(&mut self, at: SimTime, event: &Event<'_>) {
        let mut description = self.describe(event);

        // Add the brokers that `describe` does not find. The first one decides the column.
        let brokers = &mut description.brokers;
        match event {
            Event::Change(Change::Election(election)) => {
                brokers.extend(election.from.into_iter().chain(election.to))
            }
            Event::Change(Change::Isr(change)) if change.by == IsrAuthor::Leader => {
                brokers.insert(0, change.leader)
            }
            Event::Change(Change::Isr(change)) => brokers.extend(&change.new_isr),
            Event::Change(Change::FaultStarted { fault, .. } | Change::FaultEnded { fault }) => {
                brokers.extend(&self.fault_brokers[*fault]);
            }
            _ => {}
        }
        let place = Place::At(subject(event, &description));

        let unnamed = match event {
            Event::Change(_) => Unnamed::MatchesAll,
            _ => Unnamed::MatchesNone,
        };
        self.select(at, place, description, unnamed);
    }
}

impl Observer for Tracer<'_> {
    fn interest(&self) -> Interest {
        if self.only_changes {
            Interest {
                divergence: true,
                ..Interest::default()
            }
        } else {
            Interest {
                states: false,
                scheduler: false,
                ..Interest::ALL
            }
        }
    }

    fn event(&mut self, at: SimTime, event: &Event<'_>) {
        // The end of a fault names no broker, so remember those of its start, even outside the window.
        if let Event::Change(Change::FaultStarted {
            fault,
            broker,
            ref scope,
            ..
        }) = *event
        {
            self.fault_brokers[fault] = broker.into_iter().collect();
            if let Scope::Links { client, .. } = *scope {
                self.fault_brokers[fault].extend(client);
            }
        }

        let is_wanted = !self.only_changes || matches!(event, Event::Change(_));
        if !self.filter.window.contains(&at) || !is_wanted || is_redundant(event) {
            return;
        }

        match event {
            Event::MessageSent { message, .. } | Event::MessageArrived { message, .. } => {
                self.trace_message(at, event, message)
            }
            _ => self.trace_local(at, event),
        }
    }
}

/// Returns whether an event needs no line, because other lines already show it or it changes nothing.
fn is_redundant(event: &Event<'_>) -> bool {
    match event {
        Event::Step(step) => !matches!(step.kind, StepKind::Fetched { .. }),
        Event::Evidence(
            Evidence::FaultApplied {
                has_effect: true, ..
            }
            | Evidence::Evaluated {
                evaluation: Evaluation::Held | Evaluation::NotPromised(_),
                ..
            }
            | Evidence::FinalLog { .. }
            | Evidence::TimedOut { .. }
            | Evidence::UncleanIsr(_)
            | Evidence::CandidatesChanged { .. }
            | Evidence::IntactReplica { .. }
            | Evidence::StatusChanged { .. },
        ) => true,
        Event::Record(RecordEvent::HighWatermark { from, offset, .. }) => *from == Some(*offset),
        _ => false,
    }
}

/// Returns whether the lines of this kind are changes or violations.
fn is_change(kind: &str) -> bool {
    // In the schema, each variant is an object whose only required key is its name.
    let schema = schemars::schema_for!(Change).to_value();
    matches!(kind, "violation" | "isr-shrink" | "isr-expand")
        || kind
            .strip_prefix("broker-")
            .is_some_and(|name| BrokerChangeKind::NAMES.contains(&name))
        || schema["oneOf"]
            .as_array()
            .into_iter()
            .flatten()
            .any(|variant| variant["required"][0] == kind)
}

/// Returns the node in whose column an event is marked.
fn subject(event: &Event<'_>, description: &Description) -> Option<Node> {
    match event {
        Event::Change(
            Change::Election(_)
            | Change::Elr { .. }
            | Change::Controller { .. }
            | Change::VoterExit { .. },
        ) => Some(Node::Controller),
        Event::Change(Change::Isr(change)) if change.by != IsrAuthor::Leader => {
            Some(Node::Controller)
        }
        _ => {
            if let Some(&id) = description.brokers.first() {
                return Some(Node::Broker(id));
            }
            let (_, client) = description
                .fields
                .iter()
                .find(|(name, _)| name == "producer" || name == "consumer")?;
            Some(Node::Client(client.clone().into_text().into_owned()))
        }
    }
}

fn label(node: &Node) -> Cow<'_, str> {
    match node {
        Node::Broker(id) => ["b", itoa::Buffer::new().format(*id)].concat().into(),
        Node::Client(name) => name.into(),
        Node::Controller | Node::Voter(_) => "ctrl".into(),
    }
}

fn millis(time: SimTime) -> f64 {
    time.as_nanos() as f64 / 1e6
}

impl Line {
    /// Returns one JSON object.
    pub fn json(&self) -> String {
        let mut json = Vec::with_capacity(LINE_BYTES_RESERVED);
        serde_json::to_writer(&mut json, self).expect("all keys are strings");
        String::from_utf8(json).expect("JSON is UTF-8")
    }
}

impl Serialize for Line {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let mut object = serializer.serialize_map(None)?;
        object.serialize_entry("time_ms", &millis(self.at))?;
        object.serialize_entry("kind", &self.description.kind)?;
        if let Place::Message {
            from,
            to,
            has_arrived,
        } = &self.place
        {
            object.serialize_entry("sender", &label(from))?;
            object.serialize_entry("receiver", &label(to))?;
            object.serialize_entry("arrived", has_arrived)?;
        }
        for (name, field) in &self.description.fields {
            object.serialize_entry(name, field)?;
        }
        object.end()
    }
}

/// The text format: a sequence diagram with one column for each node.
pub struct Diagram {
    /// The node of each column; empty if there are too many nodes.
    columns: Vec<Node>,
    /// Enough spaces to pad any part of a line.
    spaces: String,
}

impl Diagram {
    /// Chooses the nodes that get a column. The partition indexes of `filter` must exist in `spec`.
    pub fn new(spec: &ClusterSpec, filter: &Filter) -> Self {
        let layout = Layout::of(spec);
        let shown = &filter.partitions;
        let has_replica = |id: &i32| {
            shown.is_empty()
                || shown
                    .iter()
                    .any(|&index| layout.partitions[index].brokers.contains(id))
        };

        let mut columns = Vec::new();
        if !filter.only_changes {
            let producers = spec.producers.iter().map(|producer| &producer.name);
            let clients = producers.chain(spec.reader_names());
            columns.extend(clients.cloned().map(Node::Client));
        }
        let brokers = spec.brokers.iter().map(|broker| broker.id);
        columns.extend(brokers.filter(has_replica).map(Node::Broker));
        columns.push(Node::Controller);

        if columns.len() > COLUMNS_MAX {
            columns.clear();
        }
        Diagram {
            columns,
            spaces: " ".repeat(COLUMNS_MAX * COLUMN_CHARS),
        }
    }

    /// Returns the legend and the headings.
    pub fn header(&self) -> String {
        // Each label is cut so that a space remains, and is then padded to the width of its column.
        let labels = self
            .columns
            .iter()
            .map(|node| format!("{:COLUMN_CHARS$.1$}", label(node), COLUMN_CHARS - 1));
        let labels = one_line(&labels.collect::<String>());
        let mut headings = format!("{:>TIME_CHARS$}  {labels}", "time in s");
        self.pad(&mut headings, labels.chars().count(), self.nodes_chars());
        format!(
            "● happens, ○┄▷ a message is sent, ├─▶ it arrives\n\n{headings}{:KIND_CHARS$} fields",
            "kind"
        )
    }

    /// Appends one event, without a line break. A trace has millions, so this avoids `format!` and copies.
    pub fn push_line(&self, out: &mut String, line: &Line) {
        let mut digits = itoa::Buffer::new();
        let seconds = digits.format(line.at.as_secs());
        self.pad(out, seconds.len() + ".000000000".len(), TIME_CHARS);
        out.push_str(seconds);
        out.push('.');
        // A leading 1 keeps the zeros of the fraction.
        let fraction = digits.format(NANOS_PER_SECOND + line.at.as_nanos() % NANOS_PER_SECOND);
        out.push_str(&fraction[1..]);
        out.push_str("  ");

        let drawn_chars = self.draw(out, &line.place);
        self.pad(out, drawn_chars, self.nodes_chars());

        let kind = &line.description.kind;
        out.push_str(kind);
        self.pad(out, kind.chars().count(), KIND_CHARS);
        out.push(' ');

        let empty = match line.place {
            Place::At(_) => Empty::Shown,
            Place::Message { .. } => Empty::Omitted,
        };
        let start = out.len();
        push_fields(out, &line.description.fields, empty);
        out.truncate(out.trim_end().len());

        // Names in a scenario may contain line breaks.
        if let Some(fields) = out.get(start..)
            && !is_printable_ascii(fields)
        {
            let fields = one_line(fields);
            out.replace_range(start.., &fields);
        }
    }

    /// Returns the width of the columns of all nodes.
    fn nodes_chars(&self) -> usize {
        match self.columns.len() {
            0 => 4 * COLUMN_CHARS,
            count => count * COLUMN_CHARS,
        }
    }

    /// Appends the spaces that a text of `chars` characters needs to fill `width`.
    fn pad(&self, out: &mut String, chars: usize, width: usize) {
        out.push_str(&self.spaces[..width.saturating_sub(chars)]);
    }

    /// Draws the mark or the arrow of an event across the columns, and returns the number of its characters.
    /// Nodes without a column are named instead.
    fn draw(&self, out: &mut String, place: &Place) -> usize {
        let mut name = |text: String| {
            out.push_str(&one_line(&text));
            text.chars().count()
        };
        let position =
            |node| Some(self.columns.iter().position(|column| column == node)? * COLUMN_CHARS);
        let mut cells = [' '; COLUMNS_MAX * COLUMN_CHARS];
        let cells = &mut cells[..self.columns.len() * COLUMN_CHARS];
        for column in cells.chunks_mut(COLUMN_CHARS) {
            column[0] = '·';
        }

        match place {
            Place::At(None) => {}
            Place::At(Some(node)) => match position(node) {
                Some(at) => cells[at] = '●',
                None => return name(label(node).into()),
            },
            Place::Message {
                from,
                to,
                has_arrived,
            } => {
                let arrow = if *has_arrived {
                    Arrow::ARRIVED
                } else {
                    Arrow::SENT
                };
                let (Some(tail), Some(head)) = (position(from), position(to)) else {
                    let (_, tip) = arrow.rightwards;
                    return name(format!(
                        "{} {}{tip} {}",
                        label(from),
                        arrow.shaft,
                        label(to)
                    ));
                };

                let (base, tip) = if tail < head {
                    arrow.rightwards
                } else {
                    arrow.leftwards
                };
                cells[tail.min(head)..tail.max(head)].fill(arrow.shaft);
                cells[tail] = base;
                cells[head] = tip;
            }
        }

        out.extend(&*cells);
        cells.len()
    }
}

/// The characters of a message's arrow. Each direction has one at the sender and one at the receiver.
struct Arrow {
    shaft: char,
    rightwards: (char, char),
    leftwards: (char, char),
}

impl Arrow {
    const SENT: Arrow = Arrow {
        shaft: '┄',
        rightwards: ('○', '▷'),
        leftwards: ('○', '◁'),
    };
    const ARRIVED: Arrow = Arrow {
        shaft: '─',
        rightwards: ('├', '▶'),
        leftwards: ('┤', '◀'),
    };
}
