//! Files with one ISR rule or formula (`--rule`), or with invariants (`--invariants`).
//!
//! Each file is first checked alone, and can then be added to a scenario as a [`Layer`].
//! An ISR rule decides which followers are in sync. A formula has the key `lag`, and computes the lag of a reader.

use std::path::Path;

use isrlab_protocol::formula::{Formula, LagInput};
use isrlab_protocol::membership::Clause;
use isrlab_sim::spec::FaultSpec;
use isrlab_sim::spec::invariant::InvariantSpec;
use itertools::Itertools;
use serde::de::DeserializeOwned;

use crate::build::rules;
use crate::document::{Location, ScenarioDocument, rule_name};
use crate::file::schema::SchemaNode;
use crate::file::{self, Rule, ScenarioFile};
use crate::library::rule_library;
use crate::text::diagnostic::{LoadError, Problem};
use crate::text::layer::{Layer, LayerKind};
use crate::text::read::read_file;
use crate::text::source::Sources;
use crate::text::suggest::did_you_mean;

/// A checked file with the keys of a [`Rule`].
#[derive(Clone, Debug)]
pub struct RuleFile {
    pub(crate) layer: Layer,
    table: Rule,
}

impl RuleFile {
    /// Reads a rule of the [`rule_library`], a file, or a formula such as `end_offset - lro - 1`.
    ///
    /// # Errors
    /// If the file cannot be read, or has a mistake.
    pub fn load(reference: &str) -> Result<RuleFile, LoadError> {
        if !Path::new(reference).is_file() {
            if Formula::built_in(reference).is_some() {
                let message = format!("{reference} is a built-in formula, which needs no --rule");
                let help =
                    format!("`isrlab show {reference}` prints it as a file that you can change");
                return Err(LoadError::in_file("--rule", message, Some(help)));
            }
            if is_expression(reference) {
                return RuleFile::check(Layer::of_expression(reference));
            }
        }

        let text = match rule_library().iter().find(|entry| entry.name == reference) {
            Some(entry) => entry.text.to_owned(),
            None => read_file(Path::new(reference), "a rule file", |stem| {
                Some(missing_rule_help(reference, stem))
            })?,
        };
        RuleFile::parse(&text, reference)
    }

    /// Reads a rule from a text. `origin` is its name in messages, and gives the rule its default
    /// name. A name that a built-in profile or formula has gets the prefix `custom-`.
    ///
    /// # Errors
    /// If the text has a mistake.
    pub fn parse(text: &str, origin: &str) -> Result<RuleFile, LoadError> {
        RuleFile::check(Layer::new(LayerKind::Rule, origin, text))
    }

    /// Parses a layer, and compiles its rule or formula only to find mistakes.
    fn check(mut layer: Layer) -> Result<RuleFile, LoadError> {
        let check = |mut table: Rule, root: Location| {
            if !layer.is_expression() {
                table.name = rule_name(table.name.as_deref(), layer.origin());
            }
            match &table.lag {
                Some(text) => rules::formula(&table, text, &root).map(drop)?,
                None => rules::rule(&table, &root, &[]).map(drop)?,
            }
            if is_empty(&table) {
                let clauses = Clause::ALL.map(|clause| clause.name()).join(", ");
                let accepted = format!("at least one of the keys {clauses}, base, lag");
                return Err(root.problem("has no rule").accepted(accepted));
            }
            Ok(table)
        };
        let table = read(
            &layer.text,
            layer.origin(),
            SchemaNode::section("rule"),
            check,
        )?;

        if table.lag.is_some() {
            layer.kind = LayerKind::Formula;
        }
        Ok(RuleFile { layer, table })
    }

    /// Returns the text that [`Self::parse`] reads; `None` for a formula that was given as an expression.
    pub fn text(&self) -> Option<&str> {
        (!self.layer.is_expression()).then(|| self.layer.text())
    }

    /// Returns the values of the file.
    pub fn table(&self) -> &Rule {
        &self.table
    }
}

/// Whether a rule neither decides nor checks anything.
fn is_empty(table: &Rule) -> bool {
    let has_clause = Clause::ALL
        .into_iter()
        .any(|clause| table.clause(clause).is_some());
    !has_clause && table.base.is_none() && table.lag.is_none() && table.invariants.is_empty()
}

/// Returns the advice for an argument of `--rule` that names no file. `stem` is its name without an extension.
fn missing_rule_help(reference: &str, stem: &str) -> String {
    let file = format!("{reference}.toml");
    if Path::new(&file).is_file() {
        return format!("did you mean \"{file}\"?");
    }

    let names = || rule_library().iter().map(|entry| entry.name);
    did_you_mean(stem, names()).unwrap_or_else(|| {
        format!(
            "give a file, a formula such as \"end_offset - lro - 1\", or one of the ISR rules {}",
            names().join(", ")
        )
    })
}

/// Whether an argument of `--rule` is meant as a formula. Names and paths can also contain `-` and `/`.
fn is_expression(reference: &str) -> bool {
    let has_input = reference
        .split(['-', '/'])
        .any(|word| LagInput::NAMES.contains(&word));
    !reference.ends_with(".toml") && (has_input || reference.contains([' ', '+', '*', '(']))
}

/// The checked `[[invariant]]` tables of a scenario, or of a file that has nothing else.
#[derive(Clone, Debug)]
pub struct InvariantFile {
    pub(crate) layer: Layer,
    /// The tables as written; at least one.
    pub tables: Vec<file::Invariant>,
    /// The parsed form of each of the `tables`.
    pub invariants: Vec<InvariantSpec>,
}

impl InvariantFile {
    /// Reads a file. `faults` are those that `fault("NAME")` can name.
    ///
    /// # Errors
    /// If the file cannot be read, has a mistake, or has no invariant.
    pub fn load(path: &str, faults: &[FaultSpec]) -> Result<InvariantFile, LoadError> {
        let text = read_file(Path::new(path), "a file with invariants", |_| None)?;
        Self::parse(&text, path, faults)
    }

    /// Returns the text of the file.
    pub fn text(&self) -> &str {
        self.layer.text()
    }

    /// Like [`Self::load`], for the `text` of the file at `path`.
    ///
    /// # Errors
    /// If the text has a mistake, or has no invariant.
    pub fn parse(text: &str, path: &str, faults: &[FaultSpec]) -> Result<InvariantFile, LoadError> {
        const ACCEPTED: &str = "one or more [[invariant]] tables";
        let layer = Layer::new(LayerKind::Invariants, path, text);

        let check = |tables: Vec<file::Invariant>, root: Location| {
            if tables.is_empty() {
                return root.refuse("invariant", "is missing", ACCEPTED);
            }
            let invariants = rules::invariants(&tables, &root, &Default::default(), faults)?;
            Ok(InvariantFile {
                layer,
                tables,
                invariants,
            })
        };

        let is_scenario = text
            .lines()
            .any(|line| line.trim_start().starts_with("title"));
        if is_scenario {
            let of_scenario = |file: ScenarioFile, root| check(file.invariants, root);
            return read(text, path, SchemaNode::root(), of_scenario);
        }

        // A rule can have `[[invariant]]` tables too, so its schema serves here. Its other keys are refused.
        read(
            text,
            path,
            SchemaNode::section("rule"),
            |file: Rule, root| match root.keys().into_iter().find(|&key| key != "invariant") {
                Some(key) => root.refuse(key, "belongs in a file for --rule", ACCEPTED),
                None => check(file.invariants, root),
            },
        )
    }
}

/// Reads a text with the keys of `schema`, and passes the values to `check`.
fn read<File: DeserializeOwned, T>(
    text: &str,
    origin: &str,
    schema: SchemaNode,
    check: impl FnOnce(File, Location) -> Result<T, Problem>,
) -> Result<T, LoadError> {
    // The text is checked alone. As a scenario's layer it becomes the top level, instead of being merged into one.
    let sources = Sources::new(vec![Layer::scenario(origin, text)]);
    ScenarioDocument::read(&sources, schema)
        .and_then(|document| check(document.file, document.root))
        .map_err(|problem| problem.resolve(&sources))
}
