//! The HTML report as a scheduled report.

use std::sync::Arc;

use strowger_analytics::statistics::StatsInterval;
use strowger_service::NodeContext;
use strowger_service::security::access_scope::AccessScope;

use super::{RenderedFile, ReportRun, export_with};
use crate::reporting::overview::{self, Request};
use crate::reporting::statements::site_language;

/// Writes the HTML file. A client's report contains only the data that the client's API token can access.
pub(super) async fn render_file(
    context: &Arc<NodeContext>,
    report_run: &ReportRun,
    scope: AccessScope,
) -> Result<RenderedFile, String> {
    let request = {
        let state = context.state.read();
        Request {
            period: (report_run.from, report_run.to),
            by: Some(report_run.interval()).filter(|by| *by != StatsInterval::Whole),
            queue: None,
            client: report_run.spec.client.as_ref().map(ToString::to_string),
            include_costs: scope.is_unrestricted(),
            include_segments: scope.is_unrestricted(),
            scope,
            language: site_language(&state),
            origin: overview::public_origin(&state),
        }
    };
    let document = overview::build(context, request).await?;
    let export = export_with(Arc::clone(context), move |_, path| {
        std::fs::write(path, document.html()?).map_err(|error| error.to_string())
    });
    Ok(RenderedFile {
        temp: export.await?,
        name: report_run.file_name(),
        media_type: strowger_formats::document::MEDIA_TYPE,
    })
}
