//! Finds the time of a log line. `chrono` parses it.

use std::ops::Range;

use chrono::format::{Parsed, StrftimeItems, parse_and_remainder};
use chrono::{DateTime, Datelike, NaiveDate, NaiveTime, Timelike};
use serde::Serialize;

use super::scan::{has_shape, number_after};

/// The years 2000 to 2099. A date outside them is not the time of the line.
pub(crate) const PLAUSIBLE_TIMES_MS: Range<i64> = 946_684_800_000..4_102_444_800_000;
/// The accepted forms of a date, with their lengths. In a form such as `04.03.2026`, either number can be the day.
const DATE_FORMS: [(&str, usize); 3] = [("%Y-%m-%d", 10), ("%Y/%m/%d", 10), ("%d %b %Y", 11)];
/// The accepted forms of a time of day. The first form that fits wins.
const TIME_FORMS: [&str; 3] = ["%I:%M:%S%.f %p", "%H:%M:%S%.f", "%H:%M:%S"];
/// A time of day with its fraction and its zone has at most this many bytes.
const TIME_BYTES_MAX: usize = 40;
/// The threads of a process write their lines in order of time, up to this many milliseconds.
const THREAD_DELAY_MS: i64 = 10_000;
const HOUR_MS: i64 = 3_600_000;

/// A reason why the times of some lines, or their order, are not certain.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum TimeProblem {
    /// A line with an event has no date and time in an accepted form.
    Unreadable,
    /// A zone has a name such as `CST`, which several zones share. The name is ignored.
    ZoneName,
    /// Local time repeats an hour because summer time ends. The lines of the second pass count as having no time.
    RepeatedHour,
    /// The time of a process goes back for another reason.
    StepBack,
    /// Events of several logs are in the same second, and a time has no fraction.
    WholeSeconds,
}

/// A timestamp in a log.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Time {
    /// Milliseconds since 1970.
    pub ms: i64,
    /// The part of `ms` that is taken from a log collector's time.
    pub added_ms: i64,
    pub is_whole_second: bool,
    has_offset: bool,
    has_zone_name: bool,
}

impl Time {
    /// Returns the time of a line whose level is at byte `at`. `collected` is a log collector's time, or empty. It
    /// stands in for a missing time, and for a missing fraction of the second.
    pub(crate) fn of_line(line: &str, at: usize, collected: &str) -> Option<Time> {
        // The two clocks may be in different zones, and all zones differ by multiples of this.
        const ZONE_STEP_MS: i64 = HOUR_MS / 4;

        let own = Time::find(&line[..at], at);
        if own.is_some_and(|time| !time.is_whole_second) {
            return own;
        }
        match (own, Time::find(collected, 0)) {
            (Some(mut time), Some(collected)) if !collected.is_whole_second => {
                let shifted_ms = collected.ms - time.ms + ZONE_STEP_MS / 2;
                let delay_ms = shifted_ms.rem_euclid(ZONE_STEP_MS) - ZONE_STEP_MS / 2;
                time.added_ms = delay_ms.clamp(0, 999);
                time.ms += time.added_ms;
                time.is_whole_second = false;
                Some(time)
            }
            (_, collected) => own.or(collected).or_else(|| Time::find(line, at)),
        }
    }

    /// Returns the last timestamp before byte `at`, so Kafka's own time wins over a prefix from a log collector. If no
    /// time of day precedes `at`, returns the first timestamp after it.
    fn find(line: &str, at: usize) -> Option<Time> {
        let bytes = line.as_bytes();
        let colons =
            || memchr::memchr_iter(b':', bytes).filter(|&at| has_shape(&bytes[at..], b":dd:dd"));
        let parse = |colon| Time::around(line, colon);

        if colons().next().is_some_and(|first| first < at) {
            return colons().rev().filter(|&colon| colon < at).find_map(parse);
        }
        colons().find_map(parse).or_else(|| {
            // A dump of the metadata log has its times as numbers.
            let ms = number_after(line, "CreateTime: ")?;
            PLAUSIBLE_TIMES_MS.contains(&ms).then_some(Time {
                ms,
                ..Time::default()
            })
        })
    }

    /// Parses the timestamp whose hour ends at byte `colon`.
    fn around(line: &str, colon: usize) -> Option<Time> {
        let before_hour = line[..colon].trim_end_matches(|c: char| c.is_ascii_digit());
        let date = before_hour.strip_suffix([' ', 'T', '_'])?;
        let date = DATE_FORMS.iter().find_map(|(form, length)| {
            NaiveDate::parse_from_str(date.get(date.len().checked_sub(*length)?..)?, form).ok()
        })?;

        // Log4j puts a comma before the fraction.
        let text = &line[before_hour.len()..];
        let text = text[..text.floor_char_boundary(TIME_BYTES_MAX)].replacen(',', ".", 1);
        let (time, rest) = TIME_FORMS.iter().find_map(|form| {
            let (time, rest) = NaiveTime::parse_and_remainder(&text, form).ok()?;
            // The name of a host or a thread can start like AM or PM, as in `pm-kafka-1`.
            let is_in_word = form.ends_with("%p")
                && (rest.starts_with(char::is_alphanumeric)
                    || rest
                        .trim_start_matches(['-', '_', '.'])
                        .starts_with(char::is_lowercase));
            (!is_in_word).then_some((time, rest))
        })?;

        let zone = rest.trim_start_matches(' ');
        let name = zone.split(|c: char| !c.is_ascii_uppercase()).next()?;
        let is_utc = matches!(name, "UTC" | "GMT");
        let mut parsed = Parsed::new();
        let offset = if is_utc { &zone[name.len()..] } else { zone };
        let offset_s = parse_and_remainder(&mut parsed, offset, StrftimeItems::new("%#z"))
            .map_or(is_utc.then_some(0), |_| parsed.offset());

        let local_ms = date.and_time(time).and_utc().timestamp_millis();
        let ms = local_ms - i64::from(offset_s.unwrap_or(0)) * 1_000;
        PLAUSIBLE_TIMES_MS.contains(&ms).then_some(Time {
            ms,
            added_ms: 0,
            is_whole_second: !text[..text.len() - rest.len()].contains('.'),
            has_offset: offset_s.is_some(),
            has_zone_name: !is_utc && (3..=4).contains(&name.len()) && name.ends_with('T'),
        })
    }

    /// Returns the problem of this time, given the last time of the same process.
    pub(crate) fn problem(self, last: Option<Time>) -> Option<TimeProblem> {
        let back_ms = last.map_or(0, |last| last.ms - self.ms);
        if back_ms <= THREAD_DELAY_MS {
            return self.has_zone_name.then_some(TimeProblem::ZoneName);
        }

        // The time also goes back where logs were joined, and those must be sorted. Summer time ends in a night from
        // Saturday to Sunday: around the end of October in the north, and at the start of April in the south.
        let time = DateTime::from_timestamp_millis(self.ms)?;
        let is_that_night = matches!((time.month(), time.day()), (10, 24..) | (11 | 4, ..=7))
            && matches!(
                (time.weekday().number_from_monday(), time.hour()),
                (6, 23) | (7, 0..=3)
            );
        let is_same_hour = self.ms % HOUR_MS + back_ms < HOUR_MS;
        if is_that_night && is_same_hour && !self.has_offset {
            Some(TimeProblem::RepeatedHour)
        } else {
            Some(TimeProblem::StepBack)
        }
    }
}

/// Returns the first time in a line, in milliseconds since 1970.
pub fn parse_time(line: &str) -> Option<i64> {
    Time::find(line, 0).map(|time| time.ms)
}

/// Formats milliseconds since 1970 as `2016-12-18 15:15:55.046`.
pub fn format_time(time_ms: i64) -> String {
    let time = DateTime::from_timestamp_millis(time_ms).unwrap_or_default();
    time.format("%Y-%m-%d %H:%M:%S%.3f").to_string()
}
