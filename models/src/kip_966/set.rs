//! Sets of brokers.

use std::ops::{BitAnd, BitOr, Sub};

use crate::bit_set::members;

/// A broker id. The first is 1.
pub type Id = u8;

pub const NO_BROKER: Id = 0;
pub const BROKERS_MAX: usize = 4;

/// A set of brokers, with bit `id` for each. Bit 0 is never set, so no set contains [`NO_BROKER`].
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub struct BrokerSet(pub u8);

impl BrokerSet {
    pub const EMPTY: Self = Self(0);

    pub fn only(id: Id) -> Self {
        Self(1 << id & !1)
    }

    /// Returns brokers 1 to `count`.
    pub fn first(count: u8) -> Self {
        Self(((2u16 << count) - 2) as u8)
    }

    #[inline]
    pub fn with(self, id: Id) -> Self {
        self | Self::only(id)
    }

    #[inline]
    pub fn without(self, id: Id) -> Self {
        self - Self::only(id)
    }

    #[inline]
    pub fn contains(self, id: Id) -> bool {
        self.0 >> id & 1 == 1
    }

    pub fn is_subset(self, other: Self) -> bool {
        (self - other).is_empty()
    }

    pub fn is_empty(self) -> bool {
        self.0 == 0
    }

    pub fn len(self) -> u8 {
        self.0.count_ones() as u8
    }

    #[inline]
    pub fn ids(self) -> impl Iterator<Item = Id> {
        members(self.0)
    }

    /// Returns all subsets, the empty one first.
    pub fn subsets(self) -> impl Iterator<Item = Self> {
        let mut next = Some(0u8);
        std::iter::from_fn(move || {
            let subset = next?;
            next = (subset != self.0).then(|| subset.wrapping_sub(self.0) & self.0);
            Some(Self(subset))
        })
    }
}

impl FromIterator<Id> for BrokerSet {
    fn from_iter<I: IntoIterator<Item = Id>>(ids: I) -> Self {
        ids.into_iter().fold(Self::EMPTY, Self::with)
    }
}

impl BitOr for BrokerSet {
    type Output = Self;

    fn bitor(self, other: Self) -> Self {
        Self(self.0 | other.0)
    }
}

impl BitAnd for BrokerSet {
    type Output = Self;

    fn bitand(self, other: Self) -> Self {
        Self(self.0 & other.0)
    }
}

impl Sub for BrokerSet {
    type Output = Self;

    fn sub(self, other: Self) -> Self {
        Self(self.0 & !other.0)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn subsets_are_listed_once_each() {
        let subsets: Vec<u8> = BrokerSet(0b1010).subsets().map(|subset| subset.0).collect();
        assert_eq!(subsets, [0, 0b0010, 0b1000, 0b1010]);
        assert_eq!(BrokerSet::EMPTY.subsets().count(), 1);
        assert_eq!(BrokerSet::first(4), BrokerSet(0b11110));
    }
}
