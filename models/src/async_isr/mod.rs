//! Model of ISR changes in flight between leader and controller (KIP-497, AlterPartition).
//!
//! The leader never changes. It requests an ISR change and continues to work, while the controller may shrink the ISR
//! on its own. Requests and updates carry the version of the ISR, and may arrive late, twice or never. Until the
//! leader gets an update, its high watermark is the lowest offset in the ISR *and* the pending ISR.

mod constants;
mod describe;
mod model;
mod scenario;
mod state;

pub use constants::AsyncIsrConstants;
pub use model::{AsyncIsr, AsyncIsrAction, AsyncIsrVariant};
pub use state::AsyncIsrState;
