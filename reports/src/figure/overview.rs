//! The whole cluster over time: throughput, produce latency, unhealthy partitions, and the fullest resources.
//!
//! A record is *offered* when the application passes it to a producer.

use isrlab_sim::cluster::Resource;
use isrlab_sim::history::{DELAY_THRESHOLD, Interval};
use itertools::Itertools;

use super::{
    Data, Figure, Interpolation, Panel, Replay, Scale, ScaleKind, Shape, Style, Subplot, Texts,
    Unit, fault_legend, palette, spans_where,
};
use crate::human::{self, ms};
use crate::recording::{Recording, RunRecording, UtilisationSeries};

const LOST: Style = Style::new("bad", Shape::Cross);
/// Lower latencies are drawn at this value, because the scale is logarithmic.
const WAIT_MS_MIN: f64 = 0.1;
/// The maximum number of resources whose utilisation is drawn.
const RESOURCES_MAX: usize = 4;

/// A line: its name, its colour, and its value for an interval and the interval's length in seconds.
type Series = (
    &'static str,
    &'static str,
    fn(&Interval, f64) -> Option<f64>,
);

/// The title and the lines of each subplot. The first line is wide, so that it remains visible under an equal one.
const SUBPLOTS: [(&str, &[Series]); 3] = [
    (
        "records per second",
        &[
            ("offered", "c5", |interval, seconds| {
                Some(interval.offered as f64 / seconds)
            }),
            ("acknowledged", "c6", |interval, seconds| {
                Some(interval.acknowledged as f64 / seconds)
            }),
        ],
    ),
    (
        "produce latency of the records offered at that time",
        &[
            ("max latency", "c3", |interval, _| {
                interval
                    .wait_mean()
                    .map(|_| ms(interval.wait_max.as_nanos()).max(WAIT_MS_MIN))
            }),
            ("mean latency", "c2", |interval, _| {
                interval
                    .wait_mean()
                    .map(|mean| ms(mean.as_nanos()).max(WAIT_MS_MIN))
            }),
        ],
    ),
    (
        "partitions",
        &[
            ("under-replicated", "c4", |interval, _| {
                Some(interval.partitions.under_replicated.into())
            }),
            ("not writable", "c0", |interval, _| {
                Some(interval.partitions.unavailable.into())
            }),
            ("offline", "c1", |interval, _| {
                Some(interval.partitions.offline.into())
            }),
        ],
    ),
];

pub fn figure(replay: &Replay<'_>) -> Option<Figure> {
    let range = |series: &[Series]| {
        let values = replay
            .runs()
            .flat_map(|run| series.iter().flat_map(|series| points(run, series).1))
            .flatten();
        values.fold((f64::MAX, 0.0), |(low, high): (f64, f64), value| {
            (low.min(value), high.max(value))
        })
    };
    let [throughput, latency, partitions] = SUBPLOTS.map(|(_, series)| series);
    // A backlog is acknowledged in one burst, which would flatten the rest. So the scale ends at 3 times the offered rate.
    let throughput_max = (range(throughput).1 * 1.2).min(range(&throughput[..1]).1 * 3.0);
    let (latency_min, latency_max) = range(latency);
    let scales = [
        Scale::linear(Unit::Count, 0.0, throughput_max),
        latency_scale(latency_min, latency_max),
        Scale::linear(Unit::Count, 0.0, range(partitions).1.max(1.0) * 1.1),
    ];
    let panels = replay.groups.iter().map(|group| {
        let run = group.run;
        let subplots = SUBPLOTS
            .iter()
            .zip(&scales)
            .map(|((title, series), scale)| subplot(run, title, series, scale));
        let subplots = subplots.chain(utilisation(run));
        let mut panel = replay.panel(group, 0, group.profiles.clone(), subplots.collect());
        let lost: u64 = run.losses.iter().map(|loss| loss.records).sum();
        if lost > 0 {
            let x = run
                .overview
                .iter()
                .filter(|(_, interval)| interval.lost > 0)
                .map(|(time, _)| ms(time.start))
                .collect_vec();
            panel.subplots[0].marks.push(LOST.mark(
                "records lost",
                Data::Points {
                    y: vec![scales[0].high * 0.93; x.len()],
                    x,
                },
            ));
            panel.summary = human::counted(lost, "acknowledged record") + " lost";
        }
        panel
    });
    let panels: Vec<Panel> = panels.collect();
    let lost = replay
        .runs()
        .any(|run| !run.losses.is_empty())
        .then(|| LOST.labelled("records lost"));
    let texts = Texts {
        name: "overview",
        subject: "throughput, latency and partitions",
        description: "For each run: records offered and acknowledged, produce latency, and unhealthy partitions.",
        note: &format!(
            " Intervals of {}.",
            human::duration(ms(replay.runs().next()?.overview.interval.as_nanos()))
        ),
    };
    Some(replay.figure(
        texts,
        lost.into_iter().chain(fault_legend(&panels)).collect(),
        panels,
    ))
}

/// A state of the cluster: its name, its style, and whether it applies to an interval.
type State = (&'static str, Style, fn(&Interval) -> bool);

/// The states of a lane in the [`slider`], the worst first.
const STATES: [State; 4] = [
    ("not writable", Style::new("bad", Shape::Band), |it| {
        it.partitions.unavailable > 0
    }),
    ("writes wait", Style::new("bad", Shape::Hatch), |it| {
        it.wait_max > DELAY_THRESHOLD
    }),
    ("under-replicated", Style::new("c4", Shape::Box), |it| {
        it.partitions.under_replicated > 0
    }),
    ("healthy", Style::new("good", Shape::Box), |_| true),
];

/// Builds a small overview, which the playground shows behind its time slider.
///
/// It has one panel: the throughput, and for each profile a lane with the state of the cluster.
pub fn slider(plan: &isrlab_runner::Plan, recording: &Recording) -> Figure {
    let runs = recording.runs.iter().collect_vec();
    let [offered, acknowledged] = [0, 1].map(|index| &SUBPLOTS[0].1[index]);
    let rates = runs.iter().flat_map(|run| points(run, offered).1).flatten();
    let rate_max = rates.fold(1.0, f64::max);
    let high = 1.5 * rate_max;
    let line = |run, series| {
        let (x, y) = points(run, series);
        let y = y
            .iter()
            .map(|rate| rate.map(|rate| rate.min(high)))
            .collect();
        Data::Line {
            x,
            y,
            interpolation: Interpolation::Step,
        }
    };
    let offered_style = Style::new("rule", Shape::Wide);
    let mut lines = Vec::from_iter(
        runs.first()
            .map(|run| offered_style.mark("offered", line(run, offered))),
    );
    let mut states = Vec::new();
    for (lane, (run, profile)) in runs.iter().zip(&recording.profiles).enumerate() {
        let name = match runs.len() {
            1 => "acknowledged".to_owned(),
            _ => format!("acknowledged, {profile}"),
        };
        lines.push(palette::series(lane).mark(name, line(run, acknowledged)));
        // A lane's label takes the colour of its first mark, and must not look like a state.
        let nothing = Data::Spans {
            lane: Some(lane),
            spans: Vec::new(),
        };
        states.push(Style::new("soft", Shape::Band).mark("", nothing));
        for (index, (name, style, _)) in STATES.iter().enumerate() {
            let is_worst =
                |it: &Interval| STATES.iter().position(|state| state.2(it)) == Some(index);
            let changes = run
                .overview
                .iter()
                .map(|(time, it)| (time.start, is_worst(&it)));
            let spans = spans_where(changes, run.end_ns);
            states.push(style.mark(
                *name,
                Data::Spans {
                    lane: Some(lane),
                    spans,
                },
            ));
        }
        let x = run
            .losses
            .iter()
            .map(|loss| ms(loss.at.as_nanos()))
            .collect_vec();
        lines.push(LOST.mark(
            "records lost",
            Data::Points {
                y: vec![0.85 * high; x.len()],
                x,
            },
        ));
    }
    let throughput = Scale {
        ticks: vec![
            (0.0, String::new()),
            (rate_max, human::count(rate_max.round()) + "/s"),
        ],
        ..Scale::linear(Unit::Count, 0.0, high)
    };
    let lanes = Scale::lanes(recording.profiles.iter().cloned());
    let subplots = vec![
        // Many lanes need the space, or their labels are dropped.
        Subplot::new(
            "",
            if runs.len() > 2 { 14.0 } else { 30.0 },
            throughput,
            lines,
        ),
        Subplot::new("", 12.0 * runs.len() as f64, lanes, states),
    ];
    let mut legend = Vec::from(STATES.map(|(name, style, _)| style.labelled(name)));
    legend.extend(
        runs.iter()
            .any(|run| !run.losses.is_empty())
            .then(|| LOST.labelled("records lost")),
    );
    let replay = Replay {
        plan,
        recording,
        groups: Vec::new(),
    };
    let texts = Texts {
        name: "slider",
        subject: "throughput and health",
        description: "Records offered and acknowledged, and the state of the cluster.",
        note: "",
    };
    replay.figure(
        texts,
        legend,
        vec![Panel {
            subplots,
            ..Panel::default()
        }],
    )
}

/// Returns the x and y values of a step line: one point at the start of each interval, and one at the end of the run.
fn points(run: &RunRecording, (.., value): &Series) -> (Vec<f64>, Vec<Option<f64>>) {
    let intervals = run.overview.iter();
    let mut points = intervals
        .map(|(time, interval)| {
            (
                ms(time.start),
                value(&interval, ms(time.end - time.start) / 1e3),
            )
        })
        .collect_vec();
    points.extend(points.last().map(|&(_, last)| (ms(run.end_ns), last)));
    points.into_iter().unzip()
}

fn subplot(run: &RunRecording, title: &str, series: &[Series], scale: &Scale) -> Subplot {
    let (mut marks, mut note) = (Vec::new(), "");
    for series @ (name, colour, _) in series {
        let (x, mut y) = points(run, series);
        for peak in y.iter_mut().flatten().filter(|value| **value > scale.high) {
            (*peak, note) = (scale.high, " (peaks are cut off)");
        }
        let style = Style::new(
            colour,
            if marks.is_empty() {
                Shape::Wide
            } else {
                Shape::Line
            },
        );
        marks.push(style.mark(
            *name,
            Data::Line {
                x,
                y,
                interpolation: Interpolation::Step,
            },
        ));
    }
    Subplot::new(format!("{title}{note}"), 44.0, scale.clone(), marks)
}

/// Draws the fullest resources; `None` if the machines have no limits.
fn utilisation(run: &RunRecording) -> Option<Subplot> {
    let mark = |(index, series): (usize, &UtilisationSeries)| {
        // Each point ends an interval, but a step begins at its x.
        let (ends, shares) = (
            series.points.iter().map(|it| ms(it.0)),
            series.points.iter().map(|it| it.1),
        );
        let line = Data::Line {
            x: [0.0].into_iter().chain(ends).collect(),
            y: shares
                .clone()
                .chain(series.points.last().map(|it| it.1))
                .map(Some)
                .collect(),
            interpolation: Interpolation::Step,
        };
        let style = match index {
            0 => Style::new(palette::series(0).colour, Shape::Wide),
            _ => palette::series(index),
        };
        style.mark(label(&series.resource), line)
    };
    let title = match run.utilisation.len() {
        0 => return None,
        1..=RESOURCES_MAX => "utilisation".to_owned(),
        total => format!("utilisation of the {RESOURCES_MAX} fullest of {total} resources"),
    };
    let fullest = run.utilisation.iter().take(RESOURCES_MAX);
    let marks = fullest.enumerate().map(mark);
    Some(Subplot::new(
        title,
        56.0,
        Scale::linear(Unit::Share, 0.0, 1.05),
        marks,
    ))
}

/// Returns a name that fits beside a line.
fn label(resource: &Resource) -> String {
    match resource {
        Resource::Inbound(node) => format!("{node} in"),
        Resource::Outbound(node) => format!("{node} out"),
        Resource::Disk(id) => format!("broker {id} disk"),
        Resource::RackLink { from, to } => format!("rack {from} to {to}"),
        Resource::SocketBuffer { .. } => resource.to_string(),
    }
}

/// Returns a logarithmic scale whose ends are powers of ten.
fn latency_scale(low: f64, high: f64) -> Scale {
    let high = libm::log10(high.max(10.0)).ceil() as i32;
    let low = (libm::log10(low).floor().min(0.0) as i32).min(high - 1);
    let power = |exponent: i32| libm::pow(10.0, exponent.into());
    let exponents = (low..=high)
        .rev()
        .step_by(1 + (high - low) as usize / 4)
        .sorted();
    let ticks = exponents
        .map(|exponent| (power(exponent), human::duration(power(exponent))))
        .collect();
    Scale {
        kind: ScaleKind::Log,
        ticks,
        ..Scale::linear(Unit::Time, power(low) * 0.7, power(high))
    }
}
