//! The finished runs of a sweep, on disk in the order in which they ended.
//!
//! Each run is one line of JSON, written by one call as soon as the run has ended. A killed sweep
//! resumes from the journal: an incomplete last line is removed, and its run is repeated.

use std::fs::File;
use std::io::{BufRead, BufReader, ErrorKind, Read, Seek, SeekFrom, Write};
use std::path::{Path, PathBuf};
use std::sync::{Mutex, PoisonError};

use super::record::RunRecord;
use crate::RunError;
use crate::folder::{Folder, open_member};

pub const JOURNAL: &str = "journal.jsonl";

/// A journal that is open for appending.
#[derive(Debug)]
pub struct Journal {
    path: PathBuf,
    /// The file and the length of its complete lines in bytes.
    file: Mutex<(File, u64)>,
}

impl Journal {
    /// Begins a journal; its first line identifies the sweep.
    pub fn create(folder: &Folder, header: &str) -> Result<Self, RunError> {
        let journal = Journal {
            path: folder.file(JOURNAL),
            file: Mutex::new((folder.create(JOURNAL)?, 0)),
        };
        journal.write_line(header.to_owned().into_bytes())?;
        Ok(journal)
    }

    /// Begins the journal of a shard; `None` if another worker has begun it.
    pub fn claim(path: &Path, header: &str) -> Result<Option<Self>, RunError> {
        let file = match File::create_new(path) {
            Err(error) if error.kind() == ErrorKind::AlreadyExists => return Ok(None),
            file => file.map_err(|source| RunError::results("create", path, source))?,
        };
        let journal = Journal {
            path: path.to_owned(),
            file: Mutex::new((file, 0)),
        };
        journal.write_line(header.into())?;
        Ok(Some(journal))
    }

    /// Passes every run to `visit`. Returns the length of the complete lines in bytes.
    pub fn read(
        path: &Path,
        header: &str,
        mut visit: impl FnMut(RunRecord) -> Result<(), RunError>,
    ) -> Result<u64, RunError> {
        let Some(mut file) = open_member(path)? else {
            return Ok(0);
        };
        let (mut length, mut number) = (0, 0);
        each_line(path, &mut file, |line| {
            number += 1;
            length += line.len() as u64 + 1;
            match number {
                1 if line == header.as_bytes() => Ok(()),
                1 => Err(damaged(path, number)),
                _ => visit(serde_json::from_slice(line).map_err(|_| damaged(path, number))?),
            }
        })?;
        Ok(length)
    }

    /// Returns the run number in the last complete line. Only the end of the file is read.
    pub fn last_run(path: &Path) -> Result<Option<usize>, RunError> {
        let Some(mut file) = open_member(path)? else {
            return Ok(None);
        };
        let failed = |source| RunError::io("read", path, source);
        let (length, mut tail_bytes) = (file.metadata().map_err(failed)?.len(), 4_096);
        loop {
            let mut end = Vec::new();
            file.seek(SeekFrom::Start(length.saturating_sub(tail_bytes)))
                .map_err(failed)?;
            file.read_to_end(&mut end).map_err(failed)?;
            if let [_unfinished, line, _earlier] =
                end.rsplitn(3, |byte| *byte == b'\n').collect::<Vec<_>>()[..]
            {
                return match serde_json::from_slice::<RunRecord>(line) {
                    Ok(record) => Ok(Some(record.run)),
                    Err(_) => Err(damaged(path, count_lines(path)? as u64)),
                };
            }
            if tail_bytes >= length {
                return Ok(None);
            }
            tail_bytes *= 8;
        }
    }

    /// Opens the journal of a killed sweep and passes every run in it to `accept`, which returns
    /// whether the run belongs to the sweep.
    pub fn resume(
        folder: &Folder,
        header: &str,
        mut accept: impl FnMut(RunRecord) -> bool,
    ) -> Result<Self, RunError> {
        let path = folder.file(JOURNAL);
        if open_member(&path)?.is_none() {
            return Journal::create(folder, header);
        }
        let mut file = File::options()
            .read(true)
            .write(true)
            .open(&path)
            .map_err(|source| RunError::io("open", &path, source))?;
        let mut line = 1;
        let length = Journal::read(&path, header, |record| {
            line += 1;
            if accept(record) {
                Ok(())
            } else {
                Err(damaged(&path, line))
            }
        })?;
        let truncated = file
            .set_len(length)
            .and_then(|()| file.seek(SeekFrom::Start(length)));
        truncated.map_err(|source| RunError::io("truncate", &path, source))?;
        let journal = Journal {
            path,
            file: Mutex::new((file, length)),
        };
        if length == 0 {
            journal.write_line(header.to_owned().into_bytes())?;
        }
        Ok(journal)
    }

    /// The number of runs in the journal of a folder.
    pub fn count(folder: &Path) -> Result<usize, RunError> {
        Ok(count_lines(&folder.join(JOURNAL))?.saturating_sub(1))
    }

    /// Appends a run. After an error the file has no partial line.
    pub fn append(&self, record: &RunRecord) -> Result<(), RunError> {
        self.write_line(serde_json::to_vec(record).expect("a record is plain data"))
    }

    fn write_line(&self, mut line: Vec<u8>) -> Result<(), RunError> {
        line.push(b'\n');
        let mut guard = self.file.lock().unwrap_or_else(PoisonError::into_inner);
        let (file, length) = &mut *guard;
        if let Err(source) = file.write_all(&line) {
            // If this fails, too, the first error is still the one to report.
            let _ = file.set_len(*length);
            let _ = file.seek(SeekFrom::Start(*length));
            return Err(RunError::results("write", &self.path, source));
        }
        *length += line.len() as u64;
        Ok(())
    }
}

/// Returns the error for an invalid line of a journal. `line` counts from 1.
pub fn damaged(path: &Path, line: u64) -> RunError {
    let problem = "is not as isrlab wrote it for this sweep; nothing was changed. Delete the file from this line on to \
                   keep the runs above it, or start again with --restart";
    RunError::input(path, Some(line), problem)
}

fn count_lines(path: &Path) -> Result<usize, RunError> {
    let Some(mut file) = open_member(path)? else {
        return Ok(0);
    };
    let mut lines = 0;
    each_line(path, &mut file, |_| {
        lines += 1;
        Ok(())
    })?;
    Ok(lines)
}

/// Passes every complete line to `visit`, without its newline.
fn each_line(
    path: &Path,
    file: &mut File,
    mut visit: impl FnMut(&[u8]) -> Result<(), RunError>,
) -> Result<(), RunError> {
    let (mut reader, mut line) = (BufReader::new(file), Vec::new());
    loop {
        line.clear();
        reader
            .read_until(b'\n', &mut line)
            .map_err(|source| RunError::io("read", path, source))?;
        match line.strip_suffix(b"\n") {
            Some(line) => visit(line)?,
            None => return Ok(()),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::super::record::RunOutcome;
    use super::*;

    fn record(run: usize) -> RunRecord {
        RunRecord {
            run,
            outcome: RunOutcome::Interrupted {
                reached_ns: 10u64.pow(run as u32),
            },
        }
    }

    fn resumed(folder: &Folder) -> Result<(Journal, Vec<RunRecord>), RunError> {
        let mut recovered = Vec::new();
        let journal = Journal::resume(folder, "{}", |record| {
            recovered.push(record);
            true
        })?;
        Ok((journal, recovered))
    }

    #[test]
    fn a_journal_cut_anywhere_keeps_its_whole_lines() {
        let directory = tempfile::tempdir().unwrap();
        let folder = Folder::open(directory.path()).unwrap();
        let journal = Journal::create(&folder, "{}").unwrap();
        let records: Vec<RunRecord> = [2, 0, 1].map(record).to_vec();
        records
            .iter()
            .for_each(|record| journal.append(record).unwrap());
        let path = folder.file(JOURNAL);
        let bytes = std::fs::read(&path).unwrap();
        for cut in 0..=bytes.len() {
            std::fs::write(&path, &bytes[..cut]).unwrap();
            let lines = bytes[..cut].iter().filter(|byte| **byte == b'\n').count();
            let complete_runs = lines.saturating_sub(1);
            let last = records[..complete_runs].last().map(|record| record.run);
            assert_eq!(Journal::last_run(&path).unwrap(), last, "cut at {cut}");
            let (journal, recovered) = resumed(&folder).unwrap();
            assert_eq!(recovered, records[..complete_runs], "cut at {cut}");
            journal.append(&record(9)).unwrap();
            let (_, recovered) = resumed(&folder).unwrap();
            assert_eq!(
                (recovered.len(), recovered.last()),
                (complete_runs + 1, Some(&record(9))),
                "cut at {cut}"
            );
            assert_eq!(Journal::count(directory.path()).unwrap(), complete_runs + 1);
        }
    }

    #[test]
    fn a_damaged_line_is_reported_and_nothing_is_lost() {
        let directory = tempfile::tempdir().unwrap();
        let folder = Folder::open(directory.path()).unwrap();
        for (text, wanted) in [
            ("{}\n{\"run\":\nnot whole\n", "line 2"),
            ("another sweep\n", "line 1"),
        ] {
            std::fs::write(folder.file(JOURNAL), text).unwrap();
            let message = resumed(&folder).unwrap_err().to_string();
            assert!(
                message.contains("journal.jsonl") && message.contains(wanted),
                "{message}"
            );
            assert_eq!(std::fs::read_to_string(folder.file(JOURNAL)).unwrap(), text);
        }
    }
}
