//! Status and rebuild requests between nodes. A node without this service refuses them, so they need no feature level.

use std::sync::Arc;
use std::time::Duration;

use serde::{Deserialize, Serialize};
use strowger_api::ReportingCopy;
use strowger_cluster::RequestPriority;
use strowger_model::encoding;
use strowger_model::ids::NodeId;
use strowger_platform::peer_rpc::REPORTING;

use super::Analytics;

#[derive(Clone, Copy, Serialize, Deserialize)]
pub enum PeerRequest {
    /// Changes nothing.
    Status,
    /// Rebuilds its SQLite file.
    Rebuild,
    /// Starts a backfill of PostgreSQL.
    Resync {
        /// Overwrite another cluster's data.
        take_over: bool,
    },
}

type Response = Result<Vec<ReportingCopy>, String>;

impl Analytics {
    /// Runs a request on any node.
    pub async fn request(self: &Arc<Self>, node: NodeId, request: PeerRequest, timeout: Duration) -> Response {
        if node.0 == self.cluster.node() {
            return self.execute(request).await;
        }
        let mut frame = vec![REPORTING];
        encoding::encode_into(&request, &mut frame);
        let response = self.cluster.call(node.0, RequestPriority::Bulk, frame, timeout).await;
        let decoded = response.ok().and_then(|bytes| encoding::decode(&bytes).ok());
        decoded.unwrap_or_else(|| Err("the node is not responding, or runs an older version".to_owned()))
    }

    pub async fn serve(self: &Arc<Self>, body: &[u8]) -> Vec<u8> {
        let response = match encoding::decode(body) {
            Ok(request) => self.execute(request).await,
            Err(_) => Err("unreadable request".to_owned()),
        };
        encoding::encode(&response)
    }

    async fn execute(self: &Arc<Self>, request: PeerRequest) -> Response {
        let result = match request {
            PeerRequest::Status => Ok(()),
            PeerRequest::Rebuild => self.blocking(Self::rebuild).await,
            PeerRequest::Resync { take_over } => self
                .blocking(move |this| this.postgres.get().map(|replica| replica.resync(take_over)))
                .await
                .ok_or("its node file has no `postgres` in [reporting]")?,
        };
        result.map(|()| self.status()).map_err(|error| error.to_string())
    }
}
