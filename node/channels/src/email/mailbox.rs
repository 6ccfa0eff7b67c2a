//! Follows an IMAP folder with a replicated cursor, so that neither an outage nor another mail client hides a message.

use std::convert::Infallible;
use std::fmt;

use parking_lot::Mutex;
use strowger_service::conversation;

use super::imap::{Imap, ListedMessage};
use super::import;
use super::replay::{ErasedSenders, ReplayStatus};
use crate::connector::{Connector, Session, reason, with_timeout};
use crate::limits;

/// The inbound connector.
#[derive(Default)]
pub(super) struct Receiver {
    /// The cursor of the last failed download, and the failures of that message.
    failing: Mutex<(String, u32)>,
}

struct Cursor {
    /// Identifies the mailbox, folder and UIDVALIDITY to which the UIDs belong.
    folder: String,
    /// The highest UID when the folder was first opened. Read mail up to here is history, and is not imported.
    baseline: u32,
    /// The last UID that was handled.
    last: u32,
    /// The highest UID when the account resumed after a restore. The old cluster may have handled mail up to here.
    replay_to: u32,
}

impl Cursor {
    fn parse(text: &str, folder: &str) -> Option<Self> {
        let (baseline, last) = text
            .strip_prefix(folder)?
            .strip_prefix(' ')?
            .split_once(' ')?;
        let (last, replay_to) = last.split_once(' ').unwrap_or((last, "0"));
        Some(Self {
            replay_to: replay_to.parse().ok()?,
            folder: folder.to_owned(),
            baseline: baseline.parse().ok()?,
            last: last.parse().ok()?,
        })
    }

    /// Loads the account's cursor, or commits a new one if the UIDs have lost their meaning or a restore has rewound it.
    async fn resume(session: &Session, imap: &mut Imap) -> Result<Self, String> {
        let spec = &session.spec.email;
        // Two mailboxes may have the same UIDVALIDITY.
        let mailbox = [
            spec.imap.as_deref().unwrap_or_default(),
            spec.user(),
            spec.folder(),
        ]
        .join("\n");
        let folder = format!(
            "{:.16}/{}",
            blake3::hash(mailbox.as_bytes()).to_string(),
            imap.uid_validity
        );
        let stored = conversation::cursor(&session.context, &session.id);
        let is_rewound = conversation::is_rewound(&session.context, &session.id);
        let cursor = match stored.and_then(|text| Self::parse(&text, &folder)) {
            Some(cursor) if !is_rewound => return Ok(cursor),
            Some(cursor) => Self {
                replay_to: imap.list(cursor.last, cursor.baseline).await?.highest,
                ..cursor
            },
            None => {
                let listing = imap.list(0, u32::MAX).await?;
                let first = listing.messages.keys().next();
                Self {
                    folder,
                    baseline: listing.highest,
                    last: first.map_or(listing.highest, |first| first - 1),
                    replay_to: if is_rewound { listing.highest } else { 0 },
                }
            }
        };
        conversation::set_cursor(&session.context, &session.id, cursor.to_string())
            .await
            .map_err(reason)?;
        Ok(cursor)
    }
}

impl fmt::Display for Cursor {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(out, "{} {} {}", self.folder, self.baseline, self.last)?;
        if self.last < self.replay_to {
            write!(out, " {}", self.replay_to)?;
        }
        Ok(())
    }
}

impl Connector for Receiver {
    const ACTIVITY: &'static str = "IMAP";

    async fn run(&self, session: &Session) -> Result<Infallible, String> {
        let mut imap =
            with_timeout(limits::RESPONSE_TIMEOUT, Box::pin(Imap::open(session))).await?;
        let mut cursor = Cursor::resume(session, &mut imap).await?;
        loop {
            let listing = imap.list(cursor.last, cursor.baseline).await?;
            if listing.messages.is_empty() {
                cursor.last = cursor.last.max(listing.highest);
                session.report_success();
                imap.wait().await?;
            }
            let mut erased = ErasedSenders::default();
            for (uid, listed) in listing.messages {
                cursor.last = uid;
                Box::pin(self.receive(session, &mut imap, &cursor, listed, &mut erased)).await?;
                session.report_success();
            }
        }
    }
}

impl Receiver {
    /// Commits the message at the cursor, or sets it aside and leaves it unread.
    async fn receive(
        &self,
        session: &Session,
        imap: &mut Imap,
        cursor: &Cursor,
        listed: ListedMessage,
        erased: &mut ErasedSenders,
    ) -> Result<(), String> {
        let (uid, position) = (cursor.last, cursor.to_string());
        let (size, novelty) = (
            listed.size,
            ReplayStatus::classify(uid <= cursor.replay_to, listed),
        );
        let is_oversized = size > limits::EMAIL_BYTES;
        let section = if is_oversized {
            "[HEADER]<0.65536>"
        } else {
            "[]"
        };
        let fetched = imap.fetch(uid, section).await;
        if let Ok(Some(raw)) = &fetched
            && novelty != ReplayStatus::New
            && erased.covers(session, raw, listed).await?
        {
            tracing::info!(account = %session.id, uid, "skipped the e-mail of an erased person");
            return conversation::set_cursor(&session.context, &session.id, position)
                .await
                .map_err(reason);
        }
        let (raw, why) = match fetched {
            Ok(None) => return Ok(()),
            Ok(Some(header)) if is_oversized => (
                header,
                format!(
                    "{size} bytes exceed the limit of {}; only the header is attached",
                    limits::EMAIL_BYTES
                ),
            ),
            Ok(Some(raw)) => match import::import(session, raw, &position, novelty).await? {
                None => return imap.mark_seen(uid).await,
                Some(rejected) => rejected,
            },
            Err(why) if self.count_failure(&position) < limits::FETCH_ATTEMPTS => return Err(why),
            Err(why) => {
                import::set_aside(
                    session,
                    Vec::new(),
                    &position,
                    format!("cannot download UID {uid}: {why}"),
                )
                .await?;
                // The response may still arrive, so the connection cannot be reused.
                return Err(why);
            }
        };
        import::set_aside(session, raw, &position, format!("{why} (UID {uid})")).await
    }

    fn count_failure(&self, position: &str) -> u32 {
        let mut failing = self.failing.lock();
        if failing.0 != position {
            *failing = (position.to_owned(), 0);
        }
        failing.1 += 1;
        failing.1
    }
}
