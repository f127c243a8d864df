//! The `[[expect]]` tables.

use isrlab_sim::engine::SimTime;
use isrlab_sim::event::Cause;
use isrlab_sim::properties::Property;
use isrlab_sim::protocol::Profile;
use isrlab_sim::protocol::expression::{Expression, Quantity, Unit};
use isrlab_sim::protocol::formula::{Formula, ReaderKind};
use isrlab_sim::spec::PartitionRef;
use isrlab_sim::summary::metric::Component;
use isrlab_sim::summary::{METRICS, Metric, PropertyHistory, Subset};
use itertools::Itertools;

use super::{Blueprint, check_order, check_replica, find};
use crate::check_names::CheckNames;
use crate::diagnostic::Problem;
use crate::document::Location;
use crate::expect::{
    Check, Condition, EventCheck, Expectation, RunQuantity, SampleCheck, SampleQuantity, Series,
    Subject,
};
use crate::expression::parse;
use crate::expression::words;
use crate::file::{Duration, Expect, PartitionChange, ScenarioFile};
use crate::suggest::{did_you_mean, excerpt};

/// Where a scenario comes from. It decides which expectations apply.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Origin<'a> {
    /// The expectations of a file apply to every run.
    File,
    /// Those of a built-in scenario describe only its own runs.
    BuiltIn {
        /// Whether overrides have changed the runs.
        is_changed: bool,
        /// The profiles that it compares without overrides; `None` while it is first loaded.
        compare: Option<&'a [Profile]>,
    },
}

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
    let expectations = tables.enumerate().map(|(index, (table, at))| {
        if table.that.trim().contains(['\n', '\r']) {
            return at.refuse("that", "has a line break", "a sentence on one line");
        }
        let builder = CheckBuilder {
            blueprint,
            table,
            at,
        };
        Ok(Expectation {
            index,
            sentence: table.that.clone(),
            under: builder.under()?.or_else(|| default_under.clone()),
            is_dropped,
            given: table
                .given
                .as_ref()
                .map(|text| builder.given(text))
                .transpose()?,
            subject: table.of.clone(),
            check: match builder.check() {
                Err(_) if is_dropped => Check::Dropped,
                check => check?,
            },
            span: at.span,
        })
    });
    expectations.collect()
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
        match under.iter().find(|profile| !compare.contains(profile)) {
            Some(profile) if !root.entry("compare").span.is_override() => {
                let names = compare.iter().map(Profile::name).join(", ");
                let accepted = format!("a name in `compare`: {names}");
                self.at.refuse(
                    "under",
                    format!("\"{}\" is not compared", profile.name()),
                    accepted,
                )
            }
            _ => Ok(Some(under).filter(|under| !under.is_empty())),
        }
    }

    fn given(&self, text: &str) -> Result<Condition<RunQuantity>, Problem> {
        let faults = self
            .blueprint
            .faults
            .iter()
            .enumerate()
            .map(|(index, fault)| {
                (
                    format!("fault(\"{}\")", fault.name),
                    RunQuantity::Fault(index),
                )
            });
        let is_plain = !text.contains("fault(\"") && !text.contains(['<', '>', '=']);
        with_help(
            condition(text, faults.chain(metric_names()), self.at.entry("given")),
            is_plain.then(|| "write given = 'fault(\"NAME\")', or compare a metric".to_owned()),
        )
    }

    fn check(&self) -> Result<Check, Problem> {
        let CheckBuilder { table, at, .. } = *self;
        match (&table.holds, &table.violates, table.at) {
            (Some(text), _, time) => {
                self.allow_only(&["holds", "of", "at"])?;
                time.map_or_else(|| self.metrics(text), |time| self.sample(text, time))
            }
            (_, Some(name), Some(time)) => {
                self.allow_only(&["at", "violates", "of"])?;
                let name = choose(
                    name,
                    PropertyHistory::NAMES,
                    |name| name,
                    at.entry("violates"),
                )?;
                let partition = self
                    .blueprint
                    .global_partition(self.partition(self.table.of.as_deref())?);
                Ok(Check::ViolatesAt {
                    name,
                    partition,
                    at: self.sample_time(time)?,
                })
            }
            (_, Some(name), None) => self.violates(name),
            _ if at.has("events") => {
                self.allow_only(&["events", "of", "within"])?;
                self.events()
            }
            _ => at.refuse(
                "holds",
                "is missing: the expectation checks nothing",
                "`holds`, `events` or `violates`",
            ),
        }
    }

    /// Refuses the keys of other types of check. The first allowed key chose the type.
    fn allow_only(&self, allowed: &[&str]) -> Result<(), Problem> {
        let allowed = [allowed, &["that", "under", "given"]].concat();
        match self
            .at
            .keys()
            .into_iter()
            .find(|key| !allowed.contains(key))
        {
            Some(key) => self.at.refuse(
                key,
                format!("cannot be combined with `{}`", allowed[0]),
                allowed.join(", "),
            ),
            None => Ok(()),
        }
    }

    fn violates(&self, name: &str) -> Result<Check, Problem> {
        let invariants = || self.blueprint.file.invariant_names();
        if invariants().any(|it| it == name) {
            self.allow_only(&["violates"])?;
            return Ok(Check::ViolatesInvariant(name.to_owned()));
        }
        self.allow_only(&["violates", "cause"])?;
        let guarantees = Property::ALL
            .iter()
            .copied()
            .filter(|it| !it.is_self_check());
        let property = choose(name, guarantees, Property::name, self.at.entry("violates"));
        let property = with_help(property, did_you_mean(name, invariants()))?;
        let cause = self
            .table
            .cause
            .as_ref()
            .map(|it| choose(it, Cause::all(), Cause::name, self.at.entry("cause")));
        Ok(Check::Violates(property, cause.transpose()?))
    }

    fn holds<Q: Quantity>(
        &self,
        text: &str,
        names: impl Iterator<Item = (String, Q)>,
        help: Option<String>,
    ) -> Result<Condition<Q>, Problem> {
        let misplaced = text
            .contains("fault(")
            .then(|| "fault(…) belongs in `given`".to_owned());
        with_help(
            condition(text, names, self.at.entry("holds")),
            misplaced.or(help),
        )
    }

    fn metrics(&self, text: &str) -> Result<Check, Problem> {
        let misplaced = words(text).find(|word| SampleQuantity::NAMES.contains(word));
        let help = misplaced.map(|name| format!("{name} needs a time in `at`"));
        let condition = self.holds(text, metric_names(), help)?;
        if let Some(name) = condition.contradiction() {
            return self.at.refuse(
                "holds",
                format!("is false for every value of {name}"),
                "a lower limit that is not above the upper one",
            );
        }
        let Some(topic) = &self.table.of else {
            return Ok(Check::Metrics {
                condition,
                subset: None,
            });
        };
        if let Some(metric) = condition
            .metrics()
            .iter()
            .find(|it| it.needs != Component::Timestamps)
        {
            let message = format!(
                "cannot be combined with {}, a metric of the whole cluster",
                metric.name
            );
            return self
                .at
                .refuse("of", message, "no `of`, or only metrics about timestamps");
        }
        Ok(Check::Metrics {
            condition,
            subset: Some(self.topic(topic)?),
        })
    }

    fn topic(&self, name: &str) -> Result<Subset, Problem> {
        let index = self.blueprint.topic(Some(name), self.at, "of")?;
        let first = self.blueprint.global_partition((index, 0)).0;
        let count = self.blueprint.topics[index].partitions.len() as u32;
        Ok(Subset::Topic {
            index,
            partitions: first..first + count,
        })
    }

    fn sample(&self, text: &str, time: Duration) -> Result<Check, Problem> {
        let subject = self.subject()?;
        if time.0.is_zero() && !matches!(subject, Subject::Partition { .. }) {
            let accepted = format!(
                "{} or later, when lags are first sampled",
                self.blueprint.sample_every
            );
            return self.at.refuse("at", "is 0s", accepted);
        }
        let names = subject
            .quantities()
            .into_iter()
            .map(|it| (it.to_string(), it));
        let misplaced = words(text).find_map(Metric::find);
        let help = misplaced.map(|it| format!("{} is about the whole run; remove `at`", it.name));
        let mut ids = text
            .split('(')
            .filter_map(|it| it.split_once(')')?.0.parse().ok());
        let absent = match &subject {
            Subject::Partition { brokers, .. } => ids.find(|id| !brokers.contains(id)),
            _ => None,
        };
        let absent = absent.map(|id: i32| format!("broker {id} has no replica of this partition"));
        let condition = self.holds(text, names, help.or(absent))?;
        Ok(Check::Sample(SampleCheck {
            subject,
            at: self.sample_time(time)?,
            condition,
        }))
    }

    fn subject(&self) -> Result<Subject, Problem> {
        let blueprint = self.blueprint;
        let at = self.at.entry("of");
        let of = self.table.of.as_deref().unwrap_or_default();
        let (reader, partition) = match of.rsplit_once(" on ") {
            Some((reader, name)) => (reader, Some(self.partition(Some(name))?)),
            None => (of, None),
        };
        let index = |reads: &dyn Fn(PartitionRef) -> bool| match partition {
            Some(it) if !reads(it) => self.at.refuse(
                "of",
                "names another partition",
                format!("one that {reader} reads"),
            ),
            _ => Ok(partition.map(|it| blueprint.global_partition(it))),
        };
        let (mirrors, groups) = (&blueprint.lag.mirrors, &blueprint.lag.share_groups);
        let subject = |kind, name: &str, by: &[&str], partition| {
            let all = blueprint.lag.formulas(kind);
            let formula = match by.last() {
                Some(name) => choose(name, &all, Formula::name, at)?.clone(),
                None => Formula::recommended(kind),
            };
            Ok(Subject::Reader {
                kind,
                name: name.to_owned(),
                formula,
                partition,
            })
        };
        match &Vec::from_iter(reader.split_whitespace())[..] {
            ["mirror", name, by @ ..] if matches!(by, [] | ["by", _]) => {
                let mirror = &mirrors[find("mirror", name, mirrors.iter().map(|it| &it.name), at)?];
                let partition = index(&|source| mirror.partitions.iter().any(|it| it.0 == source))?;
                subject(ReaderKind::Mirror, name, by, partition)
            }
            ["share-group", name, by @ ..] if matches!(by, [] | ["by", _]) => {
                let names = groups.iter().map(|it| &it.name);
                let topic = groups[find("share-group", name, names, at)?].topic;
                subject(
                    ReaderKind::ShareGroup,
                    name,
                    by,
                    index(&|it| it.0 == topic)?,
                )
            }
            _ => {
                let partition = self.partition(self.table.of.as_deref())?;
                let brokers = blueprint.replicas(partition, &blueprint.faults);
                Ok(Subject::Partition {
                    index: blueprint.global_partition(partition),
                    brokers,
                })
            }
        }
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
            let count = blueprint.root.entry("topic").element(0).entry("partitions");
            return if topics.len() == 1
                && (topics[0].partitions.len() == 1 || count.span.is_override())
            {
                Ok((0, 0))
            } else {
                at.refuse(
                    "of",
                    "is missing, and there are several partitions",
                    accepted,
                )
            };
        };
        match name
            .rsplit_once('-')
            .map(|(topic, number)| (topic, number.parse()))
        {
            Some((topic, Ok(number))) => blueprint.partition(
                blueprint.topic(Some(topic), at, "of")?,
                Some(number),
                at,
                "of",
            ),
            _ => at.refuse("of", format!("is \"{}\"", excerpt(name)), accepted),
        }
    }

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
        if let Some(Duration(late)) = times.iter().find(|it| it.0 > end) {
            let message = format!("has {late}, which is after the end of the run at {end}");
            return table.refuse("at", message, "times within the run");
        }
        check_order(times, PartialOrd::le, table.entry("at"))
    }

    fn events(&self) -> Result<Check, Problem> {
        let blueprint = self.blueprint;
        let partition = self.partition(self.table.of.as_deref())?;
        let replicas = blueprint.replicas(partition, &blueprint.faults);
        let series = self
            .at
            .zip("events", &self.table.events)
            .map(|(events, at)| {
                at.forbid_both(["leaders", "broker"])?;
                events
                    .broker
                    .map_or(Ok(()), |id| check_replica(id, &replicas, at, "broker"))?;
                self.check_times(events.at.as_deref().unwrap_or_default(), at)?;
                match (
                    events.change == PartitionChange::Election,
                    &events.leaders,
                    &events.at,
                ) {
                    (_, None, None) => {
                        at.refuse("at", "is missing", "all times of the change; [] for never")
                    }
                    (false, Some(_), _) => {
                        at.refuse("leaders", "is only for elections", "`at` and `broker`")
                    }
                    (false, ..) if replicas.len() == 1 => Err(at.problem(
                        "is about the ISR of a partition with one replica, which never changes",
                    )),
                    _ => Ok(Series::new(events.clone(), replicas[0])),
                }
            });
        Ok(Check::Events(EventCheck {
            partition: blueprint.global_partition(partition),
            within: self.table.within.unwrap_or_default().0,
            series: series.collect::<Result<_, _>>()?,
        }))
    }
}

fn metric_names() -> impl Iterator<Item = (String, RunQuantity)> {
    METRICS
        .iter()
        .map(|it| (it.name.to_owned(), RunQuantity::Metric(it)))
}

fn condition<Q: Quantity>(
    text: &str,
    names: impl Iterator<Item = (String, Q)>,
    at: &Location,
) -> Result<Condition<Q>, Problem> {
    let names = names
        .map(|(name, it)| (name, Expression::Quantity(it)))
        .collect();
    let expression = parse(text, Unit::Condition, &names, at)?;
    if expression.quantities().next().is_none() {
        return Err(at
            .problem("does not depend on the run")
            .accepted("a condition such as isr_shrinks == 0"));
    }
    let text = text.split_whitespace().join(" ");
    Ok(Condition { text, expression })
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
    let choices = Vec::from_iter(choices);
    let names = choices.iter().copied().map(name_of);
    if let Some(index) = names.clone().position(|it| it == name) {
        return Ok(choices[index]);
    }
    let problem = at.problem(format!("\"{}\" is not known here", excerpt(name)));
    Err(problem
        .accepted(names.clone().join(", "))
        .help(did_you_mean(name, names)))
}
