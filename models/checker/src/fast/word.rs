//! Machine words that hold a whole state.

use std::fmt::Debug;
use std::hash::Hash;

use serde::Serialize;
use serde::de::DeserializeOwned;

/// A machine word with bit fields of up to 32 bits.
pub trait Word:
    Copy
    + Eq
    + Ord
    + Hash
    + Debug
    + Default
    + Into<u128>
    + TryFrom<u128>
    + Serialize
    + DeserializeOwned
    + Send
    + Sync
    + 'static
{
    const BITS: u32;

    /// All ones. It marks a free slot in a table, so no state may pack to it.
    const EMPTY: Self;

    /// Returns `(self >> shift) & mask`.
    fn field(self, shift: u32, mask: u32) -> u32;

    /// Replaces a [field](Word::field) with `value`, which must lie within `mask`.
    fn with_field(self, shift: u32, mask: u32, value: u32) -> Self;

    /// Returns an evenly spread hash.
    fn mix(self) -> u64;
}

/// The multiplier of Fibonacci hashing: 2⁶⁴ divided by the golden ratio.
const GOLDEN: u64 = 0x9e37_79b9_7f4a_7c15;

/// Hashes 64 bits: multiplies by `GOLDEN`, and XORs the two halves of the 128-bit product.
#[inline]
fn fold(word: u64) -> u64 {
    let product = u128::from(word ^ (word >> 32)) * u128::from(GOLDEN);
    (product as u64) ^ ((product >> 64) as u64)
}

impl Word for u64 {
    const BITS: u32 = u64::BITS;
    const EMPTY: Self = u64::MAX;

    #[inline]
    fn field(self, shift: u32, mask: u32) -> u32 {
        (self >> shift) as u32 & mask
    }

    #[inline]
    fn with_field(self, shift: u32, mask: u32, value: u32) -> Self {
        (self & !(u64::from(mask) << shift)) | u64::from(value) << shift
    }

    #[inline]
    fn mix(self) -> u64 {
        fold(self)
    }
}

impl Word for u128 {
    const BITS: u32 = u128::BITS;
    const EMPTY: Self = u128::MAX;

    #[inline]
    fn field(self, shift: u32, mask: u32) -> u32 {
        (self >> shift) as u32 & mask
    }

    #[inline]
    fn with_field(self, shift: u32, mask: u32, value: u32) -> Self {
        (self & !(u128::from(mask) << shift)) | u128::from(value) << shift
    }

    #[inline]
    fn mix(self) -> u64 {
        fold(self as u64 ^ fold((self >> 64) as u64).rotate_left(23))
    }
}

/// A visitor that packs the fields of a state into one word, or unpacks them.
pub struct Fields<W = u128> {
    word: W,
    /// The bit position of the next field, counted from the lowest bit.
    shift: u32,
    /// `true` copies fields into `word`; `false` copies them out of it.
    packing: bool,
}

impl<W: Word> Fields<W> {
    /// Packs the fields that `visit` visits. They must leave one bit free.
    #[inline]
    pub fn pack(visit: impl FnOnce(&mut Self)) -> W {
        let mut fields = Fields {
            word: W::default(),
            shift: 0,
            packing: true,
        };
        visit(&mut fields);
        debug_assert!(fields.shift < W::BITS, "{} bits", fields.shift);
        fields.word
    }

    /// Overwrites the fields that `visit` visits.
    #[inline]
    pub fn unpack(word: W, visit: impl FnOnce(&mut Self)) {
        visit(&mut Fields {
            word,
            shift: 0,
            packing: false,
        });
    }

    /// Visits a state that is already a word. It must be the only field.
    #[inline]
    pub fn word(&mut self, value: &mut W) {
        if self.packing {
            self.word = *value;
        } else {
            *value = self.word;
        }
    }

    /// Visits a number of `width` bits, up to 8.
    pub fn number(&mut self, value: &mut u8, width: u32) {
        let mask = (1 << width) - 1;
        if self.packing {
            debug_assert!(
                u32::from(*value) <= mask,
                "{value} in {width} bits at {}",
                self.shift
            );
            self.word = self.word.with_field(self.shift, mask, u32::from(*value));
        } else {
            *value = self.word.field(self.shift, mask) as u8;
        }
        self.shift += width;
    }

    pub fn flag(&mut self, value: &mut bool) {
        let mut bit = u8::from(*value);
        self.number(&mut bit, 1);
        *value = bit == 1;
    }

    /// Visits an optional number below `2^width - 1`.
    pub fn optional(&mut self, value: &mut Option<u8>, width: u32) {
        let mut number = value.map_or(0, |value| value + 1);
        self.number(&mut number, width);
        *value = number.checked_sub(1);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn fields_do_not_touch_their_neighbours<W: Word>() {
        let ones = W::EMPTY;
        for shift in [0, 3, W::BITS - 5] {
            let cleared = ones.with_field(shift, 0b11111, 0b01010);
            assert_eq!(cleared.field(shift, 0b11111), 0b01010);
            assert_eq!(cleared.with_field(shift, 0b11111, 0b11111), ones);
        }
    }

    #[test]
    fn fields_are_read_back_and_leave_the_rest_alone() {
        fields_do_not_touch_their_neighbours::<u64>();
        fields_do_not_touch_their_neighbours::<u128>();
    }

    #[test]
    fn neighbouring_words_spread_over_shards_and_slots() {
        let mut shards = [0u32; 64];
        for word in 0u64..64 * 256 {
            shards[(word.mix() >> 58) as usize] += 1;
        }
        assert!(
            shards.iter().all(|&n| (128..512).contains(&n)),
            "{shards:?}"
        );
    }
}
