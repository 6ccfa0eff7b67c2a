//! The node around the reports that it writes by itself: time, state, files and mail. Tests put another one in its
//! place, in which days pass in a moment.

use std::path::PathBuf;
use std::sync::Arc;

use async_trait::async_trait;
use strowger_core::ids::NodeId;
use strowger_core::site::{ReportFormat, ReportOf};
use strowger_core::state::SharedState;
use strowger_core::state::command::Command;
use strowger_core::time::TimeMs;
use strowger_delivery::email::{EmailAttachment, OutboundEmail, SmtpSender};
use strowger_delivery::report_files::report_dir;
use strowger_platform::alarms::NodeAlarms;
use strowger_platform::masking::Mask;
use strowger_service::NodeContext;
use strowger_service::security::access_scope::AccessScope;

use super::{Due, Ready, content_type, export_table, html, statement};
use crate::limits;

/// Such a node.
#[async_trait]
pub(super) trait ReportEnvironment: Send + Sync {
    /// Its number.
    fn node(&self) -> NodeId;
    /// The time by its clock.
    fn now(&self) -> TimeMs;
    /// The replicated state.
    fn state(&self) -> &SharedState;
    /// Its conditions.
    fn node_alarms(&self) -> &NodeAlarms;
    /// Its folder for reports.
    fn reports_dir(&self) -> PathBuf;
    /// True while it leads and knows everything that earlier leaders have committed.
    fn is_caught_up_leader(&self) -> bool;
    /// True while it may act on its own.
    fn has_valid_lease(&self) -> bool;
    /// Makes the files of a report, or says why that is not possible.
    async fn render_files(&self, due: &Due) -> Result<Vec<Ready>, String>;
    /// Returns once the mail server has taken the letter, or says why it has not.
    async fn send_email(
        &self,
        letter: OutboundEmail<'_>,
        files: Vec<EmailAttachment>,
    ) -> Result<(), String>;
    /// Commits a command, or says why that is not sure.
    async fn commit(&self, command: &Command) -> Result<(), String>;
}

/// This node.
pub(super) struct NodeReportEnvironment {
    pub(super) context: Arc<NodeContext>,
    /// The way of letters; `None` if the node file has no mail server.
    pub(super) way: Option<SmtpSender>,
}

#[async_trait]
impl ReportEnvironment for NodeReportEnvironment {
    fn node(&self) -> NodeId {
        NodeId(self.context.cluster.node())
    }

    fn now(&self) -> TimeMs {
        self.context.confirmed_now()
    }

    fn state(&self) -> &SharedState {
        &self.context.state
    }

    fn node_alarms(&self) -> &NodeAlarms {
        &self.context.conditions
    }

    fn reports_dir(&self) -> PathBuf {
        report_dir(&self.context)
    }

    fn is_caught_up_leader(&self) -> bool {
        self.context.cluster.is_caught_up_leader()
    }

    fn has_valid_lease(&self) -> bool {
        self.context.cluster.lease_valid()
    }

    async fn render_files(&self, due: &Due) -> Result<Vec<Ready>, String> {
        if due.spec.of == ReportOf::Statement {
            return statement::render_files(&self.context, due).await;
        }
        let (scope, mask) = {
            let state = self.context.state.read();
            let scope = match &due.spec.client {
                Some(client) => AccessScope::for_client(&state, client),
                None => AccessScope::Everything,
            };
            let site = state.site(&due.tenant).cloned();
            (scope, Mask::new(due.spec.shows, site))
        };
        if due.spec.format == ReportFormat::Html {
            return Ok(vec![html::render_file(&self.context, due, scope).await?]);
        }
        let made = export_table(Arc::clone(&self.context), due.table(scope, mask)).await?;
        let (name, kind) = (due.file(), content_type(due.spec.format));
        Ok(vec![Ready { made, name, kind }])
    }

    async fn send_email(
        &self,
        letter: OutboundEmail<'_>,
        files: Vec<EmailAttachment>,
    ) -> Result<(), String> {
        let way = self.way.as_ref();
        let way = way.ok_or("no mail server is configured in the node file")?;
        way.send(letter, files).await
    }

    async fn commit(&self, command: &Command) -> Result<(), String> {
        let committing = self
            .context
            .commands
            .propose(command, limits::COMMIT_DEADLINE);
        committing.await.map(drop).map_err(|why| why.to_string())
    }
}
