//! Looks up callers in external CRMs for the screen pop.
//!
//! The replicated state marks the calls that need a lookup, and the owning node performs it. The caller does not wait:
//! the response is proposed when it arrives. An empty result is proposed only if the call is being held back from
//! agents until then.

use std::collections::BTreeSet;
use std::sync::Arc;

use strowger_actors::command_client::CommandClient;
use strowger_actors::wake::WakeHub;
use strowger_model::call::CallRow;
use strowger_model::command::{Command, CrmChange};
use strowger_model::crm::{ExternalContact, ScreenPop, ScreenPopResponse};
use strowger_model::ids::{CallId, CrmName, NodeId, TenantId};
use strowger_model::ivr::flow::MenuAnswer;
use strowger_model::ivr::flow::lookup::LookupRequest;
use strowger_model::site::Site;
use strowger_platform::lookup::Lookups;
use strowger_state::{SharedState, Wake};
use strowger_supervisor::task;

use super::mapping::map_customer;
use crate::crm::limits;

#[derive(Clone)]
pub struct ScreenPopLookup {
    /// This node, which looks up only the calls that it owns.
    pub node: NodeId,
    pub state: SharedState,
    pub commands: CommandClient,
    pub look_ups: Arc<Lookups>,
}

struct PopRequest {
    tenant: TenantId,
    site: Arc<Site>,
    call: CallId,
    card: ScreenPop,
}

/// Runs the lookups for this node's calls.
pub async fn run(cards: ScreenPopLookup, wakes: WakeHub) {
    let (mut reader, mut cluster) = (wakes.screen_pops(), wakes.cluster());
    let mut asked = BTreeSet::new();
    loop {
        let woken = tokio::select! {
            woken = reader.next() => woken,
            // This node may have taken over another node's calls.
            changed = cluster.changed() => match changed {
                Ok(()) => BTreeSet::from([Wake::All]),
                Err(_) => return,
            },
        };
        for question in cards.wanted(&woken, &mut asked) {
            task::spawn(cards.clone().ask(question));
        }
    }
}

impl ScreenPopLookup {
    /// The lookups to start now. `requested` holds those already started, until their calls end.
    fn wanted(&self, woken: &BTreeSet<Wake>, asked: &mut BTreeSet<(CallId, CrmName)>) -> Vec<PopRequest> {
        let state = self.state.read();
        asked.retain(|(call, _)| state.calls.contains_key(call));
        let mut calls: Vec<&CallRow> = Vec::new();
        for wake in woken {
            if let Wake::Card(call) = wake {
                calls.extend(state.calls.get(call));
            }
        }
        if woken.contains(&Wake::All) {
            calls.extend(state.calls_of(self.node));
        }
        calls.retain(|call| call.owner == self.node && !call.is_over());
        let question = |call: &CallRow| {
            let card = call.card.clone().filter(|card| card.is_wanted)?;
            let site = state.site(&call.tenant).cloned()?;
            let is_new = asked.insert((call.id, card.from.clone()));
            is_new.then(|| PopRequest { tenant: call.tenant.clone(), site, call: call.id, card })
        };
        calls.into_iter().filter_map(question).collect()
    }

    async fn ask(self, asked: PopRequest) {
        let card = self.answer(&asked).await;
        if card.is_none() && asked.card.until.is_none() {
            return;
        }
        let answer = ScreenPopResponse { crm: asked.card.from, number: asked.card.number, call: asked.call, card };
        let command = Command::crm(asked.tenant, CrmChange::Card(answer));
        // If this is lost, the call proceeds anyway, and the next call triggers another lookup.
        if let Err(why) = self.commands.propose(&command, limits::COMMIT_DEADLINE).await {
            tracing::debug!(%why, call = %asked.call, "cannot commit screen pop data");
        }
    }

    /// Queries the CRM; `None` if the customer is unknown or the lookup fails.
    async fn answer(&self, asked: &PopRequest) -> Option<ExternalContact> {
        let name = &asked.card.from;
        let spec = asked.site.crms.get(name)?;
        let question = LookupRequest {
            look_up: spec.card.clone()?,
            key: asked.card.number.to_string(),
            timeout_ms: limits::CARD_MS,
        };
        let look_ups = Arc::clone(&self.look_ups);
        let MenuAnswer::Found(found) = look_ups.query(asked.tenant.clone(), question).await else {
            return None;
        };
        match map_customer(&asked.site, (name, spec), &found) {
            Ok(mapped) => Some(mapped.card),
            Err(why) => {
                let crm = name.as_str();
                tracing::warn!(crm, why, "CRM response is not a valid customer: try `strowger customer fetch`");
                None
            }
        }
    }
}
