//! Caches the site's FAQ index.

use std::sync::Arc;

use strowger_model::site::Site;
use strowger_platform::blobs::BlobStore;

use super::faq::FaqIndex;

/// The index of the most recently used FAQ, so that it is built only once.
#[derive(Default)]
pub struct FaqCache {
    last: parking_lot::Mutex<Option<(Arc<Site>, Arc<FaqIndex>)>>,
    /// Held by the request that fetches the file. Others wait instead of fetching it as well.
    pub fetching: tokio::sync::Mutex<()>,
}

impl FaqCache {
    /// The site's FAQ index; `None` if the FAQ file is not on this node. Blocks while building it.
    pub fn index_for(&self, site: &Arc<Site>, store: &BlobStore) -> Option<Arc<FaqIndex>> {
        let mut last = self.last.lock();
        let desktop = &site.desktop;
        if let Some((cached, index)) = &*last {
            let cached = &cached.desktop;
            if cached.faq_file == desktop.faq_file && cached.faq == desktop.faq {
                return Some(Arc::clone(index));
            }
        }
        let entries = match desktop.faq_file {
            Some(file) => serde_json::from_slice(&store.read(file.blob)?).ok()?,
            None => desktop.faq.clone(),
        };
        let index = Arc::new(FaqIndex::new(entries));
        *last = Some((Arc::clone(site), Arc::clone(&index)));
        Some(index)
    }
}
