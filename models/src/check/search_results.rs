//! The results of a check's searches, before they are judged. `results.rs` describes the life cycle.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use isrlab_checker::{Report, Verdict};
use itertools::Itertools;

use super::expected::{compare, table};
use super::results::{ToScenario, limits};
use super::{
    CellSource, CheckRequest, Glossary, Judged, ModelCell, ModelCheckResults, Sentence, Situation,
    StateSpace,
};

/// What the searches of a check have found so far.
///
/// A field without a comment becomes the field of [`ModelCheckResults`] with the same name.
#[derive(Default)]
pub(crate) struct SearchResults {
    pub check: &'static str,
    pub matrix: Vec<ModelCell>,
    pub sentences: Vec<Sentence>,
    pub reports: Vec<Report>,
    /// The parts of the user's rules and formulas that no search has tested.
    pub untested: Vec<String>,
    /// Sentences on what the searches may have missed. They end the summary.
    pub warnings: Vec<String>,
    /// The bounds of the searches, in sentences.
    pub bounds: Vec<String>,
    pub terms: Vec<String>,
    pub glossaries: Vec<Glossary>,
    pub origins: BTreeMap<&'static str, &'static str>,
    pub names_in_summary: BTreeMap<String, String>,
    pub profile_definitions: Vec<(String, String)>,
    pub has_short_gap: bool,
}

impl SearchResults {
    /// Adds a report for each state space, and compares them with the expected results.
    pub(crate) fn add(
        &mut self,
        spaces: &[StateSpace],
        reports: Vec<Report>,
        request: &CheckRequest,
    ) {
        let table = table();
        let mut seen = BTreeSet::new();
        for (space, report) in spaces.iter().zip(reports) {
            let situation = Situation {
                check: self.check,
                profile: &space.profile,
                condition: space.condition.as_deref(),
            };
            for property in &report.properties {
                // A model may be searched a second time with a history in its states, to check one
                // more property. Keep only the first result of each property.
                if !seen.insert((&space.profile, report.bound.clone(), property.name.clone())) {
                    continue;
                }

                let excuse = match property.verdict {
                    Verdict::Violated => request.excuse(situation, &property.name),
                    _ => None,
                };
                let replay = Arc::clone(&space.replay);
                let scenario: ToScenario = Box::new(move |trace| trace.map(&*replay).transpose());
                let source = CellSource {
                    profile: space.profile.clone(),
                    condition: space.condition.clone(),
                    model: report.model.clone(),
                    report: self.reports.len(),
                };
                self.matrix.push(ModelCell {
                    when: space.when.clone(),
                    excuse,
                    ..ModelCell::new(
                        request,
                        source,
                        property,
                        compare(&table, &report, property),
                        Arc::clone(&space.checker),
                        scenario,
                    )
                });
            }

            self.names_in_summary
                .insert(space.profile.clone(), space.subject.clone());
            self.reports.push(report);
        }

        let definition = |space: &StateSpace| Some((space.profile.clone(), space.about.clone()?));
        self.profile_definitions = spaces.iter().filter_map(definition).unique().collect();
        self.bounds = self
            .reports
            .iter()
            .map(|report| limits(&report.bound))
            .unique()
            .collect();
    }

    /// Judges the results of all searches by the user's request. `about` is the question of the check.
    pub(super) fn finish(self, about: &'static str, request: &CheckRequest) -> ModelCheckResults {
        // The rows also have the properties that no selected model can test.
        let properties = self.sentences.iter().map(|row| (&*row.property, row.kind));
        let judged = Judged::of(request, properties);

        let mut results = ModelCheckResults {
            check: self.check,
            about,
            survey: request.is_survey,
            summary: self.warnings,
            glossaries: self.glossaries,
            terms: self.terms,
            sentences: self.sentences,
            origins: self.origins,
            names_in_summary: self.names_in_summary,
            profile_definitions: self.profile_definitions,
            has_short_gap: self.has_short_gap,
            searched: self.bounds,
            matrix: self.matrix,
            reports: self.reports,
            untested: self.untested,
            policy: request.policy(),
            judged,
            ..ModelCheckResults::default()
        };
        results.selected = results.select(&request.properties);
        results.record_gaps();
        results
    }
}
