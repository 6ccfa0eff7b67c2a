//! A call's wrap-up data: outcomes, and one note per agent who handled it.
//!
//! It is stored in the call row while the call is live, and afterwards in the CDR and on the customer's timeline.
//! Agents can still edit it after the call has ended.

use serde::{Deserialize, Serialize};
use strowger_types::named_enum;

use crate::attribution::Attribution;
use crate::collections::push_bounded;
use crate::crm::OfferResult;
use crate::ids::AgentId;
use crate::limits;
use crate::time::TimeMs;

/// The outcome recorded when an agent does not choose a required one in time.
pub const NONE_GIVEN: &str = "none given";

/// True if `group` is this outcome, or one of its groups.
pub fn is_in_group(outcome: &str, group: &str) -> bool {
    outcome.strip_prefix(group).is_some_and(|rest| rest.is_empty() || rest.starts_with('/'))
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ChosenOutcome {
    /// Its name in the site, such as `complaint/late delivery`, or [`NONE_GIVEN`].
    pub name: String,
    /// The agent that it applies to; `None` if a supervisor set it for the whole call.
    pub agent: Option<AgentId>,
    /// The name of the token that chose it, or the agent who dialled its code.
    pub by: String,
    pub at: TimeMs,
    /// For a whole-call outcome, the current or last agent at the time.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub credited_to: Option<AgentId>,
}

impl ChosenOutcome {
    /// The agent credited with it. No other agent's choice replaces it.
    pub fn owner(&self) -> Option<&AgentId> {
        self.agent.as_ref().or(self.credited_to.as_ref())
    }
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename = "TalkNote")]
pub struct CallNote {
    /// The agent that it belongs to; `None` for another user's note on the whole call.
    pub agent: Option<AgentId>,
    /// The name of the author's token.
    pub by: String,
    /// When it was created.
    pub at: TimeMs,
    pub text: String,
}

impl CallNote {
    /// True if this note replaces `other`: each author has one note per call.
    fn replaces(&self, other: &Self) -> bool {
        self.agent == other.agent && (self.agent.is_some() || self.by == other.by)
    }
}

/// The customer's recorded response to the offer in the screen pop.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct OfferAnswer {
    pub result: OfferResult,
    /// The agent on the call; `None` if another user recorded it.
    pub agent: Option<AgentId>,
    /// The name of the token that recorded it.
    pub by: String,
    pub at: TimeMs,
}

/// The path that a call took through an agent script: the customer's answers, from the first step.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename = "GuideWay")]
pub struct AgentScriptPath {
    /// The name of the script in the site.
    #[serde(rename = "guide")]
    pub script: String,
    /// The answers in the order given, as worded in the script.
    pub answers: Vec<String>,
    /// The agent on the call; `None` if another user chose the answers.
    pub agent: Option<AgentId>,
    /// The name of the token that chose the last answer.
    pub by: String,
    /// When the last answer was chosen.
    pub at: TimeMs,
}

impl AgentScriptPath {
    /// The path as text, such as `order: new customer → by post`.
    pub fn text(&self) -> String {
        format!("{}: {}", self.script, self.answers.join(" → "))
    }
}

named_enum! {
    /// The result of a secure DTMF capture during a call.
    #[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
    #[serde(rename = "SecretOutcome")]
    pub enum SecureDtmfOutcome {
        /// The digits were valid.
        Valid = "valid",
        /// Every attempt was invalid.
        Invalid = "invalid",
        /// Digits were entered, but could not be verified.
        Unchecked = "unchecked",
        /// No digits were entered.
        Missing = "missing",
        /// The capture is in progress, or was cancelled or ended by a hang-up before it had a result.
        Unfinished = "unfinished",
    }
}

/// The record of a secure DTMF capture. It never includes the digits.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename = "GivenSecret")]
pub struct SecureDtmfCapture {
    /// The capture's name, as shown to agents.
    pub secret: String,
    pub outcome: SecureDtmfOutcome,
    /// The requesting agent, if any.
    pub agent: Option<AgentId>,
    /// When the outcome became known or, if unfinished, when the capture started.
    pub at: TimeMs,
}

named_enum! {
    /// Why required customer fields were left empty.
    #[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
    pub enum FieldSkipReason {
        /// The customer declined to answer.
        Refused = "refused",
        /// The customer did not know.
        Unknown = "unknown",
        /// The call ended before the agent could ask.
        Disconnected = "disconnected",
        /// They do not apply, as with a wrong number.
        NotApplicable = "not_applicable",
        /// Wrap-up ended without a reason. Agents cannot choose this.
        NoneGiven = "none_given",
    }
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct SkippedFields {
    pub agent: AgentId,
    /// The names of the skipped fields.
    pub fields: Vec<String>,
    pub reason: FieldSkipReason,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
#[serde(rename = "Summary")]
pub struct WrapUpSummary {
    /// Every outcome that was chosen, oldest first. `CdrRow::final_outcomes` says which count.
    #[serde(skip_serializing_if = "crate::encoding::is_default")]
    pub outcomes: Vec<ChosenOutcome>,
    /// The legacy note without an author, from before notes were per agent. May be empty.
    #[serde(skip_serializing_if = "crate::encoding::is_default")]
    pub note: String,
    /// The notes, in creation order.
    #[serde(skip_serializing_if = "crate::encoding::is_default")]
    pub notes: Vec<CallNote>,
    /// The segment whose offer was in the screen pop when the caller was identified; `None` if there was no offer.
    #[serde(rename = "strategy", skip_serializing_if = "crate::encoding::is_default")]
    pub offer_segment: Option<String>,
    /// The response to that offer.
    #[serde(skip_serializing_if = "crate::encoding::is_default")]
    pub answer: Option<OfferAnswer>,
    /// Agent script paths in creation order, one per agent and script.
    #[serde(rename = "guides", skip_serializing_if = "crate::encoding::is_default")]
    pub script_paths: Vec<AgentScriptPath>,
    /// Secure DTMF captures, oldest first.
    #[serde(rename = "secrets", skip_serializing_if = "crate::encoding::is_default")]
    pub secure_captures: Vec<SecureDtmfCapture>,
    /// Skipped required fields, with one entry per agent.
    #[serde(skip_serializing_if = "crate::encoding::is_default")]
    pub skipped_fields: Vec<SkippedFields>,
}

/// An update to a call's wrap-up summary.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum SummaryEntry {
    /// Appends an outcome.
    Outcome(ChosenOutcome),
    /// [`NONE_GIVEN`]. It is listed first, so that it never replaces a chosen outcome.
    MissingOutcome(ChosenOutcome),
    /// Replaces the same author's note. An empty note removes it.
    Note(CallNote),
    /// Replaces the response to the offer.
    Answer(OfferAnswer),
    /// Replaces the same agent's path through this script. A path without answers removes it.
    ScriptPath(AgentScriptPath),
    /// Replaces the same agent's skipped required fields.
    Skipped(SkippedFields),
}

impl WrapUpSummary {
    /// Applies an entry. Returns false if nothing changed.
    pub fn write(&mut self, entry: SummaryEntry) -> bool {
        match entry {
            SummaryEntry::Outcome(outcome) => {
                let is_same = |last: &ChosenOutcome| {
                    last.name == outcome.name && last.agent == outcome.agent && last.credited_to == outcome.credited_to
                };
                if self.outcomes.last().is_some_and(is_same) {
                    return false;
                }
                push_bounded(&mut self.outcomes, limits::OUTCOMES_PER_CALL, outcome);
            }
            SummaryEntry::MissingOutcome(_) if self.outcomes.len() >= limits::OUTCOMES_PER_CALL => {
                return false;
            }
            SummaryEntry::MissingOutcome(outcome) => self.outcomes.insert(0, outcome),
            SummaryEntry::Note(note) => return self.write_note(note),
            SummaryEntry::ScriptPath(path) => return self.write_script_path(path),
            SummaryEntry::Skipped(skipped) => {
                self.skipped_fields.retain(|fields| fields.agent != skipped.agent);
                push_bounded(&mut self.skipped_fields, limits::NOTES_PER_CALL, skipped);
            }
            SummaryEntry::Answer(answer) => {
                let before = self.answer.replace(answer);
                let result_of = |answer: &OfferAnswer| answer.result;
                return before.as_ref().map(result_of) != self.answer.as_ref().map(result_of);
            }
        }
        true
    }

    /// Records the start of a secure DTMF capture. Its result later replaces that entry.
    pub fn record_secure_dtmf(&mut self, new: SecureDtmfCapture) {
        let is_unfinished = |capture: &SecureDtmfCapture| capture.outcome == SecureDtmfOutcome::Unfinished;
        if !is_unfinished(&new) && self.secure_captures.last().is_some_and(is_unfinished) {
            self.secure_captures.pop();
        }
        push_bounded(&mut self.secure_captures, limits::SECURE_DTMF_PER_CALL, new);
    }

    fn write_note(&mut self, note: CallNote) -> bool {
        let existing = self.notes.iter().position(|other| note.replaces(other));
        match existing {
            Some(index) if note.text.is_empty() => {
                self.notes.remove(index);
            }
            Some(index) if self.notes[index].text == note.text => return false,
            Some(index) => self.notes[index].text = note.text,
            None if note.text.is_empty() => return false,
            None => {
                push_bounded(&mut self.notes, limits::NOTES_PER_CALL, note);
            }
        }
        true
    }

    fn write_script_path(&mut self, path: AgentScriptPath) -> bool {
        let existing = self.script_path_index(path.agent.as_ref(), &path.script);
        match existing {
            Some(index) if path.answers.is_empty() => {
                self.script_paths.remove(index);
            }
            Some(index) if self.script_paths[index].answers == path.answers => return false,
            Some(index) => self.script_paths[index] = path,
            None if path.answers.is_empty() => return false,
            None => {
                push_bounded(&mut self.script_paths, limits::AGENT_SCRIPTS_PER_CALL, path);
            }
        }
        true
    }

    /// The index of an agent's path through a script.
    fn script_path_index(&self, agent: Option<&AgentId>, script: &str) -> Option<usize> {
        let mut paths = self.script_paths.iter();
        paths.position(|path| path.agent.as_ref() == agent && path.script == script)
    }

    pub fn has_script_path(&self, agent: Option<&AgentId>, script: &str) -> bool {
        self.script_path_index(agent, script).is_some()
    }

    /// All script paths joined into one string, such as `order: new customer → by post`; empty if there are none.
    pub fn joined_script_paths(&self) -> String {
        let paths = self.script_paths.iter();
        let paths = paths.map(AgentScriptPath::text);
        paths.collect::<Vec<_>>().join("; ")
    }

    /// All notes joined in creation order; empty if there are none.
    pub fn joined_notes(&self) -> String {
        let texts = self.notes.iter().map(|note| note.text.as_str());
        let texts = std::iter::once(self.note.as_str()).chain(texts);
        let non_empty: Vec<&str> = texts.filter(|text| !text.is_empty()).collect();
        non_empty.join("\n\n")
    }

    pub fn note_of(&self, agent: &AgentId) -> Option<&str> {
        self.note_by(Some(agent), "")
    }

    /// An agent's note or, without an agent, the whole-call note written by the token named `by`.
    pub fn note_by(&self, agent: Option<&AgentId>, by: &str) -> Option<&str> {
        let mut notes = self.notes.iter();
        let found = notes.find(|note| note.agent.as_ref() == agent && (agent.is_some() || note.by == by));
        found.map(|note| note.text.as_str())
    }

    /// The effective outcome, which is the latest.
    pub fn outcome(&self) -> Option<&str> {
        self.outcomes.last().map(|last| last.name.as_str())
    }

    /// The effective outcome for an agent: their own, or a whole-call outcome. The latter covers only the agents who
    /// had joined when it was set; a later transfer target must still choose one.
    pub fn outcome_for(&self, agent: &AgentId, attribution: Attribution<'_>) -> Option<&str> {
        let covers = |outcome: &&ChosenOutcome| match (&outcome.agent, &outcome.credited_to) {
            (Some(owner), _) => owner == agent,
            (None, Some(credited)) => credited == agent || attribution.joined_before(agent, outcome.at),
            (None, None) => true,
        };
        self.outcomes.iter().rfind(covers).map(|outcome| outcome.name.as_str())
    }

    /// The latest outcome that an agent chose for their own part of the call.
    pub fn outcome_of(&self, agent: &AgentId) -> Option<&str> {
        let mut newest = self.outcomes.iter().rev();
        let found = newest.find(|outcome| outcome.agent.as_ref() == Some(agent));
        found.map(|outcome| outcome.name.as_str())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn chosen(name: &str, agent: &str, at: u64) -> SummaryEntry {
        SummaryEntry::Outcome(ChosenOutcome {
            name: name.to_owned(),
            agent: Some(AgentId::from(agent)),
            by: agent.to_owned(),
            at: TimeMs(at),
            credited_to: None,
        })
    }

    #[test]
    fn latest_outcome_wins_and_history_is_kept() {
        let mut summary = WrapUpSummary::default();
        assert!(summary.write(chosen("order", "a1", 1)));
        assert!(!summary.write(chosen("order", "a1", 2)), "duplicate outcome");
        assert!(summary.write(chosen("question", "b1", 3)));
        assert_eq!(summary.outcome(), Some("question"));
        assert_eq!(summary.outcome_of(&AgentId::from("a1")), Some("order"));
        for turn in 0..100 {
            let name = if turn % 2 == 0 { "order" } else { "question" };
            summary.write(chosen(name, "a1", 4 + turn));
        }
        assert_eq!(summary.outcomes.len(), limits::OUTCOMES_PER_CALL);
    }

    #[test]
    fn each_agent_has_one_note_per_call() {
        let note = |agent: Option<&str>, by: &str, text: &str| {
            SummaryEntry::Note(CallNote {
                agent: agent.map(AgentId::from),
                by: by.to_owned(),
                at: TimeMs(1),
                text: text.to_owned(),
            })
        };
        let mut summary = WrapUpSummary { note: "old".to_owned(), ..WrapUpSummary::default() };
        assert!(summary.write(note(Some("a1"), "a1", "wants")));
        assert!(summary.write(note(Some("b1"), "b1", "gets it")));
        assert!(summary.write(note(Some("a1"), "sue", "wants tea")));
        assert!(!summary.write(note(Some("a1"), "a1", "wants tea")));
        assert!(summary.write(note(None, "sue", "well done")));
        assert_eq!(summary.joined_notes(), "old\n\nwants tea\n\ngets it\n\nwell done");
        assert_eq!(summary.note_of(&AgentId::from("b1")), Some("gets it"));
        assert_eq!(summary.note_by(None, "sue"), Some("well done"));
        assert_eq!(summary.note_by(None, "tom"), None, "the note belongs to another token");
        assert!(summary.write(note(Some("b1"), "b1", "")));
        assert!(!summary.write(note(Some("b1"), "b1", "")), "already removed");
        assert_eq!(summary.notes.len(), 2);
        for agent in 0..100 {
            summary.write(note(Some(&format!("c{agent}")), "c", "x"));
        }
        assert_eq!(summary.notes.len(), limits::NOTES_PER_CALL);
    }

    #[test]
    fn each_agent_has_one_path_per_script() {
        let path = |script: &str, agent: &str, answers: &[&str]| {
            SummaryEntry::ScriptPath(AgentScriptPath {
                script: script.to_owned(),
                answers: answers.iter().map(|answer| (*answer).to_owned()).collect(),
                agent: Some(AgentId::from(agent)),
                by: agent.to_owned(),
                at: TimeMs(1),
            })
        };
        let mut summary = WrapUpSummary::default();
        assert!(!summary.write(path("order", "a1", &[])), "an empty path is not stored");
        assert!(summary.write(path("order", "a1", &["new"])));
        assert!(summary.write(path("order", "a1", &["new", "by post"])));
        assert!(!summary.write(path("order", "a1", &["new", "by post"])));
        assert!(summary.write(path("repair", "b1", &["leaks"])));
        assert_eq!(summary.joined_script_paths(), "order: new → by post; repair: leaks");
        assert!(summary.write(path("order", "a1", &[])), "an empty path resets the script");
        assert_eq!(summary.joined_script_paths(), "repair: leaks");
        for agent in 0..100 {
            summary.write(path("order", &format!("c{agent}"), &["new"]));
        }
        assert_eq!(summary.script_paths.len(), limits::AGENT_SCRIPTS_PER_CALL);
    }
}
