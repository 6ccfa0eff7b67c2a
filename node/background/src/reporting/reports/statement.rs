//! A client's monthly statement as a scheduled report: printable HTML and an Excel workbook.

use std::sync::Arc;

use strowger_service::NodeContext;
use strowger_service::clients::billing::BillingMonth;

use super::{RenderedFile, ReportRun, export_with};
use crate::reporting::statements::{self, StatementAudience, StatementFileFormat};

/// Renders the files. They go to the client, so internal costs are omitted.
pub(super) async fn render_files(
    context: &Arc<NodeContext>,
    report_run: &ReportRun,
) -> Result<Vec<RenderedFile>, String> {
    let client = report_run.spec.client.as_ref();
    let client = client.ok_or("the report has no `client` set")?;
    let (month, audience) = {
        let state = context.state.read();
        let audience = StatementAudience { language: statements::site_language(&state), include_costs: false };
        (BillingMonth::containing(&state, client, report_run.from), audience)
    };
    let month = month.ok_or("no site configuration has been applied")?;
    let statement = statements::finalise(context, month).await?;
    let mut files = Vec::new();
    for format in StatementFileFormat::ALL {
        let statement_copy = statement.clone();
        let write = move |_: &NodeContext, path: &std::path::Path| statement_copy.write(format, audience, path);
        let temp = export_with(Arc::clone(context), write).await?;
        let (path, name) =
            (temp.path().to_owned(), format!("{} {}.{}", report_run.name, report_run.period(), format.as_str()));
        files.push(RenderedFile { temp, name: name.clone(), media_type: format.content_type() });
        if report_run.spec.is_signed {
            let sign = move |context: &NodeContext, to: &std::path::Path| {
                let signature = std::fs::read(path).map(|file| statements::signature::sign(&context.vault, &file));
                signature.and_then(|signature| std::fs::write(to, signature)).map_err(|error| error.to_string())
            };
            let temp = export_with(Arc::clone(context), sign).await?;
            files.push(RenderedFile { temp, name: format!("{name}.sig"), media_type: "application/octet-stream" });
        }
    }
    Ok(files)
}
