//! Voicemail, and the recordings of queue calls.

use std::ops::Range;
use std::time::{Duration, Instant};

use serde_json::Value;
use strowger_tests::netns_cluster::{nth_phone_ip, service};
use strowger_tests::phone::Phone;
use strowger_tests::poll::{DEADLINE, eventually};

use super::stored_data::Stored;
use super::workload::{Audit, Nodes, Workload};
use crate::failover::chaos::load::QueueCaller;

/// The mailboxes that receive voicemail. Each accepts 50 messages from unauthenticated callers, so this many are enough
/// for a ten-hour run.
pub const MAILBOXES: Range<usize> = 6_000..6_100;
/// Long enough for the greeting, the beep and the message.
const CALL_DURATION: Duration = Duration::from_secs(7);
const ANSWER_TIMEOUT: Duration = Duration::from_secs(3);
const VOICEMAIL_MS_MIN: u64 = 4_000;
/// The minimum audio in a queue call's recording. Agents hang up after 1.5 s.
const RECORDING_MS_MIN: u64 = 1_000;
/// How much audio a recording may lose in a failover: the documented two seconds, plus the failover time.
const FAILOVER_LOSS_MS: u64 = 3_000;

#[derive(Default)]
pub struct Voicemail {
    /// The caller and time span of each completed message.
    messages: Vec<(String, [Instant; 2])>,
}

impl Workload for Voicemail {
    fn name(&self) -> &'static str {
        "voicemail"
    }

    fn site_sections(&self) -> String {
        let sections = |name| {
            format!(
                "[[extension]]\nrange = '{name}'\n[[mailbox]]\nextension = '{name}'\ngreeting = 'hello.wav'\n\
                 [[number]]\nnumber = '7{name}'\ntarget = 'mailbox:{name}'\npublic = true\n"
            )
        };
        MAILBOXES.map(sections).collect()
    }

    fn contact(&mut self, n: usize, _: &Nodes) {
        let number = format!("7{}", MAILBOXES.start + n % MAILBOXES.len());
        let mut servers = [1, 2, 3].map(service).into_iter().cycle().skip(n).enumerate();
        let (phone, call) = eventually(2 * DEADLINE, "voicemail answers", || {
            let (attempt, server) = servers.next()?;
            let phone = Phone::new(nth_phone_ip(10), &format!("56{attempt:02}{n:05}"), "", 440);
            let call = phone.call(server, &number);
            if call.answered(ANSWER_TIMEOUT) {
                return Some((phone, call));
            }
            call.hang_up();
            call.ended(ANSWER_TIMEOUT);
            None
        });
        std::thread::sleep(CALL_DURATION);
        // A digit can be lost in a failover.
        let view = eventually(2 * DEADLINE, "voicemail confirms and hangs up", || {
            call.audio().send_dtmf("#");
            call.ended(CALL_DURATION)
        });
        self.messages.push((phone.user().to_owned(), [view.started, Instant::now()]));
    }

    fn verify(&mut self, stored: &Stored, audit: &mut Audit) -> String {
        let voicemails = stored.index("voicemails", "from");
        for (caller, span) in &self.messages {
            check_audio(caller, &voicemails(caller), VOICEMAIL_MS_MIN, *span, audit);
        }
        format!("{} deposited, {} stored", self.messages.len(), stored.0["voicemails"].len())
    }
}

pub fn verify_queue_calls(callers: &[QueueCaller], stored: &Stored, audit: &mut Audit) {
    audit.check(!callers.is_empty(), || "the queue served no callers".to_owned());
    let recordings = stored.index("recordings", "from");
    for QueueCaller { from, span, .. } in callers {
        check_audio(from, &recordings(from), RECORDING_MS_MIN, *span, audit);
    }
    println!("  queue: {} calls, {} recordings", callers.len(), stored.0["recordings"].len());
}

fn check_audio(caller: &str, rows: &[&Value], expected_ms: u64, span: [Instant; 2], audit: &mut Audit) {
    let lost_ms = if audit.was_interrupted(span) { FAILOVER_LOSS_MS } else { 0 };
    let is_complete = matches!(rows, [row] if row["audible_ms"].as_u64().unwrap_or(0) + lost_ms >= expected_ms);
    audit.check(is_complete, || format!("expected one recording of {caller} with {expected_ms} ms of audio: {rows:?}"));
}
