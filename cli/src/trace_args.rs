//! Options of `isrlab trace`.

use std::num::NonZeroU64;
use std::path::PathBuf;

use clap::Args;
use clap::builder::{NonEmptyStringValueParser, PossibleValuesParser, TypedValueParser};
use isrlab_reports::trace::{AnchorKind, TraceFormat};
use isrlab_sim::engine::SimDuration;

use crate::scenario::Changes;

#[derive(Debug, Args)]
pub struct TraceArgs {
    /// Name of a built-in scenario (see `isrlab list`), or a scenario file
    #[arg(value_name = "SCENARIO-or-FILE", value_parser = NonEmptyStringValueParser::new())]
    pub scenario: String,
    /// Start of the window, such as 19.9s [default: the start of the run]
    #[arg(long, value_name = "T", allow_hyphen_values = true)]
    pub from: Option<SimDuration>,
    /// End of the window (inclusive) [default: the end of the run]
    #[arg(long, value_name = "T", allow_hyphen_values = true)]
    pub to: Option<SimDuration>,
    /// Centre the window on this kind of event, instead of --from and --to
    #[arg(long, value_name = "EVENT", value_parser = anchor_parser(), conflicts_with_all = ["from", "to"])]
    pub around: Option<AnchorKind>,
    /// With --around: use the Nth such event
    #[arg(long, value_name = "N", default_value = "1", requires = "around", value_parser = clap::value_parser!(u64).range(1..))]
    pub nth: u64,
    /// With --around: time to show before and after the event
    #[arg(
        long,
        value_name = "D",
        default_value = "50ms",
        requires = "around",
        allow_hyphen_values = true
    )]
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
    /// Maximum number of lines; none: no limit [default: 10000 for text, 1000000 for jsonl]
    #[arg(long, value_name = "N", value_parser = limit, allow_hyphen_values = true)]
    pub limit: Option<u64>,
    /// Kafka version or ISR rule, such as kafka-3.9 or pre-4485. `isrlab list --profiles` shows all
    /// [default: the first one of the scenario]
    #[arg(long, value_name = "NAME")]
    pub profile: Option<String>,
    /// Random seed [default: the scenario's]
    #[arg(long, value_name = "N", allow_negative_numbers = true)]
    pub seed: Option<u64>,
    #[command(flatten)]
    pub changes: Changes,
    /// Output format
    #[arg(long, value_name = "FORMAT", default_value = "text", value_parser = format_parser())]
    pub format: TraceFormat,
    /// Output file; - for standard output [default: -]
    #[arg(long, value_name = "FILE")]
    pub out: Option<PathBuf>,
}

fn anchor_parser() -> impl TypedValueParser<Value = AnchorKind> {
    PossibleValuesParser::new(AnchorKind::ALL.map(AnchorKind::name)).map(|name| {
        AnchorKind::ALL
            .into_iter()
            .find(|kind| kind.name() == name)
            .expect("a possible value")
    })
}

fn format_parser() -> impl TypedValueParser<Value = TraceFormat> {
    PossibleValuesParser::new(["text", "jsonl"]).map(|name| match name.as_str() {
        "jsonl" => TraceFormat::JsonLines,
        _ => TraceFormat::Text,
    })
}

/// Parses `--limit`. `none` becomes `u64::MAX`.
fn limit(text: &str) -> Result<u64, &'static str> {
    if text == "none" {
        return Ok(u64::MAX);
    }
    text.parse()
        .map(NonZeroU64::get)
        .map_err(|_| "expected a number from 1, or none")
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
