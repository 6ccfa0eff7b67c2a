//! Agentless campaigns: answering machine detection (AMD), survey quotas, A/B variants, and admission control when
//! nodes are short of media CPU.

mod outage;

use strowger_model::amd::AmdResult;
use strowger_model::call::Cause;
use strowger_model::command::{Command, NewOptOut, Observation, Reply, TaskChange, TaskReply};
use strowger_model::conversation::{
    ConversationChange, ConversationParty, InboundMessage, Medium, MessageContent, MessageId, SendResult, read,
};
use strowger_model::ids::{AccountId, BlobId, CallId, NodeId, TaskId};
use strowger_model::ivr::flow::IvrInput;
use strowger_model::operations::node_alarm::{MEDIA_CPU, MEDIA_CPU_KEY, NodeAlarm, Severity};
use strowger_model::outbound::personalisation::TaskData;
use strowger_model::outbound::response::{ResponseCounts, SurveyStatus};
use strowger_model::outbound::task::{NewTask, TaskState};
use strowger_model::site::{
    AccountSpec, CampaignSpec, ClientSpec, DiallingMode, FlowSpec, FlowStep, IvrTarget, Site, VariantSpec,
};
use strowger_model::time::TimeMs;

use crate::acd::survey::question;
use crate::harness::{World, tenant};
use crate::outbound::tasks::{
    add, change, check_counts, complete_call, customer_leg, new_task, set_outcome, start_task, task, world_with,
};

const HOUR: u64 = 3_600_000;

fn number(n: u32) -> String {
    format!("+86106234{n:04}")
}

pub fn ivr_campaign(adjust: impl FnOnce(&mut CampaignSpec)) -> World {
    world_with(|site, spec| {
        site.flows.insert(
            "poll".into(),
            FlowSpec::new(vec![question("age"), question("score"), FlowStep::Go(IvrTarget::HangUp)]),
        );
        (spec.dialling_mode, spec.content.per_minute) = (DiallingMode::Agentless, 1_200);
        spec.content.creative.flow = Some("poll".into());
        spec.content.questions = vec!["age".to_owned(), "score".to_owned()];
        adjust(spec);
    })
}

fn account() -> AccountId {
    AccountId::new(Medium::Email, "news")
}

fn email_campaign(adjust: impl FnOnce(&mut Site, &mut CampaignSpec)) -> World {
    world_with(|site, spec| {
        site.accounts.insert(account(), AccountSpec { queue: "support".into(), ..AccountSpec::new(Medium::Email) });
        (spec.dialling_mode, spec.content.per_minute) = (DiallingMode::Agentless, 1_200);
        spec.content.account = Some(account());
        spec.content.creative.text = Some("Hello {name}".to_owned());
        adjust(site, spec);
    })
}

fn try_add(world: &mut World, new: NewTask) -> Option<TaskId> {
    let Reply::Task(TaskReply::Created { task, .. }) = change(world, TaskChange::Add(new)) else {
        return None;
    };
    Some(task)
}

fn subscriber(n: u32) -> NewTask {
    let values = [("name".to_owned(), "王 {task}".to_owned()), ("email".to_owned(), format!("user{n}@example.com"))];
    NewTask { number: None, data: TaskData { appointment: None, values: values.into() }, ..new_task(&number(n)) }
}

/// Advances one second and runs a dialling round. Returns all live calls.
pub fn dial_round(world: &mut World) -> Vec<CallId> {
    world.advance(1_000);
    change(world, TaskChange::Agentless("check".into()));
    world.state(|state| state.calls.values().map(|call| call.id).collect())
}

fn answer(world: &mut World, call: CallId) {
    world.answer_leg(call, customer_leg(world, call));
}

pub fn enter_digit(world: &mut World, call: CallId, digit: &str) {
    let (leg, prompt) = (customer_leg(world, call), world.row(call).prompts);
    world.observe(call, vec![Observation::MenuAnswered { leg, prompt, answer: IvrInput::Digits(digit.to_owned()) }]);
    world.run();
}

pub fn report_amd(world: &mut World, call: CallId, result: AmdResult) {
    world.observe(call, vec![Observation::Amd { leg: customer_leg(world, call), result }]);
    world.run();
}

fn counts(world: &World) -> ResponseCounts {
    world.state(|state| state.campaigns[&(tenant(), "check".into())].responses.clone())
}

fn apply_conversation_change(world: &mut World, change: ConversationChange) -> Vec<MessageId> {
    match world.propose(Command::Conversation { tenant: tenant(), change: Box::new(change) }) {
        Reply::Conversation(reply) => reply.claimed,
        other => panic!("{other:?}"),
    }
}

fn claim(world: &mut World) -> Vec<MessageId> {
    apply_conversation_change(
        world,
        ConversationChange::Claim { account: account(), max: 64, lease_ms: HOUR, resend: false },
    )
}

#[test]
fn calls_respect_lines_rate_dnc_and_hours() {
    let mut world = ivr_campaign(|spec| (spec.content.lines, spec.content.per_minute) = (2, 60));
    let tasks = [0, 1, 2, 3].map(|n| add(&mut world, &number(n)));
    let listed = NewOptOut { number: number(0).parse().expect("a number"), reason: String::new(), call: None };
    change(&mut world, TaskChange::OptOut(vec![listed]));
    assert_eq!([(); 3].map(|()| dial_round(&mut world).len()), [1, 2, 2]);
    let call = dial_round(&mut world)[0];
    answer(&mut world, call);
    world.end_leg(call, customer_leg(&world, call), Cause::NORMAL);
    world.advance(11 * HOUR);
    assert!(dial_round(&mut world).is_empty());
    assert_eq!(tasks.map(|id| task(&world, id).state.as_str()), ["never", "done", "again", "due"]);
    assert_eq!(check_counts(&world).reached, 1);
}

#[test]
fn survey_repeats_the_question_after_invalid_input() {
    let mut world = world_with(|site, spec| {
        let mut question = question("score");
        if let FlowStep::Collect(step) = &mut question {
            (step.accept, step.tries) = (vec![(1, 5)], 2);
        }
        site.flows.insert("poll".into(), FlowSpec::new(vec![question, FlowStep::Go(IvrTarget::HangUp)]));
        spec.dialling_mode = DiallingMode::Agentless;
        spec.content.creative.flow = Some("poll".into());
        (spec.content.questions, spec.content.quota) = (vec!["score".to_owned()], Some(1));
    });
    for (n, second, stored) in [(0, "9", None), (1, "5", Some("5"))] {
        let id = add(&mut world, &number(n));
        let call = dial_round(&mut world)[0];
        answer(&mut world, call);
        enter_digit(&mut world, call, "0");
        enter_digit(&mut world, call, second);
        let answers = task(&world, id).response.answers;
        assert_eq!(answers.get("score").map(String::as_str), stored);
        assert_eq!(world.cdr(call).data.get("score"), answers.get("score"));
        assert_eq!(counts(&world).completes(), u64::from(n));
    }
}

#[test]
fn concurrent_respondents_never_overfill_a_quota() {
    let mut world = ivr_campaign(|spec| {
        (spec.content.lines, spec.content.quota) = (2, Some(2));
        spec.content.quotas.insert("age=1".to_owned(), 1);
    });
    let tasks = [0, 1, 2, 3, 4].map(|n| add(&mut world, &number(n)));
    for ages in [["1", "1"], ["1", "2"]] {
        let calls = dial_round(&mut world);
        for (call, age) in calls.iter().zip(ages) {
            answer(&mut world, *call);
            enter_digit(&mut world, *call, age);
        }
        for call in calls {
            if world.is_live(call) {
                enter_digit(&mut world, call, "5");
            }
        }
    }
    assert!(dial_round(&mut world).is_empty());
    let (complete, over) = (Some(SurveyStatus::Complete), Some(SurveyStatus::OverQuota));
    assert_eq!(tasks.map(|id| task(&world, id).response.survey), [complete, over, over, complete, None]);
    assert_eq!(task(&world, tasks[2]).response.answers.len(), 1, "screened out immediately");
    assert_eq!(["age=1", "age=2", "score=5"].map(|cell| counts(&world).cells[cell]), [1, 1, 2]);
}

#[test]
fn amd_retries_machines_and_assumes_human_on_timeout() {
    let mut world = ivr_campaign(|spec| spec.content.amd = true);
    let tasks = [0, 1].map(|n| add(&mut world, &number(n)));
    let calls = dial_round(&mut world);
    calls.iter().for_each(|call| answer(&mut world, *call));
    report_amd(&mut world, calls[0], AmdResult::Machine);
    world.advance(5_000);
    report_amd(&mut world, calls[1], AmdResult::Machine);
    assert_eq!(world.row(calls[1]).ivr().map(|ivr| ivr.prompt), Some(BlobId([30; 32])));
    let machine = task(&world, tasks[0]);
    assert_eq!(
        (machine.state, machine.is_reached, machine.note.as_str()),
        (TaskState::Retry, false, "answering machine")
    );
}

#[test]
fn reminder_is_sent_once_and_never_after_the_appointment() {
    let mut world = ivr_campaign(|spec| spec.content.remind_ms = Some(HOUR));
    let now = world.now;
    let reminder = |hours: u64| NewTask {
        data: TaskData { appointment: Some(TimeMs(now + hours * HOUR)), ..TaskData::default() },
        ..new_task(&number(0))
    };
    assert_eq!(try_add(&mut world, new_task(&number(0))), None);
    let [soon, at_night] = [2, 14].map(|hours| try_add(&mut world, reminder(hours)).expect("added"));
    assert!(dial_round(&mut world).is_empty());
    world.advance(HOUR);
    let call = dial_round(&mut world)[0];
    answer(&mut world, call);
    world.end_leg(call, customer_leg(&world, call), Cause::NORMAL);
    assert_eq!(try_add(&mut world, reminder(2)), Some(soon));
    world.advance(24 * HOUR);
    assert!(dial_round(&mut world).is_empty());
    assert_eq!(task(&world, at_night).note, "the appointment has passed");
}

#[test]
fn queued_messages_respect_hours_and_opt_outs() {
    let mut world = email_campaign(|_, _| {});
    for n in 0..30 {
        try_add(&mut world, subscriber(n)).expect("added");
    }
    (0..3).for_each(|_| drop(dial_round(&mut world)));
    assert_eq!(counts(&world).messages["queued"], 20);
    for n in [0, 29] {
        let from = ConversationParty { address: format!("User{n}@example.com"), ..ConversationParty::default() };
        apply_conversation_change(
            &mut world,
            ConversationChange::Receive(InboundMessage {
                account: account(),
                from,
                content: MessageContent::text("Stop!\n> Hello"),
                ..InboundMessage::default()
            }),
        );
    }
    assert_eq!(try_add(&mut world, subscriber(0)), None);
    world.advance(11 * HOUR);
    assert!(claim(&mut world).is_empty());
    world.advance(13 * HOUR);
    let claimed = claim(&mut world);
    let first = read::message(&world.replica.rows, claimed[0]).expect("stored");
    assert_eq!(first.content.text, "Hello 王 {task}\n\nReply STOP to opt out.");
    for id in claimed {
        apply_conversation_change(&mut world, ConversationChange::Settle(account(), id, SendResult::Sent(Vec::new())));
    }
    dial_round(&mut world);
    assert_eq!(["sent", "failed", "queued"].map(|status| counts(&world).messages[status]), [19, 1, 9]);
    assert_eq!(check_counts(&world).reached, 19);
}

#[test]
fn messages_stop_at_the_clients_spending_limit() {
    let mut world = email_campaign(|site, spec| {
        let mut client = ClientSpec::default();
        client.limits.cost_per_day = Some(250);
        site.clients.insert("acme".into(), client);
        (spec.client, spec.content.message_cost) = (Some("acme".into()), Some(100));
    });
    for n in 0..5 {
        try_add(&mut world, subscriber(n)).expect("added");
    }
    for sent in [2, 4] {
        dial_round(&mut world);
        assert_eq!(counts(&world).messages["queued"], sent);
        world.advance(24 * HOUR);
    }
}

#[test]
fn variants_follow_their_weights_and_a_corrected_outcome_counts_once() {
    let variants = [("a", 1), ("b", 3)].map(|(name, weight)| VariantSpec {
        name: name.to_owned(),
        weight,
        ..VariantSpec::default()
    });
    let mut content = CampaignSpec::default().content;
    (content.variants, content.conversion) = (variants.to_vec(), vec!["order".to_owned()]);
    let mut world = world_with(|_, spec| spec.content = content.clone());
    let id = add(&mut world, &number(0));
    let mut sample = task(&world, id);
    let assigned = content.variant_of(&sample).expect("a variant").name.clone();
    let in_control = (0..4_000).filter(|n| {
        sample.number = number(*n).parse().expect("a number");
        content.variant_of(&sample) == variants.first()
    });
    assert!((900..1_100).contains(&in_control.count()));
    let call = complete_call(&mut world);
    for (outcome, converted) in [("order", 1), ("later", 0), ("order", 1)] {
        set_outcome(&mut world, call, outcome);
        let funnel = counts(&world).variants[&assigned];
        assert_eq!((funnel.attempted, funnel.reached, funnel.converted), (1, 1, converted));
    }
}

/// Raises the media CPU alarm on every node except `spared`, and clears it on that node.
fn overload_all_but(world: &mut World, spared: Option<NodeId>) {
    let nodes: Vec<_> = world.state(|state| state.nodes.iter().map(|(id, row)| (*id, row.incarnation)).collect());
    for (node, incarnation) in nodes {
        let alarm = NodeAlarm {
            code: MEDIA_CPU.to_owned(),
            key: MEDIA_CPU_KEY.to_owned(),
            severity: Severity::Warning,
            what: String::new(),
            next: String::new(),
            since: TimeMs(0),
        };
        world.propose(Command::NodeAlarms {
            node,
            incarnation,
            alarms: Vec::from_iter((Some(node) != spared).then_some(alarm)),
        });
    }
}

#[test]
fn campaign_calls_avoid_nodes_with_a_media_cpu_alarm() {
    let (mut agentless, mut staffed) = (ivr_campaign(|_| {}), world_with(|_, _| {}));
    for world in [&mut agentless, &mut staffed] {
        let id = add(world, &number(0));
        overload_all_but(world, None);
        change(world, TaskChange::Next { agent: "amy".into(), campaign: None, is_auto_dialled: false });
        assert!(dial_round(world).is_empty());
        assert_eq!(task(world, id).state, TaskState::Due);
        overload_all_but(world, Some(NodeId(1)));
    }
    let calls = (dial_round(&mut agentless)[0], start_task(&mut staffed, "amy"));
    assert_eq!([agentless.row(calls.0).owner, staffed.row(calls.1).owner], [NodeId(1); 2]);
}

#[test]
fn continuous_dialling_does_not_block_failback() {
    use crate::harness::address;

    for addresses in [1, 2] {
        let mut world = ivr_campaign(|_| {});
        crate::cluster::zones::set_zones(&mut world);
        crate::cluster::zones::edit_site(&mut world, |site| {
            site.service_addresses.truncate(addresses);
            site.preferred_zones = [(address(1), "south".to_owned())].into();
            site.failback_ms = Some(8_000);
        });
        // Each attempt starts before the previous one ends.
        let mut ringing = Vec::new();
        for lead in 0..12 {
            add(&mut world, &number(lead));
            let mut started = dial_round(&mut world);
            started.retain(|call| !ringing.contains(call));
            for call in std::mem::replace(&mut ringing, started) {
                assert!(!world.row(call).moved);
                world.end_leg(call, customer_leg(&world, call), Cause::BUSY);
            }
            world.advance(5_000);
        }
        assert_eq!(world.state(|state| state.holder(address(1))), Some(NodeId(3)));
        assert!(!ringing.is_empty(), "the dialer continues");
    }
}

#[test]
fn only_a_contacted_lead_can_convert() {
    let mut world = ivr_campaign(|_| {});
    let lead = add(&mut world, &number(1));
    let convert = |world: &mut World| {
        change(world, TaskChange::Convert { task: lead, converted: true });
        task(world, lead).response.is_reported
    };
    assert!(!convert(&mut world));
    let call = dial_round(&mut world)[0];
    answer(&mut world, call);
    assert!(convert(&mut world));
}

#[test]
fn campaign_pauses_while_the_clock_is_wrong() {
    let mut world = email_campaign(|_, _| {});
    try_add(&mut world, subscriber(1)).expect("a task");
    dial_round(&mut world);
    let due = Some(strowger_model::time::TimeMs(world.now + 300 * HOUR));
    try_add(&mut world, NewTask { due, ..subscriber(2) }).expect("a task");
    crate::cluster::clock::boot_a_year_ahead(&mut world);
    try_add(&mut world, subscriber(3)).expect("a task");
    dial_round(&mut world);
    assert_eq!(claim(&mut world), []);
    crate::cluster::clock::step_back_a_year(&mut world);
    world.advance(strowger_model::limits::CAMPAIGN_RECHECK_MS);
    assert_eq!(claim(&mut world).len(), 1, "the queued mail");
    dial_round(&mut world);
    assert_eq!(claim(&mut world).len(), 1, "only the lead that is due");
}

#[test]
fn campaigns_prefer_the_customers_own_address() {
    use strowger_model::outbound::personalisation::campaign_email;

    let mut profile = crate::crm::customers::profile("C1", &[]);
    for (field, address) in [("dealer_email", "dealer@d.example"), ("email", "li@c.example")] {
        profile.fields.insert(field.to_owned(), address.to_owned());
        assert_eq!(campaign_email(&profile, 3).as_deref(), Some(address));
    }
    assert_eq!(campaign_email(&profile, 2).as_deref(), Some("dealer@d.example"));
}
