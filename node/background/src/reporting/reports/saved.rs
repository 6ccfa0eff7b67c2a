//! A saved report as a scheduled report.

use std::path::Path;
use std::sync::Arc;

use serde_json::Value;
use strowger_analytics::provenance;
use strowger_analytics::query::limits::TIMEOUT_MAX;
use strowger_api::QueryResult;
use strowger_formats::document::Document;
use strowger_model::ids::ReportName;
use strowger_model::security::access::Role;
use strowger_model::site::{PrivacyLevel, ReportFormat};
use strowger_platform::masking::{HIDDEN, Mask};
use strowger_platform::runtime::at_low_priority;
use strowger_service::NodeContext;
use strowger_service::security::access_scope::AccessScope;
use strowger_service::statistics::sql::{QueryKind, viewer};
use strowger_supervisor::task;

use super::{Due, Ready, content_type, export_with};
use crate::delivery::personal_reports;
use crate::delivery::report_files::report_dir;
use crate::delivery::spreadsheet::{Column, Kind, Sheet};
use crate::reporting::format::translator;
use crate::reporting::saved::SavedReport;
use crate::reporting::statements::site_language;

/// Writes the file with a supervisor's visibility in this scope.
pub(super) async fn render_file(
    context: &Arc<NodeContext>,
    due: &Due,
    name: &ReportName,
    scope: &AccessScope,
    mask: &Mask,
) -> Result<Ready, String> {
    let site = context.site().map_err(|error| error.0.what)?;
    let spec = site.saved_reports.get(name).ok_or("the saved report no longer exists")?;
    let report = SavedReport { name: name.as_str(), spec };
    let (mut viewer, language) = {
        let state = context.state.read();
        (viewer(&state, Role::Supervisor, scope, mask), site_language(&state))
    };
    let erasure = personal_reports::last_erasure(&context.state.read());
    // A stored file outlives the retention of its source rows.
    let is_stored = due.spec.folder.is_some();
    if is_stored {
        viewer.masking.numbers = PrivacyLevel::Nothing;
        (viewer.masking.hides_names, viewer.masking.hides_text) = (true, true);
    }
    let mut job = report.job(context, viewer, (due.from, due.to));
    job.timeout = TIMEOUT_MAX;
    let mut result = context.run_sql(job, QueryKind::Saved, false).await.map_err(|error| error.0.what)?;
    if let Some(folder) = &due.spec.folder {
        hide_customer_ids(&mut result);
        let (folder, file) = (report_dir(context).join(folder), due.file());
        let (analytics, sql) = (Arc::clone(&context.analytics), spec.sql.clone());
        let marking = task::spawn_blocking(move || -> Result<QueryResult, String> {
            let (sql, rows) = (sql.as_str(), result.rows.as_slice());
            let traced =
                analytics.read_complete().and_then(|db| at_low_priority(move || provenance::trace(&db, sql, rows)));
            personal_reports::mark(&folder, &file, erasure, traced.map_err(|why| why.to_string())?)
                .map_err(|why| format!("report directory: {why}"))?;
            Ok(result)
        });
        result = marking.await.map_err(|why| why.to_string())??;
    }
    let format = due.spec.format;
    let made = if format == ReportFormat::Html {
        let document = Document {
            language: translator(language)("en", "zh-CN"),
            title: report.title(language).to_owned(),
            subtitle: format!("{} · {}", due.period(), site.timezone),
            sections: vec![report.section(&result, language, usize::MAX)],
            ..Document::default()
        };
        export_with(Arc::clone(context), move |_, path| {
            std::fs::write(path, document.html()?).map_err(|why| why.to_string())
        })
        .await
    } else {
        let due = due.clone();
        export_with(Arc::clone(context), move |_, path| write_sheet(path, &due, result)).await
    };
    Ok(Ready { made: made?, name: due.file(), kind: content_type(format) })
}

/// Masks the result instead of the query, because joins on a masked ID could not use an index.
fn hide_customer_ids(result: &mut QueryResult) {
    for row in &mut result.rows {
        for (name, value) in result.columns.iter().zip(row) {
            if ["customer_id", "merged_from"].iter().any(|id| name.starts_with(id)) && value.is_string() {
                *value = HIDDEN.into();
            }
        }
    }
}

fn write_sheet(path: &Path, due: &Due, result: QueryResult) -> Result<(), String> {
    if due.spec.format == ReportFormat::Csv && !result.warnings.is_empty() {
        return Err(format!("{}; use xlsx or html, which can show this warning", result.warnings.join("; ")));
    }
    let columns =
        result.columns.iter().map(|name| Column { title: name.clone(), field: name.clone(), kind: Kind::Any });
    let mut sheet = Sheet::create(path, due.spec.format, ("Report", columns.collect()), &due.zone)?;
    for row in result.rows {
        sheet.add(&Value::Object(result.columns.iter().cloned().zip(row).collect()))?;
    }
    let notes: Vec<_> = result.warnings.into_iter().map(|warning| ("Warning".to_owned(), warning)).collect();
    sheet.finish(path, &notes)
}
