//! Required customer fields at wrap-up.

use strowger_model::acd::agent::AgentState;
use strowger_model::command::{CrmChange, Rejection, Reply, WrapUpSubmission};
use strowger_model::crm::{FieldSpec, FieldType};
use strowger_model::desktop::notes::FieldSkipReason;
use strowger_model::ids::CallId;
use strowger_model::limits::OUTCOME_WAIT_MS;
use strowger_model::site::Site;

use crate::crm::cases::{self, completed_call, site_with_outcomes};
use crate::crm::customers::{LEE, crm, profile, put};
use crate::harness::{World, site};
use crate::rows::Replica;

fn world_requiring_city(mut site: Site) -> World {
    let mut city = FieldSpec::new("city", "City", FieldType::Text);
    city.key = true;
    site.records.customer_fields.push(city);
    for queue in site.queues.values_mut() {
        (queue.required_fields, queue.wrap_ms) = (vec!["city".to_owned()], 0);
    }
    cases::world(site)
}

fn skip_reasons(world: &World, call: CallId) -> Vec<FieldSkipReason> {
    world.cdr(call).summary.skipped_fields.iter().map(|skipped| skipped.reason).collect()
}

#[test]
fn wrap_up_lasts_until_the_field_is_set() {
    let mut world = world_requiring_city(site());
    let first = completed_call(&mut world);
    assert_eq!(world.agent("amy"), AgentState::WrapUp);
    world.replica = Replica::restored(&world.replica.rows);
    let mut lee = profile("lee", &[LEE]);
    lee.fields.insert("city".to_owned(), "Suzhou".to_owned());
    put(&mut world, lee);
    assert_eq!(world.agent("amy"), AgentState::Ready);
    let second = completed_call(&mut world);
    assert_eq!(world.agent("amy"), AgentState::Ready);
    assert!(skip_reasons(&world, first).is_empty() && skip_reasons(&world, second).is_empty());
}

#[test]
fn outcome_alone_does_not_end_wrap_up_while_fields_are_missing() {
    let mut world = world_requiring_city(site_with_outcomes());
    let call = completed_call(&mut world);
    let submission = |is_done| {
        CrmChange::SubmitWrapUp(Box::new(WrapUpSubmission {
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
    assert_eq!(crm(&mut world, submission(true)), refused);
    assert_eq!(world.cdr(call).summary.outcome(), None);
    assert_eq!(crm(&mut world, submission(false)), Reply::Done);
    assert_eq!(world.agent("amy"), AgentState::WrapUp);
    crm(&mut world, CrmChange::SkipFields("amy".into(), call, FieldSkipReason::Refused));
    assert_eq!(world.agent("amy"), AgentState::Ready);
    assert_eq!(skip_reasons(&world, call), [FieldSkipReason::Refused]);
}

#[test]
fn timeout_records_that_no_reason_was_given() {
    let mut world = world_requiring_city(site());
    let call = completed_call(&mut world);
    world.advance(OUTCOME_WAIT_MS);
    assert_eq!(world.agent("amy"), AgentState::Ready);
    assert_eq!(skip_reasons(&world, call), [FieldSkipReason::NoneGiven]);
}

#[test]
fn feature_codes_end_wrap_up_without_the_fields() {
    for (site, code) in [(site(), "*14"), (site_with_outcomes(), "*161")] {
        let mut world = world_requiring_city(site);
        let call = completed_call(&mut world);
        world.call("1001", code);
        assert_eq!(world.agent("amy"), AgentState::Ready, "{code}");
        assert_eq!(skip_reasons(&world, call), [FieldSkipReason::NoneGiven]);
    }
}
