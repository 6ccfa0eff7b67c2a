//! The HTML report as a scheduled report.

use std::sync::Arc;

use strowger_analytics::statistics::StatsInterval;
use strowger_service::NodeContext;
use strowger_service::security::access_scope::AccessScope;

use super::{Due, Ready, export_with};
use crate::reporting::overview::{self, Request};
use crate::reporting::statements::site_language;

/// Writes the file. A client's report shows what that client's token would.
pub(super) async fn render_file(context: &Arc<NodeContext>, due: &Due, scope: AccessScope) -> Result<Ready, String> {
    let request = {
        let state = context.state.read();
        Request {
            period: (due.from, due.to),
            by: Some(due.interval()).filter(|by| *by != StatsInterval::Whole),
            queue: None,
            client: due.spec.client.as_ref().map(ToString::to_string),
            sees_costs: scope.is_unrestricted(),
            sees_segments: scope.is_unrestricted(),
            scope,
            language: site_language(&state),
            origin: overview::public_origin(&state),
        }
    };
    let document = overview::build(context, request).await?;
    let writing = export_with(Arc::clone(context), move |_, path| {
        std::fs::write(path, document.html()?).map_err(|why| why.to_string())
    });
    Ok(Ready { made: writing.await?, name: due.file(), kind: strowger_formats::document::MEDIA_TYPE })
}
