//! Searches the simulator's own brokers and controller.
//!
//! This model has no rules for ISRs, elections or truncation. It is only the environment of the
//! [nodes](isrlab_protocol::node): a network, faults, and a clock that stands still.
//!
//! A *step* is a record, a fault, a timer or a late message. The messages that it causes arrive
//! within the same step, except for those that the search *delays*. Those arrive in any later step.
//!
//! This file declares the options of `isrlab check cluster`, builds its models, and writes its summary.
//! Without options, the command runs the *survey*: the built-in searches for known bugs in `survey.rs`.
//! To follow a search, read `model.rs` (which steps are possible), then `world.rs` (what one step does).

mod bounds;
mod choices;
mod describe;
mod effects;
mod ledger;
mod model;
mod nodes;
mod properties;
mod scenario;
mod shared;
mod step;
mod story;
mod survey;
mod world;

#[cfg(test)]
mod tests;

use std::sync::Arc;

use isrlab_checker::{StopReason, Verdict};
use isrlab_protocol::Profile;
use isrlab_protocol::profile::{Defect, Fix};
use itertools::Itertools;

use crate::check::{
    Glossary, ModelCheckResults, ModelFamily, Models, ProfileNoun, StateSpace, summary,
};
use crate::error::CheckError;
use crate::parameter::{ModelParameter, ParameterValues};
use bounds::{Bounds, LaneKind};
use model::ClusterModel;
use survey::{SEARCHES, SurveySearch};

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

pub(crate) static CHECK: ModelFamily = ModelFamily {
    name: "cluster",
    has_scenarios: true,
    alias: None,
    about: "Does a small cluster keep its records through faults and late messages?",
    parameters: &[
        ModelParameter::names(
            "search",
            || SEARCHES.iter().map(|search| search.name).collect(),
            "Take the profile and limits of this default search, such as cleared-elr; repeatable. Other options change them. An unknown name lists all",
        ),
        ModelParameter::flag(
            "all",
            "Add the large searches, and do not stop any at its known bug",
        )
        .keeps_survey(),
        ModelParameter::names(
            "profile",
            || Profile::all().map(|profile| profile.base_name()).collect(),
            "Check this profile or release, such as kafka-3.9.1 (see `isrlab list --profiles`); repeatable [default: the latest]",
        )
        .covering(|profile| Some(profile.base_name())),
        ModelParameter::names(
            "defect",
            || Defect::NAMES.to_vec(),
            "Add this known bug (see `isrlab list --profiles`); repeatable",
        ),
        ModelParameter::names(
            "fixed",
            || Fix::values().map(Fix::name).collect(),
            "Remove this known bug; repeatable. `all` applies all our proposed fixes",
        ),
        ModelParameter::number("brokers", 2, "Number of brokers (2 to 4)"),
        ModelParameter::optional("replicas", "Replicas at the start [default: all brokers]"),
        ModelParameter::number("min-isr", 2, "min.insync.replicas at the start"),
        ModelParameter::number(
            "records",
            1,
            "Records that are written with acks=all (0 to 9)",
        ),
        ModelParameter::number(
            "delays",
            0,
            "Messages that may be late, for any time (0 to 9)",
        ),
        ModelParameter::flag(
            "every-order",
            "Every message may be late; overrides --delays",
        ),
        ModelParameter::names(
            "late",
            || LaneKind::DELAYABLE.map(LaneKind::name).to_vec(),
            "Delay only this kind of message; repeatable",
        ),
        ModelParameter::optional(
            "faults",
            "Faults in all (0 to 9), and the default of each kind below except disk losses and \
             proposal timeouts [default: 2, unless a kind is given]",
        ),
        ModelParameter::optional("fencings", "Sessions that expire while their broker runs"),
        ModelParameter::optional("crashes", "Crashes that keep the log"),
        ModelParameter::optional("disk-losses", "Crashes that lose the log"),
        ModelParameter::optional("shutdowns", "Controlled shutdowns"),
        ModelParameter::optional(
            "lag-timeouts",
            "Times that replica.lag.time.max.ms runs out for a follower",
        ),
        ModelParameter::optional(
            "proposal-timeouts",
            "AlterPartition requests that time out and are sent again; needs delays",
        ),
        ModelParameter::optional("elections", "Times that an operator moves the leadership"),
        ModelParameter::optional("reassignments", "Reassignments that start or are cancelled"),
        ModelParameter::optional("min-isr-changes", "Changes of min.insync.replicas"),
        ModelParameter::names(
            "steps",
            Vec::new,
            "Take only these steps, as printed below a counterexample",
        )
        .any_text("LIST"),
    ],
    models: Models::Listed(models),
    summarize,
};

/// Returns a model for each selected built-in search, or else for each selected profile.
fn models(values: &ParameterValues) -> Result<Vec<StateSpace>, CheckError> {
    if values.is_given("search") && values.names("profile").len() > 1 {
        let what = "one --search under several profiles; give one --profile".to_owned();
        return Err(CheckError::Unrepresentable(what));
    }

    if values.is_survey() || values.is_given("search") {
        let searches = values.chosen_or(
            "search",
            SEARCHES,
            |search| search.name,
            |search| !search.is_large(),
        );
        let space = |search: SurveySearch| {
            let merged = search.values(values);
            state_space(search.name, profiles(&merged).last(), &merged, values)
        };
        return searches.into_iter().map(space).collect();
    }

    // Without a built-in search, the profile names the model, and all options are the user's.
    let mut profiles = profiles(values)
        .unique_by(|profile| profile.base_name())
        .collect_vec();
    if profiles.is_empty() {
        profiles.push(Profile::LATEST.clone());
    }
    profiles
        .into_iter()
        .map(|profile| state_space(profile.base_name(), Some(profile), values, values))
        .collect()
}

/// Returns the profiles that `--profile` names, in the order of the arguments.
fn profiles(values: &ParameterValues) -> impl Iterator<Item = Profile> {
    values
        .names("profile")
        .into_iter()
        .filter_map(|name| name.parse().ok())
}

/// Builds one model. `values` has the options of the built-in search, and then the user's.
/// `given` has only the user's.
fn state_space(
    search: &str,
    profile: Option<Profile>,
    values: &ParameterValues,
    given: &ParameterValues,
) -> Result<StateSpace, CheckError> {
    let profile = profile.unwrap_or_else(|| Profile::LATEST.clone());
    let mut model = ClusterModel::new(Bounds::new(profile, values)?);
    let bounds = &model.bounds;
    if given.is_given("late") && bounds.budget.forbids_delays() {
        return Err(CheckError::Invalid(
            "--late has no effect without delays; add --delays N or --every-order".into(),
        ));
    }

    // The name of a built-in search implies its version, unless the user has changed that.
    let changes_version = ["profile", "defect", "fixed"]
        .iter()
        .any(|option| given.is_given(option));
    let mut subject = if search == bounds.profile.name() {
        bounds.version()
    } else if changes_version {
        format!("{search} ({})", bounds.version())
    } else {
        search.to_owned()
    };
    if values.is_given("steps") {
        subject += " (only the given steps)";
        model = model.following(
            values
                .names("steps")
                .iter()
                .flat_map(|list| list.split(',')),
        )?;
    }

    let replayed = model.clone();
    Ok(StateSpace {
        subject,
        stops_at_documented: given.is_survey() && !given.is_given("all"),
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
