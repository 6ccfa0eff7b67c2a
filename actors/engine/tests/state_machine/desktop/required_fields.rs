//! Required customer fields at wrap-up.

use strowger_model::acd::agent::AgentState;
use strowger_model::command::{CrmChange, Rejection, Reply, WrapUpSubmission};
use strowger_model::crm::{FieldSpec, FieldType};
use strowger_model::desktop::notes::FieldSkipReason;
use strowger_model::ids::CallId;
use strowger_model::limits::OUTCOME_WAIT_MS;
use strowger_model::site::Site;

use crate::crm::cases::{self, house, talked};
use crate::crm::customers::{LEE, crm, profile, put};
use crate::harness::{World, site};
use crate::rows::Copy;

fn requiring_city(mut site: Site) -> World {
    let mut city = FieldSpec::new("city", "City", FieldType::Text);
    city.key = true;
    site.records.customer_fields.push(city);
    for queue in site.queues.values_mut() {
        (queue.required_fields, queue.wrap_ms) = (vec!["city".to_owned()], 0);
    }
    cases::world(site)
}

fn reasons(world: &World, call: CallId) -> Vec<FieldSkipReason> {
    world.cdr(call).summary.skipped_fields.iter().map(|one| one.reason).collect()
}

#[test]
fn wrap_up_lasts_until_the_field_is_set() {
    let mut world = requiring_city(site());
    let first = talked(&mut world);
    assert_eq!(world.agent("amy"), AgentState::WrapUp);
    world.copy = Copy::restored(&world.copy.rows);
    let mut lee = profile("lee", &[LEE]);
    lee.fields.insert("city".to_owned(), "Suzhou".to_owned());
    put(&mut world, lee);
    assert_eq!(world.agent("amy"), AgentState::Ready);
    let second = talked(&mut world);
    assert_eq!(world.agent("amy"), AgentState::Ready);
    assert!(reasons(&world, first).is_empty() && reasons(&world, second).is_empty());
}

#[test]
fn an_outcome_does_not_replace_the_skip_reason() {
    let mut world = requiring_city(house());
    let call = talked(&mut world);
    let end = |is_done| {
        CrmChange::EndTalk(Box::new(WrapUpSubmission {
            call,
            agent: Some("amy".into()),
            outcome: Some("order".to_owned()),
            note: None,
            offer: None,
            case: None,
            next: None,
            is_done,
        }))
    };
    let refused = Reply::Refused(Rejection::FieldsMissing("city".to_owned()));
    assert_eq!(crm(&mut world, end(true)), refused);
    assert_eq!(world.cdr(call).summary.outcome(), None);
    assert_eq!(crm(&mut world, end(false)), Reply::Done);
    assert_eq!(world.agent("amy"), AgentState::WrapUp);
    crm(&mut world, CrmChange::SkipFields("amy".into(), call, FieldSkipReason::Refused));
    assert_eq!(world.agent("amy"), AgentState::Ready);
    assert_eq!(reasons(&world, call), [FieldSkipReason::Refused]);
}

#[test]
fn timeout_records_that_no_reason_was_given() {
    let mut world = requiring_city(site());
    let call = talked(&mut world);
    world.advance(OUTCOME_WAIT_MS);
    assert_eq!(world.agent("amy"), AgentState::Ready);
    assert_eq!(reasons(&world, call), [FieldSkipReason::NoneGiven]);
}

#[test]
fn feature_codes_end_wrap_up_without_the_fields() {
    for (site, code) in [(site(), "*14"), (house(), "*161")] {
        let mut world = requiring_city(site);
        let call = talked(&mut world);
        world.call("1001", code);
        assert_eq!(world.agent("amy"), AgentState::Ready, "{code}");
        assert_eq!(reasons(&world, call), [FieldSkipReason::NoneGiven]);
    }
}
