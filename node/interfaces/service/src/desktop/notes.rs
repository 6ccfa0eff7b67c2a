//! Debounces call notes and case drafts as agents type them.
//!
//! A desktop may send the whole text on every keystroke. The first version is committed immediately, then at most one
//! per [`limits::NOTE_DEBOUNCE`]; a version that is superseded meanwhile is acknowledged but not committed. So at most
//! one request per call is pending, and typing does not flood the replicated log.

use std::collections::BTreeMap;
use std::sync::Arc;

use parking_lot::Mutex;
use strowger_model::command::Command;
use strowger_model::ids::CallId;
use strowger_model::limits::NOTE_BYTES;
use tokio::sync::{MutexGuard, watch};
use tokio::time::{Instant, sleep_until};

use crate::error::ApiError;
use crate::limits;
use crate::reader::Reader;
use crate::security::principal::{Principal, spawn_with_principal};

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum DraftKind {
    Note,
    /// A draft of the case or of the next call.
    Draft,
}

/// The drafts being typed, by call, kind and token name.
#[derive(Default)]
pub struct DraftDebouncer(Mutex<BTreeMap<(CallId, DraftKind, String), Arc<Slot>>>);

#[derive(Default)]
struct Slot {
    /// The sequence number of the latest version.
    newest: watch::Sender<u64>,
    /// The time of the last commit. Locked while one is in progress.
    turn: tokio::sync::Mutex<Option<Instant>>,
}

impl DraftDebouncer {
    /// The current principal's slot for one draft of a call.
    fn slot(&self, (call, typed): (CallId, DraftKind)) -> Result<Arc<Slot>, ApiError> {
        let place = (call, typed, Principal::current()?.name);
        let mut slots = self.0.lock();
        if !slots.contains_key(&place) {
            slots.retain(|_, slot| Arc::strong_count(slot) > 1 || slot.is_fresh());
        }
        Ok(Arc::clone(slots.entry(place).or_default()))
    }
}

impl Slot {
    /// Assigns the next sequence number, which supersedes pending versions.
    fn next(&self) -> u64 {
        let mut number = 0;
        self.newest.send_modify(|newest| {
            *newest += 1;
            number = *newest;
        });
        number
    }

    /// True within the debounce interval after a commit.
    fn is_fresh(&self) -> bool {
        let turn = self.turn.try_lock().map(|turn| *turn);
        let last = turn.ok().flatten();
        last.is_some_and(|last| last.elapsed() < limits::NOTE_EVERY)
    }

    /// Waits until the version with this sequence number is superseded.
    async fn later_than(&self, number: u64) {
        let mut newest = self.newest.subscribe();
        // The slot owns the sender, so the channel cannot close.
        let _ = newest.wait_for(|newest| *newest > number).await;
    }

    /// Waits until the next version may be committed.
    async fn wait_turn(&self) -> MutexGuard<'_, Option<Instant>> {
        loop {
            let turn = self.turn.lock().await;
            let last: Option<Instant> = *turn;
            let next = last.map(|last| last + limits::NOTE_EVERY);
            let Some(next) = next.filter(|next| *next > Instant::now()) else {
                return turn;
            };
            drop(turn);
            sleep_until(next).await;
        }
    }
}

/// Strips control characters other than newline and tab.
///
/// # Errors
/// The note is too long. The stored note is left unchanged.
pub fn sanitise(text: &str) -> Result<String, ApiError> {
    let is_kept = |letter: &char| !letter.is_control() || matches!(letter, '\n' | '\t');
    let text: String = text.chars().filter(is_kept).collect();
    if text.len() > NOTE_BYTES {
        let bytes = text.len();
        let what = format!("the note is {bytes} bytes; the maximum is {NOTE_BYTES}");
        return Err(ApiError::bad_request(what, "shorten the note"));
    }
    Ok(text)
}

/// Commits a draft after the debounce interval, unless a later version supersedes it first.
pub async fn commit_debounced(reader: &Reader, about: (CallId, DraftKind), command: Command) -> Result<(), ApiError> {
    let slot = reader.context.notes.slot(about)?;
    let number = slot.next();
    let reader = reader.clone();
    // Spawned, so that the draft is committed even if the page is closed meanwhile.
    let writing = spawn_with_principal(async move {
        let mut turn = tokio::select! {
            biased;
            () = slot.later_than(number) => return Ok(()),
            turn = slot.wait_turn() => turn,
        };
        *turn = Some(Instant::now());
        reader.commit(&command).await.map(drop)
    });
    writing.await?
}

/// Commits a command that contains the final version of these drafts, and discards pending versions.
pub async fn commit_final(
    reader: &Reader,
    (call, texts): (CallId, &[DraftKind]),
    command: &Command,
) -> Result<(), ApiError> {
    let slots = texts.iter().map(|typed| reader.context.notes.slot((call, *typed)));
    let slots = slots.collect::<Result<Vec<Arc<Slot>>, ApiError>>()?;
    let mut turns = Vec::new();
    for slot in &slots {
        turns.push(slot.turn.lock().await);
    }
    reader.commit(command).await?;
    for (slot, mut turn) in slots.iter().zip(turns) {
        *turn = Some(Instant::now());
        slot.next();
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn later_text_takes_the_place_of_one_that_waits() {
        let slot = Slot::default();
        let first = slot.next();
        *slot.wait_turn().await = Some(Instant::now());
        assert!(slot.is_fresh());
        let began = Instant::now();
        let second = slot.next();
        slot.later_than(first).await;
        drop(slot.wait_turn().await);
        assert!(began.elapsed() >= limits::NOTE_EVERY, "the commit was debounced");
        assert!(!slot.is_fresh());
        let waits = tokio::time::timeout(limits::NOTE_EVERY, slot.later_than(second));
        assert!(waits.await.is_err(), "the second version is the latest");
    }

    #[test]
    fn notes_keep_their_lines_and_lose_other_controls() {
        assert_eq!(sanitise("a\r\nb\t\u{7}c").unwrap_or_default(), "a\nb\tc");
        assert!(sanitise(&"x".repeat(NOTE_BYTES + 1)).is_err());
    }
}
