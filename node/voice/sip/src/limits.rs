//! All limits of the SIP stack, and what happens when each is reached.
//!
//! Network input must never grow a table, queue or message beyond them.

use std::time::Duration;

/// Largest message accepted, start line to end of body. A larger datagram cannot exist; a
/// larger stream frame closes its connection.
pub const MESSAGE_BYTES_MAX: usize = 65_535;
/// Maximum header fields per message; exceeding it gets a 400.
pub const HEADERS_MAX: usize = 128;
/// Maximum length of a header value; exceeding it gets a 400.
pub const HEADER_BYTES_MAX: usize = 8_192;
/// Maximum Call-ID length; exceeding it gets a 400. It is stored in the call record.
pub const CALL_ID_BYTES_MAX: usize = 256;
/// Maximum Request-URI length (414 if exceeded), and maximum length of a URI with its parameters in From, To, Contact,
/// Route and Record-Route (400). These are stored in dialogs, registrations and records. Phones and proxies stay under
/// 300 bytes.
pub const URI_BYTES_MAX: usize = 1_024;
/// Display names are truncated to this length.
pub const DISPLAY_BYTES_MAX: usize = 128;
/// Maximum total length of a message's Record-Route or Route entries; exceeding it gets a 400.
pub const ROUTE_BYTES_MAX: usize = 4_096;
/// Maximum SDP size; exceeding it gets a 488. The SDP is stored on every session change. Phones stay under 2,000 bytes;
/// a browser with video comes close to this limit.
pub const SDP_BYTES_MAX: usize = 8_192;
/// Maximum Via entries; exceeding it gets a 400. Max-Forwards normally ends a loop before this limit is reached.
pub const VIAS_MAX: usize = 70;
/// Maximum Route or Record-Route entries per dialog; exceeding it gets a 400.
pub const ROUTES_MAX: usize = 20;
/// Maximum Contact entries per REGISTER; exceeding it gets a 400.
pub const CONTACTS_MAX: usize = 32;
/// Maximum Path entries per REGISTER; exceeding it gets a 400.
pub const PATHS_MAX: usize = 8;
/// Maximum length of a Path entry; exceeding it gets a 400. It is stored with the registration.
pub const PATH_BYTES_MAX: usize = 512;
/// Maximum media descriptions per SDP; exceeding it gets a 488.
pub const SDP_MEDIA_MAX: usize = 16;
/// Maximum lines per SDP; exceeding it gets a 488.
pub const SDP_LINES_MAX: usize = 512;
/// Cap on the fax datagram size that a far end may request, in bytes, to avoid IP fragmentation.
pub const FAX_DATAGRAM_MAX: u32 = 1_400;
/// Maximum transactions per endpoint. Beyond it, new requests get a stateless 503.
pub const TRANSACTIONS_MAX: usize = 262_144;
/// Above this many transactions, each untrusted source is limited to [`TRANSACTIONS_PER_SOURCE_MAX`]. Its excess
/// requests get a stateless 503, so that it cannot starve others.
pub const TRANSACTIONS_SHARED: usize = TRANSACTIONS_MAX / 2;
/// See [`TRANSACTIONS_SHARED`]. A UDP transaction lasts 32 s, so this is a thousand requests per second.
pub const TRANSACTIONS_PER_SOURCE_MAX: usize = TRANSACTIONS_MAX / 8;
/// Number of per-source transaction counters. Sources with the same hash share one.
pub const SOURCE_COUNTERS: usize = 4_096;
/// Maximum legs per endpoint. Beyond it, new calls are rejected with 503.
pub const LEGS_MAX: usize = 65_536;
/// Shards of the transaction and leg tables; a power of two.
pub const SHARDS: usize = 16;
/// Maximum connections per endpoint across all transports, file descriptors permitting. Beyond it, the oldest unused
/// connection is closed, or the newest if all are in use.
pub const CONNECTIONS_MAX: usize = 16_384;
/// Maximum connections per untrusted source, with the same eviction rule applied within that source.
pub const CONNECTIONS_PER_SOURCE_MAX: usize = 256;
/// How long a connection may stay open without a registration or call using it.
pub const CONNECTION_UNUSED_MAX: Duration = Duration::from_secs(45);
/// Interval between sweeps for unused connections.
pub const SWEEP_INTERVAL: Duration = Duration::from_secs(5);
/// How long a flow is retained after its last use by a call.
pub const CALL_FLOW_TTL: Duration = Duration::from_secs(30);
/// Maximum flows with their own rate limit. When the table is full, flows whose registration or call has ended are
/// evicted; if there are none, new flows share their source's rate limit.
pub const KNOWN_FLOWS_MAX: usize = 131_072;
/// Write queue length per connection; excess messages are dropped and counted.
pub const WRITE_QUEUE_MAX: usize = 256;
/// Keepalive interval requested from phones that support it, in seconds (RFC 5626 §4.4.1). A phone reconnects when a
/// keepalive fails, so it is reachable again within seconds rather than after its next registration.
pub const FLOW_TIMER_S: u32 = 10;
/// Idle timeout of a connection.
pub const CONNECTION_IDLE_MAX: Duration = Duration::from_secs(3_600);
/// A connection must complete its first message, or any message once begun, within this time.
pub const FRAME_TIME_MAX: Duration = Duration::from_secs(32);
/// Connect timeout, including any TLS handshake.
pub const CONNECT_TIME_MAX: Duration = Duration::from_secs(4);
/// An outbound connection is closed if sent data stays unacknowledged for this long; the next message reconnects.
/// Otherwise a restarted peer is only reached at the next TCP retransmission, up to two minutes later.
pub const TCP_USER_TIMEOUT: Duration = Duration::from_secs(10);
/// A peer's time for an inbound TLS handshake, and again for the WebSocket upgrade. A slow phone takes a second.
pub const HANDSHAKE_TIME_MAX: Duration = Duration::from_secs(8);
/// TLS handshakes processed before yielding to other tasks. A new one waits for at most [`HANDSHAKE_TIME_MAX`].
pub const CONCURRENT_HANDSHAKES_MAX: usize = 4;
/// Idle time after which a browser is pinged. Intermediate proxies close connections after a minute of inactivity.
pub const BROWSER_PING: Duration = Duration::from_secs(25);
/// Maximum sources tracked by the rate limiter. When full, idle ones are evicted; if none is idle, new sources share
/// one bucket.
pub const RATE_SOURCES_MAX: usize = 65_536;
/// Datagrams read from one socket before yielding to other tasks.
pub const RECEIVE_BATCH_MAX: usize = 64;
/// A socket counts as flooded after this many consecutive reads without emptying its buffer. The backlog after a brief
/// node pause is smaller, so it does not trigger load shedding.
pub const FLOOD_THRESHOLD: usize = 1_024;
/// Datagrams read from a flooded socket before yielding to other tasks.
pub const FLOOD_BATCH_MAX: usize = 2_048;
/// INVITEs admitted per flood batch, counted separately for known and unknown sources. The rest get a 503 if they start
/// an ordinary call.
pub const FLOOD_INVITES_MAX: usize = 32;
/// A flood ends once normal batches of [`RECEIVE_BATCH_MAX`] datagrams have kept up with the traffic for this long.
pub const FLOOD_COOLDOWN: Duration = Duration::from_secs(1);
/// How long a leg whose 2xx crossed our CANCEL waits for its owner to end it. An owner that plays
/// an announcement first takes 5 s at most.
pub const CROSSED_MAX: Duration = Duration::from_secs(6);
/// Maximum retries of a re-INVITE rejected with 491 or 500.
pub const GLARE_RETRIES_MAX: u32 = 4;
/// ACK timeout when the INVITE's source may be spoofed. By then the 200 has been sent four times, possibly to a victim.
pub const SHORT_ACK_TIMEOUT: Duration = Duration::from_secs(5);
/// How long the 200 to a BYE may wait for the end of the leg to be committed. A leader election takes less time, and
/// phones retransmit their BYE for much longer. If a cluster outage lasts this long, the far ends of calls are probed
/// for liveness afterwards.
pub const BYE_DEFER_MAX: Duration = Duration::from_secs(5);
/// Maximum retries, with a longer session interval, of an INVITE rejected with 422.
pub const SESSION_RETRIES_MAX: u32 = 4;
/// The longest INVITE Expires value that is enforced, in seconds. It is bounded because the timer stays queued even
/// after the call ends.
pub const INVITE_EXPIRES_MAX_S: u32 = 3_600;
/// Redirect targets tried for one INVITE; a further redirect ends the leg.
pub const REDIRECTS_MAX: usize = 4;
/// Maximum forks per INVITE (phones ringing behind a proxy). Beyond it, reliable responses are not acknowledged, and
/// 2xx responses get neither ACK nor BYE.
pub const FORKS_MAX: usize = 16;
/// Shortest session interval accepted (RFC 4028 §4).
pub const SESSION_INTERVAL_MIN_S: u32 = 90;
/// Maximum session interval. Longer requests are clamped; a 422 that demands more is treated as an ordinary rejection.
pub const SESSION_INTERVAL_MAX_S: u32 = 86_400;
/// Age after which a digest nonce is stale.
pub const NONCE_AGE_MAX: Duration = Duration::from_secs(300);
/// Maximum nonces tracked for replay detection, each for up to [`NONCE_AGE_MAX`]. The oldest are evicted first.
pub const NONCES_MAX: usize = 65_536;
/// Maximum outstanding requests per leg (INFO, OPTIONS); the next one is refused.
pub const LEG_REQUESTS_MAX: usize = 32;
/// Burst limit per leg for the peer's provisional responses and requests other than BYE and ACK. Excess requests get a
/// 503 and excess responses are dropped; both are counted.
pub const LEG_BURST_MAX: u32 = 64;
/// Sustained rate per second for [`LEG_BURST_MAX`]. DTMF via INFO arrives at ten digits per second at most.
pub const LEG_RATE_MAX: u32 = 20;
/// How long a TCP connection stays open after a framing error, so that earlier messages can still be answered.
pub const BROKEN_LINGER: Duration = Duration::from_millis(250);
/// Time allowed to flush the write queue of a closing TCP connection.
pub const FLUSH_TIME_MAX: Duration = Duration::from_secs(1);
/// Maximum consecutive digest challenges answered per request. Two are normal: one from a proxy and one from the
/// server. The limit prevents an endless loop with a server that always reports a stale nonce.
pub const CHALLENGES_MAX: u32 = 4;
/// Initial backoff after a failed registration; doubles on each failure (RFC 5626 §4.5).
pub const REGISTER_BACKOFF_MIN: Duration = Duration::from_secs(10);
/// Maximum registration backoff, which bounds the time to re-register with a recovered carrier.
pub const REGISTER_BACKOFF_MAX: Duration = Duration::from_secs(300);
/// A registration whose connection closes after lasting this long is renewed immediately. After a shorter-lived
/// connection, backoff applies.
pub const REGISTER_FLOW_STABLE: Duration = Duration::from_secs(30);
/// Idle time before TCP keepalive probes on an outbound connection.
pub const TCP_KEEPALIVE: Duration = Duration::from_secs(30);
/// Highest Min-Expires that we accept from a registrar.
pub const REGISTER_LIFETIME_MAX_S: u32 = 86_400;
/// Maximum messages held for a lease renewal; the rest are dropped.
pub const HELD_MAX: usize = 4_096;
/// Memory budget for SIP traces, roughly 50,000 messages. The oldest are evicted.
pub const LADDER_BYTES: usize = 64 << 20;
/// Maximum legs per trace query; the rest are omitted.
pub const TRACE_KEYS_MAX: usize = 256;
/// Maximum size of a trace query result; later messages are omitted.
pub const LADDER_RESPONSE_BYTES: usize = 4 << 20;
/// Messages waiting for the HEP collector; further copies are dropped and counted.
pub const HEP_QUEUE_MAX: usize = 2_048;
/// Recent legs whose HEP correlation ID is remembered. Homer needs it on only one message of a leg.
pub const HEP_LEGS_MAX: usize = 8_192;
/// A leg with a longer Call-ID is not correlated.
pub const HEP_CALL_ID_BYTES_MAX: usize = 256;
