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

use super::{RenderedFile, ReportRun, content_type, export_with};
use crate::delivery::personal_reports;
use crate::delivery::report_files::report_dir;
use crate::delivery::spreadsheet::{Column, Kind, Sheet};
use crate::reporting::format::translator;
use crate::reporting::saved::SavedReport;
use crate::reporting::statements::site_language;

/// Runs the saved report with a supervisor's permissions, limited to `scope`, and writes the result to a file.
pub(super) async fn render_file(
    context: &Arc<NodeContext>,
    report_run: &ReportRun,
    name: &ReportName,
    scope: &AccessScope,
    mask: &Mask,
) -> Result<RenderedFile, String> {
    let site = context.site().map_err(|error| error.0.what)?;
    let spec = site.saved_reports.get(name).ok_or("the saved report no longer exists")?;
    let report = SavedReport { name: name.as_str(), spec };
    let (mut viewer, language) = {
        let state = context.state.read();
        (viewer(&state, Role::Supervisor, scope, mask), site_language(&state))
    };
    let erasure = personal_reports::last_erasure(&context.state.read());
    // A stored file outlives the retention period of its source rows, so mask personal data in it.
    let is_stored = report_run.spec.dir.is_some();
    if is_stored {
        viewer.masking.numbers = PrivacyLevel::Hidden;
        (viewer.masking.redacts_names, viewer.masking.redacts_text) = (true, true);
    }
    let mut job = report.job(context, viewer, (report_run.from, report_run.to));
    job.timeout = TIMEOUT_MAX;
    let mut result = context.run_sql(job, QueryKind::Saved, false).await.map_err(|error| error.0.what)?;
    if let Some(dir) = &report_run.spec.dir {
        hide_customer_ids(&mut result);
        let (dir, file) = (report_dir(context).join(dir), report_run.file_name());
        let (analytics, sql) = (Arc::clone(&context.analytics), spec.sql.clone());
        let handle = task::spawn_blocking(move || -> Result<QueryResult, String> {
            let (sql, rows) = (sql.as_str(), result.rows.as_slice());
            let traced =
                analytics.read_complete().and_then(|db| at_low_priority(move || provenance::trace(&db, sql, rows)));
            personal_reports::mark(&dir, &file, erasure, traced.map_err(|error| error.to_string())?)
                .map_err(|error| format!("report directory: {error}"))?;
            Ok(result)
        });
        result = handle.await.map_err(|error| error.to_string())??;
    }
    let format = report_run.spec.format;
    let temp = if format == ReportFormat::Html {
        let document = Document {
            language: translator(language)("en", "zh-CN"),
            title: report.title(language).to_owned(),
            subtitle: format!("{} · {}", report_run.period(), site.timezone),
            sections: vec![report.section(&result, language, usize::MAX)],
            ..Document::default()
        };
        export_with(Arc::clone(context), move |_, path| {
            std::fs::write(path, document.html()?).map_err(|error| error.to_string())
        })
        .await
    } else {
        let report_run = report_run.clone();
        export_with(Arc::clone(context), move |_, path| write_sheet(path, &report_run, result)).await
    };
    Ok(RenderedFile { temp: temp?, name: report_run.file_name(), media_type: content_type(format) })
}

/// Hides customer IDs in the result. They are not masked in the query itself, because joins on a masked ID could not
/// use an index.
fn hide_customer_ids(result: &mut QueryResult) {
    for row in &mut result.rows {
        for (name, value) in result.columns.iter().zip(row) {
            if ["customer_id", "merged_from"].iter().any(|id| name.starts_with(id)) && value.is_string() {
                *value = HIDDEN.into();
            }
        }
    }
}

fn write_sheet(path: &Path, report_run: &ReportRun, result: QueryResult) -> Result<(), String> {
    if report_run.spec.format == ReportFormat::Csv && !result.warnings.is_empty() {
        return Err(format!("{}; use xlsx or html, which can show this warning", result.warnings.join("; ")));
    }
    let columns =
        result.columns.iter().map(|name| Column { title: name.clone(), field: name.clone(), kind: Kind::Any });
    let mut sheet = Sheet::create(path, report_run.spec.format, ("Report", columns.collect()), &report_run.zone)?;
    for row in result.rows {
        sheet.add(&Value::Object(result.columns.iter().cloned().zip(row).collect()))?;
    }
    let notes: Vec<_> = result.warnings.into_iter().map(|warning| ("Warning".to_owned(), warning)).collect();
    sheet.finish(path, &notes)
}
