//! Everything that decides: the replicated state machine of the exchange.
//!
//! Nothing here touches a socket, a clock, a file or a random source. Time and identity come in
//! with each log entry, so the same log gives the same state on every node, in a test and in a
//! simulation.
//!
//! | module | purpose |
//! |---|---|
//! | [`ids`], [`time`], [`limits`] | typed identifiers, milliseconds, every bound in one place |
//! | [`access`] | access tokens, their roles, the audit trail |
//! | [`call`], [`call_state`], [`route`] | calls and legs as rows; where a dialled number leads |
//! | [`script`] | leads a caller through menus and flows |
//! | [`segment`] | the parts of a call: who rang, waited, talked or held |
//! | [`ivr`] | announcements that the exchange speaks itself |
//! | [`centre`] | contact-centre state: queues, agents, registrations, service addresses |
//! | [`codec`], [`srtp`] | audio codecs; encrypted sound |
//! | [`hours`] | opening hours as intervals in UTC |
//! | [`number`] | telephone numbers with their country code (E.164) |
//! | [`countries`] | how people dial in each country |
//! | [`cdr`] | the record of a call that has ended |
//! | [`statement`] | the monthly statement of a client company, made from records |
//! | [`recording`] | recordings of calls |
//! | [`mailbox`] | messages in mailboxes |
//! | [`survey`] | what callers say about a talk |
//! | [`summary`] | what agents write about a call |
//! | [`quality`] | how sound arrives, and what people would think of it |
//! | [`crm`] | customers, their contacts, imports; as rows, never held in memory |
//! | [`site`], [`skill`] | the declarative configuration of a tenant; what agents can do |
//! | [`parking`] | places where a party waits until somebody takes it up |
//! | [`provisioning`] | phones that get their settings from the exchange |
//! | [`state`] | commands, `apply`, rows |
//! | [`nearest`], [`misread`] | spelling suggestions; explanations of TOML errors |
//! | [`encoding`] | how records are written, on disk and between nodes |
//! | [`reconcile`] | what remains to be done so that the world matches a row |
//! | [`ports`] | what Raft and storage must offer |

pub mod access;
pub mod call;
pub mod cdr;
pub mod centre;
pub mod crm;
pub mod hours;
pub mod ids;
pub mod ivr;
pub mod limits;
pub mod mailbox;
pub mod nearest;
pub mod number;
pub mod parking;
pub mod provisioning;
pub mod quality;
pub mod reconcile;
pub mod recording;
pub mod route;
pub mod script;
pub mod segment;
pub mod site;
pub mod skill;
pub mod state;
pub mod statement;
pub mod summary;
pub mod survey;
pub mod time;

pub use strowger_port::{self as ports, encoding};
pub use strowger_types::{call_state, codec, countries, misread, srtp};
