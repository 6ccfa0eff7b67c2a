//! Resuming a held call after a failover.

use strowger_tests::netns_cluster::site::FailoverMode;
use strowger_tests::phone::Call;
use strowger_tests::poll::{DEADLINE, eventually};

use super::Fixture;

impl Fixture {
    /// Resumes a held call. The held party's music may restart before the failover re-INVITE to the holding phone has
    /// completed, so that phone first waits for the new owner's media address. It retries after a 491, as real phones
    /// do (RFC 3261 §14.1).
    pub(super) fn resume(&self, holder: &Call) {
        if matches!(self.mode, FailoverMode::Reinvite) {
            let reinvited = holder
                .wait(DEADLINE, |view| view.peer_audio.is_some_and(|address| address.ip() != self.victim_address.ip()));
            assert!(reinvited.is_some(), "no re-INVITE arrived: {:?}", holder.view());
        }
        let status = eventually(DEADLINE, "the new owner's re-INVITE has completed", || {
            Some(holder.resume()).filter(|status| *status != Some(491))
        });
        assert_eq!(status, Some(200));
    }
}
