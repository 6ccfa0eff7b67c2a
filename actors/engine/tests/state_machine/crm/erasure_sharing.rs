//! Export and erasure of a number shared by several customers.

use std::sync::Arc;

use strowger_model::command::{CrmChange, Reply};
use strowger_model::crm::customer::read_customer;
use strowger_model::crm::erasure::OriginalErasure;
use strowger_model::crm::sharing::{SharedAddresses, shared_addresses};
use strowger_model::crm::{DataSubject, EraseRequest};
use strowger_model::ids::{CallId, ErasureId};
use strowger_model::ports::{RowsRead, Table};
use strowger_model::site::ClientSpec;
use strowger_model::time::TimeMs;
use strowger_state::crm::personal_data::SubjectScanner;

use crate::crm::customers::{LEE, crm, profile, put};
use crate::crm::erasure::{begins, begun, card_goes, erase_as_previewed, goes_on};
use crate::harness::{World, tenant};
use crate::outbound::tasks;

fn call(world: &mut World, to: &str) -> CallId {
    let call = world.call(LEE, to);
    world.leaves(call);
    call
}

fn holder(world: &mut World, id: &str, client: Option<&str>) {
    let mut customer = profile(id, &[LEE]);
    customer.client = client.map(Into::into);
    put(world, customer);
}

/// An unlinked task of acme, and unlinked calls to acme, to beta and to no client.
fn world() -> (World, [CallId; 3]) {
    let mut world = tasks::world_with(|site, campaign| {
        for (name, number) in [("acme", "4101"), ("beta", "4102")] {
            let spec = ClientSpec { numbers: [number.to_owned()].into(), ..ClientSpec::default() };
            site.clients.insert(name.into(), spec);
            let target = site.numbers["4008"].clone();
            site.numbers.insert(number.to_owned(), target);
        }
        campaign.client = Some("acme".into());
    });
    let calls = ["4101", "4102", "4008"].map(|to| call(&mut world, to));
    tasks::add(&mut world, LEE);
    (world, calls)
}

fn erased(world: &World, calls: [CallId; 3]) -> [bool; 3] {
    calls.map(|call| world.cdr(call).from != LEE)
}

fn has_task(world: &World) -> bool {
    !world.copy.rows.scan(Table::Task, &[], None, 1).is_empty()
}

fn erase(world: &mut World, request: EraseRequest) {
    let request = EraseRequest { marks: vec![[7; 16]], key: vec![1], ..request };
    let id = begun(crm(world, CrmChange::Erase(request)));
    goes_on(world, id);
}

/// The events in a customer's export.
fn events(world: &World, customer: &str) -> String {
    let (tenant, rows) = (tenant(), &world.copy.rows);
    let site = world.state(|state| Arc::clone(&state.sites[&tenant].site));
    let known = read_customer(rows, &tenant, &customer.into()).expect("a customer");
    let person = DataSubject::scoped(rows, &known, shared_addresses(rows, &site, &known, SharedAddresses::new()));
    let traces = SubjectScanner::new(&tenant, &site, &person);
    let all = rows.scan(Table::Event, &[], None, usize::MAX);
    let disclosed = all.iter().filter_map(|(key, value)| traces.disclosed_event(rows, key, value));
    format!("{:?}", Vec::from_iter(disclosed))
}

#[test]
fn a_number_is_shared_only_among_those_who_could_own_the_row() {
    for (own, other, expected) in [
        (Some("acme"), Some("beta"), [true, false, false]),
        (Some("beta"), Some("acme"), [false, true, false]),
        (None, Some("beta"), [true, false, false]),
        (Some("acme"), Some("acme"), [false; 3]),
        (Some("acme"), None, [false; 3]),
    ] {
        let (mut world, calls) = world();
        holder(&mut world, "C-1", own);
        holder(&mut world, "C-2", other);
        erase_as_previewed(&mut world, "C-1");
        assert_eq!(erased(&world, calls), expected, "{own:?} {other:?}");
        assert_eq!(has_task(&world), !expected[0]);
    }
}

#[test]
fn tasks_go_before_the_search_which_finds_calls_linked_across_clients() {
    let (mut world, _) = world();
    holder(&mut world, "C-2", None);
    let crossed = call(&mut world, "4101");
    assert_eq!(world.cdr(crossed).customer, Some("C-2".into()));
    holder(&mut world, "C-2", Some("beta"));
    holder(&mut world, "C-1", Some("acme"));
    let id = begun(begins(&mut world, Some("C-1"), None));
    card_goes(&mut world, id);
    assert!(!has_task(&world));
    goes_on(&mut world, id);
    assert!(world.cdr(crossed).is_erased);
}

#[test]
fn an_unlinked_erasure_leaves_the_customers_rows_intact() {
    for (client, expected) in [(None, [true; 3]), (Some("beta"), [false, true, false])] {
        let (mut world, calls) = world();
        holder(&mut world, "C-2", Some("beta"));
        let linked = call(&mut world, "4102");
        let stored = |world: &World| (world.cdr(linked), events(world, "C-2").matches(&linked.to_string()).count());
        let before = stored(&world);
        assert!(events(&world, "C-2").contains(&calls[1].to_string()));
        let request = EraseRequest {
            number: LEE.parse().ok(),
            is_unlinked: true,
            client: client.map(Into::into),
            ..EraseRequest::default()
        };
        erase(&mut world, request);
        assert_eq!(erased(&world, calls), expected);
        assert_eq!(has_task(&world), !expected[0]);
        assert_eq!(stored(&world), before);
        assert!(!events(&world, "C-2").contains(&calls[1].to_string()));
    }
}

#[test]
fn a_reapplied_erasure_keeps_its_scope_whoever_has_the_number_now() {
    let partly = SharedAddresses::from([(LEE.to_owned(), ["acme".into()].into())]);
    for (shared, expected) in [(partly, [true, false, false]), (SharedAddresses::new(), [true, false, true])] {
        let (mut world, calls) = world();
        holder(&mut world, "C-1", Some("acme"));
        if shared.is_empty() {
            holder(&mut world, "C-2", Some("acme"));
        }
        let original = OriginalErasure {
            id: ErasureId(7),
            asked_at: TimeMs(5),
            by: "sue".to_owned(),
            client: Some("acme".into()),
        };
        let request = EraseRequest {
            customer: Some("C-1".into()),
            shared,
            original: Some(Box::new(original)),
            ..EraseRequest::default()
        };
        erase(&mut world, request);
        assert_eq!(erased(&world, calls), expected);
    }
}

#[test]
fn an_export_has_no_event_of_a_relative() {
    let (mut world, _) = world();
    let ids = ["C-1", "C-2"];
    for id in ids {
        holder(&mut world, id, Some("acme"));
    }
    let calls = ids.map(|id| {
        let (call, customer) = (world.call(LEE, "4101"), Some(id.into()));
        assert_eq!(crm(&mut world, CrmChange::Attach { call, customer }), Reply::Done);
        world.leaves(call);
        call.to_string()
    });
    for (own, other) in [(0, 1), (1, 0)] {
        let events = events(&world, ids[own]);
        assert!(events.contains(&calls[own]), "{events}");
        assert!(!events.contains(&calls[other]) && !events.contains(ids[other]), "{events}");
    }
}
