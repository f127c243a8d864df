//! Buffers the rows of one run and one table until all earlier runs are written.

use std::io::{Read, Seek, Write};
use std::path::PathBuf;

use isrlab_runner::RunError;
use tempfile::SpooledTempFile;

use crate::table::{Chunk, CsvFile};

/// A spool with more bytes than this moves to an anonymous temporary file.
const MEMORY_MAX: usize = 256 * 1024;

pub struct Spool {
    /// The folder for the temporary file; `None` for the system's temporary folder.
    folder: Option<PathBuf>,
    buffer: Option<SpooledTempFile>,
    /// The number of rows in `buffer`.
    rows: u64,
}

impl Spool {
    pub fn new(folder: Option<PathBuf>) -> Self {
        Spool {
            folder,
            buffer: None,
            rows: 0,
        }
    }

    pub fn push(&mut self, chunk: &Chunk) -> Result<(), RunError> {
        if chunk.rows == 0 {
            return Ok(());
        }
        let folder = &*self.folder.get_or_insert_with(std::env::temp_dir);
        let buffer = self
            .buffer
            .get_or_insert_with(|| tempfile::spooled_tempfile_in(MEMORY_MAX, folder));
        self.rows += chunk.rows;
        buffer
            .write_all(&chunk.bytes)
            .map_err(|source| RunError::results("write a temporary file in", folder, source))
    }

    /// Moves all rows to the end of a file.
    pub fn drain_to(&mut self, target: &mut CsvFile) -> Result<(), RunError> {
        let Some(mut buffer) = self.buffer.take() else {
            return Ok(());
        };
        let failed = |source| RunError::io("read back temporary rows for", target.path(), source);
        buffer.rewind().map_err(failed)?;
        target.append_from(&mut buffer as &mut dyn Read, std::mem::take(&mut self.rows))
    }
}
