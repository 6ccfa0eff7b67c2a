//! Publishes DTMF digits to the CTI servers of all nodes.

use strowger_model::call::dtmf_report::DtmfReport;
use strowger_model::ids::{LegId, NodeId};
use strowger_model::ivr::flow::ExpectedInput;
use tokio::sync::broadcast;

use crate::Shared;
use crate::failover::peer_relay::{self, PeerRelayMessage};

/// A subscriber that is further behind loses digits.
const BACKLOG: usize = 1_024;

pub struct DtmfReports(pub broadcast::Sender<DtmfReport>);

impl Default for DtmfReports {
    fn default() -> Self {
        Self(broadcast::Sender::new(BACKLOG))
    }
}

/// The nodes to tell about a leg's digits; `None` while its call expects a secret. The call actor consumes feature
/// codes, conference PINs and the digits that trail a secure capture, so those never get here.
fn recipients(shared: &Shared, leg: LegId) -> Option<Vec<NodeId>> {
    let state = shared.state.read();
    let call = state.call_of_leg(leg).filter(|call| call.secure_dtmf_legs().next().is_none())?;
    // During a lookup, digits are type-ahead for a prompt that may be secret.
    let is_secret = matches!(
        state.expected_input(call),
        Some(
            ExpectedInput::Pin(_)
                | ExpectedInput::Code(_)
                | ExpectedInput::SecureDtmf(_)
                | ExpectedInput::Outdated
                | ExpectedInput::Lookup
        )
    );
    let peers = state.nodes.values().filter(|node| node.up && node.id != shared.node && state.has_level(4));
    (!is_secret).then(|| peers.map(|node| node.id).collect())
}

pub(super) fn publish(shared: &Shared, report: DtmfReport) {
    let Some(peers) = recipients(shared, report.leg) else { return };
    for node in peers {
        peer_relay::send(shared, node, &PeerRelayMessage::Dtmf(report));
    }
    // Fails only without a CTI server.
    let _ = shared.dtmf_reports.0.send(report);
}
