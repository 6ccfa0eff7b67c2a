//! Generates the commands of the synthetic history. Contacts are batched into shared log entries, which is much faster.

use std::net::{IpAddr, Ipv4Addr};
use std::ops::Range;

use strowger_kit::world::{answered, ended};
use strowger_model::call::{CallRow, Caller, Cause};
use strowger_model::command::{Action, CallArrived, Command, CrmChange, ImportBatch, Observation, SiteApply};
use strowger_model::conversation::{
    ConversationAction, ConversationChange, ConversationParty, ConversationRow, InboundMessage, MessageContent,
    MessageSender,
};
use strowger_model::crm::Profile;
use strowger_model::ids::NodeId;
use strowger_model::limits::IMPORT_ROWS;

use crate::people::{self, BILLING_ABANDONERS, CALLS_PER_SUBJECT, Subject, random_below, sentence};
use crate::periods::{self, LATEST};
use crate::store::Log;

/// The feature level of the last release, so that its daemon can open the store.
const LEVEL: u32 = 2;
const TENANT: &str = "history";
const ADDRESS: IpAddr = IpAddr::V4(Ipv4Addr::LOCALHOST);
/// Calls per batch. With one batch every `BATCH_MS`, that is 8,640 calls a day.
const BATCH_CALLS: u64 = 40;
const BATCH_MS: u64 = 400_000;
const BILLING: &str = "4003";
const NUMBERS: [&str; 4] = ["4001", "4001", "4002", BILLING];
const OUTCOMES: [&str; 3] = ["order", "complaint", "question"];

/// The time span covered by `cdrs` calls.
pub fn span_ms(cdrs: u64) -> u64 {
    cdrs.div_ceil(BATCH_CALLS) * BATCH_MS
}

pub fn run(log: &mut Log, site: SiteApply, cdrs: u64) {
    log.commit([Command::NodeUp {
        node: NodeId(1),
        incarnation: 1,
        address: ADDRESS,
        version: String::new(),
        level: LEVEL,
        witness: false,
    }]);
    log.commit([Command::RaiseLevel { level: LEVEL }]);
    log.commit([Command::SiteApply(site)]);
    let earlier = periods::earlier(cdrs);
    let cdrs = cdrs.min(periods::CDRS);
    for period in earlier.chain([LATEST]) {
        import_customers(log, period, cdrs / 30);
    }
    for first in (0..cdrs).step_by(BATCH_CALLS as usize) {
        let (last, next_batch_at) = (cdrs.min(first + BATCH_CALLS), log.now + BATCH_MS);
        generate_chats(log, first / 10..last / 10, cdrs);
        generate_calls(log, first..last, cdrs);
        log.now = next_batch_at;
        log.commit([Command::Tick]);
        let state = log.state.read();
        assert!(state.conversations.is_empty(), "all chats are closed");
        assert!(state.calls.is_empty(), "{:?}", state.calls.values().next());
        if last.is_multiple_of(100_000) {
            eprintln!("{last} of {cdrs} CDRs");
        }
    }
}

fn import_customers(log: &mut Log, period: u8, total: u64) {
    let profile = |n: u64| Profile {
        id: format!("C{period:02o}-{n}").into(),
        name: format!("Anna{} Meyer{}", n % 997, n % 9_973),
        tier: None,
        tags: [].into(),
        fields: [("city".to_owned(), format!("City {}", n % 300))].into(),
        numbers: vec![people::number(period, n).parse().expect("E.164")],
        owner: None,
        client: None,
    };
    for offset in (0..total).step_by(IMPORT_ROWS) {
        let count = (total - offset).min(IMPORT_ROWS as u64);
        let change = CrmChange::Import(ImportBatch {
            import: format!("customers-{period}"),
            offset,
            count,
            last: offset + count == total,
            rows: (offset..offset + count).map(profile).collect(),
            ..ImportBatch::default()
        });
        log.commit([Command::Crm { id: String::new(), tenant: TENANT.into(), change }]);
    }
}

fn generate_calls(log: &mut Log, batch: Range<u64>, cdrs: u64) {
    let epoch = log.state.read().addresses.get(&ADDRESS).expect("a service address").epoch;
    let mut abandons = Vec::new();
    log.commit(batch.clone().map(|n| {
        let subject = Subject::at(n, cdrs, CALLS_PER_SUBJECT, cdrs);
        let from =
            subject.map_or_else(|| people::number(LATEST, random_below((n, "caller"), cdrs / 3)), Subject::number);
        let is_billing_abandoner = subject.is_some_and(|subject| subject.0 < BILLING_ABANDONERS);
        let to = if is_billing_abandoner { BILLING } else { NUMBERS[random_below((n, "queue"), 4) as usize] };
        abandons.push(is_billing_abandoner || to != BILLING && random_below((n, "abandons"), 12) == 0);
        arrival(n, &from, to, epoch)
    }));
    log.now += 2_000 + random_below((batch.start, "wait"), 28_000);
    let mut abandons = abandons.into_iter();
    for_each_call(log, |call| {
        if abandons.next()? {
            return Some(hangup(call, Cause::CANCELLED));
        }
        // The agent answers first.
        Some(observed(call, call.legs.iter().rev().map(|leg| answered(leg.id))))
    });
    log.now += 30_000 + random_below((batch.start, "talk"), 240_000);
    for_each_call(log, |call| {
        let choice = random_below(call.id, 6);
        let action = Action::Outcome {
            call: call.id,
            agent: None,
            outcome: (*OUTCOMES.get(choice as usize)?).to_owned(),
            note: (choice == 1).then(|| sentence(call.id.0, 12)),
        };
        Some(Command::Act { id: String::new(), tenant: TENANT.into(), action })
    });
    for_each_call(log, |call| Some(hangup(call, Cause::NORMAL)));
}

fn arrival(n: u64, from: &str, to: &str, epoch: u32) -> Command {
    Command::CallArrived(CallArrived {
        tenant: TENANT.into(),
        address: ADDRESS,
        node: NodeId(1),
        epoch,
        from: Caller {
            number: from.to_owned(),
            display: String::new(),
            extension: None,
            trunk: Some("carrier".into()),
            e164: from.parse().ok(),
            hidden: false,
        },
        to: to.to_owned(),
        sip_call_id: format!("{:016x}@127.0.0.50", random_below(n, u64::MAX)),
        remote: Some(format!("sip:{from}@127.0.0.50")),
        called: None,
        checkpoint: None,
        replaces: None,
        external_numbers: Vec::new(),
        data: Default::default(),
        is_guest: false,
        received_at: None,
        source: None,
        ack: Default::default(),
    })
}

fn for_each_call(log: &mut Log, command: impl FnMut(&CallRow) -> Option<Command>) {
    let commands: Vec<Command> = log.state.read().calls.values().filter_map(command).collect();
    log.commit(commands);
}

fn hangup(call: &CallRow, cause: Cause) -> Command {
    observed(call, call.legs.iter().map(|leg| ended(leg.id, cause)))
}

fn observed(call: &CallRow, observations: impl Iterator<Item = Observation>) -> Command {
    Command::CallObserved { call: call.id, epoch: call.epoch, observations: observations.collect() }
}

fn generate_chats(log: &mut Log, batch: Range<u64>, cdrs: u64) {
    log.commit(batch.map(|n| {
        let subject = Subject::at(n, cdrs / 10, 1, cdrs);
        let rare_word = subject.map(Subject::rare_word).unwrap_or_default();
        conversation(ConversationChange::Receive(InboundMessage {
            account: "chat:web".into(),
            from: ConversationParty {
                address: format!("visitor-{:016x}", random_below(n, u64::MAX)),
                name: format!("Ben{}", n % 997),
                claimed: subject
                    .map_or_else(|| people::number(LATEST, random_below((n, "visitor"), cdrs / 3)), Subject::number),
            },
            content: MessageContent::text(format!("{} {rare_word}", sentence(n, 30))),
            ..InboundMessage::default()
        }))
    }));
    log.now += 10_000;
    let commands: Vec<Command> = log.state.read().conversations.values().flat_map(handle_chat).collect();
    log.commit(commands);
}

fn handle_chat(row: &ConversationRow) -> [Command; 3] {
    let agent = row.assignee().expect("a chat agent is free");
    let reply = ConversationAction::Send {
        sender: MessageSender::Agent(agent.to_string()),
        content: MessageContent::text(sentence(row.id.0, 20)),
        dedup: None,
    };
    let close = ConversationAction::Close {
        outcome: Some(OUTCOMES[random_below(row.id, 3) as usize].to_owned()),
        note: String::new(),
    };
    [ConversationAction::Accept, reply, close]
        .map(|action| conversation(ConversationChange::Act { id: row.id, agent: Some(agent.clone()), action }))
}

fn conversation(change: ConversationChange) -> Command {
    Command::Conversation { tenant: TENANT.into(), change: Box::new(change) }
}
