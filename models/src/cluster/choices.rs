//! Enumerates the outcomes of a computation that makes choices, by repeating it.
//!
//! The computation calls [`Choices::choose`] wherever it can go several ways. The first run always gets 0.
//! Each later run advances the last choice that has an alternative left, like an odometer.
//!
//! For example, a step either delivers a request (0) or delays it (1). A delivered request causes a response,
//! with the same two alternatives. The three runs then choose `0 0`, `0 1` and `1`.

use smallvec::SmallVec;

/// One point at which a run can go several ways.
#[derive(Clone, Copy, Debug, PartialEq)]
struct Choice {
    /// The alternative that this run takes, from 0.
    taken: u8,
    alternatives: u8,
}

/// The choices of one run. The run first repeats the stored choices, and then always chooses 0.
#[derive(Clone, Debug, Default, PartialEq)]
pub(crate) struct Choices {
    made: SmallVec<[Choice; 12]>,
    /// The index in `made` of the run's next choice.
    next: usize,
}

impl Choices {
    /// Calls `run` once for each sequence of choices that it can make, in lexicographic order.
    pub(crate) fn for_each(mut run: impl FnMut(&mut Choices)) {
        let mut choices = Choices::default();
        loop {
            run(&mut choices);

            let can_advance = |choice: &Choice| choice.taken + 1 < choice.alternatives;
            let Some(last) = choices.made.iter().rposition(can_advance) else {
                return;
            };

            // Another alternative can lead to other choices, so the later ones no longer apply.
            choices.made.truncate(last + 1);
            choices.made[last].taken += 1;
            choices.next = 0;
        }
    }

    /// Returns one of `0..count`.
    pub(crate) fn choose(&mut self, count: usize) -> usize {
        if count == 1 {
            return 0;
        }

        if self.next == self.made.len() {
            self.made.push(Choice {
                taken: 0,
                alternatives: count.try_into().expect("a race has few outcomes"),
            });
        }
        let choice = self.made[self.next];
        self.next += 1;
        choice.taken.into()
    }

    /// Returns a copy that makes the same choices again.
    pub(crate) fn rewound(&self) -> Self {
        Choices {
            made: SmallVec::from_slice(&self.made),
            next: 0,
        }
    }

    /// Returns a digit for each choice, without trailing zeros.
    pub(crate) fn digits(&self) -> String {
        let digits: String = self
            .made
            .iter()
            .map(|choice| choice.taken.to_string())
            .collect();
        digits.trim_end_matches('0').to_owned()
    }
}
