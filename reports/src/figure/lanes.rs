//! A row with one *lane*, a horizontal strip, for each replica of a partition.
//!
//! A lane shows when the replica was in the ISR or the ELR, when its broker was down, and when it led.
//! The *ELR* has the eligible leader replicas (KIP-966), which have left the ISR but may still be elected.
//! Lane `n` is centred on y = `n`, and is 1 high. The times of periods are milliseconds.

use isrlab_sim::history::LostRecords;

use super::downtime::without;
use super::model::{
    Data, Extent, FigureRow, GREY, INK, Marker, PALE_BLUE, RED, Series, spans_where,
};
use super::scale::Scale;
use crate::human::{self, ms};
use crate::run_log::PartitionHistory;

/// The colour of a replica outside the ISR, and of a partition that has one.
pub(super) const OUT_OF_SYNC: &str = "#f0a860";
const ELR_COLOUR: &str = "#f0e442";
const STALE_LEADER_COLOUR: &str = "#aa3377";
const LEAVE_COLOUR: &str = "#7a4100";
const JOIN_COLOUR: &str = "#004f7c";

/// The height of a lane, in pixels.
const LANE_HEIGHT: f64 = 19.0;
// The heights of bars, as fractions of a lane. They differ so that overlapping bars stay visible.
pub(super) const FULL_BAR: f64 = 0.8;
const DOWN_BAR: f64 = 0.52;
const STALE_LEADER_BAR: f64 = 0.36;
const LEADER_BAR: f64 = 0.16;
/// The distance of a marker from the middle of its lane. A removal is above it, and a join below.
const MARKER_OFFSET: f64 = 0.25;

/// Fills a lane during `spans`. `height` is a fraction of the lane.
pub(crate) fn bars(
    name: &str,
    colour: &str,
    lane: usize,
    height: f64,
    spans: Vec<Extent>,
) -> Series {
    let middle = lane as f64;
    Series::new(
        name,
        colour,
        Data::Spans((middle - height / 2.0, middle + height / 2.0), spans),
    )
}

/// Builds the row of one partition, up to the time `end`.
///
/// `brokers` has the broker of each replica, and `down` the periods in which it was down. The legend calls those
/// `down_name`. The periods of `trouble` get an extra lane called `trouble_name`, if there are any.
pub fn lanes(
    brokers: &[i32],
    history: &PartitionHistory,
    (down_name, down): (&str, &[Vec<Extent>]),
    (trouble_name, trouble): (&str, Vec<Extent>),
    end: f64,
) -> FigureRow {
    let mut series = Vec::new();
    let mut labels = Vec::new();
    for (lane, (&broker, isr)) in brokers.iter().zip(&history.isr).enumerate() {
        let inside = periods_with(isr, Some(true), end);
        let outside = periods_with(isr, Some(false), end);
        let memberships = history
            .elr
            .iter()
            .map(|(at, elr)| (ms(*at), elr.contains(&broker)));
        let eligible = spans_where(memberships, end);
        let leads = without(
            periods_with(&history.leaders, Some(broker), end),
            &down[lane],
        );
        let stale = history
            .stale_leaders
            .iter()
            .filter(|period| period.broker == broker);
        let stale = stale
            .map(|period| (ms(period.from_ns), ms(period.until_ns)))
            .collect();

        series.extend([
            bars("in the ISR", PALE_BLUE, lane, FULL_BAR, inside),
            bars("out of the ISR", OUT_OF_SYNC, lane, FULL_BAR, outside),
            bars(
                "eligible leader replica (ELR)",
                ELR_COLOUR,
                lane,
                FULL_BAR,
                eligible,
            ),
            bars(down_name, GREY, lane, DOWN_BAR, down[lane].clone()),
            bars("leader", INK, lane, LEADER_BAR, leads),
            bars(
                "replaced, but acts as leader",
                STALE_LEADER_COLOUR,
                lane,
                STALE_LEADER_BAR,
                stale,
            ),
        ]);
        series.extend(isr_markers(isr, lane));
        labels.push(format!("broker {broker}"));
    }

    if !trouble.is_empty() {
        series.push(bars("", RED, labels.len(), FULL_BAR, trouble));
        labels.push(trouble_name.into());
    }

    FigureRow {
        height: LANE_HEIGHT * labels.len() as f64,
        ..FigureRow::new("", Scale::categories(labels), series)
    }
}

/// Adds a lane to a row of [`lanes`], with a cross for each loss. A loss after `end` is marked at `end`.
pub(super) fn add_losses(row: &mut FigureRow, losses: &[&LostRecords], end: f64) {
    let (Scale::Named(labels), Some(first), Some(last)) =
        (&mut row.y, losses.first(), losses.last())
    else {
        return;
    };
    let lane = labels.len() as f64;
    labels.push((lane, "records lost".into()));
    row.height += LANE_HEIGHT;

    let time = |loss: &LostRecords| ms(loss.at.as_nanos());
    let x = |loss: &LostRecords| time(loss).min(end);
    let crosses = losses.iter().map(|loss| (x(loss), lane)).collect();

    let records: u64 = losses.iter().map(|loss| loss.records).sum();
    let records = human::counted(records, "record");
    let since = human::time(time(first));
    let text = if first.at == last.at {
        format!("{records} at {since}")
    } else {
        format!("{records}, first at {since}")
    };
    let label = Data::Label {
        beside: (x(first), x(last)),
        lane,
        text,
    };

    row.series
        .push(Series::new("", RED, Data::Points(Marker::Cross, crosses)));
    row.series.push(Series::new("", RED, label));
}

/// Returns the periods in which a step function has the value `wanted`. The times of `steps` are nanoseconds.
pub fn periods_with<T: PartialEq>(steps: &[(u64, T)], wanted: T, end: f64) -> Vec<Extent> {
    let states = steps.iter().map(|(at, value)| (ms(*at), *value == wanted));
    spans_where(states, end)
}

/// Marks the times at which a replica left and joined the ISR. `isr` is its entry of [`PartitionHistory::isr`].
fn isr_markers(isr: &[(u64, Option<bool>)], lane: usize) -> [Series; 2] {
    let mut leaves = Vec::new();
    let mut joins = Vec::new();
    for &[(_, was_in), (at, is_in)] in isr.array_windows::<2>() {
        match (was_in, is_in) {
            (Some(true), Some(false)) => leaves.push((ms(at), lane as f64 - MARKER_OFFSET)),
            (Some(false) | None, Some(true)) => joins.push((ms(at), lane as f64 + MARKER_OFFSET)),
            // A new replica starts outside the ISR, which is not a removal.
            _ => {}
        }
    }

    [
        Series::new(
            "leaves the ISR",
            LEAVE_COLOUR,
            Data::Points(Marker::Down, leaves),
        ),
        Series::new(
            "joins the ISR",
            JOIN_COLOUR,
            Data::Points(Marker::Up, joins),
        ),
    ]
}
