//! Writes the folders of replays and sweeps. These types implement the output traits of
//! [`isrlab_runner`], which does the runs.

mod dataset;
mod examples;
mod fuzz;
mod observer;
mod replay;
mod shrunk;
mod spool;
mod sweep;

pub use dataset::check_dataset;
pub use examples::record_shrunk_examples;
use isrlab_runner::RunError;
use isrlab_runner::folder::{FileEntry, Folder};
pub use replay::{folder_page, record, replay};
pub use shrunk::write_shrunk;
pub use sweep::SweepFiles;

/// Writes each figure as SVG and, with the feature `png`, as PNG.
fn write_figures(
    folder: &Folder,
    figures: Vec<(String, String)>,
) -> Result<Vec<FileEntry>, RunError> {
    let mut files = Vec::new();
    for (name, svg) in figures {
        files.push(folder.write(&name, svg.as_bytes())?);
        #[cfg(feature = "png")]
        {
            let name = name.replace(".svg", ".png");
            let png = crate::figure::svg_to_png(&svg).map_err(|reason| {
                RunError::io("draw", &folder.file(&name), std::io::Error::other(reason))
            })?;
            files.push(folder.write(&name, &png)?);
        }
    }
    Ok(files)
}
