//! Parses the expressions in the `[[rule]]` and `[[invariant]]` tables, and resolves the names of profiles.
//!
//! A `[[rule]]` table is the user's own *ISR rule*. Each of its *clauses*, such as `joins` or `leaves`, replaces
//! one decision of a built-in rule, its *base*. A table with the key `lag` is a *formula* instead, which computes
//! the lag of a mirror or share group. An *invariant* is the user's own property of every partition.
//!
//! An expression can name *quantities*, which the run supplies, and *parameters*, which are constants of its rule.

use std::collections::{BTreeMap, HashSet};
use std::sync::Arc;

use isrlab_protocol::expression::{Expression, Unit};
use isrlab_protocol::formula::{Formula, LagInput, OwnFormula, ReaderKind};
use isrlab_protocol::membership::{Clause, ExpressionRule, IsrRule, RuleQuantity};
use isrlab_protocol::properties::Property;
use isrlab_protocol::{IsrProfile, Profile};
use isrlab_sim::engine::SimDuration;
use isrlab_sim::event::Cause;
use isrlab_sim::spec::FaultSpec;
use isrlab_sim::spec::invariant::{InvariantSpec, InvariantVariable, StateQuantity};
use itertools::Itertools;

use super::claim_name;
use crate::document::Location;
use crate::document::expression::words;
use crate::document::expression::{Comparison, Names, parse, parse_with_comparisons};
use crate::file::{self, PROFILE_NAMES, Parameter, ProfileName};
use crate::library::rule_library;
use crate::text::diagnostic::Problem;
use crate::text::suggest::{did_you_mean, excerpt};

/// A checked rule file or `[[rule]]` table. Times are in milliseconds.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct OwnRule {
    /// The parsed rule, which all profiles with this rule share.
    pub rule: Arc<ExpressionRule>,
    /// The comparisons that are written in its clauses.
    pub comparisons: Vec<(Clause, Comparison<RuleQuantity>)>,
    /// The invariants for the runs with this rule.
    pub invariants: Vec<InvariantSpec>,
}

impl OwnRule {
    /// Returns the built-in rule on which it runs alone: its `base`, or else today's rule.
    pub fn own_base(&self) -> IsrProfile {
        self.rule.base().unwrap_or(IsrProfile::EqualLeo)
    }

    /// Returns the rule on its own base, with the defaults of Kafka 0.11.
    pub fn alone(&self) -> Profile {
        Profile::of_isr(self.own_base()).with_shared_rule(self.rule.name(), self.rule.clone())
    }

    /// Returns the rule on top of a profile, with a name such as `kafka-4.4+hybrid`.
    ///
    /// If the rule has a `base`, that replaces the profile's built-in rule for the ISR.
    pub fn on(&self, profile: &Profile) -> Profile {
        let name = format!("{}+{}", profile.base_name(), self.rule.name());
        let base = self.rule.base().unwrap_or(profile.isr_profile);
        profile
            .with_isr_profile(base)
            .with_shared_rule(&name, self.rule.clone())
    }

    /// Like [`Self::on`], for a profile that the user has named.
    ///
    /// # Errors
    /// If the profile is only another built-in rule, so that the rule's `base` would replace all of it.
    pub fn on_named(&self, profile: &Profile) -> Result<Profile, ProfileError> {
        let combined = self.on(profile);
        if !profile.is_kafka_version() && combined.isr_profile != profile.isr_profile {
            return Err(ProfileError::OtherBase {
                rule: self.rule.name().to_owned(),
                base: combined.isr_profile,
                profile: profile.isr_profile,
            });
        }
        Ok(combined)
    }

    /// Whether the profile has a rule with this name. Its parameters may have other values.
    pub(crate) fn is_in(&self, profile: &Profile) -> bool {
        profile
            .custom_rule()
            .is_some_and(|rule| rule.name() == self.rule.name())
    }
}

/// Returns the ISR rules and the formulas.
pub(super) fn build(
    tables: &[file::Rule],
    root: &Location,
    faults: &[FaultSpec],
) -> Result<(Vec<OwnRule>, Vec<Arc<OwnFormula>>), Problem> {
    let mut names = HashSet::new();
    let mut rules = Vec::new();
    let mut formulas = Vec::new();
    for (table, at) in root.zip("rule", tables) {
        claim_name(&mut names, table.name(), "rule", at)?;
        if table.name().parse::<Profile>().is_ok() {
            let message = format!(
                "is \"{}\", which is the name of a built-in profile",
                table.name()
            );
            return at.refuse("name", message, "a unique name");
        }

        match &table.lag {
            Some(text) => formulas.push(Arc::new(formula(table, text, at)?)),
            None => rules.push(rule(table, at, faults)?),
        }
    }
    Ok((rules, formulas))
}

/// Checks a table whose `lag` is `text`.
pub(crate) fn formula(
    table: &file::Rule,
    text: &str,
    at: &Location,
) -> Result<OwnFormula, Problem> {
    const KEYS: [&str; 4] = ["lag", "name", "about", "parameters"];
    if let Some(key) = at.keys().into_iter().find(|key| !KEYS.contains(key)) {
        return at.refuse(
            key,
            "belongs to an ISR rule, but `lag` makes this a formula",
            KEYS.join(", "),
        );
    }
    if Formula::built_in(table.name()).is_some() {
        return at.refuse("name", "is the name of a built-in formula", "a unique name");
    }
    check_parameter_names(&table.parameters, at.entry("parameters"))?;

    let inputs = LagInput::ALL
        .into_iter()
        .map(|input| (input.to_string(), input));
    let names = names(&table.parameters, inputs);
    // KAFKA-14112 calls the end offset LEO, for which the closest name would be `lro`.
    let explain_leo = |problem: Problem| {
        if words(text).any(|word| word.eq_ignore_ascii_case("leo")) {
            problem.help("write end_offset for the LEO".to_owned())
        } else {
            problem
        }
    };
    let formula = OwnFormula {
        name: table.name().to_owned(),
        text: text.split_whitespace().join(" "),
        expression: parse(text, Unit::Records, &names, at.entry("lag")).map_err(explain_leo)?,
    };

    if !ReaderKind::ALL.into_iter().any(|kind| formula.fits(kind)) {
        let accepted = ReaderKind::ALL
            .map(|kind| format!("for a {kind}: {}", kind.inputs().iter().join(", ")));
        return at.refuse(
            "lag",
            "mixes the inputs of a mirror and of a share group",
            accepted.join("; "),
        );
    }
    Ok(formula)
}

/// Checks and parses a table that is an ISR rule. Its invariants can name the `faults`.
pub(crate) fn rule(
    table: &file::Rule,
    at: &Location,
    faults: &[FaultSpec],
) -> Result<OwnRule, Problem> {
    check_parameter_names(&table.parameters, at.entry("parameters"))?;
    parse_rule(table, at, faults)
        .map_err(|problem| blame_override(table, at, faults).unwrap_or(problem))
}

/// Explains an invalid rule by an override that gave a parameter the wrong type, such as `500` for `500ms`.
///
/// An override is at fault if the rule is valid with a value of the other type. Returns `None` if none is.
fn blame_override(table: &file::Rule, at: &Location, faults: &[FaultSpec]) -> Option<Problem> {
    for (name, value) in &table.parameters {
        let entry = at.entry("parameters").entry(name);
        if entry.override_spans().is_empty() {
            continue;
        }

        let (of_other_type, message) = match value {
            Parameter::Number(_) => (
                Parameter::Duration(SimDuration::from_secs(1)),
                "needs a unit, as in 500ms",
            ),
            Parameter::Duration(_) => (Parameter::Number(1), "must be a number without a unit"),
        };
        let mut changed = table.clone();
        changed.parameters.insert(name.clone(), of_other_type);
        if parse_rule(&changed, at, faults).is_ok() {
            return Some(entry.problem(message));
        }
    }
    None
}

/// Parses the clauses and the invariants of an ISR rule.
fn parse_rule(table: &file::Rule, at: &Location, faults: &[FaultSpec]) -> Result<OwnRule, Problem> {
    // `ExpressionRule::new` takes the clauses in the order of `Clause::ALL`, with `None` for an absent one.
    let mut clauses = [const { None }; Clause::ALL.len()];
    let mut comparisons = Vec::new();
    for (clause, parsed) in Clause::ALL.into_iter().zip(&mut clauses) {
        let at = at.entry(clause.name());
        let Some(text) = table.clause(clause) else {
            continue;
        };

        let quantities = RuleQuantity::ALL
            .into_iter()
            .filter(|&quantity| clause.has(quantity));
        let names = names(
            &table.parameters,
            quantities.map(|quantity| (quantity.to_string(), quantity)),
        );
        let (expression, written) = parse_with_comparisons(text, clause.unit(), &names, at)?;
        comparisons.extend(written.into_iter().map(|comparison| (clause, comparison)));

        if let Expression::Constant(millis, Unit::Time) = expression
            && millis <= 0
        {
            return Err(at.problem("is not above 0").accepted("1ms or longer"));
        }
        *parsed = Some(expression);
    }

    let rule = ExpressionRule::new(table.name().to_owned(), table.base, clauses);
    Ok(OwnRule {
        rule: Arc::new(rule),
        comparisons,
        invariants: invariants(&table.invariants, at, &table.parameters, faults)?,
    })
}

/// Refuses a parameter that would hide a quantity, or that an expression could not name.
fn check_parameter_names(
    parameters: &BTreeMap<String, Parameter>,
    at: &Location,
) -> Result<(), Problem> {
    for name in parameters.keys() {
        if name.parse::<RuleQuantity>().is_ok()
            || name.parse::<StateQuantity>().is_ok()
            || name.parse::<LagInput>().is_ok()
        {
            return at.refuse(name, "has the name of a quantity", "another name");
        }
        if syn::parse_str::<syn::Ident>(name).is_err() {
            let accepted =
                "letters, digits and underscores, such as max_lag; not a keyword of Rust";
            return at.refuse(name, "cannot be a name in an expression", accepted);
        }
    }
    Ok(())
}

/// Returns the names that an expression can use: the parameters as constants, and the quantities.
fn names<Q>(
    parameters: &BTreeMap<String, Parameter>,
    quantities: impl Iterator<Item = (String, Q)>,
) -> Names<Q> {
    let constants = parameters.iter().map(|(name, value)| {
        let constant = match *value {
            Parameter::Number(number) => Expression::Constant(number, Unit::Number),
            Parameter::Duration(time) => Expression::Constant(time.as_millis() as i64, Unit::Time),
        };
        (name.clone(), constant)
    });
    let quantities = quantities.map(|(name, quantity)| (name, Expression::Quantity(quantity)));
    constants.chain(quantities).collect()
}

/// Checks the `[[invariant]]` tables within `parent`.
pub(crate) fn invariants(
    tables: &[file::Invariant],
    parent: &Location,
    parameters: &BTreeMap<String, Parameter>,
    faults: &[FaultSpec],
) -> Result<Vec<InvariantSpec>, Problem> {
    let mut claimed = HashSet::new();
    let state =
        |quantity: StateQuantity| (quantity.to_string(), InvariantVariable::State(quantity));
    let invariants = parent.zip("invariant", tables).map(|(table, at)| {
        claim_name(&mut claimed, &table.name, "invariant", at)?;
        if is_built_in_check(&table.name) {
            let message = format!(
                "is \"{}\", which is the name of a built-in property or cause",
                table.name
            );
            return at.refuse("name", message, "a unique name");
        }

        let faults = faults.iter().enumerate().map(|(index, fault)| {
            (
                format!("fault(\"{}\")", fault.name),
                InvariantVariable::Fault(index),
            )
        });
        let condition_names = names(
            parameters,
            StateQuantity::ALL.map(state).into_iter().chain(faults),
        );
        // The time limit cannot depend on the changing state of the partition.
        let within_names = names(parameters, [state(StateQuantity::LagTimeMax)].into_iter());

        let condition = |text, key| parse(text, Unit::Condition, &condition_names, at.entry(key));
        let time = |text| parse(text, Unit::Time, &within_names, at.entry("within"));

        let premise = table.premise.as_deref();
        let within = table.within.as_deref();
        let text = format!(
            "{}{}{}",
            premise.map_or(String::new(), |premise| format!("if {premise}, then ")),
            table.condition,
            within.map_or(String::new(), |within| format!(" within {within}")),
        );
        Ok(InvariantSpec {
            name: table.name.clone(),
            text: text.split_whitespace().join(" "),
            premise: premise.map(|text| condition(text, "premise")).transpose()?,
            condition: condition(&table.condition, "condition")?,
            within: within.map(time).transpose()?,
        })
    });
    invariants.collect()
}

/// Whether results already use `name` for a property, for a cause, or for expectations.
fn is_built_in_check(name: &str) -> bool {
    Property::ALL.iter().any(|property| property.name() == name)
        || Cause::all().any(|cause| cause.name() == name)
        || name == "expectation"
}

/// Checks that no rule has an invariant with the name of one for all profiles. Two rules may share
/// a name, because no run has both.
pub(super) fn check_invariant_names(
    file: &file::ScenarioFile,
    root: &Location,
) -> Result<(), Problem> {
    for (rule, at) in root.zip("rule", &file.rules) {
        let mut claimed = file
            .invariants
            .iter()
            .map(|table| table.name.clone())
            .collect();
        for (table, at) in at.zip("invariant", &rule.invariants) {
            claim_name(&mut claimed, &table.name, "invariant", at)?;
        }
    }
    Ok(())
}

/// Why a name is not that of a profile. The message is a complete phrase.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum ProfileError {
    /// The name, or its part before `+`, is not a built-in profile.
    #[error(transparent)]
    NoSuchProfile(#[from] isrlab_protocol::profile::UnknownProfile),
    /// The name is that of a built-in rule, which only `--rule` loads.
    #[error("{0} is an ISR rule, not a profile; use --rule {0} instead")]
    BuiltInRule(String),
    /// No rule has this name, which is the part after `+`.
    #[error("the scenario has no rule \"{}\"; --rule FILE or a [[rule]] table adds one", excerpt(.0))]
    NoSuchRule(String),
    /// The rule and the profile name different built-in rules.
    #[error(
        "the rule {rule} has base = \"{base}\", so it cannot run on top of {profile}; \
         name a Kafka version or {base}, or remove the key `base`"
    )]
    OtherBase {
        /// The name of the rule.
        rule: String,
        /// The value of its key `base`.
        base: IsrProfile,
        /// The built-in rule that the user named as a profile.
        profile: IsrProfile,
    },
}

/// Resolves the name of a profile, of one of the `rules`, or `PROFILE+RULE`.
pub(crate) fn profile(name: &str, rules: &[OwnRule]) -> Result<Profile, ProfileError> {
    let find = |name: &str| rules.iter().find(|own| own.rule.name() == name);
    if let Some(own) = find(name) {
        return Ok(own.alone());
    }

    // `excerpt` shortens a long name, which the error would quote.
    let Some((base, rule)) = name.split_once('+') else {
        return excerpt(name).parse().map_err(|unknown| {
            if rule_library().iter().any(|entry| entry.name == name) {
                ProfileError::BuiltInRule(name.to_owned())
            } else {
                ProfileError::NoSuchProfile(unknown)
            }
        });
    };
    let own = find(rule).ok_or_else(|| ProfileError::NoSuchRule(rule.to_owned()))?;
    own.on_named(&excerpt(base).parse()?)
}

/// Resolves the list of names at `at`.
pub(super) fn profiles(
    names: &[ProfileName],
    rules: &[OwnRule],
    at: &Location,
) -> Result<Vec<Profile>, Problem> {
    let profiles = names.iter().enumerate().map(|(index, ProfileName(name))| {
        profile(name, rules).map_err(|error| {
            let built_in = Profile::all().map(|profile| profile.base_name());
            let known = built_in.chain(rules.iter().map(|own| own.rule.name()));
            let message = format!(
                "is \"{}\", which is not one of the accepted values",
                excerpt(name)
            );

            // A similar version number is another release, and not a correction. A rule's name is no typo either.
            let is_rule = matches!(error, ProfileError::BuiltInRule(_));
            let similar = if is_rule || name.starts_with("kafka-") {
                None
            } else {
                did_you_mean(name, known)
            };
            at.element(index)
                .problem(message)
                .accepted(PROFILE_NAMES)
                .help(similar.unwrap_or_else(|| error.to_string()))
        })
    });
    profiles.collect()
}
