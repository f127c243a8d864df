//! Trait methods that are the same in several models.

/// Implements [`stateright::Model::actions`] and [`stateright::Model::next_state`] with the model's method
/// `for_each_step`, which visits each enabled action and its next state.
macro_rules! actions_from_steps {
    () => {
        fn actions(&self, state: &Self::State, actions: &mut Vec<Self::Action>) {
            self.for_each_step(state, &mut |action, _| actions.push(action));
        }

        fn next_state(&self, state: &Self::State, action: Self::Action) -> Option<Self::State> {
            let mut next_state = None;
            self.for_each_step(state, &mut |enabled, next| {
                if enabled == action {
                    next_state = Some(next);
                }
            });
            next_state
        }
    };
}

/// Implements `action_kinds` and `action_kind` of [`isrlab_checker::Describe`], with one kind for each variant of the
/// action. The action must derive strum's `EnumDiscriminants` and `VariantNames`.
macro_rules! action_kinds_from_variants {
    () => {
        fn action_kinds(&self) -> Vec<String> {
            isrlab_checker::variant_names::<Self::Action>()
        }

        #[inline]
        fn action_kind(&self, action: &Self::Action) -> usize {
            strum::IntoDiscriminant::discriminant(action) as usize
        }
    };
}

pub(crate) use action_kinds_from_variants;
pub(crate) use actions_from_steps;
