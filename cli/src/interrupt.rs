//! Ctrl-C: the first asks the run to stop, the second ends the process. The end of the parent process can end it too.

use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, LazyLock};

use isrlab_runner::Control;

/// The flag that the first signal sets. The first use of this static installs the signal handler.
static STOP: LazyLock<Arc<AtomicBool>> = LazyLock::new(|| {
    let installed = ctrlc::set_handler(|| {
        let was_stopping = STOP.swap(true, Ordering::Relaxed);
        if was_stopping {
            std::process::exit(isrlab_runner::ExitCode::Inconclusive as i32);
        }
        crate::output::note("stopping; press Ctrl-C again to exit immediately");
    });
    if let Err(error) = installed {
        crate::output::note(&format!("note: Ctrl-C will exit immediately: {error}"));
    }
    Arc::default()
});

/// Catches SIGINT and SIGTERM, and returns the flag that they set.
pub(crate) fn catch() -> Arc<AtomicBool> {
    Arc::clone(&STOP)
}

/// Returns a control that stops at a signal, for work that shows no progress.
pub(crate) fn control() -> Control<'static> {
    Control::without_progress(&STOP)
}

/// Whether a signal has arrived. The first call starts to catch them.
pub(crate) fn is_caught() -> bool {
    STOP.load(Ordering::Relaxed)
}

/// Ends the process when standard input closes. If that is a pipe from the parent, this process cannot outlive it.
pub(crate) fn exit_with_input() {
    std::thread::spawn(|| {
        let _ = std::io::copy(&mut std::io::stdin(), &mut std::io::sink());
        std::process::exit(isrlab_runner::ExitCode::Inconclusive as i32)
    });
}
