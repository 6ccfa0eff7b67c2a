//! Cases in which the caller stays on the line after the agent's leg ends.

use strowger_actors::ports::LegEvent;
use strowger_model::call::Cause;
use strowger_model::call::reconcile::Audio;
use strowger_model::ids::{BlobId, CallId, LegId, QueueName};

use super::menus::flow_site;
use super::{Fixture, answer, ended};

/// A queue caller bridged to Eve.
async fn connect_to_agent(fixture: &mut Fixture) -> (CallId, LegId, LegId) {
    let (call, caller, far) = fixture.queued().await;
    let (c, f) = (caller.n(), far.n());
    let greeting = Audio::Prompt(BlobId([1; 32]));
    fixture.event(call, caller, LegEvent::Played(greeting));
    fixture.expect(&[&format!("hear {c} music")]).await;
    fixture.event(call, far, answer());
    let bridged = [format!("confirm {f}"), format!("hear {f} bridge"), format!("hear {c} bridge")];
    fixture.expect(&bridged.each_ref().map(String::as_str)).await;
    (call, caller, far)
}

#[tokio::test]
async fn caller_is_requeued_when_the_agent_phone_fails() {
    let mut fixture = Fixture::new().await;
    let (call, caller, far) = connect_to_agent(&mut fixture).await;
    fixture.event(call, far, ended(Cause::NO_RESPONSE));
    let expected = [format!("forget {}", far.n()), format!("hear {} music", caller.n())];
    fixture.expect(&expected.each_ref().map(String::as_str)).await;
    assert!(fixture.cluster.state().read().calls[&call].is_waiting());
}

#[tokio::test]
async fn caller_hears_the_survey_when_the_agent_hangs_up() {
    let mut site = flow_site();
    let support = site.queues.get_mut(&QueueName::from("support"));
    support.expect("configured queue").survey = Some("order".into());
    let mut fixture = Fixture::with(site).await;
    let (call, caller, far) = connect_to_agent(&mut fixture).await;
    fixture.event(call, far, ended(Cause::NORMAL));
    let expected = [format!("forget {}", far.n()), format!("hear {} menu", caller.n())];
    fixture.expect(&expected.each_ref().map(String::as_str)).await;
    fixture.event(call, caller, ended(Cause::NORMAL));
    fixture.wait_for_end(call).await;
    let survey = fixture.cluster.cdrs().remove(0).survey;
    assert_eq!(survey.expect("the survey was offered").agent.as_str(), "eve");
}
