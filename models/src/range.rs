//! Checks of the numbers in a model's options.

use std::ops::RangeInclusive;

use crate::error::CheckError;

/// The upper limit of a count that the layout of a model's state does not bound. No search ends with a larger one.
pub(crate) const COUNT_MAX: u32 = 1_000;

/// Fails with [`CheckError::OutOfRange`] unless the value of the option `name` is within `range`.
pub(crate) fn in_range(
    name: &'static str,
    value: u32,
    range: RangeInclusive<u32>,
) -> Result<(), CheckError> {
    narrow::<u32>(name, value, range).map(drop)
}

/// As [`in_range`], but returns the value in the type that the model stores.
pub(crate) fn narrow<T: TryFrom<u32>>(
    name: &'static str,
    value: u32,
    range: RangeInclusive<u32>,
) -> Result<T, CheckError> {
    match T::try_from(value) {
        Ok(number) if range.contains(&value) => Ok(number),
        _ => Err(CheckError::OutOfRange { name, value, range }),
    }
}
