//! ACD routing of conversations, and blending with calls.

use strowger_model::acd::agent::AgentState;
use strowger_model::acd::explanation::{Exclusion, RoutingExplanation};
use strowger_model::acd::skill::SkillRule;
use strowger_model::encoding::decode_row;
use strowger_model::ids::{AgentId, QueueName};
use strowger_model::ports::{RowsRead, Table};
use strowger_model::site::{AfterHoursAction, QueueSpec, RelaxStep, Target};

use super::*;
use crate::crm::customers::{LEE, profile, put};
use crate::pbx::hours;

fn site_with_support_queue(change: impl FnOnce(&mut QueueSpec)) -> Site {
    let mut site = with_accounts(site());
    change(site.queues.get_mut(&QueueName::from("support")).expect("a queue"));
    site
}

#[test]
fn agent_takes_one_call_or_three_chats() {
    let mut world = staffed_world(&["amy"]);
    let chats = ["a", "b", "c"].map(|from| receive_customer_message(&mut world, CHAT, from));
    let call = world.call("anonymous", "4008");
    let fourth = receive_customer_message(&mut world, CHAT, "d");
    assert_eq!(world.agent("amy"), AgentState::Talking);
    for id in chats {
        assert_eq!(world.offered_to(call), None);
        act(&mut world, id, "amy", Act::Accept);
        act(&mut world, id, "amy", close());
        assert_eq!(status(&world, fourth), "waiting nobody_free", "the call came first");
    }
    assert_eq!(world.offered_to(call).as_deref(), Some("amy"));
    world.run();
    world.caller_hangs_up(call);
    assert_eq!(status(&world, fourth), "offered amy");
    assert_eq!((world.queue_stats("support").entered, queue_counters(&world, Medium::Chat, "support").handled), (1, 3));
}

#[test]
fn chat_queued_behind_a_call_is_offered_when_caller_abandons() {
    let mut world = staffed_world(&["amy"]);
    receive_customer_message(&mut world, CHAT, "a");
    let call = world.call("anonymous", "4008");
    let second = receive_customer_message(&mut world, CHAT, "b");
    world.caller_hangs_up(call);
    world.advance(1_000);
    assert_eq!(status(&world, second), "offered amy");
}

#[test]
fn call_interrupts_email_and_withdraws_offers() {
    let mut world = staffed_world(&["amy"]);
    let (mail, sms) =
        (receive_customer_message(&mut world, EMAIL, "a@example.org"), receive_customer_message(&mut world, SMS, LEE));
    act(&mut world, mail, "amy", Act::Accept);
    let call = world.call("anonymous", "4008");
    assert_eq!(world.offered_to(call).as_deref(), Some("amy"));
    assert_eq!([mail, sms].map(|id| status(&world, id)), ["active amy", "waiting nobody_free"]);
    assert_eq!(queue_counters(&world, Medium::Sms, "support").missed, 0);
}

#[test]
fn vip_mail_is_offered_first_and_needs_no_phone() {
    let mut world = World::new();
    let mut vip = profile("vip", &[]);
    vip.tier = Some("vip".to_owned());
    vip.fields.insert("email".to_owned(), "Lee@example.org".to_owned());
    put(&mut world, vip);
    configure(&mut world, with_accounts(site()));
    let ids = ["a@example.org", "lee@EXAMPLE.org"].map(|from| receive_customer_message(&mut world, EMAIL, from));
    assert_eq!(
        ids.map(|id| world.state(|state| state.conversation_position(&state.conversations[&id]))),
        [Some(2), Some(1)]
    );
    world.sign_in("amy");
    assert_eq!(ids.map(|id| status(&world, id)), ["waiting nobody_free", "offered amy"]);
    world.sign_in("bob");
    let stored = world.replica.rows.scan(Table::Explanation, &ids[0].0.to_be_bytes(), None, 1);
    let explanation: RoutingExplanation = decode_row(&stored[0].1).expect("an explanation");
    assert_eq!(
        (&explanation.winners[0], &explanation.excluded[0]),
        (&"bob".into(), &("amy".into(), Exclusion::Capacity))
    );
    let visitor = receive_customer_message(&mut world, CHAT, "lee@example.org");
    assert_eq!(row(&world, visitor).customer, None);
}

#[test]
fn conversation_routing_uses_skills_relaxation_and_temporary_assignments() {
    let mut world = World::with_agents(&["amy", "dan"]);
    configure(
        &mut world,
        site_with_support_queue(|queue| {
            queue.skills = SkillRule::parse("french").expect("a rule");
            queue.relax = vec![RelaxStep { after_ms: 5_000, skills: Some(SkillRule::Always), ..RelaxStep::default() }];
        }),
    );
    let first = receive_customer_message(&mut world, CHAT, "a");
    assert_eq!(status(&world, first), "waiting skills");
    // The relaxation step must still apply if a message arrives after its deadline but before the tick that processes
    // it.
    world.now += 5_001;
    receive_customer_message(&mut world, CHAT, "a");
    world.advance(0);
    let second = receive_customer_message(&mut world, CHAT, "b");
    world.propose(Command::AgentTemporaryAssignment {
        tenant: tenant(),
        agent: "dan".into(),
        queue: "support".into(),
        for_ms: Some(9_000),
    });
    assert_eq!([first, second].map(|id| status(&world, id)), ["offered amy", "offered dan"]);
}

#[test]
fn conversations_overflow_only_to_queues() {
    let mut world = World::with_agents(&["dan"]);
    configure(
        &mut world,
        site_with_support_queue(|queue| {
            queue.treatment.unstaffed = Some(Target::Extension("1008".into()));
            queue.treatment.max_length = Some((1, Target::Queue("sales".into())));
            queue.treatment.max_wait = Some((5_000, Target::Queue("sales".into())));
        }),
    );
    let ids = ["a", "b"].map(|from| receive_customer_message(&mut world, CHAT, from));
    assert_eq!(ids.map(|id| status(&world, id)), ["waiting nobody_at_work", "offered dan"]);
    world.advance(5_000);
    assert_eq!(status(&world, ids[0]), "offered dan");
    assert_eq!(queue_counters(&world, Medium::Chat, "support").overflowed, 2);
}

#[test]
fn backlog_is_released_when_business_hours_begin() {
    let (mut world, mut site) =
        (World::with_agents(&["amy"]), with_accounts(hours::site_with(AfterHoursAction::Announce(Default::default()))));
    site.accounts.values_mut().for_each(|spec| (spec.hours, spec.auto_accept) = (Some("office".into()), true));
    site.agents.get_mut(&AgentId::from("amy")).expect("an agent").capacity.insert(Medium::Email, 100);
    hours::apply(&mut world, site, 1, vec![hours::open_times(2)]);
    let ids: Vec<_> = (0..70).map(|_| receive_customer_message(&mut world, EMAIL, "a@example.org")).collect();
    assert_eq!(status(&world, ids[0]), "deferred closed_hours");
    world.advance(3_601_000);
    let counters = queue_counters(&world, Medium::Email, "support");
    assert_eq!((counters.answered, counters.wait_max_ms), (70, 0));
}

#[test]
fn missed_chat_offers_rotate_and_do_not_pause_calls() {
    let mut world = staffed_world(&["amy", "bob"]);
    let id = receive_customer_message(&mut world, CHAT, "a");
    for expected in ["offered amy", "offered bob", "offered amy", "offered bob", "waiting nobody_at_work"] {
        assert_eq!(status(&world, id), expected);
        world.advance(30_000);
    }
    assert_eq!(world.agent("amy"), AgentState::Ready);
    world.act(Action::Ready { agent: "bob".into() });
    assert!(try_act(&mut world, id, "amy", Act::Accept).is_err());
    assert_eq!(status(&world, id), "offered bob");
}

#[test]
fn sign_out_timeout_and_removal_requeue_but_pause_does_not() {
    let mut world = staffed_world(&["amy", "bob", "cat"]);
    let id = receive_customer_message(&mut world, CHAT, "a");
    act(&mut world, id, "amy", Act::Accept);
    world.act(Action::Pause { agent: "amy".into(), reason: String::new() });
    assert_eq!(status(&world, id), "active amy");
    world.act(Action::SignOut { agent: "amy".into() });
    act(&mut world, id, "bob", Act::Accept);
    world.advance(300_000);
    act(&mut world, id, "cat", Act::Accept);
    assert!(try_act(&mut world, id, "bob", reply("late")).is_err());
    let mut smaller = with_accounts(site());
    smaller.agents.remove(&AgentId::from("cat"));
    configure(&mut world, smaller);
    act(&mut world, id, "bob", Act::Accept);
    act(&mut world, id, "bob", reply("hello"));
    world.advance(900_000);
    assert_eq!(status(&world, id), "closed idle");
    assert!(world.state(|state| state.conversations.is_empty()));
}

#[test]
fn conversations_survive_queue_and_account_removal() {
    let (mut world, mut larger) = (staffed_world(&["amy"]), with_accounts(site()));
    larger.queues.insert("extra".into(), QueueSpec::default());
    configure(&mut world, larger);
    let id = receive_customer_message(&mut world, SMS, LEE);
    act(&mut world, id, "", Act::ToQueue("extra".into()));
    configure(&mut world, site());
    assert_eq!(status(&world, id), "deferred no_queue");
    assert!(
        try_act(&mut world, id, "", reply("hello")).is_err_and(|reason| reason.contains("sms:main is not in the site"))
    );
    configure(&mut world, with_accounts(site()));
    assert_eq!(status(&world, id), "offered amy");
}
