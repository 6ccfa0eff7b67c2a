//! Client attribution of calls and CDRs, first-call resolution, and cluster-wide singleton jobs.

use strowger_model::call::LegRole;
use strowger_model::command::{Command, Rejection, Reply};
use strowger_model::ids::{AgentId, CallId, ClientName, NodeId, QueueName, WebhookName};
use strowger_model::limits::{DAY_MS, FCR_WINDOW_MS};
use strowger_model::operations::job_cursor::{ClusterJob, JobCursor};
use strowger_model::site::{ClientSpec, Site, WebhookSpec};
use strowger_model::statistics::counters::{StatsEvent, Subject};

use crate::harness::{World, expect_rejection, site, tenant};

/// Runs a queue call from `from` that an agent answers and completes.
fn serve_call(world: &mut World, from: &str) -> CallId {
    let call = world.call(from, "4008");
    world.agent_answers(call);
    world.advance(30_000);
    world.caller_hangs_up(call);
    world.advance(30_000);
    call
}

#[test]
fn repeat_call_counts_once_against_first_call_resolution() {
    let mut world = World::with_agents(&["bob"]);
    for (from, repeats) in [("1005", 0), ("1006", 0), ("1005", 1), ("1005", 2)] {
        let call = serve_call(&mut world, from);
        for counters in [world.queue_stats("support"), world.agent_stats("bob")] {
            assert_eq!(counters.repeat_calls, repeats, "{from}");
        }
        let cdr = world.cdr(call);
        let recorded = cdr.counted.iter().find(|event| event.event == StatsEvent::RepeatCall);
        let bob = Subject::Agent(AgentId::from("bob"));
        assert_eq!(recorded.is_some_and(|event| event.has_subject(&bob)), repeats > 0);
    }
    assert_eq!(world.queue_stats("support").resolution_rate(), Some(500));
    // Two abandoned calls count only once against the last answered call.
    for repeats in [3, 3] {
        let call = world.call("1005", "4008");
        world.caller_hangs_up(call);
        assert_eq!(world.queue_stats("support").repeat_calls, repeats);
    }
    world.check_every = 0;
    world.advance(FCR_WINDOW_MS + DAY_MS);
    world.call("1006", "4008");
    assert_eq!(world.queue_stats("support").repeat_calls, 3, "outside the FCR window");
}

/// The support queue and its number belong to a client.
fn outsourced_site() -> Site {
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
    let mut world = World::with_site(outsourced_site());
    for (number, client, title) in [("4008", Some("acme"), "Acme: "), ("4009", None, "")] {
        let call = world.call("1005", number);
        let row = world.row(call);
        let agent = LegRole::Agent(AgentId::from("bob"));
        let party = world.state(|state| state.ringing_party_id(&row, &agent));
        assert_eq!(party.prefix, title);
        world.caller_hangs_up(call);
        let cdr = world.cdr(call);
        assert_eq!(cdr.client.as_ref().map(ClientName::as_str), client);
    }
}

#[test]
fn job_cursor_survives_site_updates_until_job_is_removed() {
    let name = WebhookName::from("shop");
    let job = ClusterJob::Webhook(name.clone());
    let mut with_webhook = site();
    with_webhook.webhooks.insert(name, WebhookSpec::default());
    let mut world = World::with_site(with_webhook.clone());
    let key = (tenant(), job.clone());
    let progress = |world: &World| {
        let row = world.state(|state| state.progress.get(&key).cloned());
        row.map(|row| (row.done, row.part))
    };
    let started = progress(&world).expect("applying the site creates the cursor");
    assert_eq!(started, (world.index, u32::MAX), "past events are not delivered");
    let report_progress = |index: u64, part: u32| {
        Command::JobProgress(JobCursor { tenant: tenant(), job: job.clone(), done: index, part, node: NodeId(1) })
    };
    for (at, part, expected) in [(900, 3, (900, 3)), (900, 1, (900, 3)), (901, 0, (901, 0))] {
        assert_eq!(world.propose(report_progress(at, part)), Reply::Done);
        assert_eq!(progress(&world), Some(expected));
    }
    assert_eq!(world.apply_site(with_webhook, 1), Reply::Site { version: 2 });
    assert_eq!(progress(&world), Some((901, 0)));
    assert_eq!(world.apply_site(site(), 2), Reply::Site { version: 3 });
    assert_eq!(progress(&world), None);
    let refused = world.propose(report_progress(902, 0));
    assert!(matches!(expect_rejection(&refused), Rejection::NotFound(_)));
}
