//! Builds the models that the arguments of a check select.

use std::sync::Arc;

use isrlab_sim::protocol::formula::OwnFormula;
use itertools::Itertools;

use super::{Fault, LagModel, NO_FAULT};
use crate::check::StateSpace;
use crate::check::summary::NO_FAULTS;
use crate::error::CheckError;
use crate::parameter::{Parameter, Values};

/// The kinds of fault that one search allows, in the order of [`LagModel::FAULTS`].
type Condition<M> = Vec<&'static Fault<<M as LagModel>::Constants>>;

pub(crate) const SET: Parameter = Parameter::names(
    "set",
    Vec::new,
    "Change a parameter of your formula, as in rule.NAME=VALUE; repeatable",
)
.any_text("KEY=VALUE");

pub(crate) const fn rule_parameter(about: &'static str) -> Parameter {
    Parameter::names("rule", Vec::new, about).any_text("FILE|EXPRESSION")
}

pub(crate) const fn condition_parameter<M: LagModel>() -> Parameter {
    let about = "Check only with this fault; repeatable. A+B allows both faults in one run";
    Parameter::names("condition", condition_names::<M>, about).any_text("NAME")
}

fn condition_names<M: LagModel>() -> Vec<&'static str> {
    let faults = M::FAULTS.iter().map(|fault| fault.name);
    [NO_FAULT].into_iter().chain(faults).collect()
}

fn parse_condition<M: LagModel>(text: &str) -> Result<Condition<M>, CheckError> {
    let names = text.split('+').collect_vec();
    let faults = M::FAULTS
        .iter()
        .filter(|it| names.contains(&it.name))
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

fn conditions<M: LagModel>(values: &Values) -> Result<Vec<Condition<M>>, CheckError> {
    let mut names = values.names("condition");
    if names.is_empty() {
        let faults = M::FAULTS
            .iter()
            .filter(|it| it.is_default || values.is_given("all"));
        names.push(NO_FAULT);
        names.extend(faults.map(|fault| fault.name));
    } else if values.is_given("rule") && values.expects_documented() {
        // A fault that breaks the recommended formula would excuse any error of the user's.
        names.insert(0, NO_FAULT);
    }
    names.into_iter().map(parse_condition::<M>).collect()
}

/// Returns the user's formulas: those that `--profile` names, or all if it names none of them.
fn own_formulas<M: LagModel>(values: &Values) -> Result<Vec<Arc<OwnFormula>>, CheckError> {
    let mut formulas = values.definitions.formulas_for(M::READER)?;
    let mut built_in = M::PROFILES.iter().map(|&it| M::name_of(it));
    if let Some(name) = built_in.find(|name| formulas.iter().any(|it| it.name == *name)) {
        return Err(CheckError::Invalid(format!(
            "--rule: {name} is a built-in profile; give your formula another name"
        )));
    }
    let is_named = |it: &Arc<OwnFormula>| values.names("profile").contains(&it.name.as_str());
    if formulas.iter().any(is_named) {
        formulas.retain(is_named);
    }
    Ok(formulas)
}

/// Returns a model for each selected condition and formula.
pub(crate) fn state_spaces<M: LagModel>(values: &Values) -> Result<Vec<StateSpace>, CheckError> {
    let no_fault = M::no_fault(values)?;
    let profiles = values.chosen_or("profile", M::PROFILES, M::name_of, |it| {
        M::DEFAULT_PROFILES.contains(it)
    });
    let formulas = own_formulas::<M>(values)?;
    let name_of = |faults: &Condition<M>| faults.iter().map(|it| it.name).join("+");
    let mut spaces = Vec::new();
    for faults in conditions::<M>(values)?.into_iter().unique_by(name_of) {
        let mut constants = no_fault;
        for fault in &faults {
            (fault.allow)(&mut constants);
        }
        let (name, when) = match faults[..] {
            [] => (NO_FAULT.to_owned(), NO_FAULTS.to_owned()),
            [fault] => (fault.name.to_owned(), fault.when.to_owned()),
            _ => (name_of(&faults), format!("with {}", name_of(&faults))),
        };
        let built_in = profiles.iter().map(|&profile| StateSpace {
            about: Some(M::about(profile)),
            ..StateSpace::new(M::name_of(profile), M::build(profile, None, constants))
        });
        let recommended = M::name_of(M::RECOMMENDED);
        let own = formulas.iter().map(|own| StateSpace {
            about: Some(format!(
                "{}. Your formula, with the inputs of {recommended}.",
                own.text
            )),
            held_to: Some(recommended),
            ..StateSpace::new(
                &own.name,
                M::build(M::RECOMMENDED, Some(Arc::clone(own)), constants),
            )
        });
        spaces.extend(built_in.chain(own).map(|space| StateSpace {
            condition: Some(name.clone()),
            when: when.clone(),
            ..space
        }));
    }
    Ok(spaces)
}
