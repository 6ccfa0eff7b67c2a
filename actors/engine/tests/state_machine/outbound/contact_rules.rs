//! Who may be contacted: examples that the model in `contact_model` does not draw.

use strowger_model::call::Cause;
use strowger_model::command::{
    Action, LeadAction, LeadBatch, ListChange, ListExpiry, NewLead, Rejection, Reply, TaskChange, TaskReply,
};
use strowger_model::crm::Profile;
use strowger_model::ids::{CallId, TaskId};
use strowger_model::limits::{DAY_MS, LIST_STEP_MS, TASK_RETRY_MS};
use strowger_model::outbound::task::{NewTask, read_opt_out};
use strowger_model::site::{CampaignSpec, ClientSpec};
use strowger_model::time::TimeMs;
use strowger_state::outbound::GateDecision;

use crate::crm::customers::{profile, put};
use crate::harness::{World, expect_rejection, tenant};
use crate::outbound::lead_lists::{assert_dials, change_list, import, lead, lists, number, settings_change};
use crate::outbound::tasks::{
    answer_agent_leg, change, check_counts, complete_call, customer_leg, new_task, set_outcome, start_task, task,
    world_with,
};

pub const CLIENTS: [&str; 2] = ["north", "south"];
pub const CAMPAIGNS: [&str; 2] = ["check", "rival"];
pub const HOTLINES: [&str; 2] = ["4008", "4009"];

/// Each client has a queue, a hotline and a campaign. Amy works for both.
pub fn two_clients(has_own_dnc: [bool; 2], edit: impl FnOnce(&mut CampaignSpec)) -> World {
    world_with(|site, spec| {
        site.desktop.outcomes.extend(["do not call", "question"].map(str::to_owned));
        (spec.calls_per_customer, spec.content.conversion) = (100, vec!["order".to_owned()]);
        edit(spec);
        site.records
            .campaigns
            .insert(CAMPAIGNS[1].into(), CampaignSpec { queue: Some("sales".into()), ..spec.clone() });
        for (client, queue) in ["support", "sales"].into_iter().enumerate() {
            let (queues, numbers) = ([queue.into()].into(), [HOTLINES[client].to_owned()].into());
            let spec = ClientSpec { queues, numbers, own_dnc: has_own_dnc[client], ..ClientSpec::default() };
            site.clients.insert(CLIENTS[client].into(), spec);
        }
        for number in site.numbers.values_mut() {
            (number.public, number.greeting) = (true, None);
        }
        site.agents.get_mut(&"bob".into()).expect("an agent").queues.clear();
    })
}

fn world() -> World {
    two_clients([false; 2], |_| {})
}

/// A row with an account number and a full name.
pub fn account(id: u32, numbers: &[u32]) -> NewLead {
    let mut new = lead(&id.to_string(), numbers);
    (new.lead.external_id, new.lead.name) = (id.to_string(), format!("Given{id} Family{id}"));
    new
}

pub fn undo_last_import(world: &mut World, campaign: &str) {
    let import = world.state(|state| Some(state.campaigns.get(&(tenant(), campaign.into()))?.imports.last()?.id));
    let undo = TaskChange::UndoLeadImport { campaign: campaign.into(), import: import.expect("an import") };
    assert_eq!(change(world, undo), Reply::Done);
    world.advance(3 * LIST_STEP_MS);
}

fn add_account(world: &mut World, id: u32, numbers: &[u32]) -> TaskId {
    import(world, "monday", [account(id, numbers)]).task.expect("an open lead")
}

fn returned_call(world: &mut World, from: u32) -> CallId {
    let call = world.call(&number(from).to_string(), HOTLINES[0]);
    world.agent_answers(call);
    call
}

fn promise_callback(world: &mut World, task: TaskId, in_ms: u64) {
    let at = TimeMs(world.now + in_ms);
    assert_eq!(change(world, TaskChange::Reschedule { task, at, agent: None }), Reply::Done);
}

fn explain(world: &World, id: TaskId) -> GateDecision {
    let site = world.state(|state| state.site(&tenant()).cloned()).expect("a site");
    world.state(|state| strowger_engine::explain_task(state, &world.replica.rows, &site, &task(world, id)))
}

#[test]
fn campaign_call_is_not_linked_to_another_clients_customer() {
    let mut world = world();
    put(&mut world, Profile { client: Some(CLIENTS[1].into()), ..profile("theirs", &[&number(1).to_string()]) });
    add_account(&mut world, 1, &[1]);
    let call = complete_call(&mut world);
    assert_eq!(world.cdr(call).customer, None);
    let request = NewTask { customer: Some("theirs".into()), ..new_task(&number(2).to_string()) };
    let reply = change(&mut world, TaskChange::Add(request));
    assert!(expect_rejection(&reply).to_string().contains("another client"), "{reply:?}");
}

#[test]
fn lead_waits_while_the_person_is_talking_and_until_the_outcome() {
    let mut world = world();
    let id = add_account(&mut world, 1, &[1, 2]);
    assert!(matches!(explain(&world, id), GateDecision::Due(at) if at == number(1)));
    let call = returned_call(&mut world, 2);
    for _ in 0..2 {
        assert!(matches!(explain(&world, id), GateDecision::Wait(Some(_), reason) if reason.contains("another call")));
        if world.is_live(call) {
            world.caller_hangs_up(call);
        }
    }
    set_outcome(&mut world, call, "order");
    assert!(matches!(explain(&world, id), GateDecision::Closed(reason) if reason.contains("\"order\"")));
}

#[test]
fn sale_cancels_an_earlier_callback_but_not_one_agreed_in_that_call() {
    for is_agreed_in_call in [false, true] {
        let mut world = world();
        let id = add_account(&mut world, 1, &[1]);
        promise_callback(&mut world, id, TASK_RETRY_MS);
        world.advance(1_000);
        let call = returned_call(&mut world, 1);
        if is_agreed_in_call {
            promise_callback(&mut world, id, DAY_MS);
        }
        // Any write to the lead during the call must not pass for an agreement.
        import(&mut world, "tuesday", [account(1, &[1])]);
        world.caller_hangs_up(call);
        set_outcome(&mut world, call, "order");
        let lead = task(&world, id);
        assert_eq!((lead.state.is_open(), lead.is_converted()), (is_agreed_in_call, true));
    }
}

#[test]
fn retry_rule_of_a_returned_call_postpones_the_lead() {
    let mut world = world();
    let id = add_account(&mut world, 1, &[1]);
    let call = returned_call(&mut world, 1);
    world.caller_hangs_up(call);
    set_outcome(&mut world, call, "later");
    assert_eq!(task(&world, id).due, TimeMs(world.now + 2 * DAY_MS));
    set_outcome(&mut world, call, "no interest");
    assert!(read_opt_out(&world.replica.rows, &tenant(), number(1)).is_some());
    assert!(matches!(explain(&world, id), GateDecision::Listed(_)));
}

#[test]
fn household_is_not_rung_for_two_accounts_at_once() {
    let mut world = world_with(|_, spec| spec.calls_per_customer = 10);
    assert_eq!(import(&mut world, "monday", [account(1, &[1]), account(2, &[1])]).shared, 1);
    let call = start_task(&mut world, "amy");
    let next = TaskChange::Next { agent: "bob".into(), campaign: None, is_auto_dialled: false };
    assert!(matches!(change(&mut world, next), Reply::Refused(Rejection::NoTaskDue(_))));
    answer_agent_leg(&mut world, call, "1001");
    world.end_leg(call, customer_leg(&world, call), Cause::BUSY);
    assert_dials(&mut world, &[]);
    world.advance(TASK_RETRY_MS);
    assert_dials(&mut world, &[1]);
}

#[test]
fn call_variable_selects_the_account_that_a_sale_closes() {
    let mut world = world();
    let ids = [1, 2].map(|id| add_account(&mut world, id, &[1]));
    let call = returned_call(&mut world, 1);
    assert_eq!(world.act(Action::SetData { call, data: [("lead".to_owned(), "2".to_owned())].into() }), Reply::Done);
    world.caller_hangs_up(call);
    set_outcome(&mut world, call, "order");
    assert_eq!(ids.map(|id| task(&world, id).is_converted()), [false, true]);
}

#[test]
fn opt_out_follows_an_account_to_a_new_number_in_the_clients_other_campaign() {
    let mut world = world_with(|site, spec| drop(site.records.campaigns.insert("earlier".into(), spec.clone())));
    let marked = [1, 2].map(|id| NewLead { action: LeadAction::DoNotCall, ..account(id, &[id]) });
    change(&mut world, TaskChange::Import(LeadBatch::new("earlier".into(), "monday", marked.into())));
    let mut namesake = account(2, &[12]);
    namesake.lead.name = "Somebody Else".to_owned();
    let ids = [account(1, &[11]), namesake].map(|row| import(&mut world, "traced", [row]).task.expect("a lead"));
    assert!(matches!(ids.map(|id| explain(&world, id)), [GateDecision::Listed(_), GateDecision::Due(_)]));
    let call = start_task(&mut world, "amy");
    assert_eq!(world.row(call).task.map(|task| task.number), Some(number(12)));
}

#[test]
fn promised_callback_survives_its_list() {
    for end in [settings_change(|list| list.expiry = Some(ListExpiry::Now)), ListChange::Delete] {
        let mut world = world();
        let id = add_account(&mut world, 1, &[1]);
        add_account(&mut world, 2, &[2]);
        promise_callback(&mut world, id, TASK_RETRY_MS);
        change_list(&mut world, 0, end);
        assert_dials(&mut world, &[]);
        world.advance(TASK_RETRY_MS);
        assert_dials(&mut world, &[1]);
    }
}

#[test]
fn daily_lists_keep_their_rows() {
    let mut world = world();
    let ids = Vec::from_iter((1..=12).map(|day| import(&mut world, &format!("d{day}"), [account(1, &[1])]).task));
    let lead = task(&world, ids[0].expect("a lead"));
    assert!(ids.iter().all(|id| *id == ids[0]));
    assert!(lists(&world).iter().all(|list| lead.lists().any(|id| id == list.id)));
    assert_eq!((lists(&world).len(), check_counts(&world).total()), (12, 1));
}

#[test]
fn finished_lead_is_not_added_again_unless_recycled() {
    let mut world = world();
    add_account(&mut world, 1, &[1]);
    let call = complete_call(&mut world);
    set_outcome(&mut world, call, "order");
    let request = new_task(&number(1).to_string());
    let reply = change(&mut world, TaskChange::AddUnlessFinished(request.clone()));
    assert!(expect_rejection(&reply).to_string().contains("is finished"), "{reply:?}");
    assert!(matches!(change(&mut world, TaskChange::Add(request)), Reply::Task(_)));
    let other = change(&mut world, TaskChange::AddUnlessFinished(new_task(&number(2).to_string())));
    assert!(matches!(other, Reply::Task(TaskReply::Created { is_new: true, .. })), "{other:?}");
}
