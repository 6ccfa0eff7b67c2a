//! Tests that the on-disk and wire encodings match those recorded in `tests/frozen/`.

use std::path::Path;

use openraft::raft::{AppendEntriesRequest, SnapshotResponse, TransferLeaderRequest, VoteResponse};
use serde::Serialize;
use serde::de::DeserializeOwned;
use strowger_kit::frozen::Listing;
use strowger_lease::{LeaseRequest, LeaseResponse};
use strowger_port::FEATURE_LEVEL;
use strowger_port::{NodeNumber, Proposal};

use crate::amnesia::{AmnesiaReport, AmnesiaResponse, HighWaterMark};
use crate::identity::{BootstrapReply, BootstrapRequest, Identity, JoinToken};
use crate::liveness::election::Position;
use crate::liveness::silence::SilenceQuery;
use crate::liveness::succession::SinceOtherLeader;
use crate::membership::{Hello, HelloResponse};
use crate::propose::ProposalPriority;
use crate::propose::ProposalResult;
use crate::raft::machine::{AppliedPosition, InstallMarker};
use crate::raft::messages::{AppendEntriesResponse, VoteRequest};
use crate::raft::network::SnapshotHeader;
use crate::raft::snapshot::Chunk;
use crate::raft::{Entry, InternalCommand, InternalReply, LogId, Payload, Types, Vote};
use crate::repair::source::{RepairPeer, RepairRequest, RepairSnapshot};
use crate::store::{decode, encode};
use crate::transport::handshake::BuildAnnouncement;
use crate::transport::wire::StreamKind;
use crate::{admission, copy};

struct Added(Listing);

impl Added {
    fn and<T: Serialize + DeserializeOwned + 'static>(self, what: &str) -> Self {
        let read = |bytes: &[u8]| decode("encoded value", bytes).ok();
        Self(self.0.of::<T>(what, encode, read))
    }

    fn check(&self, of: &str) {
        let folder = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/frozen");
        self.0.check(&folder.join(of), FEATURE_LEVEL);
    }
}

#[test]
fn log_snapshot_and_what_is_local_keep_their_encodings() {
    Added(Listing::default())
        .and::<Entry>("Entry")
        .and::<Payload>("Payload")
        .and::<InternalCommand>("OwnCommand")
        .and::<Vote>("Vote")
        .and::<Option<LogId>>("Option<LogId>")
        .and::<AppliedPosition>("Applied")
        .and::<InstallMarker>("Installing")
        .and::<Chunk>("Chunk")
        .and::<copy::CopyPosition>("Taken")
        .and::<admission::JoinTokenRow>("Token")
        .and::<Identity>("Identity")
        .and::<HighWaterMark>("Seen")
        .check("disk");
}

#[test]
fn messages_between_nodes_keep_their_encodings() {
    Added(Listing::default())
        .and::<VoteRequest>("VoteRequest")
        .and::<VoteResponse<Types>>("VoteResponse")
        .and::<AppendEntriesRequest<Types>>("AppendEntriesRequest")
        .and::<AppendEntriesResponse>("AppendEntriesResponse")
        .and::<TransferLeaderRequest<Types>>("TransferLeaderRequest")
        .and::<SnapshotHeader>("SnapshotHeader")
        .and::<SnapshotResponse<Types>>("SnapshotResponse")
        .and::<(ProposalPriority, Vec<Proposal>)>("ProposeRequest")
        .and::<Vec<ProposalResult>>("Vec<Answer>")
        .and::<Option<InternalReply>>("Option<OwnReply>")
        .and::<LeaseRequest>("LeaseRequest")
        .and::<LeaseResponse>("LeaseAnswer")
        .and::<Position>("Position")
        .and::<Hello>("Hello")
        .and::<HelloResponse>("HelloAnswer")
        .and::<NodeNumber>("NodeNumber")
        .and::<AmnesiaReport>("AmnesiaReport")
        .and::<AmnesiaResponse>("AmnesiaAnswer")
        .and::<Vote>("Vote")
        .and::<SinceOtherLeader>("SinceOtherLeader")
        .and::<SilenceQuery>("SilenceQuestion")
        .and::<crate::Unavailable>("Unavailable")
        .and::<RepairRequest>("RepairRequest")
        .and::<RepairPeer>("RepairPeer")
        .and::<RepairSnapshot>("RepairSnapshot")
        .and::<crate::identity::CaStep>("CaStep")
        .and::<crate::CaError>("CaError")
        .and::<crate::ca_rotation::CaRequest>("CaRequest")
        .and::<crate::ca_rotation::CaResponse>("CaResponse")
        .and::<BootstrapRequest>("BootstrapRequest")
        .and::<BootstrapReply>("BootstrapReply")
        .and::<JoinToken>("Token")
        .and::<BuildAnnouncement>("BuildAnnouncement")
        .check("wire");
}

#[test]
fn kinds_of_requests_keep_their_numbers() {
    let kept = [
        "Vote",
        "PreVote",
        "Append",
        "Transfer",
        "Snapshot",
        "Propose",
        "Own",
        "Lease",
        "Hello",
        "Position",
        "Call",
        "CallBulk",
        "Remove",
        "Amnesia",
        "OtherLeader",
        "Silence",
        "Availability",
        "Repair",
        "Ca",
    ];
    for (number, name) in (1..).zip(kept) {
        let kind = StreamKind::from_byte(number).map(|kind| format!("{kind:?}"));
        assert_eq!(kind.as_deref(), Some(name), "{number} is on the wire");
    }
}
