//! The handle that signalling holds: commands to legs, and the directory that says which worker
//! serves which leg.
//!
//! Methods return at once, with three exceptions that wait for a worker's round (one to five
//! milliseconds): `stats`, a `bridge` that must move a leg to another worker, and commands that
//! set the state of a leg while its worker's queue is full. The directory's lock keeps commands
//! in order; workers never take it.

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

/// The RTP engine. Clones share it; it stops with [`Engine::stop`] or the last clone.
#[derive(Clone)]
pub struct Engine {
    inner: Arc<Inner>,
}

struct Inner {
    /// The time from which sound counts, if a test keeps the time. Otherwise the sound of each
    /// source counts from its own beginning.
    start: Option<Instant>,
    directory: Mutex<Directory>,
    workers: Vec<WorkerHandle>,
    pool: Arc<PortPool>,
    reservations: Mutex<Reservations>,
    threads: Mutex<Vec<JoinHandle<()>>>,
    digits_refused: AtomicU64,
    in_doubt: Arc<AtomicBool>,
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
    takes_digits: bool,
    is_protected: bool,
    /// The far end's audio for mixes, while there are any with this leg as a source.
    audio: Weak<AudioRing>,
}

struct WorkerHandle {
    commands: Sender<Command>,
    waker: Arc<Waker>,
    totals: Arc<WorkerTotals>,
}

impl WorkerHandle {
    /// True if the worker need not be woken for this command.
    fn lets_wait(&self, command: &Command) -> bool {
        command.is_deferrable() && self.commands.len() < limits::COMMANDS_WAITING_MAX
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
        let in_kernel = config.in_kernel;
        let (engine, events, workers) = Self::assemble(config, None)?;
        if let Some((kernel, thread)) = in_kernel.and_then(KernelRelay::start) {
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

    /// An engine whose workers do not run yet, and everything that these are built from. `start` is
    /// the beginning of a simulated time.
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
        let in_doubt = Arc::new(AtomicBool::new(false));
        let mut workers = Vec::new();
        let mut parts_of_all = Vec::new();
        for number in 0..config.workers {
            let (commands, inbox) = bounded(limits::COMMAND_QUEUE);
            let waker = Arc::new(Waker::new()?);
            let totals = Arc::new(WorkerTotals::default());
            parts_of_all.push(worker::WorkerParts {
                number,
                config: config.clone(),
                inbox,
                waker: Arc::clone(&waker),
                events: event_sender.clone(),
                totals: Arc::clone(&totals),
                in_doubt: Arc::clone(&in_doubt),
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
            in_doubt,
            kernel: OnceLock::new(),
        };
        let engine = Self { inner: Arc::new(inner) };
        Ok((engine, EventReceiver { queue }, parts_of_all))
    }

    /// Closes every leg (each with its `Closed` event) and ends the threads. A second call does
    /// nothing. Waits for the threads.
    pub fn stop(&self) {
        self.inner.stop();
    }

    /// Says whether other nodes may have taken over this node's calls without its knowledge.
    /// Audio goes on, but a phone that has stopped sending to this node is sent nothing: it
    /// probably talks to the other node by now, and would hear both.
    pub fn set_ownership_uncertain(&self, in_doubt: bool) {
        self.inner.in_doubt.store(in_doubt, Ordering::Relaxed);
    }

    /// Opens a leg on the next free port pair of a local address. Nothing is sent or accepted
    /// before [`Engine::configure`].
    ///
    /// # Errors
    /// See [`OpenError`]; nothing is held after an error.
    pub fn open(&self, leg: LegKey, local: IpAddr) -> Result<OpenLeg, OpenError> {
        self.open_with_priority(leg.into(), local, PortPriority::Ordinary)
    }

    /// As [`Engine::open`]; a leg with an urgent need gets one of the last ports too.
    pub fn open_with_priority(&self, leg: NewLeg, local: IpAddr, need: PortPriority) -> Result<OpenLeg, OpenError> {
        let mut directory = self.inner.directory.lock();
        let worker = directory.place(leg)?;
        let mut tries = 0;
        // Ports that other processes hold stay leased until a free one is found, so that the
        // search moves on. Dropping the leases returns them.
        let mut occupied: Vec<PortLease> = Vec::new();
        loop {
            let lease = self.inner.pool.allocate(local, need)?;
            tries += 1;
            match socket::bind_pair(local, lease.port(), BindMode::Present) {
                Ok(sockets) => {
                    return self.inner.adopt(&mut directory, worker, leg.key, lease, sockets);
                }
                Err(failure) if failure.is_addr_in_use() && tries < limits::BIND_TRIES => {
                    occupied.push(lease);
                }
                Err(failure) => return Err(failure.into()),
            }
        }
    }

    /// Opens a leg on a given even port, for a call taken over together with its ports. The machine
    /// need not have the address yet: packets arrive from when it has.
    pub fn open_at(&self, leg: NewLeg, local: IpAddr, port: u16) -> Result<OpenLeg, OpenError> {
        self.inner.directory.lock().place(leg)?;
        // Without the lock, so that several threads can open the legs of a takeover.
        let lease = self.inner.pool.allocate_port(local, port)?;
        let sockets = socket::bind_pair(local, port, BindMode::Expected)?;
        let mut directory = self.inner.directory.lock();
        let worker = directory.place(leg)?;
        self.inner.adopt(&mut directory, worker, leg.key, lease, sockets)
    }

    /// Divides the ports among these addresses: each uses only its part, in their order. Without
    /// any address, or with too few ports for them, each has all ports. Open legs keep theirs.
    pub fn partition_ports(&self, addresses: Vec<IpAddr>) {
        self.inner.pool.partition(addresses);
    }

    /// The ports of the address at `place` when they are divided among `count` addresses. `None` if
    /// none are left for it.
    pub fn port_partition(&self, place: usize, count: usize) -> Option<RangeInclusive<u16>> {
        self.inner.pool.port_partition(place, count)
    }

    /// True if an address may use this RTP port for a new leg.
    pub fn has_port(&self, local: IpAddr, port: u16) -> bool {
        self.inner.pool.has_port(local, port)
    }

    /// Keeps ports of an address for a minute, for legs that will be opened at them. Other legs
    /// get these ports only when no other is left.
    pub fn reserve_ports(&self, local: IpAddr, ports: impl IntoIterator<Item = u16>) -> Result<(), OpenError> {
        self.inner.pool.reserve(local, ports, limits::PORTS_KEPT)
    }

    /// Sets what offer and answer agreed for a leg; may be called again at any time (hold,
    /// re-INVITE). After a new `remote` the source of the phone's audio is learnt anew.
    pub fn configure(&self, leg: LegKey, media: LegMedia) -> Result<(), MediaError> {
        self.configure_with_srtp(leg, media, None)
    }

    /// The same for a leg whose packets are encrypted with these keys (SRTP). As long as a key stays the same,
    /// its streams go on. With a new one of ours, or after the leg has come from another machine, another
    /// stream begins.
    pub fn configure_with_srtp(&self, leg: LegKey, media: LegMedia, keys: Option<SrtpKeys>) -> Result<(), MediaError> {
        let types =
            [Some(media.payload_type), Some(media.own_payload_type), media.dtmf_payload_type, media.dtmf_own_type];
        if let Some(bad) = types.into_iter().flatten().find(|payload_type| *payload_type > 127) {
            return Err(MediaError::PayloadType(bad));
        }
        let mut directory = self.inner.directory.lock();
        let entry = directory.entry(leg)?;
        let worker = entry.worker;
        if keys.is_some() || entry.is_protected {
            entry.is_protected = keys.is_some();
            let protection = keys.map(|keys| Box::new(SrtpSession::new(keys)));
            self.inner.send_surely(worker, Command::Protect(leg, protection))?;
        }
        self.inner.send_surely(worker, Command::Configure(leg, media))?;
        let entry = directory.entry(leg)?;
        entry.codec = Some(media.codec);
        entry.takes_digits = media.can_send_dtmf();
        Ok(())
    }

    /// Says how far the encrypted streams of a leg's phone had counted on another machine
    /// ([`Event::RolledOver`]). Without that nothing of them can be read later than 22 minutes after the
    /// first packet.
    ///
    /// [`Event::RolledOver`]: crate::Event::RolledOver
    pub fn restore_rollovers(&self, leg: LegKey, rollovers: Vec<Rollover>) -> Result<(), MediaError> {
        self.surely(leg, Command::Recall(leg, rollovers))
    }

    /// Says what was agreed with a far end that is a browser, beside [`Engine::configure`]. From then on only
    /// encrypted sound counts, and the browser itself says where it wants it. When the keys are agreed,
    /// [`Event::Secured`](crate::Event::Secured) names them. May be called again at any time.
    pub fn connect_webrtc(&self, leg: LegKey, agreed: WebRtcParams) -> Result<(), MediaError> {
        self.surely(leg, Command::Browser(leg, Box::new(agreed)))
    }

    /// Relays between two legs, both ways; ends any bridge either had, and any mix either received.
    /// Mixes with one of them as a source go on.
    pub fn bridge(&self, a: LegKey, b: LegKey) -> Result<(), MediaError> {
        if a == b {
            return Err(MediaError::SameLeg(a));
        }
        let mut directory = self.inner.directory.lock();
        let target = directory.entry(a)?.worker;
        let source = directory.entry(b)?.worker;
        if target != source {
            self.inner.relocate(&mut directory, b, source, target)?;
        }
        self.inner.send_surely(target, Command::Bridge(a, b))
    }

    /// From now on sends to a leg the sum of what the far ends of other legs say: conferences,
    /// listening in, whispering. It replaces a bridge or mix in this direction only, so a leg that
    /// this one was bridged to still receives what this one's far end says.
    ///
    /// Sources that are not open are left out, and so is the leg itself, which makes it possible to
    /// name all legs of a conference for each. A mix without any source is silence. Frames are sent
    /// at the leg's own pace. What is played to the leg, and digits sent to it, replace the mix
    /// while they last. Keys that a source presses are reported as always but not passed on.
    ///
    /// Audio is later than in a bridge by about 50 ms, because each source has a jitter buffer. The
    /// legs of a mix may be with different workers, so none of them is moved.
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
        self.inner.send_surely(worker, Command::Mix(leg, Mix::new(rings)))
    }

    /// The sound of these legs, with a list for each channel of a stream. It is kept as long as
    /// somebody holds the rings. Legs that are not open are left out.
    pub(crate) fn rings(&self, [first, second]: [&[LegKey]; 2]) -> Result<[Vec<Arc<AudioRing>>; 2], MediaError> {
        let mut directory = self.inner.directory.lock();
        let first = first.iter().copied();
        let first = self.inner.rings(&mut directory, first)?;
        let second = second.iter().copied();
        let second = self.inner.rings(&mut directory, second)?;
        Ok([first, second])
    }

    /// Has a leg write to a track, by default a new one, for as long as that has a reader. `None` if the leg is not open.
    pub(crate) fn attach_track(
        &self,
        leg: LegKey,
        known: Option<TrackReader>,
    ) -> Result<Option<TrackReader>, MediaError> {
        let reader = known.unwrap_or_else(|| TrackReader::new(self.inner.start.unwrap_or_else(Instant::now)));
        let directory = self.inner.directory.lock();
        let Some(entry) = directory.legs.get(&leg) else {
            return Ok(None);
        };
        let command = Command::Record(leg, Box::new(Track::new(&reader)));
        self.inner.send_surely(entry.worker, command)?;
        Ok(Some(reader))
    }

    /// Ends the bridge of a leg, for both sides, and the mix that it receives. Does nothing to a
    /// leg without either. Mixes with this leg as a source go on.
    pub fn unbridge(&self, leg: LegKey) -> Result<(), MediaError> {
        self.surely(leg, Command::Unbridge(leg))
    }

    /// Connects an unbridged leg to a fax modem for the rest of its life. The link must be non-blocking.
    pub fn attach_modem(&self, leg: LegKey, link: Arc<UnixDatagram>) -> Result<(), MediaError> {
        self.surely(leg, Command::Modem(leg, link))
    }

    /// Connects an unbridged leg to a voice bot, or disconnects it.
    pub fn stream(&self, leg: LegKey, duplex: Option<Duplex>) -> Result<(), MediaError> {
        self.surely(leg, Command::Stream(leg, duplex.map(Box::new)))
    }

    /// Plays a clip to a leg instead of its bridge or mix, or of what it was playing. The first
    /// packet leaves within 20 ms.
    pub fn play(&self, leg: LegKey, clip: Arc<Clip>, repeat: Repeat, token: PlayToken) -> Result<(), MediaError> {
        self.playback(leg, Playback { clip, repeat, samples_max: None, token })
    }

    /// Plays music until stopped; the same as `play` with [`Repeat::Loop`] and token 0.
    pub fn hold_music(&self, leg: LegKey, clip: Arc<Clip>) -> Result<(), MediaError> {
        self.play(leg, clip, Repeat::Loop, PlayToken::default())
    }

    /// Plays a tone for so many milliseconds, or until stopped.
    pub fn play_tone(&self, leg: LegKey, tone: Tone, ms: Option<u32>, token: PlayToken) -> Result<(), MediaError> {
        let samples_max = ms.map(|ms| u64::from(ms) * u64::from(SAMPLE_RATE) / 1_000);
        let clip = tone.clip();
        self.playback(leg, Playback { clip, repeat: Repeat::Loop, samples_max, token })
    }

    /// Stops what is played to a leg; it receives its bridge or mix again. Does nothing if nothing
    /// is played.
    pub fn stop_playing(&self, leg: LegKey) -> Result<(), MediaError> {
        self.surely(leg, Command::Stop(leg))
    }

    /// Sets when the leg that is bridged to this one hears ringback instead.
    pub fn set_ringback(&self, leg: LegKey, mode: Ringback) -> Result<(), MediaError> {
        // Rendered once, outside the workers.
        if let Some(tone) = mode.tone() {
            tone.clip();
        }
        self.surely(leg, Command::Ringback(leg, mode))
    }

    /// Sends a digit to the phone for `ms` milliseconds, after the digits already waiting: as a
    /// telephone event (RFC 4733), or as tones where that was said. Other audio to the leg pauses
    /// meanwhile.
    pub fn send_digit(&self, leg: LegKey, digit: Digit, ms: u32) -> Result<(), MediaError> {
        let mut directory = self.inner.directory.lock();
        let entry = directory.entry(leg)?;
        if !entry.takes_digits {
            self.inner.digits_refused.fetch_add(1, Ordering::Relaxed);
            return Err(MediaError::NoTelephoneEvents(leg));
        }
        self.inner.send(entry.worker, Command::SendDigit(leg, digit, ms))
    }

    /// Says whether the phone of a leg may dial codes of the exchange during the talk that begins now. If so, a
    /// press of `*` that comes first, or after a pause, and all keys that follow it without one, do not go to
    /// the other party of a bridge. They are only reported ([`Event::HeldDigit`](crate::Event::HeldDigit)), and
    /// have to be sent to that party if they turn out to be no code.
    pub fn intercept_feature_codes(&self, leg: LegKey, may_dial: bool) -> Result<(), MediaError> {
        self.surely(leg, Command::HoldCodes(leg, may_dial))
    }

    /// Starts answering-machine detection on a leg. It ends with one [`Event::Amd`](crate::Event::Amd).
    pub fn start_amd(&self, leg: LegKey, phase: crate::amd::AmdPhase) -> Result<(), MediaError> {
        self.surely(leg, Command::Amd(leg, phase))
    }

    /// Closes a leg. Its key may be opened again at once; its ports are free when `Closed`
    /// arrives.
    pub fn close(&self, leg: LegKey) -> Result<(), MediaError> {
        let mut directory = self.inner.directory.lock();
        let worker = directory.entry(leg)?.worker;
        self.inner.send_surely(worker, Command::Close(leg))?;
        directory.forget(leg);
        Ok(())
    }

    /// Has commands carried out now that would wait for the next packet, such as [`Engine::close`].
    pub fn wake_workers(&self) {
        for worker in &self.inner.workers {
            worker.waker.wake();
        }
    }

    /// The statistics of a leg now. Waits for a round of its worker.
    pub fn stats(&self, leg: LegKey) -> Result<LegStats, MediaError> {
        let (reply, answer) = bounded(1);
        self.command(leg, Command::Stats(leg, reply))?;
        answer.recv_timeout(limits::ANSWER_WAIT).map_err(|_| MediaError::Overloaded)
    }

    /// Port pairs in use, over all local addresses.
    pub fn ports_in_use(&self) -> usize {
        self.inner.pool.in_use()
    }

    /// Port pairs each local address can have in use.
    pub fn ports_per_address(&self) -> usize {
        self.inner.pool.pairs()
    }

    /// Sums over all legs, for metrics. They are as old as each worker's last round, because only
    /// counters are read.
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

    /// True if another such call leaves enough CPU for the established ones.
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

    fn playback(&self, leg: LegKey, playback: Playback) -> Result<(), MediaError> {
        let codec = self.inner.directory.lock().entry(leg)?.codec;
        if let Some(law) = codec.and_then(Law::from_codec) {
            // Encode here, outside every lock and worker; the clip keeps the result.
            playback.clip.encoded(law);
        }
        self.command(leg, Command::Play(leg, playback))
    }

    fn surely(&self, leg: LegKey, command: Command) -> Result<(), MediaError> {
        let mut directory = self.inner.directory.lock();
        let worker = directory.entry(leg)?.worker;
        self.inner.send_surely(worker, command)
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

    /// The worker for a new leg: that of its call, or else the one with the fewest legs.
    fn place(&self, NewLeg { key: leg, call }: NewLeg) -> Result<usize, OpenError> {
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

    fn forget(&mut self, leg: LegKey) {
        if let Some(entry) = self.legs.remove(&leg) {
            self.load_of(entry.worker, |load| load.saturating_sub(1));
        }
    }

    fn load_of(&mut self, worker: usize, change: impl FnOnce(usize) -> usize) {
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
        self.send(worker, Command::Adopt(adopted)).map_err(|refused| match refused {
            MediaError::Overloaded => OpenError::Overloaded,
            _ => OpenError::Stopped,
        })?;
        let entry = Entry { worker, codec: None, takes_digits: false, is_protected: false, audio: Weak::new() };
        directory.legs.insert(leg, entry);
        self.count_leg(directory, worker);
        Ok(OpenLeg { rtp_port, rtcp_port: rtp_port + 1 })
    }

    /// The rings of these legs, each once. Their workers fill them from now on.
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
            let present = entry.audio.upgrade();
            let start = || self.start.unwrap_or_else(Instant::now);
            let ring = present.unwrap_or_else(|| Arc::new(AudioRing::new(start())));
            if rings.iter().any(|other| Arc::ptr_eq(other, &ring)) {
                continue;
            }
            entry.audio = Arc::downgrade(&ring);
            // Sent even if the source has a buffer for this ring: its worker drops the buffer when
            // nobody needs it, which may happen just now. Otherwise the present buffer stays.
            let jitter = Box::new(JitterBuffer::new(Arc::clone(&ring)));
            self.send_surely(entry.worker, Command::KeepAudio(source, jitter))?;
            rings.push(ring);
        }
        Ok(rings)
    }

    /// Moves a leg between workers. The directory's lock is held throughout, so earlier commands
    /// reach the leg at the old worker and later ones at the new worker.
    fn relocate(&self, directory: &mut Directory, leg: LegKey, source: usize, target: usize) -> Result<(), MediaError> {
        let (reply, answer) = bounded(1);
        self.send_surely(source, Command::Release(leg, reply))?;
        // No time limit: giving up here would lose the leg between two workers.
        let released = answer.recv().map_err(|_| MediaError::Stopped)?;
        self.send_surely(target, Command::Adopt(released))?;
        directory.entry(leg)?.worker = target;
        directory.load_of(source, |load| load.saturating_sub(1));
        self.count_leg(directory, target);
        Ok(())
    }

    /// Counts a leg that was sent to a worker. A worker without legs has no slow rounds, so it is woken for its
    /// first.
    fn count_leg(&self, directory: &mut Directory, worker: usize) {
        directory.load_of(worker, |load| load + 1);
        if directory.load.get(worker) == Some(&1)
            && let Some(handle) = self.workers.get(worker)
        {
            handle.waker.wake();
        }
    }

    fn send(&self, worker: usize, command: Command) -> Result<(), MediaError> {
        let handle = self.workers.get(worker).ok_or(MediaError::Stopped)?;
        let may_wait = handle.lets_wait(&command);
        handle.commands.try_send(command).map_err(|refused| match refused {
            TrySendError::Full(_) => MediaError::Overloaded,
            TrySendError::Disconnected(_) => MediaError::Stopped,
        })?;
        if !may_wait || handle.totals.has_offloads() {
            handle.waker.wake();
        }
        Ok(())
    }

    /// Sends a command that must not be refused: if the queue is full, waits a moment for room.
    /// Used for commands that set the state of a leg or close it, because nobody would repeat
    /// them.
    fn send_surely(&self, worker: usize, command: Command) -> Result<(), MediaError> {
        let handle = self.workers.get(worker).ok_or(MediaError::Stopped)?;
        // A worker with a full queue was woken for what is in it.
        let may_wait = handle.lets_wait(&command);
        handle.commands.send(command).map_err(|_| MediaError::Stopped)?;
        if !may_wait || handle.totals.has_offloads() {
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
    fn legs_of_a_call_share_a_worker_and_calls_use_all() {
        let directory = Directory { load: vec![7, 0, 3, limits::LEGS_PER_WORKER_MAX], ..Directory::default() };
        let mut used = [false; 4];
        for call in (0..1_000).map(|index| Some(index << 16)) {
            let legs = [LegKey(1), LegKey(2)].map(|key| NewLeg { key, call });
            let [one, other] = legs.map(|leg| directory.place(leg).expect("there is room"));
            assert_eq!(one, other);
            used[one] = true;
        }
        assert_eq!(used, [true, true, true, false], "the last one is full");
    }
}
