//! The `record` flow step, which records the caller.

use strowger_api::SITE_SPOKEN;
use strowger_model::site::{FlowStep, RecordStep, RecordingOwner, Script, Site, Target};
use strowger_platform::fault::OperatorError;

use super::super::read::{Part, invalid_value, validate_name};
use super::super::say;
use super::{DraftKey, FlowStepDraft, Kind, heard_words, kind};
use crate::bind;
use crate::naming::value_error;

/// Default maximum recording length.
pub(super) const SPEAK_MS: u64 = 60_000;

pub(super) const KIND: Kind =
    kind("record", &["otherwise"], &["play", "say", "ask", "again", "for", "speak_s", "wait_s", "tries"]);

pub(crate) const KEYS: &[DraftKey] = &[
    DraftKey::bound(
        "record",
        "\"complaint\"",
        "records the caller after `ask` and a beep, until `#` or `wait_s` of silence, and stores \
         the recording ID in this variable",
        |step| bind::checked(&mut step.record, validate_name),
    )
    .since(1),
    DraftKey::text(
        "for",
        "\"mailbox:main\"",
        "where to deliver the recording in addition to the CDR: `mailbox:NAME` as voicemail, or \
         `queue:NAME` for the queue's supervisors",
        |reading, step, text| {
            step.owner = Some(match reading.target(&text)? {
                Target::Queue(queue) => RecordingOwner::Queue(queue),
                Target::Script(Script::Mailbox(mailbox)) => RecordingOwner::Mailbox(mailbox),
                _ => {
                    let next = "use a value such as \"mailbox:main\" or \"queue:main\"";
                    return Err(invalid_value(&text, "a voicemail box or queue", next));
                }
            });
            Ok(())
        },
    )
    .since(1),
    DraftKey::text(
        "again",
        "\"say: To hear it press 1, to speak again 2, else hash.\"",
        "review prompt after recording: 1 plays it back, 2 re-records, anything else continues. \
         No review by default",
        |reading, step, text| {
            step.again = Some(match text.value.strip_prefix(SITE_SPOKEN) {
                Some(words) => reading.tts_prompt(&text.with_value(words.trim().to_owned()))?,
                None => reading.prompt(&text)?,
            });
            Ok(())
        },
    )
    .since(1),
    DraftKey::seconds("speak_s", "60", 5..=300, "maximum recording length", |step| &mut step.speak_ms).since(1),
];

/// Builds the step from a draft whose keys have been checked.
pub(super) fn build_step(draft: FlowStepDraft, part: &Part<'_, '_>) -> Result<FlowStep, OperatorError> {
    let questions = ["ask", "say", "play"].into_iter();
    let questions = questions.filter(|key| part.key_location(key).is_some());
    let (1, Some(prompt), Some(into)) = (questions.count(), draft.prompt, draft.record) else {
        let what = "a step with `record` requires exactly one prompt";
        let next = "add ask = \"Please say your name after the tone.\"";
        return Err(value_error(what, next, part.location()));
    };
    Ok(FlowStep::Record(RecordStep {
        prompt,
        into,
        owner: draft.owner,
        again: draft.again,
        longest_ms: draft.speak_ms,
        wait_ms: draft.wait_ms,
        tries: draft.tries,
        otherwise: draft.otherwise.unwrap_or_default(),
    }))
}

/// Formats the step for diffs.
pub(super) fn format_step(step: &RecordStep) -> String {
    let (heard, into) = (heard_words(&step.prompt), &step.into);
    let owner = step.owner.as_ref().map(|owner| format!(" for {owner}"));
    let again = step.again.as_ref();
    let again = again.map(|again| format!(" again {}", heard_words(again)));
    let (owner, again) = (owner.unwrap_or_default(), again.unwrap_or_default());
    let (speak, wait) = (step.longest_ms / 1_000, step.wait_ms / 1_000);
    let (tries, otherwise) = (step.tries, &step.otherwise);
    format!(
        "{heard} record {into}{owner}{again} speak_s {speak} wait_s {wait} tries {tries} otherwise \
         {otherwise}"
    )
}

/// Finds a menu or flow whose TTS prompt would speak a recording ID, and the variable's name.
pub(super) fn find_spoken_recording_id(site: &Site) -> Option<(Script, String)> {
    let steps = || site.flows.values().flat_map(|flow| &flow.steps);
    let is_recorded = |name: &str| steps().any(|step| matches!(step, FlowStep::Record(record) if record.into == name));
    let mut said = say::spoken_variables(site).filter(|(_, name)| is_recorded(name));
    said.next().map(|(script, name)| (script, name.to_owned()))
}
