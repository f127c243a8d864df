//! Checks the JSON Schema and the wire format with independent implementations, and the imports of our modules.

mod imports;
mod schema;
mod share_wire;
