//! Enumerates the outcomes of a computation that makes choices, by repeating it.

use smallvec::SmallVec;

/// The choices of one run. Those beyond the stored ones are 0.
#[derive(Clone, Debug, Default, PartialEq)]
pub(crate) struct Choices {
    /// Each choice, and its number of alternatives.
    made: SmallVec<[(u8, u8); 12]>,
    next: usize,
}

impl Choices {
    /// Calls `run` once for each sequence of choices that it can make, in lexicographic order.
    pub(crate) fn for_each(mut run: impl FnMut(&mut Choices)) {
        let mut choices = Choices::default();
        loop {
            run(&mut choices);
            let Some(last) = choices
                .made
                .iter()
                .rposition(|&(choice, count)| choice + 1 < count)
            else {
                return;
            };
            choices.made.truncate(last + 1);
            choices.made[last].0 += 1;
            choices.next = 0;
        }
    }

    /// Returns one of `0..count`.
    pub(crate) fn choose(&mut self, count: usize) -> usize {
        if count == 1 {
            return 0;
        }
        if self.next == self.made.len() {
            self.made
                .push((0, count.try_into().expect("a race has few outcomes")));
        }
        self.next += 1;
        self.made[self.next - 1].0.into()
    }

    /// Returns a copy that makes the same choices again.
    pub(crate) fn rewound(&self) -> Self {
        Choices {
            made: self.made.clone(),
            next: 0,
        }
    }

    /// Returns a digit for each choice, without trailing zeros.
    pub(crate) fn digits(&self) -> String {
        let digits = String::from_iter(self.made.iter().map(|(choice, _)| choice.to_string()));
        digits.trim_end_matches('0').to_owned()
    }
}
