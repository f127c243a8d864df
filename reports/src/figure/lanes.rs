//! A row with one *lane*, a horizontal strip, for each replica. It shows when the replica was in the ISR and when it led.

use super::downtime::without;
use super::model::{Data, GREY, INK, Marker, PALE_BLUE, RED, Row, Series, Span, spans_where};
use super::scale::Scale;
use crate::human::ms;
use crate::run_log::PartitionHistory;

/// The colour of a replica outside the ISR, and of a partition that has one.
pub(super) const OUT_OF_SYNC: &str = "#f0a860";

/// Fills a lane during `spans`. `height` is a fraction of the lane.
pub(crate) fn bars(name: &str, colour: &str, lane: usize, height: f64, spans: Vec<Span>) -> Series {
    let middle = lane as f64;
    Series::new(
        name,
        colour,
        Data::Spans((middle - height / 2.0, middle + height / 2.0), spans),
    )
}

/// `brokers` has the broker in each slot, and `down` the periods in which it was down. The legend calls those `down_name`.
///
/// The periods of `trouble` get a lane with its name, if there are any. Times are milliseconds.
pub(crate) fn lanes(
    brokers: &[i32],
    history: &PartitionHistory,
    (down_name, down): (&str, &[Vec<Span>]),
    (trouble_name, trouble): (&str, Vec<Span>),
    end: f64,
) -> Row {
    let (mut series, mut labels) = (Vec::new(), Vec::new());
    for (lane, (&broker, isr)) in brokers.iter().zip(&history.isr).enumerate() {
        let membership =
            |is_in| spans_where(isr.iter().map(|it| (ms(it.0), it.1 == Some(is_in))), end);
        let leaders = history.leaders.iter();
        let leads = spans_where(leaders.map(|it| (ms(it.0), it.1 == Some(broker))), end);
        let stale = history
            .stale_leaders
            .iter()
            .filter(|it| it.broker == broker);
        let stale = stale.map(|it| (ms(it.from_ns), ms(it.until_ns))).collect();
        let changes = |joined: bool, marker, offset: f64| {
            // A new replica starts outside the ISR, which is not a removal.
            let pairs = isr.array_windows().filter(|[old, new]| {
                new.1 == Some(joined) && old.1 != new.1 && (joined || old.1.is_some())
            });
            Data::Points(
                marker,
                pairs
                    .map(|[_, new]| (ms(new.0), lane as f64 + offset))
                    .collect(),
            )
        };
        series.extend([
            bars("in the ISR", PALE_BLUE, lane, 0.8, membership(true)),
            bars("out of the ISR", OUT_OF_SYNC, lane, 0.8, membership(false)),
            bars(down_name, GREY, lane, 0.52, down[lane].clone()),
            bars("leader", INK, lane, 0.16, without(leads, &down[lane])),
            bars("replaced, but acts as leader", "#aa3377", lane, 0.36, stale),
            Series::new(
                "leaves the ISR",
                "#7a4100",
                changes(false, Marker::Down, -0.25),
            ),
            Series::new("joins the ISR", "#004f7c", changes(true, Marker::Up, 0.25)),
        ]);
        labels.push(format!("broker {broker}"));
    }
    if !trouble.is_empty() {
        series.push(bars("", RED, labels.len(), 0.8, trouble));
        labels.push(trouble_name.into());
    }
    Row {
        height: 19.0 * labels.len() as f64,
        ..Row::new("", Scale::categories(labels), series)
    }
}
