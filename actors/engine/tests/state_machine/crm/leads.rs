//! Leads that agents capture during a call, and FAQ usage counts.

use std::collections::BTreeMap;

use strowger_model::command::{CrmChange, Rejection, Reply};
use strowger_model::crm::customer::customers_by_number;
use strowger_model::crm::lead::{LeadInput, id_for_call, kind, lead_for_call, leads_due};
use strowger_model::crm::record::read_record;
use strowger_model::desktop::faq::read_faq_usage;
use strowger_model::ids::{AgentId, CallId, ClientName, CustomerId, QueueName, RecordId};
use strowger_model::limits::{DAY_MS, FAQ_RETENTION_MS};
use strowger_model::site::ClientSpec;
use strowger_model::time::TimeMs;

use crate::crm::cases::{site_with_outcomes, world};
use crate::crm::customers::{LEE, crm};
use crate::harness::{World, expect_rejection, tenant};

/// Sets one field of the call's lead as `agent`.
fn set_lead_field(world: &mut World, call: CallId, agent: &str, field: (&str, &str)) -> Reply {
    let lead = LeadInput {
        call,
        agent: Some(AgentId::from(agent)),
        fields: [(field.0.to_owned(), field.1.to_owned())].into(),
    };
    crm(world, CrmChange::Lead(Box::new(lead)))
}

fn lead_fields(world: &World, call: CallId) -> Option<BTreeMap<String, String>> {
    let record = read_record(&world.replica.rows, &tenant(), &kind(), &id_for_call(call))?;
    assert_eq!(record.content.customer, Some("lee".into()));
    Some(record.content.fields)
}

#[test]
fn lead_is_built_per_field_and_deleted_when_empty() {
    let mut world = world(site_with_outcomes());
    let call = world.call(LEE, "4008");
    world.agent_answers(call);
    let reply = set_lead_field(&mut world, call, "amy", ("owner", "amy"));
    assert!(matches!(expect_rejection(&reply), Rejection::Conflict(_)), "{reply:?}");
    assert_eq!(set_lead_field(&mut world, call, "amy", ("interest", "warm")), Reply::Done);
    let reply = set_lead_field(&mut world, call, "bob", ("interest", "hot"));
    assert!(matches!(expect_rejection(&reply), Rejection::NotFound(_)), "{reply:?}");
    let reply = set_lead_field(&mut world, call, "amy", ("interest", "boiling"));
    assert!(matches!(expect_rejection(&reply), Rejection::Conflict(_)), "{reply:?}");
    world.caller_hangs_up(call);
    assert_eq!(set_lead_field(&mut world, call, "amy", ("note", "in May")), Reply::Done);
    let expected = [("interest", "warm"), ("note", "in May"), ("source", "call"), ("stage", "new")];
    let expected = expected.map(|(name, value)| (name.to_owned(), value.to_owned()));
    assert_eq!(lead_fields(&world, call), Some(expected.into()));
    for name in ["interest", "note"] {
        assert_eq!(set_lead_field(&mut world, call, "amy", (name, "")), Reply::Done);
    }
    assert_eq!(lead_fields(&world, call), None);
}

#[test]
fn lead_creates_a_customer_for_an_unknown_caller() {
    let mut world = world(site_with_outcomes());
    let call = world.call("+8613800138000", "4008");
    world.agent_answers(call);
    for field in [("interest", "warm"), ("note", "in May")] {
        assert_eq!(set_lead_field(&mut world, call, "amy", field), Reply::Done);
    }
    let number = "+8613800138000".parse().expect("a number");
    let customers = customers_by_number(&world.replica.rows, &tenant(), number);
    let [customer] = customers.as_slice() else {
        panic!("expected one customer with this number: {customers:?}");
    };
    let id = Some(customer.profile.id.clone());
    let lead = read_record(&world.replica.rows, &tenant(), &kind(), &id_for_call(call));
    let lead = lead.expect("a lead").content;
    assert_eq!((&lead.customer, &world.row(call).customer), (&id, &id));
    assert_eq!(lead.fields["note"], "in May");
}

#[test]
fn lead_is_hidden_from_other_clients_calls() {
    let mut site = site_with_outcomes();
    let acme = ClientSpec {
        queues: [QueueName::from("support")].into(),
        numbers: ["4008".to_owned()].into(),
        ..ClientSpec::default()
    };
    site.clients.insert(ClientName::from("acme"), acme);
    let mut world = world(site.clone());
    let call = world.call(LEE, "4008");
    world.agent_answers(call);
    let reply = set_lead_field(&mut world, call, "amy", ("interest", "warm"));
    assert_eq!(reply, Reply::Done);
    let (lee, times) = (CustomerId::from("lee"), (TimeMs(0), TimeMs(world.now)));
    let is_visible = |client: &str| {
        let client = ClientName::from(client);
        let context = (CallId(0), Some(&lee), Some(&client));
        lead_for_call(&world.replica.rows, &site, context, times).is_some()
    };
    assert!(is_visible("acme"));
    assert!(!is_visible("zeta"));
}

#[test]
fn lead_appears_in_its_owners_list_when_due() {
    let mut world = world(site_with_outcomes());
    let due = |world: &World, agent: &str| -> Vec<RecordId> {
        let now = TimeMs(world.now);
        let found = leads_due(&world.replica.rows, &site_with_outcomes(), &agent.into(), (now, 9));
        found.into_iter().map(|lead| lead.content.id).collect()
    };
    let call = world.call(LEE, "4008");
    world.agent_answers(call);
    let day = TimeMs(world.now + 3 * DAY_MS).rfc3339();
    for field in [("interest", "warm"), ("next", &day[..10])] {
        assert_eq!(set_lead_field(&mut world, call, "amy", field), Reply::Done);
    }
    assert_eq!(lead_fields(&world, call).expect("a lead")["owner"], "amy");
    assert!(due(&world, "amy").is_empty(), "not yet");
    world.caller_hangs_up(call);
    world.advance(5 * DAY_MS);
    assert_eq!(due(&world, "amy"), [id_for_call(call)]);
    assert!(due(&world, "bob").is_empty());

    // The next call updates this lead instead of creating another.
    world.register("1001", "desk", 3_600);
    let next_call = world.call(LEE, "4008");
    world.agent_answers(next_call);
    assert_eq!(set_lead_field(&mut world, next_call, "amy", ("next", "")), Reply::Done);
    assert!(due(&world, "amy").is_empty(), "the follow-up date was cleared");
    assert_eq!(set_lead_field(&mut world, next_call, "amy", ("interest", "hot")), Reply::Done);
    assert_eq!(lead_fields(&world, next_call), None);
    assert_eq!(lead_fields(&world, call).expect("the original lead")["interest"], "hot");
}

#[test]
fn faq_opens_are_counted_and_expire() {
    let mut world = world(site_with_outcomes());
    for count in 1..=2 {
        let opened = CrmChange::FaqOpened("How long?".to_owned());
        assert_eq!(crm(&mut world, opened), Reply::Done);
        let usage = read_faq_usage(&world.replica.rows, &tenant(), "How long?");
        assert_eq!(usage.opened, count);
    }
    // The entry goes unused for the retention period.
    world.now += FAQ_RETENTION_MS + 1;
    for n in 0..200 {
        crm(&mut world, CrmChange::FaqOpened(format!("Why {n}?")));
    }
    let old = read_faq_usage(&world.replica.rows, &tenant(), "How long?");
    assert_eq!(old.opened, 0, "the stale entry was pruned");
}
