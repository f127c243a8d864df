//! Broker logs, plain or compressed, and their summary.
#![no_main]

use isrlab_logs::{Logs, Summary};

libfuzzer_sys::fuzz_target!(|bytes: &[u8]| {
    reader_fuzzing::with_file(bytes, |files| {
        if let Ok(logs) = Logs::read(files) {
            Summary::of(&logs.history);
        }
    });
});
