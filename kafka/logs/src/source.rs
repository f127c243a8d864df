//! Finds log files in folders, and decompresses and decodes them.
//!
//! A small compressed file can expand to an enormous size. So a decoder has an *allowance* of bytes: its input raises
//! the allowance, its output lowers it, and reading fails when none is left.

use std::cell::Cell;
use std::fs::File;
use std::io::{self, BufRead, BufReader, Read};
use std::path::{Path, PathBuf};
use std::rc::Rc;

use encoding_rs_io::DecodeReaderBytes;
use flate2::read::MultiGzDecoder;
use itertools::Itertools;

use super::Error;
use super::pattern::Matches;
use super::time::Time;
use super::unwrap::{JOINED_MAX, unwrap_lines};

const BUFFER_BYTES: usize = 256 * 1024;
/// A compressed file may expand to this multiple of its size, plus [`EXPANSION_BYTES_FREE`].
const EXPANSION_MAX: u64 = 200;
/// Any compressed file may expand to this size, so a small and repetitive log is not refused.
const EXPANSION_BYTES_FREE: u64 = 64 * 1024 * 1024;
/// The levels of subfolders that are searched.
const DEPTH_MAX: usize = 8;
/// Parts of the names of files that lie beside a broker's logs or data, and say nothing about replication.
const OTHER_FILES: [&str; 13] = [
    "gc.log",
    "kafka-request.log",
    "kafka-authorizer.log",
    "log-cleaner.log",
    "zookeeper.log",
    "connect.log",
    "mirror-maker.log",
    "offset-checkpoint",
    "leader-epoch-checkpoint",
    "bootstrap.checkpoint",
    "meta.properties",
    "partition.metadata",
    "quorum-state",
];

/// Replaces each folder in `paths` by the logs in it and in its subfolders, in order of name. Adds the
/// unknown files that hold no log to `skipped`.
///
/// # Errors
/// If a folder cannot be listed, or has no log.
pub(crate) fn log_files(
    paths: &[PathBuf],
    skipped: &mut Vec<PathBuf>,
) -> Result<Vec<PathBuf>, Error> {
    let mut files = Vec::new();
    for path in paths {
        if path == Path::new("-") || !path.is_dir() {
            files.push(path.clone());
            continue;
        }
        let found = files_in(path, DEPTH_MAX)?.into_iter().sorted();
        let (logs, others): (Vec<_>, _) = found.partition(|file| is_log(file));
        if logs.is_empty() {
            return Err(Error::Folder(path.clone()));
        }
        files.extend(logs);
        skipped.extend(others);
    }
    Ok(files)
}

/// Returns the files in a folder and in `depth` levels of subfolders, except for Kafka's other files.
///
/// Skips pipes, which would block, and links to folders, which can form a cycle.
fn files_in(folder: &Path, depth: usize) -> Result<Vec<PathBuf>, Error> {
    let failed = |source| Error::Read {
        path: folder.to_owned(),
        source,
    };

    let mut files = Vec::new();
    for entry in folder.read_dir().map_err(failed)? {
        let entry = entry.map_err(failed)?;
        let path = entry.path();
        let name = entry.file_name();
        if entry.file_type().map_err(failed)?.is_dir() {
            // The root of a volume has this folder, and only the superuser may list it.
            if depth > 0 && name != "lost+found" {
                files.extend(files_in(&path, depth - 1)?);
            }
        } else if !is_other_file(&name.to_string_lossy()) && path.is_file() {
            files.push(path);
        }
    }
    Ok(files)
}

/// Whether a name is one of [`OTHER_FILES`], or belongs to a data segment, which is named by an offset of 20 digits.
fn is_other_file(name: &str) -> bool {
    let starts_word = |(at, _)| !name[..at].ends_with(char::is_alphanumeric);
    name.bytes().take_while(u8::is_ascii_digit).count() == 20
        || OTHER_FILES
            .iter()
            .any(|other| name.match_indices(other).any(starts_word))
}

/// Whether a file is named like `server.log.1.gz`, or its start has a line with a level, and a time or an event.
fn is_log(path: &Path) -> bool {
    let name = path.file_name().unwrap_or_default().to_string_lossy();
    let mut is_found = name.contains(".log");
    // The report of an earlier run quotes log lines.
    if !is_found
        && !name.ends_with(".html")
        && let Ok(file) = open(path)
    {
        // An error only ends the search. If the file is a log, reading it reports the error.
        let _ = unwrap_lines(&mut file.take(JOINED_MAX as u64), &mut |line| {
            let Matches {
                level,
                pattern,
                position,
                ..
            } = Matches::of(line.text);
            is_found = level.is_some()
                && !line.is_damaged
                && (pattern.is_some() || Time::of_line(line.text, position, line.time).is_some());
            if is_found {
                Err(io::ErrorKind::Other.into())
            } else {
                Ok(())
            }
        });
    }
    is_found
}

/// Opens a file, or standard input for `-`; compressed files are recognised by their magic bytes.
pub(super) fn open(path: &Path) -> Result<impl BufRead, Error> {
    let failed = |source| Error::Read {
        path: path.to_owned(),
        source,
    };
    let file: Box<dyn Read> = if path == Path::new("-") {
        Box::new(io::stdin().lock())
    } else {
        Box::new(File::open(path).map_err(failed)?)
    };

    let allowance = Rc::new(Cell::new(EXPANSION_BYTES_FREE));
    let mut file = BufReader::new(file);
    let compressed = |file| Compressed {
        file,
        allowance: allowance.clone(),
    };
    let expanded = |decoder: Box<dyn Read>| {
        let allowance = allowance.clone();
        Box::new(Expanded { decoder, allowance })
    };
    let bytes: Box<dyn Read> = match file.fill_buf().map_err(failed)? {
        [0x1f, 0x8b, ..] => expanded(Box::new(MultiGzDecoder::new(compressed(file)))),
        // The second pattern is a skippable frame, with which `pzstd` starts a file.
        [0x28, 0xb5, 0x2f, 0xfd, ..] | [0x50..=0x5f, 0x2a, 0x4d, 0x18, ..] => {
            let frames = zstd::ZstdFrames::new(BufReader::new(compressed(file)));
            expanded(Box::new(frames))
        }
        // These are xz, bzip2 and zip.
        [0xfd, b'7', b'z', b'X', b'Z', ..] | [b'B', b'Z', b'h', ..] | [b'P', b'K', 3, 4, ..] => {
            return Err(Error::UnknownCompression(path.to_owned()));
        }
        _ => Box::new(file),
    };

    let text = DecodeReaderBytes::new(bytes);
    Ok(BufReader::with_capacity(BUFFER_BYTES, text))
}

/// The number of bytes that a decoder may still produce.
type Allowance = Rc<Cell<u64>>;

/// The input of a decoder. Each byte raises the allowance.
struct Compressed<R> {
    file: R,
    allowance: Allowance,
}

impl<R: Read> Read for Compressed<R> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let count = self.file.read(buffer)?;
        self.allowance
            .update(|bytes| bytes + count as u64 * EXPANSION_MAX);
        Ok(count)
    }
}

/// The output of a decoder. It fails when the allowance is used up.
struct Expanded {
    decoder: Box<dyn Read>,
    allowance: Allowance,
}

impl Read for Expanded {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let count = self.decoder.read(buffer)?;
        let left = self.allowance.get().checked_sub(count as u64).ok_or_else(|| {
            io::Error::other(format!(
                "it expands to more than {EXPANSION_MAX} times its size; if you trust it, decompress it first"
            ))
        })?;
        self.allowance.set(left);
        Ok(count)
    }
}

mod zstd {
    use std::io::{self, BufRead, Read};

    use ruzstd::decoding::errors::{FrameDecoderError, ReadFrameHeaderError};
    use ruzstd::decoding::{BlockDecodingStrategy, FrameDecoder};

    /// A header, and a last block without content.
    const EMPTY_FRAME: [u8; 9] = [0x28, 0xb5, 0x2f, 0xfd, 0, 0, 1, 0, 0];

    /// Decodes all frames of a file. The streaming decoder of `ruzstd` stops after the first.
    pub(crate) struct ZstdFrames<R> {
        source: io::Chain<&'static [u8], R>,
        decoder: FrameDecoder,
    }

    impl<R: BufRead> ZstdFrames<R> {
        pub(crate) fn new(source: R) -> Self {
            ZstdFrames {
                // `ruzstd` limits the window, and so its memory, only from the second frame on.
                source: EMPTY_FRAME.as_slice().chain(source),
                decoder: FrameDecoder::new(),
            }
        }

        /// Reads the header of the next frame. A skippable frame is discarded as a whole.
        fn start_frame(&mut self) -> io::Result<()> {
            match self.decoder.reset(&mut self.source) {
                Err(FrameDecoderError::ReadFrameHeaderError(ReadFrameHeaderError::SkipFrame {
                    length,
                    ..
                })) => {
                    io::copy(&mut (&mut self.source).take(length.into()), &mut io::sink()).map(drop)
                }
                started => started.map_err(io::Error::other),
            }
        }
    }

    impl<R: BufRead> Read for ZstdFrames<R> {
        fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
            while self.decoder.can_collect() == 0 {
                if !self.decoder.is_finished() {
                    let one_block = BlockDecodingStrategy::UptoBlocks(1);
                    let decoded = self.decoder.decode_blocks(&mut self.source, one_block);
                    decoded
                        .map_err(|_| io::Error::other("its zstd data are cut off or damaged"))?;
                } else if self.source.fill_buf()?.is_empty() {
                    return Ok(0);
                } else {
                    self.start_frame()?;
                }
            }
            self.decoder.read(buffer)
        }
    }

    #[cfg(test)]
    mod tests {
        use super::*;

        const TWO_FRAMES: &[u8] = include_bytes!("../tests/two-frames.log.zst");

        fn decode(bytes: &[u8]) -> io::Result<String> {
            io::read_to_string(ZstdFrames::new(bytes))
        }

        #[test]
        fn all_frames_are_read() {
            assert_eq!(decode(TWO_FRAMES).unwrap().lines().count(), 2);
            let skippable = [0x50, 0x2a, 0x4d, 0x18, 1, 0, 0, 0, b'\n'];
            let twice = [&skippable, TWO_FRAMES, &skippable, TWO_FRAMES].concat();
            assert_eq!(decode(&twice).unwrap().lines().count(), 4);
        }

        #[test]
        fn a_cut_frame_and_a_huge_window_are_errors() {
            assert!(decode(&TWO_FRAMES[..TWO_FRAMES.len() - 9]).is_err());
            let mut frame = EMPTY_FRAME;
            // The window descriptor for 1 TiB.
            frame[5] = 30 << 3;
            assert!(decode(&frame).is_err());
        }
    }
}
