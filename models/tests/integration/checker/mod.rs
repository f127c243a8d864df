//! Tests of the checker on a toy model.

pub(crate) mod grid;
mod limits;
mod stateright_facts;
mod threads;
