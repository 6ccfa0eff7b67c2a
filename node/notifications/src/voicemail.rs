//! Voicemail-to-e-mail.
//!
//! Sends messages in mailboxes by e-mail, with their sound.
//!
//! The leader sends them, one after the other, and no call waits for it. Once the mail server has taken a
//! message, that is committed. If the leader dies in between, the next one sends the message again; both
//! have the same id, by which mail programs know them for one.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use jiff::Timestamp;
use jiff::tz::TimeZone;
use lettre::message::header::ContentType;
use lettre::message::{Attachment, Mailbox, MultiPart, SinglePart};
use lettre::{Address, Message};
use strowger_core::ids::RecordingId;
use strowger_core::ivr::speech::Language;
use strowger_core::state::command::{Command, VoicemailChange};
use strowger_core::voicemail::mailbox::{VoicemailKey, VoicemailRow};
use strowger_delivery::email::smtp_settings;
use strowger_media::Clip;
use strowger_platform::alarms::Severity;
use strowger_platform::config::MailConfig;
use strowger_platform::fault::code;
use strowger_platform::mail_server::Server;
use strowger_recording::layout::Layout;
use strowger_service::NodeContext;
use tokio::time::{Instant, MissedTickBehavior};

use crate::limits;

/// The key of the alarm that messages cannot be sent.
const ALARM: &str = "mail";

/// A message that is to be sent.
#[derive(Clone, Debug)]
struct Due {
    row: VoicemailRow,
    to: String,
    /// The language of the mailbox.
    language: Language,
    timezone: String,
}

/// A message that was tried before.
struct Tried {
    /// How often it could not be sent.
    failed: u32,
    /// When it may be tried again.
    next: Instant,
    /// The server has taken it, but that may not be committed yet.
    is_sent: bool,
}

type AllTried = BTreeMap<VoicemailKey, Tried>;

/// Sends messages for ever, as long as this node leads. Without a mail server it raises the alarm if there are
/// some to be sent.
pub async fn run(context: Arc<NodeContext>, mail: Option<MailConfig>) {
    let way = mail.as_ref().and_then(smtp_settings);
    context.without_mail.store(way.is_none(), Ordering::Relaxed);
    let post = Post { context, way };
    let mut tried = AllTried::new();
    let mut every = tokio::time::interval(limits::MAIL_LOOK);
    every.set_missed_tick_behavior(MissedTickBehavior::Delay);
    loop {
        if tried.is_empty() {
            post.context
                .until(|state| state.voicemails_to_email().next().is_some())
                .await;
        }
        every.tick().await;
        while let Some(due) = post.next_due(&mut tried) {
            if !post.deliver(&due, &mut tried).await {
                // The server may be down. The others have their turn at the next look.
                break;
            }
        }
        if tried.values().all(|one| one.failed == 0) {
            post.context.conditions.clear(code::MAIL_REFUSED, ALARM);
        }
    }
}

/// The way of messages out of this node.
struct Post {
    context: Arc<NodeContext>,
    /// The mail server, and the sender; `None` if the node file names none.
    way: Option<(Server, Address)>,
}

impl Post {
    /// The next message that is to be sent now. Only the leader has any, and only once it knows what earlier
    /// leaders have sent.
    fn next_due(&self, tried: &mut AllTried) -> Option<Due> {
        let cluster = &self.context.cluster;
        if !cluster.is_caught_up_leader() {
            tried.clear();
            return None;
        }
        if !cluster.lease_valid() {
            return None;
        }
        let (now, clock) = (self.context.now(), Instant::now());
        let state = self.context.state.read();
        let ages = limits::MAIL_AGE_MIN_MS..limits::MAIL_AGE_MAX_MS;
        let is_ripe = |row: &VoicemailRow| {
            let age = row.ended_at.map(|end| now.since(end));
            row.is_to_mail && age.is_some_and(|age| ages.contains(&age))
        };
        tried.retain(|key, _| state.messages.get(key).is_some_and(is_ripe));
        let rests = |row: &VoicemailRow| {
            let before = tried.get(&row.key());
            before.is_some_and(|before| before.next > clock)
        };
        let mut due = state.voicemails_to_email();
        let (row, to) = due.find(|(row, _)| is_ripe(row) && !rests(row))?;
        let mailbox = (row.tenant.clone(), row.mailbox.clone());
        Some(Due {
            row: row.clone(),
            to: to.to_owned(),
            language: state.mailbox_spec(&mailbox)?.language,
            timezone: state.site(&row.tenant)?.timezone.clone(),
        })
    }

    /// Sends a message, and notes that for all nodes. False if one of the two is to be tried again.
    async fn deliver(&self, due: &Due, tried: &mut AllTried) -> bool {
        let key = due.row.key();
        let before = tried.get(&key);
        let (failed, is_sent) = before.map_or((0, false), |one| (one.failed, one.is_sent));
        let sent = if is_sent {
            Ok(())
        } else {
            self.send(due).await
        };
        let (failed, pause) = match &sent {
            Ok(()) => (0, limits::MAIL_LOOK),
            Err(why) => {
                self.tell(due, why);
                (failed.saturating_add(1), retry_delay(failed))
            }
        };
        let one = Tried {
            failed,
            next: Instant::now() + pause,
            is_sent: sent.is_ok(),
        };
        tried.insert(key, one);
        sent.is_ok() && self.note_sent(&due.row).await
    }

    async fn send(&self, due: &Due) -> Result<(), String> {
        let Some((server, from)) = &self.way else {
            return Err("no mail server is configured in the node file".to_owned());
        };
        let sending = async {
            let sound = self.sound(due.row.id).await?;
            let letter = letter(due, from, sound)?;
            server.send(&letter).await
        };
        let sent = tokio::time::timeout(limits::MAIL_SENT, sending).await;
        sent.unwrap_or_else(|_| Err("timed out".to_owned()))
    }

    /// The sound of a message as a WAV file with one channel.
    async fn sound(&self, id: RecordingId) -> Result<Vec<u8>, String> {
        let catalog = self.context.recordings();
        let layout = Layout::find(&catalog.cluster, id).await;
        if layout.parts.is_empty() {
            return Err("no reachable node has the audio".to_owned());
        }
        let sound = layout.mono_audio(&catalog, id, &(0..layout.samples)).await;
        Ok(Clip::from_pcm(sound).to_wav())
    }

    /// Notes for all nodes that a message was sent. False if that cannot be committed now.
    async fn note_sent(&self, row: &VoicemailRow) -> bool {
        let command = Command::Message {
            tenant: row.tenant.clone(),
            message: row.id,
            change: VoicemailChange::Mailed(row.mailbox.clone()),
        };
        let noting = self
            .context
            .commands
            .propose(&command, limits::COMMIT_DEADLINE);
        let noted = noting.await;
        if let Err(why) = &noted {
            tracing::debug!(%why, "cannot mark voicemail as e-mailed yet");
        }
        noted.is_ok()
    }

    fn tell(&self, due: &Due, why: &str) {
        // The mail server may have written anything into it.
        let why = why.replace(char::is_control, " ");
        let what = format!("cannot e-mail a voicemail for {}: {why}", due.row.mailbox);
        let next = "check [mail] in the node file and the voicemail box's `email`; the message remains in the box";
        let (conditions, code) = (&self.context.conditions, code::MAIL_REFUSED);
        conditions.raise(code, ALARM, Severity::Warning, what, next);
    }
}

/// The pause before a message is sent again that could not be sent so often before.
pub(crate) fn retry_delay(failed: u32) -> Duration {
    let times = 2u32.saturating_pow(failed);
    limits::MAIL_REST
        .saturating_mul(times)
        .min(limits::MAIL_REST_MAX)
}

/// A message as it is sent.
fn letter(due: &Due, from: &Address, sound: Vec<u8>) -> Result<Message, String> {
    let row = &due.row;
    let to: Address = due.to.parse().map_err(|_| "invalid address in `email`")?;
    let wav = ContentType::parse("audio/wav").map_err(|_| "invalid attachment MIME type")?;
    let (subject, text) = words(due);
    let body = MultiPart::mixed()
        .singlepart(SinglePart::plain(text))
        .singlepart(Attachment::new(format!("{}.wav", row.id)).body(sound, wav));
    // An exchange that was restored from a backup, or founded anew, gives ids again. So the time is in it too.
    let id = format!("<{}.{}@{}>", row.id, row.left_at.0, from.domain());
    let letter = Message::builder()
        .from(Mailbox::new(None, from.clone()))
        .to(Mailbox::new(None, to))
        .message_id(Some(id))
        .subject(subject)
        .multipart(body);
    letter.map_err(|why| why.to_string())
}

/// The subject and the text of a message, in the language of its mailbox.
fn words(due: &Due) -> (String, String) {
    let (row, from) = (&due.row, &due.row.from);
    let number = Some(&from.number).filter(|number| !from.hidden && !number.is_empty());
    // Strangers may write anything into it.
    let number = number.map(|number| number.replace(char::is_control, " "));
    let left_at = i64::try_from(row.left_at.0).unwrap_or(i64::MAX);
    let left_at = Timestamp::from_millisecond(left_at).unwrap_or(Timestamp::MAX);
    let timezone = TimeZone::get(&due.timezone).unwrap_or(TimeZone::UTC);
    let left_at = left_at.to_zoned(timezone);
    let left_at = left_at.strftime("%Y-%m-%d %H:%M").to_string();
    let (seconds, mailbox) = (row.length_ms().div_ceil(1_000), &row.mailbox);
    match due.language {
        Language::En | Language::Pack(_) => {
            let number = number.unwrap_or_else(|| "an unknown number".to_owned());
            (
                format!("Voicemail from {number}"),
                format!("New voicemail for {mailbox} from {number}.\n\n{left_at}, {seconds} s\n"),
            )
        }
        Language::Zh => {
            let number = number.unwrap_or_else(|| "未知号码".to_owned());
            (
                format!("{number} 的留言"),
                format!("{number} 给 {mailbox} 留言。\n\n{left_at}，{seconds} 秒\n"),
            )
        }
    }
}

#[cfg(test)]
mod tests {
    use strowger_core::call::Caller;
    use strowger_core::ids::CallId;
    use strowger_core::time::TimeMs;
    use tokio::io::{AsyncBufReadExt, AsyncWriteExt, BufReader};
    use tokio::net::TcpListener;

    use super::*;

    fn due() -> Due {
        let row = VoicemailRow {
            id: RecordingId(77),
            tenant: "t".into(),
            mailbox: "1001".into(),
            from: Caller {
                number: "+4930555\r\nBcc: all@example.com".to_owned(),
                display: String::new(),
                extension: None,
                trunk: None,
                e164: None,
                hidden: false,
            },
            to: "1001".to_owned(),
            customer: None,
            call: CallId(76),
            left_at: TimeMs(1_798_122_600_000),
            ended_at: Some(TimeMs(1_798_122_612_000)),
            heard_at: None,
            is_greeting: false,
            is_to_mail: true,
            is_lost: false,
            removal: None,
        };
        Due {
            row,
            to: "anna@example.com".to_owned(),
            language: Language::En,
            timezone: "Europe/Berlin".to_owned(),
        }
    }

    /// Takes one message as a mail server does, and then says no more. Returns all lines that came.
    async fn take(listener: TcpListener) -> Vec<String> {
        let (stream, _) = listener.accept().await.expect("a client");
        let (reader, mut writer) = stream.into_split();
        writer.write_all(b"220 ready\r\n").await.expect("sent");
        let (mut lines, mut all) = (BufReader::new(reader).lines(), Vec::new());
        let mut is_letter = false;
        while let Ok(Some(line)) = lines.next_line().await {
            let answer = match line.as_str() {
                "." => Some("250 taken\r\n"),
                _ if is_letter => None,
                "DATA" => Some("354 go on\r\n"),
                "QUIT" => None,
                _ => Some("250 fine\r\n"),
            };
            is_letter = line == "DATA" || (is_letter && line != ".");
            if let Some(answer) = answer {
                writer.write_all(answer.as_bytes()).await.expect("sent");
            }
            all.push(line);
        }
        all
    }

    #[tokio::test]
    async fn mail_server_gets_the_message_with_its_sound() {
        let listener = TcpListener::bind("127.0.0.1:0").await.expect("a port");
        let mail = MailConfig {
            server: format!("smtp://{}", listener.local_addr().expect("bound")),
            from: "exchange@example.com".to_owned(),
            ..MailConfig::default()
        };
        let taking = tokio::spawn(take(listener));
        let (server, from) = smtp_settings(&mail).expect("valid");
        let letter = letter(&due(), &from, b"RIFF".to_vec()).expect("valid");
        server.send(&letter).await.expect("taken");
        let lines = taking.await.expect("ended");
        let id = RecordingId(77);
        for wanted in [
            "RCPT TO:<anna@example.com>".to_owned(),
            format!("Message-ID: <{id}.1798122600000@example.com>"),
            format!("Content-Disposition: attachment; filename=\"{id}.wav\""),
            "Content-Type: audio/wav".to_owned(),
        ] {
            assert!(lines.contains(&wanted), "{wanted}: {lines:#?}");
        }
        assert!(!lines.iter().any(|line| line.starts_with("Bcc")));
    }

    #[test]
    fn words_say_who_called_and_when_unless_the_number_is_hidden() {
        let mut due = due();
        due.row.from.number = "+4930555".to_owned();
        let (subject, text) = words(&due);
        assert_eq!(subject, "Voicemail from +4930555");
        assert!(
            text.contains("for 1001") && text.contains(", 12 s"),
            "{text}"
        );
        due.row.from.hidden = true;
        due.language = Language::Zh;
        assert_eq!(words(&due).0, "未知号码 的留言");
    }

    #[test]
    fn pauses_grow_up_to_an_hour() {
        let pauses = [0, 1, 2, 40].map(|failed| retry_delay(failed).as_secs());
        assert_eq!(pauses, [30, 60, 120, 3_600]);
    }
}
