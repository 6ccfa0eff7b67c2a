//! The HTML report as a scheduled report.

use std::sync::Arc;

use strowger_core::site::ReportBy;
use strowger_service::NodeContext;
use strowger_service::security::access_scope::AccessScope;
use strowger_statistics::By;

use super::{Due, Ready, written};
use crate::overview::{self, Request};
use crate::statements::language_of;

/// Writes the file. A client's report shows what that client's token would.
pub(super) async fn file(
    context: &Arc<NodeContext>,
    due: &Due,
    scope: AccessScope,
) -> Result<Ready, String> {
    let request = {
        let state = context.state.read();
        Request {
            period: (due.from, due.to),
            by: match due.spec.by {
                ReportBy::Quarter => Some(By::Quarter),
                ReportBy::Hour => Some(By::Hour),
                ReportBy::Day => Some(By::Day),
                ReportBy::Whole => None,
            },
            queue: None,
            client: due.spec.client.as_ref().map(ToString::to_string),
            sees_costs: scope.is_everything(),
            sees_segments: scope.is_everything(),
            scope,
            language: language_of(&state),
            origin: overview::public_origin(&state),
        }
    };
    let document = overview::build(context, request).await?;
    let writing = written(Arc::clone(context), move |_, path| {
        std::fs::write(path, document.html()?).map_err(|why| why.to_string())
    });
    Ok(Ready {
        made: writing.await?,
        name: due.file(),
        kind: strowger_document::MEDIA_TYPE,
    })
}
