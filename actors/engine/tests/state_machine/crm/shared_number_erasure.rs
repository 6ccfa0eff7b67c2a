//! Export and erasure of a number shared by several customers.

use std::sync::Arc;

use strowger_model::command::{CrmChange, Reply};
use strowger_model::crm::customer::read_customer;
use strowger_model::crm::erasure::OriginalErasure;
use strowger_model::crm::shared_address::{SharedAddresses, shared_addresses};
use strowger_model::crm::{DataSubject, EraseRequest};
use strowger_model::ids::{CallId, ErasureId};
use strowger_model::ports::{RowsRead, Table};
use strowger_model::site::ClientSpec;
use strowger_model::time::TimeMs;
use strowger_state::crm::personal_data::SubjectScanner;

use crate::crm::customers::{LEE, crm, profile, put};
use crate::crm::erasure::{erase_as_previewed, erase_customer_record, erasure_id, finish_erasure, request_erasure};
use crate::harness::{World, tenant};
use crate::outbound::tasks;

fn call(world: &mut World, to: &str) -> CallId {
    let call = world.call(LEE, to);
    world.caller_hangs_up(call);
    call
}

fn add_customer(world: &mut World, id: &str, client: Option<&str>) {
    let mut customer = profile(id, &[LEE]);
    customer.client = client.map(Into::into);
    put(world, customer);
}

/// Sets up a task for client acme and three calls from the same number: to acme, to beta and to a number without a
/// client. None is linked to a customer.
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

fn which_calls_are_erased(world: &World, calls: [CallId; 3]) -> [bool; 3] {
    calls.map(|call| world.cdr(call).from != LEE)
}

fn has_task(world: &World) -> bool {
    !world.replica.rows.scan(Table::Task, &[], None, 1).is_empty()
}

fn erase(world: &mut World, request: EraseRequest) {
    let request = EraseRequest { tombstones: vec![[7; 16]], key: vec![1], ..request };
    let id = erasure_id(crm(world, CrmChange::Erase(request)));
    finish_erasure(world, id);
}

/// The events in a customer's export.
fn exported_events(world: &World, customer: &str) -> String {
    let (tenant, rows) = (tenant(), &world.replica.rows);
    let site = world.state(|state| Arc::clone(&state.sites[&tenant].site));
    let stored = read_customer(rows, &tenant, &customer.into()).expect("a customer");
    let subject = DataSubject::scoped(rows, &stored, shared_addresses(rows, &site, &stored, SharedAddresses::new()));
    let scanner = SubjectScanner::new(&tenant, &site, &subject);
    let event_rows = rows.scan(Table::Event, &[], None, usize::MAX);
    let disclosed = event_rows.iter().filter_map(|(key, value)| scanner.disclosed_event(rows, key, value));
    format!("{:?}", Vec::from_iter(disclosed))
}

#[test]
fn shared_number_blocks_erasure_only_within_the_same_client_scope() {
    for (client, other_client, expected) in [
        (Some("acme"), Some("beta"), [true, false, false]),
        (Some("beta"), Some("acme"), [false, true, false]),
        (None, Some("beta"), [true, false, false]),
        (Some("acme"), Some("acme"), [false; 3]),
        (Some("acme"), None, [false; 3]),
    ] {
        let (mut world, calls) = world();
        add_customer(&mut world, "C-1", client);
        add_customer(&mut world, "C-2", other_client);
        erase_as_previewed(&mut world, "C-1");
        assert_eq!(which_calls_are_erased(&world, calls), expected, "{client:?} {other_client:?}");
        assert_eq!(has_task(&world), !expected[0]);
    }
}

#[test]
fn erasure_deletes_tasks_first_and_finds_cross_client_calls() {
    let (mut world, _) = world();
    add_customer(&mut world, "C-2", None);
    let cross_client = call(&mut world, "4101");
    assert_eq!(world.cdr(cross_client).customer, Some("C-2".into()));
    add_customer(&mut world, "C-2", Some("beta"));
    add_customer(&mut world, "C-1", Some("acme"));
    let id = erasure_id(request_erasure(&mut world, Some("C-1"), None));
    erase_customer_record(&mut world, id);
    assert!(!has_task(&world));
    finish_erasure(&mut world, id);
    assert!(world.cdr(cross_client).is_erased);
}

#[test]
fn erasing_unlinked_data_leaves_customer_rows_intact() {
    for (client, expected) in [(None, [true; 3]), (Some("beta"), [false, true, false])] {
        let (mut world, calls) = world();
        add_customer(&mut world, "C-2", Some("beta"));
        let linked = call(&mut world, "4102");
        let stored =
            |world: &World| (world.cdr(linked), exported_events(world, "C-2").matches(&linked.to_string()).count());
        let before = stored(&world);
        assert!(exported_events(&world, "C-2").contains(&calls[1].to_string()));
        let request = EraseRequest {
            number: LEE.parse().ok(),
            is_unlinked: true,
            client: client.map(Into::into),
            ..EraseRequest::default()
        };
        erase(&mut world, request);
        assert_eq!(which_calls_are_erased(&world, calls), expected);
        assert_eq!(has_task(&world), !expected[0]);
        assert_eq!(stored(&world), before);
        assert!(!exported_events(&world, "C-2").contains(&calls[1].to_string()));
    }
}

#[test]
fn reapplied_erasure_keeps_its_original_scope() {
    let partly_shared = SharedAddresses::from([(LEE.to_owned(), ["acme".into()].into())]);
    for (shared, expected) in [(partly_shared, [true, false, false]), (SharedAddresses::new(), [true, false, true])] {
        let (mut world, calls) = world();
        add_customer(&mut world, "C-1", Some("acme"));
        if shared.is_empty() {
            add_customer(&mut world, "C-2", Some("acme"));
        }
        let original = OriginalErasure {
            id: ErasureId(7),
            requested_at: TimeMs(5),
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
        assert_eq!(which_calls_are_erased(&world, calls), expected);
    }
}

#[test]
fn export_omits_events_of_others_sharing_the_number() {
    let (mut world, _) = world();
    let ids = ["C-1", "C-2"];
    for id in ids {
        add_customer(&mut world, id, Some("acme"));
    }
    let calls = ids.map(|id| {
        let (call, customer) = (world.call(LEE, "4101"), Some(id.into()));
        assert_eq!(crm(&mut world, CrmChange::Attach { call, customer }), Reply::Done);
        world.caller_hangs_up(call);
        call.to_string()
    });
    for (subject, other) in [(0, 1), (1, 0)] {
        let events = exported_events(&world, ids[subject]);
        assert!(events.contains(&calls[subject]), "{events}");
        assert!(!events.contains(&calls[other]) && !events.contains(ids[other]), "{events}");
    }
}
