//! Connectors: the protocol clients of e-mail, SMS and messenger accounts.
//!
//! Inbound, a message is committed with its cursor before the source is acknowledged. Outbound, it is claimed from
//! the outbox, sent, and settled. Both are safe while two nodes briefly run the same connector.

mod attachment;
pub mod connector;
pub(crate) mod email;
mod inbound;
pub mod limits;
pub mod messenger;
mod outbox;
pub mod sms;

use std::sync::Arc;

use strowger_actors::connector::Driver;
use strowger_model::conversation::Medium;
use strowger_model::ids::{AccountId, TenantKey};
use strowger_service::NodeContext;
use tokio_util::task::AbortOnDropHandle;

use crate::channels::connector::Session;
pub use crate::channels::email::unsubscribe::Subscriber;

/// Installs the driver for this node's connector actors. They run on the current runtime, where parsing a large message
/// cannot delay calls.
pub fn install(context: &Arc<NodeContext>) {
    let Some(host) = context.facade.actors() else {
        return;
    };
    // The context owns the host, so a strong reference would be a cycle.
    let (context, runtime) = (Arc::downgrade(context), tokio::runtime::Handle::current());
    let driver: Driver = Arc::new(move |key| {
        let task = context.upgrade().map(|context| {
            let work =
                context.stop.clone().run_until_cancelled_owned(context.run_job("connector", move |context| {
                    supervise_account(context, TenantKey::<AccountId>::clone(&key))
                }));
            AbortOnDropHandle::new(runtime.spawn(work))
        });
        Box::pin(async move {
            let Some(task) = task else { return };
            if let Err(Ok(panic)) = task.await.map_err(|error| error.try_into_panic()) {
                std::panic::resume_unwind(panic);
            }
        })
    });
    host.context.connector_driver.send_replace(Some(driver));
}

/// Runs an account, and restarts it when its settings change.
async fn supervise_account(context: Arc<NodeContext>, (tenant, id): TenantKey<AccountId>) {
    loop {
        let session = Session::new(&context, &tenant, &id);
        let spec = session.as_ref().map(|session| &session.spec);
        let changed = context.until(|state| state.site(&tenant).and_then(|site| site.accounts.get(&id)) != spec);
        match &session {
            Some(session) => tokio::select! {
                () = changed => {}
                () = Box::pin(run_account(session)) => return,
            },
            None => changed.await,
        }
    }
}

async fn run_account(session: &Session) {
    match session.id.medium() {
        Medium::Email => email::run(session).await,
        Medium::Connector => session.run_outbox(messenger::Webhook::default()).await,
        Medium::Sms => sms::run(session).await,
        Medium::Chat | Medium::Fax => {}
    }
}
