//! Writes the command lines that repeat the runs of a [`Plan`].
//!
//! | method                           | what the command does                                        |
//! |----------------------------------|--------------------------------------------------------------|
//! | [`Plan::command`]                | repeats the plan, with options that the caller adds          |
//! | [`Plan::command_line`]           | repeats all runs                                             |
//! | [`Plan::repeat_command`]         | replays one run                                              |
//! | [`Plan::set_violation_commands`] | shows one violation in one run                               |
//!
//! Each command begins with a *prefix* that names its inputs, such as
//! `isrlab replay kafka-4485-stall --profile pre-4485 --set link.far.latency=8ms`.
//! The text of an option begins with a space, so that it can be appended.

use std::collections::BTreeMap;

use isrlab_protocol::Profile;
use isrlab_scenarios::{Axis, Layer, LayerKind, RunCondition};
use isrlab_sim::engine::SimDuration;

use super::{Plan, Seeds};
use crate::execution::command_kind::CommandKind;
use crate::execution::slashes::typed_path;
use crate::{Check, CheckKind, CheckTotal, Status};

/// The trace of a violated invariant begins this long before the violation.
const TRACE_LEAD_MS: u64 = 50;

impl Plan {
    /// The command that repeats one run.
    pub fn repeat_command(&self, cell: usize, seed: u64) -> String {
        self.replay_of_run(cell, seed, self.needed_files(Some(cell)))
    }

    /// Like [`Self::repeat_command`], for a caller that already has the [needed files](Self::needed_files).
    fn replay_of_run(&self, cell: usize, seed: u64, files: &[String]) -> String {
        self.prefix_of_run("replay", cell, seed, files)
            + &self.gate_options()
            + self.strict_option()
    }

    /// Gives each violated check of a run the command that shows its violation.
    pub(crate) fn set_violation_commands(&self, totals: &mut [CheckTotal]) {
        // Finding the files can reload the scenario. They depend only on the point, so its commands share them.
        let mut files_by_point = BTreeMap::new();

        for total in totals {
            if let Some(cell) = total.cell
                && let Some(seed) = total.seed
                && total.check.status == Status::Violated
            {
                let point = cell / self.profiles.len();
                let files = *files_by_point
                    .entry(point)
                    .or_insert_with(|| self.needed_files(Some(cell)));
                total.command = self.violation_command(cell, seed, &total.check, files);
            }
        }
    }

    /// The command that shows a violation in one run: a trace of the moment for an invariant, and
    /// otherwise a replay.
    fn violation_command(&self, cell: usize, seed: u64, check: &Check, files: &[String]) -> String {
        let violation = match &check.violation {
            // `isrlab trace` has no `--reduce`.
            Some(violation) if violation.invariant.is_some() && !self.scenario.is_reduced() => {
                violation
            }
            // A built-in scenario can lose its expectations with the options of one run, and so be no test.
            _ if check.kind == CheckKind::AllowedLoss
                && check.outcome().is_failure()
                && self.scenario.is_built_in()
                && !self.strict =>
            {
                return self.replay_of_run(cell, seed, files) + " --strict";
            }
            _ => return self.replay_of_run(cell, seed, files),
        };

        let to = SimDuration::from_nanos(violation.at_ns);
        let from = SimDuration::from_millis(to.as_millis().saturating_sub(TRACE_LEAD_MS));
        let trace = self.prefix_of_run("trace", cell, seed, files);
        let partition = quoted(&violation.partition);
        format!("{trace} --partition {partition} --from {from} --to {to}")
    }

    /// Returns `isrlab VERB` with the options that select one run.
    fn prefix_of_run(&self, verb: &str, cell: usize, seed: u64, files: &[String]) -> String {
        let profile = self.profile(cell);
        let is_implied = self.scenario.rules().is_empty()
            && matches!(self.scenario.profiles(), [only] if only.name() == profile.name());
        let profiles = if is_implied {
            &[]
        } else {
            std::slice::from_ref(profile)
        };
        self.prefix(verb, profiles, Some(cell), files) + &options("--seed", [seed])
    }

    /// Returns the command that repeats all runs.
    pub fn command_line(&self) -> String {
        let Seeds { first, count } = self.seeds;
        // With `--seed`, a replay would try no further seeds.
        let seed = self.further_seeds().is_none().then_some(first);
        let seeds = match self.kind() {
            CommandKind::Replay => (count > 1).then_some(count),
            _ => (self.find().is_none() && !self.has_default_seeds()).then_some(count),
        };
        self.command(&[
            options("--faults", self.faults_max()),
            options(
                "--baseline",
                self.baseline().map(|baseline| &baseline.folder),
            ),
            options("--vary", self.varied_axes().iter().map(Axis::source_text)),
            options("--find", self.searched_range()),
            options("--where", self.condition().map(RunCondition::text)),
            options("--seed", seed),
            options("--seeds", seeds),
            self.gate_options(),
            options("--plot", self.plots.iter().map(|plot| plot.name())),
        ])
    }

    /// Returns a command line with the scenario, its profiles and overrides, the command's `own` [`options`],
    /// and `--strict`.
    pub fn command(&self, own: &[String]) -> String {
        self.prefix(
            self.kind().into(),
            &self.profiles,
            None,
            self.needed_files(None),
        ) + &own.concat()
            + self.strict_option()
    }

    pub(crate) fn gate_options(&self) -> String {
        options("--require", &self.gate.require) + &options("--allow", &self.gate.allow)
    }

    fn strict_option(&self) -> &str {
        if self.strict { " --strict" } else { "" }
    }

    /// Returns the files of `--properties` that a command names, for one cell or for all.
    ///
    /// A pipe cannot be read again. If any file is one, the command names no file, and has their values as `--set`
    /// options. The exception is a file with an unused setting that a test reports.
    fn needed_files(&self, cell: Option<usize>) -> &[String] {
        let files = self.scenario.settings_files();
        let can_read_again = !files.iter().any(|file| is_pipe(file));
        if can_read_again {
            return files;
        }

        let is_reported = self.strictness().is_test() && self.has_unused_setting_in_file(cell);
        if is_reported { files } else { &[] }
    }

    /// Whether a file has a setting that is unused in `cell`, or in the whole plan if that is `None` or invalid.
    fn has_unused_setting_in_file(&self, cell: Option<usize>) -> bool {
        let unused = match cell.and_then(|cell| self.scenario.at(&self.point(cell)).ok()) {
            Some(scenario) => scenario.unused_settings(&[]),
            None => self.scenario.unused_settings(&self.axes),
        };
        // `place` says where a file has the setting. It is empty for a setting that comes from no file.
        unused.iter().any(|setting| !setting.place.is_empty())
    }

    /// Returns `isrlab VERB` with the scenario, the profiles, the overrides, and the varied values of `cell`.
    ///
    /// `files` are the [needed files](Self::needed_files) of `cell`.
    fn prefix(
        &self,
        verb: &str,
        profiles: &[Profile],
        cell: Option<usize>,
        files: &[String],
    ) -> String {
        let mut command = format!("isrlab {verb}");
        if !self.reference.is_empty() {
            command += &format!(" {}", quoted_path(&self.reference));
        }
        if self.scenario.allows_outside_files() {
            command += " --allow-outside-files";
        }
        if self.scenario.is_reduced() {
            command += " --reduce";
        }

        // `--rule` would put the rule on top of profiles that have none.
        let has_rule = profiles.iter().any(|profile| profile.custom.is_some());
        // The values of a settings file become `--set` options, unless the command names the file itself.
        let layers = self
            .scenario
            .layers()
            .iter()
            .filter(|layer| has_rule || layer.kind() != LayerKind::Rule)
            .filter(|layer| files.is_empty() || !layer.is_from_settings_file());
        let mut settings = Vec::new();
        for (option, argument) in layers.filter_map(Layer::option) {
            match option {
                "--set" => settings.push(argument),
                _ => command += &options(option, [typed_path(&argument)]),
            }
        }
        settings.extend(cell.into_iter().flat_map(|cell| self.settings(cell)));
        command += &options("--properties", files.iter().map(|file| typed_path(file)));

        // Without the ISR rule, its parameters must go too. Those of lag formulas have the same prefix, and stay.
        let is_formula_parameter = |setting: &str| {
            self.scenario.rules().is_empty()
                || self
                    .scenario
                    .formulas()
                    .iter()
                    .any(|formula| setting.starts_with(&format!("rule.{}.", formula.name)))
        };
        settings.retain(|setting| {
            has_rule || !setting.starts_with("rule.") || is_formula_parameter(setting)
        });

        command += &options("--profile", profiles.iter().map(Profile::name));
        command + &options("--set", settings)
    }
}

/// Whether a path looks like that of a pipe, such as `/dev/stdin`.
fn is_pipe(path: &str) -> bool {
    path.starts_with("/dev/") || path.starts_with("/proc/")
}

/// Returns ` NAME VALUE` for each value, [`quoted`] if it needs that.
pub fn options(name: &str, values: impl IntoIterator<Item = impl ToString>) -> String {
    let option = |value: String| {
        // Without the `=`, clap would read the value as another option.
        let separator = if value.starts_with('-') { '=' } else { ' ' };
        format!(" {name}{separator}{}", quoted(&value))
    };
    values
        .into_iter()
        .map(|value| option(value.to_string()))
        .collect()
}

/// Like [`quoted`], for a path that is no value of an option. One that begins with a hyphen must not look like an option.
pub fn quoted_path(path: &str) -> String {
    if path.starts_with('-') && path != "-" {
        quoted(&format!("./{path}"))
    } else {
        quoted(path)
    }
}

/// Quotes a word of a command, if it needs that.
///
/// Result files hold commands, so the quotes must not depend on the platform. Double quotes work in POSIX shells, cmd
/// and PowerShell. A word that a shell would change between them gets single quotes, which cmd does not know.
pub fn quoted(word: &str) -> String {
    // PowerShell before 7.3 reads `10s,30s` as a list, and drops the last suffix.
    let plain = |c: char| c.is_ascii_alphanumeric() || "-_./=:+@%".contains(c);
    // zsh replaces a word that starts with `=`, and PowerShell one that starts with `@`.
    if !word.is_empty() && !word.starts_with(['=', '@']) && word.chars().all(plain) {
        return word.to_owned();
    }

    // An interactive shell looks for `!` in its history, except in `!=`.
    let is_expanded = word.replace("!=", "").contains(['"', '$', '`', '!']);
    let has_escape = word.contains(r"\\") || word.contains("\\\n") || word.ends_with('\\');
    if is_expanded || has_escape {
        format!("'{}'", word.replace('\'', r"'\''"))
    } else {
        format!("\"{word}\"")
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn words_are_quoted_for_as_many_shells_as_possible() {
        assert_eq!(quoted("linger.ms=10s"), "linger.ms=10s");
        for word in [
            "",
            "my file.toml",
            "it's",
            "@a",
            "a=10s,30s",
            "a != 0",
            r"C:\a b",
        ] {
            assert_eq!(quoted(word), format!("\"{word}\""));
        }
        for word in [r#"x="a""#, "$a", "`a`", "!a", r"\\a", r"a\"] {
            assert_eq!(quoted(word), format!("'{word}'"));
        }
        assert_eq!(quoted("it's $a"), r"'it'\''s $a'");
    }
}
