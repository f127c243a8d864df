//! Axes: the range of a scale, and ticks at round numbers.

use itertools::Itertools;
use serde::Serialize;

use crate::human;

/// The unit of the values on an axis.
#[derive(Clone, Copy, PartialEq, Eq, Serialize)]
#[serde(rename_all = "lowercase")]
pub enum Unit {
    /// Milliseconds.
    Time,
    /// A plain number.
    Count,
    /// A fraction between 0 and 1, shown as a percentage.
    Share,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "lowercase")]
pub enum ScaleKind {
    Linear,
    Log,
    /// Linear within one second of 0 and logarithmic beyond, so that both a second and a year are visible.
    Symlog,
}

/// The end of the linear part of [`ScaleKind::Symlog`].
const SYMLOG_THRESHOLD_MS: f64 = 1_000.0;

/// An axis. If `low` is above `high`, the axis is reversed.
#[derive(Clone, Serialize)]
pub struct Scale {
    pub title: String,
    pub unit: Unit,
    pub kind: ScaleKind,
    pub low: f64,
    pub high: f64,
    /// Fixed ticks with their labels. If empty, the renderer chooses round numbers.
    pub ticks: Vec<(f64, String)>,
}

impl Scale {
    /// Creates a linear scale. If `high` is not above `low`, it ends at `low + 1`.
    pub(super) fn linear(unit: Unit, low: f64, high: f64) -> Scale {
        let high = if high > low { high } else { low + 1.0 };
        Scale {
            title: String::new(),
            unit,
            kind: ScaleKind::Linear,
            low,
            high,
            ticks: Vec::new(),
        }
    }

    pub(super) fn titled(self, title: &str) -> Scale {
        Scale {
            title: title.into(),
            ..self
        }
    }

    pub(super) fn virtual_time(duration_ns: u64) -> Scale {
        Scale::linear(Unit::Time, 0.0, human::ms(duration_ns)).titled("virtual time")
    }

    /// Creates a scale with the labels at 0, 1, 2 and so on.
    pub(super) fn categories(labels: impl IntoIterator<Item = String>) -> Scale {
        let ticks = (0..).map(f64::from).zip(labels).collect_vec();
        let high = ticks.len().max(1) as f64 - 0.5;
        Scale {
            ticks,
            ..Scale::linear(Unit::Count, -0.5, high)
        }
    }

    /// Creates a y axis with one lane for each label, the first at the top.
    pub(super) fn lanes(labels: impl IntoIterator<Item = String>) -> Scale {
        let scale = Scale::categories(labels);
        Scale {
            low: scale.high,
            high: scale.low,
            ..scale
        }
    }

    /// Creates a scale for signed time differences in milliseconds. It is logarithmic if they exceed ten minutes.
    pub(super) fn time_difference(low: f64, high: f64) -> Scale {
        if high.max(-low) <= 600_000.0 {
            let padding = (high - low).max(2.0) * 0.08;
            return Scale::linear(Unit::Time, low - padding, high + padding);
        }
        const TICKS: [(f64, &str); 8] = [
            (1e3, "1 s"),
            (3.6e6, "1 h"),
            (8.64e7, "1 day"),
            (3.155_76e10, "1 year"),
            (3.155_76e12, "100 years"),
            (3.155_76e14, "10,000 years"),
            (3.155_76e16, "10⁶ years"),
            (3.155_76e19, "10⁹ years"),
        ];
        let up_to = |end: f64| {
            TICKS
                .into_iter()
                .filter(move |(value, _)| *value <= end * 1.1)
        };
        // The bundled fonts have no minus sign, so an en dash stands in.
        let negative = up_to(-low)
            .rev()
            .map(|(value, label)| (-value, format!("–{label}")));
        let others = [(0.0, "0")]
            .into_iter()
            .chain(up_to(high))
            .map(|(value, label)| (value, label.into()));
        let (low, high) = (
            low.min(-SYMLOG_THRESHOLD_MS) * 3.0,
            high.max(SYMLOG_THRESHOLD_MS) * 3.0,
        );
        Scale {
            kind: ScaleKind::Symlog,
            ticks: negative.chain(others).collect(),
            ..Scale::linear(Unit::Time, low, high)
        }
    }

    /// Returns the position of a value on the axis: 0 at `low`, 1 at `high`.
    pub(super) fn position(&self, value: f64) -> f64 {
        let transform = |value: f64| match self.kind {
            ScaleKind::Linear => value,
            ScaleKind::Log => libm::log10(value.max(f64::MIN_POSITIVE)),
            ScaleKind::Symlog if value.abs() <= SYMLOG_THRESHOLD_MS => value / SYMLOG_THRESHOLD_MS,
            ScaleKind::Symlog => {
                value.signum() * (1.0 + libm::log10(value.abs() / SYMLOG_THRESHOLD_MS))
            }
        };
        (transform(value) - transform(self.low)) / (transform(self.high) - transform(self.low))
    }

    /// Returns the fixed ticks, or else about `count_max` round ones, with their labels.
    pub(super) fn ticks(&self, count_max: usize) -> Vec<(f64, String)> {
        if !self.ticks.is_empty() {
            return self.ticks.clone();
        }
        let (divisor, unit, is_sexagesimal) = match self.unit {
            Unit::Time => time_unit(self.high.abs().max(self.low.abs())),
            Unit::Share => (0.01, " %", false),
            Unit::Count => (1.0, "", false),
        };
        let mut step = step((self.high - self.low) / divisor, count_max, is_sexagesimal);
        if self.unit == Unit::Count {
            // Counts are integers.
            step = step.max(1.0);
        }
        let first = (self.low / divisor / step - 1e-9).ceil() as i64;
        let last = (self.high / divisor / step + 1e-9).floor() as i64;
        let label = |index: i64| {
            let text = label(index.unsigned_abs() as f64 * step, step);
            let sign = if index < 0 { "–" } else { "" };
            format!("{sign}{text}{}", if index == 0 { "" } else { unit })
        };
        (first..=last.min(first + 100))
            .map(|index| (index as f64 * step * divisor, label(index)))
            .collect()
    }
}

/// Chooses a unit for a length of time. Returns its size in milliseconds, its suffix, and whether it is base 60.
fn time_unit(length_ms: f64) -> (f64, &'static str, bool) {
    match length_ms {
        length if length >= 1.08e7 => (3.6e6, " h", true),
        length if length >= 6e5 => (6e4, " min", true),
        length if length >= 2e3 => (1e3, " s", false),
        length if length >= 2.0 => (1.0, " ms", false),
        _ => (1e-3, " µs", false),
    }
}

/// Returns the smallest round step that fits into `length` at most `count_max` times.
fn step(length: f64, count_max: usize, is_sexagesimal: bool) -> f64 {
    let step_min = length / count_max.max(1) as f64;
    if step_min <= 0.0 || !step_min.is_finite() {
        return 1.0;
    }
    if is_sexagesimal && (1.0..=30.0).contains(&step_min) {
        return [1.0, 2.0, 5.0, 10.0, 15.0, 30.0]
            .into_iter()
            .find(|round| *round >= step_min)
            .unwrap_or(30.0);
    }
    // Unlike `powi`, repeated multiplication gives the same result on every machine.
    let mut power = 1.0;
    while power > step_min {
        power /= 10.0;
    }
    while power * 10.0 <= step_min {
        power *= 10.0;
    }
    let round = [1.0, 2.0, 5.0].into_iter().map(|digit| digit * power);
    round
        .into_iter()
        .find(|round| *round >= step_min * 0.999_999)
        .unwrap_or(10.0 * power)
}

/// Formats a tick with as many decimals as its step needs.
fn label(value: f64, step: f64) -> String {
    let (mut decimals, mut scaled) = (0, step);
    while decimals < 6 && (scaled - scaled.round()).abs() > 1e-6 {
        scaled *= 10.0;
        decimals += 1;
    }
    if decimals == 0 {
        human::count(value.round())
    } else {
        format!("{value:.decimals$}")
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn labels(scale: &Scale, count_max: usize) -> Vec<String> {
        scale
            .ticks(count_max)
            .into_iter()
            .map(|(_, label)| label)
            .collect()
    }

    #[test]
    fn ticks_are_round_and_carry_their_unit() {
        assert_eq!(
            labels(&Scale::virtual_time(70_000_000_000), 4),
            ["0", "20 s", "40 s", "60 s"]
        );
        assert_eq!(
            labels(&Scale::virtual_time(3_600_000_000_000), 4),
            ["0", "15 min", "30 min", "45 min", "60 min"]
        );
        assert_eq!(
            labels(&Scale::linear(Unit::Time, 0.0, 0.5), 2),
            ["0", "500 µs"]
        );
        assert_eq!(
            labels(&Scale::linear(Unit::Time, 20_000.0, 20_040.0), 2),
            ["20.00 s", "20.02 s", "20.04 s"]
        );
        assert_eq!(
            labels(&Scale::linear(Unit::Count, -300.0, 12_000.0), 3),
            ["0", "5,000", "10,000"]
        );
        assert_eq!(labels(&Scale::linear(Unit::Count, 0.0, 1.0), 5), ["0", "1"]);
        assert_eq!(
            labels(&Scale::linear(Unit::Share, 0.0, 1.0), 2),
            ["0", "50 %", "100 %"]
        );
        assert_eq!(
            labels(&Scale::linear(Unit::Time, 0.0, 0.0), 2),
            ["0", "500 µs", "1,000 µs"]
        );
    }

    #[test]
    fn a_second_and_a_year_fit_on_one_scale() {
        let scale = Scale::time_difference(-90_000.0, 3.2e10);
        assert_eq!(
            labels(&scale, 4),
            ["–1 s", "0", "1 s", "1 h", "1 day", "1 year"]
        );
        let positions: Vec<f64> = scale
            .ticks
            .iter()
            .map(|(at, _)| scale.position(*at))
            .collect();
        assert!(
            positions.is_sorted()
                && positions
                    .iter()
                    .all(|position| (0.0..=1.0).contains(position)),
            "{positions:?}"
        );
        let near = Scale::time_difference(-90_000.0, 30_000.0);
        assert_eq!(
            (near.kind, labels(&near, 3)),
            (ScaleKind::Linear, vec!["–50 s".to_owned(), "0".to_owned()])
        );
    }

    #[test]
    fn the_first_lane_is_at_the_top() {
        let scale = Scale::lanes(["a".to_owned(), "b".to_owned()]);
        assert_eq!((scale.position(0.0), scale.position(1.0)), (0.75, 0.25));
    }
}
