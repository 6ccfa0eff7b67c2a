//! Catch-up passes over mail behind the cursor: the backlog and history of a newly connected mailbox, and the overflow
//! deferred at the open-conversation limit.
//!
//! They run in short slices between checks for new mail. Progress is committed after each slice, and deduplication
//! absorbs any work that is repeated after a failover.
//!
//! The cursor starts at the folder's highest UID. Each pass is a position in a UID range, so its state has a fixed
//! size. The history never overtakes mail that may still be queued. A revision number fences a replaced connector,
//! whose stale state could drop the overflow.

use std::collections::{BTreeMap, VecDeque};
use std::time::Duration;

use jiff::civil::Date;
use strowger_model::conversation::{MailImport, MailPass, read};
use strowger_model::limits::{BACKLOG_CONVERSATIONS, OPEN_CONVERSATIONS};
use strowger_model::time::TimeMs;
use strowger_platform::external_error::{Backoff, redact};
use strowger_service::conversation;
use strowger_state::tables::conversations::CLOSED_CONVERSATION;
use tokio::time::Instant;

use super::cursor::{Cursor, Position};
use super::dates::MailDates;
use super::imap::{Imap, ListedMessage, Refusable, suggested_backoff};
use super::import::{self, Download, Outcome, Purpose};
use super::reimport::{ErasedSenders, ReplayStatus};
use super::truncation::SizeCheck;
use crate::channels::connector::{Session, error_text};
use crate::channels::limits;

const RETRY_BACKOFF: Backoff = Backoff::from_secs(1, 60);
/// The kinds of pass, most urgent first.
const KINDS: [Kind; 3] = [Kind::Overflow, Kind::Backlog, Kind::History];

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Kind {
    Overflow,
    Backlog,
    History,
}

/// The node-local, unreplicated state of a pass.
#[derive(Default)]
struct PassState {
    /// UIDs still to process.
    uids: VecDeque<u32>,
    failures: u32,
    retry_at: Option<Instant>,
}

pub(super) struct CatchUp {
    session: Session,
    state: MailImport,
    committed: MailImport,
    work: BTreeMap<Kind, PassState>,
    sizes: SizeCheck,
    erased: ErasedSenders,
}

/// Starts catching up on a folder's existing mail. If only UIDVALIDITY has changed, the start date is kept.
pub(super) async fn begin(session: &Session, cursor: &mut Cursor, is_same_mailbox: bool) -> Result<(), String> {
    let mut catch_up = CatchUp::load(session);
    let (state, now) = (&mut catch_up.state, session.context.now());
    if !is_same_mailbox {
        state.connected_at = now;
        state.default_start = TimeMs(now.0.saturating_sub(limits::DEFAULT_START_MS));
    }
    state.folder.clone_from(&cursor.folder);
    state.backlog = MailPass::up_to(cursor.baseline);
    (state.history, state.overflow) = (None, MailPass::default());
    cursor.last = cursor.baseline;
    catch_up.apply_settings(cursor).await
}

impl CatchUp {
    pub fn load(session: &Session) -> Self {
        let state = conversation::mail_import(&session.context, &session.id).unwrap_or_default();
        Self {
            session: session.clone(),
            committed: state.clone(),
            state,
            work: BTreeMap::new(),
            sizes: SizeCheck::default(),
            erased: ErasedSenders::default(),
        }
    }

    /// Applies `start_date`, `import_history` and the retention period. It first reloads the state if another node's
    /// connector has committed a newer revision.
    pub async fn apply_settings(&mut self, cursor: &Cursor) -> Result<(), String> {
        let latest = Self::load(&self.session);
        if latest.state.revision > self.state.revision {
            *self = latest;
        }
        let (state, full_pass) = (&mut self.state, MailPass::up_to(cursor.baseline));
        if state.folder != cursor.folder {
            // The account was connected at feature level 2, where the cursor itself covers the backlog, so mark the
            // backlog pass as done.
            state.folder.clone_from(&cursor.folder);
            state.connected_at = self.session.context.now();
            state.backlog = MailPass { position: full_pass.end, ..full_pass };
        }
        let start = start_date(&self.session).unwrap_or(state.default_start);
        if start < state.start {
            state.backlog = full_pass;
            self.work.clear();
        }
        let retention_ms = retention_ms(&self.session);
        if retention_ms > state.retention_ms && state.history.take_if(|pass| pass.skipped > 0).is_some() {
            self.work.clear();
        }
        (state.start, state.retention_ms) = (start, retention_ms);
        state.history = self.session.spec.email.import_history.then_some(state.history.unwrap_or(full_pass));
        self.commit().await
    }

    /// True for a message ahead of the cursor that predates `start_date`, as when an archive is copied into the folder.
    pub fn is_old(&self, listed: ListedMessage) -> bool {
        let is_old = |at: TimeMs| at < self.state.start && !self.is_fresh(at);
        self.session.spec.email.start_date.is_some() && listed.arrived_at.is_some_and(is_old)
    }

    fn is_fresh(&self, at: TimeMs) -> bool {
        at.plus(limits::FRESH_MAIL_MS) >= self.state.connected_at
    }

    /// Adds a message to the overflow pass. Call this before the cursor advances past the message.
    pub async fn defer(&mut self, uid: u32) -> Result<(), String> {
        let (pass, before) = (&mut self.state.overflow, uid.saturating_sub(1));
        if pass.is_done() {
            (pass.position, pass.end, pass.remaining) = (before, uid, 0);
        }
        (pass.position, pass.end) = (pass.position.min(before), pass.end.max(uid));
        pass.remaining += 1;
        self.work.remove(&Kind::Overflow);
        self.commit().await
    }

    /// Runs a slice of the most urgent pass, and returns the time until the next one.
    pub async fn run(&mut self, imap: &mut Imap, cursor: &Cursor) -> Result<Duration, String> {
        let next = KINDS.into_iter().map(|kind| (self.due_in(kind, cursor), kind)).min();
        let Some((_, kind)) = next.filter(|(delay, _)| delay.is_zero()) else {
            return Ok(next.map_or(Duration::MAX, |(delay, _)| delay));
        };
        let (mut pass, started) = (self.pass(kind), Instant::now());
        let mut work = self.work.remove(&kind).unwrap_or_default();
        self.erased = ErasedSenders::default();
        let result = Box::pin(self.run_slice(imap, cursor, kind, (&mut pass, &mut work))).await;
        if let Ok(Err(error)) | Err(error) = &result {
            tracing::info!(account = %self.session.id, error = redact(error), "cannot import older e-mail yet");
            // Limits a hanging download to a fifth of the connector's time.
            let overrun = started.elapsed().saturating_sub(limits::PASS_SLICE);
            work.retry_at = Some(Instant::now() + RETRY_BACKOFF.delay(work.failures).max(overrun * 4));
            // Search again on the retry, since the message may have been expunged.
            work.uids.clear();
        }
        self.work.insert(kind, work);
        match kind {
            Kind::Overflow => self.state.overflow = pass,
            Kind::Backlog => self.state.backlog = pass,
            Kind::History => self.state.history = Some(pass),
        }
        self.commit().await?;
        result.map(|_| Duration::ZERO)
    }

    fn pass(&self, kind: Kind) -> MailPass {
        match kind {
            Kind::Overflow => self.state.overflow,
            Kind::Backlog => self.state.backlog,
            Kind::History => self.state.history.unwrap_or_default(),
        }
    }

    fn due_in(&self, kind: Kind, cursor: &Cursor) -> Duration {
        if self.pass(kind).position >= self.upper_bound(kind, cursor) {
            return Duration::MAX;
        }
        if self.is_paused(kind) {
            return limits::PASS_POLL;
        }
        let retry_at = self.work.get(&kind).and_then(|work| work.retry_at);
        retry_at.map_or(Duration::ZERO, |at| at.duration_since(Instant::now()))
    }

    /// The highest UID that a pass may process now. The history pass never overtakes mail that may still be queued.
    fn upper_bound(&self, kind: Kind, cursor: &Cursor) -> u32 {
        if kind != Kind::History {
            return self.pass(kind).end;
        }
        let active_passes = [self.state.backlog, self.state.overflow].into_iter().filter(|pass| !pass.is_done());
        let gap = cursor.gaps.first().map(|gap| gap.start().saturating_sub(1));
        active_passes.map(|pass| pass.position).chain(gap).fold(self.pass(kind).end.min(cursor.last), u32::min)
    }

    fn is_paused(&self, kind: Kind) -> bool {
        let Session { context, tenant, id, .. } = &self.session;
        match kind {
            Kind::Overflow => import::open_conversations(&self.session) >= OPEN_CONVERSATIONS,
            Kind::Backlog => import::open_conversations(&self.session) >= BACKLOG_CONVERSATIONS,
            // Wait for the e-mail index, since history is linked to customers only at the moment it is stored.
            Kind::History => {
                read::is_indexing_emails(&*context.cluster.rows(), tenant)
                    || context.state.read().history_import_pause(tenant, id).is_some()
            }
        }
    }

    async fn run_slice(
        &mut self,
        imap: &mut Imap,
        cursor: &Cursor,
        kind: Kind,
        (pass, work): (&mut MailPass, &mut PassState),
    ) -> Refusable<()> {
        if work.uids.is_empty() {
            let uids = imap.search(pass.position + 1..=pass.end, kind == Kind::Backlog).await?;
            pass.remaining = uids.len() as u64;
            work.uids.extend(uids.into_iter().take(limits::LISTED_MESSAGES));
        }
        let bound = self.upper_bound(kind, cursor);
        let batch = work.uids.iter().copied().take_while(|uid| *uid <= bound);
        let batch: Vec<u32> = batch.take(limits::PASS_BATCH).collect();
        if batch.is_empty() {
            pass.position = bound;
            return Ok(Ok(()));
        }
        let metadata = imap.metadata_of(&batch).await?;
        let (started, cutoff) = (Instant::now(), self.cutoff(kind));
        for uid in batch {
            let listed = metadata.get(&uid).copied();
            if listed.is_some_and(|listed| !self.should_import(kind, listed, uid <= cursor.baseline)) {
                tracing::debug!(account = %self.session.id, uid, "skipped an e-mail that was handled elsewhere");
            } else if listed.and_then(|listed| listed.arrived_at).is_some_and(|at| at < cutoff) {
                pass.skipped += 1;
            } else if work.failures >= limits::PASS_ATTEMPTS {
                self.give_up(kind, cursor, uid).await?;
                pass.failed += 1;
            } else {
                let download = match self.download(imap, uid, listed, work).await? {
                    Ok(download) => download,
                    Err(refusal) => return Ok(Err(refusal)),
                };
                match Box::pin(self.store(kind, cursor, uid, download)).await? {
                    Outcome::Stored | Outcome::Duplicate if kind != Kind::History => imap.mark_seen(uid).await?,
                    Outcome::Full => return Ok(Err("too many open conversations".to_owned())),
                    Outcome::Unreadable => pass.failed += 1,
                    Outcome::TooOld => pass.skipped += 1,
                    Outcome::Stored | Outcome::Duplicate | Outcome::Incomplete | Outcome::Skipped => {}
                }
            }
            work.uids.pop_front();
            (pass.position, pass.remaining, work.failures) = (uid, pass.remaining.saturating_sub(1), 0);
            if started.elapsed() >= limits::PASS_SLICE || self.is_paused(kind) {
                break;
            }
        }
        Ok(Ok(()))
    }

    fn should_import(&self, kind: Kind, listed: ListedMessage, predates_account: bool) -> bool {
        let is_handled = predates_account && listed.is_seen;
        !listed.is_deleted
            && match kind {
                Kind::Overflow => !is_handled && !self.is_old(listed),
                Kind::Backlog => !is_handled,
                Kind::History => true,
            }
    }

    /// The earliest date that a pass imports.
    fn cutoff(&self, kind: Kind) -> TimeMs {
        match kind {
            Kind::Overflow => TimeMs(0),
            Kind::Backlog => self.state.start,
            Kind::History => TimeMs(self.session.context.now().0.saturating_sub(self.state.retention_ms)),
        }
    }

    /// Downloads a message. A failure counts against the message's attempts, unless the server is throttling.
    async fn download(
        &mut self,
        imap: &mut Imap,
        uid: u32,
        listed: Option<ListedMessage>,
        work: &mut PassState,
    ) -> Refusable<Download> {
        let is_last = work.failures + 1 >= limits::PASS_ATTEMPTS;
        let check = |raw: &[u8], size| match self.sizes.check(raw, size, &mut None) {
            Err(error) if is_last => Ok(Some(format!("This e-mail may be incomplete: {error}."))),
            checked => checked,
        };
        let result = Download::fetch(imap, uid, listed, check).await;
        if let Ok(Err(error)) | Err(error) = &result {
            work.failures += u32::from(suggested_backoff(error).is_none());
        }
        result
    }

    async fn store(&mut self, kind: Kind, cursor: &Cursor, uid: u32, download: Download) -> Result<Outcome, String> {
        let dates = MailDates::read(&self.session, &download).await;
        let at = match kind {
            Kind::History => dates.original(),
            Kind::Backlog | Kind::Overflow => dates.delivered(),
        };
        if at < self.cutoff(kind) {
            return Ok(Outcome::TooOld);
        }
        if self.erased.is_erased(&self.session, &download.raw, download.listed).await? {
            return Ok(Outcome::Skipped);
        }
        let purpose = match kind {
            Kind::History => Purpose::History(at),
            Kind::Backlog if !self.is_fresh(dates.earliest()) => Purpose::Backlog(at),
            Kind::Backlog => Purpose::New,
            Kind::Overflow => Purpose::Overflow,
        };
        let replay_status = ReplayStatus::classify(kind != Kind::History && uid <= cursor.replay_to, download.listed);
        import::import(&self.session, download, &position(cursor, uid), purpose, replay_status).await
    }

    async fn give_up(&self, kind: Kind, cursor: &Cursor, uid: u32) -> Result<(), String> {
        tracing::warn!(account = %self.session.id, uid, "gave up downloading an e-mail");
        if kind == Kind::History {
            return Ok(());
        }
        import::quarantine(&self.session, Vec::new(), &position(cursor, uid), format!("cannot download UID {uid}"))
            .await
    }

    async fn commit(&mut self) -> Result<(), String> {
        if self.state != self.committed {
            let next = MailImport { revision: self.state.revision + 1, ..self.state.clone() };
            conversation::set_mail_import(&self.session.context, &self.session.id, next.clone())
                .await
                .map_err(error_text)?;
            (self.state, self.committed) = (next.clone(), next);
        }
        Ok(())
    }
}

/// The position committed with a caught-up message. The cursor does not advance, but including it makes the commit
/// subject to the post-restore hold.
fn position(cursor: &Cursor, uid: u32) -> Position {
    Position { uid, cursor: cursor.encode(), id: cursor.message_id(uid) }
}

fn start_date(session: &Session) -> Option<TimeMs> {
    let date: Date = session.spec.email.start_date.as_ref()?.parse().ok()?;
    let midnight = date.to_zoned_datetime(session.context.zone()).ok()?.timestamp();
    Some(TimeMs(u64::try_from(midnight.as_millisecond()).unwrap_or(0)))
}

fn retention_ms(session: &Session) -> u64 {
    let client = session.site.client_of_queue(&session.spec.queue);
    CLOSED_CONVERSATION.retention_ms(&session.context.state.read(), Some(&session.tenant), client)
}
