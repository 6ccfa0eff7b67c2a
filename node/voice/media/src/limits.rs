//! Every limit of the engine in one place, with its reason and what happens when it is reached.

use std::ops::RangeInclusive;
use std::time::Duration;

/// Worker threads. More than this is a configuration mistake; `start` refuses it.
pub const WORKERS_MAX: usize = 64;

/// Legs one worker serves. Beyond it `open` answers `TooManyLegs`.
pub const LEGS_PER_WORKER_MAX: usize = 16_384;

/// Load of the busiest worker from which new calls are not transcoded. The rest is left to relayed calls, which cost
/// a sixth as much.
pub const TRANSCODING_LOAD_PERCENT_MAX: u32 = 60;

/// Load reserved for a new transcoded call until it is measured. It covers Opus on a slow core.
pub const TRANSCODING_RESERVED_PERCENT: usize = 2;

/// Load from which new calls are refused. The rest is left to calls that still ring, transfers and emergency calls.
pub const LOAD_PERCENT_MAX: u32 = 80;

/// The time over which load is measured: long enough to ignore a burst of commands.
pub const LOAD_WINDOW: Duration = Duration::from_millis(500);

/// The time in which the load may fall by one percentage point. Calls admitted in a brief dip would overload the
/// thread at the next peak.
pub const LOAD_DECAY: Duration = Duration::from_millis(250);

/// Commands waiting at one worker. When the queue is full, commands that set the state of a leg
/// (configure, bridge, mix, stop playing, close) wait for a round of the worker; opening, playing,
/// digits and statistics are refused with `Overloaded`.
pub const COMMAND_QUEUE: usize = 8_192;

/// Commands a worker takes per round, so that a burst of signalling cannot delay audio.
pub const COMMANDS_PER_ROUND: usize = 256;

/// Commands that may wait for a worker's next round; a further one wakes the worker.
pub const COMMANDS_WAITING_MAX: usize = 64;

/// How long ports are kept for legs that will be taken over together with them. Afterwards any
/// leg may get these ports.
pub const PORTS_KEPT: Duration = Duration::from_secs(60);

/// Port pairs of an address, and of the process, that ordinary legs leave to emergency calls, or a
/// tenth of all where that is less. An emergency call takes two pairs.
pub const PORTS_FOR_EMERGENCIES: usize = 32;

/// Events waiting for the receiver. When the queue is full they go to the worker's backlog.
pub const EVENT_QUEUE: usize = 16_384;

/// Events one worker keeps back while the queue is full. Beyond it they are lost and counted.
pub const EVENT_BACKLOG: usize = 4_096;

/// Passages of recordings that wait to be taken: 23 MB, or seven seconds of two hundred recordings.
/// Beyond it they are lost and counted.
pub const PASSAGES_WAITING: usize = 1_024;

/// The playout buffer of a voice bot: five minutes, far more than one reply. Beyond it, the session fails.
pub const PLAYOUT_BYTES: usize = 5 * 60 * 8_000;

/// Datagrams read or written by one system call.
pub const BATCH: usize = 16;

/// Batches read from one socket in one round; the rest waits, so that a flood on one port
/// cannot starve the other legs.
pub const BATCHES_PER_ROUND: usize = 4;

/// Largest datagram read. Longer ones are dropped as malformed.
pub const DATAGRAM_MAX: usize = 1_500;

/// Audio that has waited longer than this for its worker is dropped. After a stall the phone
/// should hear the present, not a burst of the past.
pub const AUDIO_AGE_MAX: Duration = Duration::from_millis(200);

/// How long a transcoder waits for a missing packet. A longer wait would outlast the listener's jitter buffer.
pub const REORDER_LIVE: RangeInclusive<Duration> = Duration::ZERO..=Duration::from_millis(80);

/// The wait before anything is known about the network: one packet time.
pub const REORDER_INITIAL: Duration = Duration::from_millis(20);

/// How long a recording waits for a missing packet. Packets that are still held when it stops are lost.
pub const REORDER_RECORDING: RangeInclusive<Duration> = Duration::from_millis(100)..=Duration::from_millis(500);

/// Packets held after a gap. At the limit the gap counts as loss.
pub const REORDER_PACKETS: usize = 64;

/// How long the recorder waits for a source that has stopped sending. Later audio is placed at its arrival time.
pub const RECORDING_STALL_MAX: Duration = Duration::from_millis(1_200);

/// Applies while other nodes may have taken over this node's calls. If a phone sent steadily and
/// then nothing for this long, it probably talks to its new node, so this node stops sending to
/// it.
pub const YIELD_AFTER: Duration = Duration::from_millis(200);

/// A phone counts as sending steadily after this many packets (one second) without a pause of
/// [`YIELD_AFTER`]. A phone that suppresses silence pauses earlier and never counts.
pub const STEADY_PACKETS: u32 = 50;

/// A NAT may give a silent phone another port. The phone is taken to have moved after this many
/// packets in a row (half a second) from one new port of its host, with none from the old port.
/// An attacker on the same host who tries all ports sends fewer packets to each.
pub const MOVED_PORT_PACKETS: u32 = 25;

/// Packets for hosts that were only named, and have sent nothing themselves ([`AllowedHosts::Claimed`]): five seconds of
/// sound. Phones send as soon as they are connected, also while nobody speaks, and those that only listen report
/// what they hear within this time.
///
/// [`AllowedHosts::Claimed`]: crate::AllowedHosts::Claimed
pub const UNHEARD_PACKETS: u32 = 250;
/// After that, such a host gets one packet each time. Some servers find out from it where we are.
pub const UNHEARD_EVERY: Duration = Duration::from_secs(1);

/// The time without RTP in either direction before a burst of keep-alives. It doubles up to the 15 s of RFC 6263.
pub const KEEPALIVE_INTERVAL: RangeInclusive<Duration> = Duration::from_millis(500)..=Duration::from_secs(15);

/// Packets in such a burst. Receivers may latch only after several in sequence (RFC 3550 A.1).
pub const KEEPALIVE_PACKETS: u32 = 10;

/// A worker with so many legs reads them once for each [`TICK`]. That saves four of five wake-ups, and a packet
/// waits half a tick on average.
pub const CROWDED_LEGS: usize = 16;

/// Legs whose packets the kernel can relay at once (2.7 MB). The workers relay those of all others.
pub const LANES: u32 = 8_192;

/// A leg gets a lane when its phone has sent so many packets without a pause.
pub const LANE_AFTER_PACKETS: u32 = 10;

/// The kernel relays this much sound beyond what the worker has taken note of. For about so long a talk goes on after
/// the process has died or stopped. The takeover of 200 talks by re-INVITE takes less than half of it.
pub const LANE_LEAD: Duration = Duration::from_millis(600);

/// About this often a packet of each leg takes the way through the sockets. So the firewall knows that the talk
/// goes on, and a change of its rules or of a route holds for all talks after this time.
pub const LANE_CHECK: Duration = Duration::from_secs(8);

/// Processes on one machine that can use the kernel relay. Further ones relay all packets themselves.
pub const KERNEL_RELAYS_MAX: u16 = 64;

/// Sockets reported by one poll.
pub const POLL_EVENTS: usize = 512;

/// Local addresses with a port pool of their own. At the limit idle pools are forgotten first;
/// then `open` answers `TooManyAddresses`.
pub const LOCAL_ADDRESSES_MAX: usize = 256;

/// Ports tried by one `open` when other processes hold some of the pool.
pub const BIND_TRIES: usize = 64;

/// Bytes of an audio file. Half an hour of 48 kHz stereo; larger files are refused.
pub const AUDIO_FILE_BYTES_MAX: usize = 384 << 20;

/// Length of a clip in seconds; longer files are refused. 16 kB of PCM per second are held.
pub const CLIP_SECONDS_MAX: u32 = 1_800;

/// Streams (SSRC) that one side sends with one key. Behind the last one nothing more is sent: a stream of the
/// past must not come back. A leg begins another stream when its codec gets another clock rate.
pub const SRTP_STREAMS_SENT: usize = 4_096;

/// Streams of a far end, with one key, of which it is known what has come. The one that was not heard for the
/// longest time makes room. Some phones begin another stream after each hold.
pub const SRTP_STREAMS_HEARD: usize = 64;

/// Sequence number restarts of one SRTP stream under one key. Each is remembered for replay protection; further ones
/// are dropped as replays.
pub const SRTP_RESTARTS: usize = 64;

/// Digits waiting to be sent on one leg. Beyond it further digits are dropped and counted.
pub const DIGIT_QUEUE: usize = 64;

/// Longest digit sent. One RFC 4733 segment holds 8.19 s; a longer duration is cut to this.
pub const DIGIT_MS_MAX: u32 = 8_000;

/// Shortest digit sent; shorter ones are missed by common receivers (ITU-T Q.24: 40 ms).
pub const DIGIT_MS_MIN: u32 = 40;

/// Silence between two digits sent (ITU-T Q.24 asks for 40 ms or more).
pub const DIGIT_PAUSE_MS: u32 = 60;

/// An event whose end packets were all lost counts as ended after this long without a packet.
/// Senders repeat the event every 20 to 50 ms.
pub const DIGIT_TIMEOUT: Duration = Duration::from_millis(200);

/// Keys are pressed one after the other if no more than this is between them. Codes of the exchange count only
/// after a pause of 3 s from one end of a press to the next: this is shorter by the longest press of a code.
pub const KEYS_APART: Duration = Duration::from_millis(2_500);

/// Ringback begins when a ringing far end has sent no early media for this long.
pub const EARLY_MEDIA_TIMEOUT: Duration = Duration::from_millis(400);

/// The same after comfort noise, which may announce the pause of its own ringback: up to 5 s (ITU-T E.180).
pub const EARLY_MEDIA_PAUSE: Duration = Duration::from_secs(6);

/// Resolution of the sending schedule. Frames are multiples of it.
pub const TICK: Duration = Duration::from_millis(5);

/// A worker that is late catches up with this many ticks. After a longer stall the schedule
/// starts anew, because a burst of late frames would only overflow the phone's jitter buffer.
pub const TICKS_LATE_MAX: u64 = 20;

/// Period of the slow round: silence, lost ends of digits, RTCP.
pub const SLOW_ROUND: Duration = Duration::from_millis(50);

/// Longest sleep of a worker without legs. A command ends it.
pub const IDLE_MAX: Duration = Duration::from_secs(10);

/// Between two RTCP reports of one leg (RFC 3550 §6.2 minimum).
pub const RTCP_INTERVAL: Duration = Duration::from_secs(5);

/// Between two reports of the figures of a leg. The first comes after half of it, so that short
/// calls have some too.
pub const MEASURE_INTERVAL: Duration = Duration::from_secs(5);

/// Silence before `AudioMissing` is reported. Phones send fifty packets a second, also while nobody
/// speaks; those that were just connected begin within a second.
pub const AUDIO_MISSING_AFTER: Duration = Duration::from_secs(2);

/// The same for a phone that has said that nobody speaks there now (comfort noise, RFC 3389).
pub const PAUSE_MAX: Duration = Duration::from_secs(30);

/// Longest wait for a worker's answer to a question.
pub const ANSWER_WAIT: Duration = Duration::from_secs(2);
