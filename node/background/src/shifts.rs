//! Signs agents with `follow_shifts` in and out. Each step follows from the agent's row and the plan, so a new leader
//! neither repeats nor misses one.

use std::sync::Arc;
use std::time::Duration;

use strowger_model::acd::agent::AgentRow;
use strowger_model::acd::shift::{ShiftEntry, ShiftRow};
use strowger_model::command::{Action, Command};
use strowger_model::encoding::decode_row;
use strowger_model::limits::DAY_MS;
use strowger_model::ports::{RowsRead, Table};
use strowger_model::time::TimeMs;
use strowger_service::NodeContext;
use strowger_service::crm::customers::read_blocking;

const INTERVAL: Duration = Duration::from_secs(5);

pub async fn run(context: Arc<NodeContext>) {
    let mut ticker = crate::ticker(INTERVAL);
    loop {
        context.until_configured(|site| site.agents.values().any(|agent| agent.follows_shifts)).await;
        ticker.tick().await;
        if !context.cluster.is_caught_up_leader() {
            continue;
        }
        let (agents, now) = (followers(&context), context.now());
        let commands = read_blocking(&context, move |rows| {
            let command = |agent: AgentRow| {
                let action = next_step(&agent, &periods(rows, &agent, now), now)?;
                Some(Command::Act { id: String::new(), tenant: agent.tenant, action })
            };
            Vec::from_iter(agents.into_iter().filter_map(command))
        });
        for command in commands.await.unwrap_or_default() {
            if let Err(error) = context.commands.propose(&command, INTERVAL).await {
                tracing::debug!(%error, "cannot follow the shift plan yet");
                break;
            }
        }
    }
}

fn followers(context: &NodeContext) -> Vec<AgentRow> {
    let state = context.state.read();
    let disabled = Vec::from_iter(
        state.users.values().filter(|user| user.is_disabled).filter_map(|user| user.access.agent.as_ref()),
    );
    let follows = |row: &&AgentRow| {
        let spec = state.site(&row.tenant).and_then(|site| site.agents.get(&row.id));
        spec.is_some_and(|spec| spec.follows_shifts) && !disabled.contains(&&row.id)
    };
    state.agents.values().filter(follows).cloned().collect()
}

/// The agent's periods for calls around `now`, in order. Rows are by local date, and a night shift ends a day later.
fn periods(rows: &dyn RowsRead, agent: &AgentRow, now: TimeMs) -> Vec<ShiftEntry> {
    let today = u32::try_from(now.0 / DAY_MS).unwrap_or(0);
    let days = (today.saturating_sub(2)..=today + 1).filter_map(|day| {
        decode_row::<ShiftRow>(&rows.get(Table::Shift, &ShiftRow::key_of(&agent.tenant, &agent.id, day))?)
    });
    days.flat_map(|row| row.entries).filter(|entry| entry.activity.is_none()).collect()
}

/// `None` if the agent is where the plan says, or has chosen otherwise since its last change.
fn next_step(agent: &AgentRow, periods: &[ShiftEntry], now: TimeMs) -> Option<Action> {
    let period = periods.iter().rfind(|period| period.start <= now)?;
    if now < period.end {
        // The state of an agent who has never worked dates from their creation, not from a sign-out.
        let is_due = !agent.signed_in && (agent.since < period.start || agent.signed_in_ms == 0);
        return is_due.then(|| Action::SignIn { agent: agent.id.clone(), extension: None });
    }
    let is_due = agent.signed_in && agent.signed_in_since.is_some_and(|since| since < period.end);
    is_due.then(|| Action::SignOut { agent: agent.id.clone() })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_plan_yields_to_later_choices_of_the_agent() {
        let periods = [(10, 20), (30, 40)].map(|(start, end)| ShiftEntry {
            start: TimeMs(start),
            end: TimeMs(end),
            activity: None,
        });
        for (signed_in, since, now, expected) in [
            (false, 0, 9, None),
            (false, 0, 10, Some(true)),
            (false, 12, 15, None),
            (true, 10, 20, Some(false)),
            (true, 22, 25, None),
            (false, 12, 30, Some(true)),
            (true, 22, 40, Some(false)),
        ] {
            let signed_in_since = signed_in.then_some(TimeMs(since));
            let agent =
                AgentRow { signed_in, since: TimeMs(since), signed_in_since, signed_in_ms: 1, ..AgentRow::default() };
            let signs_in = next_step(&agent, &periods, TimeMs(now)).map(|step| matches!(step, Action::SignIn { .. }));
            assert_eq!(signs_in, expected, "since {since}, at {now}");
        }
    }
}
