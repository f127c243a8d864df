//! The `[[expect]]` tables.
//!
//! An axis is a key that a sweep varies. A cell is one value of each axis under one profile.

use isrlab_sim::cluster::metric::{Metric, Unit};
use isrlab_sim::cluster::spec::PartitionRef;
use isrlab_sim::cluster::{MetricValue, PropertyHistory};
use isrlab_sim::engine::SimTime;
use isrlab_sim::history::Cause;
use isrlab_sim::properties::Property;
use isrlab_sim::protocol::Profile;

use super::{Blueprint, check_order, check_replica, find, or_millis};
use crate::diagnostic::Problem;
use crate::document::Location;
use crate::expect::{
    Check, Expectation, IsrCheck, LeaderCheck, MetricCheck, Partition, State, StateCheck,
    StateValue, Subject,
};
use crate::file::{Duration, Expect, ExpectationScope, MaybeKnown, Quantity};
use crate::suggest::{did_you_mean, excerpt};
use crate::sweep::{Axis, Cells, Condition};

/// The keys that every type of check accepts.
const COMMON: [&str; 4] = ["that", "under", "given.fault", "cells"];
const COMPARISONS: [&str; 4] = ["equals", "at.least", "at.most", "between"];
/// The keys that check a partition's state at the time `when`.
const PARTITION_STATE: [&str; 5] = [
    "isr",
    "high.watermark",
    "log.ends",
    "known.log.ends",
    "violates",
];
/// The state keys that both mirrors and share groups have.
const LAG_STATE: [&str; 3] = ["reported.lag", "true.lag", "end.age"];
const MIRROR_STATE: [&str; 3] = ["lag.then", "leo", "lro"];
const SHARE_STATE: [&str; 5] = [
    "start.offset",
    "end.offset",
    "in.flight",
    "persisted.start.offset",
    "persisted.count",
];

const CHECKS: &str = "a `metric` with equals, at.least, at.most or between; or the times in `shrinks` and `expands`; or \
                      the `leaders`; or a property in `violates`; or the state at the time `when`";

/// The run that a scenario is loaded for. It decides which expectations apply.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Scope<'a> {
    /// Each axis of the sweep with the index of its value; `None` in a replay.
    pub point: Option<&'a [(&'a Axis, usize)]>,
    /// Whether the cluster is the same as in the file.
    pub as_written: bool,
    /// The profiles that the file itself compares; `None` while it is loaded without overrides.
    pub compare: Option<&'a [Profile]>,
}

impl Scope<'_> {
    /// A replay of the file without overrides.
    pub const FILE: Self = Scope {
        point: None,
        as_written: true,
        compare: None,
    };

    fn matches_cells(self, cells: &Cells) -> bool {
        match cells {
            Cells::Every => true,
            Cells::AsWritten => self.as_written,
            Cells::Where(conditions) => self
                .point
                .is_some_and(|point| conditions.iter().all(|condition| condition.is_met(point))),
        }
    }
}

pub(super) fn build(blueprint: &Blueprint, scope: Scope<'_>) -> Result<Vec<Expectation>, Problem> {
    let as_written = blueprint.file.expectations_scope == Some(ExpectationScope::AsWritten);
    let default_under = as_written.then(|| scope.compare.unwrap_or(&blueprint.listed).to_vec());
    let faults: Vec<&str> = blueprint
        .faults
        .iter()
        .map(|fault| fault.name.as_str())
        .collect();
    let tables = blueprint.root.zip("expect", &blueprint.file.expectations);
    let expectations = tables.enumerate().map(|(index, (table, at))| {
        if table.that.trim().contains(['\n', '\r']) {
            return at.refuse("that", "has a line break", "a sentence on one line");
        }
        for (name, at) in at.zip("given.fault", &table.given_fault) {
            find("fault", name, &faults, at)?;
        }
        let builder = CheckBuilder {
            blueprint,
            table,
            at,
        };
        let cells = builder.cells()?.unwrap_or(if as_written {
            Cells::AsWritten
        } else {
            Cells::Every
        });
        let in_scope = scope.matches_cells(&cells);
        Ok(Expectation {
            index,
            in_scope,
            cells,
            metric: table.metric.and_then(|name| Metric::find(name.0.0)),
            that: table.that.clone(),
            under: builder.under()?.or_else(|| default_under.clone()),
            given_faults: table.given_fault.clone(),
            // Skip a check for other cells: it may be invalid in this cell's cluster. When the
            // file is loaded without overrides, build all checks to find their mistakes.
            check: if in_scope || scope.compare.is_none() {
                builder.check()?
            } else {
                Check::OutOfScope
            },
            span: at.span,
        })
    });
    expectations.collect()
}

struct CheckBuilder<'a> {
    blueprint: &'a Blueprint,
    table: &'a Expect,
    at: &'a Location,
}

impl CheckBuilder<'_> {
    fn cells(&self) -> Result<Option<Cells>, Problem> {
        Ok(match &self.table.cells[..] {
            [] => None,
            [word] if word == "every" => Some(Cells::Every),
            [word] if word == "as-written" => Some(Cells::AsWritten),
            texts => {
                let conditions = self
                    .at
                    .zip("cells", texts)
                    .map(|(text, at)| self.condition(text, at));
                Some(Cells::Where(conditions.collect::<Result<_, _>>()?))
            }
        })
    }

    /// Parses a condition. If the file has a sweep, one of its values must meet the condition.
    fn condition(&self, text: &str, at: &Location) -> Result<Condition, Problem> {
        const ACCEPTED: &str = "\"every\", \"as-written\", or conditions such as \"link.follower.latency <= 20ms\", with an \
                                operator of <, <=, =, !=, >=, > surrounded by spaces";
        let condition = text.parse::<Condition>().map_err(|error| {
            at.problem(format!("is \"{}\", {error}", excerpt(text)))
                .accepted(ACCEPTED)
        })?;
        let Some(sweep) = &self.blueprint.sweep else {
            return Ok(condition);
        };
        let Some(axis) = sweep.axes.iter().find(|axis| axis.key() == condition.key) else {
            let varied: Vec<&str> = sweep.axes.iter().map(Axis::key).collect();
            return Err(at
                .problem(format!(
                    "is about {}, which the sweep does not vary",
                    condition.key
                ))
                .accepted(format!("a key in `vary` of [sweep]: {}", varied.join(", ")))
                .help(did_you_mean(&condition.key, varied.into_iter())));
        };
        // An axis with mixed units is probably a mistake itself. That is reported when its values are set.
        if axis.is_numeric()
            && !(0..axis.values().len()).any(|value| condition.is_met(&[(axis, value)]))
        {
            let values: Vec<&str> = axis.values().iter().map(|value| value.text()).collect();
            let accepted = format!(
                "a condition that one of its values meets: {}",
                values.join(", ")
            );
            return Err(at
                .problem("is met by no value of the sweep")
                .accepted(accepted));
        }
        Ok(condition)
    }

    /// Returns the profiles that the expectation is limited to; `None` if `under` is absent.
    fn under(&self) -> Result<Option<Vec<Profile>>, Problem> {
        let Blueprint {
            compare,
            root,
            rules,
            ..
        } = self.blueprint;
        let under = super::rules::profiles(&self.table.under, rules, self.at.entry("under"))?;
        match under.iter().find(|profile| !compare.contains(profile)) {
            Some(profile) if !root.entry("compare").span.is_override() => {
                let names: Vec<&str> = compare.iter().map(|profile| profile.name()).collect();
                let accepted = format!("a name in `compare`: {}", names.join(", "));
                self.at.refuse(
                    "under",
                    format!("\"{}\" is not compared", profile.name()),
                    accepted,
                )
            }
            _ => Ok(Some(under).filter(|under| !under.is_empty())),
        }
    }

    fn check(&self) -> Result<Check, Problem> {
        let CheckBuilder {
            blueprint,
            table,
            at,
        } = *self;
        blueprint.check_brokers(table.broker.as_slice(), at.entry("broker"))?;
        blueprint.check_brokers(table.isr.as_deref().unwrap_or_default(), at.entry("isr"))?;
        let first_of = |keys: [&'static str; 2]| keys.into_iter().find(|key| at.has(key));
        if let Some(when) = table.when {
            self.state(when).map(Check::State)
        } else if let Some(name) = &table.violates {
            if blueprint.file.invariant_names().any(|it| it == name) {
                self.allow_only("violates", &[])?;
                return Ok(Check::ViolatesInvariant(name.clone()));
            }
            self.allow_only("violates", &["cause"])?;
            let guarantees = Property::ALL
                .iter()
                .copied()
                .filter(|property| !property.is_self_check());
            let cause = table
                .cause
                .as_ref()
                .map(|cause| choose(cause, Cause::all(), Cause::name, at.entry("cause")));
            let property = choose(name, guarantees, Property::name, at.entry("violates"));
            let own = did_you_mean(name, blueprint.file.invariant_names());
            Ok(Check::Violates {
                property: property.map_err(|problem| match own {
                    Some(own) => problem.help(own),
                    None => problem,
                })?,
                cause: cause.transpose()?,
            })
        } else if let Some(metric) = table.metric.and_then(|name| Metric::find(name.0.0)) {
            self.allow_only("metric", &[&COMPARISONS[..], &["topic"]].concat())?;
            self.metric(metric).map(Check::Metric)
        } else if let Some(key) = first_of(["shrinks", "expands"]) {
            self.allow_only(
                key,
                &[
                    "shrinks",
                    "expands",
                    "within",
                    "broker",
                    "topic",
                    "partition",
                ],
            )?;
            self.isr_changes().map(Check::Isr)
        } else if let Some(key) = first_of(["leaders", "leader.changes"]) {
            self.allow_only(
                key,
                &["leaders", "leader.changes", "within", "topic", "partition"],
            )?;
            let (topic, number) = self.sole_or_named_partition()?;
            Ok(Check::Leaders(LeaderCheck {
                partition: self.describe((topic, number)),
                first_leader: blueprint.topics[topic].partitions[number].replicas[0],
                leaders: table
                    .leaders
                    .as_ref()
                    .map(|leaders| leaders.iter().map(|leader| leader.0).collect()),
                changes: self.times("leader.changes", &table.leader_changes)?,
                within: or_millis(table.within, 0),
            }))
        } else {
            let (key, needed) = match self.other_key(&["topic"]) {
                None => {
                    return at.refuse(
                        "metric",
                        "is missing: the expectation checks nothing",
                        CHECKS,
                    );
                }
                Some(key @ "cause") => (key, "`violates`"),
                Some(key @ ("within" | "broker" | "partition")) => {
                    (key, "`shrinks`, `expands` or `leaders`")
                }
                Some(key) if COMPARISONS.contains(&key) => (key, "a `metric`"),
                Some(key) => (key, "`when`"),
            };
            at.refuse(key, format!("is given without {needed}"), CHECKS)
        }
    }

    /// Returns the first key of the table that is neither common nor among `allowed`.
    fn other_key(&self, allowed: &[&str]) -> Option<&str> {
        self.at
            .keys()
            .into_iter()
            .find(|key| !COMMON.contains(key) && !allowed.contains(key))
    }

    /// Refuses all keys except `selector`, which chose the type of check, and those that go with it.
    fn allow_only(&self, selector: &str, allowed: &[&str]) -> Result<(), Problem> {
        match self.other_key(&[allowed, &[selector]].concat()) {
            Some(key) => self.at.refuse(
                key,
                format!("cannot be combined with `{selector}`"),
                allowed.join(", "),
            ),
            None => Ok(()),
        }
    }

    fn metric(&self, metric: &'static Metric) -> Result<MetricCheck, Problem> {
        let CheckBuilder {
            blueprint,
            table,
            at,
        } = *self;
        let topic = match &table.topic {
            None => None,
            Some(name) if metric.per_topic => {
                Some((name.clone(), blueprint.topic(Some(name), at, "topic")?))
            }
            Some(_) => {
                let message = format!(
                    "cannot be combined with {}, a metric of the whole cluster",
                    metric.name
                );
                return at.refuse("topic", message, "no topic, or a metric about timestamps");
            }
        };
        let accepted = "equals, at.least, at.most, at.least with at.most, or between";
        let ([min_key, max_key], min, max) =
            match (table.equals, table.between, table.at_least, table.at_most) {
                (None, None, None, None) => {
                    return at.refuse("metric", "is compared with nothing", accepted);
                }
                (Some(value), None, None, None) => (["equals"; 2], Some(value), Some(value)),
                (None, Some([min, max]), None, None) => (["between"; 2], Some(min), Some(max)),
                (None, None, min, max) => (["at.least", "at.most"], min, max),
                _ => return at.refuse("metric", "has several comparisons", accepted),
            };
        let min = min
            .map(|bound| in_unit_of(metric, bound, at.entry(min_key)))
            .transpose()?;
        let max = max
            .map(|bound| in_unit_of(metric, bound, at.entry(max_key)))
            .transpose()?;
        if let Some((min, max)) = min
            .zip(max)
            .filter(|(min, max)| min.as_f64() > max.as_f64())
        {
            return at.refuse(
                min_key,
                format!("requires {min} or more and {max} or less"),
                "the lower bound first",
            );
        }
        Ok(MetricCheck {
            metric,
            topic,
            min,
            max,
        })
    }

    fn isr_changes(&self) -> Result<IsrCheck, Problem> {
        let CheckBuilder {
            blueprint,
            table,
            at,
        } = *self;
        let partition = self.sole_or_named_partition()?;
        let replicas = blueprint.replicas(partition, &blueprint.faults);
        if let Some(broker) = table.broker {
            check_replica(broker, &replicas, at, "broker")?;
        }
        if replicas.len() == 1 {
            return Err(
                at.problem("is about the ISR of a partition with one replica, which never changes")
            );
        }
        Ok(IsrCheck {
            partition: self.describe(partition),
            broker: table.broker,
            shrinks: self.times("shrinks", &table.shrinks)?,
            expands: self.times("expands", &table.expands)?,
            within: or_millis(table.within, 0),
        })
    }

    fn sole_or_named_partition(&self) -> Result<PartitionRef, Problem> {
        let CheckBuilder {
            blueprint,
            table,
            at,
        } = *self;
        let (topic, number) =
            blueprint.topic_partition(table.topic.as_deref(), table.partition, at)?;
        let count = blueprint.topics[topic].partitions.len();
        // If an override adds partitions, the expectation is still about the first one.
        let is_resized = blueprint
            .root
            .entry("topic")
            .element(topic)
            .entry("partitions")
            .span
            .is_override();
        if count > 1 && table.partition.is_none() && !is_resized {
            return at.refuse(
                "partition",
                "is missing, and the topic has several partitions",
                format!("0 to {}", count - 1),
            );
        }
        Ok((topic, number))
    }

    /// Returns the name and the cluster-wide index of a partition.
    fn describe(&self, (topic, number): PartitionRef) -> Partition {
        let name = format!("{}-{number}", self.blueprint.topics[topic].name);
        Partition {
            name,
            index: self.blueprint.global_partition((topic, number)),
        }
    }

    /// Converts the times under `key`. They must be sorted and within the run.
    fn times(
        &self,
        key: &str,
        times: &Option<Vec<Duration>>,
    ) -> Result<Option<Vec<SimTime>>, Problem> {
        let (Some(times), end) = (times, self.blueprint.end()) else {
            return Ok(None);
        };
        check_order(times, PartialOrd::le, self.at.entry(key))?;
        if let Some(Duration(last)) = times.last().filter(|last| last.0 > end) {
            return self.at.refuse(
                key,
                format!("has {last}, which is after the end of the run at {end}"),
                "times within the run",
            );
        }
        Ok(Some(Duration::times(times)))
    }

    fn state(&self, Duration(when): Duration) -> Result<StateCheck, Problem> {
        let CheckBuilder {
            blueprint,
            table,
            at,
        } = *self;
        at.forbid_both(["mirror", "share-group"])?;
        let (subject, keys) = if let Some(name) = &table.mirror {
            let names: Vec<&str> = blueprint
                .lag
                .mirrors
                .iter()
                .map(|mirror| mirror.name.as_str())
                .collect();
            find("mirror", name, &names, at.entry("mirror"))?;
            let keys = [LAG_STATE, MIRROR_STATE].concat();
            self.allow_only("mirror", &[&keys[..], &["rule", "when"]].concat())?;
            if table.rule.is_none() {
                return at.refuse(
                    "rule",
                    "is missing",
                    "jira, jira-corrected, last-polled, end-offsets or flushed",
                );
            }
            (
                Subject::Lag {
                    actor: name.clone(),
                    rule: table.rule.clone(),
                },
                keys,
            )
        } else if let Some(name) = &table.share_group {
            let names: Vec<&str> = blueprint
                .lag
                .share_groups
                .iter()
                .map(|group| group.name.as_str())
                .collect();
            find("share-group", name, &names, at.entry("share-group"))?;
            let keys = [&LAG_STATE[..], &SHARE_STATE].concat();
            self.allow_only("share-group", &[&keys[..], &["when"]].concat())?;
            (
                Subject::Lag {
                    actor: name.clone(),
                    rule: None,
                },
                keys,
            )
        } else {
            if let Some(key) = LAG_STATE
                .iter()
                .chain(&MIRROR_STATE)
                .chain(&SHARE_STATE)
                .find(|key| at.has(key))
            {
                return at.refuse(
                    key,
                    "is given without `mirror` or `share-group`",
                    "one of the two",
                );
            }
            self.allow_only(
                "when",
                &[&PARTITION_STATE[..], &["topic", "partition"]].concat(),
            )?;
            let (topic, number) =
                blueprint.topic_partition(table.topic.as_deref(), table.partition, at)?;
            for key in ["log.ends", "known.log.ends"]
                .into_iter()
                .filter(|key| at.has(key))
            {
                at.require_length(
                    key,
                    blueprint.topics[topic].partitions[number].replicas.len(),
                )?;
            }
            if let Some(name) = &table.violates {
                choose(
                    name,
                    PropertyHistory::NAMES,
                    |name| name,
                    at.entry("violates"),
                )?;
            }
            (
                Subject::Partition(self.describe((topic, number))),
                PARTITION_STATE.to_vec(),
            )
        };
        let (expected, end, every) = (
            expected_state(table),
            blueprint.end(),
            blueprint.sample_every,
        );
        if expected.is_empty() {
            at.refuse(
                "when",
                "is given, but nothing to check at that time",
                keys.join(", "),
            )
        } else if when > end {
            at.refuse(
                "when",
                format!("is {when}, which is after the end of the run at {end}"),
                "a time within the run",
            )
        } else if !when.as_nanos().is_multiple_of(every.as_nanos()) {
            let message = format!("is {when}, but there is no sample at that time");
            at.refuse(
                "when",
                message,
                format!("a multiple of sample.every, {every}"),
            )
        } else if when.is_zero() && matches!(subject, Subject::Lag { .. }) {
            at.refuse(
                "when",
                "is 0s",
                format!("{every} or later, when lags are first sampled"),
            )
        } else {
            Ok(StateCheck {
                subject,
                at: SimTime::ZERO + when,
                expected,
            })
        }
    }
}

fn expected_state(table: &Expect) -> State {
    let number = |value: Option<i64>| value.map(|value| StateValue::Number(Some(value)));
    let maybe_known = |value: Option<MaybeKnown>| value.map(|value| StateValue::Number(value.0));
    let isr = table
        .isr
        .as_ref()
        .map(|ids| StateValue::sorted_ids(ids.iter().copied()));
    let values = [
        ("isr", isr),
        ("high.watermark", number(table.high_watermark)),
        ("log.ends", table.log_ends.clone().map(StateValue::List)),
        (
            "known.log.ends",
            table.known_log_ends.clone().map(StateValue::List),
        ),
        ("violates", table.violates.clone().map(StateValue::Name)),
        ("reported.lag", maybe_known(table.reported_lag)),
        ("true.lag", number(table.true_lag)),
        (
            "end.age",
            number(table.end_age.map(|millis| millis.0 as i64)),
        ),
        ("lag.then", maybe_known(table.lag_then)),
        ("leo", maybe_known(table.leo)),
        ("lro", maybe_known(table.lro)),
        ("start.offset", number(table.start_offset)),
        ("end.offset", number(table.end_offset)),
        ("in.flight", table.in_flight.clone().map(StateValue::List)),
        (
            "persisted.start.offset",
            maybe_known(table.persisted_start_offset),
        ),
        ("persisted.count", maybe_known(table.persisted_count)),
    ];
    values
        .into_iter()
        .filter_map(|(key, value)| Some((key, value?)))
        .collect()
}

/// Returns the choice that has this name.
fn choose<T: Copy>(
    name: &str,
    choices: impl IntoIterator<Item = T>,
    name_of: fn(T) -> &'static str,
    at: &Location,
) -> Result<T, Problem> {
    let (names, choices): (Vec<&str>, Vec<T>) = choices
        .into_iter()
        .map(|choice| (name_of(choice), choice))
        .unzip();
    names
        .iter()
        .position(|candidate| *candidate == name)
        .map(|index| choices[index])
        .ok_or_else(|| {
            let problem = at
                .problem(format!("\"{}\" is not known here", excerpt(name)))
                .accepted(names.join(", "));
            problem.help(did_you_mean(name, names.into_iter()))
        })
}

/// Converts a bound to the metric's unit. A plain number for a time is in milliseconds.
fn in_unit_of(metric: &Metric, bound: Quantity, at: &Location) -> Result<MetricValue, Problem> {
    let accepted = match (metric.unit, bound) {
        (Unit::Count, Quantity::Integer(count)) => return Ok(MetricValue::Count(count)),
        (Unit::PerSecond, Quantity::Integer(rate)) => {
            return Ok(MetricValue::PerSecond(rate as f64));
        }
        (Unit::PerSecond, Quantity::Float(rate)) => return Ok(MetricValue::PerSecond(rate)),
        (Unit::Milliseconds, Quantity::Duration(duration)) => {
            return Ok(MetricValue::Nanos(duration.as_nanos()));
        }
        (Unit::Milliseconds, Quantity::Integer(millis @ 0..)) => {
            return Ok((millis as u64)
                .checked_mul(1_000_000)
                .map_or(MetricValue::Millis(millis), MetricValue::Nanos));
        }
        (Unit::Milliseconds, Quantity::Float(millis @ 0.0..1.8e13)) => {
            return Ok(MetricValue::Nanos((millis * 1e6).round() as u64));
        }
        (Unit::Count, _) => "an integer",
        (Unit::PerSecond, _) => "a finite number per second",
        (Unit::Milliseconds, _) => {
            "a duration such as \"20s\", or a number of milliseconds of 0 or more"
        }
    };
    Err(at
        .problem(format!("has the wrong unit for the metric {}", metric.name))
        .accepted(accepted))
}
