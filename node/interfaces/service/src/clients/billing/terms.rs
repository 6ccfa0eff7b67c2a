//! Historical prices and SLAs, read from the stored site versions.

use std::collections::BTreeMap;

use serde::Deserialize;
use strowger_model::encoding::decode_row;
use strowger_model::ids::{ClientName, TenantId};
use strowger_model::keys::site_key;
use strowger_model::ports::{RowsRead, Table};
use strowger_model::site::{ClientSpec, Numbering, Tariff};
use strowger_model::statistics::statement::BillingTerms;
use strowger_model::time::TimeMs;

use super::BillingMonth;

/// The subset of a stored site version that statements need. Skipping the other fields makes decoding much faster.
#[derive(Deserialize)]
#[serde(rename = "Version")]
struct SiteVersion {
    version: u64,
    applied_at: TimeMs,
    site: BillingConfig,
}

#[derive(Default, Deserialize)]
#[serde(rename = "Part", default)]
struct BillingConfig {
    clients: BTreeMap<ClientName, ClientSpec>,
    numbering: Numbering,
    tariff: Tariff,
}

/// A client's terms in a month, oldest first: those in force at its start, then each change. Empty if the site did not
/// have the client.
pub fn read(rows: &dyn RowsRead, month: &BillingMonth) -> Vec<BillingTerms> {
    history(rows, (&month.tenant, month.version), (month.from, month.to), |clients| clients.remove(&month.client))
}

/// The outbound rates in force during a period, oldest first. `site` is the tenant and its current version.
pub fn tariffs(rows: &dyn RowsRead, site: (&TenantId, u64), period: (TimeMs, TimeMs)) -> Vec<BillingTerms> {
    history(rows, site, period, |_| Some(ClientSpec::default()))
}

fn history(
    rows: &dyn RowsRead,
    (tenant, latest): (&TenantId, u64),
    (from, to): (TimeMs, TimeMs),
    client_of: impl Fn(&mut BTreeMap<ClientName, ClientSpec>) -> Option<ClientSpec>,
) -> Vec<BillingTerms> {
    let version =
        |number: u64| -> Option<SiteVersion> { decode_row(&rows.get(Table::Site, &site_key(tenant, number))?) };
    // Binary search for the last version applied by the start of the period, or else the first one.
    let (mut first, mut end) = (1, latest.saturating_add(1));
    while end.saturating_sub(first) > 1 {
        let middle = first + (end - first) / 2;
        let was_applied = version(middle).is_some_and(|version| version.applied_at <= from);
        (first, end) = if was_applied { (middle, end) } else { (first, middle) };
    }
    let mut all: Vec<BillingTerms> = Vec::new();
    for version in (first..=latest).filter_map(version) {
        if version.applied_at >= to {
            break;
        }
        let BillingConfig { mut clients, numbering, tariff } = version.site;
        let Some(client) = client_of(&mut clients) else {
            continue;
        };
        let mut terms =
            BillingTerms::new(version.applied_at, client, (numbering, tariff)).excluding(clients.into_values());
        terms.version = version.version;
        if all.last().is_none_or(|last| !last.is_equivalent(&terms)) {
            all.push(terms);
        }
    }
    all
}
