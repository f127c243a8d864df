//! Turns a [`Scenario`] into one with a small copy of its cluster, and a variant of that copy back into a full cluster.

use std::collections::HashMap;
use std::sync::Arc;

use serde::Serialize;

use super::Scenario;
use crate::build::{ClusterSize, Origin};
use crate::document::ScenarioDocument;
use crate::file::{Producer, ScenarioFile};
use crate::text::diagnostic::LoadError;

/// What a [small copy](Scenario::reduced) has kept.
#[derive(Clone, Debug, PartialEq, Serialize)]
pub struct Reduction {
    /// The size of the copy.
    pub kept: ClusterSize,
    /// The size of the user's cluster.
    pub full: ClusterSize,
}

impl Scenario {
    /// Returns the scenario with few topics and partitions and a light load, like `--reduce`. Layers that are added later
    /// apply to the full cluster, which is then reduced again. The copy has at least the topics and clients of `like`.
    ///
    /// # Errors
    /// If the copy is invalid.
    pub fn reduced(&self, like: &[&Scenario]) -> Result<Scenario, LoadError> {
        let full = self.full();
        let like: Vec<_> = like.iter().map(|scenario| scenario.file()).collect();
        let mut copy = full.clone();
        copy.cells = Default::default();

        if let Some((file, root)) = full.blueprint.reduce(&like, &full.input.sources) {
            let origin = match full.is_demonstration() {
                true => Origin::BuiltIn {
                    is_changed: true,
                    compare: Some(&full.written_compare),
                },
                false => Origin::File,
            };
            let document = ScenarioDocument {
                file,
                root,
                notes: Vec::new(),
                hidden: Vec::new(),
            };
            let built = full.input.clone().build(Ok(document), origin)?;
            (copy.blueprint, copy.cached_cluster) = (built.blueprint, built.cached_cluster);
        }
        copy.full = Some(Arc::new(full.clone()));
        Ok(copy)
    }

    /// Whether it comes from [`Scenario::reduced`], even if that has changed nothing.
    pub fn is_reduced(&self) -> bool {
        self.full.is_some()
    }

    /// Returns the scenario as it is without `--reduce`.
    pub fn full(&self) -> &Scenario {
        self.full.as_deref().unwrap_or(self)
    }

    /// Returns the sizes before and after `--reduce`; `None` if that has changed nothing.
    pub fn reduction(&self) -> Option<Reduction> {
        let (kept, full) = (&self.blueprint, &self.full().blueprint);
        (!Arc::ptr_eq(kept, full)).then(|| Reduction {
            kept: kept.size(),
            full: full.size(),
        })
    }

    /// Returns the notes on what `--reduce` could not make smaller, or cannot test.
    pub(crate) fn reduction_notes(&self) -> Vec<String> {
        let parts = self.full().blueprint.irreducible().into_iter();
        let mut notes: Vec<_> = parts.map(|part| format!("--reduce keeps {part}")).collect();
        if self.reduction().is_none() {
            notes.push(
                "--reduce changes nothing, because no part of this cluster can be smaller".into(),
            );
        } else if !self.is_built_in() {
            let left_out = self
                .full()
                .expectations()
                .iter()
                .filter(|expectation| expectation.needs_full_load());
            notes.extend(left_out.map(|expectation| {
                format!(
                    "--reduce does not test \"{}\", because its lower limit needs the full load",
                    expectation.sentence()
                )
            }));
        }
        notes
    }

    /// Gives the full topics and clients to `variant`, which is this scenario's file with other faults. The producers that
    /// it has keep their partitioners, so that they meet its faults.
    pub fn with_full_cluster(&self, variant: ScenarioFile) -> ScenarioFile {
        if self.reduction().is_none() {
            return variant;
        }
        let full = self.full().file();
        let mut own: HashMap<_, _> = variant
            .producers
            .iter()
            .map(|table| (&table.name, table))
            .collect();
        let restore = |table: &Producer| Producer {
            partition: own.remove(&table.name).unwrap_or(table).partition,
            ..table.clone()
        };
        let mut producers: Vec<_> = full.producers.iter().map(restore).collect();
        // A search adds producers of its own.
        let added = variant
            .producers
            .iter()
            .filter(|table| own.contains_key(&table.name));
        producers.extend(added.cloned());
        ScenarioFile {
            topics: full.topics.clone(),
            consumers: full.consumers.clone(),
            producers,
            ..variant
        }
    }
}
