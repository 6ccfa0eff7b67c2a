//! The screens of the console, and the lists on them.

use strowger_types::named_enum;

use super::model::Topic;

named_enum! {
    /// A screen of the console, with its English title. The first ten have number keys.
    #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
    pub enum View {
        /// The first screen: what needs somebody.
        Now = "Overview",
        Queues = "Queues",
        Agents = "Agents",
        /// Live calls.
        Calls = "Calls",
        /// Registered phones.
        Phones = "Phones",
        Nodes = "Nodes",
        Alarms = "Alarms",
        Trunks = "Trunks",
        /// Callers who gave up and were not reached since.
        Unreached = "Abandoned",
        Mailboxes = "Voicemail",
        /// Cases that are open.
        Cases = "Cases",
        /// Cases by kind and product: what makes people call.
        Causes = "Call reasons",
        Campaigns = "Campaigns",
        /// Customers by the four steps, and by segment.
        Steps = "Customers",
        Callbacks = "Callbacks",
        Hours = "Business hours",
        /// Calls that are still to be written to a company's own system.
        Unwritten = "CRM write-backs",
        /// Targets and IVR canaries.
        Targets = "Targets",
        Recordings = "Recordings",
        /// Finished calls.
        History = "Call history",
        /// Open conversations, and messages that need attention.
        Conversations = "Conversations",
        /// The service level of each digital channel.
        Channels = "Channels",
        Reviews = "Reviews",
        /// The open generic list, or the index of all of them.
        Resources = "Resources",
        /// Real-time schedule adherence.
        Adherence = "Adherence",
        /// A day's statistics by queue.
        QueueStatistics = "Queue statistics",
        /// A day's statistics by agent.
        AgentStatistics = "Agent statistics",
        /// A day's forecast against its shifts.
        Staffing = "Staffing",
        /// The floor at a past instant.
        Replay = "Replay",
        /// Full-text search of the history.
        FullText = "Full-text search",
        /// Everybody whose name or number contains what is typed.
        Anyone = "Search",
    }
}

impl View {
    /// Its name in English.
    pub fn title(self) -> &'static str {
        self.as_str()
    }

    /// Other words by which people look for it.
    pub fn aliases(self) -> &'static str {
        let synonyms = [
            (Self::Now, "dashboard"),
            (Self::Phones, "registrations extensions"),
            (Self::QueueStatistics, "stats yesterday"),
            (Self::Staffing, "forecast coverage tomorrow"),
            (Self::FullText, "fulltext"),
            (Self::Nodes, "cluster"),
            (Self::History, "cdr log"),
            (Self::Reviews, "quality qa scorecards calibration"),
            (Self::Conversations, "interactions chat email sms fax"),
            (Self::Alarms, "alerts"),
            (Self::Adherence, "shifts roster"),
            (Self::Mailboxes, "mailboxes"),
            (Self::Steps, "segments"),
            (Self::Targets, "kpi goals canary canaries"),
            (Self::Hours, "night mode"),
        ];
        let found = synonyms.into_iter().find(|(view, _)| *view == self);
        found.map_or("", |(_, words)| words)
    }

    /// The view so many places further on; behind the last comes the first.
    pub fn cycle(self, step: usize) -> Self {
        let place = Self::ALL.iter().position(|view| *view == self).unwrap_or(0);
        Self::ALL[(place + step) % Self::ALL.len()]
    }

    pub fn topic(self) -> Topic {
        match self {
            Self::Now | Self::Queues | Self::Alarms | Self::Channels => Topic::Board,
            Self::Conversations => Topic::Conversations,
            Self::Agents => Topic::Agents,
            Self::Calls => Topic::Calls,
            Self::Phones => Topic::Phones,
            Self::Nodes => Topic::Nodes,
            Self::Trunks => Topic::Trunks,
            Self::Unreached => Topic::Unreached,
            Self::Mailboxes => Topic::Mailboxes,
            Self::Cases => Topic::Cases,
            Self::Causes => Topic::Causes,
            Self::Campaigns => Topic::Campaigns,
            Self::Steps => Topic::Steps,
            Self::Callbacks => Topic::Callbacks,
            Self::Hours => Topic::Hours,
            Self::Unwritten => Topic::Unwritten,
            Self::Targets => Topic::Targets,
            Self::Recordings => Topic::Recordings,
            Self::Reviews => Topic::Reviews,
            Self::History => Topic::History,
            Self::Resources => Topic::Resource,
            Self::Adherence => Topic::Adherence,
            Self::Replay | Self::QueueStatistics | Self::AgentStatistics | Self::Staffing | Self::FullText => {
                Topic::Past
            }
            Self::Anyone => Topic::Customers,
        }
    }
}

/// A list on the screen.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Pane {
    /// First screen: problems.
    Alarms,
    /// First screen: queues.
    Queues,
    /// First screen: the next callers of the selected queue.
    Callers,
    /// First screen: agents who need a look.
    Agents,
    /// First screen: calls that look stuck.
    Stuck,
    /// The only list of another view.
    List(View),
}

impl Pane {
    /// The parts of the first screen, in the order in which they are drawn.
    pub const FIRST: [Self; 5] = [Self::Alarms, Self::Queues, Self::Callers, Self::Agents, Self::Stuck];
}
