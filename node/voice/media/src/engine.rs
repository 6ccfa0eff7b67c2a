//! The RTP engine's public handle, used by signalling. It sends leg commands to the workers, and keeps the directory
//! that maps legs to workers.
//!
//! Methods return immediately, except in three cases, which wait for one iteration of a worker's loop (one to five
//! milliseconds): `stats`, a `bridge` that must move a leg to another worker, and state-changing commands while the
//! worker's queue is full. The directory lock orders commands; workers never take it.

use std::collections::HashMap;
use std::hash::{BuildHasher, RandomState};
use std::net::IpAddr;
use std::ops::RangeInclusive;
use std::os::unix::net::UnixDatagram;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Arc, OnceLock, Weak};
use std::thread::JoinHandle;
use std::time::Instant;

use crossbeam_channel::{Sender, TrySendError, bounded};
use parking_lot::Mutex;
use strowger_types::srtp::{Rollover, SrtpKeys};

use crate::clip::{Clip, SAMPLE_RATE};
use crate::command::{Command, Playback};
use crate::ebpf::KernelRelay;
use crate::error::{MediaError, OpenError, StartError};
use crate::event::{EventReceiver, LegStats, MediaTotals};
use crate::g711::Law;
use crate::jitter::JitterBuffer;
use crate::leg::Leg;
use crate::limits;
use crate::load::{MediaWorkload, Reservations};
use crate::mix::Mix;
use crate::ports::{PortLease, PortPool};
use crate::ring::AudioRing;
use crate::socket::{self, BindMode, Waker};
use crate::srtp::SrtpSession;
use crate::stream::Duplex;
use crate::tone::Tone;
use crate::track::{Track, TrackReader};
use crate::types::{
    Codec, Digit, EngineConfig, LegKey, LegMedia, NewLeg, OpenLeg, PlayToken, PortPriority, Repeat, Ringback,
};
use crate::webrtc::WebRtcParams;
use crate::worker::{self, WorkerTotals};

/// A shared handle to the RTP engine, which stops on [`Engine::stop`] or when the last clone is dropped.
#[derive(Clone)]
pub struct Engine {
    inner: Arc<Inner>,
}

struct Inner {
    /// The origin of virtual time in tests. Otherwise each audio source uses its own start time.
    start: Option<Instant>,
    directory: Mutex<Directory>,
    workers: Vec<WorkerHandle>,
    pool: Arc<PortPool>,
    reservations: Mutex<Reservations>,
    threads: Mutex<Vec<JoinHandle<()>>>,
    digits_refused: AtomicU64,
    ownership_uncertain: Arc<AtomicBool>,
    kernel: OnceLock<Arc<KernelRelay>>,
}

#[derive(Default)]
struct Directory {
    legs: HashMap<LegKey, Entry>,
    /// Legs per worker.
    load: Vec<usize>,
    stopped: bool,
    /// Spreads calls over the workers.
    hasher: RandomState,
}

struct Entry {
    worker: usize,
    codec: Option<Codec>,
    accepts_dtmf: bool,
    has_srtp: bool,
    /// The leg's inbound audio, alive while a mix uses it as a source.
    audio: Weak<AudioRing>,
}

struct WorkerHandle {
    commands: Sender<Command>,
    waker: Arc<Waker>,
    totals: Arc<WorkerTotals>,
}

impl WorkerHandle {
    /// True if the worker need not be woken for this command.
    fn can_defer(&self, command: &Command) -> bool {
        command.is_deferrable() && self.commands.len() < limits::DEFERRED_COMMANDS_MAX
    }
}

impl std::fmt::Debug for Engine {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Engine").field("workers", &self.inner.workers.len()).finish()
    }
}

impl Engine {
    /// Starts the worker threads.
    pub fn start(config: EngineConfig) -> Result<(Self, EventReceiver), StartError> {
        let kernel_relay = config.kernel_relay;
        let (engine, events, workers) = Self::assemble(config, None)?;
        if let Some((kernel, thread)) = kernel_relay.and_then(KernelRelay::start) {
            engine.inner.kernel.get_or_init(|| kernel);
            engine.inner.threads.lock().push(thread);
        }
        for mut parts in workers {
            parts.kernel = engine.inner.kernel.get().cloned();
            let thread = worker::spawn(parts)?;
            engine.inner.threads.lock().push(thread);
        }
        Ok((engine, events))
    }

    /// Builds an engine and the parts for its workers, without starting them. `start` is the origin of virtual time.
    pub(crate) fn assemble(
        config: EngineConfig,
        start: Option<Instant>,
    ) -> Result<(Self, EventReceiver, Vec<worker::WorkerParts>), StartError> {
        if config.workers == 0 || config.workers > limits::WORKERS_MAX {
            return Err(StartError::Workers(config.workers));
        }
        let (first, last) = (*config.ports.start(), *config.ports.end());
        let pool = PortPool::new(&config.ports, config.pairs_max);
        let pool = pool.ok_or(StartError::Ports { first, last })?;
        let (event_sender, queue) = bounded(limits::EVENT_QUEUE);
        let ownership_uncertain = Arc::new(AtomicBool::new(false));
        let mut workers = Vec::new();
        let mut worker_parts = Vec::new();
        for index in 0..config.workers {
            let (commands, inbox) = bounded(limits::COMMAND_QUEUE);
            let waker = Arc::new(Waker::new()?);
            let totals = Arc::new(WorkerTotals::default());
            worker_parts.push(worker::WorkerParts {
                index,
                config: config.clone(),
                inbox,
                waker: Arc::clone(&waker),
                events: event_sender.clone(),
                totals: Arc::clone(&totals),
                ownership_uncertain: Arc::clone(&ownership_uncertain),
                kernel: None,
            });
            workers.push(WorkerHandle { commands, waker, totals });
        }
        let directory = Directory { load: vec![0; workers.len()], ..Directory::default() };
        let inner = Inner {
            start,
            directory: Mutex::new(directory),
            workers,
            pool,
            reservations: Mutex::default(),
            threads: Mutex::new(Vec::new()),
            digits_refused: AtomicU64::new(0),
            ownership_uncertain,
            kernel: OnceLock::new(),
        };
        let engine = Self { inner: Arc::new(inner) };
        Ok((engine, EventReceiver { queue }, worker_parts))
    }

    /// Closes every leg, emitting `Closed` for each, and joins the threads. Idempotent.
    pub fn stop(&self) {
        self.inner.stop();
    }

    /// Sets whether other nodes may have taken over this node's calls without its knowledge. While set, this node stops
    /// sending audio to far ends that have stopped sending to it: they have probably moved to the new owner and would
    /// receive two streams. Other audio continues.
    pub fn set_ownership_uncertain(&self, ownership_uncertain: bool) {
        self.inner.ownership_uncertain.store(ownership_uncertain, Ordering::Relaxed);
    }

    /// Opens a leg on the next free port pair of a local address. Nothing is sent or accepted
    /// before [`Engine::configure`].
    ///
    /// # Errors
    /// See [`OpenError`]; nothing is held after an error.
    pub fn open(&self, leg: LegKey, local: IpAddr) -> Result<OpenLeg, OpenError> {
        self.open_with_priority(leg.into(), local, PortPriority::Normal)
    }

    /// Like [`Engine::open`], but an urgent leg may also use the reserved ports.
    pub fn open_with_priority(&self, leg: NewLeg, local: IpAddr, priority: PortPriority) -> Result<OpenLeg, OpenError> {
        let mut directory = self.inner.directory.lock();
        let worker = directory.select_worker(leg)?;
        let mut attempts = 0;
        // Ports that other processes hold stay leased until a free one is found, so that the
        // search moves on. Dropping the leases returns them.
        let mut occupied: Vec<PortLease> = Vec::new();
        loop {
            let lease = self.inner.pool.allocate(local, priority)?;
            attempts += 1;
            match socket::bind_pair(local, lease.port(), BindMode::Assigned) {
                Ok(sockets) => {
                    return self.inner.adopt(&mut directory, worker, leg.key, lease, sockets);
                }
                Err(error) if error.is_addr_in_use() && attempts < limits::BIND_ATTEMPTS => {
                    occupied.push(lease);
                }
                Err(error) => return Err(error.into()),
            }
        }
    }

    /// Opens a leg on a specific even port, for a call that fails over with its ports. The address need not be assigned
    /// yet; packets arrive once it is.
    pub fn open_at(&self, leg: NewLeg, local: IpAddr, port: u16) -> Result<OpenLeg, OpenError> {
        self.inner.directory.lock().select_worker(leg)?;
        // Bind outside the lock, so that a failover can open legs in parallel.
        let lease = self.inner.pool.allocate_port(local, port)?;
        let sockets = socket::bind_pair(local, port, BindMode::Freebind)?;
        let mut directory = self.inner.directory.lock();
        // Check again: the key may have been opened, or the engine stopped, while the lock was released.
        let worker = directory.select_worker(leg)?;
        self.inner.adopt(&mut directory, worker, leg.key, lease, sockets)
    }

    /// Partitions the port range among these addresses, in order. With no addresses or too few ports, every address may
    /// use the whole range. Open legs keep their ports.
    pub fn partition_ports(&self, addresses: Vec<IpAddr>) {
        self.inner.pool.partition(addresses);
    }

    /// The port range of partition `index` out of `count`; `None` if it would be empty.
    pub fn port_partition(&self, index: usize, count: usize) -> Option<RangeInclusive<u16>> {
        self.inner.pool.port_partition(index, count)
    }

    /// True if an address may use this RTP port for a new leg.
    pub fn has_port(&self, local: IpAddr, port: u16) -> bool {
        self.inner.pool.has_port(local, port)
    }

    /// Sets the epochs of the service addresses, so that new legs avoid the ports of each address's previous holder.
    pub fn set_address_epochs(&self, epochs: impl IntoIterator<Item = (IpAddr, u32)>) {
        self.inner.pool.set_epochs(epochs.into_iter().collect());
    }

    /// Reserves ports for a minute, for legs that will be opened on them. Other legs get them only as a last resort.
    pub fn reserve_ports(&self, local: IpAddr, ports: impl IntoIterator<Item = u16>) -> Result<(), OpenError> {
        self.inner.pool.reserve(local, ports, limits::PORT_RESERVATION)
    }

    /// Applies the negotiated media parameters; may be repeated at any time (hold, re-INVITE). A new `remote` restarts
    /// latching.
    pub fn configure(&self, leg: LegKey, media: LegMedia) -> Result<(), MediaError> {
        self.configure_with_srtp(leg, media, None)
    }

    /// Like [`Engine::configure`], with optional SRTP keys. Streams continue while their key is unchanged. A new local
    /// key, or a move from another node, starts a new outbound stream.
    pub fn configure_with_srtp(&self, leg: LegKey, media: LegMedia, keys: Option<SrtpKeys>) -> Result<(), MediaError> {
        let types = [
            Some(media.payload_type),
            Some(media.local_payload_type),
            media.dtmf_payload_type,
            media.local_dtmf_payload_type,
        ];
        if let Some(invalid) = types.into_iter().flatten().find(|payload_type| *payload_type > 127) {
            return Err(MediaError::PayloadType(invalid));
        }
        let mut directory = self.inner.directory.lock();
        let entry = directory.entry(leg)?;
        let worker = entry.worker;
        // Set the keys first: the worker may run a round between the two commands, and must not send plain RTP in it.
        if keys.is_some() || entry.has_srtp {
            entry.has_srtp = keys.is_some();
            let session = keys.map(|keys| Box::new(SrtpSession::new(keys)));
            self.inner.send_blocking(worker, Command::SetSrtp(leg, session))?;
        }
        self.inner.send_blocking(worker, Command::Configure(leg, media))?;
        let entry = directory.entry(leg)?;
        entry.codec = Some(media.codec);
        entry.accepts_dtmf = media.can_send_dtmf();
        Ok(())
    }

    /// Restores the far end's SRTP rollover counters from another node ([`Event::RolledOver`]). Without them, a stream
    /// older than 22 minutes cannot be decrypted.
    ///
    /// [`Event::RolledOver`]: crate::Event::RolledOver
    pub fn restore_rollovers(&self, leg: LegKey, rollovers: Vec<Rollover>) -> Result<(), MediaError> {
        self.command_blocking(leg, Command::RestoreRollovers(leg, rollovers))
    }

    /// Applies the WebRTC parameters of a browser leg, in addition to [`Engine::configure`]. From then on only SRTP is
    /// accepted, and ICE selects the remote address. [`Event::Secured`](crate::Event::Secured) reports the keys after
    /// the DTLS handshake. May be repeated at any time.
    pub fn connect_webrtc(&self, leg: LegKey, params: WebRtcParams) -> Result<(), MediaError> {
        self.command_blocking(leg, Command::SetWebRtc(leg, Box::new(params)))
    }

    /// Bridges two legs in both directions, replacing any bridge or mix that either was receiving. Mixes that use them
    /// as sources continue.
    pub fn bridge(&self, a: LegKey, b: LegKey) -> Result<(), MediaError> {
        if a == b {
            return Err(MediaError::SameLeg(a));
        }
        let mut directory = self.inner.directory.lock();
        let target = directory.entry(a)?.worker;
        let source = directory.entry(b)?.worker;
        // A relay accesses both legs without locking, so they must be on the same worker.
        if target != source {
            self.inner.relocate(&mut directory, b, source, target)?;
        }
        self.inner.send_blocking(target, Command::Bridge(a, b))
    }

    /// Sends a leg the mix of other legs' inbound audio, for conferences, monitoring and whisper. The mix replaces only
    /// what this leg receives: a bridged peer still receives this leg's audio.
    ///
    /// Closed sources and the leg itself are skipped, so every conference member can be given the same list. A mix
    /// without sources is silence. Frames follow the leg's own packet time. Playback and outbound DTMF pre-empt the
    /// mix. DTMF from a source is reported but not forwarded.
    ///
    /// Each source has a jitter buffer, which adds about 50 ms compared with a bridge. The legs may be on different
    /// workers; none is moved.
    pub fn mix(&self, leg: LegKey, sources: &[LegKey]) -> Result<(), MediaError> {
        self.set_mix(leg, sources.iter().copied().filter(|source| *source != leg))
    }

    /// Sends a leg its own audio, as a mix with one source.
    pub fn echo(&self, leg: LegKey) -> Result<(), MediaError> {
        self.set_mix(leg, std::iter::once(leg))
    }

    fn set_mix(&self, leg: LegKey, sources: impl Iterator<Item = LegKey>) -> Result<(), MediaError> {
        let mut directory = self.inner.directory.lock();
        let worker = directory.entry(leg)?.worker;
        let rings = self.inner.rings(&mut directory, sources)?;
        self.inner.send_blocking(worker, Command::Mix(leg, Mix::new(rings)))
    }

    /// The audio ring buffers of these legs, one list per stream channel. A worker keeps filling a ring for as long as
    /// a reference to it is held. Closed legs are skipped.
    pub(crate) fn rings(&self, [first, second]: [&[LegKey]; 2]) -> Result<[Vec<Arc<AudioRing>>; 2], MediaError> {
        let mut directory = self.inner.directory.lock();
        let first = first.iter().copied();
        let first = self.inner.rings(&mut directory, first)?;
        let second = second.iter().copied();
        let second = self.inner.rings(&mut directory, second)?;
        Ok([first, second])
    }

    /// Records a leg into the given track, or a new one, for as long as the track has a reader. `None` if the leg is
    /// not open.
    pub(crate) fn attach_track(
        &self,
        leg: LegKey,
        existing: Option<TrackReader>,
    ) -> Result<Option<TrackReader>, MediaError> {
        let reader = existing.unwrap_or_else(|| TrackReader::new(self.inner.start.unwrap_or_else(Instant::now)));
        let directory = self.inner.directory.lock();
        let Some(entry) = directory.legs.get(&leg) else {
            return Ok(None);
        };
        let command = Command::Record(leg, Box::new(Track::new(&reader)));
        self.inner.send_blocking(entry.worker, command)?;
        Ok(Some(reader))
    }

    /// Removes a leg's bridge in both directions and the mix it receives, if any. Mixes that use it as a source
    /// continue.
    pub fn unbridge(&self, leg: LegKey) -> Result<(), MediaError> {
        self.command_blocking(leg, Command::Unbridge(leg))
    }

    /// Connects an unbridged leg to a fax modem until the leg closes. The link must be non-blocking.
    pub fn attach_modem(&self, leg: LegKey, link: Arc<UnixDatagram>) -> Result<(), MediaError> {
        self.command_blocking(leg, Command::Modem(leg, link))
    }

    /// Connects an unbridged leg to a voice bot, or disconnects it.
    pub fn stream(&self, leg: LegKey, duplex: Option<Duplex>) -> Result<(), MediaError> {
        self.command_blocking(leg, Command::Stream(leg, duplex.map(Box::new)))
    }

    /// Plays a clip, pre-empting the leg's bridge, mix or current playback. The first packet is sent within 20 ms.
    pub fn play(&self, leg: LegKey, clip: Arc<Clip>, repeat: Repeat, token: PlayToken) -> Result<(), MediaError> {
        self.start_playback(leg, Playback { clip, repeat, samples_max: None, token })
    }

    /// Plays music until stopped; the same as `play` with [`Repeat::Loop`] and token 0.
    pub fn hold_music(&self, leg: LegKey, clip: Arc<Clip>) -> Result<(), MediaError> {
        self.play(leg, clip, Repeat::Loop, PlayToken::default())
    }

    /// Plays a tone for `ms` milliseconds, or until stopped.
    pub fn play_tone(&self, leg: LegKey, tone: Tone, ms: Option<u32>, token: PlayToken) -> Result<(), MediaError> {
        let samples_max = ms.map(|ms| u64::from(ms) * u64::from(SAMPLE_RATE) / 1_000);
        let clip = tone.clip();
        self.start_playback(leg, Playback { clip, repeat: Repeat::Loop, samples_max, token })
    }

    /// Stops any playback; the leg's bridge or mix resumes.
    pub fn stop_playing(&self, leg: LegKey) -> Result<(), MediaError> {
        self.command_blocking(leg, Command::Stop(leg))
    }

    /// Sets when the bridged peer receives local ringback instead of this leg's audio.
    pub fn set_ringback(&self, leg: LegKey, mode: Ringback) -> Result<(), MediaError> {
        // Render and cache the tone here, so that no worker has to.
        if let Some(tone) = mode.tone() {
            tone.clip();
        }
        self.command_blocking(leg, Command::Ringback(leg, mode))
    }

    /// Queues a DTMF digit of `ms` milliseconds, sent as a telephone event (RFC 4733) or in-band if so configured.
    /// Other audio to the leg pauses meanwhile.
    pub fn send_digit(&self, leg: LegKey, digit: Digit, ms: u32) -> Result<(), MediaError> {
        let mut directory = self.inner.directory.lock();
        let entry = directory.entry(leg)?;
        if !entry.accepts_dtmf {
            self.inner.digits_refused.fetch_add(1, Ordering::Relaxed);
            return Err(MediaError::NoTelephoneEvents(leg));
        }
        self.inner.send(entry.worker, Command::SendDigit(leg, digit, ms))
    }

    /// Sets whether the far end may dial in-call feature codes. If so, a digit sequence that starts with `*` is
    /// withheld from the bridged peer and only reported ([`Event::HeldDigit`](crate::Event::HeldDigit)); a pause ends
    /// the sequence. The caller of this method must forward digits that do not form a code.
    pub fn intercept_feature_codes(&self, leg: LegKey, enabled: bool) -> Result<(), MediaError> {
        self.command_blocking(leg, Command::FeatureCodes(leg, enabled))
    }

    /// Starts answering-machine detection on a leg. It ends with one [`Event::Amd`](crate::Event::Amd).
    pub fn start_amd(&self, leg: LegKey, phase: crate::amd::AmdPhase) -> Result<(), MediaError> {
        self.command_blocking(leg, Command::Amd(leg, phase))
    }

    /// Closes a leg. Its key can be reused immediately; its ports are free once `Closed` is emitted.
    pub fn close(&self, leg: LegKey) -> Result<(), MediaError> {
        let mut directory = self.inner.directory.lock();
        let worker = directory.entry(leg)?.worker;
        self.inner.send_blocking(worker, Command::Close(leg))?;
        directory.remove(leg);
        Ok(())
    }

    /// Flushes deferred commands, such as [`Engine::close`], that would otherwise wait for the next packet.
    pub fn wake_workers(&self) {
        for worker in &self.inner.workers {
            worker.waker.wake();
        }
    }

    /// The leg's current statistics. Blocks for one worker round.
    pub fn stats(&self, leg: LegKey) -> Result<LegStats, MediaError> {
        let (reply, receiver) = bounded(1);
        self.command(leg, Command::Stats(leg, reply))?;
        receiver.recv_timeout(limits::REPLY_TIMEOUT).map_err(|_| MediaError::Overloaded)
    }

    /// Port pairs in use, over all local addresses.
    pub fn ports_in_use(&self) -> usize {
        self.inner.pool.in_use()
    }

    /// Port pairs each local address can have in use.
    pub fn ports_per_address(&self) -> usize {
        self.inner.pool.pairs()
    }

    /// Totals over all legs, for metrics, as of each worker's last round.
    pub fn totals(&self) -> MediaTotals {
        let mut sum = MediaTotals::default();
        for worker in &self.inner.workers {
            worker.totals.add_to(&mut sum);
        }
        sum.digits_dropped += self.inner.digits_refused.load(Ordering::Relaxed);
        sum
    }

    /// CPU load of the busiest worker, in percent of a core.
    pub fn load_percent(&self) -> u32 {
        let loads = self.inner.workers.iter().map(|worker| worker.totals.load_percent());
        loads.max().unwrap_or(0)
    }

    /// True if the workers can take another call with this workload without starving established calls of CPU.
    pub fn has_capacity(&self, work: MediaWorkload) -> bool {
        let now = self.inner.start.unwrap_or_else(Instant::now);
        let reserved = self.inner.reservations.lock().percent(self.inner.workers.len(), now);
        self.load_percent().saturating_add(reserved) < work.limit()
    }

    /// Like [`Engine::has_capacity`], and reserves the CPU for a transcoded call.
    pub fn admit(&self, work: MediaWorkload) -> bool {
        let is_admitted = self.has_capacity(work);
        if is_admitted && work == MediaWorkload::Transcoding {
            self.inner.reservations.lock().add(Instant::now());
        }
        is_admitted
    }

    fn start_playback(&self, leg: LegKey, playback: Playback) -> Result<(), MediaError> {
        let codec = self.inner.directory.lock().entry(leg)?.codec;
        if let Some(law) = codec.and_then(Law::from_codec) {
            // Encode here, outside every lock and worker; the clip keeps the result.
            playback.clip.encoded(law);
        }
        self.command(leg, Command::Play(leg, playback))
    }

    fn command_blocking(&self, leg: LegKey, command: Command) -> Result<(), MediaError> {
        let mut directory = self.inner.directory.lock();
        let worker = directory.entry(leg)?.worker;
        self.inner.send_blocking(worker, command)
    }

    fn command(&self, leg: LegKey, command: Command) -> Result<(), MediaError> {
        let mut directory = self.inner.directory.lock();
        let worker = directory.entry(leg)?.worker;
        self.inner.send(worker, command)
    }
}

impl Directory {
    fn entry(&mut self, leg: LegKey) -> Result<&mut Entry, MediaError> {
        if self.stopped {
            return Err(MediaError::Stopped);
        }
        self.legs.get_mut(&leg).ok_or(MediaError::UnknownLeg(leg))
    }

    /// Picks the worker for a new leg. Legs of the same call hash to the same worker; a leg without a call goes to the
    /// least loaded one.
    fn select_worker(&self, NewLeg { key: leg, call }: NewLeg) -> Result<usize, OpenError> {
        if self.stopped {
            return Err(OpenError::Stopped);
        }
        if self.legs.contains_key(&leg) {
            return Err(OpenError::AlreadyOpen(leg));
        }
        let workers = self.load.iter().enumerate();
        let workers = workers.filter(|(_, load)| **load < limits::LEGS_PER_WORKER_MAX);
        let chosen = match call {
            // Rendezvous hashing: it spreads calls evenly, and needs no table.
            Some(call) => workers.min_by_key(|(worker, _)| self.hasher.hash_one((call, *worker))),
            None => workers.min_by_key(|(_, load)| **load),
        };
        chosen.map(|(worker, _)| worker).ok_or(OpenError::TooManyLegs)
    }

    fn remove(&mut self, leg: LegKey) {
        if let Some(entry) = self.legs.remove(&leg) {
            self.update_load(entry.worker, |load| load.saturating_sub(1));
        }
    }

    fn update_load(&mut self, worker: usize, change: impl FnOnce(usize) -> usize) {
        if let Some(load) = self.load.get_mut(worker) {
            *load = change(*load);
        }
    }
}

impl Inner {
    fn adopt(
        &self,
        directory: &mut Directory,
        worker: usize,
        leg: LegKey,
        lease: PortLease,
        sockets: socket::RtpSockets,
    ) -> Result<OpenLeg, OpenError> {
        let rtp_port = lease.port();
        let adopted = Box::new(Leg::new(leg, sockets, lease));
        self.send(worker, Command::Adopt(adopted)).map_err(|error| match error {
            MediaError::Overloaded => OpenError::Overloaded,
            _ => OpenError::Stopped,
        })?;
        let entry = Entry { worker, codec: None, accepts_dtmf: false, has_srtp: false, audio: Weak::new() };
        directory.legs.insert(leg, entry);
        self.count_leg(directory, worker);
        Ok(OpenLeg { rtp_port, rtcp_port: rtp_port + 1 })
    }

    /// The deduplicated audio rings of these legs, which their workers now start filling.
    fn rings(
        &self,
        directory: &mut Directory,
        sources: impl Iterator<Item = LegKey>,
    ) -> Result<Vec<Arc<AudioRing>>, MediaError> {
        let mut rings: Vec<Arc<AudioRing>> = Vec::new();
        for source in sources {
            let Some(entry) = directory.legs.get_mut(&source) else {
                continue;
            };
            let existing = entry.audio.upgrade();
            let start = || self.start.unwrap_or_else(Instant::now);
            let ring = existing.unwrap_or_else(|| Arc::new(AudioRing::new(start())));
            if rings.iter().any(|other| Arc::ptr_eq(other, &ring)) {
                continue;
            }
            entry.audio = Arc::downgrade(&ring);
            // Send the command even if the source already has a jitter buffer for this ring: its worker may be about to
            // drop that buffer as unused. If the buffer still exists, the worker keeps it.
            let jitter = Box::new(JitterBuffer::new(Arc::clone(&ring)));
            self.send_blocking(entry.worker, Command::BufferAudio(source, jitter))?;
            rings.push(ring);
        }
        Ok(rings)
    }

    /// Moves a leg between workers. The directory's lock is held throughout, so earlier commands
    /// reach the leg at the old worker and later ones at the new worker.
    fn relocate(&self, directory: &mut Directory, leg: LegKey, source: usize, target: usize) -> Result<(), MediaError> {
        let (reply, receiver) = bounded(1);
        self.send_blocking(source, Command::Release(leg, reply))?;
        // No timeout: giving up here would lose the leg between two workers.
        let released = receiver.recv().map_err(|_| MediaError::Stopped)?;
        self.send_blocking(target, Command::Adopt(released))?;
        directory.entry(leg)?.worker = target;
        directory.update_load(source, |load| load.saturating_sub(1));
        self.count_leg(directory, target);
        Ok(())
    }

    /// Counts a leg assigned to a worker. An idle worker does no housekeeping, so its first leg wakes it.
    fn count_leg(&self, directory: &mut Directory, worker: usize) {
        directory.update_load(worker, |load| load + 1);
        if directory.load.get(worker) == Some(&1)
            && let Some(handle) = self.workers.get(worker)
        {
            handle.waker.wake();
        }
    }

    fn send(&self, worker: usize, command: Command) -> Result<(), MediaError> {
        let handle = self.workers.get(worker).ok_or(MediaError::Stopped)?;
        let is_deferred = handle.can_defer(&command);
        handle.commands.try_send(command).map_err(|error| match error {
            TrySendError::Full(_) => MediaError::Overloaded,
            TrySendError::Disconnected(_) => MediaError::Stopped,
        })?;
        // Offloaded packets do not wake the worker, so the kernel would keep relaying them as if the command had not
        // been issued.
        if !is_deferred || handle.totals.has_offloads() {
            handle.waker.wake();
        }
        Ok(())
    }

    /// Sends a command, blocking while the queue is full. Used for commands that change or close a leg, because callers
    /// do not retry those.
    fn send_blocking(&self, worker: usize, command: Command) -> Result<(), MediaError> {
        let handle = self.workers.get(worker).ok_or(MediaError::Stopped)?;
        // If the queue is full, the worker has already been woken.
        let is_deferred = handle.can_defer(&command);
        handle.commands.send(command).map_err(|_| MediaError::Stopped)?;
        if !is_deferred || handle.totals.has_offloads() {
            handle.waker.wake();
        }
        Ok(())
    }

    fn stop(&self) {
        {
            let mut directory = self.directory.lock();
            directory.stopped = true;
            directory.legs.clear();
        }
        for worker in &self.workers {
            worker.waker.stop();
        }
        if let Some(kernel) = self.kernel.get() {
            kernel.stop();
        }
        for thread in self.threads.lock().drain(..) {
            if thread.join().is_err() {
                tracing::error!("media worker panicked");
            }
        }
    }
}

impl Drop for Inner {
    fn drop(&mut self) {
        self.stop();
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn calls_are_balanced_with_both_legs_on_one_worker() {
        let directory = Directory { load: vec![7, 0, 3, limits::LEGS_PER_WORKER_MAX], ..Directory::default() };
        let mut used = [false; 4];
        for call in (0..1_000).map(|index| Some(index << 16)) {
            let legs = [LegKey(1), LegKey(2)].map(|key| NewLeg { key, call });
            let [first, second] = legs.map(|leg| directory.select_worker(leg).expect("spare capacity"));
            assert_eq!(first, second);
            used[first] = true;
        }
        assert_eq!(used, [true, true, true, false], "the last worker is full");
    }
}
