//! The identity of a running node, which changes during a CA rotation.

use std::sync::Arc;

use tokio::sync::watch;

use super::Identity;

/// A shared handle to the current identity. Cheap to clone.
#[derive(Clone, Debug)]
pub struct Keyring(watch::Sender<(u64, Arc<Identity>)>);

impl From<Identity> for Keyring {
    fn from(identity: Identity) -> Self {
        Self(watch::Sender::new((0, Arc::new(identity))))
    }
}

impl Keyring {
    pub fn identity(&self) -> Arc<Identity> {
        Arc::clone(&self.0.borrow().1)
    }

    /// Increases whenever the node's certificates must be reissued. Read it before [`Self::identity`].
    pub fn generation(&self) -> u64 {
        self.0.borrow().0
    }

    /// Waits for a later generation.
    pub async fn changed_since(&self, generation: u64) {
        let mut changes = self.0.subscribe();
        // It cannot fail while `self` holds the sender.
        let _ = changes.wait_for(|(current, _)| *current > generation).await;
    }

    /// The admin token key after `renewals` renewals; `None` for a token that predates all CA rotations.
    pub fn admin_key(&self, renewals: u64) -> Option<[u8; 32]> {
        let identity = self.identity();
        identity.rotated.as_ref()?.admin_key(renewals).map(|(_, key)| key)
    }

    pub(crate) fn publish(&self, identity: Identity) {
        self.0.send_modify(|current| *current = (current.0 + 1, Arc::new(identity)));
    }
}
