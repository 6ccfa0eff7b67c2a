//! Connection and rate limits of web chat visitors, per node and client address.

use std::collections::HashMap;
use std::net::IpAddr;
use std::sync::Arc;
use std::time::{Duration, Instant};

use parking_lot::Mutex;
use strowger_model::ids::InteractionId;
use strowger_platform::fd_limit;
use strowger_platform::operator_error::{OperatorError, code};
use strowger_platform::rate_limit::{Buckets, source_of};

/// Addresses tracked per rate. Further ones are refused until a bucket has drained.
const ADDRESSES_MAX: usize = 50_000;
/// Concurrent uploads per node. Each holds an image in memory.
const UPLOADS_MAX: usize = 16;
/// Concurrent uploads per address, so that one slow sender cannot lock the others out.
const UPLOADS_PER_ADDRESS: usize = 4;

/// A rate limit. Its value is also the permitted burst size.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Rate {
    /// Messages, connections and downloads per minute.
    Requests(u32),
    /// New conversations per hour.
    Chats(u32),
    /// Callback requests per hour.
    Callbacks(u32),
    /// Uploads per hour.
    Images(u32),
}

type Connections = Arc<Mutex<HashMap<IpAddr, usize>>>;

/// The usage of this node's visitors.
#[derive(Default)]
pub struct ChatLimits {
    connections: Connections,
    uploads: Mutex<HashMap<InteractionId, IpAddr>>,
    rates: Mutex<HashMap<Rate, Buckets<IpAddr>>>,
}

/// A connection slot; released on drop.
pub struct ChatPermit(Connections, IpAddr);

/// An upload slot; released on drop.
pub struct UploadPermit<'a>(&'a ChatLimits, InteractionId);

impl ChatLimits {
    /// Admits a connection.
    ///
    /// # Errors
    /// The address or the node has too many.
    pub fn connect(&self, address: IpAddr, per_address: usize) -> Result<ChatPermit, OperatorError> {
        let (mut connections, source) = (self.connections.lock(), source_of(address));
        let per_node = fd_limit::fd_budget().chat;
        if connections.values().sum::<usize>() >= per_node {
            return Err(limit_exceeded_error(&format!("{per_node} connections per node")));
        }
        let count = connections.entry(source).or_default();
        if *count >= per_address {
            return Err(limit_exceeded_error(&format!("{per_address} connections per address")));
        }
        *count += 1;
        Ok(ChatPermit(Arc::clone(&self.connections), source))
    }

    /// Admits an upload. A chat may have only one at a time, so that parallel requests cannot exceed its image limit.
    ///
    /// # Errors
    /// The chat, the address or the node has too many.
    pub fn upload(&self, address: IpAddr, chat: InteractionId) -> Result<UploadPermit<'_>, OperatorError> {
        let (mut uploads, source) = (self.uploads.lock(), source_of(address));
        let from_source = uploads.values().filter(|other| **other == source).count();
        if uploads.len() >= UPLOADS_MAX || from_source >= UPLOADS_PER_ADDRESS || uploads.contains_key(&chat) {
            return Err(limit_exceeded_error("concurrent uploads"));
        }
        uploads.insert(chat, source);
        Ok(UploadPermit(self, chat))
    }

    /// Counts one request against a rate limit.
    ///
    /// # Errors
    /// The limit is exceeded.
    pub fn count(&self, address: IpAddr, rate: Rate) -> Result<(), OperatorError> {
        let (limit, seconds, unit) = match rate {
            Rate::Requests(limit) => (limit, 60, "messages per minute"),
            Rate::Chats(limit) => (limit, 3_600, "new chats per hour"),
            Rate::Images(limit) => (limit, 3_600, "images per hour"),
            Rate::Callbacks(limit) => (limit, 3_600, "callback requests per hour"),
        };
        let (mut rates, source, now) = (self.rates.lock(), source_of(address), Instant::now());
        let interval = Duration::from_secs(seconds) / limit.max(1);
        let buckets = rates.entry(rate).or_insert_with(|| Buckets::new(ADDRESSES_MAX, interval));
        if buckets.has_capacity(&source, limit, now) && buckets.add(source, limit, now) {
            return Ok(());
        }
        Err(limit_exceeded_error(&format!("{limit} {unit}")))
    }
}

impl Drop for ChatPermit {
    fn drop(&mut self) {
        let mut connections = self.0.lock();
        if let Some(count @ 2..) = connections.remove(&self.1) {
            connections.insert(self.1, count - 1);
        }
    }
}

impl Drop for UploadPermit<'_> {
    fn drop(&mut self) {
        self.0.uploads.lock().remove(&self.1);
    }
}

fn limit_exceeded_error(limit: &str) -> OperatorError {
    OperatorError::new(code::CHAT_RATE_LIMIT, format!("the chat's limit of {limit} is reached"), "try again later")
}
