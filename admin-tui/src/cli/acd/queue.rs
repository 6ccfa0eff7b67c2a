//! `strowger queue …`: queues and their members.

use serde_json::Value;
use strowger_api::{Action, ops};

use super::agent::{NameMatchMode, run_for_agent};
use super::queue_log;
use crate::cli::Session;
use crate::cli::listing::{ListDisplayArgs, list};
use crate::cli::site::edit;
use crate::error::{Exit, Failure};
use crate::render::shape;

/// Queue subcommands.
#[derive(Debug, clap::Subcommand)]
pub enum QueueVerb {
    /// List queues
    List {
        /// Only queues with waiting calls
        #[arg(long)]
        waiting: bool,
        #[command(flatten)]
        order: ListDisplayArgs,
    },
    /// Print queue calls in Asterisk's queue_log format, with the sign-ins and pauses of the last 24 hours
    Log(queue_log::LogArgs),
    /// Add an agent to a queue, permanently or temporarily
    AddAgent {
        /// Queue name
        queue: String,
        /// Agent ID or name
        agent: String,
        /// Assign the agent for this long, such as 30m or 1h, waiving the queue's skills
        #[arg(long = "for", value_name = "TIME", value_parser = crate::text::parse_duration_s)]
        for_s: Option<u64>,
    },
    /// Remove an agent from a queue, or end a temporary assignment
    RemoveAgent {
        /// Queue name
        queue: String,
        /// Agent ID or name
        agent: String,
    },
    /// Log an agent in to one queue, until sign-out
    Join(MemberArgs),
    /// Log an agent out of one queue; leaving the last one signs the agent out
    Leave(MemberArgs),
    /// Pause an agent in one queue
    Pause {
        #[command(flatten)]
        member: MemberArgs,
        /// Reason code; defaults to the first one configured
        #[arg(long, value_name = "TEXT")]
        reason: Option<String>,
    },
    /// End an agent's pause in one queue
    Unpause(MemberArgs),
    /// Set an agent's penalty in one queue, until logout
    Penalty {
        #[command(flatten)]
        member: MemberArgs,
        /// Ready agents with a lower penalty get offers first
        penalty: u32,
    },
    #[command(flatten)]
    Edit(edit::ObjectVerb),
}

/// An agent in a queue.
#[derive(Debug, clap::Args)]
pub struct MemberArgs {
    /// Queue name
    queue: String,
    /// Agent ID or name
    agent: String,
}

impl MemberArgs {
    fn run_action(&self, session: &Session, action: impl Fn(String, String) -> Action) -> Result<Exit, Failure> {
        run_for_agent(session, &self.agent, NameMatchMode::Exact, |agent| {
            session.run_action(action(agent.to_owned(), self.queue.clone()))
        })
    }

    fn pause(&self, session: &Session, paused: bool, reason: Option<&str>) -> Result<Exit, Failure> {
        self.run_action(session, |agent, queue| Action::QueuePause {
            agent,
            queue: Some(queue),
            paused,
            reason: reason.map(str::to_owned),
        })
    }
}

pub fn queue(session: &Session, verb: QueueVerb) -> Result<Exit, Failure> {
    match verb {
        QueueVerb::List { waiting, order } => {
            let predicate = |queue: &Value| !waiting || queue["waiting"].as_u64().is_some_and(|count| count > 0);
            list(session, (ops::queue_list().target(), &shape::QUEUE), &order, predicate)
        }
        QueueVerb::AddAgent { queue, agent, for_s } => {
            run_for_agent(session, &agent, NameMatchMode::Exact, |agent| edit::add_agent(session, &queue, agent, for_s))
        }
        QueueVerb::RemoveAgent { queue, agent } => {
            run_for_agent(session, &agent, NameMatchMode::Exact, |agent| edit::remove_agent(session, &queue, agent))
        }
        QueueVerb::Join(member) => member.run_action(session, |agent, queue| Action::QueueJoin {
            agent,
            queue,
            penalty: 0,
            paused: false,
            reason: None,
            interface: None,
            state_interface: None,
            member_name: None,
        }),
        QueueVerb::Leave(member) => member.run_action(session, |agent, queue| Action::QueueLeave { agent, queue }),
        QueueVerb::Pause { member, reason } => member.pause(session, true, reason.as_deref()),
        QueueVerb::Unpause(member) => member.pause(session, false, None),
        QueueVerb::Penalty { member, penalty } => {
            member.run_action(session, |agent, queue| Action::QueuePenalty { agent, queue: Some(queue), penalty })
        }
        QueueVerb::Log(args) => queue_log::run(session, args),
        QueueVerb::Edit(verb) => edit::run_for_section(session, "queue", verb),
    }
}
