//! Assembles the HTML page from the files in `web/`.

use isrlab_reports::document::html::{PAGE_SCRIPT, PageTemplate};
use isrlab_scenarios::{LoadError, Scenario};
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

/// The scenario that a page opens. The default is a healthy cluster of three brokers.
#[derive(Debug, Default)]
pub struct OpeningScenario {
    /// The scenario's name; empty if `isrlab replay NAME` would run something else.
    name: String,
    /// The scenario's TOML; empty for a built-in scenario, which the page opens by its name.
    text: String,
    /// The profiles to run. If there are none, the page chooses among those of the text.
    profiles: Vec<String>,
}

impl OpeningScenario {
    /// Opens `scenario`. Its overrides become part of the text, so edits, links and saved files keep them.
    /// With `shows_all`, the page runs all selected profiles, and not only the first and the last.
    ///
    /// # Errors
    /// If there are too many profiles, or no single text describes the runs under all of them.
    pub fn of(scenario: &Scenario, shows_all: bool) -> Result<Self, LoadError> {
        let mut start = OpeningScenario::default();
        if shows_all {
            start.profiles = scenario
                .selected()
                .iter()
                .map(|profile| profile.name().to_owned())
                .collect();
        }
        if start.profiles.len() > PROFILES_MAX {
            let message = format!("the playground shows at most {PROFILES_MAX} profiles");
            return Err(LoadError::in_file("--profile", message, None));
        }

        // The first layer is the scenario's own text. The default scenario needs neither a name nor a text.
        let has_overrides = scenario.layers().len() > 1;
        if has_overrides {
            start.text = scenario.merged_text()?;
        } else if scenario.is_built_in() {
            start.name = scenario.name().to_owned();
        } else if scenario.source_text() != DEFAULT_SCENARIO {
            start.name = scenario.name().to_owned();
            start.text = scenario.source_text().to_owned();
        }
        Ok(start)
    }
}

/// Returns the HTML of the page.
pub fn page(backend: Backend, start: &OpeningScenario) -> String {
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
            label.scenario { "Scenario " select #scenario {} }
            span #comparison {
                span #profiles {}
                label { input #side-by-side type="checkbox"; "side by side" }
            }
            button #undo type="button" title="Undo (Ctrl+Z)" { "Undo" }
            button #redo type="button" title="Redo (Ctrl+Shift+Z)" { "Redo" }
        },
        main: html! {
            div #start data-backend=(backend) data-name=(start.name) data-text=(start.text) data-profiles=(start.profiles.join(" ")) {}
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
            include_str!("../web/play.js"),
        ],
        extra_policy,
    };
    template.page()
}
