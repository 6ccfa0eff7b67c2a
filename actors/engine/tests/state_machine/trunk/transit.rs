//! Coexistence with a legacy PBX: numbers with external targets, transit calls between trunks, and migrating a number
//! in both directions.

use std::sync::Arc;

use strowger_model::call::{Cause, Disposition, LegRole};
use strowger_model::command::{Command, DestinationProbeResult, Observation, Reply, SiteApply};
use strowger_model::ids::{CallId, Extension, TrunkName};
use strowger_model::limits;
use strowger_model::pbx::dial_plan::{Destination, route};
use strowger_model::site::{CallerId, NumberSpec, RouteSpec, Site, Target, TrunkSpec, WeightedEntry};

use crate::harness::{Phone, World, caller, site, tenant};

const LEGACY_URI: &str = "sip:1050@127.0.0.81:5060";
const LEGACY_BACKUP_URI: &str = "sip:1050@127.0.0.82:5060";
const MOBILE: &str = "sip:01711234@127.0.0.83:5060";

/// A site with two trunks: `old` to the legacy PBX, whose numbers begin with 1, and `out` to the carrier. Callers from
/// `old` may dial out. 1050 is still on the legacy PBX, and 4100 routes to a mobile.
fn site_with_legacy_pbx() -> Site {
    let mut site = site();
    let trunk = |hosts: &[&str]| TrunkSpec {
        destinations: hosts.iter().map(|host| WeightedEntry::unweighted(format!("sip:{host}:5060"))).collect(),
        qualify_s: 0,
        ..TrunkSpec::default()
    };
    let mut old = trunk(&["127.0.0.81", "127.0.0.82"]);
    old.may_dial_out = true;
    site.trunks = [("old".into(), old), ("out".into(), trunk(&["127.0.0.83"]))].into();
    let rule = |prefix: &str, trunk: &str| RouteSpec {
        prefix: prefix.to_string(),
        strip: 0,
        trunks: vec![WeightedEntry::unweighted(TrunkName::from(trunk))],
        ..RouteSpec::default()
    };
    site.routes = vec![rule("0", "out"), rule("1", "old")];
    for (number, to) in [("1050", "1050"), ("4100", "01711234")] {
        let spec = NumberSpec {
            target: Target::External(to.to_string()),
            public: number == "4100",
            greeting: None,
            hours: None,
            record: None,
            alerting: Default::default(),
        };
        site.numbers.insert(number.to_string(), spec);
    }
    site
}

fn world() -> World {
    let mut world = World::with_site(site_with_legacy_pbx());
    for extension in ["1001", "1002", "1003"] {
        world.register(extension, "desk", 3_600);
    }
    world
}

/// The URIs dialled over trunks, in order.
fn dialled(world: &World, call: CallId) -> Vec<String> {
    let legs = world.row(call).legs.into_iter();
    let trunk_legs = legs.filter(|leg| matches!(leg.role, LegRole::Trunk(..)));
    trunk_legs.filter_map(|leg| Some(leg.target?.uri)).collect()
}

#[test]
fn external_routing_depends_on_the_caller() {
    let site = site_with_legacy_pbx();
    for (from, to, expected) in [
        ("1001", "1050", "out to 1050"),
        ("1001", "1051", "out to 1051"),
        ("1001", "4100", "out to 01711234"),
        ("via-old", "1001", "here"),
        ("via-old", "4008", "here"),
        ("via-old", "030123", "out to 030123"),
        ("via-old", "4100", "out to 01711234"),
        ("via-old", "112", "emergency"),
        ("via-old", "*11", "404 cause 1"),
        // These numbers belong to the legacy PBX itself.
        ("via-old", "1050", "404 cause 3"),
        ("via-old", "1051", "404 cause 1"),
        ("via-out", "1050", "out to 1050"),
        // Hairpin over the same trunk, to a different number.
        ("via-out", "4100", "out to 01711234"),
        ("via-out", "1051", "404 cause 1"),
        ("via-out", "030123", "404 cause 1"),
        ("via-out", "112", "404 cause 1"),
        ("anonymous", "4100", "out to 01711234"),
        ("anonymous", "1050", "403 cause 21"),
        ("anonymous", "030123", "403 cause 21"),
    ] {
        let found = match route(&site, |_| true, &caller(from), to) {
            Destination::Trunk { to, .. } => format!("out to {to}"),
            Destination::Emergency { .. } => "emergency".to_string(),
            Destination::Refused(cause) => format!("{} cause {}", cause.status, cause.q850),
            _ => "here".to_string(),
        };
        assert_eq!(found, expected, "{from} dials {to}");
    }
}

#[test]
fn number_routes_to_the_legacy_pbx_with_failover() {
    let mut world = world();
    world.phones.insert(LEGACY_URI.to_string(), Phone::Refuses(503));
    let call = world.call("+4930123450", "1050");
    // The second destination is called with the same number.
    assert_eq!(dialled(&world, call), [LEGACY_URI, LEGACY_BACKUP_URI]);
    let leg = world.leg_at(call, LEGACY_BACKUP_URI);
    world.answer_leg(call, leg);
    assert_eq!(world.call_state(call), "bridged");
    world.caller_hangs_up(call);
    let cdr = world.cdr(call);
    assert_eq!((cdr.disposition, &*cdr.to), (Disposition::Answered, "1050"));
}

#[test]
fn unroutable_call_from_legacy_pbx_leaves_no_cdr_or_event() {
    let mut world = world();
    let before = (world.cdrs().len(), world.events().len());
    let from = caller("via-old");
    let predicted = world.state(|state| state.guest_rejection(&tenant(), &from, "1050"));
    assert_eq!(predicted, Some(Cause::NO_ROUTE));
    let reply = world.invite_at(1, "via-old", "1050");
    assert_eq!(reply, Reply::CallRefused(Cause::NO_ROUTE));
    assert_eq!((world.cdrs().len(), world.events().len()), before);
    let rejection = world.state(|state| state.guest_rejection(&tenant(), &from, "1001"));
    assert_eq!(rejection, None);
}

#[test]
fn queue_overflows_to_a_mobile() {
    let mut site = site_with_legacy_pbx();
    let support = site.queues.get_mut(&"support".into()).expect("a queue");
    support.treatment.max_wait = Some((20_000, Target::External("01711234".to_string())));
    let mut world = World::with_site(site);
    let call = world.call("+4930123450", "4008");
    assert_eq!(world.call_state(call), "queued");
    world.advance(20_000);
    assert_eq!(dialled(&world, call), [MOBILE]);
    let leg = world.leg_at(call, MOBILE);
    world.answer_leg(call, leg);
    assert_eq!(world.call_state(call), "bridged");
    world.caller_hangs_up(call);
    assert_eq!(world.cdr(call).disposition, Disposition::Answered);
}

#[test]
fn overflow_waits_for_an_available_trunk() {
    for is_down in [true, false] {
        let mut site = site_with_legacy_pbx();
        let support = site.queues.get_mut(&"support".into()).expect("a queue");
        support.treatment.max_wait = Some((2_000, Target::External("01711234".to_string())));
        let trunk = site.trunks.get_mut(&"out".into()).expect("a trunk");
        (trunk.channels, trunk.qualify_s) = (1, 30);
        let mut world = World::with_site(site);
        world.register("1001", "desk", 3_600);
        world.sign_in("amy");
        let served = world.call("1005", "4008");
        world.agent_answers(served);
        let probe = |failed| {
            Command::DestinationStatus(DestinationProbeResult {
                tenant: tenant(),
                trunk: "out".into(),
                destination: "sip:127.0.0.83:5060".to_owned(),
                failed,
            })
        };
        world.propose(probe(is_down.then_some(408)));
        let occupant = (!is_down).then(|| world.call("1002", "01711234"));
        let call = world.call("1006", "4008");
        world.advance(10_000);
        assert_eq!(world.call_state(call), "queued");

        world.propose(probe(None));
        if let Some(occupant) = occupant {
            world.caller_hangs_up(occupant);
        }
        world.advance(limits::OVERFLOW_RETRY_MS);
        assert_eq!(dialled(&world, call), [MOBILE]);
    }
}

#[test]
fn blind_transfer_reaches_a_number_with_an_external_target() {
    let mut world = world();
    let call = world.call("1001", "1002");
    let far = world.far_leg(call);
    world.answer_leg(call, far);
    let to = "4100".to_string();
    let request = 1;
    let leg = far;
    world.observe(call, vec![Observation::Referred { leg, request, to, replaces: None }]);
    world.run();
    assert_eq!(dialled(&world, call), [MOBILE]);
}

#[test]
fn emergency_call_never_returns_over_its_inbound_trunk() {
    let mut site = site_with_legacy_pbx();
    for trunk in site.trunks.values_mut() {
        trunk.channels = 1;
    }
    let mut world = World::with_site(site);
    let existing = world.call("via-old", "4008");
    // The first call occupies the only channel of the trunk to the legacy PBX.
    let call = world.call("via-old", "112");
    let emergency_uri = "sip:112@127.0.0.83:5060";
    assert_eq!(dialled(&world, call), [emergency_uri]);
    let leg = world.leg_at(call, emergency_uri);
    world.end_leg(call, leg, Cause::from_status(503));
    world.advance(10_000);
    assert!(dialled(&world, call).iter().all(|uri| uri == emergency_uri));
    assert!(world.is_live(existing));
}

#[test]
fn outbound_caller_id_follows_the_trunk_rule() {
    let passthrough = |strip, prepend: &str| CallerId::Passthrough { strip, prepend: prepend.to_string() };
    let fixed = CallerId::Fixed("+49305550".to_string());
    for (rule, from, to, expected) in [
        (CallerId::default(), "+4930123450", "4100", "+4930123450"),
        (fixed, "+4930123450", "4100", "+49305550"),
        (passthrough(0, "+4930555"), "+4930123450", "4100", "+49305554100"),
        (passthrough(0, "+4930555"), "1001", "4100", "+49305551001"),
        // A transit call from the legacy PBX.
        (passthrough(4, "+49305551"), "via-old", "030123", "+49305551old"),
    ] {
        let mut site = site_with_legacy_pbx();
        let out = site.trunks.get_mut(&TrunkName::from("out"));
        out.expect("configured trunk").caller_id = rule.clone();
        let mut world = World::with_site(site);
        let call = world.call(from, to);
        let leg = world.leg(call, |role| matches!(role, LegRole::Trunk(..)));
        let presented = world.state(|state| state.presented_caller_id(&state.calls[&call], &leg.role));
        assert_eq!(presented.number, expected, "{from} dials {to} with {rule:?}");
    }
}

#[test]
fn extension_caller_id_applies_only_to_carrier_trunks() {
    let direct_number = "+4930555020".to_string();
    for (rule, expected) in [
        (CallerId::Fixed("+49305550".to_string()), direct_number.as_str()),
        // A tie line to another internal PBX carries the extension number.
        (CallerId::default(), "1001"),
    ] {
        let mut site = site_with_legacy_pbx();
        let out = site.trunks.get_mut(&TrunkName::from("out"));
        out.expect("configured trunk").caller_id = rule.clone();
        let line = site.extensions.get_mut(&Extension::from("1001"));
        line.expect("configured extension").caller_id = Some(direct_number.clone());
        let mut world = World::with_site(site);
        let call = world.call("1001", "030123");
        let leg = world.leg(call, |role| matches!(role, LegRole::Trunk(..)));
        let presented = world.state(|state| state.presented_caller_id(&state.calls[&call], &leg.role));
        assert_eq!(presented.number, expected, "{rule:?}");
    }
}

#[test]
fn number_migrates_and_reverts_without_dropping_calls() {
    let before = site_with_legacy_pbx();
    let mut moved = before.clone();
    let number = Extension::from("1050");
    moved.numbers.remove("1050");
    let line = moved.extensions[&Extension::from("1001")].clone();
    moved.extensions.insert(number, line);

    let mut world = World::with_site(before.clone());
    world.register("1001", "desk", 3_600);
    let legacy_call = world.call("1001", "1050");
    let leg = world.leg_at(legacy_call, LEGACY_URI);
    world.answer_leg(legacy_call, leg);
    assert_eq!(world.apply_site(moved, 1), Reply::Site { version: 2 });
    world.register("1050", "desk", 3_600);
    let local_call = world.call("via-old", "1050");
    let leg = world.leg_at(local_call, "sip:1050@desk");
    world.answer_leg(local_call, leg);
    let revert = Command::SiteRevert(SiteApply {
        site: Arc::new(before),
        text: "text".to_string(),
        base: 2,
        secrets: Vec::new(),
        times: Vec::new(),
    });
    assert_eq!(world.propose(revert), Reply::Site { version: 3 });
    world.run();
    assert_eq!(world.call_state(legacy_call), "bridged");
    assert_eq!(world.call_state(local_call), "bridged");
    let next_call = world.call("1001", "1050");
    assert_eq!(dialled(&world, next_call), [LEGACY_URI]);
}
