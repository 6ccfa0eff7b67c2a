//! Import of historical contacts: customer interactions from another system.
//!
//! A contact is identified by its customer and its id in the file; a later row with the same pair replaces it entirely.
//! The contact list, which includes call contacts, has the same columns, so its rows map back to the same contacts when
//! re-imported.

use std::collections::{BTreeMap, BTreeSet};

use axum::Json;
use jiff::tz::TimeZone;
use strowger_api as api;
use strowger_formats::table::CellFormat;
use strowger_model::call::Disposition;
use strowger_model::crm::facts::CONTACT;
use strowger_model::crm::{Channel, Direction, Interaction, PastContact, keys};
use strowger_model::encoding::decode_row;
use strowger_model::ids::{AgentId, CustomerId, InteractionId, TenantId};
use strowger_model::limits as core_limits;
use strowger_model::ports::{RowsRead, Table};
use strowger_model::site::Site;
use strowger_model::time::TimeMs;
use strowger_service::NodeContext;
use strowger_service::crm::customers::{non_blank, resolve_customer, tenant_and_site};
use strowger_service::crm::fields;
use strowger_service::error::ApiError;
use strowger_service::reader::Reader;

use super::batch_import::{self, BatchPosition, Row, Upload};

/// Characters of an invalid value quoted in an error.
const TOLD: usize = 40;

/// Valid dispositions of a historical contact. The first is the default.
const DISPOSITIONS: [Disposition; 4] =
    [Disposition::Answered, Disposition::Abandoned, Disposition::NoAnswer, Disposition::Busy];

/// Lists all customers' contacts as records, starting after the id `after`.
pub(crate) async fn list(
    reader: &Reader,
    after: Option<String>,
    limit: usize,
) -> Result<Json<Vec<api::Record>>, ApiError> {
    let tenant = reader.site()?.tenant.clone();
    if !reader.scope.is_unrestricted() {
        let what = "this token can only list contacts per customer";
        return Err(ApiError::bad_request(what, "use /v1/customers/ID"));
    }
    let unknown = || ApiError::bad_request("`after` is not a contact id", "use an id from the previous page");
    let after = after.map(|id| key_of(&tenant, &id).ok_or_else(unknown));
    let after = after.transpose()?;
    let zone = reader.zone();
    let page = reader.blocking(move |reader| {
        let contacts = reader.scan(keys::customers(&tenant), after).take(limit);
        contacts.map(|contact| reader.mask.redact_record(as_record(contact, &zone))).collect()
    });
    page.await.map(Json)
}

/// Converts a contact to a record with the import file's columns. Its id encodes the full key.
fn as_record(contact: Interaction, zone: &TimeZone) -> api::Record {
    let at = contact.at.timestamp();
    let date = at.map(|at| zone.to_datetime(at).strftime("%F %T").to_string());
    let fields = [
        ("date", date.unwrap_or_default()),
        ("direction", contact.direction.as_str().to_owned()),
        ("channel", contact.channel.as_str().to_owned()),
        ("disposition", contact.disposition.as_str().to_owned()),
        ("seconds", (contact.talk_ms / 1_000).to_string()),
        ("agent", contact.agent.map(|agent| agent.to_string()).unwrap_or_default()),
        ("outcome", contact.outcome.unwrap_or_default()),
        ("note", contact.note),
    ];
    let fields = fields.into_iter().filter(|(_, text)| !text.is_empty());
    api::Record {
        kind: CONTACT.to_owned(),
        id: format!("t{}-{:x}-{}", contact.at.0, contact.id.0, contact.customer),
        customer: Some(contact.customer.as_str().into()),
        client: None,
        fields: fields.map(|(name, text)| (name.to_owned(), text)).collect(),
        version: 1,
        created_at: contact.at.into(),
        updated_at: contact.at.into(),
        by: None,
    }
}

/// The storage key for a contact id from the list.
fn key_of(tenant: &TenantId, id: &str) -> Option<Vec<u8>> {
    let (at, rest) = id.strip_prefix('t')?.split_once('-')?;
    let (own, customer) = rest.split_once('-')?;
    let (at, own) = (at.parse().ok()?, u64::from_str_radix(own, 16).ok()?);
    let customer = CustomerId::from(customer);
    Some(keys::interaction(tenant, &customer, TimeMs(at), InteractionId(own)))
}

/// Prepares a batch of historical contacts.
pub(crate) fn prepare(context: &NodeContext, upload: api::RecordUpload) -> Result<Upload, ApiError> {
    let (tenant, site) = tenant_and_site(context)?;
    let (lines, now) = (upload.rows, context.now());
    let portion = BatchPosition {
        import: upload.import,
        offset: upload.offset,
        restart: upload.restart,
        last: upload.last,
        rows: lines.len(),
        rejects: upload.rejects,
        columns: BTreeSet::new(),
        overwrites: false,
    };
    let read = move |rows: &dyn RowsRead| -> batch_import::Rows {
        let mut seen = BTreeSet::new();
        let each = lines.into_iter().map(|line| {
            let number = line.line;
            let key = key_of(&site.tenant, line.id.trim());
            let listed = key.and_then(|key| rows.get(Table::Interaction, &key));
            let listed = listed.and_then(|row| decode_row::<Interaction>(&row));
            if listed.as_ref().is_some_and(|listed| listed.call.is_some()) {
                // An import never modifies a call's contact.
                return (number, Ok(Row::Same(None)));
            }
            let row = contact(rows, &site, now, line).and_then(|mut contact| {
                contact.id = listed.map_or(contact.id, |listed| listed.id);
                // Both rows would be compared with the same stored contact, and both would be stored.
                if !seen.insert((contact.customer.clone(), contact.id)) {
                    return Err("duplicate id".to_owned());
                }
                compared(rows, contact)
            });
            (number, row)
        });
        each.collect()
    };
    Ok(Upload { tenant, portion, read: Box::new(read) })
}

/// Parses a contact from a row. Errors start with the column name.
fn contact(rows: &dyn RowsRead, site: &Site, now: TimeMs, line: api::RecordLine) -> Result<Interaction, String> {
    let id = Some(line.id.trim()).filter(|id| !id.is_empty());
    let id = id.ok_or("missing id")?;
    let customer = non_blank(line.customer).ok_or("missing customer")?;
    let customer = resolve_customer(rows, site, &customer)?;
    let mut cells = Cells(line.fields);
    let date = cells.take("date").ok_or("missing date")?;
    let at = moment(site, &date);
    let at = at.ok_or_else(|| wrong("date", &date, "a time such as 2026-11-22 09:00"))?;
    if at > now {
        return Err(wrong("date", &date, "in the past"));
    }
    let seconds = cells.take("seconds").map(|text| {
        let seconds = text.parse::<u32>();
        seconds.map_err(|_| wrong("seconds", &text, "an integer such as 90"))
    });
    let directions = [Direction::In, Direction::Out];
    let contact = Interaction {
        id: PastContact::id(id),
        tenant: site.tenant.clone(),
        customer,
        at,
        channel: cells.choice("channel", Channel::ALL, Channel::as_str)?,
        direction: cells.choice("direction", directions, Direction::as_str)?,
        call: None,
        queue: None,
        agent: cells.take("agent").map(AgentId::from),
        disposition: cells.choice("disposition", DISPOSITIONS, Disposition::as_str)?,
        wait_ms: 0,
        talk_ms: u64::from(seconds.transpose()?.unwrap_or(0)) * 1_000,
        survey: BTreeMap::new(),
        outcome: cells.take("outcome"),
        note: cells.take("note").unwrap_or_default().replace('\r', ""),
        offer: None,
        guides: String::new(),
        message: None,
        campaign: None,
    };
    match cells.0.keys().next() {
        Some(name) => Err(format!("unknown contact field {name:.TOLD$}")),
        None => Ok(contact),
    }
}

/// Compares a contact with any previously imported version, and returns the row to import.
fn compared(rows: &dyn RowsRead, contact: Interaction) -> Result<Row, String> {
    let (tenant, customer) = (&contact.tenant, &contact.customer);
    let key = keys::interaction(tenant, customer, contact.at, contact.id);
    let stored = rows.get(Table::Interaction, &key);
    let stored = stored.and_then(|row| decode_row::<Interaction>(&row));
    if stored.as_ref() == Some(&contact) {
        return Ok(Row::Same(None));
    }
    // The file may correct the time, which is part of the key.
    let known = stored.or_else(|| {
        let timeline = keys::timeline(tenant, customer);
        let page = rows.scan(Table::Interaction, &timeline, None, core_limits::FACTS);
        let mut all = page.iter().filter_map(|(_, row)| decode_row::<Interaction>(row));
        all.find(|known| known.id == contact.id)
    });
    let past = PastContact { moved_from: known.map(|known| known.at).filter(|at| *at != contact.at), contact };
    past.check()?;
    Ok(Row::Contact(Box::new(past)))
}

/// The unconsumed cells of a row, by column name.
struct Cells(BTreeMap<String, String>);

impl Cells {
    /// Takes a column's text; `None` if it is empty.
    fn take(&mut self, column: &str) -> Option<String> {
        let text = self.0.remove(column)?;
        Some(text.trim().to_owned()).filter(|text| !text.is_empty())
    }

    /// Parses a column as one of `values`, defaulting to the first if it is empty.
    fn choice<T: Copy, const N: usize>(
        &mut self,
        column: &str,
        values: [T; N],
        word: fn(T) -> &'static str,
    ) -> Result<T, String> {
        let text = self.take(column).unwrap_or_default();
        let is_meant = |value: &T| text.is_empty() || word(*value).eq_ignore_ascii_case(&text);
        let wanted = || format!("one of {}", values.map(word).join(", "));
        let found = values.into_iter().find(is_meant);
        found.ok_or_else(|| wrong(column, &text, &wanted()))
    }
}

fn wrong(column: &str, text: &str, wanted: &str) -> String {
    format!("{column}: \"{text:.TOLD$}\" is not {wanted}")
}

/// Parses a date in a common local format, with an optional time in the site's time zone, or an RFC 3339 timestamp.
fn moment(site: &Site, text: &str) -> Option<TimeMs> {
    let zone = TimeZone::get(&site.timezone).unwrap_or(TimeZone::UTC);
    if let Some(at) = strowger_analytics::statistics::parse_time(text, &zone) {
        return Some(at);
    }
    strowger_analytics::statistics::parse_time(&fields::locale(site).normalize(CellFormat::Date, text)?, &zone)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn times_are_read_as_spreadsheets_save_them() {
        let site = Site { timezone: "Europe/Berlin".to_owned(), ..Site::default() };
        for (text, wanted) in [
            ("2025-11-22 09:05", Some("2025-11-22T08:05:00")),
            ("22.11.2025 9:05", Some("2025-11-22T08:05:00")),
            ("2025/11/22 9:05:07", Some("2025-11-22T08:05:07")),
            ("11/22/2025 2:05 PM", Some("2025-11-22T13:05:00")),
            ("2025-11-22T09:05:00Z", Some("2025-11-22T09:05:00")),
            ("22. 11. 2025", Some("2025-11-21T23:00:00")),
            ("22.11.2025 25:00", None),
            ("yesterday", None),
        ] {
            let wanted = wanted.map(|time| format!("{time}.000Z"));
            assert_eq!(moment(&site, text).map(TimeMs::rfc3339), wanted, "{text}");
        }
    }
}
