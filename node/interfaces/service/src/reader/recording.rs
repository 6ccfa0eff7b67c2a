//! Recordings and their audio. Playback is audited.

use strowger_analytics::search::{Collection, Query};
use strowger_api as api;
use strowger_audio::recording::assembly::{Layout, RATE};
use strowger_audio::recording::catalog::Catalog;
use strowger_audio::recording::opus;
use strowger_audio::recording::wav::Wav;
use strowger_model::call::cdr::read_cdr;
use strowger_model::ids::{CallId, RecordingId};
use strowger_model::recording::RecordingRow;
use strowger_model::time::TimeMs;
use strowger_model::training::TrainingRow;
use strowger_platform::operator_error::code;
use strowger_supervisor::task;
use tokio::sync::mpsc;

use super::Reader;
use crate::call::cdr_search::ids_around;
use crate::error::ApiError;
use crate::recording::links::PlaybackLink;
use crate::search::candidates;
use crate::security::access_scope::WithheldNumbers;
use crate::security::principal::set_audit_target;
use crate::view::recording::recording;

impl Reader {
    /// Finds a visible recording by its id or its call's id.
    pub fn find_recording(&self, id: &str) -> Result<RecordingRow, ApiError> {
        let by_call = || self.recording_for_call(id.parse().ok()?);
        let row = id.parse().ok().or_else(by_call).and_then(|id| self.row::<RecordingRow>(id));
        let row = row.ok_or_else(|| ApiError::not_found(format!("recording {id}")))?;
        set_audit_target(&row.id.to_string());
        Ok(row)
    }

    fn recording_for_call(&self, call: CallId) -> Option<RecordingId> {
        let live = self.state().calls.get(&call).map(|row| row.recording.id);
        live.unwrap_or_else(|| match read_cdr(self.rows(), call) {
            Some(cdr) => cdr.recording,
            None => TrainingRow::read(self.rows(), call)?.recording,
        })
    }

    /// Passes `read` the recordings that the index query selects below the id `before`, newest first. A recording that
    /// is out of scope yields only its id, for use as a cursor. Blocks.
    pub fn recordings<T>(
        &self,
        query: Query,
        (from, to): (Option<TimeMs>, Option<TimeMs>),
        before: u64,
        read: impl FnOnce(&mut dyn Iterator<Item = (RecordingId, Option<RecordingRow>)>) -> T,
    ) -> T {
        let period = from.unwrap_or_default()..to.unwrap_or(TimeMs(u64::MAX));
        let (index, ids) = (self.index(), ids_around(self.rows(), &period, before));
        let mut rows = candidates(self.rows(), &index, Collection::Recordings, query, ids)
            .map(|id| (RecordingId(id), self.row_by_key(&id.to_be_bytes())));
        read(&mut rows)
    }

    /// The numbers of a call that are withheld from the principal.
    pub fn withheld(&self, call: CallId) -> WithheldNumbers {
        self.scope.withheld_in(&self.context.state, self.rows(), call)
    }

    /// Writes an audit entry, at most once an hour per key.
    pub async fn audit_once(&self, key: String) -> Result<(), ApiError> {
        let (audit, now) = (&self.context.playback_audit, self.now());
        if !audit.was_audited(&key, now) {
            self.audit().await?;
            audit.record(key, now);
        }
        Ok(())
    }

    /// The audio of a visible recording or voicemail.
    pub async fn audio(&self, id: RecordingId, check_damage: bool) -> Result<Wav, ApiError> {
        let mut audio = Wav::find(self.catalog(id)?, id)
            .await
            .map_err(|error| archive_error(id, &error))?
            .ok_or_else(|| audio_missing(id))?;
        if check_damage {
            audio.layout.mark_damage(&self.context.cluster, id).await;
        }
        Ok(audio)
    }

    /// Streams audio as Ogg Opus.
    pub fn opus(&self, id: RecordingId, audio: Wav) -> Result<axum::body::Body, ApiError> {
        let (sender, mut parts) = mpsc::channel(4);
        task::spawn(opus::send(self.catalog(id)?, id, audio.layout, sender));
        let parts = futures_util::stream::poll_fn(move |cx| parts.poll_recv(cx));
        Ok(axum::body::Body::from_stream(parts))
    }

    fn catalog(&self, id: RecordingId) -> Result<Catalog, ApiError> {
        if self.row::<RecordingRow>(id).is_none() {
            self.find_voicemail(&id.to_string())?;
        }
        Ok(self.context.recordings())
    }

    /// Renders a recording for the principal.
    pub fn recording(&self, row: &RecordingRow) -> api::Recording {
        let lost = self.state().has_lost_audio(row) || self.context.facade.is_audio_lost(row.id);
        let cdr = self.row(row.call).map(|cdr| self.cdr(&cdr, true));
        let (customer, name, outcome) =
            cdr.map(|cdr| (cdr.customer, cdr.name, cdr.summary.outcome)).unwrap_or_default();
        self.withheld(row.call).redact(api::Recording {
            lost,
            customer,
            name,
            outcome,
            length_ms: (row.samples > 0 && !lost).then(|| row.samples * 1_000 / RATE),
            ..recording(row)
        })
    }

    /// Renders a recording with its gaps and replica count.
    pub async fn recording_detail(&self, row: RecordingRow) -> api::Recording {
        let mut layout = match row.archived() {
            Some(object) => Layout::from_archive(object),
            None => Layout::find(&self.context.cluster, row.id).await,
        };
        layout.mark_damage(&self.context.cluster, row.id).await;
        let to_ms = |samples: u64| samples * 1_000 / RATE;
        let gaps = layout.gaps.iter().map(|gap| api::RecordingGap {
            at_ms: to_ms(gap.offset),
            missing_ms: to_ms(gap.samples),
            cause: gap.reason.as_str().to_owned(),
        });
        let replicas = self.state().replica_nodes(&row).len();
        let rendered = self.recording(&row);
        api::Recording {
            replicas: u64::try_from(replicas).ok().filter(|replicas| *replicas > 0),
            lost: rendered.lost && layout.chunks.is_empty(),
            length_ms: (!layout.chunks.is_empty()).then(|| to_ms(layout.samples)),
            gaps: gaps.collect(),
            ..rendered
        }
    }

    /// Issues a playback link.
    pub async fn recording_link(&self, id: &str) -> Result<api::RecordingLink, ApiError> {
        let row = self.find_recording(id)?;
        self.audit().await?;
        let link = PlaybackLink::new(row.id, self.author, self.now());
        Ok(api::RecordingLink { path: link.path(&self.context.vault), expires_at: link.expires_at.into() })
    }
}

/// The error for a recording or message whose audio is unreachable.
fn audio_missing(id: RecordingId) -> ApiError {
    let what = format!("the audio of {id} is not available on any reachable node");
    let next = "start the nodes that are down; `strowger doctor` reports whether audio is permanently lost";
    ApiError::new(code::NOT_FOUND, what, next)
}

fn archive_error(id: RecordingId, error: &std::io::Error) -> ApiError {
    let what = format!("{id} cannot be read from the archive: {error}");
    ApiError::new(code::ARCHIVE, what, "check the archive storage and [archive] in the node file")
}
