//! Spares the cells of a sweep the parsing of listed arrivals: the arrays `times` and `records` of producers.
//!
//! These arrays can be nearly all of a file, and parsing an element takes about as long as simulating it. So a
//! scenario that loads its file again parses only the first element of each, and copies the arrays that it already has.

use super::Scenario;
use crate::document::{Location, ScenarioDocument};
use crate::file::ScenarioFile;
use crate::file::schema::SchemaNode;
use crate::text::source::Sources;

impl Scenario {
    /// Reads `sources` with the listed arrivals of this scenario. Returns `None` if it has none, if `sources` have
    /// other ones, or after a mistake. They must then be read in full.
    pub(super) fn read_with_own_lists(
        &self,
        sources: &Sources,
    ) -> Option<ScenarioDocument<ScenarioFile>> {
        let own_lists = lists(&self.blueprint.root);
        let has_same_file = sources.own_file() == self.input.sources.own_file();
        if own_lists.is_empty() || !has_same_file {
            return None;
        }

        // Spaces keep all other values at their positions.
        let mut shortened = Sources::new(sources.layers.clone());
        let mut text = std::mem::take(&mut shortened.layers[0].text).into_bytes();
        for (_, list) in &own_lists {
            text[list.span.rest_of_array(list.elements.first()?.span)?].fill(b' ');
        }
        shortened.layers[0].text = String::from_utf8(text).ok()?;
        let mut document: ScenarioDocument<ScenarioFile> =
            ScenarioDocument::read(&shortened, SchemaNode::root()).ok()?;

        // A value that an override has replaced has another position.
        let place = |&(producer, list): &(usize, &Location)| (producer, list.span);
        let new_lists = lists(&document.root);
        if new_lists.iter().map(place).ne(own_lists.iter().map(place)) {
            return None;
        }

        for (index, _) in own_lists {
            let own = self.file().producers[index].arrivals.as_ref()?;
            let new = document.file.producers[index].arrivals.as_mut()?;
            new.times.clone_from(&own.times);
            new.records.clone_from(&own.records);
        }
        Some(document)
    }
}

/// Returns the location of each array, with the index of its producer.
fn lists(root: &Location) -> Vec<(usize, &Location)> {
    let producers = root.entry("producer").elements.iter().enumerate();
    let tables = producers.filter(|(_, producer)| producer.has("arrivals"));
    let lists = tables.flat_map(|(index, producer)| {
        let arrivals = producer.entry("arrivals");
        let keys = ["times", "records"].into_iter();
        keys.filter(move |key| arrivals.has(key))
            .map(move |key| (index, arrivals.entry(key)))
    });
    lists.collect()
}
