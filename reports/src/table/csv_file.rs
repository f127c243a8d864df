//! Appends rows to CSV files, and computes their digests for the manifest.

use std::fs::File;
use std::io::{self, Read, Seek, SeekFrom, Write};
use std::path::{Path, PathBuf};

use isrlab_runner::folder::{FileEntry, Folder, Hashed};
use isrlab_runner::{Plan, RunError};

use super::{Chunk, Column, Rows, Table, Writer, omitted_columns, plan_columns};

/// A CSV file that never ends in a partial row, even after a failed write.
#[derive(Debug)]
pub struct CsvFile {
    name: String,
    path: PathBuf,
    file: Hashed<Target>,
    /// The number of bytes in complete rows, including the header.
    length: u64,
    rows: u64,
}

/// A file, or a sink if only the digest is needed.
#[derive(Debug)]
struct Target(Option<File>);

impl Write for Target {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.0
            .as_mut()
            .map_or(Ok(bytes.len()), |file| file.write(bytes))
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

impl CsvFile {
    /// Creates `name.csv` and writes its header. Without a folder, only the digest is computed.
    pub fn create(
        folder: Option<&Folder>,
        name: &str,
        columns: &[Column],
    ) -> Result<Self, RunError> {
        let name = format!("{name}.csv");
        let path = folder.map_or_else(PathBuf::new, |folder| folder.file(&name));
        let target = Target(folder.map(|folder| folder.create(&name)).transpose()?);
        let mut file = CsvFile {
            path,
            name,
            file: Hashed::new(target),
            length: 0,
            rows: 0,
        };
        file.append_from(&mut Rows::header(columns).as_slice(), 0)?;
        Ok(file)
    }

    /// Appends complete rows. If that fails, the file is truncated to its previous length.
    pub fn append_from(&mut self, bytes: &mut dyn Read, rows: u64) -> Result<(), RunError> {
        match io::copy(bytes, &mut self.file) {
            Ok(length) => {
                self.length += length;
                self.rows += rows;
                Ok(())
            }
            Err(source) => {
                if let Some(file) = &mut self.file.inner().0 {
                    // If this fails too, the first error is still the one to report.
                    let _ = file.set_len(self.length);
                    let _ = file.seek(SeekFrom::Start(self.length));
                }
                Err(RunError::results("write", &self.path, source))
            }
        }
    }

    pub fn push(&mut self, chunk: &Chunk) -> Result<(), RunError> {
        self.append_from(&mut chunk.bytes.as_slice(), chunk.rows)
    }

    pub fn path(&self) -> &Path {
        &self.path
    }

    /// Returns the file's entry for the manifest.
    pub fn entry(&self) -> FileEntry {
        FileEntry {
            file: self.name.clone(),
            rows: Some(self.rows),
            sha256: Some(self.file.digest()),
        }
    }
}

/// A buffered CSV file of one table.
pub struct TableFile<T: Table> {
    writer: Writer<T>,
    file: CsvFile,
}

impl<T: Table> TableFile<T> {
    /// Creates the file. `has_seed` adds the column `seed`, for tables whose rows belong to one
    /// run.
    pub fn create(folder: Option<&Folder>, plan: &Plan, has_seed: bool) -> Result<Self, RunError> {
        let (omit, columns) = (omitted_columns(plan), plan_columns::<T>(plan, has_seed));
        Ok(TableFile {
            writer: Writer::new(&omit),
            file: CsvFile::create(folder, T::NAME, &columns)?,
        })
    }

    /// Adds a row that begins with the fields of [`identity_columns`](super::identity_columns).
    pub fn push(&mut self, identity: &[String], row: &T::Row<'_>) -> Result<(), RunError> {
        self.writer.push_of(identity, row);
        if self.writer.rows().buffered_bytes() > 32 * 1024 {
            self.flush()
        } else {
            Ok(())
        }
    }

    pub fn flush(&mut self) -> Result<(), RunError> {
        self.file.push(&self.writer.rows().take())
    }

    pub fn entry(&self) -> FileEntry {
        self.file.entry()
    }
}

#[cfg(all(test, target_os = "linux"))]
mod tests {
    use super::*;

    #[test]
    fn a_full_disk_is_reported() {
        let target = Target(Some(File::options().write(true).open("/dev/full").unwrap()));
        let (name, path) = ("x.csv".to_owned(), PathBuf::from("/dev/full"));
        let mut file = CsvFile {
            name,
            path,
            file: Hashed::new(target),
            length: 0,
            rows: 0,
        };
        let error = file
            .push(&Chunk {
                bytes: b"a\r\n".to_vec(),
                rows: 1,
            })
            .unwrap_err()
            .to_string();
        assert!(error.starts_with("failed to write /dev/full: "), "{error}");
        assert!(
            error.contains("every row in the CSV files is whole"),
            "{error}"
        );
    }
}
