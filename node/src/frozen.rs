//! Checks the encodings of daemon-only rows and of peer messages against the frozen listings in `tests/frozen/`.

use std::path::Path;

use serde::Serialize;
use serde::de::DeserializeOwned;
use strowger_audio::recording::attachments::AttachmentRequest;
use strowger_audio::recording::chunk::ChunkIndex;
use strowger_kit::frozen::Listing;
use strowger_model::encoding;
use strowger_model::ports::FEATURE_LEVEL;
use strowger_platform::peer_rpc::{BlobChunk, BlobsPresent, PeerRequest, PeerStatus, SipMessages};
use strowger_platform::secrets::DigestHashes;
use strowger_telephony::failover::checkpoint::{Checkpoint, KeyedCheckpoint};
use strowger_telephony::failover::peer_relay::PeerRelayMessage;

fn add<T: Serialize + DeserializeOwned + 'static>(listing: Listing, name: &str) -> Listing {
    listing.with_type::<T>(name, encoding::encode, |bytes| encoding::decode(bytes).ok())
}

#[test]
fn checkpoint_secret_and_message_encodings_are_stable() {
    let listing = add::<Checkpoint>(Listing::default(), "Checkpoint");
    let read = |bytes: &[u8]| encoding::decode::<Checkpoint>(bytes).ok();
    let listing = listing.with_positional_type("CheckpointInOrder", 59, encoding::encode_positional, read);
    let listing = add::<KeyedCheckpoint>(listing, "WithKeys");
    let listing = add::<strowger_telephony::RingingCheckpoint>(listing, "RingingCheckpoint");
    let listing = add::<DigestHashes>(listing, "Hashes");
    let listing = add::<PeerRelayMessage>(listing, "Forward");
    let listing = add::<PeerRequest>(listing, "PeerRequest");
    let listing = add::<PeerStatus>(listing, "PeerStatus");
    let listing = add::<BlobChunk>(listing, "Piece");
    let listing = add::<BlobsPresent>(listing, "Held");
    let listing = add::<ChunkIndex>(listing, "Passages");
    let listing = add::<SipMessages>(listing, "SipMessages");
    let listing = add::<AttachmentRequest>(listing, "AttachmentRequest");
    let dir = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/frozen");
    listing.check(&dir, FEATURE_LEVEL);
}
