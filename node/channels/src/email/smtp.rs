//! The SMTP transport of a mailbox.

use strowger_core::conversation::{ConversationRow, Message};
use strowger_delivery::smtp::{Account, Client, Secret, Server};
use strowger_platform::failure::Failure;

use super::compose::compose;
use super::{roots, secret, thread};
use crate::connector::{SECRET_MISSING, Session, blocking};
use crate::outbox::Transport;

impl Transport for Client {
    const PROTOCOL: &'static str = "SMTP";

    async fn ready(&self, session: &Session) -> Result<(), Failure> {
        self.check(session).await
    }

    async fn probe(&self, session: &Session) -> Result<(), Failure> {
        self.check(session).await
    }

    async fn send(
        &self,
        session: &Session,
        row: &ConversationRow,
        message: &Message,
    ) -> Result<Vec<String>, Failure> {
        let files = session.attachments(message).await?;
        let own_id = thread::message_id(session, message.id);
        let (account, row, message) = (session.clone(), row.clone(), message.clone());
        let email = blocking(move || compose(&account, &row, &message, files)).await;
        let email = email.map_err(Failure::permanent)?;
        let assigned_id = Box::pin(Self::send(self, session, &email)).await?;
        // Earlier levels would bill a second id as a second part.
        let assigned_id = assigned_id.filter(|_| session.context.state.read().has_level(3));
        Ok(std::iter::once(own_id).chain(assigned_id).collect())
    }
}

impl Account for Session {
    fn server(&self) -> Result<Server, String> {
        Ok(Server {
            url: self.spec.email.smtp.clone(),
            ehlo_name: None,
            authorities: roots(self)?,
        })
    }

    async fn login(&self, rejected: Option<String>) -> Result<Option<(String, Secret)>, String> {
        let (context, spec) = (&self.context, &self.spec.email);
        let secret = if spec.has_smtp_password {
            let (rows, name) = (context.cluster.rows(), self.id.smtp_secret());
            let password = context.vault.host_secret(&*rows, &self.site, &name);
            Some(Secret::Password(password.ok_or(SECRET_MISSING)?))
        } else {
            secret(self, rejected).await?
        };
        Ok(secret.map(|secret| (spec.smtp_user().to_owned(), secret)))
    }
}
