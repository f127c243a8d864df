//! Presents a varied key of a sweep as the quantity that a reader thinks in, such as a request rate.
//!
//! A *varied key* is a scenario setting for which the sweep tries several values.

use isrlab_scenarios::Axis;

use crate::human;

/// A varied key as it is shown on an axis.
pub(crate) struct Quantity {
    /// Includes the unit: `request rate of p (requests/s)`.
    pub title: String,
    /// The formatted values, in the order of the axis.
    pub values: Vec<String>,
    /// The same values as numbers, or `None` if any is not a number.
    pub numbers: Option<Vec<f64>>,
}

impl Quantity {
    pub(crate) fn new(key: &Axis) -> Quantity {
        let numbers: Option<Vec<f64>> = key.values().iter().map(|value| value.number()).collect();
        let parts: Vec<&str> = key.key().split('.').collect();

        let formatted =
            |title, numbers: Option<Vec<f64>>, format: Option<human::Format>| Quantity {
                title,
                values: match numbers.as_ref().zip(format) {
                    Some((numbers, format)) => numbers.iter().copied().map(format).collect(),
                    None => key.values().iter().map(|it| it.text().to_owned()).collect(),
                },
                numbers,
            };
        let title = match parts.as_slice() {
            // The scenario has the time between requests, but people compare rates.
            ["producer", name, "arrivals", "mean" | "interval"] if key.unit() == Some("ms") => {
                let rates: Option<Vec<f64>> = numbers
                    .filter(|all| all.iter().all(|ms| *ms > 0.0))
                    .map(|all| all.iter().map(|ms| 1e3 / ms).collect());
                let title = format!("request rate of {name} (requests/s)");
                return formatted(title, rates, Some(human::count));
            }
            // The scenario has the one-way latency, but the ISR rules depend on the round trip.
            ["link", "follower", "latency", "median"] if key.unit() == Some("ms") => {
                let round_trips = numbers.map(|all| all.iter().map(|ms| 2.0 * ms).collect());
                let title = "round trip of a fetch".to_owned();
                return formatted(title, round_trips, Some(human::duration));
            }
            [.., "throttled", "rate"] | [.., "network", _] | [.., "disk", "throughput"] => {
                let rate = |bytes_per_s| human::bytes(bytes_per_s) + "/s";
                let is_in_bytes = key.unit().is_none_or(|unit| unit.starts_with("bytes"));
                return formatted(key.key().to_owned(), numbers, is_in_bytes.then_some(rate));
            }
            ["link", name, "latency", rest @ ..] => {
                let kind = rest
                    .first()
                    .map_or(String::new(), |kind| format!("{kind} "));
                format!("{kind}latency of link {name}")
            }
            ["fault", name, "for"] => format!("length of fault {name}"),
            ["fault", name, "every"] => format!("interval of fault {name}"),
            ["producer", name, "record", "bytes"] => format!("record size of {name} (bytes)"),
            _ if key.unit() == Some("bytes") && !key.key().ends_with("bytes") => {
                format!("{} (bytes)", key.key())
            }
            _ if key.unit() == Some("per_s") => format!("{} (per s)", key.key()),
            _ => key.key().to_owned(),
        };
        let format = key.unit().map(|unit| match unit {
            "ms" => human::duration,
            _ => human::count,
        });
        formatted(title, numbers, format)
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

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn keys_are_shown_as_quantities() {
        let of = |given: &str| Quantity::new(&given.parse().unwrap());
        let rate = of("producer.p.arrivals.mean=2ms,100us");
        assert_eq!(
            (rate.title.as_str(), rate.values.join(" ")),
            ("request rate of p (requests/s)", "500 10,000".into())
        );
        assert_eq!(rate.ascending(), [0, 1]);
        let lag = of("replica.lag.time.max.ms=30s,10000");
        assert_eq!(
            (lag.title.as_str(), lag.values.join(" ")),
            ("replica.lag.time.max.ms", "30 s 10 s".into())
        );
        assert_eq!(
            of("link.far.latency.median=1ms").title,
            "median latency of link far"
        );
        assert_eq!(
            of("producer.p.rate=5/s,9/s").title,
            "producer.p.rate (per s)"
        );
        let throttle = of("follower.replication.throttled.rate=25MB,1500kB");
        assert_eq!(throttle.values, ["25 MB/s", "1.5 MB/s"]);
        assert_eq!(of("producer.p.acks=all,1").values, ["all", "1"]);
    }
}
