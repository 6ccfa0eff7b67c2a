//! Resuming a held call after a failover.

use strowger_tests::apart::site::Takeover;
use strowger_tests::phone::Call;
use strowger_tests::poll::{DEADLINE, eventually};

use super::Scene;

impl Scene {
    /// The held party's music may restart before the holder's re-INVITE has completed. So the holder waits for the new
    /// owner's media address, and retries after a 491, as phones do (RFC 3261 §14.1).
    pub(super) fn resume(&self, holder: &Call) {
        if matches!(self.takeover, Takeover::Reinvite) {
            let told = holder.wait(DEADLINE, |view| view.peer_audio.is_some_and(|at| at.ip() != self.dying.ip()));
            assert!(told.is_some(), "no re-INVITE arrived: {:?}", holder.view());
        }
        let status = eventually(DEADLINE, "the new owner's re-INVITE has completed", || {
            Some(holder.resume()).filter(|status| *status != Some(491))
        });
        assert_eq!(status, Some(200));
    }
}
