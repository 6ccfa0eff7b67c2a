//! Dimension tables from the current site version. Columns are listed explicitly, so that no PIN or credential can
//! leak.

use strowger_model::crm::field::FieldSpec;
use strowger_model::ids::{AgentId, CampaignName, KindName, QueueName, TrunkName};
use strowger_model::ports::{RowsRead, Table};
use strowger_model::site::row::SiteRow;
use strowger_model::site::{AgentSpec, CampaignSpec, QueueSpec, Site, TrunkSpec};

use super::Row;
use super::value::seconds;

table! {
    /// The agents that are configured now. History also names former ones, so use a `LEFT JOIN`.
    AGENTS "agents" from [Site], Agent, [on ["agent"]];
    fn agent_row(site: &Site, id: &AgentId, spec: &AgentSpec) {
        /// The ID.
        agent: Text = id,
        /// The display name.
        name: Text = spec.name.as_ref().or_else(|| site.extensions.get(spec.extension.as_ref()?)?.name.as_ref()),
        /// The team.
        team: Text = spec.team,
        /// The agent's own extension.
        extension: Text = spec.extension,
    }
}

table! {
    /// The queues that are configured now.
    QUEUES "queues" from [Site], Queue, [];
    fn queue_row(site: &Site, name: &QueueName, spec: &QueueSpec) {
        /// The name.
        queue: Text = name,
        /// The service level threshold.
        service_level_s: Real = seconds(spec.sl_ms),
        /// The service level formula, `SL-A` to `SL-D`.
        service_level_formula: Text = spec.sl_formula.as_str(),
        /// The client.
        client: Text = site.client_of_queue(name),
    }
}

table! {
    /// The campaigns that are configured now.
    CAMPAIGNS "campaigns" from [Site], Campaign, [];
    fn campaign_row(site: &Site, name: &CampaignName, spec: &CampaignSpec) {
        /// The name.
        campaign: Text = name,
        /// The title.
        title: Text = spec.title,
        /// `preview`, `progressive`, `predictive` or `agentless`.
        dial_mode: Text = spec.dialling_mode.as_str(),
        /// The queue.
        queue: Text = spec.queue,
        /// The client.
        client: Text = site.client_of_campaign(spec),
        // Falls within the current ownership period of the campaign name.
        _id: Integer = i64::MAX - 1,
    }
}

table! {
    /// The trunks that are configured now.
    TRUNKS "trunks" from [Site], Unscoped, [];
    fn trunk_row(name: &TrunkName, spec: &TrunkSpec) {
        /// The name.
        trunk: Text = name,
        /// The channel limit.
        channels: Integer = spec.channels,
    }
}

table! {
    /// The declared fields of customers, records and cases.
    FIELD_DEFINITIONS "field_definitions" from [Site], Unscoped, [];
    fn field_row(entity: &str, kind: Option<&KindName>, spec: &FieldSpec) {
        /// `customer`, `record` or `case`.
        entity: Text = entity,
        /// The record or case type.
        kind: Text = kind,
        /// The name.
        field: Text = spec.name,
        /// The title.
        title: Text = spec.title,
        /// The type, such as `text`, `money` or `date`.
        form: Text = spec.field_type.as_str(),
        /// Whether it is a key field.
        is_key: Boolean = spec.key,
    }
}

table! {
    /// A single row about the site.
    SITE "site" from [Site], Unscoped, [];
    fn site_row(row: &SiteRow) {
        /// The tenant's name.
        tenant: Text = row.site.tenant,
        /// The site version.
        version: Integer = row.version,
        /// The time zone of the `local_` columns.
        time_zone: Text = row.site.timezone,
    }
}

pub(super) fn project(row: &SiteRow) -> Vec<Row> {
    let (site, mut out) = (&*row.site, vec![site_row(row)]);
    out.extend(site.agents.iter().map(|(id, spec)| agent_row(site, id, spec)));
    out.extend(site.queues.iter().map(|(name, spec)| queue_row(site, name, spec)));
    out.extend(site.records.campaigns.iter().map(|(name, spec)| campaign_row(site, name, spec)));
    out.extend(site.trunks.iter().map(|(name, spec)| trunk_row(name, spec)));
    out.extend(site.records.customer_fields.iter().map(|field| field_row("customer", None, field)));
    for (kind, spec) in site.kinds() {
        out.extend(spec.fields.iter().map(|field| field_row("record", Some(kind), field)));
    }
    for (kind, spec) in site.case_kinds() {
        out.extend(spec.fields.iter().map(|field| field_row("case", Some(kind), field)));
    }
    out
}

/// True unless a later version is stored. The version is the key's suffix.
pub(super) fn is_current(rows: &dyn RowsRead, key: &[u8]) -> bool {
    key.split_last_chunk::<8>().is_some_and(|(tenant, _)| rows.scan(Table::Site, tenant, Some(key), 1).is_empty())
}

pub(super) fn tenant_of(key: &[u8]) -> Option<&str> {
    std::str::from_utf8(key.split(|byte| *byte == 0).next()?).ok()
}
