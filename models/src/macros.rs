//! Trait methods that are the same in several models.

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
