//! The daemon `strowgerd`: configuration, site, secrets, sound files, the HTTP and WebSocket
//! interface, the demonstration and the command line.
//!
//! Only this crate knows all components. Decisions are made in `strowger-core`: nothing here
//! picks an agent, or changes the replicated state except by a committed command.
//!
//! | module | what it does |
//! |---|---|
//! | [`document`], [`config`], [`site`] | files that people write; errors name file and line |
//! | [`numbering`], [`directory`] | the meaning of a dialled number |
//! | [`fields`] | values of customers and records, as people write them |
//! | [`secrets`] | keys of the cluster, sealed credentials, the admin token |
//! | [`blobs`], [`peer`] | sound files on every node, requests between nodes |
//! | [`view`], [`figures`], [`metrics`] | the state, summed up for people and programs |
//! | [`records`] | searches call records |
//! | [`reports`] | figures and records in files, also by themselves |
//! | [`statements`] | the monthly bill of a client company, with its proof |
//! | [`recordings`] | the sound of recorded calls |
//! | [`rights`] | a person gets all data, or is erased |
//! | [`sight`] | which things an access token sees |
//! | [`api`] | the HTTP and WebSocket interface |
//! | [`alarms`] | conditions that this node reports to every node |
//! | [`telephony`] | calls: actors, signalling and media of this node |
//! | [`look_up`] | answers what flows ask other hosts while a caller waits |
//! | [`voice`] | texts in sound, spoken by a program |
//! | [`workplace`] | what an agent's screen shows beside the call |
//! | [`mail`] | sends messages in mailboxes by e-mail |
//! | [`copying`] | copies tables of customers into the exchange, again and again |
//! | [`sorting`] | sorts all customers anew when the rules or the day have changed |
//! | [`campaigns`] | finds the customers who are to be called, and gives calls to free agents |
//! | [`own_crm`] | asks companies' own systems who calls, and writes calls there |
//! | [`webhooks`] | tells other programs what happens |
//! | [`provisioning`] | phones that set themselves up: their files and passwords |
//! | [`descriptors`] | limits of connections, ports and open files |
//! | [`certificate`], [`clocks`] | certificates for HTTPS and SIP; words for clocks that are off |
//! | [`setup`], [`founding`] | `init` and `join`: node file, checks of the machine; identity and keys |
//! | [`daemon`], [`logging`], [`notify`] | running, the log, messages to the service manager |
//! | [`disk`] | the room on the disk, and what the node does about it |
//! | [`backup`], [`recover`] | backups; going on with one survivor |
//! | [`doctor`] | examines the data of a node that does not run |
//! | [`demo`] | a three-node exchange on one machine |
//! | [`fault`] | codes, messages and exit codes |

pub mod daemon;
#[cfg(test)]
mod frozen;

pub use strowger_base::{
    VERSION, alarms, blobs, certificate, clocks, config, descriptors, directory, disk, doctor,
    document, fault, fields, figures, founding, limits, logging, look_up, memory, notify,
    numbering, owner, peer, privacy, recordings, runtime, secrets, voice, workplace,
};
pub use strowger_context::provisioning;
pub use strowger_duties::{
    backup, campaigns, copying, mail, migrate, own_crm, records, reports, rights, sorting,
    statements, webhooks,
};
pub use strowger_http::{api, metrics};
pub use strowger_summary::{sight, view};
pub use strowger_tools::{demo, recover, setup};
pub use {strowger_site as site, strowger_telephony as telephony};
