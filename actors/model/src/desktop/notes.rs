//! The outcomes of a call and the notes on it, as agents write them: one note for each agent who talked.
//!
//! They stand in the row of the call while that is live, then in its record and on the customer's timeline.
//! An agent may still write after the call has ended.

use serde::{Deserialize, Serialize};
use strowger_types::named_enum;

use crate::attribution::Attribution;
use crate::collections::push_bounded;
use crate::crm::OfferResult;
use crate::ids::AgentId;
use crate::limits;
use crate::time::TimeMs;

/// The outcome of a talk after which the agent had to choose one, and chose none in time.
pub const NONE_GIVEN: &str = "none given";

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ChosenOutcome {
    /// Its name in the site, such as `complaint/late delivery`, or [`NONE_GIVEN`].
    pub name: String,
    /// The agent whose talk it is about; `None` if a supervisor has set it for the whole call.
    pub agent: Option<AgentId>,
    /// The name of the token with which it was chosen, or the agent who dialled its code.
    pub by: String,
    pub at: TimeMs,
    /// For an outcome of the whole call, the agent who had the call then, or had it last.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub credited_to: Option<AgentId>,
}

impl ChosenOutcome {
    /// The agent for whom it counts. No other agent's choice replaces it.
    pub fn owner(&self) -> Option<&AgentId> {
        self.agent.as_ref().or(self.credited_to.as_ref())
    }
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct TalkNote {
    /// The agent whose talk it is about; `None` if somebody else has written about the whole call.
    pub agent: Option<AgentId>,
    /// The name of the token with which it was written.
    pub by: String,
    /// When it was begun.
    pub at: TimeMs,
    pub text: String,
}

impl TalkNote {
    /// True if this one takes the place of the other: each agent has one note in a call.
    fn replaces(&self, other: &Self) -> bool {
        self.agent == other.agent && (self.agent.is_some() || self.by == other.by)
    }
}

/// The customer's answer to the offer on the card, as somebody has written it down.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct OfferAnswer {
    pub result: OfferResult,
    /// The agent whose talk it is about; `None` if somebody else has written it.
    pub agent: Option<AgentId>,
    /// The name of the token with which it was written.
    pub by: String,
    pub at: TimeMs,
}

/// The way that a talk took through a script: the answers of the other party, from the first step of the script on.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename = "GuideWay")]
pub struct AgentScriptPath {
    /// The name of the script in the site.
    pub guide: String,
    /// The answers, as the script words them, in the order in which they were given.
    pub answers: Vec<String>,
    /// The agent whose talk it is about; `None` if somebody else has chosen the answers.
    pub agent: Option<AgentId>,
    /// The name of the token with which the last answer was chosen.
    pub by: String,
    /// When the last answer was chosen.
    pub at: TimeMs,
}

impl AgentScriptPath {
    /// The path as text, such as `order: new customer → by post`.
    pub fn text(&self) -> String {
        format!("{}: {}", self.guide, self.answers.join(" → "))
    }
}

named_enum! {
    /// The result of a question for secret digits in a talk.
    #[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
    #[serde(rename = "SecretOutcome")]
    pub enum SecureDtmfOutcome {
        /// They were right.
        Valid = "valid",
        /// They were wrong, each time.
        Invalid = "invalid",
        /// Somebody has typed some, and nobody could say whether they are right.
        Unchecked = "unchecked",
        /// Nobody has typed any.
        Missing = "missing",
        /// The digits are typed now; or the question was taken back, or somebody hung up, before there was a result.
        Unfinished = "unfinished",
    }
}

/// Secret digits for which somebody has asked in a talk, and all that is kept of them.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename = "GivenSecret")]
pub struct SecureDtmfCapture {
    /// Which ones, by the name that agents read.
    pub secret: String,
    /// Whether they were right.
    pub outcome: SecureDtmfOutcome,
    /// The agent who has asked, if one did.
    pub agent: Option<AgentId>,
    /// When that was known; of an unfinished question, when it was put.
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
    /// Their names.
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
    /// A note without a writer: calls had only one before each agent got an own one. May be empty.
    #[serde(skip_serializing_if = "crate::encoding::is_default")]
    pub note: String,
    /// The notes, in the order in which they were begun.
    #[serde(skip_serializing_if = "crate::encoding::is_default")]
    pub notes: Vec<TalkNote>,
    /// The segment whose offer stood on the card when it was known who called; `None` if there was no offer.
    #[serde(skip_serializing_if = "crate::encoding::is_default")]
    pub strategy: Option<String>,
    /// The answer to that offer.
    #[serde(skip_serializing_if = "crate::encoding::is_default")]
    pub answer: Option<OfferAnswer>,
    /// The ways through scripts, in the order in which they were begun: one for each agent and script.
    #[serde(skip_serializing_if = "crate::encoding::is_default")]
    pub guides: Vec<AgentScriptPath>,
    /// Secret digits for which somebody has asked, oldest first.
    #[serde(skip_serializing_if = "crate::encoding::is_default")]
    pub secrets: Vec<SecureDtmfCapture>,
    /// Skipped required fields, with one entry per agent.
    #[serde(skip_serializing_if = "crate::encoding::is_default")]
    pub skipped_fields: Vec<SkippedFields>,
}

/// Something to be written about a call.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum SummaryEntry {
    /// Another outcome.
    Outcome(ChosenOutcome),
    /// [`NONE_GIVEN`]. It is listed first, so that it never replaces a chosen outcome.
    MissingOutcome(ChosenOutcome),
    /// A note, in the place of the one that the same agent has written. An empty one removes that.
    Note(TalkNote),
    /// The answer to the offer, in the place of the one before.
    Answer(OfferAnswer),
    /// A way through a script, in the place of the one that the same agent took through it before. One without
    /// answers removes that.
    Guide(AgentScriptPath),
    /// Skipped required fields, in place of those of the same agent.
    Skipped(SkippedFields),
}

impl WrapUpSummary {
    /// Writes an entry. False if that changes nothing.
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
            SummaryEntry::Guide(way) => return self.write_guide(way),
            SummaryEntry::Skipped(skipped) => {
                self.skipped_fields.retain(|one| one.agent != skipped.agent);
                push_bounded(&mut self.skipped_fields, limits::NOTES_PER_CALL, skipped);
            }
            SummaryEntry::Answer(answer) => {
                let before = self.answer.replace(answer);
                let same = |one: &OfferAnswer| one.result;
                return before.as_ref().map(same) != self.answer.as_ref().map(same);
            }
        }
        true
    }

    /// Notes a question for secret digits, and later its result in the same place.
    pub fn record_secure_dtmf(&mut self, given: SecureDtmfCapture) {
        let is_open = |one: &SecureDtmfCapture| one.outcome == SecureDtmfOutcome::Unfinished;
        if !is_open(&given) && self.secrets.last().is_some_and(is_open) {
            self.secrets.pop();
        }
        push_bounded(&mut self.secrets, limits::SECRETS_PER_CALL, given);
    }

    fn write_note(&mut self, note: TalkNote) -> bool {
        let known = self.notes.iter().position(|one| note.replaces(one));
        match known {
            Some(place) if note.text.is_empty() => {
                self.notes.remove(place);
            }
            Some(place) if self.notes[place].text == note.text => return false,
            Some(place) => self.notes[place].text = note.text,
            None if note.text.is_empty() => return false,
            None => {
                push_bounded(&mut self.notes, limits::NOTES_PER_CALL, note);
            }
        }
        true
    }

    fn write_guide(&mut self, way: AgentScriptPath) -> bool {
        let known = self.way_of(way.agent.as_ref(), &way.guide);
        match known {
            Some(place) if way.answers.is_empty() => {
                self.guides.remove(place);
            }
            Some(place) if self.guides[place].answers == way.answers => return false,
            Some(place) => self.guides[place] = way,
            None if way.answers.is_empty() => return false,
            None => {
                push_bounded(&mut self.guides, limits::GUIDES_PER_CALL, way);
            }
        }
        true
    }

    /// The place of the way that an agent took through a script.
    fn way_of(&self, agent: Option<&AgentId>, guide: &str) -> Option<usize> {
        let mut ways = self.guides.iter();
        ways.position(|one| one.agent.as_ref() == agent && one.guide == guide)
    }

    pub fn has_script_path(&self, agent: Option<&AgentId>, guide: &str) -> bool {
        self.way_of(agent, guide).is_some()
    }

    /// All ways through scripts as one text, such as `order: new customer → by post`; empty if there are none.
    pub fn joined_script_paths(&self) -> String {
        let ways = self.guides.iter();
        let ways = ways.map(AgentScriptPath::text);
        ways.collect::<Vec<_>>().join("; ")
    }

    /// All notes as one text, in the order in which they were begun; empty if there are none.
    pub fn joined_notes(&self) -> String {
        let all = self.notes.iter().map(|note| note.text.as_str());
        let all = std::iter::once(self.note.as_str()).chain(all);
        let written: Vec<&str> = all.filter(|text| !text.is_empty()).collect();
        written.join("\n\n")
    }

    pub fn note_of(&self, agent: &AgentId) -> Option<&str> {
        self.note_by(Some(agent), "")
    }

    /// The same for any writer: without an agent, the note on the whole call that was written with the token
    /// of this name.
    pub fn note_by(&self, agent: Option<&AgentId>, by: &str) -> Option<&str> {
        let mut notes = self.notes.iter();
        let own = notes.find(|note| note.agent.as_ref() == agent && (agent.is_some() || note.by == by));
        own.map(|note| note.text.as_str())
    }

    /// The outcome that holds.
    pub fn outcome(&self) -> Option<&str> {
        self.outcomes.last().map(|last| last.name.as_str())
    }

    /// The outcome that holds for an agent: the own one, or one for the whole call. That covers the agents who had
    /// joined when it was set; a later receiver still owes one.
    pub fn outcome_for(&self, agent: &AgentId, attribution: Attribution<'_>) -> Option<&str> {
        let covers = |outcome: &&ChosenOutcome| match (&outcome.agent, &outcome.credited_to) {
            (Some(own), _) => own == agent,
            (None, Some(credited)) => credited == agent || attribution.joined_before(agent, outcome.at),
            (None, None) => true,
        };
        self.outcomes.iter().rfind(covers).map(|outcome| outcome.name.as_str())
    }

    /// The outcome that an agent has chosen last for the own talk.
    pub fn outcome_of(&self, agent: &AgentId) -> Option<&str> {
        let mut newest = self.outcomes.iter().rev();
        let own = newest.find(|one| one.agent.as_ref() == Some(agent));
        own.map(|one| one.name.as_str())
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
    fn last_outcome_holds_and_earlier_ones_stay() {
        let mut summary = WrapUpSummary::default();
        assert!(summary.write(chosen("order", "a1", 1)));
        assert!(!summary.write(chosen("order", "a1", 2)), "it stands already");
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
    fn each_agent_has_one_note_in_a_call() {
        let note = |agent: Option<&str>, by: &str, text: &str| {
            SummaryEntry::Note(TalkNote {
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
        assert_eq!(summary.note_by(None, "tom"), None, "it is somebody else's");
        assert!(summary.write(note(Some("b1"), "b1", "")));
        assert!(!summary.write(note(Some("b1"), "b1", "")), "it is gone");
        assert_eq!(summary.notes.len(), 2);
        for agent in 0..100 {
            summary.write(note(Some(&format!("c{agent}")), "c", "x"));
        }
        assert_eq!(summary.notes.len(), limits::NOTES_PER_CALL);
    }

    #[test]
    fn each_agent_has_one_way_through_a_script() {
        let way = |guide: &str, agent: &str, answers: &[&str]| {
            SummaryEntry::Guide(AgentScriptPath {
                guide: guide.to_owned(),
                answers: answers.iter().map(|one| (*one).to_owned()).collect(),
                agent: Some(AgentId::from(agent)),
                by: agent.to_owned(),
                at: TimeMs(1),
            })
        };
        let mut summary = WrapUpSummary::default();
        assert!(!summary.write(way("order", "a1", &[])), "nothing is chosen");
        assert!(summary.write(way("order", "a1", &["new"])));
        assert!(summary.write(way("order", "a1", &["new", "by post"])));
        assert!(!summary.write(way("order", "a1", &["new", "by post"])));
        assert!(summary.write(way("repair", "b1", &["leaks"])));
        assert_eq!(summary.joined_script_paths(), "order: new → by post; repair: leaks");
        assert!(summary.write(way("order", "a1", &[])), "it begins anew");
        assert_eq!(summary.joined_script_paths(), "repair: leaks");
        for agent in 0..100 {
            summary.write(way("order", &format!("c{agent}"), &["new"]));
        }
        assert_eq!(summary.guides.len(), limits::GUIDES_PER_CALL);
    }
}
