//! Fuzz targets for our own parsers; `make test-long PART=fuzz` runs them. `corpus/TARGET` holds the seeds and every
//! input that ever failed, and `make test` replays it.
//!
//! Most parsers are included by path: their crates would pull RocksDB and the whole node into the instrumented build.

mod ami;
mod csta;
mod email;
#[cfg(feature = "switch")]
mod formula;
mod media_streams;
#[cfg(feature = "switch")]
mod rtp;
#[cfg(feature = "switch")]
mod sip;
mod smpp;
mod t38;

// Modules that the included files import from their crate roots.
#[path = "../../../node/background/src/channels/attachment.rs"]
mod attachment;
#[path = "../../../node/background/src/channels/limits.rs"]
#[allow(dead_code, reason = "the server uses the rest")]
mod limits;
#[path = "../../../node/voice/media/src/fax/link.rs"]
#[allow(dead_code, reason = "the server uses the rest")]
mod link;
mod channels {
    pub(crate) use crate::{attachment, limits};
}
mod fax {
    pub(crate) use crate::link;
}

/// Panics if the input reveals a bug.
pub type Target = fn(&[u8]);

/// The targets by name.
pub const TARGETS: &[(&str, Target)] = &[
    ("ami", ami::requests),
    ("csta", csta::frames),
    ("csta-xml", csta::document),
    ("html", email::markup),
    ("media-streams", media_streams::message),
    ("mime", email::message),
    ("smpp", smpp::session),
    ("udptl", t38::datagrams),
    #[cfg(feature = "switch")]
    ("sip", sip::message),
    #[cfg(feature = "switch")]
    ("sdp", sip::negotiation),
    #[cfg(feature = "switch")]
    ("rtp", rtp::stream),
    #[cfg(feature = "switch")]
    ("formula", formula::evaluation),
];

#[cfg(test)]
mod tests {
    #[test]
    fn corpus_passes() {
        for (name, target) in super::TARGETS {
            let dir = format!("{}/corpus/{name}", env!("CARGO_MANIFEST_DIR"));
            let files: Vec<_> = std::fs::read_dir(&dir).expect(&dir).flatten().collect();
            assert!(!files.is_empty(), "{dir}");
            for file in files {
                let input = std::fs::read(file.path()).expect("readable");
                assert!(std::panic::catch_unwind(|| target(&input)).is_ok(), "{}", file.path().display());
            }
        }
    }
}
