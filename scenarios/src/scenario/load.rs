//! Loads a [`Scenario`] from the library, a file, a text, its layers or values.

use std::path::Path;
use std::sync::{Arc, OnceLock};

use super::cells::Cells;
use super::{Runs, Scenario, ScenarioInput, Selection, is_demonstration};
use crate::build::{Blueprint, InputFile, InputFiles, Origin, supported};
use crate::document::ScenarioDocument;
use crate::file::ScenarioFile;
use crate::file::schema::SchemaNode;
use crate::library::library;
use crate::text::diagnostic::{LoadError, Problem};
use crate::text::layer::{Layer, LayerKind};
use crate::text::read::read_file;
use crate::text::source::Sources;
use crate::text::suggest::{nearest, quoted_list};

/// The maximum number of scenario names that an error suggests, so that the message stays short.
const SUGGESTIONS_MAX: usize = 3;

/// The minimum length of an unknown name for suggesting the scenarios that contain it. Shorter names match too many.
const NAME_PART_BYTES_MIN: usize = 3;

/// Whether a scenario may read [input files](Scenario::inputs) outside its own folder.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum OutsideFiles {
    /// A file outside the folder is an error.
    Refuse,
    /// `--allow-outside-files`: the files may be anywhere.
    Allow,
}

impl Scenario {
    /// Reads a built-in scenario or a scenario file. `reference` is treated as a file if it is not a built-in name, and
    /// either exists on disk or looks like a path.
    ///
    /// # Errors
    /// As for [`Scenario::from_library`] and [`Scenario::from_path`].
    pub fn load(reference: &str, outside: OutsideFiles) -> Result<Scenario, LoadError> {
        let in_library = library().iter().any(|entry| entry.name == reference);
        let looks_like_path = reference.contains(['/', '\\']) || reference.ends_with(".toml");
        if in_library || !(looks_like_path || Path::new(reference).exists()) {
            Scenario::from_library(reference)
        } else {
            Scenario::from_path(reference, outside)
        }
    }

    /// Reads a built-in scenario. See [`Scenario::is_demonstration`] for when its expectations apply.
    ///
    /// # Errors
    /// If no built-in scenario has that name. The message suggests similar names.
    pub fn from_library(name: &str) -> Result<Scenario, LoadError> {
        let Some(entry) = library().iter().find(|entry| entry.name == name) else {
            return Err(LoadError::in_file(
                name,
                "no scenario has this name",
                suggest_library_name(name),
            ));
        };
        let layer = Layer::new(
            LayerKind::BuiltIn,
            &format!("library/{name}.toml"),
            entry.text,
        );
        load_layer(layer, InputFiles::default())
    }

    /// Reads a scenario file. With [`OutsideFiles::Refuse`], its [input files](Scenario::inputs) must be in its folder.
    ///
    /// # Errors
    /// If the file cannot be read, is too large, is not UTF-8, or has mistakes.
    pub fn from_path(path: impl AsRef<Path>, outside: OutsideFiles) -> Result<Scenario, LoadError> {
        let path = path.as_ref();
        Scenario::from_path_in(path, path.parent().unwrap_or(path), outside)
    }

    /// Like [`Scenario::from_path`], but looks for the [input files](Scenario::inputs) in `folder`.
    ///
    /// # Errors
    /// As for [`Scenario::from_path`].
    pub fn from_path_in(
        path: &Path,
        folder: &Path,
        outside: OutsideFiles,
    ) -> Result<Scenario, LoadError> {
        let inputs = InputFiles {
            folder: Some(folder.to_owned()),
            allow_outside: outside == OutsideFiles::Allow,
            ..InputFiles::default()
        };
        read_file(path, "a scenario file", suggest_library_name).and_then(|text| {
            load_layer(Layer::scenario(&path.display().to_string(), &text), inputs)
        })
    }

    /// Parses a scenario from TOML text. `origin` names the text in messages. If `origin` is a path with a folder,
    /// [input files](Scenario::inputs) are looked up in that folder.
    ///
    /// # Errors
    /// If the text has a mistake.
    pub fn parse(text: &str, origin: &str) -> Result<Scenario, LoadError> {
        let folder = Path::new(origin)
            .parent()
            .filter(|folder| !folder.as_os_str().is_empty());
        let inputs = InputFiles {
            folder: folder.map(Path::to_owned),
            ..InputFiles::default()
        };
        load_layer(Layer::scenario(origin, text), inputs)
    }

    /// Parses a scenario from TOML text, whose [input files](Scenario::inputs) must be among `files`. It reads no file.
    ///
    /// # Errors
    /// If the text has a mistake, or names another file.
    pub fn parse_with_inputs(
        text: &str,
        origin: &str,
        files: Vec<InputFile>,
    ) -> Result<Scenario, LoadError> {
        let inputs = InputFiles {
            files,
            ..InputFiles::default()
        };
        load_layer(Layer::scenario(origin, text), inputs)
    }

    /// Restores a scenario from its [layers](Scenario::layers), its [inputs](Scenario::inputs) and
    /// the names of its [selected](Scenario::selected) profiles. It reads no file.
    ///
    /// # Errors
    /// If the first layer is not a scenario, a layer has a mistake, or a profile does not exist.
    pub fn from_layers(
        layers: &[Layer],
        files: Vec<InputFile>,
        profiles: &[String],
    ) -> Result<Scenario, LoadError> {
        let refuse = |message: String| LoadError::in_file("scenario", message, None);
        let (first, rest) = layers
            .split_first()
            .filter(|(first, _)| first.kind.is_scenario())
            .ok_or_else(|| refuse("its first layer is not a scenario".into()))?;
        let inputs = InputFiles {
            files,
            ..InputFiles::default()
        };

        // Load rules first, because a profile's name may refer to a rule. Apply overrides last, because they are
        // validated under the selected profiles.
        let (rules, overrides): (Vec<_>, Vec<_>) = rest
            .iter()
            .cloned()
            .partition(|layer| layer.key().is_none());
        let scenario = load_layer(first.clone(), inputs)?.with_layers(rules)?;
        let profiles: Result<_, _> = profiles.iter().map(|name| scenario.profile(name)).collect();
        let selection = Selection::Given(profiles.map_err(|error| refuse(error.to_string()))?);
        scenario.select(selection).with_layers(overrides)
    }

    /// Validates a scenario that was built in code. Messages use `name` as its file name.
    ///
    /// # Errors
    /// If it has a mistake. Positions refer to the text of [`ScenarioFile::to_toml`].
    pub fn from_values(file: ScenarioFile, name: &str) -> Result<Scenario, LoadError> {
        Scenario::parse(&file.to_toml()?, name)
    }

    /// Validates `file` like [`Scenario::from_values`], but without converting it to TOML and back. The new scenario
    /// keeps this scenario's name and [input files](Scenario::inputs).
    ///
    /// # Errors
    /// If `file` has a mistake. The error has its key, but no position.
    pub fn with_file(&self, file: ScenarioFile) -> Result<Scenario, LoadError> {
        let input = ScenarioInput {
            generated_layer: Some(OnceLock::new()),
            ..ScenarioInput::new(
                Layer::scenario(self.origin(), ""),
                self.input.inputs.clone(),
            )
        };
        let document = ScenarioDocument::check(file.to_value()?, None, SchemaNode::root());
        input.build(document, Origin::File)
    }

    /// Loads a scenario from `layers`, and reuses this scenario's input files and selected profiles.
    pub(crate) fn reload(&self, layers: Vec<Layer>, runs: Runs) -> Result<Scenario, LoadError> {
        let origin = if self.is_demonstration() {
            Origin::BuiltIn {
                is_changed: runs == Runs::Changed,
                compare: Some(&self.written_compare),
            }
        } else {
            Origin::File
        };
        let input = ScenarioInput {
            sources: Sources::new(layers),
            generated_layer: None,
            ..self.input.clone()
        };
        let scenario = match self.full().read_with_own_lists(&input.sources) {
            Some(document) => input.build(Ok(document), origin),
            None => input.load(origin),
        };
        let scenario = Scenario {
            written_compare: self.written_compare.clone(),
            own_profiles: self.own_profiles.clone(),
            ..scenario?
        };
        match self.is_reduced() {
            true => scenario.reduced(&[]),
            false => Ok(scenario),
        }
    }
}

/// Loads a scenario that consists only of its own file.
fn load_layer(first: Layer, inputs: InputFiles) -> Result<Scenario, LoadError> {
    let origin = if is_demonstration(&first) {
        Origin::BuiltIn {
            is_changed: false,
            compare: None,
        }
    } else {
        Origin::File
    };
    ScenarioInput::new(first, inputs).load(origin)
}

impl ScenarioInput {
    fn new(first: Layer, inputs: InputFiles) -> Self {
        ScenarioInput {
            sources: Sources::new(vec![first]),
            generated_layer: None,
            inputs,
            selection: Selection::ALL,
            settings_files: None,
        }
    }

    /// Whether the scenario comes from [`Scenario::with_file`], so that its values have no positions.
    pub(crate) fn is_from_values(&self) -> bool {
        self.generated_layer.is_some()
    }

    /// Converts a problem to an error with its position in the file. A scenario built in code has no position to show.
    pub(super) fn resolve(&self, problem: Problem) -> LoadError {
        let mut error = problem.resolve(&self.sources);
        if self.is_from_values() {
            error.0.position = None;
            error.0.snippet = None;
        }
        error
    }

    fn load(self, origin: Origin<'_>) -> Result<Scenario, LoadError> {
        let document = ScenarioDocument::read(&self.sources, SchemaNode::root());
        self.build(document, origin)
    }

    /// Resolves the names and defaults of a document, and checks its cluster under each selected profile.
    pub(super) fn build(
        mut self,
        document: Result<ScenarioDocument<ScenarioFile>, Problem>,
        origin: Origin<'_>,
    ) -> Result<Scenario, LoadError> {
        let ScenarioDocument {
            file,
            root,
            notes,
            hidden,
        } = document.map_err(|problem| self.resolve(problem))?;

        let blueprint = Blueprint::new(file, root, &mut self.inputs, origin);
        let unused_arrivals = std::mem::take(&mut self.inputs.unused);
        let resolve = |problem| self.resolve(problem);
        let blueprint = blueprint.map_err(resolve)?;
        supported::check_properties(&blueprint).map_err(resolve)?;

        let mut cached_cluster = None;
        for profile in self.selection.among(&blueprint.compare) {
            let spec = blueprint.cluster(profile).map_err(resolve)?;
            cached_cluster = Some(Arc::new((profile.clone(), spec)));
        }

        Ok(Scenario {
            input: self,
            cached_cluster,
            load_notes: notes,
            hidden,
            unused_arrivals,
            written_compare: blueprint.listed.clone(),
            own_profiles: blueprint.compare.clone(),
            blueprint: Arc::new(blueprint),
            cells: Cells::default(),
            full: None,
        })
    }
}

/// Returns the hint for an unknown scenario name. It suggests the file `NAME.toml` if that exists, and the built-in
/// names that contain `name`, or else the most similar built-in name.
fn suggest_library_name(name: &str) -> Option<String> {
    let file = format!("{name}.toml");
    let names = || library().iter().map(|entry| entry.name);

    let mut similar: Vec<&str> = Vec::new();
    if name.len() >= NAME_PART_BYTES_MIN {
        let containing = names().filter(|known| known.contains(name));
        similar = containing.take(SUGGESTIONS_MAX).collect();
    }
    if similar.is_empty() {
        similar.extend(nearest(name, names()));
    }
    if Path::new(&file).is_file() {
        similar.insert(0, &file);
    }

    Some(match similar[..] {
        [] => "`isrlab list` shows all scenarios".into(),
        _ => format!("did you mean {}?", quoted_list(&similar)),
    })
}
