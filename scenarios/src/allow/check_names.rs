//! The names that `--require`, `--allow` and the key `allow` accept.
//!
//! `--require` takes a property or an invariant. `--allow` also takes the cause of a violation, `PROPERTY:CAUSE`,
//! the sentence of an expectation, an unused setting or part, or something that is not simulated.

use std::iter::successors;

use isrlab_protocol::properties::Property;
use isrlab_sim::event::Cause;
use itertools::Itertools;
use strum::IntoEnumIterator;

use crate::allow::unused::{BROKERS, CONTROLLERS, PARTIAL_LOG, VERSION};
use crate::file::ScenarioFile;
use crate::file::schema::SchemaNode;
use crate::kafka;
use crate::text::suggest::{did_you_mean, excerpt};
use crate::{PartKind, Simplification};

/// Allows every violation that is not required to hold.
pub const ALLOW_ALL: &str = "all";

/// Stored scenarios can allow this name. It excuses nothing, because slow voters are simulated.
const SLOW_VOTER: &str = "not-simulated.slow-voter";

/// Takes the place of the property in the name of a failed `[[expect]]` table.
pub const EXPECTATION: &str = "expectation";

// The parts of a recorded workload that can be unused, as in `producer.app.rows`.
pub(crate) const COLUMNS: &str = "columns";
pub(crate) const ROWS: &str = "rows";

/// The names of everything that a scenario or a model can violate, except self-checks.
#[derive(Clone, Debug, Default)]
pub struct CheckNames<'a> {
    /// Built-in properties, and the user's invariants.
    properties: Vec<&'a str>,
    /// The causes to which a run can attribute a violation.
    causes: Vec<&'a str>,
    /// The sentences of expectations.
    expectations: Vec<&'a str>,
    /// Whether settings can be unused. A model has none.
    has_settings: bool,
    /// The [names](crate::ScenarioPart::allowed_name) of the parts that can be unused, without partitions and clones.
    /// The names of their [kinds](PartKind) follow.
    parts: Vec<String>,
}

/// The error for a name that is not among the [`CheckNames`].
#[derive(Clone, Debug)]
pub struct UnknownCheckName {
    /// Quotes the name.
    pub message: String,
    /// Suggests a similar name.
    pub help: Option<String>,
    /// Lists the valid names.
    pub accepted: String,
}

impl<'a> CheckNames<'a> {
    /// Returns the names of a model, whose violations have no causes.
    pub fn of_model(properties: impl IntoIterator<Item = &'a str>) -> Self {
        CheckNames {
            properties: properties.into_iter().unique().collect(),
            ..CheckNames::default()
        }
    }

    /// Returns the names of a scenario's runs, including the guarantees that do not apply to it.
    pub fn of_scenario(file: &'a ScenarioFile) -> Self {
        let guarantees = Property::ALL
            .iter()
            .filter(|property| !property.is_self_check());
        let mut properties: Vec<&str> = guarantees.map(|property| property.name()).collect();
        properties.extend(file.invariant_names());
        let parts = file.parts().map(|part| part.allowed_name());
        let kinds = PartKind::iter().map(|kind| kind.allowed_name().to_owned());
        CheckNames {
            properties,
            causes: Cause::all().map(|cause| cause.name()).collect(),
            expectations: file.expectations.iter().map(|table| &*table.that).collect(),
            has_settings: true,
            parts: parts.chain(kinds).collect(),
        }
    }

    /// Checks a name of `--require`.
    ///
    /// # Errors
    /// Unless it is a property or an invariant.
    pub fn check_property(&self, name: &str) -> Result<(), UnknownCheckName> {
        require_among(name, &self.properties, || self.accepted_properties())
    }

    /// Checks a name of `--allow` or of the key `allow`.
    ///
    /// # Errors
    /// If no violation or unused setting can have the name.
    pub fn check_allowed(&self, name: &str) -> Result<(), UnknownCheckName> {
        if self.is_part(name)
            || (self.has_settings
                && (is_setting(name)
                    || [BROKERS, CONTROLLERS, PARTIAL_LOG, SLOW_VOTER].contains(&name)))
        {
            return Ok(());
        }

        let mut properties = self.properties.clone();
        if !self.expectations.is_empty() {
            properties.push(EXPECTATION);
        }
        let causes = [&self.causes[..], &self.expectations].concat();
        let mut all = [&properties[..], &causes, &[ALLOW_ALL]].concat();
        if self.has_settings {
            for missing in Simplification::iter() {
                all.push(missing.allowed_name());
            }
        }

        // A part's own name is not enough, because a fault can have the name of a cause.
        let is_meant = |part: &&String| part.split_once('.').is_some_and(|(_, own)| own == name);
        let meant = self.parts.iter().find(is_meant).map(String::as_str);
        let parts = self.parts.iter().map(String::as_str);

        // Find the part of the name that may be wrong. A whole name can contain a colon too.
        let (part, names) = match name.split_once(':') {
            Some(_) if all.contains(&name) => (name, all),
            Some((property, cause)) if properties.contains(&property) => (cause, causes),
            Some((property, _)) => (property, properties),
            None => (name, all.into_iter().chain(parts).collect()),
        };
        require_among(part, &names, || self.accepted_by_allow()).map_err(|error| UnknownCheckName {
            help: meant
                .map(|part| format!("did you mean \"{part}\"?"))
                .or(error.help),
            ..error
        })
    }

    /// Whether `name` is that of a part or a kind of parts, of a partition or clone, or of a part of a recorded workload.
    pub fn is_part(&self, name: &str) -> bool {
        let is_listed = |name: &str| self.parts.iter().any(|part| part == name);
        let is_producer = |name: &str| name.starts_with("producer.") && is_listed(name);

        let (owner, piece) = name.rsplit_once('.').unwrap_or_default();
        let is_of_workload = [COLUMNS, ROWS].contains(&piece) && is_producer(owner);

        // Partitions and clones have the name of their table, and a number.
        let (table, number) = name.rsplit_once('-').unwrap_or_default();
        let is_of_table = match table.strip_prefix("partition.") {
            Some(topic) => is_listed(&format!("topic.{topic}")),
            None => is_producer(table),
        };
        is_listed(name) || is_of_workload || (is_of_table && number.parse::<usize>().is_ok())
    }

    /// Describes the names that `--allow` accepts, for an error message.
    fn accepted_by_allow(&self) -> String {
        let mut accepted = self.accepted_properties();
        if !self.causes.is_empty() {
            accepted += &format!(", a cause ({}), PROPERTY:CAUSE", self.causes.join(", "));
        }
        if !self.expectations.is_empty() {
            accepted += ", the sentence of an expectation";
        }
        if self.has_settings {
            accepted += ", the name of an unused setting or part or of something that is not simulated, \"brokers\", \"controllers\"";
        }
        format!("{accepted}, or \"{ALLOW_ALL}\"")
    }

    fn accepted_properties(&self) -> String {
        format!("a property ({})", self.properties.join(", "))
    }
}

/// Whether a settings file or an override can have this name, with any prefix.
///
/// The setting need not be unused now: the key `allow` is read before the files of `--properties`.
fn is_setting(name: &str) -> bool {
    let mut endings = successors(Some(name), |name| {
        name.split_once('.').map(|(_, rest)| rest)
    });
    endings.any(|name| {
        kafka::is_setting(name)
            || kafka::is_connect_setting(name)
            || SchemaNode::section("settings").key(name).is_some()
            || name == VERSION
    })
}

/// Fails unless `name` is one of `names`. `accepted` describes them for the error.
fn require_among(
    name: &str,
    names: &[&str],
    accepted: impl Fn() -> String,
) -> Result<(), UnknownCheckName> {
    if names.contains(&name) {
        return Ok(());
    }
    Err(UnknownCheckName {
        message: format!("\"{}\" is not an accepted name", excerpt(name)),
        help: did_you_mean(name, names.iter().copied()),
        accepted: accepted(),
    })
}
