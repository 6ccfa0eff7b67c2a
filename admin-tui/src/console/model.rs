//! The console's data: the latest API responses. Views compute no statistics of their own, so a metric has the same
//! value wherever it is shown.

use std::time::{Duration, Instant};

use jiff::tz::TimeZone;
use strowger_api::{
    self as api, AbandonedCaller, Agent, Call, CallStats, Callback, Campaign, Case, CaseKind, CasePage, Cdr, Cluster,
    Customer, CustomerDetails, Dashboard, HistoricalVersion, Hours, Mailbox, Node, PendingWriteBack, Recording,
    Registration, Task, TaskPage, Trunk, VoicemailMessage,
};
use strowger_api::{Canary, KpiTarget};

use super::dry_run::{DryRunPage, DryRunProgress};
use super::historical::{HistoricalModel, HistoricalResponse};
use super::resource::listing::Resources;
use super::resource::permissions::Permissions;
use super::scheduler::{FetchScheduler, Freshness};
use crate::text;

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Topic {
    /// The overview dashboard.
    Dashboard,
    Agents,
    /// Live calls.
    Calls,
    /// Abandoned callers who have not been reached since.
    Abandoned,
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
    /// Quarantined, failed and unknown messages.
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
    CustomerDetails,
    /// That customer's custom records.
    CustomerRecords,
    /// That customer's cases.
    CustomerCases,
    /// Change history of the open customer or case.
    Versions,
    /// A completed call.
    Cdr,
    /// Today's outcome statistics for the open queue or agent.
    Outcomes,
    /// The calls with one of these outcomes.
    OutcomeCalls,
    Cases,
    /// One case with its notes.
    Case,
    CaseKinds,
    /// Cases by kind and product.
    CallReasons,
    Campaigns,
    /// The lead lists of a campaign.
    LeadLists,
    /// Tasks of a campaign.
    Tasks,
    /// One task with its calls.
    Task,
    /// The customers matched by a campaign's rule.
    DryRun,
    /// The sales funnel and customer segments.
    Funnel,
    /// The customers of a segment.
    Members,
    /// The operations that the user may use.
    Permissions,
    /// Calls awaiting write-back to the external CRM.
    WriteBacks,
    /// Targets and canaries.
    Targets,
    Recordings,
    /// Results of a replay, daily statistics or a full-text search.
    Historical,
    /// Hourly statistics of the row selected in [`Topic::Historical`], or a SIP ladder.
    HistoricalDetail,
    /// Finished calls that match a search.
    History,
}

impl Topic {
    /// Topics scoped to the open target.
    pub const TARGET_SCOPED: [Self; 9] = [
        Self::Review,
        Self::Transcript,
        Self::CustomerDetails,
        Self::CustomerRecords,
        Self::CustomerCases,
        Self::Versions,
        Self::Cdr,
        Self::Case,
        Self::Task,
    ];

    /// The topic's refresh policy.
    pub fn freshness(self) -> Freshness {
        match self {
            Self::Dashboard
            | Self::Agents
            | Self::Calls
            | Self::Abandoned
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
            | Self::DryRun => Freshness::Live,
            Self::CustomerDetails
            | Self::CustomerRecords
            | Self::CustomerCases
            | Self::Versions
            | Self::Cdr
            | Self::MessageProblems
            | Self::Reviews
            | Self::Review
            | Self::Outcomes
            | Self::Cases
            | Self::Case
            | Self::Tasks
            | Self::Task
            | Self::Funnel
            | Self::Members
            | Self::History | Self::Recordings => Freshness::OnEvent,
            Self::Historical | Self::HistoricalDetail => Freshness::VerySlow,
            Self::Resource => Freshness::Slow,
            Self::OutcomeCalls | Self::CaseKinds | Self::CallReasons | Self::Permissions | Self::Targets | Self::WriteBacks => {
                Freshness::VerySlow
            }
        }
    }

    /// True if the query may be expensive for the node.
    pub fn is_slow(self) -> bool {
        matches!(
            self,
            Self::OutcomeCalls
                | Self::Resource
                | Self::Cases
                | Self::Historical
                | Self::HistoricalDetail
                | Self::CallReasons
                | Self::Tasks
                | Self::DryRun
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
pub struct CallReasons {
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
    /// A response served from a shared snapshot of this age, so it may lack more recent changes.
    Aged(Box<TopicResponse>, Duration),
    Dashboard(Box<Dashboard>),
    Agents(Vec<Agent>),
    Calls(Vec<Call>),
    Abandoned(Vec<AbandonedCaller>),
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
    CustomerDetails(Box<CustomerDetails>),
    CustomerRecords(PathResponse<Vec<CustomerRecords>>),
    CustomerCases(PathResponse<CasePage>),
    Versions(PathResponse<Vec<HistoricalVersion>>),
    Cdr(Box<Cdr>),
    Outcomes(PathResponse<Vec<CallStats>>),
    OutcomeCalls(PathResponse<Vec<Cdr>>),
    Cases(CasePage),
    Case(Box<Case>),
    CaseKinds(Vec<CaseKind>),
    CallReasons(CallReasons),
    Campaigns(Vec<Campaign>),
    LeadLists(Vec<api::LeadList>),
    Tasks(PathResponse<TaskPage>),
    Task(Box<Task>),
    DryRun(DryRunPage),
    Funnel(Box<FunnelData>),
    Members(PathResponse<Vec<Customer>>),
    Permissions(Permissions),
    WriteBacks(Vec<PendingWriteBack>),
    Targets((Vec<KpiTarget>, Vec<Canary>)),
    Recordings(Vec<Recording>),
    /// For [`Topic::Historical`] or [`Topic::HistoricalDetail`].
    Historical(Topic, Box<HistoricalResponse>),
    History(PathResponse<Option<api::CdrPage>>),
}

impl TopicResponse {
    pub fn topic(&self) -> Topic {
        match self {
            Self::Aged(response, _) => response.topic(),
            Self::Dashboard(_) => Topic::Dashboard,
            Self::Agents(_) => Topic::Agents,
            Self::Calls(_) => Topic::Calls,
            Self::Abandoned(_) => Topic::Abandoned,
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
            Self::CustomerDetails(_) => Topic::CustomerDetails,
            Self::CustomerRecords(_) => Topic::CustomerRecords,
            Self::CustomerCases(_) => Topic::CustomerCases,
            Self::Versions(_) => Topic::Versions,
            Self::Cdr(_) => Topic::Cdr,
            Self::Outcomes(_) => Topic::Outcomes,
            Self::OutcomeCalls(_) => Topic::OutcomeCalls,
            Self::Cases(_) => Topic::Cases,
            Self::Case(_) => Topic::Case,
            Self::CaseKinds(_) => Topic::CaseKinds,
            Self::CallReasons(_) => Topic::CallReasons,
            Self::Campaigns(_) => Topic::Campaigns,
            Self::LeadLists(_) => Topic::LeadLists,
            Self::Tasks(_) => Topic::Tasks,
            Self::Task(_) => Topic::Task,
            Self::DryRun(_) => Topic::DryRun,
            Self::Funnel(_) => Topic::Funnel,
            Self::Members(_) => Topic::Members,
            Self::Permissions(_) => Topic::Permissions,
            Self::WriteBacks(_) => Topic::WriteBacks,
            Self::Targets(_) => Topic::Targets,
            Self::Recordings(_) => Topic::Recordings,
            Self::Historical(topic, _) => *topic,
            Self::History(_) => Topic::History,
        }
    }
}

/// The topics that an event type may invalidate; empty means all. Those in [`Topic::TARGET_SCOPED`] are invalidated
/// only if the event refers to the open target.
pub fn affected_topics(event: &str) -> &'static [Topic] {
    match event.split('.').next().unwrap_or_default() {
        "agent" => &[Topic::Dashboard, Topic::Agents],
        "call" => &[
            Topic::Dashboard,
            Topic::Calls,
            Topic::Agents,
            Topic::Abandoned,
            Topic::Cdr,
            Topic::Outcomes,
            Topic::Recordings,
            Topic::History,
        ],
        "callback" => &[Topic::Dashboard, Topic::Callbacks, Topic::Abandoned],
        "mailbox" => &[Topic::Mailboxes, Topic::Messages],
        "target" | "canary" => &[Topic::Targets],
        "interaction" => {
            &[Topic::Dashboard, Topic::Conversations, Topic::MessageProblems, Topic::Transcript, Topic::CustomerDetails]
        }
        "trunk" => &[Topic::Dashboard, Topic::Trunks],
        "customer" => &[Topic::Customers, Topic::CustomerDetails, Topic::Versions, Topic::Funnel, Topic::Members],
        "record" => &[Topic::CustomerRecords],
        "review" => &[Topic::Reviews, Topic::Review],
        "case" => &[Topic::Cases, Topic::Case, Topic::CustomerCases, Topic::Versions],
        "task" => &[Topic::Campaigns, Topic::Tasks, Topic::Task],
        "campaign" => &[Topic::Campaigns, Topic::LeadLists, Topic::Tasks],
        "optout" => &[Topic::Tasks],
        _ => &[],
    }
}

/// The latest response of each [`Topic`].
#[derive(Debug, Default)]
pub struct Model {
    pub dashboard: Dashboard,
    pub agents: Vec<Agent>,
    pub calls: Vec<Call>,
    pub abandoned: Vec<AbandonedCaller>,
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
    pub customer_details: Option<Box<CustomerDetails>>,
    pub customer_records: PathResponse<Vec<CustomerRecords>>,
    pub customer_cases: PathResponse<CasePage>,
    pub versions: PathResponse<Vec<HistoricalVersion>>,
    /// The open completed call.
    pub cdr: Option<Box<Cdr>>,
    /// Today's statistics for the open queue or agent.
    pub outcomes: PathResponse<Vec<CallStats>>,
    /// The calls with one of its outcomes.
    pub outcome_calls: PathResponse<Vec<Cdr>>,
    pub cases: CasePage,
    /// The open case.
    pub case: Option<Box<Case>>,
    pub case_kinds: Vec<CaseKind>,
    pub call_reasons: CallReasons,
    pub campaigns: Vec<Campaign>,
    /// Lead lists of the open campaign.
    pub lead_lists: Vec<api::LeadList>,
    /// Tasks of the open campaign.
    pub tasks: PathResponse<TaskPage>,
    /// The open task.
    pub task: Option<Box<Task>>,
    /// The open dry run.
    pub dry_run: DryRunProgress,
    /// Customer counts by funnel stage and segment.
    pub funnel: Box<FunnelData>,
    /// Customers in the open segment.
    pub members: PathResponse<Vec<Customer>>,
    pub permissions: Permissions,
    pub write_backs: Vec<PendingWriteBack>,
    pub targets: (Vec<KpiTarget>, Vec<Canary>),
    /// Recordings, newest first.
    pub recordings: Vec<Recording>,
    /// The latest search of finished calls.
    pub history: PathResponse<Option<api::CdrPage>>,
    /// Replay, daily statistics, full-text search and SIP ladders.
    pub historical: HistoricalModel,
    pub scheduler: FetchScheduler,
    clock: Option<(i64, Instant)>,
    zone: Option<TimeZone>,
}

/// Stores `value` in `slot`. True if it changed.
fn replace<T: PartialEq>(slot: &mut T, value: T) -> bool {
    let changed = *slot != value;
    *slot = value;
    changed
}

impl Model {
    /// Stores a response. False if nothing changed, so no redraw is needed.
    pub fn update(&mut self, response: TopicResponse, now: Instant) -> bool {
        self.scheduler.on_response(response.topic(), now);
        match response {
            TopicResponse::Aged(response, age) => self.update_aged(*response, age, now),
            TopicResponse::Dashboard(mut dashboard) => {
                let at = std::mem::take(&mut dashboard.at);
                self.clock = text::parse_timestamp_ms(&at).map(|at| (at, now));
                replace(&mut self.dashboard, *dashboard)
            }
            TopicResponse::Agents(agents) => replace(&mut self.agents, agents),
            TopicResponse::Calls(calls) => replace(&mut self.calls, calls),
            TopicResponse::Abandoned(callers) => replace(&mut self.abandoned, callers),
            TopicResponse::Callbacks(callbacks) => replace(&mut self.callbacks, callbacks),
            TopicResponse::Mailboxes(mailboxes) => replace(&mut self.mailboxes, mailboxes),
            TopicResponse::Messages(messages) => replace(&mut self.messages, messages),
            TopicResponse::Phones(phones) => replace(&mut self.phones, phones),
            TopicResponse::Nodes(nodes) => replace(&mut self.nodes, nodes),
            TopicResponse::Cluster(cluster) => {
                self.zone = TimeZone::get(&cluster.timezone).ok();
                replace(&mut self.cluster, Some(cluster))
            }
            TopicResponse::Trunks(trunks) => replace(&mut self.trunks, trunks),
            TopicResponse::Conversations(new) => replace(&mut self.conversations, new),
            TopicResponse::MessageProblems(new) => replace(&mut self.message_problems, new),
            TopicResponse::Reviews(new) => replace(&mut self.reviews, new),
            TopicResponse::Review(new) => replace(&mut self.review, Some(new)),
            TopicResponse::Transcript(new) => replace(&mut self.transcript, new),
            TopicResponse::Resource(page) => self.resources.store(&page.path, &page.value),
            TopicResponse::Adherence(agents) => replace(&mut self.adherence, agents),
            TopicResponse::Hours(hours) => replace(&mut self.hours, hours),
            TopicResponse::Customers(customers) => replace(&mut self.customers, customers),
            TopicResponse::CustomerDetails(details) => replace(&mut self.customer_details, Some(details)),
            TopicResponse::CustomerRecords(value) => replace(&mut self.customer_records, value),
            TopicResponse::CustomerCases(value) => replace(&mut self.customer_cases, value),
            TopicResponse::Versions(value) => replace(&mut self.versions, value),
            TopicResponse::Cdr(cdr) => replace(&mut self.cdr, Some(cdr)),
            TopicResponse::Outcomes(value) => replace(&mut self.outcomes, value),
            TopicResponse::OutcomeCalls(value) => replace(&mut self.outcome_calls, value),
            TopicResponse::Cases(cases) => replace(&mut self.cases, cases),
            TopicResponse::Case(case) => replace(&mut self.case, Some(case)),
            TopicResponse::CaseKinds(kinds) => replace(&mut self.case_kinds, kinds),
            TopicResponse::CallReasons(reasons) => replace(&mut self.call_reasons, reasons),
            TopicResponse::Campaigns(campaigns) => replace(&mut self.campaigns, campaigns),
            TopicResponse::LeadLists(lists) => replace(&mut self.lead_lists, lists),
            TopicResponse::Tasks(value) => replace(&mut self.tasks, value),
            TopicResponse::Task(task) => replace(&mut self.task, Some(task)),
            TopicResponse::DryRun(page) => self.dry_run.add(page),
            TopicResponse::Funnel(funnel) => replace(&mut self.funnel, funnel),
            TopicResponse::Members(value) => replace(&mut self.members, value),
            TopicResponse::Permissions(new) => replace(&mut self.permissions, new),
            TopicResponse::WriteBacks(calls) => replace(&mut self.write_backs, calls),
            TopicResponse::Targets(targets) => replace(&mut self.targets, targets),
            TopicResponse::Historical(topic, response) => self.historical.update(topic, *response),
            TopicResponse::History(value) => replace(&mut self.history, value),
            TopicResponse::Recordings(recordings) => replace(&mut self.recordings, recordings),
        }
    }

    fn update_aged(&mut self, response: TopicResponse, age: Duration, now: Instant) -> bool {
        let topic = response.topic();
        let changed = self.update(response, now);
        self.scheduler.backdate(topic, age, now);
        changed
    }

    /// The site's time zone; UTC until a node has reported it.
    pub fn zone(&self) -> TimeZone {
        self.zone.clone().unwrap_or(TimeZone::UTC)
    }

    /// Formats a timestamp in the site's time zone.
    pub fn local_time(&self, time: &str) -> String {
        text::format_local_time(time, &self.zone())
    }

    /// Current server time, in Unix milliseconds.
    pub fn clock_ms(&self, now: Instant) -> Option<i64> {
        let (at, received_at) = self.clock?;
        let elapsed = i64::try_from(now.saturating_duration_since(received_at).as_millis()).ok()?;
        Some(at.saturating_add(elapsed))
    }

    /// Milliseconds since `time`, by the server's clock.
    pub fn since_ms(&self, time: &str, now: Instant) -> Option<u64> {
        let then = text::parse_timestamp_ms(time)?;
        let elapsed = self.clock_ms(now)?.saturating_sub(then);
        u64::try_from(elapsed.max(0)).ok()
    }

    /// Milliseconds until `time`, by the server's clock; `None` once it has passed.
    pub fn until_ms(&self, time: &str, now: Instant) -> Option<u64> {
        let remaining_ms = text::parse_timestamp_ms(time)?.checked_sub(self.clock_ms(now)?)?;
        u64::try_from(remaining_ms).ok().filter(|ms| *ms > 0)
    }

    /// A live call.
    pub fn call(&self, id: &str) -> Option<&Call> {
        self.calls.iter().find(|call| call.id == id)
    }

    /// A finished call that is open or in the history.
    pub fn cdr(&self, call: &str) -> Option<&Cdr> {
        let listed = self.history.value.iter().flat_map(|page| &page.records);
        self.cdr.as_deref().into_iter().chain(listed).find(|cdr| cdr.call == call)
    }

    pub fn agent(&self, id: &str) -> Option<&Agent> {
        // Nodes send agents sorted by ID, but the API does not guarantee it, so fall back to a linear search.
        match self.agents.binary_search_by(|agent| agent.id.as_str().cmp(id)) {
            Ok(index) => self.agents.get(index),
            Err(_) => self.agents.iter().find(|agent| agent.id == id),
        }
    }

    /// Finds a customer in the open record, the search results or the open segment.
    pub fn customer(&self, id: &str) -> Option<&Customer> {
        let details = self.customer_details.iter().map(|details| &details.customer);
        let listed = self.customers.iter().chain(&self.members.value);
        details.chain(listed).find(|customer| customer.id == id)
    }

    /// The newest cached version of a case, from the open case, the list or the customer record.
    pub fn find_case(&self, id: &str) -> Option<&Case> {
        let listed = self.cases.cases.iter().chain(&self.customer_cases.value.cases);
        let candidates = self.case.as_deref().into_iter().chain(listed);
        let candidates = candidates.filter(|case| case.id == id);
        candidates.max_by_key(|case| case.version)
    }

    /// A lead list by `CAMPAIGN/LIST`.
    pub fn lead_list(&self, id: &str) -> Option<&api::LeadList> {
        let (campaign, name) = id.split_once('/')?;
        self.lead_lists.iter().find(|list| list.campaign == campaign && list.name == name)
    }

    /// The newest cached version of a task.
    pub fn find_task(&self, id: &str) -> Option<&Task> {
        let listed = self.tasks.value.tasks.iter();
        let candidates = self.task.as_deref().into_iter().chain(listed);
        let candidates = candidates.filter(|task| task.id == id);
        candidates.max_by(|task, other| task.changed_at.cmp(&other.changed_at))
    }

    pub fn queue(&self, name: &str) -> Option<&api::DashboardQueue> {
        self.dashboard.queues.iter().find(|queue| queue.name == name)
    }

    /// The queue whose callers the dashboard lists.
    pub fn selected_queue(&self) -> Option<&api::DashboardQueue> {
        self.queue(self.dashboard.queue.as_deref()?)
    }

    pub fn campaign(&self, name: &str) -> Option<&Campaign> {
        self.campaigns.iter().find(|campaign| campaign.name == name)
    }

    /// True if `time` was in the future at the last dashboard response.
    pub fn is_future(&self, time: &str) -> bool {
        let now = self.clock.map(|(at, _)| at);
        text::parse_timestamp_ms(time).is_some_and(|time| now.is_some_and(|now| time > now))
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

    fn dashboard(at: &str, calls: u64) -> TopicResponse {
        TopicResponse::Dashboard(Box::new(Dashboard { at: at.into(), calls, ..Dashboard::default() }))
    }

    #[test]
    fn ages_use_the_server_clock() {
        let (start, mut model) = (Instant::now(), Model::default());
        model.update(dashboard("2026-11-22T01:00:10.000Z", 0), start);
        let later = start + Duration::from_millis(1_500);
        for (time, elapsed) in [("2026-11-22T01:00:00.000Z", 11_500), ("2026-11-22T02:00:00.000Z", 0)] {
            assert_eq!(model.since_ms(time, later), Some(elapsed));
        }
    }

    #[test]
    fn unchanged_response_needs_no_redraw() {
        let (now, mut model) = (Instant::now(), Model::default());
        assert!(model.update(dashboard("2026-11-22T01:00:10.000Z", 7), now));
        assert!(!model.update(dashboard("2026-11-22T01:00:11.000Z", 7), now));
        assert!(model.update(dashboard("2026-11-22T01:00:12.000Z", 8), now));
    }
}
