//! The things that rows stand for. A key acts on the thing of the selected row, wherever that row is.

/// A kind of thing.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum TargetKind {
    /// A problem that needs somebody.
    Alarm,
    /// A queue.
    Queue,
    /// An agent.
    Agent,
    /// A live call.
    Call,
    /// A caller who gave up and was not reached since.
    Unreached,
    /// A customer to be called back.
    Callback,
    /// A mailbox.
    Mailbox,
    /// A message in a mailbox.
    Message,
    /// A conversation.
    Conversation,
    /// A set-aside, failed or unknown message, as `int_….3`.
    MessageProblem,
    /// A digital channel of a queue, as `chat:sales`.
    Channel,
    /// A registered phone.
    Phone,
    /// A node.
    Node,
    /// A trunk.
    Trunk,
    /// A row of the open generic list.
    Resource,
    /// Opening hours.
    Hours,
    /// A customer.
    Customer,
    /// A call that is over.
    Talk,
    /// A row of a replay or of a day's figures. Live actions do not apply to it.
    Past,
    /// A call's SIP ladder, or one of its steps as `CALL#STEP`.
    Ladder,
    /// A quality review.
    Review,
    /// Today's calls with an outcome. The id has `queue` or `agent`, its name, the beginning of the day and the
    /// outcome, with tabs between them.
    Talks,
    /// A case.
    Case,
    /// The cases in which a text stands, as the filter of their list finds them.
    Cases,
    /// A campaign.
    Campaign,
    /// The tasks of a campaign that are in a state. The id has the state, a blank and the name of the campaign.
    Tasks,
    /// A lead list, as `CAMPAIGN/LIST`.
    LeadList,
    /// A task of a campaign.
    Task,
    /// The customers about whom the rule of a campaign is.
    Trial,
    /// One of the four steps from a name to a sale.
    Step,
    /// A segment of customers.
    Segment,
    /// The inspected JSON value, by its title.
    Document,
    /// A list of the console, by the English title of its view.
    List,
}

/// A thing.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Target {
    /// Its kind.
    pub kind: TargetKind,
    /// Its id or name. It stays the same when the row moves.
    pub id: String,
}

impl Target {
    /// The thing of this kind with this id.
    pub fn new(kind: TargetKind, id: &str) -> Self {
        Self {
            kind,
            id: id.to_owned(),
        }
    }
}

/// A row or line that may stand for a thing.
pub trait HasTarget {
    /// The thing.
    fn target(&self) -> Option<&Target>;
}
