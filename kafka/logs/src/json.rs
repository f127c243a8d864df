//! Finds the log records in a JSON value, and writes them in Kafka's default layout.
//!
//! A *logger* such as Log4j puts the level, the time and the message in fields of their own. A *collector* such as
//! Docker or journald puts a whole line of another program in one field. The tables below have the fields of Log4j's
//! `JsonLayout` and `JsonTemplateLayout`, ECS, Logstash, GELF, Docker, journald and Fluent Bit, and of common exports.

use serde::Deserialize;
use serde_json::Value;

use super::pattern::{LEVELS, Matches};
use super::scan::is_exception;
use super::time::{PLAUSIBLE_TIMES_MS, format_time, parse_time};

const MESSAGE: &str = "message short_message log msg MESSAGE @message line textPayload body";
const TIME: &str = "@timestamp timestamp timeMillis time ts date __REALTIME_TIMESTAMP";
const LEVEL: &str = "level log.level severity loglevel log_level";
const LOGGER: &str = "loggerName logger_name logger log.logger _logger _loggerName";
const PROCESS: &str = "host host.name hostname source_host _HOSTNAME _PID container_name _container_name \
                       kubernetes.pod_name kubernetes.pod.name";
/// All fields of Docker's driver `json-file`.
const DOCKER: [&str; 4] = ["log", "stream", "time", "attrs"];

/// The lines of one record.
#[derive(Default)]
pub(crate) struct JsonRecord<'a> {
    pub text: String,
    /// A collector's time; empty if there is none.
    pub time: String,
    /// The names of the host and the process.
    pub process: String,
    /// Docker's `stdout` or `stderr`. Docker splits a long line, and only the last part ends with a line break.
    pub stream: Option<&'a str>,
}

/// Returns the values of the fields with these names, which spaces separate. `a.b` is also the field `b` in `a`.
fn fields<'a>(record: &'a Value, names: &'static str) -> impl Iterator<Item = &'a Value> {
    names.split(' ').filter_map(move |name| {
        let nested = || {
            name.split('.')
                .try_fold(record, |value, key| value.get(key))
        };
        record.get(name).or_else(nested)
    })
}

/// Returns the values in an array or an object.
fn children(value: &Value) -> impl Iterator<Item = &Value> {
    let fields = value.as_object().into_iter().flat_map(|map| map.values());
    value.as_array().into_iter().flatten().chain(fields)
}

/// Returns the records in a value. An export has several records below one object.
pub(crate) fn records(value: &Value) -> Vec<JsonRecord<'_>> {
    // The field of a line can have any name.
    if let Some(text) = value.as_str().filter(|text| is_whole_line(text)) {
        return vec![JsonRecord {
            text: text.to_owned(),
            ..JsonRecord::default()
        }];
    }
    match record(value) {
        Some(record) => vec![record],
        None => children(value).flat_map(records).collect(),
    }
}

fn record(value: &Value) -> Option<JsonRecord<'_>> {
    let keys = || value.as_object().into_iter().flat_map(|map| map.keys());
    keys().next()?;
    let message = fields(value, MESSAGE).find_map(|field| match field {
        Value::String(text) => Some(text.clone()),
        // journald writes a line with control characters as a list of bytes.
        _ => Some(String::from_utf8_lossy(&Vec::deserialize(field).ok()?).into_owned()),
    })?;

    let is_docker = keys().all(|key| DOCKER.contains(&key.as_str()));
    let mut record = JsonRecord {
        time: time(value).unwrap_or_default(),
        process: fields(value, PROCESS).filter_map(Value::as_str).collect(),
        stream: value["stream"].as_str().filter(|_| is_docker),
        text: message,
    };

    // A collector may add a level, but it only guesses that from the stream.
    if let Some(level) = fields(value, LEVEL).find_map(level)
        && value["_container_id"].is_null()
        && !is_whole_line(&record.text)
    {
        let time = std::mem::take(&mut record.time);
        let logger = fields(value, LOGGER).find_map(Value::as_str);
        let logger = logger.map_or(String::new(), |name| format!(" ({name})"));
        let trace = stack_trace(value, &record.text).unwrap_or_default();
        record.text = format!("[{time}] {level} {}{logger}\n{trace}", record.text);
    }
    Some(record)
}

/// Whether a message has a time and a level of its own.
fn is_whole_line(message: &str) -> bool {
    let matches = Matches::of(message);
    message.starts_with("{\"")
        || (matches.level.is_some() && parse_time(&message[..matches.position]).is_some())
}

fn level(field: &Value) -> Option<&'static str> {
    match field.as_u64() {
        // GELF has the severities of syslog.
        Some(0..=2) => Some("FATAL"),
        Some(3) => Some("ERROR"),
        Some(4) => Some("WARN"),
        Some(5 | 6) => Some("INFO"),
        Some(7) => Some("DEBUG"),
        _ => {
            let name = field.as_str()?.to_ascii_uppercase();
            LEVELS.into_iter().find(|level| name.starts_with(level))
        }
    }
}

/// Returns the time of a record as text.
fn time(record: &Value) -> Option<String> {
    let instant = &record["instant"];
    let number = match instant["epochSecond"].as_f64() {
        Some(seconds) => seconds * 1e3 + (instant["nanoOfSecond"].as_f64()? / 1e6).floor(),
        None => match fields(record, TIME).next()? {
            Value::String(text) if text.contains(':') => return Some(text.clone()),
            field => field.as_f64().or_else(|| field.as_str()?.parse().ok())?,
        },
    };

    // A number counts seconds, or milli-, micro- or nanoseconds. Only one unit gives a plausible year.
    let times_ms = [1e6, 1e3, 1.0, 1e-3].map(|unit_us| (number * unit_us).round() as i64 / 1_000);
    let time_ms = times_ms.iter().find(|ms| PLAUSIBLE_TIMES_MS.contains(ms))?;
    Some(format_time(*time_ms) + "Z")
}

/// Returns the stack trace in any field but the message, as Java prints it.
fn stack_trace(value: &Value, message: &str) -> Option<String> {
    if let Some(text) = value.as_str() {
        // GELF can repeat the log line before the trace.
        let is_trace = text != message && text.contains("\n\tat ");
        let lines = is_trace.then(|| text.split_inclusive('\n'))?;
        let precedes_trace = |line: &&str| !is_exception(line.trim_end()) || is_whole_line(line);
        return Some(lines.skip_while(precedes_trace).collect());
    }

    // `JsonLayout` has an object for each exception.
    let chain = std::iter::successors(value.get("thrown"), |thrown| thrown.get("cause"));
    let lines = chain.filter_map(|thrown| {
        let name = thrown["name"].as_str()?;
        let text = thrown["message"].as_str();
        Some(text.map_or(name.to_owned(), |text| format!("{name}: {text}")))
    });
    children(value)
        .find_map(|child| stack_trace(child, message))
        .or_else(|| lines.reduce(|trace, cause| trace + "\nCaused by: " + &cause))
}
