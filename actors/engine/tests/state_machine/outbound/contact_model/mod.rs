//! Compares the engine with a naive model of the contact rules, on random histories of two clients who share numbers.
//!
//! After each step, both must have the same leads, statuses, sales and DNC entries. Each round of dialling must call
//! exactly the leads that the model allows. The patches in `tests/sim/bugs/` that break `contact-model` show that the
//! comparison is effective.

mod model;

use std::collections::{BTreeMap, BTreeSet};

use proptest::prelude::*;
use proptest::test_runner::{Config, RngAlgorithm, TestRng, TestRunner};
use strowger_model::call::Cause;
use strowger_model::command::{
    Command, CrmChange, Dial, LeadAction, LeadBatch, ListChange, NewLead, Rejection, Reply, TaskChange, TaskReply,
};
use strowger_model::crm::Profile;
use strowger_model::crm::customer::customers_by_number;
use strowger_model::encoding::decode_row;
use strowger_model::ids::{CallId, CustomerId};
use strowger_model::limits::{CAMPAIGN_RECHECK_MS, DAY_MS, LIST_STEP_MS, TASK_RETRY_MS};
use strowger_model::number::E164;
use strowger_model::outbound::lead::LeadClosure;
use strowger_model::outbound::list::read_lists;
use strowger_model::outbound::task::{OptOut, Task, TaskState};
use strowger_model::ports::{RowsRead, Table};

use self::model::{ATTEMPTS, Client, List, Model, Number, Outcome, Row, Status};
use crate::crm::customers::{crm, profile, put};
use crate::crm::erasure::{erasure_id, finish_erasure, request_erasure};
use crate::harness::{START_MS, World, tenant};
use crate::outbound::contact_rules::{CAMPAIGNS, CLIENTS, HOTLINES, account, two_clients, undo_last_import};
use crate::outbound::lead_lists::{number, recycle, settings_change};
use crate::outbound::tasks::{answer_agent_leg, change, customer_leg, set_outcome};

const ACCOUNTS: u32 = 4;
/// An account moves to the next home number at most this often, and never back.
const MOVES: u32 = 3;
/// Home numbers, the mobiles of the even accounts, and a work number that only customers have.
const NUMBERS: [Number; 8] = [0, 1, 2, 3, 4, 100, 102, 200];
/// Longer than a round of dialling, so that no lead is due twice in one.
const ROUND_MS: u64 = (ACCOUNTS as u64 + 2) * TASK_RETRY_MS;
/// The daily calling hours of the test campaigns.
const CALLING_MS: u64 = 10 * 3_600_000;

#[derive(Clone, Debug)]
enum Step {
    /// Each row is an account, whether its number has changed, and its status.
    Import {
        client: Client,
        list: List,
        rows: Vec<(u32, bool, LeadAction)>,
        is_undone: bool,
    },
    AddCustomer(Client, Number),
    Merge(Client, Number, Number),
    /// A returned call, or a manual one without a client. The agent may first choose a sale by mistake.
    Contact {
        client: Option<Client>,
        number: Number,
        outcome: Outcome,
        is_corrected: bool,
    },
    /// A round of dialling, with the result of each account's call.
    Round([Option<Outcome>; ACCOUNTS as usize]),
    Erase(Client, Number),
    Recycle(Client, List),
    Pause(Client, List, bool),
    DeleteList(Client, List),
}

fn step() -> impl Strategy<Value = Step> {
    let (client, list) = (0..CLIENTS.len(), prop::sample::select(&["monday", "tuesday"][..]));
    let (number, place) = (prop::sample::select(&NUMBERS[..]), (client.clone(), list));
    let outcome = || prop_oneof![2 => Just(Outcome::Sale), 1 => Just(Outcome::DoNotCall), 1 => Just(Outcome::Question)];
    let action =
        prop_oneof![20 => Just(LeadAction::Dial), 2 => Just(LeadAction::Finish), 1 => Just(LeadAction::DoNotCall)];
    let rows = prop::collection::vec((0..ACCOUNTS, prop::bool::weighted(0.25), action), 1..5);
    let contact = (prop::option::weighted(0.7, client.clone()), number.clone(), outcome(), prop::bool::weighted(0.3));
    prop_oneof![
        8 => (place.clone(), rows, prop::bool::weighted(0.2))
            .prop_map(|((client, list), rows, is_undone)| Step::Import { client, list, rows, is_undone }),
        2 => (client.clone(), number.clone()).prop_map(|(client, number)| Step::AddCustomer(client, number)),
        2 => (client.clone(), number.clone(), number.clone()).prop_map(|(client, a, b)| Step::Merge(client, a, b)),
        4 => contact
            .prop_map(|(client, number, outcome, is_corrected)| Step::Contact { client, number, outcome, is_corrected }),
        5 => prop::array::uniform(prop::option::weighted(0.2, outcome())).prop_map(Step::Round),
        1 => (client, number).prop_map(|(client, number)| Step::Erase(client, number)),
        2 => place.clone().prop_map(|(client, list)| Step::Recycle(client, list)),
        1 => (place.clone(), any::<bool>()).prop_map(|((client, list), on)| Step::Pause(client, list, on)),
        1 => place.prop_map(|(client, list)| Step::DeleteList(client, list)),
    ]
}

fn short(number: E164) -> Number {
    number.to_string()[9..].parse().expect("a test number")
}

fn status(task: &Task) -> Status {
    match task.state {
        TaskState::DoNotCall => Status::DoNotCall,
        _ if task.state.is_open() => Status::Open,
        _ if !task.is_finished() => Status::Withdrawn,
        _ if task.is_reached || task.lead.closed == Some(LeadClosure::FileStatus) => Status::Finished,
        _ => Status::Exhausted,
    }
}

struct History {
    world: World,
    model: Model,
    /// How often each client's account has moved.
    moves: BTreeMap<(Client, u32), u32>,
    /// Makes run and customer IDs unique.
    serial: u64,
}

impl History {
    fn run(has_own_dnc: [bool; 2], steps: Vec<Step>) {
        let world = two_clients(has_own_dnc, |spec| (spec.attempts, spec.pause_ms) = (ATTEMPTS, ROUND_MS));
        let mut model = Model::default();
        model.has_own_dnc = has_own_dnc;
        let mut history = Self { world, model, moves: BTreeMap::new(), serial: 0 };
        for step in steps.into_iter().chain([Step::Round(Default::default())]) {
            history.serial += 1;
            history.apply(step);
            history.world.advance(3 * LIST_STEP_MS);
            history.compare();
        }
    }

    fn apply(&mut self, step: Step) {
        match step {
            Step::Import { client, list, rows, is_undone } => self.import((client, list), &rows, is_undone),
            Step::AddCustomer(client, number) => drop(self.customer(client, number)),
            Step::Merge(client, from, into) => {
                let [from, into] = [from, into].map(|number| self.customer(client, number));
                if from != into {
                    let reply = crm(&mut self.world, CrmChange::Merge(from.1, into.1));
                    assert!(matches!(reply, Reply::Customer { .. }), "{reply:?}");
                    self.model.merge(from.0, into.0);
                }
            }
            Step::Contact { client, number, outcome, is_corrected } => {
                let call = self.talk(client, number);
                if is_corrected {
                    self.choose(call, Outcome::Sale);
                }
                self.choose(call, outcome);
                let linked = self.linked_customer(call, client, number);
                self.model.contact(client, (number, linked), outcome);
                self.world.advance(CAMPAIGN_RECHECK_MS);
            }
            Step::Round(outcomes) => self.dial_round(outcomes),
            Step::Erase(client, number) => self.erase(client, number),
            Step::Recycle(client, list) => {
                self.change_list(client, list, recycle("busy"));
                self.model.recycle(client, list);
            }
            Step::Pause(client, list, on) => {
                self.model.paused.remove(&(client, list));
                if self.change_list(client, list, settings_change(|list| list.is_paused = Some(on))) && on {
                    self.model.paused.insert((client, list));
                }
            }
            Step::DeleteList(client, list) => {
                self.change_list(client, list, ListChange::Delete);
                self.model.delete_list(client, list);
            }
        }
    }

    /// An import that is undone at once never reaches the model.
    fn import(&mut self, (client, list): (Client, List), rows: &[(u32, bool, LeadAction)], is_undone: bool) {
        let dnc_list = self.model.dnc_list(Some(client)).map(|client| CLIENTS[client].into());
        let mut batch = LeadBatch {
            run: Some(self.serial),
            dnc_list,
            ..LeadBatch::new(CAMPAIGNS[client].into(), list, Vec::new())
        };
        let mut import = |row: &Row, history: &mut Self| {
            batch.leads = vec![NewLead { action: row.action, ..account(row.account, &row.numbers) }];
            let reply = change(&mut history.world, TaskChange::Import(batch.clone()));
            assert!(
                matches!(&reply, Reply::Task(TaskReply::Imported(report)) if report.refused.is_empty()),
                "{reply:?}"
            );
        };
        for &(account, has_moved, action) in rows {
            let moves = self.moves.entry((client, account)).or_default();
            *moves = (*moves + u32::from(has_moved)).min(MOVES);
            let mobile = (account % 2 == 0).then_some(100 + account);
            let row = Row { account, numbers: [account / 2 + *moves].into_iter().chain(mobile).collect(), action };
            import(&row, self);
            if !is_undone {
                self.model.import(client, list, &row);
                self.compare();
            }
        }
        if is_undone {
            undo_last_import(&mut self.world, CAMPAIGNS[client]);
        }
    }

    /// The model's index and the engine's ID of the customer at a number, who is added if necessary.
    fn customer(&mut self, client: Client, at: Number) -> (usize, CustomerId) {
        let owner = Some(CLIENTS[client].into());
        if self.model.customer(client, at).is_none() {
            let new = profile(&format!("c{}-{at}", self.serial), &[&number(at).to_string()]);
            let reply = put(&mut self.world, Profile { client: owner.clone(), ..new });
            assert!(matches!(reply, Reply::Customer { .. }), "{reply:?}");
            self.model.customers.push((client, [at].into()));
        }
        let mut found = customers_by_number(&self.world.replica.rows, &tenant(), number(at)).into_iter();
        let stored = found.find(|customer| customer.profile.client == owner).expect("a customer");
        (self.model.customer(client, at).expect("a customer"), stored.profile.id)
    }

    fn talk(&mut self, client: Option<Client>, at: Number) -> CallId {
        let (world, text) = (&mut self.world, number(at).to_string());
        world.register("1001", "desk", 3_600);
        let Some(client) = client else {
            let request = Dial { called: Some(number(at)), ..Dial::new("1001".into(), format!("0{text}")) };
            let reply = world.propose(Command::Dial { id: String::new(), tenant: tenant(), request });
            let Reply::Call { call, .. } = reply else { panic!("{reply:?}") };
            world.run();
            self.finish_outbound(call, true);
            return call;
        };
        let call = world.call(&text, HOTLINES[client]);
        world.agent_answers(call);
        world.caller_hangs_up(call);
        call
    }

    /// The customer that the agent was shown. A manual call may show either client's, but a client's call only its own.
    fn linked_customer(&mut self, call: CallId, client: Option<Client>, at: Number) -> Option<usize> {
        let owners = client.map_or(0..=1, |client| client..=client);
        let owners = Vec::from_iter(owners.filter(|owner| self.model.customer(*owner, at).is_some()));
        let candidates = Vec::from_iter(owners.into_iter().map(|owner| self.customer(owner, at)));
        let Some(linked) = self.world.cdr(call).customer else {
            assert!(candidates.len() != 1, "{candidates:?} is not linked");
            return None;
        };
        Some(candidates.iter().find(|(_, id)| *id == linked).expect("a customer in scope").0)
    }

    fn finish_outbound(&mut self, call: CallId, is_answered: bool) {
        answer_agent_leg(&mut self.world, call, "1001");
        let leg = customer_leg(&self.world, call);
        if is_answered {
            self.world.answer_leg(call, leg);
        }
        self.world.end_leg(call, leg, if is_answered { Cause::NORMAL } else { Cause::BUSY });
    }

    fn choose(&mut self, call: CallId, outcome: Outcome) {
        let name = match outcome {
            Outcome::Sale => "order",
            Outcome::DoNotCall => "do not call",
            Outcome::Question => "question",
        };
        set_outcome(&mut self.world, call, name);
    }

    fn dial_round(&mut self, outcomes: [Option<Outcome>; ACCOUNTS as usize]) {
        self.world.advance(ROUND_MS);
        let time_of_day = (self.world.now - START_MS) % DAY_MS;
        if time_of_day + ROUND_MS > CALLING_MS {
            self.world.advance(DAY_MS - time_of_day);
        }
        self.world.register("1001", "desk", 3_600);
        let mut called: BTreeMap<usize, (u64, Number)> = BTreeMap::new();
        // Each pass reaches at least one more account of a household.
        for _ in 0..=ACCOUNTS {
            for campaign in CAMPAIGNS {
                while let Some((index, call, callee)) = self.start_next(campaign) {
                    let (lead, now) = (&self.model.leads[index], self.world.now);
                    assert!(self.model.is_callable(lead) && lead.numbers.contains(&callee), "{callee} for {lead:?}");
                    let mut recent = called.iter().filter(|(_, (at, _))| now - at < TASK_RETRY_MS);
                    let rang_household = recent.any(|(other, (_, number))| {
                        self.model.leads[*other].client == lead.client && *number == callee
                    });
                    assert!(!rang_household && called.insert(index, (now, callee)).is_none(), "{callee} rang again");
                    let (client, outcome) = (lead.client, outcomes[lead.account as usize]);
                    self.finish_outbound(call, outcome.is_some());
                    if self.world.cdr(call).customer.is_some() {
                        self.linked_customer(call, Some(client), callee);
                    }
                    outcome.into_iter().for_each(|outcome| self.choose(call, outcome));
                    self.model.dial(index, outcome);
                    self.compare();
                }
            }
            self.world.advance(TASK_RETRY_MS);
        }
        for (index, lead) in self.model.leads.iter().enumerate() {
            assert!(called.contains_key(&index) || !self.model.is_callable(lead), "not called: {lead:?}");
        }
    }

    fn start_next(&mut self, campaign: &str) -> Option<(usize, CallId, Number)> {
        let next = TaskChange::Next { agent: "amy".into(), campaign: Some(campaign.into()), is_auto_dialled: false };
        match change(&mut self.world, next) {
            Reply::Task(TaskReply::Started { task, call }) => {
                let (index, task) = self.tasks().into_iter().enumerate().find(|(_, other)| other.id == task)?;
                Some((index, call, short(task.attempts.last()?.number)))
            }
            Reply::Refused(Rejection::NoTaskDue(_)) => None,
            other => panic!("{other:?}"),
        }
    }

    fn erase(&mut self, client: Client, at: Number) {
        let owner = [client, 1 - client].into_iter().find(|owner| self.model.customer(*owner, at).is_some());
        let (reply, numbers) = match owner.map(|owner| self.customer(owner, at)) {
            Some((index, id)) => {
                (request_erasure(&mut self.world, Some(id.as_str()), None), self.model.customers[index].1.clone())
            }
            None => (request_erasure(&mut self.world, None, Some(&number(at).to_string())), [at].into()),
        };
        finish_erasure(&mut self.world, erasure_id(reply));
        self.model.erase(owner, &numbers);
    }

    /// Returns false if there is no such list.
    fn change_list(&mut self, client: Client, name: List, operation: ListChange) -> bool {
        let lists = read_lists(&self.world.replica.rows, &tenant(), &CAMPAIGNS[client].into());
        let Some(list) = lists.iter().find(|list| list.name == name) else { return false };
        let request = TaskChange::ChangeList { campaign: list.campaign.clone(), list: list.id, change: operation };
        assert_eq!(change(&mut self.world, request), Reply::Done);
        true
    }

    fn tasks(&self) -> Vec<Task> {
        let rows = self.world.replica.rows.scan(Table::Task, &[], None, usize::MAX);
        let mut tasks = Vec::from_iter(rows.iter().map(|(_, row)| decode_row::<Task>(row).expect("a task")));
        tasks.sort_by_key(|task| task.id);
        tasks
    }

    fn compare(&mut self) {
        let entries = self.world.replica.rows.scan(Table::OptOut, &[], None, usize::MAX);
        let entries = entries.iter().map(|(_, row)| decode_row::<OptOut>(row).expect("an entry"));
        let list = |entry: &OptOut| CLIENTS.iter().position(|name| entry.client == Some((*name).into()));
        assert_eq!(BTreeSet::from_iter(entries.map(|entry| (list(&entry), short(entry.number)))), self.model.dnc);
        let tasks = self.tasks();
        assert_eq!(tasks.len(), self.model.leads.len(), "{:?}", self.model.leads);
        for (index, task) in tasks.iter().enumerate() {
            let is_blocked = self.model.is_blocked(&self.model.leads[index]);
            let lead = &mut self.model.leads[index];
            // The engine may close a blocked lead at any time before it would be dialled.
            if is_blocked && task.state == TaskState::DoNotCall {
                lead.status = Status::DoNotCall;
            }
            let known = BTreeSet::from_iter(task.known_numbers().into_iter().map(short));
            assert_eq!(
                (task.campaign.as_str(), status(task), task.is_converted(), &known),
                (CAMPAIGNS[lead.client], lead.status, lead.is_sold, &lead.known),
                "{lead:?}"
            );
        }
    }
}

fn compare_histories(cases: u32, seed: u8) {
    let config = Config { cases, failure_persistence: None, max_shrink_time: 30_000, ..Config::default() };
    let mut runner = TestRunner::new_with_rng(config, TestRng::from_seed(RngAlgorithm::ChaCha, &[seed; 32]));
    let histories = (any::<[bool; 2]>(), prop::collection::vec(step(), 1..30));
    let result = runner.run(&histories, |(has_own_dnc, steps)| {
        History::run(has_own_dnc, steps);
        Ok(())
    });
    assert!(result.is_ok(), "{result:?}");
}

#[test]
fn engine_agrees_with_the_model() {
    compare_histories(25, 0);
}

#[test]
#[ignore = "make test-long PART=core"]
fn engine_agrees_with_the_model_on_ten_thousand_histories() {
    std::thread::scope(|scope| {
        for seed in 1..=4 {
            scope.spawn(move || compare_histories(2_500, seed));
        }
    });
}
