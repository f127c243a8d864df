//! Tests of the checker on a toy model.

mod grid;
mod indexed;
mod limits;
mod stateright_facts;
