//! Sync sources: a local CSV file, an HTTP URL, or a line-protocol server.

use std::collections::{BTreeMap, BTreeSet};
use std::fs::File;
use std::io::{Error, Read};
use std::sync::Arc;
use std::time::UNIX_EPOCH;

use futures_util::SinkExt;
use serde_json::{Map, Value, json};
use strowger_api::CustomerLine;
use strowger_formats::table::crm::{CustomerColumns, customer_schema};
use strowger_formats::table::number::canonical;
use strowger_formats::table::{Options, Row, Source};
use strowger_model::site::{LookupSpec, SyncSource};
use strowger_platform::http_client::parse_ca_certificates;
use strowger_platform::lookup::line_protocol::{LineLookup, MALFORMED_RESPONSE, read_reply};
use strowger_service::NodeContext;
use strowger_service::crm::fields::locale;
use strowger_site::record_kind::customer_kind;

use super::SyncJob;
use super::import::{SyncAbort, SyncImporter};
use crate::crm::limits;

/// The subdirectory of the data directory that holds local sync files.
pub const SYNC_DIR: &str = "copies";

/// Runs one sync. Blocking.
pub fn sync_table(context: &NodeContext, job: &SyncJob) -> Result<(), SyncAbort> {
    let secret = secret(context, job)?;
    let authorities = job.spec.ca_certs.as_deref().unwrap_or_default();
    let authorities = parse_ca_certificates(authorities).map_err(SyncAbort::Failed)?;
    let importer = SyncImporter::new(context, job);
    match &job.spec.from {
        SyncSource::Url(url) => super::http::sync(importer, url, secret.as_deref(), &authorities),
        SyncSource::File(name) => sync_file(importer, name),
        SyncSource::Line(address) => {
            let (name, spec) = (job.name.secret(), LookupSpec::default());
            let secret = secret.unwrap_or_default();
            let line = LineLookup::new(address, &name, &spec, &secret, &authorities);
            sync_line_protocol(importer, &line.map_err(SyncAbort::Failed)?)
        }
    }
}

/// The source's secret, if one is configured.
fn secret(context: &NodeContext, job: &SyncJob) -> Result<Option<String>, SyncAbort> {
    if !job.spec.has_secret {
        return Ok(None);
    }
    let missing = "secret missing; reapply the site file with its secret files";
    match context.vault.host_secret(&*context.cluster.rows(), &job.site, &job.name.secret()) {
        Some(secret) => Ok(Some(secret)),
        None => Err(SyncAbort::Failed(missing.to_owned())),
    }
}

/// Syncs a local file if it has changed.
fn sync_file(mut importer: SyncImporter<'_>, name: &str) -> Result<(), SyncAbort> {
    let dir = importer.context.facade.data_dir().unwrap_or_default();
    let path = dir.join(SYNC_DIR).join(name);
    let node = importer.context.cluster.node();
    let io_error = |error: Error| {
        let path = path.display();
        SyncAbort::Failed(format!("{path} on node {node}: {error}"))
    };
    let metadata = std::fs::metadata(&path).map_err(io_error)?;
    if !metadata.is_file() {
        return Err(io_error(Error::other("not a regular file")));
    }
    let modified = metadata.modified().map_err(io_error)?;
    let modified = modified.duration_since(UNIX_EPOCH).unwrap_or_default();
    let watermark = format!("{} {}", metadata.len(), modified.as_nanos());
    if importer.job.watermark() != Some(watermark.as_str()) {
        import_file(&mut importer, File::open(&path).map_err(io_error)?)?;
    }
    importer.finish(&watermark, None)
}

/// Spools a response to an unnamed file, because the reader makes several passes.
pub(super) fn download(context: &NodeContext, mut body: impl Read) -> Result<File, Error> {
    let mut file = tempfile::tempfile_in(context.facade.data_dir().unwrap_or_else(std::env::temp_dir))?;
    while std::io::copy(&mut body.by_ref().take(1 << 20), &mut file)? > 0
        && file.metadata()?.len() <= limits::SYNC_MAX_BYTES
    {
        if context.stop.is_cancelled() || !context.facade.has_disk_space() {
            return Err(Error::other("the node is stopping, or the disks are nearly full"));
        }
    }
    Ok(file)
}

/// Imports the rows of a CSV file or workbook.
pub(super) fn import_file(importer: &mut SyncImporter<'_>, file: File) -> Result<(), SyncAbort> {
    if file.metadata().is_ok_and(|file| file.len() > limits::SYNC_MAX_BYTES) {
        return Err(SyncAbort::Failed("the source exceeds the size limit".to_owned()));
    }
    let failed = |error: strowger_formats::table::Error| SyncAbort::Failed(error.to_string());
    let options = Options { locale: locale(&importer.job.site), ..Options::default() };
    let schema = customer_schema(&customer_kind(&importer.job.site));
    let table =
        strowger_formats::table::Table::open(&Source::File(Arc::new(file)), &schema, &options).map_err(failed)?;
    table.require(&["id"]).map_err(|_| SyncAbort::Failed("missing column id".to_owned()))?;
    for note in &table.notes {
        tracing::info!(copy = importer.job.name.as_str(), note, "CRM sync file notice");
    }
    let columns = CustomerColumns::from_table(&table, &options.locale);
    let names = columns.names();
    for row in table.rows() {
        let row = row.map_err(failed)?;
        importer.add_row(&names, row.line, columns.parse_row(&row))?;
    }
    Ok(())
}

/// Syncs from a line-protocol server, incrementally if the server supports it.
fn sync_line_protocol(mut importer: SyncImporter<'_>, host: &LineLookup) -> Result<(), SyncAbort> {
    let previous = importer.job.watermark();
    let request = json!({"id": 1, "copy": importer.job.name.as_str(), "since": previous}).to_string();
    let connect = async {
        let mut connection = host.connect().await?;
        let sent = connection.send(request).await;
        sent.map(|()| connection).map_err(|reason| reason.to_string())
    };
    let mut connection = importer.block_on_source(limits::SYNC_CONNECT_TIMEOUT, connect)?;
    let mut rows = JsonRows::new();
    for number in 1.. {
        let reply = importer.block_on_source(limits::SYNC_IDLE_TIMEOUT, read_reply(&mut connection))?;
        if let Some(end) = reply.get("end").and_then(Value::as_str) {
            return importer.finish(end, previous);
        }
        let refused = reply.get("refused").and_then(Value::as_str);
        match (reply.get("row").and_then(Value::as_object), refused) {
            (Some(row), _) => rows.import(&mut importer, number, row)?,
            (None, Some(reason)) => importer.add_row(&rows.names, number, Err(reason.to_owned()))?,
            (None, None) => return Err(SyncAbort::Failed(MALFORMED_RESPONSE.to_owned())),
        }
    }
    Ok(())
}

pub(super) struct JsonRows {
    /// Caches the column layout for the previous row's keys. Matching headings is slow, and most rows have the same
    /// keys.
    layouts: BTreeMap<Vec<String>, Result<CustomerColumns, String>>,
    /// All columns so far. Rows may omit empty values, and each change of columns costs a commit.
    names: BTreeSet<String>,
}

impl JsonRows {
    pub(super) fn new() -> Self {
        Self { layouts: BTreeMap::new(), names: BTreeSet::from(["id".to_owned()]) }
    }

    pub(super) fn import(
        &mut self,
        importer: &mut SyncImporter<'_>,
        number: u64,
        row: &Map<String, Value>,
    ) -> Result<(), SyncAbort> {
        let keys: Vec<String> = row.keys().cloned().collect();
        self.layouts.retain(|known, _| *known == keys);
        let columns = self
            .layouts
            .entry(keys)
            .or_insert_with(|| CustomerColumns::from_names(row.keys(), &customer_kind(&importer.job.site)));
        let columns = columns.clone().map_err(SyncAbort::Failed)?;
        self.names.extend(columns.names());
        importer.add_row(&self.names, number, parse_json_row(&columns, number, row))
    }
}

/// Parses a JSON row like a row of a CSV file.
fn parse_json_row(columns: &CustomerColumns, number: u64, row: &Map<String, Value>) -> Result<CustomerLine, String> {
    let texts =
        row.iter().map(|(name, value)| cell_text(value).ok_or_else(|| format!("{name} contains nested values")));
    let texts: Vec<String> = texts.collect::<Result<_, _>>()?;
    columns.parse_row(&Row { line: number, cells: texts, ..Row::default() })
}

/// A JSON value as cell text; arrays are comma-separated.
fn cell_text(value: &Value) -> Option<String> {
    match value {
        Value::Null => Some(String::new()),
        Value::Bool(flag) => Some(flag.to_string()),
        Value::Number(number) => Some(canonical(&number.to_string())),
        Value::String(text) => Some(text.clone()),
        Value::Array(values) => {
            let texts = values.iter().map(cell_text).collect::<Option<Vec<String>>>()?;
            Some(texts.join(","))
        }
        Value::Object(_) => None,
    }
}
