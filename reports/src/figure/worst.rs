//! The figures of `isrlab worst`: the ranking as bars, and a map of the first fault of a pair against the second.

use std::collections::BTreeMap;

use isrlab_runner::worst::{Kind, Role};
use isrlab_runner::{Explained, Plan, RankedRun, Ranking, RankingRow};
use itertools::Itertools;

use super::chart::heat;
use super::lanes::{FULL_BAR, bars};
use super::model::{ALL, BLUE, ColourBar, Data, Figure, FigureRow, INK, Panel, Series, VERMILION};
use super::scale::Scale;
use crate::{human, ranking};

/// The most rows of the chart. With `--vary`, these are the best combinations.
const ROWS_MAX: usize = 24;
/// The most maps: one for each of the first combinations.
const MAPS_MAX: usize = 4;
/// The x axis is this many times the longest bar, which leaves room for its label.
const AXIS_FACTOR: f64 = 2.0;
/// The colour bar has this many steps. It ends at twice the length of a fault, because only a bug lasts longer.
const COLOUR_STEPS: u32 = 4;
/// Above this fraction of the colour bar, a cell is dark enough for white text.
const DARK_FRACTION: f64 = 0.55;

/// The name in the legend, and the colour, of a run that lost records or never recovered.
fn violation_style(run: &RankedRun) -> Option<(&'static str, &'static str)> {
    match &run.violation {
        None => None,
        Some(violation) if violation.is_unpromised => {
            Some(("a loss that Kafka does not promise to prevent", "#f5c55f"))
        }
        Some(_) => Some(("a loss, or no recovery", VERMILION)),
    }
}

/// Builds the chart and the map, as far as they have data.
pub(super) fn figures(plan: &Plan, ranking: &Ranking) -> Vec<Figure> {
    [chart(plan, ranking), map(plan, ranking)]
        .into_iter()
        .flatten()
        .collect()
}

/// Builds a bar for each row of the table and each profile, below the name of its fault.
fn chart(plan: &Plan, ranking: &Ranking) -> Option<Figure> {
    let in_order = ranking
        .rows
        .iter()
        .sorted_by_key(|row| plan.axes.is_empty() && row.worst.run.is_unpromised());
    let rows = in_order.take(ROWS_MAX).collect_vec();
    let outages = rows
        .iter()
        .flat_map(|row| row.runs())
        .map(|shown| shown.highest.damage.outage_ms);
    let longest_ms = outages.reduce(f64::max)?;

    let mut caption = vec![
        "Each bar has the highest values of its faults. Lost and failed records rank before outages."
            .to_owned(),
    ];
    if rows.len() < ranking.rows.len() {
        caption.push(format!(
            "{} worse combinations are left out.",
            ranking.rows.len() - rows.len()
        ));
    }
    Some(Figure {
        name: "ranking".to_owned(),
        title: if plan.axes.is_empty() {
            "the worst faults"
        } else {
            "the worst fault of each combination"
        }
        .to_owned(),
        x_title: "longest outage of a partition".to_owned(),
        x_range: (0.0, AXIS_FACTOR * longest_ms.max(1e3)),
        panels: vec![Panel {
            rows: rows.iter().map(|row| bars_of(plan, row)).collect(),
            ..Panel::default()
        }],
        caption,
        ..Figure::default()
    })
}

fn bars_of(plan: &Plan, row: &RankingRow) -> FigureRow {
    let partition = ranking::partition(plan, &row.worst);
    let mut title = human::joined(partition, ": ", &ranking::label(plan, row));
    let mut lanes = vec![String::new(); row.runs().len()];
    if plan.axes.is_empty() {
        let names = row
            .runs()
            .iter()
            .map(|shown| ranking::combination(plan, shown.run.cell));
        lanes = names.collect();
    } else {
        title = format!(
            "{}: {title}",
            ranking::combination(plan, row.worst.run.cell)
        );
    }

    let series =
        row.runs()
            .iter()
            .enumerate()
            .flat_map(|(lane, Explained { highest: run, .. })| {
                let (name, colour) = violation_style(run).unwrap_or(("an outage", BLUE));
                let span = (0.0, run.damage.outage_ms);
                let label = Data::Label {
                    beside: span,
                    lane: lane as f64,
                    text: ranking::harm(run),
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

/// The worst run of each first fault and each kind of second fault.
type WorstPairs<'a> = BTreeMap<((Role, Kind), Kind), &'a RankedRun>;

/// Builds a map for each combination; `None` without pairs.
fn map(plan: &Plan, ranking: &Ranking) -> Option<Figure> {
    let mut maps: Vec<(usize, WorstPairs<'_>)> = Vec::new();
    for (&combination, runs) in ranking.runs.iter().take(MAPS_MAX) {
        let mut worst = WorstPairs::new();
        // A violated guarantee is worse than any loss that Kafka allows.
        for run in runs
            .iter()
            .sorted_by_key(|run| run.violation.is_none() || run.is_unpromised())
        {
            let case = plan.case(run.cell);
            if let Some(pair) = &case.pair {
                worst.entry((case.first(), pair.kind())).or_insert(run);
            }
        }
        maps.push((combination, worst));
    }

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
        let cells = worst.iter().map(|((first, second), run)| {
            let column = seconds.partition_point(|other| other < second);
            let lane = firsts.partition_point(|other| other < first);
            map_cell((column as f64, lane as f64), run, end_ms)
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
        .filter_map(|run| violation_style(run));
    let legend = styles
        .unique()
        .map(|(name, colour)| Series::new(name, colour, Data::Spans(ALL, Vec::new())));
    let fractions = (0..=COLOUR_STEPS).map(|step| f64::from(step) / f64::from(COLOUR_STEPS));
    let mut caption = vec![
        "Each cell has the worst run over all targets and start times of the second fault. An empty cell has no pair.".to_owned(),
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
    if ranking.runs.len() > MAPS_MAX {
        caption.push(format!(
            "{} more combinations are in worst.csv.",
            ranking.runs.len() - MAPS_MAX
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

/// Builds the cell of a run. The colour bar ends at `end_ms`.
fn map_cell(at: (f64, f64), run: &RankedRun, end_ms: f64) -> Series {
    let outage_ms = run.damage.outage_ms;
    let fraction = (outage_ms / end_ms).min(1.0);
    let (colour, is_dark) = match violation_style(run) {
        Some((_, colour)) => (colour.to_owned(), !run.is_unpromised()),
        None => (heat(fraction), fraction > DARK_FRACTION),
    };
    let text = if run.damage.lost > 0.0 {
        "loss".to_owned()
    } else {
        format!(
            "{}{:.0} s",
            if run.is_open { "≥" } else { "" },
            outage_ms / 1e3
        )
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
