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

const OLD: &str = "sip:1050@127.0.0.81:5060";
const OLD_RESERVE: &str = "sip:1050@127.0.0.82:5060";
const MOBILE: &str = "sip:01711234@127.0.0.83:5060";

/// The legacy PBX `old`, whose numbers begin with 1, and the carrier `out`. Callers from `old` may dial out. 1050 is
/// still on the legacy PBX, and 4100 routes to a mobile.
fn beside_old() -> Site {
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
            target: Target::Outside(to.to_string()),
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
    let mut world = World::with_site(beside_old());
    for extension in ["1001", "1002", "1003"] {
        world.register(extension, "desk", 3_600);
    }
    world
}

/// The URIs dialled over trunks, in order.
fn dialled(world: &World, call: CallId) -> Vec<String> {
    let legs = world.row(call).legs.into_iter();
    let beyond = legs.filter(|leg| matches!(leg.role, LegRole::Trunk(..)));
    beyond.filter_map(|leg| Some(leg.target?.uri)).collect()
}

#[test]
fn who_reaches_which_number_outside() {
    let site = beside_old();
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
fn number_leads_on_to_the_old_exchange() {
    let mut world = world();
    world.phones.insert(OLD.to_string(), Phone::Refuses(503));
    let call = world.call("+4930123450", "1050");
    // The second destination is called with the same number.
    assert_eq!(dialled(&world, call), [OLD, OLD_RESERVE]);
    let leg = world.leg_at(call, OLD_RESERVE);
    world.answers(call, leg);
    assert_eq!(world.word(call), "bridged");
    world.leaves(call);
    let cdr = world.cdr(call);
    assert_eq!((cdr.disposition, &*cdr.to), (Disposition::Answered, "1050"));
}

#[test]
fn exchange_that_asks_first_leaves_no_trace() {
    let mut world = world();
    let before = (world.cdrs().len(), world.events().len());
    let from = caller("via-old");
    let asked = world.state(|state| state.guest_rejection(&tenant(), &from, "1050"));
    assert_eq!(asked, Some(Cause::NOT_HERE));
    let reply = world.invite_at(1, "via-old", "1050");
    assert_eq!(reply, Reply::CallRefused(Cause::NOT_HERE));
    assert_eq!((world.cdrs().len(), world.events().len()), before);
    let taken = world.state(|state| state.guest_rejection(&tenant(), &from, "1001"));
    assert_eq!(taken, None);
}

#[test]
fn queue_sends_callers_on_to_a_mobile_phone() {
    let mut site = beside_old();
    let support = site.queues.get_mut(&"support".into()).expect("a queue");
    support.treatment.max_wait = Some((20_000, Target::Outside("01711234".to_string())));
    let mut world = World::with_site(site);
    let call = world.call("+4930123450", "4008");
    assert_eq!(world.word(call), "queued");
    world.advance(20_000);
    assert_eq!(dialled(&world, call), [MOBILE]);
    let leg = world.leg_at(call, MOBILE);
    world.answers(call, leg);
    assert_eq!(world.word(call), "bridged");
    world.leaves(call);
    assert_eq!(world.cdr(call).disposition, Disposition::Answered);
}

#[test]
fn overflow_waits_for_an_available_trunk() {
    for is_down in [true, false] {
        let mut site = beside_old();
        let support = site.queues.get_mut(&"support".into()).expect("a queue");
        support.treatment.max_wait = Some((2_000, Target::Outside("01711234".to_string())));
        let trunk = site.trunks.get_mut(&"out".into()).expect("a trunk");
        (trunk.channels, trunk.qualify_s) = (1, 30);
        let mut world = World::with_site(site);
        world.register("1001", "desk", 3_600);
        world.sign_in("amy");
        let served = world.call("1005", "4008");
        world.agent_answers(served);
        let probe = |failed| {
            Command::DestinationSeen(DestinationProbeResult {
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
        assert_eq!(world.word(call), "queued");

        world.propose(probe(None));
        if let Some(occupant) = occupant {
            world.leaves(occupant);
        }
        world.advance(limits::OVERFLOW_RETRY_MS);
        assert_eq!(dialled(&world, call), [MOBILE]);
    }
}

#[test]
fn phone_passes_on_to_a_number_that_leads_outside() {
    let mut world = world();
    let call = world.call("1001", "1002");
    let far = world.far_leg(call);
    world.answers(call, far);
    let to = "4100".to_string();
    let request = 1;
    let leg = far;
    world.observe(call, vec![Observation::Referred { leg, request, to, joins: None }]);
    world.run();
    assert_eq!(dialled(&world, call), [MOBILE]);
}

#[test]
fn emergency_call_never_goes_back() {
    let mut site = beside_old();
    for trunk in site.trunks.values_mut() {
        trunk.channels = 1;
    }
    let mut world = World::with_site(site);
    let talk = world.call("via-old", "4008");
    // By our count, every channel of the legacy PBX is in use.
    let call = world.call("via-old", "112");
    let rung = "sip:112@127.0.0.83:5060";
    assert_eq!(dialled(&world, call), [rung]);
    let leg = world.leg_at(call, rung);
    world.ends(call, leg, Cause::from_status(503));
    world.advance(10_000);
    assert!(dialled(&world, call).iter().all(|uri| uri == rung));
    assert!(world.is_live(talk));
}

#[test]
fn number_shown_outside_is_one_of_the_house() {
    let own = |strip, prepend: &str| CallerId::Own { strip, prepend: prepend.to_string() };
    let fixed = CallerId::Fixed("+49305550".to_string());
    for (rule, from, to, shown) in [
        (CallerId::default(), "+4930123450", "4100", "+4930123450"),
        (fixed, "+4930123450", "4100", "+49305550"),
        (own(0, "+4930555"), "+4930123450", "4100", "+49305554100"),
        (own(0, "+4930555"), "1001", "4100", "+49305551001"),
        // A transit call from the legacy PBX.
        (own(4, "+49305551"), "via-old", "030123", "+49305551old"),
    ] {
        let mut site = beside_old();
        let out = site.trunks.get_mut(&TrunkName::from("out"));
        out.expect("configured trunk").caller_id = rule.clone();
        let mut world = World::with_site(site);
        let call = world.call(from, to);
        let leg = world.leg(call, |role| matches!(role, LegRole::Trunk(..)));
        let seen = world.state(|state| state.presented_caller_id(&state.calls[&call], &leg.role));
        assert_eq!(seen.number, shown, "{from} dials {to} with {rule:?}");
    }
}

#[test]
fn extension_shows_a_number_of_its_own_outside() {
    let own = "+4930555020".to_string();
    for (rule, shown) in [
        (CallerId::Fixed("+49305550".to_string()), own.as_str()),
        // A tie line to another internal PBX carries the extension number.
        (CallerId::default(), "1001"),
    ] {
        let mut site = beside_old();
        let out = site.trunks.get_mut(&TrunkName::from("out"));
        out.expect("configured trunk").caller_id = rule.clone();
        let line = site.extensions.get_mut(&Extension::from("1001"));
        line.expect("configured extension").caller_id = Some(own.clone());
        let mut world = World::with_site(site);
        let call = world.call("1001", "030123");
        let leg = world.leg(call, |role| matches!(role, LegRole::Trunk(..)));
        let seen = world.state(|state| state.presented_caller_id(&state.calls[&call], &leg.role));
        assert_eq!(seen.number, shown, "{rule:?}");
    }
}

#[test]
fn number_moves_here_and_back_under_calls() {
    let before = beside_old();
    let mut moved = before.clone();
    let number = Extension::from("1050");
    moved.numbers.remove("1050");
    let line = moved.extensions[&Extension::from("1001")].clone();
    moved.extensions.insert(number, line);

    let mut world = World::with_site(before.clone());
    world.register("1001", "desk", 3_600);
    let at_old = world.call("1001", "1050");
    let leg = world.leg_at(at_old, OLD);
    world.answers(at_old, leg);
    assert_eq!(world.apply_site(moved, 1), Reply::Site { version: 2 });
    world.register("1050", "desk", 3_600);
    let here = world.call("via-old", "1050");
    let leg = world.leg_at(here, "sip:1050@desk");
    world.answers(here, leg);
    let back = Command::SiteReturned(SiteApply {
        site: Arc::new(before),
        text: "text".to_string(),
        base: 2,
        secrets: Vec::new(),
        times: Vec::new(),
    });
    assert_eq!(world.propose(back), Reply::Site { version: 3 });
    world.run();
    assert_eq!(world.word(at_old), "bridged");
    assert_eq!(world.word(here), "bridged");
    let again = world.call("1001", "1050");
    assert_eq!(dialled(&world, again), [OLD]);
}
