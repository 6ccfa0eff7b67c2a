//! Phone reachability probes (qualify): an agent's state is `NoPhone` while their phone fails its probes.

use strowger_model::acd::agent::AgentState;
use strowger_model::call::Cause;
use strowger_model::command::{Command, PhoneProbeResult, Rejection, Reply};
use strowger_model::ids::{AgentId, CallId, Extension};
use strowger_model::limits;
use strowger_model::pbx::phone::PhoneName;

use crate::harness::{Phone, World, agent_key, expect_rejection, site, tenant};
use crate::rows::Replica;

/// Signs in `agents` with phone qualification enabled.
fn world_with_qualify(agents: &[&str]) -> World {
    let mut site = site();
    for spec in site.extensions.values_mut() {
        spec.qualify_s = None;
    }
    for spec in site.agents.values_mut() {
        spec.qualify_s = 4;
    }
    let mut world = World::with_site(site);
    for extension in ["1001", "1002"] {
        world.register(extension, "desk", 3_600);
    }
    for agent in agents {
        world.sign_in(agent);
        world.advance(10);
    }
    world
}

fn report_probe(world: &mut World, phone: PhoneName, failed: Option<u16>) -> Reply {
    let tenant = tenant();
    let reply = world.propose(Command::PhoneStatus(PhoneProbeResult { tenant, phone, failed, contact: None }));
    let restarted = Replica::restored(&world.replica.rows);
    assert_eq!(restarted.dump(), world.replica.dump());
    reply
}

fn desk(extension: &str) -> PhoneName {
    PhoneName::Extension(Extension::from(extension))
}

fn no_phone_reason(world: &World, agent: &str) -> String {
    world.state(|state| state.no_phone_reason(&state.agents[&agent_key(agent)]))
}

fn is_queued(world: &World, call: CallId) -> bool {
    world.call_state(call) == "queued"
}

#[test]
fn unreachable_phone_gets_no_offers_until_it_responds() {
    let mut world = world_with_qualify(&["bob"]);
    assert_eq!(world.agent("bob"), AgentState::Ready);
    assert_eq!(report_probe(&mut world, desk("1002"), Some(408)), Reply::Done);
    assert_eq!(world.agent("bob"), AgentState::NoPhone);
    assert_eq!(no_phone_reason(&world, "bob"), "phone does not answer");
    let call = world.call("anonymous", "4008");
    assert!(is_queued(&world, call));
    world.register("1002", "desk", 3_600);
    assert!(is_queued(&world, call), "a registration refresh does not prove reachability");
    assert_eq!(report_probe(&mut world, desk("1002"), None), Reply::Done);
    assert_eq!(world.call_state(call), "offered");
    let payloads = world.events().into_iter().filter(|event| event.entity == "bob");
    let payloads: Vec<String> = payloads.map(|event| format!("{:?}", event.fields)).collect();
    assert!(
        payloads.iter().any(|fields| fields.contains("phone does not answer")),
        "the state event includes the reason: {payloads:?}"
    );
}

#[test]
fn phone_activity_makes_the_agent_ready_immediately() {
    let mut world = world_with_qualify(&["bob"]);
    report_probe(&mut world, desk("1002"), Some(408));
    assert_eq!(world.agent("bob"), AgentState::NoPhone);
    world.register("1002", "soft", 3_600);
    assert_eq!(world.agent("bob"), AgentState::Ready, "a new contact registered");
    report_probe(&mut world, desk("1002"), Some(408));
    world.call("1002", "*14");
    assert_eq!(world.agent("bob"), AgentState::Ready, "the phone placed a call");
}

#[test]
fn new_contact_of_unprobed_phone_rings_immediately() {
    let mut world = World::with_agents(&["amy"]);
    let uri = "sip:1001@desk".to_string();
    world.phones.insert(uri.clone(), Phone::Refuses(408));
    let call = world.call("anonymous", "4008");
    assert_eq!(world.agent("amy"), AgentState::NoPhone);
    world.phones.insert(uri, Phone::Rings);
    world.register("1001", "soft", 3_600);
    assert_eq!(world.call_state(call), "offered");
}

#[test]
fn only_reachability_changes_emit_events() {
    let mut world = world_with_qualify(&["bob"]);
    let count = |world: &World| world.events().len();
    report_probe(&mut world, desk("1002"), None);
    let before = count(&world);
    report_probe(&mut world, desk("1002"), Some(408));
    let after = count(&world);
    report_probe(&mut world, desk("1002"), Some(503));
    assert!(before < after);
    assert_eq!(count(&world), after);
}

#[test]
fn offer_failing_with_408_or_503_marks_phone_unreachable() {
    for (status, is_unreachable) in [(408, true), (503, true), (486, false), (404, false)] {
        let mut world = world_with_qualify(&["bob"]);
        let uri = "sip:1002@desk".to_string();
        world.phones.insert(uri.clone(), Phone::Refuses(status));
        let call = world.call("anonymous", "4008");
        world.phones.insert(uri, Phone::Rings);
        assert!(is_queued(&world, call));
        let key = (tenant(), desk("1002"));
        assert_eq!(world.state(|state| state.is_phone_unreachable(&key)), is_unreachable);
        world.advance(limits::UNREACHABLE_MS + limits::MISSED_SKIP_MS);
        assert_eq!(is_queued(&world, call), is_unreachable, "{status}");
        if is_unreachable {
            report_probe(&mut world, desk("1002"), None);
            assert_eq!(world.call_state(call), "offered", "{status}");
        }
    }
}

#[test]
fn port_exhaustion_does_not_mark_phone_unreachable() {
    let mut world = world_with_qualify(&["bob"]);
    let call = world.call("anonymous", "4008");
    let leg = world.far_leg(call);
    world.end_leg(call, leg, Cause::CONGESTION);
    let key = (tenant(), desk("1002"));
    assert!(!world.state(|state| state.is_phone_unreachable(&key)));
}

#[test]
fn static_contact_status_is_keyed_by_agent() {
    let mut world = world_with_qualify(&["eve"]);
    let phone = PhoneName::Agent(AgentId::from("eve"));
    assert_eq!(world.agent("eve"), AgentState::Ready);
    report_probe(&mut world, phone.clone(), Some(503));
    assert_eq!(world.agent("eve"), AgentState::NoPhone);
    assert_eq!(no_phone_reason(&world, "eve"), "phone answers 503");
    report_probe(&mut world, phone, None);
    assert_eq!(world.agent("eve"), AgentState::Ready);
}

#[test]
fn status_clears_on_unregister_or_disabled_qualify() {
    let mut world = world_with_qualify(&["bob"]);
    let unknown = report_probe(&mut world, desk("1999"), Some(408));
    assert!(matches!(expect_rejection(&unknown), Rejection::NotFound(_)));
    report_probe(&mut world, desk("1002"), Some(408));
    world.apply_site(site(), 1);
    assert_eq!(world.agent("bob"), AgentState::Ready, "qualification is disabled");
    let unprobed = report_probe(&mut world, desk("1002"), Some(408));
    assert!(matches!(expect_rejection(&unprobed), Rejection::NotFound(_)));
    let mut world = world_with_qualify(&["bob"]);
    report_probe(&mut world, desk("1002"), Some(408));
    world.register("1002", "desk", 0);
    assert_eq!(no_phone_reason(&world, "bob"), "not registered");
    world.register("1002", "desk", 60);
    assert_eq!(world.agent("bob"), AgentState::Ready, "a new registration");
}
