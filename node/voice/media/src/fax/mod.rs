//! Fax termination: T.30 over G.711 or T.38, and conversion between PDF and TIFF.
//!
//! The modem is libspandsp, which is loaded only by a child process, `strowgerd fax-modem`. The daemon therefore builds
//! and runs without the library, and a crash in a C decoder affects only one fax.
//!
//! | Module | Content |
//! |---|---|
//! | [`Program`], [`Modem`] | starting the child and collecting its results |
//! | [`link`] | IPC between the RTP engine and the child |
//! | [`child`] | the child process |

pub mod child;
mod job;
mod launcher;
pub mod limits;
pub mod link;

pub use job::{FaxError, Report, Settings};
pub use launcher::{Document, Modem, Program};
