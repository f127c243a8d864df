//! The whole cluster over time: throughput, the waits of producers, and unhealthy partitions.

use super::{
    Area, Course, Data, Detail, Figure, Look, Mark, Panel, Scale, Shape, Sign, Source, Spread, Unit, bands,
    ms,
};
use crate::document::human;
use crate::recording::RunRecording;
use isrlab_sim::history::Interval;

const LOST: Look = Look::of("bad", Shape::Cross);
/// Shorter waits are drawn at this height, in milliseconds.
const WAIT_MS_MIN: f64 = 0.1;

/// A line: its name, its colour, and its value in an interval of some seconds.
type Series = (&'static str, &'static str, fn(&Interval, f64) -> Option<f64>);

/// The title of each area, and its lines. The first one is wide, so that it is seen under an equal one.
const AREAS: [(&str, &[Series]); 3] = [
    (
        "records per second",
        &[
            ("offered", "c5", |own, seconds| Some(own.offered as f64 / seconds)),
            ("acknowledged", "c6", |own, seconds| Some(own.acknowledged as f64 / seconds)),
        ],
    ),
    (
        "produce latency of the records offered at that time",
        &[
            ("max latency", "c3", |own, _| {
                own.wait_mean().map(|_| ms(own.wait_max.as_nanos()).max(WAIT_MS_MIN))
            }),
            ("mean latency", "c2", |own, _| own.wait_mean().map(|mean| ms(mean.as_nanos()).max(WAIT_MS_MIN))),
        ],
    ),
    (
        "partitions",
        &[
            ("under-replicated", "c4", |own, _| Some(own.partitions.under_replicated.into())),
            ("not writable", "c0", |own, _| Some(own.partitions.unavailable.into())),
            ("offline", "c1", |own, _| Some(own.partitions.offline.into())),
        ],
    ),
];

pub fn figure(source: &Source<'_>) -> Option<Figure> {
    let all = || source.groups.iter().map(|(_, _, run)| *run);
    let range = |area: usize| {
        let values =
            all().flat_map(|run| AREAS[area].1.iter().flat_map(|series| points(run, series).1)).flatten();
        values.fold((f64::MAX, 0.0), |(low, high): (f64, f64), value| (low.min(value), high.max(value)))
    };
    let scales = [
        throughput_scale(all(), range(0).1),
        wait_scale(range(1)),
        Scale::even("", Unit::Count, 0.0, range(2).1.max(1.0) * 1.1),
    ];
    let panels = source.groups.iter().map(|(criteria, seed, run)| {
        let mut areas: Vec<Area> =
            AREAS.iter().zip(&scales).map(|(area, y)| self::area(run, area, y)).collect();
        let lost: u64 = run.losses.iter().map(|loss| loss.records).sum();
        if lost > 0 {
            let x: Vec<f64> =
                run.overview.iter().filter(|(_, own)| own.lost > 0).map(|(time, _)| ms(time.start)).collect();
            let data = Data::Points { y: vec![scales[0].high * 0.93; x.len()], x };
            areas[0].marks.push(Mark { name: "records lost".to_owned(), look: LOST, data });
        }
        let facts = (lost > 0)
            .then(|| human::plural(lost as f64, "acknowledged record lost", "acknowledged records lost"));
        Panel {
            title: criteria.clone(),
            facts: facts.unwrap_or_default(),
            choices: vec![("seed", seed.to_string())],
            is_on_paper: source.is_on_paper(*seed, 0),
            bands: bands(&run.faults, None),
            areas,
            steps: None,
        }
    });
    let panels: Vec<Panel> = panels.collect();
    let sign = |is_shown: bool, text: &str, look| is_shown.then(|| Sign { text: text.to_owned(), look });
    let key = [
        sign(all().any(|run| !run.losses.is_empty()), "records lost", LOST),
        sign(panels.iter().any(|panel| !panel.bands.is_empty()), "fault", Look::of("band", Shape::Band)),
    ];
    let interval = human::duration(ms(all().next()?.overview.interval.as_nanos()));
    Some(Figure {
        name: "overview".to_owned(),
        title: source.title("throughput, latency and partitions"),
        about: "For each run: records offered and acknowledged, produce latency, and unhealthy partitions."
            .to_owned(),
        x: Scale::virtual_time(source.recording.duration_ns),
        key: key.into_iter().flatten().collect(),
        columns: 1,
        panels,
        caption: source.caption(&format!(" Intervals of {interval}.")),
    })
}

/// The begin of each interval and the end of the last one, with the values from there on.
fn points(run: &RunRecording, (.., value): &Series) -> (Vec<f64>, Vec<Option<f64>>) {
    let mut points: Vec<_> = run
        .overview
        .iter()
        .map(|(time, own)| (ms(time.start), value(&own, ms(time.end - time.start) / 1e3)))
        .collect();
    points.extend(points.last().map(|&(_, last)| (ms(run.end_ns), last)));
    points.into_iter().unzip()
}

fn area(run: &RunRecording, (title, series): &(&str, &[Series]), scale: &Scale) -> Area {
    let marks = series.iter().enumerate().map(|(index, series)| {
        let (x, y) = points(run, series);
        let y = y.into_iter().map(|value| value.map(|value| value.min(scale.high))).collect();
        let look = Look::of(series.1, if index == 0 { Shape::Wide } else { Shape::Line });
        Mark { name: series.0.to_owned(), look, data: Data::Line { x, y, course: Course::Step } }
    });
    let is_cut =
        series.iter().flat_map(|series| points(run, series).1).flatten().any(|value| value > scale.high);
    let title = format!("{title}{}", if is_cut { " (peaks are cut off)" } else { "" });
    Area { title, height: 44.0, y: scale.clone(), detail: Detail::Always, marks: marks.collect() }
}

/// A backlog is acknowledged in one burst, which would flatten the rest: the scale ends at 3 times the offered rate.
fn throughput_scale<'a>(runs: impl Iterator<Item = &'a RunRecording>, highest: f64) -> Scale {
    let offered = runs.flat_map(|run| points(run, &AREAS[0].1[0]).1).flatten().fold(0.0, f64::max);
    Scale::even("", Unit::Count, 0.0, (highest * 1.2).min(offered * 3.0))
}

/// A logarithmic scale over whole powers of ten.
fn wait_scale((low, high): (f64, f64)) -> Scale {
    let high = libm::log10(high.max(10.0)).ceil() as i32;
    let low = (libm::log10(low).floor().min(0.0) as i32).min(high - 1);
    let power = |exponent: i32| libm::pow(10.0, exponent.into());
    let ticks = (low..=high)
        .rev()
        .step_by(1 + (high - low) as usize / 4)
        .map(|exponent| (power(exponent), human::duration(power(exponent))));
    let mut ticks: Vec<_> = ticks.collect();
    ticks.reverse();
    Scale { spread: Spread::Ratio, ticks, ..Scale::even("", Unit::Time, power(low) * 0.7, power(high)) }
}
