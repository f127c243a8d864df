//! The rules, formulas and invariants that users write.

mod formulas;
mod generated;
mod harmful;
mod invariants;
mod option;
mod trial;
mod verdicts;
mod wrong_lag;
