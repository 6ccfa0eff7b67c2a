//! Translates DTMF digits into DTMFBegin and DTMFEnd events.

use super::channel::{bridged, find};
use super::events::Events;
use super::filter::Class;
use crate::view::Update;

/// As in Asterisk, a received digit is also sent to the bridged channels.
pub(super) fn translate(update: &Update, events: &mut Events) {
    let Some((call, report)) = &update.dtmf else { return };
    let Some(channel) = find(call, report.leg) else { return };
    let mut channels = vec![(channel, if report.is_sent { "Sent" } else { "Received" })];
    let bridge = bridged(call);
    if !report.is_sent && bridge.iter().any(|party| party.leg.id == report.leg) {
        channels.extend(bridge.into_iter().filter(|peer| peer.leg.id != report.leg).map(|peer| (peer, "Sent")));
    }
    for &(channel, direction) in &channels {
        events.add_for(Class::Dtmf, "DTMFBegin", channel).put("Digit", report.digit).put("Direction", direction);
    }
    for (channel, direction) in channels {
        events
            .add_for(Class::Dtmf, "DTMFEnd", channel)
            .put("Digit", report.digit)
            .put("DurationMs", report.duration_ms)
            .put("Direction", direction);
    }
}
