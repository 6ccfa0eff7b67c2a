//! Summary jobs and their results.

use strowger_model::command::Rejection;
use strowger_model::operations::job::{JobKind, QueueId};
use strowger_model::quality::Contact;
use strowger_model::site::SummarySpec;
use strowger_model::transcript::summary::{SummaryChange, SummaryRow};

use super::*;
use crate::crm::customers::{profile, put};
use crate::crm::erasure::{assert_not_mentioned, erase_as_previewed};

const ANN: &str = "ann@example.org";

fn world() -> World {
    let (mut world, mut site) = (staffed_world(&["amy"]), with_accounts(site()));
    site.summaries.insert("llm".into(), SummarySpec { queues: ["support".into()].into(), ..SummarySpec::default() });
    configure(&mut world, site);
    world
}

fn handle(world: &mut World, actions: &[Act]) -> InteractionId {
    let id = receive_customer_message(world, EMAIL, ANN);
    for action in [Act::Accept].iter().chain(actions) {
        act(world, id, "amy", action.clone());
    }
    id
}

fn has_job(world: &World, id: InteractionId) -> bool {
    QueueId::new(JobKind::Summary, "llm").row(&world.replica.rows, &id.to_string()).is_some()
}

fn generate(world: &mut World, id: InteractionId, text: &str) -> Reply {
    let change =
        SummaryChange::Generated { endpoint: "llm".into(), model: "m".into(), text: text.into(), outcome: None };
    world.propose(Command::Summary(Contact::Conversation(id), change))
}

#[test]
fn only_handled_conversations_of_listed_queues_are_summarised() {
    let mut world = world();
    let (handled, spam) = (handle(&mut world, &[close()]), handle(&mut world, &[Act::Spam]));
    let transferred = receive_customer_message(&mut world, EMAIL, "tom@example.org");
    act(&mut world, transferred, "amy", Act::Accept);
    act(&mut world, transferred, "amy", Act::ToQueue("sales".into()));
    act(&mut world, transferred, "", close());
    assert_eq!([handled, spam, transferred].map(|id| has_job(&world, id)), [true, false, false]);
}

#[test]
fn correction_outlasts_a_later_result() {
    let mut world = world();
    let id = handle(&mut world, &[close()]);
    assert_eq!(generate(&mut world, id, "first"), Reply::Done);
    assert_eq!(generate(&mut world, id, "repeat"), Reply::Refused(Rejection::Stale));
    for action in [Act::Resume, close()] {
        act(&mut world, id, "amy", action);
    }
    let correction = SummaryChange::Corrected { by: "amy".into(), text: "corrected".into() };
    world.propose(Command::Summary(Contact::Conversation(id), correction));
    assert_eq!(generate(&mut world, id, "second"), Reply::Done);
    assert_eq!(SummaryRow::read(&world.replica.rows, id.0).expect("stored").text, "corrected");
    assert!(!has_job(&world, id));
    let is_outdated = |world: &World| SummaryRow::read(&world.replica.rows, id.0).expect("stored").is_outdated;
    assert!(!is_outdated(&world));
    for action in [Act::Resume, close()] {
        act(&mut world, id, "amy", action);
    }
    assert!(is_outdated(&world) && !has_job(&world, id));
}

#[test]
fn erasure_deletes_summaries_and_refuses_late_results() {
    let mut world = world();
    let mut ann = profile("ann", &[]);
    ann.fields.insert("email".to_owned(), ANN.to_owned());
    put(&mut world, ann);
    let [early, late] = [(); 2].map(|()| handle(&mut world, &[close()]));
    assert_eq!(generate(&mut world, early, "wants a refund"), Reply::Done);
    erase_as_previewed(&mut world, "ann");
    assert!(matches!(generate(&mut world, late, "wants a refund"), Reply::Refused(_)));
    assert_not_mentioned(&world, &[b"wants a refund"]);
}
