//! Single values: durations, sizes, numbers, names.

use isrlab_sim::cluster::METRICS;
use isrlab_sim::engine::{Distribution, SimDuration};
use isrlab_sim::protocol::Profile;
use isrlab_sim::protocol::profile::ClientProfile;

use crate::fields::Datum;
use crate::key::{INT_MAX, Kind, Section};
use crate::names::Names;
use crate::suggest::{did_you_mean, similar_metrics};
use crate::tree::Value;

/// Reads a value that is no array or table.
///
/// # Errors
/// What is wrong with it, as a phrase that follows the key.
pub(crate) fn read(value: &Value, kind: &Kind, names: &Names) -> Result<Datum, String> {
    if let (Some(words), Some(text)) = (kind.words(), word(value))
        && words.contains(&text.as_str())
    {
        return Ok(Datum::Text(text));
    }
    match (kind, value) {
        (Kind::Text, Value::Text(text)) if text.trim().is_empty() => Err("is an empty string".into()),
        (Kind::Text, Value::Text(text)) if text.chars().any(is_unprintable) => {
            Err(format!("is \"{}\", which contains control characters", shown(text)))
        }
        (Kind::Text, Value::Text(text)) => Ok(Datum::Text(text.clone())),
        (Kind::Name, Value::Text(text)) if is_name(text) => Ok(Datum::Text(text.clone())),
        (Kind::ClientVersion, Value::Text(text)) if text.parse::<ClientProfile>().is_ok() => {
            Ok(Datum::Text(text.clone()))
        }
        (Kind::BrokerOrLeader | Kind::Node, Value::Integer(_)) => {
            read(value, &Kind::Of(Section::Broker), names)
        }
        (Kind::BrokerOrLeader, Value::Text(text)) => match leader_of(text, names) {
            Some((topic, partition)) => Ok(Datum::Partition(topic, partition)),
            None => Err(format!("is \"{}\", which is not a broker", shown(text))),
        },
        (Kind::Node, Value::Text(text)) if text == "controller" => Ok(Datum::Text(text.clone())),
        (Kind::Node, Value::Text(_)) => read(value, &Kind::Of(Section::Consumer), names)
            .or_else(|_| read(value, &Kind::Of(Section::Producer), names)),
        (Kind::Of(Section::Broker), Value::Integer(value)) => {
            let id = integer(*value, 0, INT_MAX)?;
            match value.filter(|id| !names.has_broker(*id)) {
                None => Ok(id),
                Some(unknown) => Err(format!("no broker has the id {unknown}")),
            }
        }
        (Kind::Of(section), Value::Text(name)) if *section != Section::Broker => {
            match names.find(*section, name) {
                Some(index) => Ok(Datum::Reference(name.clone(), index)),
                None => Err(format!("there is no {} \"{}\"", section.name(), shown(name))),
            }
        }
        (Kind::Count { min, max } | Kind::CountOr { min, max, .. }, Value::Integer(value)) => {
            integer(*value, *min, *max)
        }
        (Kind::Number { min, max }, Value::Integer(Some(value))) => number(*value as f64, *min, *max),
        (Kind::Number { min, max }, Value::Float(value)) => number(*value, *min, *max),
        (Kind::Bytes { min, max }, Value::Integer(value)) => integer(*value, *min, *max),
        (Kind::Bytes { min, max }, Value::Text(text)) => integer(Some(size(text)?), *min, *max),
        (Kind::Bandwidth, Value::Integer(value)) => integer(*value, 1, i64::MAX),
        (Kind::Bandwidth, Value::Text(text)) => {
            integer(Some(size(text.strip_suffix("/s").unwrap_or(text))?), 1, i64::MAX)
        }
        (Kind::Rate, Value::Text(text)) => match rate(text) {
            Some(per_second) => Ok(Datum::Number(per_second)),
            None => Err(format!("is \"{}\", which is not a rate", shown(text))),
        },
        (Kind::Duration { zero }, Value::Text(text)) => match duration(text)? {
            SimDuration::ZERO if !zero => Err("is 0".into()),
            duration => Ok(Datum::Duration(duration)),
        },
        (Kind::SignedDuration, Value::Text(text)) => signed_duration(text),
        (Kind::Millis { min, max }, value) => millis(value, *min, *max),
        (Kind::Distribution, Value::Text(text)) => {
            Ok(Datum::Distribution(Distribution::Constant(duration(text)?)))
        }
        (Kind::Quantity, Value::Text(text)) => Ok(Datum::Duration(duration(text)?)),
        (Kind::Quantity, Value::Integer(Some(value))) => Ok(Datum::Integer(*value)),
        (Kind::Quantity, Value::Float(value)) => number(*value, f64::MIN, f64::MAX),
        (_, Value::Integer(None)) => Err("does not fit into 64 bits".into()),
        (Kind::Name, Value::Text(text)) => Err(format!("is \"{}\", which is not a name", shown(text))),
        (Kind::ClientVersion, Value::Text(text)) => {
            Err(format!("is \"{}\", which is not a version", shown(text)))
        }
        (kind, value) => match word(value) {
            Some(text) if kind.words().is_some() => {
                Err(format!("is \"{}\", which is not one of the accepted values", shown(&text)))
            }
            _ => Err(format!("is {}", value.kind())),
        },
    }
}

/// What to do about a value that [`read`] refused.
pub(crate) fn help(value: &Value, kind: &Kind, names: &Names) -> Option<String> {
    match (kind, value) {
        (Kind::Duration { .. } | Kind::SignedDuration | Kind::Distribution, Value::Integer(Some(number))) => {
            Some(format!("a duration needs a unit: \"{number}ms\" or \"{number}s\""))
        }
        (Kind::Rate, Value::Integer(Some(number))) => Some(format!("a rate needs a unit: \"{number}/s\"")),
        (Kind::Of(section), Value::Text(name)) => {
            did_you_mean(name, names.all(*section)).or_else(|| Some(names.listed(*section)))
        }
        (Kind::ClientVersion, Value::Float(_)) => Some("a version needs quotes".to_owned()),
        (Kind::Of(section), _) => Some(names.listed(*section)),
        (Kind::BrokerOrLeader | Kind::Node, _) => Some(names.listed(Section::Broker)),
        (Kind::Profile, Value::Text(text)) => {
            let near = did_you_mean(text, Profile::all().map(|profile| profile.name));
            near.or_else(|| shown(text).parse::<Profile>().err().map(|error| error.to_string()))
        }
        (Kind::Metric, Value::Text(text)) => {
            Some(similar_metrics(text, METRICS.iter().map(|metric| metric.name)))
        }
        (kind, Value::Text(text)) => did_you_mean(text, kind.words()?.into_iter()),
        _ => None,
    }
}

impl Kind {
    /// The words that are accepted, if there is a list of them.
    pub fn words(&self) -> Option<Vec<&'static str>> {
        match self {
            Kind::Choice(words) | Kind::CountOr { words, .. } => Some(words.to_vec()),
            Kind::Profile => Some(Profile::all().map(|profile| profile.name).collect()),
            Kind::Metric => Some(METRICS.iter().map(|metric| metric.name).collect()),
            _ => None,
        }
    }
}

/// The number of a topic and a partition in `leader of orders-0`.
fn leader_of(text: &str, names: &Names) -> Option<(usize, usize)> {
    let (topic, partition) = text.strip_prefix("leader of ")?.rsplit_once('-')?;
    Some((names.find(Section::Topic, topic)?, partition.parse().ok()?))
}

/// A string, an integer as its digits, or `true` or `false`.
fn word(value: &Value) -> Option<String> {
    match value {
        Value::Text(text) => Some(text.clone()),
        Value::Integer(Some(value)) => Some(value.to_string()),
        Value::Boolean(value) => Some(value.to_string()),
        _ => None,
    }
}

/// Whether a text can be the name of something: the same rule as Kafka's for topics.
pub(crate) fn is_name(text: &str) -> bool {
    let allowed = |byte: u8| byte.is_ascii_alphanumeric() || matches!(byte, b'.' | b'_' | b'-');
    (1..=249).contains(&text.len()) && text.bytes().all(allowed) && text != "." && text != ".."
}

/// Whether a terminal would act on a character instead of showing it.
fn is_unprintable(c: char) -> bool {
    c.is_control() && !matches!(c, '\n' | '\r' | '\t')
}

/// A text for one line of a message: shortened, without control characters.
pub(crate) fn shown(text: &str) -> String {
    const CHARS_MAX: usize = 60;
    let plain = |c: char| if c.is_control() { char::REPLACEMENT_CHARACTER } else { c };
    let mut short: String = text.chars().take(CHARS_MAX).map(plain).collect();
    if text.chars().nth(CHARS_MAX).is_some() {
        short.push('…');
    }
    short
}

fn integer(value: Option<i64>, min: i64, max: i64) -> Result<Datum, String> {
    match value {
        None => Err("does not fit into 64 bits".into()),
        Some(value) if value < min || value > max => Err(format!("is {value}")),
        Some(value) => Ok(Datum::Integer(value)),
    }
}

fn number(value: f64, min: f64, max: f64) -> Result<Datum, String> {
    match value.is_finite() && (min..=max).contains(&value) {
        true => Ok(Datum::Number(value)),
        false => Err(format!("is {value}")),
    }
}

/// Events per second, from one in 31 years to one every nanosecond.
pub(crate) fn rate(text: &str) -> Option<f64> {
    let number = text.strip_suffix("/s")?;
    let plain = number.bytes().all(|byte| byte.is_ascii_digit() || byte == b'.');
    let per_second: f64 = number.parse().ok().filter(|_| plain)?;
    (1e-9..=1e9).contains(&per_second).then_some(per_second)
}

/// Reads a duration. The units and digits that are allowed stand in the `accepted` line already.
fn duration(text: &str) -> Result<SimDuration, String> {
    text.parse::<SimDuration>().map_err(|error| {
        let full = error.to_string();
        let reason = full.split(';').next().unwrap_or_default();
        let reason = reason.rsplit_once("\" ").map_or("is not a duration", |(_, reason)| reason);
        format!("is \"{}\", which {reason}", shown(text))
    })
}

/// A duration, or a minus sign and a duration, in nanoseconds.
fn signed_duration(text: &str) -> Result<Datum, String> {
    let (sign, digits) = text.strip_prefix('-').map_or((1, text), |rest| (-1, rest));
    match i64::try_from(duration(digits)?.as_nanos()) {
        Ok(nanos) => Ok(Datum::Integer(sign * nanos)),
        Err(_) => Err(format!("is \"{}\", which is longer than {} s", shown(text), i64::MAX / 1_000_000_000)),
    }
}

fn millis(value: &Value, min: i64, max: i64) -> Result<Datum, String> {
    let millis = match value {
        Value::Integer(value) => {
            integer(*value, min, max)?;
            value.unwrap_or_default()
        }
        Value::Text(text) => {
            let duration = duration(text)?;
            if duration.as_nanos() % 1_000_000 != 0 {
                return Err(format!("is \"{}\", which is not a whole number of milliseconds", shown(text)));
            }
            let millis = i64::try_from(duration.as_millis()).unwrap_or(i64::MAX);
            if millis < min || millis > max {
                return Err(format!("is \"{}\", {millis} ms", shown(text)));
            }
            millis
        }
        other => return Err(format!("is {}", other.kind())),
    };
    Ok(Datum::Duration(SimDuration::from_millis(millis.unsigned_abs())))
}
/// `64KiB`, `1MiB`, `500kB`, `10B`: a whole number and a unit.
pub(crate) fn size(text: &str) -> Result<i64, String> {
    const UNITS: [(&str, i64); 8] = [
        ("B", 1),
        ("kB", 1_000),
        ("MB", 1_000_000),
        ("GB", 1_000_000_000),
        ("KiB", 1 << 10),
        ("MiB", 1 << 20),
        ("GiB", 1 << 30),
        ("TiB", 1 << 40),
    ];
    let digits = text.bytes().take_while(u8::is_ascii_digit).count();
    let (number, unit) = text.split_at(digits);
    let wrong = |what: &str| Err(format!("is \"{}\", which {what}", shown(text)));
    if number.is_empty() {
        return wrong("does not start with a whole number");
    }
    let Some((_, bytes)) = UNITS.iter().find(|(name, _)| *name == unit) else {
        return wrong("has no unit of B, kB, MB, GB, KiB, MiB, GiB, TiB");
    };
    match number.parse::<i64>().ok().and_then(|number| number.checked_mul(*bytes)) {
        Some(size) => Ok(size),
        None => wrong("does not fit into 64 bits"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn read(value: &Value, kind: &Kind) -> Result<Datum, String> {
        super::read(value, kind, &Names::default())
    }

    fn text(text: &str) -> Value {
        Value::Text(text.to_owned())
    }

    #[test]
    fn sizes_have_units() {
        assert_eq!(size("1MiB"), Ok(1 << 20));
        assert_eq!(size("500kB"), Ok(500_000));
        for bad in
            ["", "MiB", "1.5MiB", "-1B", "1mib", "1 MiB", "99999999999TiB", "99999999999999999999B", "10"]
        {
            assert!(size(bad).is_err(), "{bad}");
        }
    }

    #[test]
    fn kafka_milliseconds_are_whole_in_either_form() {
        let kind = Kind::Millis { min: 1, max: 100_000 };
        for value in [text("10s"), Value::Integer(Some(10_000))] {
            let datum = read(&value, &kind).unwrap();
            assert!(matches!(datum, Datum::Duration(d) if d == SimDuration::from_secs(10)));
        }
        assert_eq!(
            read(&text("500us"), &kind).unwrap_err(),
            "is \"500us\", which is not a whole number of milliseconds"
        );
        assert_eq!(read(&text("0s"), &kind).unwrap_err(), "is \"0s\", 0 ms");
        assert_eq!(read(&text("10"), &kind).unwrap_err(), "is \"10\", which has no unit");
        assert_eq!(read(&Value::Integer(Some(-1)), &kind).unwrap_err(), "is -1");
        assert_eq!(read(&Value::Integer(None), &kind).unwrap_err(), "does not fit into 64 bits");
        assert_eq!(read(&Value::Float(1.5), &kind).unwrap_err(), "is a float");
        assert_eq!(
            read(&text("99999999999999999999s"), &kind).unwrap_err(),
            "is \"99999999999999999999s\", which is longer than the longest duration, 18446744073.709551615s"
        );
    }

    #[test]
    fn a_clock_can_be_slow() {
        let read = |value: &str| match read(&text(value), &Kind::SignedDuration) {
            Ok(Datum::Integer(nanos)) => Ok(nanos),
            Ok(other) => panic!("{other:?}"),
            Err(message) => Err(message),
        };
        assert_eq!((read("1.5s"), read("-20ms")), (Ok(1_500_000_000), Ok(-20_000_000)));
        assert_eq!(read("--2s").unwrap_err(), "is \"-2s\", which does not start with a plain decimal number");
        assert!(read("-2").unwrap_err().contains("no unit"));
        assert!(read("18446744073s").unwrap_err().contains("longer than 9223372036 s"));
    }

    #[test]
    fn numbers_are_finite_and_in_range() {
        let kind = Kind::Number { min: 0.0, max: f64::MAX };
        assert!(read(&Value::Integer(Some(3)), &kind).is_ok());
        for bad in [f64::NAN, f64::INFINITY, -0.5] {
            assert!(read(&Value::Float(bad), &kind).is_err());
        }
    }

    #[test]
    fn texts_are_shown_short_and_harmless() {
        assert_eq!(shown("a\u{1b}[31m\n"), "a\u{FFFD}[31m\u{FFFD}");
        assert_eq!(shown(&"x".repeat(1_000)).chars().count(), 61);
    }
}
