//! Keeps outputs from replacing inputs, and an earlier JUnit report from outliving a failed command.

use std::fs::File;
use std::io::Read;
use std::path::{Component, Path, PathBuf};
use std::sync::{Mutex, OnceLock};

use clap::ArgMatches;
use isrlab_reports::ci::write_junit;
use isrlab_runner::{Check, CheckTotal, Fact, RunError};
use isrlab_scenarios::library;

/// The canonical paths of the files and folders that the command reads.
static INPUTS: Mutex<Vec<PathBuf>> = Mutex::new(Vec::new());
/// The outputs that the command line names.
static OUTPUTS: OnceLock<Vec<PathBuf>> = OnceLock::new();

/// Stores the inputs and outputs of the command line, and fails if they overlap.
///
/// `shrink --out` and `--export` may share a folder with inputs, so they call [`check_output`] for each file.
pub(crate) fn check_arguments(matches: &ArgMatches, is_shrink: bool) -> Result<(), RunError> {
    let outputs: &[&str] = if is_shrink {
        &[]
    } else {
        &["junit", "out", "save"]
    };
    let paths = |ids: &[&str]| -> Vec<PathBuf> {
        let values = ids.iter().filter_map(|id| matches.try_get_raw(id).ok()?);
        values.flatten().map(PathBuf::from).collect()
    };
    OUTPUTS.get_or_init(|| paths(outputs));
    if let ([junit], [out]) = (&paths(&["junit"])[..], &paths(&["out"])[..])
        && resolve(junit).starts_with(resolve(out))
        && junit.extension().is_none_or(|it| it != "xml")
    {
        return Err(RunError::refused(
            "--junit could replace a file in the folder of --out; use a name that ends with .xml",
        ));
    }
    let mut inputs = paths(&["scenario", "rule", "invariants"]);
    // These options also take built-in names, which an output may share.
    inputs.retain(|path| path.is_file() && library().iter().all(|it| path != Path::new(it.name)));
    add_inputs(inputs.into_iter().chain(paths(&[
        "properties",
        "module",
        "files",
        "kafka",
        "classpath",
    ])))
}

/// Protects more inputs, and fails if an output of the command line would replace one.
pub(crate) fn add_inputs(paths: impl Iterator<Item = PathBuf>) -> Result<(), RunError> {
    let existing = paths.filter_map(|path| path.canonicalize().ok());
    INPUTS.lock().expect("no holder panics").extend(existing);
    let mut outputs = OUTPUTS.get().into_iter().flatten();
    outputs.try_for_each(|path| check_output(path))
}

/// Fails if `output` is an input, or contains one.
pub(crate) fn check_output(output: &Path) -> Result<(), RunError> {
    let resolved = resolve(output);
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

/// Resolves links and `..` in a path whose folders may not exist yet.
fn resolve(path: &Path) -> PathBuf {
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

/// Replaces an earlier report at `--junit` with an error. Reads the raw arguments, because clap may reject them.
pub(crate) fn invalidate_junit() {
    let args = Vec::from_iter(std::env::args_os());
    let paths = args.windows(2).filter_map(|pair| {
        let joined = pair[1].to_str().and_then(|it| it.strip_prefix("--junit="));
        let separate = (pair[0] == "--junit").then(|| Path::new(&pair[1]));
        joined.map(Path::new).or(separate)
    });
    for path in paths.filter(|path| is_own_junit(path)) {
        let evidence = "isrlab failed or was killed; see its standard error";
        if write_unfinished(path, evidence).is_err() {
            // Emptying the file also works on a full disk and in a read-only folder.
            let _ = File::create(path);
        }
    }
}

/// Writes a JUnit report with one error, for a command that has no results.
pub(crate) fn write_unfinished(path: &Path, evidence: &str) -> Result<(), RunError> {
    let check = Check::not_tested(Fact::CommandFinishes, evidence);
    write_junit(path, "unfinished", &[CheckTotal::new(check, true)])
}

/// Whether `path` is a regular file with a report by isrlab. A stream is not, even if it is redirected to one.
fn is_own_junit(path: &Path) -> bool {
    let streams = ["/dev/stdout", "/dev/stderr", "/dev/fd", "/proc"];
    let mut head = Vec::new();
    path.is_file()
        && !streams.iter().any(|stream| path.starts_with(stream))
        && File::open(path).is_ok_and(|file| file.take(100).read_to_end(&mut head).is_ok())
        && String::from_utf8_lossy(&head).contains("?>\n<testsuites name=\"isrlab ")
}
