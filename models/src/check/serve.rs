//! `isrlab explore`.

use std::io::Write;

use super::args::ExploreArgs;
use super::exit;

/// Serves the first model that the settings describe to a browser; returns only on an error, with the exit
/// code.
pub fn explore(args: &ExploreArgs, progress: &mut dyn Write) -> u8 {
    let served = (args.check.models)(&args.values()).and_then(|models| {
        let model = models.first().ok_or("these settings describe no model")?.checker.model();
        let title = model.name();
        let mut ready = |address| {
            let _ = writeln!(progress, "exploring {title} at http://{address}/ (stop with Ctrl-C)");
            let _ = progress.flush();
        };
        model.serve(args.port, &mut ready).map_err(|error| error.to_string())
    });
    match served {
        Ok(()) => exit::OK,
        Err(error) => {
            let _ = writeln!(progress, "error: {error}");
            exit::USAGE
        }
    }
}
