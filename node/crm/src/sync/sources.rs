//! Where tables come from: a CSV file, on this machine or at an HTTP address, or a program that speaks the line
//! protocol.

use std::cell::Cell;
use std::collections::BTreeSet;
use std::fs::File;
use std::io::{Error, Read};
use std::time::UNIX_EPOCH;

use futures_util::SinkExt;
use rustls_pki_types::CertificateDer;
use serde_json::{Map, Value, json};
use strowger_api::{CustomerColumns, CustomerLine, UnixLines};
use strowger_core::ports::Table;
use strowger_core::site::{CopyFrom, LookUpSpec};
use strowger_core::state::engine::store::{look_up_secret, secret_key};
use strowger_lookup::line::{Line, STRANGE, hear};
use strowger_platform::http_client::{agent, authorities, words};
use strowger_service::NodeContext;
use strowger_service::fields::with_point;
use strowger_site::record_kind::customer_kind;

use super::Job;
use super::import::{Stop, Taking};
use crate::limits;

/// The folder beside the data of the exchange that has the files to be copied.
pub const FOLDER: &str = "copies";

/// Copies a table once, on a thread that may block.
pub fn copy(context: &NodeContext, job: &Job) -> Result<(), Stop> {
    let secret = secret(context, job)?;
    let vouching = job.spec.authorities.as_deref().unwrap_or_default();
    let vouching = authorities(vouching).map_err(Stop::Failed)?;
    let taking = Taking::new(context, job);
    match &job.spec.from {
        CopyFrom::Url(url) => from_url(taking, url, secret.as_deref(), &vouching),
        CopyFrom::File(name) => from_file(taking, name),
        CopyFrom::Line(address) => {
            let (name, spec) = (job.name.secret(), LookUpSpec::default());
            let secret = secret.unwrap_or_default();
            let line = Line::new(address, &name, &spec, &secret, &vouching);
            from_line(taking, &line.map_err(Stop::Failed)?)
        }
    }
}

/// The secret for the host of a table, if the site has one.
fn secret(context: &NodeContext, job: &Job) -> Result<Option<String>, Stop> {
    if !job.spec.has_secret {
        return Ok(None);
    }
    let name = job.name.secret();
    let place = secret_key(&job.tenant, &look_up_secret(&name));
    let sealed = context.cluster.rows().get(Table::Secret, &place);
    let host = job.spec.from.host();
    let open = |sealed: Vec<u8>| {
        let vault = &context.vault;
        vault.open_look_up(&job.tenant, (&name, &host), &sealed)
    };
    let missing = "secret missing; reapply the site file with its secret files";
    match sealed.and_then(open) {
        Some(secret) => Ok(Some(secret)),
        None => Err(Stop::Failed(missing.to_owned())),
    }
}

/// Copies a file at an HTTP address. The server is asked to send it only if it has changed (RFC 9110 §13.1).
fn from_url(
    mut taking: Taking<'_>,
    url: &str,
    secret: Option<&str>,
    vouching: &[CertificateDer<'_>],
) -> Result<(), Stop> {
    let mut request = agent(vouching)
        .get(url)
        .header("Accept", "text/csv, */*;q=0.1");
    if let Some(secret) = secret {
        request = request.header("Authorization", format!("Bearer {secret}"));
    }
    let before = taking.job.mark();
    if let Some((condition, state)) = before.and_then(|mark| mark.split_once(' ')) {
        request = request.header(condition, state);
    }
    let request = request
        .config()
        .timeout_global(Some(limits::COPY_TIME))
        .timeout_connect(Some(limits::COPY_REACHED))
        .timeout_per_read(Some(limits::COPY_SILENCE))
        .build();
    let answer = request.call().map_err(|why| Stop::Failed(words(&why)))?;
    let status = answer.status().as_u16();
    match (status, before) {
        (200, _) => {}
        (304, Some(mark)) => return taking.end(mark, None),
        (300..=399, _) => {
            let why = format!("redirect not followed (HTTP {status})");
            return Err(Stop::Failed(why));
        }
        _ => return Err(Stop::Failed(format!("the server returned HTTP {status}"))),
    }
    let state = |header: &str, condition: &str| {
        let state = answer.headers().get(header)?.to_str().ok()?;
        Some(format!("{condition} {state}"))
    };
    let mark = state("etag", "If-None-Match");
    let mark = mark.or_else(|| state("last-modified", "If-Modified-Since"));
    rows_of(&mut taking, answer.into_body().into_reader())?;
    taking.end(&mark.unwrap_or_default(), None)
}

/// Copies a file on this machine if it has changed.
fn from_file(mut taking: Taking<'_>, name: &str) -> Result<(), Stop> {
    let folder = taking.context.gauges.data().unwrap_or_default();
    let path = folder.join(FOLDER).join(name);
    let node = taking.context.cluster.node();
    let missing = |why: Error| {
        let path = path.display();
        Stop::Failed(format!("{path} on node {node}: {why}"))
    };
    let about = std::fs::metadata(&path).map_err(missing)?;
    if !about.is_file() {
        return Err(missing(Error::other("not a regular file")));
    }
    let changed = about.modified().map_err(missing)?;
    let changed = changed.duration_since(UNIX_EPOCH).unwrap_or_default();
    let mark = format!("{} {}", about.len(), changed.as_nanos());
    if taking.job.mark() != Some(mark.as_str()) {
        rows_of(&mut taking, File::open(&path).map_err(missing)?)?;
    }
    taking.end(&mark, None)
}

/// A table as it comes, with a bound for each row. Without that, a quote that nobody closes would take all the
/// rest into memory.
struct Bounded<R> {
    table: R,
    all: u64,
    of_row: Cell<usize>,
}

impl<R: Read> Read for Bounded<R> {
    fn read(&mut self, buffer: &mut [u8]) -> std::io::Result<usize> {
        if self.of_row.get() > limits::COPY_ROW_BYTES {
            return Err(Error::other("a row is too long; a quote may be missing"));
        }
        if self.all > limits::COPY_BYTES {
            return Err(Error::other("the source exceeds the size limit"));
        }
        let read = self.table.read(buffer)?;
        self.all += u64::try_from(read).unwrap_or(u64::MAX);
        *self.of_row.get_mut() += read;
        Ok(read)
    }
}

/// Takes in the rows of a CSV file.
fn rows_of(taking: &mut Taking<'_>, table: impl Read) -> Result<(), Stop> {
    let table = Bounded {
        table,
        all: 0,
        of_row: Cell::new(0),
    };
    let mut reader = csv::ReaderBuilder::new()
        .has_headers(false)
        .flexible(true)
        .from_reader(UnixLines(table));
    let mut next = |record: &mut csv::ByteRecord| {
        let more = reader.read_byte_record(record);
        reader.get_ref().0.of_row.set(0);
        more.map_err(|why| Stop::Failed(why.to_string()))
    };
    let mut record = csv::ByteRecord::new();
    next(&mut record)?;
    let headings = customer_kind(&taking.job.site).headings();
    let columns = CustomerColumns::of(&record, &headings).map_err(Stop::Failed)?;
    let names = columns.names();
    while next(&mut record)? {
        let line = record.position().map_or(0, csv::Position::line);
        taking.row(&names, line, columns.line(line, record.iter()))?;
    }
    Ok(())
}

/// Copies a table from a program that speaks the line protocol: the rows that were changed since the last copy,
/// if the program knows them.
fn from_line(mut taking: Taking<'_>, host: &Line) -> Result<(), Stop> {
    let before = taking.job.mark();
    let question = json!({"id": 1, "copy": taking.job.name.as_str(), "since": before}).to_string();
    let asking = async {
        let mut lines = host.connect().await?;
        let asked = lines.send(question).await;
        asked.map(|()| lines).map_err(|why| why.to_string())
    };
    let mut lines = taking.wait(limits::COPY_REACHED, asking)?;
    let headings = customer_kind(&taking.job.site).headings();
    let mut names = BTreeSet::from(["id".to_owned()]);
    for number in 1.. {
        let said = taking.wait(limits::COPY_SILENCE, hear(&mut lines))?;
        if let Some(end) = said.get("end").and_then(Value::as_str) {
            return taking.end(end, before);
        }
        let refused = said.get("refused").and_then(Value::as_str);
        let row = match (said.get("row").and_then(Value::as_object), refused) {
            (Some(row), _) => {
                let columns = row.keys().map(String::as_bytes);
                let columns = CustomerColumns::of(columns, &headings).map_err(Stop::Failed)?;
                // A row may leave out what it has no value for. With other columns each time, every row would
                // need a commit of its own.
                names.extend(columns.names());
                line_of(&columns, number, row)
            }
            (None, Some(why)) => Err(why.to_owned()),
            (None, None) => return Err(Stop::Failed(STRANGE.to_owned())),
        };
        taking.row(&names, number, row)?;
    }
    Ok(())
}

/// A row in JSON as it would stand in a file.
fn line_of(
    columns: &CustomerColumns,
    number: u64,
    row: &Map<String, Value>,
) -> Result<CustomerLine, String> {
    let texts = row
        .iter()
        .map(|(name, value)| text(value).ok_or_else(|| format!("{name} contains nested values")));
    let texts: Vec<String> = texts.collect::<Result<_, _>>()?;
    columns.line(number, texts.iter().map(String::as_bytes))
}

/// A value in JSON as text, several of them with commas between.
fn text(value: &Value) -> Option<String> {
    match value {
        Value::Null => Some(String::new()),
        Value::Bool(is_so) => Some(is_so.to_string()),
        Value::Number(number) => Some(with_point(&number.to_string())),
        Value::String(text) => Some(text.clone()),
        Value::Array(values) => {
            let texts = values.iter().map(text).collect::<Option<Vec<String>>>()?;
            Some(texts.join(","))
        }
        Value::Object(_) => None,
    }
}
