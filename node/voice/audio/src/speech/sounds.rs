//! A cache of the decoded prompts and music of the active sites.

use std::collections::{BTreeSet, HashMap};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use parking_lot::RwLock;
use strowger_media::Clip;
use strowger_model::ids::BlobId;
use strowger_platform::blobs::BlobSource;
use tokio::sync::Notify;
use tracing::warn;

/// Cache capacity: about four hours of decoded audio. The least recently used clips are evicted, and decoded again on
/// demand.
const CLIPS_BYTES_MAX: usize = 512 << 20;

/// Bytes per cached sample: PCM plus both G.711 encodings.
const SAMPLE_BYTES: usize = 4;

pub struct AudioCache {
    blobs: Arc<dyn BlobSource>,
    clips: RwLock<Clips>,
    bytes_max: usize,
}

#[derive(Default)]
struct Clips {
    held: HashMap<BlobId, Held>,
    bytes: usize,
    /// A logical clock for the LRU order, incremented on every access.
    asked: AtomicU64,
    /// Blobs that were accepted as audio but cannot be decoded.
    unreadable: BTreeSet<BlobId>,
}

struct Held {
    clip: Arc<Clip>,
    /// The value of `Clips::clock` at the last access.
    asked: AtomicU64,
}

impl Held {
    fn bytes(&self) -> usize {
        self.clip.pcm().len() * SAMPLE_BYTES
    }
}

impl Clips {
    fn get(&self, id: BlobId) -> Option<Arc<Clip>> {
        let held = self.held.get(&id)?;
        let now = self.asked.fetch_add(1, Ordering::Relaxed);
        held.asked.store(now, Ordering::Relaxed);
        Some(Arc::clone(&held.clip))
    }

    fn hold(&mut self, id: BlobId, clip: Arc<Clip>, bytes_max: usize) {
        let asked = AtomicU64::new(self.asked.fetch_add(1, Ordering::Relaxed));
        let held = Held { clip, asked };
        self.bytes += held.bytes();
        let before = self.held.insert(id, held);
        self.bytes -= before.map_or(0, |held| held.bytes());
        while self.bytes > bytes_max && self.held.len() > 1 {
            let asked = |(_, held): &(&BlobId, &Held)| held.asked.load(Ordering::Relaxed);
            let Some(oldest) = self.held.iter().min_by_key(asked).map(|(id, _)| *id) else {
                return;
            };
            let gone = self.held.remove(&oldest);
            self.bytes -= gone.map_or(0, |held| held.bytes());
        }
    }
}

impl AudioCache {
    pub fn new(blobs: Arc<dyn BlobSource>) -> Self {
        Self::with_capacity(blobs, CLIPS_BYTES_MAX)
    }

    pub fn with_capacity(blobs: Arc<dyn BlobSource>, bytes_max: usize) -> Self {
        Self { blobs, clips: RwLock::default(), bytes_max }
    }

    /// Notifies one listener when a blob has arrived at this node.
    pub fn blob_arrived(&self) -> Arc<Notify> {
        self.blobs.arrivals()
    }

    /// Caches a clip that has no backing blob, until it is evicted. `id` must not be a real blob's ID.
    pub fn insert(&self, id: BlobId, clip: Arc<Clip>) {
        self.clips.write().hold(id, clip, self.bytes_max);
    }

    /// The decoded audio of a blob; `None` if this node does not have it (yet).
    pub fn clip(&self, id: BlobId) -> Option<Arc<Clip>> {
        {
            let clips = self.clips.read();
            if let Some(clip) = clips.get(id) {
                return Some(clip);
            }
            if clips.unreadable.contains(&id) {
                return None;
            }
        }
        let bytes = self.blobs.blob(id)?;
        match Clip::from_wav(&bytes) {
            Ok(clip) => {
                let clip = Arc::new(clip);
                let mut clips = self.clips.write();
                clips.hold(id, Arc::clone(&clip), self.bytes_max);
                Some(clip)
            }
            Err(why) => {
                warn!(blob = %id, %why, "cannot decode stored audio file");
                self.clips.write().unreadable.insert(id);
                None
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn least_recently_used_sounds_are_dropped_first() {
        let clip = || Arc::new(Clip::from_pcm(vec![0; 100]));
        let id = |n: u8| BlobId([n; 32]);
        let mut clips = Clips::default();
        let three = 3 * 100 * SAMPLE_BYTES;
        for n in 1..=3 {
            clips.hold(id(n), clip(), three);
        }
        assert!(clips.get(id(1)).is_some());
        clips.hold(id(3), clip(), three);
        clips.hold(id(4), clip(), three);
        let held = [1, 2, 3, 4].map(|n| clips.get(id(n)).is_some());
        assert_eq!(held, [true, false, true, true]);
        assert_eq!(clips.bytes, three);
        clips.hold(id(5), Arc::new(Clip::from_pcm(vec![0; 1_000])), three);
        assert_eq!(clips.held.len(), 1, "an oversized clip evicts all others");
    }
}
