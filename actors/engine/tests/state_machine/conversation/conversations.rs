//! Shared fixtures for the conversation tests, and a property test that restarts a replica before every step of a
//! random command sequence.

mod erasure_scope;
mod fax;
mod lifecycle;
mod messages;
mod presence;
mod recipients;
mod replies;
mod routing;
mod script;
mod summaries;
mod teamwork;
mod unrouted;
mod uploads;

use proptest::prelude::*;
use strowger_model::command::{Action, Command, Reply};
use strowger_model::conversation::{
    ConversationAction as Act, ConversationChange as Change, ConversationParty, ConversationReply, ConversationRow,
    InboundMessage, Medium, MessageContent, MessageSender, read,
};
use strowger_model::ids::{AccountId, InteractionId};
use strowger_model::site::{AccountSpec, Site};
use strowger_model::statistics::counters::{StatsCounters, Subject};
use strowger_model::time::TimeMs;

use crate::harness::{World, site, tenant};
use crate::rows::Replica;

const CHAT: &str = "chat:web";
const EMAIL: &str = "email:help";
const SMS: &str = "sms:main";

fn with_accounts(mut site: Site) -> Site {
    for id in [CHAT, EMAIL, SMS].map(AccountId::from) {
        let spec = AccountSpec { queue: "support".into(), ..AccountSpec::new(id.medium()) };
        site.accounts.insert(id, spec);
    }
    site
}

fn configure(world: &mut World, site: Site) {
    let base = world.state(|state| state.sites[&tenant()].version);
    assert_eq!(world.apply_site(site, base), Reply::Site { version: base + 1 });
    presence::connect_inboxes(world);
}

fn staffed_world(agents: &[&str]) -> World {
    let mut world = World::with_agents(agents);
    configure(&mut world, with_accounts(site()));
    world
}

/// A cluster at feature level 2 with Amy signed in.
fn world_at_level_2() -> World {
    let mut world = World::empty();
    for node in 1..=3 {
        world.node_up(node, 1);
    }
    world.propose(Command::RaiseLevel { level: 2 });
    world.apply_site(with_accounts(site()), 0);
    world.sign_in("amy");
    world
}

fn try_commit(world: &mut World, change: Change) -> Result<ConversationReply, String> {
    match world.propose(Command::Conversation { tenant: tenant(), change: Box::new(change) }) {
        Reply::Conversation(reply) => Ok(reply),
        other => Err(format!("{other:?}")),
    }
}

fn commit(world: &mut World, change: Change) -> ConversationReply {
    try_commit(world, change).expect("accepted")
}

fn inbound(account: &str, from: &str, text: &str) -> InboundMessage {
    let from = ConversationParty { address: from.to_owned(), ..ConversationParty::default() };
    InboundMessage { account: account.into(), from, content: MessageContent::text(text), ..InboundMessage::default() }
}

fn receive(world: &mut World, message: InboundMessage) -> InteractionId {
    commit(world, Change::Receive(message)).message.conversation
}

fn receive_customer_message(world: &mut World, account: &str, from: &str) -> InteractionId {
    receive(world, inbound(account, from, "你好"))
}

/// Acts as an agent, or as a supervisor if `agent` is empty.
fn try_act(world: &mut World, id: InteractionId, agent: &str, action: Act) -> Result<ConversationReply, String> {
    try_commit(world, Change::Act { id, agent: (!agent.is_empty()).then(|| agent.into()), action })
}

fn act(world: &mut World, id: InteractionId, agent: &str, action: Act) -> ConversationReply {
    try_act(world, id, agent, action).expect("accepted")
}

fn reply(text: &str) -> Act {
    Act::Send {
        sender: MessageSender::Agent("amy".to_owned()),
        content: MessageContent::text(text),
        dedup: Some(text.to_owned()),
    }
}

fn close() -> Act {
    Act::Close { outcome: None, note: String::new() }
}

fn row(world: &World, id: InteractionId) -> ConversationRow {
    read::conversation(&world.replica.rows, id).expect("stored")
}

/// The conversation's state, followed by its assignee, wait reason or close reason.
fn status(world: &World, id: InteractionId) -> String {
    let row = row(world, id);
    let wait_reason = world.state(|state| state.conversation_wait_reason(&row));
    let detail =
        row.assignee().map(|agent| agent.as_str()).or(wait_reason).or(row.closed().map(|(_, reason)| reason.as_str()));
    format!("{} {}", row.state(), detail.unwrap_or_default())
}

fn queue_counters(world: &World, medium: Medium, queue: &str) -> StatsCounters {
    let key = (tenant(), Subject::ChannelQueue(medium, queue.into()));
    world.state(|state| state.stats.get(&key).map(|row| row.counters.clone())).unwrap_or_default()
}

fn random_step(world: &mut World, ids: &mut Vec<InteractionId>, kind: u8, n: usize) {
    let agent = ["amy", "bob", "dan"][n % 3];
    match kind {
        3 if n.is_multiple_of(2) => presence::toggle_any(world, n / 2),
        0..=3 => ids.push(receive_customer_message(world, [CHAT, EMAIL, SMS][n % 3], &format!("v{}", n % 7))),
        4 => drop(world.sign_in(agent)),
        5 => drop(world.act(Action::SignOut { agent: agent.into() })),
        6 => drop(world.act(Action::Pause { agent: agent.into(), reason: String::new() })),
        7 => world.advance(n as u64 * 500),
        8 => match world.state(|state| state.calls.keys().next().copied()) {
            Some(call) => world.caller_hangs_up(call),
            None => {
                world.call("anonymous", "4008");
            }
        },
        9 => drop(commit(world, Change::Claim { account: SMS.into(), max: 2, lease_ms: 1_000, resend: false })),
        _ => {
            let actions = [
                Act::Accept,
                Act::Accept,
                Act::Decline,
                reply(&n.to_string()),
                close(),
                Act::Leave,
                Act::Delete,
                Act::ToQueue("sales".into()),
                Act::ToAgent(agent.into()),
                Act::Pending,
                Act::Snooze(TimeMs(world.now + 10_000)),
                Act::Resume,
                Act::Assign(agent.into()),
                Act::Merge(ids[n / 2 % ids.len()]),
                Act::Spam,
            ];
            let _ = try_act(world, ids[n % ids.len()], "", actions[usize::from(kind) - 10].clone());
        }
    }
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(8))]

    #[test]
    fn restarted_replica_routes_identically(steps in prop::collection::vec((0..25_u8, 0..120_usize), 60)) {
        let mut world = staffed_world(&["amy", "bob"]);
        let mut ids = vec![receive_customer_message(&mut world, CHAT, "first")];
        for (kind, n) in steps {
            let (mut restarted, from) = (Replica::restored(&world.replica.rows), world.log.len());
            random_step(&mut world, &mut ids, kind, n);
            for (meta, batch) in &world.log[from..] {
                restarted.apply(*meta, batch);
            }
            let hash = restarted.state.read().meta.hash;
            prop_assert_eq!(hash, world.state(|state| state.meta.hash));
        }
        for medium in Medium::ALL {
            let waiting = world.state(|state| {
                let counted = state.conversations.values().filter(|row| row.queue_entry().is_some() && !row.counts.is_revisit);
                counted.filter(|row| row.medium() == medium && row.queue.as_str() == "support").count()
            });
            let counters = queue_counters(&world, medium, "support");
            prop_assert_eq!(counters.entered, counters.departures() + waiting as u64);
        }
    }
}
