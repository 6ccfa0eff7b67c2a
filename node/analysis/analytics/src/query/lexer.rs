//! A lexer for error messages, the audit trail and erasure. No access decision depends on it.

use strowger_api::SQL_BYTES_MAX;
use strowger_model::limits::AUDIT_TEXT_BYTES;

use super::{QueryError, views};
use crate::tables::{Column, TableDecl};

const QUOTES: [char; 5] = ['\'', '"', '`', '[', ']'];

/// The leading keywords of SQLite statements other than SELECT.
const OTHER_STATEMENTS: &str = "alter analyze attach begin commit create delete detach drop end explain insert \
    pragma reindex release replace rollback savepoint update vacuum";

/// Numbers with more digits than this may identify a person.
const AUDITED_DIGITS_MAX: usize = 3;

/// A statement without comments and literals, since an erasure could not recognise personal data in them.
pub fn audit_text(sql: &str) -> String {
    let sql = &sql[..sql.floor_char_boundary(SQL_BYTES_MAX)];
    let (mut text, mut end) = (String::new(), 0);
    for (offset, token) in tokens(sql) {
        if offset > end && !text.is_empty() {
            text.push(' ');
        }
        end = offset + token.len();
        let is_literal = token.starts_with(QUOTES) && !is_table_or_column_name(token.trim_matches(QUOTES))
            || token.bytes().filter(u8::is_ascii_digit).count() > AUDITED_DIGITS_MAX
            || !token.bytes().all(|byte| byte.is_ascii_graphic());
        text.push_str(if is_literal { "?" } else { token });
    }
    if text.len() > AUDIT_TEXT_BYTES {
        let tables: Vec<&str> = tables_in(sql).map(|table| table.name).collect();
        text = format!("[{}] {text}", tables.join(" "));
        text.truncate(AUDIT_TEXT_BYTES - "…".len());
        text.push('…');
    }
    text
}

/// The columns of a table that a statement names, or all if it has a wildcard.
pub(crate) fn columns_in(sql: &str, table: &'static TableDecl) -> Vec<&'static Column> {
    let has_wildcard = tokens(sql).zip(tokens(sql).skip(1)).any(|((_, before), (_, token))| {
        token == "*" && ["select", "distinct", "all", ",", "."].iter().any(|word| word.eq_ignore_ascii_case(before))
    });
    views::columns(table).filter(|column| has_wildcard || find(sql, column.name).is_some()).collect()
}

/// True if any part of a statement groups or aggregates rows.
pub(crate) fn is_aggregate(sql: &str) -> bool {
    tokens(sql).zip(tokens(sql).skip(1)).any(|((_, token), (_, next))| {
        matches!((token.to_ascii_lowercase().as_str(), next), ("group", _) | ("count" | "sum" | "total" | "avg", "("))
    })
}

fn is_table_or_column_name(name: &str) -> bool {
    views::tables().any(|table| table.name == name || table.position(name).is_some())
}

/// Reports the errors for which SQLite's own messages are unclear.
pub(super) fn check(sql: &str) -> Result<(), QueryError> {
    if sql.len() > SQL_BYTES_MAX {
        return Err(QueryError::invalid(
            format!("the SQL has {} bytes", sql.len()),
            format!("use at most {SQL_BYTES_MAX}"),
        ));
    }
    // SQLite would ignore the rest.
    if sql.contains('\0') {
        return Err(QueryError::invalid("the SQL contains a NUL character", "save it as UTF-8"));
    }
    let mut rest = tokens(sql).skip_while(|(_, token)| *token == ";");
    let Some((_, first)) = rest.next() else {
        return Err(QueryError::invalid("the SQL is empty", "pass a SELECT statement"));
    };
    if OTHER_STATEMENTS.split(' ').any(|word| word.eq_ignore_ascii_case(first)) {
        return Err(QueryError::not_select());
    }
    match rest.skip_while(|(_, token)| *token != ";").find(|(_, token)| *token != ";") {
        None => Ok(()),
        Some((offset, _)) => Err(QueryError::Invalid {
            what: "only one statement is allowed".to_owned(),
            position: position(sql, offset),
            next: "run the statements separately".to_owned(),
        }),
    }
}

/// The tables whose names occur in a statement.
pub(crate) fn tables_in(sql: &str) -> impl Iterator<Item = &'static TableDecl> {
    views::tables().filter(move |table| find(sql, table.name).is_some())
}

/// The offset of an identifier.
pub(super) fn find(sql: &str, name: &str) -> Option<usize> {
    let found = tokens(sql).find(|(_, token)| token.trim_matches(QUOTES).eq_ignore_ascii_case(name));
    found.map(|(offset, _)| offset)
}

pub(super) fn position(sql: &str, offset: usize) -> Option<String> {
    let (line, start) = sql.get(..offset)?.split('\n').enumerate().last()?;
    Some(format!("line {}, column {}", line + 1, start.chars().count() + 1))
}

/// The tokens with their offsets, without whitespace and comments.
pub(super) fn tokens(sql: &str) -> impl Iterator<Item = (usize, &str)> {
    let is_space = |c: char| c.is_whitespace() || c == '\u{feff}';
    let is_word = |c: char| c.is_alphanumeric() || c == '_';
    let mut offset = 0;
    let all = std::iter::from_fn(move || {
        let rest = sql[offset..].trim_start_matches(is_space);
        let through = |skip: usize, end: &str| rest[skip..].find(end).map_or(rest.len(), |at| skip + at + end.len());
        let length = match rest.chars().next()? {
            '-' if rest.starts_with("--") => through(2, "\n"),
            '/' if rest.starts_with("/*") => through(2, "*/"),
            '\'' | '"' | '`' => through(1, &rest[..1]),
            '[' => through(1, "]"),
            first if is_word(first) => rest.len() - rest.trim_start_matches(is_word).len(),
            first => first.len_utf8(),
        };
        let start = sql.len() - rest.len();
        offset = start + length;
        Some((start, &rest[..length]))
    });
    all.filter(|(_, token)| !token.starts_with("--") && !token.starts_with("/*"))
}
