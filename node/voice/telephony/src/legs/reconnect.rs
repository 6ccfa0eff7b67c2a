//! Calls to phones that have just lost their connection because a node failed or a service address moved.
//!
//! Such phones reconnect within moments (see `stale_connections`), so the INVITE is delayed briefly and sent over the
//! new connection. TLS phones do not accept connections, but many TCP phones do, so this node also tries to connect to
//! them (see `tcp_fallback`). The caller hears ringback in the meantime. If no other phone could take the call, the
//! wait lasts until the phone reconnects or the ring timeout expires.

use std::time::{Duration, Instant};

use strowger_actors::ports::LegEvent;
use strowger_model::call::{CallRow, LegTarget};
use strowger_model::ids::LegId;
use strowger_supervisor::task;

use super::{LegEntry, NodeLegs, report_event, to_sip_flow};
use crate::failover::orphaned_legs;
use crate::registrar::bindings::{self, PhoneConnection};

/// After this time the INVITE is sent regardless, unless [`bindings::awaits_reconnect`] extends the wait.
const RECONNECT_TIMEOUT: Duration = Duration::from_secs(3);
/// Delay before the caller gets ringback. Most phones reconnect sooner, and send their own response.
const RINGBACK_DELAY: Duration = Duration::from_millis(500);
const POLL_INTERVAL: Duration = Duration::from_millis(20);

impl NodeLegs {
    /// Sends the INVITE, first waiting for the phone to reconnect if it has just lost its connection.
    pub(super) fn invite_when_connected(&self, call: &CallRow, leg: LegId) {
        match self.connection_to(call, leg) {
            PhoneConnection::Unchanged => self.invite_now(call, leg),
            PhoneConnection::Reconnected(target) => self.invite_now(&with_target(call, leg, target), leg),
            PhoneConnection::Lost => self.invite_after_reconnect(call, leg),
        }
    }

    fn connection_to(&self, call: &CallRow, leg: LegId) -> PhoneConnection {
        bindings::connection_status(&self.shared.state.read(), call, leg)
    }

    /// Cancels the phone's old INVITE over its new connection. `None` if it has not reconnected.
    pub(super) fn cancel_if_reconnected(&self, call: &CallRow, leg: LegId) -> Option<()> {
        let PhoneConnection::Reconnected(new) = self.connection_to(call, leg) else {
            return None;
        };
        let old = call.leg(leg)?.target.as_ref()?;
        orphaned_legs::resend_cancel(&self.shared, &old.uri, to_sip_flow(new.flow.as_ref()?));
        Some(())
    }

    fn invite_after_reconnect(&self, call: &CallRow, leg: LegId) {
        let new = || LegEntry::new(call.id, call.address, false).into();
        self.shared.legs.legs.lock().entry(leg).or_insert_with(new);
        let (this, call) = (self.clone(), call.clone());
        // An outbound connection from an earlier call is reused immediately.
        let tcp_flow = this.tcp_flow(&call, leg);
        task::spawn(async move {
            let connect = async {
                match &tcp_flow {
                    Some(flow) => this.try_connect(flow).await,
                    None => false,
                }
            };
            let connection = tokio::select! {
                connection = this.wait_for_reconnect(&call, leg) => connection,
                // If the phone does not accept connections, keep waiting for it to reconnect.
                true = connect => PhoneConnection::Unchanged,
            };
            if !this.is_invite_pending(&call, leg) {
                return;
            }
            match connection {
                PhoneConnection::Reconnected(target) => this.invite_now(&with_target(&call, leg, target), leg),
                PhoneConnection::Unchanged | PhoneConnection::Lost => this.invite_now(&call, leg),
            }
        });
    }

    /// Waits for the phone to reconnect. Gives up early if another phone can take the call, or if the leg is no longer
    /// needed.
    async fn wait_for_reconnect(&self, call: &CallRow, leg: LegId) -> PhoneConnection {
        let started = Instant::now();
        let mut needs_ringback = call.leg(leg).is_some_and(bindings::is_extension_leg);
        loop {
            tokio::time::sleep(POLL_INTERVAL).await;
            if !self.is_invite_pending(call, leg) {
                return PhoneConnection::Lost;
            }
            let connection = self.connection_to(call, leg);
            let waited = started.elapsed();
            let has_timed_out = waited >= RECONNECT_TIMEOUT && !self.awaits_reconnect(call, leg);
            if connection != PhoneConnection::Lost || has_timed_out {
                return connection;
            }
            if needs_ringback && waited >= RINGBACK_DELAY {
                needs_ringback = false;
                report_event(&self.shared, leg, LegEvent::Alerting { early_media: false });
            }
        }
    }

    fn awaits_reconnect(&self, call: &CallRow, leg: LegId) -> bool {
        bindings::awaits_reconnect(&self.shared.state.read(), call, leg)
    }

    /// Whether this node still has to send the leg's INVITE.
    pub(super) fn is_invite_pending(&self, call: &CallRow, leg: LegId) -> bool {
        let is_unsent = |entry: &mut LegEntry| entry.sip.is_none() && !entry.ended;
        if self.shared.legs.with_entry(leg, is_unsent) != Some(true) {
            return false;
        }
        let state = self.shared.state.read();
        let row = state.calls.get(&call.id);
        // A leg that has joined another call gets its INVITE there.
        let row = row.filter(|_| state.joined_call(leg).is_none_or(|other| other == call.id));
        row.is_some_and(|row| row.epoch == call.epoch && row.owner == self.shared.node)
    }
}

/// A copy of the call with a new target for this leg.
fn with_target(call: &CallRow, leg: LegId, target: LegTarget) -> CallRow {
    let mut call = call.clone();
    let row = call.legs.iter_mut().find(|row| row.id == leg);
    if let Some(row) = row {
        row.target = Some(target);
    }
    call
}
