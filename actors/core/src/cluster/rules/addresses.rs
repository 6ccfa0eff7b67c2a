//! Service addresses and the nodes that hold them.

use std::net::IpAddr;

use crate::cluster::address::next_holder;
use crate::ids::NodeId;
use crate::state::{State, Wake};

impl State {
    /// The node that should hold an address next; `None` when no node is up that may hold it.
    pub(crate) fn next_holder(&self, address: IpAddr) -> Option<NodeId> {
        let row = self.addresses.get(&address)?;
        next_holder(&self.nodes, &self.addresses, row)
    }

    /// True if the holder of an address carries an emergency call there that no other node knows of.
    pub(crate) fn is_pinned(&self, address: IpAddr) -> bool {
        let holder = self
            .holder(address)
            .and_then(|holder| self.nodes.get(&holder));
        holder.is_some_and(|node| node.host.pinned.contains(&address))
    }

    pub(crate) fn move_address(&mut self, address: IpAddr, holder: NodeId) {
        let Some(row) = self.addresses.get_mut(&address) else {
            return;
        };
        row.holder = Some(holder);
        row.trouble = None;
        row.epoch += 1;
        let epoch = u64::from(row.epoch);
        let fields = [("node", holder.to_string().into()), ("epoch", epoch.into())];
        self.event("address.moved", address, fields);
        self.batch.wakes.push(Wake::Cluster);
    }
}
