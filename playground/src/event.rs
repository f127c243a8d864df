//! One step in the page's list of events.

use isrlab_reports::narrator::Tone;
use serde::Serialize;

/// Something that happened in the run, in words.
#[derive(Serialize)]
pub(crate) struct Event {
    pub at: f64,
    pub summary: String,
    pub causes: Vec<String>,
    pub tone: Tone,
}
