//! An authenticated client. Its token is revalidated for every request and every batch of events.

use std::io;
use std::sync::Arc;
use std::time::Duration;

use strowger_api as api;
use strowger_api::ops::{self, Operation};
use strowger_model::security::access::Author;
use strowger_platform::operator_error::{OperatorError, code};
use strowger_service::cluster::availability::catch_read_error;
use strowger_service::error::ApiError;
use strowger_service::reader::Reader;
use strowger_service::security::access_scope::AccessScope;
use strowger_service::security::login;
use strowger_service::security::principal::{Principal, unauthorized, with_principal};
use tokio::sync::broadcast;
use tokio::time::timeout;

use crate::connection::Connection;
use crate::hub::AudienceId;
use crate::view::{Agent, Batch, Call, Leg};
use crate::{Cti, Handler};

const REVOKED: &str = "the token has expired or was revoked";

pub(crate) struct Session {
    cti: Arc<Cti>,
    author: Author,
    audience: AudienceId,
    batches: broadcast::Receiver<Arc<Batch>>,
}

impl Cti {
    pub(crate) async fn login(self: &Arc<Self>, connection: &mut Connection, token: &str) -> Result<Session, ApiError> {
        self.context.check_available()?;
        self.context.read_barrier().await?;
        let principal = login::with_token(&self.context, token, connection.source)?;
        self.open_session(connection, &principal)
    }

    /// Logs in with the response to an MD5 challenge.
    pub(crate) async fn login_with_key(
        self: &Arc<Self>,
        connection: &mut Connection,
        user: &str,
        challenge_and_key: (&str, &str),
    ) -> Result<Session, ApiError> {
        self.context.check_available()?;
        self.context.read_barrier().await?;
        let principal = login::with_ami_key(&self.context, user, challenge_and_key, connection.source)?;
        self.open_session(connection, &principal)
    }

    fn open_session(self: &Arc<Self>, connection: &mut Connection, principal: &Principal) -> Result<Session, ApiError> {
        self.context.check_admin_access(principal, connection.remote.ip(), false)?;
        self.context.permit(principal, route(ops::events::OPERATION), &[])?;
        let slot = self.sessions.take(principal.name.clone());
        let slot = slot.ok_or_else(|| {
            OperatorError::new(code::BUSY, "too many CTI sessions", "close unused connections, or use another node")
        })?;
        connection.set_authenticated(slot);
        let (audience, batches) = self.hub.subscribe(principal);
        Ok(Session { cti: Arc::clone(self), author: principal.author, audience, batches })
    }
}

impl Session {
    /// The next batch; an error ends the session. Cancel-safe.
    pub(crate) async fn next(&mut self) -> io::Result<Arc<Batch>> {
        loop {
            let validity = self.validity()?;
            let batch = tokio::select! {
                batch = timeout(validity, self.batches.recv()) => batch,
                () = self.cti.context.until_stale() => return Err(io::Error::other("no quorum")),
            };
            if let Ok(batch) = batch {
                self.validity()?;
                return batch.map_err(|_| io::Error::other("slow consumer"));
            }
        }
    }

    fn validity(&self) -> io::Result<Duration> {
        self.cti.context.remaining_validity(self.author).ok_or_else(|| io::Error::other(REVOKED))
    }

    /// The live calls in scope. They may be more recent than the last batch that this session has read.
    pub(crate) fn calls(&self) -> Vec<Arc<Call>> {
        self.cti.hub.read(self.audience, |view| view.calls.values().cloned().collect())
    }

    /// The agents in scope.
    pub(crate) fn agents(&self) -> Vec<Arc<Agent>> {
        self.cti.hub.read(self.audience, |view| view.agents.values().cloned().collect())
    }

    pub(crate) fn principal(&self) -> Result<Principal, ApiError> {
        self.cti.context.check_available()?;
        self.cti.context.principal_for(self.author).ok_or_else(|| unauthorized(REVOKED))
    }

    pub(crate) fn reader(&self) -> Result<Reader, ApiError> {
        Ok(Reader::for_principal(Arc::clone(&self.cti.context), self.principal()?))
    }

    /// Applies the same role and quota checks as the given REST operation.
    pub(crate) fn authorize(&self, operation: &Operation) -> Result<Reader, ApiError> {
        let reader = self.reader()?;
        self.cti.context.permit(&reader, route(operation), &[])?;
        Ok(reader)
    }

    pub(crate) fn can_see_extension(&self, number: &str) -> bool {
        self.reader().is_ok_and(|reader| reader.can_use_extension(number))
    }

    /// False if an agent token names another party's leg, since the command would silently substitute the agent as the
    /// transferor.
    pub(crate) fn can_transfer_as(&self, leg: &Leg) -> Result<bool, ApiError> {
        let AccessScope::Agent(agent_id, _) = self.principal()?.scope else {
            return Ok(true);
        };
        let agents = self.agents();
        let is_own_phone = leg.extension.is_some()
            && agents.iter().any(|agent| agent.id == agent_id && agent.extension == leg.extension);
        Ok(is_own_phone || leg.agent == Some(agent_id))
    }

    /// Executes a command, and waits for this node to apply it, so that the next request sees the result.
    pub(crate) async fn command(&self, action: api::Action) -> Result<api::CommandOutcome, ApiError> {
        let id = format!("cti-{:016x}", rand::random::<u64>());
        let applied = self.cti.hub.feed.outcome(id.clone());
        let outcome =
            self.request(ops::command::OPERATION, &[], self.cti.handlers.command, api::Command { id, action }).await?;
        // The command is committed even if this node lags, so a timeout is not an error.
        let _ = timeout(strowger_service::limits::APPLY_WAIT, applied).await;
        Ok(outcome)
    }

    pub(crate) async fn start_temporary_assignment(
        &self,
        assignment: api::NewTemporaryAssignment,
    ) -> Result<(), ApiError> {
        self.request(ops::queue_add_agent::OPERATION, &[], self.cti.handlers.start_temporary_assignment, assignment)
            .await
    }

    pub(crate) async fn end_temporary_assignment(&self, queue: String, agent: String) -> Result<(), ApiError> {
        let path_params = [("queue".to_owned(), queue.clone()), ("agent".to_owned(), agent.clone())];
        self.request(
            ops::queue_remove_agent::OPERATION,
            &path_params,
            self.cti.handlers.end_temporary_assignment,
            (queue, agent),
        )
        .await
    }

    async fn request<I, O>(
        &self,
        operation: &Operation,
        path_params: &[(String, String)],
        handler: Handler<I, O>,
        input: I,
    ) -> Result<O, ApiError> {
        self.cti.context.read_barrier().await?;
        let principal = self.principal()?;
        let audited = self.cti.context.permit(&principal, route(operation), path_params)?;
        let mask = principal.mask.clone();
        let handled = with_principal(principal, audited, handler(Arc::clone(&self.cti.context), input));
        catch_read_error(handled).await?.map_err(|mut error| {
            error.0.what = mask.redact_text(&error.0.what).into_owned();
            error
        })
    }
}

fn route(operation: &Operation) -> (&str, &str) {
    (operation.method, operation.path)
}
