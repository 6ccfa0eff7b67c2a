//! Syncs an IMAP folder with a replicated cursor, so that no message is missed after an outage or because another mail
//! client has read it.

use std::convert::Infallible;
use std::time::Duration;

use strowger_platform::external_error::{Backoff, redact};
use strowger_platform::operator_error::{code, printable};
use strowger_service::conversation;
use tokio::sync::Mutex;
use tokio::time::Instant;

use super::backlog::Backlog;
use super::catch_up::{self, CatchUp};
use super::cursor::{Cursor, Position};
use super::dates::MailDates;
use super::imap::{Imap, ListedMessage, suggested_backoff};
use super::import::{self, Download, Outcome, Purpose};
use super::reimport::{ErasedSenders, ReplayStatus};
use super::truncation::SizeCheck;
use crate::channels::connector::{Connector, Session, error_text, with_timeout};
use crate::channels::limits;

/// Backoff for relisting after a new-mail notification, since the server may not list the message yet.
const RELIST_BACKOFF: Backoff = Backoff::new(Duration::from_secs(4), limits::IDLE_RENEWAL);

/// The inbound connector.
#[derive(Default)]
pub(super) struct Receiver {
    /// Outlives the connection, so that a reconnect does not reset the backoff.
    folder: Mutex<Option<Folder>>,
}

impl Connector for Receiver {
    const ACTIVITY: &'static str = "IMAP";

    async fn run(&self, session: &Session) -> Result<Infallible, String> {
        let mut imap = with_timeout(limits::RESPONSE_TIMEOUT, Box::pin(Imap::open(session))).await?;
        let cursor = resume(session, &mut imap).await?;
        let (mut cached, committed) = (self.folder.lock().await, cursor.encode());
        cached.take_if(|folder| folder.committed != committed);
        let folder = cached.get_or_insert_with(|| Folder {
            session: session.clone(),
            backlog: Backlog::new(cursor),
            sizes: SizeCheck::default(),
            catch_up: CatchUp::load(session),
            committed,
        });
        let mut idle_listings = 0_u32;
        loop {
            if session.context.has_level(3) {
                folder.catch_up.apply_settings(&folder.backlog.cursor).await?;
            }
            let first = folder.backlog.list_from();
            let listing = imap.list(first, &folder.backlog.cursor).await?;
            folder.backlog.update(first, listing);
            let due = folder.backlog.due();
            Box::pin(folder.receive_all(&mut imap, &due)).await?;
            folder.commit_cursor().await?;
            folder.update_alarm();
            let next_pass = folder.catch_up.run(&mut imap, &folder.backlog.cursor).await?;
            if due.is_empty() {
                session.report_success();
                imap.wait(folder.backlog.time_until_due().min(next_pass).min(RELIST_BACKOFF.delay(idle_listings)))
                    .await?;
                idle_listings = idle_listings.saturating_add(1);
            }
            if imap.has_new_mail {
                idle_listings = 0;
            }
        }
    }

    fn retry_after(error: &str) -> Option<Duration> {
        suggested_backoff(error)
    }
}

/// Loads the account's cursor, or commits a new one if the UIDs were invalidated or a restore has rewound it.
async fn resume(session: &Session, imap: &mut Imap) -> Result<Cursor, String> {
    let (context, spec) = (&session.context, &session.spec.email);
    // Include the mailbox's identity, since two mailboxes may have the same UIDVALIDITY.
    let mailbox = [spec.imap.as_deref().unwrap_or_default(), spec.user(), spec.folder()].join("\n");
    let folder = format!("{:.16}/{}", blake3::hash(mailbox.as_bytes()).to_string(), imap.uid_validity);
    let previous = conversation::cursor(context, &session.id).and_then(|text| Cursor::parse(&text));
    let is_same_mailbox =
        previous.as_ref().is_some_and(|cursor| cursor.folder.split('/').next() == folder.split('/').next());
    let stored = previous.filter(|cursor| cursor.folder == folder);
    let is_rewound = conversation::is_rewound(context, &session.id);
    if let Some(cursor) = stored.clone().filter(|_| !is_rewound) {
        return Ok(cursor);
    }
    let listing = imap.list(imap.highest_uid.max(1), &Cursor::default()).await?;
    let highest = listing.highest.max(imap.highest_uid);
    let is_new = stored.is_none();
    let mut cursor = stored.unwrap_or(Cursor { folder, baseline: highest, ..Cursor::default() });
    if is_new && context.has_level(3) {
        catch_up::begin(session, &mut cursor, is_same_mailbox).await?;
    }
    if is_rewound {
        cursor.replay_to = highest;
    }
    conversation::set_cursor(context, &session.id, cursor.encode()).await.map_err(error_text)?;
    Ok(cursor)
}

struct Folder {
    session: Session,
    backlog: Backlog,
    sizes: SizeCheck,
    catch_up: CatchUp,
    /// The cursor that this node last committed or loaded.
    committed: String,
}

impl Folder {
    async fn receive_all(&mut self, imap: &mut Imap, due: &[u32]) -> Result<(), String> {
        let (mut erased, mut streak) = (ErasedSenders::default(), 0);
        for &uid in due {
            while let Some(oldest) = self.backlog.enforce_gap_limit() {
                self.give_up(oldest).await?;
            }
            let listed = self.backlog.pending.get(&uid).and_then(|pending| pending.listed);
            if listed.is_some_and(|listed| self.should_skip(listed)) {
                self.backlog.complete(uid);
                continue;
            }
            let Some(pending) = self.backlog.pending.get_mut(&uid) else {
                continue;
            };
            let started = Instant::now();
            let check = |raw: &[u8], size| self.sizes.check(raw, size, &mut pending.short);
            let downloaded = Download::fetch(imap, uid, listed, check).await;
            let (error, is_connected) = match downloaded {
                Ok(Ok(message)) => {
                    if Box::pin(self.store(uid, message, &mut erased)).await? {
                        imap.mark_seen(uid).await?;
                    }
                    self.session.report_success();
                    streak = 0;
                    continue;
                }
                Ok(Err(error)) => (error, true),
                Err(error) => (error, false),
            };
            tracing::info!(account = %self.session.id, uid, error = redact(&error), "cannot download an e-mail yet");
            streak += u32::from(self.backlog.fail(uid, &error, started.elapsed()));
            // Consecutive failures on new messages indicate a server problem.
            if !is_connected || streak >= limits::FAILURES_BEFORE_ALARM {
                return Err(error);
            }
        }
        Ok(())
    }

    fn should_skip(&self, listed: ListedMessage) -> bool {
        listed.is_deleted || self.catch_up.is_old(listed) && !self.session.spec.email.import_history
    }

    /// Commits a message with the cursor. Returns true if it should be marked as read.
    async fn store(&mut self, uid: u32, download: Download, erased: &mut ErasedSenders) -> Result<bool, String> {
        let (session, cursor, position) = (&self.session, &self.backlog.cursor, self.position(uid));
        let (listed, is_old) = (download.listed, self.catch_up.is_old(download.listed));
        let replay_status = ReplayStatus::classify(!is_old && uid <= cursor.replay_to, listed);
        let is_late = is_old || uid <= cursor.replay_to.max(cursor.last);
        if self.should_skip(listed) || is_late && erased.is_erased(session, &download.raw, listed).await? {
            tracing::info!(account = %session.id, uid, "skipped an e-mail that is deleted, too old, or from an erased person");
            self.backlog.complete(uid);
            return Ok(false);
        }
        let purpose = match is_old {
            true => Purpose::History(MailDates::read(session, &download).await.original()),
            false => Purpose::New,
        };
        let outcome = import::import(session, download, &position, purpose, replay_status).await?;
        match outcome {
            Outcome::Full if !session.context.has_level(3) => {
                return Err("too many open conversations; close some to continue".to_owned());
            }
            Outcome::Full => {
                // The feature level may have been raised since the listing, so initialise the catch-up state first.
                self.catch_up.apply_settings(cursor).await?;
                self.catch_up.defer(uid).await?;
            }
            Outcome::Stored | Outcome::Incomplete => self.committed = position.cursor,
            Outcome::Duplicate | Outcome::Unreadable | Outcome::Skipped | Outcome::TooOld => {}
        }
        self.backlog.complete(uid);
        Ok(!is_old && matches!(outcome, Outcome::Stored | Outcome::Duplicate))
    }

    async fn give_up(&mut self, uid: u32) -> Result<(), String> {
        let error = self.backlog.pending.get(&uid).map_or("", |pending| &pending.error);
        let (position, reason) = (self.position(uid), format!("cannot download UID {uid}: {error}"));
        import::quarantine(&self.session, Vec::new(), &position, reason).await?;
        self.backlog.complete(uid);
        self.committed = position.cursor;
        Ok(())
    }

    async fn commit_cursor(&mut self) -> Result<(), String> {
        let (session, cursor) = (&self.session, self.encode(None));
        if cursor != self.committed {
            conversation::set_cursor(&session.context, &session.id, cursor.clone()).await.map_err(error_text)?;
            self.committed = cursor;
        }
        Ok(())
    }

    fn position(&self, uid: u32) -> Position {
        Position { uid, cursor: self.encode(Some(uid)), id: self.backlog.cursor.message_id(uid) }
    }

    fn encode(&self, completed: Option<u32>) -> String {
        let level = self.session.context.state.read().meta.feature_level;
        self.backlog.encode(completed, level)
    }

    fn update_alarm(&self) {
        let (alarms, account) = (&self.session.context.alarms, self.session.id.as_str());
        let mut stuck =
            self.backlog.pending.iter().filter(|(_, pending)| pending.failures >= limits::FAILURES_BEFORE_ALARM);
        let Some((uid, first)) = stuck.next() else {
            return alarms.clear(code::MAIL_UNFETCHED, account);
        };
        let (count, error) = (1 + stuck.count(), redact(&printable(&first.error)));
        let what = format!("{account} cannot download {count} of its e-mails, first UID {uid}: {error}");
        let next = "downloads are retried; if this persists, check the unread mail in a mail client";
        alarms.warning(code::MAIL_UNFETCHED, account, what, next);
    }
}

impl Drop for Folder {
    fn drop(&mut self) {
        let alarms = &self.session.context.alarms;
        alarms.clear(code::MAIL_UNFETCHED, self.session.id.as_str());
    }
}
