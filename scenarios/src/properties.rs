//! `server.properties`: the settings of a real broker.

use crate::fields::{Datum, Fields};
use crate::kafka::{is_not_simulated, is_setting};
use crate::section::SETTINGS;
use std::collections::BTreeMap;

/// The settings of properties files.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Properties {
    /// Those that a scenario can have in `[settings]`.
    pub used: Vec<(String, String)>,
    /// Settings of Kafka that are not simulated.
    pub not_simulated: Vec<String>,
    /// Names that Kafka does not have.
    pub unknown: Vec<String>,
}

impl Properties {
    /// Whether a scenario can have this broker setting.
    pub fn is_used(name: &str) -> bool {
        SETTINGS.key(name).is_some()
    }

    /// Adds the settings of a file, one for each line.
    ///
    /// # Errors
    /// If another file has another value: all simulated brokers have the same settings.
    pub(crate) fn add(&mut self, text: &str) -> Result<(), String> {
        // Within a file the last value counts, as in Kafka.
        let entries = entries(text).into_iter().collect::<BTreeMap<_, _>>();
        for (name, value) in entries {
            let list = if Properties::is_used(&name) {
                match self.used.iter().find(|(known, _)| *known == name) {
                    Some((_, other)) if *other != value => {
                        return Err(format!(
                            "{name} is {value}, and {other} in another file; brokers with different settings are not simulated"
                        ));
                    }
                    Some(_) => {}
                    None => self.used.push((name, value)),
                }
                continue;
            } else if is_not_simulated(&name) {
                &mut self.not_simulated
            } else {
                &mut self.unknown
            };
            if !list.contains(&name) {
                list.push(name);
            }
        }
        Ok(())
    }
}

/// The settings that a table of a scenario has, as Kafka writes them; keys that Kafka does not have come second.
pub(crate) fn given(table: &Fields) -> (Vec<(&'static str, String)>, Vec<&'static str>) {
    let (mut settings, mut others) = (Vec::new(), Vec::new());
    for (&name, field) in table.entries.iter().filter(|(_, field)| field.given) {
        match &field.datum {
            Some(Datum::Duration(time)) if is_setting(name) => {
                settings.push((name, time.as_millis().to_string()));
            }
            Some(Datum::Integer(value)) if is_setting(name) => settings.push((name, value.to_string())),
            Some(Datum::Text(value)) if is_setting(name) => settings.push((name, value.clone())),
            _ => others.push(name),
        }
    }
    (settings, others)
}

/// Names and values as Java reads them: `=`, `:` or a blank between, `\` at the end of a line that goes on.
pub fn entries(text: &str) -> Vec<(String, String)> {
    let mut entries = Vec::new();
    let mut lines = text.lines();
    while let Some(line) = lines.next() {
        let mut line = line.trim_start().to_owned();
        if line.is_empty() || line.starts_with(['#', '!']) {
            continue;
        }
        while line.chars().rev().take_while(|&c| c == '\\').count() % 2 == 1 {
            line.pop();
            line += lines.next().unwrap_or_default().trim_start();
        }
        let end = line.find(['=', ':', ' ', '\t']).unwrap_or(line.len());
        let value = line[end..].trim_start();
        let value = value.strip_prefix(['=', ':']).unwrap_or(value).trim();
        entries.push((line[..end].to_owned(), unescaped(value)));
    }
    entries
}

fn unescaped(value: &str) -> String {
    let (mut text, mut chars) = (String::new(), value.chars());
    while let Some(c) = chars.next() {
        if c != '\\' {
            text.push(c);
            continue;
        }
        text.extend(match chars.next() {
            Some('n') => Some('\n'),
            Some('r') => Some('\r'),
            Some('t') => Some('\t'),
            Some('u') => u32::from_str_radix(&String::from_iter(chars.by_ref().take(4)), 16)
                .ok()
                .and_then(char::from_u32),
            other => other,
        });
    }
    text
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn settings_are_sorted_by_what_becomes_of_them() {
        let mut properties = Properties::default();
        let text = "# a broker\nreplica.lag.time.max.ms=10000\nlog.dirs = /a,\\\n  /b\nmin.insync.replicas: 2\nmy.own x\n";
        properties.add(text).unwrap();
        let pair = |name: &str, value: &str| (name.to_owned(), value.to_owned());
        assert_eq!(
            properties.used,
            [pair("min.insync.replicas", "2"), pair("replica.lag.time.max.ms", "10000")]
        );
        assert_eq!(
            (properties.not_simulated, properties.unknown),
            (vec!["log.dirs".into()], vec!["my.own".into()])
        );
        assert_eq!(entries("a=\\\nb"), [pair("a", "b")]);
        assert_eq!(entries("a==\\:\\u00e9\\n\\\\\nb"), [pair("a", "=:é\n\\"), pair("b", "")]);
    }

    #[test]
    fn brokers_with_different_settings_are_refused() {
        let mut properties = Properties::default();
        properties.add("min.insync.replicas=2").unwrap();
        properties.add("min.insync.replicas=2").unwrap();
        let error = properties.add("min.insync.replicas=1").unwrap_err();
        assert!(error.starts_with("min.insync.replicas is 1, and 2 in another file"), "{error}");
    }
}
