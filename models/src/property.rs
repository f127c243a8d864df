//! The parts from which models define their properties.

use isrlab_checker::PropertyInfo;
use isrlab_protocol::properties::Property;
use stateright::Model;

/// Describes a guarantee that simulations check too.
pub(crate) const fn shared(property: Property) -> PropertyInfo {
    PropertyInfo::guarantee(property.name(), property.sentence(), property.premise())
}

/// A property of single states.
pub(crate) struct PropertyDef<M: Model> {
    pub info: PropertyInfo,
    /// Whether a state really tests the property.
    /// Properties with the same text in [`PropertyInfo::premise`] must use the same condition here.
    pub premise: fn(&M, &M::State) -> bool,
    /// False in a violating state. It is also evaluated where the premise is false.
    pub holds: fn(&M, &M::State) -> bool,
    /// Concludes a shortest counterexample, given its last two states.
    pub explain: fn(&M, &M::State, &M::State) -> String,
}
