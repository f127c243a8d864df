//! The number of a Kafka version, with its one parser and its order.
//!
//! A *release* has three numbers, such as 3.9.1. Before Kafka 1.0 it had four, such as 0.10.2.1.
//! A *series* is the releases that differ only in their last number, such as 3.9.0 to 3.9.2.

use std::fmt;

/// The most numbers in a version.
const NUMBERS_MAX: usize = 4;

/// A release of Kafka, or the first numbers of one, such as `3.9.1`, `3.9` or `0.11`.
///
/// Versions are ordered by their numbers, and a shorter one comes first: 3.9 < 3.9.0 < 3.9.1 < 3.10.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub struct KafkaVersion {
    /// The unused numbers are 0.
    numbers: [u32; NUMBERS_MAX],
    count: usize,
}

impl KafkaVersion {
    /// Returns the version `major.minor`.
    pub const fn new(major: u32, minor: u32) -> Self {
        KafkaVersion {
            numbers: [major, minor, 0, 0],
            count: 2,
        }
    }

    /// Parses one to four numbers with dots between them, such as `3.9.1`. Returns `None` for any other text.
    pub const fn parse(text: &str) -> Option<Self> {
        let mut version = KafkaVersion {
            numbers: [0; NUMBERS_MAX],
            count: 0,
        };

        // The tables of versions are constants, so this cannot use `split`.
        let mut rest = text;
        while version.count < NUMBERS_MAX {
            let mut length = 0;
            while length < rest.len() && rest.as_bytes()[length] != b'.' {
                length += 1;
            }
            let (digits, after) = rest.split_at(length);
            let Ok(number) = u32::from_str_radix(digits, 10) else {
                return None;
            };

            version.numbers[version.count] = number;
            version.count += 1;
            if after.is_empty() {
                return Some(version);
            }
            rest = after.split_at(1).1;
        }
        None
    }

    /// Like [`Self::parse`], but the numbers may follow `kafka-` or `v`, as in `kafka-2.5`.
    pub const fn from_name(name: &str) -> Option<Self> {
        let prefix = match name.as_bytes() {
            [b'k', b'a', b'f', b'k', b'a', b'-', ..] => "kafka-",
            [b'v', ..] => "v",
            _ => "",
        };
        Self::parse(name.split_at(prefix.len()).1)
    }

    /// Whether it has exactly the numbers of a release. That release need not exist.
    pub fn is_release(self) -> bool {
        self.count == self.series_length() + 1
    }

    /// Returns its series, such as 3.9 for 3.9.1. Returns `None` if it has too few numbers, or more than a release.
    pub fn series(self) -> Option<Self> {
        let length = self.series_length();
        (self.count == length || self.is_release()).then(|| self.with_count(length))
    }

    /// Whether its first numbers are those of `start`.
    pub(super) fn starts_with(self, start: Self) -> bool {
        self.numbers().starts_with(start.numbers())
    }

    /// Returns it with a further 0, such as 0.11.0 for 0.11. A version with four numbers stays as it is.
    pub(super) fn with_zero(self) -> Self {
        self.with_count(NUMBERS_MAX.min(self.count + 1))
    }

    fn with_count(mut self, count: usize) -> Self {
        self.numbers[count..].fill(0);
        self.count = count;
        self
    }

    fn series_length(self) -> usize {
        if self.numbers[0] == 0 { 3 } else { 2 }
    }

    fn numbers(&self) -> &[u32] {
        &self.numbers[..self.count]
    }
}

impl fmt::Display for KafkaVersion {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let numbers: Vec<_> = self.numbers().iter().map(u32::to_string).collect();
        f.write_str(&numbers.join("."))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn version(text: &str) -> KafkaVersion {
        KafkaVersion::parse(text).unwrap()
    }

    #[test]
    fn versions_are_ordered_by_their_numbers_and_print_as_written() {
        let texts = [
            "0.9", "0.10.2.1", "0.11", "3", "3.9", "3.9.0", "3.9.1", "3.10",
        ];
        let versions = texts.map(version);
        assert!(versions.is_sorted_by(|earlier, later| earlier < later));
        assert_eq!(versions.map(|version| version.to_string()), texts);
    }

    #[test]
    fn other_texts_are_no_versions() {
        for text in [
            "",
            ".",
            "3.",
            ".9",
            "3..9",
            "3.x",
            "v3.9",
            "3.9-zk",
            "1.2.3.4.5",
            "3.é",
            "99999999999",
        ] {
            assert_eq!(KafkaVersion::parse(text), None, "{text}");
        }
        assert_eq!(KafkaVersion::from_name("v3.9"), Some(version("3.9")));
        assert_eq!(KafkaVersion::from_name("kafka-3.9"), Some(version("3.9")));
    }

    #[test]
    fn a_series_has_one_more_number_before_kafka_1() {
        for (text, series, is_release) in [
            ("3.9.1", Some("3.9"), true),
            ("3.9", Some("3.9"), false),
            ("3.9.1.7", None, false),
            ("0.10.2.1", Some("0.10.2"), true),
            ("0.10.2", Some("0.10.2"), false),
            ("0.10", None, false),
        ] {
            assert_eq!(version(text).series(), series.map(version), "{text}");
            assert_eq!(version(text).is_release(), is_release, "{text}");
        }
    }
}
