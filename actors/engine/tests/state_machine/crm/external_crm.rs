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
fn exchange() -> World {
    exchange_with(|_| {})
}

fn exchange_with(change: impl FnOnce(&mut Site)) -> World {
    let mut site = site();
    let spec = CrmSpec {
        card: Some("people".into()),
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
    let broken = world.state(State::check_invariants);
    assert_eq!(broken, Vec::<String>::new());
    reply
}

/// Delivers the external CRM's lookup response for `call`.
fn answers(world: &mut World, call: CallId, card: Option<ExternalContact>) -> Reply {
    let number = asked(world, call).number;
    let answer = ScreenPopResponse { crm: CrmName::from("own"), number, call, card };
    crm(world, CrmChange::Card(answer))
}

fn asked(world: &World, call: CallId) -> ScreenPop {
    world.row(call).card.expect("a screen-pop lookup")
}

fn customer(world: &World, id: &str) -> Option<Customer> {
    read_customer(&world.copy.rows, &tenant(), &CustomerId::from(id))
}

/// The pending write-backs: each key's sequence number and call.
fn owed(world: &World) -> Vec<(u64, CallId)> {
    let prefix = keys::write_backs(&tenant(), &CrmName::from("own"));
    let rows = world.copy.rows.scan(Table::Owed, &prefix, None, usize::MAX);
    let read = rows.iter().map(|(key, value)| {
        let row: WriteBack = decode_row(value).expect("a valid row");
        (keys::parse_write_back(key).expect("a key").2, row.call)
    });
    read.collect()
}

#[test]
fn the_card_of_an_unknown_caller_counts_from_the_first_ring() {
    let mut world = exchange();
    let call = world.call(LEE, "4008");
    assert!(asked(&world, call).is_wanted);
    assert_eq!(world.offered_to(call), None, "the offer waits for the lookup");
    let reply = answers(&mut world, call, Some(lee()));
    assert!(matches!(reply, Reply::Customer { .. }), "{reply:?}");
    assert_eq!(world.offered_to(call).as_deref(), Some("bob"));
    let row = world.row(call);
    assert_eq!(row.customer, Some(CustomerId::from("7")));
    assert_eq!(row.visit.expect("a queue entry").priority, 100);
    let lee = customer(&world, "7").expect("a cached customer");
    assert_eq!(lee.profile.numbers, [LEE.parse().expect("a number")]);
    assert_eq!(lee.fetched.expect("fetch metadata").from, CrmName::from("own"));
}

#[test]
fn nobody_waits_for_a_system_that_does_not_answer() {
    let mut world = exchange();
    let call = world.call(LEE, "4008");
    world.advance(299);
    assert_eq!(world.offered_to(call), None);
    world.advance(1);
    assert_eq!(world.offered_to(call).as_deref(), Some("amy"));
    // The response arrives while the phone rings, and takes effect if Amy does not answer.
    answers(&mut world, call, Some(lee()));
    let visit = world.row(call).visit.expect("a queue entry");
    assert_eq!((visit.priority, visit.offers.len()), (100, 1));
    let other = world.call(WANG, "4008");
    answers(&mut world, other, None);
    assert_eq!(world.offered_to(other).as_deref(), Some("bob"));
    assert_eq!(world.row(other).customer, None);
}

#[test]
fn an_older_card_is_shown_while_a_new_one_is_awaited() {
    let mut world = exchange();
    let call = world.call(LEE, "4008");
    answers(&mut world, call, Some(lee()));
    world.leaves(call);
    let call = world.call(LEE, "4008");
    assert!(!asked(&world, call).is_wanted, "the cache is fresh");
    world.leaves(call);
    world.advance(CACHE_MS);
    let call = world.call(LEE, "4008");
    assert!(asked(&world, call).is_wanted);
    let before = customer(&world, "7").expect("a cached customer");
    assert_eq!(world.row(call).customer, Some(before.profile.id.clone()));
    assert_eq!(world.offered_to(call).as_deref(), Some("bob"));
    answers(&mut world, call, None);
    assert_eq!(customer(&world, "7"), Some(before), "unchanged, including the fetch time");
}

#[test]
fn open_case_counts_in_the_queue_also_when_the_card_has_come() {
    let mut world = exchange_with(|site| {
        let spec = CaseSpec { priority: 40, ..CaseSpec::default() };
        site.records.cases.insert("complaint".into(), spec);
    });
    let first = world.call(LEE, "4008");
    answers(&mut world, first, Some(lee()));
    let new = NewCase { call: Some(first), ..NewCase::new("complaint".into()) };
    let opened = CrmChange::Case(Box::new(CaseChange::Open(new)));
    assert!(matches!(crm(&mut world, opened), Reply::Case { .. }));
    world.leaves(first);
    world.advance(CACHE_MS);
    let again = world.call(LEE, "4008");
    answers(&mut world, again, Some(lee()));
    assert_eq!(world.row(again).priority, 140);
}

#[test]
fn the_history_names_the_system_that_told_a_change() {
    let mut world = exchange();
    for name in ["Lee", "Lee of Xian", "Lee of Xian"] {
        let call = world.call(LEE, "4008");
        let mut card = lee();
        card.profile.name = name.to_owned();
        answers(&mut world, call, Some(card));
        world.leaves(call);
        world.advance(CACHE_MS);
    }
    let of = HistorySubject::Customer(CustomerId::from("7"));
    let all = versions(&world.copy.rows, &tenant(), &of);
    let told: Vec<_> = all.iter().map(|one| (one.number, one.by.label())).collect();
    let crm = || Some("crm own".to_owned());
    assert_eq!(told, [(2, crm()), (1, crm())]);
}

#[test]
fn the_customer_whom_a_person_has_chosen_stays() {
    let mut world = exchange();
    let call = world.call(LEE, "4008");
    let customer = None;
    crm(&mut world, CrmChange::Attach { call, customer });
    assert_eq!(world.offered_to(call).as_deref(), Some("amy"));
    answers(&mut world, call, Some(lee()));
    assert_eq!(world.row(call).customer, None);
}

#[test]
fn no_caller_is_kept_for_a_new_owner_who_is_not_at_work() {
    let mut world = exchange();
    let call = world.call(LEE, "4008");
    answers(&mut world, call, Some(lee()));
    world.leaves(call);
    world.advance(CACHE_MS);
    let other = world.call(WANG, "4008");
    let mut wang = lee();
    wang.profile.id = CustomerId::from("8");
    answers(&mut world, other, Some(wang));
    world.agent_answers(other);
    let call = world.call(LEE, "4008");
    assert_eq!(world.offered_to(call), None, "Lee waits for bob, who is on a call");
    let mut moved = lee();
    moved.profile.owner = Some(AgentId::from("cat"));
    answers(&mut world, call, Some(moved));
    assert_eq!(world.offered_to(call).as_deref(), Some("amy"));
}

#[test]
fn a_call_of_two_client_companies_is_told_to_neither() {
    for is_shared in [false, true] {
        let mut world = exchange_with(|site| {
            let support = QueueName::from("support");
            let zeta = ClientSpec { queues: [support.clone()].into(), ..ClientSpec::default() };
            site.clients.insert("zeta".into(), zeta);
            if is_shared {
                let acme = ClientSpec { numbers: ["4008".to_owned()].into(), ..ClientSpec::default() };
                site.clients.insert("acme".into(), acme);
            }
            let own = site.crms.get_mut(&CrmName::from("own"));
            own.expect("a configured CRM").queues = [support].into();
        });
        let call = world.call(LEE, "4008");
        world.leaves(call);
        assert_eq!(owed(&world).is_empty(), is_shared);
    }
}

#[test]
fn a_call_is_owed_once_after_its_last_wrap_up() {
    let mut world = exchange();
    let call = world.call(LEE, "4008");
    answers(&mut world, call, Some(lee()));
    world.agent_answers(call);
    world.advance(5_000);
    world.leaves(call);
    assert!(owed(&world).is_empty(), "bob is in wrap-up");
    world.advance(10_000);
    let rows = owed(&world);
    assert_eq!(rows.len(), 1);
    assert_eq!(rows[0].1, call);
    // Internal calls are not written back.
    let inside = world.call("1003", "1001");
    world.leaves(inside);
    let lost = world.call(WANG, "4008");
    world.leaves(lost);
    world.advance(60_000);
    let calls: Vec<CallId> = owed(&world).into_iter().map(|(_, call)| call).collect();
    assert_eq!(calls, [call, lost]);
    let crm_name = CrmName::from("own");
    let calls = vec![rows[0].0];
    let written = CrmChange::Written { crm: crm_name, calls };
    assert_eq!(crm(&mut world, written), Reply::Done);
    assert_eq!(owed(&world).len(), 1);
}
