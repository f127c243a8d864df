//! Builds the models that the options of a lag check select: one for each formula and condition.
//!
//! A formula is a built-in *profile* (`--profile`) or the user's *own* (`--rule`). A *condition* (`--condition`) names
//! the faults that may happen in one search, such as `restart+gaps`.

use std::sync::Arc;

use isrlab_protocol::formula::OwnFormula;
use itertools::Itertools;

use super::{LagFault, LagModel, LagOptions, NO_FAULT, RecordedFormula};
use crate::check::StateSpace;
use crate::check::summary::NO_FAULTS;
use crate::error::CheckError;

/// The kinds of fault that one search allows, in the order of [`LagModel::FAULTS`].
type Condition<M> = Vec<&'static LagFault<<M as LagModel>::Constants>>;

/// Returns the name of the condition without faults, and then that of each fault.
pub(crate) fn condition_names<M: LagModel>() -> Vec<&'static str> {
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
fn conditions<M: LagModel>(options: &LagOptions) -> Result<Vec<Condition<M>>, CheckError> {
    let mut names = options.conditions.iter().map(String::as_str).collect_vec();
    if names.is_empty() {
        let faults = M::FAULTS
            .iter()
            .filter(|fault| fault.is_default || options.all);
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
fn own_formulas<M: LagModel>(options: &LagOptions) -> Result<Vec<Arc<OwnFormula>>, CheckError> {
    let mut formulas = options.definitions.formulas_for(M::READER)?;
    let taken_name = M::PROFILES
        .iter()
        .map(|&profile| M::name_of(profile))
        .find(|name| formulas.iter().any(|formula| formula.name == *name));
    if let Some(name) = taken_name {
        return Err(CheckError::Invalid(format!(
            "--rule: {name} is a built-in profile; give your formula another name"
        )));
    }

    let is_named = |formula: &Arc<OwnFormula>| options.names_profile(&formula.name);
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
    /// Fails if a bound, a formula or a condition is invalid. See [`search_all`](super::search_all) for `size`.
    pub(super) fn new(
        options: &LagOptions,
        size: impl Fn(&str) -> Result<M::Constants, CheckError>,
    ) -> Result<Self, CheckError> {
        let formulas = own_formulas::<M>(options)?;

        // `--rule` replaces the default profiles, as `--profile` does.
        let mut profiles = M::PROFILES.to_vec();
        if !options.profiles.is_empty() || !formulas.is_empty() {
            profiles.retain(|&profile| options.names_profile(M::name_of(profile)));
        } else if !options.all {
            profiles.retain(|profile| M::DEFAULT_PROFILES.contains(profile));
        }

        let mut cases: Vec<Case<M>> = Vec::new();
        for faults in conditions::<M>(options)? {
            let case = Case::new(&faults, &size, &formulas)?;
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
            spaces.extend(case.formulas.iter().map(|formula| case.own(formula)));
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
    /// An entry for each of [`Selection::formulas`].
    pub formulas: Vec<Arc<RecordedFormula>>,
}

impl<M: LagModel> Case<M> {
    /// Fails if a number is out of range.
    fn new(
        faults: &Condition<M>,
        size: impl Fn(&str) -> Result<M::Constants, CheckError>,
        formulas: &[Arc<OwnFormula>],
    ) -> Result<Self, CheckError> {
        let name = match faults[..] {
            [] => NO_FAULT.to_owned(),
            _ => faults.iter().map(|fault| fault.name).join("+"),
        };
        let when = match faults[..] {
            [] => NO_FAULTS.to_owned(),
            [fault] => fault.when.to_owned(),
            _ => format!("with {name}"),
        };

        let mut constants = size(&name)?;
        for fault in faults {
            (fault.allow)(&mut constants);
        }
        Ok(Self {
            name,
            when,
            constants,
            formulas: formulas.iter().map(RecordedFormula::new).collect(),
        })
    }

    /// Returns the search of a built-in profile under this condition.
    fn built_in(&self, profile: M::Profile) -> StateSpace {
        let model = M::build(profile, None, self.constants);
        self.state_space(M::name_of(profile), M::about(profile), model)
    }

    /// Returns the search of a user's formula under this condition. It gets the inputs of the recommended profile.
    fn own(&self, recorded: &Arc<RecordedFormula>) -> StateSpace {
        let formula = &recorded.formula;
        let recommended = M::name_of(M::RECOMMENDED);
        let about = format!(
            "{}. Your formula, with the inputs of {recommended}. {}",
            formula.text,
            M::PROVISO
        );
        let model = M::build(M::RECOMMENDED, Some(Arc::clone(recorded)), self.constants);
        self.state_space(&formula.name, about, model)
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
