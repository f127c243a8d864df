//! Rows over virtual time: the form that all figures of a replay have.

use std::collections::BTreeMap;

use isrlab_sim::engine::SimTime;
use isrlab_sim::event::Scope;
use isrlab_sim::spec::{BrokerFault, ClusterSpec, Effect};
use itertools::Itertools;

use super::downtime::{self, STOPPED};
use super::model::{Data, Figure, Panel, Row, Span};
use crate::group::{grouped, grouped_by};
use crate::human::{counted, moment, ms};
use crate::run_log::{Details, Occurrence, RunDetails};

/// A figure has more panels only if its first subject needs them.
pub(crate) const PANELS_MAX: usize = 6;

/// The style of a line until [`Figure::style_by_name`] chooses one.
pub(super) const BY_NAME: (&str, &str) = ("", "");
/// Colours and dashes for brokers, partitions and resources. No state of a partition has these colours.
pub(super) const STYLES: [(&str, &str); 7] = [
    ("#009e73", ""),
    ("#332288", "6 2"),
    ("#cc79a7", "2 1.5"),
    ("#999933", "6 2 2 2"),
    ("#33bbee", "9 2"),
    ("#ee3377", "4 1 1 1"),
    ("#225522", "1 2"),
];

/// Creates a panel with the faults of the whole cluster, and those of the mirror or share group `actor`.
pub(crate) fn panel(
    run: &RunDetails,
    actor: Option<&str>,
    summary: String,
    rows: Vec<Row>,
) -> Panel {
    let periods = run
        .spec
        .faults
        .iter()
        .zip(&run.faults)
        .filter(|(fault, _)| match fault.effect {
            Effect::ShareWrites(group, ..) => actor == Some(&run.spec.lag.share_groups[group].name),
            _ => true,
        });
    let periods =
        periods.map(|(fault, all)| (fault.name.as_str(), fault_periods(run, &fault.effect, all)));
    let moments = scripted(&run.spec, actor).into_iter().map(|(name, times)| {
        let times = times.into_iter().map(SimTime::as_nanos).sorted();
        (
            name,
            times
                .filter(|&at| at <= run.end_of_load().duration_ns)
                .map(|at| (ms(at), ms(at)))
                .collect(),
        )
    });
    let faults = periods.chain(moments).filter_map(|(name, periods)| {
        let name = match periods.len() {
            0 => return None,
            1 => name.to_owned(),
            count => format!("{name} ({count}×)"),
        };
        Some((name, periods))
    });
    Panel {
        title: String::new(),
        summary,
        faults: faults.collect(),
        rows,
    }
}

/// Returns the periods to shade. A shutdown and a stop without a restart have no length of their own, so they last until their brokers run again.
fn fault_periods(run: &RunDetails, effect: &Effect, occurrences: &[Occurrence]) -> Vec<Span> {
    let mut stops = BTreeMap::new();
    let periods = occurrences.iter().map(|it| {
        let (from, until) = (ms(it.period.0), ms(it.period.1));
        match (effect, &it.scope) {
            (Effect::Brokers(_, BrokerFault::Stop(..)), Scope::Brokers(ids)) if from == until => {
                let restarts = ids.iter().map(|&id| {
                    let stops = stops
                        .entry(id)
                        .or_insert_with(|| downtime::simulated(run, id, &[STOPPED]));
                    let stop = stops.iter().find(|stop| stop.1 > from || stop.0 == from);
                    stop.map_or(run.end_ms(), |stop| stop.1)
                });
                (from, restarts.fold(until, f64::max))
            }
            _ => (from, until),
        }
    });
    periods.collect()
}

/// Returns the events that the scenario schedules for a mirror or share group.
fn scripted(spec: &ClusterSpec, actor: Option<&str>) -> Vec<(&'static str, Vec<SimTime>)> {
    let times = |list: &[(SimTime, i64)]| list.iter().map(|it| it.0).collect();
    if let Some(mirror) = spec.lag.mirrors.iter().find(|it| actor == Some(&it.name)) {
        vec![("source recreated", Vec::from_iter(mirror.source_recreated))]
    } else if let Some(group) = spec
        .lag
        .share_groups
        .iter()
        .find(|it| actor == Some(&it.name))
    {
        vec![
            ("fail-over", group.fail_overs.clone()),
            ("log start moves", times(&group.log_starts)),
            ("offset altered", times(&group.alterations)),
        ]
    } else {
        Vec::new()
    }
}

/// Returns the planned length of the runs in nanoseconds, at least 1.
pub(crate) fn duration_ns(details: &Details) -> u64 {
    details
        .runs
        .iter()
        .map(|run| run.spec.duration.as_nanos())
        .fold(1, Ord::max)
}

/// Builds a figure with a panel for each subject, such as a partition, in each run. Runs that look alike share a panel, and so do equal subjects.
///
/// `subjects` has their names, the most important first. `panel` gets an index into it. `total` counts those
/// without a name too. Returns `None` without panels.
pub(crate) fn figure(
    details: &Details,
    (name, title): (&str, &str),
    subjects: Vec<String>,
    total: usize,
    panel: impl Fn(&RunDetails, usize) -> Option<Panel>,
) -> Option<Figure> {
    let subjects = subjects.into_iter().enumerate().map(|(index, name)| {
        let runs = details.runs.iter();
        let panels = runs.filter_map(|run| Some((panel(run, index)?, run.spec.profile.name())));
        (grouped_by(panels, Panel::looks_like), name)
    });
    let (mut panels, mut omitted) = (Vec::new(), total);
    let mut shared = None;
    for (runs, names) in grouped(subjects) {
        if !panels.is_empty() && panels.len() + runs.len() > PANELS_MAX {
            break;
        }
        omitted = omitted.saturating_sub(names.len());
        if runs.iter().any(|(_, profiles)| profiles.len() > 1) {
            shared = Some(
                "Profiles that look the same have one panel, with the values of the first."
                    .to_owned(),
            );
        }
        panels.extend(runs.into_iter().map(|(panel, profiles)| {
            Panel {
                title: profiles
                    .into_iter()
                    .chain(names.iter().map(String::as_str))
                    .filter(|it| !it.is_empty())
                    .join(", "),
                ..panel
            }
        }));
    }
    let omitted = (omitted > 0).then(|| {
        let panels = counted(omitted, "more panel");
        format!("Not shown: {panels} of each run; see {name}.csv.")
    });
    let cut = details.cut_at().map(|at| {
        let at = moment(ms(at.as_nanos()));
        format!("Incomplete: changes and faults after {at} are only in events.csv.")
    });
    (!panels.is_empty()).then(|| Figure {
        name: name.into(),
        title: title.into(),
        x_title: "virtual time".into(),
        x_range: (0.0, ms(duration_ns(details))),
        panels,
        caption: shared.into_iter().chain(omitted).chain(cut).collect(),
        ..Figure::default()
    })
}

impl Figure {
    /// Gives each [`BY_NAME`] line a style, which is the same for one name in all panels.
    /// If there are more names than styles, the colours repeat with other dashes.
    pub(super) fn style_by_name(&mut self, styles: &[(&str, &'static str)]) {
        let mut indexes = BTreeMap::new();
        let rows = self.panels.iter_mut().flat_map(|it| &mut it.rows);
        for series in rows.flat_map(|it| &mut it.series) {
            if let Data::Line { dash, .. } = &mut series.data
                && series.colour == BY_NAME.0
            {
                let next = indexes.len();
                let index = *indexes.entry(series.name.clone()).or_insert(next);
                series.colour = styles[index % styles.len()].0.into();
                *dash = styles[(index + index / styles.len()) % styles.len()].1;
            }
        }
    }

    /// Replaces the rows with this title by a sentence, if all their values are 0.
    pub(super) fn omit_if_zero(&mut self, title: &str) {
        let mut rows = self
            .panels
            .iter()
            .flat_map(|it| &it.rows)
            .filter(|row| row.title == title);
        let has_data = rows.clone().any(|row| !row.series.is_empty());
        if rows.all(|row| row.extent(self.x_range) == (0.0, 0.0)) {
            self.panels
                .iter_mut()
                .for_each(|it| it.rows.retain(|row| row.title != title));
            if has_data {
                self.caption
                    .push(format!("Not drawn, because it is always 0: {title}."));
            }
        }
    }
}
