//! Turns a [`ScenarioFile`] into the simulator's specification.
//!
//! The schema has checked each value by itself. This module resolves names, fills in defaults, and
//! checks how values depend on each other. Each function gets a table and its [`Location`], `at`.
//!
//! A scenario runs under several *profiles*, each with the rules and defaults of one Kafka version.
//! So there are two steps:
//!
//! 1. [`Blueprint::new`] builds the parts that all profiles share.
//! 2. [`Blueprint::cluster`] completes them to the [`ClusterSpec`] of one profile.
//!
//! The first step fills the blueprint in stages. A field is empty until its stage, so a builder may read only the file
//! and the fields in earlier rows:
//!
//! | stage | fills | needs |
//! | --- | --- | --- |
//! | `new` | `brokers`, `sweep`, a provisional `sample_every` | only the file |
//! | `add_topics_and_clients` | `topics` | `brokers` |
//! | | `producers`, `recorded_records_max` | `brokers`, `topics` |
//! | | `lag`, the mirrors' `producers` | `brokers`, `topics`, `producers`, `sample_every` |
//! | `faults::build` | `faults` | `brokers`, `topics`, `producers`, `lag` |
//! | `add_rules_and_invariants` | `rules`, `lag.own_formulas`, `invariants` | `faults` |
//! | `add_profiles` | `listed`, `compare` | `rules` |
//! | `expect::build` | `expectations` | nearly all of the above |
//! | `settle_sample_interval` | the final `sample_every`, `lag.partition_interval` | `topics`, `expectations` |
//!
//! An *override* is a value from outside the file, as from `--set`. A *sample* is the recorded state of
//! one partition at one time.

mod brokers;
pub(crate) mod clients;
mod expect;
mod faults;
mod fuzz;
mod lag;
mod links;
mod mirror;
mod placement;
mod quorum;
mod reassignment;
mod recorded;
mod reduce;
pub(crate) mod rules;
mod sampling;
mod settings;
mod share;
mod storage;
pub(crate) mod supported;
mod sweep;
mod throttle;
mod timestamps;
mod topics;
pub(crate) mod work;

use std::collections::{BTreeSet, HashMap, HashSet};

pub(crate) use expect::{Origin, check_formula_names, run_condition};
use isrlab_protocol::Profile;
use isrlab_protocol::profile::{Defect, Fix};
use isrlab_sim::engine::{SimDuration, SimTime};
use isrlab_sim::event::PartitionIndex;
use isrlab_sim::history::OUTAGE_THRESHOLD;
use isrlab_sim::spec::clock::ClockSpec;
use isrlab_sim::spec::invariant::InvariantSpec;
use isrlab_sim::spec::{
    BrokerSpec, ClusterSpec, FaultSpec, LagSpec, PartitionRef, ProducerSpec, TimerPhases,
    TopicSpec, replicas_ever,
};
use itertools::Itertools;
pub use recorded::InputFile;
pub(crate) use recorded::InputFiles;
pub use reduce::ClusterSize;
use rules::OwnRule;
pub(crate) use share::range_notes;

use crate::document::Location;
use crate::expect::Expectation;
use crate::file::{Duration, NonZeroDuration, ScenarioFile, SignedDuration};
use crate::sweep::SweepSpec;
use crate::text::diagnostic::Problem;
use crate::text::suggest::{did_you_mean, excerpt};

/// Maximum number of names that an error message lists, so that it stays readable.
const LISTED_NAMES_MAX: usize = 20;

/// A checked file, and the parts of its specification that are the same under every profile.
#[derive(Clone, Debug)]
pub(crate) struct Blueprint {
    pub file: ScenarioFile,
    /// The location of the file's top-level table, for error messages.
    pub root: Location,
    /// The profiles in `compare`, or the latest version if it is absent.
    pub listed: Vec<Profile>,
    /// The profiles to run: those `listed`, and the rules that are not.
    pub compare: Vec<Profile>,
    /// The user's own ISR rules.
    pub rules: Vec<OwnRule>,
    /// The invariants for all profiles.
    pub invariants: Vec<InvariantSpec>,
    /// The virtual time between two samples of the cluster's state.
    pub sample_every: SimDuration,
    pub expectations: Vec<Expectation>,
    pub sweep: Option<SweepSpec>,
    /// The brokers, sorted by id.
    pub brokers: Vec<BrokerSpec>,
    pub topics: Vec<TopicSpec>,
    /// The index of each topic, by its name.
    topic_indexes: HashMap<String, usize>,
    /// For each topic, the number of partitions of the topics before it.
    earlier_partitions: Vec<usize>,
    /// Those of the file. A table with `count = N` adds N producers (clones). The client settings depend on the
    /// profile, and are set later.
    producers: Vec<ProducerSpec>,
    /// For each `[[producer]]` table, the most records of an arrival, if its recorded arrivals give that number.
    recorded_records_max: Vec<Option<u32>>,
    pub faults: Vec<FaultSpec>,
    /// The mirrors and share groups.
    pub lag: LagSpec,
}

impl Blueprint {
    /// Checks what does not depend on the profile. [`Blueprint::cluster`] checks the rest.
    pub(crate) fn new(
        mut file: ScenarioFile,
        root: Location,
        inputs: &mut InputFiles,
        origin: Origin<'_>,
    ) -> Result<Self, Problem> {
        mirror::grow_targets(&mut file);

        // The stages below fill the empty fields. The table at the top of this file gives their dependencies.
        let mut blueprint = Blueprint {
            brokers: brokers::build(&file, &root)?,
            sweep: file
                .sweep
                .as_ref()
                .map(|table| sweep::build(table, root.entry("sweep")))
                .transpose()?,
            sample_every: sampling::provisional_interval(&file, &root),
            file,
            root,
            listed: vec![],
            compare: vec![],
            rules: vec![],
            invariants: vec![],
            expectations: vec![],
            topics: vec![],
            topic_indexes: HashMap::new(),
            earlier_partitions: vec![],
            producers: vec![],
            recorded_records_max: vec![],
            faults: vec![],
            lag: LagSpec::default(),
        };

        blueprint.add_topics_and_clients(inputs)?;
        blueprint.faults = faults::build(&blueprint, inputs)?;
        blueprint.add_rules_and_invariants()?;
        blueprint.add_profiles()?;
        blueprint.expectations = expect::build(&blueprint, origin)?;
        blueprint.settle_sample_interval()?;
        Ok(blueprint)
    }

    /// Builds the topics, producers, mirrors and share groups.
    fn add_topics_and_clients(&mut self, inputs: &mut InputFiles) -> Result<(), Problem> {
        self.topics = topics::build(self)?;
        let mut partitions = 0;
        for (index, topic) in self.topics.iter().enumerate() {
            self.topic_indexes
                .entry(topic.name.clone())
                .or_insert(index);
            self.earlier_partitions.push(partitions);
            partitions += topic.partitions.len();
        }

        self.producers = clients::producers(self, inputs)?;
        let tables = self.file.producers.iter();
        let maxima = tables.map(|table| inputs.records_max(table.arrivals.as_ref()?));
        self.recorded_records_max = maxima.collect();
        self.lag = lag::build(self)?;
        Ok(())
    }

    /// Builds the user's rules, formulas and invariants, and checks the names in `allow`.
    fn add_rules_and_invariants(&mut self) -> Result<(), Problem> {
        let file = &self.file;
        let root = &self.root;
        let faults = &self.faults;
        (self.rules, self.lag.own_formulas) = rules::build(&file.rules, root, faults)?;
        self.invariants = rules::invariants(&file.invariants, root, &Default::default(), faults)?;
        rules::check_invariant_names(file, root)?;
        expect::check_allowed(file, root)?;
        Ok(())
    }

    /// Resolves the profiles in `compare`, and adds one for each rule that it does not name.
    fn add_profiles(&mut self) -> Result<(), Problem> {
        self.listed = self.listed_profiles()?;
        self.compare = self
            .listed
            .iter()
            .cloned()
            .chain(self.unlisted_rules())
            .collect();
        Ok(())
    }

    /// Replaces the provisional interval between samples by the final one; see [`sampling`].
    fn settle_sample_interval(&mut self) -> Result<(), Problem> {
        self.sample_every = sampling::final_interval(self)?;
        self.lag.partition_interval = self.sample_every;
        Ok(())
    }

    /// Returns the cluster under a profile.
    ///
    /// # Errors
    /// If the file's settings contradict the defaults of the profile.
    pub(crate) fn cluster(&self, profile: &Profile) -> Result<ClusterSpec, Problem> {
        let mut profile = self.adapt_profile(profile)?;

        let settings = supported::settings_under(self, &profile);
        let (replication, cluster_settings) =
            settings::build(&settings, self.root.entry("settings"), &mut profile)?;
        if cluster_settings.metadata_version.is_some() {
            self.check_defects_of_level(&profile)?;
        }
        let mut spec = ClusterSpec {
            replication,
            profile: profile.clone(),
            duration: self.file.duration.0,
            outage_threshold: self
                .file
                .outage_threshold
                .map_or(OUTAGE_THRESHOLD, |threshold| threshold.0),
            brokers: self.brokers.clone(),
            timer_phases: self.file.timer_phases.unwrap_or(TimerPhases::Random),
            topics: timestamps::topics_under(self, &settings, &cluster_settings, &profile)?,
            producers: clients::producers_under(self, &profile)?,
            consumers: clients::consumers(self, &profile)?,
            links: links::build(self)?,
            controller_link: links::controller(self),
            quorum: Default::default(),
            faults: self.faults.clone(),
            lag: self.lag.clone(),
            invariants: self.invariants_under(&profile),
            ends_after_recovery: false,
            supervisor: brokers::supervisor(&self.file, &self.root)?,
            has_warm_producers: false,
            checks_properties: self
                .file
                .expectations
                .iter()
                .any(|table| table.violates.is_some() && table.at.is_some()),
        };

        share::apply_settings(self, &settings, &mut spec)?;
        quorum::apply(self, &mut spec)?;
        storage::apply(self, &cluster_settings, &mut spec)?;
        throttle::apply(self, &settings, &mut spec)?;

        spec.check().map_err(|error| {
            let at = self.location_of_key(&error.key);
            Problem::new(at.span, &error.key, error.message).accepted(error.accepted)
        })?;
        work::check(self, &spec)?;
        fuzz::check(self, &spec)?;
        Ok(spec)
    }

    /// Applies the keys `defects` and `fixed` to a profile, and gives its rule the current parameters.
    fn adapt_profile(&self, profile: &Profile) -> Result<Profile, Problem> {
        let defects = &self.file.defects;
        if let Some(defect) = defects.iter().find(|defect| !defect.occurs_in(profile)) {
            let example = Profile::VERSIONS
                .into_iter()
                .rfind(|version| defect.occurs_in(version));
            let example = example.expect("each defect can occur in some version");
            let accepted = format!("a version such as {}", example.name());
            let message = format!("{} cannot happen under {}", defect.name(), profile.name());
            return self.root.refuse("defects", message, accepted);
        }

        let mut adapted = self.with_defects(profile);
        // The profile may come from this scenario with other values of the rule's parameters.
        if let Some(own) = self.rules.iter().find(|own| own.is_in(&adapted)) {
            adapted = adapted.with_shared_rule(adapted.name(), own.rule.clone());
            // A fix can replace the version's rule for the ISR, but not the user's choice of a base.
            // Restoring the base brings back its defect `produce-stall`, so the other fixes apply again.
            if let Some(base) = own.rule.base() {
                adapted = self.with_defects(&adapted.with_isr_profile(base));
            }
        }
        Ok(adapted)
    }

    /// Refuses a bug in `defects` or `fixed` that the `metadata.version` of the `profile` decides the other way.
    fn check_defects_of_level(&self, profile: &Profile) -> Result<(), Problem> {
        let wanted = self.with_defects(profile).defects;
        let mut all = Defect::ALL.into_iter();
        let Some(bug) = all.find(|&bug| wanted.contains(bug) != profile.defects.contains(bug))
        else {
            return Ok(());
        };
        let key = if wanted.contains(bug) {
            "defects"
        } else {
            "fixed"
        };
        let message = format!(
            "cannot change {}, because metadata.version decides that",
            bug.name()
        );
        self.root.refuse(key, message, "a higher metadata.version")
    }

    /// Applies the keys `defects` and `fixed` to a profile.
    pub(crate) fn with_defects(&self, profile: &Profile) -> Profile {
        let defects = &self.file.defects;
        profile.with_defects(defects, &Fix::defects(&self.file.fixed, defects))
    }

    /// Returns the location of a key that the simulator has refused, which is `SECTION.KEY` or `fault.NAME`.
    fn location_of_key(&self, path: &str) -> &Location {
        let (section, name) = path.split_once('.').unwrap_or_default();
        if section == "fault" {
            for (fault, at) in self.root.zip("fault", &self.faults) {
                if fault.name == name {
                    return at;
                }
            }
        }
        self.root.entry(section).entry(name)
    }

    /// Returns the invariants for all profiles, and then those of the profile's rule.
    pub(crate) fn invariants_under(&self, profile: &Profile) -> Vec<InvariantSpec> {
        let rules = self.rules.iter().filter(|own| own.is_in(profile));
        let of_rule = rules.flat_map(|own| &own.invariants);
        self.invariants.iter().chain(of_rule).cloned().collect()
    }

    /// Returns the rules that `compare` does not name, on top of its last profile if that is a Kafka version.
    fn unlisted_rules(&self) -> impl Iterator<Item = Profile> {
        let version = self
            .listed
            .last()
            .filter(|profile| profile.is_kafka_version());
        let is_unlisted = |own: &&OwnRule| !self.listed.iter().any(|profile| own.is_in(profile));
        let unlisted = self.rules.iter().filter(is_unlisted);
        unlisted.map(move |own| version.map_or_else(|| own.alone(), |version| own.on(version)))
    }

    /// Resolves the names in `compare`. Returns the latest Kafka version if there are none.
    fn listed_profiles(&self) -> Result<Vec<Profile>, Problem> {
        let profiles =
            rules::profiles(&self.file.compare, &self.rules, self.root.entry("compare"))?;
        if let Some(name) = profiles.iter().map(Profile::name).duplicates().next() {
            return self.root.refuse(
                "compare",
                format!("names \"{name}\" twice"),
                "each name once",
            );
        }

        Ok(if profiles.is_empty() {
            vec![Profile::LATEST.clone()]
        } else {
            profiles
        })
    }

    /// Returns the time that faults and expectations must not exceed. There is no limit if an
    /// override sets the duration, because the file was not written for that length.
    fn end(&self) -> SimDuration {
        if self.root.entry("duration").span.is_override() {
            SimDuration::MAX
        } else {
            self.file.duration.0
        }
    }

    /// Checks that brokers exist. `at` is the location of one id or of an array of them.
    fn check_brokers(&self, ids: &[i32], at: &Location) -> Result<(), Problem> {
        let is_unknown = |id: &i32| {
            self.brokers
                .binary_search_by_key(id, |broker| broker.id)
                .is_err()
        };
        let Some(index) = ids.iter().position(is_unknown) else {
            return Ok(());
        };

        let broker_ids: Vec<String> = self
            .brokers
            .iter()
            .map(|broker| broker.id.to_string())
            .collect();
        let problem = at
            .element(index)
            .problem(format!("no broker has the id {}", ids[index]));
        Err(problem
            .accepted("the id of a broker")
            .help(list_names("broker", &broker_ids)))
    }

    /// Checks that a broker is in the rack with this name, if there is a name.
    fn rack(&self, name: Option<&str>, at: &Location) -> Result<Option<String>, Problem> {
        let Some(name) = name else {
            return Ok(None);
        };
        let racks: BTreeSet<_> = self
            .brokers
            .iter()
            .flat_map(|broker| &broker.rack)
            .collect();
        find("rack", name, racks, at)?;
        Ok(Some(name.to_owned()))
    }

    /// Returns the ids of the brokers in a rack.
    fn brokers_in(&self, rack: &str, at: &Location) -> Result<Vec<i32>, Problem> {
        self.rack(Some(rack), at)?;
        let members = self
            .brokers
            .iter()
            .filter(|broker| broker.rack.as_deref() == Some(rack));
        Ok(members.map(|broker| broker.id).collect())
    }

    /// Checks that brokers exist and are different, as in a replica assignment.
    fn check_assignment(&self, ids: &[i32], at: &Location) -> Result<(), Problem> {
        self.check_brokers(ids, at)?;
        match ids.iter().duplicates().next() {
            Some(id) => Err(at
                .problem(format!("names broker {id} twice"))
                .accepted("ids of different brokers")),
            None => Ok(()),
        }
    }

    /// Returns the index of the topic that `key` names, or of the only topic if the key is absent.
    fn topic(&self, name: Option<&str>, at: &Location, key: &str) -> Result<usize, Problem> {
        if let Some(&index) = name.and_then(|name| self.topic_indexes.get(name)) {
            return Ok(index);
        }
        let names = self.topics.iter().map(|topic| &topic.name);
        find_or_only("topic", name, names, at, key)
    }

    /// Checks that a topic has the partition that `key` names; partition 0 if the key is absent.
    fn partition(
        &self,
        topic: usize,
        number: Option<usize>,
        at: &Location,
        key: &str,
    ) -> Result<PartitionRef, Problem> {
        let TopicSpec {
            name, partitions, ..
        } = &self.topics[topic];
        let number = number.unwrap_or(0);
        if number >= partitions.len() {
            let accepted = format!(
                "0 to {}, the partitions of topic \"{name}\"",
                partitions.len() - 1
            );
            // The value of `of` is a text such as `orders-3`. Other keys hold just the number.
            let verb = if key == "of" { "names partition" } else { "is" };
            return at.refuse(key, format!("{verb} {number}"), accepted);
        }
        Ok((topic, number))
    }

    /// Resolves the keys `topic` and `partition` of a table.
    fn topic_partition(
        &self,
        topic: Option<&str>,
        number: Option<usize>,
        at: &Location,
    ) -> Result<PartitionRef, Problem> {
        self.partition(self.topic(topic, at, "topic")?, number, at, "partition")
    }

    fn partition_count(&self) -> usize {
        self.topics.iter().map(|topic| topic.partitions.len()).sum()
    }

    /// Returns the cluster-wide index of a partition.
    fn global_partition(&self, (topic, partition): PartitionRef) -> PartitionIndex {
        PartitionIndex((self.earlier_partitions[topic] + partition) as u32)
    }

    /// Returns the brokers that have a replica of a partition at some time of the run.
    fn replicas(&self, partition: PartitionRef, faults: &[FaultSpec]) -> Vec<i32> {
        let (topic, number) = partition;
        replicas_ever(&self.topics[topic].partitions[number], faults, partition)
    }

    /// Returns the names of all consumers, including those of mirrors, and of share groups.
    fn consumer_names(&self) -> impl Iterator<Item = String> {
        let of_mirrors = self
            .lag
            .mirrors
            .iter()
            .flat_map(|spec| mirror::client_names(spec, mirror::TaskClient::Consumer));
        self.file
            .consumers
            .iter()
            .map(|consumer| consumer.name.clone())
            .chain(of_mirrors)
            .chain(self.lag.share_groups.iter().map(|group| group.name.clone()))
    }

    /// Returns the names of the file's producers, and of those of the mirrors' tasks.
    fn all_producer_names(&self) -> impl Iterator<Item = String> {
        let of_file = self.producers.iter().map(|producer| producer.name.clone());
        let of_tasks = self.lag.mirrors.iter().flat_map(mirror::producers);
        of_file.chain(of_tasks.map(|producer| producer.name))
    }

    /// Returns the clients that a name refers to: one producer, all clones of a table, a mirror's clients,
    /// or a share group.
    fn clients_named(&self, name: &str, at: &Location) -> Result<Vec<String>, Problem> {
        if self.all_producer_names().any(|producer| producer == name)
            || self.lag.share_groups.iter().any(|group| group.name == name)
        {
            return Ok(vec![name.to_owned()]);
        }

        let of_mirror = mirror::clients_named(&self.lag.mirrors, name);
        if !of_mirror.is_empty() {
            return Ok(of_mirror);
        }

        let names = self.file.producers.iter().map(|producer| &producer.name);
        let index = find("producer", name, names, at)?;
        Ok(clients::producer_names(&self.file.producers[index]))
    }
}

/// Returns the index of a name among the `names` of a section's tables.
fn find<'a>(
    section: &str,
    name: &str,
    names: impl IntoIterator<Item = &'a String>,
    at: &Location,
) -> Result<usize, Problem> {
    let names: Vec<_> = names.into_iter().map(String::as_str).collect();
    if let Some(index) = names.iter().position(|candidate| *candidate == name) {
        return Ok(index);
    }

    let problem = at.problem(format!("there is no {section} \"{}\"", excerpt(name)));
    let help =
        did_you_mean(name, names.iter().copied()).unwrap_or_else(|| list_names(section, &names));
    Err(problem
        .accepted(format!("the name of a {section}"))
        .help(help))
}

/// Like [`find`] for the value of `key`, which may be absent if the section has only one table.
fn find_or_only<'a>(
    section: &str,
    name: Option<&str>,
    mut names: impl ExactSizeIterator<Item = &'a String>,
    at: &Location,
    key: &str,
) -> Result<usize, Problem> {
    match (name, names.len()) {
        (Some(name), _) => find(section, name, names, at.entry(key)),
        (None, 1) => Ok(0),
        (None, count) => at.refuse(
            key,
            format!("is missing, and there are {count} to choose from"),
            names.join(", "),
        ),
    }
}

/// Returns a line of help such as `topics of this scenario: orders, payments`.
fn list_names(section: &str, names: &[impl std::borrow::Borrow<str>]) -> String {
    match names.len() {
        0 => format!("the scenario has no {section}"),
        1..=LISTED_NAMES_MAX => format!("{section}s of this scenario: {}", names.join(", ")),
        _ => format!(
            "{section}s of this scenario: {}, …",
            names[..LISTED_NAMES_MAX].join(", ")
        ),
    }
}

/// Checks that the broker under `key` is one of a partition's `replicas`.
fn check_replica(id: i32, replicas: &[i32], at: &Location, key: &str) -> Result<(), Problem> {
    if replicas.contains(&id) {
        return Ok(());
    }
    at.refuse(
        key,
        format!("is {id}"),
        format!(
            "a broker with a replica of the partition: {}",
            replicas.iter().join(", ")
        ),
    )
}

/// Adds the name of a table to the `names` of its kind, which must not have it yet.
fn claim_name(
    names: &mut HashSet<String>,
    name: &str,
    kind: &str,
    at: &Location,
) -> Result<(), Problem> {
    if names.insert(name.to_owned()) {
        return Ok(());
    }
    at.refuse(
        "name",
        format!("is \"{name}\", like that of another {kind}"),
        "a unique name",
    )
}

/// Checks that `in_order` holds for each element of an array and the next.
fn check_order<T>(
    values: &[T],
    in_order: fn(&T, &T) -> bool,
    at: &Location,
) -> Result<(), Problem> {
    let Some(before) = values
        .windows(2)
        .position(|pair| !in_order(&pair[0], &pair[1]))
    else {
        return Ok(());
    };

    let index = before + 1;
    // Messages count from 1.
    let message = format!(
        "element {} is not greater than the one before it",
        index + 1
    );
    Err(at
        .element(index)
        .problem(message)
        .accepted("values in rising order"))
}

/// Checks that each time is later than the one before it, and returns them as moments of the run.
fn rising_times(times: &[NonZeroDuration], at: &Location) -> Result<Vec<SimTime>, Problem> {
    check_order(times, PartialOrd::lt, at).map(|()| Duration::times(times))
}

/// Replaces a default by the value in the file, if there is one.
fn set<T>(default: &mut T, value: Option<impl Into<T>>) {
    if let Some(value) = value {
        *default = value.into();
    }
}

/// Returns the duration in the file, or else `default` milliseconds.
fn or_millis(value: Option<impl Into<SimDuration>>, default: u64) -> SimDuration {
    value.map_or(SimDuration::from_millis(default), Into::into)
}

/// Converts the keys `clock.offset` and `clock.drift.ppm`. Without them, the clock is exact.
fn clock(offset: Option<SignedDuration>, drift_ppm: Option<i64>) -> ClockSpec {
    ClockSpec {
        offset_ns: offset.unwrap_or_default().nanos,
        drift_ppm: drift_ppm.unwrap_or(0),
    }
}

/// Rounds up to 1, 2 or 5 times a power of ten nanoseconds.
fn round_up(duration: SimDuration) -> SimDuration {
    let powers = std::iter::successors(Some(1u64), |power| power.checked_mul(10));
    powers
        .flat_map(|power| [1, 2, 5].map(|factor| power.saturating_mul(factor)))
        .find(|step| *step >= duration.as_nanos())
        .map_or(SimDuration::MAX, SimDuration::from_nanos)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn sampling_periods_are_round() {
        let rounded = |text: &str| round_up(text.parse().unwrap()).to_string();
        assert_eq!(rounded("70ms"), "100ms");
        assert_eq!(rounded("120ms"), "200ms");
        assert_eq!(rounded("20ms"), "20ms");
        assert_eq!(rounded("0s"), "1ns");
        assert_eq!(round_up(SimDuration::MAX), SimDuration::MAX);
    }
}
