//! Limits unauthenticated connections.
//!
//! Any host can connect to the cluster port and stay idle. When all slots are in use, a new connection still gets one,
//! by evicting the oldest connection of the source with the most. Members and joining nodes authenticate within a round
//! trip, so a connection flood cannot lock them out.

use std::collections::{HashMap, VecDeque};
use std::net::IpAddr;
use std::sync::Arc;

use parking_lot::Mutex;
use tokio_util::sync::CancellationToken;

/// Tracks unauthenticated connections, oldest first.
pub struct PreAuthLimiter {
    places: usize,
    guests: Mutex<VecDeque<Guest>>,
}

struct Guest {
    source: IpAddr,
    sent_away: CancellationToken,
}

pub struct PreAuthSlot {
    lobby: Arc<PreAuthLimiter>,
    sent_away: CancellationToken,
}

impl PreAuthLimiter {
    /// A limiter with `capacity` slots, at least one.
    pub fn new(places: usize) -> Arc<Self> {
        Arc::new(Self { places: places.max(1), guests: Mutex::default() })
    }

    /// Allocates a slot for a connection from `source`, evicting another connection if necessary.
    pub fn acquire(self: &Arc<Self>, source: IpAddr) -> PreAuthSlot {
        let sent_away = CancellationToken::new();
        let mut guests = self.guests.lock();
        if guests.len() >= self.places
            && let Some(at) = least_missed(&guests)
            && let Some(guest) = guests.remove(at)
        {
            guest.sent_away.cancel();
        }
        guests.push_back(Guest { source, sent_away: sent_away.clone() });
        PreAuthSlot { lobby: self.clone(), sent_away }
    }
}

/// The oldest connection of the source with the most connections.
fn least_missed(guests: &VecDeque<Guest>) -> Option<usize> {
    let mut held: HashMap<IpAddr, usize> = HashMap::new();
    for guest in guests {
        *held.entry(guest.source).or_default() += 1;
    }
    let most = held.values().max().copied()?;
    let has_most = |guest: &Guest| held.get(&guest.source) == Some(&most);
    guests.iter().position(has_most)
}

impl PreAuthSlot {
    /// Runs `work`; `None` if the slot is evicted first.
    pub async fn run_until_evicted<T>(&self, work: impl Future<Output = T>) -> Option<T> {
        tokio::select! {
            done = work => Some(done),
            () = self.sent_away.cancelled() => None,
        }
    }
}

impl Drop for PreAuthSlot {
    fn drop(&mut self) {
        // An evicted connection has already been removed from the list.
        if !self.sent_away.is_cancelled() {
            self.sent_away.cancel();
            let mut guests = self.lobby.guests.lock();
            guests.retain(|guest| !guest.sent_away.is_cancelled());
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn from(host: u8) -> IpAddr {
        IpAddr::from([192, 0, 2, host])
    }

    fn is_kept(place: &PreAuthSlot) -> bool {
        !place.sent_away.is_cancelled()
    }

    #[test]
    fn source_with_the_most_places_loses_its_oldest() {
        let lobby = PreAuthLimiter::new(4);
        let member = lobby.acquire(from(1));
        let strangers: Vec<PreAuthSlot> = (0..3).map(|_| lobby.acquire(from(9))).collect();
        let other = lobby.acquire(from(2));
        let kept: Vec<bool> = strangers.iter().map(is_kept).collect();
        assert_eq!(kept, [false, true, true]);
        let again = lobby.acquire(from(9));
        assert!(is_kept(&member) && is_kept(&other) && is_kept(&again));
        assert_eq!(lobby.guests.lock().len(), 4);
        drop(member);
        let free = lobby.acquire(from(3));
        assert!(is_kept(&strangers[2]) && is_kept(&free), "a free slot is reused");
        drop((strangers, other, again, free));
        assert_eq!(lobby.guests.lock().len(), 0);
    }
}
