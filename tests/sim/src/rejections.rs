//! The invariant that a call rejected at admission never rings later.

use std::collections::BTreeMap;

use strowger_model::call::CallRow;
use strowger_model::command::{Command, Reply};
use strowger_model::ids::CallId;

use crate::legs::parse_checkpoint;
use crate::world::World;

/// The maximum clock skew between nodes. A call's new owner uses its own clock, which may lag the first owner's by this
/// much.
const SKEW_MS: u64 = 800;

/// A far end, and the node and incarnation that got its INVITE. A retransmission may become a new call elsewhere.
type Invite = (u64, (u64, u64));

/// Admissions and their outcomes.
#[derive(Debug, Default)]
pub struct Rejections {
    /// When an INVITE was rejected.
    pub rejected: BTreeMap<Invite, u64>,
    /// When a call first failed over.
    resumed: BTreeMap<CallId, u64>,
    /// The INVITEs of calls admitted at feature level 3.
    invites: BTreeMap<CallId, Invite>,
}

impl Rejections {
    fn rejected_at(&self, call: CallId) -> Option<u64> {
        self.rejected.get(self.invites.get(&call)?).copied()
    }
}

impl World {
    /// Links a committed call to its INVITE.
    pub fn track_admission(&mut self, proposer: (u64, u64), command: &Command, reply: &Reply) {
        if let (Command::CallArrived(arrived), Reply::Call { call, .. }) = (command, reply)
            && arrived.received_at.is_some()
            && let Some(far) = arrived.checkpoint.as_deref().and_then(parse_checkpoint)
        {
            self.checks.rejections.invites.insert(*call, (far, proposer));
        }
    }

    /// Records that a new owner has resumed a leg of this call.
    pub fn track_failover(&mut self, call: CallId) {
        let now = self.now();
        let rejections = &mut self.checks.rejections;
        rejections.resumed.entry(call).or_insert(now);
        if rejections.rejected_at(call).is_some_and(|at| now > at + SKEW_MS) {
            self.count("failovers of rejected calls");
        }
    }

    /// Checks that the call was not rejected at admission. Called just before a phone rings for it, or its caller is
    /// answered.
    pub fn check_not_rejected(&mut self, call: &CallRow) {
        let rejections = &self.checks.rejections;
        if let Some(at) = rejections.rejected_at(call.id)
            && rejections.resumed.get(&call.id).is_none_or(|resumed| *resumed > at + SKEW_MS)
        {
            self.record_violation("rejected-call", format!("{} continues after its rejection at {at} ms", call.id));
        }
    }
}
