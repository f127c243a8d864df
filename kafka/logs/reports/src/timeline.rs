//! The timeline of a real cluster: the leaders and the ISR of its partitions, and when their brokers were down.

use std::cmp::Reverse;

use isrlab_logs::{Logs, NO_LEADER, format_time};
use isrlab_protocol::node::BrokerChangeKind::{
    Fenced, Halted, Registered, Started, Stopped, Unfenced,
};
use isrlab_reports::figure::downtime::{State, periods, without};
use isrlab_reports::figure::{
    Extent, Figure, FigureRow, by_start, history_panels, lanes, periods_with,
};
use isrlab_reports::human::{counted, ms};
use isrlab_reports::run_log::PartitionHistory;
use itertools::{Itertools, chain};

use crate::observed;

/// The states of a real broker. Any later step of a start also ends a stop.
const LOGGED_STATES: [State; 3] = [
    State {
        start: Halted,
        ends: &[Started, Registered, Unfenced],
    },
    State {
        start: Stopped,
        ends: &[Started, Registered, Unfenced],
    },
    State {
        start: Fenced,
        ends: &[Unfenced],
    },
];

/// Draws the timeline of a real cluster. Returns `None` if no partition changed, or if the logs span no time.
pub fn timeline(logs: &Logs) -> Option<Figure> {
    let period = logs.input.period?;
    let partitions = &logs.history.partitions;
    let end = observed::since_start(logs, period.last_ms).filter(|&end| end > 0)?;
    let (brokers, histories) = observed::partitions(logs);

    let ranked = (0..histories.len())
        .filter(|&index| histories[index].changes() > 0 && !brokers[index].is_empty())
        .sorted_by_key(|&index| (Reverse(histories[index].changes()), &partitions[index].name));
    let affected = counted(ranked.len(), "partition");
    let was_offline = |history: &PartitionHistory| {
        let mut leaders = history.leaders.iter();
        leaders.any(|&(_, leader)| leader == Some(NO_LEADER))
    };
    let panels = history_panels(&histories, ranked, end, was_offline, |index| {
        let row = logged_lanes(logs, &brokers[index], &histories[index], ms(end));
        (partitions[index].name.to_string(), row)
    });
    if panels.is_empty() {
        return None;
    }

    let mut figure = Figure::default();
    figure.name = "timeline".into();
    figure.title = "Leaders and ISR in the logs".into();
    figure.x_title = format!("time since {}", format_time(period.first_ms));
    figure.x_range = (0.0, ms(end));
    figure.caption = vec![
        format!("The figure shows {} of {affected} whose leader or ISR changed.", panels.len()),
        "A fenced broker has lost its session with the controller.".into(),
        "Each change is drawn at the first log line that shows it, so it may have happened earlier.".into(),
    ];
    figure.panels = panels;
    Some(figure)
}

/// Builds the lanes of a real partition, up to `end` in milliseconds.
/// Logs do not show what producers experienced, so the last lane has the time without a leader.
fn logged_lanes(logs: &Logs, brokers: &[i32], history: &PartitionHistory, end: f64) -> FigureRow {
    let led_by = |broker: i32| periods_with(&history.leaders, Some(broker), end);

    // A partition also has no leader while its elected one is down.
    let mut leaderless = led_by(NO_LEADER);
    let mut down = Vec::new();
    for (slot, &broker) in brokers.iter().enumerate() {
        let periods = downtime(logs, history, slot, broker, end);
        let running = without(vec![(0.0, end)], &periods);
        leaderless.extend(without(led_by(broker), &running));
        down.push(periods);
    }

    leaderless.sort_by(by_start);
    let adjacent = leaderless.chunk_by(|(_, until), (next_from, _)| until == next_from);
    let leaderless = adjacent.map(|parts| {
        let (from, _) = parts[0];
        let (_, until) = parts[parts.len() - 1];
        (from, until)
    });

    lanes(
        brokers,
        history,
        ("down or fenced", &down),
        ("no leader", leaderless.collect()),
        end,
    )
}

/// Returns the periods in which a real broker was stopped or fenced. It has the replica in `slot` of the partition.
fn downtime(
    logs: &Logs,
    partition: &PartitionHistory,
    slot: usize,
    broker: i32,
    end: f64,
) -> Vec<Extent> {
    let own = logs
        .history
        .brokers
        .iter()
        .filter(|change| change.broker == Some(broker));
    let own =
        own.filter_map(|change| Some((observed::since_start(logs, change.time_ms?)?, change.kind)));

    // The line about its return may be missing, but only an unfenced broker is elected or joins an ISR.
    let returns = chain!(
        changes_to(&partition.leaders, Some(broker)),
        changes_to(&partition.isr[slot], Some(true))
    );

    let changes = own.chain(returns.map(|at| (at, Unfenced)));
    let changes = changes.sorted_by_key(|&(at, _)| at).collect_vec();
    periods(&changes, &LOGGED_STATES, end)
}

/// Returns the times at which a step function changes to a value.
fn changes_to<T: PartialEq>(steps: &[(u64, T)], value: T) -> impl Iterator<Item = u64> {
    steps
        .array_windows()
        .filter(move |[(_, old), (_, new)]| *old != value && *new == value)
        .map(|[_, (at, _)]| *at)
}
