//! The values of variables in a trace.

use std::fmt;

use itertools::Itertools;
use serde::Serialize;

/// The value of a [`Variable`](super::Variable).
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[serde(untagged)]
pub enum Value {
    /// Such as an offset, an epoch or a count.
    Int(i64),
    /// Shown as `true` or `false`.
    Bool(bool),
    /// Shown without quotes.
    Text(String),
    /// An ordered list, such as a log.
    Seq(Vec<Value>),
    /// A set, in display order.
    Set(Vec<Value>),
}

impl Value {
    /// Returns a [`Value::Seq`] of the items.
    pub fn seq(items: impl IntoIterator<Item: Into<Self>>) -> Self {
        Self::Seq(items.into_iter().map(Into::into).collect())
    }

    /// Returns a [`Value::Set`] of the items, in their order.
    pub fn set(items: impl IntoIterator<Item: Into<Self>>) -> Self {
        Self::Set(items.into_iter().map(Into::into).collect())
    }
}

impl From<u8> for Value {
    fn from(value: u8) -> Self {
        Self::Int(i64::from(value))
    }
}

impl From<i64> for Value {
    fn from(value: i64) -> Self {
        Self::Int(value)
    }
}

impl From<u32> for Value {
    fn from(value: u32) -> Self {
        Self::Int(i64::from(value))
    }
}

impl From<bool> for Value {
    fn from(value: bool) -> Self {
        Self::Bool(value)
    }
}

impl From<&str> for Value {
    fn from(value: &str) -> Self {
        Self::Text(value.to_owned())
    }
}

impl From<String> for Value {
    fn from(value: String) -> Self {
        Self::Text(value)
    }
}

impl fmt::Display for Value {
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
