//! The timeline: who led, who was in the ISR, and how far the others were behind.

use super::{
    Area, Course, Data, Detail, Figure, LIMIT, Look, Mark, Panel, Scale, Shape, Sign, Source, StepColumn,
    Steps, Unit, all_ms, bands, ms, palette,
};
use crate::document::human;
use crate::recording::{self, LagLimit, PartitionRecording, Recording, RunRecording, Samples, Story};

const LANE: f64 = 10.6;
const STALE_LEADER: &str = "believes it leads";
const UNCOMMITTED: &str = "not committed (LEO − HW)";
/// The scale ends at this many times the limit, so that the limit stays visible.
const LIMITS_MAX: f64 = 8.0;

pub fn figure(source: &Source<'_>) -> Option<Figure> {
    let recording = source.recording;
    let mut panels = Vec::new();
    for (index, name) in recording.partitions.iter().enumerate() {
        for (criteria, seed, run) in &source.groups {
            let Some(partition) = run.partitions.get(index).filter(|found| !found.samples.at.is_empty())
            else {
                continue;
            };
            let mut panel = panel(recording, criteria, run, partition);
            panel.choices = vec![("seed", seed.to_string()), ("partition", name.to_string())];
            // Only the page can choose a partition: on paper each says whose it is.
            panel.is_on_paper = source.is_on_paper(*seed, index);
            panels.push(panel);
        }
    }
    if panels.is_empty() || !is_about_the_isr(source) {
        return None;
    }
    share_scales(&mut panels);
    // Without a fault, only the lag in records shows whether the followers kept up.
    if panels.iter().all(|panel| panel.bands.is_empty()) && recording.partitions_changed > 0 {
        let areas = panels.iter_mut().flat_map(|panel| &mut panel.areas[2..]);
        for area in areas.filter(|area| area.detail == Detail::More) {
            area.detail = Detail::Far;
            area.marks.retain(|mark| mark.name != UNCOMMITTED);
        }
    }
    let shown = source.groups.iter().filter(|(_, seed, _)| source.is_on_paper(*seed, 0)).count().max(1);
    let shown = panels.iter().filter(|panel| panel.is_on_paper).count().div_ceil(shown);
    let more = recording.partitions_changed.saturating_sub(shown);
    let left_out = match (recording.partitions_total, more) {
        (total, _) if total <= shown => String::new(),
        (total, 0) => format!(" Shown: {shown} of {total} partitions; the ISR of the others never changed."),
        (total, more) => {
            let worst = if shown == 1 { "the one" } else { "those" };
            format!(
                " Shown: {shown} of {total} partitions, {worst} with the most ISR changes; {more} more had changes."
            )
        }
    };
    let limit = panels.iter().flat_map(|panel| &panel.areas).flat_map(|area| &area.marks);
    let limit =
        limit.filter(|mark| matches!(mark.data, Data::Level { .. })).map(|mark| mark.name.clone()).next();
    let sign = |text: &str, colour, shape| Sign { text: text.to_owned(), look: Look::of(colour, shape) };
    let mut key = vec![
        sign("in the ISR", "c0", Shape::Box),
        sign("leads", "ink", Shape::Bar),
        sign("left the ISR", "bad", Shape::Down),
        sign("rejoined", "good", Shape::Up),
    ];
    if panels.iter().flat_map(|panel| &panel.areas[0].marks).any(|mark| mark.name == STALE_LEADER) {
        key.insert(2, sign(STALE_LEADER, "bad", Shape::Bar));
    }
    key.extend(limit.map(|name| Sign { text: name, look: LIMIT }));
    if panels.iter().any(|panel| !panel.bands.is_empty()) {
        key.push(sign("fault", "band", Shape::Band));
    }
    Some(Figure {
        name: "timeline".to_owned(),
        title: source.title("leaders, ISR and follower lag"),
        about: "For each run: which broker led, which replicas were in the in-sync replica set, and how far followers \
                were behind."
            .to_owned(),
        x: Scale::virtual_time(recording.duration_ns),
        key,
        columns: 1,
        panels,
        caption: source.caption(&left_out),
    })
}

/// Gives the lags of all panels the same scales, so that the panels can be compared.
fn share_scales(panels: &mut [Panel]) {
    for (index, unit) in [(1, Unit::Time), (1, Unit::Count), (2, Unit::Count)] {
        let scales = panels.iter_mut().map(|panel| &mut panel.areas[index].y);
        let scales: Vec<&mut Scale> = scales.filter(|scale| scale.unit == unit).collect();
        let high = scales.iter().map(|scale| scale.high).fold(0.0, f64::max);
        scales.into_iter().for_each(|scale| scale.high = high);
    }
}

/// Where mirrors and share groups are the subject, a timeline in which nothing happens is left out.
fn is_about_the_isr(source: &Source<'_>) -> bool {
    let has_other_subject = source.groups.iter().any(|(_, _, run)| run.lags_total + run.stamps_total > 0);
    !has_other_subject || source.recording.partitions_changed > 0
}

fn panel(recording: &Recording, criteria: &str, run: &RunRecording, partition: &PartitionRecording) -> Panel {
    let samples = &partition.samples;
    let facts = match partition.first_shrink_ns {
        None => "no replica left the ISR".to_owned(),
        Some(first) => format!(
            "{}, {}, the first at {}",
            human::plural(partition.shrinks as f64, "shrink", "shrinks"),
            human::plural(partition.expands as f64, "expand", "expands"),
            human::time(ms(first))
        ),
    };
    let steps = steps(samples, &partition.steps);
    let mut areas = vec![
        lanes(samples, &partition.story, run.end_ns),
        lag_area(run.limit, partition),
        records_area(samples),
    ];
    areas[0].marks.extend(partition.stale_leaders.iter().map(|&(from, until, broker)| {
        let lane = samples.replicas.iter().position(|replica| replica.broker == broker);
        let data = Data::Spans { lane, spans: vec![(ms(from), ms(until))] };
        Mark { name: STALE_LEADER.to_owned(), look: Look::of("bad", Shape::Bar), data }
    }));
    if steps.is_some() {
        areas.extend([exact_lag_area(samples, &partition.steps), offsets_area(samples, &partition.steps)]);
    }
    let title = match recording.partitions_total {
        0 | 1 => criteria.to_owned(),
        _ => {
            let index = run.partitions.iter().position(|known| std::ptr::eq(known, partition)).unwrap_or(0);
            format!("{criteria}, {}", recording.partitions[index])
        }
    };
    Panel { title, facts, bands: bands(&run.faults, None), areas, steps, ..Panel::default() }
}

/// From when to when each value of a series held.
pub(super) fn spans<T: Copy + PartialEq>(
    moves: impl Iterator<Item = (u64, T)>,
    wanted: T,
    end_ns: u64,
) -> Vec<(f64, f64)> {
    let moves: Vec<(u64, T)> = moves.collect();
    let mut found: Vec<(f64, f64)> = Vec::new();
    for (index, (from, value)) in moves.iter().enumerate() {
        let to = moves.get(index + 1).map_or(end_ns, |(next, _)| *next);
        match found.last_mut() {
            _ if *value != wanted || to < *from => {}
            Some((_, end)) if *end == ms(*from) => *end = ms(to),
            _ => found.push((ms(*from), ms(to))),
        }
    }
    found
}

pub(super) fn lanes(samples: &Samples, story: &Story, end_ns: u64) -> Area {
    let mut marks = Vec::new();
    for (lane, replica) in samples.replicas.iter().enumerate() {
        let mut add =
            |name: &str, look: Look, data: Data| marks.push(Mark { name: name.to_owned(), look, data });
        let spans_of = |is_in| spans(replica.isr.iter().copied(), Some(is_in), end_ns);
        let colour = palette::broker(replica.broker).colour;
        add(
            "in the ISR",
            Look::of(colour, Shape::Box),
            Data::Spans { lane: Some(lane), spans: spans_of(true) },
        );
        add("out", Look::of("bad", Shape::Hatch), Data::Spans { lane: Some(lane), spans: spans_of(false) });
        let leads = if story.leaders.len() > 1 {
            spans(
                story.leaders.iter().map(|(at, leader)| (*at, *leader == Some(replica.broker))),
                true,
                end_ns,
            )
        } else {
            // Only a simulated controller reports each change.
            let sampled = samples.leader.iter().map(|leader| *leader == replica.broker);
            spans(samples.at.iter().copied().zip(sampled), true, end_ns)
        };
        add("leads", Look::of("ink", Shape::Bar), Data::Spans { lane: Some(lane), spans: leads });
        let moved = |joined: bool| {
            // The first entry is how the run began.
            let moves = replica
                .isr
                .windows(2)
                .filter(|pair| pair[1].1 == Some(joined) && (joined || pair[0].1.is_some()));
            let x: Vec<f64> = moves.map(|pair| ms(pair[1].0)).collect();
            Data::Points { y: vec![lane as f64; x.len()], x }
        };
        add("left the ISR", Look::of("bad", Shape::Down), moved(false));
        add("rejoined", Look::of("good", Shape::Up), moved(true));
    }
    marks.retain(|mark| !matches!(&mark.data, Data::Points { x, .. } if x.is_empty()));
    let mut labels: Vec<String> =
        samples.replicas.iter().map(|replica| format!("broker {}", replica.broker)).collect();
    if !story.unwritable.is_empty() {
        let spans = story.unwritable.iter().map(|(from, to, _)| (ms(*from), ms(*to))).collect();
        let (look, lane) = (Look::of("bad", Shape::Box), Some(labels.len()));
        marks.push(Mark { name: "not writable".to_owned(), look, data: Data::Spans { lane, spans } });
        labels.push("no writes".to_owned());
    }
    Area {
        title: String::new(),
        height: LANE * labels.len() as f64,
        y: Scale::lanes(labels),
        detail: Detail::Always,
        marks,
    }
}

fn broker_line(samples: &Samples, slot: usize, x: Vec<f64>, y: Vec<Option<f64>>, course: Course) -> Mark {
    let broker = samples.replicas[slot].broker;
    Mark {
        name: format!("broker {broker}"),
        look: palette::broker(broker),
        data: Data::Line { x, y, course },
    }
}

/// The lag that decides about the ISR.
fn lag_area(limit: LagLimit, partition: &PartitionRecording) -> Area {
    let samples = &partition.samples;
    let (title, unit, limit, name) = match limit {
        LagLimit::Milliseconds(limit) => {
            ("time since caught up", Unit::Time, limit, "replica.lag.time.max.ms")
        }
        LagLimit::Records(limit) => {
            ("records behind the leader", Unit::Count, limit as f64, "replica.lag.max.messages")
        }
    };
    let mut marks: Vec<Mark> = Vec::new();
    let mut most = 0.0_f64;
    for (slot, replica) in samples.replicas.iter().enumerate() {
        let value = |at: usize| match unit {
            Unit::Time => replica.lag_ms[at].map(|lag| lag as f64),
            _ => Some(replica.lag_messages[at] as f64),
        };
        let lag = |at: usize| if samples.leader[at] == replica.broker { None } else { value(at) };
        let lags: Vec<Option<f64>> = (0..samples.at.len()).map(lag).collect();
        if lags.iter().all(Option::is_none) {
            continue;
        }
        most = lags.iter().flatten().copied().fold(most, f64::max);
        marks.push(broker_line(samples, slot, all_ms(&samples.at), lags, Course::Straight));
    }
    // A limit in records far above all lags would flatten them.
    let has_limit = unit == Unit::Time || limit <= 4.0 * most;
    let mut title = title.to_owned();
    let mut high = most.max(if unit == Unit::Count { 4.0 } else { 0.0 });
    if has_limit {
        marks.push(Mark { name: name.to_owned(), look: LIMIT, data: Data::Level { y: limit } });
        if limit > 0.0 && most > LIMITS_MAX * limit {
            high = LIMITS_MAX * limit;
            let most = if unit == Unit::Time { human::duration(most) } else { human::count(most) };
            title += &format!(" (up to {most})");
        }
        high = high.max(limit);
    }
    Area { title, height: 44.0, y: Scale::even("", unit, 0.0, high * 1.08), detail: Detail::Far, marks }
}

fn records_area(samples: &Samples) -> Area {
    let x = all_ms(&samples.at);
    let uncommitted = samples.leo.iter().zip(&samples.hw).map(|(leo, hw)| Some((leo - hw) as f64)).collect();
    let mut marks = vec![Mark {
        name: UNCOMMITTED.to_owned(),
        look: Look { colour: "soft", shape: Shape::Line, dash: &[1.0, 2.0] },
        data: Data::Line { x: x.clone(), y: uncommitted, course: Course::Step },
    }];
    let mut most = 4.0_f64;
    for (slot, replica) in samples.replicas.iter().enumerate() {
        let lag = |at: usize| (samples.leader[at] != replica.broker).then(|| replica.lag_messages[at] as f64);
        let lags: Vec<Option<f64>> = (0..samples.at.len()).map(lag).collect();
        most = lags.iter().flatten().copied().fold(most, f64::max);
        if lags.iter().any(Option::is_some) {
            marks.push(broker_line(samples, slot, x.clone(), lags, Course::Step));
        }
    }
    let y = Scale::even("", Unit::Count, 0.0, most * 1.08);
    Area { title: "records behind the leader".to_owned(), height: 50.0, y, detail: Detail::More, marks }
}

/// What a step is by its number: an append, an ISR check, or the fetch of a replica.
const FETCH: i64 = 2;

/// The lag between fetches: it grows from what each fetch left.
fn exact_lag_area(samples: &Samples, steps: &recording::Steps) -> Area {
    let lines = (0..samples.replicas.len()).map(|slot| {
        let own = || (0..steps.at.len()).filter(move |&at| steps.kind[at] == FETCH + slot as i64);
        let since = own().map(|at| (steps.since[at] >= 0).then_some(steps.since[at] as f64)).collect();
        broker_line(samples, slot, own().map(|at| ms(steps.at[at])).collect(), since, Course::Grow)
    });
    let marks = lines.filter(|mark| !matches!(&mark.data, Data::Line { x, .. } if x.is_empty())).collect();
    let y = Scale::even("", Unit::Time, 0.0, 1.0);
    Area { title: "time since caught up".to_owned(), height: 44.0, y, detail: Detail::Near, marks }
}

fn offsets_area(samples: &Samples, steps: &recording::Steps) -> Area {
    let line = |name: &str, look: Look, kept: &dyn Fn(usize) -> bool, value: &dyn Fn(usize) -> i64| {
        let (mut x, mut y): (Vec<f64>, Vec<Option<f64>>) = Default::default();
        for at in (0..steps.at.len()).filter(|&at| kept(at)) {
            let value = Some(value(at) as f64);
            if y.last() != Some(&value) {
                x.push(ms(steps.at[at]));
                y.push(value);
            }
        }
        Mark { name: name.to_owned(), look, data: Data::Line { x, y, course: Course::Step } }
    };
    let hw = Look { colour: "soft", shape: Shape::Line, dash: &[1.0, 2.0] };
    let mut marks = vec![
        line("LEO", Look::of("ink", Shape::Line), &|_| true, &|at| steps.leo[at]),
        line("HW", hw, &|_| true, &|at| steps.hw[at]),
    ];
    for (slot, replica) in samples.replicas.iter().enumerate() {
        let is_own = |at: usize| steps.kind[at] == FETCH + slot as i64;
        let name = format!("broker {}", replica.broker);
        marks.push(line(&name, palette::broker(replica.broker), &is_own, &|at| steps.offset[at]));
    }
    marks.retain(|mark| !matches!(&mark.data, Data::Line { x, .. } if x.is_empty()));
    let y = Scale::even("", Unit::Count, 0.0, steps.leo.iter().copied().max().unwrap_or(0) as f64);
    Area {
        title: "offsets, as the leader knows them".to_owned(),
        height: 50.0,
        y,
        detail: Detail::Near,
        marks,
    }
}

fn steps(samples: &Samples, steps: &recording::Steps) -> Option<Steps> {
    if steps.at.is_empty() {
        return None;
    }
    let leader = samples.leader.first();
    let leader = samples.replicas.iter().position(|replica| Some(&replica.broker) == leader).unwrap_or(0);
    let mut kinds = vec![("append".to_owned(), leader, "ink"), ("ISR check".to_owned(), leader, "bad")];
    kinds.extend(samples.replicas.iter().enumerate().map(|(slot, replica)| {
        (format!("fetch of broker {}", replica.broker), slot, palette::broker(replica.broker).colour)
    }));
    let column = |title, unit, values: &[i64]| StepColumn { title, unit, values: values.to_vec() };
    Some(Steps {
        x: all_ms(&steps.at),
        spans: steps.spans.iter().map(|(from, to)| (ms(*from), ms(*to))).collect(),
        kinds,
        kind: steps.kind.iter().map(|kind| *kind as usize).collect(),
        columns: vec![
            column("from offset", Unit::Count, &steps.offset),
            column("records", Unit::Count, &steps.records),
            column("LEO", Unit::Count, &steps.leo),
            column("HW", Unit::Count, &steps.hw),
            column("since caught up", Unit::Time, &steps.since),
        ],
    })
}
