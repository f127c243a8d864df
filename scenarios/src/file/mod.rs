//! The scenario file format as serde types. [`ScenarioFile`] is the root.
//!
//! Each field is a key, and `None` or an empty list leaves the key out. The doc comments and the
//! `schemars` attributes of these types become the JSON Schema, the reference page and the
//! `accepted:` line of error messages. A field's comment ends with its default. The reference page
//! shows only its first paragraph and that default.
//!
//! Kafka's own settings are kept by name in [`Settings`], and declared where they take effect.
//!
//! Integers are 0 or more unless the field has a `range`. They are at most 2<sup>31</sup> - 1,
//! like Kafka's INT settings; an `i64` is an offset, and at most 2<sup>53</sup>.
//!
//! The schema has some keywords of its own:
//!
//! - `x-accepts` describes the accepted values for messages, and `x-type` selects the `help:` line.
//! - `x-label` names the type on the reference page.
//! - `x-one-or-many` lets a single value stand for an array with one element.
//! - `x-requires` and `x-allows` list the keys that belong to one `kind` of a table. These tables
//!   are flat structs, because serde loses the key of an error inside a tagged enum.
//!
//! A *profile* is the rules, defaults and defects of one Kafka version. A *sweep* runs a scenario
//! with every combination of the values of some keys. Each varied key is an *axis*, and each
//! combination is a *cell*.

mod broker;
mod consumer;
mod delay;
mod expect;
mod fault;
mod fault_kind;
mod fuzz;
mod link;
mod mirror;
pub(crate) mod part;
mod producer;
mod rule;
pub(crate) mod schema;
mod settings;
mod share_group;
mod supervisor;
mod topic;
mod value;
mod write;

use std::collections::BTreeMap;

pub use broker::*;
pub use consumer::*;
pub use delay::*;
pub use expect::*;
pub use fault::*;
pub use fault_kind::FaultKind;
pub use fuzz::*;
use indexmap::IndexMap;
use isrlab_protocol::Profile;
use isrlab_protocol::profile::{Defect, Fix};
pub use isrlab_sim::spec::TimerPhases;
pub use link::*;
pub use mirror::*;
use part::ScenarioPart;
pub use producer::*;
pub use rule::*;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
pub use settings::*;
pub use share_group::*;
pub use supervisor::Supervisor;
pub use topic::*;
pub use value::*;
pub use write::*;

/// Maximum number of brokers, and so also of racks.
const BROKERS_MAX: u32 = 1_000;
/// Maximum length of `controller.voters`.
pub const VOTERS_MAX: usize = 15;

/// Maximum length of an array of tables, and of the event lists of share groups.
pub(crate) const TABLES_MAX: u32 = 10_000;

const BYTES_PER_MEGABYTE: f64 = 1e6;

/// These keys precede the tables. A scenario needs brokers and at least one `[[topic]]`.
#[derive(Clone, Debug, Default, PartialEq, Deserialize, Serialize, JsonSchema)]
#[serde(deny_unknown_fields)]
#[schemars(title = "the top level")]
pub struct ScenarioFile {
    /// One line that says what the scenario shows.
    pub title: String,
    /// A few lines that introduce the scenario. `isrlab replay` prints them before the results.
    ///
    /// They are left out if the replay fails, or if a setting is changed.
    /// Default: nothing.
    pub summary: Option<String>,
    /// The background, in several lines. Default: nothing.
    pub about: Option<String>,
    /// Length of the load in virtual time. The run then [settles](verdicts.md#runs-settle).
    ///
    /// Events at exactly this time still count.
    pub duration: NonZeroDuration,
    /// Whether the scenario is meant to end early, for example during an outage or a reassignment. It is then
    /// not reported as [cut short](verdicts.md#runs-settle).
    ///
    /// A time that has not ended stays a lower bound.
    /// Default: `false`.
    #[serde(rename = "open.ended")]
    pub open_ended: Option<bool>,
    /// Seed of all random draws. Default: `1`.
    #[schemars(range(max = i64::MAX))]
    pub seed: Option<u64>,
    /// The [profiles](versions.md) to run, such as `kafka-2.5` or `post-4485`. Default: the latest
    /// Kafka version.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(extend("x-one-or-many" = true))]
    pub compare: Vec<ProfileName>,
    /// Violations that do not fail a run, as with [`--allow`](verdicts.md#require-and-allow):
    /// causes, properties, or `PROPERTY:CAUSE`.
    ///
    /// Also unused settings and parts, such as `fault.crash`. Default: none.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(extend("x-one-or-many" = true))]
    pub allow: Vec<String>,
    /// [Known bugs](versions.md#known-bugs) to add to every profile. Default: none.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(extend("x-one-or-many" = true))]
    pub defects: Vec<Defect>,
    /// Known bugs to remove from every compared profile. `all` applies all our proposed fixes.
    /// Default: `none`, but `all` if `isrlab fuzz` tests your ISR rule.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(extend("x-one-or-many" = true))]
    pub fixed: Vec<Fix>,
    /// How often the state is recorded; by default less often above 30 partitions.
    ///
    /// The default is rounded up to 1, 2 or 5 times a power of ten. Above 30 partitions, and
    /// without `at` in an expectation, it gives about 30,000 samples of all partitions together.
    /// Default: about a thousandth of `duration`.
    #[serde(rename = "sample.every")]
    pub sample_every: Option<NonZeroDuration>,
    /// A partition has an [outage](verdicts.md#outages) while a record waits for longer than this plus
    /// `linger.ms`. Default: `"1s"`.
    #[serde(rename = "outage.threshold")]
    pub outage_threshold: Option<NonZeroDuration>,
    /// The reported lag of a mirror or share group is wrong while it differs from the backlog by more than this many
    /// records.
    ///
    /// `reported_lag_wrong_ms` measures that time. Default: `100`.
    #[serde(rename = "lag.tolerance")]
    pub lag_tolerance: Option<u32>,
    /// With `random`, the seed decides when each [periodic timer](limits.md#timers) first fires. With
    /// `fixed`, they start with the run.
    ///
    /// With `fixed`, no send is delayed, and clones send together. The seed still moves heartbeats and the checks of
    /// sessions, and decides the choices of clients. Unless `metadata.time` is 0, it also decides whether a new disk is
    /// reported before its broker is unfenced. Default: `"random"`.
    #[serde(rename = "timer.phases")]
    pub timer_phases: Option<TimerPhases>,
    /// With `dropped`, connections [wait for TCP to retransmit](limits.md#dropped-packets) after a
    /// `partition` fault. With `held`, messages arrive as soon as it ends. Default: `"dropped"`.
    #[serde(rename = "partition.packets")]
    pub partition_packets: Option<Packets>,
    /// Number of brokers, with ids from 1. Default: the `[[broker]]` tables.
    #[serde(rename = "brokers")]
    #[schemars(range(min = 1, max = BROKERS_MAX))]
    pub broker_count: Option<i32>,
    /// Racks or availability zones, which the brokers get in turn. Default: no racks, or the
    /// `broker.rack` of each broker.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = BROKERS_MAX), inner(pattern(NAME_PATTERN)))]
    pub racks: Vec<String>,
    /// The voters of the [controller quorum](../guides/scenario.md#the-controller-quorum).
    ///
    /// A broker's id
    /// is a combined node, `"rack a"` a dedicated voter there, and `"controller"` one in no rack.
    ///
    /// Profiles with ZooKeeper ignore them. Default: one controller in no rack.
    #[serde(
        rename = "controller.voters",
        default,
        skip_serializing_if = "Vec::is_empty"
    )]
    #[schemars(length(max = VOTERS_MAX))]
    pub voters: Vec<Node>,
    /// The voter that is the active controller at time 0; with ZooKeeper, the broker or its rack.
    ///
    /// Without voters, `"controller"` keeps it outside the brokers. Default: the seed decides.
    #[serde(rename = "controller.active")]
    pub active_voter: Option<Node>,
    /// The network card and the disk of every broker. Default: no limits.
    pub machine: Option<Machine>,
    /// What restarts and kills brokers, besides the faults. Default: nothing.
    pub supervisor: Option<Supervisor>,
    /// Broker settings, the same on all brokers. Default: the defaults of each compared profile.
    #[schemars(with = "Option<BrokerKeys>")]
    pub settings: Option<Settings>,
    /// One table for each broker. Default: set by `brokers`.
    #[serde(rename = "broker", default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = BROKERS_MAX))]
    pub brokers: Vec<Broker>,
    /// One table for each topic; at least one.
    #[serde(rename = "topic")]
    #[schemars(length(min = 1, max = TABLES_MAX))]
    pub topics: Vec<Topic>,
    /// One table for each producer. Default: no producer.
    #[serde(rename = "producer", default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = TABLES_MAX))]
    pub producers: Vec<Producer>,
    /// One table for each consumer. Default: no consumer.
    #[serde(rename = "consumer", default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = 1_000))]
    pub consumers: Vec<Consumer>,
    /// The network. Default: the defaults of `[link.follower]` and `[link.producer]`.
    #[serde(rename = "link", default, skip_serializing_if = "IndexMap::is_empty")]
    #[schemars(with = "BTreeMap<String, Link>")]
    pub links: IndexMap<String, Link>,
    /// One table for each failure or admin action. Default: no fault.
    #[serde(rename = "fault", default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = TABLES_MAX))]
    pub faults: Vec<Fault>,
    /// One table for each source connector of MirrorMaker 2. Default: no mirror.
    #[serde(rename = "mirror", default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = TABLES_MAX))]
    pub mirrors: Vec<Mirror>,
    /// One table for each share group. Default: no share group.
    #[serde(rename = "share-group", default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = TABLES_MAX))]
    pub share_groups: Vec<ShareGroup>,
    /// One table for each ISR rule of your own. Default: none.
    #[serde(rename = "rule", default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = 100))]
    pub rules: Vec<Rule>,
    /// One table for each invariant of your own. Default: none.
    #[serde(rename = "invariant", default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = INVARIANTS_MAX))]
    pub invariants: Vec<Invariant>,
    /// One table for each expectation. Default: no expectation.
    #[serde(rename = "expect", default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = TABLES_MAX))]
    pub expectations: Vec<Expect>,
    /// The default axes and seeds of `isrlab sweep`. Default: set on the command line.
    pub sweep: Option<Sweep>,
    /// The limits of `isrlab fuzz`. Default: the defaults of `[fuzz]`.
    pub fuzz: Option<Fuzz>,
}

impl ScenarioFile {
    /// Returns the parts that a run can leave unused, without single partitions and clones.
    pub fn parts(&self) -> impl Iterator<Item = ScenarioPart> {
        let faults = self
            .faults
            .iter()
            .map(|table| ScenarioPart::Fault(table.name.clone()));
        let topics = self
            .topics
            .iter()
            .map(|table| ScenarioPart::Topic(table.name.clone()));
        let producers = self
            .producers
            .iter()
            .map(|table| ScenarioPart::Producer(table.name.clone()));
        let groups = [ScenarioPart::Producers, ScenarioPart::Readers];
        itertools::chain!(faults, topics, producers, groups)
    }

    /// Returns a sentence for each producer with clones and a rate in bytes. It gives their total rate.
    pub fn clone_rates(&self) -> impl Iterator<Item = String> {
        self.producers.iter().filter_map(|table| {
            let count = table.count.filter(|&count| count > 1)?;
            let rate = table.rate.or_else(|| table.arrivals.as_ref()?.rate)?;
            let Rate::Bytes(bytes) = rate else {
                return None;
            };

            let each = bytes as f64 / BYTES_PER_MEGABYTE;
            let total = bytes as f64 * count as f64 / BYTES_PER_MEGABYTE;
            Some(format!(
                "Each of the {count} clones of producer {} sends {each} MB/s, which is {total} MB/s in total.",
                table.name
            ))
        })
    }

    /// Returns a value of `[settings]`; `None` if it is absent or of another type.
    pub fn setting<T: serde::de::DeserializeOwned>(&self, name: &str) -> Option<T> {
        self.settings.as_ref()?.get(name)
    }

    /// Whether it states a feature level that decides if the cluster has eligible leader replicas.
    pub fn states_features(&self) -> bool {
        let mut names = self.settings.iter().flat_map(Settings::names);
        names.any(|name| ["metadata.version", "eligible.leader.replicas.version"].contains(&name))
    }

    /// Returns the background, in several lines; may be empty.
    pub fn about(&self) -> &str {
        self.about.as_deref().unwrap_or_default().trim()
    }

    /// Returns the lines that explain the results in a short report; may be empty.
    pub fn summary(&self) -> &str {
        self.summary.as_deref().unwrap_or_default().trim()
    }

    /// Makes the scenario compare only this profile, and removes the other ISR rules. Formulas for lag stay.
    pub fn compare_only(&mut self, profile: &Profile) {
        self.compare = vec![profile.name().into()];
        let used = profile.custom_rule().map(|rule| rule.name());
        self.rules
            .retain(|rule| rule.lag.is_some() || Some(rule.name()) == used);
    }

    /// Returns the names of the scenario's invariants, including those of its rules.
    pub(crate) fn invariant_names(&self) -> impl Iterator<Item = &str> {
        let of_rules = self.rules.iter().flat_map(|rule| &rule.invariants);
        self.invariants
            .iter()
            .chain(of_rules)
            .map(|table| table.name.as_str())
    }

    /// Keeps only the invariants whose names `is_kept` accepts, also in its rules.
    pub fn retain_invariants(&mut self, is_kept: impl Fn(&str) -> bool) {
        let of_rules = self.rules.iter_mut().map(|rule| &mut rule.invariants);
        for tables in of_rules.chain([&mut self.invariants]) {
            tables.retain(|table| is_kept(&table.name));
        }
    }
}

/// The default axes and seeds of `isrlab sweep`. The command line can replace them, and `isrlab
/// replay` ignores them. Every combination of the values runs under every compared profile and with
/// every seed.
#[derive(Clone, Debug, Default, PartialEq, Deserialize, Serialize, JsonSchema)]
#[serde(deny_unknown_fields)]
#[schemars(title = "[sweep]")]
pub struct Sweep {
    /// The axes, each as `KEY=V1,V2,…`. A value may be a range `FIRST..LAST/COUNT` or
    /// `FIRST..LAST/COUNT/log`.
    ///
    /// The latter has equal ratios, rounded to three digits. The key is one that `--set` accepts.
    /// Default: none.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(min = 1, max = 8))]
    pub vary: Vec<String>,
    /// Number of consecutive seeds, starting with `seed`. Default: 20 with expectations, or else 1.
    #[schemars(range(min = 1, max = 1_000_000))]
    pub seeds: Option<u32>,
}
