//! Ctrl-C: the first asks the run to stop, the second ends the process.

use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, LazyLock};

/// Catches SIGINT and SIGTERM, and returns the flag that they set.
pub fn catch() -> Arc<AtomicBool> {
    static STOP: LazyLock<Arc<AtomicBool>> = LazyLock::new(install_handler);
    Arc::clone(&STOP)
}

pub fn is_caught() -> bool {
    catch().load(Ordering::Relaxed)
}

fn install_handler() -> Arc<AtomicBool> {
    let stop = Arc::new(AtomicBool::new(false));
    let handler_stop = Arc::clone(&stop);
    let installed = ctrlc::set_handler(move || {
        if handler_stop.swap(true, Ordering::Relaxed) {
            std::process::exit(isrlab_runner::ExitCode::Inconclusive as i32);
        }
        crate::output::note("stopping; press Ctrl-C again to exit immediately");
    });
    if let Err(error) = installed {
        crate::output::note(&format!("note: Ctrl-C will exit immediately: {error}"));
    }
    stop
}
