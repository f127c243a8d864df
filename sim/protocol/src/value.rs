//! The syntax of settings: durations, sizes and rates, as serde types with a JSON Schema.
//!
//! A file has a [`Value`]: an integer, or a string such as `"25ms"` or `"64KiB"`. For each type, a `scalar!` block says
//! how to `read` it from a value, how to `write` it back, and which `schema` describes it.
//!
//! The schema's keyword `x-accepts` describes the accepted values for error messages.

use std::borrow::Cow;

use schemars::{JsonSchema, Schema, SchemaGenerator};
use serde::de::{self, Visitor};
use serde::{Deserialize, Deserializer, Serialize, Serializer};

use crate::time::{SimDuration, SimTime, split_unit};

const NANOS_PER_MILLI: u64 = 1_000_000;

/// The most bytes of a value that an error message quotes, so that a long value does not hide the reason.
const EXCERPT_BYTES_MAX: usize = 60;

/// The largest value of a Kafka setting of type INT.
pub const INT_MAX: i64 = i32::MAX as i64;

/// The longest virtual time, in milliseconds.
pub const MILLIS_MAX: i64 = (u64::MAX / NANOS_PER_MILLI) as i64;

/// The largest value of a Kafka setting of type LONG.
pub(crate) const LONG_MAX: i64 = i64::MAX;

/// The regular expression for a whole duration.
pub const DURATION_PATTERN: &str = r"^[0-9]+(\.[0-9]+)? *(ns|us|ms|s|m|h|d)$";

/// The regular expression for a size, without anchors.
pub const SIZE_PATTERN: &str = r"[0-9]+(\.[0-9]+)? *(B|[kMGT]B|[KMGT]iB|[kMG]bit)";

/// A value as it is written.
#[derive(Debug, Serialize)]
#[serde(untagged)]
pub enum Value {
    /// A number without quotes.
    Integer(i64),
    /// A text in quotes.
    String(String),
}

// The derived code would format an error for each string, because it tries an integer first.
impl<'de> Deserialize<'de> for Value {
    fn deserialize<R: Deserializer<'de>>(reader: R) -> Result<Self, R::Error> {
        reader.deserialize_any(ValueVisitor)
    }
}

struct ValueVisitor;

impl Visitor<'_> for ValueVisitor {
    type Value = Value;

    fn expecting(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("an integer or a string")
    }

    fn visit_i64<E>(self, number: i64) -> Result<Value, E> {
        Ok(number.into())
    }

    fn visit_u64<E: de::Error>(self, number: u64) -> Result<Value, E> {
        number.try_into().map(Value::Integer).map_err(E::custom)
    }

    fn visit_str<E>(self, text: &str) -> Result<Value, E> {
        Ok(text.into())
    }
}

/// Why a value is refused. The message continues a sentence that starts with the key.
#[derive(Debug, PartialEq, Eq, thiserror::Error)]
pub enum ValueError {
    /// This number is outside the setting's limits.
    #[error("is {0}")]
    OutOfRange(i64),
    /// A string does not parse, or its value is not allowed.
    #[error("is \"{}\", which {reason}", excerpt(.text))]
    Invalid {
        /// The string as it was written. The message shows at most 60 bytes of it.
        text: String,
        /// A clause that follows "which", such as "has no unit".
        reason: String,
    },
    /// An integer where only a string is accepted, or the reverse.
    #[error("has the wrong type")]
    WrongType,
}

/// Shortens a value for one line of a message, and escapes control characters.
fn excerpt(text: &str) -> String {
    let (start, rest) = text.split_at(text.floor_char_boundary(EXCERPT_BYTES_MAX));
    format!(
        "{}{}",
        start.escape_debug(),
        if rest.is_empty() { "" } else { "…" }
    )
}

/// Refuses a string. `reason` follows "which".
pub fn invalid(text: &str, reason: &str) -> ValueError {
    ValueError::Invalid {
        text: text.to_owned(),
        reason: reason.to_owned(),
    }
}

/// A duration such as `"25ms"`, or a time since the start of the run.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct Duration<const MAY_BE_ZERO: bool = true>(pub SimDuration);

/// A [`Duration`] that the loader refuses if it is zero.
pub type NonZeroDuration = Duration<false>;

impl<const MAY_BE_ZERO: bool> Duration<MAY_BE_ZERO> {
    /// Converts from milliseconds. Saturates at [`SimDuration::MAX`].
    pub fn from_millis(millis: u64) -> Self {
        Self(SimDuration::from_millis(millis))
    }

    /// Returns the time that is this long after the start of the run.
    pub fn time(self) -> SimTime {
        SimTime::ZERO + self.0
    }

    /// Converts durations since the start of the run to times.
    pub fn times(durations: &[Self]) -> Vec<SimTime> {
        durations.iter().map(|duration| duration.time()).collect()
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
        "x-label": "duration",
        "x-accepts": format!(
            "a duration{} such as \"500us\", \"25ms\" or \"1.5s\" (units ns, us, ms, s, m, h, d)",
            if MAY_BE_ZERO { "" } else { " above 0" },
        ),
    }
}

/// Parses a duration such as `1.5s`.
///
/// # Errors
/// Unless it is a number with a unit, in whole nanoseconds up to [`SimDuration::MAX`].
pub fn parse_duration(text: &str) -> Result<SimDuration, ValueError> {
    // Only the reason is kept: the `accepted:` line already lists the units.
    text.parse::<SimDuration>()
        .map_err(|error| invalid(text, &error.problem.to_string()))
}

/// A Kafka setting in milliseconds, from `MIN` to `MAX`. A file has an integer or a duration.
///
/// It is written back as a duration, unless it is −1 or too long for one.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Millis<const MIN: i64 = 1, const MAX: i64 = INT_MAX>(pub u64);

scalar! {
    impl [const MIN: i64, const MAX: i64] Millis<MIN, MAX>;
    read {
        Value::Integer(millis) => in_range(millis, MIN, MAX).map(Self),
        Value::String(text) => {
            let duration = parse_duration(&text)?;
            if !duration.as_nanos().is_multiple_of(NANOS_PER_MILLI) {
                return Err(invalid(&text, "is not a whole number of milliseconds"));
            }
            let millis = duration.as_millis() as i64;
            in_range(millis, MIN, MAX).map(Self).map_err(|_| invalid(&text, &format!("is {millis} ms")))
        },
    }
    write |millis| match millis.0 as i64 {
        0..MILLIS_MAX => SimDuration::from_millis(millis.0).to_string().into(),
        longer => longer.into(),
    };
    schema {
        "type": ["integer", "string"],
        "minimum": MIN,
        "maximum": MAX,
        "pattern": DURATION_PATTERN,
        "x-label": "milliseconds",
        "x-accepts": "a duration in whole milliseconds such as \"10s\", or an integer of milliseconds",
    }
}

/// A Kafka setting in milliseconds for the pause in a loop, from 0 to `MAX`.
///
/// 0 is simulated as 1 ms, because time must pass in each round, also on a link without latency.
#[derive(Deserialize, Serialize, JsonSchema)]
#[serde(transparent)]
#[schemars(inline)]
pub(crate) struct Pause<const MAX: i64 = LONG_MAX>(Millis<0, MAX>);

/// Checks a range. -1, which is Kafka's "no limit", becomes `u64::MAX`.
///
/// # Errors
/// If `value` is outside `min..=max`.
pub fn in_range(value: i64, min: i64, max: i64) -> Result<u64, ValueError> {
    if (min..=max).contains(&value) {
        Ok(value as u64)
    } else {
        Err(ValueError::OutOfRange(value))
    }
}

/// A size from `MIN` to `MAX` bytes. A file has an integer, or a string such as `"64KiB"`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Bytes<const MIN: i64 = 1, const MAX: i64 = INT_MAX>(pub u64);

scalar! {
    impl [const MIN: i64, const MAX: i64] Bytes<MIN, MAX>;
    read {
        // A default can be "no limit" even if the schema refuses -1 in a file.
        Value::Integer(-1) => Ok(Self(u64::MAX)),
        Value::Integer(bytes) => in_range(bytes, MIN, MAX).map(Self),
        Value::String(text) => in_range(parse_size(&text)?, MIN, MAX).map(Self),
    }
    write |bytes| (bytes.0 as i64).into();
    schema {
        "type": ["integer", "string"],
        "minimum": MIN,
        "maximum": MAX,
        "pattern": format!("^{SIZE_PATTERN}$"),
        "x-label": "size",
        "x-accepts": "a size such as \"64KiB\" or \"1MiB\", or an integer of bytes",
    }
}

/// The size of a socket buffer in bytes. -1 lets the operating system choose.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct SocketBuffer(pub u64);

impl SocketBuffer {
    /// Linux lets a receive buffer grow to 6 MiB (`net.ipv4.tcp_rmem`), which is like a setting of half that.
    pub(crate) const OF_SYSTEM: Self = Self(3 << 20);
}

scalar! {
    impl [] SocketBuffer;
    read {
        Value::Integer(-1) => Ok(Self::OF_SYSTEM),
        Value::Integer(bytes) => in_range(bytes, 1, INT_MAX).map(Self),
        Value::String(text) => in_range(parse_size(&text)?, 1, INT_MAX).map(Self),
    }
    write |buffer| (buffer.0 as i64).into();
    schema {
        "type": ["integer", "string"],
        "minimum": -1,
        "maximum": INT_MAX,
        "pattern": format!("^{SIZE_PATTERN}$"),
        "x-label": "buffer",
        "x-accepts": "a size above 0 such as \"1MiB\", or -1 for the operating system's limit of 3 MiB",
    }
}

/// Parses a number with a unit, such as `64KiB`, `1.5TB` or `10Gbit`, into whole bytes.
///
/// # Errors
/// If the number or the unit is invalid, or the size exceeds 63 bits.
pub fn parse_size(text: &str) -> Result<i64, ValueError> {
    let (number, unit) = split_unit(text);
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

    whole_bytes(whole, fraction, unit_bytes)
        .ok_or_else(|| invalid(text, "does not fit into a signed 64-bit integer"))
}

/// Returns `whole.fraction` times `unit_bytes`, rounded down; `None` if that overflows.
///
/// Integers keep the result exact: 1.5 KiB is 15 × 1,024 / 10.
fn whole_bytes(whole: &str, fraction: &str, unit_bytes: i128) -> Option<i64> {
    let scale = 10i128.checked_pow(fraction.len() as u32)?;
    let digits: i128 = format!("{whole}{fraction}").parse().ok()?;
    let bytes = digits.checked_mul(unit_bytes)? / scale;
    i64::try_from(bytes).ok()
}

/// Parses bytes per second above 0, such as `125MB/s`. The `/s` is optional.
///
/// # Errors
/// As [`parse_size`], or if the rate is below one byte per second.
pub fn parse_bandwidth(text: &str) -> Result<u64, ValueError> {
    let size = text.strip_suffix("/s").unwrap_or(text);
    in_range(parse_size(size)?, 1, i64::MAX)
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
        Value::String(text) => parse_bandwidth(&text).map(Some).map(Self),
    }
    write |rate| rate.0.map_or("unlimited".into(), |bytes| (bytes as i64).into());
    schema {
        "type": ["integer", "string"],
        "minimum": 1,
        "pattern": format!("^(unlimited|{SIZE_PATTERN}(/s)?)$"),
        "x-label": "bandwidth or `unlimited`",
        "x-accepts": "bytes per second such as \"25MB/s\", an integer, or \"unlimited\"",
    }
}

/// For `#[serde(with = "As::<S>")]`: gives a field the syntax, range and schema of `S`.
pub(crate) struct As<S>(S);

impl<S> As<S> {
    pub(crate) fn serialize<T: Copy, W: Serializer>(value: &T, writer: W) -> Result<W::Ok, W::Error>
    where
        S: From<T> + Serialize,
    {
        S::from(*value).serialize(writer)
    }

    pub(crate) fn deserialize<'de, T: From<S>, R: Deserializer<'de>>(
        reader: R,
    ) -> Result<T, R::Error>
    where
        S: Deserialize<'de>,
    {
        S::deserialize(reader).map(T::from)
    }
}

impl<S: JsonSchema> JsonSchema for As<S> {
    fn inline_schema() -> bool {
        true
    }

    fn schema_name() -> Cow<'static, str> {
        S::schema_name()
    }

    fn json_schema(generator: &mut SchemaGenerator) -> Schema {
        S::json_schema(generator)
    }
}

/// Implements `From` for each row of `[generics] Source => Target: |source| target;`. [`As`] relies on these.
macro_rules! conversions {
    ($([$($generics:tt)*] $from:ty => $to:ty: |$source:ident| $value:expr;)*) => {$(
        impl<$($generics)*> From<$from> for $to {
            fn from($source: $from) -> Self {
                $value
            }
        }
    )*};
}

conversions! {
    [] i32 => Value: |number| Self::Integer(number.into());
    [] u32 => Value: |number| Self::Integer(number.into());
    [] i64 => Value: |number| Self::Integer(number);
    [] String => Value: |text| Self::String(text);
    [] &str => Value: |text| Self::String(text.into());
    [const ZERO: bool] SimDuration => Duration<ZERO>: |duration| Self(duration);
    [const ZERO: bool] Duration<ZERO> => SimDuration: |duration| duration.0;
    [const MIN: i64, const MAX: i64] SimDuration => Millis<MIN, MAX>: |duration| Self(duration.as_millis());
    // A value above `MILLIS_MAX` becomes `SimDuration::MAX`. Neither ends within any run.
    [const MIN: i64, const MAX: i64] Millis<MIN, MAX> => SimDuration: |millis| Self::from_millis(millis.0);
    [const MAX: i64] SimDuration => Pause<MAX>: |duration| Self(duration.into());
    [const MAX: i64] Pause<MAX> => SimDuration: |pause| Self::from_millis(pause.0.0.max(1));
    [] crate::TimeMs => Millis: |millis| Self(millis.as_millis() as u64);
    [] Millis => crate::TimeMs: |millis| Self(millis.0 as i64);
    [const MIN: i64, const MAX: i64] u64 => Bytes<MIN, MAX>: |bytes| Self(bytes);
    [const MIN: i64, const MAX: i64] Bytes<MIN, MAX> => u64: |bytes| bytes.0;
    [const MIN: i64] u32 => Bytes<MIN>: |bytes| Self(bytes.into());
    [const MIN: i64] Bytes<MIN> => u32: |bytes| bytes.0 as u32;
    [] u64 => SocketBuffer: |bytes| Self(bytes);
    [] SocketBuffer => u64: |buffer| buffer.0;
}
