//! Every limit of the signalling library, with what happens when it is reached.
//!
//! Nothing from the network may grow a table, queue or message past one of these.

use std::time::Duration;

/// Largest message accepted, start line to end of body. A larger datagram cannot exist; a
/// larger stream frame closes its connection.
pub const MESSAGE_BYTES_MAX: usize = 65_535;
/// Most header fields of one message; more is answered 400.
pub const HEADERS_MAX: usize = 128;
/// Longest single header value; more is answered 400.
pub const HEADER_BYTES_MAX: usize = 8_192;
/// Longest Call-ID; a longer one is answered 400. The call's record keeps it.
pub const CALL_ID_BYTES_MAX: usize = 256;
/// Longest Request-URI; a longer one is answered 414. Also the longest URI with parameters in
/// From, To, Contact, Route and Record-Route; a longer one is answered 400. Dialogs,
/// registrations and records keep these texts. Phones and proxies write less than 300 bytes.
pub const URI_BYTES_MAX: usize = 1_024;
/// Longest display name kept; the rest is cut off.
pub const DISPLAY_BYTES_MAX: usize = 128;
/// Longest Record-Route or Route of one message, all entries together; more is answered 400.
pub const ROUTE_BYTES_MAX: usize = 4_096;
/// Longest SDP; a longer one is refused with 488. The text is kept with each change of a session.
/// Phones write less than 2,000 bytes, a browser with video about as many as this.
pub const SDP_BYTES_MAX: usize = 8_192;
/// Most Via entries accepted; more is answered 400. A loop would have ended earlier by
/// Max-Forwards.
pub const VIAS_MAX: usize = 70;
/// Most Route or Record-Route entries kept in a dialog; more is answered 400.
pub const ROUTES_MAX: usize = 20;
/// Most Contact entries of one REGISTER; more is answered 400.
pub const CONTACTS_MAX: usize = 32;
/// Most Path entries of one REGISTER; more is answered 400.
pub const PATHS_MAX: usize = 8;
/// Longest Path entry; a longer one is answered 400. It is kept with the registration.
pub const PATH_BYTES_MAX: usize = 512;
/// Most media descriptions of one SDP; more is refused with 488.
pub const SDP_MEDIA_MAX: usize = 16;
/// Most lines of one SDP; more is refused with 488.
pub const SDP_LINES_MAX: usize = 512;
/// Longest datagram of fax, in bytes, that a far end may ask for; a higher number is lowered to this. The
/// network carries such a datagram in one piece.
pub const FAX_DATAGRAM_MAX: u32 = 1_400;
/// Live transactions of one endpoint. Beyond it new requests get a stateless 503.
pub const TRANSACTIONS_MAX: usize = 262_144;
/// Once so many are live, a source that is not trusted has [`TRANSACTIONS_PER_SOURCE_MAX`] at most.
/// Its further requests get a stateless 503, and others can go on.
pub const TRANSACTIONS_SHARED: usize = TRANSACTIONS_MAX / 2;
/// See [`TRANSACTIONS_SHARED`]. A request over UDP is remembered for 32 s, so this is a thousand
/// requests a second.
pub const TRANSACTIONS_PER_SOURCE_MAX: usize = TRANSACTIONS_MAX / 8;
/// Counters of the transactions of sources. Sources with the same hash share one.
pub const SOURCE_COUNTERS: usize = 4_096;
/// Live legs of one endpoint. Beyond it new calls are refused with 503.
pub const LEGS_MAX: usize = 65_536;
/// Shards of the transaction and leg tables; a power of two.
pub const SHARDS: usize = 16;
/// Connections of one endpoint, whatever they carry, if the system has descriptors for them. Beyond it the oldest
/// unneeded connection is closed; if all are needed, the newest is.
pub const CONNECTIONS_MAX: usize = 16_384;
/// Connections from one source, unless it is trusted. Beyond it the same rule applies among
/// the connections of that source.
pub const CONNECTIONS_PER_SOURCE_MAX: usize = 256;
/// How long a connection may stay open while no phone is registered over it and no call uses it.
pub const CONNECTION_UNNEEDED_MAX: Duration = Duration::from_secs(45);
/// How often such connections are looked for.
pub const SWEEP_INTERVAL: Duration = Duration::from_secs(5);
/// How long a flow is kept after a call was last seen to use it.
pub const CALL_FLOW_KEPT: Duration = Duration::from_secs(30);
/// Flows of phones that have an allowance of their own. When the table is full, flows whose
/// registration or call is over are forgotten; if there are none, further flows share the
/// allowance of their source.
pub const KNOWN_FLOWS_MAX: usize = 131_072;
/// Messages waiting to be written to one connection; the next one is dropped and counted.
pub const WRITE_QUEUE_MAX: usize = 256;
/// Phones that support it are asked to check their connection this often, s (RFC 5626 §4.4.1). They connect anew when
/// it is lost, so callers reach them after some seconds, and not only when they have registered next.
pub const FLOW_TIMER_S: u32 = 10;
/// Silence after which a connection is closed.
pub const CONNECTION_IDLE_MAX: Duration = Duration::from_secs(3_600);
/// A connection must complete its first message, or any message once begun, within this time.
pub const FRAME_TIME_MAX: Duration = Duration::from_secs(32);
/// Time allowed for an outgoing connection, with TLS if it has that.
pub const CONNECT_TIME_MAX: Duration = Duration::from_secs(4);
/// A connection that we have made is closed when the far end has not taken what we sent within this time. The next
/// message makes another one. Otherwise a far end that has started anew is reached only when the system repeats what
/// was not taken, which may be two minutes later.
pub const UNTAKEN_MAX: Duration = Duration::from_secs(10);
/// Time in which a peer that has connected must have agreed on TLS, and again on WebSocket. A slow phone
/// takes a second.
pub const HANDSHAKE_TIME_MAX: Duration = Duration::from_secs(8);
/// Handshakes of TLS that are worked on before other tasks get a turn. Further ones wait, for
/// [`HANDSHAKE_TIME_MAX`] at most.
pub const HANDSHAKES_AT_ONCE: usize = 4;
/// Silence towards a browser after which it is sent a ping. Proxies on the way close connections that have
/// been silent for a minute.
pub const BROWSER_PING: Duration = Duration::from_secs(25);
/// Source addresses remembered by the rate limiter. When full, idle ones are forgotten; if none
/// is idle, unknown sources share one bucket.
pub const RATE_SOURCES_MAX: usize = 65_536;
/// Datagrams read from one socket before other tasks get a turn.
pub const RECEIVE_BATCH_MAX: usize = 64;
/// A socket is flooded when so many datagrams were read from it and it was never empty. The burst after a
/// pause of the node is shorter, and refuses nobody.
pub const FLOOD_BEGINS_AFTER: usize = 1_024;
/// Datagrams read from a flooded socket before other tasks get a turn.
pub const FLOOD_BATCH_MAX: usize = 2_048;
/// The INVITEs among them that are handled as usual: so many of known senders, and so many of strangers. Further
/// ones get 503 if they begin an ordinary call.
pub const FLOOD_INVITES_MAX: usize = 32;
/// A flood is over when batches of [`RECEIVE_BATCH_MAX`] have been enough for so long.
pub const FLOOD_LASTS: Duration = Duration::from_secs(1);
/// How long a leg whose 2xx crossed our CANCEL waits for its owner to end it. An owner that plays
/// an announcement first takes 5 s at most.
pub const CROSSED_MAX: Duration = Duration::from_secs(6);
/// How often a re-INVITE refused with 491 or 500 is retried.
pub const GLARE_RETRIES_MAX: u32 = 4;
/// How long an answer waits for its ACK when the source of the INVITE may be forged. By then the
/// answer has been sent four times, possibly to a victim.
pub const ACK_HURRIED: Duration = Duration::from_secs(5);
/// How long the 200 to a BYE may wait for the commit of the leg's end. Elections are over sooner, and
/// phones repeat their BYE for much longer. After an outage that lasts as long, the far ends of calls are
/// asked whether they are still there.
pub const BYE_HELD: Duration = Duration::from_secs(5);
/// How often an INVITE refused with 422 is retried with a longer session interval.
pub const SESSION_RETRIES_MAX: u32 = 4;
/// Longest Expires of an INVITE that is enforced. Its timer stays queued even after the call.
pub const INVITE_EXPIRES_MAX_S: u32 = 3_600;
/// Redirect targets tried for one INVITE; a further redirect ends the leg.
pub const REDIRECTS_MAX: usize = 4;
/// Forks of one INVITE, that is, phones that ring behind one proxy. Reliable responses of further
/// ones are not acknowledged, and their 2xx answers are neither acknowledged nor ended.
pub const FORKS_MAX: usize = 16;
/// Shortest session interval accepted (RFC 4028 §4).
pub const SESSION_INTERVAL_MIN_S: u32 = 90;
/// Longest session interval. If a peer asks for a longer one, it is shortened. If its 422 names a
/// longer one, the 422 counts as an ordinary refusal.
pub const SESSION_INTERVAL_MAX_S: u32 = 86_400;
/// Age after which a digest nonce is stale.
pub const NONCE_AGE_MAX: Duration = Duration::from_secs(300);
/// Nonces remembered to detect replays, each for [`NONCE_AGE_MAX`] at most. Beyond it the oldest
/// are forgotten first.
pub const NONCES_MAX: usize = 65_536;
/// Requests of one leg that are not answered yet (INFO, OPTIONS); the next one is refused.
pub const LEG_REQUESTS_MAX: usize = 32;
/// Requests and provisional responses, other than BYE and ACK, that one leg accepts from its peer
/// in one burst. The next request is answered 503, the next provisional response is dropped; both
/// are counted.
pub const LEG_BURST_MAX: u32 = 64;
/// How many more of them it accepts each second. Digits dialled by INFO come at ten a second at
/// most.
pub const LEG_RATE_MAX: u32 = 20;
/// When a TCP stream cannot be framed any more, its connection stays open for this long, so that
/// earlier messages can still be answered.
pub const BROKEN_LINGER: Duration = Duration::from_millis(250);
/// Time allowed to write what is queued on a TCP connection that is being closed.
pub const FLUSH_TIME_MAX: Duration = Duration::from_secs(1);
/// Challenges in a row that one request of ours answers. Two are usual, one of a proxy and one of
/// the server. A server whose nonces are always stale would otherwise be answered for ever.
pub const CHALLENGES_MAX: u32 = 4;
/// A registration that fails is tried again after this time at first, and after twice as long each
/// further time (RFC 5626 §4.5) …
pub const REGISTER_AGAIN_MIN: Duration = Duration::from_secs(10);
/// … up to this time. A carrier that is back has our registration by then.
pub const REGISTER_AGAIN_MAX: Duration = Duration::from_secs(300);
/// A registration whose connection lasted this long is repeated at once when it closes; otherwise with backoff.
pub const REGISTER_FLOW_STABLE: Duration = Duration::from_secs(30);
/// Idle time after which TCP keepalives probe a connection that we made.
pub const TCP_KEEPALIVE: Duration = Duration::from_secs(30);
/// Longest lifetime of a registration that a registrar may demand of us (Min-Expires).
pub const REGISTER_LIFETIME_MAX_S: u32 = 86_400;
/// Messages that wait for the lease of this node to be extended; further ones are dropped.
pub const HELD_MAX: usize = 4_096;
/// Memory for the messages of the last calls: some 50,000 of them. The oldest make room.
pub const LADDER_BYTES: usize = 64 << 20;
/// Legs of which the messages are asked for at once; further ones are left out.
pub const LADDER_THREADS_MAX: usize = 256;
/// Bytes of messages in one answer; later messages are left out.
pub const LADDER_ANSWER_BYTES: usize = 4 << 20;
/// Messages waiting for the HEP collector; further copies are dropped and counted.
pub const HEP_QUEUE_MAX: usize = 2_048;
/// Recent legs whose HEP correlation ID is remembered. Homer needs it on only one message of a leg.
pub const HEP_LEGS_MAX: usize = 8_192;
/// A leg with a longer Call-ID is not correlated.
pub const HEP_CALL_ID_BYTES_MAX: usize = 256;
