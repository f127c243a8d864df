//! Builds the replication model, and connects it to stateright.
//!
//! A [`State`] is packed into one integer. The [`Layout`] says where each field is, and a [`View`] unpacks them all.
//! The transitions are in `steps.rs`.

use isrlab_checker::indexed_properties;
use stateright::{Model, Property};

use super::action::Action;
use super::constants::{CommitTracking, Constants};
use super::layout::Layout;
use super::profile::{ReplicationProfile, Rules};
use super::view::View;
use crate::error::CheckError;

/// A packed state. Only the model that created it can read it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct State(pub(super) u128);

/// The replication model of one profile within one bound.
#[derive(Clone, Debug)]
pub struct Replication {
    pub(super) name: String,
    pub(super) rules: Rules,
    pub(super) constants: Constants,
    pub(super) layout: Layout,
}

impl Replication {
    /// Returns the model of a profile. With crashes, it adds [`Rules::handles_out_of_range`].
    ///
    /// # Errors
    /// If a constant is out of range, or a state does not fit into 127 bits.
    pub fn new(
        profile: ReplicationProfile,
        constants: Constants,
        history: CommitTracking,
    ) -> Result<Self, CheckError> {
        let rules = Rules {
            handles_out_of_range: constants.crashes > 0,
            ..profile.rules()
        };
        Self::with_rules(profile.name(), rules, constants, history)
    }

    /// Like [`Self::new`], for any combination of rules.
    ///
    /// # Errors
    /// As for [`Self::new`].
    pub fn with_rules(
        name: &str,
        rules: Rules,
        constants: Constants,
        history: CommitTracking,
    ) -> Result<Self, CheckError> {
        constants.validate()?;
        let layout = Layout::new(constants, history);

        // One bit stays free, because a field without bits can start at the end of the state.
        if layout.bits >= u128::BITS {
            return Err(CheckError::Invalid(format!(
                "a state takes {} bits, more than 127; lower --replicas, --log-size, --records, \
                 --max-leader-epoch or --crashes",
                layout.bits
            )));
        }

        Ok(Self {
            name: name.to_owned(),
            rules,
            constants,
            layout,
        })
    }

    /// Whether the states store the records that were ever committed.
    pub(super) fn has_history(&self) -> bool {
        self.layout.committed.mask != 0
    }

    #[inline]
    pub(super) fn view(&self, state: State) -> View<'_> {
        View::new(&self.layout, self.constants, state.0)
    }
}

impl Model for Replication {
    type State = State;
    /// An action with its next state, because one pass computes both.
    type Action = (Action, State);

    /// There is no epoch and no leader yet, and all replicas are in the quorum's ISR.
    fn init_states(&self) -> Vec<State> {
        let everyone = (1 << self.constants.replicas) - 1;
        vec![State(self.layout.quorum_isr.set(0, everyone))]
    }

    fn actions(&self, &state: &State, actions: &mut Vec<Self::Action>) {
        self.steps(state, &self.view(state), |action, next| {
            actions.push((action, next))
        });
    }

    fn next_state(&self, _: &State, (_, next): Self::Action) -> Option<State> {
        Some(next)
    }

    fn properties(&self) -> Vec<Property<Self>> {
        indexed_properties(self)
    }
}

#[cfg(test)]
mod tests {
    use std::collections::HashSet;

    use super::*;

    fn reachable(model: &Replication) -> Vec<State> {
        let mut states = model.init_states();
        let mut seen: HashSet<_> = states.iter().copied().collect();
        let mut next = 0;
        while next < states.len() {
            let state = states[next];
            for successor in model.next_states(&state) {
                if seen.insert(successor) {
                    states.push(successor);
                }
            }
            next += 1;
        }
        states
    }

    #[test]
    fn logs_have_no_holes_and_each_record_has_one_offset() {
        for profile in ReplicationProfile::ALL {
            let model =
                Replication::new(profile, Constants::new(2, 2, 2, 2), CommitTracking::Tracked)
                    .expect("fits");
            let states = reachable(&model);
            assert!(states.len() > 7000);

            for state in states {
                let view = model.view(state);
                for replica in view.replicas() {
                    assert!(replica.high_watermark <= replica.end_offset);
                    for offset in 0..replica.end_offset {
                        let record = model.layout.record_at(replica.log, offset);
                        assert!(
                            record >= 1 && record <= view.next_record,
                            "a log has no holes"
                        );

                        let offsets = view.replicas().iter().map(|other| {
                            (0..other.end_offset)
                                .find(|&at| model.layout.record_at(other.log, at) == record)
                        });
                        assert!(
                            offsets.flatten().all(|other| other == offset),
                            "a record has one offset"
                        );
                    }
                }
            }
        }
    }

    #[test]
    fn errors_name_the_constant_and_the_accepted_range() {
        let model = |constants| {
            Replication::new(
                ReplicationProfile::Kip320,
                constants,
                CommitTracking::Tracked,
            )
        };
        let text = |constants| model(constants).expect_err("invalid").to_string();
        assert_eq!(
            text(Constants::new(0, 2, 2, 2)),
            "--replicas 0 is out of range; accepted are 1 to 8"
        );
        assert_eq!(
            text(Constants::new(2, 2, 2, 15)),
            "--max-leader-epoch 15 is out of range; accepted are 0 to 14"
        );
        assert!(text(Constants::new(8, 8, 14, 14)).contains("bits"));
        assert!(model(Constants::new(3, 3, 3, 3)).is_ok());
    }
}
