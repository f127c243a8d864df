//! The simulator as a WebAssembly module: the page writes a question into its memory and reads the answer there.
// A function that a browser calls has a name that nothing else may have, which the lint calls unsafe.
#![allow(unsafe_code)]

use isrlab_runner::{Control};
use std::sync::atomic::AtomicBool;
use std::sync::{Mutex, PoisonError};

#[link(wasm_import_module = "page")]
unsafe extern "C" {
    safe fn progress(percent: u32);
}

/// The question, then its answer.
static TEXT: Mutex<Vec<u8>> = Mutex::new(Vec::new());

/// Reserves memory for a question and returns its address.
#[unsafe(no_mangle)]
pub extern "C" fn room(bytes: usize) -> *const u8 {
    let mut text = TEXT.lock().unwrap_or_else(PoisonError::into_inner);
    *text = vec![0; bytes];
    text.as_ptr()
}

/// Replaces the question by its answer and returns the length in bytes.
#[unsafe(no_mangle)]
pub extern "C" fn answer() -> usize {
    let mut text = TEXT.lock().unwrap_or_else(PoisonError::into_inner);
    let question = String::from_utf8_lossy(&text).into_owned();
    let control = Control { stop: &AtomicBool::new(false), progress: &|done| progress(crate::percent(done)) };
    *text = crate::answer(&question, control).into_bytes();
    text.len()
}

/// Returns the address of the answer.
#[unsafe(no_mangle)]
pub extern "C" fn place() -> *const u8 {
    TEXT.lock().unwrap_or_else(PoisonError::into_inner).as_ptr()
}
