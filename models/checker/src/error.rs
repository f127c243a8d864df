//! The error type of this crate.

use crate::MAX_PROPERTIES;

/// The reason why a search cannot start.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    /// The model has this many properties, which is more than [`MAX_PROPERTIES`].
    #[error("the model has {0} properties; accepted are up to {MAX_PROPERTIES}")]
    TooManyProperties(usize),
    /// The property with this name is an `eventually` property.
    #[error(
        "\"{0}\" is an eventually property; accepted is an always property about a counter in the state"
    )]
    Eventually(&'static str),
    /// This name is empty, or belongs to two properties. A search finds a property by its name.
    #[error("the property name {0:?} is empty or used twice; give each property its own name")]
    AmbiguousName(&'static str),
}
