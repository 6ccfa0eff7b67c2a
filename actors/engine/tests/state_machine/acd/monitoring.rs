//! Supervisor monitoring: listen, whisper, barge-in and takeover.

use std::collections::BTreeSet;

use strowger_model::acd::agent::AgentState;
use strowger_model::acd::monitoring::MonitorMode;
use strowger_model::call::LegRole;
use strowger_model::call::reconcile::Audio;
use strowger_model::command::{Action, AuthoredCommand, Command, Rejection, Reply};
use strowger_model::encoding::decode_row;
use strowger_model::ids::{CallId, Extension, LegId, QueueName};
use strowger_model::ports::{RowsRead, Table};
use strowger_model::security::access::{AuditRow, Author, Role, TokenSpec};
use strowger_model::site::MonitoringVisibility;
use strowger_model::time::TimeMs;
use strowger_state::call::connected_party::PresentedParty;

use crate::call::join::connect;
use crate::harness::{Phone, World, refusal, site, tenant};
use crate::pbx::conference::all_talk;
use crate::pbx::transfer::{hangs_up, hears, phones, refer, talk, transfers};

const SUPERVISOR: &str = "sip:1006@desk";

fn listen(call: CallId, mode: MonitorMode) -> Action {
    Action::Listen { call, at: Extension::from("1006"), mode, whisper_to: None }
}

/// Starts monitoring from a phone that auto-answers. Returns the supervisor's leg.
fn listens(world: &mut World, call: CallId, mode: MonitorMode) -> LegId {
    world.phones.insert(SUPERVISOR.into(), Phone::Answers);
    assert_eq!(world.act(listen(call, mode)), Reply::Done);
    world.run();
    world.leg_at(call, SUPERVISOR)
}

/// Connects a queue caller to amy. Returns the call, the caller's leg and amy's leg.
fn served(world: &mut World) -> (CallId, LegId, LegId) {
    world.register("1006", "desk", 3_600);
    let call = world.call("anonymous", "4008");
    world.agent_answers(call);
    (call, world.caller_leg(call), world.far_leg(call))
}

/// Submits `action` with a supervisor token scoped to `queue`.
fn act_for(world: &mut World, queue: &str, action: Action) -> Reply {
    let spec = TokenSpec {
        tenant: tenant(),
        name: String::new(),
        role: Role::Supervisor,
        agent: None,
        queues: [QueueName::from(queue)].into(),
        hash: [7; 32],
        client: None,
        teams: [].into(),
        is_client_admin: false,
        extension: None,
    };
    let lasts_ms = None;
    let made = world.propose(Command::TokenCreate { spec, lasts_ms, options: Default::default() });
    let Reply::Token { token, .. } = made else {
        panic!("no token: {made:?}");
    };
    give(world, Author::Token(token), action)
}

fn give(world: &mut World, author: Author, action: Action) -> Reply {
    let act = Command::Act { id: String::new(), tenant: tenant(), action };
    world.propose(Command::Given(AuthoredCommand {
        author,
        what: "call listen".to_string(),
        on: String::new(),
        command: Box::new(act),
        reason: None,
        idempotency: None,
    }))
}

/// The connected-party update due for a phone that currently displays `current`.
fn shown(world: &World, call: CallId, leg: LegId, told: Option<&PresentedParty>) -> Option<PresentedParty> {
    world.state(|state| {
        let row = &state.calls[&call];
        state.connected_party_update(told, row, row.leg(leg)?)
    })
}

fn mix<const N: usize>(legs: [LegId; N]) -> Audio {
    Audio::Mix(BTreeSet::from(legs))
}

#[test]
fn caller_never_hears_a_whisper() {
    let mut world = World::at_work(&["amy"]);
    let (call, caller, amy) = served(&mut world);
    let own = listens(&mut world, call, MonitorMode::Hears);
    // Silent monitoring leaves both parties' audio unchanged.
    all_talk(&world, call, &[caller, amy]);
    assert_eq!(hears(&world, call, own), mix([caller, amy]));
    assert_eq!(world.act(listen(call, MonitorMode::Whispers)), Reply::Done);
    world.run();
    assert_eq!(hears(&world, call, caller), mix([amy]));
    assert_eq!(hears(&world, call, amy), mix([caller, own]));
    assert_eq!(hears(&world, call, own), mix([caller, amy]));
    assert_eq!(world.word(call), "bridged");
    hangs_up(&mut world, call, own);
    all_talk(&world, call, &[caller, amy]);
    assert!(world.row(call).listeners.is_empty());
    hangs_up(&mut world, call, caller);
    let cdr = world.cdr(call);
    assert_eq!(cdr.legs.len(), 2, "the CDR omits the monitor leg");
    assert!(cdr.segments.iter().all(|one| one.party != LegRole::Supervisor("1006".into())));
}

#[test]
fn supervisor_joins_steps_back_and_takes_over() {
    let mut world = World::at_work(&["amy"]);
    let (call, caller, amy) = served(&mut world);
    world.advance(10_000);
    let own = listens(&mut world, call, MonitorMode::Joins);
    all_talk(&world, call, &[caller, amy, own]);
    world.act(listen(call, MonitorMode::Whispers));
    world.run();
    assert_eq!(hears(&world, call, caller), mix([amy]));
    world.act(listen(call, MonitorMode::TakesOver));
    world.run();
    all_talk(&world, call, &[caller, own]);
    assert_eq!(world.agent("amy"), AgentState::WrapUp);
    assert_eq!(world.agent_figure("amy").talk_ms, 10_000);
    world.advance(5_000);
    hangs_up(&mut world, call, own);
    assert!(!world.is_live(call));
    let passed = ("1001".to_string(), "1006".to_string(), 200);
    assert_eq!(transfers(&world, call), [passed]);
    assert_eq!(world.cdr(call).talk_ms, 15_000);
}

#[test]
fn supervisor_stays_when_the_caller_is_passed_on() {
    let mut world = phones();
    let (call, caller, called) = talk(&mut world, "1001", "1002");
    let own = listens(&mut world, call, MonitorMode::Whispers);
    assert_eq!(hears(&world, call, called), mix([caller, own]));
    refer(&mut world, call, called, "1003");
    assert!(matches!(hears(&world, call, own), Audio::Music(_)));
    let third = world.leg_at(call, "sip:1003@desk");
    world.answers(call, third);
    hangs_up(&mut world, call, called);
    assert_eq!(hears(&world, call, caller), mix([third]));
    assert_eq!(hears(&world, call, third), mix([caller, own]));
    let owner = world.row(call).owner;
    world.node_down(owner.0, 1);
    world.run();
    assert_eq!(hears(&world, call, caller), mix([third]));
    assert_eq!(hears(&world, call, own), mix([caller, third]));
    hangs_up(&mut world, call, third);
    assert!(!world.is_live(call), "monitoring ends with the conversation");
}

#[test]
fn listener_follows_the_agent_into_a_joined_call() {
    // The monitor leg is either answered or still ringing.
    for is_up in [true, false] {
        let mut world = phones();
        let (call, caller, called) = talk(&mut world, "1001", "1002");
        let (consult, asks, agent) = talk(&mut world, "1002", "1003");
        if is_up {
            listens(&mut world, consult, MonitorMode::Whispers);
        } else {
            world.act(listen(consult, MonitorMode::Whispers));
            world.run();
        }
        connect(&mut world, (call, called), (consult, asks));
        assert!(!world.is_live(consult), "the agent's leg moved to the other call");
        let own = world.leg_at(call, SUPERVISOR);
        if !is_up {
            world.answers(call, own);
        }
        assert_eq!(hears(&world, call, own), mix([caller, agent]));
        assert_eq!(hears(&world, call, agent), mix([caller, own]));
        assert_eq!(hears(&world, call, caller), mix([agent]));
        hangs_up(&mut world, call, caller);
        assert!(!world.is_live(call), "monitoring ends with the conversation");
    }
}

#[test]
fn customer_who_goes_on_elsewhere_never_hears_a_whisper() {
    for (from, to, customer_moves) in [("1004", "1001", false), ("1001", "4009", true)] {
        let mut world = World::at_work(&["amy", "dan"]);
        world.register("1006", "desk", 3_600);
        // An extension calls the queue. Then a colleague calls the agent, or the agent calls another queue.
        let call = world.call("1003", "4008");
        world.agent_answers(call);
        let (customer, amy) = (world.caller_leg(call), world.far_leg(call));
        let own = listens(&mut world, call, MonitorMode::Whispers);
        let (other, caller, called) = talk(&mut world, from, to);
        let (line, colleague, joined) = if customer_moves { (caller, called, other) } else { (called, caller, call) };
        connect(&mut world, (other, line), (call, amy));
        assert_eq!(hears(&world, joined, customer), mix([colleague]));
        assert_eq!(hears(&world, joined, colleague), mix([customer, own]));
    }
}

#[test]
fn listening_depends_on_the_token_that_was_used_last() {
    let mut world = World::at_work(&["amy"]);
    let (call, caller, amy) = served(&mut world);
    world.phones.insert(SUPERVISOR.into(), Phone::Answers);
    let given = act_for(&mut world, "support", listen(call, MonitorMode::Hears));
    assert_eq!(given, Reply::Done);
    world.run();
    let admin = Author::Admin { renewals: 0 };
    let given = give(&mut world, admin, listen(call, MonitorMode::Whispers));
    assert_eq!(given, Reply::Done);
    let token = world.state(|state| state.tokens.values().map(|row| row.id).next());
    let token = token.expect("a token");
    world.propose(Command::TokenRevoke { token });
    world.run();
    assert_eq!(world.row(call).listeners.len(), 1);
    world.propose(Command::AdminRenew);
    world.run();
    assert!(world.row(call).listeners.is_empty());
    all_talk(&world, call, &[caller, amy]);
}

#[test]
fn listening_ends_with_its_token_and_the_trail_says_so() {
    let mut world = World::at_work(&["amy"]);
    let (call, caller, amy) = served(&mut world);
    world.phones.insert(SUPERVISOR.into(), Phone::Answers);
    let given = act_for(&mut world, "support", listen(call, MonitorMode::Hears));
    assert_eq!(given, Reply::Done);
    world.run();
    let since = TimeMs(world.now);
    world.advance(5_000);
    let token = world.state(|state| state.tokens.values().map(|row| row.id).next());
    let token = token.expect("a token");
    world.propose(Command::TokenRevoke { token });
    world.run();
    all_talk(&world, call, &[caller, amy]);
    assert!(world.row(call).listeners.is_empty());
    let trail = world.copy.rows.scan(Table::Audit, &[], None, usize::MAX);
    let (_, last) = trail.last().expect("an audit entry");
    let last: AuditRow = decode_row(last).expect("a valid audit row");
    assert_eq!(last.by, token.to_string());
    assert_eq!(last.what, "call listen ended");
    let on = format!("{call} at 1006 since {since}, with amy");
    assert_eq!((last.at, last.on), (TimeMs(world.now), on));
}

#[test]
fn phone_of_the_agent_says_so_unless_it_is_hidden() {
    for listening in MonitoringVisibility::ALL {
        let mut site = site();
        site.listening = listening;
        let mut world = World::with_site(site);
        for extension in ["1001", "1002"] {
            world.register(extension, "desk", 3_600);
        }
        world.sign_in("amy");
        let (call, caller, amy) = served(&mut world);
        let shown = |world: &World, leg: LegId| {
            let before = world.state(|state| {
                let row = &state.calls[&call];
                let party = state.connected_party(row, row.leg(leg)?)?;
                Some(party.before)
            });
            before.unwrap_or_default()
        };
        assert_eq!(shown(&world, amy), "");
        listens(&mut world, call, MonitorMode::Hears);
        let is_told = world.seen[&call].legs[&amy].overheard;
        assert_eq!(is_told, listening == MonitoringVisibility::Shown);
        let wanted = if is_told { "Monitored: " } else { "" };
        assert_eq!(shown(&world, amy), wanted);
        assert_eq!(shown(&world, caller), "");
    }
}

#[test]
fn phone_says_so_in_every_talk_and_no_longer_than_that() {
    // An outbound call, which otherwise gets no connected-party update.
    let mut world = phones();
    let (call, caller, _) = talk(&mut world, "1001", "05550");
    assert_eq!(shown(&world, call, caller, None), None);
    let own = listens(&mut world, call, MonitorMode::Hears);
    let told = shown(&world, call, caller, None).expect("the monitoring indicator");
    assert_eq!((&*told.before, &*told.shown.number), ("Monitored: ", "05550"));
    hangs_up(&mut world, call, own);
    assert_eq!(shown(&world, call, caller, None), None);
    let plain = shown(&world, call, caller, Some(&told)).expect("an update that clears the prefix");
    assert_eq!((&*plain.before, &*plain.shown.number), ("", "05550"));
    // Three-way conference.
    let mut world = World::at_work(&["amy"]);
    let (call, _, amy) = served(&mut world);
    let (to, by) = (Some("1003".to_string()), None);
    assert_eq!(world.act(Action::Join { call, to, by }), Reply::Done);
    world.run();
    let third = world.leg_at(call, "sip:1003@desk");
    world.answers(call, third);
    assert_eq!(shown(&world, call, amy, None), None);
    listens(&mut world, call, MonitorMode::Hears);
    let told = shown(&world, call, amy, None);
    let before = told.map(|told| told.before);
    assert_eq!(before.as_deref(), Some("Monitored: "));
}

#[test]
fn supervisor_of_a_queue_hears_no_talk_outside_it() {
    let mut world = World::at_work(&["amy"]);
    let (call, _, amy) = served(&mut world);
    world.phones.insert(SUPERVISOR.into(), Phone::Answers);
    let other = act_for(&mut world, "sales", listen(call, MonitorMode::Hears));
    let why = format!("{call} is in none of the queues of this token now");
    assert_eq!(refusal(&other), &Rejection::Conflict(why.clone()));
    let own = act_for(&mut world, "support", listen(call, MonitorMode::Hears));
    assert_eq!(own, Reply::Done);
    world.run();
    assert_eq!(world.row(call).listeners.len(), 1);
    refer(&mut world, call, amy, "1003");
    let third = world.leg_at(call, "sip:1003@desk");
    world.answers(call, third);
    assert!(world.row(call).listeners.is_empty(), "the call has left the queue");
    let again = act_for(&mut world, "support", listen(call, MonitorMode::Hears));
    assert_eq!(refusal(&again), &Rejection::Conflict(why));
}

#[test]
fn nobody_listens_where_nobody_talks() {
    let mut world = phones();
    let call = world.call("1001", "1002");
    let early = world.act(listen(call, MonitorMode::Hears));
    let why = format!("there is no talk in {call} to listen to now");
    assert_eq!(refusal(&early), &Rejection::Conflict(why));
    let far = world.far_leg(call);
    world.answers(call, far);
    let party = Action::Listen { call, at: Extension::from("1002"), mode: MonitorMode::Hears, whisper_to: None };
    let own = world.act(party);
    let why = format!("1002 takes part in {call} already");
    assert_eq!(refusal(&own), &Rejection::Conflict(why));
    // An unanswered monitor leg times out without affecting the call.
    assert_eq!(world.act(listen(call, MonitorMode::Joins)), Reply::Done);
    world.run();
    world.advance(60_000);
    world.run();
    assert!(world.row(call).listeners.is_empty());
    let caller = world.caller_leg(call);
    all_talk(&world, call, &[caller, far]);
}

#[test]
fn a_queue_supervisor_monitors_its_campaign_calls() {
    let mut world = crate::outbound::tasks::world_with(|_, _| {});
    crate::outbound::tasks::add(&mut world, "+861062345678");
    let call = crate::outbound::tasks::begun(&mut world, "amy");
    crate::outbound::tasks::picks_up(&mut world, call, "1001");
    world.answers(call, crate::outbound::tasks::customer(&world, call));
    world.register("1006", "desk", 3_600);
    assert!(matches!(act_for(&mut world, "sales", listen(call, MonitorMode::Hears)), Reply::Refused(_)));
    let reply = act_for(&mut world, "support", listen(call, MonitorMode::Hears));
    world.run();
    assert_eq!(world.row(call).listeners.len(), 1, "{reply:?}");
}

fn whisper_to(world: &mut World, call: CallId, leg: LegId) -> Reply {
    let reply = world.act(Action::Listen {
        call,
        at: Extension::from("1006"),
        mode: MonitorMode::Whispers,
        whisper_to: Some(leg),
    });
    world.run();
    reply
}

#[test]
fn a_whisper_reaches_only_the_named_leg() {
    let mut world = phones();
    let (call, caller, far) = talk(&mut world, "1004", "1005");
    let own = listens(&mut world, call, MonitorMode::Hears);
    for (target, other) in [(caller, far), (far, caller)] {
        assert_eq!(whisper_to(&mut world, call, target), Reply::Done);
        assert_eq!(hears(&world, call, target), mix([other, own]));
        assert_eq!(hears(&world, call, other), mix([target]));
    }
}

#[test]
fn a_whisper_may_name_a_consulted_party_but_no_customer() {
    let mut world = World::at_work(&["amy"]);
    world.register("1005", "desk", 3_600);
    let (call, customer, amy) = served(&mut world);
    let own = listens(&mut world, call, MonitorMode::Hears);
    let reply = whisper_to(&mut world, call, customer);
    assert!(matches!(refusal(&reply), Rejection::Conflict(_)));
    let consult = Action::Consult { call, to: "1005".to_owned(), by: None };
    assert_eq!(world.act(consult), Reply::Done);
    world.run();
    let consulted = world.leg_at(call, "sip:1005@desk");
    world.answers(call, consulted);
    assert_eq!(whisper_to(&mut world, call, consulted), Reply::Done);
    assert_eq!(hears(&world, call, consulted), mix([amy, own]));
    assert_eq!(hears(&world, call, amy), mix([consulted]));
    hangs_up(&mut world, call, consulted);
    assert_eq!(hears(&world, call, amy), mix([customer]));
}
