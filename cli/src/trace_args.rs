//! What `trace` takes.

use crate::args::{Changes, profile};
use clap::builder::{NonEmptyStringValueParser, PossibleValue, TypedValueParser};
use clap::error::{ContextKind, ContextValue, ErrorKind};
use clap::{Args, ValueEnum};
use isrlab_reports::trace::{Around, TraceFormat};
use isrlab_sim::engine::SimDuration;
use isrlab_sim::protocol::Profile;
use std::ffi::OsStr;
use std::path::PathBuf;

/// What `trace` takes.
#[derive(Debug, Args)]
pub struct TraceArgs {
    /// Name of a built-in scenario (see `isrlab list`), or a scenario file
    #[arg(value_name = "SCENARIO-or-FILE", value_parser = NonEmptyStringValueParser::new())]
    pub scenario: String,
    /// Start of the window, such as 19.9s [default: the start of the run]
    #[arg(long, value_name = "T", value_parser = duration, allow_hyphen_values = true)]
    pub from: Option<SimDuration>,
    /// End of the window (inclusive) [default: the end of the run]
    #[arg(long, value_name = "T", value_parser = duration, allow_hyphen_values = true)]
    pub to: Option<SimDuration>,
    /// Centre the window on this kind of event, instead of --from and --to
    #[arg(long, value_name = "WHAT", value_enum, conflicts_with_all = ["from", "to"])]
    pub around: Option<Sight>,
    /// With --around: use the Nth such event
    #[arg(long, value_name = "N", default_value = "1", requires = "around", value_parser = clap::value_parser!(u64).range(1..))]
    pub nth: u64,
    /// With --around: time to show before and after the event
    #[arg(long, value_name = "D", default_value = "50ms", requires = "around", value_parser = duration, allow_hyphen_values = true)]
    pub window: SimDuration,
    /// Show only events of this partition, such as orders-0; repeatable
    #[arg(long, value_name = "NAME")]
    pub partition: Vec<String>,
    /// Show only events of this broker; repeatable
    #[arg(long, value_name = "ID", allow_negative_numbers = true)]
    pub broker: Vec<i32>,
    /// Show only events of this kind, such as hw-moved; repeatable. docs/reference/trace.md lists all kinds
    #[arg(long, value_name = "NAME")]
    pub kind: Vec<String>,
    /// Maximum number of lines; none: no limit [default: 10000 for text, 1000000 for jsonl, 200000
    /// for chrome]
    #[arg(long, value_name = "N", value_parser = limit, allow_hyphen_values = true)]
    pub limit: Option<u64>,
    /// Kafka version or ISR rule, such as kafka-3.9 or pre-4485. `isrlab list --profiles` shows all
    /// [default: the first one of the scenario]
    #[arg(long, value_name = "NAME", value_parser = profile, alias = "criterion")]
    pub profile: Option<Profile>,
    /// Random seed [default: the scenario's]
    #[arg(long, value_name = "N", allow_negative_numbers = true)]
    pub seed: Option<u64>,
    #[command(flatten)]
    pub changes: Changes,
    /// Output format; chrome is for ui.perfetto.dev and chrome://tracing
    #[arg(long, value_name = "FORMAT", default_value = "text", value_parser = FormatParser)]
    pub format: TraceFormat,
    /// Output file; - for standard output [default: -]
    #[arg(long, value_name = "FILE")]
    pub out: Option<PathBuf>,
}

/// What one can look around.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub enum Sight {
    /// A replica is removed from the ISR
    IsrShrink,
    /// A replica joins the ISR
    IsrExpand,
    /// A leader is elected
    Election,
    /// A fault begins
    Fault,
    /// A property is violated
    Violation,
}

impl Sight {
    /// The same to the tracer.
    pub fn around(self) -> Around {
        match self {
            Sight::IsrShrink => Around::IsrShrink,
            Sight::IsrExpand => Around::IsrExpand,
            Sight::Election => Around::Election,
            Sight::Fault => Around::Fault,
            Sight::Violation => Around::Violation,
        }
    }
}

/// Formats by name; `json`, which the other verbs have, gets an answer of its own.
#[derive(Clone, Copy, Debug)]
struct FormatParser;

const FORMATS: [(&str, TraceFormat); 3] =
    [("text", TraceFormat::Text), ("jsonl", TraceFormat::JsonLines), ("chrome", TraceFormat::Chrome)];

impl TypedValueParser for FormatParser {
    type Value = TraceFormat;

    fn parse_ref(
        &self,
        command: &clap::Command,
        _: Option<&clap::Arg>,
        value: &OsStr,
    ) -> Result<TraceFormat, clap::Error> {
        if let Some((_, format)) = FORMATS.into_iter().find(|(name, _)| value == *name) {
            return Ok(format);
        }
        if value == "json" {
            let message = "a trace is not a single JSON document: use --format jsonl for one JSON object per line, \
                           or --format chrome for trace viewers\n";
            return Err(clap::Error::raw(ErrorKind::InvalidValue, message).with_cmd(command));
        }
        let mut error = clap::Error::new(ErrorKind::InvalidValue).with_cmd(command);
        let text = |text: &str| ContextValue::String(text.to_owned());
        error.insert(ContextKind::InvalidArg, text("--format <FORMAT>"));
        error.insert(ContextKind::InvalidValue, text(&value.to_string_lossy()));
        let valid = FORMATS.map(|(name, _)| name.to_owned()).to_vec();
        error.insert(ContextKind::ValidValue, ContextValue::Strings(valid));
        Err(error)
    }

    fn possible_values(&self) -> Option<Box<dyn Iterator<Item = PossibleValue> + '_>> {
        Some(Box::new(FORMATS.into_iter().map(|(name, _)| PossibleValue::new(name))))
    }
}

fn duration(text: &str) -> Result<SimDuration, String> {
    text.parse::<SimDuration>().map_err(|error| error.to_string())
}

fn limit(text: &str) -> Result<u64, String> {
    match text.parse::<u64>() {
        _ if text == "none" => Ok(u64::MAX),
        Ok(limit) if limit > 0 => Ok(limit),
        _ => Err("expected a number from 1, or none".to_owned()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn limits_are_numbers_or_none() {
        assert_eq!((limit("1"), limit("none")), (Ok(1), Ok(u64::MAX)));
        assert!(limit("0").is_err() && limit("-1").is_err() && limit("").is_err());
    }
}
