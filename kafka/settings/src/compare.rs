//! The third step: compares the settings in force with a scenario.
//!
//! [`values_to_simulate`] returns what the files change in the scenario. [`unused_settings`] reports what is still not
//! simulated, and these *differences*:
//!
//! 1. The readers of a setting disagree.
//! 2. A file sets a value that is not in force.
//! 3. The files have only brokers or only controllers, or lack a voter.
//! 4. The user's scenario has a value other than Kafka's default, and the files of its readers lack the setting.
//! 5. The files allow a loss that the user's scenario does not. [`allowed_loss`] reports that.

use isrlab_protocol::Profile;
use isrlab_scenarios::importer::{BROKERS, CONTROLLERS, MIN_ISR, ignores};
use isrlab_scenarios::{Layer, Safeguard, Scenario, UnusedReason, UnusedSetting};
use isrlab_sim::spec::ClusterSpec;
use itertools::Itertools;

use super::cluster::elr_difference;
use super::entry::Source;
use super::nodes::{Node, Nodes};
use super::quorum::{other_voters, voter_without_file};
use super::read::Files;
use super::resolve::{Conflict, InForce, MinIsr, Resolver};
use super::simulated::{Holder, WrittenValue, clusters, has_values, is_overridden, written_values};
use super::value::{Value, layers_for};
use crate::kafka::{FACTOR, Readers};

const UNCLEAN_ELECTION: &str = "unclean.leader.election.enable";

/// The start of the commands about the cluster's dynamic defaults.
const KAFKA_CONFIGS: &str =
    "kafka-configs --bootstrap-server HOST --entity-type brokers --entity-default";

/// Returns the values that the files give to the settings of nodes, and to the keys that a built-in scenario loses.
/// A value without a text removes its key.
pub(super) fn values_to_simulate(files: &Files, scenario: &Scenario) -> Vec<Value> {
    // Only `min.insync.replicas` depends on the profile. `unused_settings` reports a profile that has another value.
    let Some(cluster) = clusters(scenario).into_iter().next() else {
        return Vec::new();
    };
    let resolver = Resolver::new(&files.nodes, &cluster.profile);

    let mut values = Vec::new();
    for name in files.nodes.simulated_names() {
        let InForce {
            value, conflict, ..
        } = resolver.resolve(name);
        // If all readers lack a setting, it may be set elsewhere. So the scenario's value stays.
        let has_disagreement = matches!(conflict, Some(Conflict::Disagreement(_)));
        values.extend(value.filter(|value| value.source != Source::Absent || has_disagreement));
    }

    if scenario.is_built_in() {
        for written in written_values(scenario) {
            let file = file_lacking(files, &resolver, &written);
            values.extend(file.map(|file| Value::absent(&written.key, &file)));
        }
    }
    values
}

/// Returns a file of the readers of a written value, if their files leave its setting at Kafka's default.
fn file_lacking(files: &Files, resolver: &Resolver<'_>, written: &WrittenValue) -> Option<String> {
    let name = match &written.holder {
        Holder::Clients(name) => return files.clients.file_lacking(name).map(str::to_owned),
        Holder::Nodes => written.name.as_str(),
        Holder::DefaultOfNodes(name) => name,
    };
    let value = resolver.resolve(name).value?;
    value.text.is_empty().then_some(value.place)
}

/// Returns the settings of the files that could change the result and are not simulated, and then the differences.
///
/// `applied` are the [`values_to_simulate`]. `cells` has the scenario for each value of each varied key.
pub(super) fn unused_settings(
    files: &Files,
    applied: &[&Value],
    cells: &[Scenario],
) -> Vec<UnusedSetting> {
    let Some(first) = cells.first() else {
        return Vec::new();
    };
    let clusters = cells.iter().flat_map(clusters).collect_vec();
    let profiles = clusters
        .iter()
        .map(|cluster| cluster.profile.clone())
        .collect_vec();

    let mut unused = files.account.unused.clone();
    // The files need not say where the voters are if the scenario does.
    unused.retain(|setting| {
        setting.reason != UnusedReason::UnplacedVoters || first.file().voters.is_empty()
    });
    for (setting, layers) in &files.account.misplaced {
        if cells.iter().any(|cell| !has_values(cell, layers.clone())) {
            unused.push(setting.clone());
        }
    }
    for setting in &files.account.versioned {
        unused.extend(
            clusters
                .iter()
                .find_map(|cluster| setting.unused_in(cluster)),
        );
    }
    for block in &files.logged_blocks {
        unused.extend(block.unknown_values(&clusters));
    }

    // A sweep may vary the cluster. A fact of the files is in use if one cell has it.
    let is_simulated = |has_zookeeper| {
        profiles
            .iter()
            .any(|profile| profile.controller.has_zookeeper() == has_zookeeper)
    };
    let controllers = files.cluster.other_controllers(&profiles);
    unused.extend(
        controllers
            .filter(|(has_zookeeper, _)| !is_simulated(*has_zookeeper))
            .map(|(_, setting)| setting),
    );
    unused.extend(files.cluster.other_versions(&profiles));
    unused.extend(
        files
            .cluster
            .other_elr(&profiles)
            .or_else(|| in_all(&clusters, |cluster| unstored_min_isr(&files.nodes, cluster))),
    );
    unused.extend(in_all(&clusters, |cluster| {
        files.cluster.other_racks(&cluster.brokers)
    }));

    unused.extend(missing_role(&files.nodes).or_else(|| voter_without_file(&files.nodes)));
    unused.extend(other_voters(&files.nodes));
    let differences = cells
        .iter()
        .flat_map(|cell| differences(files, applied, cell));
    let factor = applied
        .iter()
        .find(|value| value.name == FACTOR && !value.is_default);
    let mirrors = files.clients.mirror_factors.iter();
    let of_mirrors = mirrors.map(|(factor, targets)| (factor, Some(&targets[..])));
    let factors = factor
        .map(|&factor| (factor, None))
        .into_iter()
        .chain(of_mirrors);
    let other_factors = factors.filter_map(|(factor, topics)| {
        in_all(&clusters, |cluster| other_factor(factor, topics, cluster))
    });
    let reports = differences.chain(other_factors);
    unused.extend(reports.unique_by(|setting| setting.name.clone()));
    unused
}

/// Returns the first report if each cluster has one.
fn in_all(
    clusters: &[ClusterSpec],
    report: impl Fn(&ClusterSpec) -> Option<UnusedSetting>,
) -> Option<UnusedSetting> {
    let reports: Option<Vec<_>> = clusters.iter().map(report).collect();
    reports?.into_iter().next()
}

/// Reports a replication factor that one of the topics with these `names`, or else of all topics, does not have. It
/// changes no topic.
fn other_factor(
    factor: &Value,
    names: Option<&[String]>,
    cluster: &ClusterSpec,
) -> Option<UnusedSetting> {
    let topics = cluster.topics.iter();
    let topics = topics.filter(|topic| names.is_none_or(|names| names.contains(&topic.name)));
    let mut partitions = topics.flat_map(|topic| &topic.partitions);
    let differs = partitions.any(|partition| partition.replicas.len().to_string() != factor.text);
    let reason = "a topic of the scenario has another number of replicas";
    differs.then(|| UnusedSetting::overruled(&factor.name, &factor.place, reason))
}

/// Reports an output of `kafka-configs` that a cluster with the ELR cannot give, if `cluster` has the ELR.
fn unstored_min_isr(nodes: &Nodes, cluster: &ClusterSpec) -> Option<UnusedSetting> {
    let MinIsr::NotStored(place) = Resolver::new(nodes, &cluster.profile).min_isr else {
        return None;
    };
    let reason = "with the ELR, min.insync.replicas is a dynamic default of the cluster, and no broker has its own";
    Some(elr_difference(false, place, reason))
}

/// Reports files that describe only brokers, or only controllers.
fn missing_role(nodes: &Nodes) -> Option<UnusedSetting> {
    let described = nodes.list.iter().filter(|node| node.file.is_some());
    let roles = described
        .clone()
        .map(|node| node.roles)
        .all_equal_value()
        .ok()?;
    let (missing, reason) = if !roles.has_controller() {
        (
            CONTROLLERS,
            "when a broker is fenced, who is elected, and with the ELR the minimum ISR",
        )
    } else if !roles.has_broker() {
        (BROKERS, "who is in the ISR, and which writes succeed")
    } else {
        return None;
    };

    let file = described.filter_map(|node| node.file.as_deref()).next()?;
    let statement = format!("the settings of the {missing} are unknown");
    let reason = format!("no file has that role in process.roles. The {missing} decide {reason}");
    let remedy = format!("--properties with the file or the log of one of the {missing}");
    Some(UnusedSetting::overruled(missing, file, reason).differing(statement, remedy))
}

/// Returns the differences of single settings in one cell, the most telling first.
fn differences(files: &Files, applied: &[&Value], cell: &Scenario) -> Vec<UnusedSetting> {
    // The default of a topic or a group says nothing about its own value.
    let mut written = written_values(cell);
    written
        .retain(|value| !cell.is_built_in() && !matches!(value.holder, Holder::DefaultOfNodes(_)));

    let mut found = Vec::new();
    for ClusterSpec { profile, .. } in clusters(cell) {
        let resolver = Resolver::new(&files.nodes, &profile);
        let matters = |name: &str| !ignores(&profile, name) && !is_overridden(cell, name);

        for name in files.nodes.simulated_names().filter(|name| matters(name)) {
            let in_force = resolver.resolve(name);
            let applied = applied.iter().find(|value| value.name == name);
            let conflict = conflict(&resolver, &in_force, cell);
            found.extend(conflict.or_else(|| {
                other_than_simulated(&resolver, &in_force, applied.copied(), &profile)
            }));
        }

        for value in &written {
            let is_for_nodes = matches!(value.holder, Holder::Nodes);
            if let Some(file) = file_lacking(files, &resolver, value)
                && !(is_for_nodes && ignores(&profile, &value.name))
                && !has_values(cell, vec![Layer::property(&value.key, "", &file)])
            {
                found.push(only_in_scenario(&resolver, value, &file));
            }
        }
    }
    found
}

/// Reports the conflict of a setting, unless it has none that matters.
fn conflict(
    resolver: &Resolver<'_>,
    in_force: &InForce<'_>,
    cell: &Scenario,
) -> Option<UnusedSetting> {
    match in_force.conflict.as_ref()? {
        Conflict::Disagreement(readers) => Some(disagreement(resolver, in_force.readers, readers)),
        Conflict::NotInForce {
            given,
            is_on_reader,
        } => {
            // If the value in force is unknown, the scenario's stands for it.
            let layers = layers_for(&given.name, &given.text, &given.place, cell.file());
            let is_simulated = in_force.value.is_none() && has_values(cell, layers);
            (!is_simulated).then(|| not_in_force(resolver, in_force, given, *is_on_reader))
        }
    }
}

fn disagreement(
    resolver: &Resolver<'_>,
    readers: Readers,
    values: &[(&Node, Value); 2],
) -> UnusedSetting {
    let [(first_node, first), (other_node, other)] = values;
    let name = &first.name;
    let nodes = plural(readers);
    let reason = format!(
        "{} has {}. But {} has {}. isrlab takes the value of the lowest id",
        first_node.label,
        describe(resolver, first),
        other_node.label,
        describe(resolver, other),
    );

    let mut remedy = format!("the same value on all {nodes}");
    if resolver.is_stored(name) {
        let highest = [first, other]
            .map(|value| resolver.text(value).parse::<i64>().unwrap_or(0))
            .into_iter()
            .max();
        remedy += &format!(
            ", and {}",
            store_command(&highest.unwrap_or_default().to_string())
        );
    }

    let place = if other.is_default {
        &first.place
    } else {
        &other.place
    };
    UnusedSetting::overruled(name, place, reason)
        .differing(format!("the {nodes} disagree on {name}"), remedy)
}

fn not_in_force(
    resolver: &Resolver<'_>,
    in_force: &InForce<'_>,
    given: &Value,
    is_on_reader: bool,
) -> UnusedSetting {
    let Value {
        name, text, place, ..
    } = given;
    let nodes = plural(in_force.readers);
    let actual = in_force
        .value
        .as_ref()
        .map(|value| (value.source, describe(resolver, value)));

    let (reason, remedy) = match actual {
        _ if in_force.readers == Readers::NoFile => (
            "Kafka ignores this setting in a file, and takes it only from a command such as kafka-configs".to_owned(),
            format!("--set {name}={text} if you have given that value to the running cluster"),
        ),
        Some((_, actual)) if resolver.is_stored(name) && resolver.min_isr == MinIsr::Assumed => (
            format!("with the ELR, Kafka stores the value of the {nodes} for the whole cluster. They have {actual}"),
            format!("{}, and the same line in the files of the {nodes}", store_command(text)),
        ),
        Some((_, actual)) if resolver.is_stored(name) => (
            format!("with the ELR, Kafka stores one value for the whole cluster, and that is {actual}"),
            store_command(text),
        ),
        Some((source, actual)) if source.is_dynamic() => (
            format!("the {nodes} have the dynamic value {actual}"),
            format!("kafka-configs with --alter --delete-config {name}"),
        ),
        Some((Source::Described, actual)) if is_on_reader => (
            format!("the {nodes} run with {actual}"),
            "the output of kafka-configs after a restart with this file".to_owned(),
        ),
        Some((_, actual)) => (
            format!("only the {nodes} read it, and they have {actual}"),
            format!("{name}={text} on the {nodes}"),
        ),
        None => (
            format!("only the {nodes} read it, and their files are missing"),
            format!("--set {name}={text} if the {nodes} have that value"),
        ),
    };
    UnusedSetting::overruled(name, place, reason)
        .differing(format!("{name}={text} is not in force"), remedy)
}

/// Reports a setting whose value under `profile` is not the `applied` one, because the ELR is simulated only in part.
fn other_than_simulated(
    resolver: &Resolver<'_>,
    in_force: &InForce<'_>,
    applied: Option<&Value>,
    profile: &Profile,
) -> Option<UnusedSetting> {
    let value = in_force.value.as_ref()?;
    let name = &value.name;
    let absent = Value::absent(name, "");
    if resolver.text(value) == resolver.text(applied.unwrap_or(&absent)) {
        return None;
    }

    let elr = if profile.has_elr() { "with" } else { "without" };
    let reason = format!(
        "under {} {elr} the ELR, the cluster has {}, but all runs of a command get the same value",
        profile.name(),
        describe(resolver, value)
    );
    let remedy = "one command with the ELR, and one without it".to_owned();
    Some(
        UnusedSetting::overruled(name, &value.place, reason)
            .differing(format!("{name} depends on the ELR"), remedy),
    )
}

fn only_in_scenario(resolver: &Resolver<'_>, written: &WrittenValue, file: &str) -> UnusedSetting {
    let WrittenValue {
        name, text, place, ..
    } = written;
    let absent = Value::absent(name, file);
    let default = match written.holder {
        Holder::Nodes => describe(resolver, &absent),
        _ => format!("Kafka's default, because {file} lacks the setting"),
    };
    let reason = format!("isrlab simulates {text}, but the files give {default}");

    let mut remedy = match written.holder {
        Holder::Nodes if !resolver.is_stored(name) => format!(
            "{name}={text} in the files of all {}",
            plural(Readers::of(name))
        ),
        Holder::Nodes => format!("{name}={text} in the files of all nodes"),
        _ => format!("{name}={text} in {file}"),
    };
    if resolver.is_stored(name) {
        remedy += &format!(", and {}", store_command(text));
    }
    UnusedSetting::overruled(name, place, reason)
        .differing(format!("only the scenario has {name}={text}"), remedy)
}

/// Reports a `value` of the files that allows a loss. `clusters` has the scenario without and with the files, under
/// each profile.
pub(super) fn allowed_loss(
    value: &Value,
    clusters: &[(ClusterSpec, ClusterSpec)],
) -> Option<UnusedSetting> {
    let (name, safeguard, loss) = match value.name.as_str() {
        MIN_ISR => (
            MIN_ISR,
            Safeguard::MinIsr,
            "one lost disk can destroy acknowledged records of a topic that takes this default",
        ),
        UNCLEAN_ELECTION => (
            UNCLEAN_ELECTION,
            Safeguard::CleanElections,
            "a replica outside the ISR can become the leader, and drop acknowledged records",
        ),
        name if name.ends_with(".acks") && value.text != "all" => (
            "acks",
            Safeguard::Acks,
            "a change of the leader can lose acknowledged records",
        ),
        _ => return None,
    };

    let mut reading = clusters
        .iter()
        .filter(|(own, _)| !ignores(&own.profile, &value.name));
    let (_, changed) = reading.find(|(own, changed)| !safeguard.is_kept(own, changed))?;
    let no_nodes = Nodes::default();
    let resolver = Resolver::new(&no_nodes, &changed.profile);
    let text = resolver.text(value);

    let reason = format!("with {name}={text}, {loss}");
    let statement = "the files allow a loss that the scenario does not".to_owned();
    let remedy = format!("{name} = {text} in the scenario if you intend that");
    Some(UnusedSetting::overruled(name, &value.place, reason).differing(statement, remedy))
}

/// Describes a value and its origin, as in `2 (server.properties:4)`.
fn describe(resolver: &Resolver<'_>, value: &Value) -> String {
    let Value { source, place, .. } = value;
    match (source, resolver.text(value)) {
        (Source::Absent, _) if place.is_empty() => "no dynamic value".to_owned(),
        (Source::Absent, "") => format!("Kafka's default, because {place} lacks the setting"),
        (Source::Absent, text) => {
            format!("Kafka's default of {text}, because {place} lacks the setting")
        }
        (_, "") => format!("no value ({place})"),
        (_, text) => format!("{text} ({place})"),
    }
}

fn plural(readers: Readers) -> &'static str {
    match readers {
        Readers::Brokers | Readers::NoFile => "brokers",
        Readers::Controllers => "controllers",
        Readers::Both => "nodes",
    }
}

/// Returns the advice that changes the stored `min.insync.replicas`. An edit of a file does nothing to a running cluster.
fn store_command(value: &str) -> String {
    format!("`{KAFKA_CONFIGS} --alter --add-config {MIN_ISR}={value}` on a running cluster")
}

/// Returns a sentence if the ELR is simulated, and no file proves the `min.insync.replicas` that Kafka has stored.
pub(super) fn unproven_min_isr(nodes: &Nodes, cell: &Scenario) -> Option<String> {
    let clusters = clusters(cell);
    let mut resolvers = clusters
        .iter()
        .map(|cluster| Resolver::new(nodes, &cluster.profile));
    let is_assumed =
        !nodes.list.is_empty() && resolvers.any(|resolver| resolver.min_isr == MinIsr::Assumed);
    (is_assumed && !is_overridden(cell, MIN_ISR)).then(|| {
        format!(
            "With the ELR, Kafka stores {MIN_ISR} once, so no file proves it. \
            To check it, also pass the output of `{KAFKA_CONFIGS} --describe`."
        )
    })
}
