//! The recording archive jobs. Uploads and deletions have separate circuit breakers, because a full bucket still
//! accepts deletions.

mod deletions;
mod uploads;

use std::path::PathBuf;
use std::sync::Arc;

use strowger_service::NodeContext;

use self::deletions::Deletions;
use self::uploads::Uploads;

const REMEDY: &str = "check the archive storage and [archive] in the node file";

/// Runs on every node. `data` is its data directory.
pub async fn run(context: Arc<NodeContext>, data: PathBuf) {
    let uploads = async {
        if let Some(archive) = context.archive.get() {
            let queue = Uploads::new(Arc::clone(&context), Arc::clone(archive), &data);
            strowger_background::jobs::run(Arc::clone(&context), Arc::new(queue)).await;
        }
    };
    let open = |context, ()| Deletions::new(context);
    tokio::join!(uploads, strowger_background::jobs::run_on_leader(Arc::clone(&context), |_| vec![()], open));
}
