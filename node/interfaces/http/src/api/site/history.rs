//! Configuration history. Diffs are computed from the stored versions, and authors come from the audit log.

use std::sync::Arc;

use axum::Json;
use axum::extract::Query;
use jiff::tz::TimeZone;
use strowger_api as api;
use strowger_api::ops::SiteHistoryQuery;
use strowger_model::encoding::decode_row;
use strowger_model::keys::site_key;
use strowger_model::ports::{RowsRead, Table};
use strowger_model::scan::{bisect, scan_all};
use strowger_model::security::access::{AuditRow, Role};
use strowger_model::security::ownership::NameKind;
use strowger_model::site::row::SiteRow;
use strowger_model::time::TimeMs;
use strowger_service::NodeContext;
use strowger_service::crm::customers::read_blocking;
use strowger_service::error::ApiError;
use strowger_service::name_lookup::JsonResult;
use strowger_service::reader::Bypass;
use strowger_service::security::principal::Principal;
use strowger_site::edit::policy::Editor;
use strowger_site::edit::version_diff::{Settings, changes};

use super::{edits, secret_history, versions};
use crate::api::call::cdrs::parse_range;
use crate::limits;

/// Capped because each diff parses a site file.
const DIFFS_MAX: usize = 20;

struct Version {
    row: SiteRow,
    /// The settings that the token may read; empty unless diffs are requested, and `None` if a file is unavailable.
    settings: Option<Settings>,
}

struct History<'c> {
    context: &'c Arc<NodeContext>,
    active: Arc<SiteRow>,
    editor: Editor,
    with_diff: bool,
}

pub async fn list(Bypass(context): Bypass, Query(query): Query<SiteHistoryQuery>) -> JsonResult<Vec<api::SiteVersion>> {
    let Ok(active) = context.site_row() else {
        return Ok(Json(Vec::new()));
    };
    let zone = TimeZone::get(&active.site.timezone).unwrap_or(TimeZone::UTC);
    let period = parse_range(query.from.as_deref(), query.to.as_deref(), &zone)?;
    let newest = query.before.map_or(active.version, |before| before.saturating_sub(1).min(active.version));
    let with_diff = query.diff.unwrap_or(false);
    let max_versions = if with_diff { DIFFS_MAX } else { limits::PAGE_MAX };
    let mut editor = edits::editor(&context)?;
    // Diffs contain no secrets, so an auditor may read them as an administrator would.
    editor.is_admin |= Principal::current()?.role == Role::Auditor;
    let history = History { context: &context, active, editor, with_diff };
    let oldest = history.last_before(period.start).await? + 1;
    let newest = newest.min(history.last_before(period.end).await?);
    let mut base = None;
    if let Some(number) = query.base.filter(|_| with_diff) {
        let found = history.load(number).await?;
        base = Some(found.ok_or_else(|| ApiError::not_found(format!("site version {number}")))?);
    }
    let (mut list, mut next) = (Vec::new(), history.load(newest).await?);
    for number in (oldest..=newest).rev().take(query.limit.unwrap_or(max_versions).min(max_versions)) {
        let previous = history.load(number - 1).await?;
        if let Some(version) = next {
            list.push(history.describe(version, base.clone().or(previous.clone())).await?);
        }
        next = previous;
    }
    Ok(Json(list))
}

impl History<'_> {
    /// Bisects for the last version applied before a time; 0 if there is none.
    async fn last_before(&self, at: TimeMs) -> Result<u64, ApiError> {
        let (tenant, mut high) = (self.active.site.tenant.clone(), self.active.version);
        let mut low = if self.active.applied_at < at { high } else { 0 };
        read_blocking(self.context, move |rows| {
            while low < high && at.0 > 0 {
                let middle = (low + high).div_ceil(2);
                let row = rows.get(Table::Site, &site_key(&tenant, middle));
                match row.and_then(|row| decode_row::<SiteRow>(&row)) {
                    Some(row) if row.applied_at >= at => high = middle - 1,
                    _ => low = middle,
                }
            }
            low
        })
        .await
    }

    async fn load(&self, number: u64) -> Result<Option<Arc<Version>>, ApiError> {
        let key = site_key(&self.active.site.tenant, number);
        let row = read_blocking(self.context, move |rows| decode_row::<SiteRow>(&rows.get(Table::Site, &key)?));
        let Some(row) = row.await? else {
            return Ok(None);
        };
        // An unreadable version must not prevent the others from being listed and restored.
        let settings = self.settings(&row).await.ok();
        Ok(Some(Arc::new(Version { row, settings })))
    }

    async fn settings(&self, row: &SiteRow) -> Result<Settings, ApiError> {
        let Some(editor) = self.editor_at(row).filter(|_| self.with_diff) else {
            return Ok(Settings::default());
        };
        let draft = edits::open_draft(self.context, &row.site, &row.text).await?;
        edits::blocking(self.context, move || editor.settings(&draft)).await
    }

    /// An editor with the token's scope at an earlier version. Queues that had a different owner then are excluded;
    /// `None` if the token's client did.
    fn editor_at(&self, row: &SiteRow) -> Option<Editor> {
        let is_same = |kind: NameKind, name: &str| {
            row.ownership_history.period_at(kind, name, u64::MAX)
                == self.active.ownership_history.period_at(kind, name, u64::MAX)
        };
        let mut editor = self.editor.clone();
        if let Some(queues) = &mut editor.queues {
            queues.retain(|queue| self.editor.has_ownership_history && is_same(NameKind::Queue, queue.as_str()));
        }
        let is_same_client = editor
            .client
            .as_ref()
            .is_none_or(|client| editor.has_ownership_history && is_same(NameKind::Client, client.as_str()));
        is_same_client.then_some(editor)
    }

    async fn describe(&self, version: Arc<Version>, base: Option<Arc<Version>>) -> Result<api::SiteVersion, ApiError> {
        let (context, active) = (Arc::clone(self.context), self.active.version);
        let (with_diff, is_admin) = (self.with_diff, self.editor.is_admin);
        let scope = Some(Principal::current()?.scope).filter(|scope| with_diff && scope.is_unrestricted());
        let (mut site_version, entry) = read_blocking(self.context, move |rows| {
            let mut site_version = versions::version_view(&version.row, active, false);
            let preview = version.row.preview.as_ref().zip(scope);
            site_version.preview =
                preview.map(|(preview, scope)| strowger_service::site_preview::view(rows, &scope, preview));
            let empty = Settings::default();
            let old = base.as_ref().map_or(Some(&empty), |base| base.settings.as_ref());
            if with_diff && let Some((old, new)) = old.zip(version.settings.as_ref()) {
                let mut lines = changes(old, new);
                if let Some(base) = base.as_ref().filter(|_| is_admin) {
                    lines.extend(secret_history::changed_between(&context, &base.row, &version.row));
                }
                site_version.diff = Some(lines);
            }
            (site_version, audit_entry(rows, &version.row))
        })
        .await?;
        // Show a scoped principal only its own entries, since another author could be a user of another client.
        let principal_name = Principal::current()?.name;
        let entry = entry.filter(|entry| self.editor.queues.is_none() || entry.by == principal_name);
        (site_version.author, site_version.operation) = entry.map(|entry| (entry.by, entry.operation)).unzip();
        Ok(site_version)
    }
}

/// Finds the audit entry that was committed with a version. The audit log is in time order, so a binary search is used.
fn audit_entry(rows: &dyn RowsRead, version: &SiteRow) -> Option<AuditRow> {
    let is_older = |row: &[u8]| decode_row::<AuditRow>(row).is_some_and(|entry| entry.at < version.applied_at);
    let target = format!("version {}", version.version);
    scan_all(rows, Table::Audit, Vec::new(), Some(bisect(rows, Table::Audit, is_older)))
        .filter_map(|(_, value)| decode_row::<AuditRow>(&value))
        .take_while(|entry| entry.at <= version.applied_at)
        .find(|entry| entry.refused.is_none() && entry.target.split(':').next() == Some(target.as_str()))
}
