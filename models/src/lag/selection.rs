//! Builds the models that the arguments of a lag check select: one for each formula and condition.
//!
//! A formula is a built-in *profile* (`--profile`) or the user's *own* (`--rule`). A *condition* (`--condition`) names
//! the faults that may happen in one search, such as `restart+gaps`.

use std::sync::Arc;

use isrlab_protocol::formula::OwnFormula;
use itertools::Itertools;

use super::{LagFault, LagModel, NO_FAULT};
use crate::check::StateSpace;
use crate::check::summary::NO_FAULTS;
use crate::error::CheckError;
use crate::parameter::{ModelParameter, ParameterValues};

/// The kinds of fault that one search allows, in the order of [`LagModel::FAULTS`].
type Condition<M> = Vec<&'static LagFault<<M as LagModel>::Constants>>;

/// The declaration of `--set`.
pub(crate) const SET: ModelParameter = ModelParameter::names(
    "set",
    Vec::new,
    "Change a parameter of your formula, as in rule.NAME=VALUE; repeatable",
)
.any_text("KEY=VALUE");

/// Declares `--rule` with this help text.
pub(crate) const fn rule_parameter(about: &'static str) -> ModelParameter {
    ModelParameter::names("rule", Vec::new, about).any_text("FILE|EXPRESSION")
}

/// Declares `--condition` for the faults of a model.
pub(crate) const fn condition_parameter<M: LagModel>() -> ModelParameter {
    let about = "Check only with this fault; repeatable. A+B allows both faults in one run";
    ModelParameter::names("condition", condition_names::<M>, about).any_text("NAME")
}

fn condition_names<M: LagModel>() -> Vec<&'static str> {
    let faults = M::FAULTS.iter().map(|fault| fault.name);
    [NO_FAULT].into_iter().chain(faults).collect()
}

/// Parses a text such as `restart+gaps`. Fails if a fault is unknown or repeated.
fn parse_condition<M: LagModel>(text: &str) -> Result<Condition<M>, CheckError> {
    let names = text.split('+').collect_vec();
    let faults = M::FAULTS
        .iter()
        .filter(|fault| names.contains(&fault.name))
        .collect_vec();
    if faults.len() == names.len() || text == NO_FAULT {
        return Ok(faults);
    }

    Err(CheckError::Invalid(format!(
        "--condition {text} is invalid; accepted are {}, or different faults joined with +, such as {}+{}",
        condition_names::<M>().join(", "),
        M::FAULTS[0].name,
        M::FAULTS[1].name,
    )))
}

/// Returns the conditions to search: those of `--condition`, or else the defaults.
fn conditions<M: LagModel>(values: &ParameterValues) -> Result<Vec<Condition<M>>, CheckError> {
    let mut names = values.names("condition");
    if names.is_empty() {
        let faults = M::FAULTS
            .iter()
            .filter(|fault| fault.is_default || values.is_given("all"));
        names.push(NO_FAULT);
        names.extend(faults.map(|fault| fault.name));
    } else {
        // The excuses of a fault would also cover a formula that is always wrong.
        // This comes last, so that counterexamples with the requested faults come first.
        names.push(NO_FAULT);
    }
    names.into_iter().map(parse_condition::<M>).collect()
}

/// Returns the user's formulas: those that `--profile` names, or all if it names none of them.
fn own_formulas<M: LagModel>(values: &ParameterValues) -> Result<Vec<Arc<OwnFormula>>, CheckError> {
    let mut formulas = values.definitions.formulas_for(M::READER)?;
    let taken_name = M::PROFILES
        .iter()
        .map(|&profile| M::name_of(profile))
        .find(|name| formulas.iter().any(|formula| formula.name == *name));
    if let Some(name) = taken_name {
        return Err(CheckError::Invalid(format!(
            "--rule: {name} is a built-in profile; give your formula another name"
        )));
    }

    let is_named =
        |formula: &Arc<OwnFormula>| values.names("profile").contains(&formula.name.as_str());
    if formulas.iter().any(is_named) {
        formulas.retain(is_named);
    }
    Ok(formulas)
}

/// The formulas and conditions of one check.
pub(super) struct Selection<M: LagModel> {
    profiles: Vec<M::Profile>,
    pub formulas: Vec<Arc<OwnFormula>>,
    pub cases: Vec<Case<M>>,
}

impl<M: LagModel> Selection<M> {
    /// Reads the arguments. Fails if a bound, a formula or a condition is invalid.
    pub(super) fn new(values: &ParameterValues) -> Result<Self, CheckError> {
        let formulas = own_formulas::<M>(values)?;

        // `--rule` replaces the default profiles, as `--profile` does.
        let profiles = if formulas.is_empty() || values.is_given("profile") {
            let is_default = |profile: &M::Profile| M::DEFAULT_PROFILES.contains(profile);
            values.chosen_or("profile", M::PROFILES, M::name_of, is_default)
        } else {
            Vec::new()
        };

        let mut cases: Vec<Case<M>> = Vec::new();
        for faults in conditions::<M>(values)? {
            let case = Case::new(&faults, values)?;
            if cases.iter().all(|earlier| earlier.name != case.name) {
                cases.push(case);
            }
        }
        Ok(Self {
            profiles,
            formulas,
            cases,
        })
    }

    /// Returns a model for each condition and formula, in the order of the results.
    pub(super) fn state_spaces(&self) -> Vec<StateSpace> {
        let mut spaces = Vec::new();
        for case in &self.cases {
            spaces.extend(self.profiles.iter().map(|&profile| case.built_in(profile)));
            spaces.extend(self.formulas.iter().map(|formula| case.own(formula)));
        }
        spaces
    }
}

/// A condition within the selected bound: one column of the results.
pub(super) struct Case<M: LagModel> {
    /// The value of `--condition` that selects this case.
    pub name: String,
    /// The case's phrase in the summary, such as "after a restart".
    when: String,
    constants: M::Constants,
}

impl<M: LagModel> Case<M> {
    /// Fails if a number is out of range.
    fn new(faults: &Condition<M>, values: &ParameterValues) -> Result<Self, CheckError> {
        let name = match faults[..] {
            [] => NO_FAULT.to_owned(),
            _ => faults.iter().map(|fault| fault.name).join("+"),
        };
        let when = match faults[..] {
            [] => NO_FAULTS.to_owned(),
            [fault] => fault.when.to_owned(),
            _ => format!("with {name}"),
        };

        let mut constants = M::size(values, &name)?;
        for fault in faults {
            (fault.allow)(&mut constants);
        }
        Ok(Self {
            name,
            when,
            constants,
        })
    }

    /// Returns the model of a user's formula, which gets the inputs of the recommended profile.
    pub(super) fn model_of(&self, formula: &Arc<OwnFormula>) -> M {
        M::build(M::RECOMMENDED, Some(Arc::clone(formula)), self.constants)
    }

    /// Returns the search of a built-in profile under this condition.
    fn built_in(&self, profile: M::Profile) -> StateSpace {
        let model = M::build(profile, None, self.constants);
        self.state_space(M::name_of(profile), M::about(profile), model)
    }

    /// Returns the search of a user's formula under this condition.
    fn own(&self, formula: &Arc<OwnFormula>) -> StateSpace {
        let recommended = M::name_of(M::RECOMMENDED);
        let about = format!(
            "{}. Your formula, with the inputs of {recommended}. {}",
            formula.text,
            M::PROVISO
        );
        self.state_space(&formula.name, about, self.model_of(formula))
    }

    fn state_space(&self, name: &str, about: String, model: M) -> StateSpace {
        StateSpace {
            about: Some(about),
            condition: Some(self.name.clone()),
            when: self.when.clone(),
            ..StateSpace::new(name, model)
        }
    }
}
