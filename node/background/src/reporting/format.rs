//! Formatting of labels, values and links for HTML reports.

use strowger_formats::document::{Cell, Table};
use strowger_model::conversation::Medium;
use strowger_model::ivr::announcement::Language;
use strowger_service::view::call::summary::format_duration;
use strowger_site::screen_pop_url::escape;

/// Placeholder for an undefined value.
pub const NONE: &str = "–";

/// Returns a function that picks the English or the Chinese text.
pub fn translator(language: Language) -> impl Fn(&'static str, &'static str) -> &'static str + Copy {
    move |english, chinese| {
        if language == Language::Zh { chinese } else { english }
    }
}

/// The title of a digital channel.
pub fn channel(medium: Medium, language: Language) -> &'static str {
    let t = translator(language);
    match medium {
        Medium::Chat => t("Chat", "在线客服"),
        Medium::Sms => t("SMS", "短信"),
        Medium::Connector => t("Messenger", "即时消息"),
        Medium::Email => t("E-mail", "邮件"),
        Medium::Fax => t("Fax", "传真"),
    }
}

/// The `strftime` pattern of a date, as `Intl` writes it on the other pages.
pub fn date_pattern(language: Language) -> &'static str {
    translator(language)("%b %-d, %Y", "%Y年%-m月%-d日")
}

/// A duration, such as `1:05`.
pub fn duration(ms: impl Into<Option<u64>>) -> Cell {
    ms.into().map_or_else(|| Cell::new(NONE), |ms| Cell::new(format_duration(ms)))
}

/// Formats a per-mille value as a percentage.
pub fn percent(permille: Option<u64>) -> Cell {
    permille.map_or_else(|| Cell::new(NONE), |rate| Cell::new(format!("{}.{}%", rate / 10, rate % 10)))
}

/// `path` with a query of the parameters that are not empty.
pub fn url<'a>(path: &str, query: impl IntoIterator<Item = (&'a str, &'a str)>) -> String {
    let (mut url, mut separator) = (path.to_owned(), '?');
    for (name, value) in query.into_iter().filter(|(_, value)| !value.is_empty()) {
        url.push(std::mem::replace(&mut separator, '&'));
        escape(name, &mut url);
        url.push('=');
        escape(value, &mut url);
    }
    url
}

/// Builds a table from rows of (heading, cell) pairs. A table without rows has no headings; documents omit it.
pub(crate) fn labelled_table<'h, R>(title: &str, rows: impl IntoIterator<Item = R>) -> Table
where
    R: IntoIterator<Item = (&'h str, Cell)>,
{
    let mut table = Table::new(title, &[], []);
    for row in rows {
        let (headings, cells) = row.into_iter().map(|(heading, cell)| (heading.to_owned(), cell)).unzip();
        table.headers = headings;
        table.rows.push(cells);
    }
    table
}
