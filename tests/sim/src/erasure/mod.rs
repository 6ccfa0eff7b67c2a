//! Erasure requests, and the `erasure` invariant: nothing of an erased person remains on any node.
//!
//! A node is scanned before it confirms an erasure, and again at the end of the run.

pub mod job;
mod markers;

use strowger_model::command::{AuthoredCommand, Command, CrmChange, Reply};
use strowger_model::crm::EraseRequest;
use strowger_model::ids::ErasureId;
use strowger_model::ports::FEATURE_LEVEL;
use strowger_model::security::access::Author;
use strowger_state::State;

use self::markers::Markers;
use crate::customers::site;
use crate::customers::work::of_crm;
use crate::world::{Event, Sim, World};

/// The longest interval between two requests, ms.
const REQUEST_MS_MAX: u64 = 25_000;

/// The erasure of one customer, who stops calling and writing with the request.
pub struct Erasure {
    markers: Markers,
    /// Set once the request is committed.
    id: Option<ErasureId>,
    /// In-flight input mentioned the person after the customer was deleted. That is new data, which is retained.
    has_returned: bool,
}

/// An administrator requests an erasure, or retries a failed request. Schedules the next.
pub fn request(sim: &Sim) {
    {
        let mut world = sim.world();
        let pause = world.chance.within(REQUEST_MS_MAX / 5, REQUEST_MS_MAX);
        world.after(pause, Event::Erase);
    }
    sim.propose_at_any_node(|world, _, state| {
        let failed = world.erasures.iter().find(|(_, erasure)| erasure.id.is_none());
        let failed = failed.map(|(customer, _)| *customer);
        let customer = site::id(failed.or_else(|| world.choose_data_subject(state))?);
        let has_key = world.erasures.values().any(|erasure| erasure.id.is_some());
        Some(Command::Given(AuthoredCommand {
            author: Author::Admin { renewals: 0 },
            what: "customer erase".to_owned(),
            on: customer.to_string(),
            command: Box::new(of_crm(CrmChange::Erase(EraseRequest {
                customer: Some(customer),
                marks: vec![[0; 16]],
                key: if has_key { Vec::new() } else { vec![1] },
                ..EraseRequest::default()
            }))),
            reason: None,
            idempotency: None,
        }))
    });
}

impl World {
    /// Prefers customers in a call or conversation, whose erasure races with that work.
    fn choose_data_subject(&mut self, state: &State) -> Option<u64> {
        let has_enough = self.erasures.len() as u64 >= self.plan.customers / 4;
        // A sealed feature level keeps its bugs, so erase only at the current one.
        if self.calm || has_enough || !self.books.are_known || !state.has_level(FEATURE_LEVEL) {
            return None;
        }
        let calls = state.calls.values().filter_map(|call| Some(call.customer.as_ref()?.as_str()));
        let conversations = state.conversations.values().map(|row| row.subject.as_str());
        let mut candidates: Vec<u64> = calls.chain(conversations).filter_map(site::marked_in).collect();
        candidates.retain(|customer| !self.erasures.contains_key(customer));
        candidates.push(self.any_customer());
        let customer = *self.chance.pick(&candidates)?;
        self.providers.backlog.retain(|(from, _)| *from != customer);
        let erasure = Erasure { markers: Markers::of(customer), id: None, has_returned: false };
        self.erasures.insert(customer, erasure);
        Some(customer)
    }

    /// Tracks a committed command, given with its encoded bytes.
    pub fn track_erasures(&mut self, (command, bytes): (&Command, &[u8]), reply: &Reply, state: &State) {
        match command {
            Command::Crm { change: CrmChange::EraseOn(portion), .. } => {
                return self.readers.expect_redaction(&portion.found);
            }
            // The cluster's own jobs add no new data.
            Command::Crm { change: CrmChange::Sort { .. }, .. } => return,
            _ => {}
        }
        for erasure in self.erasures.values_mut().filter(|one| one.markers.are_in(bytes)) {
            if let Reply::Erasure { id } = reply {
                erasure.id = Some(*id);
            } else if let Some(id) = erasure.id {
                let is_deleted = state.erasures.get(&id).is_none_or(|row| row.is_card_gone);
                // A refused conversation command stores nothing, not even an audit entry.
                let is_void = matches!((command, reply), (Command::Conversation { .. }, Reply::Refused(_)));
                erasure.has_returned |= is_deleted && !is_void;
            }
        }
    }

    /// True once every request is committed, and confirmed by all nodes.
    pub fn are_erasures_done(&self, state: &State) -> bool {
        state.erasures.is_empty() && self.erasures.values().all(|erasure| erasure.id.is_some())
    }

    /// Checks the invariant on all nodes, at the end of a run.
    pub fn check_erasures(&mut self) {
        for node in 1..=self.plan.nodes {
            self.scan_node(node, |_| true);
        }
        let returned: Vec<bool> = self.erasures.values().map(|one| one.has_returned).collect();
        for has_returned in returned {
            self.count(if has_returned { "erasures superseded" } else { "erasures verified" });
        }
    }

    /// Scans a node for the subjects of the selected erasures.
    fn scan_node(&mut self, number: u64, is_selected: impl Fn(ErasureId) -> bool) -> Option<()> {
        let node = self.nodes.get(&number)?;
        let mut memory = None;
        let why = self.erasures.iter().find_map(|(customer, erasure)| {
            erasure.id.filter(|id| is_selected(*id) && !erasure.has_returned)?;
            let state = &node.life.as_ref()?.state;
            let memory = memory.get_or_insert_with(|| format!("{:?}", *state.read()));
            let place = erasure.markers.locate(&node.disk, memory)?;
            Some(format!("{} remains on node {number} in {place}", site::id(*customer)))
        })?;
        self.broken("erasure", why);
        Some(())
    }
}
