//! The columns of `isrlab worst`: the metrics that the user limits, and the harms that every cluster has.

use isrlab_sim::history::ConsumerGaps;
use isrlab_sim::summary::metric::Component;
use isrlab_sim::summary::{MetricId, MetricValue};
use itertools::Itertools;

use crate::faults::template::kept_expectations;
use crate::{Plan, RunRecord, SubjectValue};

/// The harms that rank a run after the user's limits, and that a baseline compares. The most serious comes first.
pub(super) const HARMS: [MetricId; 5] = [
    MetricId::RecordsLost,
    MetricId::RecordsFailed,
    MetricId::BrokersNotBack,
    MetricId::UnavailableMsMax,
    MetricId::ConsumerGapMsMax,
];

/// One metric of the whole cluster, or of the records that an expectation names.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Column {
    /// The metric.
    pub metric: MetricId,
    /// The value of `of`, such as `topic payments`.
    pub subject: Option<String>,
    /// The indexes of the expectations that limit it.
    pub limits: Vec<usize>,
    /// Whether those have only lower limits, so that the lowest value is the worst.
    pub shows_lowest: bool,
}

/// The value of a column in one run.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct Reading {
    /// The value in the unit of its metric.
    pub value: f64,
    /// Whether a wait never ended, so that the true value is higher.
    pub is_lower_bound: bool,
    /// Whether it counts records whose loss Kafka does not promise to prevent.
    pub is_unpromised: bool,
}

impl Column {
    /// Returns the columns of a plan: those with a limit in the order of the scenario, and then the other harms.
    pub fn all(plan: &Plan) -> Vec<Column> {
        let kept = plan
            .profiles
            .iter()
            .flat_map(|profile| kept_expectations(&plan.scenario, profile));
        let mut columns: Vec<Column> = Vec::new();
        for expectation in kept
            .sorted_by_key(|kept| kept.index())
            .dedup_by(|one, next| one.index() == next.index())
        {
            let subject = expectation.subset().and(expectation.subject());
            for metric in expectation.metrics() {
                let column = Column::find_or_add(&mut columns, metric.id, subject);
                let is_lower = expectation.has_only_lower_limit(metric.id);
                column.shows_lowest = is_lower
                    && (column.shows_lowest || column.limits.is_empty())
                    && !HARMS.contains(&metric.id);
                column.limits.push(expectation.index());
            }
        }

        let [lost, failed, not_back, outage, gap] = HARMS;
        let has_consumers = plan
            .corner_cells()
            .iter()
            .any(|cell| Component::Consumers.is_in(&cell.spec));
        for metric in [outage, gap, failed, lost, not_back] {
            if metric != gap || has_consumers {
                Column::find_or_add(&mut columns, metric, None);
            }
        }
        columns
    }

    /// Returns the columns that a baseline compares: the harms among those `shown`, and those of each of several topics.
    pub(super) fn compared(plan: &Plan, shown: &[Column]) -> Vec<Column> {
        let (Some(_), Ok(cases)) = (plan.baseline(), plan.cases(0)) else {
            return Vec::new();
        };
        let mut columns = shown.to_vec();
        columns.retain(|column| HARMS.contains(&column.metric));
        for (subject, _) in
            SubjectValue::topics(&cases.spec).filter(|_| cases.spec.topics.len() > 1)
        {
            for metric in SubjectValue::OF_TOPICS {
                Column::find_or_add(&mut columns, metric, Some(&subject));
            }
        }
        columns
    }

    fn find_or_add<'a>(
        columns: &'a mut Vec<Column>,
        metric: MetricId,
        subject: Option<&str>,
    ) -> &'a mut Column {
        let is_same =
            |column: &Column| column.metric == metric && column.subject.as_deref() == subject;
        match columns.iter().position(is_same) {
            Some(index) => &mut columns[index],
            None => columns.push_mut(Column {
                metric,
                subject: subject.map(str::to_owned),
                limits: Vec::new(),
                shows_lowest: false,
            }),
        }
    }

    /// Returns its name in `worst.csv` and in JSON, such as `records_failed of topic payments`.
    pub fn name(&self) -> String {
        let name = self.metric.metric().name;
        self.subject
            .as_ref()
            .map_or(name.to_owned(), |subject| format!("{name} of {subject}"))
    }

    /// Returns its value in a run, and whether that is a lower bound.
    pub fn read(&self, record: &RunRecord) -> Option<(MetricValue, bool)> {
        let Some(subject) = &self.subject else {
            return Some((
                record.metric(self.metric)?,
                record.lower_bounds.contains(&self.metric),
            ));
        };
        let mut values = record.subjects.iter();
        let own = values.find(|own| own.metric == self.metric && own.subject == *subject)?;
        Some((own.value?, own.is_lower_bound))
    }

    /// Returns a number that is higher for a worse value. It is 0 for a pause that a consumer has without any fault.
    pub(crate) fn severity(&self, reading: Option<Reading>) -> f64 {
        let value = reading.map_or(0.0, |reading| reading.value);
        let is_usual = self.metric == MetricId::ConsumerGapMsMax
            && self.limits.is_empty()
            && value <= ConsumerGaps::LONG.as_millis() as f64;
        match (is_usual, self.shows_lowest) {
            (true, _) => 0.0,
            (_, true) => -value,
            _ => value,
        }
    }

    /// Returns the worse of two values. If either is a lower bound, so is their maximum.
    pub(super) fn worse(&self, one: Reading, other: Reading) -> Reading {
        let rank = |reading: Reading| {
            let value = if self.shows_lowest {
                -reading.value
            } else {
                reading.value
            };
            (value, !reading.is_unpromised)
        };
        let worse = if rank(other) > rank(one) { other } else { one };
        Reading {
            is_lower_bound: worse.is_lower_bound
                || (!self.shows_lowest && (one.is_lower_bound || other.is_lower_bound)),
            ..worse
        }
    }
}
