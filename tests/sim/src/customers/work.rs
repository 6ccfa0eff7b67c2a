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

use super::{accounts, imports, leads, site};
use crate::chance::Chance;
use crate::operators::change_site;
use crate::site::tenant;
use crate::world::{Event, Sim, World};

const WAIT: Duration = Duration::from_secs(3);
/// The number of cases or tasks that an agent sees in a list.
const LISTED: usize = 20;

/// Performs one agent action and schedules the next.
pub fn work(sim: &Sim) {
    {
        let mut world = sim.world();
        let every = world.plan.work_every_ms;
        let pause = world.chance.within(1, every);
        world.after(pause, Event::Work);
    }
    sim.propose_at_any_node(choose);
}

impl World {
    /// A random customer who has not requested an erasure.
    pub fn any_customer(&mut self) -> u64 {
        loop {
            let customer = self.chance.within(1, self.plan.customers);
            if !self.erasures.contains_key(&customer) {
                return customer;
            }
        }
    }
}

/// Imports the initial customers.
pub async fn take_in(sim: &Sim) {
    let customers = sim.world().plan.customers;
    if customers == 0 {
        return;
    }
    let batch = whole_file("customers", (1..=customers).map(site::profile).collect());
    let command = of_crm(CrmChange::Import(batch));
    loop {
        let commands = {
            let mut world = sim.world();
            let some = world.any_node();
            some.and_then(|(node, life)| Some(world.life(node, life)?.commands.clone()))
        };
        if let Some(commands) = commands
            && let Ok(Reply::Import(_)) = commands.propose(&command, WAIT).await
        {
            return;
        }
        tokio::time::sleep(Duration::from_millis(100)).await;
    }
}

/// A complete import in one batch.
pub fn whole_file(import: &str, rows: Vec<Profile>) -> ImportBatch {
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
        mark: String::new(),
        records: Vec::new(),
        overwrites: false,
        contacts: Vec::new(),
    }
}

/// Wraps a CRM change in a command.
pub fn of_crm(change: CrmChange) -> Command {
    Command::Crm { id: String::new(), tenant: tenant(), change }
}

fn choose(world: &mut World, node: u64, state: &State) -> Option<Command> {
    if let Some(skip) = super::service::skip_fields(state)
        && (world.calm || world.chance.once_in(600))
    {
        return Some(of_crm(skip));
    }
    let agents = || state.agents.values();
    let owing: Vec<&AgentRow> = agents().filter(|agent| agent.awaits_outcome()).collect();
    if let Some(agent) = world.chance.pick(&owing).copied()
        && (world.calm || world.chance.once_in(600))
    {
        return end_talk(world, node, state, agent).map(of_crm);
    }
    if world.calm {
        return None;
    }
    if state.has_level(3) && world.chance.once_in(100) {
        return super::attribution::act_on_call(world, state);
    }
    if state.has_level(3) && world.chance.once_in(150) {
        return leads::manage(world, state).map(CrmChange::Task).map(of_crm);
    }
    if state.has_level(3)
        && world.chance.once_in(100)
        && let Some(command) = super::case_actions::work(world, node)
    {
        return Some(command);
    }
    let change = match world.chance.within(0, 99) {
        0..=19 if world.plan.channels => Some(CrmChange::Task(add_task(world, state, site::PREDICTIVE))),
        20..=29 if world.plan.channels => save_lead(world, state),
        0..=39 => take_next(world, state),
        40..=44 if state.has_level(3) => imports::import_or_undo(world, node),
        40..=64 => Some(CrmChange::Task(add_task(world, state, site::CHECK))),
        65..=69 => change_task(world, node, state),
        70..=75 if state.has_level(3) => super::service::change_appointment(world, node, state),
        70..=84 => change_case(world, node, state),
        85..=92 => {
            // Most outcomes are optional.
            let is_silent = |agent: &&AgentRow| {
                let last = agent.workplace.last.as_ref();
                last.is_some_and(|last| last.outcome.is_none())
            };
            let silent: Vec<&AgentRow> = agents().filter(is_silent).collect();
            let agent = world.chance.pick(&silent).copied()?;
            end_talk(world, node, state, agent)
        }
        93..=94 => opt_out(world),
        95..=98 => Some(rename(world)),
        // Keep the rules stable for a few minutes before each audit, so that segmentation completes and many customer
        // updates follow it.
        _ if world.now() % accounts::EVERY < accounts::EVERY / 2 => {
            return change_site(world, state);
        }
        _ => None,
    };
    change.map(of_crm)
}

/// A random time shortly after `now`.
fn soon(chance: &mut Chance, now: TimeMs) -> TimeMs {
    now.plus(chance.within(5_000, 90_000))
}

/// Submits an agent's wrap-up for the last call, with random follow-up actions.
fn end_talk(world: &mut World, node: u64, state: &State, agent: &AgentRow) -> Option<CrmChange> {
    let last = agent.workplace.last.as_ref()?;
    let marker = last.customer.as_ref().map_or("", |id| id.as_str());
    // An offer's result is counted on the customer, whom an erasure may delete first.
    let stays = site::marked_in(marker).is_some_and(|n| !world.erasures.contains_key(&n));
    let has_offer = stays && has_offer(world, node, state, last.call);
    let may_refuse = last.task.is_some() && world.books.may_opt_out(&world.plan);
    let (calm, chance) = (world.calm, &mut world.chance);
    let refuses = may_refuse && chance.once_in(30);
    // On a predictive call, a machine outcome that arrives after wrap-up may legitimately exceed the abandon limit.
    let may_mark = state.has_level(3) && !calm && last.task.as_ref().is_some_and(|task| task.fate.is_none());
    let outcome = if refuses {
        site::REFUSES
    } else if may_mark && chance.once_in(200) {
        MACHINE_OUTCOME
    } else {
        *chance.pick(&site::OUTCOMES)?
    };
    let mut end = WrapUpSubmission {
        call: last.call,
        agent: Some(agent.id.clone()),
        outcome: Some(outcome.to_owned()),
        note: None,
        offer: None,
        case: None,
        next: None,
        is_done: true,
    };
    if calm {
        return Some(CrmChange::EndTalk(Box::new(end)));
    }
    let now = state.meta.now;
    end.is_done = chance.once_in(500);
    if chance.once_in(200) {
        end.note = Some(format!("note {} {marker}", chance.within(1, 99)));
    }
    if has_offer && chance.once_in(400) {
        let answers = [OfferResult::Taken, OfferResult::Declined];
        end.offer = chance.pick(&answers).copied();
    }
    if chance.once_in(150) {
        let mut new = NewCase::new("complaint".into());
        new.subject = format!("matter {} {marker}", chance.within(1, 99));
        if chance.once_in(700) {
            new.call_back = Some(soon(chance, now));
        }
        end.case = Some(CaseChange::Open(new));
    }
    if last.customer.is_some() && chance.once_in(100) {
        end.next = Some(NewTask {
            campaign: site::CALL_BACKS.into(),
            customer: last.customer.clone(),
            number: None,
            due: Some(soon(chance, now)),
            case: None,
            agent: Some(agent.id.clone()).filter(|_| chance.once_in(300)),
            why: String::new(),
            data: Default::default(),
        });
    }
    Some(CrmChange::EndTalk(Box::new(end)))
}

/// True if the call's screen pop showed an offer.
fn has_offer(world: &World, node: u64, state: &State, call: CallId) -> bool {
    if let Some(row) = state.calls.get(&call).filter(|row| !row.recorded) {
        return row.summary.strategy.is_some();
    }
    let disk = world.nodes.get(&node).map(|node| &node.disk);
    let record = disk.and_then(|disk| read_cdr(disk, call));
    record.is_some_and(|record| record.summary.strategy.is_some())
}

/// An idle agent with no waiting callers requests the next campaign task.
fn take_next(world: &mut World, state: &State) -> Option<CrmChange> {
    let is_free = |agent: &&AgentRow| {
        let shown = state.agent_state(agent);
        let is_idle = matches!(shown, AgentState::Ready | AgentState::WrapUp);
        let key = (agent.tenant.clone(), agent.id.clone());
        is_idle && !agent.awaits_outcome() && state.waiting_callers_for(&key) == 0
    };
    let free: Vec<&AgentRow> = state.agents.values().filter(is_free).collect();
    let agent = world.chance.pick(&free)?.id.clone();
    Some(CrmChange::Task(TaskChange::Next { agent, campaign: None, is_paced: world.chance.once_in(300) }))
}

fn add_task(world: &mut World, state: &State, campaign: &str) -> TaskChange {
    let customer = world.any_customer();
    let is_bare_number = campaign == site::PREDICTIVE && world.chance.once_in(300);
    let is_later = world.chance.once_in(300);
    TaskChange::Add(NewTask {
        campaign: campaign.into(),
        customer: (!is_bare_number).then(|| site::id(customer)),
        number: is_bare_number.then(|| site::number(customer)),
        due: is_later.then(|| soon(&mut world.chance, state.meta.now)),
        case: None,
        agent: None,
        why: world.providers.text(customer),
        data: Default::default(),
    })
}

/// An agent saves a sales lead for the last call. At most one per customer, since a second may overwrite the first.
fn save_lead(world: &mut World, state: &State) -> Option<CrmChange> {
    let (agent, call, customer) = state.agents.values().find_map(|agent| {
        let last = agent.workplace.last.as_ref()?;
        let customer = site::marked_in(last.customer.as_ref()?.as_str())?;
        world.books.with_lead.insert(customer).then_some((agent, last.call, customer))
    })?;
    Some(CrmChange::Lead(Box::new(LeadInput {
        call,
        agent: Some(agent.id.clone()),
        fields: [("note".to_owned(), world.providers.text(customer))].into(),
    })))
}

/// Drops or reschedules a task.
fn change_task(world: &mut World, node: u64, state: &State) -> Option<CrmChange> {
    let disk = &world.nodes.get(&node)?.disk;
    let list = keys::by_campaign(&tenant(), &site::CHECK.into());
    let tasks = tasks_by_index(disk, &tenant(), (&list, None), LISTED);
    let task = world.chance.pick(&tasks)?.id;
    let change = if world.chance.once_in(500) {
        let why = "sold".to_owned();
        TaskChange::Drop { task, why }
    } else {
        let at = soon(&mut world.chance, state.meta.now);
        TaskChange::Again { task, at, agent: None }
    };
    Some(CrmChange::Task(change))
}

fn change_case(world: &mut World, node: u64, state: &State) -> Option<CrmChange> {
    let disk = &world.nodes.get(&node)?.disk;
    let search = CaseSearch { lists: vec![CaseList::All], most: LISTED, look_at: LISTED, ..CaseSearch::default() };
    let cases = find_cases(disk, &tenant(), &search, |_| true).cases;
    let mut edit = CaseEdit { case: world.chance.pick(&cases)?.id, ..CaseEdit::default() };
    match world.chance.within(0, 9) {
        0..=2 => edit.state = Some(CaseState::Closed),
        3 => edit.state = Some(CaseState::Waiting),
        4 => edit.state = Some(CaseState::Open),
        5..=6 => edit.call_back = Some(soon(&mut world.chance, state.meta.now)),
        // Withdraws the callback.
        7 => edit.call_back = Some(TimeMs(0)),
        8 => edit.step = Some(CaseStepTarget::Next),
        _ => {
            let agents: Vec<&AgentId> = state.agents.values().map(|agent| &agent.id).collect();
            let agent = (*world.chance.pick(&agents)?).clone();
            edit.owner = Some(CaseOwner::Agent(agent));
        }
    }
    Some(CrmChange::Case(Box::new(CaseChange::Edit(edit))))
}

/// A customer opts out of campaign calls.
fn opt_out(world: &mut World) -> Option<CrmChange> {
    let customer = world.any_customer();
    let wish = NewOptOut { number: site::number(customer), why: "by letter".to_owned(), call: None };
    let change = CrmChange::Task(TaskChange::OptOut(vec![wish]));
    Some(change).filter(|_| world.books.may_opt_out(&world.plan))
}

/// Edits a customer's name and tier.
fn rename(world: &mut World) -> CrmChange {
    let customer = world.any_customer();
    let mut profile = site::profile(customer);
    profile.name = format!("{} {}", profile.name, world.chance.within(1, 99));
    let tiers = [None, Some("gold"), Some("vip")];
    let tier = world.chance.pick(&tiers).copied().flatten();
    profile.tier = tier.map(str::to_owned);
    CrmChange::Put { profile, expected: None }
}
