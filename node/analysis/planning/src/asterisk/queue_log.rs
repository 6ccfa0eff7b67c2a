//! `queue_log`: lines of `TIME|CALL|QUEUE|MEMBER|EVENT|DATA…`.

use std::collections::{BTreeMap, BTreeSet};

use jiff::Timestamp;
use strowger_formats::table::cell::excerpt;
use strowger_formats::table::{Error, RawTable};

use super::{CallLog, CallResult, LoggedCall, SKIPPED_TITLES, check_size, seconds};
use crate::limits;

struct Entry<'t> {
    at: Timestamp,
    call: &'t str,
    queue: &'t str,
    member: &'t str,
    event: &'t str,
    data: Vec<&'t str>,
}

/// True if the table is a `queue_log`. Other tables may also begin with a number, so a file that is no longer in the
/// original pipe-separated form must contain a known Asterisk event.
pub(super) fn detect(table: &RawTable) -> bool {
    table.head().enumerate().any(|(index, row)| {
        parse(&row.cells.join("|")).is_some_and(|entry| {
            (index == 0 && table.separator() == Some('|'))
                || matches!(entry.event, "QUEUESTART" | "ENTERQUEUE" | "ADDMEMBER" | "RINGNOANSWER")
        })
    })
}

fn parse(text: &str) -> Option<Entry<'_>> {
    let mut fields = text.split('|');
    let entry = Entry {
        at: Timestamp::from_second(fields.next()?.split('.').next()?.parse().ok()?).ok()?,
        call: fields.next()?,
        queue: fields.next()?,
        member: fields.next()?,
        event: fields.next()?,
        data: fields.collect(),
    };
    entry.event.starts_with(char::is_alphabetic).then_some(entry)
}

#[derive(Default)]
struct Member {
    queues: BTreeSet<String>,
    is_logged_out: bool,
    is_paused: bool,
    available_since: Option<Timestamp>,
}

#[derive(Default)]
struct LogReader {
    log: CallLog,
    /// The index of each unfinished call, by its id and queue.
    open: BTreeMap<(String, String), usize>,
    members: BTreeMap<String, Member>,
    /// Answers and exits of calls that entered before the log begins.
    orphans: usize,
}

pub(super) fn read(table: &RawTable) -> Result<CallLog, Error> {
    let (mut reader, mut first, mut last) = (LogReader::default(), None::<Timestamp>, Timestamp::MIN);
    let lines = sorted_lines(table, &mut reader.log)?;
    let (mut this_second, mut duplicates) = (BTreeSet::<&str>::new(), 0);
    for (_, text) in &lines {
        let Some(entry) = parse(text) else { continue };
        if entry.at != last {
            this_second.clear();
        }
        last = entry.at;
        if this_second.insert(text.as_str()) {
            reader.track_call(&entry);
        } else {
            duplicates += usize::from(entry.event == "ENTERQUEUE");
        }
        // Member events are not deduplicated: a member may really pause twice in one second, and replaying a duplicated
        // second gives the same final state.
        reader.track_member(&entry, *first.get_or_insert(entry.at));
        check_size(reader.log.calls.len().max(reader.log.presence.len() + reader.members.len()))?;
    }
    let mut log = reader.log;
    for (name, member) in reader.members {
        log.presence.extend(member.available_since.map(|since| (name, since, last)));
    }
    log.is_queue_log = true;
    log.note(duplicates, "duplicate calls are counted once");
    log.note(reader.orphans, "calls without ENTERQUEUE are skipped");
    log.note(reader.open.len(), "calls with no end event in the log");
    Ok(log)
}

/// The valid lines by time, since rotated logs may be concatenated in any order, and may overlap.
fn sorted_lines(table: &RawTable, log: &mut CallLog) -> Result<Vec<(i64, String)>, Error> {
    let (mut lines, mut titles) = (Vec::<(i64, String)>::new(), 0);
    for row in table.rows() {
        let row = row?;
        let text = row.cells.join("|");
        let second = parse(&text).map(|entry| entry.at.as_second());
        match second {
            _ if lines.len() == limits::LOG_LINES_MAX => {
                let what = format!("more than {} lines", limits::LOG_LINES_MAX);
                return Err(Error::new(what, "use a shorter period"));
            }
            Some(second) => lines.push((second, text)),
            None if lines.is_empty() => titles += 1,
            None => {
                let what = format!("invalid queue_log line \"{}\"", excerpt(&text));
                return Err(Error::new(what, "correct or remove the line").at(row.line));
            }
        }
    }
    log.note(titles, SKIPPED_TITLES);
    lines.sort_by_key(|(second, _)| *second);
    Ok(lines)
}

impl LogReader {
    fn track_call(&mut self, entry: &Entry<'_>) {
        let key = (entry.call.to_owned(), entry.queue.to_owned());
        // The result, and the data field with the wait or the talk time.
        let (result, field) = match entry.event {
            "ENTERQUEUE" => {
                self.open.insert(key, self.log.calls.len());
                self.log.calls.push(LoggedCall {
                    at: entry.at,
                    queue: entry.queue.to_owned(),
                    ..LoggedCall::default()
                });
                return;
            }
            "CONNECT" => (Some(CallResult::Answered), 0_usize),
            "ABANDON" => (Some(CallResult::Abandoned), 2),
            "EXITWITHTIMEOUT" | "EXITEMPTY" => (Some(CallResult::Exited), 2),
            "EXITWITHKEY" => (Some(CallResult::Exited), 3),
            "COMPLETECALLER" | "COMPLETEAGENT" => (None, 1),
            "ATTENDEDTRANSFER" if entry.data.first() == Some(&"LINK") => (None, 4),
            "TRANSFER" | "BLINDTRANSFER" | "ATTENDEDTRANSFER" => (None, 3),
            _ => return,
        };
        let Some(call) = self.open.get(&key).and_then(|index| self.log.calls.get_mut(*index)) else {
            self.orphans += usize::from(result.is_some());
            return;
        };
        let elapsed = entry.at.as_second() - call.at.as_second() - call.wait_s.unwrap_or(0);
        let duration = entry.data.get(field).copied().and_then(seconds).or(Some(elapsed.clamp(0, 86_400)));
        match result {
            Some(result) => (call.result, call.wait_s) = (result, duration),
            None => call.talk_s = duration,
        }
        self.log.transfers += usize::from(entry.event.ends_with("TRANSFER"));
        if result != Some(CallResult::Answered) {
            self.open.remove(&key);
        }
    }

    fn track_member(&mut self, entry: &Entry<'_>, log_start: Timestamp) {
        if matches!(entry.member, "" | "NONE") {
            return;
        }
        let is_login = matches!(entry.event, "ADDMEMBER" | "AGENTLOGIN" | "AGENTCALLBACKLOGIN");
        let is_unpause = matches!(entry.event, "UNPAUSE" | "UNPAUSEALL");
        // A static member never logs in, so a member first seen in any other event is assumed available since the start
        // of the log.
        let member = self.members.entry(entry.member.to_owned()).or_insert_with(|| Member {
            available_since: (!is_login && !is_unpause).then_some(log_start),
            ..Member::default()
        });
        match entry.event {
            _ if is_login => {
                member.queues.insert(entry.queue.to_owned());
                member.is_paused = entry.data.contains(&"PAUSED");
                member.is_logged_out = false;
            }
            _ if is_unpause => member.is_paused = false,
            "REMOVEMEMBER" | "AGENTLOGOFF" | "AGENTCALLBACKLOGOFF" => {
                member.queues.remove(entry.queue);
                member.is_logged_out = member.queues.is_empty();
            }
            "PAUSE" | "PAUSEALL" => member.is_paused = true,
            // An Asterisk restart clears pauses without logging an event, so answering a call implies that the member
            // is available.
            "CONNECT" => (member.is_paused, member.is_logged_out) = (false, false),
            _ => {}
        }
        if !member.is_paused && !member.is_logged_out {
            member.available_since.get_or_insert(entry.at);
        } else if let Some(since) = member.available_since.take() {
            self.log.presence.push((entry.member.to_owned(), since, entry.at));
        }
    }
}
