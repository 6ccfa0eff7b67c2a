//! The engine's limits, each with its rationale and what happens when it is reached.

use std::ops::RangeInclusive;
use std::time::Duration;

/// Worker threads. `start` rejects more as a configuration error.
pub const WORKERS_MAX: usize = 64;

/// Legs per worker. Beyond it, `open` returns `TooManyLegs`.
pub const LEGS_PER_WORKER_MAX: usize = 16_384;

/// Load of the busiest worker at which new transcoded calls are refused. The headroom is for relayed calls, which cost
/// a sixth as much.
pub const TRANSCODING_LOAD_PERCENT_MAX: u32 = 60;

/// Load reserved for a new transcoded call until it is measured. It covers Opus on a slow core.
pub const TRANSCODING_RESERVED_PERCENT: usize = 2;

/// Load at which new calls are refused. The headroom is for ringing calls, transfers and emergency calls.
pub const LOAD_PERCENT_MAX: u32 = 80;

/// The time over which load is measured: long enough to ignore a burst of commands.
pub const LOAD_WINDOW: Duration = Duration::from_millis(500);

/// The load decays by at most one percentage point in this time. Calls admitted in a brief dip would overload the
/// thread at the next peak.
pub const LOAD_DECAY: Duration = Duration::from_millis(250);

/// Command queue length per worker. When it is full, state-changing commands (configure, bridge, mix, stop playing,
/// close) block until the worker has made room; open, play, DTMF and statistics fail with `Overloaded`.
pub const COMMAND_QUEUE: usize = 8_192;

/// Commands that a worker processes per loop iteration (round), so that a burst of signalling cannot delay audio.
pub const COMMANDS_PER_ROUND: usize = 256;

/// Commands that may be queued without waking the worker. One more wakes it.
pub const DEFERRED_COMMANDS_MAX: usize = 64;

/// How long ports stay reserved for legs that will fail over with them.
pub const PORT_RESERVATION: Duration = Duration::from_secs(60);

/// Port pairs reserved for emergency calls, per address and per process, capped at a tenth of the total. An emergency
/// call takes two pairs.
pub const EMERGENCY_PORT_PAIRS: usize = 32;

/// Event queue length. Overflow goes to the worker's backlog.
pub const EVENT_QUEUE: usize = 16_384;

/// Events buffered per worker while the queue is full. Further ones are dropped and counted.
pub const EVENT_BACKLOG: usize = 4_096;

/// Queued recording chunks: 23 MB, or seven seconds of two hundred recordings. Further ones are dropped and counted.
pub const RECORDING_QUEUE: usize = 1_024;

/// The playout buffer of a voice bot: five minutes, far more than one reply. Beyond it, the session fails.
pub const PLAYOUT_BYTES: usize = 5 * 60 * 8_000;

/// Datagrams read or written by one system call.
pub const BATCH: usize = 16;

/// Batches read from one socket in one round; the rest waits, so that a flood on one port
/// cannot starve the other legs.
pub const BATCHES_PER_ROUND: usize = 4;

/// Largest datagram read. Longer ones are dropped as malformed.
pub const DATAGRAM_MAX: usize = 1_500;

/// Audio that has waited longer than this for its worker is dropped, so that a stall is not followed by a burst of
/// stale packets.
pub const AUDIO_AGE_MAX: Duration = Duration::from_millis(200);

/// How long a transcoder waits for a missing packet. A longer wait would outlast the listener's jitter buffer.
pub const REORDER_LIVE: RangeInclusive<Duration> = Duration::ZERO..=Duration::from_millis(80);

/// The initial wait, before any reordering is measured: one packet time.
pub const REORDER_INITIAL: Duration = Duration::from_millis(20);

/// How long a recording waits for a missing packet. Packets that are still held when it stops are lost.
pub const REORDER_RECORDING: RangeInclusive<Duration> = Duration::from_millis(100)..=Duration::from_millis(500);

/// Packets held after a gap. At the limit the gap counts as loss.
pub const REORDER_PACKETS: usize = 64;

/// How long the recorder waits for a source that has stopped sending. Later audio is placed at its arrival time.
pub const RECORDING_STALL_MAX: Duration = Duration::from_millis(1_200);

/// While ownership is uncertain, this node stops sending to a far end that sent steadily and then nothing for this
/// long: it has probably moved to the new owner.
pub const YIELD_AFTER: Duration = Duration::from_millis(200);

/// A phone counts as sending steadily after this many packets (one second) without a pause of
/// [`YIELD_AFTER`]. A phone that suppresses silence pauses earlier and never counts.
pub const STEADY_PACKETS: u32 = 50;

/// A NAT may rebind a silent phone to another port. The latch follows after this many consecutive packets (half a
/// second) from one new port of the same host, with none from the old port. An attacker on that host who sprays all
/// ports sends fewer packets to each.
pub const NAT_REBIND_PACKETS: u32 = 25;

/// Packet budget for an unverified SDP address ([`crate::AllowedHosts::UnverifiedSdp`]): five seconds of audio. Phones
/// send as soon as they connect, even in silence, and receive-only ones send RTCP within this time.
pub const UNVERIFIED_PACKETS: u32 = 250;
/// Once the packet budget is spent, one packet is sent per interval, because some servers send only after receiving a
/// packet.
pub const UNVERIFIED_INTERVAL: Duration = Duration::from_secs(1);

/// The time without RTP in either direction before a burst of keepalives. It doubles after each burst, up to the 15 s
/// that RFC 6263 recommends.
pub const KEEPALIVE_INTERVAL: RangeInclusive<Duration> = Duration::from_millis(500)..=Duration::from_secs(15);

/// Packets per keepalive burst. Receivers may latch only after several in sequence (RFC 3550 A.1).
pub const KEEPALIVE_PACKETS: u32 = 10;

/// With this many legs, a worker polls its sockets only once per [`TICK`]. That saves four of five wake-ups, and delays
/// a packet by half a tick on average.
pub const BATCHING_LEGS_MIN: usize = 16;

/// Legs that the kernel can relay concurrently (2.7 MB). Workers relay the rest.
pub const KERNEL_RELAY_ENTRIES: u32 = 8_192;

/// Packets that a far end must send without a pause before its leg is offloaded.
pub const OFFLOAD_AFTER_PACKETS: u32 = 10;

/// How far the kernel may relay ahead of the worker's accounting. This is roughly how long audio continues after a
/// process crash or stall. Failing over 200 calls by re-INVITE takes less than half of this time.
pub const KERNEL_RELAY_LEAD: Duration = Duration::from_millis(600);

/// About this often, one packet of each offloaded leg goes through the sockets. That keeps the firewall's connection
/// tracking alive, and applies rule and route changes to all calls within this time.
pub const KERNEL_RELAY_REFRESH: Duration = Duration::from_secs(8);

/// Processes per host that can use the kernel relay. Further ones relay in user space.
pub const KERNEL_RELAYS_MAX: u16 = 64;

/// Sockets reported by one poll.
pub const POLL_EVENTS: usize = 512;

/// Local addresses with their own port pool. At the limit idle pools are evicted first; then `open` returns
/// `TooManyAddresses`.
pub const LOCAL_ADDRESSES_MAX: usize = 256;

/// Ports tried by one `open` when other processes hold some of the pool.
pub const BIND_ATTEMPTS: usize = 64;

/// Audio file size: half an hour of 48 kHz stereo. Larger files are rejected.
pub const AUDIO_FILE_BYTES_MAX: usize = 384 << 20;

/// Maximum length of a clip in seconds; longer files are refused. Each second takes 16 kB of memory as PCM.
pub const CLIP_SECONDS_MAX: u32 = 1_800;

/// Outbound streams (SSRCs) per key. Beyond it nothing more is sent, because an earlier SSRC must never be reused. A
/// leg starts a new stream when its clock rate changes.
pub const SRTP_STREAMS_SENT: usize = 4_096;

/// Inbound streams per key with replay state; the least recently used is evicted. Some phones start a new stream after
/// each hold.
pub const SRTP_STREAMS_RECEIVED: usize = 64;

/// Sequence number restarts of one SRTP stream under one key. Each is remembered for replay protection; further ones
/// are dropped as replays.
pub const SRTP_RESTARTS: usize = 64;

/// Digits waiting to be sent on one leg. Beyond it further digits are dropped and counted.
pub const DIGIT_QUEUE: usize = 64;

/// Longest digit sent. One RFC 4733 segment holds 8.19 s; longer durations are clamped.
pub const DIGIT_MS_MAX: u32 = 8_000;

/// Shortest digit sent; shorter ones are missed by common receivers (ITU-T Q.24: 40 ms).
pub const DIGIT_MS_MIN: u32 = 40;

/// Silence between two digits sent (ITU-T Q.24 asks for 40 ms or more).
pub const DIGIT_PAUSE_MS: u32 = 60;

/// An event whose end packets were all lost counts as ended after this long without a packet.
/// Senders repeat the event every 20 to 50 ms.
pub const DIGIT_TIMEOUT: Duration = Duration::from_millis(200);

/// Digits at most this far apart form one sequence. A feature code must end its first digit at least 3 s after the
/// previous digit ended. This value is those 3 s minus the longest duration of a digit in a code.
pub const DIGIT_SEQUENCE_GAP: Duration = Duration::from_millis(2_500);

/// Ringback begins when a ringing far end has sent no early media for this long.
pub const EARLY_MEDIA_TIMEOUT: Duration = Duration::from_millis(400);

/// Replaces [`EARLY_MEDIA_TIMEOUT`] after a comfort noise packet. That packet may begin the silent interval of the far
/// end's own ringback tone, which lasts up to 5 s (ITU-T E.180).
pub const EARLY_MEDIA_PAUSE: Duration = Duration::from_secs(6);

/// Resolution of the sending schedule. Frames are multiples of it.
pub const TICK: Duration = Duration::from_millis(5);

/// Maximum number of missed ticks that a late worker makes up for. After a longer stall the schedule restarts, because
/// a burst of late frames would only overflow the phone's jitter buffer.
pub const TICKS_LATE_MAX: u64 = 20;

/// Interval of a worker's housekeeping pass: RTP and DTMF timeouts, and RTCP.
pub const HOUSEKEEPING_INTERVAL: Duration = Duration::from_millis(50);

/// Longest sleep of a worker without legs. A command wakes it.
pub const IDLE_MAX: Duration = Duration::from_secs(10);

/// RTCP report interval (the minimum of RFC 3550 §6.2).
pub const RTCP_INTERVAL: Duration = Duration::from_secs(5);

/// Interval of a leg's statistics events. The first comes after half of it, so that short calls get one too.
pub const STATS_INTERVAL: Duration = Duration::from_secs(5);

/// Time without RTP before `AudioMissing`. Phones send fifty packets a second even in silence, and start within a
/// second of connecting.
pub const AUDIO_MISSING_AFTER: Duration = Duration::from_secs(2);

/// Time without RTP before `AudioMissing` after a comfort noise packet (RFC 3389).
pub const DTX_PAUSE_MAX: Duration = Duration::from_secs(30);

/// Timeout for a worker's reply.
pub const REPLY_TIMEOUT: Duration = Duration::from_secs(2);
