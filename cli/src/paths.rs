//! Checks the paths that a command writes to. This prevents two accidents:
//!
//! - An output replaces an input or another file of the user, or changes the folder that is repeated.
//! - A command fails, and CI or a person reads the report of an earlier one.

use std::fs::File;
use std::path::{Component, Path, PathBuf};
use std::sync::{Mutex, OnceLock};

use clap::ArgMatches;
use isrlab_reports::ci::write_junit;
use isrlab_runner::folder::{OutputKind, is_any_junit};
use isrlab_runner::{CheckTotal, Fact, Observation, Policy, RunError};
use isrlab_scenarios::library;

/// The canonical paths of the files and folders that the command reads.
static INPUTS: Mutex<Vec<PathBuf>> = Mutex::new(Vec::new());
/// The canonical path of the result folder that the command line names instead of a scenario.
static REPEATED: OnceLock<PathBuf> = OnceLock::new();
/// The outputs that the command line names.
static OUTPUTS: OnceLock<Vec<PathBuf>> = OnceLock::new();

/// Stores the inputs and outputs of the command line, and fails if they overlap.
/// Also applies [`check_file`] to `--junit` and `--save`.
///
/// `shrink --out` and `--export` may share a folder with inputs, so they call [`check_file`] for each file.
pub(crate) fn check_arguments(matches: &ArgMatches, is_shrink: bool) -> Result<(), RunError> {
    let outputs: &[&str] = if is_shrink {
        &[]
    } else {
        &["junit", "out", "save"]
    };
    // An id is the name of a field in the arguments of some command. Other commands have no paths for it.
    let paths = |ids: &[&str]| -> Vec<PathBuf> {
        let values = ids.iter().filter_map(|id| matches.try_get_raw(id).ok()?);
        values.flatten().map(PathBuf::from).collect()
    };
    OUTPUTS.get_or_init(|| paths(outputs));
    if let [scenario] = &paths(&["scenario"])[..]
        && let Some(folder) = scenario.to_str().and_then(as_folder)
    {
        REPEATED.get_or_init(|| resolve(folder));
    }

    if let [junit] = &paths(&["junit"])[..]
        && let [out] = &paths(&["out"])[..]
        && resolve(junit).starts_with(resolve(out))
        && junit.extension().is_none_or(|extension| extension != "xml")
    {
        return Err(RunError::refused(
            "--junit could replace a file in the folder of --out; use a name that ends with .xml",
        ));
    }

    let mut inputs = paths(&["scenario", "rule", "invariants"]);
    // These options also take built-in names, which an output may share.
    let is_built_in = |path: &Path| library().iter().any(|entry| path == Path::new(entry.name));
    inputs.retain(|path| path.is_file() && !is_built_in(path));
    inputs.extend(paths(&[
        "properties",
        "module",
        "files",
        "kafka",
        "classpath",
    ]));
    add_inputs(inputs.into_iter())?;

    let force = matches!(matches.try_get_one("force"), Ok(Some(true)));
    for (id, kind) in [("junit", OutputKind::Junit), ("save", OutputKind::Stamped)] {
        for path in paths(&[id]) {
            check_file(&path, kind, force)?;
        }
    }
    Ok(())
}

/// Returns the folder that stands in place of a scenario. The name of a built-in scenario is no folder.
pub(crate) fn as_folder(reference: &str) -> Option<&Path> {
    let is_built_in = library().iter().any(|entry| entry.name == reference);
    Some(Path::new(reference)).filter(|path| !is_built_in && path.is_dir())
}

/// Fails if `output` is an input. Without `force`, also fails if it is any other file of the user.
pub(crate) fn check_file(output: &Path, kind: OutputKind, force: bool) -> Result<(), RunError> {
    check_output(output)?;
    if !force {
        kind.check_replaceable(output)?;
    }
    Ok(())
}

/// Protects more inputs, and fails if an output of the command line would replace one.
pub(crate) fn add_inputs(paths: impl Iterator<Item = PathBuf>) -> Result<(), RunError> {
    let existing = paths.filter_map(|path| path.canonicalize().ok());
    INPUTS.lock().expect("no holder panics").extend(existing);
    OUTPUTS
        .get()
        .into_iter()
        .flatten()
        .try_for_each(|path| check_output(path))
}

/// Fails if `output` is an input, or contains one. Also fails if it overlaps the folder that is repeated, or a baseline.
pub(crate) fn check_output(output: &Path) -> Result<(), RunError> {
    let resolved = resolve(output);
    let mut folders = baselines().chain(REPEATED.get().cloned());
    if let Some(folder) =
        folders.find(|folder| resolved.starts_with(folder) || folder.starts_with(&resolved))
    {
        return Err(RunError::refused(format!(
            "writing {} would change the input folder {}; choose an output outside it",
            output.display(),
            folder.display()
        )));
    }

    let inputs = INPUTS.lock().expect("no holder panics");
    match inputs.iter().find(|input| input.starts_with(&resolved)) {
        None => Ok(()),
        Some(input) => Err(RunError::refused(format!(
            "writing {} would replace the input {}; choose another output, or copy the input elsewhere",
            output.display(),
            input.display()
        ))),
    }
}

/// Returns the resolved folder of `--baseline`. It must not show an error either, even if clap rejects the arguments.
fn baselines() -> impl Iterator<Item = PathBuf> {
    let paths = raw_values("--baseline").into_iter();
    // The user may name a file of that folder by mistake.
    paths.filter_map(|path| match resolve(&path) {
        folder if folder.is_dir() => Some(folder),
        file => {
            Some(file.parent()?.to_owned()).filter(|parent| parent.join("manifest.json").is_file())
        }
    })
}

/// Whether `path` is the folder of `--baseline`.
pub(crate) fn is_baseline(path: &Path) -> bool {
    baselines().any(|folder| folder == resolve(path))
}

/// Resolves links and `..` in a path whose folders may not exist yet.
pub(crate) fn resolve(path: &Path) -> PathBuf {
    let mut resolved = std::env::current_dir().unwrap_or_default();
    for part in path.components() {
        if part == Component::ParentDir {
            resolved.pop();
        } else {
            resolved.push(part);
        }
        resolved = resolved.canonicalize().unwrap_or(resolved);
    }
    resolved
}

/// Returns the values of an `option`. Reads the raw arguments, because clap may reject them.
pub(crate) fn raw_values(option: &str) -> Vec<PathBuf> {
    let args: Vec<_> = std::env::args_os().collect();
    let prefix = format!("{option}=");
    let values = args.array_windows().filter_map(|[previous, arg]| {
        let joined = arg.to_str().and_then(|text| text.strip_prefix(&prefix));
        joined
            .map(PathBuf::from)
            .or((previous == option).then(|| arg.into()))
    });
    values.collect()
}

/// Returns the [raw values](raw_values) of an output `option`, unless they are in the folder that is repeated, or in a baseline.
pub(crate) fn raw_outputs(option: &str) -> Vec<PathBuf> {
    let args: Vec<_> = std::env::args_os().collect();
    let mut repeated: Vec<_> = baselines().collect();
    for [previous, arg] in args.array_windows() {
        if args[1] == "replay" && previous != "--out" && previous != option {
            repeated.extend(arg.to_str().and_then(as_folder).map(resolve));
        }
    }

    // A report in the folder that is repeated belongs to its results.
    let mut paths = raw_values(option);
    paths.retain(|path| {
        !repeated
            .iter()
            .any(|folder| resolve(path).starts_with(folder))
    });
    paths
}

/// Replaces an earlier report at `--junit` with an error.
pub(crate) fn invalidate_junit() {
    // Only reports are replaced now. Any other file stays until the end, because it may turn out to be an input.
    let force = std::env::args_os().any(|arg| arg == "--force");
    let is_outdated =
        |path: &&PathBuf| OutputKind::Junit.is_at(path) || (force && is_any_junit(path));
    for path in raw_outputs("--junit").iter().filter(is_outdated) {
        let evidence = "isrlab failed or was killed; see its standard error";
        if write_unfinished(path, evidence).is_err() {
            // Emptying the file also works on a full disk and in a read-only folder.
            let _ = File::create(path);
        }
    }
}

/// Writes a JUnit report with one error, for a command that has no results.
pub(crate) fn write_unfinished(path: &Path, evidence: &str) -> Result<(), RunError> {
    let check = Observation::not_tested(Fact::CommandFinishes, evidence);
    write_junit(
        path,
        "unfinished",
        "Incomplete.",
        &[CheckTotal::new(check, &Policy::default())],
    )
}
