//! Summarises a call's outcome and its cause in one sentence, for supervisors.
//!
//! Names come from [`CallSummariser`], because customer names are in rows that the state does not hold.

use strowger_api as api;
use strowger_model::acd::outage::OutageEncounter;
use strowger_model::acd::wait_reason::WaitReason;
use strowger_model::call::cdr::CdrRow;
use strowger_model::call::{
    CallRow, Cause, DesiredLegState, Disposition, ExitCause, ForwardInfo, ForwardReason, LegRole, LegRow,
};
use strowger_model::ids::{AgentId, SkillName};
use strowger_model::ivr::flow::MenuVisit;
use strowger_model::statistics::counted::CountedFact;
use strowger_model::statistics::tally::Fact;
use strowger_model::time::TimeMs;

/// Shorter waits are reported as an immediate answer, ms.
const AT_ONCE_MS: u64 = 3_000;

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
fn listed(names: &[String]) -> String {
    match names {
        [] => "nobody".to_owned(),
        [one] => one.clone(),
        [first @ .., last] => format!("{} and {last}", first.join(", ")),
    }
}

/// Why an agent missed an offer. Summaries list the reasons in this order.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Miss {
    /// Ring timeout.
    Silent,
    /// Declined on the phone or the desktop.
    Declined,
    /// The phone responded busy. Some phones also do so on a decline.
    Busy,
    /// The phone rejected unencrypted media.
    Strict,
}

impl Miss {
    const ALL: [Self; 4] = [Self::Silent, Self::Declined, Self::Busy, Self::Strict];

    /// The last reason given by the agent's phones or desktop for the offer that was missed at `at`.
    fn of(legs: &[LegRow], agent: &AgentId, at: TimeMs) -> Self {
        let own = legs.iter().filter(|leg| matches!(&leg.role, LegRole::Agent(own) if own == agent));
        // The next offer may begin at the same moment.
        let starts = own.clone().map(|leg| leg.started_at);
        let began = starts.filter(|began| *began < at).max().unwrap_or(at);
        let own = own.filter(|leg| leg.started_at == began);
        let causes = own.filter_map(|leg| match leg.want {
            DesiredLegState::End(cause) => Some(cause),
            DesiredLegState::Alert | DesiredLegState::Answer => leg.cause,
        });
        let mut given = causes.filter_map(|cause| match cause.status {
            _ if cause == Cause::CLEAR_REFUSED => Some(Self::Strict),
            603 => Some(Self::Declined),
            486 | 600 => Some(Self::Busy),
            _ => None,
        });
        given.next_back().unwrap_or(Self::Silent)
    }

    fn told(self, names: &[String]) -> String {
        let names = listed(names);
        match self {
            Self::Silent => format!("{names} did not answer"),
            Self::Declined => format!("{names} declined"),
            Self::Busy => format!("the line was busy for {names}"),
            Self::Strict => format!("the phone used by {names} rejected unencrypted audio"),
        }
    }
}

/// Annotates a call's offers, given oldest first, with the agents who missed them and why.
pub fn annotate_missed_offers(offers: &mut [api::Explanation], counted: &[CountedFact], legs: &[LegRow]) {
    let misses = counted.iter().filter(|one| one.fact == Fact::Missed);
    for (agent, at) in misses.filter_map(|one| Some((one.agent.as_ref()?, one.at))) {
        let (name, time) = (agent.to_string(), api::Timestamp::from(at));
        let is_meant = |one: &&mut api::Explanation| one.at < time && one.winners.contains(&name);
        if let Some(offer) = offers.iter_mut().rfind(is_meant) {
            offer.missed.push(Miss::of(legs, agent, at).told(&[name]));
        }
    }
}

fn bot_notes(menus: &[MenuVisit]) -> String {
    let sessions = menus.iter().flat_map(|visit| &visit.bots);
    let mut notes: Vec<String> =
        sessions.map(|session| format!(" Voice bot {} {}.", session.bot, session.status)).collect();
    notes.dedup();
    notes.concat()
}

fn outage_note(heard: Option<&OutageEncounter>) -> String {
    heard.map_or_else(String::new, |heard| format!(" An outage notice was played ({}).", heard.id))
}

/// Describes failed forwards with their numbers, so that a typo is easy to spot.
fn not_forwarded(forwards: &[ForwardInfo]) -> String {
    // Erasure empties the number.
    let forwards = forwards.iter().filter(|one| !one.to.is_empty());
    let told = forwards.map(|ForwardInfo { by, to, why, .. }| {
        let sender = match why {
            ForwardReason::Phone => format!("phone {by}"),
            ForwardReason::Set(_) | ForwardReason::FollowMe | ForwardReason::Transfer => by.to_string(),
        };
        format!("call forwarding from {sender} to {to} failed; ")
    });
    told.collect()
}

impl CallSummariser<'_> {
    /// Describes the agents who missed an offer, and why; empty if there are none.
    fn missed(&self, counted: &[CountedFact], legs: &[LegRow]) -> String {
        let mut missed: Vec<(&AgentId, Vec<Miss>)> = Vec::new();
        let misses = counted.iter().filter(|one| one.fact == Fact::Missed);
        for (agent, at) in misses.filter_map(|one| Some((one.agent.as_ref()?, one.at))) {
            let kind = Miss::of(legs, agent, at);
            match missed.iter_mut().find(|(own, _)| *own == agent) {
                Some((_, kinds)) if kinds.contains(&kind) => {}
                Some((_, kinds)) => kinds.push(kind),
                None => missed.push((agent, vec![kind])),
            }
        }
        let mut reasons: Vec<String> = Vec::new();
        for kind in Miss::ALL {
            let agents = missed.iter().filter(|(_, kinds)| *kinds == [kind]);
            let names: Vec<String> = agents.map(|(agent, _)| (self.agent)(agent)).collect();
            reasons.extend((!names.is_empty()).then(|| kind.told(&names)));
        }
        for (agent, kinds) in missed.iter().filter(|(_, kinds)| kinds.len() > 1) {
            let name = [(self.agent)(agent)];
            let each: Vec<String> = kinds.iter().map(|kind| kind.told(&name)).collect();
            reasons.push(each.join(", then "));
        }
        if reasons.is_empty() {
            return String::new();
        }
        listed(&reasons)
    }

    /// The `because` clause that explains the wait; empty if the reason is unknown.
    fn because(&self, hindrance: Option<&WaitReason>, counted: &[CountedFact], legs: &[LegRow]) -> String {
        let reason = match hindrance {
            Some(WaitReason::NobodyAtWork) => "the queue was unstaffed".to_owned(),
            Some(WaitReason::AllBusy) => "all agents were busy".to_owned(),
            Some(WaitReason::Skills(skills)) => {
                let skills: Vec<String> = skills.iter().map(SkillName::to_string).collect();
                format!("no available agent was skilled in {}", listed(&skills))
            }
            Some(WaitReason::Kept(agent)) => {
                format!("the call was reserved for {}", (self.agent)(agent))
            }
            None => String::new(),
        };
        // The wait reason is the one that applied when the caller entered the queue.
        match (reason.as_str(), self.missed(counted, legs).as_str()) {
            ("", "") => String::new(),
            (only, "") | ("", only) => format!(" because {only}"),
            (first, later) => format!(" because at first {first}, and later {later}"),
        }
    }

    /// Summarises a callback attempt, in which the customer is the callee.
    fn called_back(&self, row: &CdrRow) -> String {
        let customer = &self.caller;
        let rung = row.legs.iter().find_map(|leg| match &leg.role {
            LegRole::Agent(agent) => Some(agent),
            LegRole::Caller | LegRole::Extension(_) | LegRole::Trunk(..) | LegRole::Supervisor(_) => None,
        });
        let agent = row.agent.as_ref().or(rung);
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
        let limited = if row.cause == Cause::MAX_DURATION {
            " The PBX ended the call at the maximum call duration."
        } else if row.is_synthetic() {
            " This call is synthetic demo history."
        } else {
            ""
        };
        format!(
            "{}{}{limited}",
            self.course(row),
            outage_note(row.outage.as_ref())
                + &bot_notes(&row.menus)
                + &crate::view::targets::canary_note(&row.canaries)
        )
    }

    fn course(&self, row: &CdrRow) -> String {
        if row.callback.is_some() {
            return self.called_back(row);
        }
        let caller = &self.caller;
        let because = self.because(row.hindrance.as_ref(), &row.counted, &row.legs);
        let (Some(queue), Some(waited)) = (&row.queue, row.wait_ms()) else {
            return self.outside_queues(row);
        };
        let wait = format_duration(waited);
        let agent = row.agent.as_ref().map(|agent| (self.agent)(agent));
        let told = match (row.disposition, agent) {
            (Disposition::Answered, Some(agent)) if waited < AT_ONCE_MS => {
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
            _ if row.cause == Cause::UNHEARD => {
                format!("No audio from {caller}: the call was disconnected after {wait} in queue {queue}.")
            }
            _ => format!("{caller} abandoned after {wait} in queue {queue}{because}."),
        };
        let told = match row.first_wait().filter(|first| Some(first.since) != row.queued_at) {
            Some(first) => {
                let agent = first.agent.map_or_else(|| "an agent".to_owned(), |agent| (self.agent)(agent));
                let (wait, from) = (format_duration(first.ms), first.queue);
                format!(
                    "{caller} waited {wait} in queue {from}; {agent} answered. After a transfer to queue {queue}: {told}"
                )
            }
            None => told,
        };
        match not_forwarded(&row.not_forwarded).strip_suffix("; ") {
            Some(astray) => format!("{told} Also, {astray}."),
            None => told,
        }
    }

    /// Summarises a call that did not end in a queue.
    fn outside_queues(&self, row: &CdrRow) -> String {
        let dialled = row.calling_and_called().1;
        let (caller, to) = (&self.caller, self.called.as_deref().unwrap_or(dialled));
        if row.is_unanswered_originate() {
            // A TTS or audio playback call has no other destination.
            let meant = Some(to).filter(|to| !to.is_empty());
            let end = meant.map_or_else(String::new, |to| format!(", so {to} was not called"));
            return format!("{caller} did not answer the originating call{end}.");
        }
        let left = row.exits.last().map(|exit| {
            let why = match exit.cause {
                ExitCause::Key => "by pressing the exit key",
                ExitCause::Redirect => "on a redirect",
                _ => "on overflow",
            };
            let wait = format_duration(exit.waited_ms);
            format!("{caller} left queue {} after {wait} {why}; ", exit.queue)
        });
        let begins = left.unwrap_or_else(|| format!("{caller} called {to}; "));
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
        let astray = not_forwarded(&row.not_forwarded);
        format!("{begins}{astray}{end}.")
    }

    pub fn summarise_live(&self, row: &CallRow, now: TimeMs) -> String {
        self.course_so_far(row, now)
            + &outage_note(row.outage.as_ref())
            + &bot_notes(&row.menus)
            + &crate::view::targets::canary_note(&row.canaries)
    }

    fn course_so_far(&self, row: &CallRow, now: TimeMs) -> String {
        let caller = &self.caller;
        let because = self.because(row.hindrance.as_ref(), &row.counted, &row.legs);
        let Some(visit) = &row.visit else {
            if row.callback.is_some() {
                return format!("{caller} is being called back.");
            }
            let to = self.called.as_ref().unwrap_or(&row.to);
            return format!("{caller} called {to}; the call is in progress.");
        };
        let waited = row.answered_at.unwrap_or(now).since(visit.entered_at);
        let wait = format_duration(waited);
        let agent = row.agent.as_ref().filter(|_| row.answered_at.is_some());
        match agent.map(|agent| (self.agent)(agent)) {
            Some(agent) if waited < AT_ONCE_MS => format!("{agent} answered {caller} immediately."),
            Some(agent) => format!("{caller} waited {wait}{because}; {agent} answered."),
            None => {
                let queue = &visit.queue;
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
    fn record(disposition: &str, more: Value) -> CdrRow {
        let mut row = json!({
            "id": 1, "call": 1, "tenant": "t", "from": "1", "to": "4008", "direction": "In",
            "started_at": 0, "queued_at": 0, "ended_at": 104_000, "talk_ms": 0, "queue": "main",
            "node": 1, "disposition": disposition, "cause": { "status": 487, "q850": 16 },
            "exits": [], "transfers": [], "legs": [],
        });
        if let (Value::Object(row), Value::Object(more)) = (&mut row, more) {
            row.extend(more);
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
    fn caller_whom_the_exchange_refused_did_not_give_up() {
        let row = record("Abandoned", json!({"cause": {"status": 503, "q850": 41}}));
        let names = CallSummariser { caller: "Ann".to_owned(), called: None, agent: &AgentId::to_string };
        let words = "The PBX could not connect Ann to queue main (503).";
        assert_eq!(names.summarise_cdr(&row), words);
    }

    #[test]
    fn agents_who_declined_are_told_from_silent_ones() {
        let names = CallSummariser { caller: "5550001".to_owned(), called: None, agent: &|agent| agent.to_string() };
        let missed = ["a1", "a2", "a3", "a4", "a2"];
        let missed = missed.map(|agent| json!({ "at": 1, "agent": agent, "fact": "Missed" }));
        let mut at_screen = refused("a4", (487, 16));
        at_screen["want"] = json!({ "End": { "status": 603, "q850": 21 } });
        let legs = [refused("a1", (487, 16)), refused("a2", (603, 21)), refused("a3", (486, 17)), at_screen];
        let row = record("Abandoned", json!({ "counted": missed, "legs": legs }));
        assert_eq!(
            names.summarise_cdr(&row),
            "5550001 abandoned after 1:44 in queue main because a1 did not answer, a2 and a4 declined \
             and the line was busy for a3."
        );
    }

    #[test]
    fn offers_in_vain_are_told_behind_the_first_hindrance() {
        let names = CallSummariser { caller: "5550001".to_owned(), called: None, agent: &|_| "Kim".to_owned() };
        let missed = [12_000, 27_000].map(|at| json!({ "at": at, "agent": "a1", "fact": "Missed" }));
        let mut legs = [refused("a1", (603, 21)), refused("a1", (487, 16))];
        (legs[0]["started_at"], legs[1]["started_at"]) = (json!(10_000), json!(12_000));
        let more = json!({ "hindrance": "AllBusy", "counted": missed, "legs": legs });
        assert_eq!(
            names.summarise_cdr(&record("Abandoned", more)),
            "5550001 abandoned after 1:44 in queue main because at first all agents were busy, and later Kim \
             declined, then Kim did not answer."
        );
    }

    #[test]
    fn number_of_a_failed_forward_is_named() {
        let names = CallSummariser { caller: "1013".to_owned(), called: None, agent: &|agent| agent.to_string() };
        let by_phone = json!({ "by": "1012", "to": "9999" });
        let set = json!({ "by": "1012", "to": "1019", "why": { "Set": "NoAnswer" } });
        let more = json!({ "queue": null, "queued_at": null, "to": "1012",
            "not_forwarded": [by_phone, set], "cause": { "status": 480, "q850": 1 } });
        assert_eq!(
            names.summarise_cdr(&record("Failed", more)),
            "1013 called 1012; call forwarding from phone 1012 to 9999 failed; \
             call forwarding from 1012 to 1019 failed; the call failed (480)."
        );
        let more = json!({ "not_forwarded": [{ "by": "1012", "to": "9999" }] });
        assert_eq!(
            names.summarise_cdr(&record("Abandoned", more)),
            "1013 abandoned after 1:44 in queue main. Also, call forwarding from phone 1012 to 9999 failed."
        );
    }

    #[test]
    fn one_sentence_says_it_all() {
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
        let back = |disposition, more: Value| {
            let mut all = json!({ "callback": 9, "queue": null, "queued_at": null });
            if let (Value::Object(all), Value::Object(more)) = (&mut all, more) {
                all.extend(more);
            }
            names.summarise_cdr(&record(disposition, all))
        };
        let rung = json!({ "legs": [{ "id": 1, "role": { "Agent": "a1" }, "target": null,
            "want": "Answer", "seen": "Ended", "sip_call_id": "", "remote": null, "codec": null,
            "held": false, "started_at": 1, "answered_at": 1, "ended_at": 2, "cause": null,
            "late": false, "checkpoint": null, "forwarded": null }] });
        let sentence = "Lisa Berg called 王伟 back; the call was cancelled before it was answered.";
        assert_eq!(back("NoAnswer", rung), sentence);
        let talked = json!({ "agent": "a1", "queue": "main", "queued_at": 0, "answered_at": 0,
            "talk_ms": 61_000 });
        let sentence = "Lisa Berg called 王伟 back; they talked for 1:01.";
        assert_eq!(back("Answered", talked), sentence);
        let sentence = "The PBX called 王伟 back; the line was busy.";
        assert_eq!(back("Busy", json!({})), sentence);
        let names = CallSummariser { caller: "Lisa Berg".to_owned(), called: Some("王伟".to_owned()), agent: &agent };
        let row = record("NoAnswer", json!({ "queue": null, "queued_at": null }));
        let sentence = "Lisa Berg called 王伟; there was no answer.";
        assert_eq!(names.summarise_cdr(&row), sentence);
    }
}
