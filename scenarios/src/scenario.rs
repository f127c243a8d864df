//! A scenario that has been read and checked.

use std::collections::HashSet;
use std::io::Read;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use isrlab_sim::cluster::RunSummary;
use isrlab_sim::cluster::spec::ClusterSpec;
use isrlab_sim::engine::SimDuration;
use isrlab_sim::history::{Cause, Findings, Violation};
use isrlab_sim::protocol::Profile;

use crate::diagnostic::{Diagnostics, Problems};
use crate::expect::{self, Expectation, ExpectationObserver, Verdict};
use crate::library::{self, library};
use crate::overrides;
use crate::properties::{self, Properties};
use crate::read;
use crate::section::{self, Context, Model, Scope, TOP};
use crate::source::{Sources, position};
use crate::suggest::nearest;
use crate::sweep::{Axis, Cells, SweepSpec};
use crate::tree;

/// The most bytes of a scenario file. Long recordings belong in a CSV file of their own.
pub const FILE_BYTES_MAX: u64 = 4 * 1024 * 1024;

/// Keys that can be set without changing the cluster that the expectations were written for.
const RUN_KEYS: [&str; 5] = ["seed", "sample.every", "duration", "compare", "expectations.scope"];

/// A recorded file that a scenario reads.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct InputFile {
    /// As the scenario names it.
    pub name: String,
    pub text: Arc<str>,
}

/// A checked scenario: the cluster that it describes can be run.
#[derive(Clone, Debug)]
pub struct Scenario {
    document: Document,
    overrides: Vec<(String, String)>,
    notes: Vec<String>,
    sources: Sources,
    model: Model,
    /// The duration in the file, for which the expectations were written.
    written_duration: SimDuration,
    /// The profiles that the file compares.
    written_compare: Vec<Profile>,
}

/// Where a scenario comes from.
#[derive(Clone, Debug)]
struct Document {
    name: String,
    origin: String,
    text: String,
    folder: Option<PathBuf>,
    outside_files: bool,
    inputs: Vec<InputFile>,
}

impl Scenario {
    /// Reads a scenario of the library.
    ///
    /// # Errors
    /// If the library has no scenario of that name; the message suggests a similar one.
    pub fn from_library(name: &str) -> Result<Scenario, Diagnostics> {
        let Some(entry) = library().iter().find(|entry| entry.name == name) else {
            return Err(Diagnostics::of_file(name, "no scenario has this name", Some(known(name))));
        };
        Document {
            name: entry.name.to_owned(),
            origin: library::file_name(name),
            text: entry.text.to_owned(),
            folder: None,
            outside_files: false,
            inputs: vec![],
        }
        .read(&[], Scope::FILE)
    }

    /// Reads a scenario file. Recorded files must be in its folder.
    ///
    /// # Errors
    /// If the file cannot be read, is too large, is not UTF-8, or has mistakes.
    pub fn from_path(path: impl AsRef<Path>) -> Result<Scenario, Diagnostics> {
        Scenario::from_file(path.as_ref(), false)
    }

    /// Like [`Scenario::from_path`], but recorded files may be anywhere.
    ///
    /// # Errors
    /// As for [`Scenario::from_path`].
    pub fn from_path_with_outside_files(path: impl AsRef<Path>) -> Result<Scenario, Diagnostics> {
        Scenario::from_file(path.as_ref(), true)
    }

    fn from_file(path: &Path, outside_files: bool) -> Result<Scenario, Diagnostics> {
        let origin = path.display().to_string();
        let text = read_file(path, &origin)?;
        let folder = Some(path.parent().unwrap_or(Path::new("")).to_owned());
        let name = stem(&origin);
        Document { name, origin, text, folder, outside_files, inputs: vec![] }.read(&[], Scope::FILE)
    }

    /// Reads a scenario from a text. Messages call it `origin`, and recorded files are in the folder
    /// of `origin`, if that is a path with a folder.
    ///
    /// # Errors
    /// If the text has mistakes.
    pub fn parse(text: &str, origin: &str) -> Result<Scenario, Diagnostics> {
        Scenario::parse_with(text, origin, vec![])
    }

    /// Like [`Scenario::parse`], with recorded files that were read before.
    ///
    /// # Errors
    /// If the text has mistakes.
    pub fn parse_with(text: &str, origin: &str, inputs: Vec<InputFile>) -> Result<Scenario, Diagnostics> {
        let folder = Path::new(origin).parent().filter(|folder| !folder.as_os_str().is_empty());
        Document {
            name: stem(origin),
            origin: origin.to_owned(),
            text: text.to_owned(),
            folder: folder.map(Path::to_owned),
            outside_files: false,
            inputs,
        }
        .read(&[], Scope::FILE)
    }

    /// Takes the settings of real brokers from their `server.properties`. Also gives what is not simulated.
    ///
    /// # Errors
    /// If a file cannot be read, if two have different values, or if a value is wrong.
    pub fn with_properties(&self, files: &[PathBuf]) -> Result<(Scenario, Properties), Diagnostics> {
        let mut properties = Properties::default();
        for file in files {
            let origin = file.display().to_string();
            let text = std::fs::read_to_string(file)
                .map_err(|error| Diagnostics::of_file(&origin, format!("cannot be read: {error}"), None))?;
            properties.add(&text).map_err(|problem| Diagnostics::of_file(&origin, problem, None))?;
        }
        let mut all = self.overrides.clone();
        all.extend(properties.used.iter().map(|(name, value)| (format!("settings.{name}"), value.clone())));
        let scenario = self.reread(&all, None).map_err(|wrong| wrong.given_with("--properties"))?;
        Ok((scenario, properties))
    }

    /// Replaces values, like `--set KEY=VALUE`. Earlier overrides stay. Values need no quotes.
    ///
    /// # Errors
    /// If a key cannot be set, or if the scenario has mistakes with the new value.
    pub fn with_overrides(&self, overrides: &[(String, String)]) -> Result<Scenario, Diagnostics> {
        let all: Vec<(String, String)> = self.overrides.iter().chain(overrides).cloned().collect();
        let mut scenario = self.reread(&all, None)?;
        for left_out in self.overrides.len()..all.len() {
            let mut others = all.clone();
            let (key, value) = others.remove(left_out);
            if self.reread(&others, None).is_ok_and(|without| without.runs_like(&scenario)) {
                scenario
                    .notes
                    .push(format!("{key}={value} changes nothing: the scenario already has this value"));
            }
        }
        Ok(scenario)
    }

    /// Whether both have the same runs.
    fn runs_like(&self, other: &Scenario) -> bool {
        let (one, two) = (&self.model, &other.model);
        let scope = |model: &Model| model.fields.get::<String>("expectations.scope");
        (one.seed, one.sample_every, &one.compare) == (two.seed, two.sample_every, &two.compare)
            && scope(one) == scope(two)
            && one.compare.iter().all(|profile| {
                matches!((self.cluster_spec(profile), other.cluster_spec(profile)), (Ok(a), Ok(b)) if a == b)
            })
    }

    /// The scenario in one cell of a sweep: each varied key has the value of the given number, and
    /// only expectations about this cell apply. Earlier overrides stay.
    ///
    /// # Errors
    /// If a key cannot be set, or if the scenario has mistakes with the values.
    ///
    /// # Panics
    /// If an axis has no value of the given number.
    pub fn at(&self, point: &[(&Axis, usize)]) -> Result<Scenario, Diagnostics> {
        let values = point
            .iter()
            .map(|(axis, value)| (axis.key().to_owned(), axis.values()[*value].text().to_owned()));
        let all: Vec<(String, String)> = self.overrides.iter().cloned().chain(values).collect();
        self.reread(&all, Some(point))
    }

    /// What its own `[sweep]` table varies, if it has one.
    pub fn sweep(&self) -> Option<&SweepSpec> {
        self.model.sweep.as_ref()
    }

    /// Checks that every value of its own `[sweep]` table can be set, each by itself.
    ///
    /// # Errors
    /// What is wrong with the first value that cannot be set.
    pub fn check_sweep(&self) -> Result<(), Diagnostics> {
        let axes = self.sweep().map_or(&[][..], |sweep| &sweep.axes);
        for axis in axes {
            for value in 0..axis.values().len() {
                self.at(&[(axis, value)])?;
            }
        }
        Ok(())
    }

    /// Reads the same text under other overrides, for a cell of a sweep or (`None`) for a replay.
    fn reread(
        &self,
        overrides: &[(String, String)],
        point: Option<&[(&Axis, usize)]>,
    ) -> Result<Scenario, Diagnostics> {
        let read = |overrides: &[(String, String)], as_written| {
            let scope = Scope { point, as_written, compare: Some(&self.written_compare) };
            let scenario = self.document.clone().read(overrides, scope)?;
            let written_compare = self.written_compare.clone();
            Ok(Scenario { written_duration: self.written_duration, written_compare, ..scenario })
        };
        let mut of_run = overrides.to_vec();
        of_run.retain(|(key, _)| RUN_KEYS.contains(&key.trim()));
        if of_run.len() == overrides.len() {
            return read(overrides, true);
        }
        let changed = read(overrides, false)?;
        let matters = changed.expectations().iter().any(|known| known.cells == Cells::AsWritten);
        if matters && read(&of_run, false).is_ok_and(|written| written.runs_like(&changed)) {
            return read(overrides, true);
        }
        Ok(changed)
    }

    /// Name in the library, or name of the file without its extension.
    pub fn name(&self) -> &str {
        &self.document.name
    }

    /// What messages call its file.
    pub fn origin(&self) -> &str {
        &self.document.origin
    }

    /// The text of its file, unchanged.
    pub fn source_text(&self) -> &str {
        &self.document.text
    }

    /// The recorded files that it reads. Each is read once, so that all cells of a sweep get the
    /// same content.
    pub fn inputs(&self) -> &[InputFile] {
        &self.document.inputs
    }

    /// The overrides, in the order in which they were applied.
    pub fn overrides(&self) -> &[(String, String)] {
        &self.overrides
    }

    /// Sentences about overrides, and values that `axes` vary, that have no effect under `profiles`,
    /// or that also replace, or do not reach, a value that the scenario sets explicitly elsewhere.
    pub fn notes(&self, axes: &[Axis], profiles: &[Profile]) -> Vec<String> {
        let mut notes = self.notes.clone();
        let varied = axes.iter().filter_map(|axis| self.at(&[(axis, 0)]).ok());
        notes.extend(varied.flat_map(|scenario| scenario.notes));
        let keys = self.overrides.iter().map(|(key, _)| key.as_str()).chain(axes.iter().map(Axis::key));
        for key in keys {
            let is_idle = |profile: &&Profile| !section::has_effect(key, profile);
            let idle: Vec<&str> = profiles.iter().filter(is_idle).map(|profile| profile.name).collect();
            if !idle.is_empty() {
                notes.push(format!("{key} has no effect under {}", idle.join(", ")));
            }
        }
        let mut known = HashSet::new();
        notes.retain(|note| known.insert(note.clone()));
        notes
    }

    pub fn title(&self) -> &str {
        &self.model.title
    }

    /// The background, in several lines; may be empty.
    pub fn about(&self) -> &str {
        &self.model.about
    }

    /// The lines that explain the results in a short report; empty if the scenario has none.
    pub fn summary(&self) -> &str {
        &self.model.summary
    }

    pub fn duration(&self) -> SimDuration {
        self.model.cluster.duration
    }

    pub fn seed(&self) -> u64 {
        self.model.seed
    }

    /// Time between two samples of the timeline; above 0.
    pub fn sample_every(&self) -> SimDuration {
        self.model.sample_every
    }

    /// The profiles and ISR rules that it compares; at least one.
    pub fn variants(&self) -> &[Profile] {
        &self.model.compare
    }

    /// What the scenario sets for its brokers, as a `server.properties`.
    pub fn server_properties(&self) -> String {
        let (settings, others) =
            self.model.fields.table("settings").map(properties::given).unwrap_or_default();
        let others = others.iter().map(|name| format!("# {name} is not a broker setting of Kafka\n"));
        others.chain(settings.iter().map(|(name, value)| format!("{name}={value}\n"))).collect()
    }

    /// What the scenario sets for a `producer`, `consumer` or `topic`, as Kafka reads it.
    pub fn properties_of(&self, table: &'static str, name: &str) -> String {
        let mut tables = self.model.fields.tables(table);
        let table = tables.find(|table| table.get::<String>("name").as_deref() == Some(name));
        let settings = table.map(properties::given).unwrap_or_default().0;
        settings.iter().map(|(name, value)| format!("{name}={value}\n")).collect()
    }

    pub fn expectations(&self) -> &[Expectation] {
        &self.model.expectations
    }

    /// The place of one of its expectations, `file:line`.
    pub fn place(&self, expectation: &Expectation) -> String {
        let file = &self.sources.get(expectation.span.source).name;
        match self.sources.position(expectation.span) {
            Some(position) => format!("{file}:{}", position.line),
            None => file.clone(),
        }
    }

    /// The cluster under a profile, with all defaults.
    ///
    /// # Errors
    /// If the scenario's settings contradict the defaults of the profile. Never for one of
    /// [`Scenario::variants`].
    pub fn cluster_spec(&self, profile: &Profile) -> Result<ClusterSpec, Diagnostics> {
        let mut problems = Problems::default();
        let spec = self.model.cluster(profile, &mut problems);
        problems.into_result(&self.sources)?;
        Ok(spec)
    }

    /// Whether an expectation that applies to `profile` expects a violation among `findings`.
    ///
    /// One defect often violates several properties. So a violation also counts as expected if one with the same
    /// known cause is, unless only that one is allowed by the settings.
    pub fn expects(&self, profile: &Profile, violation: &Violation, findings: &Findings) -> bool {
        let is_named = |violation: &Violation| {
            self.expectations().iter().any(|own| own.applies_to(profile) && own.expects(violation))
        };
        let implies = |other: &Violation| {
            other.cause == violation.cause && (other.allowed_by.is_none() || violation.allowed_by.is_some())
        };
        is_named(violation)
            || violation.cause != Cause::Unknown
                && findings.violations.iter().any(|other| implies(other) && is_named(other))
    }

    /// Checks the expectations that apply to `profile` after a run that `observer` watched.
    ///
    /// An expectation is about a run as long as in the file. If an override changed the length, and
    /// that alone can explain a difference, the premise did not hold.
    pub fn evaluate(
        &self,
        profile: &Profile,
        observer: &ExpectationObserver,
        summary: &RunSummary,
    ) -> Vec<Verdict> {
        let length = expect::Length { written: self.written_duration, ran: self.model.cluster.duration };
        expect::evaluate(&self.model.expectations, &self.sources, length, profile, observer, summary)
    }
}

impl Document {
    fn read(mut self, overrides: &[(String, String)], scope: Scope<'_>) -> Result<Scenario, Diagnostics> {
        let unmarked = self.text.strip_prefix('\u{FEFF}').unwrap_or(&self.text);
        let mut sources = Sources::new(&self.origin, unmarked);
        let mut syntax = Problems::default();
        let mut top = tree::parse(unmarked, &mut syntax);
        // Errors that follow from a syntax error would only hide it.
        syntax.into_result(&sources)?;
        let mut problems = Problems::default();
        let mut notes = Vec::new();
        for (key, value) in overrides {
            notes.extend(overrides::apply(&mut top, key, value, &mut sources, &mut problems));
        }
        let fields = read::document(&top, &TOP, &mut problems);
        let mut context = Context {
            folder: self.folder.as_deref(),
            outside_files: self.outside_files,
            inputs: std::mem::take(&mut self.inputs),
            problems,
            scope,
        };
        let model = section::model(&fields, &mut context);
        let Context { inputs, mut problems, .. } = context;
        for (model, profile) in
            model.iter().flat_map(|model| model.compare.iter().map(move |profile| (model, profile)))
        {
            model.cluster(profile, &mut problems);
        }
        problems.into_result(&sources)?;
        let Some(model) = model else {
            return Err(Diagnostics::of_file(&self.origin, "cannot be read", None));
        };
        Ok(Scenario {
            document: Document { inputs, ..self },
            overrides: overrides.to_vec(),
            notes,
            sources,
            written_duration: model.cluster.duration,
            written_compare: model.compare.clone(),
            model,
        })
    }
}

/// The name of a file without its folder and extension.
fn stem(origin: &str) -> String {
    Path::new(origin).file_stem().map_or(origin.to_owned(), |stem| stem.to_string_lossy().into_owned())
}

/// Suggests a library scenario.
fn known(name: &str) -> String {
    match nearest(name, library().iter().map(|entry| entry.name)) {
        Some(near) => format!("did you mean \"{near}\"?"),
        None => "`isrlab list` shows all scenarios".to_owned(),
    }
}

fn read_file(path: &Path, shown: &str) -> Result<String, Diagnostics> {
    let fail = |message: String, help: Option<String>| Err(Diagnostics::of_file(shown, message, help));
    let metadata = match std::fs::metadata(path) {
        Ok(metadata) => metadata,
        Err(error) if error.kind() == std::io::ErrorKind::NotFound => {
            let stem = path.file_stem().unwrap_or_default().to_string_lossy();
            return fail("does not exist".to_owned(), Some(known(&stem)));
        }
        Err(error) => return fail(format!("cannot be read: {error}"), None),
    };
    if !metadata.is_file() {
        let what = if metadata.is_dir() { "a folder" } else { "a special file" };
        return fail(format!("is {what}, not a scenario file"), None);
    }
    let mut bytes = Vec::new();
    let file = std::fs::File::open(path);
    if let Err(error) = file.and_then(|file| file.take(FILE_BYTES_MAX + 1).read_to_end(&mut bytes)) {
        return fail(format!("cannot be read: {error}"), None);
    }
    if bytes.len() as u64 > FILE_BYTES_MAX {
        let help = "put recorded times into a CSV file of their own (arrivals of kind \"recorded\")";
        return fail(format!("is larger than {FILE_BYTES_MAX} bytes"), Some(help.to_owned()));
    }
    String::from_utf8(bytes).map_err(|error| {
        let at = position(error.as_bytes(), error.utf8_error().valid_up_to());
        Diagnostics::at(shown, at, "is not UTF-8 here")
    })
}
