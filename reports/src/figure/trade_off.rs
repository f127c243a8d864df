//! A sweep's recovery time against its produce latency: one point per throttle, and one line for each
//! combination of the other varied keys.

use itertools::Itertools;

use super::{
    Data, Figure, Interpolation, Panel, Scale, ScaleKind, Shape, Style, Subplot, TRADE_OFF, Unit,
    palette, provenance,
};
use crate::grid::{Estimate, Grid};
use crate::group::grouped;
use crate::human;

const LINES_MAX: usize = 8;

/// Returns `None` unless the sweep plots `recovery_ms`, and it differs between cells.
/// The latency is the first plotted metric of producers, or else the 99th percentile. If that is
/// constant and the longest wait is not, it is the longest wait.
pub fn figure(grid: &Grid<'_>) -> Option<Figure> {
    let (plan, cells) = (&grid.results.plan, &grid.results.cells);
    let latencies = plan
        .plots
        .iter()
        .copied()
        .filter(|name| name.starts_with("produce_"));
    let latency = latencies
        .chain(["produce_latency_p99_ms", "produce_wait_ms_max"])
        .find(|name| grid.differs(name))
        .unwrap_or("produce_latency_p99_ms");
    let recovery = grid
        .metrics()
        .into_iter()
        .find(|&name| name == "recovery_ms" && grid.differs(name))?;
    let throttle = (plan.axes.iter()).rposition(|axis| axis.key().ends_with("throttled.rate"));
    let along = throttle.or(grid.keys.len().checked_sub(1))?;
    let (key, order) = (&grid.keys[along], grid.keys[along].ascending());
    let points = cells.iter().filter_map(|cell| {
        let point = grid.point(cell);
        let others = grid.keys.iter().zip(&point).enumerate();
        let others = others.filter(|(position, _)| *position != along);
        let others =
            others.map(|(_, (key, &value))| format!("{} {}", key.title, key.values[value]));
        let profile = (plan.profiles.len() > 1).then(|| cell.profile.to_owned());
        let line = profile.into_iter().chain(others).join(", ");
        Some((
            line,
            (
                point[along],
                Estimate::of(cell, recovery).value?,
                Estimate::of(cell, latency).value?,
            ),
        ))
    });
    let mut lines = grouped(points);
    lines.truncate(LINES_MAX);
    let shown = || lines.iter().flat_map(|(_, points)| points);
    let x_scale = time_scale(shown().map(|point| point.1))?.titled(&grid.title(recovery));
    let y_scale = time_scale(shown().map(|point| point.2))?;
    let mut caption = format!("Each point is labelled with its {}. ", key.title);
    let omitted = cells.len() - shown().count();
    if omitted > 0 {
        caption += &format!(
            "Not shown: {} in which the replicas were not in sync at the end, or beyond {LINES_MAX} lines. ",
            human::counted(omitted, "cell")
        );
    }
    caption += &provenance(plan, &human::seeds(plan.seeds.first, plan.seeds.count));
    let labels = Data::Labels {
        x: shown().map(|point| point.1).collect(),
        y: shown().map(|point| point.2).collect(),
        texts: shown().map(|point| key.values[point.0].clone()).collect(),
    };
    // Shorter names come first, so that numbers ascend.
    lines.sort_by_key(|(name, _)| (name.len(), name.clone()));
    let (mut marks, mut legend) = (Vec::new(), Vec::new());
    for (index, (name, mut points)) in lines.into_iter().enumerate() {
        points.sort_by_key(|point| order.iter().position(|&value| value == point.0));
        let style = palette::series(index);
        let (x, y): (Vec<f64>, Vec<f64>) = points.iter().map(|&(_, x, y)| (x, y)).unzip();
        let line = Data::Line {
            x,
            y: y.iter().copied().map(Some).collect(),
            interpolation: Interpolation::Linear,
        };
        marks.push(style.mark("", line));
        legend.extend((!name.is_empty()).then(|| style.labelled(name)));
    }
    marks.push(Style::new("ink", Shape::Dot).mark("", labels));
    Some(Figure {
        name: TRADE_OFF.into(),
        title: format!(
            "{}: recovery time against produce latency",
            plan.scenario.name()
        ),
        description: format!(
            "Recovery time against produce latency, for each {}.",
            key.title
        ),
        x: x_scale,
        legend,
        columns: 1,
        panels: vec![Panel {
            subplots: vec![Subplot::new(grid.title(latency), 170.0, y_scale, marks)],
            in_svg: true,
            ..Panel::default()
        }],
        caption,
    })
}

/// Returns an axis with room for labels. It is logarithmic if the values span a factor of more than 20.
fn time_scale(values_ms: impl Iterator<Item = f64>) -> Option<Scale> {
    let (low, high) = values_ms.minmax().into_option()?;
    if low <= 0.0 || high <= 20.0 * low {
        return Some(Scale::linear(Unit::Time, 0.0, high * 1.12));
    }
    let (low, high) = (low / 1.5, high * 1.8);
    const ROUND_MS: [f64; 12] = [
        0.1, 1.0, 10.0, 1e2, 1e3, 1e4, 6e4, 6e5, 3.6e6, 2.16e7, 8.64e7, 6.048e8,
    ];
    let ticks = ROUND_MS.into_iter().filter(|ms| (low..=high).contains(ms));
    Some(Scale {
        kind: ScaleKind::Log,
        ticks: ticks.map(|ms| (ms, human::duration(ms))).collect(),
        ..Scale::linear(Unit::Time, low, high)
    })
}
