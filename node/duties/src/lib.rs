//! Work that the exchange does by itself for offices: reports, monthly statements, letters, events for other
//! programs, copies of customers, campaigns, erasures and backups.
//!
//! | module | what it does |
//! |---|---|
//! | [`records`] | searches call records |
//! | [`reports`] | figures and records in files, also by themselves |
//! | [`statements`] | the monthly bill of a client company, with its proof |
//! | [`mail`] | sends messages in mailboxes by e-mail |
//! | [`webhooks`] | tells other programs what happens |
//! | [`copying`] | copies tables of customers into the exchange, again and again |
//! | [`sorting`] | sorts all customers anew when the rules or the day have changed |
//! | [`campaigns`] | finds the customers who are to be called, and gives calls to free agents |
//! | [`own_crm`] | asks companies' own systems who calls, and writes calls there |
//! | [`rights`] | a person gets all data, or is erased |
//! | [`archiver`] | moves old recordings to the archive |
//! | [`backup`] | backups |
//! | [`migrate`] | converts data and backups from the postcard format |

pub mod archiver;
pub mod backup;
pub mod campaigns;
pub mod copying;
mod dead_letters;
pub mod mail;
pub mod migrate;
pub mod own_crm;
pub mod records;
pub mod reports;
pub mod rights;
pub mod sorting;
pub mod statements;
pub mod webhooks;

use strowger_base::{
    VERSION, alarms, backup_note, blobs, config, directory, disk, doctor, fault, fields, figures,
    founding, kind, limits, logging, look_up, mail_server, marks, numbering, outside, owner,
    privacy, recordings, runtime, secrets, workplace,
};
use strowger_context::{NodeContext, customers, links};
use strowger_site as site;
use strowger_summary::{looking, sight, view};
