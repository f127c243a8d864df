//! Searches the simulator's own brokers and controller.
//!
//! This model has no rules for ISRs, elections or truncation. It is only the environment of the
//! [nodes](isrlab_protocol::node): a network, faults, and a clock that stands still.
//!
//! A *step* is a record, a fault, a timer or a late message. The messages that it causes arrive
//! within the same step, except for those that the search *delays*. Those arrive in any later step.
//!
//! This file builds the models that [`ClusterOptions`] select, and writes the summary.
//! Without options, the command runs the *survey*: the built-in searches for known bugs in `survey.rs`.
//! To follow a search, read `model.rs` (which steps are possible), then `world.rs` (what one step does).

mod bounds;
mod choices;
mod describe;
mod effects;
mod lane;
mod ledger;
mod model;
mod nodes;
mod options;
mod properties;
mod scenario;
mod step;
mod story;
mod survey;
mod world;

#[cfg(test)]
mod tests;

use std::sync::Arc;

use isrlab_checker::{StopReason, Verdict};
use isrlab_protocol::Profile;
use itertools::Itertools;

use crate::check::{Glossary, ModelCheckResults, ModelFamily, ProfileNoun, StateSpace, summary};
use crate::error::CheckError;
use bounds::Bounds;
pub use lane::LaneKind;
use model::ClusterModel;
pub use options::{ClusterOptions, RepeatCommand, SurveySearch};

const LEFT_OUT: &str = "Left out: controller failover, unclean.leader.election.enable, late heartbeats, \
    request timeouts (but see --proposal-timeouts), \
    periodic checkpoints, partial log loss, client retries, several partitions, fetches of several records, \
    fetches that outlive their process.";

const ELECTIONS: &str = "The controller fences (excludes) a broker whose heartbeats stop. It \
    elects leaders from the ISR, or else \
    from the ELR (eligible leader replicas): former ISR members that should still have all committed records.";

const STOPPED_AT_BUG: &str = "A search stops once it has shown its known bug, so its other properties are not decided. \
    --all or --search NAME completes it.";

const ALLOWED_LOSS: &str =
    "A committed record is lost after min.insync.replicas disks lose it. The settings allow that.";

/// The check of this model.
pub static CHECK: ModelFamily = ModelFamily {
    name: "cluster",
    has_scenarios: true,
    about: "Does a small cluster keep its records through faults and late messages?",
    summarize,
};

/// Returns a model for each selected built-in search, or else for each selected profile.
pub(crate) fn models(
    options: &ClusterOptions,
    repeat_command: Option<RepeatCommand>,
) -> Result<Vec<StateSpace>, CheckError> {
    let names_searches = !options.searches.is_empty();
    if names_searches && options.profiles.len() > 1 {
        let what = "one --search under several profiles; give one --profile".to_owned();
        return Err(CheckError::Unrepresentable(what));
    }

    if options.is_survey() || names_searches {
        let is_selected = |search: &&'static SurveySearch| {
            if names_searches {
                options.searches.contains(search)
            } else {
                options.all || !search.is_large()
            }
        };
        let space = |search: &SurveySearch| {
            let merged = options.over(&search.options);
            let profile = merged.profiles.first().unwrap_or(Profile::LATEST);
            state_space(&search.name, profile, &merged, options, repeat_command)
        };
        return SurveySearch::all().filter(is_selected).map(space).collect();
    }

    // Without a built-in search, the profile names the model, and all options are the user's.
    let named = options.profiles.iter();
    let mut profiles = named.unique_by(|profile| profile.base_name()).collect_vec();
    if profiles.is_empty() {
        profiles.push(Profile::LATEST);
    }
    profiles
        .into_iter()
        .map(|profile| {
            state_space(
                profile.base_name(),
                profile,
                options,
                options,
                repeat_command,
            )
        })
        .collect()
}

/// Builds one model. `options` are the user's, laid over those of the built-in search. `given` has only the user's.
fn state_space(
    search: &str,
    profile: &Profile,
    options: &ClusterOptions,
    given: &ClusterOptions,
    repeat_command: Option<RepeatCommand>,
) -> Result<StateSpace, CheckError> {
    let mut model = ClusterModel {
        repeat_command,
        ..ClusterModel::new(Bounds::new(profile.clone(), options)?)
    };
    let bounds = &model.bounds;
    if !given.late.is_empty() && bounds.budget.forbids_delays() {
        return Err(CheckError::Invalid(
            "--late has no effect without delays; add --delays N or --every-order".into(),
        ));
    }

    // The name of a built-in search implies its version, unless the user has changed that.
    let changes_version =
        !(given.profiles.is_empty() && given.defects.is_empty() && given.fixed.is_empty());
    let mut subject = if search == bounds.profile.name() {
        bounds.version()
    } else if changes_version {
        format!("{search} ({})", bounds.version())
    } else {
        search.to_owned()
    };
    if !options.steps.is_empty() {
        subject += " (only the given steps)";
        model = model.following(options.steps.iter().map(String::as_str))?;
    }

    let replayed = model.clone();
    Ok(StateSpace {
        subject,
        stops_at_documented: given.is_survey() && !given.all,
        replay: Arc::new(move |trace| replayed.scenario(trace)),
        ..StateSpace::new(search, model)
    })
}

/// Writes the summary, the definitions of its terms, and the list of what the model leaves out.
fn summarize(results: &mut ModelCheckResults) {
    if results.survey {
        summarize_survey(results);
    } else {
        summary::guarantees(results);
    }
    results.terms = [summary::ISR, ELECTIONS].map(str::to_owned).to_vec();

    let has_allowed_loss = results.matrix.iter().any(|cell| {
        cell.property == properties::NOTHING_IS_LOST && cell.verdict == Verdict::Violated
    });
    if has_allowed_loss {
        results.summary.push(ALLOWED_LOSS.to_owned());
    }
    results.searched.push(LEFT_OUT.to_owned());
}

/// Summarizes the built-in searches. In their cells, `profile` is the name of the search.
fn summarize_survey(results: &mut ModelCheckResults) {
    results.summary = survey_totals(results);
    let has_stopped_at_bug = results
        .reports
        .iter()
        .any(|report| report.stopped == Some(StopReason::Found));
    if has_stopped_at_bug {
        results.summary.push(STOPPED_AT_BUG.to_owned());
    }

    // Each search has its own limits, so a glossary replaces the sentences about them.
    let cells = results.matrix.iter().unique_by(|cell| &cell.profile);
    let entries = cells
        .map(|cell| (cell.profile.clone(), results.report(cell).bound.clone()))
        .collect();
    results.glossaries.push(Glossary {
        title: "Searches and their limits",
        entries,
    });
    results.searched =
        vec!["Each search has one partition, and a few brokers, records and faults.".to_owned()];
    results.profile_noun = ProfileNoun::Search;
}

/// Says how many searches find their bug, and how many of the searches with fixes pass.
fn survey_totals(results: &ModelCheckResults) -> Vec<String> {
    let searches = results.matrix.iter().map(|cell| &*cell.profile).unique();
    let (bugs, controls): (Vec<_>, Vec<_>) =
        searches.partition(|search| !search.ends_with("-fixed"));

    let violating = summary::profiles_with(results, Verdict::Violated);
    let passes = |search: &str| {
        results
            .matrix
            .iter()
            .filter(|cell| cell.profile == search)
            .all(|cell| matches!(cell.verdict, Verdict::Holds | Verdict::NotTested))
    };
    vec![
        format!(
            "{} of {} searches with a known bug find a violated guarantee.",
            bugs.iter()
                .filter(|search| violating.contains(search))
                .count(),
            bugs.len()
        ),
        format!(
            "{} of {} searches with fixes (named *-fixed) are complete and find no violation.",
            controls.iter().filter(|search| passes(search)).count(),
            controls.len()
        ),
    ]
}
