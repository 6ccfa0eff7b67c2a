//! Summarises a call's outcome and its cause in one sentence, for supervisors.
//!
//! Names come from [`CallSummariser`], because customer names are in rows that the state does not hold.

use strowger_api as api;
use strowger_model::acd::outage::OutageMatch;
use strowger_model::acd::wait_reason::WaitReason;
use strowger_model::call::cdr::CdrRow;
use strowger_model::call::{
    CallRow, Cause, DesiredLegState, Disposition, ExitCause, ForwardInfo, ForwardReason, LegRole, LegRow,
};
use strowger_model::ids::{AgentId, SkillName};
use strowger_model::ivr::flow::IvrSession;
use strowger_model::statistics::counted_event::CountedEvent;
use strowger_model::statistics::counters::StatsEvent;
use strowger_model::time::TimeMs;

/// Shorter waits are reported as an immediate answer, ms.
const IMMEDIATE_MS: u64 = 3_000;

pub struct CallSummariser<'a> {
    /// The caller: the customer's name, or the number.
    pub caller: String,
    /// The callee of an outbound call, in the same form; `None` for any other call.
    pub called: Option<String>,
    pub agent: &'a dyn Fn(&AgentId) -> String,
}

/// Formats a duration such as `1:44`.
pub fn format_duration(ms: u64) -> String {
    let seconds = ms / 1_000;
    let (hours, minutes, seconds) = (seconds / 3_600, seconds / 60 % 60, seconds % 60);
    match hours {
        0 => format!("{minutes}:{seconds:02}"),
        hours => format!("{hours}:{minutes:02}:{seconds:02}"),
    }
}

/// Joins names with commas and a final `and`.
fn join_names(names: &[String]) -> String {
    match names {
        [] => "nobody".to_owned(),
        [only] => only.clone(),
        [first @ .., last] => format!("{} and {last}", first.join(", ")),
    }
}

/// Why an agent missed an offer. Summaries list the reasons in this order.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum MissReason {
    /// Ring timeout.
    NoAnswer,
    /// Declined on the phone or the desktop.
    Declined,
    /// The phone responded busy. Some phones also do so on a decline.
    Busy,
    /// The phone rejected unencrypted media.
    SrtpRequired,
}

impl MissReason {
    const ALL: [Self; 4] = [Self::NoAnswer, Self::Declined, Self::Busy, Self::SrtpRequired];

    /// The last reason given by the agent's phones or desktop for the offer that was missed at `at`.
    fn from_legs(legs: &[LegRow], agent: &AgentId, at: TimeMs) -> Self {
        let offered = legs.iter().filter(|leg| matches!(&leg.role, LegRole::Agent(id) if id == agent));
        // Ignore legs that start exactly at `at`, since they may belong to the next offer.
        let starts = offered.clone().map(|leg| leg.started_at);
        let started = starts.filter(|started| *started < at).max().unwrap_or(at);
        let offers = offered.filter(|leg| leg.started_at == started);
        let causes = offers.filter_map(|leg| match leg.desired {
            DesiredLegState::End(cause) => Some(cause),
            DesiredLegState::Alert | DesiredLegState::Answer => leg.cause,
        });
        let mut reasons = causes.filter_map(|cause| match cause.status {
            _ if cause == Cause::PLAIN_RTP_REFUSED => Some(Self::SrtpRequired),
            603 => Some(Self::Declined),
            486 | 600 => Some(Self::Busy),
            _ => None,
        });
        reasons.next_back().unwrap_or(Self::NoAnswer)
    }

    fn describe(self, names: &[String]) -> String {
        let names = join_names(names);
        match self {
            Self::NoAnswer => format!("{names} did not answer"),
            Self::Declined => format!("{names} declined"),
            Self::Busy => format!("the line was busy for {names}"),
            Self::SrtpRequired => format!("the phone used by {names} rejected unencrypted audio"),
        }
    }
}

/// Annotates a call's offers, given oldest first, with the agents who missed them and why.
pub fn annotate_missed_offers(offers: &mut [api::Explanation], counted: &[CountedEvent], legs: &[LegRow]) {
    let misses = counted.iter().filter(|event| event.event == StatsEvent::Missed);
    for (agent, at) in misses.filter_map(|event| Some((event.agent.as_ref()?, event.at))) {
        let (name, time) = (agent.to_string(), api::Timestamp::from(at));
        let is_missed_offer =
            |explanation: &&mut api::Explanation| explanation.at < time && explanation.winners.contains(&name);
        if let Some(offer) = offers.iter_mut().rfind(is_missed_offer) {
            offer.missed.push(MissReason::from_legs(legs, agent, at).describe(&[name]));
        }
    }
}

fn bot_notes(menus: &[IvrSession]) -> String {
    let sessions = menus.iter().flat_map(|menu| &menu.bots);
    let mut notes: Vec<String> =
        sessions.map(|session| format!(" Voice bot {} {}.", session.bot, session.status)).collect();
    notes.dedup();
    notes.concat()
}

fn outage_note(outage: Option<&OutageMatch>) -> String {
    outage.map_or_else(String::new, |outage| format!(" An outage notice was played ({}).", outage.id))
}

/// Describes failed forwards with their numbers, so that a typo is easy to spot.
fn describe_failed_forwards(forwards: &[ForwardInfo]) -> String {
    // Erasure empties the number.
    let forwards = forwards.iter().filter(|forward| !forward.to.is_empty());
    let clauses = forwards.map(|ForwardInfo { by, to, reason, .. }| {
        let sender = match reason {
            ForwardReason::Phone => format!("phone {by}"),
            ForwardReason::Setting(_) | ForwardReason::FollowMe | ForwardReason::Transfer => by.to_string(),
        };
        format!("call forwarding from {sender} to {to} failed; ")
    });
    clauses.collect()
}

impl CallSummariser<'_> {
    /// Describes the agents who missed an offer, and why; empty if there are none.
    fn describe_missed_offers(&self, counted: &[CountedEvent], legs: &[LegRow]) -> String {
        let mut missed: Vec<(&AgentId, Vec<MissReason>)> = Vec::new();
        let misses = counted.iter().filter(|event| event.event == StatsEvent::Missed);
        for (agent, at) in misses.filter_map(|event| Some((event.agent.as_ref()?, event.at))) {
            let kind = MissReason::from_legs(legs, agent, at);
            match missed.iter_mut().find(|(id, _)| *id == agent) {
                Some((_, kinds)) if kinds.contains(&kind) => {}
                Some((_, kinds)) => kinds.push(kind),
                None => missed.push((agent, vec![kind])),
            }
        }
        let mut reasons: Vec<String> = Vec::new();
        for kind in MissReason::ALL {
            let agents = missed.iter().filter(|(_, kinds)| *kinds == [kind]);
            let names: Vec<String> = agents.map(|(agent, _)| (self.agent)(agent)).collect();
            reasons.extend((!names.is_empty()).then(|| kind.describe(&names)));
        }
        for (agent, kinds) in missed.iter().filter(|(_, kinds)| kinds.len() > 1) {
            let name = [(self.agent)(agent)];
            let clauses: Vec<String> = kinds.iter().map(|kind| kind.describe(&name)).collect();
            reasons.push(clauses.join(", then "));
        }
        if reasons.is_empty() {
            return String::new();
        }
        join_names(&reasons)
    }

    /// The `because_clause` clause that explains the wait; empty if the reason is unknown.
    fn because_clause(&self, wait_reason: Option<&WaitReason>, counted: &[CountedEvent], legs: &[LegRow]) -> String {
        let reason = match wait_reason {
            Some(WaitReason::Unstaffed) => "the queue was unstaffed".to_owned(),
            Some(WaitReason::AllBusy) => "all agents were busy".to_owned(),
            Some(WaitReason::Skills(skills)) => {
                let skills: Vec<String> = skills.iter().map(SkillName::to_string).collect();
                format!("no available agent was skilled in {}", join_names(&skills))
            }
            Some(WaitReason::Reserved(agent)) => {
                format!("the call was reserved for {}", (self.agent)(agent))
            }
            None => String::new(),
        };
        // The wait reason is the one that applied when the caller entered the queue.
        match (reason.as_str(), self.describe_missed_offers(counted, legs).as_str()) {
            ("", "") => String::new(),
            (only, "") | ("", only) => format!(" because {only}"),
            (first, later) => format!(" because at first {first}, and later {later}"),
        }
    }

    /// Summarises a callback attempt, in which the customer is the callee.
    fn summarise_callback(&self, row: &CdrRow) -> String {
        let customer = &self.caller;
        let offered = row.legs.iter().find_map(|leg| match &leg.role {
            LegRole::Agent(agent) => Some(agent),
            LegRole::Caller | LegRole::Extension(_) | LegRole::Trunk(..) | LegRole::Supervisor(_) => None,
        });
        let agent = row.agent.as_ref().or(offered);
        let caller = agent.map_or_else(|| "The PBX".to_owned(), |agent| (self.agent)(agent));
        if row.disposition == Disposition::NoAnswer && row.cause == Cause::CANCELLED {
            // The agent hung up, the customer called in meanwhile, or the callback was cancelled.
            return format!("{caller} called {customer} back; the call was cancelled before it was answered.");
        }
        let end = match (row.disposition, &row.queue) {
            (Disposition::Answered, _) => {
                format!("they talked for {}", format_duration(row.talk_ms))
            }
            (Disposition::Abandoned, Some(queue)) => {
                let waited = format_duration(row.wait_ms().unwrap_or(0));
                format!("{customer} abandoned after {waited} in queue {queue}")
            }
            (Disposition::NoAnswer | Disposition::Abandoned, _) => "there was no answer".to_owned(),
            (Disposition::Busy, _) => "the line was busy".to_owned(),
            (Disposition::NodeLost, _) => "the call was dropped by a node failure".to_owned(),
            (
                Disposition::Rejected
                | Disposition::Failed
                | Disposition::Overflowed
                | Disposition::CallbackTaken
                | Disposition::SelfService,
                _,
            ) => format!("the call failed ({})", row.cause.status),
        };
        format!("{caller} called {customer} back; {end}.")
    }

    pub fn summarise_cdr(&self, row: &CdrRow) -> String {
        let note = if row.cause == Cause::MAX_DURATION {
            " The PBX ended the call at the maximum call duration."
        } else if row.is_synthetic() {
            " This call is synthetic demo history."
        } else {
            ""
        };
        format!(
            "{}{}{note}",
            self.describe_cdr(row),
            outage_note(row.outage.as_ref())
                + &bot_notes(&row.menus)
                + &crate::view::targets::canary_note(&row.canaries)
        )
    }

    fn describe_cdr(&self, row: &CdrRow) -> String {
        if row.callback.is_some() {
            return self.summarise_callback(row);
        }
        let caller = &self.caller;
        let because = self.because_clause(row.wait_reason.as_ref(), &row.counted, &row.legs);
        let (Some(queue), Some(waited)) = (&row.queue, row.wait_ms()) else {
            return self.describe_unqueued(row);
        };
        let wait = format_duration(waited);
        let agent = row.agent.as_ref().map(|agent| (self.agent)(agent));
        let summary = match (row.disposition, agent) {
            (Disposition::Answered, Some(agent)) if waited < IMMEDIATE_MS => {
                format!("{agent} answered {caller} immediately.")
            }
            (Disposition::Answered, Some(agent)) => {
                format!("{caller} waited {wait}{because}; {agent} answered.")
            }
            (Disposition::CallbackTaken, _) => {
                format!("{caller} waited {wait}{because}, and requested a callback.")
            }
            (Disposition::Overflowed, _) => {
                format!("{caller} waited {wait}{because}, and overflowed from queue {queue}.")
            }
            (Disposition::NodeLost, _) => {
                format!("{caller} waited {wait}, and was dropped by a node failure.")
            }
            _ if row.cause == Cause::FAILURE => {
                format!("The PBX could not connect {caller} to queue {queue} (503).")
            }
            _ if row.cause == Cause::GUEST_TIMEOUT => {
                format!("No audio from {caller}: the call was disconnected after {wait} in queue {queue}.")
            }
            _ => format!("{caller} abandoned after {wait} in queue {queue}{because}."),
        };
        let summary = match row.first_wait().filter(|first| Some(first.since) != row.queued_at) {
            Some(first) => {
                let agent = first.agent.map_or_else(|| "an agent".to_owned(), |agent| (self.agent)(agent));
                let (wait, from) = (format_duration(first.ms), first.queue);
                format!(
                    "{caller} waited {wait} in queue {from}; {agent} answered. After a transfer to queue \
                     {queue}: {summary}"
                )
            }
            None => summary,
        };
        match describe_failed_forwards(&row.failed_forwards).strip_suffix("; ") {
            Some(failed_forwards) => format!("{summary} Also, {failed_forwards}."),
            None => summary,
        }
    }

    /// Summarises a call that did not end in a queue.
    fn describe_unqueued(&self, row: &CdrRow) -> String {
        let dialled = row.calling_and_called().1;
        let (caller, to) = (&self.caller, self.called.as_deref().unwrap_or(dialled));
        if row.is_unanswered_originate() {
            // A TTS or audio playback call has no other destination.
            let destination = Some(to).filter(|to| !to.is_empty());
            let end = destination.map_or_else(String::new, |to| format!(", so {to} was not called"));
            return format!("{caller} did not answer the originating call{end}.");
        }
        let queue_exit = row.exits.last().map(|exit| {
            let reason = match exit.cause {
                ExitCause::ExitDigit => "by pressing the exit key",
                ExitCause::Redirect => "on a redirect",
                _ => "on overflow",
            };
            let wait = format_duration(exit.waited_ms);
            format!("{caller} left queue {} after {wait} {reason}; ", exit.queue)
        });
        let opening = queue_exit.unwrap_or_else(|| format!("{caller} called {to}; "));
        let end = match row.disposition {
            Disposition::Answered if row.talk_ms > 0 => {
                format!("the call was answered, talk time {}", format_duration(row.talk_ms))
            }
            Disposition::Rejected if row.cause == Cause::CLIENT_QUOTA => {
                "the call exceeded the client's inbound channel quota".to_owned()
            }
            Disposition::Rejected if row.cause == Cause::BLOCKED => "the call was rejected by the blocklist".to_owned(),
            Disposition::SelfService if row.outage.is_some() && row.menus.is_empty() => "the caller hung up".to_owned(),
            Disposition::CallbackTaken if row.outage.is_some() => "the caller requested a callback".to_owned(),
            Disposition::SelfService => "the call ended in IVR self-service".to_owned(),
            Disposition::Answered => "the PBX answered".to_owned(),
            Disposition::Abandoned => "the caller hung up before the call was answered".to_owned(),
            Disposition::Busy => "the line was busy".to_owned(),
            Disposition::NoAnswer => "there was no answer".to_owned(),
            Disposition::NodeLost => "the call was dropped by a node failure".to_owned(),
            Disposition::Rejected if row.cause == Cause::BUSY => "the call was declined".to_owned(),
            Disposition::Rejected | Disposition::Failed | Disposition::Overflowed | Disposition::CallbackTaken => {
                format!("the call failed ({})", row.cause.status)
            }
        };
        let failed_forwards = describe_failed_forwards(&row.failed_forwards);
        format!("{opening}{failed_forwards}{end}.")
    }

    pub fn summarise_live(&self, row: &CallRow, now: TimeMs) -> String {
        self.describe_live(row, now)
            + &outage_note(row.outage.as_ref())
            + &bot_notes(&row.menus)
            + &crate::view::targets::canary_note(&row.canaries)
    }

    fn describe_live(&self, row: &CallRow, now: TimeMs) -> String {
        let caller = &self.caller;
        let because = self.because_clause(row.wait_reason.as_ref(), &row.counted, &row.legs);
        let Some(queue_entry) = &row.queue_entry else {
            if row.callback.is_some() {
                return format!("{caller} is being called back.");
            }
            let to = self.called.as_ref().unwrap_or(&row.to);
            return format!("{caller} called {to}; the call is in progress.");
        };
        let waited = row.answered_at.unwrap_or(now).since(queue_entry.entered_at);
        let wait = format_duration(waited);
        let agent = row.agent.as_ref().filter(|_| row.answered_at.is_some());
        match agent.map(|agent| (self.agent)(agent)) {
            Some(agent) if waited < IMMEDIATE_MS => format!("{agent} answered {caller} immediately."),
            Some(agent) => format!("{caller} waited {wait}{because}; {agent} answered."),
            None => {
                let queue = &queue_entry.queue;
                format!("{caller} has been waiting in queue {queue} for {wait}{because}.")
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};
    use strowger_model::encoding;

    use super::*;

    /// The CDR of a call that entered the queue `main` at time 0.
    fn record(disposition: &str, overrides: Value) -> CdrRow {
        let mut row = json!({
            "id": 1, "call": 1, "tenant": "t", "from": "1", "to": "4008", "direction": "In",
            "started_at": 0, "queued_at": 0, "ended_at": 104_000, "talk_ms": 0, "queue": "main",
            "node": 1, "disposition": disposition, "cause": { "status": 487, "q850": 16 },
            "exits": [], "transfers": [], "legs": [],
        });
        if let (Value::Object(row), Value::Object(overrides)) = (&mut row, overrides) {
            row.extend(overrides);
        }
        encoding::decode(&encoding::encode(&row)).expect("a record")
    }

    /// An agent leg that ended with this cause.
    fn refused(agent: &str, (status, q850): (u16, u16)) -> Value {
        json!({ "id": 1, "role": { "Agent": agent }, "target": null, "want": "Alert",
            "seen": "Ended", "sip_call_id": "", "remote": null, "codec": null, "held": false,
            "started_at": 1, "answered_at": null, "ended_at": 2,
            "cause": { "status": status, "q850": q850 }, "late": false, "checkpoint": null,
            "forwarded": null })
    }

    #[test]
    fn pbx_failure_is_not_reported_as_abandoned() {
        let row = record("Abandoned", json!({"cause": {"status": 503, "q850": 41}}));
        let names = CallSummariser { caller: "Ann".to_owned(), called: None, agent: &AgentId::to_string };
        let expected = "The PBX could not connect Ann to queue main (503).";
        assert_eq!(names.summarise_cdr(&row), expected);
    }

    #[test]
    fn declined_busy_and_unanswered_offers_are_distinguished() {
        let names = CallSummariser { caller: "5550001".to_owned(), called: None, agent: &|agent| agent.to_string() };
        let missed = ["a1", "a2", "a3", "a4", "a2"];
        let missed = missed.map(|agent| json!({ "at": 1, "agent": agent, "fact": "Missed" }));
        let mut declined_on_desktop = refused("a4", (487, 16));
        declined_on_desktop["want"] = json!({ "End": { "status": 603, "q850": 21 } });
        let legs = [refused("a1", (487, 16)), refused("a2", (603, 21)), refused("a3", (486, 17)), declined_on_desktop];
        let row = record("Abandoned", json!({ "counted": missed, "legs": legs }));
        assert_eq!(
            names.summarise_cdr(&row),
            "5550001 abandoned after 1:44 in queue main because a1 did not answer, a2 and a4 declined \
             and the line was busy for a3."
        );
    }

    #[test]
    fn missed_offers_follow_the_initial_wait_reason() {
        let names = CallSummariser { caller: "5550001".to_owned(), called: None, agent: &|_| "Kim".to_owned() };
        let missed = [12_000, 27_000].map(|at| json!({ "at": at, "agent": "a1", "fact": "Missed" }));
        let mut legs = [refused("a1", (603, 21)), refused("a1", (487, 16))];
        (legs[0]["started_at"], legs[1]["started_at"]) = (json!(10_000), json!(12_000));
        let overrides = json!({ "hindrance": "AllBusy", "counted": missed, "legs": legs });
        assert_eq!(
            names.summarise_cdr(&record("Abandoned", overrides)),
            "5550001 abandoned after 1:44 in queue main because at first all agents were busy, and later Kim \
             declined, then Kim did not answer."
        );
    }

    #[test]
    fn failed_forward_names_its_number() {
        let names = CallSummariser { caller: "1013".to_owned(), called: None, agent: &|agent| agent.to_string() };
        let by_phone = json!({ "by": "1012", "to": "9999" });
        let set = json!({ "by": "1012", "to": "1019", "why": { "Set": "NoAnswer" } });
        let overrides = json!({ "queue": null, "queued_at": null, "to": "1012",
            "not_forwarded": [by_phone, set], "cause": { "status": 480, "q850": 1 } });
        assert_eq!(
            names.summarise_cdr(&record("Failed", overrides)),
            "1013 called 1012; call forwarding from phone 1012 to 9999 failed; \
             call forwarding from 1012 to 1019 failed; the call failed (480)."
        );
        let overrides = json!({ "not_forwarded": [{ "by": "1012", "to": "9999" }] });
        assert_eq!(
            names.summarise_cdr(&record("Abandoned", overrides)),
            "1013 abandoned after 1:44 in queue main. Also, call forwarding from phone 1012 to 9999 failed."
        );
    }

    #[test]
    fn summaries_describe_each_disposition() {
        let agent = |agent: &AgentId| match agent.as_str() {
            "a1" => "Lisa Berg".to_owned(),
            other => other.to_owned(),
        };
        let names = CallSummariser { caller: "王伟".to_owned(), called: None, agent: &agent };
        let missed = json!([{ "at": 1, "agent": "a2", "fact": "Missed" },
            { "at": 2, "agent": "a1", "fact": "Missed" }]);
        let refused = [refused("a2", (488, 58))];
        for (row, sentence) in [
            (
                record(
                    "Answered",
                    json!({ "agent": "a1", "answered_at": 104_000,
                        "hindrance": { "Skills": ["German"] } }),
                ),
                "王伟 waited 1:44 because no available agent was skilled in German; Lisa Berg answered.",
            ),
            (record("Answered", json!({ "agent": "a1", "answered_at": 900 })), "Lisa Berg answered 王伟 immediately."),
            (
                record("Abandoned", json!({ "hindrance": "AllBusy" })),
                "王伟 abandoned after 1:44 in queue main because all agents were busy.",
            ),
            (
                record("Abandoned", json!({ "counted": missed })),
                "王伟 abandoned after 1:44 in queue main because a2 and Lisa Berg did not answer.",
            ),
            (
                record("Abandoned", json!({ "counted": missed, "legs": refused })),
                "王伟 abandoned after 1:44 in queue main because Lisa Berg did not answer and the phone \
                 used by a2 rejected unencrypted audio.",
            ),
            (
                record("Abandoned", json!({ "cause": { "status": 480, "q850": 102 } })),
                "No audio from 王伟: the call was disconnected after 1:44 in queue main.",
            ),
            (
                record("Rejected", json!({ "queue": null, "queued_at": null })),
                "王伟 called 4008; the call failed (487).",
            ),
            (
                record("Rejected", json!({ "queue": null, "queued_at": null, "to": "94008", "line": 1 })),
                "王伟 called 4008; the call failed (487).",
            ),
        ] {
            assert_eq!(names.summarise_cdr(&row), sentence);
        }
        let summarise_callback = |disposition, overrides: Value| {
            let mut fields = json!({ "callback": 9, "queue": null, "queued_at": null });
            if let (Value::Object(fields), Value::Object(overrides)) = (&mut fields, overrides) {
                fields.extend(overrides);
            }
            names.summarise_cdr(&record(disposition, fields))
        };
        let offered = json!({ "legs": [{ "id": 1, "role": { "Agent": "a1" }, "target": null,
            "want": "Answer", "seen": "Ended", "sip_call_id": "", "remote": null, "codec": null,
            "held": false, "started_at": 1, "answered_at": 1, "ended_at": 2, "cause": null,
            "late": false, "checkpoint": null, "forwarded": null }] });
        let sentence = "Lisa Berg called 王伟 back; the call was cancelled before it was answered.";
        assert_eq!(summarise_callback("NoAnswer", offered), sentence);
        let period = json!({ "agent": "a1", "queue": "main", "queued_at": 0, "answered_at": 0,
            "talk_ms": 61_000 });
        let sentence = "Lisa Berg called 王伟 back; they talked for 1:01.";
        assert_eq!(summarise_callback("Answered", period), sentence);
        let sentence = "The PBX called 王伟 back; the line was busy.";
        assert_eq!(summarise_callback("Busy", json!({})), sentence);
        let names = CallSummariser { caller: "Lisa Berg".to_owned(), called: Some("王伟".to_owned()), agent: &agent };
        let row = record("NoAnswer", json!({ "queue": null, "queued_at": null }));
        let sentence = "Lisa Berg called 王伟; there was no answer.";
        assert_eq!(names.summarise_cdr(&row), sentence);
    }
}
