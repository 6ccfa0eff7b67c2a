//! Presents call legs as Asterisk channels, and connected calls as Asterisk bridges.

use strowger_model::call::data::Variables;
use strowger_model::call::{Cause, DesiredLegState, LegRole, LegRow};
use strowger_model::ids::LegId;
use strowger_service::statistics::queue_log::unique_id;

use super::message::Message;
use crate::view::{Call, Leg};

/// FreePBX's contexts, which connectors expect by default.
pub(super) const INTERNAL: &str = "from-internal";
const EXTERNAL: &str = "from-trunk";

/// The variable that holds the id of the recording.
pub(super) const RECORDING: &str = "MIXMONITOR_FILENAME";
/// The call data keys that hold an Originate's `Account` and `ChannelId`.
pub(super) const ACCOUNT_CODE: &str = "CDR(accountcode)";
pub(crate) const CHANNEL_ID: &str = "CHANNEL(uniqueid)";

/// The language reported for every channel. It is Asterisk's default, since we set languages per queue or IVR rather
/// than per channel.
pub(super) const LANGUAGE: &str = "en";

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum ChannelState {
    Down = 0,
    Ring = 4,
    Ringing = 5,
    Up = 6,
}

#[derive(Clone, Copy)]
pub(super) struct Channel<'c> {
    pub(super) call: &'c Call,
    pub(super) leg: &'c Leg,
    pub(super) row: &'c LegRow,
    pub(super) state: ChannelState,
    pub(super) exten: &'c str,
    /// Overrides the endpoint's context.
    pub(super) dial_context: Option<&'static str>,
    /// If false, the connected line is omitted, as in events that are sent before dialling.
    pub(super) is_connected: bool,
}

/// All channels of a call, including ended ones.
pub(super) fn channels(call: &Call) -> impl Iterator<Item = Channel<'_>> {
    let rows = call.row.legs.iter().filter(|row| !row.is_monitor());
    let is_transferred =
        call.row.transfers.last().is_some_and(|last| last.period.is_some() || call.row.is_transferring());
    let redirected = call
        .row
        .redirected_to
        .as_deref()
        .filter(|_| call.row.transfers.last().is_none_or(|last| last.at < call.row.returned_at));
    let exten = match redirected {
        Some(target) => target,
        None if is_transferred => call.transferred_to.as_str(),
        None => call.dialled.as_str(),
    };
    call.legs.iter().zip(rows).map(move |(leg, row)| {
        let state = match leg.is_outgoing {
            _ if leg.is_answered => ChannelState::Up,
            true => ChannelState::Ringing,
            false if row.desired == DesiredLegState::Answer => ChannelState::Up,
            false => ChannelState::Ring,
        };
        Channel { call, leg, row, state, exten, dial_context: None, is_connected: true }
    })
}

pub(super) fn live_channels(call: &Call) -> impl Iterator<Item = Channel<'_>> {
    channels(call).filter(|channel| channel.leg.is_live())
}

pub(super) fn find(call: &Call, leg: LegId) -> Option<Channel<'_>> {
    channels(call).filter(|channel| channel.leg.id == leg).max_by_key(|channel| channel.leg.is_live())
}

/// The channel that started the call and provides its `Linkedid`. `None` while a click-to-dial is still ringing several
/// phones.
fn root(call: &Call) -> Option<Channel<'_>> {
    let originating = || channels(call).filter(|channel| channel.is_originating());
    match originating().count() {
        0 => channels(call).filter(|channel| channel.row.epoch_offset == 0).min_by_key(|channel| channel.leg.id),
        1 => originating().next(),
        _ if call.row.customer_first.is_some() => originating().max_by_key(|channel| channel.leg.id),
        _ => originating().find(|channel| channel.row.role == LegRole::Caller),
    }
}

/// The channel on which a call's variables are reported.
pub(super) fn main_channel(call: &Call) -> Option<Channel<'_>> {
    Some(root(call)?).filter(|root| root.leg.is_live()).or_else(|| live_channels(call).next())
}

/// The call data plus the recording id.
pub(super) fn variables(call: &Call) -> Variables {
    let mut variables = call.variables.clone();
    variables.remove(CHANNEL_ID);
    variables.extend(call.row.recording.id.map(|id| (RECORDING.to_owned(), id.to_string())));
    variables
}

/// The channels in a call's bridge. During a consult, these are still the first two parties.
pub(super) fn bridged(call: &Call) -> Vec<Channel<'_>> {
    let legs: Vec<LegId> = match call.row.consulting_leg() {
        Some(consulting) => call.row.caller().map(|first| first.id).into_iter().chain([consulting]).collect(),
        None => call.row.connected_legs().chain(call.row.secure_dtmf_legs()).map(|leg| leg.id).collect(),
    };
    legs.into_iter().filter_map(|leg| find(call, leg)).filter(|channel| channel.leg.is_live()).collect()
}

pub(super) fn bridge_id(call: &Call) -> String {
    format!("00000000-0000-0000-{:04x}-{:012x}", call.id.0 >> 48, call.id.0 & 0xffff_ffff_ffff)
}

/// The extension or agent in `PJSIP/1001`, `SIP/1001`, `Local/1001@context/n` or `Agent/ann`.
pub(super) fn parse_endpoint(interface: &str) -> &str {
    let resource = interface.split('/').nth(1).unwrap_or(interface);
    resource.split('@').next().unwrap_or(resource)
}

impl<'c> Channel<'c> {
    pub(super) fn with_state(self, state: ChannelState) -> Self {
        Self { state, ..self }
    }

    pub(super) fn unconnected(self) -> Self {
        Self { is_connected: false, ..self }
    }

    pub(super) fn endpoint(self) -> &'c str {
        match (&self.leg.extension, &self.leg.trunk, &self.leg.agent) {
            (Some(extension), ..) => extension.as_str(),
            (None, Some(trunk), _) => trunk.as_str(),
            (None, None, Some(agent)) => agent.as_str(),
            (None, None, None) => "anonymous",
        }
    }

    pub(super) fn name(self) -> String {
        format!("PJSIP/{}-{:08x}", self.endpoint(), self.leg.id.0)
    }

    pub(super) fn unique_id(self) -> String {
        self.leg.assigned_id.clone().unwrap_or_else(|| unique_id(self.leg.started_at, self.leg.id))
    }

    pub(super) fn linked_id(self) -> String {
        channels(self.call)
            .find(|first| first.leg.assigned_id.is_some() && first.row.epoch_offset == 0)
            .or_else(|| root(self.call).filter(|_| !self.is_originating()))
            .unwrap_or(self)
            .unique_id()
    }

    pub(super) fn context(self) -> &'static str {
        let default = if self.is_internal() { INTERNAL } else { EXTERNAL };
        self.dial_context.unwrap_or(default)
    }

    pub(super) fn is_internal(self) -> bool {
        self.leg.extension.is_some() || self.leg.agent.is_some()
    }

    /// True for a party that click-to-dial rings first.
    pub(super) fn is_originating(self) -> bool {
        let call = &self.call.row;
        if call.customer_first.is_some() {
            return call.is_customer_leg(self.row);
        }
        let is_originator = self.leg.extension.is_some() && self.leg.extension == call.from.extension;
        let is_first = self.row.role == LegRole::Caller || self.row.started_at == call.started_at;
        self.leg.is_outgoing
            && is_originator
            && is_first
            && !call.legs.iter().any(|leg| leg.role == LegRole::Caller && leg.target.is_none())
    }

    /// The cause with which we are clearing the channel; `None` if we are not, or the far end hung up first.
    pub(super) fn cleared_with(self) -> Option<Cause> {
        match self.row.desired {
            DesiredLegState::End(cause) => Some(cause),
            DesiredLegState::Alert | DesiredLegState::Answer => None,
        }
    }

    /// True if the far end hung up or rejected the call.
    pub(super) fn has_hung_up(self) -> bool {
        !self.row.is_live() && self.cleared_with().is_none()
    }

    pub(super) fn is_ringing(self) -> bool {
        self.state == ChannelState::Ringing && self.leg.is_live() && self.cleared_with().is_none()
    }

    pub(super) fn is_holding(self) -> bool {
        self.leg.is_held || self.call.row.consulting_leg() == Some(self.leg.id)
    }

    /// True for a supervisor who has barged in or taken over.
    pub(super) fn is_supervisor(self) -> bool {
        let mut monitors = self.call.row.monitors.iter();
        monitors.any(|monitor| self.leg.extension.as_ref() == Some(&monitor.extension))
    }

    /// The channel on whose behalf this one was dialled.
    pub(super) fn dialled_by(self) -> Option<Self> {
        if !self.leg.is_outgoing || self.is_originating() || self.is_supervisor() {
            return None;
        }
        let consulting = self.call.row.consulting_leg().and_then(|leg| find(self.call, leg));
        let mut candidates = consulting.into_iter().chain(channels(self.call));
        candidates.find(|other| other.leg.id != self.leg.id && other.state != ChannelState::Ringing)
    }

    /// The other party, which is reported as this channel's connected line.
    pub(super) fn peer(self) -> Option<Self> {
        let is_first = self.call.legs.first().is_some_and(|first| first.id == self.leg.id);
        if !is_first {
            return self.dialled_by().or_else(|| channels(self.call).next());
        }
        let is_other = |other: &Self| other.leg.id != self.leg.id;
        if let Some(other) = bridged(self.call).into_iter().find(is_other) {
            return Some(other);
        }
        let others = || channels(self.call).skip(1).filter(|other| other.leg.is_answered || !other.is_originating());
        let mut ringing = others().filter(|other| other.is_ringing());
        match ringing.next() {
            // While different numbers are ringing, there is no connected line yet.
            Some(first) => ringing.all(|other| other.leg.number == first.leg.number).then_some(first),
            None => others().max_by_key(|other| other.leg.is_answered && !other.row.answered_late),
        }
    }

    /// The number and name of the peer.
    pub(super) fn connected_line(self) -> (&'c str, &'c str) {
        self.peer()
            .filter(|_| self.is_connected)
            .map_or(("", ""), |peer| (peer.leg.number.as_str(), peer.leg.name.as_str()))
    }

    pub(super) fn account_code(self) -> &'c str {
        match (self.call.variables.get(ACCOUNT_CODE), &self.call.row.client) {
            (Some(code), _) => code.as_str(),
            (None, Some(client)) => client.as_str(),
            (None, None) => "",
        }
    }

    pub(super) fn dial_string(self) -> String {
        match &self.leg.trunk {
            Some(trunk) => format!("{}@{trunk}", self.leg.number),
            None => self.endpoint().to_owned(),
        }
    }
}

pub(super) fn or_unknown(text: &str) -> &str {
    if text.is_empty() { "<unknown>" } else { text }
}

impl Message<'_> {
    /// Adds the standard headers of a channel, if there is one.
    pub(super) fn channel<'c>(&mut self, prefix: &str, channel: impl Into<Option<Channel<'c>>>) -> &mut Self {
        let Some(channel) = channel.into() else {
            return self;
        };
        let (number, name) = channel.connected_line();
        self.put_prefixed(prefix, "Channel", channel.name())
            .put_prefixed(prefix, "ChannelState", channel.state as u8)
            .put_prefixed(prefix, "ChannelStateDesc", format_args!("{:?}", channel.state))
            .put_prefixed(prefix, "CallerIDNum", or_unknown(&channel.leg.number))
            .put_prefixed(prefix, "CallerIDName", or_unknown(&channel.leg.name))
            .put_prefixed(prefix, "ConnectedLineNum", or_unknown(number))
            .put_prefixed(prefix, "ConnectedLineName", or_unknown(name))
            .put_prefixed(prefix, "Language", LANGUAGE)
            .put_prefixed(prefix, "AccountCode", channel.account_code())
            .put_prefixed(prefix, "Context", channel.context())
            .put_prefixed(prefix, "Exten", channel.exten)
            .put_prefixed(prefix, "Priority", 1)
            .put_prefixed(prefix, "Uniqueid", channel.unique_id())
            .put_prefixed(prefix, "Linkedid", channel.linked_id())
    }

    pub(super) fn bridge(&mut self, prefix: &str, call: &Call, size: usize) -> &mut Self {
        self.put_prefixed(prefix, "BridgeUniqueid", bridge_id(call))
            .put_prefixed(prefix, "BridgeType", "basic")
            .put_prefixed(prefix, "BridgeTechnology", if size > 2 { "softmix" } else { "simple_bridge" })
            .put_prefixed(prefix, "BridgeCreator", "<unknown>")
            .put_prefixed(prefix, "BridgeName", "<unknown>")
            .put_prefixed(prefix, "BridgeNumChannels", size)
            .put_prefixed(prefix, "BridgeVideoSourceMode", "none")
    }
}
