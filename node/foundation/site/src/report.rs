//! The `[[report]]` section: scheduled reports.

use strowger_model::ids::ReportName;
use strowger_model::site::{ReportFormat, ReportInterval, ReportSchedule, ReportSpec, ReportSubject};
use strowger_platform::operator_error::OperatorError;
use strowger_platform::toml_reader::Section;

use super::keys::SiteKey;
use super::naming::check_reference;
use super::read::{
    SiteReader, check_limit, insert_unique, invalid_value, parse_email_address, read_name, validate_name, value_error,
};
use super::{bind, display};
use crate::limits;

type ReportKey = SiteKey<ReportSpec>;

pub(super) const REPORT: &[ReportKey] = &[
    ReportKey::manual("name", "\"daily\"", "report name, used as the file name prefix").since(1).required(),
    ReportKey::enumeration(
        "type",
        "\"queue\"",
        "report type: statistics by `queue`, `channel`, `agent`, `team`, `client` or `tenant`; CDRs \
         (`calls`); or a client's [monthly statement](../crm/clients.md) \
         (`statement`), as a printable page and an Excel workbook",
        |report| &mut report.subject,
    )
    .since(1),
    ReportKey::enumeration(
        "interval",
        "\"hour\"",
        "interval per row: `quarter-hour` (15 minutes), `hour`, `day`, or `total` for a single row",
        |report| &mut report.interval,
    )
    .since(1),
    ReportKey::enumeration(
        "every",
        "\"day\"",
        "reporting period; the report runs after each `day`, `week` (Monday to Sunday) or `month`",
        |report| &mut report.schedule,
    )
    .since(1),
    ReportKey::enumeration(
        "format",
        "\"xlsx\"",
        "file format: `xlsx` (Excel), `csv`, or `html` for the [report with charts](../contact-centre/reports.md)",
        |report| &mut report.format,
    )
    .since(1),
    ReportKey::bound("client", "\"acme\"", "restricts the report to this client", |report| {
        bind::client(&mut report.client)
    })
    .since(1),
    ReportKey::flag("sign", "false", "whether each file of a statement comes with a signature, as `FILE.sig`", |report| {
        &mut report.is_signed
    })
    .since(4)
    .details(
        "The signature is Ed25519. Give the client the public key from `strowger statement key CLIENT`, with which \
         `openssl pkeyutl -verify -rawin -pubin -inkey key.pem -in FILE -sigfile FILE.sig` checks a file. A restore \
         from backup makes a new key pair, so clients then need both public keys.",
    ),
    ReportKey::text(
        "directory",
        "\"acme\"",
        "output directory, under `reports` in the data directory of the node that runs the report",
        |_, report, text| {
            validate_name(&text)?;
            if text.value.starts_with('.') {
                let next = "use a name such as \"acme\"";
                return Err(invalid_value(&text, "a valid report directory name", next));
            }
            report.dir = Some(text.value);
            Ok(())
        },
    )
    .since(1)
    .details(
        "The last 400 files stay, and `strowger report list` names the node. In a saved report that is stored \
         there, numbers, addresses, names, free text and the result column `customer_id` are masked, but custom \
         fields are not. An erasure deletes such a file if it shows the person's ID, or a value from their fields, \
         call data or answers that nobody else has. It also does so for a row that may be theirs, in a list without \
         `GROUP BY` or totals. If the SQL reads personal columns, it does so for text that matches no stored value, \
         such as `hex(…)`, or for over 100,000 phrases. A value that has since been edited or has expired counts as \
         erased. Counts, sums, categories, the values of records without a customer and billing reports stay. A \
         notice, `FILE.erased.txt`, replaces the file, and `strowger report run` can run its period again. Keep the \
         hidden `.FILE.personal` markers, by which the erasure finds these files.",
    )
    .display_with(|report| display::optional(report.dir.as_ref())),
    ReportKey::texts(
        "email",
        "[\"boss@example.com\"]",
        "e-mail recipients; the [SMTP server](../pbx/voicemail.md#voicemail-to-e-mail) is \
         set in the node file",
        |_, report, texts| {
            for text in texts {
                let address = parse_email_address(text.clone(), "boss@example.com")?;
                check_limit(report.email.len(), limits::REPORT_RECIPIENTS_MAX, "recipients", &text.location)?;
                report.email.push(address);
            }
            Ok(())
        },
    )
    .since(1)
    .display_with(|report| display::list(&report.email)),
    ReportKey::enumeration(
        "show_numbers",
        "\"full\"",
        "external numbers in CDRs (`calls`) and saved reports: `full`, `last 4` (last four digits) or `none`",
        |report| &mut report.privacy,
    )
    .since(1),
    ReportKey::text(
        "saved",
        "\"\"",
        "name of a [saved report](../contact-centre/sql.md#run-and-save-a-query) to run, instead of `type` and `interval`",
        |reader, report, text| {
            if !text.value.is_empty() {
                let known = reader.parsed.site.saved_reports.keys().map(ReportName::as_str);
                check_reference("saved report", &text.value, &text.location, known)?;
                report.saved = Some(text.value.as_str().into());
            }
            Ok(())
        },
    )
    .since(3)
    .details(
        "`client` and `show_numbers` set its scope and masking, and the `html` format includes its chart. It waits \
         for a backfill, and may run for 120 s. A CSV report fails if it has a warning, which that format cannot \
         show.",
    )
    .display_with(|report| display::optional(report.saved.as_ref())),
];

impl SiteReader<'_> {
    pub(super) fn report(&mut self, mut section: Section<'_, '_>) -> Result<(), OperatorError> {
        let mut spec = self.read_keys(&[REPORT], &mut section)?;
        let name = read_name(&mut section, "name")?;
        if spec.dir.is_none() && spec.email.is_empty() {
            let what = format!("report {} has no destination", name.value);
            let next = "add directory = \"reports\" or email = [\"boss@example.com\"]";
            return Err(value_error(what, next, name.location));
        }
        if spec.client.is_some() && matches!(spec.subject, ReportSubject::Team | ReportSubject::Tenant) {
            let what = "team and tenant statistics cannot be filtered by client";
            let next = "set type = \"client\", or remove `client`";
            return Err(value_error(what, next, name.location));
        }
        if spec.is_signed && spec.subject != ReportSubject::Statement {
            return Err(value_error("only statements can be signed", "remove `sign`", section.location_of("sign")));
        }
        if spec.saved.is_some() {
            self.complete_saved_report(&section, &mut spec)?;
        } else if spec.subject == ReportSubject::Statement {
            self.complete_statement(&section, &mut spec)?;
        } else if spec.format == ReportFormat::Html {
            complete_html_report(&section, &mut spec)?;
        }
        let reports = &mut self.parsed.site.reports;
        check_limit(reports.len(), limits::REPORTS_MAX, "reports", &name.location)?;
        insert_unique(reports, "report", &name, spec)
    }

    /// Validates a scheduled report that runs a saved report, and fills in its client and interval.
    fn complete_saved_report(&self, section: &Section<'_, '_>, spec: &mut ReportSpec) -> Result<(), OperatorError> {
        if let Some(location) = section.key_location("type").or_else(|| section.key_location("interval")) {
            return Err(value_error(
                "the SQL of a saved report defines its rows",
                "remove `type` and `interval`",
                location,
            ));
        }
        let saved = spec.saved.as_ref().and_then(|name| self.parsed.site.saved_reports.get(name));
        if let Some(owner) = saved.and_then(|saved| saved.client.as_ref())
            && *spec.client.get_or_insert_with(|| owner.clone()) != *owner
        {
            let what = "the saved report belongs to another client";
            return Err(value_error(what, "remove `client`", section.location()));
        }
        spec.interval = ReportInterval::Whole;
        Ok(())
    }

    /// Validates and completes a statement report, which covers one month of one client.
    fn complete_statement(&self, section: &Section<'_, '_>, spec: &mut ReportSpec) -> Result<(), OperatorError> {
        let fail = |what: &str, next: &str| Err(value_error(what, next, section.location()));
        if spec.client.is_none() {
            let what = "a statement report requires `client`";
            return fail(what, "add client = \"acme\"");
        }
        if section.key_location("every").is_some() && spec.schedule != ReportSchedule::Month {
            let next = "set every = \"month\", or remove `every`";
            return fail("statements are always monthly", next);
        }
        if ["interval", "format"].iter().any(|key| section.key_location(key).is_some()) {
            let next = "remove `interval` and `format`";
            return fail("statements have a fixed format: a printable page and an Excel workbook", next);
        }
        if self.parsed.site.records_days_of(spec.client.as_ref()) < limits::STATEMENT_RECORDS_DAYS {
            let next = format!(
                "set records_days in [tenant] to {} or more, and no lower for the client",
                limits::STATEMENT_RECORDS_DAYS
            );
            return fail("CDR retention is too short for monthly statements", &next);
        }
        (spec.schedule, spec.interval) = (ReportSchedule::Month, ReportInterval::Whole);
        Ok(())
    }
}

/// Validates an HTML report and fills in its subject. If `interval` is unset, the interval is stored as `total`, which means
/// that it is derived from the reporting period.
fn complete_html_report(section: &Section<'_, '_>, spec: &mut ReportSpec) -> Result<(), OperatorError> {
    let fail = |what: &str, next: &str| Err(value_error(what, next, section.location()));
    if ["type", "show_numbers"].iter().any(|key| section.key_location(key).is_some()) {
        return fail("an HTML report has no report type or number masking option", "remove `type` and `show_numbers`");
    }
    if spec.interval == ReportInterval::Whole {
        return fail("the charts of an HTML report need intervals", "remove `interval`, or use quarter, hour or day");
    }
    if section.key_location("interval").is_none() {
        spec.interval = ReportInterval::Whole;
    }
    spec.subject = match spec.client {
        Some(_) => ReportSubject::Client,
        None => ReportSubject::Tenant,
    };
    Ok(())
}
