//! The SMTP client of all outbound e-mail (RFC 5321). It reuses one connection, and classifies every error.

mod connection;
pub mod reply;
mod stream;

use std::sync::{Arc, Weak};
use std::time::Duration;

use lettre::Message;
use strowger_platform::external_error::{Failure, Scope};
use tokio::sync::Mutex;
use tokio::time::{Instant, sleep_until};
use tokio_util::task::AbortOnDropHandle;

use self::connection::Connection;
pub use self::connection::Server;
use crate::delivery::limits;

/// The start of the error for a message that only some recipients received.
const PARTIAL: &str = "sent, except to";

/// A message that the server accepted for at least one recipient.
pub struct Accepted {
    /// The id that the server gave it.
    pub id: Option<String>,
    /// The other recipients, each with a temporary or permanent failure.
    pub rejected: Vec<(String, Failure)>,
}

pub enum Secret {
    /// For PLAIN or LOGIN.
    Password(String),
    /// An access token for XOAUTH2.
    Token(String),
}

/// A sender's server and credentials, which are read for each new connection.
pub trait Account: Sync {
    /// The submission server.
    fn server(&self) -> Result<Server, String>;

    /// The user and secret, if any. A `rejected` token is replaced, since it may have been revoked.
    fn login(&self, rejected: Option<String>) -> impl Future<Output = Result<Option<(String, Secret)>, String>> + Send;
}

/// A connection between two transactions.
struct Idle {
    connection: Connection,
    timer: AbortOnDropHandle<()>,
}

/// Clones share the connection. A cancelled call closes it.
#[derive(Clone)]
pub struct Client {
    idle: Arc<Mutex<Option<Idle>>>,
    idle_timeout: Duration,
}

impl Client {
    /// A client that quits after `idle_timeout` without use.
    pub fn new(idle_timeout: Duration) -> Self {
        Self { idle: Arc::default(), idle_timeout }
    }

    /// Ensures a live, authenticated connection.
    pub async fn check(&self, account: &impl Account) -> Result<(), Failure> {
        let mut idle = self.idle.lock().await;
        if let Some(mut connection) = idle.take().map(|idle| idle.connection)
            && connection.is_alive().await
        {
            *idle = Some(self.park(connection));
            return Ok(());
        }
        *idle = Some(self.park(Connection::open(account).await?));
        Ok(())
    }

    /// Submits a message, and returns the id that the server gave it, if any.
    ///
    /// # Errors
    /// The classified reply. If only some recipients are rejected, the others get the message and the error is permanent.
    pub async fn send(&self, account: &impl Account, message: &Message) -> Result<Option<String>, Failure> {
        let Accepted { id, rejected } = self.submit(account, message, |scope| scope == Scope::Permanent).await?;
        let rejected: Vec<String> =
            rejected.iter().map(|(to, failure)| format!("{to} ({})", failure.message)).collect();
        match rejected.is_empty() {
            true => Ok(id),
            false => Err(Failure::permanent(format!("{PARTIAL} {}", rejected.join(", ")))),
        }
    }

    /// Submits a message to the recipients that the server accepts, for a caller that tracks the others.
    ///
    /// # Errors
    /// The classified reply, if no recipient has the message or the outcome is unknown.
    pub async fn send_partially(&self, account: &impl Account, message: &Message) -> Result<Accepted, Failure> {
        self.submit(account, message, |_| true).await
    }

    async fn submit(
        &self,
        account: &impl Account,
        message: &Message,
        may_skip: fn(Scope) -> bool,
    ) -> Result<Accepted, Failure> {
        let mut idle = self.idle.lock().await;
        let mut connection = match idle.take().map(|idle| idle.connection) {
            Some(connection) => connection,
            None => Connection::open(account).await?,
        };
        let mut result = connection.submit(message, may_skip).await;
        if connection.has_delivered && result.as_ref().is_err_and(reply::Refusal::may_end_session) {
            connection.quit().await;
            connection = Connection::open(account).await?;
            result = connection.submit(message, may_skip).await;
        }
        let refusal = match result {
            Ok(accepted) => {
                *idle = Some(self.park(connection));
                return accepted;
            }
            Err(refusal) => refusal,
        };
        let failure = refusal.classify();
        // The error may be specific to the session, such as an expired token.
        let is_suspect = !matches!(failure.scope, Scope::Permanent | Scope::Temporary)
            && (connection.has_delivered || connection.opened_at.elapsed() > limits::SMTP_PROBE_SESSION);
        if refusal.ends_session() {
            return Err(failure);
        }
        if !is_suspect && connection.reset().await {
            *idle = Some(self.park(connection));
        } else {
            connection.quit().await;
        }
        Err(failure)
    }

    fn park(&self, connection: Connection) -> Idle {
        let quit_task = quit_at(Instant::now() + self.idle_timeout, Arc::downgrade(&self.idle));
        let timer = AbortOnDropHandle::new(tokio::spawn(quit_task));
        Idle { connection, timer }
    }
}

/// True if some recipients have the message, so that a retry would duplicate it.
pub fn is_partial(failure: &Failure) -> bool {
    failure.message.starts_with(PARTIAL)
}

async fn quit_at(deadline: Instant, idle: Weak<Mutex<Option<Idle>>>) {
    sleep_until(deadline).await;
    let Some(idle) = idle.upgrade() else { return };
    let expired = idle.lock().await.take();
    if let Some(Idle { connection, timer }) = expired {
        connection.quit().await;
        // This is the current task's own abort handle, so drop it only after the QUIT.
        drop(timer);
    }
}
