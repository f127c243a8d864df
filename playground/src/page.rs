//! Assembles the HTML page from the files in `web/`.

use isrlab_reports::document::html::{PAGE_SCRIPT, PageTemplate};
use isrlab_runner::folder::digest;
use isrlab_scenarios::{InputFile, LoadError, Scenario, Selection};
use itertools::Itertools;
use maud::{PreEscaped, html};

use crate::{DEFAULT_SCENARIO, PROFILES_MAX};

/// The content of `worker.js`, which [`Backend::Wasm`] needs.
pub const WORKER: &str = include_str!("../web/worker.js");

/// The Preact library. Every page contains a copy, so it includes the licence.
const PREACT: &str = concat!(
    "/* Preact\n",
    include_str!("../web/vendor/preact.LICENSE"),
    "*/\n",
    include_str!("../web/vendor/preact.min.js")
);

/// The place where the page's simulations run.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Backend {
    /// The simulations run in `isrlab play`, which serves the page.
    Server,
    /// The simulations run in the browser. `isrlab.wasm` and `worker.js` must be next to the page.
    Wasm,
}

/// The scenario that a page opens unless its address has one. The default is an empty text.
#[derive(Debug, Default)]
pub struct OpeningScenario {
    /// The name in the page's list of scenarios, or else the name of the file without its folder.
    name: String,
    title: String,
    is_listed: bool,
    text: String,
    /// The profiles to run. If there are none, the page chooses among those of the text.
    profiles: Vec<String>,
    /// The input files, as the command read them. The page cannot make it read others.
    pub(crate) files: Vec<InputFile>,
    /// Identifies `files`; `None` if there are none. Another scenario may mean other files by the same names, so only
    /// a request with this digest gets them.
    pub(crate) files_digest: Option<String>,
    pub(crate) allows_outside_files: bool,
    /// Tells the user which of the selected profiles the page leaves out.
    pub notes: Vec<String>,
}

impl OpeningScenario {
    /// Opens `scenario`. Its overrides become part of the text, so edits, links and saved files keep them.
    /// With `shows_all`, the page runs all selected profiles that fit, and not only the first and the last.
    ///
    /// # Errors
    /// If the overrides cannot be written as TOML.
    pub fn of(scenario: &Scenario, shows_all: bool) -> Result<Self, LoadError> {
        let mut start = OpeningScenario {
            name: format!("{}.toml", scenario.name()),
            title: scenario.title().to_owned(),
            text: scenario.source_text().to_owned(),
            files: scenario.inputs().to_vec(),
            files_digest: (!scenario.inputs().is_empty())
                .then(|| digest(to_json(scenario.inputs()).as_bytes())),
            allows_outside_files: scenario.allows_outside_files(),
            ..OpeningScenario::default()
        };

        // The first layer is the scenario's own text.
        let mut profiles = scenario.selected();
        if scenario.layers().len() > 1 {
            // A text cannot have a setting of `--properties` that one of its profiles lacks. Older ones come first.
            start.text = loop {
                let selection = Selection::Given(profiles.to_vec());
                match (scenario.clone().select(selection).merged_text(), profiles) {
                    (Err(_), [first, rest @ ..]) if !rest.is_empty() => {
                        start.notes.push(format!(
                            "the playground leaves out {}, because only some profiles have all settings of --properties",
                            first.name()
                        ));
                        profiles = rest;
                    }
                    (text, _) => break text?,
                }
            };
        } else if scenario.is_built_in() {
            start.name = scenario.name().to_owned();
            start.is_listed = true;
        } else if start.text == DEFAULT_SCENARIO && scenario.name() == "mine" {
            start.name.clear();
            start.is_listed = true;
        }

        if shows_all {
            let mut names = profiles.iter().map(|profile| profile.name().to_owned());
            start.profiles = names.by_ref().take(PROFILES_MAX).collect();
            if names.len() > 0 {
                let others = names.join(", ");
                start.notes.push(format!("the playground shows {PROFILES_MAX} profiles at a time; its menus also have {others}"));
            }
        }
        Ok(start)
    }
}

/// Returns the name and the text of each file.
fn to_json(files: &[InputFile]) -> String {
    let pairs = files.iter().map(|file| (&file.name, &*file.text));
    serde_json::json!(pairs.collect_vec()).to_string()
}

/// Returns the HTML of the page.
pub fn page(backend: Backend, start: &OpeningScenario) -> String {
    // Without a server, the page holds the input files.
    let files = (backend == Backend::Wasm).then(|| to_json(&start.files));

    // Each backend needs its own additions to the page's Content Security Policy.
    let (backend, extra_policy) = match backend {
        Backend::Server => ("server", "; connect-src 'self'"),
        Backend::Wasm => (
            "wasm",
            " 'wasm-unsafe-eval'; connect-src 'self'; worker-src 'self'",
        ),
    };

    let template = PageTemplate {
        kind: "play",
        title: "isrlab play".to_owned(),
        header: html! {
            label.scenario { "Scenario " select #scenario autocomplete="off" {} }
            span #comparison {
                span #profiles {}
                label { input #side-by-side type="checkbox" autocomplete="off"; "side by side" }
            }
            button #undo type="button" title="Undo (Ctrl+Z)" { "Undo" }
            button #redo type="button" title="Redo (Ctrl+Shift+Z)" { "Redo" }
        },
        main: html! {
            div #start data-backend=(backend) data-name=(start.name) data-title=(start.title) data-listed[start.is_listed]
                data-files=[files] data-files-digest=[&start.files_digest]
                data-text=(start.text) data-profiles=(start.profiles.join(" ")) {}
            (PreEscaped(include_str!("../web/play.html")))
        },
        style: concat!(
            include_str!("../web/play.css"),
            include_str!("../web/drawing.css")
        ),
        scripts: &[
            PAGE_SCRIPT,
            PREACT,
            include_str!("../web/format.js"),
            include_str!("../web/backend.js"),
            include_str!("../web/fault-actions.js"),
            include_str!("../web/cluster-state.js"),
            include_str!("../web/layout.js"),
            include_str!("../web/drawing.js"),
            include_str!("../web/clips.js"),
            include_str!("../web/figures.js"),
            include_str!("../web/controls.js"),
            include_str!("../web/fault-editor.js"),
            include_str!("../web/share-link.js"),
            include_str!("../web/earlier-edits.js"),
            include_str!("../web/work.js"),
            include_str!("../web/simulation.js"),
            include_str!("../web/messages.js"),
            include_str!("../web/scenario-tab.js"),
            include_str!("../web/story.js"),
            include_str!("../web/play.js"),
        ],
        extra_policy,
    };
    template.page()
}
