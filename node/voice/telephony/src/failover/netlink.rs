//! A route netlink connection that reconnects on demand.

use parking_lot::Mutex;
use rtnetlink::Handle;
use strowger_supervisor::task;
use tokio::task::JoinHandle;
use tracing::warn;

use super::interface::AddAddressError;

/// The connection and its task, which ends on a socket error.
#[derive(Default)]
pub(super) struct Netlink(Mutex<Option<(Handle, JoinHandle<()>)>>);

impl Netlink {
    /// Connects if necessary. Use the handle for one operation only: it does not follow a reconnect.
    pub fn handle(&self) -> Result<Handle, AddAddressError> {
        let mut current = self.0.lock();
        if current.take_if(|(_, task)| task.is_finished()).is_some() {
            warn!("netlink connection closed; reconnecting");
        }
        if let Some((handle, _)) = &*current {
            return Ok(handle.clone());
        }
        let (connection, handle, _) =
            rtnetlink::new_connection().map_err(|error| AddAddressError::from_io("netlink", &error))?;
        let run = async move {
            if let Err(error) = connection.await {
                warn!(%error, "netlink connection failed");
            }
        };
        *current = Some((handle.clone(), task::spawn(run)));
        Ok(handle)
    }
}

#[cfg(test)]
mod tests {
    use futures_util::TryStreamExt;

    use super::*;

    async fn can_list_addresses(handle: &Handle) -> bool {
        let addresses: Result<Vec<_>, _> = handle.address().dump().execute().try_collect().await;
        addresses.is_ok_and(|addresses| !addresses.is_empty())
    }

    #[tokio::test]
    async fn reconnects_after_the_connection_ends() {
        let netlink = Netlink::default();
        let first = netlink.handle().expect("a connection");
        assert!(can_list_addresses(&first).await);

        let task = netlink.0.lock().as_ref().expect("a task").1.abort_handle();
        task.abort();
        while !task.is_finished() {
            tokio::task::yield_now().await;
        }
        assert!(!can_list_addresses(&first).await);
        assert!(can_list_addresses(&netlink.handle().expect("a new connection")).await);
    }
}
