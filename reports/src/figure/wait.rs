//! The figure of one wait: its spans as one bar, with the faults above it and the timers below it.

use isrlab_sim::engine::SimTime;
use isrlab_sim::wait::Wait;
use itertools::Itertools;

use super::lanes::{FULL_BAR, bars};
use super::model::{Data, Extent, Figure, FigureRow, GREY, INK, Panel, Series};
use super::replay::{self, PANELS_MAX};
use super::scale::Scale;
use crate::group::grouped;
use crate::human::{capitalized, ms};
use crate::run_log::{Details, RunDetails};
use crate::wait::{Account, label, setting};

/// The colours of the causes, in their order of appearance (Okabe and Ito).
const COLOURS: [&str; 7] = [
    "#d55e00", "#0072b2", "#e69f00", "#009e73", "#cc79a7", "#56b4e9", "#f0e442",
];

/// The height of a lane in pixels, and of a timer's bar as a fraction of that.
const LANE_HEIGHT: f64 = 26.0;
const TIMER_BAR: f64 = 0.35;

/// The x axis reaches this share of the wait beyond each end.
const MARGIN: f64 = 0.03;

/// Builds the figure of the main wait of each run; `None` without any.
pub(super) fn figure(details: &Details) -> Option<Figure> {
    let waits = details
        .runs
        .iter()
        .filter_map(|run| Some((run, run.main_wait()?)));
    let waits = waits.take(PANELS_MAX).collect_vec();
    let spans = || waits.iter().flat_map(|(_, wait)| &wait.spans);
    let labels = spans()
        .map(|span| label(&span.blocker))
        .unique()
        .collect_vec();

    let timers = spans().filter_map(|span| Some(span.timer.as_ref()?.since));
    let from = time(timers.chain(spans().map(|span| span.from)).min()?);
    let until = time(spans().map(|span| span.until).max()?);
    let margin = (until - from).max(1.0) * MARGIN;

    let panels = waits.iter().map(|&(run, wait)| Panel {
        title: if details.runs.len() > 1 {
            run.spec.profile.name().to_owned()
        } else {
            String::new()
        },
        ..panel(run, wait, &labels, (from, until))
    });
    Some(Figure {
        name: "waits".into(),
        title: "causes of the wait".into(),
        x_title: "virtual time".into(),
        x_range: ((from - margin).max(0.0), until + margin),
        panels: panels.collect(),
        caption: vec!["A timer can start before the span that it ends. So a span is not what a setting costs.".to_owned()],
        ..Figure::default()
    })
}

fn time(at: SimTime) -> f64 {
    ms(at.as_nanos())
}

/// `labels` are the causes of the whole figure, and `shown` is the time of all its waits.
fn panel(run: &RunDetails, wait: &Wait, labels: &[String], shown: Extent) -> Panel {
    let mut series = Vec::new();
    for (name, colour) in labels.iter().zip(COLOURS.iter().cycle()) {
        let own = wait
            .spans
            .iter()
            .filter(|span| label(&span.blocker) == *name);
        let periods = own.map(|span| (time(span.from), time(span.until)));
        series.push(bars(name, colour, 0, FULL_BAR, periods.collect()));
    }

    let timers = wait.spans.iter().filter_map(|span| {
        let timer = span.timer.as_ref()?;
        Some((setting(timer), (time(timer.since), time(span.until))))
    });
    let mut lanes = vec!["wait".to_owned()];
    for (name, periods) in grouped(timers) {
        let beside = (periods[0].0, periods[periods.len() - 1].1);
        series.push(bars("", GREY, lanes.len() + 1, TIMER_BAR, periods));
        let text = Data::Label {
            beside: (beside.0, beside.0),
            lane: lanes.len() as f64,
            text: name,
        };
        series.push(Series::new("", INK, text));
        lanes.extend([String::new(), "timer".to_owned()]);
    }

    let row = FigureRow {
        height: LANE_HEIGHT * lanes.len() as f64,
        ..FigureRow::new("", Scale::categories(lanes), series)
    };
    let mut panel = replay::panel(
        run,
        None,
        capitalized(&Account::of(wait).headline),
        vec![row],
    );
    panel.faults.retain(|(_, periods)| {
        periods
            .iter()
            .any(|&(start, end)| start <= shown.1 && end >= shown.0)
    });
    panel
}
