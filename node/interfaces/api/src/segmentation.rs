//! Customer segmentation: segments, computed values and sales offers.

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use crate::{CustomerId, Timestamp};

/// A customer's computed profile: key field status, segments, values and sales offer.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, ToSchema)]
#[serde(default)]
#[schema(as = CustomerStanding)]
pub struct ComputedProfile {
    /// True if no key field is missing or unconfirmed.
    #[serde(rename = "effective")]
    pub complete: bool,
    /// The key fields that are missing, in configured order.
    pub missing: Vec<MissingField>,
    /// Key fields awaiting confirmation, in configured order.
    pub unconfirmed: Vec<MissingField>,
    /// The segments to which the customer belongs, in configured order.
    pub segments: Vec<SegmentName>,
    /// Computed values, in configured order.
    pub values: Vec<ComputedValue>,
    /// Effective VIP tier: assigned manually, or otherwise derived from segments.
    pub tier: Option<String>,
    /// The offer for the customer; `null` if there is none.
    pub offer: Option<CustomerOffer>,
    /// The last sales offer the customer responded to.
    pub answered: Option<AnsweredOffer>,
}

/// A missing or unconfirmed key field.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, ToSchema)]
#[serde(default)]
pub struct MissingField {
    /// Field name, as used in `PATCH /v1/customers/{id}`.
    pub name: String,
    /// Display name.
    pub title: String,
    /// The question that the agent asks.
    #[serde(rename = "ask")]
    pub question: String,
    /// Allowed values; empty for free text.
    pub choices: Vec<String>,
    /// Current value; `null` if missing.
    pub value: Option<String>,
}

/// A segment's name and display name.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, ToSchema)]
#[serde(default)]
pub struct SegmentName {
    /// Name in the site file.
    pub name: String,
    /// Display name.
    pub title: String,
}

/// A customer's computed value.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, ToSchema)]
#[serde(default)]
#[schema(as = GivenValue)]
pub struct ComputedValue {
    /// Name in the site file.
    pub name: String,
    /// Display name.
    pub title: String,
    /// The value, such as `1240.5`, `2026-03-02`, `yes`, or a string.
    pub value: String,
}

/// A sales offer in a customer's screen pop.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, ToSchema)]
#[serde(default)]
pub struct CustomerOffer {
    /// The offer's segment.
    pub segment: String,
    /// The line that the agent reads.
    pub text: String,
    /// Associated agent script.
    pub script: Option<String>,
}

/// A customer's response to a sales offer.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, ToSchema)]
#[serde(default)]
pub struct AnsweredOffer {
    /// The offer's segment.
    pub segment: String,
    /// `taken` or `declined`.
    pub result: String,
    /// When the response was recorded.
    pub at: Timestamp,
}

/// Customer segments and computed values, with the last segmentation run.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, ToSchema)]
#[serde(default)]
pub struct CustomerSegments {
    /// The segments, in configured order.
    pub segments: Vec<CustomerSegment>,
    /// Computed values: built-in ones first, then in configured order.
    pub values: Vec<CustomerValue>,
    /// The last segmentation run; `null` before the first.
    #[serde(rename = "sorting")]
    pub last_run: Option<SegmentationRun>,
    /// All customers.
    pub customers: u64,
}

/// A segment of customers.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, ToSchema)]
#[serde(default)]
pub struct CustomerSegment {
    /// Name in the site file.
    pub name: String,
    /// Display name.
    pub title: String,
    /// Membership formula; `null` matches all customers.
    pub when: Option<String>,
    /// Limits the segment to this top percentage of matches.
    pub top_percent: Option<u64>,
    /// The value they are ranked by.
    pub by: Option<String>,
    /// Cut-off value; `null` until computed.
    #[serde(rename = "least")]
    pub cutoff: Option<String>,
    /// VIP tier the segment assigns.
    pub tier: Option<String>,
    /// Sales offer shown in the screen pop.
    pub offer: Option<String>,
    /// Associated agent script.
    pub script: Option<String>,
    /// Customers who belong to it.
    pub customers: u64,
    /// Calls in which the offer was accepted.
    #[serde(rename = "taken")]
    pub accepted: u64,
    /// Calls in which the offer was declined.
    pub declined: u64,
}

/// The definition of a computed value.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, ToSchema)]
#[serde(default)]
pub struct CustomerValue {
    /// Name in the site file.
    pub name: String,
    /// Display name.
    pub title: String,
    /// Formula.
    pub formula: String,
    /// Example.
    pub example: String,
}

/// A segmentation run over all customers, daily or after a rule change.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, ToSchema)]
#[serde(default)]
#[schema(as = Sorting)]
pub struct SegmentationRun {
    /// `waiting` (about to start), `running` or `ended`.
    pub state: String,
    /// Customers evaluated so far.
    #[serde(rename = "looked")]
    pub scanned: u64,
    /// Customers changed.
    pub changed: u64,
    /// Start time.
    pub began_at: Timestamp,
    /// End time.
    pub ended_at: Option<Timestamp>,
}

/// A page of results from testing a formula.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, ToSchema)]
#[serde(default)]
#[schema(as = SegmentTry)]
pub struct SegmentPreview {
    /// Customers evaluated for this page.
    #[serde(rename = "looked")]
    pub scanned: u64,
    /// Customers that match.
    pub found: u64,
    /// The first matches, up to the requested limit.
    pub customers: Vec<SegmentMatch>,
    /// Cursor for the next page; pass it as `after`. `null` on the last page.
    pub cursor: Option<String>,
}

/// A customer matching a formula.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, ToSchema)]
#[serde(default)]
#[schema(as = Picked)]
pub struct SegmentMatch {
    /// Customer id.
    pub id: CustomerId,
    /// Name.
    pub name: String,
    /// Line-by-line explanation with the customer's values.
    #[serde(rename = "why")]
    pub explanation: Vec<String>,
}

/// The number of customers with a key field missing or unconfirmed.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, ToSchema)]
#[serde(default)]
pub struct MissingCount {
    /// Name.
    pub name: String,
    /// Display name.
    pub title: String,
    /// Number of customers.
    pub customers: u64,
}

/// The sales funnel. Each stage is counted over all customers, so one with a missing key field may still be in a
/// segment. Offer responses count calls.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, ToSchema)]
#[serde(default)]
#[schema(as = CustomerSteps)]
pub struct SalesFunnel {
    /// Client; `null` for all clients.
    pub client: Option<String>,
    /// All customers.
    pub customers: u64,
    /// Customers with all key fields filled in, and confirmed where required.
    #[serde(rename = "effective")]
    pub complete: u64,
    /// Missing key fields, most frequent first. A customer may lack several.
    pub missing: Vec<MissingCount>,
    /// Unconfirmed key fields, most frequent first.
    pub unconfirmed: Vec<MissingCount>,
    /// Customers in at least one segment.
    pub in_segments: u64,
    /// Customers who score on at least one computed value.
    pub valued: u64,
    /// Customers with a sales offer.
    pub with_offer: u64,
    /// Calls in which an offer was accepted.
    #[serde(rename = "taken")]
    pub accepted: u64,
    /// Calls in which the offer was declined.
    pub declined: u64,
}
