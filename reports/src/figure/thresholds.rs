//! The figures of `sweep --find`: the threshold over a varied key, and the runs from which it follows.

use std::ops::RangeInclusive;

use isrlab_runner::threshold::{Answer, Threshold};
use itertools::{Itertools, chain};

use super::model::{
    BLUE, Data, ErrorBar, Extent, Figure, FigureRow, GREY, INK, LINES, Marker, PALE_BLUE, Panel,
    Series,
};
use super::scale::Scale;
use crate::grid::{AxisQuantity, LOG_SCALE, round_numbers};
use crate::group::grouped;
use crate::human;
use crate::threshold::Thresholds;

/// A figure with more panels would not fit on a page.
const PANELS_MAX: usize = 6;
/// An axis of positive numbers is logarithmic if it spans this factor.
const LOG_SPAN_MIN: f64 = 5.0;
/// The largest factor between two round numbers, which is from 2 to 5.
const LOG_TICK_GAP_MAX: f64 = 2.5;
/// The free space at each end of an axis, as a share of its length.
const MARGIN: f64 = 0.04;
const CURVE_HEIGHT: f64 = 240.0;
const RUNS_HEIGHT: f64 = 90.0;
/// The more runs a point stands for, the heavier it looks. Later ones are drawn on top.
const WEIGHTS: [(RangeInclusive<u32>, &str, &str, Marker); 3] = [
    (1..=4, "1 to 4 runs", GREY, Marker::SmallDot),
    (5..=19, "5 to 19 runs", BLUE, Marker::Dot),
    (20..=u32::MAX, "20 or more runs", INK, Marker::LargeDot),
];

/// Builds the figures that have data.
pub(super) fn figures(thresholds: Thresholds<'_>) -> Vec<Figure> {
    chain!(curve(thresholds), runs(thresholds)).collect()
}

/// Places numbers on an axis, so that the lowest is at 0.
#[derive(Clone, Copy)]
struct Placement {
    range: Extent,
    is_logarithmic: bool,
}

impl Placement {
    /// Returns `None` without a number.
    fn of(numbers: impl Iterator<Item = f64>) -> Option<Self> {
        let (low, high) = numbers.minmax().into_option()?;
        Some(Placement {
            range: (low, high),
            is_logarithmic: low > 0.0 && high >= LOG_SPAN_MIN * low,
        })
    }

    /// Returns the position of a number, from 0 to 1.
    fn position(self, number: f64) -> f64 {
        match self.range {
            (low, high) if low == high => 0.5,
            (low, high) if self.is_logarithmic => libm::log(number / low) / libm::log(high / low),
            (low, high) => (number - low) / (high - low),
        }
    }

    fn round_numbers(self) -> Vec<f64> {
        let (low, high) = self.range;
        round_numbers(&[low, high], self.is_logarithmic)
    }

    /// Widens the range to round numbers, so that each point lies between two ticks. Also returns those ticks.
    fn with_round_ends(self) -> (Self, Vec<f64>) {
        let (low, high) = self.range;
        let mut ticks = self.round_numbers();
        let [first, second, ..] = ticks[..] else {
            return (self, ticks);
        };
        let last = ticks[ticks.len() - 1];

        let (below, above) = if self.is_logarithmic {
            let mut below = round_numbers(&[low / LOG_TICK_GAP_MAX, low], true);
            let above = round_numbers(&[high, high * LOG_TICK_GAP_MAX], true);
            (below.pop(), above.first().copied())
        } else {
            let step = second - first;
            (Some(first - step), Some(last + step))
        };
        ticks.splice(..0, below.filter(|_| low < first));
        ticks.extend(above.filter(|_| high > last));

        let range = (ticks[0], ticks[ticks.len() - 1]);
        (Placement { range, ..self }, ticks)
    }

    fn title(self, label: &str) -> String {
        format!(
            "{label}{}",
            if self.is_logarithmic { LOG_SCALE } else { "" }
        )
    }
}

/// Names the searched key for an axis that has its own values.
fn searched_label(thresholds: Thresholds<'_>) -> String {
    let producers = &thresholds.results.plan.scenario.file().producers;
    let key = AxisQuantity::new(thresholds.axis(), producers);
    match key.converted_column {
        Some(_) => thresholds.axis().key().to_owned(),
        None => key.label,
    }
}

/// Draws the threshold over the varied key with the most values. Each profile has a line, and the other keys have panels.
fn curve(thresholds: Thresholds<'_>) -> Option<Figure> {
    let plan = &thresholds.results.plan;
    let axes = plan.varied_axes().iter();
    let x_key = axes.position_max_by_key(|axis| axis.values().len())?;
    let key = AxisQuantity::new(&plan.axes[x_key], &plan.scenario.file().producers);

    let found = thresholds.all.iter();
    let numbers = found.filter_map(|threshold| thresholds.numbers(threshold));
    let numbers = numbers.flatten().collect_vec();
    let (y, ticks) = Placement::of(numbers.iter().copied())?.with_round_ends();
    let placed = |number: f64| (y.position(number), thresholds.format(number));
    let y_scale = Scale::Placed {
        ticks: ticks.into_iter().map(placed).collect(),
        values: numbers.into_iter().map(placed).collect(),
    };

    let (mut figure, xs) = over_key(&key);
    let by_panel = grouped(plan.first_cells().map(|cell| {
        let point = plan.point(cell).into_iter().take(plan.varied_axes().len());
        let others = point.enumerate().filter(|(index, _)| *index != x_key);
        let mut settings = others
            .map(|(_, (axis, value))| format!("{}={}", axis.key(), axis.values()[value].text()));
        (settings.join(", "), cell)
    }));
    for (title, cells) in by_panel.iter().take(PANELS_MAX) {
        let series = (0..plan.profiles.len()).flat_map(|profile| {
            let of_profile = cells.iter().skip(profile).step_by(plan.profiles.len());
            let points = xs.iter().zip(of_profile).map(|(&x, &cell)| {
                let numbers = thresholds.numbers(thresholds.at(cell));
                (x, numbers.map(|numbers| numbers.map(|at| y.position(at))))
            });
            let points = points.sorted_by(|(x, _), (other, _)| x.total_cmp(other));
            let name = plan.profiles[profile].name();
            line(name, profile, &points.collect_vec(), figure.has_categories)
        });
        let row = FigureRow {
            height: CURVE_HEIGHT,
            includes: (-MARGIN, 1.0 + MARGIN),
            ..FigureRow::new(
                &y.title(&searched_label(thresholds)),
                y_scale.clone(),
                series,
            )
        };
        figure.panels.push(Panel {
            title: title.clone(),
            rows: vec![row],
            ..Panel::default()
        });
    }

    let interval = if figure.has_categories {
        "Bars"
    } else {
        "Bands"
    };
    let caption = chain!(
        [format!("{interval} are 95 % intervals.")],
        thresholds.ignored_keys(),
        missing_points(thresholds),
        omitted_panels(by_panel.len())
    );
    Some(Figure {
        name: "thresholds".to_owned(),
        title: format!(
            "where half of the seeds {}",
            thresholds.predicate_in_words()
        ),
        legend_title: "profile".to_owned(),
        columns: 2,
        caption: caption.collect(),
        ..figure
    })
}

/// Returns an empty figure whose x axis is a varied key, and the position of each of its values.
fn over_key(key: &AxisQuantity) -> (Figure, Vec<f64>) {
    let placement = Placement::of(key.numbers.iter().flatten().copied());
    let xs = match key.numbers.as_ref().zip(placement) {
        Some((numbers, x)) => numbers.iter().map(|&number| x.position(number)).collect(),
        None => {
            let count = key.values.len() as f64;
            let indexes = 0..key.values.len();
            indexes
                .map(|index| (index as f64 + 0.5) / count)
                .collect_vec()
        }
    };

    let (x_title, labels) = key.axis(placement.is_some_and(|x| x.is_logarithmic));
    let ascending = key.ascending().into_iter().map(|index| xs[index]);
    let figure = Figure {
        x: Scale::Named(ascending.zip(labels).collect()),
        x_title,
        x_range: (-MARGIN, 1.0 + MARGIN),
        has_categories: placement.is_none(),
        ..Figure::default()
    };
    (figure, xs)
}

/// Returns the series of one profile. Each of the ascending `points` has its threshold and the ends of its interval.
fn line(
    name: &str,
    profile: usize,
    points: &[(f64, Option<[f64; 3]>)],
    has_categories: bool,
) -> Vec<Series> {
    let style @ (colour, _) = LINES[profile % LINES.len()];
    let bar =
        |&(x, ys): &(f64, Option<[f64; 3]>)| ys.map(|[_, low, high]| ErrorBar { x, low, high });

    let mut series = Vec::new();
    for part in points.split(|(_, ys)| ys.is_none()) {
        let bars = part.iter().filter_map(bar).collect_vec();
        // A band needs two points, and nothing lies between two categories.
        let data = if bars.len() > 1 && !has_categories {
            Data::Band(bars)
        } else {
            Data::Intervals(bars)
        };
        series.push(Series::new("", colour, data));
    }

    let values = points
        .iter()
        .map(|&(x, ys)| (x, ys.map(|[value, ..]| value)));
    let dots = values.clone().filter_map(|(x, y)| Some((x, y?)));
    let dots = Data::Points(Marker::Dot, dots.collect());
    if has_categories {
        series.push(Series::new(name, colour, dots));
    } else {
        series.extend([
            Series::line(name, style, values),
            Series::new("", colour, dots),
        ]);
    }
    series
}

/// Returns a sentence for each profile that lacks points, with the answers there.
fn missing_points(thresholds: Thresholds<'_>) -> Vec<String> {
    let results = thresholds.results;
    let all = thresholds.all.iter();
    let missing = all.filter(|threshold| thresholds.numbers(threshold).is_none());
    let by_profile = grouped(missing.map(|threshold| {
        let profile = results.plan.profile(threshold.cell).name();
        (profile, thresholds.text(threshold))
    }));
    let sentences = by_profile.into_iter().map(|(profile, answers)| {
        let points = human::plural(answers.len(), "point is", "points are");
        let answers = answers.iter().unique().join("; ");
        format!("Under {profile}, {points} missing ({answers}).")
    });
    sentences.collect()
}

fn omitted_panels(panels: usize) -> Option<String> {
    (panels > PANELS_MAX).then(|| format!("These are the first {PANELS_MAX} of {panels} panels."))
}

/// Draws the share of the runs that met the condition at each value. Of many searches, it shows those without an answer.
fn runs(thresholds: Thresholds<'_>) -> Option<Figure> {
    let all = thresholds.all;
    let is_shown = |threshold: &&Threshold| {
        let is_open = matches!(threshold.answer, Some(Answer::Several | Answer::Unclear));
        threshold.runs() > 0 && (all.len() <= PANELS_MAX || is_open)
    };
    let shown = all.iter().filter(is_shown).collect_vec();
    if shown.is_empty() {
        return None;
    }

    let ends = [0, thresholds.last_value()].map(|value| thresholds.number(value));
    let x = Placement::of(ends.into_iter())?;
    let panels = shown.iter().take(PANELS_MAX).map(|&threshold| {
        let interval = thresholds.numbers(threshold);
        let interval = interval.map(|[_, low, high]| (x.position(low), x.position(high)));
        let points = WEIGHTS.map(|(runs, name, colour, marker)| {
            let tried = threshold.tried.iter();
            let tried = tried.filter(|(_, tally)| runs.contains(&tally.runs));
            let shares = tried.map(|(&value, tally)| {
                let share = f64::from(tally.met) / f64::from(tally.runs);
                (x.position(thresholds.number(value)), share)
            });
            Series::new(name, colour, Data::Points(marker, shares.collect()))
        });
        let series = [
            Series::new(
                "95 % interval of the threshold",
                PALE_BLUE,
                Data::Spans((0.0, 1.0), interval.into_iter().collect()),
            ),
            Series::new("", GREY, Data::Limit(0.5)),
        ];

        let profile = thresholds.results.plan.profile(threshold.cell).name();
        let settings = thresholds.settings(threshold).into_iter();
        let settings = settings.map(|(key, value)| format!("{key}={value}"));
        Panel {
            title: chain!([profile.to_owned()], settings).join(", "),
            summary: thresholds.text(threshold),
            rows: vec![FigureRow {
                height: RUNS_HEIGHT,
                includes: (0.0, 1.0),
                ..FigureRow::new("", Scale::Share, chain!(series, points))
            }],
            ..Panel::default()
        }
    });

    let ticks = x.round_numbers().into_iter();
    let ticks = ticks.map(|number| (x.position(number), thresholds.format(number)));
    let few_runs = "Each point has the runs at one value. The share of a few runs is mostly chance near a threshold.";
    Some(Figure {
        name: "threshold-runs".to_owned(),
        title: format!(
            "the share of the seeds that {}",
            thresholds.predicate_in_words()
        ),
        x: Scale::Named(ticks.collect()),
        x_title: x.title(&searched_label(thresholds)),
        x_range: (-MARGIN, 1.0 + MARGIN),
        columns: 2,
        panels: panels.collect(),
        caption: chain!([few_runs.to_owned()], omitted_panels(shown.len())).collect(),
        ..Figure::default()
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn ticks_enclose_all_points() {
        for (ends, wanted) in [
            ([3.4, 18.0], &[2.0, 5.0, 10.0, 20.0][..]),
            ([2.0, 10.0], &[2.0, 5.0, 10.0]),
            ([2.0, 3.0], &[2.0, 3.0]),
            (
                [105.0, 165.0],
                &[100.0, 110.0, 120.0, 130.0, 140.0, 150.0, 160.0, 170.0],
            ),
        ] {
            let (y, ticks) = Placement::of(ends.into_iter()).unwrap().with_round_ends();
            assert_eq!(ticks, wanted);
            assert_eq!(y.range, (wanted[0], wanted[wanted.len() - 1]));
        }
    }
}
