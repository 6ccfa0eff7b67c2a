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
use crate::liveness::previous_leases::SinceOtherLeader;
use crate::liveness::silence::SilenceQuery;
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
use crate::{admission, online_copy};

struct ListingBuilder(Listing);

impl ListingBuilder {
    fn with<T: Serialize + DeserializeOwned + 'static>(self, name: &str) -> Self {
        let read = |bytes: &[u8]| decode("encoded value", bytes).ok();
        Self(self.0.with_type::<T>(name, encode, read))
    }

    fn check(&self, name: &str) {
        let dir = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/frozen");
        self.0.check(&dir.join(name), FEATURE_LEVEL);
    }
}

#[test]
fn on_disk_encodings_are_stable() {
    ListingBuilder(Listing::default())
        .with::<Entry>("Entry")
        .with::<Payload>("Payload")
        .with::<InternalCommand>("OwnCommand")
        .with::<Vote>("Vote")
        .with::<Option<LogId>>("Option<LogId>")
        .with::<AppliedPosition>("Applied")
        .with::<InstallMarker>("Installing")
        .with::<Chunk>("Chunk")
        .with::<online_copy::CopyPosition>("Taken")
        .with::<admission::JoinTokenRow>("Token")
        .with::<Identity>("Identity")
        .with::<HighWaterMark>("Seen")
        .check("disk");
}

#[test]
fn wire_encodings_are_stable() {
    ListingBuilder(Listing::default())
        .with::<VoteRequest>("VoteRequest")
        .with::<VoteResponse<Types>>("VoteResponse")
        .with::<AppendEntriesRequest<Types>>("AppendEntriesRequest")
        .with::<AppendEntriesResponse>("AppendEntriesResponse")
        .with::<TransferLeaderRequest<Types>>("TransferLeaderRequest")
        .with::<SnapshotHeader>("SnapshotHeader")
        .with::<SnapshotResponse<Types>>("SnapshotResponse")
        .with::<(ProposalPriority, Vec<Proposal>)>("ProposeRequest")
        .with::<Vec<ProposalResult>>("Vec<Answer>")
        .with::<Option<InternalReply>>("Option<OwnReply>")
        .with::<LeaseRequest>("LeaseRequest")
        .with::<LeaseResponse>("LeaseAnswer")
        .with::<Position>("Position")
        .with::<Hello>("Hello")
        .with::<HelloResponse>("HelloAnswer")
        .with::<NodeNumber>("NodeNumber")
        .with::<AmnesiaReport>("AmnesiaReport")
        .with::<AmnesiaResponse>("AmnesiaAnswer")
        .with::<Vote>("Vote")
        .with::<SinceOtherLeader>("SinceOtherLeader")
        .with::<SilenceQuery>("SilenceQuestion")
        .with::<crate::Unavailable>("Unavailable")
        .with::<RepairRequest>("RepairRequest")
        .with::<RepairPeer>("RepairPeer")
        .with::<RepairSnapshot>("RepairSnapshot")
        .with::<crate::identity::CaStep>("CaStep")
        .with::<crate::CaError>("CaError")
        .with::<crate::ca_rotation::CaRequest>("CaRequest")
        .with::<crate::ca_rotation::CaResponse>("CaResponse")
        .with::<BootstrapRequest>("BootstrapRequest")
        .with::<BootstrapReply>("BootstrapReply")
        .with::<JoinToken>("Token")
        .with::<BuildAnnouncement>("BuildAnnouncement")
        .with::<crate::read_index::ReadProbe>("ReadProbe")
        .with::<crate::health::HealthReport>("HealthReport")
        .check("wire");
}

#[test]
fn stream_kind_numbers_are_stable() {
    let names = [
        "Vote",
        "PreVote",
        "Append",
        "Transfer",
        "Snapshot",
        "Propose",
        "Internal",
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
        "ReadIndex",
        "Health",
    ];
    for (number, name) in (1..).zip(names) {
        let kind = StreamKind::from_byte(number).map(|kind| format!("{kind:?}"));
        assert_eq!(kind.as_deref(), Some(name), "stream kind {number} is part of the wire format");
    }
}
