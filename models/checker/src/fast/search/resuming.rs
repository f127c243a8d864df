//! Saves a search between two rounds, and loads it again.

use super::{Outcome, Search, read, write};
use crate::fast::shard::{SHARDS, Shard};
use crate::{Compact, Error, SaveEvent, SavedSearches};

impl<M: Compact> Search<'_, M> {
    /// Names everything that the saved states depend on. Threads and limits may change between
    /// runs.
    fn name(&self) -> String {
        let symmetry = if self.symmetry { ", with symmetry" } else { "" };
        let second = if self.late_violations.is_empty() {
            ""
        } else {
            ", for counterexamples"
        };
        format!("{}{symmetry}{second}", self.model.title())
    }

    /// Returns whether a file was written.
    pub(super) fn save(&self, saved: &mut SavedSearches, outcome: &Outcome) -> bool {
        if outcome.tally.states == outcome.resumed || self.has_panicked() {
            return false;
        }
        saved.save(&self.name(), |parts| {
            parts.write(&(&outcome.tally, &outcome.levels, read(&self.round).to))?;
            self.shards
                .iter()
                .try_for_each(|shard| parts.write(&*read(shard)))
        })
    }

    pub(super) fn save_at_end(&self, saved: &mut SavedSearches, outcome: &Outcome) {
        if self.save(saved, outcome) && outcome.stopped.is_some() {
            saved
                .events
                .push(SaveEvent::Saved(saved.path(&self.name())));
        }
    }

    pub(super) fn load(&self, saved: &mut SavedSearches) -> Result<Option<Outcome>, Error> {
        let outcome = saved.load(&self.name(), |parts| {
            let (mut outcome, mut round) = (Outcome::default(), write(&self.round));
            (outcome.tally, outcome.levels, round.to) = parts.read()?;
            for number in 0..SHARDS {
                let mut loaded: Shard<M::Word> = parts.read()?;
                loaded.restore();
                round.starts[number + 1] =
                    round.starts[number] + loaded.level_end - loaded.level_start;
                self.change(number, |shard| *shard = loaded);
            }
            Ok(Outcome {
                resumed: outcome.tally.states,
                ..outcome
            })
        })?;
        saved.events.extend(
            outcome
                .as_ref()
                .map(|outcome| SaveEvent::Resumed(outcome.resumed)),
        );
        Ok(outcome)
    }
}
