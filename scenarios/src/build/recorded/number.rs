//! Parses the numbers in a CSV file, as programs and spreadsheets of any country write them.

/// Characters that only ever separate thousands: three kinds of spaces, and the Swiss apostrophes.
const GROUP_MARKS: [char; 5] = [' ', '\u{a0}', '\u{202f}', '\'', '’'];
/// Further digits are dropped. These fit into a `u128`, and are ten more than any time in nanoseconds has.
const DIGITS_MAX: u32 = 30;

/// The character before the decimals. The other one may separate thousands.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum DecimalMark {
    Point,
    Comma,
}

impl DecimalMark {
    /// Returns the mark of a text that is a number with only one of them, such as `0,5` or `1,234,567`.
    /// `1,234` is a number with both.
    pub(super) fn shown_by(text: &str) -> Option<Self> {
        let is_number = |mark: &Self| Decimal::parse(text, *mark).is_some();
        let mut marks = [Self::Point, Self::Comma].into_iter().filter(is_number);
        marks.next().filter(|_| marks.next().is_none())
    }
}

/// The number `digits` × 10^`exponent`. An `f64` would lose the nanoseconds of a Unix time.
#[derive(Clone, Copy, Debug)]
pub(super) struct Decimal {
    digits: u128,
    exponent: i64,
}

impl Decimal {
    /// Parses a number of 0 or more, such as `4`, `0.5`, `5e-05` or `1,234.5`.
    pub(super) fn parse(text: &str, mark: DecimalMark) -> Option<Self> {
        let (decimal_mark, group_mark) = match mark {
            DecimalMark::Point => ('.', ','),
            DecimalMark::Comma => (',', '.'),
        };
        let text = text.strip_prefix('+').unwrap_or(text);
        let (mantissa, exponent) = text.split_once(['e', 'E']).unwrap_or((text, "0"));
        let (whole, decimals) = mantissa.split_once(decimal_mark).unwrap_or((mantissa, ""));
        if whole.is_empty() && decimals.is_empty() {
            return None;
        }

        // Thousands come in threes after a first group without a leading zero, and never with an exponent.
        let is_group_mark = |c| c == group_mark || GROUP_MARKS.contains(&c);
        if let Some((first, rest)) = whole.split_once(is_group_mark) {
            let is_grouped = (1..=3).contains(&first.len())
                && !first.starts_with('0')
                && rest.split(is_group_mark).all(|group| group.len() == 3);
            if !is_grouped || mantissa != text {
                return None;
            }
        }

        let mut number = Decimal {
            digits: 0,
            exponent: i64::from(exponent.parse::<i16>().ok()?) - decimals.len() as i64,
        };
        let whole_digits = whole.chars().filter(|&c| !is_group_mark(c));
        for digit in whole_digits.chain(decimals.chars()) {
            let digit = digit.to_digit(10)?;
            if number.digits < const { 10u128.pow(DIGITS_MAX) } {
                number.digits = number.digits * 10 + u128::from(digit);
            } else {
                number.exponent += 1;
            }
        }
        Some(number)
    }

    /// Returns the number times 10^`power`, rounded to the nearest integer; `None` if that is too large.
    pub(super) fn scaled(self, power: i64) -> Option<u64> {
        let scaled = match (self.exponent + power, self.factor(power)) {
            (0.., factor) => self.digits.saturating_mul(factor),
            (_, divisor) => (self.digits + divisor / 2) / divisor,
        };
        scaled.try_into().ok()
    }

    /// Returns the number if it is an integer, such as `4.0` or `1e3`.
    pub(super) fn integer(self) -> Option<u64> {
        let is_whole = self.exponent >= 0 || self.digits.is_multiple_of(self.factor(0));
        self.scaled(0).filter(|_| is_whole)
    }

    /// Returns the power of ten by which [`Self::scaled`] multiplies or divides. It saturates.
    fn factor(self, power: i64) -> u128 {
        let zeros = u32::try_from((self.exponent + power).unsigned_abs());
        10u128.saturating_pow(zeros.unwrap_or(u32::MAX))
    }
}
