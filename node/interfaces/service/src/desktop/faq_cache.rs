//! The usual questions of the site, ready to be searched.

use std::sync::Arc;

use strowger_model::site::Site;
use strowger_platform::blobs::BlobStore;

use super::faq::FaqIndex;

/// The usual questions of the site that was looked at last. Their words are sorted once.
#[derive(Default)]
pub struct FaqCache {
    last: parking_lot::Mutex<Option<(Arc<Site>, Arc<FaqIndex>)>>,
    /// Held by the request that fetches the file. Others wait instead of fetching it as well.
    pub fetching: tokio::sync::Mutex<()>,
}

impl FaqCache {
    /// Those of a site; `None` if their file is not on this node. Blocks while it reads them for the first time.
    pub fn index_for(&self, site: &Arc<Site>, store: &BlobStore) -> Option<Arc<FaqIndex>> {
        let mut last = self.last.lock();
        let own = &site.workplace;
        if let Some((known, index)) = &*last {
            let known = &known.workplace;
            if known.questions == own.questions && known.faq == own.faq {
                return Some(Arc::clone(index));
            }
        }
        let entries = match own.questions {
            Some(file) => serde_json::from_slice(&store.read(file.blob)?).ok()?,
            None => own.faq.clone(),
        };
        let index = Arc::new(FaqIndex::new(entries));
        *last = Some((Arc::clone(site), Arc::clone(&index)));
        Some(index)
    }
}
