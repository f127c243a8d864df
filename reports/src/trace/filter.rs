//! Selects the lines of a trace by time, partition, broker and kind.

use isrlab_sim::cluster::ClusterSpec;
use isrlab_sim::engine::{SimDuration, SimTime};

use super::TraceError;
use super::kinds::{KINDS, is_frame};
use super::line::Line;
use super::names::Names;

/// An interval of virtual time. Both ends are included.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Window {
    pub from: SimTime,
    pub until: SimTime,
}

impl Window {
    /// Takes times since the start of a run of `duration`. They default to its start and its end.
    ///
    /// # Errors
    ///
    /// Fails if a time is after the end of the run, or if `from` is after `until`.
    pub fn new(
        from: Option<SimDuration>,
        until: Option<SimDuration>,
        duration: SimDuration,
    ) -> Result<Self, TraceError> {
        let (from, until) = (from.unwrap_or(SimDuration::ZERO), until.unwrap_or(duration));
        for (option, time) in [("from", from), ("to", until)] {
            if time > duration {
                return Err(TraceError::AfterEnd {
                    option,
                    time,
                    duration,
                });
            }
        }
        if from > until {
            return Err(TraceError::ReversedWindow { from, until });
        }
        Ok(Window {
            from: SimTime::ZERO + from,
            until: SimTime::ZERO + until,
        })
    }

    /// Returns the window from `margin` before `at` to `margin` after it, clipped to a run of `duration`.
    pub fn around(at: SimTime, margin: SimDuration, duration: SimDuration) -> Self {
        Window {
            from: at - margin,
            until: (at + margin).min(SimTime::ZERO + duration),
        }
    }

    pub(super) fn contains(&self, at: SimTime) -> bool {
        (self.from..=self.until).contains(&at)
    }
}

/// Keeps a line if it matches each of the three lists. An empty list matches every line.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Filter {
    /// Cluster-wide partition indexes.
    pub(super) partitions: Vec<usize>,
    pub(super) brokers: Vec<i32>,
    kinds: Vec<String>,
}

impl Filter {
    /// Takes partition names such as `orders-0`, broker ids, and names from [`KINDS`].
    ///
    /// # Errors
    ///
    /// Fails if a partition, broker or kind does not exist.
    pub fn new(
        spec: &ClusterSpec,
        partitions: &[String],
        brokers: &[i32],
        kinds: &[String],
    ) -> Result<Self, TraceError> {
        let index_of = |option, name: &String, accepted: &[String]| {
            let index = accepted.iter().position(|accepted| accepted == name);
            index.ok_or_else(|| TraceError::NotInScenario {
                option,
                name: name.clone(),
                accepted: accepted.to_vec(),
            })
        };
        let names = Names::of(spec);
        let partitions = partitions
            .iter()
            .map(|name| index_of("partition", name, &names.partitions));
        let partitions = partitions.collect::<Result<_, _>>()?;
        let ids: Vec<String> = spec
            .brokers
            .iter()
            .map(|broker| broker.id.to_string())
            .collect();
        for id in brokers {
            index_of("broker", &id.to_string(), &ids)?;
        }
        let accepted: Vec<&str> = KINDS
            .iter()
            .map(|kind| kind.name)
            .filter(|name| !is_frame(name))
            .collect();
        if let Some(name) = kinds.iter().find(|name| !accepted.contains(&name.as_str())) {
            return Err(TraceError::UnknownKind {
                name: name.clone(),
                accepted,
            });
        }
        Ok(Filter {
            partitions,
            brokers: brokers.to_vec(),
            kinds: kinds.to_vec(),
        })
    }

    pub(super) fn matches(&self, line: &Line<'_>) -> bool {
        (self.kinds.is_empty() || self.kinds.iter().any(|kind| kind == line.kind))
            && self.matches_partitions(&line.partitions)
            && self.matches_brokers(&line.brokers)
    }

    pub(super) fn matches_partitions(&self, partitions: &[usize]) -> bool {
        self.partitions.is_empty()
            || partitions
                .iter()
                .any(|partition| self.partitions.contains(partition))
    }

    pub(super) fn matches_brokers(&self, brokers: &[i32]) -> bool {
        self.brokers.is_empty() || brokers.iter().any(|broker| self.brokers.contains(broker))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn windows_are_within_the_run() {
        let at = |ms| Some(SimDuration::from_millis(ms));
        let run = SimDuration::from_secs(10);
        let whole = Window::new(None, None, run).unwrap();
        assert!(whole.contains(SimTime::ZERO) && whole.contains(SimTime::from_secs(10)));
        assert!(Window::new(at(10_000), at(10_000), run).is_ok());
        let error = |from, until| Window::new(from, until, run).unwrap_err().to_string();
        assert!(
            error(at(3), at(2)).contains("--from 3ms --to 2ms: the window ends before it starts")
        );
        assert!(error(at(10_001), None).starts_with("--from 10.001s: is after the end of the run"));
        assert!(error(None, at(10_001)).contains("accepted: up to 10s"));
        let start = Window::around(SimTime::from_millis(20), SimDuration::from_millis(50), run);
        assert_eq!(
            (start.from, start.until),
            (SimTime::ZERO, SimTime::from_millis(70))
        );
        let end = Window::around(SimTime::from_secs(10), SimDuration::from_millis(50), run);
        assert_eq!(end.until, SimTime::from_secs(10));
    }
}
