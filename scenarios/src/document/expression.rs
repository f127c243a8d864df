//! Parses the expressions of ISR rules, formulas, invariants and expectations, and checks their names and units.
//!
//! The syntax is a subset of Rust's expressions, and `syn` parses it. A duration is a literal with a
//! suffix, such as `500ms`. A rate is a number that is divided by `s`.
//!
//! [`Parser::syntax`] turns the text into a tree of `syn`. [`Parser::convert`] turns that into an [`Expression`],
//! and computes the unit of each part. The type `Q` lists the quantities that an expression can read.

use std::cell::RefCell;
use std::ops::{Range, RangeInclusive};

use isrlab_protocol::expression::{Expression, Operator, Quantity, Unit};
use isrlab_sim::engine::SimDuration;
use itertools::Itertools;
use proc_macro2::{TokenStream, TokenTree};
use syn::spanned::Spanned;
use syn::{Expr, ExprBinary, ExprCall, Lit, UnOp};

use crate::document::Location;
use crate::text::diagnostic::Problem;
use crate::text::suggest::{RULE_IN_RUST, did_you_mean, excerpt, labelled_metrics};

/// Describes the accepted syntax, for error messages.
const SYNTAX: &str = "names, whole numbers, durations such as 500ms or 1.5s, true, false, parentheses, \
                      && || ! == != < <= > >= + - * /, min(a, b) and max(a, b)";

/// Limits the characters of operators and parentheses, and with them the depth of the recursion.
const SYMBOLS_MAX: usize = 120;
/// Limits the length of an expression.
const BYTES_MAX: usize = 1_000;
/// The most names that an error lists.
const NAMES_MAX: usize = 30;
/// The number of names that an error shows of a longer list, if it also suggests one.
const NAMES_WITH_HELP: usize = 3;

/// A value of [`Unit::Rate`] is in millionths per second.
const RATE_SCALE: f64 = 1e6;
/// The accepted rates per second. A lower one is below the resolution, and a much higher one overflows an `i64`.
const RATES: RangeInclusive<f64> = 1e-6..=1e12;

/// The names that an expression can use, each with its value. A name may be a call such as `fault("gc")`.
pub(crate) type Names<Q> = Vec<(String, Expression<Q>)>;

/// A part of an expression that compares two values.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Comparison<Q> {
    /// The comparison as it is written, on one line, such as `lag > records`.
    pub text: String,
    /// The parsed comparison. It is a constant if it reads no quantity.
    pub expression: Expression<Q>,
}

/// Parses the string at `at` as an expression whose value has this `unit`.
pub(crate) fn parse<Q: Quantity>(
    text: &str,
    unit: Unit,
    names: &Names<Q>,
    at: &Location,
) -> Result<Expression<Q>, Problem> {
    parse_with_comparisons(text, unit, names, at).map(|(expression, _)| expression)
}

/// Parses like [`parse`], and also returns the comparisons in the text.
pub(crate) fn parse_with_comparisons<Q: Quantity>(
    text: &str,
    unit: Unit,
    names: &Names<Q>,
    at: &Location,
) -> Result<(Expression<Q>, Vec<Comparison<Q>>), Problem> {
    let parser = Parser {
        text,
        names,
        at,
        comparisons: RefCell::default(),
    };
    let syntax = parser.syntax()?;

    match parser.convert(&syntax)? {
        (expression, found) if found == unit => Ok((expression, parser.comparisons.take())),
        (_, found) => {
            let example = match unit {
                Unit::Time => "5s or lag_time_max / 2",
                Unit::Records => "end_offset - lro - 1",
                _ => "a <= b",
            };
            let problem = parser.problem(range_of(&syntax), format!("is {found}"));
            Err(problem.accepted(format!("{unit}, such as {example}")))
        }
    }
}

/// Parses one `text`, whose location in the file is `at`.
struct Parser<'a, Q> {
    text: &'a str,
    names: &'a Names<Q>,
    at: &'a Location,
    /// The comparisons that have been converted so far.
    comparisons: RefCell<Vec<Comparison<Q>>>,
}

/// An expression with the unit of its value.
type Typed<Q> = (Expression<Q>, Unit);

/// Splits an expression into its names and numbers.
pub(crate) fn words(text: &str) -> impl Iterator<Item = &str> {
    text.split(|c: char| !c.is_alphanumeric() && c != '_')
}

/// Turns `2 s` into `2_s`, which is one literal to `syn`. Byte positions stay the same.
fn attach_units(text: &str) -> String {
    let mut attached = text.to_owned();
    for (start, _) in text.match_indices(' ') {
        let (before, after) = text.split_at(start);
        let number = words(before).last().unwrap_or_default();
        let rest = after.trim_start_matches(' ');
        let unit = words(rest).next().unwrap_or_default();

        let is_duration = format!("{} {unit}", number.replace('_', ""))
            .parse::<SimDuration>()
            .is_ok();
        if is_duration {
            let spaces = after.len() - rest.len();
            attached.replace_range(start..start + spaces, &"_".repeat(spaces));
        }
    }
    attached
}

fn range_of(syntax: &impl Spanned) -> Range<usize> {
    syntax.span().byte_range()
}

impl<Q: Quantity> Parser<'_, Q> {
    fn problem(&self, range: Range<usize>, message: impl Into<String>) -> Problem {
        self.at.problem(message).in_string(self.text, range)
    }

    fn text_of(&self, syntax: &impl Spanned) -> &str {
        self.text.get(range_of(syntax)).unwrap_or_default()
    }

    /// Returns the problem for an unexpected part of the text, with help for common mistakes.
    fn unsupported(&self, range: Range<usize>) -> Problem {
        let part = self.text.get(range.clone()).unwrap_or_default();
        let help = match part {
            "and" => Some("write &&"),
            "or" => Some("write ||"),
            "," => Some("write a thousand as 1000 or 1_000"),
            "<" | "<=" | ">" | ">=" => {
                Some("a comparison has two sides; write a < b && b < c for a range")
            }
            _ if part == "?" || words(self.text).any(|word| word == "if") => {
                Some("there is no conditional; write (c && a) || (!c && b)")
            }
            "=" => Some("== compares two values"),
            _ if self.text[..range.start].trim_end().ends_with("not") => {
                Some("write !(…) for \"not\"")
            }
            _ if self.text[..range.start]
                .trim_end()
                .ends_with(|c: char| c.is_ascii_digit()) =>
            {
                Some(
                    "a duration has one of the units ns, us, ms, s, m, h, d, and other numbers have no unit",
                )
            }
            _ => None,
        };

        let message = match part {
            "" => "ends too early".to_owned(),
            _ => format!("has an unexpected \"{}\"", excerpt(part)),
        };
        let problem = self.problem(range, message).accepted(SYNTAX);
        problem.help(help.map(str::to_owned))
    }

    /// Parses the text with `syn`, after refusing text that `syn` would skip or recurse on too deeply.
    fn syntax(&self) -> Result<Expr, Problem> {
        let text = self.text;
        let is_symbol = |c: char| "()<>=!&|+-*/".contains(c);
        let is_plain = |c: char| c.is_ascii_alphanumeric() || " \t\r\n_.,\"".contains(c);
        // Rust would skip a comment.
        let comment = text.find("//").or(text.find("/*"));
        if let Some(start) = text.find(|c| !is_symbol(c) && !is_plain(c)).or(comment) {
            let length = if comment == Some(start) {
                "//".len()
            } else {
                1
            };
            let end = text.ceil_char_boundary(start + length);
            return Err(self.unsupported(start..end));
        }

        let symbols = text.matches(is_symbol).count() + text.matches('.').count();
        if symbols > SYMBOLS_MAX || text.len() > BYTES_MAX {
            let accepted = format!(
                "{BYTES_MAX} characters, of which {SYMBOLS_MAX} may be operators and parentheses"
            );
            return Err(self.at.problem("is too long").accepted(accepted));
        }

        // Frees the positions of earlier expressions, which the thread would otherwise keep.
        proc_macro2::extra::invalidate_current_thread_spans();
        let tokens = attach_units(text).parse::<TokenStream>().map_err(|error| {
            let message = "has an unmatched parenthesis or quote, or a malformed number";
            self.problem(error.span().byte_range(), message)
                .accepted(SYNTAX)
        })?;
        if let Some(range) = start_of_type(tokens.clone()) {
            return Err(self.unsupported(range));
        }
        syn::parse2(tokens).map_err(|error| match error.span().byte_range() {
            range if range.is_empty() => self.unsupported(text.len()..text.len()),
            range => self.unsupported(range),
        })
    }

    /// Converts a tree of `syn`, and checks its names and units.
    fn convert(&self, syntax: &Expr) -> Result<Typed<Q>, Problem> {
        match syntax {
            Expr::Paren(inner) => self.convert(&inner.expr),
            Expr::Lit(literal) => self.literal(&literal.lit),
            Expr::Path(_) => self.name(self.text_of(syntax), syntax),
            Expr::Call(call) => self.call(call),
            Expr::Binary(binary) => self.infix(binary),
            Expr::Unary(unary) => match (&unary.op, self.convert(&unary.expr)?) {
                (UnOp::Not(_), (operand, Unit::Condition)) => {
                    Ok((Expression::Not(Box::new(operand)), Unit::Condition))
                }
                (UnOp::Not(_), (_, unit)) => Err(self
                    .problem(range_of(syntax), format!("applies ! to {unit}"))
                    .help("put a comparison in parentheses: !(a < b)".to_owned())),
                (UnOp::Neg(_), (Expression::Constant(value, _), unit))
                    if unit != Unit::Condition =>
                {
                    Ok(constant(value.saturating_neg(), unit))
                }
                _ => Err(self.unsupported(range_of(&unary.op))),
            },
            _ => Err(self.unsupported(range_of(syntax))),
        }
    }

    /// Converts `left OPERATOR right`, which may be a rate. Records it if it is a comparison.
    fn infix(&self, syntax: &ExprBinary) -> Result<Typed<Q>, Problem> {
        let Ok(operator) = self.text_of(&syntax.op).parse::<Operator>() else {
            return Err(self.unsupported(range_of(&syntax.op)));
        };
        if operator == Operator::Divide && self.is_per_second(&syntax.right) {
            return self.rate(&syntax.left);
        }

        let (expression, unit) =
            self.binary(operator, [&syntax.left, &syntax.right], &syntax.op)?;
        let is_comparison =
            unit == Unit::Condition && !matches!(operator, Operator::And | Operator::Or);
        if is_comparison {
            self.comparisons.borrow_mut().push(Comparison {
                text: self.text_of(syntax).split_whitespace().join(" "),
                expression: expression.clone(),
            });
        }
        Ok((expression, unit))
    }

    /// Whether a divisor is the `s` of a rate. A defined name `s` takes precedence.
    fn is_per_second(&self, divisor: &Expr) -> bool {
        self.text_of(divisor) == "s" && self.names.iter().all(|(name, _)| name != "s")
    }

    /// Converts the number before `/s`.
    fn rate(&self, number: &Expr) -> Result<Typed<Q>, Problem> {
        match self.text_of(number).replace('_', "").parse::<f64>() {
            Ok(rate) if rate == 0.0 || RATES.contains(&rate.abs()) => {
                Ok(constant((rate * RATE_SCALE).round() as i64, Unit::Rate))
            }
            _ => Err(self
                .problem(range_of(number), "has no valid number before /s")
                .accepted("a rate such as 500/s or 0.5/s")),
        }
    }

    /// Converts a boolean, a whole number or a duration.
    fn literal(&self, literal: &Lit) -> Result<Typed<Q>, Problem> {
        let text = self.text_of(literal).replace('_', "");
        let refuse = |reason: &str| {
            let message = format!("has \"{}\", which {reason}", excerpt(&text));
            Err(self.problem(range_of(literal), message).accepted(
                "a whole number, a duration such as 500ms, 1.5s or 2m, or a rate such as 0.5/s",
            ))
        };

        if let Lit::Bool(flag) = literal {
            return Ok(constant(flag.value.into(), Unit::Condition));
        }
        if let Ok(number) = text.parse::<i64>() {
            return Ok(constant(number, Unit::Number));
        }

        // An expression holds a duration as a whole number of ticks, whose length depends on `Q`.
        if let Ok(time) = text.parse::<SimDuration>() {
            if !time.as_nanos().is_multiple_of(Q::TICK_NS) {
                return refuse("is finer than a broker's clock (1ms)");
            }
            return match i64::try_from(time.as_nanos() / Q::TICK_NS) {
                Ok(ticks) => Ok(constant(ticks, Unit::Time)),
                Err(_) => refuse("is too long"),
            };
        }

        if matches!(literal, Lit::Float(number) if number.suffix().is_empty()) {
            refuse("is not a whole number; write x * 3 / 2 for 1.5 times x")
        } else {
            refuse("is not a number or a duration")
        }
    }

    /// Looks up the value of a name.
    fn name(&self, name: &str, syntax: &impl Spanned) -> Result<Typed<Q>, Problem> {
        let found = self.names.iter().find(|(known, _)| known == name);
        let typed = found.and_then(|(_, value)| Some((value.clone(), value.unit()?)));

        typed.ok_or_else(|| {
            let names = || self.names.iter().map(|(known, _)| known.as_str());
            let help = did_you_mean(name, names()).or_else(|| labelled_metrics(name, names()));
            let more = names()
                .nth(NAMES_MAX)
                .map(|_| "… (docs/reference/output.md lists all)");
            let shown = if help.is_some() && more.is_some() {
                NAMES_WITH_HELP
            } else {
                NAMES_MAX
            };
            self.problem(
                range_of(syntax),
                format!("has the unknown name {}", excerpt(name)),
            )
            .help(help)
            .accepted(names().take(shown).chain(more).join(", "))
        })
    }

    /// Converts `min(a, b)`, `max(a, b)`, or a name in the form of a call, such as `fault("gc")`.
    fn call(&self, call: &ExprCall) -> Result<Typed<Q>, Problem> {
        let function = self.text_of(&call.func);
        match (
            function.parse::<Operator>(),
            &call.args.iter().collect::<Vec<_>>()[..],
        ) {
            (Ok(operator), &[left, right]) => self.binary(operator, [left, right], &call.func),
            (Err(_), [Expr::Lit(argument)]) => {
                self.name(&format!("{function}({})", self.text_of(argument)), call)
            }
            _ => Err(self.unsupported(range_of(call))),
        }
    }

    /// Applies an operator to two operands whose units must fit. `token` is the operator in the text.
    fn binary(
        &self,
        operator: Operator,
        [left, right]: [&Expr; 2],
        token: &impl Spanned,
    ) -> Result<Typed<Q>, Problem> {
        let (first, left_unit) = self.convert(left)?;
        let (second, right_unit) = self.convert(right)?;
        let (first, inferred_left) = infer_unit((first, left_unit), operator, right_unit);
        let (second, inferred_right) = infer_unit((second, right_unit), operator, left_unit);

        let Some(unit) = operator.unit(inferred_left, inferred_right) else {
            let message = format!(
                "applies {operator} to {left_unit} ({}) and {right_unit} ({})",
                excerpt(self.text_of(left)),
                excerpt(self.text_of(right))
            );
            let help = unit_help(operator, left_unit, right_unit).map(str::to_owned);
            return Err(self.problem(range_of(token), message).help(help));
        };

        // Two constants become one, so that `infer_unit` treats `2 * 3` like `6`.
        match (first, second) {
            (_, Expression::Constant(0, _)) if operator == Operator::Divide => {
                Err(self.problem(range_of(right), "divides by 0"))
            }
            (Expression::Constant(left, _), Expression::Constant(right, _)) => {
                match operator.apply(left, right) {
                    // `apply` saturates, so these values indicate an overflow.
                    i64::MIN | i64::MAX => {
                        Err(self.problem(range_of(token), "has a result that is too large"))
                    }
                    value => Ok(constant(value, unit)),
                }
            }
            (left, right) => Ok((Expression::Binary(operator, Box::new([left, right])), unit)),
        }
    }
}

/// Returns advice for an operator that cannot combine these units.
fn unit_help(operator: Operator, left: Unit, right: Unit) -> Option<&'static str> {
    match (left, right) {
        (Unit::Time, Unit::Number) | (Unit::Number, Unit::Time) => {
            Some("a duration needs a unit, as in 500ms; a parameter too, as in \"500ms\"")
        }
        (Unit::Rate, Unit::Number) | (Unit::Number, Unit::Rate) => {
            Some("a rate needs a unit, as in 500/s")
        }
        (Unit::Records, Unit::Time) | (Unit::Time, Unit::Records)
            if matches!(operator, Operator::Multiply | Operator::Divide) =>
        {
            Some(RULE_IN_RUST)
        }
        (_, divisor) if operator == Operator::Divide && divisor != Unit::Number => {
            Some("a divisor is a plain number; write a * 100 <= b for a share")
        }
        (Unit::Offset, Unit::Records | Unit::Number) | (Unit::Records, Unit::Offset) => {
            Some("the difference of two offsets is a number of records")
        }
        _ => None,
    }
}

/// Finds an `as`, or a `<` without a left operand. `syn` would parse a type there, which can overflow the stack.
fn start_of_type(tokens: TokenStream) -> Option<Range<usize>> {
    let mut follows_operand = false;
    tokens.into_iter().find_map(|token| {
        let lacks_operand = !follows_operand;
        follows_operand = !matches!(token, TokenTree::Punct(_));
        match token {
            TokenTree::Group(group) => start_of_type(group.stream()),
            TokenTree::Ident(word) if word == "as" => Some(word.span().byte_range()),
            TokenTree::Punct(sign) if sign.as_char() == '<' && lacks_operand => {
                Some(sign.span().byte_range())
            }
            _ => None,
        }
    })
}

fn constant<Q>(value: i64, unit: Unit) -> Typed<Q> {
    (Expression::Constant(value, unit), unit)
}

/// Gives a plain number the unit that fits the `other` operand. Only 0 can become a duration or a rate.
fn infer_unit<Q>(operand: Typed<Q>, operator: Operator, other: Unit) -> Typed<Q> {
    let (Expression::Constant(value, Unit::Number), _) = operand else {
        return operand;
    };
    match (operator, other) {
        (Operator::Multiply | Operator::Divide, _) | (_, Unit::Condition) => operand,
        (_, Unit::Time | Unit::Rate) if value != 0 => operand,
        (Operator::Add | Operator::Subtract, Unit::Offset) => constant(value, Unit::Records),
        _ => constant(value, other),
    }
}
