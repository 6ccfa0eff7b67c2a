//! Media admission control: near its CPU limit a node stops transcoding new calls, and then refuses them.
//!
//! Answered calls, emergency calls and their callbacks are exempt.

use std::sync::Arc;
use std::time::Duration;

use strowger_core::call::{Caller, Cause, Codec, Observed};
use strowger_core::operations::condition::MEDIA_CPU_KEY;
use strowger_core::site::Site;
use strowger_media::{OpenError, Work};
use strowger_platform::alarms::{Severity, wall};
use strowger_platform::fault::code;

use super::media_policy::Terms;
use crate::Shared;
use crate::security::guests::Refused;

const ALARM_INTERVAL: Duration = Duration::from_secs(1);
/// The alarm eases this many percentage points below a limit, because admission keeps the load hovering around it.
const HYSTERESIS: u32 = 10;

/// True if a new call that is not an emergency call must be refused.
pub(crate) fn refuses_call(shared: &Shared, site: &Site, line: (&Caller, &str)) -> bool {
    !shared.engine.admit(Work::Relay)
        && shared
            .state
            .read()
            .emergency_callback(site, line, wall())
            .is_none()
}

/// Without CPU for transcoding, restricts an outgoing leg to codecs that can be relayed to the caller's.
pub(crate) fn restrict(
    shared: &Shared,
    mut terms: Terms,
    callers: &[Codec],
) -> Result<Terms, Cause> {
    if callers.is_empty()
        || shared.engine.has_capacity(Work::Transcoding)
        || is_exempt(shared, &terms)
    {
        return Ok(terms);
    }
    terms.codecs = terms.codecs(callers.to_vec());
    terms
        .codecs
        .retain(|codec| callers.iter().any(|other| codec.suits(*other)));
    if terms.codecs.is_empty() {
        shared.strangers.refuse(Refused::Transcoding);
        return Err(Cause::CONGESTION);
    }
    Ok(terms)
}

/// Admits a caller who has offered these codecs, and is to hear a party with codec `other`, or else prompts.
pub(crate) fn admit_answer(
    shared: &Shared,
    terms: &Terms,
    offered: &[Codec],
    other: Option<Codec>,
) -> Result<(), OpenError> {
    let is_relayed = |codec: &Codec| {
        terms.accepted().contains(codec) && codec.suits(other.unwrap_or(Codec::Pcmu))
    };
    if offered.iter().any(is_relayed)
        || shared.engine.admit(Work::Transcoding)
        || is_exempt(shared, terms)
    {
        return Ok(());
    }
    shared.strangers.refuse(Refused::Transcoding);
    Err(OpenError::CpuLimit)
}

fn is_exempt(shared: &Shared, terms: &Terms) -> bool {
    let state = shared.state.read();
    state.calls.get(&terms.call).is_none_or(|call| {
        let is_answered = call
            .caller()
            .is_some_and(|leg| leg.seen == Observed::Answered);
        let may_be_callback =
            call.from.trunk.is_some() && state.awaiting_callback(wall()).next().is_some();
        is_answered || call.emergency.is_some() || may_be_callback
    })
}

/// Keeps the alarm up to date.
pub async fn run(shared: Arc<Shared>) {
    let mut refused = None;
    loop {
        if refused.is_none() {
            shared.conditions.clear(code::MEDIA_CPU, MEDIA_CPU_KEY);
            shared.legs.until_any().await;
        }
        tokio::time::sleep(ALARM_INTERVAL).await;
        let before = refused;
        refused = refused_at(shared.engine.load_percent(), before);
        let Some(work) = refused.filter(|_| refused != before) else {
            continue;
        };
        let (severity, calls) = match work {
            Work::Transcoding => (Severity::Warning, "calls that need transcoding"),
            Work::Relay => (Severity::Critical, "calls, except emergency calls,"),
        };
        let what = format!(
            "media CPU load reached {}%: new {calls} are refused",
            work.limit()
        );
        let next =
            "give phones and trunks a common codec, spread them over more nodes, or add cores";
        shared.conditions.raise(
            code::MEDIA_CPU,
            MEDIA_CPU_KEY,
            severity,
            what,
            next.to_owned(),
        );
    }
}

/// The cheapest work that the alarm reports as refused.
fn refused_at(load: u32, before: Option<Work>) -> Option<Work> {
    [Work::Relay, Work::Transcoding].into_iter().find(|work| {
        let margin = if before == Some(*work) { HYSTERESIS } else { 0 };
        load + margin >= work.limit()
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn alarm_escalates_and_does_not_flap() {
        let (warning, critical) = (Some(Work::Transcoding), Some(Work::Relay));
        let mut refused = None;
        for (load, expected) in [
            (59, None),
            (60, warning),
            (55, warning),
            (80, critical),
            (72, critical),
            (65, warning),
            (49, None),
        ] {
            refused = refused_at(load, refused);
            assert_eq!(refused, expected, "{load}");
        }
    }
}
