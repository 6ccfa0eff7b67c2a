//! The way of transactions to the sockets and the timers.

use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;

use super::Core;
use crate::stats::Drop;
use crate::timer::Due;
use crate::transaction::{Class, Wire};
use crate::transport::{Flow, Receiver, Sent};

impl Wire for Core {
    fn send(&self, flow: &Flow, bytes: &Bytes, class: Class) {
        if self.transport.is_quiet() && class == Class::Ordinary {
            return self.stats.dropped(Drop::Quiet);
        }
        let Some(me) = self.me.upgrade() else {
            return;
        };
        let receiver: Arc<dyn Receiver> = me;
        // Before it leaves: its answer has a later time then.
        self.ladder.sent(flow, bytes);
        let elsewhere = self.transport.send(&receiver, flow, bytes) == Sent::Elsewhere;
        if elsewhere && !self.handler.send_via(*flow, bytes.clone()) {
            self.stats.dropped(Drop::NotBound);
        }
    }

    fn is_reliable(&self, flow: &Flow) -> bool {
        // If another node holds the address, we forward without confirmation. Treat it as
        // unreliable even over TCP.
        flow.protocol.is_reliable() && self.transport.bound_for(flow.local.ip()).is_some()
    }

    fn trusts(&self, source: IpAddr) -> bool {
        self.transport.trusts(source)
    }

    fn arm(&self, after: Duration, due: Due) {
        self.timers.arm(after, due);
    }
}
