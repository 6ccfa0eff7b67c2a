//! A session between a caller and a voice bot. The session only reports the bot's variables and its result; the state
//! machine routes the call.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::{Duration, Instant};

use serde_json::Value;
use strowger_actors::ports::LegEvent;
use strowger_media::stream::{Duplex, Input, Output, PlayoutQueue};
use strowger_model::call::data::{Variables, is_private};
use strowger_model::ids::LegId;
use strowger_model::ivr::announcement::DtmfDigit;
use strowger_model::ivr::flow::bot::{BotFailure, BotReport, BotStatus};
use strowger_platform::external_error::redact;
use tokio::sync::mpsc;

use super::connection::{Connection, Failure};
use super::protocol::{self, Request, TEXT_BYTES};
use super::{Stream, runtime};
use crate::audio::playback::leg_key;
use crate::legs::report_event;
use crate::{Shared, limits};

/// Connects a leg to the bot of the current IVR step, which `prompt` identifies.
pub(crate) fn start(shared: &Arc<Shared>, leg: LegId, prompt: u32) {
    let task = Session::attach(shared, leg, prompt).map(|session| runtime(shared).spawn(session.run()));
    let reporter = Arc::clone(shared);
    runtime(shared).spawn(async move {
        // Report a failure if the bot was removed from the site or the session panicked, so that the caller is not left
        // stranded.
        if let Some(task) = task
            && task.await.is_ok()
        {
            return;
        }
        let failed = BotReport { status: BotStatus::Failed(BotFailure::Unreachable), ..BotReport::default() };
        report_event(&reporter, leg, LegEvent::Bot(prompt, failed));
    });
}

pub(crate) fn stop(shared: &Shared, leg: LegId) {
    if shared.legs.with_entry(leg, |entry| entry.bot.take()).flatten().is_some() {
        // The leg may have just ended.
        let _ = shared.engine.stream(leg_key(leg), None);
    }
}

pub(crate) fn send_dtmf(shared: &Shared, leg: LegId, digit: DtmfDigit) {
    shared.legs.with_entry(leg, |entry| entry.bot.as_ref()?.try_send(digit).ok());
}

pub(super) fn first_audio_timeout_failure() -> Failure {
    (BotFailure::Timeout, "no audio within `first_audio_s`".to_owned())
}

pub(super) fn closed_without_audio_failure() -> Failure {
    (BotFailure::Disconnected, "closed the connection before sending any audio".to_owned())
}

/// Energy-based VAD on µ-law, whose inverted low bits are a logarithmic magnitude.
fn is_speech(frame: &[u8]) -> bool {
    let level: usize = frame.iter().map(|sample| usize::from(!*sample & 0x7F)).sum();
    level > frame.len() * limits::BOT_SPEECH_LEVEL
}

struct Session {
    stream: Stream,
    leg: LegId,
    prompt: u32,
    playout: PlayoutQueue,
    outputs: mpsc::Receiver<Output>,
    /// Closed when the leg ends or leaves the step.
    digits: mpsc::Receiver<DtmfDigit>,
    /// Variables that are not reported yet.
    data: Variables,
    /// The bot has sent audio or data, perhaps to an earlier owner.
    is_active: bool,
    has_warned: bool,
    error: String,
    /// The result that takes effect after the queued audio.
    result: Option<BotStatus>,
    is_drained: bool,
    started: Instant,
    played_at: Instant,
    /// The start of the `first_audio_s` timer. It moves forward while the caller speaks, which pauses the timer.
    awaited_since: Instant,
    /// The caller has spoken since the last check.
    has_speech: bool,
}

impl Session {
    fn attach(shared: &Arc<Shared>, leg: LegId, prompt: u32) -> Option<Self> {
        let id = shared.legs.call_of(leg)?;
        let (stream, is_active) = {
            let state = shared.state.read();
            let call = state.calls.get(&id)?;
            let ivr = call.ivr().filter(|ivr| ivr.run.prompt == prompt)?;
            let (name, spec) = state.site(&call.tenant)?.bots.get_key_value(ivr.bot.as_ref()?)?;
            let mut parameters = ivr.run.values.clone();
            parameters.retain(|name, _| !is_private(name) || spec.fields.contains(name));
            let session = call.menus.last().and_then(|menu| menu.bots.last());
            let is_active = session.is_some_and(|session| session.status == BotStatus::Active);
            if is_active {
                parameters.insert("resumed".to_owned(), "true".to_owned());
            }
            (Stream::new(shared, format!("bot:{name}"), spec, call, parameters), is_active)
        };
        let now = Instant::now();
        let (sender, outputs) = mpsc::channel(limits::BOT_OUTPUTS);
        // An overflow closes the channel, so the session fails rather than losing audio or marks.
        let mut sender = Some(sender);
        let (duplex, playout) = Duplex::new(now, move |output| {
            sender.take_if(|sender| sender.try_send(output).is_err());
        });
        let (digit_sender, digits) = mpsc::channel(limits::BOT_DIGITS);
        shared.legs.with_entry(leg, |entry| entry.bot = Some(digit_sender))?;
        shared.engine.stream(leg_key(leg), Some(duplex)).ok()?;
        Some(Self {
            stream,
            leg,
            prompt,
            playout,
            outputs,
            digits,
            data: Variables::new(),
            is_active,
            has_warned: false,
            error: String::new(),
            result: None,
            is_drained: false,
            started: now,
            played_at: now,
            awaited_since: now,
            has_speech: false,
        })
    }

    async fn run(mut self) {
        let failure = match Connection::open(&self.stream, &["inbound"]).await {
            Ok(mut connection) => {
                // After a handover, it does not matter how the bot disconnects.
                let failure = self.run_session(&mut connection).await.err().filter(|_| self.result.is_none());
                connection.close(self.stream.has_moved(), failure.clone());
                failure
            }
            Err(failure) => Some(failure),
        };
        if let Some((kind, reason)) = failure {
            // Idle and maximum-duration timeouts may be caused by the caller, so they raise no alarm.
            if !matches!(kind, BotFailure::Idle | BotFailure::MaxDuration) {
                self.stream.raise_alarm(&reason);
            }
            if self.stream.shared.state.read().has_level(3) {
                self.error = redact(&reason);
            }
            return self.report(BotStatus::Failed(kind));
        }
        if !self.has_warned && (self.is_active || self.result.is_some()) {
            self.stream.clear_alarm();
        }
        if let Some(result) = self.result.take() {
            while !self.is_drained {
                self.is_drained = matches!(self.outputs.recv().await, None | Some(Output::Drained));
            }
            self.report(result);
        }
    }

    async fn run_session(&mut self, connection: &mut Connection) -> Result<(), Failure> {
        // Discard the audio captured before the connection opened, or the bot would lag behind the caller.
        while self.outputs.try_recv().is_ok() {}
        let mut checks = tokio::time::interval(limits::STREAM_CHECK_INTERVAL);
        let mut frames = 0;
        while !self.is_drained {
            tokio::select! {
                message = connection.receive() => {
                    let Some(message) = message? else {
                        if !self.is_active && self.data.is_empty() && !self.is_detached() {
                            return Err(closed_without_audio_failure());
                        }
                        self.finish(BotStatus::Completed);
                        break;
                    };
                    if let Some(warning) = self.handle(&message)? {
                        connection.send(|writer| writer.error(&warning)).await?;
                    }
                }
                output = self.outputs.recv() => match output {
                    Some(Output::Audio(frame)) => {
                        connection.send(|writer| writer.media("inbound", frames, &frame)).await?;
                        frames += 1;
                        self.has_speech |= !self.is_active && is_speech(&frame);
                    }
                    Some(Output::Mark(name)) => connection.send(|writer| writer.mark(&name)).await?,
                    Some(Output::Drained) => self.is_drained = true,
                    None if self.is_detached() => break,
                    None => return Err((BotFailure::Timeout, "send queue overflow".to_owned())),
                },
                digit = self.digits.recv() => match digit {
                    Some(digit) => connection.send(|writer| writer.dtmf(digit.as_char())).await?,
                    None => break,
                },
                _ = checks.tick() => {
                    self.report_data();
                    self.check_timeouts()?;
                    // Ping only while nothing is playing, because a simple bot may sleep while its audio plays.
                    if self.playout.is_empty() {
                        connection.keep_alive().await?;
                    }
                }
            }
        }
        Ok(())
    }

    /// Handles a message. Returns any non-fatal error to send to the bot.
    fn handle(&mut self, message: &[u8]) -> Result<Option<String>, Failure> {
        let input = match protocol::parse(message).map_err(|reason| (BotFailure::InvalidMessage, reason))? {
            Request::Media(audio) => {
                self.played_at = Instant::now();
                if !std::mem::replace(&mut self.is_active, true) {
                    self.report(BotStatus::Active);
                }
                Input::Audio(audio)
            }
            Request::Mark(name) => Input::Mark(name),
            Request::Clear => Input::Clear,
            Request::Data(data) => return Ok(self.attach_data(data)),
            Request::Handover(to) => {
                self.finish(BotStatus::Handover(to));
                return Ok(None);
            }
            Request::Unsupported => {
                return Ok(Some("unsupported event: use media, mark, clear, data or handover".to_owned()));
            }
        };
        if self.playout.push(input, Instant::now()) {
            return Ok(None);
        }
        Err((BotFailure::InvalidMessage, "more than five minutes of audio are queued".to_owned()))
    }

    fn attach_data(&mut self, data: BTreeMap<String, Value>) -> Option<String> {
        let mut warning = None;
        for (name, value) in data {
            let reason = match protocol::variable(value) {
                Some(text) if self.stream.spec.fields.contains(&name) => {
                    self.data.insert(name, text);
                    continue;
                }
                Some(_) => "add it to `fields`".to_owned(),
                None => format!("it exceeds {TEXT_BYTES} bytes"),
            };
            let name: String = name.chars().take(64).collect();
            warning = Some(format!("variable {name:?} was rejected: {reason}"));
        }
        let warning = warning?;
        if !std::mem::replace(&mut self.has_warned, true) {
            self.stream.raise_alarm(&warning);
        }
        Some(warning)
    }

    fn finish(&mut self, result: BotStatus) {
        if self.result.is_none() {
            self.result = Some(result);
            // Report the variables now, since the caller may hang up during the bot's final audio.
            self.report_data();
            self.playout.push(Input::Drain, Instant::now());
        }
    }

    fn check_timeouts(&mut self) -> Result<(), Failure> {
        if !self.playout.is_empty() {
            self.played_at = Instant::now();
        }
        let spec = &self.stream.spec;
        let exceeds = |since: Instant, ms: u64| ms > 0 && since.elapsed() >= Duration::from_millis(ms);
        if std::mem::take(&mut self.has_speech) {
            self.awaited_since += limits::STREAM_CHECK_INTERVAL;
        }
        let is_overdue = exceeds(self.awaited_since, spec.first_audio_ms)
            || exceeds(self.started, spec.first_audio_ms * limits::BOT_SPEECH_FACTOR);
        if !self.is_active && is_overdue {
            return Err(first_audio_timeout_failure());
        }
        let (kind, reason) = if exceeds(self.played_at, spec.idle_ms) {
            (BotFailure::Idle, "no audio for `idle_s`")
        } else if exceeds(self.started, spec.max_ms) {
            (BotFailure::MaxDuration, "the session reached `max_s`")
        } else {
            return Ok(());
        };
        Err((kind, reason.to_owned()))
    }

    fn is_detached(&self) -> bool {
        self.digits.is_closed() || self.stream.shared.legs.call_of(self.leg).is_none()
    }

    fn report_data(&mut self) {
        if !self.data.is_empty() {
            self.is_active = true;
            self.report(BotStatus::Active);
        }
    }

    fn report(&mut self, status: BotStatus) {
        if !self.is_detached() {
            let data = std::mem::take(&mut self.data);
            let error = std::mem::take(&mut self.error);
            report_event(&self.stream.shared, self.leg, LegEvent::Bot(self.prompt, BotReport { data, status, error }));
        }
    }
}
