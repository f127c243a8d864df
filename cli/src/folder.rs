//! Chooses the output folder of a command, and makes that folder show the command's error.
//!
//! An error can come before the folder is chosen, even before the arguments are parsed. CI or a person would then read
//! the report of an earlier command. So the raw arguments must be enough to find the folder.

use std::ffi::OsString;
use std::path::{Path, PathBuf};
use std::sync::OnceLock;

use isrlab_reports::document::Document;
use isrlab_runner::folder::{CommandKind, Folder, Manifest, Replace, typed_path};
use isrlab_runner::fuzz::random_cluster;
use isrlab_runner::{ExitCode, RunError, options};
use isrlab_scenarios::library;

use crate::{examples, paths};

/// The parent of the default folders.
const PARENT: &str = "isrlab-out";

/// The folder that the command has chosen, with the manifest that it would write there.
static CHOSEN: OnceLock<(PathBuf, Manifest)> = OnceLock::new();

/// Returns a folder such as `isrlab-out/NAME-sweep` for the scenario `name`.
/// Characters that a file system may reject, or that lead out of the folder, become `_`.
pub(crate) fn default_folder(name: &str, kind: CommandKind) -> String {
    let sanitize = |c: char| {
        if c.is_alphanumeric() || "-_.".contains(c) {
            c
        } else {
            '_'
        }
    };
    let name: String = name.chars().map(sanitize).collect();
    let visible = name.trim_start_matches('.');
    let replaced_dots = "_".repeat(name.len() - visible.len());
    let suffix = match kind {
        CommandKind::Sweep => "-sweep",
        CommandKind::Worst => "-worst",
        CommandKind::Fuzz => "-fuzz",
        _ => "",
    };
    format!("{PARENT}/{replaced_dots}{visible}{suffix}")
}

/// Returns the default folder of a repetition. It has the name of the `original`, and so never is that folder.
pub(crate) fn repeat_folder(original: &Path) -> String {
    let path = paths::resolve(original);
    let name = path.file_name().unwrap_or_default().to_string_lossy();
    format!("{PARENT}/{name}-repeat")
}

/// Returns `default`, and then `default-2`, `default-3` and so on. A command takes the first that it need not keep.
/// They omit the folder of `--baseline`.
pub(crate) fn numbered(default: String) -> impl Iterator<Item = PathBuf> {
    let first = PathBuf::from(&default);
    let later = (2..).map(move |number| format!("{default}-{number}").into());
    let all = std::iter::once(first).chain(later);
    all.filter(|path| !paths::is_baseline(path))
}

/// Whether no default folder may be replaced. The GitHub action asks for that, so that each of its lines keeps its report.
pub(crate) fn keeps_all() -> bool {
    std::env::var_os("ISRLAB_KEEP_FOLDERS").is_some()
}

/// Whether a finished search has saved examples, which a new search may not find again.
pub(crate) fn has_examples(manifest: &Manifest) -> bool {
    let mut files = manifest.files.iter();
    manifest.is_finished() && files.any(|file| file.ends_with(examples::FOUND))
}

/// Stores the folder of the command for [`show_error`].
pub(crate) fn choose(path: &Path, manifest: &Manifest) {
    CHOSEN.get_or_init(|| (path.to_owned(), manifest.clone()));
}

/// Calls [`choose`] and [`Folder::claim`].
pub(crate) fn claim(path: &Path, manifest: Manifest, replace: Replace) -> Result<Folder, RunError> {
    choose(path, &manifest);
    Folder::claim(path, manifest, replace)
}

/// Whether the chosen folder holds the results of another command or scenario. After a refusal, it stays theirs.
pub(crate) fn holds_other_results() -> bool {
    CHOSEN.get().is_some_and(|(path, own)| {
        matches!(Manifest::find(path), Ok(Some(found)) if !found.is_same_command(own))
    })
}

/// Makes the chosen folder show an error. The command must have released it.
pub(crate) fn show_error(message: &str, code: ExitCode) {
    if let Some((path, _)) = CHOSEN.get() {
        show_error_in(path, message, code);
    }
}

/// Like [`show_error`], and finds the folder in the arguments of `cli` if the command has not chosen one yet.
pub(crate) fn show_any_error(cli: &clap::Command, message: &str, code: ExitCode) {
    if CHOSEN.get().is_some() {
        return show_error(message, code);
    }
    for path in named_folders(cli) {
        show_error_in(&path, message, code);
    }
}

fn show_error_in(path: &Path, message: &str, code: ExitCode) {
    if path.is_dir() && paths::check_output(path).is_ok() {
        let page = |earlier: Option<&str>| Document::error_page(message, earlier);
        // The command's own error matters more than this one.
        let _ = Folder::show_error(path, message, code, page);
    }
}

/// Returns the folders that the raw arguments can mean.
fn named_folders(cli: &clap::Command) -> Vec<PathBuf> {
    let arguments: Vec<_> = std::env::args_os().skip(1).collect();
    let Some((name, arguments)) = arguments.split_first() else {
        return Vec::new();
    };
    let kind = match name.to_str() {
        // Their `--out` is no folder of results.
        Some("shrink" | "trace") => return Vec::new(),
        _ if !paths::raw_values("--out").is_empty() => return paths::raw_outputs("--out"),
        _ if arguments.iter().any(|argument| argument == "--no-files") => return Vec::new(),
        Some("reproduce") => CommandKind::Reproduce,
        _ if keeps_all() => return Vec::new(),
        Some("replay") => CommandKind::Replay,
        Some("sweep") => CommandKind::Sweep,
        Some("worst") => CommandKind::Worst,
        Some("fuzz") => CommandKind::Fuzz,
        _ => return Vec::new(),
    };

    let command = cli.find_subcommand(name).expect("each kind is a command");
    let references = references(command, arguments, kind);
    let defaults = references
        .iter()
        .map(|reference| match paths::as_folder(reference) {
            Some(original) if kind == CommandKind::Replay => repeat_folder(original),
            _ => default_folder(scenario_name(reference), kind),
        });
    match kind {
        CommandKind::Reproduce => defaults.flat_map(folders_of_build).collect(),
        _ => defaults.flat_map(replaceable_folders).collect(),
    }
}

/// Returns each scenario that the `arguments` can mean. A word after an unknown option may be its value or a scenario.
fn references(command: &clap::Command, arguments: &[OsString], kind: CommandKind) -> Vec<String> {
    let option_named = |name: &str| {
        let mut options = command.get_arguments();
        options.find(|option| option.get_long() == Some(name))
    };

    let mut references = Vec::new();
    let mut is_certain = false;
    let mut follows_unknown = false;
    let mut arguments = arguments.iter().map(|argument| argument.to_string_lossy());
    while let Some(argument) = arguments.next() {
        let name = argument
            .strip_prefix("--")
            .filter(|name| !name.contains('='));
        let option = name.and_then(option_named);
        if option.is_some_and(|option| option.get_action().takes_values()) {
            arguments.next();
        } else if !argument.starts_with('-') {
            references.push(typed_path(&argument));
            is_certain |= !follows_unknown;
        }
        follows_unknown = name.is_some() && option.is_none();
    }

    if kind == CommandKind::Fuzz && !is_certain {
        references.push(random_cluster().name().to_owned());
    }
    references
}

/// Returns the name that a scenario would have, without reading it.
fn scenario_name(reference: &str) -> &str {
    if library().iter().any(|entry| entry.name == reference) {
        return reference;
    }
    let stem = Path::new(reference).file_stem();
    stem.and_then(|stem| stem.to_str()).unwrap_or(reference)
}

/// Returns the [`numbered`] folders that the command might have chosen.
///
/// A search skips the examples of another search, but only its plan could tell which those are. Such a folder is left
/// alone unless it has passed.
fn replaceable_folders(default: String) -> Vec<PathBuf> {
    let mut folders = Vec::new();
    for path in numbered(default) {
        let manifest = Manifest::find(&path).ok().flatten();
        let Some(kept) = manifest.filter(has_examples) else {
            folders.push(path);
            break;
        };
        if kept.results_exit_code() == Some(ExitCode::Held as u8) {
            folders.push(path);
        }
    }
    folders
}

/// Returns the default folders of `reproduce` that start with `prefix`, and that have the build of the raw arguments.
///
/// Their names end with the version of the build, which is unknown until it is opened.
fn folders_of_build(prefix: String) -> Vec<PathBuf> {
    let has_option = |command: &str, option: &str| {
        let values = paths::raw_values(option);
        let values = values.iter().map(|value| value.to_string_lossy());
        let values: Vec<String> = match option {
            "--fixed" => values
                .flat_map(|names| Vec::from_iter(names.split(',').map(String::from)))
                .collect(),
            _ => values.map(String::from).collect(),
        };
        command.matches(&format!(" {option} ")).count() == values.len()
            && format!("{command} ").contains(&(options(option, values) + " "))
    };
    let has_build = |path: &PathBuf| {
        let Ok(Some(manifest)) = Manifest::find(path) else {
            return false;
        };
        let mut build = ["--kafka", "--classpath", "--fixed"].into_iter();
        manifest.kind == CommandKind::Reproduce
            && default_folder(&manifest.name, manifest.kind) == prefix
            && build.all(|option| has_option(&manifest.command, option))
    };

    let entries = std::fs::read_dir(PARENT).into_iter().flatten().flatten();
    entries
        .map(|entry| entry.path())
        .filter(has_build)
        .collect()
}
