//! Leads that agents capture during a call, and FAQ usage counts.

use std::collections::BTreeMap;

use strowger_model::command::{CrmChange, Rejection, Reply};
use strowger_model::crm::customer::customers_by_number;
use strowger_model::crm::lead::{LeadInput, id_for_call, kind, lead_for_call, leads_due};
use strowger_model::crm::record::read_record;
use strowger_model::desktop::faq::read_faq_usage;
use strowger_model::ids::{AgentId, CallId, ClientName, CustomerId, QueueName, RecordId};
use strowger_model::limits::{DAY_MS, FAQ_KEPT_MS};
use strowger_model::site::ClientSpec;
use strowger_model::time::TimeMs;

use crate::crm::cases::{house, world};
use crate::crm::customers::{LEE, crm};
use crate::harness::{World, refusal, tenant};

/// Sets one field of the call's lead as `agent`.
fn write(world: &mut World, call: CallId, agent: &str, text: (&str, &str)) -> Reply {
    let lead =
        LeadInput { call, agent: Some(AgentId::from(agent)), fields: [(text.0.to_owned(), text.1.to_owned())].into() };
    crm(world, CrmChange::Lead(Box::new(lead)))
}

fn texts(world: &World, call: CallId) -> Option<BTreeMap<String, String>> {
    let record = read_record(&world.copy.rows, &tenant(), &kind(), &id_for_call(call))?;
    assert_eq!(record.content.customer, Some("lee".into()));
    Some(record.content.fields)
}

#[test]
fn a_lead_grows_in_the_talk_and_goes_with_its_last_word() {
    let mut world = world(house());
    let call = world.call(LEE, "4008");
    world.agent_answers(call);
    let reply = write(&mut world, call, "amy", ("owner", "amy"));
    assert!(matches!(refusal(&reply), Rejection::Conflict(_)), "{reply:?}");
    assert_eq!(write(&mut world, call, "amy", ("interest", "warm")), Reply::Done);
    let reply = write(&mut world, call, "bob", ("interest", "hot"));
    assert!(matches!(refusal(&reply), Rejection::NotFound(_)), "{reply:?}");
    let reply = write(&mut world, call, "amy", ("interest", "boiling"));
    assert!(matches!(refusal(&reply), Rejection::Conflict(_)), "{reply:?}");
    world.leaves(call);
    assert_eq!(write(&mut world, call, "amy", ("note", "in May")), Reply::Done);
    let wanted = [("interest", "warm"), ("note", "in May"), ("source", "call"), ("stage", "new")];
    let wanted = wanted.map(|(name, text)| (name.to_owned(), text.to_owned()));
    assert_eq!(texts(&world, call), Some(wanted.into()));
    for name in ["interest", "note"] {
        assert_eq!(write(&mut world, call, "amy", (name, "")), Reply::Done);
    }
    assert_eq!(texts(&world, call), None);
}

#[test]
fn a_lead_makes_a_customer_of_an_unknown_caller() {
    let mut world = world(house());
    let call = world.call("+8613800138000", "4008");
    world.agent_answers(call);
    for text in [("interest", "warm"), ("note", "in May")] {
        assert_eq!(write(&mut world, call, "amy", text), Reply::Done);
    }
    let number = "+8613800138000".parse().expect("a number");
    let known = customers_by_number(&world.copy.rows, &tenant(), number);
    let [customer] = known.as_slice() else {
        panic!("expected one customer with this number: {known:?}");
    };
    let id = Some(customer.profile.id.clone());
    let lead = read_record(&world.copy.rows, &tenant(), &kind(), &id_for_call(call));
    let lead = lead.expect("a lead").content;
    assert_eq!((&lead.customer, &world.row(call).customer), (&id, &id));
    assert_eq!(lead.fields["note"], "in May");
}

#[test]
fn a_lead_of_one_client_is_not_told_in_talks_for_another() {
    let mut site = house();
    let acme = ClientSpec {
        queues: [QueueName::from("support")].into(),
        numbers: ["4008".to_owned()].into(),
        ..ClientSpec::default()
    };
    site.clients.insert(ClientName::from("acme"), acme);
    let mut world = world(site.clone());
    let call = world.call(LEE, "4008");
    world.agent_answers(call);
    let reply = write(&mut world, call, "amy", ("interest", "warm"));
    assert_eq!(reply, Reply::Done);
    let (lee, times) = (CustomerId::from("lee"), (TimeMs(0), TimeMs(world.now)));
    let is_told = |client: &str| {
        let client = ClientName::from(client);
        let talk = (CallId(0), Some(&lee), Some(&client));
        lead_for_call(&world.copy.rows, &site, talk, times).is_some()
    };
    assert!(is_told("acme"));
    assert!(!is_told("zeta"));
}

#[test]
fn a_lead_comes_onto_the_list_of_its_agent_on_its_day() {
    let mut world = world(house());
    let due = |world: &World, agent: &str| -> Vec<RecordId> {
        let now = TimeMs(world.now);
        let found = leads_due(&world.copy.rows, &house(), &agent.into(), (now, 9));
        found.into_iter().map(|lead| lead.content.id).collect()
    };
    let call = world.call(LEE, "4008");
    world.agent_answers(call);
    let day = TimeMs(world.now + 3 * DAY_MS).rfc3339();
    for text in [("interest", "warm"), ("next", &day[..10])] {
        assert_eq!(write(&mut world, call, "amy", text), Reply::Done);
    }
    assert_eq!(texts(&world, call).expect("a lead")["owner"], "amy");
    assert!(due(&world, "amy").is_empty(), "not yet");
    world.leaves(call);
    world.advance(5 * DAY_MS);
    assert_eq!(due(&world, "amy"), [id_for_call(call)]);
    assert!(due(&world, "bob").is_empty());

    // The next call updates this lead instead of creating another.
    world.register("1001", "desk", 3_600);
    let again = world.call(LEE, "4008");
    world.agent_answers(again);
    assert_eq!(write(&mut world, again, "amy", ("next", "")), Reply::Done);
    assert!(due(&world, "amy").is_empty(), "the follow-up date was cleared");
    assert_eq!(write(&mut world, again, "amy", ("interest", "hot")), Reply::Done);
    assert_eq!(texts(&world, again), None);
    assert_eq!(texts(&world, call).expect("the original lead")["interest"], "hot");
}

#[test]
fn answers_that_agents_open_are_counted() {
    let mut world = world(house());
    for count in 1..=2 {
        let opened = CrmChange::FaqOpened("How long?".to_owned());
        assert_eq!(crm(&mut world, opened), Reply::Done);
        let used = read_faq_usage(&world.copy.rows, &tenant(), "How long?");
        assert_eq!(used.opened, count);
    }
    // The entry goes unused for the retention period.
    world.now += FAQ_KEPT_MS + 1;
    for n in 0..200 {
        crm(&mut world, CrmChange::FaqOpened(format!("Why {n}?")));
    }
    let old = read_faq_usage(&world.copy.rows, &tenant(), "How long?");
    assert_eq!(old.opened, 0, "the stale entry was pruned");
}
