//! The values of variables in a trace.

use std::fmt;

use itertools::Itertools;
use serde::Serialize;

/// The value of a [`Variable`](super::Variable).
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[serde(untagged)]
pub enum VariableValue {
    /// A number, such as an offset, an epoch or a count.
    Int(i64),
    /// A flag, shown as `true` or `false`.
    Bool(bool),
    /// A text, shown without quotes.
    Text(String),
    /// An ordered list, such as a log.
    Seq(Vec<VariableValue>),
    /// A set, in display order.
    Set(Vec<VariableValue>),
}

impl VariableValue {
    /// Returns a [`VariableValue::Seq`] of the items.
    pub fn seq(items: impl IntoIterator<Item: Into<Self>>) -> Self {
        Self::Seq(items.into_iter().map(Into::into).collect())
    }

    /// Returns a [`VariableValue::Set`] of the items, in their order.
    pub fn set(items: impl IntoIterator<Item: Into<Self>>) -> Self {
        Self::Set(items.into_iter().map(Into::into).collect())
    }
}

/// Implements `From` for each type, with the given variant of [`VariableValue`].
macro_rules! conversions {
    ($($type:ty => $variant:ident),*) => {$(
        impl From<$type> for VariableValue {
            fn from(value: $type) -> Self {
                Self::$variant(value.into())
            }
        }
    )*};
}

conversions!(u8 => Int, u32 => Int, i64 => Int, bool => Bool, &str => Text, String => Text);

impl fmt::Display for VariableValue {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Int(value) => write!(f, "{value}"),
            Self::Bool(value) => write!(f, "{value}"),
            Self::Text(value) => f.write_str(value),
            Self::Seq(values) => write!(f, "[{}]", values.iter().format(", ")),
            Self::Set(values) => write!(f, "{{{}}}", values.iter().format(", ")),
        }
    }
}
