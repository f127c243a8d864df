//! Saves a search between two rounds, and loads it again.

use super::{Found, Search, read, write};
use crate::checker::Compact;
use crate::checker::fast::SavedSearches;
use crate::checker::fast::shard::{SHARDS, Shard};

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
            let path = saved.path(&self.name());
            saved
                .notes
                .push(format!("note: saved to {}; the same --resume continues from there", path.display()));
        }
    }

    pub(super) fn load(&self, saved: &mut SavedSearches) -> Result<Option<Found>, String> {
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
        let note = |found: &Found| format!("note: {} states came from the saved search", found.resumed);
        saved.notes.extend(found.as_ref().map(note));
        Ok(found)
    }
}
