//! Call causes for client quotas.

use crate::call::Cause;

impl Cause {
    /// The client's inbound channels are all in use (Q.850: resource unavailable). After a 5xx, carriers would
    /// mark the shared trunk as down.
    pub const CLIENT_QUOTA: Self = Self::new(486, 47);
}
