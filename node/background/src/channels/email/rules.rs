//! The routing rules of a mailbox, and the verdict of the mail server's spam filter.

use mail_parser::{HeaderForm, Message};
use strowger_model::ids::QueueName;
use strowger_model::site::EmailRule;

/// Where mail servers record the envelope recipient, which reveals an alias or Bcc.
const RECIPIENT_HEADERS: [&str; 6] = ["to", "cc", "bcc", "delivered-to", "x-original-to", "envelope-to"];
const SENDER_HEADERS: [&str; 2] = ["from", "reply-to"];

/// The result of the rules. Each value comes from the first matching rule that sets it.
#[derive(Debug, Default, PartialEq, Eq)]
pub(super) struct Verdict {
    pub queue: Option<QueueName>,
    pub priority: Option<i64>,
    pub spam: Option<bool>,
    /// The message has `X-Spam-Flag: YES`.
    pub is_flagged: bool,
}

pub(super) fn evaluate(rules: &[EmailRule], header: &Message<'_>) -> Verdict {
    let fields: Vec<(String, String)> = header
        .headers()
        .iter()
        .map(|field| {
            let parsed = field.parse_as(HeaderForm::Text);
            (field.raw_name().to_ascii_lowercase(), parsed.value().as_text().unwrap_or_default().to_lowercase())
        })
        .collect();
    let has =
        |header_name: &str, text: &str| fields.iter().any(|(name, value)| name == header_name && value.contains(text));
    let (to, from) = (addresses(header, &RECIPIENT_HEADERS), addresses(header, &SENDER_HEADERS));
    let matching: Vec<&EmailRule> = rules
        .iter()
        .filter(|rule| {
            matches_any(&rule.to, |pattern| to.iter().any(|address| matches_glob(pattern, address)))
                && matches_any(&rule.from, |pattern| from.iter().any(|address| matches_glob(pattern, address)))
                && matches_any(&rule.subject, |text| has("subject", text))
                && matches_any(&rule.headers, |(name, text)| has(name, text))
        })
        .collect();
    Verdict {
        queue: matching.iter().find_map(|rule| rule.queue.clone()),
        priority: matching.iter().find_map(|rule| rule.priority),
        spam: matching.iter().find_map(|rule| rule.spam),
        is_flagged: has("x-spam-flag", "yes"),
    }
}

fn matches_any<T>(patterns: &[T], matches: impl Fn(&T) -> bool) -> bool {
    patterns.is_empty() || patterns.iter().any(matches)
}

fn addresses(header: &Message<'_>, names: &[&str]) -> Vec<String> {
    let mut found = Vec::new();
    for field in names.iter().flat_map(|name| header.headers().all(*name)) {
        let parsed = field.parse_as(HeaderForm::Addresses);
        let mailboxes = parsed.value().as_address().into_iter().flat_map(|list| list.mailboxes());
        found.extend(mailboxes.filter_map(|addr| addr.address()).map(str::to_lowercase));
    }
    found
}

/// Matches the whole text, with `*` for any run of characters.
fn matches_glob(pattern: &str, text: &str) -> bool {
    let mut pieces = pattern.split('*');
    let (Some(first), Some(last)) = (pieces.next(), pieces.next_back()) else {
        return pattern == text;
    };
    text.strip_prefix(first)
        .and_then(|rest| pieces.try_fold(rest, |rest, piece| Some(rest.split_once(piece)?.1)))
        .is_some_and(|rest| rest.ends_with(last))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::channels::email::mime;

    #[test]
    fn first_matching_rule_wins_per_action() {
        let rules = [
            EmailRule {
                to: vec!["billing*@example.com".into()],
                queue: Some("billing".into()),
                ..EmailRule::default()
            },
            EmailRule {
                from: vec!["*@vip.example".into()],
                subject: vec!["outage".into(), "订单".into()],
                queue: Some("vip".into()),
                priority: Some(50),
                ..EmailRule::default()
            },
            EmailRule { headers: vec![("list-id".into(), String::new())], spam: Some(true), ..EmailRule::default() },
        ];
        let vip = "From: Li <LI@vip.example>\nSubject: Re: =?UTF-8?B?6K6i5Y2V?=\n";
        for (raw, expected) in [
            (vip.to_owned(), (Some("vip"), Some(50), None)),
            (format!("Delivered-To: billing+7@example.com\n{vip}"), (Some("billing"), Some(50), None)),
            (vip.replace("vip.example", "vip.example.org"), (None, None, None)),
            ("From: li@vip.example\nLIST-ID: <news>\n".to_owned(), (None, None, Some(true))),
        ] {
            let verdict = evaluate(&rules, &mime::split(raw.as_bytes()).expect("a header").0);
            assert_eq!(
                (verdict.queue.as_ref().map(QueueName::as_str), verdict.priority, verdict.spam),
                expected,
                "{raw}"
            );
        }
    }
}
