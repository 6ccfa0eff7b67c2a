//! Hangup causes as Asterisk reports them. The CDR uses the RFC 3398 mapping, which differs for some SIP statuses.

use strowger_model::call::{Cause, Disposition};

use super::channel::{Channel, ChannelState, channels};
use super::message::Message;

/// Asterisk sets no cause on a caller who leaves a queue before an agent answers.
pub(super) const UNDEFINED: u16 = 0;

/// The hangup cause of a channel that has ended. Its SIP status is 200 unless the channel's INVITE failed.
pub(super) fn hangup_cause(channel: Channel<'_>) -> Cause {
    let leg_cause = channel.cleared_with().or(channel.leg.ended).unwrap_or(Cause::NORMAL);
    let is_up = channel.state == ChannelState::Up;
    let q850 = if channel.has_hung_up() {
        let row = &channel.call.row;
        let is_abandoned = row.queue_entry.is_some() && matches!(row.ending, Some((Disposition::Abandoned, _)));
        if is_up && is_abandoned && leg_cause == Cause::NORMAL { UNDEFINED } else { from_sip(leg_cause, is_up) }
    } else {
        // Dial() propagates the caller's CANCEL to the phones, and a phone's rejection back to the caller.
        let other = match channel.state {
            ChannelState::Ringing => channel.dialled_by(),
            ChannelState::Down | ChannelState::Ring | ChannelState::Up => channels(channel.call)
                .max_by_key(|other| other.leg.id)
                .filter(|last| leg_cause.status >= 400 && last.state == ChannelState::Ringing),
        };
        other
            .filter(|other| other.has_hung_up() && leg_cause != Cause::ANSWERED_ELSEWHERE)
            .map_or(leg_cause.q850, |other| hangup_cause(other).q850)
    };
    let has_failed = !is_up && ![UNDEFINED, Cause::NORMAL.q850].contains(&q850);
    let status = match (has_failed, leg_cause.status) {
        (false, _) => Cause::NORMAL.status,
        (true, ..300) => Cause::CANCELLED.status,
        (true, status) => status,
    };
    Cause { status, q850 }
}

/// Maps a SIP status to a Q.850 cause as Asterisk's `res_pjsip` does. An explicit cause, such as one from a `Reason`
/// header, is preserved.
fn from_sip(cause: Cause, is_up: bool) -> u16 {
    // The core records a BYE just after the answer as a cancellation. For Asterisk it is a normal hangup.
    if is_up && cause == Cause::CANCELLED {
        return Cause::NORMAL.q850;
    }
    if cause != Cause::from_status(cause.status) {
        return cause.q850;
    }
    match cause.status {
        404 | 485 | 604 => 1,
        420 => 3,
        486 | 600 => 17,
        408 => 18,
        480 | 483 => 19,
        401 | 403 | 407 | 603 => 21,
        410 => 22,
        302 => 23,
        502 => 27,
        484 => 28,
        501 => 29,
        503 | 506..600 => 34,
        500 => 38,
        409 => 41,
        488 | 606 => 58,
        504 => 102,
        ..=399 => 16,
        _ => 127,
    }
}

impl Message<'_> {
    pub(super) fn tech_cause(&mut self, cause: Cause) {
        if cause.status != Cause::NORMAL.status {
            self.put("TechCause", cause.status);
        }
    }
}

pub(super) fn cause_text(cause: u16) -> &'static str {
    match cause {
        1 => "Unallocated (unassigned) number",
        3 => "No route to destination",
        8 => "Pre-empted",
        16 => "Normal Clearing",
        17 => "User busy",
        18 => "No user responding",
        19 => "User alerting, no answer",
        20 => "Subscriber absent",
        21 => "Call Rejected",
        22 => "Number changed",
        23 => "Redirected to new destination",
        26 => "Answered elsewhere",
        27 => "Destination out of order",
        28 => "Invalid number format",
        29 => "Facility rejected",
        31 => "Normal, unspecified",
        34 => "Circuit/channel congestion",
        38 => "Network out of order",
        41 => "Temporary failure",
        42 => "Switching equipment congestion",
        44 => "Requested channel not available",
        54 => "Incoming call barred",
        57 => "Bearer capability not authorized",
        58 => "Bearer capability not available",
        65 => "Bearer capability not implemented",
        88 => "Incompatible destination",
        102 => "Recover on timer expiry",
        127 => "Interworking, unspecified",
        _ => "Unknown",
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn bye_crossing_the_answer_is_normal_clearing() {
        assert_eq!(from_sip(Cause::CANCELLED, true), 16);
        assert_eq!(from_sip(Cause::CANCELLED, false), 127);
    }
}
