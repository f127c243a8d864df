//! One [`NarratedEvent`] of an explanation, and the [`Draft`] from which the narrator builds it.
//!
//! A step is an event in words, such as "broker 2 leaves the ISR (now {1,3})".

use isrlab_sim::engine::SimTime;
use isrlab_sim::event::PartitionIndex;
use itertools::Itertools;
use serde::Serialize;

/// An event of a run, in words.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct NarratedEvent {
    /// The virtual time of the event, or of the first of several merged ones.
    pub at: SimTime,
    /// A sender and a receiver, one node, or none for the whole cluster.
    pub actors: Vec<Actor>,
    /// A clause in lower case. Names of partitions and most numbers follow in parentheses.
    pub text: String,
    /// Why the event happened, in sentences. The immediate cause comes first.
    pub causes: Vec<String>,
    /// The importance of the step for a story.
    pub weight: Weight,
    /// Whether the step is good or bad news, which decides its colour.
    pub tone: Tone,
}

/// A participant in a sequence diagram.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Actor {
    /// The active controller, whichever node that is.
    Controller,
    /// The broker with this id.
    Broker(i32),
}

/// The importance of a step, from lowest to highest. A shorter story leaves out the lighter steps.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Weight {
    /// An effect on clients, or a routine step.
    Background,
    /// A broker stops, starts or continues.
    Process,
    /// Context that only a full story has, such as the fencing of a broker.
    Minor,
    /// A change of who leads, who may lead, or who has the records.
    Major,
    /// A violation, or the step that went wrong.
    Key,
}

/// The meaning of a step for the health of the cluster.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "lowercase")]
pub enum Tone {
    /// Something recovers.
    Good,
    /// Clients or redundancy are harmed.
    Bad,
    /// Neither harm nor recovery.
    Neutral,
    /// The start of a fault.
    #[serde(rename = "neutral")]
    Fault,
}

/// A step that may still be merged or dropped. Finding causes takes time, so that comes last.
pub(super) struct Draft<'a> {
    pub step: NarratedEvent,
    /// The partition that the step is about; `None` for a broker or the whole cluster.
    pub partition: Option<PartitionIndex>,
    /// The part of the text that differs between partitions.
    pub values: String,
    /// The broker that the causes are about, if the text does not name it. Steps with different ones are not merged.
    pub origin: Option<i32>,
    causes: Box<dyn FnOnce() -> Vec<String> + 'a>,
}

impl<'a> Draft<'a> {
    pub(crate) fn new(at: SimTime, weight: Weight, text: String) -> Self {
        Draft {
            step: NarratedEvent {
                at,
                actors: Vec::new(),
                text,
                causes: Vec::new(),
                weight,
                tone: Tone::Neutral,
            },
            partition: None,
            values: String::new(),
            origin: None,
            causes: Box::new(Vec::new),
        }
    }

    pub(crate) fn is_key(&self) -> bool {
        self.step.weight == Weight::Key
    }

    /// Adds actors. The sender comes before the receiver.
    pub(crate) fn by(&mut self, actors: impl IntoIterator<Item = Actor>) -> &mut Self {
        self.step.actors.extend(actors);
        self
    }

    pub(crate) fn tone(&mut self, tone: Tone) -> &mut Self {
        self.step.tone = tone;
        self
    }

    pub(crate) fn origin(&mut self, broker: Option<i32>) -> &mut Self {
        self.origin = broker;
        self
    }

    pub(crate) fn values(&mut self, values: String) -> &mut Self {
        self.values = values;
        self
    }

    /// Sets the function that finds the causes. It runs only if the draft is finished.
    pub(crate) fn because(&mut self, causes: impl FnOnce() -> Vec<String> + 'a) -> &mut Self {
        self.causes = Box::new(causes);
        self
    }

    /// Appends the values to the text, and finds the causes. A repeated cause is listed once.
    pub(crate) fn finish(mut self) -> NarratedEvent {
        if !self.values.is_empty() {
            self.step.text += &format!(" ({})", self.values);
        }
        self.step.causes = (self.causes)().into_iter().unique().collect();
        self.step
    }
}
