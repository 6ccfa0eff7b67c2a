//! Looks up the bindings of a leg's phone, to follow it to a new connection and to detect a restart. Also covers phones
//! that lost their connection just before being called.

use std::sync::Arc;

use strowger_model::call::{CallRow, FlowRef, LegRole, LegRow, LegTarget, Transport};
use strowger_model::ids::{CallId, Extension, LegId, TenantId};
use strowger_model::pbx::registration::Binding;
use strowger_model::time::TimeMs;
use strowger_sip::dialog::Dialog;
use strowger_sip::endpoint::FlowResolver;
use strowger_sip::message::Uri;
use strowger_sip::transport::Flow;
use strowger_state::State;

use crate::{Shared, legs};

/// How long after a node failure or restart its phones are expected to reconnect.
const RECONNECT_WINDOW_MS: u64 = 10_000;

/// The state of the connection over which a phone is to be called.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum PhoneConnection {
    /// The connection in the leg's target is presumed usable.
    Unchanged,
    /// It was just lost in a node failure or address move, and the phone has not reconnected.
    Lost,
    /// It was lost, and the phone has reconnected at this target.
    Reconnected(LegTarget),
}

/// Whether the connection to the phone of a leg has just been lost with its node or service address.
pub fn connection_status(state: &State, call: &CallRow, leg: LegId) -> PhoneConnection {
    let target = call.leg(leg).and_then(|row| row.target.as_ref());
    let Some((phone, target)) = leg_extension(state, call, leg).zip(target) else {
        return PhoneConnection::Unchanged;
    };
    let others = call.legs.iter();
    let others = others.filter(|row| row.id != leg && row.is_live());
    let others = others.filter_map(|row| Some(row.target.as_ref()?.uri.as_str()));
    let others: Vec<&str> = others.collect();
    match target_status(state, &phone, target, &others) {
        PhoneConnection::Unchanged if awaits_reconnect(state, call, leg) => {
            find_reconnected(state, &phone, target, &others)
        }
        found => found,
    }
}

/// [`connection_status`] for an extension's phone at `target`. `others` are the other contacts that the call is
/// ringing.
fn target_status(state: &State, phone: &(TenantId, Extension), target: &LegTarget, others: &[&str]) -> PhoneConnection {
    let flow = target.flow.as_ref();
    let Some(flow) = flow.filter(|flow| flow.transport != Transport::Udp) else {
        return PhoneConnection::Unchanged;
    };
    let old = find_binding(state, phone, target);
    if let Some(same) = old.filter(|old| may_be_connected(state, old)) {
        // Some phones reconnect from the same port, so the leg may still refer to the old connection.
        return if same.flow == *flow {
            PhoneConnection::Unchanged
        } else {
            PhoneConnection::Reconnected(same.target())
        };
    }
    // When an address moves between two live nodes, the time of the move is not recorded. Its phones are therefore
    // expected to reconnect at any time until their registrations expire, unless an earlier node failure had already
    // cut them off. If the phone is no longer registered at this target, it has probably re-registered since the leg
    // was created.
    let failed_at = last_failure_at(state, flow);
    let is_expected = || old.is_none_or(|old| old.seen_at > failed_at);
    let is_recent_loss = state.meta.now.since(failed_at) < RECONNECT_WINDOW_MS;
    if is_recent_loss || has_moved(state, flow) && is_expected() {
        return find_reconnected(state, phone, target, others);
    }
    PhoneConnection::Unchanged
}

/// Finds the phone's new connection after it lost the one at `target`.
fn find_reconnected(
    state: &State,
    phone: &(TenantId, Extension),
    target: &LegTarget,
    others: &[&str],
) -> PhoneConnection {
    let Some(flow) = &target.flow else {
        return PhoneConnection::Unchanged;
    };
    let is_reconnected = |binding: &&Binding| {
        let new_flow = &binding.flow;
        new_flow.transport != Transport::Udp
            && new_flow.remote.ip() == flow.remote.ip()
            && may_be_connected(state, binding)
    };
    let reconnected: Vec<&Binding> = of_extension(state, phone).iter().filter(is_reconnected).collect();
    // Some phones put their new port in the Contact, and so appear as a different phone.
    let same = reconnected.iter().find(|binding| binding.contact == target.uri);
    let is_unused = |binding: &&&Binding| !others.contains(&binding.contact.as_str());
    match same.or_else(|| reconnected.iter().find(is_unused)) {
        Some(binding) => PhoneConnection::Reconnected(binding.target()),
        None => PhoneConnection::Lost,
    }
}

/// Whether the caller should hear ringback until a leg's phone reconnects: it has lost its connection and is the only
/// one being called. Some phones reconnect only when their registration is due, and are unreachable behind NAT until
/// then. There is no such wait if another phone can take the call, or the extension has a fallback for when it is
/// unreachable.
pub fn awaits_reconnect(state: &State, call: &CallRow, leg: LegId) -> bool {
    let is_other = |row: &LegRow| row.id != leg && row.is_live() && row.role != LegRole::Caller;
    let is_alone = call.is_ringing() && call.ring_group().is_none() && !call.legs.iter().any(is_other);
    let sole_leg = call.leg(leg).filter(|row| is_alone && is_extension_leg(row));
    let target = sole_leg.and_then(|row| row.target.as_ref());
    let phone = leg_extension(state, call, leg).zip(target);
    phone.is_some_and(|(phone, target)| {
        is_disconnected(state, &phone, target) && !state.has_unreachable_fallback(call, &phone.1)
    })
}

/// Whether the leg calls an extension directly, rather than an agent.
pub fn is_extension_leg(leg: &LegRow) -> bool {
    matches!(leg.role, LegRole::Extension(_))
}

/// Whether a phone is still registered at `target`, but over a connection that is known to be lost.
fn is_disconnected(state: &State, phone: &(TenantId, Extension), target: &LegTarget) -> bool {
    let old = find_binding(state, phone, target);
    old.is_some_and(|old| {
        old.flow.transport != Transport::Udp && old.expires_at > state.meta.now && !may_be_connected(state, old)
    })
}

/// The target at which to call a leg's phone. A TCP connection that is known to be lost is removed from it, since the
/// phone may be listening at its Contact.
pub fn current_target(state: &State, call: &CallRow, leg: LegId, target: &LegTarget) -> LegTarget {
    match leg_extension(state, call, leg) {
        Some(phone) => phone_target(state, &phone, target),
        None => target.clone(),
    }
}

/// [`current_target`] for an extension's phone.
fn phone_target(state: &State, phone: &(TenantId, Extension), target: &LegTarget) -> LegTarget {
    let mut current = target.clone();
    let is_lost = find_binding(state, phone, target).is_some_and(|old| !may_be_connected(state, old));
    let flow = current.flow.as_mut();
    if let Some(flow) = flow.filter(|flow| flow.transport == Transport::Tcp && is_lost) {
        flow.connection = None;
    }
    current
}

pub(crate) fn of_extension<'a>(state: &'a State, phone: &(TenantId, Extension)) -> &'a [Binding] {
    let row = state.registrations.get(phone);
    row.map_or(&[], |row| &row.bindings)
}

/// The bindings of the extension at the far end of a leg.
pub(crate) fn of_leg<'a>(state: &'a State, call: &CallRow, leg: LegId) -> &'a [Binding] {
    leg_extension(state, call, leg).map_or(&[], |phone| of_extension(state, &phone))
}

/// True unless a failover has broken the flow of a binding.
pub(crate) fn is_reachable(state: &State, binding: &Binding) -> bool {
    let flow = &binding.flow;
    may_be_connected(state, binding) || flow.transport == Transport::Udp && state.is_address_reachable(flow.local.ip())
}

/// The binding of a dialog's phone: by its Contact, else by host and transport, since a reconnect may change the Contact.
pub(crate) fn of_dialog<'a>(candidates: impl Iterator<Item = &'a Binding>, dialog: &Dialog) -> Option<&'a Binding> {
    let has_contact = |binding: &Binding| {
        let target = &dialog.remote_target;
        Uri::parse(&binding.contact).is_some_and(|uri| uri.host == target.host && uri.port == target.port)
    };
    let has_host = |binding: &Binding| {
        let flow = legs::to_sip_flow(&binding.flow);
        // A resumed dialog knows only the private address of a phone behind NAT.
        let names_host = Uri::parse(&binding.contact).is_some_and(|uri| uri.host == dialog.remote_target.host);
        flow.protocol == dialog.flow.protocol && (names_host || flow.remote.ip() == dialog.flow.remote.ip())
    };
    candidates
        .filter(|binding| has_contact(binding) || has_host(binding))
        .max_by_key(|binding| (has_contact(binding), binding.seen_at))
}

/// The binding that matches `target`.
fn find_binding<'a>(state: &'a State, phone: &(TenantId, Extension), target: &LegTarget) -> Option<&'a Binding> {
    let mut bindings = of_extension(state, phone).iter();
    bindings.find(|binding| binding.matches_target(target))
}

/// False if a binding's connection is known to be lost. That happens when its service address moves or its node fails,
/// even if the node has since regained the address.
fn may_be_connected(state: &State, binding: &Binding) -> bool {
    !has_moved(state, &binding.flow) && binding.seen_at > last_failure_at(state, &binding.flow)
}

/// Whether the flow's service address is no longer held by the node that accepted the connection.
fn has_moved(state: &State, flow: &FlowRef) -> bool {
    let row = state.addresses.get(&flow.local.ip());
    row.is_some_and(|row| row.holder != Some(flow.node))
}

/// When a node failure last closed connections like this one. A node that restarts quickly may never be declared dead,
/// so its start time counts too.
fn last_failure_at(state: &State, flow: &FlowRef) -> TimeMs {
    let address = state.addresses.get(&flow.local.ip());
    let node = state.nodes.get(&flow.node);
    let lost_at = address.map(|row| row.lost_at);
    lost_at.max(node.map(|row| row.since)).unwrap_or_default()
}

/// A resolver for the current connections to a leg's phone. `None` for a far end that does not register.
pub fn flow_resolver(shared: &Shared, leg: LegId) -> Option<FlowResolver> {
    let phone = phone_of(&shared.state.read(), leg)?;
    let state = shared.state.clone();
    Some(Arc::new(move || registered_connections(&state.read(), &phone)))
}

/// The registration Call-IDs of all phones of a leg's extension. A phone keeps its Call-ID until it restarts (RFC 3261
/// §10.2).
pub fn call_ids(state: &State, call: CallId, leg: LegId) -> Vec<&str> {
    let bindings = state.calls.get(&call).into_iter().flat_map(|call| of_leg(state, call, leg));
    bindings.map(|binding| binding.call_id.as_str()).collect()
}

fn phone_of(state: &State, leg: LegId) -> Option<(TenantId, Extension)> {
    leg_extension(state, state.call_of_leg(leg)?, leg)
}

/// The extension whose phone is at the far end of a leg.
pub(crate) fn leg_extension(state: &State, call: &CallRow, leg: LegId) -> Option<(TenantId, Extension)> {
    let extension = match &call.leg(leg)?.role {
        LegRole::Caller => call.from.extension.clone(),
        LegRole::Extension(extension) | LegRole::Supervisor(extension) => Some(extension.clone()),
        LegRole::Agent(agent) => {
            let agent = state.agents.get(&(call.tenant.clone(), agent.clone()))?;
            agent.extension.clone()
        }
        LegRole::Trunk(..) => None,
    };
    Some((call.tenant.clone(), extension?))
}

/// The connections over which an extension is registered, newest first.
fn registered_connections(state: &State, phone: &(TenantId, Extension)) -> Vec<Flow> {
    let mut flows: Vec<Flow> = of_extension(state, phone)
        .iter()
        .filter(|binding| binding.flow.transport != Transport::Udp)
        .map(|binding| legs::to_sip_flow(&binding.flow))
        .collect();
    // Newer connections have higher numbers.
    flows.sort_by_key(|flow| std::cmp::Reverse(flow.connection));
    flows
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use strowger_model::cluster::address::{AddressRow, NodeRow};
    use strowger_model::cluster::host::HostReport;
    use strowger_model::ids::NodeId;
    use strowger_model::pbx::registration::RegistrationRow;

    use super::*;

    /// Node 1 held the address and failed at 100,000 ms. Node 2 has held it since.
    const LOST_AT: TimeMs = TimeMs(100_000);

    fn binding(contact: &str, transport: Transport, port: u16, seen_at: TimeMs) -> Binding {
        Binding {
            contact: contact.to_owned(),
            flow: FlowRef {
                transport,
                local: ([192, 0, 2, 10], 5_061).into(),
                remote: ([192, 0, 2, 99], port).into(),
                connection: Some(1),
                node: NodeId(if seen_at > LOST_AT { 2 } else { 1 }),
                path: Vec::new(),
            },
            call_id: contact.to_owned(),
            cseq: 1,
            expires_at: TimeMs(900_000),
            q: 1_000,
            instance: None,
            seen_at,
            is_unresponsive: false,
            server: None,
            token: None,
            user_agent: None,
        }
    }

    /// A state with these bindings for extension 1001.
    fn state(now: TimeMs, bindings: Vec<Binding>) -> State {
        let mut state = State::default();
        state.meta.now = now;
        state.addresses.insert(AddressRow {
            address: [192, 0, 2, 10].into(),
            holder: Some(NodeId(2)),
            epoch: 2,
            serial: 0,
            routed: false,
            lost_at: LOST_AT,
            position: 0,
            barred: BTreeMap::new(),
            holder_error: None,
            follows: None,
            membership: None,
        });
        state.registrations.insert(RegistrationRow {
            tenant: "t".into(),
            extension: "1001".into(),
            bindings,
            is_overflowing: false,
        });
        state
    }

    #[test]
    fn reconnect_is_expected_after_node_failure() {
        let (tls, before, after) = (Transport::Tls, LOST_AT.before(9), LOST_AT.plus(900));
        let old = binding("sip:a@h", tls, 40_001, before);
        let same = binding("sip:a@h", tls, 40_002, after);
        let other = binding("sip:b@h", tls, 40_003, after);
        let reconnected = |binding: &Binding| PhoneConnection::Reconnected(binding.target());
        let soon = LOST_AT.plus(1_000);
        for (what, now, bindings, others, expected) in [
            ("not yet", soon, vec![&old], vec![], PhoneConnection::Lost),
            ("came back", soon, vec![&same], vec![], reconnected(&same)),
            ("new contact", soon, vec![&old, &other], vec![], reconnected(&other)),
            ("another one", soon, vec![&old, &other], vec!["sip:b@h"], PhoneConnection::Lost),
            ("long ago", LOST_AT.plus(20_000), vec![&old], vec![], PhoneConnection::Unchanged),
        ] {
            let state = state(now, bindings.into_iter().cloned().collect());
            let phone = ("t".into(), "1001".into());
            let found = target_status(&state, &phone, &old.target(), &others);
            assert_eq!(found, expected, "{what}");
        }
        let state = state(soon, vec![same.clone()]);
        let found = target_status(&state, &("t".into(), "1001".into()), &same.target(), &[]);
        assert_eq!(found, PhoneConnection::Unchanged, "the leg targets the new connection");
    }

    #[test]
    fn reconnect_is_expected_after_address_move() {
        // Node 1 has rejoined and holds its address again.
        let at_node_1 = |port: u16| {
            let mut new = binding("sip:a@h", Transport::Tls, port, LOST_AT.plus(29_000));
            new.flow.node = NodeId(1);
            new
        };
        let old = binding("sip:a@h", Transport::Tls, 40_001, LOST_AT.plus(900));
        let (new, same_port) = (at_node_1(40_002), at_node_1(40_001));
        let reconnected = |binding: &Binding| PhoneConnection::Reconnected(binding.target());
        for (what, targeted, registered, expected) in [
            ("not yet", &old, &old, PhoneConnection::Lost),
            ("came back", &old, &new, reconnected(&new)),
            ("same port", &old, &same_port, reconnected(&same_port)),
            ("the leg names the new one", &new, &new, PhoneConnection::Unchanged),
        ] {
            let mut state = state(LOST_AT.plus(30_000), vec![registered.clone()]);
            let mut address = state.addresses.values().next().cloned().expect("one address");
            address.holder = Some(NodeId(1));
            state.addresses.insert(address);
            let phone = ("t".into(), "1001".into());
            let found = target_status(&state, &phone, &targeted.target(), &[]);
            assert_eq!(found, expected, "{what}");
        }
    }

    /// A state in which node 1 restarted at 104,000 ms and holds its address again.
    fn state_after_restart(now: TimeMs, binding: &Binding) -> State {
        let mut state = state(now, vec![binding.clone()]);
        state.nodes.insert(NodeRow {
            handover: None,
            id: NodeId(1),
            incarnation: 2,
            address: [192, 0, 2, 1].into(),
            version: String::new(),
            level: 1,
            up: true,
            draining: false,
            since: LOST_AT.plus(4_000),
            diverged: None,
            witness: false,
            alarms: Vec::new(),
            host: HostReport::default(),
        });
        let mut address = state.addresses.values().next().cloned().expect("one");
        address.holder = Some(NodeId(1));
        state.addresses.insert(address);
        state
    }

    #[test]
    fn connection_stays_lost_after_node_restart() {
        let phone = ("t".into(), "1001".into());
        let (before, after) = (LOST_AT.before(9), LOST_AT.plus(5_000));
        let (soon, late) = (LOST_AT.plus(12_000), LOST_AT.plus(30_000));
        for (seen_at, now, expected, is_alive) in [
            (before, soon, PhoneConnection::Lost, false),
            // The reconnect window has passed.
            (before, late, PhoneConnection::Unchanged, false),
            (after, soon, PhoneConnection::Unchanged, true),
        ] {
            for transport in [Transport::Tcp, Transport::Tls] {
                let what = format!("{transport:?}, seen at {seen_at:?}, now {now:?}");
                let mut binding = binding("sip:a@h", transport, 40_001, seen_at);
                binding.flow.node = NodeId(1);
                let (state, target) = (state_after_restart(now, &binding), binding.target());
                let found = target_status(&state, &phone, &target, &[]);
                assert_eq!(found, expected, "{what}");
                let current = phone_target(&state, &phone, &target);
                let connection = current.flow.and_then(|flow| flow.connection);
                // TLS phones do not accept connections, so the old one is the only option.
                let keeps_connection = is_alive || transport == Transport::Tls;
                assert_eq!(connection.is_some(), keeps_connection, "{what}");
            }
        }
    }

    #[test]
    fn phone_is_disconnected_until_it_registers_or_expires() {
        let phone = ("t".into(), "1001".into());
        let (before, after) = (LOST_AT.before(9), LOST_AT.plus(5_000));
        let late = LOST_AT.plus(30_000);
        for (what, transport, seen_at, now, expected) in [
            ("behind a NAT", Transport::Tcp, before, late, true),
            ("over TLS", Transport::Tls, before, late, true),
            ("over UDP", Transport::Udp, before, late, false),
            ("back", Transport::Tcp, after, late, false),
            ("lapsed", Transport::Tcp, before, TimeMs(900_000), false),
        ] {
            let mut binding = binding("sip:a@h", transport, 40_001, seen_at);
            binding.flow.node = NodeId(1);
            let (state, target) = (state_after_restart(now, &binding), binding.target());
            assert_eq!(is_disconnected(&state, &phone, &target), expected, "{what}");
        }
        // The phone registers with another Contact, long after its node rejoined.
        let old = binding("sip:a@h", Transport::Tls, 40_001, before);
        let new = binding("sip:b@h", Transport::Tls, 40_002, LOST_AT.plus(29_000));
        let state = state(late, vec![old.clone(), new.clone()]);
        let found = find_reconnected(&state, &phone, &old.target(), &[]);
        assert_eq!(found, PhoneConnection::Reconnected(new.target()));
    }

    #[test]
    fn phone_over_udp_has_no_connection_to_lose() {
        let udp = binding("sip:a@h", Transport::Udp, 5_060, LOST_AT.before(9));
        let state = state(LOST_AT.plus(1), vec![udp.clone()]);
        let phone = ("t".into(), "1001".into());
        let found = target_status(&state, &phone, &udp.target(), &[]);
        assert_eq!(found, PhoneConnection::Unchanged);
    }
}
