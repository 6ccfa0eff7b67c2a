//! Client attribution of calls and CDRs, first-call resolution, and cluster-wide singleton jobs.

use strowger_model::call::LegRole;
use strowger_model::command::{Command, Rejection, Reply};
use strowger_model::ids::{AgentId, CallId, ClientName, NodeId, QueueName, WebhookName};
use strowger_model::limits::{DAY_MS, RESOLVED_MS};
use strowger_model::operations::progress::{ClusterJob, JobCursor};
use strowger_model::site::{ClientSpec, Site, WebhookSpec};
use strowger_model::statistics::tally::{Fact, Subject};

use crate::harness::{World, refusal, site, tenant};

/// A queue call that is answered and completed.
fn serves(world: &mut World, from: &str) -> CallId {
    let call = world.call(from, "4008");
    world.agent_answers(call);
    world.advance(30_000);
    world.leaves(call);
    world.advance(30_000);
    call
}

#[test]
fn an_answer_that_did_not_help_is_counted_once() {
    let mut world = World::at_work(&["bob"]);
    for (from, again) in [("1005", 0), ("1006", 0), ("1005", 1), ("1005", 2)] {
        let call = serves(&mut world, from);
        for tally in [world.figure("support"), world.agent_figure("bob")] {
            assert_eq!(tally.called_again, again, "{from}");
        }
        let record = world.cdr(call);
        let noted = record.counted.iter().find(|one| one.fact == Fact::CalledAgain);
        let bob = Subject::Agent(AgentId::from("bob"));
        assert_eq!(noted.is_some_and(|one| one.has_subject(&bob)), again > 0);
    }
    assert_eq!(world.figure("support").resolved_share(), Some(500));
    // Two abandoned calls count only once against the last answered call.
    for again in [3, 3] {
        let call = world.call("1005", "4008");
        world.leaves(call);
        assert_eq!(world.figure("support").called_again, again);
    }
    world.check_every = 0;
    world.advance(RESOLVED_MS + DAY_MS);
    world.call("1006", "4008");
    assert_eq!(world.figure("support").called_again, 3, "outside the FCR window");
}

/// The support queue and its number belong to a client.
fn outsourced() -> Site {
    let mut site = site();
    let acme = ClientSpec {
        title: "Acme".to_string(),
        queues: [QueueName::from("support")].into(),
        numbers: ["4008".to_string()].into(),
        ..ClientSpec::default()
    };
    site.clients.insert(ClientName::from("acme"), acme);
    site
}

#[test]
fn calls_belong_to_the_client_of_their_number() {
    let mut world = World::with_site(outsourced());
    for (number, client, title) in [("4008", Some("acme"), "Acme: "), ("4009", None, "")] {
        let call = world.call("1005", number);
        let row = world.row(call);
        let agent = LegRole::Agent(AgentId::from("bob"));
        let shown = world.state(|state| state.ringing_party_id(&row, &agent));
        assert_eq!(shown.before, title);
        world.leaves(call);
        let record = world.cdr(call);
        assert_eq!(record.client.as_ref().map(ClientName::as_str), client);
    }
}

#[test]
fn a_duty_goes_on_where_it_was_and_ends_with_the_site() {
    let name = WebhookName::from("shop");
    let duty = ClusterJob::Webhook(name.clone());
    let mut with = site();
    with.webhooks.insert(name, WebhookSpec::default());
    let mut world = World::with_site(with.clone());
    let key = (tenant(), duty.clone());
    let progress = |world: &World| {
        let row = world.state(|state| state.progress.get(&key).cloned());
        row.map(|row| (row.done, row.part))
    };
    let begun = progress(&world).expect("applying the site creates the cursor");
    assert_eq!(begun, (world.index, u32::MAX), "past events are not delivered");
    let done = |done: u64, part: u32| {
        Command::Progress(JobCursor { tenant: tenant(), duty: duty.clone(), done, part, node: NodeId(1) })
    };
    for (at, part, wanted) in [(900, 3, (900, 3)), (900, 1, (900, 3)), (901, 0, (901, 0))] {
        assert_eq!(world.propose(done(at, part)), Reply::Done);
        assert_eq!(progress(&world), Some(wanted));
    }
    assert_eq!(world.apply_site(with, 1), Reply::Site { version: 2 });
    assert_eq!(progress(&world), Some((901, 0)));
    assert_eq!(world.apply_site(site(), 2), Reply::Site { version: 3 });
    assert_eq!(progress(&world), None);
    let refused = world.propose(done(902, 0));
    assert!(matches!(refusal(&refused), Rejection::NotFound(_)));
}
