//! A client's monthly statement as a scheduled report: printable HTML and an Excel workbook.

use std::sync::Arc;

use strowger_service::NodeContext;
use strowger_service::clients::billing::BillingMonth;

use super::{Due, Ready, export_with};
use crate::reporting::statements::{self, StatementAudience, StatementFileFormat};

/// Renders the files. They go to the client, so internal costs are omitted.
pub(super) async fn render_files(context: &Arc<NodeContext>, due: &Due) -> Result<Vec<Ready>, String> {
    let client = due.spec.client.as_ref();
    let client = client.ok_or("the report has no `client` set")?;
    let (month, reader) = {
        let state = context.state.read();
        let reader = StatementAudience { language: statements::site_language(&state), sees_costs: false };
        (BillingMonth::containing(&state, client, due.from), reader)
    };
    let month = month.ok_or("no site configuration has been applied")?;
    let statement = statements::finalise(context, month).await?;
    let mut files = Vec::new();
    for form in StatementFileFormat::ALL {
        let own = statement.clone();
        let write = move |_: &NodeContext, path: &std::path::Path| own.write(form, reader, path);
        files.push(Ready {
            made: export_with(Arc::clone(context), write).await?,
            name: format!("{} {}.{}", due.name, due.period(), form.as_str()),
            kind: form.content_type(),
        });
    }
    Ok(files)
}
