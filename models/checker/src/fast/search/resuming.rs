//! Saves a search between two rounds, and loads it again.

use super::{Found, Search, read, write};
use crate::fast::shard::{SHARDS, Shard};
use crate::{Compact, Error, SaveEvent, SavedSearches};

impl<M: Compact> Search<'_, M> {
    /// Everything that the saved states depend on. Threads and limits may change between runs.
    fn name(&self) -> String {
        let symmetry = if self.symmetry { ", with symmetry" } else { "" };
        let second = if self.wanted.is_empty() { "" } else { ", for counterexamples" };
        format!("{}{symmetry}{second}", self.model.title())
    }

    /// Returns whether a file was written.
    pub(super) fn save(&self, saved: &mut SavedSearches, found: &Found) -> bool {
        if found.tally.states == found.resumed || self.has_panicked() {
            return false;
        }
        saved.save(&self.name(), |parts| {
            parts.write(&(&found.tally, &found.levels, read(&self.plan).to))?;
            self.shards.iter().try_for_each(|shard| parts.write(&*read(shard)))
        })
    }

    pub(super) fn save_at_end(&self, saved: &mut SavedSearches, found: &Found) {
        if self.save(saved, found) && found.stopped.is_some() {
            saved.events.push(SaveEvent::Saved(saved.path(&self.name())));
        }
    }

    pub(super) fn load(&self, saved: &mut SavedSearches) -> Result<Option<Found>, Error> {
        let found = saved.load(&self.name(), |parts| {
            let (mut found, mut plan) = (Found::default(), write(&self.plan));
            (found.tally, found.levels, plan.to) = parts.read()?;
            for number in 0..SHARDS {
                let mut loaded: Shard<M::Word> = parts.read()?;
                loaded.restore();
                plan.starts[number + 1] = plan.starts[number] + loaded.level_end - loaded.level_start;
                self.change(number, |shard| *shard = loaded);
            }
            Ok(Found { resumed: found.tally.states, ..found })
        })?;
        saved.events.extend(found.as_ref().map(|found| SaveEvent::Resumed(found.resumed)));
        Ok(found)
    }
}
