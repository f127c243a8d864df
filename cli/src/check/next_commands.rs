//! The commands that the results of a check suggest: one that shows a counterexample, and two that test a rule further.

use isrlab_checker::{PropertyKind, Verdict};
use isrlab_models::check::{ModelCell, ModelCheckResults};
use isrlab_models::{Definitions, ModelOptions};
use isrlab_protocol::Profile;
use isrlab_scenarios::RULE_TRIAL;
use itertools::Itertools;

use super::CheckArgs;
use super::given::GivenOptions;

/// Returns the command that shows the most important counterexample.
pub(super) fn counterexample_command(
    args: &CheckArgs,
    options: &ModelOptions,
    results: &ModelCheckResults,
) -> Option<String> {
    // The table omits a secondary probe, so its name would mean nothing to the reader.
    let is_omitted = |cell: &ModelCell| {
        cell.kind == PropertyKind::Probe && results.secondary.contains(&cell.property.as_str())
    };
    // An unconfirmed result can lack a counterexample.
    let cell = results
        .selected_cells()
        .filter(|cell| !is_omitted(cell))
        .find(|cell| {
            cell.verdict == Verdict::Violated
                || (cell.is_unconfirmed && results.trace(cell).is_some())
        })?;

    // Narrow it to the cell's profile. With rules, keep it as it is: the name of a rule is not
    // that of its file, and `--set` may name each of the rules.
    let profile = cell.profile.as_str();
    let (column_option, built_in) = args.model.column_option();
    let has_rules = options.definitions().is_some_and(Definitions::has_rules);
    let narrows = !has_rules && built_in.contains(&profile);

    let mut command = format!("isrlab check {}", results.check);
    for option in args.given.iter() {
        let name = option.name.as_str();
        command += &match (name, &cell.condition) {
            _ if narrows && name == column_option => format!(" --{name} {profile}"),
            ("condition", Some(condition)) => format!(" --condition {condition}"),
            ("profile", _) => option_text(name, profile_names(options)),
            _ if option.is_set_flag => format!(" --{name}"),
            _ => option_text(name, &option.values),
        };
    }
    Some(format!("{command} --property {}", cell.property))
}

/// Returns the command that runs the timed trial with the user's ISR rules; `None` without such a rule.
///
/// It keeps only the rules' parameters of `--set`, because the trial's limits are for its own settings.
pub(super) fn trial_command(given: &GivenOptions, options: &ModelOptions) -> Option<String> {
    let definitions = options.definitions().filter(|own| own.has_isr_rules())?;

    let mut command = format!("isrlab sweep {RULE_TRIAL}");
    command += &option_text("rule", given.values("rule"));
    let assignments = given.values("set").iter();
    command += &option_text("set", assignments.filter(|text| text.starts_with("rule.")));

    // The trial compares each rule with the version below it, so both must be named.
    for version in versions(options) {
        command += &format!(" --profile {version}");
        for name in definitions.isr_rule_names() {
            command += &format!(" --profile {version}+{name}");
        }
    }
    Some(command)
}

/// Returns the command that fuzzes the user's ISR rules with the same options; `None` without such a rule.
pub(super) fn fuzz_command(
    given: &GivenOptions,
    options: &ModelOptions,
    results: &ModelCheckResults,
) -> Option<String> {
    if !options
        .definitions()
        .is_some_and(Definitions::has_isr_rules)
    {
        return None;
    }

    let mut command = "isrlab fuzz".to_owned();
    for name in ["rule", "invariants", "set"] {
        command += &option_text(name, given.values(name));
    }

    for version in versions(options) {
        command += &format!(" --profile {version}");
    }

    // A simulation has no `--gap`. In it, a follower keeps up if it fetches twice in the lag time.
    if results.has_short_gap {
        command += " --allow stays-in-isr --allow new-leader-keeps-isr";
    }
    Some(command)
}

/// Returns the names of the selected Kafka versions. A bare ISR rule is left out, because it has no modern controller.
fn versions(options: &ModelOptions) -> Vec<&str> {
    let profiles = profile_names(options).into_iter();
    let bases = profiles.filter_map(|name| name.split('+').next());
    let is_version = |base: &&str| {
        Profile::VERSIONS
            .iter()
            .any(|version| version.name() == *base)
    };
    bases.unique().filter(is_version).collect()
}

/// Returns the values of `--profile`, in which each release has become the profile that covers it.
fn profile_names(options: &ModelOptions) -> Vec<&str> {
    let names = match options {
        ModelOptions::Isr(options) => &options.profiles,
        ModelOptions::MirrorLag(options) => &options.profiles,
        ModelOptions::ShareLag(options) => &options.lag.profiles,
        ModelOptions::Cluster(options) => {
            return options.profiles.iter().map(Profile::name).collect();
        }
        ModelOptions::Replication(options) => {
            return options
                .profiles
                .iter()
                .map(|profile| profile.name())
                .collect();
        }
        ModelOptions::Timestamps(options) => {
            return options.profiles.iter().map(|rules| rules.name()).collect();
        }
    };
    names.iter().map(String::as_str).collect()
}

/// Formats an option for a shell, once for each value and with a leading space.
fn option_text(name: &str, values: impl IntoIterator<Item = impl ToString>) -> String {
    isrlab_runner::options(&format!("--{name}"), values)
}
