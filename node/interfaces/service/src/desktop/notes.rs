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
    last_commit: tokio::sync::Mutex<Option<Instant>>,
}

impl DraftDebouncer {
    /// The current principal's slot for one draft of a call.
    fn slot(&self, (call, kind): (CallId, DraftKind)) -> Result<Arc<Slot>, ApiError> {
        let key = (call, kind, Principal::current()?.name);
        let mut slots = self.0.lock();
        if !slots.contains_key(&key) {
            slots.retain(|_, slot| Arc::strong_count(slot) > 1 || slot.is_debouncing());
        }
        Ok(Arc::clone(slots.entry(key).or_default()))
    }
}

impl Slot {
    /// Assigns the next sequence number, which supersedes pending versions.
    fn next_seq(&self) -> u64 {
        let mut seq = 0;
        self.newest.send_modify(|newest| {
            *newest += 1;
            seq = *newest;
        });
        seq
    }

    /// True within the debounce interval after a commit.
    fn is_debouncing(&self) -> bool {
        let guard = self.last_commit.try_lock().map(|guard| *guard);
        let last = guard.ok().flatten();
        last.is_some_and(|last| last.elapsed() < limits::NOTE_DEBOUNCE)
    }

    /// Waits until the version with this sequence number is superseded.
    async fn superseded(&self, seq: u64) {
        let mut newest = self.newest.subscribe();
        // The slot owns the sender, so the channel cannot close.
        let _ = newest.wait_for(|newest| *newest > seq).await;
    }

    /// Waits until the next version may be committed.
    async fn wait_turn(&self) -> MutexGuard<'_, Option<Instant>> {
        loop {
            let guard = self.last_commit.lock().await;
            let last: Option<Instant> = *guard;
            let next = last.map(|last| last + limits::NOTE_DEBOUNCE);
            let Some(next) = next.filter(|next| *next > Instant::now()) else {
                return guard;
            };
            drop(guard);
            sleep_until(next).await;
        }
    }
}

/// Strips control characters other than newline and tab.
///
/// # Errors
/// The note is too long. The stored note is left unchanged.
pub fn sanitise(text: &str) -> Result<String, ApiError> {
    let is_allowed = |c: &char| !c.is_control() || matches!(c, '\n' | '\t');
    let text: String = text.chars().filter(is_allowed).collect();
    if text.len() > NOTE_BYTES {
        let bytes = text.len();
        let what = format!("the note is {bytes} bytes; the maximum is {NOTE_BYTES}");
        return Err(ApiError::bad_request(what, "shorten the note"));
    }
    Ok(text)
}

/// Commits a draft after the debounce interval, unless a later version supersedes it first.
pub async fn commit_debounced(reader: &Reader, draft: (CallId, DraftKind), command: Command) -> Result<(), ApiError> {
    let slot = reader.context.drafts.slot(draft)?;
    let seq = slot.next_seq();
    let reader = reader.clone();
    // Spawned, so that the draft is committed even if the page is closed meanwhile.
    let task = spawn_with_principal(async move {
        let mut guard = tokio::select! {
            biased;
            () = slot.superseded(seq) => return Ok(()),
            guard = slot.wait_turn() => guard,
        };
        *guard = Some(Instant::now());
        reader.commit(&command).await.map(drop)
    });
    task.await?
}

/// Commits a command that contains the final version of these drafts, and discards pending versions.
pub async fn commit_final(
    reader: &Reader,
    (call, kinds): (CallId, &[DraftKind]),
    command: &Command,
) -> Result<(), ApiError> {
    let slots = kinds.iter().map(|kind| reader.context.drafts.slot((call, *kind)));
    let slots = slots.collect::<Result<Vec<Arc<Slot>>, ApiError>>()?;
    let mut guards = Vec::new();
    for slot in &slots {
        guards.push(slot.last_commit.lock().await);
    }
    reader.commit(command).await?;
    for (slot, mut guard) in slots.iter().zip(guards) {
        *guard = Some(Instant::now());
        slot.next_seq();
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn newer_draft_supersedes_a_pending_one() {
        let slot = Slot::default();
        let first = slot.next_seq();
        *slot.wait_turn().await = Some(Instant::now());
        assert!(slot.is_debouncing());
        let started = Instant::now();
        let second = slot.next_seq();
        slot.superseded(first).await;
        drop(slot.wait_turn().await);
        assert!(started.elapsed() >= limits::NOTE_DEBOUNCE, "the commit was debounced");
        assert!(!slot.is_debouncing());
        let superseded = tokio::time::timeout(limits::NOTE_DEBOUNCE, slot.superseded(second));
        assert!(superseded.await.is_err(), "the second version is the latest");
    }

    #[test]
    fn sanitise_strips_controls_except_newline_and_tab() {
        assert_eq!(sanitise("a\r\nb\t\u{7}c").unwrap_or_default(), "a\nb\tc");
        assert!(sanitise(&"x".repeat(NOTE_BYTES + 1)).is_err());
    }
}
