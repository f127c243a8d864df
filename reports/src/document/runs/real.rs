//! The document of runs on real brokers: that of a replay, with the simulation beside the results.

use isrlab_runner::Results;
use isrlab_runner::folder::Folder;

use crate::document::{Block, Document, Section, TableBuilder};
use crate::figure::Figure;
use crate::human;
use crate::run_log::Details;

/// The rows that fit on a screen below the checks.
const ROWS_MAX: usize = 12;

/// Builds the document. Each of `rows` has a name, the real value and the simulated range, and whether they agree.
pub fn reproduction(
    results: &Results,
    build: &str,
    rows: &[([String; 3], bool)],
    figures: &[Figure],
    folder: &Folder,
) -> Document {
    let table = |rows: &[([String; 3], bool)]| {
        TableBuilder::new("Real and simulated", rows)
            .text("result", |row| row.0[0].clone())
            .text("real", |row| row.0[1].clone())
            .text("range of simulations", |row| row.0[2].clone())
            .text("agrees", |row| if row.1 { "yes" } else { "no" })
            .build()
    };
    let (first, more) = rows.split_at(rows.len().min(ROWS_MAX));
    let mut blocks = vec![table(first), Block::collapsed("More rows", [table(more)])];
    blocks.extend((!more.is_empty()).then(|| {
        Block::Rendered(
            format!(
                "report.html has {}.\n",
                human::counted(more.len(), "more row")
            ),
            Default::default(),
        )
    }));
    let mut document = super::runs(results, &Details::default(), figures, Some(folder));
    let sections = &mut document.sections;
    sections.retain(|it| it.id != "results");
    if !rows.is_empty() {
        sections.insert(0, Section::new("results", "Real and simulated", blocks));
    }
    sections.sort_by_key(|it| it.id != "checks");
    let length = human::length(results.plan.scenario.duration());
    document.scope = format!("{length} on {build}, seed {}", results.plan.seeds.first);
    document
}
