//! A subplot with one lane per replica. A lane shows when the replica was in the ISR and when it led.
//!
//! A *lane* is a horizontal strip along the time axis.

use itertools::Itertools;

use super::{Data, LegendEntry, Scale, Shape, Style, Subplot, palette, spans_where};
use crate::human::ms;

/// In points (1/72 inch).
const LANE_HEIGHT: f64 = 10.6;
const LEADS: Style = Style::new("ink", Shape::Bar);
const LEFT: Style = Style::new("bad", Shape::Down);
const REJOINED: Style = Style::new("good", Shape::Up);

pub struct Lane {
    pub broker: i32,
    /// Each change of ISR membership: the time in nanoseconds, and whether the replica is in the
    /// ISR from then on. `None` while the broker has no replica.
    pub isr: Vec<(u64, Option<bool>)>,
}

pub fn lane_legend() -> Vec<LegendEntry> {
    let in_isr = Style::new("c0", Shape::Box).labelled("in the ISR");
    vec![
        in_isr,
        LEADS.labelled("leads"),
        LEFT.labelled("left the ISR"),
        REJOINED.labelled("rejoined"),
    ]
}

/// Builds the subplot.
///
/// `leaders` has the time in nanoseconds at which each leader took over. `unwritable` has time
/// ranges in milliseconds, which are drawn in an extra lane.
pub fn lanes(
    replicas: impl Iterator<Item = Lane>,
    leaders: &[(u64, Option<i32>)],
    unwritable: Vec<(f64, f64)>,
    end_ns: u64,
) -> Subplot {
    let (mut marks, mut labels) = (Vec::new(), Vec::new());
    for (lane, Lane { broker, isr }) in replicas.enumerate() {
        let spans = |spans| Data::Spans {
            lane: Some(lane),
            spans,
        };
        let membership = |in_isr| {
            spans(spans_where(
                isr.iter().map(|&(at, state)| (at, state == Some(in_isr))),
                end_ns,
            ))
        };
        let leads = spans_where(
            leaders
                .iter()
                .map(|&(at, leader)| (at, leader == Some(broker))),
            end_ns,
        );
        let changes = |joined: bool| {
            // A new replica starts outside the ISR, which is not a removal.
            let pairs = isr
                .windows(2)
                .filter(|pair| pair[1].1 == Some(joined) && (joined || pair[0].1.is_some()));
            let x = pairs.map(|pair| ms(pair[1].0)).collect_vec();
            Data::Points {
                y: vec![lane as f64; x.len()],
                x,
            }
        };
        marks.extend([
            Style::new(palette::broker(broker).colour, Shape::Box)
                .mark("in the ISR", membership(true)),
            Style::new("bad", Shape::Hatch).mark("out", membership(false)),
            LEADS.mark("leads", spans(leads)),
            LEFT.mark("left the ISR", changes(false)),
            REJOINED.mark("rejoined", changes(true)),
        ]);
        labels.push(format!("broker {broker}"));
    }
    if !unwritable.is_empty() {
        let data = Data::Spans {
            lane: Some(labels.len()),
            spans: unwritable,
        };
        marks.push(Style::new("bad", Shape::Box).mark("not writable", data));
        labels.push("no writes".into());
    }
    Subplot::new(
        "",
        LANE_HEIGHT * labels.len() as f64,
        Scale::lanes(labels),
        marks,
    )
}
