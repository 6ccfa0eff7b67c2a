//! Answers to operators: pages of call records, and what a site file does.

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use super::{Cdr, Problem};

/// A page of call records.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct CdrPage {
    /// The records found. There may be none although more follow: a page reads a limited number
    /// of records, whether they meet the conditions or not.
    pub records: Vec<Cdr>,
    /// Where the next page begins; `null` if there is none. Send it with the next request: as
    /// `before` if the newest records come first, as `after` if the oldest do.
    pub next: Option<String>,
    /// Time zone of the tenant, for showing the times to people.
    pub timezone: String,
}

/// The effects of a site file, or all of its mistakes.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct SiteReport {
    /// Mistakes for which the exchange would refuse the site, in the order of the file.
    pub mistakes: Vec<Problem>,
    /// The effects of the site, in words; empty if there are mistakes.
    pub topics: Vec<SiteTopic>,
    /// Advice, in words: parts that the site probably needs and does not have, and probable
    /// oversights. The site can be applied all the same.
    pub missing: Vec<String>,
    /// Things that may do harm, in words, such as an extension that nobody reaches because it is an
    /// emergency number. The site can be applied all the same.
    #[serde(default)]
    pub warnings: Vec<String>,
}

/// The effects of a site on one topic.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct SiteTopic {
    /// The topic, such as `Queues`.
    pub title: String,
    /// A sentence for each number, queue and so on.
    pub lines: Vec<String>,
}
