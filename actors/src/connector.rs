//! The connector actor: it keeps the protocol client of one channel account running on one node.

use std::sync::Arc;

use strowger_model::ids::{AccountId, TenantKey};
use tokio::time::Instant;

use crate::context::BoxFuture;
use crate::entity::{Entity, EntityActor, Job, Scope};

/// The actor of one e-mail, SMS or messenger account.
pub type ConnectorActor = EntityActor<Connector>;

/// Serves an account until the future is dropped. The protocols are implemented in a higher-level crate.
pub type Driver = Arc<dyn Fn(TenantKey<AccountId>) -> BoxFuture<'static, ()> + Send + Sync>;

pub struct Connector {
    key: TenantKey<AccountId>,
    job: Option<Job>,
}

impl Connector {
    pub(crate) fn new(key: TenantKey<AccountId>) -> Self {
        Self { key, job: None }
    }
}

impl Entity for Connector {
    fn reconcile(&mut self, scope: &Scope) -> Option<Instant> {
        if self.job.is_none() {
            // The driver exists only once the service layer is up. The job waits for it, because `reconcile` must not.
            let key = self.key.clone();
            self.job = Some(scope.spawn(|context| async move {
                let mut installed = context.connector_driver.subscribe();
                let _ = installed.wait_for(Option::is_some).await;
                let driver = Option::clone(&installed.borrow());
                if let Some(driver) = driver {
                    driver(key).await;
                }
            }));
        }
        None
    }
}
