//! Converts each `[[expect]]` table to an [`Expectation`], which [`crate::expect`] evaluates after a run.
//!
//! The keys of a table choose the type of its check:
//!
//! | keys | checks |
//! | --- | --- |
//! | `holds` | a condition on the metrics of the whole run |
//! | `holds`, `at` | a condition on one *sample*, which is the state at one time |
//! | `violates` | that the run violates a property or an invariant |
//! | `violates`, `at` | that a partition violates a property at one time |
//! | `events` | the ISR changes and elections of a partition |
//!
//! The key `of` names the *subject*, such as a partition or a *reader* (a mirror or a share group).
//! An expectation is *dropped* if overrides have changed its built-in scenario. It then applies to no run.

use std::cell::LazyCell;
use std::collections::HashMap;
use std::collections::hash_map::Entry;
use std::sync::LazyLock;

use isrlab_protocol::Profile;
use isrlab_protocol::expression::{Expression, Quantity, Unit};
use isrlab_protocol::formula::{Formula, ReaderKind};
use isrlab_protocol::properties::Property;
use isrlab_sim::engine::SimTime;
use isrlab_sim::event::Cause;
use isrlab_sim::spec::PartitionRef;
use isrlab_sim::summary::metric::Component;
use isrlab_sim::summary::{METRICS, Metric, PropertyHistory, Subset};
use itertools::Itertools;

use super::{Blueprint, check_order, check_replica, find};
use crate::allow::check_names::CheckNames;
use crate::document::Location;
use crate::document::expression::{Names, parse, words};
use crate::expect::{
    ChangeSeries, EventCheck, Expectation, ExpectationTest, ParsedCondition, RunCondition,
    RunQuantity, SampleCheck, SampleQuantity, SampleScope,
};
use crate::file::part::{ScenarioPart, Subject};
use crate::file::{Duration, Expect, ExpectedEvents, PartitionChange, ScenarioFile};
use crate::text::diagnostic::Problem;
use crate::text::suggest::{did_you_mean, excerpt};

/// Where a scenario comes from. It decides which expectations apply.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Origin<'a> {
    /// The expectations of a file, and those of the trial for rules, apply to every run.
    File,
    /// The expectations of any other built-in scenario describe only its own runs.
    BuiltIn {
        /// Whether overrides have changed the runs.
        is_changed: bool,
        /// The profiles that it compares without overrides; `None` while it is first loaded.
        compare: Option<&'a [Profile]>,
    },
}

/// Returns the expectations in the order of the file.
pub(super) fn build(
    blueprint: &Blueprint,
    origin: Origin<'_>,
) -> Result<Vec<Expectation>, Problem> {
    let (is_dropped, default_under) = match origin {
        Origin::File => (false, None),
        Origin::BuiltIn {
            is_changed,
            compare,
        } => (
            is_changed,
            Some(compare.unwrap_or(&blueprint.listed).to_vec()),
        ),
    };

    let tables = blueprint.root.zip("expect", &blueprint.file.expectations);
    let mut first_sentences = HashMap::new();
    let given_names = LazyCell::new(|| given_names(blueprint));
    let expectations = tables.enumerate().map(|(index, (table, at))| {
        if table.that.trim().contains(['\n', '\r']) {
            return at.refuse("that", "has a line break", "a sentence on one line");
        }

        let builder = CheckBuilder {
            blueprint,
            table,
            at,
        };
        let under = builder.under()?.or_else(|| default_under.clone());
        let given = table
            .given
            .as_ref()
            .map(|text| builder.given(text, &given_names));
        let given = given.transpose()?;
        let check = match builder.check() {
            // An override may have removed something that a dropped expectation names.
            Err(_) if is_dropped => ExpectationTest::Invalid,
            check => check?,
        };

        let cannot_fail = match first_sentences.entry(without_sentence(table)) {
            _ if check.is_always_true(given.as_ref()) => {
                Some("its condition is true for every possible value, so it cannot fail".to_owned())
            }
            Entry::Occupied(first) => Some(format!(
                "only its sentence differs from the expectation \"{}\", so it tests nothing more",
                first.get()
            )),
            Entry::Vacant(entry) => {
                entry.insert(&table.that);
                None
            }
        };

        Ok(Expectation {
            cannot_fail,
            index,
            sentence: table.that.clone(),
            under,
            is_dropped,
            given,
            subject: table.of.clone(),
            named_part: builder.named_part(&check),
            check,
            span: at.span,
        })
    });
    expectations.collect()
}

/// Returns a text that is equal for two tables if they differ only in their sentences, and in the spaces of conditions.
fn without_sentence(table: &Expect) -> String {
    let compact = |text: &Option<String>| Some(text.as_ref()?.split_whitespace().collect());
    let rest = Expect {
        that: String::new(),
        given: compact(&table.given),
        holds: compact(&table.holds),
        ..table.clone()
    };
    format!("{rest:?}")
}

/// Checks the names in the key `allow`.
pub(super) fn check_allowed(file: &ScenarioFile, root: &Location) -> Result<(), Problem> {
    for (index, name) in file.allow.iter().enumerate() {
        if let Err(error) = CheckNames::of_scenario(file).check_allowed(name) {
            let problem = root.entry("allow").element(index).problem(error.message);
            return Err(problem.help(error.help).accepted(error.accepted));
        }
    }
    Ok(())
}

/// Checks that a mirror or share group computes each formula that an expectation names in `of`.
///
/// This is no part of [`build`], because `--rule` adds formulas after the scenario's file has loaded.
pub(crate) fn check_formula_names(blueprint: &Blueprint) -> Result<(), Problem> {
    let formulas = blueprint.lag.formulas_in_use();
    let tables = blueprint.root.zip("expect", &blueprint.file.expectations);
    for ((_, at), expectation) in tables.zip(&blueprint.expectations) {
        if !expectation.is_dropped
            && let Some(Subset::Formula(name)) = expectation.subset()
        {
            let names = formulas.iter().map(Formula::name).join(", ");
            let accepted = format!("{names}, or a formula that --rule adds");
            choose(name, &formulas, Formula::name, at.entry("of"))
                .map_err(|problem| problem.accepted(accepted))?;
        }
    }
    Ok(())
}

/// Resolves the keys of one `[[expect]]` table.
struct CheckBuilder<'a> {
    blueprint: &'a Blueprint,
    table: &'a Expect,
    at: &'a Location,
}

impl CheckBuilder<'_> {
    /// Returns the profiles that the expectation is limited to; `None` if `under` is absent.
    fn under(&self) -> Result<Option<Vec<Profile>>, Problem> {
        let Blueprint {
            compare,
            root,
            rules,
            ..
        } = self.blueprint;
        let under = super::rules::profiles(&self.table.under, rules, self.at.entry("under"))?;

        // If an override replaces `compare`, the file may name profiles that do not run.
        if let Some(profile) = under.iter().find(|profile| !compare.contains(profile))
            && !root.entry("compare").span.is_override()
        {
            let names = compare.iter().map(Profile::name).join(", ");
            let accepted = format!("a name in `compare`: {names}");
            let message = format!("\"{}\" is not compared", profile.name());
            return self.at.refuse("under", message, accepted);
        }
        Ok(if under.is_empty() { None } else { Some(under) })
    }

    /// Parses the condition in `given`, which can name faults and metrics.
    fn given(
        &self,
        text: &str,
        names: &Names<RunQuantity>,
    ) -> Result<ParsedCondition<RunQuantity>, Problem> {
        let is_bare_name = !text.contains("fault(\"") && !text.contains(['<', '>', '=']);
        with_help(
            condition(text, names, self.at.entry("given")),
            is_bare_name.then(|| "write given = 'fault(\"NAME\")', or compare a metric".to_owned()),
        )
    }

    /// Builds the type of check that the table's keys choose.
    fn check(&self) -> Result<ExpectationTest, Problem> {
        let CheckBuilder { table, at, .. } = *self;
        if let Some(text) = &table.holds {
            self.allow_only("holds", &["of", "at"])?;
            return match table.at {
                Some(time) => self.sample(text, time),
                None => self.metrics(text),
            };
        }

        if let Some(name) = &table.violates {
            return match table.at {
                Some(time) => self.violates_at(name, time),
                None => self.violates(name),
            };
        }

        if at.has("events") {
            self.allow_only("events", &["of", "within"])?;
            return self.events();
        }

        at.refuse(
            "holds",
            "is missing: the expectation checks nothing",
            "`holds`, `events` or `violates`",
        )
    }

    /// Returns the producer, topic or partition that `of` names for this `check`, and its records.
    fn named_part(&self, check: &ExpectationTest) -> Option<(ScenarioPart, Subject)> {
        // Each form of `of` ends with that name.
        let name = self
            .table
            .of
            .as_ref()?
            .split_whitespace()
            .last()?
            .to_owned();
        let partition = match check {
            ExpectationTest::Metrics { subset, .. } => {
                return match subset.clone()? {
                    Subset::Producers(indexes) => {
                        Some((ScenarioPart::Producer(name), Subject::Producers(indexes)))
                    }
                    Subset::Topic { partitions, .. } => {
                        Some((ScenarioPart::Topic(name), Subject::Partitions(partitions)))
                    }
                    Subset::Formula(_) => None,
                };
            }
            ExpectationTest::Sample(sample) => match sample.subject {
                SampleScope::Partition { index, .. } => index,
                SampleScope::Reader { partition, .. } => partition?,
            },
            ExpectationTest::Events(events) => events.partition,
            ExpectationTest::ViolatesAt { partition, .. } => *partition,
            _ => return None,
        };

        let records = Subject::Partitions(partition.0..partition.0 + 1);
        Some((ScenarioPart::Partition(name), records))
    }

    /// Refuses the keys of other types of check. `deciding_key` chose the type, which also takes `other_keys`.
    fn allow_only(&self, deciding_key: &str, other_keys: &[&str]) -> Result<(), Problem> {
        let mut allowed = vec![deciding_key];
        allowed.extend_from_slice(other_keys);
        allowed.extend_from_slice(&["that", "under", "given"]);
        let foreign_key = self
            .at
            .keys()
            .into_iter()
            .find(|key| !allowed.contains(key));
        match foreign_key {
            Some(key) => self.at.refuse(
                key,
                format!("cannot be combined with `{deciding_key}`"),
                allowed.join(", "),
            ),
            None => Ok(()),
        }
    }

    /// Builds the check that a partition violates the property `name` at `time`.
    fn violates_at(&self, name: &str, time: Duration) -> Result<ExpectationTest, Problem> {
        self.allow_only("at", &["violates", "of"])?;
        let name = choose(
            name,
            PropertyHistory::NAMES,
            |name| name,
            self.at.entry("violates"),
        )?;
        let partition = self.partition(self.table.of.as_deref())?;
        Ok(ExpectationTest::ViolatesAt {
            name,
            partition: self.blueprint.global_partition(partition),
            at: self.sample_time(time)?,
        })
    }

    /// Builds the check that the run violates the invariant or property `name`.
    fn violates(&self, name: &str) -> Result<ExpectationTest, Problem> {
        let invariants = || self.blueprint.file.invariant_names();
        if invariants().any(|invariant| invariant == name) {
            self.allow_only("violates", &[])?;
            return Ok(ExpectationTest::ViolatesInvariant(name.to_owned()));
        }

        self.allow_only("violates", &["cause"])?;
        let guarantees = Property::ALL
            .iter()
            .copied()
            .filter(|property| !property.is_self_check());
        let property = choose(name, guarantees, Property::name, self.at.entry("violates"));
        let property = with_help(property, did_you_mean(name, invariants()))?;
        let cause = self
            .table
            .cause
            .as_ref()
            .map(|cause| choose(cause, Cause::all(), Cause::name, self.at.entry("cause")));
        Ok(ExpectationTest::Violates(property, cause.transpose()?))
    }

    /// Parses the condition in `holds`, which can use `names`. An error shows `help`, if there is any.
    fn holds<Q: Quantity>(
        &self,
        text: &str,
        names: &Names<Q>,
        help: Option<String>,
    ) -> Result<ParsedCondition<Q>, Problem> {
        let misplaced = text
            .contains("fault(")
            .then(|| "fault(…) belongs in `given`".to_owned());
        with_help(
            condition(text, names, self.at.entry("holds")),
            misplaced.or(help),
        )
    }

    /// Builds the check of a condition on the metrics of the whole run.
    fn metrics(&self, text: &str) -> Result<ExpectationTest, Problem> {
        let misplaced = words(text).find(|word| SampleQuantity::NAMES.contains(word));
        let help = misplaced.map(|name| format!("{name} needs a time in `at`"));
        let condition = self.holds(text, &METRIC_NAMES, help)?;
        check_can_hold(&condition, self.at.entry("holds"))?;

        let of = self.table.of.as_deref();
        let subset = of
            .map(|of| self.subset(of, &condition.metrics()))
            .transpose()?;
        Ok(ExpectationTest::Metrics { condition, subset })
    }

    /// Returns the results that `of` names. They must have all `metrics`.
    fn subset(&self, of: &str, metrics: &[&Metric]) -> Result<Subset, Problem> {
        let subset = match of.split_whitespace().collect::<Vec<_>>()[..] {
            ["producer", name] => self.producers(name)?,
            ["topic", name] => self.topic(name)?,
            ["formula", name] => self.formula(name)?,
            [name] => {
                let is_producer = self.producers(name).is_ok();
                let help = is_producer.then(|| format!("did you mean \"producer {name}\"?"));
                with_help(self.topic(name), help)?
            }
            ref words => {
                let accepted = "\"producer NAME\", \"topic NAME\" or \"formula NAME\"; other subjects need `at`";
                let message = format!("is \"{}\"", excerpt(of));
                let help = (words.first() == Some(&"consumer"))
                    .then(|| "a metric of consumers covers all of them, so remove `of`".to_owned());
                return with_help(self.at.refuse("of", message, accepted), help);
            }
        };

        if let Some(metric) = metrics.iter().find(|metric| !subset.has(metric)) {
            let owner = match metric.needs {
                Component::Timestamps => "topics",
                Component::Formulas => "formulas",
                _ => "the whole cluster",
            };
            let message = format!(
                "cannot be combined with {}, a metric of {owner}",
                metric.name
            );
            let accepted = if let Subset::Formula(_) = subset {
                Subset::formula_metrics()
                    .map(|metric| metric.name)
                    .join(", ")
            } else {
                let names = Subset::METRICS.iter().map(|id| id.metric().name).join(", ");
                format!("{names}; for a topic also the metrics about timestamps")
            };
            return self.at.refuse("of", message, accepted);
        }

        let needs_producers = metrics
            .iter()
            .any(|metric| metric.needs != Component::Timestamps);
        if needs_producers && let Subset::Topic { index, .. } = subset {
            self.check_has_own_producers(index)?;
        }
        Ok(subset)
    }

    /// Refuses a topic that shares a mirror with other targets, because the results of a topic are those
    /// of its producers. `index` is the index of the topic.
    fn check_has_own_producers(&self, index: usize) -> Result<(), Problem> {
        for mirror in &self.blueprint.lag.mirrors {
            let target_topics = || mirror.partitions.iter().map(|&(_source, (topic, _))| topic);
            if target_topics().contains(&index) && !target_topics().all_equal() {
                let message = format!(
                    "is one of several targets of mirror {}, whose records are counted together",
                    mirror.name
                );
                return self
                    .at
                    .refuse("of", message, "a topic with a mirror of its own");
            }
        }
        Ok(())
    }

    /// Returns the producer with this name, or all clones of the table with this name.
    fn producers(&self, name: &str) -> Result<Subset, Problem> {
        // Each choice is a name, and the indexes of the producers that it stands for.
        let mut choices = Vec::new();
        let mut first = 0;
        for table in &self.blueprint.file.producers {
            let clones = first..first + table.count.unwrap_or(1);
            first = clones.end;
            choices.push((&table.name, clones.clone()));
            if table.count.is_some() {
                choices.extend(
                    clones.map(|index| (&self.blueprint.producers[index].name, index..index + 1)),
                );
            }
        }

        let names = choices.iter().map(|(name, _)| *name);
        let found = find("producer", name, names, self.at.entry("of"))?;
        let (_, producers) = choices.swap_remove(found);
        Ok(Subset::Producers(producers))
    }

    /// Returns the records of the topic with this name.
    fn topic(&self, name: &str) -> Result<Subset, Problem> {
        let index = self.blueprint.topic(Some(name), self.at, "of")?;
        let first = self.blueprint.global_partition((index, 0)).0;
        let count = self.blueprint.topics[index].partitions.len() as u32;
        Ok(Subset::Topic {
            index,
            partitions: first..first + count,
        })
    }

    /// Returns the lags of the formula with this name. [`check_formula_names`] checks the name.
    fn formula(&self, name: &str) -> Result<Subset, Problem> {
        if self.blueprint.lag.formulas_in_use().is_empty() {
            let message = "names a formula, but nothing reports a lag";
            let accepted = "a scenario with a [[mirror]] or a [[share-group]]";
            return self.at.refuse("of", message, accepted);
        }

        Ok(Subset::Formula(name.to_owned()))
    }

    /// Builds the check of a condition on the subject's sample at `time`.
    fn sample(&self, text: &str, time: Duration) -> Result<ExpectationTest, Problem> {
        let subject = self.subject()?;
        if time.0.is_zero() && !matches!(subject, SampleScope::Partition { .. }) {
            let accepted = format!(
                "{} or later, when lags are first sampled",
                self.blueprint.sample_every
            );
            return self.at.refuse("at", "is 0s", accepted);
        }

        let names = subject
            .quantities()
            .into_iter()
            .map(|quantity| (quantity.to_string(), quantity));

        // These hints appear only if the condition does not parse.
        let misplaced = words(text).find_map(Metric::find);
        let help =
            misplaced.map(|metric| format!("{} is about the whole run; remove `at`", metric.name));
        let broker_without_replica = match &subject {
            SampleScope::Partition { brokers, .. } => {
                broker_ids_in(text).find(|id| !brokers.contains(id))
            }
            _ => None,
        };
        let replica_help = broker_without_replica
            .map(|id: i32| format!("broker {id} has no replica of this partition"));

        let condition = self.holds(text, &names_of(names), help.or(replica_help))?;
        Ok(ExpectationTest::Sample(SampleCheck {
            subject,
            at: self.sample_time(time)?,
            condition,
        }))
    }

    /// Parses `of` as the subject of a sample. That is a partition such as `orders-0`, or a reader:
    /// `mirror NAME` or `share-group NAME`, with an optional `by FORMULA` and an optional `on PARTITION`.
    fn subject(&self) -> Result<SampleScope, Problem> {
        let blueprint = self.blueprint;
        let of = self.table.of.as_deref().unwrap_or_default();
        let (reader, partition) = match of.rsplit_once(" on ") {
            Some((reader, name)) => (reader, Some(self.partition(Some(name))?)),
            None => (of, None),
        };

        let mut parts: Vec<_> = reader.split_whitespace().collect();
        let mut formula_name = None;
        if let [_, _, "by", name] = parts[..] {
            formula_name = Some(name);
            parts.truncate(2);
        }
        let (kind, name) = match parts[..] {
            ["mirror", name] => (ReaderKind::Mirror, name),
            ["share-group", name] => (ReaderKind::ShareGroup, name),
            _ => return self.partition_subject(),
        };

        if !self.reads(kind, name, partition)? {
            let accepted = format!("one that {reader} reads");
            return self.at.refuse("of", "names another partition", accepted);
        }

        let formulas = blueprint.lag.formulas(kind);
        let formula = match formula_name {
            Some(name) => choose(name, &formulas, Formula::name, self.at.entry("of"))?.clone(),
            None => Formula::recommended(kind),
        };
        Ok(SampleScope::Reader {
            kind,
            name: name.to_owned(),
            formula,
            partition: partition.map(|partition| blueprint.global_partition(partition)),
        })
    }

    /// Whether the reader `name` reads `partition`; true without a partition. Fails if there is no such reader.
    fn reads(
        &self,
        kind: ReaderKind,
        name: &str,
        partition: Option<PartitionRef>,
    ) -> Result<bool, Problem> {
        let lag = &self.blueprint.lag;
        let at = self.at.entry("of");
        match kind {
            ReaderKind::Mirror => {
                let names = lag.mirrors.iter().map(|mirror| &mirror.name);
                let mirror = &lag.mirrors[find("mirror", name, names, at)?];
                let mut sources = mirror.partitions.iter().map(|&(source, _)| source);
                Ok(partition.is_none_or(|partition| sources.contains(&partition)))
            }
            ReaderKind::ShareGroup => {
                let names = lag.share_groups.iter().map(|group| &group.name);
                let group = &lag.share_groups[find("share-group", name, names, at)?];
                Ok(partition.is_none_or(|(topic, _)| topic == group.topic))
            }
        }
    }

    /// Returns the partition in `of` as the subject of a sample.
    fn partition_subject(&self) -> Result<SampleScope, Problem> {
        let blueprint = self.blueprint;
        let partition = self.partition(self.table.of.as_deref())?;
        Ok(SampleScope::Partition {
            brokers: blueprint.replicas(partition, &blueprint.faults),
            index: blueprint.global_partition(partition),
        })
    }

    /// Returns the partition with this name from `of`, or the only one.
    fn partition(&self, name: Option<&str>) -> Result<PartitionRef, Problem> {
        let CheckBuilder {
            blueprint,
            table,
            at,
        } = *self;
        let topics = &blueprint.topics;
        let mut accepted = format!("a partition such as \"{}-0\"", topics[0].name);
        if table.holds.is_some() {
            accepted +=
                ", or \"mirror NAME\" or \"share-group NAME\" with an optional \"by FORMULA\"";
        }

        let Some(name) = name else {
            // If an override adds partitions, the expectation is still about the first one.
            let count_at = blueprint.root.entry("topic").element(0).entry("partitions");
            let means_first_partition =
                topics[0].partitions.len() == 1 || count_at.span.is_override();
            return if topics.len() == 1 && means_first_partition {
                Ok((0, 0))
            } else {
                at.refuse(
                    "of",
                    "is missing, and there are several partitions",
                    accepted,
                )
            };
        };

        if let Some((topic, number)) = name.rsplit_once('-')
            && let Ok(number) = number.parse()
        {
            let topic = blueprint.topic(Some(topic), at, "of")?;
            return blueprint.partition(topic, Some(number), at, "of");
        }
        at.refuse("of", format!("is \"{}\"", excerpt(name)), accepted)
    }

    /// Checks that the run takes a sample at `time`, and returns that moment.
    fn sample_time(&self, time: Duration) -> Result<SimTime, Problem> {
        self.check_times(&[time], self.at)?;
        let every = self.blueprint.sample_every;
        if !time.0.as_nanos().is_multiple_of(every.as_nanos()) {
            let message = format!("is {}, but there is no sample at that time", time.0);
            return self.at.refuse(
                "at",
                message,
                format!("a multiple of sample.every, {every}; or set sample.every"),
            );
        }
        Ok(time.time())
    }

    /// Checks that the times under the key `at` of a table are sorted and within the run.
    fn check_times(&self, times: &[Duration], table: &Location) -> Result<(), Problem> {
        let end = self.blueprint.end();
        if let Some(Duration(late)) = times.iter().find(|time| time.0 > end) {
            let message = format!("has {late}, which is after the end of the run at {end}");
            return table.refuse("at", message, "times within the run");
        }
        check_order(times, PartialOrd::le, table.entry("at"))
    }

    /// Builds the check of a partition's ISR changes and elections.
    fn events(&self) -> Result<ExpectationTest, Problem> {
        let blueprint = self.blueprint;
        let partition = self.partition(self.table.of.as_deref())?;
        let replicas = blueprint.replicas(partition, &blueprint.faults);

        let mut series = Vec::new();
        for (events, at) in self.at.zip("events", &self.table.events) {
            series.push(self.series(events, &replicas, at)?);
        }
        Ok(ExpectationTest::Events(EventCheck {
            partition: blueprint.global_partition(partition),
            within: self.table.within.unwrap_or_default().0,
            series,
        }))
    }

    /// Checks one element of `events`. `replicas` has the partition's brokers, beginning with its first leader.
    fn series(
        &self,
        events: &ExpectedEvents,
        replicas: &[i32],
        at: &Location,
    ) -> Result<ChangeSeries, Problem> {
        at.forbid_both(["leaders", "broker"])?;
        if let Some(id) = events.broker {
            check_replica(id, replicas, at, "broker")?;
        }
        self.check_times(events.at.as_deref().unwrap_or_default(), at)?;
        if events.leaders.is_none() && events.at.is_none() {
            return at.refuse("at", "is missing", "all times of the change; [] for never");
        }

        let is_about_isr = events.change != PartitionChange::Election;
        if is_about_isr && events.leaders.is_some() {
            return at.refuse("leaders", "is only for elections", "`at` and `broker`");
        }
        if is_about_isr && replicas.len() == 1 {
            let message = "is about the ISR of a partition with one replica, which never changes";
            return Err(at.problem(message));
        }
        let first_leader = replicas[0];
        Ok(ChangeSeries::new(events.clone(), first_leader))
    }
}

/// Parses a condition on metrics that must be able to hold and to fail.
pub(crate) fn run_condition(text: &str, at: &Location) -> Result<RunCondition, Problem> {
    let condition = condition(text, &METRIC_NAMES, at)?;
    check_can_hold(&condition, at)?;
    if condition.is_always_true(None) {
        let problem = at.problem("is true for every possible value");
        return Err(problem.accepted("a condition such as isr_shrinks > 0"));
    }
    Ok(RunCondition(condition))
}

/// Refuses a condition whose limits leave no value for a metric.
fn check_can_hold(condition: &ParsedCondition<RunQuantity>, at: &Location) -> Result<(), Problem> {
    match condition.contradiction() {
        Some(name) => Err(at
            .problem(format!("is false for every value of {name}"))
            .accepted("a lower limit that is not above the upper one")),
        None => Ok(()),
    }
}

/// Returns the broker ids that a condition has in parentheses, such as the 2 of `in_isr(2)`.
fn broker_ids_in(text: &str) -> impl Iterator<Item = i32> {
    text.split('(').filter_map(|rest| {
        let (argument, _) = rest.split_once(')')?;
        argument.parse().ok()
    })
}

/// Each metric with its name in conditions.
static METRIC_NAMES: LazyLock<Names<RunQuantity>> = LazyLock::new(|| {
    names_of(
        METRICS
            .iter()
            .map(|metric| (metric.name.to_owned(), RunQuantity::Metric(metric))),
    )
});

fn names_of<Q: Quantity>(quantities: impl Iterator<Item = (String, Q)>) -> Names<Q> {
    quantities
        .map(|(name, quantity)| (name, Expression::Quantity(quantity)))
        .collect()
}

/// Returns the names that `given` can use: the faults and the metrics.
fn given_names(blueprint: &Blueprint) -> Names<RunQuantity> {
    let faults = blueprint.faults.iter().enumerate();
    let faults = faults.map(|(index, fault)| {
        (
            format!("fault(\"{}\")", fault.name),
            RunQuantity::Fault(index),
        )
    });
    [names_of(faults), METRIC_NAMES.clone()].concat()
}

/// Parses a condition, which must read at least one of the quantities in `names`.
fn condition<Q: Quantity>(
    text: &str,
    names: &Names<Q>,
    at: &Location,
) -> Result<ParsedCondition<Q>, Problem> {
    let expression = parse(text, Unit::Condition, names, at)?;

    if expression.quantities().next().is_none() {
        return Err(at
            .problem("does not depend on the run")
            .accepted("a condition such as isr_shrinks == 0"));
    }
    let text = text.split_whitespace().join(" ");
    Ok(ParsedCondition { text, expression })
}

/// Replaces the help of a problem, if there is a better one.
fn with_help<T>(result: Result<T, Problem>, help: Option<String>) -> Result<T, Problem> {
    match (result, help) {
        (Err(problem), Some(help)) => Err(problem.help(help)),
        (result, _) => result,
    }
}

/// Returns the choice that has this name.
fn choose<'a, T: Copy>(
    name: &str,
    choices: impl IntoIterator<Item = T>,
    name_of: fn(T) -> &'a str,
    at: &Location,
) -> Result<T, Problem> {
    let choices: Vec<_> = choices.into_iter().collect();
    let names = choices.iter().copied().map(name_of);
    if let Some(index) = names.clone().position(|candidate| candidate == name) {
        return Ok(choices[index]);
    }

    let problem = at.problem(format!("\"{}\" is not known here", excerpt(name)));
    Err(problem
        .accepted(names.clone().join(", "))
        .help(did_you_mean(name, names)))
}
