//! Classifies SMTP replies by phase, enhanced status code (RFC 3463) and, where those are ambiguous, by text.

use std::ops::RangeInclusive;

use strowger_platform::external_error::{Failure, Scope};

/// Postfix reports sender errors only at `RCPT`, and Exchange reports them with recipient mailbox status codes.
const SENDER_ERRORS: &[&str] = &[
    "sender address rejected",
    "client host rejected",
    "relay access denied",
    "relaying denied",
    "relay not permitted",
    "unable to relay",
    "sendasdenied",
    "quotaexceededexception",
    "sending limit",
    "sending quota",
];
/// These concern the account, unless the reply also mentions the recipient's mailbox.
const RATE_LIMITS: &[&str] =
    &["quota", "throttl", "rate limit", "ratelimit", "limit exceeded", "limit reached", "too many m", "too much mail"];
const RECIPIENT_ERRORS: &[&str] = &["mailbox", "over quota", "greylist", "graylist"];
/// Without these phrases or an enhanced status code, a 550 could also mean that the account is suspended.
const BAD_ADDRESS: &[&str] = &["no such", "unknown", "invalid", "not found", "not exist", "unrouteable"];
/// A shorter id could be guessed to forge a bounce, and a longer one would not fit on a header line.
const ID_BYTES: RangeInclusive<usize> = 8..=900;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Phase {
    Mail,
    Rcpt,
    /// The `DATA` command and the content.
    Data,
    /// The terminating dot.
    EndOfData,
}

/// A negative or missing reply.
pub(super) struct Refusal {
    pub phase: Phase,
    /// `None` without a reply.
    pub code: Option<u16>,
    /// The reply with its code, or the network error.
    pub text: String,
}

impl Refusal {
    pub fn classify(&self) -> Failure {
        let text = self.text.as_str();
        match (self.code, self.phase) {
            (Some(code), _) => Failure::new(self.scope(code), text),
            // The server may have accepted the message without confirming it (RFC 1047).
            (None, Phase::EndOfData) => {
                Failure::unknown_outcome(format!("the SMTP server did not confirm the message: {text}"))
            }
            (None, Phase::Mail) => Failure::provider(text),
            (None, Phase::Rcpt | Phase::Data) => Failure::unclassified(text),
        }
    }

    /// True if the connection is closed, or its login has expired.
    pub fn ends_session(&self) -> bool {
        matches!(self.code, None | Some(421 | 530 | 535))
    }

    /// True if a new session may accept the message immediately: servers limit a session's age and message count.
    pub fn may_end_session(&self) -> bool {
        self.phase == Phase::Mail && (self.ends_session() || self.code < Some(500))
    }

    fn scope(&self, code: u16) -> Scope {
        // An address could contain any of the phrases.
        let words = self.text.split_whitespace().filter(|word| !word.contains('@'));
        let text = words.collect::<Vec<_>>().join(" ").to_lowercase();
        let mentions = |phrases: &[&str]| phrases.iter().any(|phrase| text.contains(phrase));
        let status = enhanced_status(&text).map(|[_, subject, detail]| (subject, detail));
        let (is_rcpt, is_transient) = (self.phase == Phase::Rcpt, code < 500);
        let message_scope = if is_transient { Scope::Temporary } else { Scope::Permanent };
        if self.phase == Phase::Mail
            || matches!(code, 421 | 432 | 454 | 530 | 534 | 535 | 538)
            || status.is_some_and(is_account_status)
            || mentions(SENDER_ERRORS)
        {
            return Scope::Provider;
        }
        match status {
            // A problem with this message's address, mailbox or size.
            Some((1, _) | (2, 1..=4) | (3, 4) | (6, 7)) => message_scope,
            _ if code == 552 && mentions(&["size"]) => message_scope,
            _ if !is_transient && mentions(&["sender"]) => Scope::Unclassified,
            _ if mentions(RECIPIENT_ERRORS) && (is_rcpt || is_transient) => message_scope,
            _ if mentions(RATE_LIMITS) => Scope::Provider,
            Some((2 | 6, _) | (7, 1)) if is_transient => Scope::UnclassifiedTemporary,
            Some((3, _)) if is_transient => Scope::Provider,
            _ if is_transient && (is_rcpt || code == 450) => Scope::UnclassifiedTemporary,
            _ if is_transient => Scope::Provider,
            _ if code == 552 && is_rcpt => message_scope,
            // A policy or content filter may concern this message or all of them.
            Some((3 | 6 | 7, _)) => Scope::Unclassified,
            _ if is_rcpt && (matches!(code, 501 | 551 | 556) || mentions(BAD_ADDRESS)) => message_scope,
            _ => Scope::Unclassified,
        }
    }
}

/// True for a status about the sender's address, quota or login, or about the mail system. Detail codes above 30 are
/// specific to Exchange Online.
fn is_account_status(status: (u16, u16)) -> bool {
    matches!(status, (1, 7 | 8 | 90) | (2, 251..=255) | (3, 1 | 2 | 5) | (4, 5) | (7, 8..=14 | 57 | 60))
}

/// The class, subject and detail of the first enhanced status code of a failure.
pub fn enhanced_status(text: &str) -> Option<[u16; 3]> {
    text.split([' ', '-', '#', '(', ')']).find_map(|word| {
        let numbers: Option<Vec<u16>> = word.split('.').map(|part| part.parse().ok()).collect();
        <[u16; 3]>::try_from(numbers?).ok().filter(|[class, ..]| matches!(class, 4 | 5))
    })
}

/// Extracts the id from a 250 reply: Outlook reports the rewritten Message-ID, and Amazon SES reports its local part.
pub(super) fn assigned_id(line: &str) -> Option<&str> {
    let mut words = line.split_whitespace();
    let bracketed = words.clone().find_map(|word| word.strip_prefix('<')?.strip_suffix('>'));
    let id = bracketed.or_else(|| words.next_back().filter(|word| word.contains(char::is_numeric)))?;
    let is_plain = id.bytes().all(|byte| byte.is_ascii_graphic() && !b"<>[]".contains(&byte));
    (is_plain && ID_BYTES.contains(&id.len())).then_some(id)
}

#[cfg(test)]
mod tests {
    use super::Phase::{Data, EndOfData, Mail, Rcpt};
    use super::Scope::{Permanent, Provider, Temporary, Unclassified, UnknownOutcome};
    use super::*;

    #[test]
    fn replies_are_classified_by_scope() {
        for (phase, text, scope) in [
            (Mail, "550 Not allowed", Provider),
            (Rcpt, "550 5.1.1 <quota@example.org> unknown", Permanent),
            (Rcpt, "550 No such user", Permanent),
            (Rcpt, "550 Account suspended", Unclassified),
            (Rcpt, "550 Daily limit exceeded", Provider),
            (Rcpt, "451 4.3.0 Lookup failure", Provider),
            (Rcpt, "450 4.1.2 Domain not found", Temporary),
            (Rcpt, "452 4.2.2 Quota exceeded", Temporary),
            (Rcpt, "554 5.7.1 Relay access denied", Provider),
            (Rcpt, "550 5.7.1 Refused", Unclassified),
            (Data, "550 5.4.5 Daily limit", Provider),
            (Data, "connection reset", Unclassified),
            (EndOfData, "454 Throttling failure", Provider),
            (EndOfData, "554 5.2.2 QuotaExceededException", Provider),
            (EndOfData, "451 4.3.0 Local error", Provider),
            (EndOfData, "451 4.7.1 Greylisted", Temporary),
            (EndOfData, "451 4.7.1 Try again later", Scope::UnclassifiedTemporary),
            (EndOfData, "554 5.6.0 Content rejected", Unclassified),
            (EndOfData, "552 5.3.4 Too large", Permanent),
            (EndOfData, "554 Transaction failed", Unclassified),
            (EndOfData, "timed out", UnknownOutcome),
        ] {
            let refusal = Refusal { phase, code: text[..3].parse().ok(), text: text.to_owned() };
            assert_eq!(refusal.classify().scope, scope, "{text}");
        }
    }

    #[test]
    fn assigned_id_is_parsed_from_the_reply() {
        for (line, id) in [
            ("2.0.0 OK <AB12@mx.example> [Hostname=mx1]", Some("AB12@mx.example")),
            ("Ok 0100018c-000000", Some("0100018c-000000")),
            ("2.0.0 Message accepted", None),
        ] {
            assert_eq!(assigned_id(line), id);
        }
    }
}
