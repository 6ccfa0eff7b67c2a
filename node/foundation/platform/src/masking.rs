//! Masks external parties' personal data from roles that may not see it: in API responses, events, webhooks, phone
//! displays and the log.
//!
//! All strings are scanned for anything that could be a phone number, whatever their field, so fields added later are
//! covered too. The site's own numbers and agents stay visible, as do resource ids and responses marked [`MaskExempt`].
//! Names are masked where customer rows are read.
//!
//! Invariant: writing back a masked value unmodified changes nothing ([`Mask::restore_masked`]).

use std::borrow::Cow;
use std::fmt;
use std::ops::Range;
use std::sync::Arc;

use axum::body::{Body, Bytes, HttpBody, to_bytes};
use axum::http::{StatusCode, header};
use axum::response::{IntoResponse, Response};
use futures_util::StreamExt;
use strowger_api as api;
use strowger_dialplan::directory::called_e164;
use strowger_model::call::{CallRow, LegRole};
use strowger_model::ids::{AgentId, Extension, QueueName};
use strowger_model::number::DIGITS_MIN;
use strowger_model::security::access::Role;
use strowger_model::site::{PrivacyLevel, Site};
use strowger_state::State;
use strowger_state::crm::participant::address_spans;

/// The placeholder for masked text. It cannot be dialled, and no code begins with it.
pub const HIDDEN: &str = "****";
const SHOWN_DIGITS: usize = 4;
/// Maximum digits of a masked number: payment card numbers are longer than any phone number.
const DIGITS_MAX: usize = 19;
/// Minimum digits of a grouped number such as `138 0013 8000`, unless it begins with `+` or 0.
const GROUPED_MIN: usize = 10;
/// Maximum length of an alphabetic prefix directly before a number, as in `tel13800138000`.
const PREFIX_LEN_MAX: usize = 5;
/// Fields that hold resource ids, or amounts as strings. None contains an external phone number.
const ID_FIELDS: [&str; 18] = [
    "id",
    "cursor",
    "customer",
    "entity",
    "mac",
    "path",
    "timestamp",
    "agent",
    "agents",
    "queue",
    "queues",
    "trunk",
    "client",
    "of",
    "into",
    "merged",
    "used",
    "most",
];

/// Fields with a customer id, an agent's note or IVR digits.
const CONTENT_FIELDS: [&str; 3] = ["customer", "note", "keys"];

/// Exempts a response from masking. Used for responses without personal data, whose monetary amounts would otherwise be
/// mistaken for phone numbers.
#[derive(Clone, Copy, Debug)]
pub struct MaskExempt;

/// Determines what is masked for a viewer.
#[derive(Clone, Default)]
pub struct Mask {
    level: PrivacyLevel,
    /// The site's own numbers, extensions, agents and queues are never masked.
    site: Option<Arc<Site>>,
    /// Customer ids, agents' notes and IVR digits are hidden too.
    redacts_content: bool,
}

impl fmt::Debug for Mask {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(out, "Mask({})", self.level.as_str())
    }
}

/// The byte range of a number in a text.
struct NumberSpan {
    from: usize,
    to: usize,
}

impl Mask {
    pub fn new(level: PrivacyLevel, site: Option<Arc<Site>>) -> Self {
        Self { level, site, redacts_content: false }
    }

    pub fn for_role(state: &State, role: Role) -> Self {
        let site = state.first_site().map(|row| Arc::clone(&row.site));
        let level = match &site {
            Some(site) => site.privacy.for_role(role),
            None => PrivacyLevel::Full,
        };
        Self::new(level, site)
    }

    /// The mask for the phone display on a call leg. An agent's phone must reveal no more about a customer than the
    /// agent desktop does, so the agent role's mask applies to queue calls, last-caller returns and campaign calls.
    pub fn for_phone(state: &State, call: &CallRow, role: &LegRole) -> Self {
        let mask = Self::for_role(state, Role::Agent);
        let is_agent_leg = match role {
            _ if mask.shows_numbers() => false,
            LegRole::Agent(_) => true,
            LegRole::Caller | LegRole::Extension(_) => {
                let is_from_desktop = call.task.is_some() || call.case.is_some();
                is_from_desktop || is_last_caller_return(state, call)
            }
            LegRole::Trunk(..) | LegRole::Supervisor(_) => false,
        };
        match is_agent_leg {
            true => mask,
            false => Self::default(),
        }
    }

    pub fn at_most(mut self, level: PrivacyLevel) -> Self {
        self.level = self.level.max(level);
        self
    }

    /// Sets whether customer ids, agents' notes and IVR digits in JSON are also hidden.
    pub fn hiding_content(mut self, redacts: bool) -> Self {
        self.redacts_content = redacts;
        self
    }

    pub fn redacts_content(&self) -> bool {
        self.redacts_content
    }

    pub fn level(&self) -> PrivacyLevel {
        self.level
    }

    pub fn shows_numbers(&self) -> bool {
        self.level == PrivacyLevel::Full
    }

    /// Whether external parties' names are hidden too.
    pub fn redacts_names(&self) -> bool {
        self.level == PrivacyLevel::Hidden
    }

    /// Masks the external numbers in `text`.
    pub fn redact_text<'t>(&self, text: &'t str) -> Cow<'t, str> {
        if self.shows_numbers() {
            return text.into();
        }
        let mut out = String::with_capacity(text.len());
        self.mask_numbers_into(text, &mut out);
        out.into()
    }

    /// Masks the external numbers in a JSON document. Keys, ids and numeric literals are left unchanged.
    pub fn redact_json(&self, text: String) -> String {
        if self.shows_numbers() && !self.redacts_content {
            return text;
        }
        let mut out = String::with_capacity(text.len());
        let (mut rest, mut field) = (text.as_str(), "");
        let (mut is_in_notes, mut is_in_call_data) = (false, false);
        while let Some(begin) = rest.find('"') {
            let (before, quoted) = rest.split_at(begin + 1);
            // Notes contain no nested arrays, so the next `]` ends the `notes` array.
            is_in_notes = (is_in_notes || field == "notes") && !before.contains(']');
            is_in_call_data = (is_in_call_data || field == "call_data") && !before.contains('}');
            let is_content = CONTENT_FIELDS.contains(&field) || is_in_notes && field == "text";
            out.push_str(before);
            let (inside, after) = quoted.split_at(end_of_string(quoted));
            if after.get(1..).is_some_and(|after| after.trim_start().starts_with(':')) {
                field = inside;
                out.push_str(inside);
            } else if (is_content || is_in_call_data) && self.redacts_content || is_in_call_data && self.redacts_names()
            {
                out.push_str(HIDDEN);
            } else if is_identifier(field, inside) && !is_in_call_data {
                out.push_str(inside);
            } else {
                self.mask_numbers_into(inside, &mut out);
            }
            let quote = after.len().min(1);
            out.push_str(&after[..quote]);
            rest = &after[quote..];
        }
        out.push_str(rest);
        out
    }

    /// Masks a customer field: entirely if names are hidden, or only its e-mail addresses if just phone numbers are
    /// hidden.
    fn redact_value(&self, text: &mut String) {
        if self.redacts_names() {
            HIDDEN.clone_into(text);
        } else if !self.shows_numbers() {
            for (span, masked) in masked_addresses(text).into_iter().rev() {
                text.replace_range(span, &masked);
            }
        }
    }

    pub fn redact_customer(&self, mut customer: api::Customer) -> api::Customer {
        for text in customer.fields.values_mut().chain([&mut customer.name]) {
            self.redact_value(text);
        }
        customer
    }

    /// Masks the computed values, which may repeat the customer's fields.
    pub fn redact_profile(&self, profile: &mut api::ComputedProfile) {
        let values = profile.values.iter_mut().map(|value| &mut value.value);
        let unconfirmed = profile.unconfirmed.iter_mut();
        let unconfirmed = unconfirmed.filter_map(|field| field.value.as_mut());
        values.chain(unconfirmed).for_each(|text| self.redact_value(text));
    }

    /// Masks a record's values if names are hidden and it belongs to a customer.
    pub fn redact_record(&self, mut record: api::Record) -> api::Record {
        if self.redacts_names() && record.customer.is_some() {
            let values = record.fields.values_mut();
            values.for_each(|text| HIDDEN.clone_into(text));
        }
        record
    }

    /// Masks a case's customer name and free text if names are hidden.
    pub fn redact_case(&self, mut case: api::Case) -> api::Case {
        if self.redacts_names() {
            let notes = case.notes.iter_mut().map(|note| &mut note.text);
            let texts = case.fields.values_mut().chain(notes).chain(&mut case.name);
            let details = case.actions.iter_mut().filter_map(|run| run.detail.as_mut());
            for text in texts.chain(details).chain([&mut case.subject]) {
                HIDDEN.clone_into(text);
            }
        }
        case
    }

    /// Masks a task's customer name and free text if names are hidden. The free text may repeat the subject of a case.
    pub fn redact_task(&self, mut task: api::Task) -> api::Task {
        if self.redacts_names() {
            let texts = [&mut task.reason, &mut task.note].into_iter();
            let texts = texts
                .chain(&mut task.name)
                .chain(task.data.values_mut())
                .chain(task.lead.iter_mut().flat_map(|lead| {
                    let identity = [&mut lead.name, &mut lead.external_id];
                    lead.columns.values_mut().chain(&mut lead.emails).chain(identity)
                }))
                .chain(task.response.answers.values_mut());
            for text in texts.filter(|text| !text.is_empty()) {
                HIDDEN.clone_into(text);
            }
        }
        task
    }

    /// Masks the field values in a historical version of a customer, record or case.
    pub fn redact_version(&self, mut version: api::HistoricalVersion) -> api::HistoricalVersion {
        let changed = version.changes.iter_mut();
        let changed = changed.flat_map(|change| [&mut change.before, &mut change.after]);
        let texts = version.values.values_mut().chain(changed.flatten());
        texts.for_each(|text| self.redact_value(text));
        version
    }

    /// Unmasks an edited text: each masked part of `edited` is replaced with its value from `original`.
    pub fn restore_masked(&self, edited: &str, original: &str) -> String {
        if self.shows_numbers() || !edited.contains(HIDDEN) {
            return edited.to_owned();
        }
        let is_hidden_name = edited == HIDDEN && self.redacts_names();
        if is_hidden_name || edited == original || edited == self.redact_text(original) {
            return original.to_owned();
        }
        let mut with_addresses = edited.to_owned();
        if !self.redacts_names() {
            for (span, masked) in masked_addresses(original) {
                let restored = with_addresses.replacen(&masked, original.get(span.clone()).unwrap_or_default(), 1);
                // Restore the address only if it is still recognised in its new context; otherwise it would no longer
                // be masked.
                if address_spans(&restored).any(|found| restored.get(found) == original.get(span.clone())) {
                    with_addresses = restored;
                }
            }
        }
        let (mut out, mut rest) = (String::with_capacity(original.len()), with_addresses.as_str());
        let mut restored_spans = Vec::new();
        for NumberSpan { from, to } in self.find_numbers(original) {
            let number = &original[from..to];
            let masked = self.mask_number(number);
            if let Some((head, tail)) = rest.split_once(&*masked) {
                out.push_str(head);
                restored_spans.push((out.len(), out.len() + number.len()));
                out.push_str(number);
                // Insert a space, because a letter directly after the number would stop it from being recognised and
                // masked.
                if tail.bytes().next().is_some_and(is_word) {
                    out.push(' ');
                }
                rest = tail;
            }
        }
        out.push_str(rest);
        // An edit could surround a masked number with text that stops it from being recognised, which would reveal it.
        // In that case, restore nothing.
        let hidden = self.find_numbers(&out);
        let is_hidden = |(from, to): &(usize, usize)| {
            let mut hidden = hidden.iter();
            hidden.any(|span| span.from <= *from && *to <= span.to)
        };
        match restored_spans.iter().all(is_hidden) {
            true => out,
            false => edited.to_owned(),
        }
    }

    pub async fn mask_response(&self, response: Response) -> Response {
        let content_type = response.headers().get(header::CONTENT_TYPE);
        let content_type = content_type.and_then(|content_type| content_type.to_str().ok()).unwrap_or_default();
        let is_exempt = response.extensions().get::<MaskExempt>().is_some();
        if self.shows_numbers() && !self.redacts_content || is_exempt || !content_type.starts_with("application/json") {
            return response;
        }
        let (mut parts, body) = response.into_parts();
        parts.headers.remove(header::CONTENT_LENGTH);
        if body.size_hint().exact().is_some() {
            // The body is already in memory.
            return match to_bytes(body, usize::MAX).await {
                Ok(bytes) => Response::from_parts(parts, Body::from(self.redact_json_bytes(&bytes))),
                Err(_) => StatusCode::INTERNAL_SERVER_ERROR.into_response(),
            };
        }
        // Long lists are streamed in chunks of whole records.
        let mask = self.clone();
        let masked = body.into_data_stream().map(move |chunk| chunk.map(|chunk| mask.redact_json_bytes(&chunk)));
        Response::from_parts(parts, Body::from_stream(masked))
    }

    fn redact_json_bytes(&self, json: &[u8]) -> Bytes {
        self.redact_json(String::from_utf8_lossy(json).into_owned()).into()
    }

    fn mask_number(&self, number: &str) -> String {
        let digits = number.chars().filter(char::is_ascii_digit);
        let digits: Vec<char> = digits.collect();
        let last = match self.level {
            PrivacyLevel::Full => return number.to_owned(),
            PrivacyLevel::LastFour => digits.len().saturating_sub(SHOWN_DIGITS),
            PrivacyLevel::Hidden => digits.len(),
        };
        let last = digits.iter().skip(last);
        HIDDEN.chars().chain(last.copied()).collect()
    }

    fn mask_numbers_into(&self, text: &str, out: &mut String) {
        let mut copied = 0;
        for NumberSpan { from, to } in self.find_numbers(text) {
            out.push_str(&text[copied..from]);
            out.push_str(&self.mask_number(&text[from..to]));
            copied = to;
        }
        out.push_str(&text[copied..]);
    }

    /// Finds the external numbers in `text`, in order. They are ASCII, so the spans are on character boundaries.
    fn find_numbers(&self, text: &str) -> Vec<NumberSpan> {
        let bytes = text.as_bytes();
        let (mut found, mut at) = (Vec::new(), 0);
        while let Some(byte) = bytes.get(at) {
            // JSON escapes and percent-encoded bytes are not part of a number.
            let escaped = match byte {
                b'\\' if bytes.get(at + 1) == Some(&b'u') => 6,
                b'\\' => 2,
                b'%' if is_hex(bytes, at + 1) && is_hex(bytes, at + 2) => 3,
                _ => 0,
            };
            if escaped > 0 {
                at += escaped;
            } else if !is_word(*byte) {
                at += 1;
            } else if let Some(date) = end_of_date(bytes, at) {
                at = date;
            } else {
                let end = end_of_word(bytes, at);
                match self.number_at(text, (at, end)) {
                    Some(number) => {
                        at = number.to;
                        found.push(number);
                    }
                    None => at = end,
                }
            }
        }
        found
    }

    /// The external number that starts at this word, if any.
    fn number_at(&self, text: &str, (from, end): (usize, usize)) -> Option<NumberSpan> {
        let bytes = text.as_bytes();
        let word = &bytes[from..end];
        let prefix = word.iter().take_while(|byte| byte.is_ascii_alphabetic());
        let prefix = prefix.count();
        let is_numeric = word[prefix..].iter().all(u8::is_ascii_digit);
        if prefix > PREFIX_LEN_MAX || !is_numeric || prefix == word.len() {
            // An id, a hash or a name.
            return None;
        }
        let from = from + prefix;
        let has_plus = from > 0 && bytes[from - 1] == b'+';
        let begin = if has_plus { from - 1 } else { from };
        let has_dial_prefix = has_plus || bytes[from] == b'0';
        if self.is_internal(&text[begin..end]) || self.is_internal(&text[from..end]) {
            return None;
        }
        let (mut to, mut digits, mut group_len) = (end, end - from, end - from);
        while group_len < DIGITS_MIN
            && prefix == 0
            && let Some((next, next_end)) = next_group(bytes, to)
            && digits + next_end - next <= DIGITS_MAX
        {
            group_len = next_end - next;
            (to, digits) = (next_end, digits + group_len);
        }
        let is_grouped = to > end;
        let min_digits = match is_grouped && !has_dial_prefix {
            true => GROUPED_MIN,
            false => DIGITS_MIN,
        };
        // Anything longer than a phone or card number is a hash.
        let is_number = (min_digits..=DIGITS_MAX).contains(&digits);
        is_number.then_some(NumberSpan { from: begin, to })
    }

    /// True for a number, extension, agent or queue of the site.
    fn is_internal(&self, word: &str) -> bool {
        self.site.as_ref().is_some_and(|site| {
            site.numbers.contains_key(word)
                || site.queues.contains_key(&QueueName::from(word))
                || site.extensions.contains_key(&Extension::from(word))
                || site.agents.contains_key(&AgentId::from(word))
        })
    }
}

/// The e-mail addresses in a text, each with its masked form.
fn masked_addresses(text: &str) -> Vec<(Range<usize>, String)> {
    let masked = address_spans(text).filter_map(|span| {
        let (local, domain) = text.get(span.clone())?.rsplit_once('@')?;
        (!local.is_empty()).then(|| (span, format!("{HIDDEN}@{domain}")))
    });
    masked.collect()
}

/// Whether an agent is calling back the last caller. The PBX may have substituted the number, so the agent may never
/// have seen it.
fn is_last_caller_return(state: &State, call: &CallRow) -> bool {
    let extension = call.from.extension.as_ref();
    let Some((site, extension)) = state.site(&call.tenant).zip(extension) else {
        return false;
    };
    let station = (call.tenant.clone(), extension.clone());
    state.last_caller(&station).is_some_and(|last| {
        let number = called_e164(site, &call.from, &call.to);
        last == call.to || number.is_some_and(|number| number.to_string() == last)
    })
}

/// Whether the value is a resource id or a pagination cursor, which has only hex digits.
fn is_identifier(field: &str, value: &str) -> bool {
    ID_FIELDS.contains(&field) || field == "next" && value.bytes().all(|byte| byte.is_ascii_hexdigit())
}

/// The offset of the quotation mark that ends a JSON string.
fn end_of_string(quoted: &str) -> usize {
    let mut is_escaped = false;
    let end = quoted.bytes().position(|byte| {
        let ends = byte == b'"' && !is_escaped;
        is_escaped = byte == b'\\' && !is_escaped;
        ends
    });
    end.unwrap_or(quoted.len())
}

fn is_hex(bytes: &[u8], at: usize) -> bool {
    bytes.get(at).is_some_and(u8::is_ascii_hexdigit)
}

fn is_word(byte: u8) -> bool {
    byte.is_ascii_alphanumeric() || byte == b'_'
}

fn end_of_word(bytes: &[u8], from: usize) -> usize {
    let word = bytes[from..].iter().take_while(|byte| is_word(**byte));
    from + word.count()
}

/// The end of a date such as `2026-11-22` that begins here.
fn end_of_date(bytes: &[u8], from: usize) -> Option<usize> {
    let date = bytes.get(from..from + 10)?;
    let is_date = date.iter().enumerate().all(|(index, byte)| match index {
        4 | 7 => *byte == b'-',
        _ => byte.is_ascii_digit(),
    });
    let continues = bytes.get(from + 10).is_some_and(u8::is_ascii_digit);
    (is_date && !continues).then_some(from + 10)
}

/// The next group of digits, after one or two separators.
fn next_group(bytes: &[u8], from: usize) -> Option<(usize, usize)> {
    let separators = bytes[from..].iter().take_while(|byte| b" -()".contains(byte));
    let begin = from + Some(separators.count()).filter(|separators| (1..=2).contains(separators))?;
    let end = end_of_word(bytes, begin);
    let is_group = end > begin && bytes[begin..end].iter().all(u8::is_ascii_digit);
    (is_group && end_of_date(bytes, begin).is_none()).then_some((begin, end))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn mask(level: PrivacyLevel) -> Mask {
        let mut site = Site::default();
        site.agents.insert("10023456".into(), Default::default());
        Mask::new(level, Some(Arc::new(site)))
    }

    #[test]
    fn content_is_hidden_even_where_numbers_are_shown() {
        let json = |[customer, digits, note]: [&str; 3]| {
            format!(
                r#"{{"customer":"{customer}","keys":["{digits}","{digits}"],"note":"{note}","notes":[{{"by":"a1","text":"{note}"}},{{"text":"{note}"}}],"text":"+8613800138000"}}"#
            )
        };
        let plain = json(["C1", "1234", "leaks [again]"]);
        assert_eq!(mask(PrivacyLevel::Full).hiding_content(true).redact_json(plain), json([HIDDEN; 3]));
    }

    #[test]
    fn numbers_are_masked_in_any_format() {
        let mask = mask(PrivacyLevel::LastFour);
        for (text, expected) in [
            ("+8613800138000", "****8000"),
            ("13800138000", "****8000"),
            ("sip:13800138000@10.0.0.1:5060", "sip:****8000@10.0.0.1:5060"),
            ("call 138 0013 8000 today", "call ****8000 today"),
            ("+49 (30) 1234-567, Lee", "****4567, Lee"),
            ("请拨13800138000吧", "请拨****8000吧"),
            ("tel13800138000", "tel****8000"),
            ("https://crm/?n=%2B8613800138000", "https://crm/?n=%2B****8000"),
            (r"wants\n13800138000", r"wants\n****8000"),
            ("4111 1111 1111 1111", "****1111"),
        ] {
            assert_eq!(mask.redact_text(text), expected, "{text}");
        }
    }

    #[test]
    fn internal_numbers_dates_and_ids_are_not_masked() {
        let mask = mask(PrivacyLevel::LastFour);
        for text in [
            "4008",
            "1001 1002",
            "10023456",
            "2026-11-22 09:14",
            "2026-11-22T09:14:02.113Z",
            "192.168.100.200:5060",
            "call_0000000001912",
            "ab12345678cd",
            "0123456789012345678901234567890123456789",
        ] {
            assert_eq!(mask.redact_text(text), text);
        }
        assert_eq!(Mask::default().redact_text("+8613800138000"), "+8613800138000");
    }

    #[test]
    fn json_ids_and_keys_are_not_masked() {
        let text = r#"{"id":"1380013800","n":1380013800,"next":"00000000019a2000","numbers":
            ["+8613800138000"],"note":"say \"1380013800\"","1380013800" : 1}"#;
        let expected = r#"{"id":"1380013800","n":1380013800,"next":"00000000019a2000","numbers":
            ["****"],"note":"say \"****\"","1380013800" : 1}"#;
        assert_eq!(mask(PrivacyLevel::Hidden).redact_json(text.to_owned()), expected);
    }

    #[test]
    fn masked_text_round_trips_unchanged() {
        let original = "call 13800138000, or 138 0013 8001";
        for level in PrivacyLevel::ALL {
            let mask = mask(level);
            let edited = format!("{}!", mask.redact_text(original));
            assert_eq!(mask.restore_masked(&edited, original), format!("{original}!"));
        }
        let mask = mask(PrivacyLevel::LastFour);
        assert_eq!(mask.restore_masked("or ****8001", original), "or 138 0013 8001");
        assert_eq!(mask.restore_masked("****9999", original), "****9999");
    }

    #[test]
    fn masked_email_address_survives_edit() {
        let (mask, original) = (mask(PrivacyLevel::LastFour), "ann@a.example, ben@a.example, 13800138000");
        let mut masked = original.to_owned();
        mask.redact_value(&mut masked);
        let edited = format!("{}!", mask.redact_text(&masked));
        assert_eq!(edited, "****@a.example, ****@a.example, ****8000!");
        assert_eq!(mask.restore_masked(&edited, original), format!("{original}!"));
    }

    #[test]
    fn crafted_edit_cannot_reveal_masked_number() {
        let (mask, original) = (mask(PrivacyLevel::LastFour), "13800138000");
        for (edited, expected) in [
            ("****8000x", "13800138000 x"),
            ("****80001", "13800138000 1"),
            ("tel****8000", "tel13800138000"),
            ("telephone****8000", "telephone****8000"),
            ("x_****8000", "x_****8000"),
        ] {
            let restored = mask.restore_masked(edited, original);
            assert_eq!(restored, expected);
            assert!(!mask.redact_text(&restored).contains("138001"), "{edited}");
        }
    }

    #[test]
    fn call_data_is_masked_regardless_of_variable_names() {
        let json = r#"[{"call_data":{"id":"a}","name":"Ann"},"state":"up"},{"call_data":{},"state":"up"}]"#;
        let hidden = json.replace("a}", HIDDEN).replace("Ann", HIDDEN);
        assert_eq!(mask(PrivacyLevel::Full).hiding_content(true).redact_json(json.to_owned()), hidden);
        assert_eq!(mask(PrivacyLevel::Hidden).redact_json(json.to_owned()), hidden);
    }
}
