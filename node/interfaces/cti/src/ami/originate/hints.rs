//! Optional Originate parameters: call data, auto-answer and caller ID. They are treated as hints, so an unusable value
//! is dropped rather than failing the call.

use strowger_model::call::data::{Variables, is_reserved, is_valid_name, is_valid_value};
use strowger_model::limits::CALL_VARIABLES;

use crate::ami::call_actions::call_data_key;
use crate::ami::channel::{ACCOUNT_CODE, CHANNEL_ID};
use crate::ami::message::Request;
use crate::limits;

#[derive(Default)]
pub(super) struct Hints {
    pub(super) data: Variables,
    pub(super) auto_answer: bool,
    /// Candidates for the caller ID; later ones take precedence.
    pub(super) caller_ids: Vec<String>,
    /// The size of `data` as JSON.
    bytes: usize,
}

impl Hints {
    pub(super) fn parse(request: &Request) -> Self {
        let mut hints = Self::default();
        for (header, name) in [("ChannelId", CHANNEL_ID), ("Account", ACCOUNT_CODE)] {
            hints.store(name.to_owned(), request.get(header).unwrap_or_default());
        }
        hints.caller_ids.extend(request.get("CallerID").map(|text| split_caller_id(text).1.to_owned()));
        for assignment in request.all("Variable").flat_map(split_assignments) {
            if let Some((name, value)) = assignment.split_once('=') {
                hints.assign(name.trim(), value);
            }
        }
        hints
    }

    fn assign(&mut self, name: &str, value: &str) {
        let upper = name.to_ascii_uppercase();
        if upper.contains("PJSIP_HEADER(") || upper.contains("SIPADDHEADER") {
            let header = format!("{name}{value}").to_ascii_lowercase().replace([' ', '-', '_'], "");
            self.auto_answer |= ["answerafter", "autoanswer", "ringanswer", "intercom", "answermode"]
                .iter()
                .any(|word| header.contains(word))
                && !header.contains("manual");
            self.auto_answer |= header.contains("info") && header.contains("answer");
        } else if ["CALLERID(NUM)", "CALLERID(NUMBER)", "CALLERID(ALL)"].contains(&upper.as_str()) {
            self.caller_ids.push(split_caller_id(value).1.to_owned());
        } else if let Ok(name) = call_data_key(name) {
            self.store(name, value);
        }
    }

    fn store(&mut self, name: String, value: &str) {
        let escapes = value.matches(['"', '\\']).count();
        let bytes = self.bytes + name.len() + value.len() + escapes + r#""":"","#.len();
        let fits = bytes <= limits::ORIGINATE_DATA_BYTES && self.data.len() < CALL_VARIABLES;
        if fits && is_valid_name(&name) && !is_reserved(&name) && !value.is_empty() && is_valid_value(value) {
            self.bytes = bytes;
            self.data.insert(name, value.to_owned());
        }
    }
}

/// The name and number in `"Name" <number>`, a bare number or a bare name.
pub(super) fn split_caller_id(text: &str) -> (&str, &str) {
    let is_number = text.chars().all(|c| c.is_ascii_digit() || "+*#-. ()".contains(c));
    let (name, number) = match text.rsplit_once('<') {
        Some(parts) => parts,
        None if is_number => ("", text),
        None => (text, ""),
    };
    (name.trim().trim_matches('"'), number.trim_end_matches('>').trim())
}

/// Splits at commas outside brackets and quotes, and removes the quotes and backslash escapes.
fn split_assignments(header: &str) -> Vec<String> {
    let (mut parts, mut part) = (Vec::new(), String::new());
    let (mut chars, mut depth, mut is_quoted) = (header.chars(), 0_i32, false);
    while let Some(c) = chars.next() {
        match c {
            '\\' => part.extend(chars.next()),
            '"' => is_quoted = !is_quoted,
            ',' if depth <= 0 && !is_quoted => parts.push(std::mem::take(&mut part)),
            _ => {
                depth += i32::from(matches!(c, '(' | '[')) - i32::from(matches!(c, ')' | ']'));
                part.push(c);
            }
        }
    }
    parts.push(part);
    parts.retain(|part| !part.is_empty());
    parts
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn unusable_variables_are_dropped() {
        let mut hints = Hints::default();
        for name in ["caller", "TIMEOUT(absolute)", "PJSIP_HEADER(add,X-Survey)", "a b", "__LEAD"] {
            hints.assign(name, "answer");
        }
        hints.assign("long", &"x".repeat(300));
        assert_eq!(Vec::from_iter(hints.data.keys()), ["LEAD"]);
        assert!(!hints.auto_answer);
        hints.assign("PJSIP_HEADER(add,Alert-Info)", "intercom");
        hints.assign("CALLERID(all)", "Sales <030555010>");
        assert!(hints.auto_answer);
        assert_eq!(hints.caller_ids, ["030555010"]);
        let mut plain = Hints::default();
        plain.assign("SIPADDHEADER", "Alert-Info: answer");
        assert!(plain.auto_answer);
    }

    #[test]
    fn commas_split_variables_unless_quoted_or_escaped() {
        assert_eq!(split_assignments(r#"a=1|2,F(add,X)=y,b="3,4",c=5\,6,"#), ["a=1|2", "F(add,X)=y", "b=3,4", "c=5,6"]);
    }
}
