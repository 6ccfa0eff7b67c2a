//! The IMAP commands that the receiver needs (RFC 3501, RFC 2177).
//!
//! Responses are read here rather than through the library's streams. Those end silently on a `NO` or a closed
//! connection, which would look like an expunged message and lose it.

use std::collections::BTreeMap;
use std::ops::RangeInclusive;
use std::sync::Arc;
use std::time::Duration;

use async_imap::error::Error;
use async_imap::imap_proto::{AttributeValue, MailboxDatum, RequestId, Response, Status};
use async_imap::{Authenticator, Client};
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD_NO_PAD;
use rustls_pki_types::ServerName;
use strowger_model::time::TimeMs;
use strowger_platform::http_client::tls_config;
use strowger_platform::mail_server::{Encryption, Endpoint};
use tokio::net::TcpStream;
use tokio_rustls::TlsConnector;
use tokio_rustls::client::TlsStream;
use tokio_util::either::Either;

use super::cursor::Cursor;
use super::{roots, secret};
use crate::channels::connector::{Session, with_timeout};
use crate::channels::limits;
use crate::delivery::smtp::Secret;

type Stream = Either<TcpStream, TlsStream<TcpStream>>;

const METADATA: &str = "(UID FLAGS INTERNALDATE RFC822.SIZE)";
const CLOSED: &str = "the server closed the connection";

/// An authenticated connection with a selected folder.
pub(super) struct Imap {
    connection: async_imap::Session<Stream>,
    has_idle: bool,
    /// `EXISTS` was received since the last listing began. It may come with any command, and is not repeated.
    pub has_new_mail: bool,
    pub uid_validity: u32,
    /// The highest assigned UID at `SELECT` time; 0 if the server sent no `UIDNEXT`.
    pub highest_uid: u32,
}

/// The data items of one `FETCH` response.
#[derive(Default)]
struct Fetched {
    uid: u32,
    size: Option<u32>,
    is_seen: bool,
    is_deleted: bool,
    arrived_at: Option<TimeMs>,
    body: Option<Vec<u8>>,
}

enum Reply {
    Fetched(Fetched),
    /// The tagged response, with the text of a `NO` or `BAD`.
    Done(Result<(), String>),
    Found(Vec<u32>),
    Continue,
    Other,
}

/// The messages from a given UID onwards.
#[derive(Default)]
pub(super) struct Listing {
    /// Messages to download, by UID; `None` if only `SEARCH` reported the message.
    pub messages: BTreeMap<u32, Option<ListedMessage>>,
    /// Further messages follow.
    pub is_truncated: bool,
    /// The highest UID listed, including skipped messages.
    pub highest: u32,
}

impl Listing {
    fn add(&mut self, cursor: &Cursor, uid: u32, listed: Option<ListedMessage>) {
        self.highest = self.highest.max(uid);
        if cursor.should_import(uid, listed.is_some_and(|listed| listed.is_seen)) {
            self.messages.insert(uid, listed);
        } else {
            self.messages.remove(&uid);
        }
        if self.messages.len() > limits::LISTED_MESSAGES {
            self.messages.pop_last();
            self.is_truncated = true;
        }
    }
}

/// The result of a command that the server may refuse. The inner error is the refusal; the outer error means that the
/// connection is unusable.
pub(super) type Refusable<T> = Result<Result<T, String>, String>;

/// Message metadata, fetched before the download.
#[derive(Clone, Copy)]
pub(super) struct ListedMessage {
    pub size: u32,
    pub is_seen: bool,
    /// Flagged `\Deleted` but not yet expunged.
    pub is_deleted: bool,
    /// Its `INTERNALDATE`.
    pub arrived_at: Option<TimeMs>,
}

struct Xoauth2(String);

impl Authenticator for Xoauth2 {
    type Response = String;

    /// Answers the first challenge with the token. A second challenge reports an error, and must be answered with an
    /// empty response.
    fn process(&mut self, _challenge: &[u8]) -> String {
        std::mem::take(&mut self.0)
    }
}

impl Imap {
    pub async fn open(session: &Session) -> Result<Self, String> {
        let spec = &session.spec.email;
        let credential = secret(session, None).await?.ok_or("no password or OAuth credential")?;
        let client = connect(session).await?;
        let authenticated = match &credential {
            Secret::Password(password) => client.login(spec.user(), password).await,
            Secret::Token(token) => {
                let response = format!("user={}\x01auth=Bearer {token}\x01\x01", spec.user());
                client.authenticate("XOAUTH2", Xoauth2(response)).await
            }
        };
        let mut connection = match authenticated.map_err(|(error, _)| describe(error)) {
            Ok(connection) => connection,
            Err(error) => {
                if let Secret::Token(token) = credential {
                    secret(session, Some(token)).await?;
                }
                return Err(format!("authentication failed: {error}"));
            }
        };
        let capabilities = connection.capabilities().await.map_err(describe)?;
        if capabilities.has_str("ID") {
            // NetEase refuses SELECT from clients that have not identified themselves (RFC 2971).
            let _ = connection.run_command_and_check_ok(r#"ID ("name" "Strowger")"#).await;
        }
        let selected = connection.select(modified_utf7(spec.folder())).await;
        let selected =
            selected.map_err(|error| format!("cannot open folder {}: {}", spec.folder(), describe(error)))?;
        Ok(Self {
            connection,
            has_idle: capabilities.has_str("IDLE"),
            has_new_mail: false,
            highest_uid: selected.uid_next.unwrap_or(0).saturating_sub(1),
            uid_validity: selected.uid_validity.ok_or("the server sent no UIDVALIDITY")?,
        })
    }

    /// Lists the messages to download from UID `first` onwards. Microsoft Exchange may omit messages from `FETCH`, so
    /// `SEARCH` is issued too.
    pub async fn list(&mut self, first: u32, cursor: &Cursor) -> Result<Listing, String> {
        self.has_new_mail = false;
        let (mut listing, timeout) = (Listing::default(), limits::RESPONSE_TIMEOUT);
        // A range up to `*` always includes the last message, which the cursor filters out.
        let mut collect = |reply: Reply| match reply {
            Reply::Found(uids) => {
                for uid in uids {
                    listing.add(cursor, uid, None);
                }
            }
            // Unsolicited flag updates have no size.
            Reply::Fetched(fetched) if fetched.size.is_some() => listing.add(cursor, fetched.uid, fetched.metadata()),
            Reply::Fetched(_) | Reply::Done(_) | Reply::Continue | Reply::Other => {}
        };
        let is_history = cursor.last < cursor.baseline;
        let unseen = if is_history { " UNSEEN" } else { "" };
        let searched = self.execute(&format!("UID SEARCH UID {first}:*{unseen}"), timeout, &mut collect).await?;
        let fetched = self.execute(&format!("UID FETCH {first}:* {METADATA}"), timeout, &mut collect).await?;
        // One corrupt message can fail a `FETCH` that still lists the others, so its error counts only if `SEARCH`
        // failed too.
        if searched.is_err() {
            fetched?;
        }
        Ok(listing)
    }

    /// The UIDs of the undeleted messages in a range, in ascending order.
    pub async fn search(&mut self, range: RangeInclusive<u32>, only_unseen: bool) -> Result<Vec<u32>, String> {
        let unseen = if only_unseen { " UNSEEN" } else { "" };
        let command = format!("UID SEARCH UID {}:{} UNDELETED{unseen}", range.start(), range.end());
        let mut found = Vec::new();
        let collect = |reply: Reply| {
            if let Reply::Found(uids) = reply {
                found.extend(uids.into_iter().filter(|uid| range.contains(uid)));
            }
        };
        self.execute(&command, limits::RESPONSE_TIMEOUT, collect).await??;
        found.sort_unstable();
        Ok(found)
    }

    /// The metadata of these messages, without those that the server omits or refuses.
    pub async fn metadata_of(&mut self, uids: &[u32]) -> Result<BTreeMap<u32, ListedMessage>, String> {
        let set: Vec<String> = uids.iter().map(u32::to_string).collect();
        let command = format!("UID FETCH {} {METADATA}", set.join(","));
        let mut found = BTreeMap::new();
        let collect = |reply: Reply| {
            if let Reply::Fetched(fetched) = reply
                && uids.contains(&fetched.uid)
            {
                found.extend(fetched.metadata().map(|listed| (fetched.uid, listed)));
            }
        };
        let _refusal = self.execute(&command, limits::RESPONSE_TIMEOUT, collect).await?;
        Ok(found)
    }

    pub async fn metadata(&mut self, uid: u32) -> Refusable<ListedMessage> {
        let extract = |fetched: Fetched| fetched.metadata().filter(|_| fetched.uid == uid);
        self.fetch(uid, METADATA, extract).await
    }

    /// Downloads a message, or only the beginning of an oversized one.
    pub async fn download(&mut self, uid: u32, size: u32) -> Refusable<Vec<u8>> {
        let items = match size > limits::EMAIL_BYTES {
            true => format!("(UID BODY.PEEK[]<0.{}>)", limits::EMAIL_PREFIX_BYTES),
            false => "(UID BODY.PEEK[])".to_owned(),
        };
        let extract = |fetched: Fetched| fetched.body.filter(|body| !body.is_empty() || size == 0);
        self.fetch(uid, &items, extract).await
    }

    /// Fetches data items of one message. An `OK` without data is treated as a refusal, since it does not prove that
    /// the message was expunged.
    async fn fetch<T>(&mut self, uid: u32, items: &str, extract: impl Fn(Fetched) -> Option<T>) -> Refusable<T> {
        let mut found = None;
        let collect = |reply: Reply| {
            if let Reply::Fetched(fetched) = reply
                && found.is_none()
            {
                found = extract(fetched);
            }
        };
        let status = self.execute(&format!("UID FETCH {uid} {items}"), limits::TRANSFER_TIMEOUT, collect).await?;
        Ok(status.and(found.ok_or_else(|| "the server sent no content".to_owned())))
    }

    async fn execute(&mut self, command: &str, timeout: Duration, mut collect: impl FnMut(Reply)) -> Refusable<()> {
        let tag = self.send(command).await?;
        loop {
            match with_timeout(timeout, self.read(&tag)).await? {
                Reply::Done(status) => return Ok(status),
                reply => collect(reply),
            }
        }
    }

    /// Marks a message as read, unless the folder is read-only.
    pub async fn mark_seen(&mut self, uid: u32) -> Result<(), String> {
        let tag = self.send(&format!("UID STORE {uid} +FLAGS.SILENT (\\Seen)")).await?;
        self.finish(&tag).await
    }

    /// Waits for new mail, up to the given timeout.
    pub async fn wait(&mut self, timeout: Duration) -> Result<(), String> {
        if self.has_new_mail {
            return Ok(());
        }
        // Some servers announce new mail only after NOOP or IDLE.
        if !self.has_idle || timeout.is_zero() {
            tokio::time::sleep(timeout.min(limits::POLL_INTERVAL)).await;
            let tag = self.send("NOOP").await?;
            return self.finish(&tag).await;
        }
        let tag = self.send("IDLE").await?;
        // One deadline for all responses, so that the server's keepalives cannot postpone the renewal.
        let renewal = tokio::time::Instant::now() + timeout.min(limits::IDLE_RENEWAL);
        loop {
            match with_timeout(limits::RESPONSE_TIMEOUT, self.read(&tag)).await? {
                Reply::Continue => break,
                Reply::Done(_) => {
                    self.has_idle = false;
                    return Ok(());
                }
                Reply::Fetched(_) | Reply::Found(_) | Reply::Other => {}
            }
        }
        while !self.has_new_mail
            && let Ok(reply) = tokio::time::timeout_at(renewal, self.read(&tag)).await
        {
            if let Reply::Done(_) = reply? {
                self.has_idle = false;
                return Ok(());
            }
        }
        self.connection.run_command_untagged("DONE").await.map_err(describe)?;
        self.finish(&tag).await
    }

    async fn send(&mut self, command: &str) -> Result<RequestId, String> {
        self.connection.run_command(command).await.map_err(describe)
    }

    /// Awaits the end of a command whose status does not matter.
    async fn finish(&mut self, tag: &RequestId) -> Result<(), String> {
        while !matches!(with_timeout(limits::RESPONSE_TIMEOUT, self.read(tag)).await?, Reply::Done(_)) {}
        Ok(())
    }

    async fn read(&mut self, expected: &RequestId) -> Result<Reply, String> {
        let response = self.connection.read_response().await.map_err(describe)?.ok_or(CLOSED)?;
        Ok(match response.parsed() {
            Response::Fetch(_, items) => Reply::Fetched(Fetched::from_attributes(items)),
            Response::Done { tag, status: Status::Ok, .. } if tag == expected => Reply::Done(Ok(())),
            Response::Done { tag, outcome, .. } if tag == expected => {
                let text = outcome.information.as_deref().unwrap_or("command rejected").to_owned();
                // Any further command would prolong the throttling.
                if suggested_backoff(&text).is_some() {
                    return Err(text);
                }
                Reply::Done(Err(text))
            }
            Response::MailboxData(MailboxDatum::Search(uids)) => Reply::Found(uids.clone()),
            Response::Data { status: Status::Bye, outcome } => {
                return Err(format!("{CLOSED}: {}", outcome.information.as_deref().unwrap_or("BYE")));
            }
            Response::Continue(_) => Reply::Continue,
            other => {
                self.has_new_mail |= matches!(other, Response::MailboxData(MailboxDatum::Exists(_)));
                Reply::Other
            }
        })
    }
}

impl Fetched {
    fn metadata(&self) -> Option<ListedMessage> {
        Some(ListedMessage {
            size: self.size?,
            is_seen: self.is_seen,
            is_deleted: self.is_deleted,
            arrived_at: self.arrived_at,
        })
    }

    fn from_attributes(items: &[AttributeValue<'_>]) -> Self {
        let mut fetched = Self::default();
        for item in items {
            match item {
                AttributeValue::Uid(uid) => fetched.uid = *uid,
                AttributeValue::Rfc822Size(size) => fetched.size = Some(*size),
                AttributeValue::InternalDate(text) => fetched.arrived_at = internal_date(text),
                AttributeValue::Flags(flags) => {
                    let has = |name: &str| flags.iter().any(|flag| flag.eq_ignore_ascii_case(name));
                    (fetched.is_seen, fetched.is_deleted) = (has("\\Seen"), has("\\Deleted"));
                }
                AttributeValue::BodySection { data, .. } => fetched.body = data.as_deref().map(<[u8]>::to_vec),
                _ => {}
            }
        }
        fetched
    }
}

/// The delay in the `Suggested Backoff Time: N milliseconds` of Microsoft 365.
pub(super) fn suggested_backoff(error: &str) -> Option<Duration> {
    let text = error.to_ascii_lowercase();
    let number = text.split_once("backoff time:")?.1.split_whitespace().next()?;
    Some(Duration::from_millis(number.parse().ok()?).min(limits::THROTTLING_MAX))
}

/// Parses the `date-time` of RFC 3501.
fn internal_date(text: &str) -> Option<TimeMs> {
    let at = jiff::Timestamp::strptime("%d-%b-%Y %H:%M:%S %z", text.trim()).ok()?;
    u64::try_from(at.as_millisecond()).ok().map(TimeMs)
}

/// Connects, and reads the greeting.
async fn connect(session: &Session) -> Result<Client<Stream>, String> {
    let url = session.spec.email.imap.as_deref().unwrap_or_default();
    let Endpoint { host, port, encryption } = Endpoint::imap(url).ok_or("invalid IMAP URL")?;
    let failed = |error: std::io::Error| format!("cannot connect to {host}:{port}: {error}");
    let mut socket = TcpStream::connect((host.as_str(), port)).await.map_err(failed)?;
    socket.set_nodelay(true).map_err(failed)?;
    if encryption == Encryption::StartTls {
        let mut client = Client::new(socket);
        client.read_response().await.map_err(describe)?;
        let upgraded = client.run_command_and_check_ok("STARTTLS", None).await;
        upgraded.map_err(|error| format!("STARTTLS failed: {}", describe(error)))?;
        socket = client.into_inner();
    }
    let mut client = Client::new(if encryption == Encryption::None {
        Either::Left(socket)
    } else {
        let name = ServerName::try_from(host.clone()).map_err(|error| error.to_string())?;
        let tls = TlsConnector::from(Arc::new(tls_config(&roots(session)?)?));
        Either::Right(tls.connect(name, socket).await.map_err(failed)?)
    });
    if encryption != Encryption::StartTls {
        client.read_response().await.map_err(describe)?;
    }
    Ok(client)
}

fn describe(error: impl Into<Error>) -> String {
    match error.into() {
        // A parse error quotes the response, which may contain mail.
        Error::Io(error) if error.kind() == std::io::ErrorKind::Other => "invalid IMAP response".to_owned(),
        Error::Io(error) if error.kind() == std::io::ErrorKind::UnexpectedEof => CLOSED.to_owned(),
        Error::Io(error) => error.to_string(),
        // The library wraps the server's text in debug output.
        Error::No(text) | Error::Bad(text) => text.split('"').nth(1).unwrap_or(&text).to_owned(),
        other => other.to_string(),
    }
}

/// Encodes a folder name (RFC 3501 §5.1.3).
fn modified_utf7(name: &str) -> String {
    let units: Vec<u16> = name.encode_utf16().collect();
    let runs = units.chunk_by(|a, b| (*a < 0x80) == (*b < 0x80));
    runs.map(|run| {
        if run.iter().all(|unit| *unit < 0x80) {
            return String::from_utf16_lossy(run).replace('&', "&-");
        }
        let bytes: Vec<u8> = run.iter().flat_map(|unit| unit.to_be_bytes()).collect();
        format!("&{}-", STANDARD_NO_PAD.encode(bytes).replace('/', ","))
    })
    .collect()
}
