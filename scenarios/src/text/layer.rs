//! The files and overrides that make up a scenario.
//!
//! For example, `isrlab replay a.toml --rule b.toml --set seed=2` has three *layers*: the scenario's file, a rule
//! file and an override. Layers keep their text, so the scenario can be loaded again with more or fewer of them.

use serde::{Deserialize, Serialize};

/// `--set properties.KEY=VALUE` makes a [`LayerKind::Property`]. Printed commands have this form
/// if the settings came from a pipe.
const PROPERTY_PREFIX: &str = "properties.";

/// The kinds of [`Layer`], in the order in which they apply.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum LayerKind {
    /// A scenario of the library that was selected by its name. A copy of it is a `File`.
    BuiltIn,
    /// The scenario's own file.
    File,
    /// A file that adds one `[[rule]]` table with an ISR rule.
    Rule,
    /// A file or an expression that adds one `[[rule]]` table with a formula.
    Formula,
    /// A file that adds its `[[invariant]]` tables.
    Invariants,
    /// A setting of a real broker or client. Like a broker, a profile ignores a setting that it lacks.
    Property,
    /// A value of `--set`.
    Set,
    /// The value of a varied key in one cell of a sweep.
    Vary,
}

impl LayerKind {
    /// Whether the layer is the scenario's own text, to which all other layers add.
    pub fn is_scenario(self) -> bool {
        matches!(self, Self::BuiltIn | Self::File)
    }

    /// Whether the layer is one `KEY=VALUE` instead of a file.
    pub(crate) fn is_override(self) -> bool {
        matches!(self, Self::Property | Self::Set | Self::Vary)
    }

    /// Whether the layer is a value of `--set` or `--vary`.
    pub fn is_set_or_vary(self) -> bool {
        matches!(self, Self::Set | Self::Vary)
    }

    /// Whether layers of this kind apply before those of the `other` kind.
    pub(crate) fn applies_before(self, other: Self) -> bool {
        self < other
    }
}

/// One part of a scenario: a file, or an *override*, which replaces one value of the layers before it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Layer {
    pub(crate) kind: LayerKind,
    /// The path or built-in name of a file, or the expression of a formula; empty for an override.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub(crate) file: String,
    /// The TOML of a file, or `KEY=VALUE` for an override.
    pub(crate) text: String,
    /// `FILE:LINE` of a property, if it is known. Runs do not depend on it.
    #[serde(skip)]
    pub(crate) place: String,
    /// The keys of a file that count as absent. Only the scenarios of experiments have any, and none is stored.
    #[serde(skip)]
    pub(crate) omitted: Vec<TableKey>,
}

/// A key in a table of a scenario, such as `acks` in the `[[producer]]` named `app`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct TableKey {
    /// The kind of the table, such as `producer`.
    pub section: &'static str,
    /// The name or id of the table; empty for `[settings]`.
    pub table: String,
    /// The key within the table.
    pub key: String,
}

impl Layer {
    /// Returns the first layer of a scenario. `origin` is its name in messages.
    pub fn scenario(origin: &str, text: &str) -> Self {
        Layer::new(LayerKind::File, origin, text)
    }

    /// Returns an override from a file of settings. An empty value removes the key. `place` is `FILE:LINE` or `FILE`.
    pub fn property(key: &str, value: &str, place: &str) -> Self {
        Layer {
            place: place.to_owned(),
            ..Layer::of_override(LayerKind::Property, key, value)
        }
    }

    pub(crate) fn new(kind: LayerKind, file: &str, text: &str) -> Self {
        Layer {
            kind,
            file: file.to_owned(),
            text: text.to_owned(),
            place: String::new(),
            omitted: Vec::new(),
        }
    }

    /// Returns the layer of a formula that is the argument of `--rule` itself.
    pub(crate) fn of_expression(expression: &str) -> Self {
        // A JSON string is also a TOML string.
        let text = format!("lag = {}", serde_json::Value::from(expression));
        Layer::new(LayerKind::Formula, expression, &text)
    }

    /// Whether the layer was made by [`Layer::of_expression`].
    pub(crate) fn is_expression(&self) -> bool {
        *self == Layer::of_expression(&self.file)
    }

    /// Returns the layer for `KEY=VALUE`. A key with [`PROPERTY_PREFIX`] makes a property, whatever `kind` is.
    pub(crate) fn of_override(kind: LayerKind, key: &str, value: &str) -> Self {
        let (kind, key) = match key.trim().strip_prefix(PROPERTY_PREFIX) {
            Some(key) => (LayerKind::Property, key),
            None => (kind, key.trim()),
        };
        Layer::new(kind, "", &format!("{key}={value}"))
    }

    /// Returns the kind, which decides the layer's place among the others.
    pub fn kind(&self) -> LayerKind {
        self.kind
    }

    /// Returns the layer's name in messages: a file, or an option such as `--set`.
    pub fn origin(&self) -> &str {
        match self.kind {
            LayerKind::Formula if self.is_expression() => "--rule",
            LayerKind::BuiltIn
            | LayerKind::File
            | LayerKind::Rule
            | LayerKind::Formula
            | LayerKind::Invariants => &self.file,
            LayerKind::Property if self.place.is_empty() => "--properties",
            LayerKind::Property => &self.place,
            LayerKind::Set => "--set",
            LayerKind::Vary => "--vary",
        }
    }

    /// Returns the TOML of a file, or `KEY=VALUE`.
    pub fn text(&self) -> &str {
        &self.text
    }

    /// Returns the key of an override; `None` for a file.
    pub fn key(&self) -> Option<&str> {
        if !self.kind.is_override() {
            return None;
        }
        let (key, _value) = self.text().split_once('=')?;
        Some(key)
    }

    /// Whether the layer is a setting from a file of `--properties`.
    pub fn is_from_settings_file(&self) -> bool {
        !self.place.is_empty()
    }

    /// Returns the file that the layer was read from; `None` for a value of the command line.
    pub fn source_file(&self) -> Option<&str> {
        if self.is_from_settings_file() {
            let file_and_line = self.place.rsplit_once(':');
            return Some(file_and_line.map_or(&self.place, |(file, _)| file));
        }
        (!self.kind.is_override() && !self.is_expression()).then_some(&self.file)
    }

    /// Returns the option and argument that add the layer to a command; `None` for the scenario's own file.
    pub fn option(&self) -> Option<(&'static str, String)> {
        Some(match self.kind {
            LayerKind::BuiltIn | LayerKind::File => return None,
            LayerKind::Rule | LayerKind::Formula => ("--rule", self.file.clone()),
            LayerKind::Invariants => ("--invariants", self.file.clone()),
            LayerKind::Property => ("--set", format!("{PROPERTY_PREFIX}{}", self.text)),
            LayerKind::Set | LayerKind::Vary => ("--set", self.text.clone()),
        })
    }
}
