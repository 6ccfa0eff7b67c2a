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
const WAITS_MAX: Duration = Duration::from_secs(3);
/// Delay before the caller gets ringback. Most phones reconnect sooner, and send their own response.
const RINGS_AFTER: Duration = Duration::from_millis(500);
const LOOK: Duration = Duration::from_millis(20);

impl NodeLegs {
    /// Sends the INVITE, first waiting for the phone to reconnect if it has just lost its connection.
    pub(super) fn invite_when_connected(&self, call: &CallRow, leg: LegId) {
        match self.connection_to(call, leg) {
            PhoneConnection::Known => self.invite_now(call, leg),
            PhoneConnection::Renewed(target) => self.invite_now(&sent_to(call, leg, target), leg),
            PhoneConnection::Lost => self.invite_returned(call, leg),
        }
    }

    fn connection_to(&self, call: &CallRow, leg: LegId) -> PhoneConnection {
        bindings::connection_status(&self.shared.state.read(), call, leg)
    }

    /// Cancels the phone's old INVITE over its new connection. `None` if it has not reconnected.
    pub(super) fn cancel_if_reconnected(&self, call: &CallRow, leg: LegId) -> Option<()> {
        let PhoneConnection::Renewed(new) = self.connection_to(call, leg) else {
            return None;
        };
        let old = call.leg(leg)?.target.as_ref()?;
        orphaned_legs::resend_cancel(&self.shared, &old.uri, to_sip_flow(new.flow.as_ref()?));
        Some(())
    }

    fn invite_returned(&self, call: &CallRow, leg: LegId) {
        let new = || LegEntry::new(call.id, call.address, false).into();
        self.shared.legs.legs.lock().entry(leg).or_insert_with(new);
        let (own, call) = (self.clone(), call.clone());
        // An outbound connection from an earlier call is reused immediately.
        let way = own.tcp_flow(&call, leg);
        task::spawn(async move {
            let listens = async {
                match &way {
                    Some(flow) => own.try_connect(flow).await,
                    None => false,
                }
            };
            let connection = tokio::select! {
                connection = own.returned(&call, leg) => connection,
                // If the phone does not accept connections, keep waiting for it to reconnect.
                true = listens => PhoneConnection::Known,
            };
            if !own.is_invite_pending(&call, leg) {
                return;
            }
            match connection {
                PhoneConnection::Renewed(target) => own.invite_now(&sent_to(&call, leg, target), leg),
                PhoneConnection::Known | PhoneConnection::Lost => own.invite_now(&call, leg),
            }
        });
    }

    /// Waits for the phone to reconnect. Gives up early if another phone can take the call, or if the leg is no longer
    /// needed.
    async fn returned(&self, call: &CallRow, leg: LegId) -> PhoneConnection {
        let began = Instant::now();
        let mut is_silent = call.leg(leg).is_some_and(bindings::is_extension_leg);
        loop {
            tokio::time::sleep(LOOK).await;
            if !self.is_invite_pending(call, leg) {
                return PhoneConnection::Lost;
            }
            let connection = self.connection_to(call, leg);
            let waited = began.elapsed();
            let is_given_up = waited >= WAITS_MAX && !self.is_awaited(call, leg);
            if connection != PhoneConnection::Lost || is_given_up {
                return connection;
            }
            if is_silent && waited >= RINGS_AFTER {
                is_silent = false;
                report_event(&self.shared, leg, LegEvent::Alerting { early_media: false });
            }
        }
    }

    fn is_awaited(&self, call: &CallRow, leg: LegId) -> bool {
        bindings::awaits_reconnect(&self.shared.state.read(), call, leg)
    }

    /// Whether this node still has to send the leg's INVITE.
    pub(super) fn is_invite_pending(&self, call: &CallRow, leg: LegId) -> bool {
        let waits = |entry: &mut LegEntry| entry.sip.is_none() && !entry.ended;
        if self.shared.legs.with_entry(leg, waits) != Some(true) {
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
fn sent_to(call: &CallRow, leg: LegId, target: LegTarget) -> CallRow {
    let mut call = call.clone();
    let row = call.legs.iter_mut().find(|row| row.id == leg);
    if let Some(row) = row {
        row.target = Some(target);
    }
    call
}
