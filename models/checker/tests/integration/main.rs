//! Tests of the checker on a toy model. The tests of `isrlab-models` compare both engines on the real ones.

mod grid;
mod indexed;
mod limits;
mod stateright_facts;
