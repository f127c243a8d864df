//! The page itself.

use isrlab_reports::document::html::{FIGURE, Frame, PAGE};
use maud::{PreEscaped, html};

/// Runs the module beside the page, so that the page stays alive.
pub const WORKER: &str = include_str!("../web/worker.js");
const TEXT: &str = include_str!("../web/text.js");
const ACTS: &str = include_str!("../web/acts.js");
const CLUSTER: &str = include_str!("../web/cluster.js");
const SCRIPT: &str = include_str!("../web/play.js");
const STYLE: &str = include_str!("../web/play.css");
const MAIN: &str = include_str!("../web/play.html");

/// Who answers the page's questions.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Backend {
    /// `isrlab play`, at the address `answer`.
    Server,
    /// The module `isrlab.wasm`, in the worker `worker.js`.
    Module,
}

/// The page. It first shows the scenario `name` with this text; both may be empty.
pub fn page(backend: Backend, name: &str, text: &str) -> String {
    let (backend, allows) = match backend {
        Backend::Server => ("server", "; connect-src 'self'"),
        Backend::Module => ("module", " 'wasm-unsafe-eval'; connect-src 'self'; worker-src 'self'"),
    };
    let frame = Frame {
        kind: "play",
        title: "isrlab play".to_owned(),
        header: html! {
            label.scenario { "Scenario " select #scenario {} }
            button #undo type="button" title="Undo (Ctrl+Z)" { "Undo" }
            button #redo type="button" title="Redo (Ctrl+Shift+Z)" { "Redo" }
        },
        main: html! {
            div #start data-backend=(backend) data-name=(name) data-text=(text) {}
            (PreEscaped(MAIN))
        },
        style: STYLE,
        scripts: &[PAGE, FIGURE, TEXT, ACTS, CLUSTER, SCRIPT],
        allows,
    };
    frame.page()
}
