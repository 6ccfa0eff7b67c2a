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
use strowger_delivery::email::{Enclosed, Letter, Way};
use strowger_delivery::report_files::folder;
use strowger_platform::alarms::Conditions;
use strowger_platform::masking::Mask;
use strowger_service::NodeContext;
use strowger_service::security::access_scope::AccessScope;

use super::{Due, Ready, html, kind, make, statement};
use crate::limits;

/// Such a node.
#[async_trait]
pub(super) trait House: Send + Sync {
    /// Its number.
    fn node(&self) -> NodeId;
    /// The time by its clock.
    fn now(&self) -> TimeMs;
    /// The replicated state.
    fn state(&self) -> &SharedState;
    /// Its conditions.
    fn conditions(&self) -> &Conditions;
    /// Its folder for reports.
    fn folder(&self) -> PathBuf;
    /// True while it leads and knows everything that earlier leaders have committed.
    fn leads_up_to_date(&self) -> bool;
    /// True while it may act on its own.
    fn lease_valid(&self) -> bool;
    /// Makes the files of a report, or says why that is not possible.
    async fn files(&self, due: &Due) -> Result<Vec<Ready>, String>;
    /// Returns once the mail server has taken the letter, or says why it has not.
    async fn send(&self, letter: Letter<'_>, files: Vec<Enclosed>) -> Result<(), String>;
    /// Commits a command, or says why that is not sure.
    async fn commit(&self, command: &Command) -> Result<(), String>;
}

/// This node.
pub(super) struct Here {
    pub(super) context: Arc<NodeContext>,
    /// The way of letters; `None` if the node file has no mail server.
    pub(super) way: Option<Way>,
}

#[async_trait]
impl House for Here {
    fn node(&self) -> NodeId {
        NodeId(self.context.cluster.node())
    }

    fn now(&self) -> TimeMs {
        self.context.confirmed_now()
    }

    fn state(&self) -> &SharedState {
        &self.context.state
    }

    fn conditions(&self) -> &Conditions {
        &self.context.conditions
    }

    fn folder(&self) -> PathBuf {
        folder(&self.context)
    }

    fn leads_up_to_date(&self) -> bool {
        self.context.cluster.leads_up_to_date()
    }

    fn lease_valid(&self) -> bool {
        self.context.cluster.lease_valid()
    }

    async fn files(&self, due: &Due) -> Result<Vec<Ready>, String> {
        if due.spec.of == ReportOf::Statement {
            return statement::files(&self.context, due).await;
        }
        let (scope, mask) = {
            let state = self.context.state.read();
            let scope = match &due.spec.client {
                Some(client) => AccessScope::of_client(&state, client),
                None => AccessScope::Everything,
            };
            let site = state.site(&due.tenant).cloned();
            (scope, Mask::new(due.spec.shows, site))
        };
        if due.spec.format == ReportFormat::Html {
            return Ok(vec![html::file(&self.context, due, scope).await?]);
        }
        let made = make(Arc::clone(&self.context), due.table(scope, mask)).await?;
        let (name, kind) = (due.file(), kind(due.spec.format));
        Ok(vec![Ready { made, name, kind }])
    }

    async fn send(&self, letter: Letter<'_>, files: Vec<Enclosed>) -> Result<(), String> {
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
