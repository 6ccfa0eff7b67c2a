//! Customers, their contacts and imports.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use super::{ComputedProfile, DeskRecord, split_values};
use crate::{CallId, CustomerId, InteractionId, Timestamp};

/// A customer.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct Customer {
    /// External id, or a generated `cust_…`.
    pub id: CustomerId,
    /// Name.
    pub name: String,
    /// Manually assigned VIP tier.
    pub tier: Option<String>,
    /// VIP tier derived from segments. A manually assigned tier takes precedence.
    #[serde(default)]
    pub tier_by_rule: Option<String>,
    /// Tags.
    pub tags: Vec<String>,
    /// Custom fields, by name.
    pub fields: BTreeMap<String, String>,
    /// E.164 numbers, primary first.
    pub numbers: Vec<String>,
    /// The agent who owns the account.
    pub owner: Option<String>,
    /// The client this customer belongs to.
    #[serde(default)]
    pub client: Option<String>,
    /// Incremented on each edit, starting at 1.
    pub version: u64,
    /// When the customer was created.
    pub created_at: Timestamp,
    /// When the customer was last edited.
    pub updated_at: Timestamp,
    /// When the last contact ended.
    pub last_contact_at: Option<Timestamp>,
    /// The agent who last talked with this customer.
    pub last_agent: Option<String>,
    /// Name of the external CRM it was fetched from; `null` if never fetched.
    #[serde(default)]
    pub fetched_from: Option<String>,
    /// Time of the last fetch.
    #[serde(default)]
    pub fetched_at: Option<Timestamp>,
    /// Author of the last edit: a token name, an import or an external CRM.
    #[serde(default)]
    pub by: Option<String>,
    /// Key fields confirmed with the customer, by name.
    #[serde(default)]
    pub confirmed: BTreeMap<String, ConfirmedField>,
}

/// Confirmation of a customer field.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct ConfirmedField {
    /// Timestamp.
    pub at: Timestamp,
    /// Name of the token that confirmed it.
    pub by: String,
}

/// A customer with the latest contacts.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, ToSchema)]
#[schema(as = CustomerCard)]
pub struct CustomerDetails {
    /// The customer.
    #[serde(flatten)]
    pub customer: Customer,
    /// Segments, values and the offer.
    #[serde(rename = "standing", default)]
    pub segmentation: ComputedProfile,
    /// Contacts, newest first.
    pub interactions: Vec<Interaction>,
    /// The latest records, such as purchases and leads. Empty when `after` is given.
    #[serde(default)]
    pub records: Vec<DeskRecord>,
    /// Ids of merged customers, which now resolve to this one.
    #[serde(default)]
    pub merged: Vec<String>,
}

/// A request to merge two customers.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, ToSchema)]
#[schema(as = MergeWish)]
pub struct MergeRequest {
    /// Client-chosen correlation id, returned in the outcome event.
    #[serde(default)]
    pub command: Option<String>,
    /// The surviving customer, who receives the other's data.
    pub into: String,
    /// Preview the merge without changing anything.
    #[serde(default)]
    pub dry_run: bool,
}

/// The result of a customer merge.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, ToSchema)]
#[serde(default)]
pub struct CustomerMerge {
    /// The merged customer, whose id now resolves to the surviving one.
    pub customer: CustomerId,
    /// The surviving customer.
    pub into: String,
    /// False for a dry run.
    pub done: bool,
    /// Phone numbers after the merge, primary first.
    pub numbers: Vec<String>,
    /// Conflicting values of the merged customer, retained only in the history.
    #[serde(rename = "left_out")]
    pub conflicts: Vec<MergeConflict>,
    /// Numbers added to the DNC list because another of the customer's numbers is on it.
    pub opted_out: Vec<String>,
    /// Contacts moved. This and the following counts are capped at 1,000.
    pub contacts: u64,
    /// Purchases, leads and other records moved.
    pub records: u64,
    /// Cases moved.
    pub cases: u64,
    /// Campaign tasks moved.
    pub tasks: u64,
}

/// A field conflict in a customer merge.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, ToSchema)]
#[serde(default)]
#[schema(as = LeftOutText)]
pub struct MergeConflict {
    /// Field name.
    pub name: String,
    /// The retained value.
    #[serde(rename = "stays")]
    pub retained: String,
    /// The discarded value.
    #[serde(rename = "goes")]
    pub discarded: String,
}

/// One contact of a customer.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct Interaction {
    /// `int_…`.
    pub id: InteractionId,
    /// The generated summary, if there is one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub summary: Option<crate::ContactSummary>,
    /// Timeline cursor; pass it as `after`.
    pub cursor: String,
    /// Start time.
    pub at: Timestamp,
    /// `call`, `message` (voicemail only), `callback`, `campaign`, `visit`, or a conversation's channel, such as `chat`.
    pub channel: String,
    /// `in` (inbound) or `out` (outbound).
    pub direction: String,
    /// The call; `null` for a contact that was imported.
    pub call: Option<CallId>,
    /// Queue.
    pub queue: Option<String>,
    /// Agent who handled the call.
    pub agent: Option<String>,
    /// Call disposition, as in CDRs.
    pub disposition: String,
    /// Queue wait time.
    pub wait_ms: u64,
    /// Talk time.
    pub talk_ms: u64,
    /// Post-call survey answers, by IVR flow variable.
    #[serde(default)]
    pub survey: BTreeMap<String, String>,
    /// Outcome (disposition code) selected by the agent.
    #[serde(default)]
    pub outcome: Option<String>,
    /// The agent's note.
    #[serde(default)]
    pub note: Option<String>,
    /// Response to the sales offer: `taken` or `declined`.
    #[serde(default)]
    pub offer: Option<String>,
    /// Agent script answers, as one string.
    #[serde(default)]
    pub script: Option<String>,
    /// Voicemail left in the call, `rec_…`; it may since have been deleted.
    #[serde(default)]
    pub message: Option<String>,
    /// The campaign for which the customer was called.
    #[serde(default)]
    pub campaign: Option<String>,
}

/// The data to store for a customer. Numbers may be written as they are dialled in the tenant's
/// country.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct CustomerProfile {
    /// Client-chosen correlation id, returned in the outcome event.
    #[serde(default)]
    pub command: Option<String>,
    /// Name.
    pub name: String,
    /// VIP tier.
    #[serde(default)]
    pub tier: Option<String>,
    /// Tags.
    #[serde(default)]
    pub tags: Vec<String>,
    /// Custom fields.
    #[serde(default)]
    pub fields: BTreeMap<String, String>,
    /// Phone numbers.
    #[serde(default)]
    pub numbers: Vec<String>,
    /// The agent who owns the account.
    #[serde(default)]
    pub owner: Option<String>,
    /// The client this customer belongs to.
    #[serde(default)]
    pub client: Option<String>,
    /// Expected version, or 0 for a new customer; not checked if omitted.
    #[serde(default)]
    pub version: Option<u64>,
}

/// Changes to a customer. Omitted fields are unchanged.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct CustomerPatch {
    /// Client-chosen correlation id, returned in the outcome event.
    #[serde(default)]
    pub command: Option<String>,
    /// Name.
    #[serde(default)]
    pub name: Option<String>,
    /// VIP tier; an empty string removes it.
    #[serde(default)]
    pub tier: Option<String>,
    /// Tags; they replace the existing ones.
    #[serde(default)]
    pub tags: Option<Vec<String>>,
    /// Fields to set; `null` removes one.
    #[serde(default)]
    pub fields: BTreeMap<String, Option<String>>,
    /// Phone numbers; they replace the existing ones.
    #[serde(default)]
    pub numbers: Option<Vec<String>>,
    /// The agent who owns the account; an empty string clears it.
    #[serde(default)]
    pub owner: Option<String>,
    /// Client; an empty string clears it.
    #[serde(default)]
    pub client: Option<String>,
    /// Expected version; defaults to the current one.
    #[serde(default)]
    pub version: Option<u64>,
}

impl CustomerPatch {
    /// Sets an attribute such as `tier`, or a custom field. An empty string clears it; multiple numbers or tags are
    /// separated as in [`split_values`].
    pub fn set(&mut self, name: &str, text: &str) {
        match name {
            "name" => self.name = Some(text.to_owned()),
            "tier" => self.tier = Some(text.to_owned()),
            "owner" => self.owner = Some(text.to_owned()),
            "client" => self.client = Some(text.to_owned()),
            "tags" => self.tags = Some(split_values(text)),
            "number" | "numbers" => self.numbers = Some(split_values(text)),
            field => {
                let text = Some(text.to_owned()).filter(|text| !text.is_empty());
                self.fields.insert(field.to_owned(), text);
            }
        }
    }
}

/// A batch of customer import rows, in file order.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct CustomerUpload {
    /// Import id. Reuse it when resending the same file.
    pub import: String,
    /// Number of preceding rows, including rejected ones.
    pub offset: u64,
    /// Restart the import; requires `offset` 0.
    #[serde(default)]
    pub restart: bool,
    /// True for the final batch.
    #[serde(default)]
    pub last: bool,
    /// Rows; at most 1,000 including `rejects`.
    pub rows: Vec<CustomerLine>,
    /// Lines the sender could not parse.
    #[serde(default)]
    pub rejects: Vec<CustomerReject>,
    /// The file's columns: `name`, `tier`, `tags`, `number`, `owner`, `client` and custom field names. Other fields
    /// are preserved, as are manual edits where the file's value has not changed since the last import. If empty,
    /// each row replaces the whole customer.
    #[serde(default)]
    pub columns: Vec<String>,
    /// Overwrite every listed column, even with empty or unchanged values.
    #[serde(default)]
    pub overwrite: bool,
    /// Also import people who were erased. Otherwise their rows are rejected.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub include_erased: bool,
}

/// A customer import row.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct CustomerLine {
    /// Line number, starting at 1.
    pub line: u64,
    /// External id.
    pub id: String,
    /// Name.
    pub name: String,
    /// VIP tier.
    #[serde(default)]
    pub tier: Option<String>,
    /// Tags.
    #[serde(default)]
    pub tags: Vec<String>,
    /// Custom fields.
    #[serde(default)]
    pub fields: BTreeMap<String, String>,
    /// Phone numbers, as written.
    #[serde(default)]
    pub numbers: Vec<String>,
    /// The agent who owns the account.
    #[serde(default)]
    pub owner: Option<String>,
    /// The client this customer belongs to.
    #[serde(default)]
    pub client: Option<String>,
}

/// A rejected line.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct CustomerReject {
    /// Line number, starting at 1.
    pub line: u64,
    /// The reason.
    pub reason: String,
}

/// The progress of an import.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct CustomerImport {
    /// Id of the import.
    pub id: String,
    /// `running` or `ended`.
    pub state: String,
    /// Rows processed; the next upload begins there.
    pub rows: u64,
    /// Customers created.
    pub created: u64,
    /// Customers changed.
    pub updated: u64,
    /// Customers unchanged.
    pub unchanged: u64,
    /// Rows rejected.
    pub rejected: u64,
    /// Start time.
    pub began_at: Timestamp,
    /// When the last batch was accepted.
    pub updated_at: Timestamp,
    /// When the last row was processed.
    pub ended_at: Option<Timestamp>,
    /// The id under `/v1/import-runs` by which it can be undone; absent if there is nothing to undo.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub run: Option<String>,
    /// Warnings about accepted rows in the last batch.
    #[serde(rename = "doubts", default, skip_serializing_if = "Vec::is_empty")]
    pub warnings: Vec<CustomerReject>,
    /// Rejected rows of the uploaded batch.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub rejects: Vec<CustomerReject>,
}

/// Status of a scheduled CRM sync.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, ToSchema)]
#[schema(as = CustomerCopy)]
pub struct CustomerSync {
    /// Name in the site file.
    pub name: String,
    /// `waiting` for the first run, `running`, `ended` or `failed`.
    pub state: String,
    /// Rows received; 0 if the source was unchanged.
    pub rows: u64,
    /// Customers created.
    pub created: u64,
    /// Customers changed.
    pub updated: u64,
    /// Rows rejected.
    pub rejected: u64,
    /// Start of the current or last run.
    pub began_at: Option<Timestamp>,
    /// When the last row was imported.
    pub ended_at: Option<Timestamp>,
    /// Start of the next run; `null` if one is running or due.
    pub next_at: Option<Timestamp>,
    /// Failures since the last successful run.
    pub failures: u32,
    /// Reason for the last failure.
    #[serde(rename = "why")]
    pub error: Option<String>,
}

/// A call awaiting write-back to an external CRM.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, ToSchema)]
#[serde(default)]
#[schema(as = UnwrittenCall)]
pub struct PendingWriteBack {
    /// Name of the external CRM.
    pub crm: String,
    /// Call id; see its CDR for details.
    pub call: CallId,
    /// When it was queued.
    pub since_at: Timestamp,
    /// The external party's number.
    pub number: String,
    /// Caller.
    pub from: String,
    /// Dialled number.
    pub to: String,
    /// The agent who answered.
    pub agent: Option<String>,
    /// The customer at the other end.
    pub customer: Option<CustomerId>,
    /// Customer name.
    pub name: Option<String>,
}

/// The result of a test lookup by phone number in an external CRM.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, ToSchema)]
#[schema(as = CardTest)]
pub struct ScreenPopTest {
    /// Name of the external CRM.
    pub crm: String,
    /// The E.164 number queried.
    pub number: String,
    /// `found`, `unknown`, `no_answer`, or `unusable` if the response is not a valid customer.
    pub outcome: String,
    /// Why no customer was returned.
    #[serde(rename = "why")]
    pub reason: Option<String>,
    /// Response time, ms.
    pub took_ms: u64,
    /// The response, by lookup field name.
    pub answer: BTreeMap<String, String>,
    /// Local customer id.
    pub id: Option<CustomerId>,
    /// Name.
    pub name: Option<String>,
    /// VIP tier.
    pub tier: Option<String>,
    /// Tags.
    pub tags: Vec<String>,
    /// The agent who owns the account.
    pub owner: Option<String>,
    /// The client this customer belongs to.
    #[serde(default)]
    pub client: Option<String>,
    /// E.164 numbers.
    pub numbers: Vec<String>,
    /// Custom fields.
    pub fields: BTreeMap<String, String>,
    /// Warnings about the response.
    #[serde(rename = "doubts")]
    pub warnings: Vec<String>,
}
