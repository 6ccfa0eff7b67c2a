//! Calls to phones that have just lost their connection, because its node died or its service address moved.
//! They are back within moments (see `stale`). So the INVITE waits a little, and then takes the new
//! connection. Nobody can connect to a phone over TLS, but many over TCP listen: this node connects to them
//! meanwhile (see `listening`). The caller hears ringing, not silence. If there is no other phone that could take
//! the call, it rings so until the phone is back, or as long as any phone may ring.

use std::sync::Arc;
use std::time::{Duration, Instant};

use strowger_actors::ports::LegEvent;
use strowger_core::call::{CallRow, LegTarget};
use strowger_core::ids::LegId;

use super::{Entry, NodeLegs, Offer, flow_of, report};
use crate::failover::orphaned_legs;
use crate::registrar::bindings::{self, Connection};

/// A phone that has not come back by then is called as if nothing had happened, unless it is awaited longer (see
/// [`bindings::is_awaited`]).
const WAITS_MAX: Duration = Duration::from_secs(3);
/// From then on the caller hears ringing. Most phones are back before, and ring or refuse by themselves.
const RINGS_AFTER: Duration = Duration::from_millis(500);
/// How often it is checked whether the phone is back.
const LOOK: Duration = Duration::from_millis(20);

impl NodeLegs {
    /// Sends the INVITE, as soon as the phone has a connection if it has just lost one.
    pub(super) fn invite_connected(&self, call: &CallRow, leg: LegId) {
        match self.connection_to(call, leg) {
            Connection::Known => self.invite_now(call, leg),
            Connection::Renewed(target) => self.invite_now(&sent_to(call, leg, target), leg),
            Connection::Lost => self.invite_returned(call, leg),
        }
    }

    fn connection_to(&self, call: &CallRow, leg: LegId) -> Connection {
        bindings::connection(&self.shared.state.read(), call, leg)
    }

    /// Ends the old ringing at the phone of a leg over its new connection. `None` while it has made none.
    pub(super) fn cancel_if_back(&self, call: &CallRow, leg: LegId) -> Option<()> {
        let Connection::Renewed(new) = self.connection_to(call, leg) else {
            return None;
        };
        let old = call.leg(leg)?.target.as_ref()?;
        orphaned_legs::cancel_again(&self.shared, &old.uri, flow_of(new.flow.as_ref()?));
        Some(())
    }

    fn invite_returned(&self, call: &CallRow, leg: LegId) {
        let new = || Entry::new(call.id, call.address, false, Offer::default()).into();
        let mut legs = self.shared.legs.legs.lock();
        legs.entry(leg).or_insert_with(new);
        drop(legs);
        let (own, call) = (Self::new(Arc::clone(&self.shared)), call.clone());
        // There may be a connection already that this node has made for an earlier call: it is used at once.
        let way = own.way_over_tcp(&call, leg);
        tokio::spawn(async move {
            let listens = async {
                match &way {
                    Some(flow) => own.connects(flow).await,
                    None => false,
                }
            };
            let connection = tokio::select! {
                connection = own.returned(&call, leg) => connection,
                // A phone that does not listen is waited for.
                true = listens => Connection::Known,
            };
            if !own.is_to_invite(&call, leg) {
                return;
            }
            match connection {
                Connection::Renewed(target) => own.invite_now(&sent_to(&call, leg, target), leg),
                Connection::Known | Connection::Lost => own.invite_now(&call, leg),
            }
        });
    }

    /// Waits until the phone is back, but not for long if others can take the call, nor for a leg that is not
    /// wanted any more.
    async fn returned(&self, call: &CallRow, leg: LegId) -> Connection {
        let began = Instant::now();
        let mut is_silent = call.leg(leg).is_some_and(bindings::is_of_extension);
        loop {
            tokio::time::sleep(LOOK).await;
            if !self.is_to_invite(call, leg) {
                return Connection::Lost;
            }
            let connection = self.connection_to(call, leg);
            let waited = began.elapsed();
            let is_given_up = waited >= WAITS_MAX && !self.is_awaited(call, leg);
            if connection != Connection::Lost || is_given_up {
                return connection;
            }
            if is_silent && waited >= RINGS_AFTER {
                is_silent = false;
                report(&self.shared, leg, LegEvent::Alerting { early_media: false });
            }
        }
    }

    fn is_awaited(&self, call: &CallRow, leg: LegId) -> bool {
        bindings::is_awaited(&self.shared.state.read(), call, leg)
    }

    /// True while a leg that waits for its INVITE is still wanted here.
    pub(super) fn is_to_invite(&self, call: &CallRow, leg: LegId) -> bool {
        let waits = |entry: &mut Entry| entry.sip.is_none() && !entry.ended;
        if self.shared.legs.with(leg, waits) != Some(true) {
            return false;
        }
        let state = self.shared.state.read();
        let row = state.calls.get(&call.id);
        // A leg that has joined another call gets its INVITE there.
        let row = row.filter(|_| state.joined_by(leg).is_none_or(|other| other == call.id));
        row.is_some_and(|row| row.epoch == call.epoch && row.owner == self.shared.node)
    }
}

/// The call with another place for the phone of this leg.
fn sent_to(call: &CallRow, leg: LegId, target: LegTarget) -> CallRow {
    let mut call = call.clone();
    let row = call.legs.iter_mut().find(|row| row.id == leg);
    if let Some(row) = row {
        row.target = Some(target);
    }
    call
}
