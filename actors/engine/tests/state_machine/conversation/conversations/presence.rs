//! Chat presence: connected agent inboxes and disconnected visitors.

use strowger_model::conversation::Participant;

use super::*;

/// Connects every agent's inbox, as their desktops would.
pub(super) fn connect_inboxes(world: &mut World) {
    let mut changes = participants(world);
    changes.retain(|(participant, is_connected)| matches!(participant, Participant::Agent(_)) && !is_connected);
    if world.state(|state| state.has_level(3)) {
        changes.into_iter().for_each(|(agent, _)| set_presence(world, agent, true));
    }
}

pub(super) fn toggle_any(world: &mut World, n: usize) {
    let mut all = participants(world);
    let (participant, is_connected) = all.swap_remove(n % all.len());
    set_presence(world, participant, !is_connected);
}

fn participants(world: &World) -> Vec<(Participant, bool)> {
    world.state(|state| state.chat_participants().collect())
}

fn set_presence(world: &mut World, participant: Participant, is_connected: bool) {
    commit(world, Change::Presence(vec![(participant, is_connected)]));
}

fn is_online(world: &World) -> bool {
    world.state(|state| state.account_is_staffed(&tenant(), &CHAT.into()))
}

#[test]
fn phone_only_agent_gets_calls_but_no_chats() {
    let mut world = World::with_agents(&["amy"]);
    world.apply_site(with_accounts(site()), 1);
    let chat = receive_customer_message(&mut world, CHAT, "a");
    assert!(!is_online(&world));
    assert_eq!(status(&world, chat), "waiting nobody_at_work");
    let refused = try_act(&mut world, chat, "", Act::ToAgent("amy".into()));
    assert!(refused.is_err_and(|reason| reason.contains("inbox is not connected")));
    let call = world.call("anonymous", "4008");
    assert_eq!(world.offered_to(call).as_deref(), Some("amy"));
}

#[test]
fn agent_with_assume_inbox_gets_chats_without_connecting() {
    let (mut world, mut site) = (World::with_agents(&["amy"]), with_accounts(site()));
    site.agents.values_mut().for_each(|spec| spec.assume_inbox = true);
    world.apply_site(site, 1);
    let chat = receive_customer_message(&mut world, CHAT, "a");
    assert_eq!(status(&world, chat), "offered amy");
}

#[test]
fn disconnect_withdraws_only_chat_offers_without_penalty() {
    let mut world = staffed_world(&["amy"]);
    let ids = [(CHAT, "a"), (CHAT, "b"), (EMAIL, "c@example.org")]
        .map(|(account, from)| receive_customer_message(&mut world, account, from));
    act(&mut world, ids[0], "amy", Act::Accept);
    set_presence(&mut world, Participant::Agent("amy".into()), false);
    assert_eq!(ids.map(|id| status(&world, id)), ["active amy", "waiting nobody_at_work", "offered amy"]);
    assert_eq!(queue_counters(&world, Medium::Chat, "support").missed, 0);
    set_presence(&mut world, Participant::Agent("amy".into()), true);
    assert_eq!(status(&world, ids[1]), "offered amy");
}

#[test]
fn chat_blocks_calls_only_while_visitor_is_connected() {
    let mut world = staffed_world(&["amy"]);
    let chat = receive_customer_message(&mut world, CHAT, "a");
    act(&mut world, chat, "amy", Act::Accept);
    let first = world.call("anonymous", "4008");
    assert_eq!(world.offered_to(first), None);
    set_presence(&mut world, Participant::Visitor(chat), false);
    assert_eq!(world.offered_to(first).as_deref(), Some("amy"));

    set_presence(&mut world, Participant::Visitor(chat), true);
    world.run();
    world.caller_hangs_up(first);
    let second = world.call("anonymous", "4008");
    assert_eq!(world.offered_to(second), None);
    assert_eq!(status(&world, chat), "active amy");
}

#[test]
fn chat_stays_online_when_level_3_is_activated() {
    let mut world = world_at_level_2();
    assert!(is_online(&world));
    world.propose(Command::RaiseLevel { level: 3 });
    assert!(is_online(&world));
    set_presence(&mut world, Participant::Agent("amy".into()), false);
    assert!(!is_online(&world));
}

#[test]
fn api_driven_agent_stays_online_across_the_upgrade() {
    let (mut world, amy) = (world_at_level_2(), Participant::Agent("amy".into()));
    let first = receive_customer_message(&mut world, CHAT, "a");
    act(&mut world, first, "", Act::Accept);
    world.propose(Command::RaiseLevel { level: 3 });
    // The cases are: an API client that uses Amy's token, an API client that acts while a supervisor is watching her
    // inbox, and Amy acting from her own desktop.
    for (actor, is_connected, stays_online) in [("amy", false, true), ("", true, true), ("amy", true, false)] {
        let chat = receive_customer_message(&mut world, CHAT, &format!("{actor}{is_connected}"));
        set_presence(&mut world, amy.clone(), is_connected);
        act(&mut world, chat, actor, Act::Accept);
        act(&mut world, chat, actor, close());
        set_presence(&mut world, amy.clone(), false);
        assert_eq!(is_online(&world), stays_online);
    }
}
