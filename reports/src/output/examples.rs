//! Adds shrunk examples to the folder of a search.

use std::path::Path;

use isrlab_runner::RunError;
use isrlab_runner::folder::{FileEntry, Folder, Manifest};

use crate::fuzz_report::{RESULTS_FILE, SearchResults};
use crate::story::ShrunkFiles;

/// Writes the results again, and lists the files of their shrunk examples in the manifest.
///
/// # Errors
/// If a file cannot be written.
pub fn record_shrunk_examples(
    folder: &Folder,
    manifest: &mut Manifest,
    results: &SearchResults,
) -> Result<(), RunError> {
    let examples = results.found.iter().flat_map(|found| &found.examples);
    let mut entries = vec![folder.write(RESULTS_FILE, results.to_json().as_bytes())?];
    for shrunk in examples.flat_map(|example| &example.shrunk) {
        let page = ShrunkFiles::page_of(Path::new(&shrunk.file));
        // They have no digest, so that users can edit them.
        entries.extend([shrunk.file.as_str(), &page.to_string_lossy()].map(FileEntry::planned));
    }
    (manifest.files).retain(|old| entries.iter().all(|new| new.file != old.file));
    manifest.files.extend(entries);
    manifest.write(folder)
}
