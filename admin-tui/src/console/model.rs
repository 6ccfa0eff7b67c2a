//! The console's data: the latest API responses. Views compute no statistics of their own, so a metric has the same
//! value wherever it is shown.

use std::time::{Duration, Instant};

use jiff::tz::TimeZone;
use strowger_api::{
    self as api, AbandonedCaller, Agent, Board, Call, CallStats, Callback, Campaign, Case, CaseKind, CasePage, Cdr,
    Cluster, Customer, CustomerCard, Hours, Mailbox, Node, PastVersion, PendingWriteBack, Recording, Registration,
    Task, TaskPage, Trunk, VoicemailMessage,
};
use strowger_api::{Canary, KpiTarget};

use super::due::{FetchScheduler, Freshness};
use super::past::{PastModel, PastResponse};
use super::resource::listing::Resources;
use super::resource::permissions::Permissions;
use super::trial::{DryRunPage, DryRunProgress};
use crate::text;

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Topic {
    /// The overview dashboard.
    Board,
    Agents,
    /// Live calls.
    Calls,
    /// Abandoned callers who have not been reached since.
    Unreached,
    Callbacks,
    Mailboxes,
    /// The messages of one mailbox.
    Messages,
    /// Registered phones.
    Phones,
    Nodes,
    /// Name, leader and service addresses.
    Cluster,
    Trunks,
    /// Open conversations.
    Conversations,
    /// Set-aside, failed and unknown messages.
    MessageProblems,
    /// Disputed and recent quality reviews.
    Reviews,
    Review,
    /// One conversation with its latest messages.
    Transcript,
    /// A page of the open generic list.
    Resource,
    Adherence,
    Hours,
    /// Customer search results.
    Customers,
    /// One customer with recent interactions.
    Card,
    /// That customer's custom records.
    Belongings,
    /// That customer's cases.
    OwnCases,
    /// Change history of the open customer or case.
    Versions,
    /// A completed call.
    Talk,
    /// Today's outcome statistics for the open queue or agent.
    Outcomes,
    /// The calls with one of these outcomes.
    Talks,
    Cases,
    /// One case with its notes.
    Case,
    CaseKinds,
    /// Cases by kind and product.
    Causes,
    Campaigns,
    /// The lead lists of a campaign.
    LeadLists,
    /// Tasks of a campaign.
    Tasks,
    /// One task with its calls.
    Task,
    /// The customers matched by a campaign's rule.
    Trial,
    /// The sales funnel and customer segments.
    Steps,
    /// The customers of a segment.
    Members,
    /// The operations that the user may use.
    Permissions,
    /// Calls awaiting write-back to the external CRM.
    Unwritten,
    /// Targets and canaries.
    Targets,
    Recordings,
    /// Results of a replay, daily statistics or a full-text search.
    Past,
    /// Hourly statistics of the row selected in [`Topic::Historical`], or a SIP ladder.
    PastDetail,
    /// Finished calls that match a search.
    History,
}

impl Topic {
    /// Topics scoped to the open target.
    pub const OF_ONE: [Self; 9] = [
        Self::Review,
        Self::Transcript,
        Self::Card,
        Self::Belongings,
        Self::OwnCases,
        Self::Versions,
        Self::Talk,
        Self::Case,
        Self::Task,
    ];

    /// The topic's refresh policy.
    pub fn freshness(self) -> Freshness {
        match self {
            Self::Board
            | Self::Agents
            | Self::Calls
            | Self::Unreached
            | Self::Callbacks
            | Self::Mailboxes
            | Self::Messages
            | Self::Phones
            | Self::Nodes
            | Self::Cluster
            | Self::Trunks
            | Self::Conversations
            | Self::Transcript
            | Self::Adherence
            | Self::Hours
            | Self::Customers
            | Self::Campaigns
            | Self::LeadLists
            // Polled page by page until the dry run is complete.
            | Self::Trial => Freshness::Live,
            Self::Card
            | Self::Belongings
            | Self::OwnCases
            | Self::Versions
            | Self::Talk
            | Self::MessageProblems
            | Self::Reviews
            | Self::Review
            | Self::Outcomes
            | Self::Cases
            | Self::Case
            | Self::Tasks
            | Self::Task
            | Self::Steps
            | Self::Members
            | Self::History | Self::Recordings => Freshness::News,
            Self::Past | Self::PastDetail => Freshness::Seldom,
            Self::Resource => Freshness::Rare,
            Self::Talks | Self::CaseKinds | Self::Causes | Self::Permissions | Self::Targets | Self::Unwritten => {
                Freshness::Seldom
            }
        }
    }

    /// True if the query may be expensive for the node.
    pub fn is_slow(self) -> bool {
        matches!(
            self,
            Self::Talks
                | Self::Resource
                | Self::Cases
                | Self::Past
                | Self::PastDetail
                | Self::Causes
                | Self::Tasks
                | Self::Trial
                | Self::Members
                | Self::History
                | Self::Recordings
        )
    }
}

/// A response tagged with its request path, because the body does not identify its subject.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct PathResponse<T> {
    path: String,
    value: T,
}

impl<T> PathResponse<T> {
    pub fn new(path: &str, value: T) -> Self {
        let path = path.to_owned();
        Self { path, value }
    }

    /// The value, if it was fetched from `path`.
    pub fn for_path(&self, path: &str) -> Option<&T> {
        (self.path == path).then_some(&self.value)
    }
}

/// A customer's records of one kind, newest first.
#[derive(Clone, Debug, PartialEq)]
pub struct CustomerRecords {
    pub kind: api::Kind,
    pub records: Vec<api::Record>,
}

/// Call reasons: case counts for the last 30 days.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct CaseCauses {
    pub kinds: Vec<api::CaseCount>,
    pub products: Vec<api::CaseCount>,
}

/// Customer counts by funnel stage and segment.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct FunnelData {
    pub steps: api::SalesFunnel,
    /// The segments, with the latest re-segmentation run.
    pub segments: api::CustomerSegments,
}

/// A conversation in detail.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Transcript {
    pub conversation: api::Conversation,
    /// Its latest messages.
    pub messages: Vec<api::ConversationMessage>,
    /// Its routing decisions.
    pub offers: Vec<api::Explanation>,
}

#[derive(Clone, Debug)]
pub enum TopicResponse {
    /// From a shared snapshot of this age, which lacks later changes.
    Aged(Box<TopicResponse>, Duration),
    Board(Box<Board>),
    Agents(Vec<Agent>),
    Calls(Vec<Call>),
    Unreached(Vec<AbandonedCaller>),
    Callbacks(Vec<Callback>),
    Mailboxes(Vec<Mailbox>),
    Messages(Vec<VoicemailMessage>),
    Phones(Vec<Registration>),
    Nodes(Vec<Node>),
    Cluster(Cluster),
    Trunks(Vec<Trunk>),
    Conversations(Vec<api::Conversation>),
    MessageProblems(Vec<api::MessageProblem>),
    Reviews(Vec<api::ReviewSummary>),
    Review(Box<api::ReviewDetail>),
    Transcript(Box<Transcript>),
    Resource(PathResponse<serde_json::Value>),
    Adherence(Vec<api::Adherence>),
    Hours(Vec<Hours>),
    Customers(Vec<Customer>),
    Card(Box<CustomerCard>),
    Belongings(PathResponse<Vec<CustomerRecords>>),
    OwnCases(PathResponse<CasePage>),
    Versions(PathResponse<Vec<PastVersion>>),
    Talk(Box<Cdr>),
    Outcomes(PathResponse<Vec<CallStats>>),
    Talks(PathResponse<Vec<Cdr>>),
    Cases(CasePage),
    Case(Box<Case>),
    CaseKinds(Vec<CaseKind>),
    Causes(CaseCauses),
    Campaigns(Vec<Campaign>),
    LeadLists(Vec<api::LeadList>),
    Tasks(PathResponse<TaskPage>),
    Task(Box<Task>),
    Trial(DryRunPage),
    Steps(Box<FunnelData>),
    Members(PathResponse<Vec<Customer>>),
    Permissions(Permissions),
    Unwritten(Vec<PendingWriteBack>),
    Targets((Vec<KpiTarget>, Vec<Canary>)),
    Recordings(Vec<Recording>),
    /// For [`Topic::Historical`] or [`Topic::HistoricalDetail`].
    Past(Topic, Box<PastResponse>),
    History(PathResponse<Option<api::CdrPage>>),
}

impl TopicResponse {
    pub fn topic(&self) -> Topic {
        match self {
            Self::Aged(response, _) => response.topic(),
            Self::Board(_) => Topic::Board,
            Self::Agents(_) => Topic::Agents,
            Self::Calls(_) => Topic::Calls,
            Self::Unreached(_) => Topic::Unreached,
            Self::Callbacks(_) => Topic::Callbacks,
            Self::Mailboxes(_) => Topic::Mailboxes,
            Self::Messages(_) => Topic::Messages,
            Self::Phones(_) => Topic::Phones,
            Self::Nodes(_) => Topic::Nodes,
            Self::Cluster(_) => Topic::Cluster,
            Self::Trunks(_) => Topic::Trunks,
            Self::Conversations(_) => Topic::Conversations,
            Self::MessageProblems(_) => Topic::MessageProblems,
            Self::Reviews(_) => Topic::Reviews,
            Self::Review(_) => Topic::Review,
            Self::Transcript(_) => Topic::Transcript,
            Self::Resource(_) => Topic::Resource,
            Self::Adherence(_) => Topic::Adherence,
            Self::Hours(_) => Topic::Hours,
            Self::Customers(_) => Topic::Customers,
            Self::Card(_) => Topic::Card,
            Self::Belongings(_) => Topic::Belongings,
            Self::OwnCases(_) => Topic::OwnCases,
            Self::Versions(_) => Topic::Versions,
            Self::Talk(_) => Topic::Talk,
            Self::Outcomes(_) => Topic::Outcomes,
            Self::Talks(_) => Topic::Talks,
            Self::Cases(_) => Topic::Cases,
            Self::Case(_) => Topic::Case,
            Self::CaseKinds(_) => Topic::CaseKinds,
            Self::Causes(_) => Topic::Causes,
            Self::Campaigns(_) => Topic::Campaigns,
            Self::LeadLists(_) => Topic::LeadLists,
            Self::Tasks(_) => Topic::Tasks,
            Self::Task(_) => Topic::Task,
            Self::Trial(_) => Topic::Trial,
            Self::Steps(_) => Topic::Steps,
            Self::Members(_) => Topic::Members,
            Self::Permissions(_) => Topic::Permissions,
            Self::Unwritten(_) => Topic::Unwritten,
            Self::Targets(_) => Topic::Targets,
            Self::Recordings(_) => Topic::Recordings,
            Self::Past(topic, _) => *topic,
            Self::History(_) => Topic::History,
        }
    }
}

/// The topics that an event type may invalidate; empty means all. Those in [`Topic::TARGET_SCOPED`] are invalidated
/// only if the event refers to the open target.
pub fn affected_topics(event: &str) -> &'static [Topic] {
    match event.split('.').next().unwrap_or_default() {
        "agent" => &[Topic::Board, Topic::Agents],
        "call" => &[
            Topic::Board,
            Topic::Calls,
            Topic::Agents,
            Topic::Unreached,
            Topic::Talk,
            Topic::Outcomes,
            Topic::Recordings,
            Topic::History,
        ],
        "callback" => &[Topic::Board, Topic::Callbacks, Topic::Unreached],
        "mailbox" => &[Topic::Mailboxes, Topic::Messages],
        "target" | "canary" => &[Topic::Targets],
        "interaction" => &[Topic::Board, Topic::Conversations, Topic::MessageProblems, Topic::Transcript, Topic::Card],
        "trunk" => &[Topic::Board, Topic::Trunks],
        "customer" => &[Topic::Customers, Topic::Card, Topic::Versions, Topic::Steps, Topic::Members],
        "record" => &[Topic::Belongings],
        "review" => &[Topic::Reviews, Topic::Review],
        "case" => &[Topic::Cases, Topic::Case, Topic::OwnCases, Topic::Versions],
        "task" => &[Topic::Campaigns, Topic::Tasks, Topic::Task],
        "campaign" => &[Topic::Campaigns, Topic::LeadLists, Topic::Tasks],
        "optout" => &[Topic::Tasks],
        _ => &[],
    }
}

/// The latest response of each [`Topic`].
#[derive(Debug, Default)]
pub struct Model {
    pub board: Board,
    pub agents: Vec<Agent>,
    pub calls: Vec<Call>,
    pub unreached: Vec<AbandonedCaller>,
    pub callbacks: Vec<Callback>,
    pub mailboxes: Vec<Mailbox>,
    /// Messages in the open mailbox.
    pub messages: Vec<VoicemailMessage>,
    pub phones: Vec<Registration>,
    pub nodes: Vec<Node>,
    pub cluster: Option<Cluster>,
    pub trunks: Vec<Trunk>,
    pub conversations: Vec<api::Conversation>,
    pub reviews: Vec<api::ReviewSummary>,
    /// The review that was opened last.
    pub review: Option<Box<api::ReviewDetail>>,
    pub message_problems: Vec<api::MessageProblem>,
    /// The conversation that was opened last.
    pub transcript: Box<Transcript>,
    /// The generic views.
    pub resources: Resources,
    /// Schedule adherence today.
    pub adherence: Vec<api::Adherence>,
    pub hours: Vec<Hours>,
    pub customers: Vec<Customer>,
    /// The open customer.
    pub card: Option<Box<CustomerCard>>,
    pub belongings: PathResponse<Vec<CustomerRecords>>,
    pub own_cases: PathResponse<CasePage>,
    pub versions: PathResponse<Vec<PastVersion>>,
    /// The open completed call.
    pub talk: Option<Box<Cdr>>,
    /// Today's statistics for the open queue or agent.
    pub outcomes: PathResponse<Vec<CallStats>>,
    /// The calls with one of its outcomes.
    pub talks: PathResponse<Vec<Cdr>>,
    pub cases: CasePage,
    /// The open case.
    pub case: Option<Box<Case>>,
    pub case_kinds: Vec<CaseKind>,
    pub causes: CaseCauses,
    pub campaigns: Vec<Campaign>,
    /// Lead lists of the open campaign.
    pub lead_lists: Vec<api::LeadList>,
    /// Tasks of the open campaign.
    pub tasks: PathResponse<TaskPage>,
    /// The open task.
    pub task: Option<Box<Task>>,
    /// The open dry run.
    pub trial: DryRunProgress,
    /// Customer counts by funnel stage and segment.
    pub steps: Box<FunnelData>,
    /// Customers in the open segment.
    pub members: PathResponse<Vec<Customer>>,
    pub permissions: Permissions,
    pub unwritten: Vec<PendingWriteBack>,
    pub targets: (Vec<KpiTarget>, Vec<Canary>),
    /// Recordings, newest first.
    pub recordings: Vec<Recording>,
    /// The latest search of finished calls.
    pub history: PathResponse<Option<api::CdrPage>>,
    /// Replay, daily statistics, full-text search and SIP ladders.
    pub past: PastModel,
    pub books: FetchScheduler,
    clock: Option<(i64, Instant)>,
    zone: Option<TimeZone>,
}

/// Stores `value` in `slot`. True if it changed.
fn put<T: PartialEq>(place: &mut T, value: T) -> bool {
    let differs = *place != value;
    *place = value;
    differs
}

impl Model {
    /// Stores a response. False if nothing changed, so no redraw is needed.
    pub fn update(&mut self, answer: TopicResponse, now: Instant) -> bool {
        self.books.on_response(answer.topic(), now);
        match answer {
            TopicResponse::Aged(response, age) => self.update_aged(*response, age, now),
            TopicResponse::Board(mut board) => {
                let at = std::mem::take(&mut board.at);
                self.clock = text::instant_ms(&at).map(|at| (at, now));
                put(&mut self.board, *board)
            }
            TopicResponse::Agents(agents) => put(&mut self.agents, agents),
            TopicResponse::Calls(calls) => put(&mut self.calls, calls),
            TopicResponse::Unreached(callers) => put(&mut self.unreached, callers),
            TopicResponse::Callbacks(callbacks) => put(&mut self.callbacks, callbacks),
            TopicResponse::Mailboxes(mailboxes) => put(&mut self.mailboxes, mailboxes),
            TopicResponse::Messages(messages) => put(&mut self.messages, messages),
            TopicResponse::Phones(phones) => put(&mut self.phones, phones),
            TopicResponse::Nodes(nodes) => put(&mut self.nodes, nodes),
            TopicResponse::Cluster(cluster) => {
                self.zone = TimeZone::get(&cluster.timezone).ok();
                put(&mut self.cluster, Some(cluster))
            }
            TopicResponse::Trunks(trunks) => put(&mut self.trunks, trunks),
            TopicResponse::Conversations(new) => put(&mut self.conversations, new),
            TopicResponse::MessageProblems(new) => put(&mut self.message_problems, new),
            TopicResponse::Reviews(new) => put(&mut self.reviews, new),
            TopicResponse::Review(new) => put(&mut self.review, Some(new)),
            TopicResponse::Transcript(new) => put(&mut self.transcript, new),
            TopicResponse::Resource(page) => self.resources.store(&page.path, &page.value),
            TopicResponse::Adherence(agents) => put(&mut self.adherence, agents),
            TopicResponse::Hours(hours) => put(&mut self.hours, hours),
            TopicResponse::Customers(customers) => put(&mut self.customers, customers),
            TopicResponse::Card(card) => put(&mut self.card, Some(card)),
            TopicResponse::Belongings(told) => put(&mut self.belongings, told),
            TopicResponse::OwnCases(told) => put(&mut self.own_cases, told),
            TopicResponse::Versions(told) => put(&mut self.versions, told),
            TopicResponse::Talk(talk) => put(&mut self.talk, Some(talk)),
            TopicResponse::Outcomes(told) => put(&mut self.outcomes, told),
            TopicResponse::Talks(told) => put(&mut self.talks, told),
            TopicResponse::Cases(cases) => put(&mut self.cases, cases),
            TopicResponse::Case(case) => put(&mut self.case, Some(case)),
            TopicResponse::CaseKinds(kinds) => put(&mut self.case_kinds, kinds),
            TopicResponse::Causes(causes) => put(&mut self.causes, causes),
            TopicResponse::Campaigns(campaigns) => put(&mut self.campaigns, campaigns),
            TopicResponse::LeadLists(lists) => put(&mut self.lead_lists, lists),
            TopicResponse::Tasks(told) => put(&mut self.tasks, told),
            TopicResponse::Task(task) => put(&mut self.task, Some(task)),
            TopicResponse::Trial(part) => self.trial.add(part),
            TopicResponse::Steps(steps) => put(&mut self.steps, steps),
            TopicResponse::Members(told) => put(&mut self.members, told),
            TopicResponse::Permissions(new) => put(&mut self.permissions, new),
            TopicResponse::Unwritten(calls) => put(&mut self.unwritten, calls),
            TopicResponse::Targets(targets) => put(&mut self.targets, targets),
            TopicResponse::Past(topic, response) => self.past.update(topic, *response),
            TopicResponse::History(told) => put(&mut self.history, told),
            TopicResponse::Recordings(recordings) => put(&mut self.recordings, recordings),
        }
    }

    fn update_aged(&mut self, response: TopicResponse, age: Duration, now: Instant) -> bool {
        let topic = response.topic();
        let is_new = self.update(response, now);
        self.books.backdate(topic, age, now);
        is_new
    }

    /// The site's time zone; UTC until a node has reported it.
    pub fn zone(&self) -> TimeZone {
        self.zone.clone().unwrap_or(TimeZone::UTC)
    }

    /// Formats a timestamp in the site's time zone.
    pub fn local_time(&self, time: &str) -> String {
        text::local(time, &self.zone())
    }

    /// Current server time, in Unix milliseconds.
    pub fn clock_ms(&self, now: Instant) -> Option<i64> {
        let (at, seen) = self.clock?;
        let passed = i64::try_from(now.saturating_duration_since(seen).as_millis()).ok()?;
        Some(at.saturating_add(passed))
    }

    /// Milliseconds since `time`, by the server's clock.
    pub fn since_ms(&self, time: &str, now: Instant) -> Option<u64> {
        let then = text::instant_ms(time)?;
        let passed = self.clock_ms(now)?.saturating_sub(then);
        u64::try_from(passed.max(0)).ok()
    }

    /// Milliseconds until `time`, by the server's clock; `None` once it has passed.
    pub fn until_ms(&self, time: &str, now: Instant) -> Option<u64> {
        let left = text::instant_ms(time)?.checked_sub(self.clock_ms(now)?)?;
        u64::try_from(left).ok().filter(|left| *left > 0)
    }

    /// A live call.
    pub fn call(&self, id: &str) -> Option<&Call> {
        self.calls.iter().find(|call| call.id == id)
    }

    /// A finished call that is open or in the history.
    pub fn cdr(&self, call: &str) -> Option<&Cdr> {
        let listed = self.history.value.iter().flat_map(|page| &page.records);
        self.talk.as_deref().into_iter().chain(listed).find(|cdr| cdr.call == call)
    }

    pub fn agent(&self, id: &str) -> Option<&Agent> {
        // Nodes send them sorted, but the API does not promise it.
        match self.agents.binary_search_by(|agent| agent.id.as_str().cmp(id)) {
            Ok(index) => self.agents.get(index),
            Err(_) => self.agents.iter().find(|agent| agent.id == id),
        }
    }

    /// Finds a customer in the open record, the search results or the open segment.
    pub fn customer(&self, id: &str) -> Option<&Customer> {
        let card = self.card.iter().map(|card| &card.customer);
        let listed = self.customers.iter().chain(&self.members.value);
        card.chain(listed).find(|one| one.id == id)
    }

    /// The newest cached version of a case, from the open case, the list or the customer record.
    pub fn find_case(&self, id: &str) -> Option<&Case> {
        let listed = self.cases.cases.iter().chain(&self.own_cases.value.cases);
        let known = self.case.as_deref().into_iter().chain(listed);
        let known = known.filter(|case| case.id == id);
        known.max_by_key(|case| case.version)
    }

    /// A lead list by `CAMPAIGN/LIST`.
    pub fn lead_list(&self, id: &str) -> Option<&api::LeadList> {
        let (campaign, name) = id.split_once('/')?;
        self.lead_lists.iter().find(|list| list.campaign == campaign && list.name == name)
    }

    /// The newest cached version of a task.
    pub fn find_task(&self, id: &str) -> Option<&Task> {
        let listed = self.tasks.value.tasks.iter();
        let known = self.task.as_deref().into_iter().chain(listed);
        let known = known.filter(|task| task.id == id);
        known.max_by(|one, other| one.changed_at.cmp(&other.changed_at))
    }

    pub fn queue(&self, name: &str) -> Option<&api::BoardQueue> {
        self.board.queues.iter().find(|queue| queue.name == name)
    }

    /// The queue whose callers the dashboard lists.
    pub fn shown_queue(&self) -> Option<&api::BoardQueue> {
        self.queue(self.board.queue.as_deref()?)
    }

    pub fn campaign(&self, name: &str) -> Option<&Campaign> {
        self.campaigns.iter().find(|campaign| campaign.name == name)
    }

    /// True if `time` was in the future at the last dashboard response.
    pub fn is_future(&self, time: &str) -> bool {
        let now = self.clock.map(|(at, _)| at);
        text::instant_ms(time).is_some_and(|time| now.is_some_and(|now| time > now))
    }

    /// The node whose API listens on `host`.
    pub fn node_at(&self, host: &str) -> Option<&Node> {
        let host_of = |address: &str| {
            let parts = address.rsplit_once(':');
            parts.map_or(address, |(host, _)| host).to_owned()
        };
        self.nodes.iter().find(|node| node.address == host || host_of(&node.address) == host)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn board(at: &str, calls: u64) -> TopicResponse {
        TopicResponse::Board(Box::new(Board { at: at.into(), calls, ..Board::default() }))
    }

    #[test]
    fn ages_run_on_the_clock_of_the_exchange() {
        let (start, mut model) = (Instant::now(), Model::default());
        model.update(board("2026-11-22T01:00:10.000Z", 0), start);
        let later = start + Duration::from_millis(1_500);
        for (time, passed) in [("2026-11-22T01:00:00.000Z", 11_500), ("2026-11-22T02:00:00.000Z", 0)] {
            assert_eq!(model.since_ms(time, later), Some(passed));
        }
    }

    #[test]
    fn an_answer_that_says_nothing_new_changes_nothing() {
        let (now, mut model) = (Instant::now(), Model::default());
        assert!(model.update(board("2026-11-22T01:00:10.000Z", 7), now));
        assert!(!model.update(board("2026-11-22T01:00:11.000Z", 7), now));
        assert!(model.update(board("2026-11-22T01:00:12.000Z", 8), now));
    }
}
