//! Checks the `[fuzz]` table.

use isrlab_sim::cluster::spec::ClusterSpec;
use isrlab_sim::engine::SimDuration;
use isrlab_sim::history::Cause;
use isrlab_sim::properties::Property;

use super::Blueprint;
use crate::diagnostic::{LoadError, Problem};
use crate::file::{FaultKind, ScenarioFile};
use crate::suggest::{did_you_mean, excerpt};

/// The shortest time in which random faults can start.
const DURATION_MIN: SimDuration = SimDuration::from_secs(1);

pub(super) fn check(blueprint: &Blueprint, spec: &ClusterSpec) -> Result<(), Problem> {
    let (file, root) = (&blueprint.file, &blueprint.root);
    let Some(table) = &file.fuzz else {
        return Ok(());
    };
    if file.duration.0 < DURATION_MIN {
        let message = "leaves no time for the faults of [fuzz]";
        return root.refuse("duration", message, format!("{DURATION_MIN} or longer"));
    }
    let at = root.entry("fuzz");
    for (index, name) in table.allow.iter().enumerate() {
        if let Some((message, help)) = unknown_finding(file, name) {
            let problem = at.entry("allow").element(index).problem(message);
            return Err(problem.help(help).accepted(finding_names()));
        }
    }
    let is_random = table.random_cluster == Some(true);
    let is_safe = table.safe != Some(false);
    let needs_every_copy = if is_random {
        file.settings
            .as_ref()
            .and_then(|settings| settings.get("min.insync.replicas"))
            == Some(1)
    } else {
        spec.effective_min_isrs().any(|minimum| minimum < 2)
    };
    for (index, &kind) in table.kinds.iter().enumerate() {
        let needed = if kind.needs_mirror() && !is_random && file.mirrors.is_empty() {
            "a [[mirror]]"
        } else if kind.needs_share_group() && !is_random && file.share_groups.is_empty() {
            "a [[share-group]]"
        } else if kind == FaultKind::UncleanElection && is_safe {
            "safe = false"
        } else if kind.loses_data() && needs_every_copy && is_safe {
            "min.insync.replicas of 2 or more in every partition, or safe = false"
        } else {
            continue;
        };
        let message = format!("\"{}\" cannot be drawn for this cluster", kind.name());
        let problem = at.entry("kinds").element(index).problem(message);
        return Err(problem.help(format!("it needs {needed}")));
    }
    Ok(())
}

impl ScenarioFile {
    /// Checks a name of `isrlab fuzz --allow`.
    ///
    /// # Errors
    /// If no finding of this scenario can have the name.
    pub fn check_allowed_name(&self, name: &str) -> Result<(), LoadError> {
        unknown_finding(self, name).map_or(Ok(()), |(message, help)| {
            let mut error = LoadError::in_file("--allow", message, help);
            error.0.accepted = Some(finding_names());
            Err(error)
        })
    }
}

/// Returns the properties and the causes that can be allowed. Self-checks cannot.
fn properties_and_causes<'a>() -> (Vec<&'a str>, Vec<&'a str>) {
    let guarantees = Property::ALL.iter().filter(|it| !it.is_self_check());
    let properties = guarantees
        .map(|property| property.name())
        .chain(["expectation"]);
    let causes = Cause::all().map(|cause| cause.name());
    (properties.collect(), causes.collect())
}

fn finding_names() -> String {
    let (properties, mut causes) = properties_and_causes();
    causes.retain(|&cause| cause != Cause::Unknown.name());
    format!(
        "a property ({}), a cause ({}), PROPERTY:CAUSE, the name of an invariant, or the sentence of an expectation",
        properties.join(", "),
        causes.join(", ")
    )
}

/// Returns a message and a suggestion if no finding can have the name.
fn unknown_finding(file: &ScenarioFile, name: &str) -> Option<(String, Option<String>)> {
    let (mut properties, mut causes) = properties_and_causes();
    properties.extend(file.invariant_names());
    causes.extend(file.expectations.iter().map(|table| table.that.as_str()));
    let all = [&properties[..], &causes[..]].concat();
    let (part, names) = match name.split_once(':') {
        Some(_) if all.contains(&name) => return None,
        Some((property, cause)) if properties.contains(&property) => (cause, causes),
        Some((property, _)) => (property, properties),
        None => (name, all),
    };
    (!names.contains(&part)).then(|| {
        let message = format!("no finding has the name \"{}\"", excerpt(name));
        (message, did_you_mean(part, names.into_iter()))
    })
}
