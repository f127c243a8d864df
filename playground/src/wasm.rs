//! The WebAssembly exports. `web/worker.js` calls `alloc`, writes a request, calls `respond`, and reads the response.
// The lint counts `no_mangle` and `extern` blocks as unsafe code.
#![allow(unsafe_code)]

use std::sync::atomic::AtomicBool;
use std::sync::{Mutex, PoisonError};

use isrlab_runner::Control;

#[link(wasm_import_module = "page")]
unsafe extern "C" {
    /// Tells the page how much of the run is done, from 0 to 100.
    safe fn progress(percent: u32);
}

/// Holds the request, then the response.
static BUFFER: Mutex<Vec<u8>> = Mutex::new(Vec::new());

/// Reserves memory for a request and returns its address.
#[unsafe(no_mangle)]
pub extern "C" fn alloc(bytes: usize) -> *const u8 {
    let mut buffer = BUFFER.lock().unwrap_or_else(PoisonError::into_inner);
    *buffer = vec![0; bytes];
    buffer.as_ptr()
}

/// Replaces the request with its response, and returns the length in bytes.
#[unsafe(no_mangle)]
pub extern "C" fn respond() -> usize {
    let mut buffer = BUFFER.lock().unwrap_or_else(PoisonError::into_inner);
    let request = String::from_utf8_lossy(&buffer).into_owned();
    let control = Control {
        stop: &AtomicBool::new(false),
        progress: &|done| progress(crate::percent_done(done)),
    };
    let threads = 1;
    *buffer = crate::respond(&request, threads, control).into_bytes();
    buffer.len()
}

/// Returns the address of the response, which is UTF-8 JSON. Call it after `respond`.
#[unsafe(no_mangle)]
pub extern "C" fn response_ptr() -> *const u8 {
    BUFFER
        .lock()
        .unwrap_or_else(PoisonError::into_inner)
        .as_ptr()
}
