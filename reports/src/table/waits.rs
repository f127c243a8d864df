//! The table `waits.csv`. The doc comments of its row become a part of `docs/reference/output.md`.

use isrlab_sim::wait::Wait;
use schemars::JsonSchema;
use serde::Serialize;

use super::format::{MillisCell, Place, as_optional_text, as_text};
use crate::wait::clause;

/// One row is one [span of a wait](verdicts.md#why-a-client-waited).
#[derive(Serialize, JsonSchema)]
#[schemars(rename = "waits")]
pub(super) struct WaitRow<'a> {
    /// The wait's number in its run.
    wait: usize,
    /// `outage`, `record`, `failed-record`, `consumer` or `replica`.
    kind: &'static str,
    #[schemars(flatten)]
    place: Place<'a>,
    /// The producers or the consumer that waited.
    #[serde(serialize_with = "as_text")]
    clients: String,
    /// Its start and end.
    from_ms: MillisCell,
    /// Its start and end.
    until_ms: MillisCell,
    /// The kind of its cause, such as `paused` or `old-leader`.
    cause: &'static str,
    /// The awaited or missing replica's broker id.
    follower: Option<i32>,
    /// The cause's fault.
    #[serde(serialize_with = "as_optional_text")]
    fault: Option<&'a str>,
    /// Why Kafka could not work around the cause, such as `no-controller`.
    no_remedy: Option<&'static str>,
    /// What ended the span, such as `fenced` or `timeout`.
    ended_by: &'static str,
    /// The setting whose timer ended it, and that timer's start.
    timer: Option<&'a str>,
    /// The setting whose timer ended it, and that timer's start.
    timer_since_ms: Option<MillisCell>,
    /// The cause in words.
    #[serde(serialize_with = "as_text")]
    description: String,
}

pub(super) fn wait_rows(waits: &[Wait]) -> impl Iterator<Item = WaitRow<'_>> {
    (1..).zip(waits).flat_map(|(number, wait)| {
        let (topic, partition) = wait
            .partition
            .rsplit_once('-')
            .expect("a partition's name ends with its number");
        let partition = partition.parse().expect("it is a number");

        wait.spans.iter().map(move |span| {
            let (blocker, timer) = (&span.blocker, span.timer.as_ref());
            WaitRow {
                wait: number,
                kind: wait.kind.into(),
                place: Place { topic, partition },
                clients: wait.clients.join(";"),
                from_ms: MillisCell(span.from.as_nanos()),
                until_ms: MillisCell(span.until.as_nanos()),
                cause: (&blocker.cause).into(),
                follower: blocker.follower,
                fault: blocker.fault.as_deref(),
                no_remedy: blocker.no_remedy.as_ref().map(Into::into),
                ended_by: (&span.end).into(),
                timer: timer.map(|timer| timer.setting.as_str()),
                timer_since_ms: timer.map(|timer| MillisCell(timer.since.as_nanos())),
                description: clause(wait, blocker),
            }
        })
    })
}
