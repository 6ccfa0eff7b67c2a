//! Checks the encodings of rows that only the daemon reads, and of messages between daemons,
//! against their descriptions in `tests/frozen/`.

use std::path::Path;

use serde::Serialize;
use serde::de::DeserializeOwned;
use strowger_core::encoding;
use strowger_core::state::FEATURE_LEVEL;
use strowger_frozen::Listing;
use strowger_platform::peer::{Held, PeerRequest, PeerStatus, Piece, SipMessages};
use strowger_platform::secrets::Hashes;
use strowger_recording::chunk::Passages;
use strowger_telephony::failover::checkpoint::{Checkpoint, WithKeys};
use strowger_telephony::failover::peer_relay::Forward;

fn add<T: Serialize + DeserializeOwned + 'static>(listing: Listing, what: &str) -> Listing {
    listing.of::<T>(what, encoding::encode, |bytes| encoding::decode(bytes).ok())
}

#[test]
fn checkpoints_secrets_and_messages_keep_their_encodings() {
    let listing = add::<Checkpoint>(Listing::default(), "Checkpoint");
    let read = |bytes: &[u8]| encoding::decode::<Checkpoint>(bytes).ok();
    let listing = listing.in_order("CheckpointInOrder", 59, encoding::encode_in_order, read);
    let listing = add::<WithKeys>(listing, "WithKeys");
    let listing = add::<Hashes>(listing, "Hashes");
    let listing = add::<Forward>(listing, "Forward");
    let listing = add::<PeerRequest>(listing, "PeerRequest");
    let listing = add::<PeerStatus>(listing, "PeerStatus");
    let listing = add::<Piece>(listing, "Piece");
    let listing = add::<Held>(listing, "Held");
    let listing = add::<Passages>(listing, "Passages");
    let listing = add::<SipMessages>(listing, "SipMessages");
    let folder = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/frozen");
    listing.check(&folder, FEATURE_LEVEL);
}
