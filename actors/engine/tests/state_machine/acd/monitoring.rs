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

use crate::call::attended_transfer::attended_transfer;
use crate::harness::{Phone, World, expect_rejection, site, tenant};
use crate::pbx::ad_hoc_conference::assert_all_connected;
use crate::pbx::transfer::{establish_call, hang_up, leg_audio, phones, refer, transfers};

const SUPERVISOR: &str = "sip:1006@desk";

fn monitor_action(call: CallId, mode: MonitorMode) -> Action {
    Action::Monitor { call, extension: Extension::from("1006"), mode, whisper_to: None }
}

/// Starts monitoring from a phone that auto-answers. Returns the supervisor's leg.
fn start_monitoring(world: &mut World, call: CallId, mode: MonitorMode) -> LegId {
    world.phones.insert(SUPERVISOR.into(), Phone::Answers);
    assert_eq!(world.act(monitor_action(call, mode)), Reply::Done);
    world.run();
    world.leg_at(call, SUPERVISOR)
}

/// Connects a queue caller to amy. Returns the call, the caller's leg and amy's leg.
fn answered_queue_call(world: &mut World) -> (CallId, LegId, LegId) {
    world.register("1006", "desk", 3_600);
    let call = world.call("anonymous", "4008");
    world.agent_answers(call);
    (call, world.caller_leg(call), world.far_leg(call))
}

/// Submits `action` with a supervisor token scoped to `queue`.
fn act_as_supervisor(world: &mut World, queue: &str, action: Action) -> Reply {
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
    let ttl_ms = None;
    let reply = world.propose(Command::TokenCreate { spec, ttl_ms, options: Default::default() });
    let Reply::Token { token, .. } = reply else {
        panic!("no token: {reply:?}");
    };
    act_as(world, Author::Token(token), action)
}

fn act_as(world: &mut World, author: Author, action: Action) -> Reply {
    let act = Command::Act { id: String::new(), tenant: tenant(), action };
    world.propose(Command::Authored(AuthoredCommand {
        author,
        operation: "call listen".to_string(),
        target: String::new(),
        command: Box::new(act),
        reason: None,
        idempotency: None,
    }))
}

/// The connected-party update, if any, to send to a phone that currently displays `current`.
fn party_update(world: &World, call: CallId, leg: LegId, current: Option<&PresentedParty>) -> Option<PresentedParty> {
    world.state(|state| {
        let row = &state.calls[&call];
        state.connected_party_update(current, row, row.leg(leg)?)
    })
}

fn mix<const N: usize>(legs: [LegId; N]) -> Audio {
    Audio::Mix(BTreeSet::from(legs))
}

#[test]
fn caller_never_hears_a_whisper() {
    let mut world = World::with_agents(&["amy"]);
    let (call, caller, amy) = answered_queue_call(&mut world);
    let supervisor = start_monitoring(&mut world, call, MonitorMode::Listen);
    // Silent monitoring leaves both parties' audio unchanged.
    assert_all_connected(&world, call, &[caller, amy]);
    assert_eq!(leg_audio(&world, call, supervisor), mix([caller, amy]));
    assert_eq!(world.act(monitor_action(call, MonitorMode::Whisper)), Reply::Done);
    world.run();
    assert_eq!(leg_audio(&world, call, caller), mix([amy]));
    assert_eq!(leg_audio(&world, call, amy), mix([caller, supervisor]));
    assert_eq!(leg_audio(&world, call, supervisor), mix([caller, amy]));
    assert_eq!(world.call_state(call), "bridged");
    hang_up(&mut world, call, supervisor);
    assert_all_connected(&world, call, &[caller, amy]);
    assert!(world.row(call).monitors.is_empty());
    hang_up(&mut world, call, caller);
    let cdr = world.cdr(call);
    assert_eq!(cdr.legs.len(), 2, "the CDR omits the monitor leg");
    assert!(cdr.segments.iter().all(|segment| segment.party != LegRole::Supervisor("1006".into())));
}

#[test]
fn supervisor_barges_in_whispers_and_takes_over() {
    let mut world = World::with_agents(&["amy"]);
    let (call, caller, amy) = answered_queue_call(&mut world);
    world.advance(10_000);
    let supervisor = start_monitoring(&mut world, call, MonitorMode::BargeIn);
    assert_all_connected(&world, call, &[caller, amy, supervisor]);
    world.act(monitor_action(call, MonitorMode::Whisper));
    world.run();
    assert_eq!(leg_audio(&world, call, caller), mix([amy]));
    world.act(monitor_action(call, MonitorMode::TakeOver));
    world.run();
    assert_all_connected(&world, call, &[caller, supervisor]);
    assert_eq!(world.agent("amy"), AgentState::WrapUp);
    assert_eq!(world.agent_stats("amy").talk_ms, 10_000);
    world.advance(5_000);
    hang_up(&mut world, call, supervisor);
    assert!(!world.is_live(call));
    let transfer = ("1001".to_string(), "1006".to_string(), 200);
    assert_eq!(transfers(&world, call), [transfer]);
    assert_eq!(world.cdr(call).talk_ms, 15_000);
}

#[test]
fn monitoring_survives_transfer_and_failover() {
    let mut world = phones();
    let (call, caller, callee) = establish_call(&mut world, "1001", "1002");
    let supervisor = start_monitoring(&mut world, call, MonitorMode::Whisper);
    assert_eq!(leg_audio(&world, call, callee), mix([caller, supervisor]));
    refer(&mut world, call, callee, "1003");
    assert!(matches!(leg_audio(&world, call, supervisor), Audio::Music(_)));
    let third = world.leg_at(call, "sip:1003@desk");
    world.answer_leg(call, third);
    hang_up(&mut world, call, callee);
    assert_eq!(leg_audio(&world, call, caller), mix([third]));
    assert_eq!(leg_audio(&world, call, third), mix([caller, supervisor]));
    let owner = world.row(call).owner;
    world.node_down(owner.0, 1);
    world.run();
    assert_eq!(leg_audio(&world, call, caller), mix([third]));
    assert_eq!(leg_audio(&world, call, supervisor), mix([caller, third]));
    hang_up(&mut world, call, third);
    assert!(!world.is_live(call), "monitoring ends with the conversation");
}

#[test]
fn monitor_follows_the_agent_through_attended_transfer() {
    // Covers a monitor leg that is answered, and one that is still ringing, at the time of the transfer.
    for is_answered in [true, false] {
        let mut world = phones();
        let (call, caller, callee) = establish_call(&mut world, "1001", "1002");
        let (consult, consulting_leg, agent) = establish_call(&mut world, "1002", "1003");
        if is_answered {
            start_monitoring(&mut world, consult, MonitorMode::Whisper);
        } else {
            world.act(monitor_action(consult, MonitorMode::Whisper));
            world.run();
        }
        attended_transfer(&mut world, (call, callee), (consult, consulting_leg));
        assert!(!world.is_live(consult), "the agent's leg moved to the other call");
        let supervisor = world.leg_at(call, SUPERVISOR);
        if !is_answered {
            world.answer_leg(call, supervisor);
        }
        assert_eq!(leg_audio(&world, call, supervisor), mix([caller, agent]));
        assert_eq!(leg_audio(&world, call, agent), mix([caller, supervisor]));
        assert_eq!(leg_audio(&world, call, caller), mix([agent]));
        hang_up(&mut world, call, caller);
        assert!(!world.is_live(call), "monitoring ends with the conversation");
    }
}

#[test]
fn transferred_customer_never_hears_a_whisper() {
    for (from, to, customer_moves) in [("1004", "1001", false), ("1001", "4009", true)] {
        let mut world = World::with_agents(&["amy", "dan"]);
        world.register("1006", "desk", 3_600);
        // An extension calls the queue. The agent then gets a second call, either from a colleague or by calling
        // another queue, and transfers the customer to it.
        let call = world.call("1003", "4008");
        world.agent_answers(call);
        let (customer, amy) = (world.caller_leg(call), world.far_leg(call));
        let supervisor = start_monitoring(&mut world, call, MonitorMode::Whisper);
        let (other, caller, callee) = establish_call(&mut world, from, to);
        let (second_line, colleague, merged_call) =
            if customer_moves { (caller, callee, other) } else { (callee, caller, call) };
        attended_transfer(&mut world, (other, second_line), (call, amy));
        assert_eq!(leg_audio(&world, merged_call, customer), mix([colleague]));
        assert_eq!(leg_audio(&world, merged_call, colleague), mix([customer, supervisor]));
    }
}

#[test]
fn monitoring_is_bound_to_the_last_credential_used() {
    let mut world = World::with_agents(&["amy"]);
    let (call, caller, amy) = answered_queue_call(&mut world);
    world.phones.insert(SUPERVISOR.into(), Phone::Answers);
    let reply = act_as_supervisor(&mut world, "support", monitor_action(call, MonitorMode::Listen));
    assert_eq!(reply, Reply::Done);
    world.run();
    let admin = Author::Admin { renewals: 0 };
    let reply = act_as(&mut world, admin, monitor_action(call, MonitorMode::Whisper));
    assert_eq!(reply, Reply::Done);
    let token = world.state(|state| state.tokens.values().map(|row| row.id).next());
    let token = token.expect("a token");
    world.propose(Command::TokenRevoke { token });
    world.run();
    assert_eq!(world.row(call).monitors.len(), 1);
    world.propose(Command::AdminRenew);
    world.run();
    assert!(world.row(call).monitors.is_empty());
    assert_all_connected(&world, call, &[caller, amy]);
}

#[test]
fn token_revocation_ends_monitoring_and_is_audited() {
    let mut world = World::with_agents(&["amy"]);
    let (call, caller, amy) = answered_queue_call(&mut world);
    world.phones.insert(SUPERVISOR.into(), Phone::Answers);
    let reply = act_as_supervisor(&mut world, "support", monitor_action(call, MonitorMode::Listen));
    assert_eq!(reply, Reply::Done);
    world.run();
    let since = TimeMs(world.now);
    world.advance(5_000);
    let token = world.state(|state| state.tokens.values().map(|row| row.id).next());
    let token = token.expect("a token");
    world.propose(Command::TokenRevoke { token });
    world.run();
    assert_all_connected(&world, call, &[caller, amy]);
    assert!(world.row(call).monitors.is_empty());
    let audit_log = world.replica.rows.scan(Table::Audit, &[], None, usize::MAX);
    let (_, last) = audit_log.last().expect("an audit entry");
    let last: AuditRow = decode_row(last).expect("a valid audit row");
    assert_eq!(last.by, token.to_string());
    assert_eq!(last.operation, "call listen ended");
    let target = format!("{call} at 1006 since {since}, with amy");
    assert_eq!((last.at, last.target), (TimeMs(world.now), target));
}

#[test]
fn agent_phone_indicates_monitoring_unless_hidden() {
    for visibility in MonitoringVisibility::ALL {
        let mut site = site();
        site.monitoring = visibility;
        let mut world = World::with_site(site);
        for extension in ["1001", "1002"] {
            world.register(extension, "desk", 3_600);
        }
        world.sign_in("amy");
        let (call, caller, amy) = answered_queue_call(&mut world);
        let prefix_of = |world: &World, leg: LegId| {
            let prefix = world.state(|state| {
                let row = &state.calls[&call];
                let party = state.connected_party(row, row.leg(leg)?)?;
                Some(party.prefix)
            });
            prefix.unwrap_or_default()
        };
        assert_eq!(prefix_of(&world, amy), "");
        start_monitoring(&mut world, call, MonitorMode::Listen);
        let is_indicated = world.observed[&call].legs[&amy].shows_monitoring;
        assert_eq!(is_indicated, visibility == MonitoringVisibility::Shown);
        let expected = if is_indicated { "Monitored: " } else { "" };
        assert_eq!(prefix_of(&world, amy), expected);
        assert_eq!(prefix_of(&world, caller), "");
    }
}

#[test]
fn monitoring_indicator_is_shown_in_any_call_type_and_then_cleared() {
    // An outbound call, which otherwise gets no connected-party update.
    let mut world = phones();
    let (call, caller, _) = establish_call(&mut world, "1001", "05550");
    assert_eq!(party_update(&world, call, caller, None), None);
    let supervisor = start_monitoring(&mut world, call, MonitorMode::Listen);
    let update = party_update(&world, call, caller, None).expect("the monitoring indicator");
    assert_eq!((&*update.prefix, &*update.caller_id.number), ("Monitored: ", "05550"));
    hang_up(&mut world, call, supervisor);
    assert_eq!(party_update(&world, call, caller, None), None);
    let cleared = party_update(&world, call, caller, Some(&update)).expect("an update that clears the prefix");
    assert_eq!((&*cleared.prefix, &*cleared.caller_id.number), ("", "05550"));
    // Three-way conference.
    let mut world = World::with_agents(&["amy"]);
    let (call, _, amy) = answered_queue_call(&mut world);
    let (to, by) = (Some("1003".to_string()), None);
    assert_eq!(world.act(Action::Conference { call, to, by }), Reply::Done);
    world.run();
    let third = world.leg_at(call, "sip:1003@desk");
    world.answer_leg(call, third);
    assert_eq!(party_update(&world, call, amy, None), None);
    start_monitoring(&mut world, call, MonitorMode::Listen);
    let update = party_update(&world, call, amy, None);
    let prefix = update.map(|update| update.prefix);
    assert_eq!(prefix.as_deref(), Some("Monitored: "));
}

#[test]
fn queue_supervisor_cannot_monitor_outside_the_queue() {
    let mut world = World::with_agents(&["amy"]);
    let (call, _, amy) = answered_queue_call(&mut world);
    world.phones.insert(SUPERVISOR.into(), Phone::Answers);
    let out_of_scope = act_as_supervisor(&mut world, "sales", monitor_action(call, MonitorMode::Listen));
    let reason = format!("{call} is in none of the queues of this token now");
    assert_eq!(expect_rejection(&out_of_scope), &Rejection::Conflict(reason.clone()));
    let in_scope = act_as_supervisor(&mut world, "support", monitor_action(call, MonitorMode::Listen));
    assert_eq!(in_scope, Reply::Done);
    world.run();
    assert_eq!(world.row(call).monitors.len(), 1);
    refer(&mut world, call, amy, "1003");
    let third = world.leg_at(call, "sip:1003@desk");
    world.answer_leg(call, third);
    assert!(world.row(call).monitors.is_empty(), "the call has left the queue");
    let after_transfer = act_as_supervisor(&mut world, "support", monitor_action(call, MonitorMode::Listen));
    assert_eq!(expect_rejection(&after_transfer), &Rejection::Conflict(reason));
}

#[test]
fn refused_or_unanswered_monitoring_leaves_the_call_unchanged() {
    let mut world = phones();
    let call = world.call("1001", "1002");
    let early = world.act(monitor_action(call, MonitorMode::Listen));
    let reason = format!("there is no talk in {call} to listen to now");
    assert_eq!(expect_rejection(&early), &Rejection::Conflict(reason));
    let far = world.far_leg(call);
    world.answer_leg(call, far);
    let by_participant =
        Action::Monitor { call, extension: Extension::from("1002"), mode: MonitorMode::Listen, whisper_to: None };
    let reply = world.act(by_participant);
    let reason = format!("1002 takes part in {call} already");
    assert_eq!(expect_rejection(&reply), &Rejection::Conflict(reason));
    // An unanswered monitor leg times out without affecting the call.
    assert_eq!(world.act(monitor_action(call, MonitorMode::BargeIn)), Reply::Done);
    world.run();
    world.advance(60_000);
    world.run();
    assert!(world.row(call).monitors.is_empty());
    let caller = world.caller_leg(call);
    assert_all_connected(&world, call, &[caller, far]);
}

#[test]
fn queue_supervisor_can_monitor_campaign_calls() {
    let mut world = crate::outbound::tasks::world_with(|_, _| {});
    crate::outbound::tasks::add(&mut world, "+861062345678");
    let call = crate::outbound::tasks::start_task(&mut world, "amy");
    crate::outbound::tasks::answer_agent_leg(&mut world, call, "1001");
    world.answer_leg(call, crate::outbound::tasks::customer_leg(&world, call));
    world.register("1006", "desk", 3_600);
    assert!(matches!(
        act_as_supervisor(&mut world, "sales", monitor_action(call, MonitorMode::Listen)),
        Reply::Refused(_)
    ));
    let reply = act_as_supervisor(&mut world, "support", monitor_action(call, MonitorMode::Listen));
    world.run();
    assert_eq!(world.row(call).monitors.len(), 1, "{reply:?}");
}

fn whisper_to(world: &mut World, call: CallId, leg: LegId) -> Reply {
    let reply = world.act(Action::Monitor {
        call,
        extension: Extension::from("1006"),
        mode: MonitorMode::Whisper,
        whisper_to: Some(leg),
    });
    world.run();
    reply
}

#[test]
fn whisper_reaches_only_the_target_leg() {
    let mut world = phones();
    let (call, caller, far) = establish_call(&mut world, "1004", "1005");
    let supervisor = start_monitoring(&mut world, call, MonitorMode::Listen);
    for (target, other) in [(caller, far), (far, caller)] {
        assert_eq!(whisper_to(&mut world, call, target), Reply::Done);
        assert_eq!(leg_audio(&world, call, target), mix([other, supervisor]));
        assert_eq!(leg_audio(&world, call, other), mix([target]));
    }
}

#[test]
fn whisper_can_target_consulted_party_but_not_customer() {
    let mut world = World::with_agents(&["amy"]);
    world.register("1005", "desk", 3_600);
    let (call, customer, amy) = answered_queue_call(&mut world);
    let supervisor = start_monitoring(&mut world, call, MonitorMode::Listen);
    let reply = whisper_to(&mut world, call, customer);
    assert!(matches!(expect_rejection(&reply), Rejection::Conflict(_)));
    let consult = Action::Consult { call, to: "1005".to_owned(), by: None };
    assert_eq!(world.act(consult), Reply::Done);
    world.run();
    let consulted = world.leg_at(call, "sip:1005@desk");
    world.answer_leg(call, consulted);
    assert_eq!(whisper_to(&mut world, call, consulted), Reply::Done);
    assert_eq!(leg_audio(&world, call, consulted), mix([amy, supervisor]));
    assert_eq!(leg_audio(&world, call, amy), mix([consulted]));
    hang_up(&mut world, call, consulted);
    assert_eq!(leg_audio(&world, call, amy), mix([customer]));
}
