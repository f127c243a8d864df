//! Reads the log of a replica from a stopped broker's disk.
//!
//! A log is a folder of *segment* files, and a segment is a sequence of batches. Only the offset and the key of each
//! record are read, because the harness gives every record a unique key of 8 bytes. Kafka calls the format version of
//! a batch its *magic*. In formats 0 and 1, an uncompressed batch is a single record.

use std::path::Path;

use isrlab_protocol::Offset;

use crate::build::files;
use crate::{Error, Result, read};

/// The position of the format version in a batch, after its offset and length.
const MAGIC_AT: usize = 4;
/// The position of the first record in a batch of format 2.
const RECORDS_AT: usize = 49;
/// The position of the key in format 0. The checksum, the format, the attributes and the key's length come first.
const KEY_AT_FORMAT_0: usize = 10;
/// The position of the key in format 1, which adds a timestamp of 8 bytes.
const KEY_AT_FORMAT_1: usize = 18;

/// The content of one replica at the end of a run.
#[derive(Clone, Debug, Default)]
pub(crate) struct FinalLog {
    /// The offset and the key of each record, in order.
    pub records: Vec<(Offset, i64)>,
    /// The last high watermark that the broker wrote to its checkpoint file.
    pub high_watermark: Offset,
}

impl FinalLog {
    /// Reads a replica from the log directory `data`. The log is empty if the broker has no such replica.
    pub(crate) fn read(data: &Path, topic: &str, partition: usize) -> Result<FinalLog> {
        let folder = data.join(format!("{topic}-{partition}"));
        if !folder.exists() {
            return Ok(FinalLog::default());
        }

        let mut segments = files(&folder)?;
        segments.retain(|path| path.extension().is_some_and(|end| end == "log"));
        let mut records = Vec::new();
        for path in &segments {
            records.extend(parse(&std::fs::read(path).map_err(Error::file(path))?));
        }

        let checkpoints = read(&data.join("replication-offset-checkpoint")).unwrap_or_default();
        let prefix = format!("{topic} {partition} ");
        let high_watermark = checkpoints
            .lines()
            .find_map(|line| line.strip_prefix(&prefix)?.parse().ok());
        Ok(FinalLog {
            records,
            high_watermark: high_watermark.unwrap_or(0),
        })
    }
}

/// Returns the offsets and the 8-byte keys in an uncompressed segment. A broker that was killed can
/// leave an incomplete batch at the end, which is ignored.
fn parse(mut segment: &[u8]) -> Vec<(Offset, i64)> {
    std::iter::from_fn(|| parse_batch(&mut segment))
        .flatten()
        .collect()
}

/// Removes one batch from the start of `bytes`, and returns its offsets and keys; `None` if it is incomplete.
///
/// Follows the section "Message Format" of Kafka's documentation.
fn parse_batch(bytes: &mut &[u8]) -> Option<Vec<(Offset, i64)>> {
    let base = i64::from_be_bytes(take(bytes)?);
    let length = u32::from_be_bytes(take(bytes)?);
    let batch = bytes.split_off(..length as usize)?;

    let magic = *batch.get(MAGIC_AT)?;
    if magic < 2 {
        let key_at = if magic == 0 {
            KEY_AT_FORMAT_0
        } else {
            KEY_AT_FORMAT_1
        };
        let mut key = batch.get(key_at..)?;
        return Some(vec![(base, i64::from_be_bytes(take(&mut key)?))]);
    }

    let mut rest = batch.get(RECORDS_AT..)?;
    let mut records = Vec::new();
    while let Some(length) = varint(&mut rest) {
        let mut record = rest.split_off(..usize::try_from(length).ok()?)?;
        let _attributes: [u8; 1] = take(&mut record)?;
        let _timestamp = varint(&mut record)?;
        let offset = base + varint(&mut record)?;
        let _key_length = varint(&mut record)?;
        records.push((offset, i64::from_be_bytes(take(&mut record)?)));
    }
    Some(records)
}

/// Removes and returns the first `N` bytes.
fn take<const N: usize>(bytes: &mut &[u8]) -> Option<[u8; N]> {
    bytes.split_off(..N)?.try_into().ok()
}

/// Reads a signed number in the zigzag encoding of Protocol Buffers.
///
/// Each byte has 7 bits of the value, and a high bit if more follow. The values 0, 1, 2, 3 stand for 0, -1, 1, -2.
fn varint(bytes: &mut &[u8]) -> Option<i64> {
    let mut value = 0u64;
    for shift in (0..64).step_by(7) {
        let [byte] = take(bytes)?;
        value |= u64::from(byte & 0x7f) << shift;
        if byte < 0x80 {
            return Some((value >> 1) as i64 ^ -((value & 1) as i64));
        }
    }
    None
}

#[cfg(test)]
mod tests {
    use super::*;

    fn batch(offset: i64, magic: u8, header_length: usize, rest: &[u8]) -> Vec<u8> {
        let mut body = vec![0; header_length];
        body[MAGIC_AT] = magic;
        body.extend(rest);
        let length = (body.len() as u32).to_be_bytes();
        [&offset.to_be_bytes()[..], &length, &body].concat()
    }

    #[test]
    fn both_formats_are_read_up_to_an_incomplete_batch() {
        // The timestamp takes two bytes. Small numbers are doubled by their encoding.
        let record = |delta: u8, key: i64| {
            [
                &[28, 0, 0x81, 1, 2 * delta, 16][..],
                &key.to_be_bytes(),
                &[0],
            ]
            .concat()
        };
        let new = batch(5, 2, RECORDS_AT, &[record(0, -7), record(1, 9)].concat());
        let segment = [&batch(4, 1, 18, &3i64.to_be_bytes())[..], &new, &new[..70]].concat();
        assert_eq!(parse(&segment), [(4, 3), (5, -7), (6, 9)]);
    }
}
