//! Serialises the types in messages and events that cannot derive it.
//!
//! A broker's index is tagged, as in `{"broker_index": 1}`, so that a report can replace it with the id.

use serde::Serialize;

use crate::controller::BrokerIndex;
use crate::controller::kraft::ControllerError;
use crate::node::IsrAuthor;

/// A number that is serialised with the name of its variant as the key.
#[derive(Serialize)]
#[serde(rename_all = "snake_case")]
enum Tagged {
    BrokerIndex(u16),
}

serialize_as! {
    BrokerIndex: |index| Tagged::BrokerIndex(index.0);
    ControllerError: |error| error.to_string();
    IsrAuthor: |author| match *author {
        IsrAuthor::Leader => "leader",
        IsrAuthor::Controller(operation) => operation.name(),
    };
}
