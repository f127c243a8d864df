//! The sections of a scenario, one file each: its table of keys, and how the cluster is made of it.
//!
//! To add a setting, add a row to the table of its section.

mod arrivals;
mod brokers;
mod consumers;
mod distribution;
mod expect;
mod faults;
mod lag;
mod links;
mod producers;
mod recorded;
mod settings;
mod state;
mod steps;
mod sweep;
mod terms;
mod top;
mod topics;

pub(crate) use arrivals::ARRIVALS;
pub(crate) use brokers::{BROKER, BROKERS_MAX, CLOCK};
pub(crate) use consumers::CONSUMER;
pub(crate) use distribution::DISTRIBUTION;
pub(crate) use expect::EXPECT;
pub(crate) use faults::FAULT;
pub(crate) use lag::{MIRROR, SHARE_GROUP};
pub(crate) use links::{LINK_DEFAULT, LINK_OVERRIDE, LINKS};
pub(crate) use producers::PRODUCER;
pub(crate) use settings::{SETTINGS, has_effect};
pub(crate) use steps::{MIRROR_STEP, SHARE_STEP};
pub(crate) use sweep::SWEEP;
pub(crate) use top::TOP;
pub(crate) use topics::TOPIC;

use std::path::Path;

use isrlab_sim::cluster::spec::{
    ClusterSpec, ConsumerSpec, FaultKind, FaultSpec, PartitionRef, ReplicationSettings, replicas_ever,
};
use isrlab_sim::engine::SimDuration;
use isrlab_sim::protocol::Profile;
use isrlab_sim::protocol::profile::Defect;

use crate::diagnostic::Problems;
use crate::expect::Expectation;
use crate::fields::{Choose, Fields};
use crate::key::{LIST_MAX, TableSpec};
use crate::scenario::InputFile;
use crate::source::Span;
use crate::sweep::{Axis, Cells, SweepSpec};

/// Every table, in the order of the reference.
pub(crate) const TABLES: [&TableSpec; 18] = [
    &TOP,
    &SETTINGS,
    &BROKER,
    &TOPIC,
    &PRODUCER,
    &ARRIVALS,
    &CONSUMER,
    &LINKS,
    &LINK_DEFAULT,
    &LINK_OVERRIDE,
    &DISTRIBUTION,
    &FAULT,
    &MIRROR,
    &MIRROR_STEP,
    &SHARE_GROUP,
    &SHARE_STEP,
    &EXPECT,
    &SWEEP,
];

/// The most tables in one array of tables.
pub(crate) const TABLES_MAX: usize = LIST_MAX / 100;

/// The most samples of a run.
const SAMPLES_MAX: u64 = 10_000_000;
/// The samples of all partitions if `sample.every` is not given. They make a `timeline.csv` of some megabytes.
const DEFAULT_SAMPLES: u64 = 30_000;

/// A scenario without its source.
#[derive(Clone, Debug)]
pub(crate) struct Model {
    pub title: String,
    pub summary: String,
    pub about: String,
    pub seed: u64,
    pub sample_every: SimDuration,
    pub compare: Vec<Profile>,
    /// The whole document. Its `[settings]` override the defaults of each profile.
    pub fields: Fields,
    /// The cluster under the first compared profile.
    pub cluster: ClusterSpec,
    pub expectations: Vec<Expectation>,
    pub sweep: Option<SweepSpec>,
}

/// What the checks of every section share.
pub(crate) struct Context<'a> {
    /// The folder that relative paths start from, if there is one.
    pub folder: Option<&'a Path>,
    /// Whether recorded files may be outside that folder.
    pub outside_files: bool,
    /// The recorded files that have been read.
    pub inputs: Vec<InputFile>,
    pub problems: Problems,
    /// What the expectations are read for.
    pub scope: Scope<'a>,
}

impl Context<'_> {
    /// Reports a wrong value, and what would be accepted.
    pub fn refuse<T>(
        &mut self,
        fields: &Fields,
        key: &str,
        message: impl Into<String>,
        accepted: impl Into<String>,
    ) -> Option<T> {
        self.problems.add(fields.span_of(key), fields.path_of(key), message).accepted(accepted);
        None
    }

    /// The one key that is given of several that exclude each other.
    pub fn one_of<'k>(&mut self, fields: &Fields, keys: &[&'k str], accepted: &str) -> Option<&'k str> {
        let given: Vec<&str> = keys.iter().copied().filter(|key| fields.has(key)).collect();
        match given.as_slice() {
            [] => self.refuse(fields, keys[0], "is missing", accepted),
            [one] => Some(one),
            [one, other, ..] => {
                self.refuse(fields, other, format!("cannot be combined with `{one}`"), "one of the two")
            }
        }
    }

    /// The number of the table that a key refers to, or of the only one if the key is absent.
    pub fn only(&mut self, fields: &Fields, key: &str, names: &[&str]) -> Option<usize> {
        match (fields.get(key)?, names) {
            (Some(index), _) => Some(index),
            (None, [_]) => Some(0),
            (None, _) => {
                let message = format!("is missing, and there are {} to choose from", names.len());
                self.refuse(fields, key, message, names.join(", "))
            }
        }
    }

    /// Checks that a broker has a replica of a partition.
    pub fn replica(&mut self, fields: &Fields, key: &str, id: i32, replicas: &[i32]) -> Option<()> {
        if replicas.contains(&id) {
            return Some(());
        }
        let ids: Vec<String> = replicas.iter().map(i32::to_string).collect();
        let accepted = format!("a broker with a replica of the partition: {}", ids.join(", "));
        self.refuse(fields, key, format!("is {id}"), accepted)
    }

    /// A list, if it has this many elements.
    pub fn sized<T>(&mut self, fields: &Fields, key: &str, list: Vec<T>, count: usize) -> Option<Vec<T>> {
        match list.len() == count {
            true => Some(list),
            false => {
                self.refuse(fields, key, format!("has {} elements", list.len()), format!("{count} elements"))
            }
        }
    }
}

/// `2 elements`.
pub(crate) fn elements(count: usize) -> String {
    format!("{count} element{}", if count == 1 { "" } else { "s" })
}

/// The run that the expectations of a scenario are read for.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Scope<'a> {
    /// The varied keys and the numbers of their values; `None` in a replay.
    pub point: Option<&'a [(&'a Axis, usize)]>,
    /// Whether the cluster is the same as in the file.
    pub as_written: bool,
    /// The profiles that the file compares; `None` if the file is read without overrides.
    pub compare: Option<&'a [Profile]>,
}

impl Scope<'_> {
    /// A replay of the file without overrides.
    pub const FILE: Self = Scope { point: None, as_written: true, compare: None };

    /// Whether to read the check of an expectation about these cells. It may make no sense in
    /// another cluster. The file itself is read completely, so that its mistakes are found.
    pub fn reads(self, cells: &Cells) -> bool {
        self.compare.is_none() || self.judges(cells)
    }

    pub fn judges(self, cells: &Cells) -> bool {
        match cells {
            Cells::Every => true,
            Cells::AsWritten => self.as_written,
            Cells::Where(conditions) => self.point.is_some_and(|point| {
                conditions.iter().all(|condition| condition.is_met(point.iter().copied()))
            }),
        }
    }
}

/// What faults and expectations refer to.
pub(crate) struct World<'a> {
    pub brokers: &'a [i32],
    pub topics: &'a topics::Topics,
    pub reassignments: &'a [FaultSpec],
    pub producers: &'a producers::Producers,
    pub consumers: &'a [ConsumerSpec],
    pub compare: &'a [Profile],
    /// Whether an expectation about a profile that is not compared is a mistake.
    pub compare_is_complete: bool,
    /// Length of the run; the longest possible if an override set it, because what an override
    /// leaves out is no mistake of the file.
    pub end: SimDuration,
    pub sample_every: SimDuration,
}

impl World<'_> {
    /// The brokers that have a replica of a partition at some time of the run.
    pub fn replicas(&self, place: PartitionRef) -> Vec<i32> {
        replicas_ever(&self.topics.list[place.0].partitions[place.1], self.reassignments, place)
    }
}

/// Makes the model. `None`: something is wrong, and that has been reported.
pub(crate) fn model(top: &Fields, context: &mut Context<'_>) -> Option<Model> {
    let compare = compare(top, context);
    let brokers = brokers::brokers(top, context);
    let ids: Vec<i32> = brokers.iter().map(|broker| broker.id).collect();
    let topics = topics::topics(top, &ids, context);
    let producers = producers::producers(top, &topics, brokers.len(), context);
    let consumers = consumers::consumers(top, &topics, &producers, context);
    let links = links::links(top, &producers, context);
    let duration: Option<SimDuration> = top.get("duration");
    let sample_every = match top.get("sample.every") {
        Some(Some(every)) => every,
        _ => rounded_up(duration.unwrap_or_default() / 1_000),
    };
    // Each sample is of every partition.
    let partitions: usize = topics.list.iter().map(|topic| topic.partitions.len()).sum();
    let samples_max = (SAMPLES_MAX / partitions.max(1) as u64).max(1);
    if let Some(duration) = duration.filter(|_| top.has("sample.every"))
        && duration.as_nanos() / sample_every.as_nanos().max(1) > samples_max
    {
        let message = format!("is {sample_every}, which makes more than {samples_max} samples in {duration}");
        let least = rounded_up(duration / samples_max);
        context.refuse::<()>(top, "sample.every", message, format!("{least} or longer"));
    }
    let own = |key: &str| !(top.has(key) && top.span_of(key).is_override());
    let world = World {
        brokers: &ids,
        topics: &topics,
        reassignments: &faults::reassignments(top),
        producers: &producers,
        consumers: &consumers,
        compare: &compare,
        compare_is_complete: own("compare") && top.get::<Vec<Profile>>("compare").is_some(),
        end: duration.filter(|_| own("duration")).unwrap_or(SimDuration::MAX),
        sample_every,
    };
    let faults = faults::faults(top, &world, context);
    let expectations = expect::expectations(top, &world, context);
    let sweep = sweep::sweep(top, context);
    let lag = lag::lag(top, &topics, sample_every, context);
    let is_open = !top.has("sample.every")
        && !expectations.iter().any(|own| matches!(own.check, crate::expect::Check::State { .. }));
    let samples = (DEFAULT_SAMPLES / partitions.max(1) as u64).clamp(4, 1_000);
    let sample_every =
        if is_open { rounded_up(duration.unwrap_or_default() / samples) } else { sample_every };
    let profile = *compare.first()?;
    Some(Model {
        title: top.get("title")?,
        summary: top.get::<Option<String>>("summary")?.unwrap_or_default().trim().to_owned(),
        about: top.get::<Option<String>>("about")?.unwrap_or_default().trim().to_owned(),
        seed: top.get("seed")?,
        sample_every,
        fields: top.clone(),
        cluster: ClusterSpec {
            controller_link: isrlab_sim::cluster::spec::LinkSpec::constant(SimDuration::from_millis(1)),
            checks_properties: false,
            profile,
            replication: ReplicationSettings::of_profile(&profile),
            duration: duration?,
            brokers,
            topics: topics.list,
            producers: producers.list,
            consumers,
            links: links?,
            faults,
            lag: lag?,
        },
        compare,
        expectations,
        sweep,
    })
}

impl Model {
    /// The cluster under a profile. Reports settings that do not go with the profile's own.
    pub fn cluster(&self, profile: &Profile, problems: &mut Problems) -> ClusterSpec {
        let defects: Vec<Defect> = self.fields.get("defects").unwrap_or_default();
        if let Some(defect) = defects.iter().find(|defect| !defect.occurs_in(profile)) {
            let message = format!("{} cannot happen under {}", defect.name(), profile.name);
            problems.add(self.fields.span_of("defects"), "defects", message).accepted(
                if *defect == Defect::Kip320FirstTry { "a version up to 2.6" } else { "a later version" },
            );
        }
        let fixed: Vec<Defect> = self.fields.get("fixed").unwrap_or_default();
        let mut spec =
            ClusterSpec { profile: profile.with_defects(&defects, &fixed), ..self.cluster.clone() };
        settings::apply(&mut spec, self.fields.table("settings"), problems);
        spec.checks_properties =
            self.fields.tables("expect").any(|fields| fields.has("violates") && fields.has("when"));
        producers::apply(&mut spec, &self.fields, problems);
        consumers::apply(&mut spec, &self.fields);
        if let Some(link) = links::controller(&self.fields) {
            spec.controller_link = link;
        }
        if let Err(error) = spec.check() {
            problems.add(self.place(&error.key()), error.key(), error.message()).accepted(error.accepted());
        }
        spec
    }

    /// The place of a setting, or of a table in an array.
    fn place(&self, path: &str) -> Span {
        let (section, key) = path.split_once('.').unwrap_or((path, ""));
        let table = self.fields.tables(section).find(|fields| fields.path == path).map(|fields| fields.span);
        table.or(self.fields.table(section).map(|fields| fields.span_of(key))).unwrap_or(self.fields.span)
    }
}

/// The compared profiles, in order, each once.
fn compare(top: &Fields, context: &mut Context<'_>) -> Vec<Profile> {
    if !top.has("compare") {
        let mut faults = top.tables("fault").filter_map(FaultKind::choose);
        if faults.any(|fault| fault.stops_a_node()) {
            return Profile::VERSIONS.last().copied().into_iter().collect();
        }
        return ["pre-4485", "post-4485", "equal-leo"].iter().filter_map(|name| name.parse().ok()).collect();
    }
    let mut profiles: Vec<Profile> = Vec::new();
    for field in top.list("compare") {
        let Some(profile) = field.get::<Profile>() else { continue };
        if profiles.contains(&profile) {
            context.refuse::<()>(
                top,
                "compare",
                format!("names \"{}\" twice", profile.name),
                "each name once",
            );
        } else {
            profiles.push(profile);
        }
    }
    profiles
}

/// The smallest of 1, 2 and 5 times a power of ten nanoseconds that is not below `duration`.
fn rounded_up(duration: SimDuration) -> SimDuration {
    let wanted = u128::from(duration.as_nanos().max(1));
    let powers = std::iter::successors(Some(1u128), |power| Some(power * 10));
    let step = powers.flat_map(|power| [power, 2 * power, 5 * power]).find(|step| *step >= wanted);
    SimDuration::from_nanos(step.and_then(|step| u64::try_from(step).ok()).unwrap_or(u64::MAX))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::key::{Default, KIND, Kind};

    #[test]
    fn sampling_periods_are_round() {
        let rounded = |text: &str| rounded_up(text.parse().unwrap()).to_string();
        assert_eq!(rounded("70ms"), "100ms");
        assert_eq!(rounded("120ms"), "200ms");
        assert_eq!(rounded("20ms"), "20ms");
        assert_eq!(rounded("0s"), "1ns");
        assert_eq!(rounded_up(SimDuration::MAX), SimDuration::MAX);
    }

    #[test]
    fn declarations_are_whole() {
        for spec in TABLES {
            for (index, key) in spec.all_keys().enumerate() {
                let place = format!("{} {}", spec.title, key.name);
                assert!(key.about.ends_with('.'), "{place}");
                assert_ne!(key.name, KIND, "{place}");
                // The schema lists the required keys, and it cannot list a name that may be spread
                // over nested tables.
                let required = matches!(key.default, Default::Required);
                assert!(!required || !key.name.contains('.'), "{place}");
                let own = spec.own_keys().count();
                let twice = spec.own_keys().filter(|other| other.name == key.name).count();
                assert!(twice <= 1 && (index < own || twice == 0), "{place}");
                let says = matches!(key.default, Default::Required | Default::Says(_));
                assert!(says || crate::read::default(key).is_some(), "{place}: the default is not accepted");
                if let Kind::Table(inner) | Kind::Tables(inner) = key.kind {
                    assert!(TABLES.iter().any(|table| table.title == inner.title), "{place}");
                }
            }
        }
    }
}
