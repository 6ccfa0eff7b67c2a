//! Simulates job runners and operators on any node that race to update the same few jobs.

use strowger_model::command::Command;
use strowger_model::operations::job::{Job, JobChange, JobKind, JobState, JobStatus, MAIL_TARGET, QueueId};
use strowger_model::ports::RowsRead;
use strowger_state::State;

use crate::world::World;

fn queue() -> QueueId {
    QueueId::new(JobKind::Fax, MAIL_TARGET)
}

/// A random change to one of three jobs.
pub fn change(world: &mut World) -> Option<Command> {
    let job = Job::new(world.rng.range(1, 3), "");
    let change = match world.rng.range(0, 6) {
        0 => JobChange::Done(job.item),
        1 => JobChange::Retry(vec![job]),
        2 => JobChange::Discard(vec![job]),
        _ => JobChange::Record(JobStatus::new(job, *world.rng.pick(&JobState::ALL)?, "550")),
    };
    Some(Command::Jobs(queue(), change))
}

impl World {
    /// Checks that no job has both a queued and a closed row, and that the alarm's dead-letter count matches the stored
    /// dead letters.
    pub fn check_jobs(&mut self, state: &State, disk: &impl RowsRead) {
        let (queue, mut stored) = (queue(), 0);
        for row in queue.rows(disk, false) {
            stored += u64::from(row.status.state != JobState::Discarded);
            if queue.row(disk, &row.status.job.item).as_ref() != Some(&row) {
                self.record_violation("jobs", format!("job {} has two rows", row.status.job.item));
            }
        }
        let counted = state.job_queues.get(&queue).map_or(0, |row| row.dead_letters);
        if counted != stored {
            self.record_violation("jobs", format!("{counted} dead letters counted, {stored} stored"));
        }
    }
}
