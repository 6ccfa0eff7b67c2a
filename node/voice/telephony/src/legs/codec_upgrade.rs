//! Moves a caller to a wideband codec when an agent or extension answers with one.
//!
//! Queues and IVRs answer with G.711, in which prompts and music need no encoding. The called phone is still offered
//! all of the caller's codecs. If it picks G.722 or Opus, the caller gets one re-INVITE; if the caller declines, the
//! phone moves to G.711. Audio is transcoded meanwhile.

use std::sync::Arc;
use std::time::Duration;

use strowger_model::call::Codec;
use strowger_model::ids::LegId;
use strowger_supervisor::task;

use super::LegEntry;
use super::fax::{self, ReofferReason};
use crate::Shared;
use crate::audio::media_policy::{self, MediaPolicy};
use crate::audio::session::MediaSession;

/// Delay between attempts. The re-INVITE cannot be sent before the caller's ACK, or while another offer is outstanding.
const RETRY_INTERVAL: Duration = Duration::from_millis(250);
const ATTEMPTS: u32 = 8;

/// True if a caller who has offered these codecs may be upgraded later. Emergency calls are never upgraded.
pub(super) fn is_possible(shared: &Shared, policy: &MediaPolicy, offered: &[Codec]) -> bool {
    offered.iter().any(|codec| codec.is_wideband() && policy.accepted_codecs().contains(codec))
        && shared.state.read().calls.get(&policy.call).is_some_and(|call| call.emergency.is_none())
}

/// Starts the upgrade when a caller is first bridged. `leg` may be either side of the bridge.
pub(super) fn on_bridged(shared: &Arc<Shared>, leg: LegId) {
    let Some(other) = shared.legs.sole_peer(leg) else {
        return;
    };
    for caller in [leg, other] {
        if shared.legs.with_entry(caller, |entry| std::mem::take(&mut entry.may_upgrade)) == Some(true) {
            task::spawn(upgrade(Arc::clone(shared), caller));
        }
    }
}

async fn upgrade(shared: Arc<Shared>, caller: LegId) {
    for _ in 0..ATTEMPTS {
        let Some(codecs) = codecs_to_offer(&shared, caller) else {
            return;
        };
        let propose = |session: &mut MediaSession| session.propose_audio(codecs);
        if fax::send_offer(&shared, caller, ReofferReason::Upgrade, propose) {
            return;
        }
        tokio::time::sleep(RETRY_INTERVAL).await;
    }
    fax::sync_peer(&shared, caller);
}

/// The other party's wideband codec, followed by the caller's current ones. `None` if there is nothing to gain.
fn codecs_to_offer(shared: &Shared, caller: LegId) -> Option<Vec<Codec>> {
    let other = shared.legs.sole_peer(caller)?;
    let codec = shared.legs.with_entry(other, |entry| entry.session.as_ref().map(MediaSession::codec))??;
    shared.legs.with_entry(caller, |entry: &mut LegEntry| {
        let session = entry.session.as_ref()?;
        let is_better = codec.is_wideband() && codec != session.codec() && entry.offer.codecs.contains(&codec);
        let has_audio = session.fax().is_none() && !session.is_held();
        (is_better && has_audio)
            .then(|| media_policy::merge_codecs(session.filter_allowed_codecs(&[codec]), &session.codecs()))
    })?
}
