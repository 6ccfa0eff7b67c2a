//! Case actions, whose jobs are completed, failed and retried by racing runners on any node.

use strowger_model::command::{Command, CrmChange};
use strowger_model::crm::case::{Case, CaseAction, CaseEffect, CaseOwner, CaseState, CaseTrigger};
use strowger_model::operations::job::{Job, JobChange, JobState, JobStatus};
use strowger_model::ports::Table;
use strowger_model::site::Site;

use super::audit::read_table;
use super::{agent_actions, site};
use crate::disk::Disk;
use crate::world::World;

const LOOKUP: &str = "check-stock";
const FOLLOW_UP: &str = "wait";

/// Gives every case type a lookup, an action that follows it, and an escalation.
pub fn extend(site: &mut Site) {
    let action = |name: &str, on: Option<CaseTrigger>, effect: CaseEffect| CaseAction {
        name: name.to_owned(),
        on,
        after: on.is_none().then(|| LOOKUP.to_owned()),
        effect,
        ..CaseAction::default()
    };
    for spec in site.records.cases.values_mut() {
        spec.actions = vec![
            action(LOOKUP, Some(CaseTrigger::Opened), CaseEffect::Lookup("stock".into())),
            action(FOLLOW_UP, None, CaseEffect::State(CaseState::Waiting)),
            action(
                "escalate",
                Some(CaseTrigger::Overdue),
                CaseEffect::Assign(CaseOwner::Queue(site::OUTCOME_QUEUE.into())),
            ),
        ];
    }
}

/// Reports a job result for a recent case's lookup, which may already be done.
pub fn report_job_result(world: &mut World, node: u64) -> Option<Command> {
    let cases: Vec<Case> = read_table(&world.nodes.get(&node)?.disk, Table::Case);
    let case = world.rng.pick(cases.rchunks(3).next()?)?;
    let run = case.actions.iter().find(|run| run.action == LOOKUP)?;
    let job = Job::new(run.item(), case.id);
    let change = match world.rng.range(0, 4) {
        0 => JobChange::Retry(vec![job]),
        1 => JobChange::Record(JobStatus::new(job, JobState::Retrying, "503")),
        2 => JobChange::Record(JobStatus::new(job, JobState::Unknown, "timeout")),
        _ => {
            return Some(agent_actions::crm_command(CrmChange::CaseJob(run.queue(), job.item, Default::default())));
        }
    };
    Some(Command::Jobs(run.queue(), change))
}

/// Checks that every action run has either a result or a queued job, and that a lookup completes at most once.
pub fn check(disk: &Disk, cases: &[Case]) -> Result<(), String> {
    for case in cases {
        let finished =
            |name: &str| case.actions.iter().filter(|run| run.action == name && run.result.is_some()).count();
        let is_accounted =
            case.actions.iter().all(|run| run.result.is_some() != run.queue().row(disk, &run.item()).is_some());
        if !is_accounted || finished(LOOKUP) > 1 || finished(LOOKUP) != finished(FOLLOW_UP) {
            return Err(format!("{} lost or repeated an action: {:?}", case.id, case.actions));
        }
    }
    Ok(())
}
