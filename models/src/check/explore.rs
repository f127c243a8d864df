//! A model whose type is not known, and `isrlab explore`.

use std::io::Write;
use std::net::SocketAddr;

use super::args::ExploreArgs;
use super::exit;
use crate::checker::fast::{self, SavedSearches};
use crate::checker::{self, Checkable, ExploreError, Options, Progress, Report};
use crate::trace::Trace;

/// What a check does with a model of any type.
pub trait AnyModel: 'static {
    fn name(&self) -> String;
    fn claim_names(&self) -> Vec<&'static str>;
    fn search(&self, options: &Options, progress: &mut dyn FnMut(&Progress)) -> Report;
    fn resume(
        &self,
        options: &Options,
        saved: &mut SavedSearches,
        progress: &mut dyn FnMut(&Progress),
    ) -> Result<Report, String>;
    fn as_scenario(&self, counterexample: &Trace) -> Result<String, String>;
    /// Serves the model until the process ends.
    fn serve(&self, port: u16, ready: &mut dyn FnMut(SocketAddr)) -> Result<(), ExploreError>;
}

impl<M: Checkable> AnyModel for M {
    fn name(&self) -> String {
        self.title()
    }

    fn claim_names(&self) -> Vec<&'static str> {
        self.claims().iter().map(|claim| claim.name).collect()
    }

    fn search(&self, options: &Options, progress: &mut dyn FnMut(&Progress)) -> Report {
        checker::check(self, options, progress)
    }

    fn resume(
        &self,
        options: &Options,
        saved: &mut SavedSearches,
        progress: &mut dyn FnMut(&Progress),
    ) -> Result<Report, String> {
        fast::resume(self, options, saved, progress)
    }

    fn as_scenario(&self, counterexample: &Trace) -> Result<String, String> {
        self.scenario(counterexample)
    }

    fn serve(&self, port: u16, ready: &mut dyn FnMut(SocketAddr)) -> Result<(), ExploreError> {
        checker::explore(self.clone(), port, ready)
    }
}

/// Serves the first model that the settings describe to a browser; returns only on an error, with the exit
/// code.
pub fn explore(args: &ExploreArgs, progress: &mut dyn Write) -> u8 {
    let served = (args.check.models)(&args.values()).and_then(|models| {
        let model = models.first().ok_or("these settings describe no model")?;
        let title = model.model.name();
        let mut ready = |address| {
            let _ = writeln!(progress, "exploring {title} at http://{address}/ (stop with Ctrl-C)");
            let _ = progress.flush();
        };
        model.model.serve(args.port, &mut ready).map_err(|error| error.to_string())
    });
    match served {
        Ok(()) => exit::OK,
        Err(error) => {
            let _ = writeln!(progress, "error: {error}");
            exit::USAGE
        }
    }
}
