//! Encryption policy of extensions and trunks.

use strowger_model::call::{Cause, FlowRef, Transport};
use strowger_model::command::{Command, Rejection, Reply};
use strowger_model::ids::{Extension, TrunkName};
use strowger_model::pbx::registration::{ContactRequest, Register};
use strowger_model::site::{EncryptionPolicy, ExtensionSpec, Site, TrunkSpec, WeightedEntry};
use strowger_model::trunk::TrunkReachability;

use crate::harness::{World, caller, expect_rejection, flow, site, tenant};

fn register(world: &mut World, transport: Transport, cseq: u32) -> Reply {
    let flow = flow(1, 5_062);
    world.propose(Command::Register(Register {
        tenant: tenant(),
        extension: Extension::from("1001"),
        flow: FlowRef { transport, ..flow },
        call_id: transport.as_str().to_owned(),
        cseq,
        contacts: vec![ContactRequest {
            contact: format!("sip:1001@{}", transport.as_str()),
            expires_s: 3_600,
            ..ContactRequest::default()
        }],
        remove_all: false,
    }))
}

fn site_with_policy(secure: EncryptionPolicy) -> Site {
    let mut site = site();
    let spec = ExtensionSpec { secure, ..ExtensionSpec::default() };
    site.extensions.insert(Extension::from("1001"), spec);
    site
}

/// The contacts of 1001.
fn contacts(world: &World) -> Vec<String> {
    world.state(|state| {
        let row = state.registrations.get(&(tenant(), Extension::from("1001")));
        let bindings = row.into_iter().flat_map(|row| &row.bindings);
        bindings.map(|binding| binding.contact.clone()).collect()
    })
}

#[test]
fn requiring_encryption_drops_and_refuses_plaintext_registrations() {
    let mut world = World::with_site(site_with_policy(EncryptionPolicy::Preferred));
    register(&mut world, Transport::Udp, 1);
    register(&mut world, Transport::Tls, 1);
    assert_eq!(contacts(&world), ["sip:1001@udp", "sip:1001@tls"]);
    world.apply_site(site_with_policy(EncryptionPolicy::Required), 1);
    assert_eq!(contacts(&world), ["sip:1001@tls"]);
    for transport in [Transport::Udp, Transport::Tcp, Transport::Ws] {
        let reply = register(&mut world, transport, 2);
        assert!(matches!(expect_rejection(&reply), Rejection::Conflict(_)), "{reply:?}");
    }
    register(&mut world, Transport::Wss, 2);
    assert_eq!(contacts(&world), ["sip:1001@tls", "sip:1001@wss"]);
}

#[test]
fn encryption_policy_follows_the_caller() {
    let mut site = site_with_policy(EncryptionPolicy::Required);
    let trunk = TrunkSpec { secure: EncryptionPolicy::Preferred, ..TrunkSpec::default() };
    site.trunks.insert(TrunkName::from("out"), trunk);
    assert_eq!(site.encryption_for(&caller("1001")), EncryptionPolicy::Required);
    assert_eq!(site.encryption_for(&caller("1002")), EncryptionPolicy::Off);
    assert_eq!(site.encryption_for(&caller("via-out")), EncryptionPolicy::Preferred);
    assert_eq!(site.encryption_for(&caller("anonymous")), EncryptionPolicy::Off);
    assert_eq!(Cause::NOT_SECURE.status, 403);
}

#[test]
fn call_to_a_sips_destination_keeps_its_scheme() {
    let (to, out) = ("sips:sbc.example:5071", TrunkName::from("out"));
    let mut site = site();
    let spec = site.trunks.get_mut(&out).expect("configured trunk");
    spec.destinations = vec![WeightedEntry::unweighted(to.to_string())];
    let mut world = World::with_site(site);
    let call = world.call("1001", "05550");
    let leg = world.leg_at(call, "sips:5550@sbc.example:5071");
    world.answer_leg(call, leg);
    let reachability = world.state(|state| state.destination_reachability(&(tenant(), out), to));
    assert_eq!(reachability, TrunkReachability::Up, "the answer counts for this destination");
}
