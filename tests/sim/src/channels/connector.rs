//! The simulated driver behind the real connector actor. It follows the protocol of `node/background/src/channels`
//! without sockets. An inbound message is committed before it is acknowledged. An outbound message is claimed, then
//! sent, and then its result is committed.

use std::sync::Arc;
use std::time::Duration;

use strowger_actors::connector::Driver;
use strowger_model::command::Reply;
use strowger_model::conversation::sms::SmsChange;
use strowger_model::conversation::{
    ConversationChange as Change, ConversationReply, FailedRecipient, Medium, MessageId, SendResult, read,
};
use strowger_model::ids::AccountId;
use tokio::time::sleep;

use crate::node::NodeHandle;
use crate::site::tenant;

/// Poll and retry interval.
const POLL: Duration = Duration::from_millis(500);
/// Shorter than the daemon's, so that a freeze can outlast it and two connectors overlap.
const CLAIM_LEASE_MS: u64 = 10_000;

/// Creates the driver for one incarnation.
pub fn driver(handle: NodeHandle) -> Driver {
    Arc::new(move |(_, account)| {
        let handle = handle.clone();
        Box::pin(Connection { handle, account }.run())
    })
}

struct Connection {
    handle: NodeHandle,
    account: AccountId,
}

impl Connection {
    async fn run(self) {
        let open = Arc::new(());
        let entry = (self.account.clone(), self.handle.node, Arc::downgrade(&open));
        self.handle.sim.world().providers.connections.push(entry);
        loop {
            self.pause(POLL).await;
            self.receive().await;
            self.send().await;
        }
    }

    async fn receive(&self) -> Option<()> {
        let next = {
            let world = self.handle.sim.world();
            let mut backlog = world.providers.backlog.iter();
            backlog.find(|(_, message)| message.account == self.account)?.1.clone()
        };
        self.propose(Change::Receive(next.clone())).await?;
        let mut world = self.handle.sim.world();
        let is_ack_lost = !world.is_settling && world.rng.chance_per_mille(200);
        if !is_ack_lost {
            world.providers.backlog.retain(|(_, message)| *message != next);
        }
        Some(())
    }

    async fn send(&self) -> Option<()> {
        let id = self.claim().await?;
        self.send_leading_part(id).await;
        let transfer_ms = self.handle.sim.world().rng.range(20, 2_000);
        self.pause(Duration::from_millis(transfer_ms)).await;
        let result = {
            let mut world = self.handle.sim.world();
            let row = read::conversation(&world.nodes.get(&self.handle.node)?.disk, id.conversation)?;
            world.submit_message(id, &row.party.address)
        };
        let state = self.handle.with(|process| process.state.clone())?;
        let result = result.at_level(state.read().meta.feature_level);
        self.commit(Change::Settle(self.account.clone(), id, result.clone())).await;
        let SendResult::Sent(mut parts) = result else {
            return None;
        };
        let bounces = self.handle.sim.world().rng.chance_per_mille(150);
        if bounces && let Some(address) = self.cc_recipient(id) {
            let failed = vec![FailedRecipient { address, error: "undeliverable".to_owned() }];
            self.commit(Change::Bounced(self.account.clone(), id, failed)).await;
            return Some(());
        }
        let receipt = Change::Receipt {
            account: self.account.clone(),
            part: parts.pop()?,
            error: bounces.then(|| "undeliverable".to_owned()),
        };
        self.commit(receipt).await;
        Some(())
    }

    fn cc_recipient(&self, id: MessageId) -> Option<String> {
        let world = self.handle.sim.world();
        read::message(&world.nodes.get(&self.handle.node)?.disk, id)?.content.envelope.cc.pop()
    }

    /// Sends the first part of a multipart SMS; every second SMS is multipart. The receipt for that part may arrive
    /// before the last part is sent.
    async fn send_leading_part(&self, id: MessageId) -> Option<()> {
        let has_level = self.handle.with(|process| process.state.read().has_level(3))?;
        if !has_level || self.account.medium() != Medium::Sms || id.seq.is_multiple_of(2) {
            return None;
        }
        let (account, part) = (self.account.clone(), format!("first-of-{id}"));
        self.commit(Change::Sms(SmsChange::Accepted(account.clone(), id, vec![part.clone()]))).await;
        let bounces = self.handle.sim.world().rng.chance_per_mille(100);
        let error = bounces.then(|| "expired".to_owned());
        self.commit(Change::Receipt { account, part, error }).await;
        Some(())
    }

    async fn claim(&self) -> Option<MessageId> {
        let state = self.handle.with(|process| process.state.clone())?;
        let due = state.read().accounts.get(&(tenant(), self.account.clone()))?.next_due?;
        let now = self.handle.sim.world().clock(self.handle.node);
        if due.0 > now {
            return None;
        }
        let claim = Change::Claim {
            account: self.account.clone(),
            max: 1,
            lease_ms: CLAIM_LEASE_MS,
            resend: self.account.medium() == Medium::Connector,
        };
        self.propose(claim).await?.claimed.pop()
    }

    async fn propose(&self, change: Change) -> Option<ConversationReply> {
        let Reply::Conversation(reply) = self.handle.propose(&super::command(change)).await? else {
            return None;
        };
        Some(reply)
    }

    /// Retries through a loss of quorum.
    async fn commit(&self, change: Change) {
        let command = super::command(change);
        while self.handle.propose(&command).await.is_none() {
            self.pause(POLL).await;
        }
    }

    /// Sleeps for `duration`, then until the node is thawed.
    async fn pause(&self, duration: Duration) {
        sleep(duration).await;
        while self.is_frozen() {
            sleep(POLL).await;
        }
    }

    fn is_frozen(&self) -> bool {
        self.handle.sim.world().is_frozen(self.handle.node)
    }
}
