//! What a program needs to import the settings of a real cluster into a scenario.
//!
//! The importer makes a [`Layer::property`](crate::Layer::property) of each value, and passes the layers and its
//! [`SettingsFiles`] to the scenario. This crate knows the names of Kafka's settings, but no format of its files.

pub use crate::allow::unused::{BROKERS, CONTROLLERS, PARTIAL_LOG, VERSION};
pub use crate::build::supported::ignores;
pub use crate::document::stronger_keys;
pub use crate::file::schema::SchemaNode;
pub use crate::kafka::defaults::{broker_defaults, has_value};
pub use crate::kafka::versions::profile_names;
pub use crate::kafka::{
    BROKER, CLIENTS, MIN_ISR, Owners, TOPIC, is_connect_setting, is_not_simulated, is_setting,
    is_setting_of, parse_owners, setting_names, table_names,
};
pub use crate::scenario::changes::Loaders;
pub use crate::scenario::imported::SettingsFiles;
pub use crate::scenario::keys::{ScenarioKey, display_key, is_default_of};
pub use crate::text::layer::TableKey;
pub use crate::text::read::{Decoded, decode, read_bytes};
pub use crate::text::suggest::nearest;
