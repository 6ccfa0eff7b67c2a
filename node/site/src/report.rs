//! Reports that the exchange writes by itself, as a site file names them.

use strowger_core::ids::ReportName;
use strowger_core::site::{ReportBy, ReportEvery, ReportOf, ReportSpec};
use strowger_platform::fault::{Fault, code};
use strowger_platform::mail_server;

use super::keys::{SiteKey, fill};
use super::read::{Part, Reading, checked, duplicate, named, wrong};
use super::words;
use crate::limits;

type ReportKey = SiteKey<ReportSpec>;

pub(super) const REPORT: &[ReportKey] = &[
    ReportKey::apart("name", "\"daily\"", "its name, with which its files begin").needed(),
    ReportKey::word(
        "of",
        "\"queue\"",
        "what it is about: the figures of each `queue`, `agent`, `team`, `client` or of the whole \
         `tenant`, the record of each call (`calls`), or the [monthly statement](statements.md) of a \
         client company (`statement`): a page to print, and a sheet for Excel",
        |report| &mut report.of,
    ),
    ReportKey::word(
        "by",
        "\"hour\"",
        "length of the intervals, each of which gets a line: `quarter` of an hour, `hour`, `day`, or \
         `whole` for one line",
        |report| &mut report.by,
    ),
    ReportKey::word(
        "every",
        "\"day\"",
        "when it is written: after each `day` or `month`, of which it tells",
        |report| &mut report.every,
    ),
    ReportKey::word(
        "format",
        "\"xlsx\"",
        "the form of its files: `xlsx` for Excel, or `csv`",
        |report| &mut report.format,
    ),
    ReportKey::text(
        "client",
        "\"acme\"",
        "tells only of this client company",
        |reading, report, text| {
            report.client = Some(reading.client_named(&text)?);
            Ok(())
        },
    )
    .shown(|report| words::optional(report.client.as_ref())),
    ReportKey::text(
        "folder",
        "\"acme\"",
        "where the files stay: a folder below `reports` in the data folder of the node that writes them",
        |_, report, text| {
            checked(&text)?;
            if text.value.starts_with('.') {
                let next = "write a name such as \"acme\"";
                return Err(wrong(&text, "a folder for reports", next));
            }
            report.folder = Some(text.value);
            Ok(())
        },
    )
    .shown(|report| words::optional(report.folder.as_ref())),
    ReportKey::texts(
        "email",
        "[\"boss@example.com\"]",
        "who gets it by e-mail; the node file says [over which mail server](mailboxes.md#by-e-mail)",
        |_, report, texts| {
            for text in texts {
                if !mail_server::is_address(&text.value) {
                    let next = "write such as \"boss@example.com\"";
                    return Err(wrong(&text, "an address for e-mail", next));
                }
                if report.email.len() >= limits::REPORT_READERS_MAX {
                    let next = format!("use at most {}", limits::REPORT_READERS_MAX);
                    let fault = Fault::new(code::SITE_VALUE, "too many addresses", next);
                    return Err(fault.at(text.place));
                }
                report.email.push(text.value);
            }
            Ok(())
        },
    )
    .shown(|report| words::list(&report.email)),
    ReportKey::word(
        "shows",
        "\"full\"",
        "what the records of calls (`calls`) tell of people outside: `full`; `last 4` for the last four \
         digits of numbers; `none` for no digit",
        |report| &mut report.shows,
    ),
];

impl Reading<'_> {
    /// Reads `[[report]]`.
    pub(super) fn report(&mut self, mut part: Part<'_, '_>) -> Result<(), Fault> {
        let mut spec = ReportSpec::default();
        fill(&[REPORT], self, &mut part, &mut spec)?;
        let name = named(&mut part, "name")?;
        if spec.folder.is_none() && spec.email.is_empty() {
            let what = format!("the report {} goes nowhere", name.value);
            let next = "add folder = \"reports\" or email = [\"boss@example.com\"]";
            return Err(Fault::new(code::SITE_VALUE, what, next).at(name.place));
        }
        if spec.client.is_some() && matches!(spec.of, ReportOf::Team | ReportOf::Tenant) {
            let what = "figures of teams and of the whole tenant belong to no client company";
            let next = "write of = \"client\", or leave the key client out";
            return Err(Fault::new(code::SITE_VALUE, what, next).at(name.place));
        }
        if spec.of == ReportOf::Statement {
            self.statement(&part, &mut spec)?;
        }
        let reports = &mut self.read.site.reports;
        if reports.len() >= limits::REPORTS_MAX {
            let next = format!("use at most {}", limits::REPORTS_MAX);
            return Err(Fault::new(code::SITE_VALUE, "too many reports", next).at(name.place));
        }
        let known = reports.insert(ReportName::from(name.value.as_str()), spec);
        known.map_or(Ok(()), |_| Err(duplicate("report", &name)))
    }

    /// Completes a report with statements. Each tells of a month of one client company.
    fn statement(&self, part: &Part<'_, '_>, spec: &mut ReportSpec) -> Result<(), Fault> {
        let fault = |what: &str, next: &str| {
            let fault = Fault::new(code::SITE_VALUE, what, next);
            Err(fault.at(part.place()))
        };
        if spec.client.is_none() {
            let what = "a report with statements names no client company";
            return fault(what, "add client = \"acme\"");
        }
        if part.written("every").is_some() && spec.every != ReportEvery::Month {
            let next = "write every = \"month\", or leave the key out";
            return fault("a statement tells of a month", next);
        }
        if ["by", "format"]
            .iter()
            .any(|key| part.written(key).is_some())
        {
            let next = "leave the keys by and format out";
            return fault("a statement is always a page and a sheet for Excel", next);
        }
        if self.read.site.records_days < limits::STATEMENT_RECORDS_DAYS {
            let next = format!(
                "set records_days in [tenant] to {} or more",
                limits::STATEMENT_RECORDS_DAYS
            );
            return fault("call records are deleted before a month is counted", &next);
        }
        (spec.every, spec.by) = (ReportEvery::Month, ReportBy::Whole);
        Ok(())
    }
}
