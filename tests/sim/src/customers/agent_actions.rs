//! Agents' CRM actions: they submit outcomes and notes after calls, open and edit cases, take campaign tasks, and
//! record opt-outs. As in production, some commands are refused.

use std::collections::BTreeSet;
use std::time::Duration;

use strowger_model::acd::agent::{AgentRow, AgentState};
use strowger_model::call::cdr::read_cdr;
use strowger_model::command::{Command, CrmChange, ImportBatch, NewOptOut, Reply, TaskChange, WrapUpSubmission};
use strowger_model::crm::case::{
    CaseChange, CaseEdit, CaseList, CaseOwner, CaseSearch, CaseState, CaseStepTarget, NewCase, find_cases,
};
use strowger_model::crm::lead::LeadInput;
use strowger_model::crm::{OfferResult, Profile};
use strowger_model::ids::{AgentId, CallId};
use strowger_model::outbound::dial_result::MACHINE_OUTCOME;
use strowger_model::outbound::task::{NewTask, keys, tasks_by_index};
use strowger_model::time::TimeMs;
use strowger_state::State;

use super::{audit, imports, leads, site};
use crate::operators::change_site;
use crate::rng::Rng;
use crate::site::tenant;
use crate::world::{Event, Sim, World};

const PROPOSE_TIMEOUT: Duration = Duration::from_secs(3);
/// The number of cases or tasks that an agent sees in a list.
const PAGE_SIZE: usize = 20;

/// Performs one agent action and schedules the next.
pub fn step(sim: &Sim) {
    {
        let mut world = sim.world();
        let max_interval = world.plan.work_every_ms;
        let pause = world.rng.range(1, max_interval);
        world.schedule(pause, Event::CrmAction);
    }
    sim.propose_at_any_node(choose);
}

impl World {
    /// A random customer who has not requested an erasure.
    pub fn any_customer(&mut self) -> u64 {
        loop {
            let customer = self.rng.range(1, self.plan.customers);
            if !self.erasures.contains_key(&customer) {
                return customer;
            }
        }
    }
}

/// Imports the initial customers.
pub async fn import_customers(sim: &Sim) {
    let customers = sim.world().plan.customers;
    if customers == 0 {
        return;
    }
    let batch = single_batch("customers", (1..=customers).map(site::profile).collect());
    let command = crm_command(CrmChange::Import(batch));
    loop {
        let commands = {
            let mut world = sim.world();
            let target = world.any_node();
            target.and_then(|(node, incarnation)| Some(world.process_mut(node, incarnation)?.commands.clone()))
        };
        if let Some(commands) = commands
            && let Ok(Reply::Import(_)) = commands.propose(&command, PROPOSE_TIMEOUT).await
        {
            return;
        }
        tokio::time::sleep(Duration::from_millis(100)).await;
    }
}

/// A complete import in one batch.
pub fn single_batch(import: &str, rows: Vec<Profile>) -> ImportBatch {
    ImportBatch {
        import: import.to_owned(),
        offset: 0,
        count: rows.len() as u64,
        restart: false,
        last: true,
        rows,
        rejects: Vec::new(),
        unchanged: 0,
        columns: BTreeSet::new(),
        watermark: String::new(),
        records: Vec::new(),
        overwrites: false,
        contacts: Vec::new(),
    }
}

/// Wraps a CRM change in a command.
pub fn crm_command(change: CrmChange) -> Command {
    Command::Crm { id: String::new(), tenant: tenant(), change }
}

fn choose(world: &mut World, node: u64, state: &State) -> Option<Command> {
    if let Some(skip) = super::appointments::skip_fields(state)
        && (world.is_settling || world.rng.chance_per_mille(600))
    {
        return Some(crm_command(skip));
    }
    let agents = || state.agents.values();
    let awaiting_outcome: Vec<&AgentRow> = agents().filter(|agent| agent.awaits_outcome()).collect();
    if let Some(agent) = world.rng.pick(&awaiting_outcome).copied()
        && (world.is_settling || world.rng.chance_per_mille(600))
    {
        return submit_wrap_up(world, node, state, agent).map(crm_command);
    }
    if world.is_settling {
        return None;
    }
    if state.has_level(3) && world.rng.chance_per_mille(100) {
        return super::attribution::act_on_call(world, state);
    }
    if state.has_level(3) && world.rng.chance_per_mille(150) {
        return leads::manage(world, state).map(CrmChange::Task).map(crm_command);
    }
    if state.has_level(3)
        && world.rng.chance_per_mille(100)
        && let Some(command) = super::case_actions::report_job_result(world, node)
    {
        return Some(command);
    }
    let change = match world.rng.range(0, 99) {
        0..=19 if world.plan.channels => Some(CrmChange::Task(add_task(world, state, site::PREDICTIVE))),
        20..=29 if world.plan.channels => save_lead(world, state),
        0..=39 => take_next(world, state),
        40..=44 if state.has_level(3) => imports::import_or_undo(world, node),
        40..=64 => Some(CrmChange::Task(add_task(world, state, site::MANUAL_CAMPAIGN))),
        65..=69 => change_task(world, node, state),
        70..=75 if state.has_level(3) => super::appointments::change_appointment(world, node, state),
        70..=84 => change_case(world, node, state),
        85..=92 => {
            // Most outcomes are optional.
            let lacks_outcome = |agent: &&AgentRow| {
                let last = agent.desktop.last.as_ref();
                last.is_some_and(|last| last.outcome.is_none())
            };
            let without_outcome: Vec<&AgentRow> = agents().filter(lacks_outcome).collect();
            let agent = world.rng.pick(&without_outcome).copied()?;
            submit_wrap_up(world, node, state, agent)
        }
        93..=94 => opt_out(world),
        95..=98 => Some(edit_profile(world)),
        // Keep the rules stable for a few minutes before each audit, so that segmentation completes and many customer
        // updates follow it.
        _ if world.now() % audit::INTERVAL_MS < audit::INTERVAL_MS / 2 => {
            return change_site(world, state);
        }
        _ => None,
    };
    change.map(crm_command)
}

/// A random time shortly after `now`.
fn soon(rng: &mut Rng, now: TimeMs) -> TimeMs {
    now.plus(rng.range(5_000, 90_000))
}

/// Submits an agent's wrap-up for the last call, with random follow-up actions.
fn submit_wrap_up(world: &mut World, node: u64, state: &State, agent: &AgentRow) -> Option<CrmChange> {
    let last = agent.desktop.last.as_ref()?;
    let marker = last.customer.as_ref().map_or("", |id| id.as_str());
    // Report an offer result only if the customer is not being erased, because the result is counted on the customer's
    // row, which the erasure may delete first.
    let is_retained = site::customer_in(marker).is_some_and(|n| !world.erasures.contains_key(&n));
    let has_offer = is_retained && has_offer(world, node, state, last.call);
    let may_opt_out = last.task.is_some() && world.oracle.may_opt_out(&world.plan);
    let (is_settling, rng) = (world.is_settling, &mut world.rng);
    let opts_out = may_opt_out && rng.chance_per_mille(30);
    // Predictive calls are never marked as answered by a machine. Doing so after wrap-up could legitimately push the
    // abandon rate over its limit.
    let may_mark_as_machine =
        state.has_level(3) && !is_settling && last.task.as_ref().is_some_and(|task| task.predictive_status.is_none());
    let outcome = if opts_out {
        site::DNC_OUTCOME
    } else if may_mark_as_machine && rng.chance_per_mille(200) {
        MACHINE_OUTCOME
    } else {
        *rng.pick(&site::OUTCOMES)?
    };
    let mut wrap_up = WrapUpSubmission {
        call: last.call,
        agent: Some(agent.id.clone()),
        outcome: Some(outcome.to_owned()),
        note: None,
        offer: None,
        case: None,
        next: None,
        is_done: true,
    };
    if is_settling {
        return Some(CrmChange::SubmitWrapUp(Box::new(wrap_up)));
    }
    let now = state.meta.now;
    wrap_up.is_done = rng.chance_per_mille(500);
    if rng.chance_per_mille(200) {
        wrap_up.note = Some(format!("note {} {marker}", rng.range(1, 99)));
    }
    if has_offer && rng.chance_per_mille(400) {
        let answers = [OfferResult::Accepted, OfferResult::Declined];
        wrap_up.offer = rng.pick(&answers).copied();
    }
    if rng.chance_per_mille(150) {
        let mut new = NewCase::new("complaint".into());
        new.subject = format!("matter {} {marker}", rng.range(1, 99));
        if rng.chance_per_mille(700) {
            new.call_back = Some(soon(rng, now));
        }
        wrap_up.case = Some(CaseChange::Open(new));
    }
    if last.customer.is_some() && rng.chance_per_mille(100) {
        wrap_up.next = Some(NewTask {
            campaign: site::CALLBACK_CAMPAIGN.into(),
            customer: last.customer.clone(),
            number: None,
            due: Some(soon(rng, now)),
            case: None,
            agent: rng.chance_per_mille(300).then_some(agent.id.clone()),
            reason: String::new(),
            data: Default::default(),
        });
    }
    Some(CrmChange::SubmitWrapUp(Box::new(wrap_up)))
}

/// True if the call's screen pop showed an offer.
fn has_offer(world: &World, node: u64, state: &State, call: CallId) -> bool {
    if let Some(row) = state.calls.get(&call).filter(|row| !row.is_cdr_written) {
        return row.summary.offer_segment.is_some();
    }
    let disk = world.nodes.get(&node).map(|node| &node.disk);
    let cdr = disk.and_then(|disk| read_cdr(disk, call));
    cdr.is_some_and(|cdr| cdr.summary.offer_segment.is_some())
}

/// An idle agent with no waiting callers requests the next campaign task.
fn take_next(world: &mut World, state: &State) -> Option<CrmChange> {
    let is_free = |agent: &&AgentRow| {
        let agent_state = state.agent_state(agent);
        let is_idle = matches!(agent_state, AgentState::Ready | AgentState::WrapUp);
        let key = (agent.tenant.clone(), agent.id.clone());
        is_idle && !agent.awaits_outcome() && state.waiting_callers_for(&key) == 0
    };
    let free: Vec<&AgentRow> = state.agents.values().filter(is_free).collect();
    let agent = world.rng.pick(&free)?.id.clone();
    Some(CrmChange::Task(TaskChange::Next { agent, campaign: None, is_auto_dialled: world.rng.chance_per_mille(300) }))
}

fn add_task(world: &mut World, state: &State, campaign: &str) -> TaskChange {
    let customer = world.any_customer();
    let is_bare_number = campaign == site::PREDICTIVE && world.rng.chance_per_mille(300);
    let is_later = world.rng.chance_per_mille(300);
    TaskChange::Add(NewTask {
        campaign: campaign.into(),
        customer: (!is_bare_number).then(|| site::id(customer)),
        number: is_bare_number.then(|| site::number(customer)),
        due: is_later.then(|| soon(&mut world.rng, state.meta.now)),
        case: None,
        agent: None,
        reason: world.providers.unique_text(customer),
        data: Default::default(),
    })
}

/// An agent saves a sales lead for the last call. At most one per customer, since a second may overwrite the first.
fn save_lead(world: &mut World, state: &State) -> Option<CrmChange> {
    let (agent, call, customer) = state.agents.values().find_map(|agent| {
        let last = agent.desktop.last.as_ref()?;
        let customer = site::customer_in(last.customer.as_ref()?.as_str())?;
        world.oracle.with_lead.insert(customer).then_some((agent, last.call, customer))
    })?;
    Some(CrmChange::Lead(Box::new(LeadInput {
        call,
        agent: Some(agent.id.clone()),
        fields: [("note".to_owned(), world.providers.unique_text(customer))].into(),
    })))
}

/// Drops or reschedules a task.
fn change_task(world: &mut World, node: u64, state: &State) -> Option<CrmChange> {
    let disk = &world.nodes.get(&node)?.disk;
    let list = keys::by_campaign(&tenant(), &site::MANUAL_CAMPAIGN.into());
    let tasks = tasks_by_index(disk, &tenant(), (&list, None), PAGE_SIZE);
    let task = world.rng.pick(&tasks)?.id;
    let change = if world.rng.chance_per_mille(500) {
        let reason = "sold".to_owned();
        TaskChange::Drop { task, reason }
    } else {
        let at = soon(&mut world.rng, state.meta.now);
        TaskChange::Reschedule { task, at, agent: None }
    };
    Some(CrmChange::Task(change))
}

fn change_case(world: &mut World, node: u64, state: &State) -> Option<CrmChange> {
    let disk = &world.nodes.get(&node)?.disk;
    let search =
        CaseSearch { lists: vec![CaseList::All], limit: PAGE_SIZE, scan_limit: PAGE_SIZE, ..CaseSearch::default() };
    let cases = find_cases(disk, &tenant(), &search, |_| true).cases;
    let mut edit = CaseEdit { case: world.rng.pick(&cases)?.id, ..CaseEdit::default() };
    match world.rng.range(0, 9) {
        0..=2 => edit.state = Some(CaseState::Closed),
        3 => edit.state = Some(CaseState::Waiting),
        4 => edit.state = Some(CaseState::Open),
        5..=6 => edit.call_back = Some(soon(&mut world.rng, state.meta.now)),
        // Withdraws the callback.
        7 => edit.call_back = Some(TimeMs(0)),
        8 => edit.step = Some(CaseStepTarget::Next),
        _ => {
            let agents: Vec<&AgentId> = state.agents.values().map(|agent| &agent.id).collect();
            let agent = (*world.rng.pick(&agents)?).clone();
            edit.owner = Some(CaseOwner::Agent(agent));
        }
    }
    Some(CrmChange::Case(Box::new(CaseChange::Edit(edit))))
}

/// A customer opts out of campaign calls.
fn opt_out(world: &mut World) -> Option<CrmChange> {
    let customer = world.any_customer();
    let request = NewOptOut { number: site::number(customer), reason: "by letter".to_owned(), call: None };
    let change = CrmChange::Task(TaskChange::OptOut(vec![request]));
    world.oracle.may_opt_out(&world.plan).then_some(change)
}

/// Edits a customer's name and tier.
fn edit_profile(world: &mut World) -> CrmChange {
    let customer = world.any_customer();
    let mut profile = site::profile(customer);
    profile.name = format!("{} {}", profile.name, world.rng.range(1, 99));
    let tiers = [None, Some("gold"), Some("vip")];
    let tier = world.rng.pick(&tiers).copied().flatten();
    profile.tier = tier.map(str::to_owned);
    CrmChange::Put { profile, expected: None }
}
