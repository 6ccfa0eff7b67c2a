//! Everything that was worked out about customers: their segments, what they are worth, and their offers.

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

/// Everything that was worked out about a customer.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, ToSchema)]
#[serde(default)]
pub struct CustomerStanding {
    /// True if no key field is missing, and none has to be confirmed.
    pub effective: bool,
    /// The key fields that are missing, in the order of the site.
    pub missing: Vec<MissingField>,
    /// The key fields that are known and have to be confirmed, in the order of the site.
    pub unconfirmed: Vec<MissingField>,
    /// The segments to which the customer belongs, in the order of the site.
    pub segments: Vec<SegmentName>,
    /// The values of the customer, in the order of the site.
    pub values: Vec<GivenValue>,
    /// The tier by which the customer is served: the one that a person has written, or else that of the segments.
    pub tier: Option<String>,
    /// The offer for the customer; `null` if there is none.
    pub offer: Option<CustomerOffer>,
    /// The last offer that the customer has answered.
    pub answered: Option<AnsweredOffer>,
}

/// A key field that is missing, or has to be confirmed.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, ToSchema)]
#[serde(default)]
pub struct MissingField {
    /// Its name, by which `PATCH /v1/customers/{id}` sets it.
    pub name: String,
    /// Its name as people read it.
    pub title: String,
    /// The question that the agent asks.
    pub ask: String,
    /// The answers to choose from; empty if they are typed.
    pub choices: Vec<String>,
    /// The value that is known; `null` if it is missing.
    pub value: Option<String>,
}

/// A segment as people read it.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, ToSchema)]
#[serde(default)]
pub struct SegmentName {
    /// Its name in the site.
    pub name: String,
    /// Its name as people read it.
    pub title: String,
}

/// A value of a customer.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, ToSchema)]
#[serde(default)]
pub struct GivenValue {
    /// Its name in the site.
    pub name: String,
    /// Its name as people read it.
    pub title: String,
    /// The value, such as `1240.5`, `2026-03-02`, `yes`, or a text.
    pub value: String,
}

/// An offer on the card of a customer.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, ToSchema)]
#[serde(default)]
pub struct CustomerOffer {
    /// The segment whose offer it is.
    pub segment: String,
    /// The line that the agent reads.
    pub text: String,
    /// The script that goes with it.
    pub script: Option<String>,
}

/// An offer that a customer has answered.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, ToSchema)]
#[serde(default)]
pub struct AnsweredOffer {
    /// The segment whose offer it was.
    pub segment: String,
    /// `taken` or `declined`.
    pub result: String,
    /// When the answer was written down.
    pub at: String,
}

/// The segments of customers and what customers are worth, with the last look at all of them.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, ToSchema)]
#[serde(default)]
pub struct CustomerSegments {
    /// The segments, in the order of the site.
    pub segments: Vec<CustomerSegment>,
    /// The values, in the order of the site. Those that come with the exchange are first.
    pub values: Vec<CustomerValue>,
    /// The last look at all customers; `null` before the first.
    pub sorting: Option<Sorting>,
    /// All customers.
    pub customers: u64,
}

/// A segment of customers.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, ToSchema)]
#[serde(default)]
pub struct CustomerSegment {
    /// Its name in the site.
    pub name: String,
    /// Its name as people read it.
    pub title: String,
    /// The formula that customers meet; `null` for all of them.
    pub when: Option<String>,
    /// Only so many in a hundred of those, the best ones.
    pub top_percent: Option<u64>,
    /// The value by which they are the best.
    pub by: Option<String>,
    /// The value from which on they are; `null` before it is known.
    pub least: Option<String>,
    /// The tier that follows from the segment.
    pub tier: Option<String>,
    /// The offer on the card.
    pub offer: Option<String>,
    /// The script that goes with it.
    pub script: Option<String>,
    /// Customers who belong to it.
    pub customers: u64,
    /// Talks in which the offer was taken.
    pub taken: u64,
    /// Talks in which it was declined.
    pub declined: u64,
}

/// A value of customers.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, ToSchema)]
#[serde(default)]
pub struct CustomerValue {
    /// Its name in the site.
    pub name: String,
    /// Its name as people read it.
    pub title: String,
    /// The formula by which it is worked out.
    pub formula: String,
    /// An example of it.
    pub example: String,
}

/// A look at all customers after a change of the rules, or because a day has passed.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, ToSchema)]
#[serde(default)]
pub struct Sorting {
    /// `waiting` if it begins within seconds, `running` or `ended`.
    pub state: String,
    /// Customers looked at so far.
    pub looked: u64,
    /// Those for whom something has changed.
    pub changed: u64,
    /// When it began.
    pub began_at: String,
    /// When the last customer was looked at.
    pub ended_at: Option<String>,
}

/// The next customers who were looked at to find those whom a formula picks.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, ToSchema)]
#[serde(default)]
pub struct SegmentTry {
    /// Customers looked at in this part.
    pub looked: u64,
    /// Those of them whom the formula picks.
    pub found: u64,
    /// The first ones, as many as were wanted.
    pub customers: Vec<Picked>,
    /// Give it as `after` to look on; `null` if nobody is left.
    pub cursor: Option<String>,
}

/// A customer whom a formula picks.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, ToSchema)]
#[serde(default)]
pub struct Picked {
    /// Customer id.
    pub id: String,
    /// Name.
    pub name: String,
    /// The reason in words, with the values of the customer, line by line.
    pub why: Vec<String>,
}

/// How many customers lack a key field, or have one that has to be confirmed.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, ToSchema)]
#[serde(default)]
pub struct MissingCount {
    /// Its name.
    pub name: String,
    /// Its name as people read it.
    pub title: String,
    /// The customers.
    pub customers: u64,
}

/// The steps from a name to a sale. Each number is a count of all customers, so one without a key field may be in a
/// segment all the same. The answers count talks.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, ToSchema)]
#[serde(default)]
pub struct CustomerSteps {
    /// The client company whose customers these are; `null` for all of them.
    pub client: Option<String>,
    /// All customers.
    pub customers: u64,
    /// Those of whom all key fields are known, and confirmed where the site wants that.
    pub effective: u64,
    /// Key fields that are missing, the one that is missing most first. A customer may lack several.
    pub missing: Vec<MissingCount>,
    /// Key fields that are known and have to be confirmed, likewise.
    pub unconfirmed: Vec<MissingCount>,
    /// Those who belong to a segment.
    pub in_segments: u64,
    /// Those who are worth something by one of the values.
    pub valued: u64,
    /// Those with an offer on their card.
    pub with_offer: u64,
    /// Talks in which an offer was taken.
    pub taken: u64,
    /// Talks in which it was declined.
    pub declined: u64,
}
