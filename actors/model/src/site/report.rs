//! Scheduled reports and saved SQL reports.

use serde::{Deserialize, Serialize};
use strowger_types::named_enum;

use crate::ids::{ClientName, ReportName};
use crate::site::{PrivacyLevel, Site};

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ReportSpec {
    /// The subject type; each subject gets its own rows.
    #[serde(rename = "of")]
    pub subject: ReportSubject,
    /// The interval length; each interval is one row.
    #[serde(rename = "by")]
    pub interval: ReportInterval,
    /// The schedule, which also sets the period covered.
    #[serde(rename = "every")]
    pub schedule: ReportSchedule,
    pub format: ReportFormat,
    /// Restricts the report to this client.
    pub client: Option<ClientName>,
    /// The subdirectory of `reports` in the generating node's data directory; `None` stores no file.
    #[serde(rename = "folder")]
    pub dir: Option<String>,
    /// The recipients.
    pub email: Vec<String>,
    /// The privacy level of exported CDRs.
    #[serde(rename = "shows", default, skip_serializing_if = "crate::encoding::is_default")]
    pub privacy: PrivacyLevel,
    /// The saved report to run, instead of `subject` and `interval`.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub saved: Option<ReportName>,
    /// Each file of a statement comes with a detached signature.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub is_signed: bool,
}

/// A query on the reporting database, with its chart.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct SavedReportSpec {
    /// The heading; empty uses the report's name.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub title: String,
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub title_zh: String,
    /// The note below the heading.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub description: String,
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub description_zh: String,
    /// One `SELECT` statement.
    pub sql: String,
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub chart: ReportChart,
    /// The columns to chart; empty for the numeric ones.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub series: Vec<String>,
    /// Restricts the report to this client's data, and hides it from other clients.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub client: Option<ClientName>,
}

named_enum! {
    #[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
    pub enum ReportChart {
        /// No chart.
        #[default]
        Table = "table",
        /// Grouped bars.
        Bar = "bar",
        Stacked = "stacked",
        Line = "line",
    }
}

impl Site {
    /// The name of a configured report or statement setting that requires feature level 2, if any.
    pub(crate) fn level_2_report_key(&self) -> Option<&'static str> {
        let reports = || self.reports.values();
        let keys = [
            (reports().any(|spec| spec.format == ReportFormat::Html), "an HTML report"),
            (reports().any(|spec| spec.schedule == ReportSchedule::Week), "a weekly report"),
            (reports().any(|spec| spec.subject == ReportSubject::Channel), "a channel report"),
            (
                self.clients.values().flat_map(|spec| &spec.prices).any(|price| price.per.is_digital()),
                "a price for a digital channel",
            ),
            (!self.issuer.is_empty(), "`issuer`"),
            (!self.statement_footer.is_empty(), "`statement_footer`"),
            (self.clients.values().any(|spec| !spec.address.is_empty()), "`address` of a client"),
        ];
        keys.into_iter().find_map(|(is_set, key)| is_set.then_some(key))
    }
}

named_enum! {
    /// The subject type of a report.
    #[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
    #[serde(rename = "ReportOf")]
    pub enum ReportSubject {
        #[default]
        Queue = "queue",
        Agent = "agent",
        Team = "team",
        Client = "client",
        /// The whole tenant.
        Tenant = "tenant",
        /// Individual CDRs instead of statistics.
        Calls = "calls",
        /// A client's monthly statement.
        Statement = "statement",
        /// The digital channels of each queue.
        Channel = "channel",
    }
}

named_enum! {
    /// The interval length of a report.
    #[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
    #[serde(rename = "ReportBy")]
    pub enum ReportInterval {
        /// 15 minutes.
        #[serde(rename = "Quarter")]
        QuarterHour = "quarter",
        Hour = "hour",
        #[default]
        Day = "day",
        /// One row for the whole period.
        Whole = "whole",
    }
}

named_enum! {
    /// How often a report is generated.
    #[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
    #[serde(rename = "ReportEvery")]
    pub enum ReportSchedule {
        /// After each day.
        #[default]
        Day = "day",
        /// After each month.
        Month = "month",
        /// After each week, Monday to Sunday.
        Week = "week",
    }
}

named_enum! {
    #[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
    pub enum ReportFormat {
        /// An Excel workbook.
        #[default]
        Xlsx = "xlsx",
        Csv = "csv",
        /// A page with charts, covering all subjects.
        Html = "html",
    }
}
