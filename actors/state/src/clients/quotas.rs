//! The inbound channel and storage quotas of clients.

use strowger_model::call::CallRow;
use strowger_model::clients::storage::read_storage;
use strowger_model::command::CallArrived;
use strowger_model::conversation::Medium;
use strowger_model::ids::{AccountId, ClientName};
use strowger_model::ports::RowsRead;
use strowger_model::site::Site;

use crate::State;

impl State {
    /// The live calls of a client from external callers.
    pub fn inbound_channels(&self, client: &ClientName) -> u64 {
        let is_inbound = |call: &CallRow| {
            call.client.as_ref() == Some(client)
                && call.from.extension.is_none()
                && !call.is_over()
                && call.legs.first().is_some_and(|leg| leg.target.is_none())
        };
        self.calls.values().map(|call| u64::from(is_inbound(call))).sum()
    }

    /// The size of a client's audio, and of the attachments of its accounts.
    pub fn storage_bytes(&self, rows: &(impl RowsRead + ?Sized), site: &Site, client: &ClientName) -> u64 {
        let accounts = site.accounts.iter().map(|(id, spec)| (id.clone(), &spec.queue));
        let faxes = site
            .faxes
            .iter()
            .filter_map(|(name, spec)| Some((AccountId::new(Medium::Fax, name), spec.queue.as_ref()?)));
        let stored = accounts
            .chain(faxes)
            .filter(|(_, queue)| site.client_of_queue(queue) == Some(client))
            .filter_map(|(id, _)| self.accounts.get(&(site.tenant.clone(), id)));
        read_storage(rows, &site.tenant, client).bytes + stored.map(|row| row.attachment_bytes).sum::<u64>()
    }

    /// True if a new call would exceed the quota of the dialled number's client.
    pub fn exceeds_channel_quota(&self, site: &Site, arrived: &CallArrived) -> bool {
        let is_external = arrived.from.extension.is_none() && arrived.replaces.is_none();
        is_external
            && site.clients.iter().any(|(name, spec)| {
                spec.quotas
                    .channels_in
                    .is_some_and(|quota| spec.numbers.contains(&arrived.to) && self.inbound_channels(name) >= quota)
            })
    }

    /// True if the storage quota prevents a new recording of this call. One that has started continues.
    pub fn exceeds_storage_quota(&self, call: &CallRow) -> bool {
        let used = call.client.as_ref().and_then(|client| self.meta.storage_alerts.get(client));
        call.recording.id.is_none() && used.is_some_and(|percent| *percent >= 100)
    }
}
