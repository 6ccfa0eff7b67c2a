//! Fax termination: T.30 over G.711 or T.38, and conversion between PDF and TIFF.
//!
//! The modem is libspandsp. Only a child process, `strowgerd fax-modem`, loads it. So building and running the daemon
//! do not need the library, and a crash in a C decoder costs one fax.
//!
//! | Module | Content |
//! |---|---|
//! | [`Program`], [`Modem`] | starting the child and collecting its results |
//! | [`link`] | the datagrams between the RTP engine and the child |
//! | [`child`] | what runs in the child |

pub mod child;
mod job;
pub mod limits;
pub mod link;
mod program;

pub use job::{FaxError, Report, Settings};
pub use program::{Document, Modem, Program};
