//! Writes the folders of replays and sweeps. These types implement the output traits of
//! [`isrlab_runner`], which does the runs.

mod examples;
mod fuzz;
mod observer;
mod replay;
mod shrunk;
mod spool;
mod sweep;

pub use examples::record_shrunk_examples;
use isrlab_runner::RunError;
use isrlab_runner::folder::{FileEntry, Folder};
pub use replay::{folder_page, record, replay};
pub use shrunk::write_shrunk;
pub use sweep::SweepFiles;

/// Writes each figure from its file name and SVG text.
fn write_figures(
    folder: &Folder,
    figures: Vec<(String, String)>,
) -> Result<Vec<FileEntry>, RunError> {
    figures
        .iter()
        .map(|(name, svg)| folder.write(name, svg.as_bytes()))
        .collect()
}
