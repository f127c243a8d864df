//! `isrlab shrink`: minimises a failing scenario, and writes it with an explanation.
//!
//! A *finding* identifies one failure, such as a violated property with its cause. A scenario can have several.
//! The command chooses one, and accepts only the simplifications that keep it.

use std::collections::BTreeSet;
use std::path::PathBuf;

use isrlab_protocol::Profile;
use isrlab_reports::document;
use isrlab_reports::human::listed;
use isrlab_reports::story::{ShrunkFiles, Violations, write_shrunk};
use isrlab_runner::folder::{CommandKind, OutputKind};
use isrlab_runner::shrink::{self, checks};
use isrlab_runner::{CheckKind, ExitCode, Finding, RunError};
use isrlab_scenarios::{ByDefault, Scenario};

use crate::args::{Format, Overwrite};
use crate::folder::default_folder;
use crate::output::{self, Error};
use crate::progress::with_progress;
use crate::scenario::{ScenarioArgs, print_notes};

/// The text below the help of `shrink`.
pub(crate) const EXIT_CODES: &str = "\
Exit codes:
  0  the minimised scenario was written
  2  invalid options or input, or the scenario does not fail
  3  interrupted (the best scenario so far was written), or a file could not be written
  5  the simulator panicked on the scenario; this is a bug in isrlab";

#[derive(Debug, clap::Args)]
pub(crate) struct ShrinkArgs {
    #[command(flatten)]
    input: ScenarioArgs,
    /// The failure to keep: a property, a cause, or PROPERTY:CAUSE [default: the most serious]
    #[arg(long, value_name = "NAME")]
    finding: Option<String>,
    /// A file that ends in .toml, or a folder [default: isrlab-out/SCENARIO-shrunk.toml]
    #[arg(long, value_name = "FILE-or-DIR")]
    out: Option<PathBuf>,
    #[command(flatten)]
    overwrite: Overwrite,
    /// Write a regression test: the scenario expects its violations, so its replay exits with 0. This does
    /// not work for a failed expectation
    #[arg(long)]
    expect: bool,
    /// Output format
    #[arg(long, value_enum, default_value = "text")]
    format: Format,
    /// Hide progress
    #[arg(long, short)]
    quiet: bool,
}

/// Shrinks the scenario, writes the result, and prints how it fails.
pub(crate) fn shrink(args: &ShrinkArgs) -> Result<ExitCode, Error> {
    let scenario = args.input.with_seed_as_key().load(ByDefault::Rules)?;
    print_notes(&scenario, &[]);
    let path = output_path(args, &scenario)?;

    let (profile, finding) = choose_finding(&scenario, args.finding.as_deref())?;
    if args.expect && finding.kind == CheckKind::Expectation {
        return Err(RunError::refused(format!(
            "--expect is for violated properties, but the failure is the expectation \"{}\"; leave \
             out --expect, or choose a property with --finding",
            finding.detail
        ))
        .into());
    }

    let shrunk = with_progress(!args.quiet, |control| {
        shrink::shrink(&scenario, &scenario, &profile, &finding, control)
    })?;
    let violations = if args.expect {
        Violations::Expected
    } else {
        Violations::Unexpected
    };
    let files = write_shrunk(
        &shrunk,
        crate::details::story_of_shrunk(&shrunk)?,
        &path,
        violations,
    )?;

    // Only an interrupt leaves the result without runs of other seeds.
    let code = match shrunk.other_seeds {
        Some(_) => ExitCode::Held,
        None => ExitCode::Inconclusive,
    };
    let mut document = document::shrink(&shrunk, &files, code);
    document.notes = output::input_notes();
    let text = args.format.render(&document);
    Ok(output::judged_result(
        &text,
        document.verdict.as_ref(),
        code,
    ))
}

/// Returns the path of the shrunk scenario. Neither it nor its page may replace a file of the user.
fn output_path(args: &ShrinkArgs, scenario: &Scenario) -> Result<PathBuf, RunError> {
    let default =
        PathBuf::from(default_folder(scenario.name(), CommandKind::Replay) + "-shrunk.toml");

    let path = match &args.out {
        Some(file) if file.extension() == Some("toml".as_ref()) && !file.is_dir() => file.clone(),
        Some(file) if file.is_file() => {
            return Err(RunError::refused(format!(
                "--out: {} is a file; give a folder, or a file that ends in .toml",
                file.display()
            )));
        }
        Some(folder) => isrlab_runner::folder::with_slashes(
            &folder.join(default.file_name().unwrap_or_default()),
        ),
        None => default,
    };

    for file in [&path, &ShrunkFiles::page_of(&path)] {
        crate::paths::check_file(file, OutputKind::Stamped, args.overwrite.force)?;
    }
    Ok(path)
}

/// A finding that shrinking could keep.
struct Candidate {
    finding: Finding,
    /// The profile under which the scenario has the finding.
    profile: Profile,
    /// Whether the finding is a loss that the settings allow.
    is_allowed_loss: bool,
    /// Whether the scenario expects or allows the violation.
    is_expected: bool,
}

/// Returns the most serious finding with this `name`, or of all. Findings that fail a replay come first, then
/// expected violations, then allowed losses.
fn choose_finding(scenario: &Scenario, name: Option<&str>) -> Result<(Profile, Finding), RunError> {
    let mut found = Vec::new();
    for profile in scenario.selected() {
        for check in checks(scenario, profile)? {
            if let Some(finding) = Finding::of(&check) {
                found.push(Candidate {
                    finding,
                    profile: profile.clone(),
                    is_allowed_loss: check.kind == CheckKind::AllowedLoss,
                    is_expected: check.is_accepted_violation(),
                });
            }
        }
    }
    found.sort_by_key(|candidate| {
        (
            candidate.is_allowed_loss,
            candidate.is_expected,
            candidate.finding.clone(),
        )
    });

    let is_wanted = |finding: &Finding| name.is_none_or(|name| finding.is_named(name));
    if let Some(chosen) = found.iter().find(|candidate| is_wanted(&candidate.finding)) {
        return Ok((chosen.profile.clone(), chosen.finding.clone()));
    }

    let names: BTreeSet<_> = found
        .iter()
        .map(|candidate| candidate.finding.to_string())
        .collect();
    Err(RunError::refused(match name {
        Some(name) if !names.is_empty() => format!(
            "--finding: the scenario has no finding \"{name}\"; it has {}",
            listed(names)
        ),
        _ => format!(
            "{} does not fail under {} with seed {}, so there is nothing to shrink; try another \
             --profile, or the --seed that `isrlab replay` names, or search for a failure with `isrlab fuzz`",
            scenario.name(),
            listed(scenario.selected().iter().map(|profile| profile.name())),
            scenario.seed()
        ),
    }))
}
