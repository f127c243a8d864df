//! Values with their own syntax: durations, sizes, rates, names and references.

use std::borrow::Cow;

use isrlab_sim::cluster::METRICS;
use isrlab_sim::cluster::clock::TimestampUnit;
use isrlab_sim::cluster::spec::{self, FaultTrigger, MessageKind};
use isrlab_sim::engine::{SimDuration, SimTime};
use isrlab_sim::protocol::profile::{ClientProfile, Defect, OffsetReset};
use isrlab_sim::protocol::share::{AcquireMode, ShareRules};
use isrlab_sim::protocol::timestamp::{Compression, TimestampRules, TimestampType};
use isrlab_sim::protocol::{Acks, IsrProfile, Profile};
use schemars::{JsonSchema, Schema, SchemaGenerator, json_schema};
use serde::{Deserialize, Deserializer, Serialize, Serializer, de};
use toml::Value;

use crate::suggest::excerpt;

/// The largest value of a Kafka setting of type INT.
pub(crate) const INT_MAX: i64 = i32::MAX as i64;

/// The longest virtual time, in milliseconds.
pub const MILLIS_MAX: i64 = (u64::MAX / 1_000_000) as i64;

/// Kafka's rule for topic names. It applies to all names in a scenario.
pub(crate) const NAME_PATTERN: &str = "^[A-Za-z0-9._-]{1,249}$";

const DURATION_PATTERN: &str = r"^[0-9]+(\.[0-9]+)?(ns|us|ms|s|m|h|d)$";

const SIZE_PATTERN: &str = r"[0-9]+(\.[0-9]+)?(B|[kMGT]B|[KMGT]iB|[kMG]bit)";

/// Why a value is refused. The message continues a sentence that starts with the key.
#[derive(Debug, PartialEq, Eq, thiserror::Error)]
pub(crate) enum ValueError {
    #[error("is {0}")]
    OutOfRange(i64),
    #[error("is \"{}\", which {reason}", excerpt(.text))]
    Invalid { text: String, reason: String },
    #[error("is of type {0}")]
    WrongType(&'static str),
}

fn invalid(text: &str, reason: &str) -> ValueError {
    ValueError::Invalid {
        text: text.to_owned(),
        reason: reason.to_owned(),
    }
}

/// Implements `Deserialize`, `Serialize` and `JsonSchema` for a type that is one TOML scalar.
///
/// `read` has match arms over a [`Value`]; any other value is an error.
macro_rules! scalar {
    (
        impl [$($generics:tt)*] $type:ty;
        read { $($pattern:pat $(if $guard:expr)? => $read:expr,)+ }
        write |$this:ident| $write:expr;
        schema $schema:tt
    ) => {
        impl<'de, $($generics)*> Deserialize<'de> for $type {
            fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
                let read = |value: Value| -> Result<Self, ValueError> {
                    match value {
                        $($pattern $(if $guard)? => $read,)+
                        other => Err(ValueError::WrongType(other.type_str())),
                    }
                };
                read(Value::deserialize(deserializer)?).map_err(de::Error::custom)
            }
        }

        impl<$($generics)*> Serialize for $type {
            fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
                let $this = self;
                let value: Value = $write;
                value.serialize(serializer)
            }
        }

        impl<$($generics)*> JsonSchema for $type {
            fn inline_schema() -> bool {
                true
            }

            fn schema_name() -> Cow<'static, str> {
                std::any::type_name::<Self>().into()
            }

            fn json_schema(_: &mut SchemaGenerator) -> Schema {
                json_schema!($schema)
            }
        }
    };
}

/// A duration such as `"25ms"`, or a time since the start of the run.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct Duration<const MAY_BE_ZERO: bool = true>(pub SimDuration);

/// A [`Duration`] that the loader refuses if it is zero.
pub type NonZeroDuration = Duration<false>;

impl<const MAY_BE_ZERO: bool> Duration<MAY_BE_ZERO> {
    pub fn from_millis(millis: u64) -> Self {
        Self(SimDuration::from_millis(millis))
    }

    /// Returns the time that is this long after the start of the run.
    pub fn time(self) -> SimTime {
        SimTime::ZERO + self.0
    }

    /// Converts durations since the start of the run to times.
    pub(crate) fn times(durations: &[Self]) -> Vec<SimTime> {
        durations.iter().map(|duration| duration.time()).collect()
    }
}

impl<const MAY_BE_ZERO: bool> From<SimDuration> for Duration<MAY_BE_ZERO> {
    fn from(duration: SimDuration) -> Self {
        Self(duration)
    }
}

impl<const MAY_BE_ZERO: bool> From<Duration<MAY_BE_ZERO>> for SimDuration {
    fn from(duration: Duration<MAY_BE_ZERO>) -> Self {
        duration.0
    }
}

scalar! {
    impl [const MAY_BE_ZERO: bool] Duration<MAY_BE_ZERO>;
    read {
        Value::String(text) => match parse_duration(&text)? {
            SimDuration::ZERO if !MAY_BE_ZERO => Err(ValueError::OutOfRange(0)),
            duration => Ok(Self(duration)),
        },
    }
    write |duration| duration.0.to_string().into();
    schema {
        "type": "string",
        "pattern": DURATION_PATTERN,
        "x-type": "duration",
        "x-accepts": format!(
            "a duration{} such as \"500us\", \"25ms\" or \"1.5s\" (units ns, us, ms, s, m, h, d)",
            if MAY_BE_ZERO { "" } else { " above 0" },
        ),
    }
}

fn parse_duration(text: &str) -> Result<SimDuration, ValueError> {
    text.parse::<SimDuration>().map_err(|error| {
        // Only the reason is kept: the `accepted:` line already lists the units.
        let message = error.to_string();
        let problem = message.split(';').next().unwrap_or_default();
        invalid(
            text,
            problem
                .rsplit_once("\" ")
                .map_or("is not a duration", |(_, reason)| reason),
        )
    })
}

/// A duration that may have a minus sign.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct SignedDuration {
    pub nanos: i64,
}

scalar! {
    impl [] SignedDuration;
    read {
        Value::String(text) => {
            let (sign, digits) = text.strip_prefix('-').map_or((1, text.as_str()), |rest| (-1, rest));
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
        "x-accepts": "a duration such as \"2s\", or with a minus sign \"-1.5s\" (units ns, us, ms, s, m, h, d)",
    }
}

/// A Kafka setting in milliseconds, from `MIN` to `MAX`. A file has an integer or a duration.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Millis<const MIN: i64 = 1, const MAX: i64 = INT_MAX>(pub u64);

impl<const MIN: i64, const MAX: i64> From<Millis<MIN, MAX>> for SimDuration {
    /// A value above [`MILLIS_MAX`] becomes [`SimDuration::MAX`]. Neither ends within any run.
    fn from(millis: Millis<MIN, MAX>) -> Self {
        SimDuration::from_millis(millis.0)
    }
}

scalar! {
    impl [const MIN: i64, const MAX: i64] Millis<MIN, MAX>;
    read {
        Value::Integer(millis) => in_range(millis, MIN, MAX).map(Self),
        Value::String(text) => {
            let duration = parse_duration(&text)?;
            if !duration.as_nanos().is_multiple_of(1_000_000) {
                return Err(invalid(&text, "is not a whole number of milliseconds"));
            }
            let millis = duration.as_millis() as i64;
            in_range(millis, MIN, MAX).map(Self).map_err(|_| invalid(&text, &format!("is {millis} ms")))
        },
    }
    write |millis| match millis.0 as i64 {
        0..=MILLIS_MAX => SimDuration::from_millis(millis.0).to_string().into(),
        longer => longer.into(),
    };
    schema {
        "type": ["integer", "string"],
        "minimum": MIN,
        "maximum": MAX,
        "pattern": DURATION_PATTERN,
        "x-accepts": "a duration in whole milliseconds such as \"10s\", or an integer of milliseconds",
    }
}

/// Checks a range. -1, which is Kafka's "no limit", becomes `u64::MAX`.
fn in_range(value: i64, min: i64, max: i64) -> Result<u64, ValueError> {
    if (min..=max).contains(&value) {
        Ok(value as u64)
    } else {
        Err(ValueError::OutOfRange(value))
    }
}

/// A size from `MIN` to `MAX` bytes. A file has an integer, or a string such as `"64KiB"`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Bytes<const MIN: i64 = 1, const MAX: i64 = INT_MAX>(pub u64);

impl<const MIN: i64, const MAX: i64> From<Bytes<MIN, MAX>> for u64 {
    fn from(bytes: Bytes<MIN, MAX>) -> Self {
        bytes.0
    }
}

impl<const MIN: i64> From<Bytes<MIN>> for u32 {
    fn from(bytes: Bytes<MIN>) -> Self {
        bytes.0 as u32
    }
}

scalar! {
    impl [const MIN: i64, const MAX: i64] Bytes<MIN, MAX>;
    read {
        Value::Integer(bytes) => in_range(bytes, MIN, MAX).map(Self),
        Value::String(text) => in_range(parse_size(&text)?, MIN, MAX).map(Self),
    }
    write |bytes| (bytes.0 as i64).into();
    schema {
        "type": ["integer", "string"],
        "minimum": MIN,
        "maximum": MAX,
        "pattern": format!("^{SIZE_PATTERN}$"),
        "x-accepts": "a size such as \"64KiB\" or \"1MiB\", or an integer of bytes",
    }
}

/// Bytes per second, above 0.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Bandwidth(pub u64);

scalar! {
    impl [] Bandwidth;
    read {
        Value::Integer(bytes) => in_range(bytes, 1, i64::MAX).map(Self),
        Value::String(text) => in_range(parse_size(text.strip_suffix("/s").unwrap_or(&text))?, 1, i64::MAX).map(Self),
    }
    write |bandwidth| (bandwidth.0 as i64).into();
    schema {
        "type": ["integer", "string"],
        "minimum": 1,
        "pattern": format!("^{SIZE_PATTERN}(/s)?$"),
        "x-accepts": "bytes per second, such as \"125MB/s\", \"10MiB\" or \"10Gbit/s\", or an integer",
    }
}

impl From<Bandwidth> for u64 {
    fn from(bandwidth: Bandwidth) -> Self {
        bandwidth.0
    }
}

/// The size of a socket buffer in bytes; `None`, written as -1, lets the operating system choose.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct SocketBuffer(pub Option<u64>);

impl From<SocketBuffer> for u64 {
    /// Linux lets a receive buffer grow to 6 MiB (`net.ipv4.tcp_rmem`), which is like a setting of half that.
    fn from(buffer: SocketBuffer) -> Self {
        buffer.0.unwrap_or(3 << 20)
    }
}

scalar! {
    impl [] SocketBuffer;
    read {
        Value::Integer(-1) => Ok(Self(None)),
        Value::Integer(bytes) => in_range(bytes, 1, INT_MAX).map(Some).map(Self),
        Value::String(text) => in_range(parse_size(&text)?, 1, INT_MAX).map(Some).map(Self),
    }
    write |buffer| buffer.0.map_or(-1, |bytes| bytes as i64).into();
    schema {
        "type": ["integer", "string"],
        "minimum": -1,
        "maximum": INT_MAX,
        "pattern": format!("^{SIZE_PATTERN}$"),
        "x-accepts": "a size above 0 such as \"1MiB\", or -1 for the operating system's limit of 3 MiB",
    }
}

/// Parses a number with a unit, such as `64KiB`, `1.5TB` or `10Gbit`, into whole bytes.
pub(crate) fn parse_size(text: &str) -> Result<i64, ValueError> {
    let is_unit = |c: char| !c.is_ascii_digit() && c != '.';
    let (number, unit) = text.split_at(text.find(is_unit).unwrap_or(text.len()));
    let (whole, fraction) = number.split_once('.').unwrap_or((number, "0"));
    if whole.is_empty() || fraction.is_empty() || fraction.contains('.') {
        return Err(invalid(text, "does not start with a number"));
    }
    let unit_bytes: i128 = match unit {
        "B" => 1,
        "kB" => 1_000,
        "MB" => 1_000_000,
        "GB" => 1_000_000_000,
        "TB" => 1_000_000_000_000,
        "KiB" => 1 << 10,
        "MiB" => 1 << 20,
        "GiB" => 1 << 30,
        "TiB" => 1 << 40,
        "kbit" => 125,
        "Mbit" => 125_000,
        "Gbit" => 125_000_000,
        _ => return Err(invalid(text, &describe_unknown_unit(unit))),
    };
    let scale = 10i128.checked_pow(fraction.len() as u32);
    let digits = format!("{whole}{fraction}").parse::<i128>().ok();
    let bytes = digits.zip(scale);
    let bytes = bytes.and_then(|(digits, scale)| Some(digits.checked_mul(unit_bytes)? / scale));
    (bytes.and_then(|bytes| bytes.try_into().ok()))
        .ok_or_else(|| invalid(text, "does not fit into 64 bits"))
}

/// Says why a unit is refused. People write `Gb`, `G` and `gbps` for both bits and bytes.
fn describe_unknown_unit(unit: &str) -> String {
    let unit = unit.to_ascii_lowercase();
    match unit.split_at_checked(1) {
        Some(("k", "" | "b" | "bps")) => "is ambiguous: write kB, KiB or kbit".to_owned(),
        Some((prefix @ ("m" | "g"), "" | "b" | "bps")) => {
            let prefix = prefix.to_ascii_uppercase();
            format!("is ambiguous: write {prefix}B, {prefix}iB or {prefix}bit")
        }
        _ => "has no unit of B, kB, MB, GB, TB, KiB, MiB, GiB, TiB, kbit, Mbit, Gbit".to_owned(),
    }
}

/// The rate of a replication throttle in bytes per second; `None` is written as `"unlimited"`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ThrottleRate(pub Option<u64>);

scalar! {
    impl [] ThrottleRate;
    read {
        Value::Integer(bytes) => in_range(bytes, 1, i64::MAX).map(Some).map(Self),
        Value::String(text) if text == "unlimited" => Ok(Self(None)),
        Value::String(text) => in_range(parse_size(text.strip_suffix("/s").unwrap_or(&text))?, 1, i64::MAX).map(Some).map(Self),
    }
    write |rate| rate.0.map_or("unlimited".into(), |bytes| (bytes as i64).into());
    schema {
        "type": ["integer", "string"],
        "minimum": 1,
        "pattern": format!("^(unlimited|{SIZE_PATTERN}(/s)?)$"),
        "x-accepts": "bytes per second such as \"25MB/s\", an integer, or \"unlimited\"",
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
    /// Parses a number of events per second.
    pub(crate) fn parse_events(text: &str) -> Option<f64> {
        let number = text.strip_suffix("/s")?;
        let is_plain = number
            .bytes()
            .all(|byte| byte.is_ascii_digit() || byte == b'.');
        number
            .parse()
            .ok()
            .filter(|rate| is_plain && (1e-9..=1e9).contains(rate))
    }

    /// Returns the number of events per second, if each has `event_bytes`.
    pub fn per_second(self, event_bytes: u64) -> f64 {
        match self {
            Self::Events(events) => events,
            Self::Bytes(bytes) => bytes as f64 / event_bytes as f64,
        }
    }
}

scalar! {
    impl [] Rate;
    read {
        Value::String(text) if text.contains(['b', 'B']) => {
            in_range(parse_size(text.strip_suffix("/s").unwrap_or(&text))?, 1, i64::MAX).map(Self::Bytes)
        },
        Value::String(text) => Self::parse_events(&text).map(Self::Events).ok_or_else(|| invalid(&text, "is not a rate")),
    }
    write |rate| match rate {
        Self::Events(events) => format!("{events}/s").into(),
        Self::Bytes(bytes) => format!("{bytes}B/s").into(),
    };
    schema {
        "type": "string",
        "pattern": format!(r"^([0-9]+(\.[0-9]+)?/s|{SIZE_PATTERN}(/s)?)$"),
        "x-type": "rate",
        "x-accepts": "a rate above 0, such as \"5000/s\" or \"0.5/s\", or bytes per second such as \"150MB/s\"",
    }
}

/// A version of Kafka's clients. A file may name any version, which selects the newest client
/// profile that is not newer than it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ClientVersion(pub ClientProfile);

scalar! {
    impl [] ClientVersion;
    read {
        Value::String(text) => text.parse().map(Self).map_err(|_| invalid(&text, "is not a version")),
    }
    write |version| version.0.name.into();
    schema {
        "type": "string",
        "pattern": r"^[0-9]+(\.[0-9]+)+$",
        "x-accepts": "a version of Kafka's clients from \"0.9\" on, such as \"3.5\"",
    }
}

/// The broker that a fault affects.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum BrokerRef {
    Id(i32),
    /// `"leader of orders-0"`: the broker that leads the partition when the fault begins.
    LeaderOf {
        topic: String,
        partition: usize,
    },
    /// `"subject"`: the broker that the event in `after` is about.
    Subject,
}

fn parse_id(id: i64) -> Result<i32, ValueError> {
    in_range(id, 0, INT_MAX).map(|id| id as i32)
}

scalar! {
    impl [] BrokerRef;
    read {
        Value::Integer(id) => parse_id(id).map(Self::Id),
        Value::String(text) if text == "subject" => Ok(Self::Subject),
        Value::String(text) => text
            .strip_prefix("leader of ")
            .and_then(|partition| partition.rsplit_once('-'))
            .and_then(|(topic, number)| Some(Self::LeaderOf { topic: topic.into(), partition: number.parse().ok()? }))
            .ok_or_else(|| invalid(&text, "is not a broker")),
    }
    write |broker| match broker {
        Self::Id(id) => (*id).into(),
        Self::LeaderOf { topic, partition } => format!("leader of {topic}-{partition}").into(),
        Self::Subject => "subject".into(),
    };
    schema {
        "type": ["integer", "string"],
        "pattern": "^(leader of .+-[0-9]+|subject)$",
        "x-accepts": "the id of a broker, the leader of a partition such as \"leader of orders-0\", or \"subject\" with `after`",
    }
}

/// A member of one side of a network partition.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Node {
    Broker(i32),
    /// The name of a consumer, of a producer, or of one clone (a copy made by `count`).
    Client(String),
    /// `"rack a"`: the brokers and clients in this rack.
    Rack(String),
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
        "x-accepts": "the id of a broker, the name of a producer or consumer, a rack such as \"rack a\", or \"controller\"",
    }
}

/// An element of a fault's `brokers`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ListedBroker {
    Id(i32),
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
    schema { "type": ["integer", "string"], "pattern": "^all$", "x-accepts": "the id of a broker, or \"all\"" }
}

/// The wait between two brokers of an operation.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Wait(pub spec::Wait);

scalar! {
    impl [] Wait;
    read {
        Value::String(text) if text == "full-isr" => Ok(Self(spec::Wait::FullIsr)),
        Value::String(text) => parse_duration(&text).map(|wait| Self(spec::Wait::Fixed(wait))),
    }
    write |wait| match wait.0 {
        spec::Wait::Fixed(wait) => wait.to_string().into(),
        spec::Wait::FullIsr => "full-isr".into(),
    };
    schema {
        "type": "string",
        "pattern": format!("^full-isr$|{DURATION_PATTERN}"),
        "x-accepts": "a duration such as \"30s\", or \"full-isr\"",
    }
}

/// How a producer chooses partitions.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Partitioner {
    /// Always the partition with this number.
    Fixed(usize),
    RoundRobin,
    Sticky,
    /// Clone `i` writes to partition `i`, modulo the number of partitions.
    ByClone,
}

const NOT_ACCEPTED: &str = "is not one of the accepted values";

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
        "x-accepts": "the number of a partition, \"sticky\", \"round-robin\" or \"by-clone\"",
    }
}

/// How many arrivals of a producer may be merged into one.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum LoadScale {
    /// As many as a run of this length needs.
    Auto,
    Factor(u32),
}

scalar! {
    impl [] LoadScale;
    read {
        Value::Integer(factor) => in_range(factor, 1, INT_MAX).map(|factor| Self::Factor(factor as u32)),
        Value::String(text) if text == "auto" => Ok(Self::Auto),
        Value::String(text) => Err(invalid(&text, NOT_ACCEPTED)),
    }
    write |scale| match *scale {
        Self::Auto => "auto".into(),
        Self::Factor(factor) => factor.into(),
    };
    schema { "type": ["integer", "string"], "minimum": 1, "pattern": "^auto$", "x-accepts": "a whole factor, or \"auto\"" }
}

/// The id of a partition's leader; `None` is written as `"none"`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Leader(pub Option<i32>);

scalar! {
    impl [] Leader;
    read {
        Value::Integer(id) => parse_id(id).map(|id| Self(Some(id))),
        Value::String(text) if text == "none" => Ok(Self(None)),
        Value::String(text) => Err(invalid(&text, NOT_ACCEPTED)),
    }
    write |leader| leader.0.map_or("none".into(), Value::from);
    schema { "type": ["integer", "string"], "pattern": "^none$", "x-accepts": "the id of a broker, or \"none\"" }
}

/// An integer; `None` is written as `"unknown"`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct MaybeKnown(pub Option<i64>);

scalar! {
    impl [] MaybeKnown;
    read {
        Value::Integer(number) => Ok(Self(Some(number))),
        Value::String(text) if text == "unknown" => Ok(Self(None)),
        Value::String(text) => Err(invalid(&text, NOT_ACCEPTED)),
    }
    write |number| number.0.map_or("unknown".into(), Value::from);
    schema { "type": ["integer", "string"], "pattern": "^unknown$", "x-accepts": "an integer, or \"unknown\"" }
}

/// A bound on a metric, in the unit of the metric.
#[derive(Clone, Copy, Debug, PartialEq)]
pub enum Quantity {
    Integer(i64),
    Float(f64),
    /// Only for metrics in milliseconds.
    Duration(SimDuration),
}

scalar! {
    impl [] Quantity;
    read {
        Value::Integer(number) => Ok(Self::Integer(number)),
        Value::Float(number) => Ok(Self::Float(number)),
        Value::String(text) => parse_duration(&text).map(Self::Duration),
    }
    write |quantity| match *quantity {
        Self::Integer(number) => number.into(),
        Self::Float(number) => number.into(),
        Self::Duration(duration) => duration.to_string().into(),
    };
    schema {
        "type": ["number", "string"],
        "pattern": DURATION_PATTERN,
        "x-accepts": "a finite number in the unit of the metric, or a duration such as \"20s\" if that is ms",
    }
}

/// A value of the simulator that a file refers to by name, such as a [`Defect`] or [`Acks`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Named<T>(pub T);

/// A type with a fixed list of named values.
pub trait Choice: Sized + PartialEq {
    /// Replaces the list of names in messages, if that list is long.
    const SUMMARY: &'static str = "";
    /// The value of `x-type` in the schema.
    const TYPE: &'static str = "";

    /// Returns each name with its value. A value with several names is written with the first.
    fn choices() -> Vec<(&'static str, Self)>;
}

scalar! {
    impl [T: Choice] Named<T>;
    read {
        Value::String(text) => {
            let choice = T::choices().into_iter().find(|(name, _)| *name == text);
            choice.map(|(_, value)| Self(value)).ok_or_else(|| invalid(&text, NOT_ACCEPTED))
        },
    }
    write |named| T::choices().iter().find(|(_, value)| *value == named.0).map_or("", |(name, _)| name).into();
    schema {
        "type": "string",
        "enum": T::choices().iter().map(|(name, _)| *name).collect::<Vec<_>>(),
        "x-type": T::TYPE,
        "x-accepts": T::SUMMARY,
    }
}

/// The name of one of the [`METRICS`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct MetricName(pub &'static str);

impl Choice for MetricName {
    const SUMMARY: &'static str = "the name of a metric, such as \"isr_shrinks\"";
    const TYPE: &'static str = "metric";

    fn choices() -> Vec<(&'static str, Self)> {
        METRICS
            .iter()
            .map(|metric| (metric.name, Self(metric.name)))
            .collect()
    }
}

/// The name of a profile, of an ISR rule, or of a rule on top of a profile, such as `kafka-4.4+hybrid`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ProfileName(pub String);

impl From<&str> for ProfileName {
    fn from(name: &str) -> Self {
        Self(name.to_owned())
    }
}

pub(crate) const PROFILE_NAMES: &str = "a profile such as \"kafka-2.5\" or an ISR rule such as \"post-4485\", or the name of a [[rule]] in this file";

scalar! {
    impl [] ProfileName;
    read {
        Value::String(name) => Ok(Self(name)),
    }
    write |name| name.0.as_str().into();
    schema {
        "type": "string",
        "examples": Vec::from_iter(Profile::all().map(|profile| profile.name)),
        "x-accepts": PROFILE_NAMES,
    }
}

/// The value of a rule's parameter.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Parameter {
    Number(i64),
    /// Whole milliseconds.
    Duration(SimDuration),
}

scalar! {
    impl [] Parameter;
    read {
        Value::Integer(number) => Ok(Self::Number(number)),
        Value::String(text) => match parse_duration(&text)? {
            duration if duration.as_nanos().is_multiple_of(1_000_000) => Ok(Self::Duration(duration)),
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

impl Choice for IsrProfile {
    const TYPE: &'static str = "isr_profile";

    fn choices() -> Vec<(&'static str, Self)> {
        IsrProfile::ALL.map(|it| (it.name(), it)).into()
    }
}

macro_rules! choices {
    ($($type:ty => $choices:expr;)*) => {
        $(impl Choice for $type {
            fn choices() -> Vec<(&'static str, Self)> {
                $choices.into()
            }
        })*
    };
}

choices! {
    Acks => [("0", Acks::None), ("1", Acks::Leader), ("all", Acks::All), ("-1", Acks::All)];
    AcquireMode => AcquireMode::ALL.map(|mode| (mode.name(), mode));
    // The rules of a share group; `None` takes those of the profile.
    Option<ShareRules> => [("profile", None), (ShareRules::Draft2024.name(), Some(ShareRules::Draft2024))];
    Compression => Compression::ALL.map(|codec| (codec.name(), codec));
    // A topic's codec; `None` keeps the producer's.
    Option<Compression> => [&[("producer", None), ("uncompressed", Some(Compression::None))][..], &Compression::ALL.map(|codec| (codec.name(), Some(codec)))].concat();
    Defect => Defect::ALL.map(|defect| (defect.name(), defect));
    FaultTrigger => FaultTrigger::ALL.map(|event| (event.name(), event));
    MessageKind => MessageKind::ALL.map(|kind| (kind.name(), kind));
    OffsetReset => [("latest", OffsetReset::Latest), ("earliest", OffsetReset::Earliest)];
    TimestampRules => TimestampRules::ALL.map(|rules| (rules.name(), rules));
    TimestampType => TimestampType::ALL.map(|kind| (kind.name(), kind));
    TimestampUnit => TimestampUnit::ALL.map(|unit| (unit.name(), unit));
}

#[cfg(test)]
mod tests {
    use super::*;

    fn read<T: de::DeserializeOwned>(value: impl Into<Value>) -> Result<T, String> {
        value
            .into()
            .try_into()
            .map_err(|error: toml::de::Error| error.message().to_owned())
    }

    #[test]
    fn sizes_have_units() {
        assert_eq!(parse_size("1MiB"), Ok(1 << 20));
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
            "1 MiB",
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
