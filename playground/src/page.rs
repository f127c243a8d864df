//! Assembles the HTML page from the files in `web/`.

use isrlab_reports::document::html::{PAGE_SCRIPT, PageTemplate};
use maud::{PreEscaped, html};

/// The content of `worker.js`, which [`Backend::Wasm`] needs.
pub const WORKER: &str = include_str!("../web/worker.js");

/// Every page is a copy of the library, so it includes the licence.
const PREACT: &str = concat!(
    "/* Preact\n",
    include_str!("../web/vendor/preact.LICENSE"),
    "*/\n",
    include_str!("../web/vendor/preact.min.js")
);

/// The place where the page's simulations run.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Backend {
    /// In `isrlab play`, which serves the page.
    Server,
    /// In the browser. `isrlab.wasm` and `worker.js` must be next to the page.
    Wasm,
}

/// Returns the HTML of a page that opens the scenario `name` with the TOML `text`.
///
/// If both are empty, the page opens a healthy cluster of three brokers.
pub fn page(backend: Backend, name: &str, text: &str) -> String {
    let (backend, extra_policy) = match backend {
        Backend::Server => ("server", "; connect-src 'self'"),
        Backend::Wasm => (
            "wasm",
            " 'wasm-unsafe-eval'; connect-src 'self'; worker-src 'self'",
        ),
    };
    let frame = PageTemplate {
        kind: "play",
        title: "isrlab play".to_owned(),
        header: html! {
            label.scenario { "Scenario " select #scenario {} }
            span #comparison {
                span #versions {}
                label { input #side-by-side type="checkbox"; "side by side" }
            }
            button #undo type="button" title="Undo (Ctrl+Z)" { "Undo" }
            button #redo type="button" title="Redo (Ctrl+Shift+Z)" { "Redo" }
        },
        main: html! {
            div #start data-backend=(backend) data-name=(name) data-text=(text) {}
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
    frame.page()
}
