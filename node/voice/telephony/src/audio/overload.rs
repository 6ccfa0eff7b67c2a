//! Media admission control: near its CPU limit a node stops transcoding new calls, and then refuses them.
//!
//! Answered calls, emergency calls and their callbacks are exempt.

use std::sync::Arc;
use std::time::Duration;

use strowger_media::{MediaWorkload, OpenError};
use strowger_model::call::{Caller, Cause, Codec, ObservedLegState};
use strowger_model::operations::node_alarm::MEDIA_CPU_KEY;
use strowger_model::site::Site;
use strowger_platform::alarms::{Severity, wall};
use strowger_platform::operator_error::code;

use super::media_policy::MediaPolicy;
use crate::Shared;
use crate::security::guests::GuestRejection;

const ALARM_INTERVAL: Duration = Duration::from_secs(1);
/// The alarm clears this many percentage points below a limit, because admission control keeps the load hovering around
/// it.
const HYSTERESIS: u32 = 10;

/// True if a new call that is not an emergency call must be refused.
pub(crate) fn should_reject_call(shared: &Shared, site: &Site, line: (&Caller, &str)) -> bool {
    !shared.engine.admit(MediaWorkload::Relay)
        && shared.state.read().emergency_callback_target(site, line, wall()).is_none()
}

/// If there is no CPU capacity for transcoding, restricts an outgoing leg to codecs that can be relayed to the caller
/// unchanged.
pub(crate) fn restrict_codecs(
    shared: &Shared,
    mut policy: MediaPolicy,
    caller_codecs: &[Codec],
) -> Result<MediaPolicy, Cause> {
    if caller_codecs.is_empty() || shared.engine.has_capacity(MediaWorkload::Transcoding) || is_exempt(shared, &policy)
    {
        return Ok(policy);
    }
    policy.codecs = policy.offer_codecs(caller_codecs.to_vec());
    policy.codecs.retain(|codec| caller_codecs.iter().any(|other| codec.is_relay_compatible(*other)));
    if policy.codecs.is_empty() {
        shared.guests.count_rejection(GuestRejection::Transcoding);
        return Err(Cause::CONGESTION);
    }
    Ok(policy)
}

/// Checks that there is enough CPU capacity to answer a caller who offers `offered`. `other` is the codec of the party
/// to be bridged, or `None` if the caller will hear prompts.
pub(crate) fn admit_answer(
    shared: &Shared,
    policy: &MediaPolicy,
    offered: &[Codec],
    other: Option<Codec>,
) -> Result<(), OpenError> {
    let is_relayed = |codec: &Codec| {
        policy.accepted_codecs().contains(codec) && codec.is_relay_compatible(other.unwrap_or(Codec::Pcmu))
    };
    if offered.iter().any(is_relayed) || shared.engine.admit(MediaWorkload::Transcoding) || is_exempt(shared, policy) {
        return Ok(());
    }
    shared.guests.count_rejection(GuestRejection::Transcoding);
    Err(OpenError::CpuLimit)
}

fn is_exempt(shared: &Shared, policy: &MediaPolicy) -> bool {
    let state = shared.state.read();
    state.calls.get(&policy.call).is_none_or(|call| {
        let is_answered = call.caller().is_some_and(|leg| leg.observed == ObservedLegState::Answered);
        let may_be_callback = call.from.trunk.is_some() && state.recent_emergency_callers(wall()).next().is_some();
        is_answered || call.emergency.is_some() || may_be_callback
    })
}

pub async fn run(shared: Arc<Shared>) {
    let mut refused = None;
    loop {
        if refused.is_none() {
            shared.alarms.clear(code::MEDIA_CPU, MEDIA_CPU_KEY);
            shared.legs.wait_non_empty().await;
        }
        tokio::time::sleep(ALARM_INTERVAL).await;
        let previous = refused;
        refused = refused_at(shared.engine.load_percent(), previous);
        let Some(workload) = refused.filter(|_| refused != previous) else {
            continue;
        };
        let (severity, calls) = match workload {
            MediaWorkload::Transcoding => (Severity::Warning, "calls that need transcoding"),
            MediaWorkload::Relay => (Severity::Critical, "calls, except emergency calls,"),
        };
        let what = format!("media CPU load reached {}%: new {calls} are refused", workload.limit());
        let next = "give phones and trunks a common codec, spread them over more nodes, or add cores";
        shared.alarms.raise(code::MEDIA_CPU, MEDIA_CPU_KEY, severity, what, next.to_owned());
    }
}

/// The workload that the alarm reports as rejected at this CPU load: `Relay` for all new calls, or `Transcoding` for
/// only those that need it.
fn refused_at(load: u32, previous: Option<MediaWorkload>) -> Option<MediaWorkload> {
    [MediaWorkload::Relay, MediaWorkload::Transcoding].into_iter().find(|workload| {
        let margin = if previous == Some(*workload) { HYSTERESIS } else { 0 };
        load + margin >= workload.limit()
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn alarm_escalates_and_does_not_flap() {
        let (warning, critical) = (Some(MediaWorkload::Transcoding), Some(MediaWorkload::Relay));
        let mut refused = None;
        for (load, expected) in
            [(59, None), (60, warning), (55, warning), (80, critical), (72, critical), (65, warning), (49, None)]
        {
            refused = refused_at(load, refused);
            assert_eq!(refused, expected, "{load}");
        }
    }
}
