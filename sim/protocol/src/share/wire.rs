//! The wire format of the `DescribeShareGroupOffsets` response (API key 90), versions 0 and 1.
//!
//! Version 1 (KIP-1226) adds `Lag` after `LeaderEpoch`. Both versions are flexible: a length is
//! written as an unsigned varint of the length plus one, and every structure ends with its tagged
//! fields. These versions define none.
//!
//! A *varint* has seven bits of a number in each byte, lowest first. The top bit says that another byte follows.
//! *Tagged fields* are optional, and carry their length, so that a reader can skip those that it does not know.

use super::coordinator::{ShareOffset, UNKNOWN_LAG};

/// One partition of the response.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DescribedPartition {
    /// The partition's number within its topic, from 0.
    pub index: i32,
    /// The start offset, the lag and the error code. Version 0 has no lag, so that decodes as −1.
    pub offset: ShareOffset,
    /// Explains the error code; `None` is null on the wire.
    pub error_message: Option<String>,
}

/// One topic of the response.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DescribedTopic {
    /// The topic's name (`TopicName`).
    pub name: String,
    /// The topic's UUID.
    pub id: [u8; 16],
    /// The topic's partitions, in the order on the wire.
    pub partitions: Vec<DescribedPartition>,
}

/// One group of the response.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DescribedGroup {
    /// `group.id`.
    pub id: String,
    /// The group's topics, in the order on the wire.
    pub topics: Vec<DescribedTopic>,
    /// Error code of the whole group; 0: none.
    pub error_code: i16,
    /// Explains the error code; `None` is null on the wire.
    pub error_message: Option<String>,
}

/// The offsets and lags of share groups, as the group coordinator sends them.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DescribeShareGroupOffsets {
    /// How long a quota has delayed the request; 0 if none did.
    pub throttle_time_ms: i32,
    /// The described groups, in the order on the wire.
    pub groups: Vec<DescribedGroup>,
}

/// An error in encoding or decoding a response.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum WireError {
    /// The caller asked for this version.
    #[error("DescribeShareGroupOffsets has versions 0 and 1, not {0}")]
    UnknownVersion(i16),
    /// The bytes end within a field.
    #[error("the response ends too early")]
    TooShort,
    /// A length is out of range, a string is not UTF-8, or a required field is null.
    #[error("the response is malformed")]
    Malformed,
    /// The bytes continue after the last field.
    #[error("bytes are left over after the response")]
    TooLong,
}

/// The first version with the `Lag` field. It is also the newest version.
const LAG_SINCE: i16 = 1;

/// The number of value bits in each byte of a varint.
const VARINT_BITS: u32 = 7;
/// The bit that is set in every byte of a varint but the last.
const VARINT_CONTINUES: u8 = 0x80;
/// The length of the longest varint. A 32-bit number needs five bytes.
const VARINT_BYTES_MAX: u32 = 5;

impl DescribeShareGroupOffsets {
    /// Encodes the response without a header. Version 0 omits the lag, because the field is
    /// ignorable.
    ///
    /// # Errors
    /// [`WireError::UnknownVersion`].
    pub fn encode(&self, version: i16) -> Result<Vec<u8>, WireError> {
        check_version(version)?;
        let mut out = Vec::new();
        out.extend(self.throttle_time_ms.to_be_bytes());
        put_array(&mut out, &self.groups, |out, group| {
            put_group(out, group, version)
        });
        put_no_tags(&mut out);
        Ok(out)
    }

    /// Decodes a response without a header. Unknown tagged fields are skipped.
    ///
    /// # Errors
    /// If the bytes are not exactly one response of that version.
    pub fn decode(bytes: &[u8], version: i16) -> Result<Self, WireError> {
        check_version(version)?;
        let mut input = Input { rest: bytes };
        let throttle_time_ms = input.int32()?;
        let groups = input.array(|input| input.group(version))?;
        input.tags()?;

        if input.rest.is_empty() {
            Ok(Self {
                throttle_time_ms,
                groups,
            })
        } else {
            Err(WireError::TooLong)
        }
    }
}

fn check_version(version: i16) -> Result<(), WireError> {
    if (0..=LAG_SINCE).contains(&version) {
        Ok(())
    } else {
        Err(WireError::UnknownVersion(version))
    }
}

fn put_varint(out: &mut Vec<u8>, mut value: u32) {
    while value >= u32::from(VARINT_CONTINUES) {
        out.push(value as u8 | VARINT_CONTINUES);
        value >>= VARINT_BITS;
    }
    out.push(value as u8);
}

/// Ends a structure with an empty list of tagged fields.
fn put_no_tags(out: &mut Vec<u8>) {
    out.push(0);
}

fn put_array<T>(out: &mut Vec<u8>, elements: &[T], mut put: impl FnMut(&mut Vec<u8>, &T)) {
    put_varint(out, elements.len() as u32 + 1);
    for element in elements {
        put(out, element);
    }
}

fn put_text(out: &mut Vec<u8>, text: Option<&str>) {
    match text {
        None => put_varint(out, 0),
        Some(text) => {
            put_varint(out, text.len() as u32 + 1);
            out.extend(text.as_bytes());
        }
    }
}

fn put_group(out: &mut Vec<u8>, group: &DescribedGroup, version: i16) {
    put_text(out, Some(&group.id));
    put_array(out, &group.topics, |out, topic| {
        put_text(out, Some(&topic.name));
        out.extend(topic.id);
        put_array(out, &topic.partitions, |out, partition| {
            put_partition(out, partition, version)
        });
        put_no_tags(out);
    });
    out.extend(group.error_code.to_be_bytes());
    put_text(out, group.error_message.as_deref());
    put_no_tags(out);
}

fn put_partition(out: &mut Vec<u8>, partition: &DescribedPartition, version: i16) {
    let offset = &partition.offset;
    out.extend(partition.index.to_be_bytes());
    out.extend(offset.start_offset.to_be_bytes());
    out.extend(offset.leader_epoch.to_be_bytes());
    if version >= LAG_SINCE {
        out.extend(offset.lag.to_be_bytes());
    }
    out.extend(offset.error_code.to_be_bytes());
    put_text(out, partition.error_message.as_deref());
    put_no_tags(out);
}

/// A reader of a response. Each method consumes one value of the type that it is named after.
struct Input<'a> {
    /// The bytes that have not been read yet.
    rest: &'a [u8],
}

impl Input<'_> {
    fn take(&mut self, count: usize) -> Result<&[u8], WireError> {
        let (taken, rest) = self
            .rest
            .split_at_checked(count)
            .ok_or(WireError::TooShort)?;
        self.rest = rest;
        Ok(taken)
    }

    fn fixed<const N: usize>(&mut self) -> Result<[u8; N], WireError> {
        Ok(self
            .take(N)?
            .try_into()
            .expect("as many bytes as asked for"))
    }

    fn int16(&mut self) -> Result<i16, WireError> {
        self.fixed().map(i16::from_be_bytes)
    }

    fn int32(&mut self) -> Result<i32, WireError> {
        self.fixed().map(i32::from_be_bytes)
    }

    fn int64(&mut self) -> Result<i64, WireError> {
        self.fixed().map(i64::from_be_bytes)
    }

    fn varint(&mut self) -> Result<usize, WireError> {
        let mut value = 0u64;
        for position in 0..VARINT_BYTES_MAX {
            let [byte] = self.fixed()?;
            value |= u64::from(byte & !VARINT_CONTINUES) << (position * VARINT_BITS);
            if byte & VARINT_CONTINUES == 0 {
                return Ok(value as usize);
            }
        }
        Err(WireError::Malformed)
    }

    /// Reads a string; `None` if it is null.
    fn text(&mut self) -> Result<Option<String>, WireError> {
        let Some(length) = self.varint()?.checked_sub(1) else {
            return Ok(None);
        };
        let text = std::str::from_utf8(self.take(length)?).map_err(|_| WireError::Malformed)?;
        Ok(Some(text.to_owned()))
    }

    fn array<T>(
        &mut self,
        mut read_element: impl FnMut(&mut Self) -> Result<T, WireError>,
    ) -> Result<Vec<T>, WireError> {
        let count = self.varint()?.checked_sub(1).ok_or(WireError::Malformed)?;
        (0..count).map(|_| read_element(self)).collect()
    }

    /// Skips the tagged fields at the end of a structure.
    fn tags(&mut self) -> Result<(), WireError> {
        for _ in 0..self.varint()? {
            let _tag = self.varint()?;
            let length = self.varint()?;
            self.take(length)?;
        }
        Ok(())
    }

    fn group(&mut self, version: i16) -> Result<DescribedGroup, WireError> {
        let id = self.text()?.ok_or(WireError::Malformed)?;
        let topics = self.array(|input| input.topic(version))?;
        let error_code = self.int16()?;
        let error_message = self.text()?;
        self.tags()?;
        Ok(DescribedGroup {
            id,
            topics,
            error_code,
            error_message,
        })
    }

    fn topic(&mut self, version: i16) -> Result<DescribedTopic, WireError> {
        let name = self.text()?.ok_or(WireError::Malformed)?;
        let id = self.fixed()?;
        let partitions = self.array(|input| input.partition(version))?;
        self.tags()?;
        Ok(DescribedTopic {
            name,
            id,
            partitions,
        })
    }

    fn partition(&mut self, version: i16) -> Result<DescribedPartition, WireError> {
        let index = self.int32()?;
        let start_offset = self.int64()?;
        let leader_epoch = self.int32()?;
        let lag = if version >= LAG_SINCE {
            self.int64()?
        } else {
            UNKNOWN_LAG
        };
        let error_code = self.int16()?;
        let error_message = self.text()?;
        self.tags()?;

        let offset = ShareOffset {
            start_offset,
            leader_epoch,
            lag,
            error_code,
        };
        Ok(DescribedPartition {
            index,
            offset,
            error_message,
        })
    }
}
