//! The things that rows stand for. A key acts on the thing of the selected row, wherever that row is.

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum TargetKind {
    Alarm,
    Queue,
    Agent,
    /// A live call.
    Call,
    /// A caller who gave up and was not reached since.
    Unreached,
    Callback,
    Mailbox,
    Message,
    Conversation,
    /// A set-aside, failed or unknown message, as `int_….3`.
    MessageProblem,
    /// A digital channel of a queue, as `chat:sales`.
    Channel,
    Phone,
    Node,
    Trunk,
    /// A row of the open generic list.
    Resource,
    Hours,
    Customer,
    /// A call that is over.
    Talk,
    /// A row of a replay or of a day's figures. Live actions do not apply to it.
    Past,
    /// A call's SIP ladder, or one of its steps as `CALL#STEP`.
    Ladder,
    Review,
    /// Today's calls with an outcome. The id has `queue` or `agent`, its name, the beginning of the day and the
    /// outcome, with tabs between them.
    Talks,
    Case,
    /// The cases in which a text stands, as the filter of their list finds them.
    Cases,
    Campaign,
    /// The tasks of a campaign that are in a state. The id has the state, a blank and the name of the campaign.
    Tasks,
    /// A lead list, as `CAMPAIGN/LIST`.
    LeadList,
    Task,
    /// The customers about whom the rule of a campaign is.
    Trial,
    /// One of the four steps from a name to a sale.
    Step,
    Segment,
    /// The inspected JSON value, by its title.
    Document,
    /// A list of the console, by the English title of its view.
    List,
}

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Target {
    pub kind: TargetKind,
    /// Its id or name. It stays the same when the row moves.
    pub id: String,
}

impl Target {
    pub fn new(kind: TargetKind, id: &str) -> Self {
        Self { kind, id: id.to_owned() }
    }
}

pub trait HasTarget {
    fn target(&self) -> Option<&Target>;
}
