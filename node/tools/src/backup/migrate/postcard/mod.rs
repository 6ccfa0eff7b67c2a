//! The old postcard storage format, and its conversion to feature level 1. Nothing outside `migrate` uses it.
//!
//! Postcard stores no names, so the order of the fields and variants in these types defines the format and must not
//! change. Their serde names match those of level 1, so a record is converted by serialising it with field names and
//! decoding the result as the current type. Fields marked `skip_deserializing` are required by level 1 but absent from
//! the old format.

mod acd;
mod call;
mod cluster;
mod crm;
pub(super) mod raft;
mod site;

use serde::Serialize;
use serde::de::DeserializeOwned;
use strowger_cluster::identity::Identity;
use strowger_model::acd::agent::AgentRow;
use strowger_model::acd::callback::CallbackRow;
use strowger_model::acd::explanation::RoutingExplanation;
use strowger_model::acd::saved_position::SavedPositionRow;
use strowger_model::call::CallRow;
use strowger_model::call::cdr::CdrRow;
use strowger_model::cluster::address::{AddressRow, NodeRow};
use strowger_model::cluster::meta::{META_KEY, MetaRow};
use strowger_model::crm::{Customer, ImportRow, Interaction, RejectedRow, keys};
use strowger_model::deadline::Deadline;
use strowger_model::encoding::{self, encode};
use strowger_model::operations::event::EventRow;
use strowger_model::pbx::business_hours::HoursRow;
use strowger_model::pbx::registration::RegistrationRow;
use strowger_model::ports::Table;
use strowger_model::site::row::SiteRow;
use strowger_model::statistics::counters::{StatsCounters, StatsRow};
use strowger_model::trunk::TrunkRow;
use strowger_platform::secrets::{DigestHashes, SealKey};

/// The feature level of converted data. The postcard format numbered its levels separately.
pub(super) const LEVEL: u32 = 1;

/// The first byte of every row.
const ROW_VERSION: u8 = 1;

/// A row in the current format: table, key and value.
pub(super) type NewRow = (Table, Vec<u8>, Vec<u8>);

/// Converts the body of an identity file.
pub(super) fn convert_identity(body: &[u8]) -> Result<Identity, String> {
    upgrade::<cluster::Identity, _>(body)
}

/// Converts one row into the rows that replace it. Without `seal`, secrets are dropped.
pub(super) fn convert(table: Table, key: &[u8], value: &[u8], seal: Option<&SealKey>) -> Result<Vec<NewRow>, String> {
    let converted = match table {
        Table::Meta if key == META_KEY => {
            encode(&MetaRow { feature_level: LEVEL, ..upgrade_row::<cluster::MetaRow, _>(value)? })
        }
        Table::Node => transcode::<cluster::NodeRow, NodeRow>(value)?,
        Table::Address => transcode::<cluster::AddressRow, AddressRow>(value)?,
        Table::Event => transcode::<cluster::EventRow, EventRow>(value)?,
        Table::Site => transcode::<site::SiteRow, SiteRow>(value)?,
        Table::Hours => transcode::<site::HoursRow, HoursRow>(value)?,
        Table::Registration => transcode::<call::RegistrationRow, RegistrationRow>(value)?,
        Table::Call => transcode::<call::CallRow, CallRow>(value)?,
        Table::Callback => transcode::<call::CallbackRow, CallbackRow>(value)?,
        Table::Cdr => transcode::<call::CdrRow, CdrRow>(value)?,
        Table::Agent => transcode::<acd::AgentRow, AgentRow>(value)?,
        Table::SavedPosition => transcode::<acd::SavedPositionRow, SavedPositionRow>(value)?,
        Table::Explanation => transcode::<acd::Explanation, RoutingExplanation>(value)?,
        Table::Stats => transcode::<acd::StatsRow, StatsRow>(value)?,
        Table::Interval => transcode::<acd::StatsCounters, StatsCounters>(value)?,
        Table::Trunk => transcode::<acd::TrunkRow, TrunkRow>(value)?,
        Table::Interaction => transcode::<crm::Interaction, Interaction>(value)?,
        Table::CustomerImport if is_reject(key) => transcode::<crm::RejectedRow, RejectedRow>(value)?,
        Table::CustomerImport => transcode::<crm::ImportRow, ImportRow>(value)?,
        Table::CdrByCall | Table::CustomerByNumber => value.to_vec(),
        Table::Customer => return convert_customer(key, value),
        Table::Timer => return convert_timer(key),
        Table::Secret => match seal {
            Some(seal) => convert_secret(seal, key, value)?,
            None => return Ok(Vec::new()),
        },
        // The name index is rebuilt from the customers. The other rows are runtime state of the old cluster: state hash
        // checks, cached replies for retries, orphaned legs and phone probes.
        Table::CustomerByName | Table::Meta | Table::Reply | Table::OrphanedLeg | Table::UnreachablePhone => {
            return Ok(Vec::new());
        }
        _ => return Err("the postcard format has no such table".to_owned()),
    };
    Ok(vec![(table, key.to_vec(), converted)])
}

/// Converts a customer and rebuilds its name index rows. The old index had whole names only; the current one has a row
/// for each word.
fn convert_customer(key: &[u8], value: &[u8]) -> Result<Vec<NewRow>, String> {
    let customer: Customer = upgrade_row::<crm::Customer, _>(value)?;
    let profile = &customer.profile;
    let names = keys::by_names(&customer.tenant, &profile.name, &profile.id).into_iter();
    let mut rows = vec![(Table::Customer, key.to_vec(), encode(&customer))];
    rows.extend(names.map(|name| (Table::CustomerByName, name, Vec::new())));
    Ok(rows)
}

/// A timer row has only a key: its due time, then the encoded deadline.
fn convert_timer(key: &[u8]) -> Result<Vec<NewRow>, String> {
    let (due, deadline) = key.split_at_checked(8).ok_or("the key is too short")?;
    let deadline = transcode::<cluster::Deadline, Deadline>(deadline)?;
    Ok(vec![(Table::Timer, [due, &deadline].concat(), Vec::new())])
}

fn convert_secret(seal: &SealKey, key: &[u8], sealed: &[u8]) -> Result<Vec<u8>, String> {
    let plain = seal.open_secret(key, sealed);
    let plain = plain.ok_or("decryption failed: the key belongs to another cluster")?;
    let hashes: DigestHashes = upgrade::<cluster::Hashes, _>(&plain)?;
    Ok(seal.seal_secret(key, &encode(&hashes)))
}

/// True for the key of a rejected import line. The byte after the tenant is `r` for a rejected line, and `i` for the
/// import itself.
fn is_reject(key: &[u8]) -> bool {
    key.iter().skip_while(|byte| **byte != 0).nth(1) == Some(&b'r')
}

/// Converts a row and re-encodes it as the current type. The bytes must match that type's encoding exactly, because
/// nodes compare hashes of them.
fn transcode<Old, New>(row: &[u8]) -> Result<Vec<u8>, String>
where
    Old: DeserializeOwned + Serialize,
    New: DeserializeOwned + Serialize,
{
    upgrade_row::<Old, New>(row).map(|new| encode(&new))
}

fn upgrade_row<Old: DeserializeOwned + Serialize, New: DeserializeOwned>(row: &[u8]) -> Result<New, String> {
    upgrade::<Old, New>(row.strip_prefix(&[ROW_VERSION]).ok_or("unknown row version")?)
}

fn upgrade<Old: DeserializeOwned + Serialize, New: DeserializeOwned>(bytes: &[u8]) -> Result<New, String> {
    encoding::decode(&encode(&decode::<Old>(bytes)?)).map_err(|error| error.to_string())
}

/// Trailing bytes are an error: they would be fields that the conversion drops.
fn decode<T: DeserializeOwned>(bytes: &[u8]) -> Result<T, String> {
    match postcard::take_from_bytes(bytes).map_err(|error| error.to_string())? {
        (value, []) => Ok(value),
        (_, rest) => Err(format!("{} unexpected trailing bytes", rest.len())),
    }
}
