//! Case actions: each runs once, a failure is recorded as a failed job, and imports and restores do not trigger them
//! again.

use strowger_model::command::{Command, CrmChange, NewOptOut, Rejection, Reply, TaskChange};
use strowger_model::conversation::{
    ConversationChange, ConversationParty, InboundMessage, Medium, MessageContent, MessageId, MessageStatus, read,
};
use strowger_model::crm::case::appointment::{AppointmentChange, StationSpec};
use strowger_model::crm::case::{
    ActionResult, ActionRun, CaseAction, CaseEdit, CaseEffect, CaseOwner, CaseSpec, CaseState, CaseTrigger, NewCase,
    SlaDuration,
};
use strowger_model::ids::{AccountId, CaseId};
use strowger_model::operations::job::{Job, JobChange, JobState, JobStatus};
use strowger_model::site::{AccountSpec, CampaignSpec, DiallingMode, FlowSpec, FlowStep, IvrTarget, Site, WebhookSpec};
use strowger_model::time::TimeMs;
use strowger_state::operations::restore_commands;

use crate::cluster::clock::boot_a_year_ahead;
use crate::crm::appointments::slot;
use crate::crm::cases::{case, case_for_lee, edit, open, set_state};
use crate::crm::customers::{LEE, crm, profile, put};
use crate::harness::{World, tenant};
use crate::outbound::tasks::{check_counts, world_with};

const HOUR: u64 = 3_600_000;

fn world(actions: Vec<CaseAction>) -> World {
    world_with_campaign(actions, |_, _| {})
}

fn world_with_campaign(actions: Vec<CaseAction>, edit: impl FnOnce(&mut Site, &mut CampaignSpec)) -> World {
    let mut world = world_with(|site, campaign| {
        edit(site, campaign);
        let spec = CaseSpec {
            due: Some(SlaDuration::hours(1)),
            campaign: Some("check".into()),
            actions,
            ..CaseSpec::default()
        };
        site.records.cases.insert("repair".into(), spec);
        for medium in [Medium::Sms, Medium::Email] {
            let account = AccountSpec { queue: "support".into(), ..AccountSpec::new(medium) };
            site.accounts.insert(AccountId::new(medium, "main"), account);
        }
        site.records
            .stations
            .insert("north".to_owned(), StationSpec { remind: Some(SlaDuration::hours(2)), ..StationSpec::default() });
        site.webhooks.insert("acme".into(), WebhookSpec { client: Some("acme".into()), ..WebhookSpec::default() });
    });
    put(&mut world, profile("lee", &[LEE]));
    world
}

fn action(name: &str, on: CaseTrigger, effect: CaseEffect) -> CaseAction {
    CaseAction { name: name.to_owned(), on: Some(on), effect, ..CaseAction::default() }
}

fn sms(on: CaseTrigger, text: &str) -> CaseAction {
    CaseAction { text: text.to_owned(), ..action("sms", on, CaseEffect::Message(AccountId::new(Medium::Sms, "main"))) }
}

fn texts(world: &World, id: CaseId) -> Vec<String> {
    let text = |run: ActionRun| match run.result? {
        ActionResult::Done(message_id) => {
            Some(read::message(&world.replica.rows, MessageId::parse(&message_id)?)?.content.text)
        }
        ActionResult::Skipped(_) => None,
    };
    case(world, id).actions.into_iter().filter_map(text).collect()
}

fn job_state(world: &World, run: &ActionRun) -> Option<JobState> {
    Some(run.queue().row(&world.replica.rows, &run.item())?.status.state)
}

fn complete(world: &mut World, run: &ActionRun, order: &str) -> Reply {
    crm(world, CrmChange::CaseJob(run.queue(), run.item(), [("order".to_owned(), order.to_owned())].into()))
}

#[test]
fn response_is_stored_once_and_starts_the_next_action() {
    let next = CaseAction { on: None, after: Some("order".to_owned()), ..sms(CaseTrigger::Opened, "Order {order}") };
    let mut world = world(vec![action("order", CaseTrigger::Opened, CaseEffect::Webhook("erp".into())), next]);
    let id = open(&mut world, case_for_lee("repair"));
    let run = case(&world, id).actions.remove(0);
    assert_eq!(job_state(&world, &run), Some(JobState::Pending));
    assert_eq!(complete(&mut world, &run, "7"), Reply::Done);
    // A late status report arrives from a former leader.
    let late = JobStatus::new(Job::new(run.item(), id), JobState::Retrying, "timeout");
    world.propose(Command::Jobs(run.queue(), JobChange::Record(late)));
    assert_eq!(complete(&mut world, &run, "8"), Reply::Refused(Rejection::Stale));
    assert_eq!(texts(&world, id), ["Order 7"]);
    assert_eq!(job_state(&world, &run), None);
}

#[test]
fn failed_action_is_dead_lettered_until_case_changes() {
    let mut world = world(vec![sms(CaseTrigger::Opened, "Part {part}")]);
    let ids = [(); 2].map(|()| open(&mut world, case_for_lee("repair")));
    let [run, other] = ids.map(|id| case(&world, id).actions.remove(0));
    assert_eq!(job_state(&world, &run), Some(JobState::Failed));
    let fields = [("part".to_owned(), "pump".to_owned())].into();
    edit(&mut world, CaseEdit { case: ids[0], fields, ..CaseEdit::default() });
    assert_eq!(job_state(&world, &run), Some(JobState::Pending));
    complete(&mut world, &run, "");
    assert_eq!(texts(&world, ids[0]), ["Part pump"]);
    crm(&mut world, CrmChange::DeleteCase { case: ids[1] });
    assert_eq!(job_state(&world, &other), None);
}

#[test]
fn imported_case_skips_only_its_opening_actions() {
    let owner = CaseOwner::Agent("bob".into());
    let mut world = world(vec![
        sms(CaseTrigger::Opened, "Hello"),
        action("escalate", CaseTrigger::Overdue, CaseEffect::Assign(owner.clone())),
    ]);
    let id = open(&mut world, NewCase { skip_actions: true, ..case_for_lee("repair") });
    assert!(case(&world, id).actions.is_empty());
    world.advance(3 * HOUR);
    let case = case(&world, id);
    assert_eq!((case.actions.len(), case.content.owner), (1, Some(owner)));
}

#[test]
fn restore_does_not_repeat_actions() {
    let mut world = world(vec![
        action("order", CaseTrigger::Opened, CaseEffect::Webhook("erp".into())),
        sms(CaseTrigger::Overdue, "Sorry"),
    ]);
    let missed = open(&mut world, case_for_lee("repair"));
    let due = Some(TimeMs(world.now + 3 * HOUR));
    let later = open(&mut world, NewCase { due, ..case_for_lee("repair") });
    for command in restore_commands(TimeMs(world.now + 2 * HOUR)) {
        world.propose(command);
    }
    world.node_up(1, 2);
    world.advance(4 * HOUR);
    let states: Vec<_> = case(&world, missed).actions.iter().map(|run| job_state(&world, run)).collect();
    assert_eq!(states, [Some(JobState::Unknown); 2]);
    assert_eq!(texts(&world, later), ["Sorry"]);
}

#[test]
fn actions_without_recipient_or_for_another_client_are_skipped() {
    let mut world = world(vec![
        sms(CaseTrigger::Opened, "Hello"),
        action("post", CaseTrigger::Opened, CaseEffect::Webhook("acme".into())),
    ]);
    let id = open(&mut world, NewCase::new("repair".into()));
    let runs = case(&world, id).actions;
    assert_eq!(runs.iter().filter(|run| matches!(run.result, Some(ActionResult::Skipped(_)))).count(), 2, "{runs:?}");
}

#[test]
fn closing_ends_the_callback_but_not_the_survey_task() {
    let mut world = world(vec![action("survey", CaseTrigger::Closed, CaseEffect::Task("check".into()))]);
    let call_back = Some(TimeMs(world.now + HOUR));
    let id = open(&mut world, NewCase { call_back, ..case_for_lee("repair") });
    for _ in 0..2 {
        set_state(&mut world, id, CaseState::Closed);
    }
    assert_eq!(case(&world, id).actions.len(), 1);
    assert_eq!(check_counts(&world).remaining(), 1);
}

#[test]
fn cases_closed_together_get_one_survey_call() {
    let survey = action("survey", CaseTrigger::Closed, CaseEffect::Task("check".into()));
    let mut world = world_with_campaign(vec![survey], |site, campaign| {
        site.flows.insert("survey".into(), FlowSpec::new(vec![FlowStep::Go(IvrTarget::HangUp)]));
        (campaign.dialling_mode, campaign.content.creative.flow) = (DiallingMode::Agentless, Some("survey".into()));
    });
    for id in [(); 2].map(|()| open(&mut world, case_for_lee("repair"))) {
        set_state(&mut world, id, CaseState::Closed);
    }
    assert_eq!(check_counts(&world).remaining(), 1);
}

#[test]
fn sms_is_skipped_if_another_of_the_customers_numbers_is_listed() {
    let (mut world, other) = (world(vec![sms(CaseTrigger::Opened, "Hello")]), "+861062340009");
    put(&mut world, profile("lee", &[LEE, other]));
    let request = NewOptOut { number: other.parse().expect("a number"), reason: String::new(), call: None };
    crm(&mut world, CrmChange::Task(TaskChange::OptOut(vec![request])));
    let id = open(&mut world, case_for_lee("repair"));
    let result = case(&world, id).actions.remove(0).result;
    assert!(matches!(&result, Some(ActionResult::Skipped(reason)) if reason.contains("DNC")), "{result:?}");
}

#[test]
fn emails_go_to_the_customer_or_a_valid_third_party() {
    let email = |name: &str, to: Option<&str>| CaseAction {
        to: to.map(str::to_owned),
        subject: "Repair\n{id}".to_owned(),
        text: "It is {state}.".to_owned(),
        ..action(name, CaseTrigger::Opened, CaseEffect::Message(AccountId::new(Medium::Email, "main")))
    };
    let mut world = world(vec![
        email("customer", None),
        email("dealer", Some("Dealer@example.com")),
        email("invalid", Some("{id}")),
    ]);
    let mut lee = profile("lee", &[LEE]);
    lee.fields.insert("email".to_owned(), "lee@example.com".to_owned());
    put(&mut world, lee);
    let id = open(&mut world, case_for_lee("repair"));
    let runs = case(&world, id).actions;
    for (run, address) in runs.iter().zip(["lee@example.com", "dealer@example.com"]) {
        let Some(ActionResult::Done(message_id)) = &run.result else { panic!("{run:?}") };
        let message = MessageId::parse(message_id).expect("a message");
        let row = read::conversation(&world.replica.rows, message.conversation).expect("stored");
        assert_eq!(row.party.address, address);
        assert_eq!(row.subject, format!("Repair {id}"));
        assert_eq!(row.customer, Some("lee".into()));
    }
    assert_eq!(texts(&world, id), ["It is open."; 2]);
    assert_eq!(job_state(&world, &runs[2]), Some(JobState::Failed));
}

#[test]
fn rescheduling_cancels_the_reminder_task() {
    let trigger = CaseTrigger::AppointmentReminder;
    let direct = action("call", trigger, CaseEffect::Task("check".into()));
    let chained = CaseAction { on: None, after: Some("sms".to_owned()), ..direct.clone() };
    for call in [direct, chained] {
        let mut world = world(vec![sms(trigger, "See you"), call]);
        let (id, now) = (open(&mut world, case_for_lee("repair")), world.now);
        for (change, hours) in [
            (AppointmentChange::Book(slot(now + 3 * HOUR)), 1),
            (AppointmentChange::Reschedule(slot(now + 5 * HOUR)), 2),
            (AppointmentChange::Cancel, 0),
        ] {
            crm(&mut world, CrmChange::Appointment(id, change));
            assert_eq!(check_counts(&world).remaining(), 0);
            world.advance(hours * HOUR);
            assert_eq!(check_counts(&world).remaining() == 1, hours > 0);
        }
    }
}

#[test]
fn clock_jump_holds_outbound_actions_until_confirmed() {
    let mut world = world(vec![
        sms(CaseTrigger::Overdue, "Sorry"),
        action("post", CaseTrigger::Overdue, CaseEffect::Webhook("erp".into())),
        action("escalate", CaseTrigger::Overdue, CaseEffect::Assign(CaseOwner::Agent("bob".into()))),
    ]);
    let missed = open(&mut world, case_for_lee("repair"));
    boot_a_year_ahead(&mut world);
    world.advance(2 * HOUR);
    world.propose(Command::ConfirmDate(TimeMs(world.now)));
    let due = Some(TimeMs(world.now + HOUR));
    let later = open(&mut world, NewCase { due, ..case_for_lee("repair") });
    world.advance(2 * HOUR);
    let runs = case(&world, missed).actions;
    let states: Vec<_> = runs.iter().map(|run| job_state(&world, run)).collect();
    assert_eq!(states, [Some(JobState::Unknown), Some(JobState::Unknown), None]);
    assert!(texts(&world, missed).is_empty());
    assert_eq!(texts(&world, later), ["Sorry"]);
}

#[test]
fn once_per_repeats_an_action_only_for_a_new_value() {
    let mut world = world(vec![CaseAction {
        once_per: Some("{part}".to_owned()),
        ..action("order", CaseTrigger::Waiting, CaseEffect::Webhook("erp".into()))
    }]);
    let id = open(&mut world, case_for_lee("repair"));
    let trigger = |world: &mut World, part: &str| {
        let fields = [("part".to_owned(), part.to_owned())].into();
        edit(world, CaseEdit { case: id, fields, ..CaseEdit::default() });
        set_state(world, id, CaseState::Waiting);
        set_state(world, id, CaseState::Open);
        case(world, id).actions.pop().filter(|run| job_state(world, run).is_some())
    };
    let is_obsolete = |world: &World, run: &ActionRun| {
        let site = world.state(|state| state.first_site().expect("a site").site.clone());
        let action = site.case_actions().next().expect("an action");
        action.obsolete_reason(&world.replica.rows, (&site, &case(world, id)), &run.item()).is_some()
    };
    let [typo, run] = ["typo", "pump"].map(|part| trigger(&mut world, part).expect("a job"));
    assert!(is_obsolete(&world, &typo) && !is_obsolete(&world, &run));
    assert_eq!(trigger(&mut world, "pump"), None);
    assert_eq!(complete(&mut world, &run, "7"), Reply::Done);
    assert_eq!(trigger(&mut world, "pump"), None);
    let run = trigger(&mut world, "seal").expect("a job");
    set_state(&mut world, id, CaseState::Closed);
    assert!(is_obsolete(&world, &run));
}

#[test]
fn delayed_confirmation_is_sent_only_for_the_current_booking() {
    use AppointmentChange::{Book, Cancel, Reschedule};
    use MessageStatus::{Failed, Sending};

    let mut world = world(vec![sms(CaseTrigger::Booked, "Booked")]);
    let (id, at) = (open(&mut world, case_for_lee("repair")), world.now + 5 * HOUR);
    for change in [Book(slot(at)), Cancel, Book(slot(at)), Reschedule(slot(at + HOUR))] {
        crm(&mut world, CrmChange::Appointment(id, change));
    }
    let change = ConversationChange::Claim {
        account: AccountId::new(Medium::Sms, "main"),
        max: 9,
        lease_ms: HOUR,
        resend: false,
    };
    world.propose(Command::Conversation { tenant: tenant(), change: Box::new(change) });
    let status = |run: ActionRun| match run.result? {
        ActionResult::Done(message_id) => {
            Some(read::message(&world.replica.rows, MessageId::parse(&message_id)?)?.status)
        }
        ActionResult::Skipped(_) => None,
    };
    let statuses: Vec<_> = case(&world, id).actions.into_iter().filter_map(status).collect();
    assert_eq!(statuses, [Failed, Failed, Sending]);
}

#[test]
fn task_is_cancelled_when_its_trigger_no_longer_applies() {
    let task = |name, on| action(name, on, CaseEffect::Task("check".into()));
    let mut world = world(vec![task("survey", CaseTrigger::Closed), task("rebook", CaseTrigger::NoShow)]);
    let id = open(&mut world, case_for_lee("repair"));
    for (state, tasks) in [(CaseState::Closed, 1), (CaseState::Open, 0)] {
        set_state(&mut world, id, state);
        assert_eq!(check_counts(&world).remaining(), tasks);
    }
    let book = |hours| AppointmentChange::Book(slot(world.now + hours * HOUR));
    let changes = [
        (book(1), 0),
        (AppointmentChange::NoShow, 1),
        (book(3), 0),
        (AppointmentChange::NoShow, 1),
        (AppointmentChange::Complete, 0),
    ];
    for (change, tasks) in changes {
        crm(&mut world, CrmChange::Appointment(id, change));
        assert_eq!(check_counts(&world).remaining(), tasks);
        world.advance(HOUR);
    }
}

#[test]
fn changing_case_customer_sends_sms_to_the_new_customers_mobile() {
    let mut world = world(vec![
        action("call", CaseTrigger::Opened, CaseEffect::Task("check".into())),
        sms(CaseTrigger::Waiting, "{number}"),
    ]);
    put(&mut world, profile("kim", &["+493062340001", "+4915162340002"]));
    let id = open(&mut world, NewCase { number: LEE.parse().ok(), ..case_for_lee("repair") });
    assert_eq!(check_counts(&world).remaining(), 1);
    edit(
        &mut world,
        CaseEdit { case: id, customer: Some("kim".into()), state: Some(CaseState::Waiting), ..CaseEdit::default() },
    );
    assert_eq!(check_counts(&world).remaining(), 0);
    assert_eq!(texts(&world, id), ["+493062340001"]);
    let account = AccountId::new(Medium::Sms, "main");
    assert!(read::latest(&world.replica.rows, &tenant(), &account, "+4915162340002").is_some());
}

#[test]
fn third_party_reply_is_not_linked_to_the_customer() {
    let (technician, account) = ("+4915162340009", AccountId::new(Medium::Sms, "main"));
    let mut world =
        world(vec![CaseAction { to: Some(technician.to_owned()), ..sms(CaseTrigger::Opened, "Visit {name}") }]);
    open(&mut world, case_for_lee("repair"));
    let from = ConversationParty { address: technician.to_owned(), name: String::new(), claimed: String::new() };
    let reply = InboundMessage {
        account: account.clone(),
        from,
        content: MessageContent::text("I am off sick"),
        ..InboundMessage::default()
    };
    world.propose(Command::Conversation { tenant: tenant(), change: Box::new(ConversationChange::Receive(reply)) });
    let id = open(&mut world, case_for_lee("repair"));
    assert_eq!(texts(&world, id).len(), 1);
    let row = read::latest(&world.replica.rows, &tenant(), &account, technician).expect("the reply");
    assert_eq!((row.customer, row.case, row.messages), (None, None, 1));
}
