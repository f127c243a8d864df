//! Presents a varied key of a sweep as the quantity that a reader thinks in, such as a rate.
//!
//! A *varied key* is a scenario setting for which the sweep tries several values.
//! For example, `producer.p.arrivals.mean=2ms,100us` is shown as a rate of 500 and 10,000 per second.

use isrlab_scenarios::file::Producer;
use isrlab_scenarios::{Axis, ColumnUnit};
use itertools::Itertools;

use crate::human;

/// The end of the title of a logarithmic axis.
pub(crate) const LOG_SCALE: &str = ", log scale";
/// A logarithmic axis must span at least this factor. Over a smaller span it looks much like a linear one.
const LOG_SPAN_MIN: f64 = 4.0;
/// A step on a logarithmic axis may differ from the mean step by less than this share, because values are rounded.
const LOG_STEP_TOLERANCE: f64 = 0.1;
/// An axis with fewer round numbers has its ticks at the key's values instead.
const TICKS_MIN: usize = 3;
/// A linear axis has at most this many steps between ticks, and a logarithmic one this many ticks.
const TICKS_MAX: usize = 10;
/// Numbers that differ by less than this share count as equal, because a range computes its values.
const ROUNDING_ERROR: f64 = 1e-9;
/// The words with which Kafka's settings name a length of time.
const TIME_NOUNS: &[&str] = &["time", "timeout", "interval", "delay", "backoff", "lag"];

/// A varied key as it is shown on an axis.
pub(crate) struct AxisQuantity {
    /// The name, with the unit unless the values have it: `request rate (requests/s)`.
    pub title: String,
    /// The title for a figure. It is in words even if `title` is a key: `broker session timeout`.
    pub label: String,
    /// Formats a number with its unit; `None` if the key has no unit.
    format: Option<human::FormatFn>,
    /// The formatted values, in the order of the axis.
    pub values: Vec<String>,
    /// The same values as numbers, or `None` if any is not a number.
    pub numbers: Option<Vec<f64>>,
    /// The name of a column for the numbers, if they differ from those of the key.
    pub converted_column: Option<String>,
}

impl AxisQuantity {
    /// Chooses the title, the unit and the format for a varied key.
    ///
    /// `producers` are the tables of the scenario. The title names one only if there are several.
    pub(crate) fn new(key: &Axis, producers: &[Producer]) -> AxisQuantity {
        let mut numbers: Option<Vec<f64>> =
            key.values().iter().map(|value| value.number()).collect();
        let mut converted_column = None;
        let mut format: Option<human::FormatFn> = key.unit().map(|unit| match unit {
            ColumnUnit::Milliseconds => human::duration,
            ColumnUnit::Bytes | ColumnUnit::PerSecond => human::count,
        });

        let of_producer = |quantity: &str, name: &str, unit: &str| match producers {
            [_] => format!("{quantity}{unit}"),
            _ => format!("{quantity} of producer \"{name}\"{unit}"),
        };
        let is_positive = numbers.iter().flatten().all(|number| *number > 0.0);

        let parts = key.key().split('.').collect_vec();
        // Each arm returns the title. Some also convert the numbers, or change their format.
        let title = match (parts.as_slice(), key.unit()) {
            // The scenario has the time between sends, but people compare rates.
            (
                ["producer", name, "arrivals", "mean" | "interval"],
                Some(ColumnUnit::Milliseconds),
            ) if is_positive => {
                numbers = numbers.map(|all| all.iter().map(|ms| 1e3 / ms).collect());
                converted_column = Some(format!(
                    "producer.{name}.{}s_per_s",
                    arrival_noun(name, producers)
                ));
                format = Some(human::count);
                rate_title(name, producers)
            }
            (["producer", name, .., "rate"], Some(ColumnUnit::PerSecond)) => {
                rate_title(name, producers)
            }
            // The scenario has the one-way latency, but the ISR rules depend on the round trip.
            (["link", "follower", "latency", "median"], Some(ColumnUnit::Milliseconds)) => {
                numbers = numbers.map(|all| all.iter().map(|ms| 2.0 * ms).collect());
                converted_column = Some("round_trip_ms".to_owned());
                "round trip of a fetch".to_owned()
            }
            // These keys are in bytes per second.
            ([.., "throttled", "rate"] | [.., "network", _] | [.., "disk", "throughput"], None)
            | (
                [.., "rate" | "bandwidth" | "capacity" | "throughput"] | [.., "network", _],
                Some(ColumnUnit::Bytes),
            ) => {
                format = Some(|bytes_per_s| human::bytes(bytes_per_s) + "/s");
                key.key().to_owned()
            }
            (["link", name, "latency", statistic @ ..], Some(ColumnUnit::Milliseconds)) => {
                latency_title(name, statistic)
            }
            (["fault", name, "at"], _) => format!("start of the fault \"{name}\""),
            (["fault", name, "for"], _) => format!("length of the fault \"{name}\""),
            (["fault", name, "every"], _) => format!("interval of the fault \"{name}\""),
            (["producer", name, "record", "bytes"], _) => {
                of_producer("record size", name, " (bytes)")
            }
            (_, Some(ColumnUnit::Bytes)) if !key.key().ends_with("bytes") => {
                format!("{} (bytes)", key.key())
            }
            (_, Some(ColumnUnit::PerSecond)) => format!("{} (per s)", key.key()),
            _ => key.key().to_owned(),
        };

        let values = match numbers.as_ref().zip(format) {
            Some((numbers, format)) => numbers.iter().copied().map(format).collect(),
            None => key
                .values()
                .iter()
                .map(|value| value.text().to_owned())
                .collect(),
        };
        let label = match title.strip_prefix(key.key()) {
            Some(unit) => in_words(&parts, producers) + unit,
            None => title.clone(),
        };
        AxisQuantity {
            title,
            label,
            format,
            values,
            numbers,
            converted_column,
        }
    }

    /// Returns the title of an axis, and the labels of the values in ascending order.
    pub(crate) fn axis(&self, is_logarithmic: bool) -> (String, Vec<String>) {
        let labels = self
            .ascending()
            .into_iter()
            .map(|index| self.values[index].clone());
        self.titled(labels.collect(), is_logarithmic)
    }

    /// Returns the title of a numeric axis, and the values and labels of ticks at round numbers.
    ///
    /// Returns `None` if the key's own values are round, or if too few round numbers lie between them.
    pub(crate) fn round_axis(&self, is_logarithmic: bool) -> Option<(String, Vec<(f64, String)>)> {
        let numbers = self.numbers.as_ref()?.iter().copied();
        let numbers = numbers.sorted_by(f64::total_cmp).collect_vec();
        if are_round(&numbers) {
            return None;
        }

        let ticks = round_numbers(&numbers, is_logarithmic);
        if ticks.len() < TICKS_MIN {
            return None;
        }
        let format = self.format.unwrap_or(|number| human::trimmed(number, 6));
        let labels = ticks.iter().copied().map(format).collect();
        let (title, labels) = self.titled(labels, is_logarithmic);
        Some((title, ticks.into_iter().zip(labels).collect()))
    }

    /// Returns the title of an axis with these `labels`. A unit that all share moves to the title, so that more fit.
    fn titled(&self, mut labels: Vec<String>, is_logarithmic: bool) -> (String, Vec<String>) {
        let mut title = self.label.clone();

        // 0 is written without a unit.
        let unit_of = |label: &String| label.split_once(' ').map(|(_, unit)| unit.to_owned());
        let mut units = labels.iter().filter(|label| *label != "0").map(unit_of);
        if self.numbers.is_some()
            && let Ok(Some(unit)) = units.all_equal_value()
        {
            title += &format!(" ({unit})");
            for label in &mut labels {
                label.truncate(label.find(' ').unwrap_or(label.len()));
            }
        }

        if is_logarithmic {
            title += LOG_SCALE;
        }
        (title, labels)
    }

    /// Whether the values suit a logarithmic axis, as 1, 10 and 100 do.
    /// At least three must be evenly spaced on it, and span a factor of [`LOG_SPAN_MIN`].
    pub(crate) fn has_equal_ratios(&self) -> bool {
        let numbers = self
            .numbers
            .iter()
            .flatten()
            .copied()
            .sorted_by(f64::total_cmp)
            .collect_vec();
        let [first, _, .., last] = numbers[..] else {
            return false;
        };

        let mean_step = libm::log(last / first) / (numbers.len() - 1) as f64;
        let is_even = |pair: &[f64]| {
            let step = libm::log(pair[1] / pair[0]);
            (step / mean_step - 1.0).abs() < LOG_STEP_TOLERANCE
        };
        first > 0.0 && last >= LOG_SPAN_MIN * first && numbers.windows(2).all(is_even)
    }

    /// Returns the indexes of the values in ascending order. Values that are not numbers keep their order.
    pub(crate) fn ascending(&self) -> Vec<usize> {
        let mut order: Vec<usize> = (0..self.values.len()).collect();
        if let Some(numbers) = &self.numbers {
            order.sort_by(|&a, &b| numbers[a].total_cmp(&numbers[b]));
        }
        order
    }
}

fn is_whole(number: f64) -> bool {
    (number - number.round()).abs() <= ROUNDING_ERROR * number.abs()
}

/// Returns the greatest power of ten that is at most a positive `number`.
fn magnitude(number: f64) -> f64 {
    libm::exp10((libm::log10(number) + ROUNDING_ERROR).floor())
}

/// Whether each of these ascending numbers is round, or is a multiple of the one before it.
///
/// A round number has one significant digit, or a 5 as its second. So 2, 15 and 30 are round, and 4, 8 and 16 count too.
fn are_round(numbers: &[f64]) -> bool {
    let is_round = |number: f64| number == 0.0 || is_whole(2.0 * number / magnitude(number.abs()));
    numbers.first().is_none_or(|&first| is_round(first))
        && numbers
            .iter()
            .copied()
            .tuple_windows()
            .all(|(previous, number)| {
                is_round(number) || (previous > 1.0 && is_whole(number / previous))
            })
}

/// Returns ticks from the first to the last of these ascending numbers.
///
/// On a linear axis, their step is 1, 2 or 5 times a power of ten. On a logarithmic one, each tick is such a number.
pub(crate) fn round_numbers(numbers: &[f64], is_logarithmic: bool) -> Vec<f64> {
    let [low, .., high] = *numbers else {
        return Vec::new();
    };
    if low == high {
        return Vec::new();
    }

    let slack = ROUNDING_ERROR * (high - low);
    let is_inside = |tick: &f64| (low - slack..=high + slack).contains(tick);
    let multiples = |first_power: f64, digits: &'static [f64]| {
        let powers = std::iter::successors(Some(first_power), |power| Some(power * 10.0));
        powers.flat_map(move |power| digits.iter().map(move |digit| digit * power))
    };

    if is_logarithmic {
        let ticks = |digits| {
            let candidates = multiples(magnitude(low), digits);
            let candidates = candidates.take_while(|tick| *tick <= high + slack);
            candidates.filter(is_inside).collect_vec()
        };
        let dense = ticks(&[1.0, 2.0, 5.0]);
        return if dense.len() <= TICKS_MAX {
            dense
        } else {
            ticks(&[1.0])
        };
    }

    // A key with whole values, such as a number of brokers, gets whole ticks.
    let mut step_min = (high - low) / TICKS_MAX as f64;
    if numbers.iter().copied().all(is_whole) {
        step_min = step_min.max(1.0);
    }
    let step = multiples(magnitude(step_min), &[1.0, 2.0, 5.0])
        .find(|step| *step >= step_min - slack)
        .expect("the steps grow without end");
    let indexes = (low / step).floor() as i64..=(high / step).ceil() as i64;
    indexes
        .map(|index| index as f64 * step)
        .filter(is_inside)
        .collect()
}

/// Puts a key into words, such as `request timeout of the producer` for `producer.app.request.timeout.ms`.
fn in_words(parts: &[&str], producers: &[Producer]) -> String {
    // The ticks or the title have the unit.
    let words = |parts: &[&str]| {
        let without_unit = parts.strip_suffix(&["ms"]).unwrap_or(parts);
        let text = match without_unit {
            ["num", rest @ ..] => format!("number of {}", rest.join(" ")),
            ["min", rest @ ..] if !rest.is_empty() => format!("minimum {}", rest.join(" ")),
            ["max", rest @ ..] | [rest @ .., "max"] if !rest.is_empty() => {
                format!("maximum {}", rest.join(" "))
            }
            _ => without_unit.join(" "),
        };

        // Often only the unit says that a key is a time, as in `segment.ms`.
        let names_time = parts.iter().any(|part| TIME_NOUNS.contains(part));
        let noun = if parts.ends_with(&["ms"]) && !names_time {
            " time"
        } else {
            ""
        };
        text.replace('_', " ") + noun
    };

    match *parts {
        ["fault", name, "extra"] => format!("delay added by the fault \"{name}\""),
        ["fault", name, "restart", "after"] => {
            format!("time until the restart after the fault \"{name}\"")
        }
        ["rule", .., parameter] => format!("parameter \"{parameter}\" of the rule"),
        ["producer", name, ref rest @ ..] if producers.iter().any(|table| table.name == name) => {
            match producers {
                [_] => format!("{} of the producer", words(rest)),
                _ => format!("{} of producer \"{name}\"", words(rest)),
            }
        }
        [table @ ("fault" | "topic"), name, ref rest @ ..] if !rest.is_empty() => {
            format!("{} of the {table} \"{name}\"", words(rest))
        }
        ["settings", ref rest @ ..] => words(rest),
        _ => words(parts),
    }
}

/// Returns the tables that the `name` in a key such as `producer.NAME.rate` selects.
fn selected<'a>(name: &'a str, producers: &'a [Producer]) -> impl Iterator<Item = &'a Producer> {
    producers
        .iter()
        .filter(move |table| name == "*" || table.name == name)
}

/// Returns what the rate of a producer counts. Batching puts several sends into one request, unless
/// `records.per.request` replaces it.
fn arrival_noun(name: &str, producers: &[Producer]) -> &'static str {
    if selected(name, producers).all(|table| table.records_per_request.is_some()) {
        "request"
    } else {
        "send"
    }
}

/// Returns the title for the rate of a producer, such as `send rate of each producer (sends/s)`.
fn rate_title(name: &str, producers: &[Producer]) -> String {
    let count: usize = selected(name, producers)
        .map(|table| table.count.unwrap_or(1))
        .sum();
    let owner = match (count, producers) {
        (1, [_]) => String::new(),
        (1, _) => format!(" of producer \"{name}\""),
        (_, [_, _, ..]) if name != "*" => format!(" of each producer \"{name}\""),
        _ => " of each producer".to_owned(),
    };
    let noun = arrival_noun(name, producers);
    format!("{noun} rate{owner} ({noun}s/s)")
}

/// Returns the title for the key `link.NAME.latency.STATISTIC`, such as `median one-way latency of clients`.
fn latency_title(name: &str, statistic: &[&str]) -> String {
    let link = match name {
        "follower" => "of followers",
        "producer" => "of clients",
        "controller" => "to the controller",
        "rack" => "between racks",
        _ => &format!("of the link \"{name}\""),
    };
    statistic.iter().chain(&["one-way latency", link]).join(" ")
}

#[cfg(test)]
mod tests {
    use super::*;

    fn producer(name: &str, count: Option<usize>, records_per_request: Option<u32>) -> Producer {
        Producer {
            name: name.to_owned(),
            count,
            records_per_request,
            ..Producer::default()
        }
    }

    #[test]
    fn a_rate_counts_requests_only_without_batching() {
        let producers = [
            producer("a", None, None),
            producer("b", Some(3), None),
            producer("c", None, Some(1)),
        ];
        for (name, tables, title) in [
            ("a", 0..1, "send rate (sends/s)"),
            ("b", 1..2, "send rate of each producer (sends/s)"),
            ("b", 0..3, "send rate of each producer \"b\" (sends/s)"),
            ("c", 0..3, "request rate of producer \"c\" (requests/s)"),
            ("*", 0..3, "send rate of each producer (sends/s)"),
        ] {
            let key = format!("producer.{name}.rate=5/s,9/s").parse().unwrap();
            assert_eq!(AxisQuantity::new(&key, &producers[tables]).title, title);
        }
    }

    #[test]
    fn keys_are_shown_as_quantities() {
        let producers = [producer("p", None, Some(1))];
        let of = |given: &str| AxisQuantity::new(&given.parse().unwrap(), &producers);
        let rate = of("producer.p.arrivals.mean=2ms,100us");
        assert_eq!(
            (rate.title.as_str(), rate.values.join(" ")),
            ("request rate (requests/s)", "500 10,000".into())
        );
        assert_eq!(rate.ascending(), [0, 1]);
        let lag = of("replica.lag.time.max.ms=30s,10000");
        assert_eq!(
            (lag.title.as_str(), lag.values.join(" ")),
            ("replica.lag.time.max.ms", "30 s 10 s".into())
        );
        assert_eq!(
            of("link.far.latency.median=1ms").title,
            "median one-way latency of the link \"far\""
        );
        let throttle = of("follower.replication.throttled.rate=25MB,1500kB");
        assert_eq!(throttle.values, ["25 MB/s", "1.5 MB/s"]);
        assert_eq!(of("producer.p.acks=all,1").values, ["all", "1"]);
    }

    #[test]
    fn a_figure_names_a_key_in_words() {
        let producers = [producer("app", None, None)];
        for (key, label) in [
            ("broker.session.timeout.ms", "broker session timeout"),
            (
                "producer.app.request.timeout.ms",
                "request timeout of the producer",
            ),
            ("fault.slow.extra", "delay added by the fault \"slow\""),
            (
                "topic.orders.segment.ms",
                "segment time of the topic \"orders\"",
            ),
            (
                "producer.app.max.block.ms",
                "maximum block time of the producer",
            ),
            ("min.insync.replicas", "minimum insync replicas"),
            ("replica.lag.time.max.ms", "maximum replica lag time"),
            ("rule.calm", "parameter \"calm\" of the rule"),
        ] {
            let key = format!("{key}=1s,2s").parse().unwrap();
            assert_eq!(AxisQuantity::new(&key, &producers).label, label);
        }
    }

    #[test]
    fn ticks_are_at_round_numbers_unless_the_values_are() {
        for (values, is_logarithmic, expected) in [
            ("1ms..50ms/8", false, "5|10|15|20|25|30|35|40|45|50"),
            ("1ms..50ms/3/log", true, "1|2|5|10|20|50"),
            ("3ms..70s/5/log", true, "10 ms|100 ms|1 s|10 s"),
            ("6s,9s,18s,21s", false, "6|8|10|12|14|16|18|20"),
            ("11,12,13", false, "11|12|13"),
            (
                "0.15,0.26,0.55",
                false,
                "0.15|0.2|0.25|0.3|0.35|0.4|0.45|0.5|0.55",
            ),
            ("2s,3s,5s,30s", false, ""),
            ("15,25,35", false, ""),
            ("4,8,16,32", true, ""),
            ("11,12", false, ""),
            ("all,1", false, ""),
        ] {
            let key = AxisQuantity::new(&format!("k={values}").parse().unwrap(), &[]);
            let (_, ticks) = key.round_axis(is_logarithmic).unwrap_or_default();
            let mut labels = ticks.iter().map(|(_, label)| label);
            assert_eq!(labels.join("|"), expected, "{values}");
        }
    }

    #[test]
    fn an_axis_names_a_common_unit_and_a_logarithmic_scale() {
        for (values, title, labels) in [
            ("1ms..50ms/3/log", "k (ms), log scale", "1|7.07|50"),
            ("1s,100ms,10s", "k, log scale", "100 ms|1 s|10 s"),
            ("1s..9s/3", "k (s)", "1|5|9"),
            ("0,1,10", "k", "0|1|10"),
            ("a b,c b", "k", "a b|c b"),
        ] {
            let key = AxisQuantity::new(&format!("k={values}").parse().unwrap(), &[]);
            let (actual_title, actual_labels) = key.axis(key.has_equal_ratios());
            assert_eq!(actual_title, title);
            assert_eq!(actual_labels.join("|"), labels);
        }
    }
}
