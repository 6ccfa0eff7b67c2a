//! Per-client outcomes, DNC lists, retention, quotas and carrier costs.

use strowger_model::call::Cause;
use strowger_model::clients::storage::read_storage;
use strowger_model::command::{Action, Command, CrmChange, NewOptOut, RecordingChange, Reply, TaskChange};
use strowger_model::encoding::decode_row;
use strowger_model::ids::{CallId, ClientName};
use strowger_model::limits::{DAY_MS, RECORDS_PRUNED_PER_TICK};
use strowger_model::outbound::task::{TaskState, dnc_entries, read_task};
use strowger_model::ports::{RowsRead, Table};
use strowger_model::recording::RecordingRow;
use strowger_model::site::{ClientSpec, PricedUnit, RecordRule, Site};

use crate::clients::statements::{statement, terms};
use crate::harness::{World, site, tenant};
use crate::outbound::tasks;
use crate::trunk::channels::{assert_restart_preserves_state, is_trunk_leg};

const CALLER: &str = "+861062345678";
const ACME: &str = "4008";
const ZETA: &str = "4009";

fn two_clients(change_acme: impl FnOnce(&mut ClientSpec)) -> Site {
    let client = |queue: &str, number: &str, outcome: &str| ClientSpec {
        queues: [queue.into()].into(),
        numbers: [number.to_owned()].into(),
        outcomes: vec![outcome.to_owned()],
        record: Some(RecordRule::Always),
        ..ClientSpec::default()
    };
    let (mut site, mut acme) = (site(), client("support", ACME, "order"));
    change_acme(&mut acme);
    site.desktop.outcomes = vec!["question".to_owned()];
    site.clients = [("acme".into(), acme), ("zeta".into(), client("sales", ZETA, "cancel"))].into();
    site
}

/// Bob works for acme and Dan for zeta.
fn staffed_world(site: &Site) -> World {
    let mut world = World::with_site(site.clone());
    for (extension, agent) in [("1002", "bob"), ("1004", "dan")] {
        world.register(extension, "desk", 3_600);
        world.sign_in(agent);
    }
    world
}

/// Runs a 70 s queue call, then advances the clock far enough for the retention job to run.
fn serve_call(world: &mut World, number: &str) -> CallId {
    let call = world.call(CALLER, number);
    world.agent_answers(call);
    world.advance(70_000);
    world.caller_hangs_up(call);
    world.advance(61_000);
    call
}

fn try_set_outcome(world: &mut World, call: CallId, agent: Option<&str>, outcome: &str) -> bool {
    Reply::Done
        == world.act(Action::Outcome { call, agent: agent.map(Into::into), outcome: outcome.to_owned(), note: None })
}

fn recordings(world: &World) -> Vec<RecordingRow> {
    let rows = world.replica.rows.scan(Table::Recording, &[], None, usize::MAX);
    rows.iter().filter_map(|(_, row)| decode_row(row)).collect()
}

fn recorded_calls(world: &World) -> Vec<CallId> {
    recordings(world).iter().map(|row| row.call).collect()
}

fn change_first_recording(world: &mut World, change: RecordingChange) {
    let recording = recordings(world)[0].id;
    assert_eq!(world.propose(Command::Recording { tenant: tenant(), recording, change }), Reply::Done);
    world.advance(61_000);
}

#[test]
fn another_clients_outcome_is_rejected() {
    let mut world = staffed_world(&two_clients(|_| {}));
    let call = serve_call(&mut world, ACME);
    for agent in [Some("bob"), None] {
        let accepted = ["cancel", "order", "question"].map(|name| try_set_outcome(&mut world, call, agent, name));
        assert_eq!(accepted, [false, true, true]);
    }
}

#[test]
fn feature_code_selects_from_the_clients_outcomes() {
    let mut world = staffed_world(&two_clients(|_| {}));
    for (number, phone, outcome) in [(ACME, "1002", "order"), (ZETA, "1004", "cancel")] {
        let call = serve_call(&mut world, number);
        world.call(phone, "*162");
        assert_eq!(world.cdr(call).summary.outcome(), Some(outcome));
    }
}

#[test]
fn statement_omits_outcomes_chosen_for_another_client() {
    let site = two_clients(|_| {});
    let terms = [terms(0, &site).excluding([site.clients[&ClientName::from("zeta")].clone()])];
    let mut world = staffed_world(&site);
    let call = world.call(CALLER, ACME);
    world.agent_answers(call);
    world.advance(10_000);
    world.act(Action::Transfer { call, to: ZETA.into(), by: None });
    world.run();
    world.agent_answers(call);
    assert!(try_set_outcome(&mut world, call, Some("bob"), "order"));
    world.advance(10_000);
    assert!(!try_set_outcome(&mut world, call, Some("dan"), "order"));
    world.caller_hangs_up(call);
    for outcome in ["cancel", "question"] {
        assert!(try_set_outcome(&mut world, call, Some("dan"), outcome));
        assert_eq!(statement(&world, &terms).outcomes, [("order".to_owned(), 1)].into());
    }
}

#[test]
fn toll_free_minutes_and_trunk_rental_count_as_costs() {
    let mut site = two_clients(|acme| acme.trunk_rental = [("out".into(), 150_000_000)].into());
    site.tariff.inbound = [(ACME.to_owned(), 40_000)].into();
    let mut world = staffed_world(&site);
    serve_call(&mut world, ACME);
    let internal = world.call("1005", ACME);
    world.agent_answers(internal);
    world.caller_hangs_up(internal);
    let invoice = statement(&world, &[terms(0, &site)]);
    assert_eq!((&invoice.charges[0].per, invoice.charges[0].units), (&PricedUnit::InboundMinute, 2));
    assert_eq!((invoice.total(true), invoice.total(false)), (150_080_000, 0));
}

#[test]
fn channel_quota_limits_only_the_clients_external_callers() {
    let mut world = staffed_world(&two_clients(|acme| acme.quotas.channels_in = Some(1)));
    let first = world.call(CALLER, ACME);
    assert_eq!(world.invite_at(2, "+4930555", ACME), Reply::CallRefused(Cause::CLIENT_QUOTA));
    assert_eq!(world.cdrs()[0].client, Some("acme".into()));
    world.call("+4930555", ZETA);
    world.call("1005", ACME);
    world.caller_hangs_up(first);
    assert!(matches!(world.invite_at(2, "+4930555", ACME), Reply::Call { .. }));
}

#[test]
fn full_storage_quota_stops_only_that_clients_recording() {
    let mut world = staffed_world(&two_clients(|_| {}));
    let before_quota = serve_call(&mut world, ACME);
    assert_eq!(world.apply_site(two_clients(|acme| acme.quotas.storage_mb = Some(2)), 1), Reply::Site { version: 2 });
    let [second, _, other] = [ACME, ACME, ZETA].map(|number| serve_call(&mut world, number));
    assert_eq!(recorded_calls(&world), [before_quota, second, other]);
    assert_eq!(read_storage(&world.replica.rows, &tenant(), &"acme".into()).bytes, 2_240_000);
    change_first_recording(&mut world, RecordingChange::Remove);
    let resumed = serve_call(&mut world, ACME);
    assert_eq!(recorded_calls(&world), [second, other, resumed]);
    assert_restart_preserves_state(&world);
}

#[test]
fn client_retention_spares_other_clients_and_legal_holds() {
    let mut world = staffed_world(&two_clients(|acme| (acme.records_days, acme.recordings_days) = (Some(1), Some(1))));
    world.check_every = 0;
    // Creates a full pruning batch of CDRs that must be retained, ahead of those that expire.
    for _ in 0..RECORDS_PRUNED_PER_TICK {
        world.invite_at(1, "1001", "1003");
    }
    let [held, other, _] = [ACME, ZETA, ACME].map(|number| serve_call(&mut world, number));
    change_first_recording(&mut world, RecordingChange::Hold(true));
    assert_eq!(world.cdrs().len(), RECORDS_PRUNED_PER_TICK + 3);
    world.advance(DAY_MS);
    world.advance(61_000);
    let clients: Vec<_> = world.cdrs().into_iter().filter_map(|cdr| cdr.client).collect();
    assert_eq!(clients, [ClientName::from("zeta")]);
    assert_eq!(world.cdrs().len(), RECORDS_PRUNED_PER_TICK + 1);
    assert_eq!(recorded_calls(&world), [held, other]);
    change_first_recording(&mut world, RecordingChange::Hold(false));
    assert_eq!(recorded_calls(&world), [other]);
}

#[test]
fn client_retention_deletes_only_its_campaigns_tasks() {
    for (client, expires) in [("acme", true), ("zeta", false)] {
        let mut world = tasks::world_with(|site, campaign| {
            site.records_days = 365;
            site.clients = two_clients(|acme| acme.records_days = Some(1)).clients;
            campaign.client = Some(client.into());
        });
        let id = tasks::add(&mut world, CALLER);
        let entry = NewOptOut { number: CALLER.parse().expect("a number"), reason: String::new(), call: None };
        tasks::change(&mut world, TaskChange::OptOut(vec![entry]));
        for (days, is_gone) in [(89, false), (2, expires)] {
            world.now += days * DAY_MS;
            world.in_bulk(|world| drop(world.propose(Command::Tick)));
            assert_eq!(read_task(&world.replica.rows, &tenant(), id).is_none(), is_gone);
        }
    }
}

fn dnc_lists(world: &World) -> Vec<Option<ClientName>> {
    let entries = dnc_entries(&world.replica.rows, &tenant(), CALLER.parse().expect("a number"));
    entries.into_iter().map(|entry| entry.client).collect()
}

#[test]
fn client_dnc_list_blocks_only_its_campaigns() {
    let mut world = tasks::world_with(|site, _| site.clients = two_clients(|_| {}).clients);
    let task = tasks::add(&mut world, CALLER);
    let command = |change| Command::Crm { id: String::new(), tenant: tenant(), change: CrmChange::Task(change) };
    for (client, state) in [("zeta", TaskState::Due), ("acme", TaskState::DoNotCall)] {
        let entries = vec![NewOptOut { number: CALLER.parse().expect("a number"), reason: String::new(), call: None }];
        world.propose(command(TaskChange::ClientOptOut { client: client.into(), entries }));
        assert_eq!(tasks::task(&world, task).state, state);
        let added = world.propose(command(TaskChange::Add(tasks::new_task(CALLER))));
        assert_eq!(matches!(added, Reply::Refused(_)), client == "acme");
    }
    assert_eq!(dnc_lists(&world), [Some("acme".into()), Some("zeta".into())]);
    world
        .propose(command(TaskChange::ClientOptIn { client: "acme".into(), number: CALLER.parse().expect("a number") }));
    assert_eq!(dnc_lists(&world), [Some("zeta".into())]);
}

#[test]
fn in_call_opt_out_is_global_unless_own_dnc_is_set() {
    for own_dnc in [false, true] {
        let mut world = tasks::world_with(|site, _| site.clients = two_clients(|acme| acme.own_dnc = own_dnc).clients);
        tasks::add(&mut world, CALLER);
        let call = tasks::start_task(&mut world, "amy");
        world.answer_leg(call, world.row(call).legs[0].id);
        world.answer_leg(call, world.leg(call, is_trunk_leg).id);
        world.caller_hangs_up(call);
        assert!(try_set_outcome(&mut world, call, Some("amy"), "no interest"));
        assert_eq!(dnc_lists(&world), [own_dnc.then(|| "acme".into())]);
    }
}
