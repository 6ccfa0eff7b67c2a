//! The topics that the current screen subscribes to, and their request paths.

use strowger_api::ops;

use super::app::App;
use super::due::{FetchRequest, Freshness, TopicSubscription};
use super::model::Topic;
use super::target::TargetKind;
use super::view::{Pane, View};
use super::{paths, views};
use crate::limits;

/// Minimum length for input to be searched as a phone number.
const NUMBER_DIGITS: usize = 7;

/// Topics needed by the status areas, or by prompts that list agents and mailboxes.
const BESIDE: [Topic; 5] = [Topic::Nodes, Topic::Cluster, Topic::Trunks, Topic::Agents, Topic::Mailboxes];

impl App {
    /// The current screen's subscriptions. If a topic occurs twice, the first one wins.
    pub(super) fn subscriptions(&self) -> Vec<TopicSubscription> {
        // In other lists, calls only supply names for prompts, and they are expensive to fetch.
        let shows_calls = !self.opened.is_empty() || self.view == View::Anyone;
        let further = self.opened_topics().iter().map(|&topic| match topic {
            Topic::Calls if !shows_calls => (topic, Freshness::News),
            _ => (topic, topic.freshness()),
        });
        let own = self.view.topic();
        let freshness = self.listing().map_or(own.freshness(), |listing| listing.freshness());
        let shown = std::iter::once((own, freshness)).chain(further);
        let beside = BESIDE.map(|topic| (topic, Freshness::Rare));
        let mut wishes: Vec<TopicSubscription> = Vec::new();
        let board = std::iter::once((Topic::Board, Freshness::Live));
        for (topic, freshness) in board.chain(shown).chain(beside).chain([(Topic::Permissions, Freshness::Seldom)]) {
            let is_new = wishes.iter().all(|wish| wish.ask.topic != topic);
            if let Some(path) = self.path(topic).filter(|_| is_new) {
                let ask = FetchRequest { topic, path };
                wishes.push(TopicSubscription { ask, freshness });
            }
        }
        wishes
    }

    /// Additional topics needed by the open detail page or the current list.
    fn opened_topics(&self) -> &'static [Topic] {
        let open = self.opened.last().map(|page| page.target.kind);
        match (open, self.view) {
            (Some(TargetKind::Queue | TargetKind::Agent), _) => &[Topic::Calls, Topic::Agents, Topic::Outcomes],
            (Some(TargetKind::Call), _) => &[Topic::Calls, Topic::Agents, Topic::Card],
            (Some(TargetKind::Conversation | TargetKind::MessageProblem), _) => &[Topic::Transcript],
            (Some(TargetKind::Channel), _) => &[Topic::Conversations],
            (None, View::Conversations) => &[Topic::MessageProblems],
            (Some(TargetKind::Mailbox), _) => &[Topic::Messages],
            (Some(TargetKind::Customer), _) => {
                &[Topic::Card, Topic::OwnCases, Topic::Belongings, Topic::Versions, Topic::Campaigns, Topic::CaseKinds]
            }
            (Some(TargetKind::Talk), _) => &[Topic::Talk, Topic::Calls],
            (Some(TargetKind::Review), _) => &[Topic::Review],
            (Some(TargetKind::Talks), _) => &[Topic::Talks, Topic::Agents],
            (Some(TargetKind::Case), _) => &[Topic::Case, Topic::Versions, Topic::CaseKinds, Topic::Campaigns],
            (Some(TargetKind::Campaign), _) => &[Topic::Campaigns, Topic::LeadLists, Topic::Tasks],
            (Some(TargetKind::LeadList), _) => &[Topic::LeadLists],
            (Some(TargetKind::Tasks), _) => &[Topic::Tasks],
            (Some(TargetKind::Task), _) => &[Topic::Task],
            (Some(TargetKind::Trial), _) => &[Topic::Trial],
            (Some(TargetKind::Step), _) => &[Topic::Steps],
            (Some(TargetKind::Segment), _) => &[Topic::Steps, Topic::Members],
            (Some(TargetKind::Ladder), _) | (None, View::QueueStatistics | View::AgentStatistics) => {
                &[Topic::PastDetail]
            }
            (Some(_), _) => &[],
            (None, View::Agents | View::Adherence) => &[Topic::Agents, Topic::Calls],
            // Customer prompts list campaigns; case prompts also list the case's steps.
            (None, View::Anyone) => &[Topic::Agents, Topic::Calls, Topic::Campaigns, Topic::History],
            (None, View::Cases) => &[Topic::CaseKinds, Topic::Campaigns],
            (None, View::Now | View::Alarms) if views::has_call_alarms(&self.model) => &[Topic::Calls],
            (None, _) => &[],
        }
    }

    /// A topic's request path; `None` if there is currently nothing to fetch.
    fn path(&self, topic: Topic) -> Option<String> {
        let open = self.opened.last().map(|page| &page.target);
        let id = open.map_or("", |target| target.id.as_str());
        Some(match topic {
            Topic::Board => match self.queue_shown() {
                Some(queue) => ops::board().param("queue", &queue).to_string(),
                None => ops::board().to_string(),
            },
            Topic::Agents => ops::agent_list().to_string(),
            Topic::Calls => ops::call_list().to_string(),
            Topic::Unreached => ops::callback_unreached().to_string(),
            Topic::Callbacks => ops::callback_list().to_string(),
            Topic::Mailboxes => ops::mailbox_list().to_string(),
            Topic::Messages => ops::mailbox_show(id).to_string(),
            Topic::Phones => ops::registration_list().to_string(),
            Topic::Nodes => ops::node_list().to_string(),
            Topic::Cluster => ops::cluster_show().to_string(),
            Topic::Trunks => ops::trunk_list().to_string(),
            Topic::Conversations => ops::interaction_list().param("limit", limits::CONVERSATIONS_SHOWN).to_string(),
            Topic::MessageProblems => {
                ops::interaction_problems().param("limit", limits::CONVERSATIONS_SHOWN).to_string()
            }
            Topic::Transcript => ops::interaction_show(id.split('.').next()?).to_string(),
            Topic::Resource => self.listing()?.path(),
            Topic::Adherence => ops::shift_adherence().to_string(),
            Topic::Hours => ops::hours_list().to_string(),
            Topic::Customers => return self.customers_path(),
            Topic::Card => ops::customer_show(self.customer_open()?).param("limit", 50).to_string(),
            // This needs one request per record kind, so the customer id serves as the key.
            Topic::Belongings => id.to_owned(),
            Topic::OwnCases => paths::customer_cases(id),
            Topic::Versions => paths::versions(open?),
            Topic::Talk => ops::cdr_show(id).to_string(),
            Topic::Reviews => ops::review_list().to_string(),
            Topic::Review => ops::review_show(id).to_string(),
            Topic::Outcomes => return paths::outcomes(open?),
            Topic::Talks => paths::outcome_calls(open?),
            Topic::Cases => self.cases_path(),
            Topic::Case => ops::case_show(id).to_string(),
            Topic::CaseKinds => ops::case_kinds().to_string(),
            Topic::Causes => ops::case_count().to_string(),
            Topic::Campaigns => ops::campaign_list().to_string(),
            Topic::LeadLists => ops::list_list().param("campaign", id.split('/').next()?).to_string(),
            Topic::Tasks => paths::tasks(open?),
            Topic::Task => ops::task_show(id).to_string(),
            Topic::Trial => return self.model.trial.next_path().map(str::to_owned),
            Topic::Steps => ops::customer_steps().to_string(),
            Topic::Members => paths::members(id),
            Topic::Permissions => ops::session_permissions().to_string(),
            Topic::Unwritten => ops::write_back_list().to_string(),
            Topic::Targets => ops::target_list().to_string(),
            Topic::Past => self.model.past.list_path(self.view)?,
            Topic::PastDetail => self.past_detail_path()?,
            Topic::History if self.view == View::Anyone && self.filter().trim().is_empty() => {
                return None;
            }
            Topic::History => paths::history(self.filter()),
            Topic::Recordings => ops::recording_list().param("last", limits::RECORDINGS_SHOWN).to_string(),
        })
    }

    /// The open customer, or the customer of the open call.
    fn customer_open(&self) -> Option<&str> {
        let open = &self.opened.last()?.target;
        match open.kind {
            TargetKind::Call => self.model.call(&open.id)?.customer.as_deref(),
            _ => Some(&open.id),
        }
    }

    /// The path for the open cases with the earliest deadlines. More are loaded while a filter is active.
    fn cases_path(&self) -> String {
        let is_filtered = self.view == View::Cases && !self.filter().trim().is_empty();
        let limit = if is_filtered { limits::CASES_FILTERED } else { limits::CASES_SHOWN };
        ops::case_list().param("limit", limit).to_string()
    }

    /// The customer search path, by name prefix, number or id; `None` for an empty filter.
    fn customers_path(&self) -> Option<String> {
        let wanted = self.filter().trim();
        let is_number = wanted.starts_with(|first: char| first == '+' || first.is_ascii_digit());
        let is_number = is_number && wanted.chars().count() >= NUMBER_DIGITS;
        let by = if is_number { "number" } else { "name" };
        let path = ops::customer_list().param(by, wanted).param("loose", true).param("limit", 50).to_string();
        (!wanted.is_empty()).then_some(path)
    }

    /// The queue whose callers the screen shows.
    fn queue_shown(&self) -> Option<String> {
        let open = self.opened.iter().rev().map(|page| &page.target);
        let mut open = open.filter(|target| target.kind == TargetKind::Queue);
        if let Some(queue) = open.next() {
            return Some(queue.id.clone());
        }
        let chosen = self.selections.get(&Pane::Queues)?.target()?;
        let is_there = self.model.queue(&chosen.id).is_some();
        (self.view == View::Now && is_there).then(|| chosen.id.clone())
    }
}
