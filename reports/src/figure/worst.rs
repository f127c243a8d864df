//! The figures of `isrlab worst`: the ranking as bars, and a map of the first fault of a pair against the second.

use std::collections::BTreeMap;

use isrlab_runner::worst::{Kind, Role};
use isrlab_runner::{Plan, Ranking, Reading, Tally};
use isrlab_sim::summary::MetricId;
use isrlab_sim::summary::metric::MetricUnit;
use itertools::Itertools;

use super::chart::heat;
use super::lanes::{FULL_BAR, bars};
use super::model::{ALL, BLUE, ColourBar, Data, Figure, FigureRow, INK, Panel, Series, VERMILION};
use super::scale::Scale;
use crate::{human, ranking};

/// The most rows of the chart. With `--vary`, these are the best combinations.
const ROWS_MAX: usize = 48;
/// The most maps: one for each of the first combinations.
const MAPS_MAX: usize = 4;
/// The x axis is this many times the longest bar, which leaves room for its label.
const AXIS_FACTOR: f64 = 1.4;
/// The colour bar has this many steps. It ends at twice the length of a fault, because only a bug lasts longer.
const COLOUR_STEPS: u32 = 4;
/// Above this fraction of the colour bar, a cell is dark enough for white text.
const DARK_FRACTION: f64 = 0.55;

/// Returns the most records that a run of a tally lost; `None` without a loss.
fn loss(ranking: &Ranking, tally: &Tally) -> Option<Reading> {
    let lost = tally.values[ranking.column_of(MetricId::RecordsLost)?];
    // A larger loss that Kafka allows must not hide one that fails.
    let lost = lost.filter(|lost| lost.value > 0.0)?;
    Some(Reading {
        is_unpromised: lost.is_unpromised && !tally.has_failed_loss(),
        ..lost
    })
}

/// Returns the name in the legend, and the colour, of a loss.
fn loss_style(lost: Reading) -> (&'static str, &'static str) {
    if lost.is_unpromised {
        ("with a loss that Kafka allows", "#f5c55f")
    } else {
        ("with a loss", VERMILION)
    }
}

/// Builds the chart and the map, as far as they have data.
pub(super) fn figures(plan: &Plan, ranking: &Ranking) -> Vec<Figure> {
    [chart(plan, ranking), map(plan, ranking)]
        .into_iter()
        .flatten()
        .collect()
}

/// Builds a bar for each row of the table and each profile, below the name of its fault. It shows the table's first time.
fn chart(plan: &Plan, ranking: &Ranking) -> Option<Figure> {
    let mut columns = ranking.columns.iter();
    let column =
        columns.position(|column| column.metric.metric().unit == MetricUnit::Milliseconds)?;
    let rows = &ranking.rows[..ranking.rows.len().min(ROWS_MAX)];
    let times = rows
        .iter()
        .flatten()
        .filter_map(|tally| tally.values[column]);
    let longest_ms = times.map(|time| time.value).reduce(f64::max)?;

    let mut caption = vec!["The bars have the order and the values of the table.".to_owned()];
    if rows.len() < ranking.rows.len() {
        caption.push(format!(
            "Its last {} are left out.",
            human::counted(ranking.rows.len() - rows.len(), "row")
        ));
    }
    Some(Figure {
        name: "ranking".to_owned(),
        title: if plan.axes.is_empty() {
            "the worst faults"
        } else {
            "the worst of each combination"
        }
        .to_owned(),
        x_title: ranking::title(&ranking.columns[column]),
        x_range: (0.0, AXIS_FACTOR * longest_ms.max(1e3)),
        panels: vec![Panel {
            rows: rows
                .iter()
                .map(|row| bars_of(plan, ranking, row, column))
                .collect(),
            ..Panel::default()
        }],
        caption,
        ..Figure::default()
    })
}

fn bars_of(plan: &Plan, ranking: &Ranking, row: &[Tally], column: usize) -> FigureRow {
    let names = row
        .iter()
        .map(|tally| ranking::combination(plan, tally.worst.cell));
    let (title, lanes) = if plan.axes.is_empty() {
        (row[0].worst.fault.clause(), names.collect())
    } else {
        (names.collect(), vec![String::new()])
    };

    let times = row
        .iter()
        .enumerate()
        .filter_map(|(lane, tally)| Some((lane, tally, tally.values[column]?)));
    let series = times.flat_map(|(lane, tally, time)| {
        let (name, colour) = loss(ranking, tally).map_or(("without a loss", BLUE), loss_style);
        let span = (0.0, time.value);
        let label = Data::Label {
            beside: span,
            lane: lane as f64,
            text: ranking::value(&ranking.columns[column], time),
        };
        [
            bars(name, colour, lane, FULL_BAR, vec![span]),
            Series::new("", INK, label),
        ]
    });
    FigureRow::new(&title, Scale::categories(lanes), series)
}

/// Returns a label that fits below a column of the map.
fn column_label(kind: Kind) -> &'static str {
    match kind {
        Kind::Crash => "crash",
        Kind::Shutdown | Kind::RollingRestart => "shut down",
        Kind::Pause => "pause",
        Kind::PowerLoss => "power loss",
        Kind::DiskLoss => "disk loss",
        Kind::SlowDisk => "slow disk",
        Kind::Isolation => "cut from all",
        Kind::CutFromBrokers => "cut from peers",
        Kind::CutFromController => "cut from ctrl.",
        Kind::CutFromClients => "cut from apps",
    }
}

/// The pairs with each first fault and each kind of second fault.
type WorstPairs = BTreeMap<((Role, Kind), Kind), Tally>;

/// Builds a map for each combination; `None` without pairs.
fn map(plan: &Plan, ranking: &Ranking) -> Option<Figure> {
    let pairs = ranking
        .tallies
        .iter()
        .filter_map(|(&(fault, combination), tally)| {
            let (_, kind, _) = fault.second?;
            Some(((combination, (fault.first, kind)), tally))
        });
    let mut maps: BTreeMap<usize, WorstPairs> = BTreeMap::new();
    for ((combination, cell), tallies) in pairs.into_group_map() {
        maps.entry(combination)
            .or_default()
            .insert(cell, ranking.sum(tallies)?);
    }
    let combinations = maps.len();
    let maps = maps.into_iter().take(MAPS_MAX).collect_vec();

    let keys = maps.iter().flat_map(|(_, worst)| worst.keys().copied());
    let firsts = keys
        .clone()
        .map(|(first, _)| first)
        .sorted()
        .dedup()
        .collect_vec();
    let seconds = keys
        .map(|(_, second)| second)
        .sorted()
        .dedup()
        .collect_vec();
    if firsts.is_empty() {
        return None;
    }

    let end_ms = 2.0 * plan.cases(0).ok()?.length.as_millis() as f64;
    let y_labels = firsts
        .iter()
        .map(|(role, kind)| format!("{}: {}", role.name(), kind.name().replace('-', " ")));
    let y = Scale::categories(y_labels);
    let panels = maps.iter().map(|(combination, worst)| {
        let cells = worst.iter().map(|((first, second), tally)| {
            let column = seconds.partition_point(|other| other < second);
            let lane = firsts.partition_point(|other| other < first);
            map_cell((column as f64, lane as f64), ranking, tally, end_ms)
        });
        Panel {
            title: ranking::combination(plan, *combination),
            rows: vec![FigureRow::new("first fault", y.clone(), cells)],
            ..Panel::default()
        }
    });

    let styles = maps
        .iter()
        .flat_map(|(_, worst)| worst.values())
        .filter_map(|tally| loss(ranking, tally).map(loss_style));
    let legend = styles
        .unique()
        .map(|(name, colour)| Series::new(name, colour, Data::Spans(ALL, Vec::new())));
    let fractions = (0..=COLOUR_STEPS).map(|step| f64::from(step) / f64::from(COLOUR_STEPS));
    let mut caption = vec![
        "Each cell has the longest outage over all targets and start times of the second fault, or any loss. An empty cell has no pair.".to_owned(),
    ];
    let short_words = seconds.iter().filter_map(|kind| match kind {
        Kind::CutFromBrokers => Some("Peers are the other brokers."),
        Kind::CutFromController => Some("Ctrl. is the controller."),
        Kind::CutFromClients => Some("Apps are the clients."),
        _ => None,
    });
    caption.extend(
        short_words
            .map(str::to_owned)
            .reduce(|all, next| all + " " + &next),
    );
    if combinations > MAPS_MAX {
        caption.push(format!(
            "{} more combinations are in worst.csv.",
            combinations - MAPS_MAX
        ));
    }

    Some(Figure {
        name: "pairs".to_owned(),
        title: "the worst run of each pair of faults".to_owned(),
        x: Scale::categories(seconds.iter().map(|&kind| column_label(kind).to_owned())),
        x_title: "second fault".to_owned(),
        x_range: (-0.5, seconds.len() as f64 - 0.5),
        has_categories: true,
        colour_bar: Some(ColourBar {
            title: "longest outage of a partition".to_owned(),
            ticks: fractions
                .map(|fraction| (fraction, human::duration(fraction * end_ms)))
                .collect(),
        }),
        legend: legend.collect(),
        panels: panels.collect(),
        caption,
        ..Figure::default()
    })
}

/// Builds the cell of some pairs. The colour bar ends at `end_ms`.
fn map_cell(at: (f64, f64), ranking: &Ranking, tally: &Tally, end_ms: f64) -> Series {
    let outage = ranking
        .column_of(MetricId::UnavailableMsMax)
        .and_then(|column| tally.values[column]);
    let outage_ms = outage.map_or(0.0, |outage| outage.value);
    let fraction = (outage_ms / end_ms).min(1.0);
    let bound = if outage.is_some_and(|outage| outage.is_lower_bound) {
        "≥"
    } else {
        ""
    };
    let (text, colour, is_dark) = match loss(ranking, tally) {
        Some(lost) => (
            "loss".to_owned(),
            loss_style(lost).1.to_owned(),
            !lost.is_unpromised,
        ),
        None => (
            format!("{bound}{:.0} s", outage_ms / 1e3),
            heat(fraction),
            fraction > DARK_FRACTION,
        ),
    };

    let cell = Data::Cell {
        at,
        value: Some(outage_ms),
        text,
        is_dark,
        is_marked: false,
    };
    Series::new("", &colour, cell)
}
