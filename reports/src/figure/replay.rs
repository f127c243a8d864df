//! The parts that the figures of a replay share: panels over virtual time, with the faults shaded.
//!
//! A replay has one run for each profile. A *subject* is what a panel is about, such as a partition or a mirror.
//! Each figure builds its own rows, wraps them with [`panel`], and lets [`figure`] merge and arrange the panels.

use std::collections::BTreeMap;

use isrlab_sim::engine::SimTime;
use isrlab_sim::event::Scope;
use isrlab_sim::spec::{BrokerFault, ClusterSpec, FaultEffect};
use itertools::Itertools;

use super::downtime::{self, STOPPED};
use super::model::{Data, Extent, Figure, FigureRow, Panel};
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
    rows: Vec<FigureRow>,
) -> Panel {
    let mut faults: Vec<(String, Vec<Extent>)> = Vec::new();
    let mut add = |name: &str, periods: Vec<Extent>| match periods.len() {
        0 => {}
        1 => faults.push((name.to_owned(), periods)),
        count => faults.push((format!("{name} ({count}×)"), periods)),
    };

    for (fault, occurrences) in run.spec.faults.iter().zip(&run.faults) {
        let is_shown = match fault.effect {
            FaultEffect::ShareWrites { group, .. } => {
                actor == Some(&run.spec.lag.share_groups[group].name)
            }
            _ => true,
        };
        if is_shown {
            add(&fault.name, fault_periods(run, &fault.effect, occurrences));
        }
    }

    for (name, times) in scripted(&run.spec, actor) {
        let times = times.into_iter().map(SimTime::as_nanos).sorted();
        let visible = times.filter(|&at| at <= run.end_of_load().duration_ns);
        add(name, visible.map(|at| (ms(at), ms(at))).collect());
    }

    Panel {
        title: String::new(),
        summary,
        faults,
        rows,
    }
}

/// Returns the periods to shade for one fault, in milliseconds.
fn fault_periods(
    run: &RunDetails,
    effect: &FaultEffect,
    occurrences: &[Occurrence],
) -> Vec<Extent> {
    let is_stop = matches!(effect, FaultEffect::Brokers(_, BrokerFault::Stop(..)));
    let mut stops_by_broker: BTreeMap<i32, Vec<Extent>> = BTreeMap::new();
    let mut periods = Vec::new();
    for occurrence in occurrences {
        let from = ms(occurrence.start_ns());
        let mut until = ms(occurrence.end_ns());

        // A shutdown and a stop without a restart have no length of their own,
        // so they last until their brokers run again.
        if is_stop
            && from == until
            && let Scope::Brokers(ids) = &occurrence.scope
        {
            for &id in ids.iter() {
                let stops = stops_by_broker
                    .entry(id)
                    .or_insert_with(|| downtime::simulated(run, id, &[STOPPED]));
                let stop = stops
                    .iter()
                    .find(|&&(start, end)| end > from || start == from);
                let restart = stop.map_or(run.end_ms(), |&(_, end)| end);
                until = until.max(restart);
            }
        }
        periods.push((from, until));
    }
    periods
}

/// Returns the events that the scenario schedules for a mirror or share group.
fn scripted(spec: &ClusterSpec, actor: Option<&str>) -> Vec<(&'static str, Vec<SimTime>)> {
    let times = |list: &[(SimTime, i64)]| list.iter().map(|&(at, _)| at).collect();
    if let Some(mirror) = spec
        .lag
        .mirrors
        .iter()
        .find(|mirror| actor == Some(&mirror.name))
    {
        vec![(
            "source recreated",
            mirror.source_recreated.into_iter().collect::<Vec<_>>(),
        )]
    } else if let Some(group) = spec
        .lag
        .share_groups
        .iter()
        .find(|group| actor == Some(&group.name))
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

/// Builds a figure with a panel for each subject in each run. Returns `None` without panels.
///
/// Runs that look alike share a panel, and so do equal subjects. `subjects` has the names of the candidates, the most
/// important first, and `panel` gets an index into it. `total` also counts the subjects that the caller left out.
pub(crate) fn figure(
    details: &Details,
    (name, title): (&str, &str),
    subjects: Vec<String>,
    total: usize,
    panel: impl Fn(&RunDetails, usize) -> Option<Panel>,
) -> Option<Figure> {
    // For each subject: its distinct panels, each with the profiles that share it.
    let by_subject = subjects.into_iter().enumerate().map(|(index, name)| {
        let panels = details
            .runs
            .iter()
            .filter_map(|run| Some((panel(run, index)?, run.spec.profile.name())));
        (grouped_by(panels, Panel::looks_like), name)
    });

    let mut panels: Vec<Panel> = Vec::new();
    let mut omitted = total;
    let mut has_shared_panel = false;
    for (distinct, names) in grouped(by_subject) {
        if !panels.is_empty() && panels.len() + distinct.len() > PANELS_MAX {
            break;
        }
        omitted = omitted.saturating_sub(names.len());
        for (panel, profiles) in distinct {
            has_shared_panel |= profiles.len() > 1;
            let parts = profiles.into_iter().chain(names.iter().map(String::as_str));
            let title = parts.filter(|part| !part.is_empty()).join(", ");
            panels.push(Panel { title, ..panel });
        }
    }
    if panels.is_empty() {
        return None;
    }

    let mut caption = Vec::new();
    if has_shared_panel {
        let note = "Profiles that look the same have one panel, with the values of the first.";
        caption.push(note.to_owned());
    }
    if omitted > 0 {
        let more = counted(omitted, "more panel");
        caption.push(format!("Not shown: {more} of each run; see {name}.csv."));
    }
    if let Some(at) = details.cut_at() {
        let at = moment(ms(at.as_nanos()));
        caption.push(format!(
            "Incomplete: changes and faults after {at} are only in events.csv."
        ));
    }

    Some(Figure {
        name: name.into(),
        title: title.into(),
        x_title: "virtual time".into(),
        x_range: (0.0, ms(duration_ns(details))),
        panels,
        caption,
        ..Figure::default()
    })
}

impl Figure {
    /// Gives each [`BY_NAME`] line a style, which is the same for one name in all panels.
    /// If there are more names than styles, the colours repeat with other dashes.
    pub(super) fn style_by_name(&mut self, styles: &[(&str, &'static str)]) {
        let (no_colour, _) = BY_NAME;
        let mut indexes = BTreeMap::new();
        let rows = self.panels.iter_mut().flat_map(|panel| &mut panel.rows);
        for series in rows.flat_map(|row| &mut row.series) {
            if let Data::Line { dash, .. } = &mut series.data
                && series.colour == no_colour
            {
                let next = indexes.len();
                let index = *indexes.entry(series.name.clone()).or_insert(next);
                let round = index / styles.len();
                let (colour, _) = styles[index % styles.len()];
                let (_, shifted_dash) = styles[(index + round) % styles.len()];
                series.colour = colour.into();
                *dash = shifted_dash;
            }
        }
    }

    /// Replaces the rows with this title by a sentence, if all their values are 0.
    pub(super) fn omit_if_zero(&mut self, title: &str) {
        let rows = || self.rows().filter(|row| row.title == title);
        let has_data = rows().any(|row| !row.series.is_empty());
        let is_zero = rows().all(|row| row.extent(self.x_range) == (0.0, 0.0));
        if !is_zero {
            return;
        }

        for panel in &mut self.panels {
            panel.rows.retain(|row| row.title != title);
        }
        if has_data {
            self.caption
                .push(format!("Not drawn, because it is always 0: {title}."));
        }
    }
}
