//! Delivery jobs: undelivered webhook events, CRM write-backs and uploads are tracked in job rows, so that none is
//! dropped silently.

use strowger_model::command::{Action, Command, Reply};
use strowger_model::ids::NodeId;
use strowger_model::limits::DAY_MS;
use strowger_model::operations::job::{
    DELETIONS_TARGET, EXPIRED, Job, JobChange, JobKind, JobRow, JobState, JobStatus, QueueId, TARGET_REMOVED,
};
use strowger_model::ports::{RowsRead, Table};
use strowger_model::site::{CallLogTarget, CrmSpec, Site, WebhookSpec};

use crate::harness::{World, site};

fn integrated_site() -> Site {
    let mut site = site();
    site.records_days = 2;
    let webhook = WebhookSpec { events: vec!["call.ended".to_owned()], ..WebhookSpec::default() };
    let crm = CrmSpec { calls: Some(CallLogTarget::Url("https://crm.example".to_owned())), ..CrmSpec::default() };
    site.webhooks.insert("shop".into(), webhook);
    site.crms.insert("shop".into(), crm);
    site
}

/// Sets up one ended call that has not yet been delivered to the webhook or the CRM.
fn world_with_backlog() -> World {
    let mut world = World::with_site_unchecked(integrated_site());
    let call = world.call("+861062345678", "4008");
    world.caller_hangs_up(call);
    world
}

/// Jumps ahead by `ms`, skipping intermediate sweeps, then runs a sweep.
fn sweep_after(world: &mut World, ms: u64) {
    world.now += ms;
    world.advance(180_000);
}

fn job_rows(world: &World, kind: JobKind) -> Vec<JobRow> {
    let queue = QueueId::new(kind, "shop");
    [true, false].into_iter().flat_map(|is_open| queue.rows(&world.replica.rows, is_open)).collect()
}

fn change(world: &mut World, change: JobChange) -> Reply {
    world.propose(Command::Jobs(QueueId::new(JobKind::Webhook, "shop"), change))
}

fn dead_letters(world: &World) -> u64 {
    world.state(|state| state.job_queues.values().map(|row| row.dead_letters).sum())
}

#[test]
fn undelivered_event_outlives_the_event_log_and_later_expires() {
    let mut world = world_with_backlog();
    sweep_after(&mut world, DAY_MS * 11 / 10);
    assert!(world.events().iter().all(|event| event.kind != "call.ended"));
    let row = job_rows(&world, JobKind::Webhook).remove(0);
    assert_eq!(
        (row.status.state, row.event.expect("the job holds a copy of the event").kind.as_str()),
        (JobState::Pending, "call.ended")
    );
    sweep_after(&mut world, DAY_MS * 21 / 10);
    let row = job_rows(&world, JobKind::Webhook).remove(0);
    assert_eq!((row.status.error.as_str(), row.event), (EXPIRED, None));
    assert!(matches!(change(&mut world, JobChange::Retry(vec![row.status.job])), Reply::Jobs { changed: 0, .. }));
}

#[test]
fn write_back_fails_when_its_cdr_expires() {
    let mut world = world_with_backlog();
    sweep_after(&mut world, DAY_MS * 21 / 10);
    assert_eq!(job_rows(&world, JobKind::Crm)[0].status.error, EXPIRED);
    assert!(world.replica.rows.scan(Table::WriteBack, &[], None, 1).is_empty());
    sweep_after(&mut world, DAY_MS * 21 / 10);
    assert_eq!(job_rows(&world, JobKind::Crm), []);
}

#[test]
fn removed_targets_keep_their_jobs() {
    let mut world = world_with_backlog();
    let orphaned = |world: &World| world.state(|state| state.job_queues.values().filter(|row| row.is_orphaned).count());
    world.apply_site(site(), 1);
    let status = job_rows(&world, JobKind::Webhook).remove(0).status;
    assert_eq!((status.error.as_str(), dead_letters(&world), orphaned(&world)), (TARGET_REMOVED, 1, 1));
    let retry = JobChange::Retry(vec![status.job.clone()]);
    assert!(matches!(change(&mut world, retry.clone()), Reply::Jobs { changed: 0, .. }));
    world.apply_site(integrated_site(), 2);
    change(&mut world, retry);
    assert_eq!((dead_letters(&world), orphaned(&world)), (0, 0));
    let claim = JobStatus::new(status.job.clone(), JobState::Running, "");
    assert_eq!(change(&mut world, JobChange::Record(claim)), Reply::Done);
    assert_eq!(job_rows(&world, JobKind::Webhook)[0].status.state, JobState::Running);
    change(&mut world, JobChange::Done(status.job.item));
    assert_eq!(job_rows(&world, JobKind::Webhook), []);
}

#[test]
fn open_uploads_of_a_lost_node_are_swept() {
    let mut world = world_with_backlog();
    let jobs = [
        ("node_1", "live", JobState::Retrying),
        (DELETIONS_TARGET, "deletion", JobState::Retrying),
        ("node_2", "abandoned", JobState::Retrying),
        ("node_2", "failed", JobState::Failed),
        ("node_2", "retried", JobState::Failed),
    ];
    let queue = |target: &str| QueueId::new(JobKind::Archive, target);
    for (target, item, state) in jobs {
        let status = JobStatus::new(Job::new(item, item), state, "timed out");
        world.propose(Command::Jobs(queue(target), JobChange::Record(status)));
    }
    let retry = JobChange::Retry(vec![Job::new("retried", "retried")]);
    world.propose(Command::Jobs(queue("node_2"), retry));
    let stored = |world: &World| -> Vec<String> {
        jobs.into_iter()
            .filter_map(|(target, item, _)| queue(target).row(&world.replica.rows, item))
            .map(|row| row.status.job.item)
            .collect()
    };
    world.node_down(2, 1);
    world.run();
    sweep_after(&mut world, 0);
    assert_eq!(stored(&world), ["live", "deletion", "failed", "retried"]);
    world.act(Action::ForgetNode { node: NodeId(2) });
    sweep_after(&mut world, 0);
    assert_eq!(stored(&world), ["live", "deletion", "failed"]);
}

#[test]
fn discarded_job_cannot_be_claimed() {
    let mut world = world_with_backlog();
    world.apply_site(site(), 1);
    let job = job_rows(&world, JobKind::Webhook).remove(0).status.job;
    change(&mut world, JobChange::Discard(vec![job.clone()]));
    let claim = JobChange::Record(JobStatus::new(job, JobState::Running, ""));
    assert!(matches!(change(&mut world, claim), Reply::Refused(_)));
    assert_eq!((dead_letters(&world), job_rows(&world, JobKind::Webhook).remove(0).event), (0, None));
}
