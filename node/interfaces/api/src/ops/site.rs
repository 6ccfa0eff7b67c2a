//! Operations for the site configuration.

use serde::{Deserialize, Serialize};
use utoipa::{IntoParams, ToSchema};

use super::JsonObject;
use crate::*;

operations! {
    /// Validates a site file, returns the diff and, unless this is a dry run, applies it.
    site_apply(): POST "/v1/site" body(SiteUpload) -> SiteChange,
        "site apply" [No, No, No], Upload, errors [422, 409, 503];
    /// Returns the active site configuration, with the site file or a file that it references.
    site_show(): GET "/v1/site" query(SiteQuery) -> SiteVersion,
        "site show" [No, No, No], Standard, errors [404, 503];
    /// Validates and summarises a site file without applying it.
    site_check(): POST "/v1/site/check" body(SiteUpload) -> SiteReport,
        "site check" [No, No, No], Upload + Essential + Repeatable;
    /// Lists the site file sections that the token may edit.
    site_sections(): GET "/v1/site/sections" -> [SiteSection],
        "site get" [Queues, No, No], Standard;
    /// Lists the objects and keys of a site file section that the token may edit.
    site_list(section = "Section, such as `queue`"): GET "/v1/site/objects/{section}" -> SiteObjects,
        "site get" [Queues, No, No], Standard, errors [422];
    /// Returns one configuration object, with its section's editable keys.
    site_get(section = "Section, such as `queue`", name = "Object name"):
        GET "/v1/site/objects/{section}/{name}" -> SiteObjects,
        "site get" [Queues, No, No], Standard, errors [404, 422];
    /// Creates a configuration object.
    site_add(section = "Section, such as `queue`"):
        POST "/v1/site/objects/{section}" query(EditOptions) body(SiteObject) -> SiteChange,
        "site add" [Queues, No, No], Standard, errors [409, 422];
    /// Sets keys of a configuration object; `null` restores a default.
    site_set(section = "Section, such as `queue`", name = "Object name"):
        PATCH "/v1/site/objects/{section}/{name}" query(EditOptions) body(JsonObject) -> SiteChange,
        "site set" [Queues, No, No], Standard, errors [404, 409, 422];
    /// Removes a configuration object.
    site_remove(section = "Section, such as `queue`", name = "Object name"):
        DELETE "/v1/site/objects/{section}/{name}" query(EditOptions) -> SiteChange,
        "site remove" [Queues, No, No], Standard, errors [404, 409, 422];
    /// Applies edits, with any uploaded audio, as one new version of the site configuration.
    site_edit(): POST "/v1/site/edits" body(SiteEdits) -> SiteChange,
        "site set" [Queues, No, No], Upload, errors [404, 409, 422];
    /// Lists site configuration versions with their authors and diffs, newest first.
    site_history(): GET "/v1/site/history" query(SiteHistoryQuery) -> [SiteVersion],
        "site history" [Yes, No, No], Standard, errors [404];
    /// Rolls back the site configuration by applying an earlier version as a new one.
    site_rollback(): POST "/v1/site/rollback" body(Rollback) -> SiteChange,
        "site rollback" [Queues, No, No], Standard, errors [404, 409];
}

/// Options of a single edit.
#[derive(Debug, Deserialize, IntoParams)]
#[serde(deny_unknown_fields)]
#[into_params(parameter_in = Query)]
pub struct EditOptions {
    /// Fail with 409 unless this version is active.
    pub base: Option<u64>,
    /// Validate and show the diff only.
    pub dry_run: Option<bool>,
}

/// Site configuration query parameters.
#[derive(Debug, Deserialize, IntoParams)]
pub struct SiteQuery {
    /// Path of a referenced file, as written in the site file. Defaults to the site file itself.
    pub file: Option<String>,
}

/// Configuration history query parameters.
#[derive(Debug, Deserialize, IntoParams)]
#[into_params(parameter_in = Query)]
pub struct SiteHistoryQuery {
    /// Only versions below this one.
    pub before: Option<u64>,
    /// Only versions applied from this time: RFC 3339, or a date or time in the tenant's time zone.
    pub from: Option<String>,
    /// End time, exclusive.
    pub to: Option<String>,
    /// Maximum number of versions: up to 1,000, or 20 with `diff`.
    pub limit: Option<usize>,
    /// Include each version's changes.
    pub diff: Option<bool>,
    /// Compare with this version instead of the preceding one. The active version gives the preview of a rollback.
    pub base: Option<u64>,
}

/// Rollback target.
#[derive(Debug, Serialize, Deserialize, ToSchema)]
pub struct Rollback {
    /// Version to restore. Defaults to the previous version.
    pub version: Option<u64>,
    /// Fail with 409 unless this version is active.
    pub base: Option<u64>,
}
