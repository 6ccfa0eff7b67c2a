//! Checks that removing a node or losing a zone would lose no attachment files.

use std::collections::{BTreeMap, BTreeSet};

use strowger_cluster::Liveness;
use strowger_model::conversation::AttachmentFile;
use strowger_model::encoding;
use strowger_model::ids::{AttachmentId, NodeId};
use strowger_model::ports::{NodeNumber, Table};
use strowger_model::scan::scan_all;
use tokio::task::JoinSet;

use super::{AttachmentRequest, Attachments};
use crate::recording::limits;

impl Attachments {
    /// The attachments whose local file is missing or has the wrong size. Blocks.
    pub fn missing(&self) -> Vec<AttachmentId> {
        let rows = self.cluster.rows();
        scan_all(&*rows, Table::Attachment, Vec::new(), None)
            .filter_map(|(_, row)| AttachmentFile::from_row(&row))
            .filter(|file| self.store.file_size(file.id) != Some(file.bytes))
            .map(|file| file.id)
            .collect()
    }

    /// Verifies that every live member except `leaving` has all files.
    pub async fn check_removal(&self, leaving: NodeNumber) -> Result<(), String> {
        let members = self.cluster.members();
        // Below feature level 3 there are no files, and peers may not know the request.
        if members.iter().all(|member| member.node != leaving) || !self.on_disk(Self::has_files).await {
            return Ok(());
        }
        let applied = *self.cluster.applied().borrow();
        let mut checks = JoinSet::new();
        for member in members {
            let (this, node) = (self.clone(), member.node);
            if node == self.cluster.node() {
                checks.spawn(async move {
                    this.check_complete(applied).await.map_err(|reason| format!("{}: {reason}", NodeId(node)))
                });
            } else if node != leaving && !matches!(member.liveness, Liveness::Dead { .. }) {
                let request = AttachmentRequest::CheckComplete(applied);
                checks.spawn(async move { this.call(node, request, limits::ATTACHMENT_CHECK_TIMEOUT).await.map(drop) });
            }
        }
        checks.join_all().await.into_iter().collect()
    }

    pub async fn missing_by_node(&self) -> BTreeMap<NodeId, BTreeSet<AttachmentId>> {
        let applied = *self.cluster.applied().borrow();
        let mut lists = JoinSet::new();
        for member in self.cluster.members() {
            let (this, node) = (self.clone(), member.node);
            if matches!(member.liveness, Liveness::Alive { .. }) {
                lists.spawn(async move { Some((NodeId(node), this.missing_on(node, applied).await?)) });
            }
        }
        lists.join_all().await.into_iter().flatten().collect()
    }

    async fn missing_on(&self, node: NodeNumber, index: u64) -> Option<BTreeSet<AttachmentId>> {
        if node == self.cluster.node() {
            return self.list_missing(index).await.ok();
        }
        let request = AttachmentRequest::ListMissing(index);
        let response = self.call(node, request, limits::ATTACHMENT_CHECK_TIMEOUT).await.ok()?;
        encoding::decode(&response).ok()
    }

    pub(super) async fn list_missing(&self, index: u64) -> Result<BTreeSet<AttachmentId>, String> {
        if !self.cluster.wait_applied(index).await {
            return Err("still catching up".to_owned());
        }
        let missing = self.on_disk(Self::missing).await;
        Ok(missing.into_iter().take(limits::MAX_LISTED_ATTACHMENTS).collect())
    }

    /// Fails unless this node has all files, at least up to the log entry `index`.
    pub(super) async fn check_complete(&self, index: u64) -> Result<(), String> {
        if !self.cluster.wait_applied(index).await {
            return Err("still catching up".to_owned());
        }
        match self.on_disk(Self::missing).await.len() {
            0 => Ok(()),
            missing => Err(format!("{missing} missing")),
        }
    }

    fn has_files(&self) -> bool {
        let rows = self.cluster.rows();
        let mut stored = scan_all(&*rows, Table::Attachment, Vec::new(), None);
        stored.any(|(_, row)| AttachmentFile::from_row(&row).is_some())
    }
}
