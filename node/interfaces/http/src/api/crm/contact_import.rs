//! Import of historical contacts: customer interactions from another system.
//!
//! A contact is identified by its customer and its id in the file; a later row with the same pair replaces it entirely.
//! The contact listing, which also includes contacts created by calls, has the same columns as the import file, so
//! re-importing an export matches the existing contacts.

use std::collections::{BTreeMap, BTreeSet};

use axum::Json;
use jiff::tz::TimeZone;
use strowger_api as api;
use strowger_formats::table::CellFormat;
use strowger_model::call::Disposition;
use strowger_model::crm::facts::CONTACT;
use strowger_model::crm::{Channel, Direction, HistoricalContact, Interaction, keys};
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
const QUOTED_CHARS: usize = 40;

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
    let after = after.map(|id| storage_key(&tenant, &id).ok_or_else(unknown));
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
fn storage_key(tenant: &TenantId, id: &str) -> Option<Vec<u8>> {
    let (at, rest) = id.strip_prefix('t')?.split_once('-')?;
    let (interaction, customer) = rest.split_once('-')?;
    let (at, interaction) = (at.parse().ok()?, u64::from_str_radix(interaction, 16).ok()?);
    let customer = CustomerId::from(customer);
    Some(keys::interaction(tenant, &customer, TimeMs(at), InteractionId(interaction)))
}

/// Prepares a batch of historical contacts.
pub(crate) fn prepare(context: &NodeContext, upload: api::RecordUpload) -> Result<Upload, ApiError> {
    let (tenant, site) = tenant_and_site(context)?;
    let (lines, now) = (upload.rows, context.now());
    let position = BatchPosition {
        import: upload.import,
        offset: upload.offset,
        restart: upload.restart,
        last: upload.last,
        rows: lines.len(),
        rejects: upload.rejects,
        columns: BTreeSet::new(),
        overwrites: false,
    };
    let validate = move |rows: &dyn RowsRead| -> batch_import::Rows {
        let mut seen = BTreeSet::new();
        let validated = lines.into_iter().map(|line| {
            let line_number = line.line;
            let key = storage_key(&site.tenant, line.id.trim());
            let existing = key.and_then(|key| rows.get(Table::Interaction, &key));
            let existing = existing.and_then(|row| decode_row::<Interaction>(&row));
            if existing.as_ref().is_some_and(|existing| existing.call.is_some()) {
                // An import never modifies a contact that was created by a call.
                return (line_number, Ok(Row::Unchanged(None)));
            }
            let row = parse_contact(rows, &site, now, line).and_then(|mut contact| {
                contact.id = existing.map_or(contact.id, |existing| existing.id);
                // Reject duplicates within the batch: each would be compared only with the stored contact, so both
                // would be stored.
                if !seen.insert((contact.customer.clone(), contact.id)) {
                    return Err("duplicate id".to_owned());
                }
                diff_contact(rows, contact)
            });
            (line_number, row)
        });
        validated.collect()
    };
    Ok(Upload { tenant, position, validate: Box::new(validate) })
}

/// Parses a contact from a row. Errors start with the column name.
fn parse_contact(rows: &dyn RowsRead, site: &Site, now: TimeMs, line: api::RecordLine) -> Result<Interaction, String> {
    let id = Some(line.id.trim()).filter(|id| !id.is_empty());
    let id = id.ok_or("missing id")?;
    let customer = non_blank(line.customer).ok_or("missing customer")?;
    let customer = resolve_customer(rows, site, &customer)?;
    let mut cells = Cells(line.fields);
    let date = cells.take("date").ok_or("missing date")?;
    let at = parse_date_time(site, &date);
    let at = at.ok_or_else(|| invalid_cell("date", &date, "a time such as 2026-11-22 09:00"))?;
    if at > now {
        return Err(invalid_cell("date", &date, "in the past"));
    }
    let seconds = cells.take("seconds").map(|text| {
        let seconds = text.parse::<u32>();
        seconds.map_err(|_| invalid_cell("seconds", &text, "an integer such as 90"))
    });
    let directions = [Direction::In, Direction::Out];
    let contact = Interaction {
        id: HistoricalContact::id(id),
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
        script_paths: String::new(),
        voicemail: None,
        campaign: None,
    };
    match cells.0.keys().next() {
        Some(name) => Err(format!("unknown contact field {name:.QUOTED_CHARS$}")),
        None => Ok(contact),
    }
}

/// Compares a contact with any previously imported version, and returns the row to import.
fn diff_contact(rows: &dyn RowsRead, contact: Interaction) -> Result<Row, String> {
    let (tenant, customer) = (&contact.tenant, &contact.customer);
    let key = keys::interaction(tenant, customer, contact.at, contact.id);
    let stored = rows.get(Table::Interaction, &key);
    let stored = stored.and_then(|row| decode_row::<Interaction>(&row));
    if stored.as_ref() == Some(&contact) {
        return Ok(Row::Unchanged(None));
    }
    // The file may correct the time, which is part of the key.
    let existing = stored.or_else(|| {
        let timeline = keys::timeline(tenant, customer);
        let page = rows.scan(Table::Interaction, &timeline, None, core_limits::FACTS_PER_KIND);
        let mut all = page.iter().filter_map(|(_, row)| decode_row::<Interaction>(row));
        all.find(|existing| existing.id == contact.id)
    });
    let historical =
        HistoricalContact { moved_from: existing.map(|existing| existing.at).filter(|at| *at != contact.at), contact };
    historical.check()?;
    Ok(Row::Contact(Box::new(historical)))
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
        name_of: fn(T) -> &'static str,
    ) -> Result<T, String> {
        let text = self.take(column).unwrap_or_default();
        let is_match = |value: &T| text.is_empty() || name_of(*value).eq_ignore_ascii_case(&text);
        let expected = || format!("one of {}", values.map(name_of).join(", "));
        let found = values.into_iter().find(is_match);
        found.ok_or_else(|| invalid_cell(column, &text, &expected()))
    }
}

fn invalid_cell(column: &str, text: &str, expected: &str) -> String {
    format!("{column}: \"{text:.QUOTED_CHARS$}\" is not {expected}")
}

/// Parses a date in a common local format, with an optional time in the site's time zone, or an RFC 3339 timestamp.
fn parse_date_time(site: &Site, text: &str) -> Option<TimeMs> {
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
    fn parses_spreadsheet_date_formats() {
        let site = Site { timezone: "Europe/Berlin".to_owned(), ..Site::default() };
        for (text, expected) in [
            ("2025-11-22 09:05", Some("2025-11-22T08:05:00")),
            ("22.11.2025 9:05", Some("2025-11-22T08:05:00")),
            ("2025/11/22 9:05:07", Some("2025-11-22T08:05:07")),
            ("11/22/2025 2:05 PM", Some("2025-11-22T13:05:00")),
            ("2025-11-22T09:05:00Z", Some("2025-11-22T09:05:00")),
            ("22. 11. 2025", Some("2025-11-21T23:00:00")),
            ("22.11.2025 25:00", None),
            ("yesterday", None),
        ] {
            let expected = expected.map(|time| format!("{time}.000Z"));
            assert_eq!(parse_date_time(&site, text).map(TimeMs::rfc3339), expected, "{text}");
        }
    }
}
