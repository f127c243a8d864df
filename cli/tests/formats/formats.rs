//! Checks the JSON Schema and the wire format with independent implementations.

mod schema;
mod share_wire;
