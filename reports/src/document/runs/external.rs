//! The document of runs that a tool has done outside the simulator.

use isrlab_runner::folder::Folder;
use isrlab_runner::{CheckTotal, PlanResults};

use super::{checks, metrics, problems};
use crate::document::{Block, Document, Section};
use crate::figure::Figure;
use crate::grid::Grid;

/// What a tool adds to the figures, checks and metrics of its runs.
pub struct ExternalRuns {
    /// What ran, such as `60 s on real Kafka 4.4.0, seed 1`.
    pub scope: String,
    /// The first sections of the document.
    pub sections: Vec<Section>,
    /// A sentence that says how far a repetition gives the same results.
    pub repeatability: &'static str,
    /// Says to which runs the evidence of a check belongs, as in `; in 2 of 3 runs`.
    pub which_runs: fn(&PlanResults, &CheckTotal) -> String,
}

impl ExternalRuns {
    /// Builds the document, with links to the files in `folder`.
    pub fn document(
        self,
        results: &PlanResults,
        figures: &[Figure],
        folder: Option<&Folder>,
    ) -> Document {
        let grid = Grid::new(results);
        let problems = checks::problems(results);
        let mut sections = self.sections;
        sections.extend([
            super::further_figures(figures),
            checks::section(results, &problems),
            Section::new("metrics", "All metrics", metrics::all_metrics(&grid)),
            super::background(results),
            super::reproduce(results, self.repeatability),
        ]);

        let mut document = super::document(results, &problems, self.scope, sections, folder);
        document.figure = figures.first().map(Block::from);
        let entries = problems::entries(results, &problems, self.which_runs);
        document.checks.extend(entries);
        document
    }
}
