//! Typed expressions over named quantities. ISR rules, invariants and expectations are written in them.
//!
//! A *quantity* is a named input, such as `leo` in `leo - offset > 100`. Each has a [`Unit`], so that the loader
//! can refuse mistakes such as comparing an offset with a duration.
//!
//! Every value is an `i64`. A condition is 0 or 1, and a time is in the unit of the clock. The
//! scenario loader parses the text and checks the units.

/// The type of a value.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, strum::Display)]
pub enum Unit {
    /// 1 for true, 0 for false.
    #[strum(to_string = "a condition")]
    Condition,
    /// A constant without a unit. It takes the unit of what it is combined with.
    #[strum(to_string = "a number")]
    Number,
    /// A duration, in units of [`Quantity::TICK_NS`].
    #[strum(to_string = "a duration")]
    Time,
    /// A position in a log; −1 if it is unknown.
    #[strum(to_string = "an offset")]
    Offset,
    /// A distance between two offsets.
    #[strum(to_string = "a number of records")]
    Records,
    /// A number of replicas or faults, a broker id or an epoch.
    #[strum(to_string = "a count")]
    Count,
    /// Millionths per second.
    #[strum(to_string = "a rate")]
    Rate,
}

/// A value that an expression can read.
pub trait Quantity: Copy {
    /// The unit of quantities that are times, in nanoseconds. The default is one millisecond.
    const TICK_NS: u64 = 1_000_000;

    /// Returns the quantity's type, which decides the operators that accept it.
    fn unit(self) -> Unit;
}

/// Declares an enum of [`Quantity`]s from rows of `variant, name, unit, description;`.
#[macro_export]
macro_rules! quantities {
    ($(#[$meta:meta])* pub enum $enum:ident {
        $($variant:ident, $name:literal, $unit:ident, $description:literal;)*
    }) => {
        $crate::described_enum! {
            $(#[$meta])*
            pub enum $enum: "quantity";
            $($variant, $name, $description;)*
        }

        impl $crate::expression::Quantity for $enum {
            fn unit(self) -> $crate::expression::Unit {
                match self {
                    $($enum::$variant => $crate::expression::Unit::$unit,)*
                }
            }
        }
    };
}

named_enum! {
    /// An operator or function with two operands. Its name is its spelling.
    pub enum Operator: "operator" {
        /// Both conditions hold.
        And = "&&",
        /// At least one condition holds.
        Or = "||",
        /// Compares two values of one unit, or two conditions.
        Equal = "==",
        /// The negation of [`Self::Equal`].
        NotEqual = "!=",
        /// The left value is below the right one.
        Less = "<",
        /// The left value is not above the right one.
        AtMost = "<=",
        /// The left value is above the right one.
        Greater = ">",
        /// The left value is not below the right one.
        AtLeast = ">=",
        /// An offset plus records is an offset. Two offsets cannot be added.
        Add = "+",
        /// The difference of two offsets is a number of records.
        Subtract = "-",
        /// One factor must have no unit.
        Multiply = "*",
        /// The divisor must have no unit.
        Divide = "/",
        /// The smaller of two values of one unit.
        Min = "min",
        /// The larger of two values of one unit.
        Max = "max",
    }
}

impl Operator {
    /// Returns the unit of the result; `None` if the operands do not fit.
    pub fn unit(self, left: Unit, right: Unit) -> Option<Unit> {
        use Operator::*;
        use Unit::{Condition, Number, Offset, Records};

        let units_match = left == right;
        match (self, left, right) {
            // Conditions combine only with each other.
            (And | Or | Equal | NotEqual, Condition, Condition) => Some(Condition),
            (And | Or, ..) | (_, Condition, _) | (_, _, Condition) => None,
            (Equal | NotEqual | Less | AtMost | Greater | AtLeast, ..) => {
                units_match.then_some(Condition)
            }

            // Offsets are positions, and records are the distances between them.
            (Subtract, Offset, Offset) => Some(Records),
            (Add | Subtract, Offset, Records) | (Add, Records, Offset) => Some(Offset),
            (Add | Multiply | Divide, Offset, _) | (Multiply, _, Offset) => None,

            // Other values need equal units, or a plain number to scale by.
            (Add | Subtract | Min | Max, ..) => units_match.then_some(left),
            (Multiply | Divide, unit, Number) | (Multiply, Number, unit) => Some(unit),
            (Multiply | Divide, ..) => None,
        }
    }

    /// Computes `left operator right`. Arithmetic saturates. A division rounds towards zero, and gives 0 for a
    /// divisor of 0.
    #[inline]
    pub fn apply(self, left: i64, right: i64) -> i64 {
        match self {
            Operator::And => (left != 0 && right != 0).into(),
            Operator::Or => (left != 0 || right != 0).into(),
            Operator::Equal => (left == right).into(),
            Operator::NotEqual => (left != right).into(),
            Operator::Less => (left < right).into(),
            Operator::AtMost => (left <= right).into(),
            Operator::Greater => (left > right).into(),
            Operator::AtLeast => (left >= right).into(),
            Operator::Add => left.saturating_add(right),
            Operator::Subtract => left.saturating_sub(right),
            Operator::Multiply => left.saturating_mul(right),
            Operator::Divide => left.checked_div(right).unwrap_or(0),
            Operator::Min => left.min(right),
            Operator::Max => left.max(right),
        }
    }
}

/// An expression over the quantities `Q`. The loader has replaced parameters by constants.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub enum Expression<Q> {
    /// A literal, or the value of a parameter.
    Constant(i64, Unit),
    /// A value that the caller supplies at each evaluation.
    Quantity(Q),
    /// The negation of a condition.
    Not(Box<Self>),
    /// An operator with its left and right operand.
    Binary(Operator, Box<[Self; 2]>),
}

impl<Q: Quantity> Expression<Q> {
    /// Returns the expression's value. `value_of` gives the value of a quantity.
    #[inline]
    pub fn evaluate(&self, value_of: &impl Fn(Q) -> i64) -> i64 {
        match self {
            Expression::Constant(value, _) => *value,
            Expression::Quantity(quantity) => value_of(*quantity),
            Expression::Not(operand) => (!operand.holds(value_of)).into(),
            Expression::Binary(operator, operands) => {
                let [left, right] = &**operands;
                match (operator, left.evaluate(value_of)) {
                    // `&&` and `||` skip their right operand if the left one decides.
                    (Operator::And, 0) => 0,
                    (Operator::Or, 1) => 1,
                    (_, left) => operator.apply(left, right.evaluate(value_of)),
                }
            }
        }
    }

    /// Evaluates a condition.
    #[inline]
    pub fn holds(&self, value_of: &impl Fn(Q) -> i64) -> bool {
        self.evaluate(value_of) != 0
    }

    /// Returns the unit of its value; `None` if it combines units that do not fit.
    pub fn unit(&self) -> Option<Unit> {
        match self {
            Expression::Constant(_, unit) => Some(*unit),
            Expression::Quantity(quantity) => Some(quantity.unit()),
            Expression::Not(operand) => operand.unit().filter(|&unit| unit == Unit::Condition),
            Expression::Binary(operator, operands) => {
                let [left, right] = &**operands;
                operator.unit(left.unit()?, right.unit()?)
            }
        }
    }

    /// Returns the expression and all its subexpressions, from left to right.
    pub fn parts(&self) -> impl Iterator<Item = &Self> {
        let mut pending = vec![self];
        std::iter::from_fn(move || {
            let part = pending.pop()?;
            match part {
                Expression::Not(operand) => pending.push(operand),
                Expression::Binary(_, operands) => pending.extend(operands.iter().rev()),
                Expression::Constant(..) | Expression::Quantity(_) => {}
            }
            Some(part)
        })
    }

    /// Returns the quantities that the expression reads, with repetitions.
    pub fn quantities(&self) -> impl Iterator<Item = Q> {
        self.parts().filter_map(|part| match part {
            Expression::Quantity(quantity) => Some(*quantity),
            _ => None,
        })
    }
}
