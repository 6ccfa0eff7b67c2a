//! External CRM integration: screen-pop lookups, applying their responses, and the call write-back outbox.

use std::collections::{BTreeMap, BTreeSet};

use strowger_model::command::{Command, CrmChange, Reply};
use strowger_model::crm::case::{CaseChange, CaseSpec, NewCase};
use strowger_model::crm::customer::read_customer;
use strowger_model::crm::history::versions;
use strowger_model::crm::{
    Customer, ExternalContact, HistorySubject, Profile, ScreenPop, ScreenPopResponse, WriteBack, keys,
};
use strowger_model::encoding::decode_row;
use strowger_model::ids::{AgentId, CallId, CrmName, CustomerId, QueueName};
use strowger_model::ports::{RowsRead, Table};
use strowger_model::site::{CallLogTarget, ClientSpec, CrmSpec, Site};
use strowger_state::State;

use crate::harness::{World, tenant};
use crate::site::site;

const LEE: &str = "+861062345678";
const WANG: &str = "+8613800138000";
/// How long a fetched contact stays fresh.
const CACHE_MS: u64 = 60_000;

/// A PBX whose customers are in the external CRM `own`. Amy has been idle longer than Bob.
fn crm_world() -> World {
    crm_world_with(|_| {})
}

fn crm_world_with(change: impl FnOnce(&mut Site)) -> World {
    let mut site = site();
    let spec = CrmSpec {
        customer_lookup: Some("people".into()),
        calls: Some(CallLogTarget::Url("https://crm.example/calls".to_owned())),
        cache_ms: CACHE_MS,
        ..CrmSpec::default()
    };
    site.crms.insert(CrmName::from("own"), spec);
    for queue in site.queues.values_mut() {
        queue.sticky_ms = 20_000;
    }
    change(&mut site);
    // The reference model does not cover calls held back for a lookup.
    let mut world = World::with_site_unchecked(site);
    for (extension, agent) in [("1001", "amy"), ("1002", "bob")] {
        world.register(extension, "desk", 3_600);
        world.sign_in(agent);
        world.advance(10);
    }
    world
}

/// Lee, a VIP customer whose account owner is Bob.
fn lee() -> ExternalContact {
    ExternalContact {
        profile: Profile {
            id: CustomerId::from("7"),
            name: "Lee".to_owned(),
            tier: Some("vip".to_owned()),
            tags: BTreeSet::new(),
            fields: BTreeMap::new(),
            numbers: Vec::new(),
            owner: Some(AgentId::from("bob")),
            client: None,
        },
        columns: ["id", "name", "tier", "owner"].map(str::to_owned).into(),
    }
}

fn crm(world: &mut World, change: CrmChange) -> Reply {
    let reply = world.propose(Command::Crm { id: String::new(), tenant: tenant(), change });
    world.run();
    let violations = world.state(State::check_invariants);
    assert_eq!(violations, Vec::<String>::new());
    reply
}

/// Delivers the external CRM's lookup response for `call`.
fn respond(world: &mut World, call: CallId, contact: Option<ExternalContact>) -> Reply {
    let number = screen_pop(world, call).number;
    let response = ScreenPopResponse { crm: CrmName::from("own"), number, call, contact };
    crm(world, CrmChange::ScreenPop(response))
}

fn screen_pop(world: &World, call: CallId) -> ScreenPop {
    world.row(call).screen_pop.expect("a screen-pop lookup")
}

fn customer(world: &World, id: &str) -> Option<Customer> {
    read_customer(&world.replica.rows, &tenant(), &CustomerId::from(id))
}

/// The sequence number and call of each pending write-back.
fn write_backs(world: &World) -> Vec<(u64, CallId)> {
    let prefix = keys::write_backs(&tenant(), &CrmName::from("own"));
    let rows = world.replica.rows.scan(Table::WriteBack, &prefix, None, usize::MAX);
    let decoded = rows.iter().map(|(key, value)| {
        let row: WriteBack = decode_row(value).expect("a valid row");
        (keys::parse_write_back(key).expect("a key").2, row.call)
    });
    decoded.collect()
}

#[test]
fn lookup_result_applies_before_the_first_offer() {
    let mut world = crm_world();
    let call = world.call(LEE, "4008");
    assert!(screen_pop(&world, call).is_pending);
    assert_eq!(world.offered_to(call), None, "the offer waits for the lookup");
    let reply = respond(&mut world, call, Some(lee()));
    assert!(matches!(reply, Reply::Customer { .. }), "{reply:?}");
    assert_eq!(world.offered_to(call).as_deref(), Some("bob"));
    let row = world.row(call);
    assert_eq!(row.customer, Some(CustomerId::from("7")));
    assert_eq!(row.queue_entry.expect("a queue entry").priority, 100);
    let lee = customer(&world, "7").expect("a cached customer");
    assert_eq!(lee.profile.numbers, [LEE.parse().expect("a number")]);
    assert_eq!(lee.fetch_origin.expect("fetch metadata").from, CrmName::from("own"));
}

#[test]
fn slow_lookup_does_not_block_the_offer() {
    let mut world = crm_world();
    let call = world.call(LEE, "4008");
    world.advance(299);
    assert_eq!(world.offered_to(call), None);
    world.advance(1);
    assert_eq!(world.offered_to(call).as_deref(), Some("amy"));
    // The response arrives while the phone rings, and takes effect if Amy does not answer.
    respond(&mut world, call, Some(lee()));
    let queue_entry = world.row(call).queue_entry.expect("a queue entry");
    assert_eq!((queue_entry.priority, queue_entry.offers.len()), (100, 1));
    let other = world.call(WANG, "4008");
    respond(&mut world, other, None);
    assert_eq!(world.offered_to(other).as_deref(), Some("bob"));
    assert_eq!(world.row(other).customer, None);
}

#[test]
fn stale_contact_is_used_while_it_is_refreshed() {
    let mut world = crm_world();
    let call = world.call(LEE, "4008");
    respond(&mut world, call, Some(lee()));
    world.caller_hangs_up(call);
    let call = world.call(LEE, "4008");
    assert!(!screen_pop(&world, call).is_pending, "the cache is fresh");
    world.caller_hangs_up(call);
    world.advance(CACHE_MS);
    let call = world.call(LEE, "4008");
    assert!(screen_pop(&world, call).is_pending);
    let before = customer(&world, "7").expect("a cached customer");
    assert_eq!(world.row(call).customer, Some(before.profile.id.clone()));
    assert_eq!(world.offered_to(call).as_deref(), Some("bob"));
    respond(&mut world, call, None);
    assert_eq!(customer(&world, "7"), Some(before), "unchanged, including the fetch time");
}

#[test]
fn open_case_priority_survives_the_lookup_response() {
    let mut world = crm_world_with(|site| {
        let spec = CaseSpec { priority: 40, ..CaseSpec::default() };
        site.records.cases.insert("complaint".into(), spec);
    });
    let first = world.call(LEE, "4008");
    respond(&mut world, first, Some(lee()));
    let new = NewCase { call: Some(first), ..NewCase::new("complaint".into()) };
    let opened = CrmChange::Case(Box::new(CaseChange::Open(new)));
    assert!(matches!(crm(&mut world, opened), Reply::Case { .. }));
    world.caller_hangs_up(first);
    world.advance(CACHE_MS);
    let second = world.call(LEE, "4008");
    respond(&mut world, second, Some(lee()));
    assert_eq!(world.row(second).priority, 140);
}

#[test]
fn history_attributes_changes_to_the_external_crm() {
    let mut world = crm_world();
    for name in ["Lee", "Lee of Xian", "Lee of Xian"] {
        let call = world.call(LEE, "4008");
        let mut contact = lee();
        contact.profile.name = name.to_owned();
        respond(&mut world, call, Some(contact));
        world.caller_hangs_up(call);
        world.advance(CACHE_MS);
    }
    let subject = HistorySubject::Customer(CustomerId::from("7"));
    let history = versions(&world.replica.rows, &tenant(), &subject);
    let authors: Vec<_> = history.iter().map(|version| (version.number, version.by.label())).collect();
    let crm = || Some("crm own".to_owned());
    assert_eq!(authors, [(2, crm()), (1, crm())]);
}

#[test]
fn lookup_does_not_override_a_manual_attachment() {
    let mut world = crm_world();
    let call = world.call(LEE, "4008");
    let customer = None;
    crm(&mut world, CrmChange::Attach { call, customer });
    assert_eq!(world.offered_to(call).as_deref(), Some("amy"));
    respond(&mut world, call, Some(lee()));
    assert_eq!(world.row(call).customer, None);
}

#[test]
fn caller_does_not_wait_for_a_new_account_owner_who_is_signed_out() {
    let mut world = crm_world();
    let call = world.call(LEE, "4008");
    respond(&mut world, call, Some(lee()));
    world.caller_hangs_up(call);
    world.advance(CACHE_MS);
    let other = world.call(WANG, "4008");
    let mut wang = lee();
    wang.profile.id = CustomerId::from("8");
    respond(&mut world, other, Some(wang));
    world.agent_answers(other);
    let call = world.call(LEE, "4008");
    assert_eq!(world.offered_to(call), None, "Lee waits for bob, who is on a call");
    let mut reassigned = lee();
    reassigned.profile.owner = Some(AgentId::from("cat"));
    respond(&mut world, call, Some(reassigned));
    assert_eq!(world.offered_to(call).as_deref(), Some("amy"));
}

#[test]
fn call_shared_by_two_clients_is_not_written_back() {
    for is_shared in [false, true] {
        let mut world = crm_world_with(|site| {
            let support = QueueName::from("support");
            let zeta = ClientSpec { queues: [support.clone()].into(), ..ClientSpec::default() };
            site.clients.insert("zeta".into(), zeta);
            if is_shared {
                let acme = ClientSpec { numbers: ["4008".to_owned()].into(), ..ClientSpec::default() };
                site.clients.insert("acme".into(), acme);
            }
            let spec = site.crms.get_mut(&CrmName::from("own"));
            spec.expect("a configured CRM").queues = [support].into();
        });
        let call = world.call(LEE, "4008");
        world.caller_hangs_up(call);
        assert_eq!(write_backs(&world).is_empty(), is_shared);
    }
}

#[test]
fn write_back_is_queued_once_after_wrap_up() {
    let mut world = crm_world();
    let call = world.call(LEE, "4008");
    respond(&mut world, call, Some(lee()));
    world.agent_answers(call);
    world.advance(5_000);
    world.caller_hangs_up(call);
    assert!(write_backs(&world).is_empty(), "bob is in wrap-up");
    world.advance(10_000);
    let rows = write_backs(&world);
    assert_eq!(rows.len(), 1);
    assert_eq!(rows[0].1, call);
    // Internal calls are not written back.
    let internal = world.call("1003", "1001");
    world.caller_hangs_up(internal);
    let abandoned = world.call(WANG, "4008");
    world.caller_hangs_up(abandoned);
    world.advance(60_000);
    let calls: Vec<CallId> = write_backs(&world).into_iter().map(|(_, call)| call).collect();
    assert_eq!(calls, [call, abandoned]);
    let crm_name = CrmName::from("own");
    let calls = vec![rows[0].0];
    let ack = CrmChange::AckWriteBacks { crm: crm_name, calls };
    assert_eq!(crm(&mut world, ack), Reply::Done);
    assert_eq!(write_backs(&world).len(), 1);
}
