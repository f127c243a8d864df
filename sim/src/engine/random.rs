//! Reproducible random streams, one per (seed, actor, purpose).
//!
//! Each actor asks for a stream of its own for each purpose, so adding an actor
//! or a fault does not move the draws of another.
//!
//! The generator is ChaCha with 8 rounds: the same numbers on every platform, a
//! 256-bit key to hold the derivation below, and no known statistical weakness.
//! More rounds would only protect against an attacker.
//!
//! # Derivation of a stream
//!
//! 1. Write the message: the seed (8 bytes), the length of the actor in bytes
//!    (8 bytes), the actor, the length of the purpose (8 bytes), the purpose;
//!    numbers are little-endian, texts UTF-8. The lengths keep ("ab", "c") and
//!    ("a", "bc") apart.
//! 2. For lane = 0, 1, 2, 3: hash one byte with the value of lane and then the
//!    message with 64-bit FNV-1a, and pass the hash through SplitMix64's
//!    finalizer.
//! 3. The four results, little-endian, are the ChaCha key; nonce and counter
//!    start at 0.
//!
//! A test pins the first draws. Changing the derivation changes every recorded run.

use rand_chacha::ChaCha8Rng;
use rand_chacha::rand_core::{Rng, SeedableRng};

/// The source of all random streams of a run.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Streams {
    seed: u64,
}

impl Streams {
    /// Creates the streams of a run. Any seed is valid, including 0.
    pub const fn new(seed: u64) -> Self {
        Self { seed }
    }

    /// Returns the stream of one actor for one purpose.
    ///
    /// Each call starts at the beginning, so two calls give the same draws.
    pub fn stream(&self, actor: &str, purpose: &str) -> RandomStream {
        RandomStream {
            generator: ChaCha8Rng::from_seed(key(self.seed, actor, purpose)),
        }
    }
}

/// A sequence of random draws that depends only on seed, actor and purpose.
#[derive(Clone, Debug)]
pub struct RandomStream {
    generator: ChaCha8Rng,
}

impl RandomStream {
    /// Draws 64 uniform bits.
    #[inline]
    pub fn next_u64(&mut self) -> u64 {
        self.generator.next_u64()
    }

    /// Draws uniformly from `0..n`. `below(den) < num` has the exact probability `num / den`.
    ///
    /// # Panics
    /// If `n` is 0.
    #[inline]
    pub fn below(&mut self, n: u64) -> u64 {
        assert!(n > 0, "a number below 0 was asked for");

        // Lemire's method: take the high half of a product, and reject the few low halves that
        // would bias the result.
        let mut product = u128::from(self.next_u64()) * u128::from(n);
        if (product as u64) < n {
            // This is 2⁶⁴ mod n, computed in 64 bits.
            let excess = n.wrapping_neg() % n;
            while (product as u64) < excess {
                product = u128::from(self.next_u64()) * u128::from(n);
            }
        }
        (product >> 64) as u64
    }

    /// Draws a multiple of 2⁻⁵³ from [0, 1).
    #[inline]
    pub(crate) fn unit(&mut self) -> f64 {
        (self.next_u64() >> SURPLUS_BITS) as f64 * TWO_POW_MINUS_53
    }

    /// Draws a multiple of 2⁻⁵³ from (0, 1], so its logarithm is finite.
    #[inline]
    pub(crate) fn unit_open(&mut self) -> f64 {
        ((self.next_u64() >> SURPLUS_BITS) + 1) as f64 * TWO_POW_MINUS_53
    }
}

/// The bits of a draw that exceed the 53 bits of precision of an `f64`.
const SURPLUS_BITS: u32 = u64::BITS - f64::MANTISSA_DIGITS;
const TWO_POW_MINUS_53: f64 = 1.0 / (1u64 << 53) as f64;

/// Derives the ChaCha key of a stream, by the steps at the top of this file.
fn key(seed: u64, actor: &str, purpose: &str) -> [u8; 32] {
    let mut key = [0; 32];
    for (lane, word) in (0..).zip(key.chunks_exact_mut(8)) {
        let mut hash = FNV_OFFSET_BASIS;
        fnv1a(&mut hash, &[lane]);
        fnv1a(&mut hash, &seed.to_le_bytes());
        for text in [actor, purpose] {
            fnv1a(&mut hash, &(text.len() as u64).to_le_bytes());
            fnv1a(&mut hash, text.as_bytes());
        }
        word.copy_from_slice(&splitmix64_finalizer(hash).to_le_bytes());
    }
    key
}

const FNV_OFFSET_BASIS: u64 = 0xcbf2_9ce4_8422_2325;
const FNV_PRIME: u64 = 0x0000_0100_0000_01b3;

fn fnv1a(hash: &mut u64, bytes: &[u8]) {
    for byte in bytes {
        *hash = (*hash ^ u64::from(*byte)).wrapping_mul(FNV_PRIME);
    }
}

fn splitmix64_finalizer(mut z: u64) -> u64 {
    z = (z ^ (z >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
    z = (z ^ (z >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
    z ^ (z >> 31)
}

#[cfg(test)]
mod tests;
