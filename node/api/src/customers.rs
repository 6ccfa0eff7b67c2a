//! Customers, their contacts and imports.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use super::{CustomerStanding, DeskRecord, values_in};

/// A customer.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct Customer {
    /// The id in the company's own system, else `cust_…`.
    pub id: String,
    /// Name.
    pub name: String,
    /// Tier, by the name in the site file, if a person has written one.
    pub tier: Option<String>,
    /// The tier that follows from the customer's segments. One that a person has written counts before it.
    #[serde(default)]
    pub tier_by_rule: Option<String>,
    /// Tags.
    pub tags: Vec<String>,
    /// Further fields, by name.
    pub fields: BTreeMap<String, String>,
    /// Numbers with country code, the main one first.
    pub numbers: Vec<String>,
    /// The agent who looks after this customer.
    pub owner: Option<String>,
    /// The client company whose customer it is.
    #[serde(default)]
    pub client: Option<String>,
    /// Rises by one with each edit, from 1.
    pub version: u64,
    /// When the customer was created.
    pub created_at: String,
    /// When the customer was last edited.
    pub updated_at: String,
    /// When the last contact ended.
    pub last_contact_at: Option<String>,
    /// The agent who last talked with this customer.
    pub last_agent: Option<String>,
    /// The company's own system from which this was fetched, by its name in the site; `null` if it never was.
    #[serde(default)]
    pub fetched_from: Option<String>,
    /// When it was fetched last.
    #[serde(default)]
    pub fetched_at: Option<String>,
    /// The writer of the last edit: the name of a token, an import, or the company's own system.
    #[serde(default)]
    pub by: Option<String>,
    /// The key fields that somebody has confirmed with the customer, by name.
    #[serde(default)]
    pub confirmed: BTreeMap<String, ConfirmedField>,
}

/// A field of a customer whose value somebody has confirmed.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct ConfirmedField {
    /// When.
    pub at: String,
    /// The name of the token with which it was confirmed.
    pub by: String,
}

/// A customer with the latest contacts.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct CustomerCard {
    /// The customer.
    #[serde(flatten)]
    pub customer: Customer,
    /// Segments, values and the offer.
    #[serde(default)]
    pub standing: CustomerStanding,
    /// Contacts, newest first.
    pub interactions: Vec<Interaction>,
    /// The newest things that belong to the customer, such as purchases and leads. With `after` there are none.
    #[serde(default)]
    pub records: Vec<DeskRecord>,
    /// The ids of customers who were merged into this one. They lead here.
    #[serde(default)]
    pub merged: Vec<String>,
}

/// The wish to make one customer of two.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct MergeWish {
    /// Chosen by the sender; comes back in the outcome event.
    #[serde(default)]
    pub command: Option<String>,
    /// The customer who stays, and gets everything of the other one.
    pub into: String,
    /// True to be told what would happen. Nothing changes then.
    #[serde(default)]
    pub dry_run: bool,
}

/// Two customers who become one.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, ToSchema)]
#[serde(default)]
pub struct CustomerMerge {
    /// The customer who goes. The id leads to the other one from then on.
    pub customer: String,
    /// The customer who stays.
    pub into: String,
    /// False if this is only what would happen.
    pub done: bool,
    /// The numbers that the customer has then, the main one first.
    pub numbers: Vec<String>,
    /// Texts of the customer who goes for which the other card has another text. They are found in the history only.
    pub left_out: Vec<LeftOutText>,
    /// Numbers that are not called for campaigns any more, since the same person wants no such calls at another one.
    pub opted_out: Vec<String>,
    /// Contacts that go over. Of this and the following counts, the highest that is told is 1,000.
    pub contacts: u64,
    /// Purchases, leads and other records that go over.
    pub records: u64,
    /// Cases that go over.
    pub cases: u64,
    /// Calls for campaigns that go over.
    pub tasks: u64,
}

/// A text that is not taken over from the card of a customer who was merged into another one.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, ToSchema)]
#[serde(default)]
pub struct LeftOutText {
    /// The name of the field.
    pub name: String,
    /// The text that stays.
    pub stays: String,
    /// The text that goes.
    pub goes: String,
}

/// One contact of a customer.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct Interaction {
    /// `int_…`.
    pub id: String,
    /// Position on the timeline; give it as `after` to read on.
    pub cursor: String,
    /// When it began.
    pub at: String,
    /// `call`; `message` if the customer has only left one in a mailbox, `callback` if the customer had wanted to be
    /// called back, and `campaign` if an agent has called for one.
    pub channel: String,
    /// `in` or `out`, seen from the company.
    pub direction: String,
    /// The call; `null` for a contact that was imported.
    pub call: Option<String>,
    /// Queue.
    pub queue: Option<String>,
    /// Agent who talked.
    pub agent: Option<String>,
    /// How it ended, as in records of calls.
    pub disposition: String,
    /// Time waited in the queue.
    pub wait_ms: u64,
    /// Time talked.
    pub talk_ms: u64,
    /// The customer's answers after the talk, by the names that the flow gives them.
    #[serde(default)]
    pub survey: BTreeMap<String, String>,
    /// The outcome that the agent has chosen.
    #[serde(default)]
    pub outcome: Option<String>,
    /// The agent's note.
    #[serde(default)]
    pub note: Option<String>,
    /// The answer to the offer on the card: `taken` or `declined`.
    #[serde(default)]
    pub offer: Option<String>,
    /// The answers chosen in scripts, as one text.
    #[serde(default)]
    pub script: Option<String>,
    /// The message that the customer has left in the call: `rec_…`. It may be deleted by now.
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
    /// Chosen by the sender; comes back in the outcome event.
    #[serde(default)]
    pub command: Option<String>,
    /// Name.
    pub name: String,
    /// Tier.
    #[serde(default)]
    pub tier: Option<String>,
    /// Tags.
    #[serde(default)]
    pub tags: Vec<String>,
    /// Further fields.
    #[serde(default)]
    pub fields: BTreeMap<String, String>,
    /// Numbers.
    #[serde(default)]
    pub numbers: Vec<String>,
    /// Agent who looks after this customer.
    #[serde(default)]
    pub owner: Option<String>,
    /// The client company whose customer it is.
    #[serde(default)]
    pub client: Option<String>,
    /// Version this edit was made from, 0 for a new customer. When absent, any version is replaced.
    #[serde(default)]
    pub version: Option<u64>,
}

/// Changes to a customer. Absent fields stay as they are.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct CustomerPatch {
    /// Chosen by the sender; comes back in the outcome event.
    #[serde(default)]
    pub command: Option<String>,
    /// Name.
    #[serde(default)]
    pub name: Option<String>,
    /// Tier; an empty text removes it.
    #[serde(default)]
    pub tier: Option<String>,
    /// Tags; they replace all present ones.
    #[serde(default)]
    pub tags: Option<Vec<String>>,
    /// Fields to set; `null` removes one.
    #[serde(default)]
    pub fields: BTreeMap<String, Option<String>>,
    /// Numbers; they replace all present ones.
    #[serde(default)]
    pub numbers: Option<Vec<String>>,
    /// Agent who looks after this customer; an empty text means none.
    #[serde(default)]
    pub owner: Option<String>,
    /// The client company whose customer it is; an empty text means none.
    #[serde(default)]
    pub client: Option<String>,
    /// Version this edit was made from; when absent, the present one.
    #[serde(default)]
    pub version: Option<u64>,
}

impl CustomerPatch {
    /// Sets what has this name, such as `tier` or a field of the site. An empty text takes it away; several numbers or
    /// tags are separated as in [`values_in`].
    pub fn set(&mut self, name: &str, text: &str) {
        match name {
            "name" => self.name = Some(text.to_owned()),
            "tier" => self.tier = Some(text.to_owned()),
            "owner" => self.owner = Some(text.to_owned()),
            "client" => self.client = Some(text.to_owned()),
            "tags" => self.tags = Some(values_in(text)),
            "number" | "numbers" => self.numbers = Some(values_in(text)),
            field => {
                let text = Some(text.to_owned()).filter(|text| !text.is_empty());
                self.fields.insert(field.to_owned(), text);
            }
        }
    }
}

/// The next rows of a file of customers, in the order of the file.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct CustomerUpload {
    /// Id of the import. The same file must have the same id when it is sent again.
    pub import: String,
    /// Number of rows of the file before these, refused ones included.
    pub offset: u64,
    /// True to begin the import anew; only with `offset` 0.
    #[serde(default)]
    pub restart: bool,
    /// True when no rows follow.
    #[serde(default)]
    pub last: bool,
    /// The rows, together with `rejects` at most 1,000.
    pub rows: Vec<CustomerLine>,
    /// Lines the sender could not read.
    #[serde(default)]
    pub rejects: Vec<CustomerReject>,
    /// The columns of the file: `name`, `tier`, `tags`, `number`, `owner`, `client`, and the names of further fields.
    /// All else about a customer stays, and so does what people have written since the last file, as long as the file
    /// says nothing new there. Without any, each row replaces all of its customer.
    #[serde(default)]
    pub columns: Vec<String>,
    /// True if the file counts in all its columns, also where it is empty or says nothing new.
    #[serde(default)]
    pub overwrite: bool,
}

/// One row of a file of customers.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct CustomerLine {
    /// Line of the file, from 1.
    pub line: u64,
    /// The id in the company's own system.
    pub id: String,
    /// Name.
    pub name: String,
    /// Tier.
    #[serde(default)]
    pub tier: Option<String>,
    /// Tags.
    #[serde(default)]
    pub tags: Vec<String>,
    /// Further fields.
    #[serde(default)]
    pub fields: BTreeMap<String, String>,
    /// Numbers, as written.
    #[serde(default)]
    pub numbers: Vec<String>,
    /// Agent who looks after this customer.
    #[serde(default)]
    pub owner: Option<String>,
    /// The client company whose customer it is.
    #[serde(default)]
    pub client: Option<String>,
}

/// A line that was refused.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct CustomerReject {
    /// Line of the file, from 1.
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
    /// Customers who were like this already.
    pub unchanged: u64,
    /// Rows refused.
    pub rejected: u64,
    /// When it began.
    pub began_at: String,
    /// When the last rows were taken.
    pub updated_at: String,
    /// When the last row was processed.
    pub ended_at: Option<String>,
    /// Rows of the last upload that were taken, and that are probably not meant like this.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub doubts: Vec<CustomerReject>,
}

/// A table of customers that the exchange copies by itself.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct CustomerCopy {
    /// Its name in the site.
    pub name: String,
    /// `waiting` for the first time, `running`, `ended` or `failed`.
    pub state: String,
    /// Rows that have come; none if the table had not changed.
    pub rows: u64,
    /// Customers created.
    pub created: u64,
    /// Customers changed.
    pub updated: u64,
    /// Rows refused.
    pub rejected: u64,
    /// When the present copy, or the last one, began.
    pub began_at: Option<String>,
    /// When the last row was taken in.
    pub ended_at: Option<String>,
    /// When the next begins; none if one is under way or due.
    pub next_at: Option<String>,
    /// How often it has come to nothing since it was last complete.
    pub failures: u32,
    /// Why it came to nothing last.
    pub why: Option<String>,
}

/// A call that is still to be written to a company's own system.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, ToSchema)]
#[serde(default)]
pub struct UnwrittenCall {
    /// The system, by its name in the site.
    pub crm: String,
    /// The call. Its record says the rest.
    pub call: String,
    /// Since when it waits.
    pub since_at: String,
    /// The number of the party outside.
    pub number: String,
    /// Caller.
    pub from: String,
    /// Dialled number.
    pub to: String,
    /// The agent who answered.
    pub agent: Option<String>,
    /// The customer at the other end.
    pub customer: Option<String>,
    /// The name of that customer.
    pub name: Option<String>,
}

/// The customer that a company's own system has by a number, and what the exchange makes of it.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct CardTest {
    /// The system, by its name in the site.
    pub crm: String,
    /// The number that it was asked about, with country code.
    pub number: String,
    /// `found`, `unknown`, `no_answer`, or `unusable` if the answer is no customer.
    pub outcome: String,
    /// Why there is no customer.
    pub why: Option<String>,
    /// How long the answer took, ms.
    pub took_ms: u64,
    /// The answer, by the names of its fields in the look-up.
    pub answer: BTreeMap<String, String>,
    /// The id that the customer has here.
    pub id: Option<String>,
    /// Name.
    pub name: Option<String>,
    /// Tier.
    pub tier: Option<String>,
    /// Tags.
    pub tags: Vec<String>,
    /// The agent who looks after this customer.
    pub owner: Option<String>,
    /// The client company whose customer it is.
    #[serde(default)]
    pub client: Option<String>,
    /// Numbers with country code.
    pub numbers: Vec<String>,
    /// Further fields.
    pub fields: BTreeMap<String, String>,
    /// Things in the answer that are probably not meant, in words.
    pub doubts: Vec<String>,
}
