//! Constructors for leg observations from phones and trunks.

use strowger_model::call::{Cause, Codec};
use strowger_model::command::Observation;
use strowger_model::ids::LegId;

pub fn answered(leg: LegId) -> Observation {
    Observation::LegAnswered {
        leg,
        sip_call_id: format!("id-{leg}"),
        remote: None,
        codec: Codec::Pcma,
        checkpoint: vec![1, 2, 3],
        is_secure: false,
    }
}

pub fn ended(leg: LegId, cause: Cause) -> Observation {
    Observation::LegEnded {
        leg,
        sip_call_id: format!("id-{leg}"),
        cause,
        forward: Vec::new(),
        failed_address: None,
        quality: None,
    }
}

/// One address of a trunk's host has rejected the call with 503, and others remain to be tried.
pub fn refused_by_one_address(leg: LegId) -> Observation {
    Observation::LegEnded {
        leg,
        sip_call_id: format!("id-{leg}"),
        cause: Cause::from_status(503),
        forward: Vec::new(),
        failed_address: Some(([192, 0, 2, 1], 5_060).into()),
        quality: None,
    }
}

/// The far end has not responded, and its host has no other address.
pub fn no_response(leg: LegId) -> Observation {
    let failed_address = None;
    Observation::LegTimedOut { leg, failed_address }
}

/// A phone redirects the call (302) to these numbers, most preferred first.
pub fn redirected(leg: LegId, to: &[&str]) -> Observation {
    Observation::LegEnded {
        leg,
        sip_call_id: format!("id-{leg}"),
        cause: Cause::from_status(302),
        forward: to.iter().map(ToString::to_string).collect(),
        failed_address: None,
        quality: None,
    }
}

pub fn held(leg: LegId, held: bool) -> Observation {
    Observation::LegHeld { leg, held, codec: None, checkpoint: vec![4, 5] }
}
