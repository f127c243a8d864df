//! Values with their own syntax: rates, names and references. Those of settings are in
//! [`isrlab_protocol::value`].
//!
//! The macro `scalar!` implements serde's traits and the JSON Schema for each type. Its part `read` matches
//! the value in a file, `write` converts back to such a value, and `schema` describes the accepted values.

use isrlab_protocol::profile::{ClientProfile, KafkaVersion};
use isrlab_protocol::time::split_unit;
use isrlab_protocol::timestamp::Compression;
pub(crate) use isrlab_protocol::value::INT_MAX;
pub use isrlab_protocol::value::{
    Bytes, Duration, Millis, NonZeroDuration, ThrottleRate, parse_size,
};
use isrlab_protocol::value::{
    DURATION_PATTERN, SIZE_PATTERN, Value, ValueError, in_range, invalid, parse_bandwidth,
    parse_duration,
};
use isrlab_protocol::{Profile, scalar};
use isrlab_sim::engine::SimDuration;
pub use isrlab_sim::spec::Wait;

/// Kafka's rule for topic names. It applies to all names in a scenario.
pub(crate) const NAME_PATTERN: &str = "^[A-Za-z0-9._-]{1,249}$";

/// The lowest rate of events: one in about 31 years.
const EVENTS_PER_SECOND_MIN: f64 = 1e-9;
/// The highest rate of events: one each nanosecond, which is the resolution of the virtual clock.
const EVENTS_PER_SECOND_MAX: f64 = 1e9;
const NANOS_PER_MILLI: u64 = 1_000_000;

/// The message for a word that is none of a value's keywords.
const NOT_ACCEPTED: &str = "is not one of the accepted values";

/// A duration that may have a minus sign.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct SignedDuration {
    /// Nanoseconds. As the offset of a clock, a negative value means that it is behind.
    pub nanos: i64,
}

scalar! {
    impl [] SignedDuration;
    read {
        Value::String(text) => {
            let (sign, digits) = match text.strip_prefix('-') {
                Some(rest) => (-1, rest),
                None => (1, text.as_str()),
            };
            match i64::try_from(parse_duration(digits)?.as_nanos()) {
                Ok(nanos) => Ok(Self { nanos: sign * nanos }),
                Err(_) => Err(invalid(&text, "is longer than 9223372036 s")),
            }
        },
    }
    write |duration| {
        let sign = if duration.nanos < 0 { "-" } else { "" };
        format!("{sign}{}", SimDuration::from_nanos(duration.nanos.unsigned_abs())).into()
    };
    schema {
        "type": "string",
        "pattern": DURATION_PATTERN.replace('^', "^-?"),
        "x-type": "duration",
        "x-label": "duration",
        "x-accepts": "a duration such as \"2s\", or with a minus sign \"-1.5s\" (units ns, us, ms, s, m, h, d)",
    }
}

/// Bytes per second, above 0.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Bandwidth(pub u64);

scalar! {
    impl [] Bandwidth;
    read {
        Value::Integer(bytes) => in_range(bytes, 1, i64::MAX).map(Self),
        Value::String(text) => parse_bandwidth(&text).map(Self),
    }
    write |bandwidth| (bandwidth.0 as i64).into();
    schema {
        "type": ["integer", "string"],
        "minimum": 1,
        "pattern": format!("^{SIZE_PATTERN}(/s)?$"),
        "x-label": "bandwidth",
        "x-accepts": "bytes per second, such as \"125MB/s\", \"10MiB\" or \"10Gbit/s\", or an integer",
    }
}

impl From<Bandwidth> for u64 {
    fn from(bandwidth: Bandwidth) -> Self {
        bandwidth.0
    }
}

/// How fast a client sends or reads.
#[derive(Clone, Copy, Debug, PartialEq)]
pub enum Rate {
    /// Events per second, such as `"5000/s"`; from one in 31 years to one every nanosecond.
    Events(f64),
    /// Bytes per second, such as `"150MB/s"`; above 0.
    Bytes(u64),
}

impl Rate {
    /// Parses a text such as `0.5/s`; `None` unless it has a plain decimal number within the accepted range.
    pub(crate) fn parse_events(text: &str) -> Option<f64> {
        let (number, unit) = split_unit(text);
        number.parse().ok().filter(|rate| {
            unit == "/s" && (EVENTS_PER_SECOND_MIN..=EVENTS_PER_SECOND_MAX).contains(rate)
        })
    }

    /// Returns the number of events per second, if each has `event_bytes`.
    pub(crate) fn per_second(self, event_bytes: u64) -> f64 {
        match self {
            Self::Events(events) => events,
            Self::Bytes(bytes) => bytes as f64 / event_bytes as f64,
        }
    }
}

scalar! {
    impl [] Rate;
    read {
        Value::String(text) if text.contains(['b', 'B']) => parse_bandwidth(&text).map(Self::Bytes),
        Value::String(text) => Self::parse_events(&text)
            .map(Self::Events)
            .ok_or_else(|| invalid(&text, "is not a rate")),
    }
    write |rate| match rate {
        Self::Events(events) => format!("{events}/s").into(),
        Self::Bytes(bytes) => format!("{bytes}B/s").into(),
    };
    schema {
        "type": "string",
        "pattern": format!(r"^([0-9]+(\.[0-9]+)? */s|{SIZE_PATTERN}(/s)?)$"),
        "x-type": "rate",
        "x-label": "rate",
        "x-accepts": "a rate above 0, such as \"5000/s\" or \"0.5/s\", or bytes per second such as \"150MB/s\"",
    }
}

/// A version of Kafka's clients. A file may name any version, which selects the newest client
/// profile that is not newer than it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ClientVersion {
    /// The version that the user wrote, for messages.
    release: KafkaVersion,
    /// The defaults and rules of that version.
    pub profile: ClientProfile,
}

impl ClientVersion {
    /// Parses a release such as `2.8` or `2.8.2`; `None` if Kafka has no such release, or it is older than 0.9.
    pub fn parse(text: &str) -> Option<Self> {
        Some(ClientVersion {
            release: KafkaVersion::from_name(text)?,
            profile: text.parse().ok()?,
        })
    }
}

scalar! {
    impl [] ClientVersion;
    read {
        Value::String(text) => Self::parse(&text).ok_or_else(|| invalid(&text, "is not a known client release")),
    }
    write |version| version.release.to_string().into();
    schema {
        "type": "string",
        "pattern": r"^[0-9]+(\.[0-9]+)+$",
        "x-accepts": "a version of Kafka's clients from \"0.9\" on, such as \"3.5\"",
    }
}

/// The broker that a fault affects.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum BrokerRef {
    /// Always the broker with this id.
    Id(i32),
    /// `"leader of orders-0"`: the broker that leads the partition when the fault begins.
    LeaderOf {
        /// The name of a `[[topic]]`.
        topic: String,
        /// The number within that topic, from 0.
        partition: usize,
    },
    /// `"subject"`: the broker that the event in `after` is about.
    Subject,
    /// `"random"`: one of the brokers that are running when the fault begins. The seed decides which.
    Random,
}

/// Parses a text such as `leader of orders-0`.
fn parse_leader_of(text: &str) -> Option<BrokerRef> {
    let (topic, number) = text.strip_prefix("leader of ")?.rsplit_once('-')?;
    Some(BrokerRef::LeaderOf {
        topic: topic.into(),
        partition: number.parse().ok()?,
    })
}

/// Checks that a broker's id or a partition's number is from 0 to [`INT_MAX`].
fn parse_id(id: i64) -> Result<i32, ValueError> {
    in_range(id, 0, INT_MAX).map(|id| id as i32)
}

scalar! {
    impl [] BrokerRef;
    read {
        Value::Integer(id) => parse_id(id).map(Self::Id),
        Value::String(text) if text == "subject" => Ok(Self::Subject),
        Value::String(text) if text == "random" => Ok(Self::Random),
        Value::String(text) => parse_leader_of(&text).ok_or_else(|| invalid(&text, "is not a broker")),
    }
    write |broker| match broker {
        Self::Id(id) => (*id).into(),
        Self::LeaderOf { topic, partition } => format!("leader of {topic}-{partition}").into(),
        Self::Subject => "subject".into(),
        Self::Random => "random".into(),
    };
    schema {
        "type": ["integer", "string"],
        "pattern": "^(leader of .+-[0-9]+|subject|random)$",
        "x-label": "id or string",
        "x-accepts": "the id of a broker, \"random\", the leader of a partition such as \"leader of orders-0\", or \"subject\" with `after`",
    }
}

/// A member of one side of a network partition.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Node {
    /// The broker with this id.
    Broker(i32),
    /// The name of a consumer, share group or producer, or of one clone (a copy made by `count`).
    Client(String),
    /// `"rack a"`: the brokers and clients in this rack.
    Rack(String),
    /// `"controller"`: the other end of `[link.controller]`.
    Controller,
}

scalar! {
    impl [] Node;
    read {
        Value::Integer(id) => parse_id(id).map(Self::Broker),
        Value::String(name) if name == "controller" => Ok(Self::Controller),
        Value::String(name) => Ok(match name.strip_prefix("rack ") {
            Some(rack) => Self::Rack(rack.into()),
            None => Self::Client(name),
        }),
    }
    write |node| match node {
        Self::Broker(id) => (*id).into(),
        Self::Client(name) => name.as_str().into(),
        Self::Rack(name) => format!("rack {name}").into(),
        Self::Controller => "controller".into(),
    };
    schema {
        "type": ["integer", "string"],
        "x-label": "id or string",
        "x-accepts": "the id of a broker, the name of a producer or consumer, a rack such as \"rack a\", or \"controller\"",
    }
}

/// An element of a fault's `brokers`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ListedBroker {
    /// The broker with this id.
    Id(i32),
    /// `"all"`: every broker, in the order of the ids.
    All,
}

scalar! {
    impl [] ListedBroker;
    read {
        Value::Integer(id) => parse_id(id).map(Self::Id),
        Value::String(text) if text == "all" => Ok(Self::All),
        Value::String(text) => Err(invalid(&text, NOT_ACCEPTED)),
    }
    write |broker| match broker {
        Self::Id(id) => (*id).into(),
        Self::All => "all".into(),
    };
    schema {
        "type": ["integer", "string"],
        "pattern": "^all$",
        "x-label": "id or `all`",
        "x-accepts": "the id of a broker, or \"all\"",
    }
}

/// How a producer chooses partitions.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Partitioner {
    /// Always the partition with this number.
    Fixed(usize),
    /// Each partition in turn, starting with 0.
    RoundRobin,
    /// One random partition at a time. The client's version decides for how long.
    Sticky,
    /// Clone `i` writes to partition `i`, modulo the number of partitions.
    ByClone,
}

scalar! {
    impl [] Partitioner;
    read {
        Value::Integer(partition) => parse_id(partition).map(|partition| Self::Fixed(partition as usize)),
        Value::String(text) if text == "round-robin" => Ok(Self::RoundRobin),
        Value::String(text) if text == "sticky" => Ok(Self::Sticky),
        Value::String(text) if text == "by-clone" => Ok(Self::ByClone),
        Value::String(text) => Err(invalid(&text, NOT_ACCEPTED)),
    }
    write |partitioner| match partitioner {
        Self::Fixed(partition) => (*partition as i64).into(),
        Self::RoundRobin => "round-robin".into(),
        Self::Sticky => "sticky".into(),
        Self::ByClone => "by-clone".into(),
    };
    schema {
        "type": ["integer", "string"],
        "pattern": "^(sticky|round-robin|by-clone)$",
        "x-label": "integer, `sticky`, `round-robin`, `by-clone`",
        "x-accepts": "the number of a partition, \"sticky\", \"round-robin\" or \"by-clone\"",
    }
}

/// The name of a profile, of a rule, or of a rule on top of a profile, such as `kafka-4.4+hybrid`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ProfileName(pub String);

impl From<&str> for ProfileName {
    fn from(name: &str) -> Self {
        Self(name.to_owned())
    }
}

/// The description of a valid [`ProfileName`] in error messages.
pub(crate) const PROFILE_NAMES: &str =
    "a profile such as \"kafka-2.5\" or \"post-4485\", or the name of a [[rule]] in this file";

scalar! {
    impl [] ProfileName;
    read {
        Value::String(name) => Ok(Self(name)),
    }
    write |name| name.0.as_str().into();
    schema {
        "type": "string",
        "examples": Profile::all().map(|profile| profile.base_name()).collect::<Vec<_>>(),
        "x-accepts": PROFILE_NAMES,
    }
}

/// The value of a rule's parameter.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Parameter {
    /// An integer without a unit.
    Number(i64),
    /// Whole milliseconds.
    Duration(SimDuration),
}

scalar! {
    impl [] Parameter;
    read {
        Value::Integer(number) => Ok(Self::Number(number)),
        Value::String(text) => match parse_duration(&text)? {
            duration if duration.as_nanos().is_multiple_of(NANOS_PER_MILLI) => Ok(Self::Duration(duration)),
            _ => Err(invalid(&text, "is not a whole number of milliseconds")),
        },
    }
    write |parameter| match *parameter {
        Self::Number(number) => number.into(),
        Self::Duration(duration) => duration.to_string().into(),
    };
    schema {
        "type": ["integer", "string"],
        "pattern": DURATION_PATTERN,
        "x-accepts": "an integer, or a duration in whole milliseconds such as \"500ms\"; the keys of the rule must come before [parameters]",
    }
}

/// The `compression.type` of a topic; `None` keeps the producer's codec.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct TopicCompression(pub Option<Compression>);

scalar! {
    impl [] TopicCompression;
    read {
        Value::String(text) if text == "producer" => Ok(Self(None)),
        Value::String(text) if text == "uncompressed" => Ok(Self(Some(Compression::None))),
        Value::String(text) => text.parse().map(Some).map(Self).map_err(|_| invalid(&text, NOT_ACCEPTED)),
    }
    write |codec| codec.0.map_or("producer", Compression::name).into();
    schema { "type": "string", "enum": ([&["producer", "uncompressed"][..], &Compression::NAMES].concat()) }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn read<T: serde::de::DeserializeOwned>(value: impl Into<toml::Value>) -> Result<T, String> {
        value
            .into()
            .try_into()
            .map_err(|error: toml::de::Error| error.message().to_owned())
    }

    #[test]
    fn sizes_have_units() {
        assert_eq!(parse_size("1MiB"), Ok(1 << 20));
        assert_eq!(parse_size("1 MiB"), Ok(1 << 20));
        assert_eq!(parse_size("500kB"), Ok(500_000));
        assert_eq!(parse_size("1.5TB"), Ok(1_500_000_000_000));
        assert_eq!(parse_size("10Gbit"), Ok(1_250_000_000));
        for bad in [
            "",
            "MiB",
            "1.MiB",
            "10Gb",
            "-1B",
            "1mib",
            "1 000MiB",
            "99999999999TiB",
            "99999999999999999999B",
            "10",
        ] {
            assert!(parse_size(bad).is_err(), "{bad}");
        }
    }

    #[test]
    fn milliseconds_are_whole_in_either_form() {
        assert_eq!(read::<Millis>("10s"), Ok(Millis(10_000)));
        assert_eq!(read::<Millis>(10_000), Ok(Millis(10_000)));
        let error = |text: &str| read::<Millis>(text).unwrap_err();
        assert_eq!(
            error("500us"),
            "is \"500us\", which is not a whole number of milliseconds"
        );
        assert_eq!(error("0s"), "is \"0s\", which is 0 ms");
        assert_eq!(error("10"), "is \"10\", which has no unit");
        assert_eq!(read::<Millis>(-1).unwrap_err(), "is -1");
        assert!(read::<Millis>(1.5).is_err());
        assert_eq!(
            error("99999999999999999999s"),
            "is \"99999999999999999999s\", which is longer than the longest duration, 18446744073.709551615s"
        );
    }

    #[test]
    fn a_clock_offset_can_be_negative() {
        let nanos = |text: &str| read::<SignedDuration>(text).map(|duration| duration.nanos);
        assert_eq!(
            (nanos("1.5s"), nanos("-20ms")),
            (Ok(1_500_000_000), Ok(-20_000_000))
        );
        assert_eq!(
            nanos("--2s").unwrap_err(),
            "is \"-2s\", which does not start with a plain decimal number"
        );
        assert!(nanos("-2").unwrap_err().contains("no unit"));
        assert!(
            nanos("18446744073s")
                .unwrap_err()
                .contains("longer than 9223372036 s")
        );
    }
}
