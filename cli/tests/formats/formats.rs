//! Checks the JSON Schema and the wire format with independent implementations, and the imports of our modules and crates.

mod imports;
mod leaves;
mod schema;
mod share_wire;
