//! `isrlab shrink`.

use std::collections::BTreeSet;
use std::path::PathBuf;

use isrlab_reports::document;
use isrlab_reports::human::listed;
use isrlab_reports::story::{ShrunkFiles, write_shrunk};
use isrlab_runner::folder::OutputKind;
use isrlab_runner::shrink::{self, checks};
use isrlab_runner::{CheckKind, ExitCode, Finding, RunError, Status};
use isrlab_scenarios::{ByDefault, Scenario};
use isrlab_sim::protocol::Profile;

use crate::args::{Format, Overwrite};
use crate::output::{self, Error};
use crate::progress::with_progress;
use crate::scenario::{ScenarioArgs, default_folder, print_notes};

/// Shown below the help of `shrink`.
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
        shrink::shrink(&scenario, &profile, &finding, control)
    })?;
    let files = write_shrunk(&shrunk, &path, args.expect)?;
    let code = match shrunk.other_seeds {
        Some(_) => ExitCode::Held,
        None => ExitCode::Inconclusive,
    };
    let document = document::shrink(&shrunk, &files, code);
    Ok(output::result(&args.format.render(&document), code))
}

/// Returns the path of the shrunk scenario. Neither it nor its page may replace a file of the user.
fn output_path(args: &ShrinkArgs, scenario: &Scenario) -> Result<PathBuf, RunError> {
    let mut default = default_folder(scenario).into_os_string();
    default.push("-shrunk.toml");
    let default = PathBuf::from(default);
    let path = match &args.out {
        Some(file) if file.extension() == Some("toml".as_ref()) && !file.is_dir() => file.clone(),
        Some(file) if file.is_file() => {
            return Err(RunError::refused(format!(
                "--out: {} is a file; give a folder, or a file that ends in .toml",
                file.display()
            )));
        }
        Some(folder) => folder.join(default.file_name().unwrap_or_default()),
        None => default,
    };
    for file in [&path, &ShrunkFiles::page_of(&path)] {
        crate::paths::check_file(file, OutputKind::Stamped, args.overwrite.force)?;
    }
    Ok(path)
}

/// Returns the finding to keep. Those that fail a replay come first, then expected violations, then
/// allowed losses.
fn choose_finding(scenario: &Scenario, name: Option<&str>) -> Result<(Profile, Finding), RunError> {
    let mut found = Vec::new();
    for profile in scenario.selected() {
        for check in checks(scenario, profile)? {
            let rank = (
                check.kind == CheckKind::AllowedLoss,
                check.status == Status::Allowed,
            );
            found.extend(Finding::of(&check).map(|finding| (rank, profile.clone(), finding)));
        }
    }
    found.sort_by_key(|(rank, _, finding)| (*rank, finding.clone()));
    let is_wanted = |finding: &Finding| name.is_none_or(|name| finding.is_named(name));
    if let Some((_, profile, finding)) = found.iter().find(|(.., finding)| is_wanted(finding)) {
        return Ok((profile.clone(), finding.clone()));
    }
    let names = BTreeSet::from_iter(found.iter().map(|(.., finding)| finding.to_string()));
    Err(RunError::refused(match name {
        Some(name) if !names.is_empty() => format!(
            "--finding: the scenario has no finding \"{name}\"; it has {}",
            listed(names)
        ),
        _ => format!(
            "{} does not fail under {} with seed {}, so there is nothing to shrink; try another \
             --profile or --seed, or search for a failure with `isrlab fuzz`",
            scenario.name(),
            listed(scenario.selected().iter().map(|profile| profile.name())),
            scenario.seed()
        ),
    }))
}
