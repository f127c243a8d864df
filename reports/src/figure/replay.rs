//! Rows over virtual time: the form that all figures of a replay have.

use itertools::Itertools;

use super::model::{Figure, Panel, Row};
use crate::group::grouped;
use crate::human::{counted, ms};
use crate::recording::{Recording, RunRecording};

/// A figure has more panels only if its first subject needs them.
pub const PANELS_MAX: usize = 6;

/// Creates a panel with the faults of the whole cluster, and those of the mirror or share group `actor`.
pub fn panel(run: &RunRecording, actor: Option<&str>, summary: String, rows: Vec<Row>) -> Panel {
    let faults = run.faults.iter().filter(|it| {
        !it.windows.is_empty() && (it.actor.is_none() || it.actor.as_deref() == actor)
    });
    let faults = faults.map(|fault| {
        let name = match fault.count {
            ..=1 => fault.name.clone(),
            count => format!("{} ({count}×)", fault.name),
        };
        (
            name,
            fault
                .windows
                .iter()
                .map(|it| (ms(it.0), ms(it.1)))
                .collect(),
        )
    });
    Panel {
        title: String::new(),
        summary,
        faults: faults.collect(),
        rows,
    }
}

/// Builds a figure with a panel for each subject, such as a partition, in each run. Equal panels are merged.
///
/// `subjects` has their names, the most important first. `panel` gets an index into it. `total` counts those
/// without a name too. Returns `None` without panels.
pub fn figure(
    recording: &Recording,
    (name, title): (&str, &str),
    subjects: Vec<String>,
    total: usize,
    panel: impl Fn(&RunRecording, usize) -> Option<Panel>,
) -> Option<Figure> {
    let subjects = subjects.into_iter().enumerate().map(|(index, name)| {
        let runs = recording.runs.iter().zip(&recording.profiles);
        (
            grouped(runs.filter_map(|(run, profile)| Some((panel(run, index)?, profile)))),
            name,
        )
    });
    let (mut panels, mut omitted) = (Vec::new(), total);
    for (runs, names) in grouped(subjects) {
        if !panels.is_empty() && panels.len() + runs.len() > PANELS_MAX {
            break;
        }
        omitted -= names.len();
        panels.extend(runs.into_iter().map(|(panel, profiles)| {
            Panel {
                title: profiles
                    .into_iter()
                    .chain(&names)
                    .filter(|it| !it.is_empty())
                    .join(", "),
                ..panel
            }
        }));
    }
    (!panels.is_empty()).then(|| Figure {
        name: name.into(),
        title: title.into(),
        x_title: "virtual time".into(),
        x_range: (0.0, ms(recording.duration_ns.max(1))),
        panels,
        caption: Vec::from_iter((omitted > 0).then(|| {
            format!(
                "Not shown: {} of each run; see {name}.csv.",
                counted(omitted, "more panel")
            )
        })),
        ..Figure::default()
    })
}

impl Figure {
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
            self.caption
                .extend(has_data.then(|| format!("0 in every sample: {title}.")));
        }
    }
}
