//! Basic types of the protocol: offsets, clock readings and replica slots, and the error for an unknown name.

use std::fmt;
use std::ops::{Add, AddAssign, Div, Mul, Neg, Rem, Sub};

use serde::{Deserialize, Serialize};

use crate::time::{SimDuration, SimTime};

/// A position in a log, from 0. Log end offsets and high watermarks are exclusive.
pub type Offset = i64;

/// A clock reading, a record's timestamp, or a difference between two of them, in milliseconds.
/// It can be negative. A model may count ticks instead. It prints and serialises as a plain number.
///
/// Times can be compared, added, subtracted, and scaled by a number:
///
/// ```
/// use isrlab_protocol::{TimeMs, membership::FollowerView};
///
/// fn is_late(follower: &FollowerView) -> bool {
///     follower.since_fetch > follower.limits.time_max / 2 + TimeMs(500)
/// }
/// ```
///
/// A time cannot be compared with an [`Offset`], or added to one:
///
/// ```compile_fail,E0308
/// # use isrlab_protocol::membership::FollowerView;
/// fn is_late(follower: &FollowerView) -> bool {
///     follower.since_fetch > follower.offset
/// }
/// ```
///
/// ```compile_fail,E0308
/// # use isrlab_protocol::{TimeMs, membership::FollowerView};
/// fn age(follower: &FollowerView) -> TimeMs {
///     follower.since_fetch + follower.offset
/// }
/// ```
#[derive(Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(transparent)]
pub struct TimeMs(pub i64);

/// Forwards each listed method of `i64` to [`TimeMs`]. A method takes another time if `other` is given.
macro_rules! integer_methods {
    ($($name:ident($($other:ident)?)),*) => {$(
        #[doc = concat!("Like [`i64::", stringify!($name), "`].")]
        #[inline]
        pub const fn $name(self $(, $other: Self)?) -> Self {
            Self(self.0.$name($($other.0)?))
        }
    )*};
}

impl TimeMs {
    /// No time, or the origin of a clock.
    pub const ZERO: Self = Self(0);
    /// Earlier than every other time.
    pub const MIN: Self = Self(i64::MIN);
    /// Java's `Long.MAX_VALUE`, which Kafka uses for "no limit".
    pub const MAX: Self = Self(i64::MAX);

    /// Returns the plain number, for expressions and reports.
    #[inline]
    pub const fn as_millis(self) -> i64 {
        self.0
    }

    /// Converts to a length of virtual time. A negative value becomes 0.
    #[inline]
    pub fn to_duration(self) -> SimDuration {
        SimDuration::from_millis(self.0.max(0) as u64)
    }

    /// Multiplies by `factor`, and stops at [`Self::MIN`] and [`Self::MAX`].
    #[inline]
    pub(crate) const fn saturating_mul(self, factor: i64) -> Self {
        Self(self.0.saturating_mul(factor))
    }

    // A producer can send any timestamp, so arithmetic on one must handle overflow.
    integer_methods! {
        saturating_add(other), saturating_sub(other), saturating_neg(),
        wrapping_add(other), wrapping_sub(other), wrapping_neg(), wrapping_abs()
    }
}

impl Add for TimeMs {
    type Output = Self;

    #[inline]
    fn add(self, other: Self) -> Self {
        Self(self.0 + other.0)
    }
}

impl Sub for TimeMs {
    type Output = Self;

    #[inline]
    fn sub(self, other: Self) -> Self {
        Self(self.0 - other.0)
    }
}

impl Neg for TimeMs {
    type Output = Self;

    #[inline]
    fn neg(self) -> Self {
        Self(-self.0)
    }
}

impl Mul<i64> for TimeMs {
    type Output = Self;

    #[inline]
    fn mul(self, factor: i64) -> Self {
        Self(self.0 * factor)
    }
}

impl Div<i64> for TimeMs {
    type Output = Self;

    #[inline]
    fn div(self, divisor: i64) -> Self {
        Self(self.0 / divisor)
    }
}

impl Rem for TimeMs {
    type Output = Self;

    #[inline]
    fn rem(self, period: Self) -> Self {
        Self(self.0 % period.0)
    }
}

impl AddAssign for TimeMs {
    #[inline]
    fn add_assign(&mut self, other: Self) {
        self.0 += other.0;
    }
}

/// Rounds down.
impl From<SimDuration> for TimeMs {
    #[inline]
    fn from(duration: SimDuration) -> Self {
        Self(duration.as_millis() as i64)
    }
}

/// Reads a clock that shows 0 at the start of the run. Rounds down.
impl From<SimTime> for TimeMs {
    #[inline]
    fn from(time: SimTime) -> Self {
        Self(time.as_millis() as i64)
    }
}

impl fmt::Display for TimeMs {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(&self.0, f)
    }
}

impl fmt::Debug for TimeMs {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Debug::fmt(&self.0, f)
    }
}

/// Position of a replica in the partition's assignment, from 0. Small numbers instead of broker
/// ids keep a set of replicas in one machine word.
pub type ReplicaSlot = usize;

/// Marks an unknown offset, such as the log end of a follower that has not fetched yet.
pub const UNKNOWN_OFFSET: Offset = -1;

/// The error from parsing text that names no variant of an enum.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("unknown {kind} '{name}'; expected one of {}", expected.join(", "))]
pub struct UnknownName {
    /// The name of the enum in messages.
    pub kind: &'static str,
    /// The text that was parsed.
    pub name: String,
    /// The valid names, without aliases.
    pub expected: &'static [&'static str],
}
