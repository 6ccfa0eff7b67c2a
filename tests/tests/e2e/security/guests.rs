//! Unauthenticated callers, password guessing, digest replay and withheld caller ID.

use std::cell::Cell;
use std::collections::BTreeSet;
use std::net::{SocketAddr, UdpSocket};
use std::time::{Duration, Instant};

use strowger_tests::api::Api;
use strowger_tests::cluster::Cluster;
use strowger_tests::phone::message::{Algorithm, Message, audio_sdp, authorization};
use strowger_tests::phone::{Phase, Phone};
use strowger_tests::poll::{DEADLINE, eventually};

const RETRANSMIT_INTERVAL: Duration = Duration::from_millis(500);
/// A ban, or its removal, reaches all nodes within this time.
const BAN_PROPAGATION_MAX: Duration = Duration::from_secs(1);
/// A node on the same host responds within this time.
const RESPONSE_TIMEOUT: Duration = Duration::from_millis(200);

/// A raw SIP client with its own source address.
struct RawClient {
    socket: UdpSocket,
    serial: Cell<u32>,
}

impl RawClient {
    fn at(octet: u8) -> Self {
        let socket = UdpSocket::bind(SocketAddr::from(([127, 0, 3, octet], 0))).expect("a local address");
        let timeout = Some(Duration::from_millis(20));
        socket.set_read_timeout(timeout).expect("timeout set");
        Self { socket, serial: Cell::new(0) }
    }

    fn local_addr(&self) -> SocketAddr {
        self.socket.local_addr().expect("bound")
    }

    /// A request with `from` (a URI) in its From header.
    fn request(&self, method: &str, uri: &str, from: &str) -> Message {
        self.serial.set(self.serial.get() + 1);
        let (local, unique) = (self.local_addr(), self.serial.get());
        let to = if method == "REGISTER" { from } else { uri };
        let unique = format!("{}x{unique}", local.port());
        let request = Message::new(format!("{method} {uri} SIP/2.0"))
            .with("Via", format!("SIP/2.0/UDP {local};branch=z9hG4bK{unique};rport"))
            .with("Max-Forwards", "70")
            .with("From", format!("<{from}>;tag={unique}"))
            .with("To", format!("<{to}>"))
            .with("Call-ID", unique)
            .with("CSeq", format!("1 {method}"))
            .with("Contact", format!("<sip:writer@{local}>"));
        if method == "INVITE" {
            return request.with_sdp(audio_sdp(local.ip(), 40_000, "sendrecv", 1));
        }
        request
    }

    /// Sends a request and returns the final response, acknowledging it if the request is an INVITE.
    fn transact(&self, server: SocketAddr, request: &Message) -> Message {
        let deadline = Instant::now() + DEADLINE;
        let (call_id, mut sent_at) = (request.call_id(), None::<Instant>);
        let mut buffer = [0; 65_536];
        while Instant::now() < deadline {
            if sent_at.is_none_or(|at| at.elapsed() > RETRANSMIT_INTERVAL) {
                let result = self.socket.send_to(&request.bytes(), server);
                result.expect("datagram sent");
                sent_at = Some(Instant::now());
            }
            let Ok((length, _)) = self.socket.recv_from(&mut buffer) else {
                continue;
            };
            let response = Message::parse(&buffer[..length]);
            let Some(response) = response.filter(|response| response.call_id() == call_id) else {
                continue;
            };
            if response.status().is_some_and(|status| status >= 200) {
                self.acknowledge(server, request, &response);
                return response;
            }
        }
        panic!("no response to {}", request.start_line);
    }

    fn status(&self, server: SocketAddr, request: &Message) -> u16 {
        self.transact(server, request).status().unwrap_or_default()
    }

    /// Registers as an extension with digest authentication. Returns the final status.
    fn register(&self, server: SocketAddr, account: (&str, &str)) -> u16 {
        let uri = format!("sip:{}", server.ip());
        let from = format!("sip:{}@{}", account.0, server.ip());
        let challenged = self.transact(server, &self.request("REGISTER", &uri, &from));
        let value = digest_response(&challenged, ("REGISTER", &uri), account);
        let retry = self.request("REGISTER", &uri, &from);
        self.status(server, &retry.with("Authorization", value))
    }

    fn acknowledge(&self, server: SocketAddr, request: &Message, response: &Message) {
        let Some(uri) = request.start_line.strip_prefix("INVITE ") else {
            return;
        };
        let header = |name: &str| request.header(name).unwrap_or_default().to_owned();
        let ack = Message::new(format!("ACK {uri}"))
            .with("Via", header("Via"))
            .with("Max-Forwards", "70")
            .with("From", header("From"))
            .with("To", response.header("To").unwrap_or_default())
            .with("Call-ID", header("Call-ID"))
            .with("CSeq", "1 ACK");
        let sent = self.socket.send_to(&ack.bytes(), server);
        sent.expect("datagram sent");
    }
}

/// The Authorization header value for the challenge in `challenged`.
fn digest_response(challenged: &Message, request: (&str, &str), account: (&str, &str)) -> String {
    let challenge = challenged.header("WWW-Authenticate").expect("a challenge");
    authorization(challenge, &[Algorithm::Md5], request, account).expect("an MD5 challenge")
}

/// Like [`digest_response`], but without `qop` (RFC 2069).
fn legacy_digest_response(challenged: &Message, request: (&str, &str), account: (&str, &str)) -> String {
    let challenge = challenged.header("WWW-Authenticate").expect("a challenge");
    let challenge = challenge.replace("qop=", "old=");
    authorization(&challenge, &[Algorithm::Md5], request, account).expect("an MD5 challenge")
}

/// Waits until every node lists the ban of a source, or none does.
fn wait_for_ban(cluster: &Cluster, source: &str, is_banned: bool) {
    let what = format!("all nodes report {source} as banned={is_banned}");
    eventually(BAN_PROPAGATION_MAX, &what, || {
        let apis = cluster.apis();
        let all_agree = apis.iter().all(|api| {
            let bans = api.list("/v1/bans");
            bans.is_some_and(|bans| bans.iter().any(|ban| ban["source"] == source) == is_banned)
        });
        all_agree.then_some(())
    });
}

/// Waits until all nodes have the same site version.
fn wait_for_site(cluster: &Cluster) {
    eventually(DEADLINE, "all nodes have the new passwords", || {
        let version = |api: &Api| api.get("/v1/site").ok()?.json["version"].as_u64();
        let apis = cluster.apis();
        let versions: BTreeSet<_> = apis.iter().map(version).collect();
        (versions.len() == 1 && !versions.contains(&None)).then_some(())
    });
}

/// Counts the servers that respond to an unauthenticated OPTIONS from 127.0.3.`octet`.
fn count_responding(octet: u8, servers: &[SocketAddr]) -> usize {
    // Use a fresh port, so that late responses are not counted.
    let client = RawClient::at(octet);
    for server in servers {
        let uri = format!("sip:{}", server.ip());
        let request = client.request("OPTIONS", &uri, "sip:writer@elsewhere.invalid");
        let sent = client.socket.send_to(&request.bytes(), server);
        sent.expect("datagram sent");
    }
    let (deadline, mut responders) = (Instant::now() + RESPONSE_TIMEOUT, BTreeSet::new());
    let mut buffer = [0; 65_536];
    while responders.len() < servers.len() && Instant::now() < deadline {
        let response = client.socket.recv_from(&mut buffer);
        responders.extend(response.ok().map(|(_, server)| server));
    }
    responders.len()
}

/// A source that guessed passwords on one node is blocked on the others until the ban is lifted. A manually banned
/// source gets no response from any node.
fn assert_ban_is_cluster_wide(cluster: &Cluster, guesser: &RawClient, other_server: SocketAddr) {
    let (source, password) = (guesser.local_addr().ip().to_string(), cluster.password("1001"));
    wait_for_ban(cluster, &source, true);
    let account = ("1001", &*password);
    assert_eq!(guesser.register(other_server, account), 401, "even with the correct password");
    let listed = cluster.command_list(&["ban", "list"]);
    let guesser_ban = listed.iter().find(|ban| ban["source"] == *source);
    assert_eq!(guesser_ban.and_then(|ban| ban["hold"].as_str()), Some("account"));
    let (code, _, err) = cluster.command(&["ban", "lift", &source]);
    assert_eq!(code, 0, "{err}");
    wait_for_ban(cluster, &source, false);
    assert_eq!(guesser.register(other_server, account), 200);

    let servers = [1, 2, 3].map(|node| {
        let mut addresses = cluster.sip().iter().copied();
        let owned = addresses.find(|address| cluster.holder(*address) == node);
        owned.expect("every node holds an address")
    });
    let all_respond = || (count_responding(4, &servers) == servers.len()).then_some(());
    eventually(DEADLINE, "every node responds", all_respond);
    for (verb, is_allowed) in [("add", false), ("lift", true)] {
        let (code, _, err) = cluster.command(&["ban", verb, "127.0.3.4"]);
        assert_eq!(code, 0, "{err}");
        if is_allowed {
            eventually(BAN_PROPAGATION_MAX, "every node responds again", all_respond);
        } else {
            eventually(BAN_PROPAGATION_MAX, "no node responds", || (count_responding(4, &servers) == 0).then_some(()));
        }
    }
}

/// After password spraying from an address, only extensions that were already registered from it can still authenticate
/// from there.
fn assert_password_spray_is_blocked(cluster: &Cluster, server: SocketAddr) {
    let guesser = RawClient::at(5);
    let source = guesser.local_addr().ip();
    let phone = Phone::new(source, "1006", &cluster.password("1006"), 440);
    assert_eq!(phone.register(server, 600), Some(200));
    for account in 1_007..1_017 {
        let account = account.to_string();
        assert_eq!(guesser.register(server, (&account, "123456")), 401);
    }
    wait_for_ban(cluster, &source.to_string(), true);
    for (account, status) in [("1005", 401), ("1006", 200)] {
        let password = cluster.password(account);
        let actual = guesser.register(server, (account, &password));
        assert_eq!(actual, status, "{account} with its password");
    }
}

/// An office's phones keep retrying their old passwords after a password change. This must not cause a ban, so the
/// first phone to get its new password can register.
fn assert_stale_passwords_cause_no_ban(cluster: &Cluster, server: SocketAddr) {
    let file = cluster.site_dir().join("office.csv");
    let name = file.display().to_string();
    for prefix in ["old", "new"] {
        let rows: String = (30_001..=30_020).map(|n| format!("{n},{prefix}-{n}\n")).collect();
        std::fs::write(&file, format!("extension,password\n{rows}")).expect("writable directory");
        let (code, _, err) = cluster.command(&["extension", "import", &name]);
        assert_eq!(code, 0, "{err}");
    }
    let office = RawClient::at(6);
    wait_for_site(cluster);
    for n in 30_001..30_020 {
        let (account, old) = (n.to_string(), format!("old-{n}"));
        assert_eq!(office.register(server, (&account, &old)), 401);
    }
    // Once this ban is listed, all nodes have also learnt of any earlier one.
    let guesser = RawClient::at(7);
    for n in 0..5 {
        let guess = format!("guess {n}");
        assert_eq!(guesser.register(server, ("1001", &guess)), 401);
    }
    wait_for_ban(cluster, &guesser.local_addr().ip().to_string(), true);
    wait_for_ban(cluster, &office.local_addr().ip().to_string(), false);
    assert_eq!(office.register(server, ("30020", "new-30020")), 200);
}

/// Every node has already decrypted and accepted the old password before the change, and must then stop accepting it.
#[test]
fn password_change_takes_effect_on_every_node() {
    let cluster = Cluster::start("basic.toml");
    let (file, client) = (cluster.site_dir().join("one.csv"), RawClient::at(1));
    for password in ["old-30001", "new-30001"] {
        let rows = format!("extension,password\n30001,{password}\n");
        std::fs::write(&file, rows).expect("writable directory");
        let (code, _, err) = cluster.command(&["extension", "import", &file.display().to_string()]);
        assert_eq!(code, 0, "{err}");
        wait_for_site(&cluster);
        for server in cluster.sip().iter().copied() {
            // The site version becomes visible slightly before its passwords.
            eventually(DEADLINE, "the node has the password", || {
                (client.register(server, ("30001", password)) == 200).then_some(())
            });
        }
    }
    for server in cluster.sip().iter().copied() {
        assert_eq!(client.register(server, ("30001", "old-30001")), 401);
    }
}

#[test]
fn retransmitted_register_gets_same_challenge_and_counts_once() {
    let cluster = Cluster::start("basic.toml");
    let (server, client) = (cluster.service(0), RawClient::at(1));
    let (uri, from) = (format!("sip:{}", server.ip()), format!("sip:1001@{}", server.ip()));
    let request = client.request("REGISTER", &uri, &from);
    // A source is logged after four unanswered challenges, but retransmissions must not count towards that.
    let challenges = [(); 4].map(|()| client.transact(server, &request));
    for _ in 0..4 {
        let other = format!("sip:1002@{}", server.ip());
        client.transact(server, &client.request("REGISTER", &uri, &other));
    }
    let logged = eventually(DEADLINE, "the unanswered challenges are logged", || {
        let mut lines = cluster.log(cluster.holder(server)).into_iter();
        lines.find(|line| line["fields"]["code"] == "SW0311")
    });
    assert_eq!(logged["fields"]["extension"], "1002");
    for challenged in &challenges {
        assert_eq!(challenged.bytes(), challenges[0].bytes());
    }
}

#[test]
fn digest_auth_resists_enumeration_replay_and_guessing() {
    let cluster = Cluster::start("basic.toml");
    let server = cluster.service(0);
    let (ip, client) = (server.ip(), RawClient::at(1));
    let phone = Phone::new("127.0.3.9".parse().expect("an address"), "1001", &cluster.password("1001"), 440);
    assert_eq!(phone.register(server, 600), Some(200));

    // 1003 exists, 1077 does not.
    for method in ["REGISTER", "INVITE", "OPTIONS", "SUBSCRIBE", "MESSAGE", "PUBLISH"] {
        for to in ["1002", "1077", "4008", "9123", "*11"] {
            let uri = if method == "REGISTER" { format!("sip:{ip}") } else { format!("sip:{to}@{ip}") };
            let statuses = ["1003", "1077"].map(|user| {
                let from = format!("sip:{user}@{ip}");
                let first = client.transact(server, &client.request(method, &uri, &from));
                let second = first.header("WWW-Authenticate").map(|_| {
                    let value = digest_response(&first, (method, &uri), (user, "guess"));
                    let retry = client.request(method, &uri, &from);
                    client.status(server, &retry.with("Authorization", value))
                });
                (first.status(), second)
            });
            assert_eq!(statuses[0], statuses[1], "{method} to {to}");
        }
    }
    let cdrs = cluster.command_list(&["cdr", "list"]);
    assert_eq!(cdrs.len(), 0, "unauthenticated calls leave no CDR: {cdrs:#?}");

    println!("a digest response is valid once, and cannot be replayed elsewhere");
    let password = cluster.password("1004");
    let (from, account) = (format!("sip:1004@{ip}"), ("1004", &*password));
    let other_server = cluster.sip().iter().copied();
    let mut other_server = other_server.filter(|&address| cluster.holder(address) != cluster.holder(server));
    let other_server = other_server.next().expect("three nodes share six addresses");
    let uri = format!("sip:7777@{ip}");
    // Like SIPp, use a digest URI without a user part.
    let server_uri = format!("sip:{ip}");
    for is_legacy in [false, true] {
        let first = client.transact(server, &client.request("INVITE", &uri, &from));
        let value = if is_legacy {
            legacy_digest_response(&first, ("INVITE", &server_uri), account)
        } else {
            digest_response(&first, ("INVITE", &server_uri), account)
        };
        let replay = |sender: &RawClient, to: SocketAddr, method: &str, number: &str| {
            let uri = format!("sip:{number}@{}", to.ip());
            let request = sender.request(method, &uri, &from);
            sender.status(to, &request.with("Authorization", value.clone()))
        };
        // An eavesdropper at another address replays the digest response first.
        assert_eq!(replay(&RawClient::at(2), server, "INVITE", "7777"), 401);
        assert_eq!(replay(&client, other_server, "INVITE", "7777"), 401);
        assert_eq!(replay(&client, server, "REGISTER", "7777"), 401);
        assert_eq!(replay(&client, server, "INVITE", "7777"), 404, "legacy: {is_legacy}");
        assert_eq!(replay(&client, server, "INVITE", "7777"), 401, "legacy: {is_legacy}");
        assert_eq!(replay(&client, server, "INVITE", "7778"), 401, "legacy: {is_legacy}");
    }

    println!("password guessing is throttled and logged; the real phone still registers");
    let guesser = RawClient::at(3);
    let login = |password: &str| guesser.register(server, ("1001", password));
    for n in 0..30 {
        assert_eq!(login(&format!("guess {n}")), 401);
    }
    assert_eq!(login(&cluster.password("1001")), 401, "already banned");
    assert_ban_is_cluster_wide(&cluster, &guesser, other_server);
    println!("a password spray is detected; registered phones at that address keep working");
    assert_password_spray_is_blocked(&cluster, server);
    println!("stale passwords do not count as guesses");
    assert_stale_passwords_cause_no_ban(&cluster, server);
    assert_eq!(phone.register(server, 600), Some(200));
    let api = cluster.api(cluster.holder(server));
    let failed = api.metric("strowger_logins_failed_total", &[]);
    assert!(failed.is_some_and(|failed| failed >= 31.0), "{failed:?}");
    let log_lines = || -> Vec<_> {
        let log = cluster.log(cluster.holder(server));
        let is_guesser_line = |line: &serde_json::Value| {
            let fields = &line["fields"];
            fields["code"] == "SW0310" && fields["source"] == "127.0.3.3"
        };
        log.into_iter().filter(is_guesser_line).collect()
    };
    let lines = eventually(DEADLINE, "the failed logins are aggregated in the log", || {
        Some(log_lines()).filter(|lines| {
            let counts = lines.iter().filter_map(|line| line["fields"]["count"].as_u64());
            counts.max().is_some_and(|count| count > 1)
        })
    });
    assert!(lines.len() < 12, "{lines:#?}");
    assert!(cluster.panics().is_empty(), "{:#?}", cluster.panics());
}

#[test]
fn carrier_calls_succeed_during_a_spoofed_invite_flood() {
    // With 200 port pairs, a 30-channel trunk has 50 slots for unacknowledged calls.
    let cluster =
        Cluster::sized_with_env(1, "forged.toml", |_| vec![("STROWGER__LISTEN__RTP".into(), "20000-20399".into())]);
    let server = cluster.service(0);
    let (spoofer, carrier) = (RawClient::at(50), RawClient::at(50));
    let uri = format!("sip:4008@{}", server.ip());
    let call = |client: &RawClient| client.request("INVITE", &uri, "sip:+4930123456@carrier.invalid");
    // Twenty calls a second would fill a hundred slots if each waited five seconds for its ACK.
    let flood_for_a_second = || {
        for _ in 0..20 {
            let sent = spoofer.socket.send_to(&call(&spoofer).bytes(), server);
            sent.expect("datagram sent");
            std::thread::sleep(Duration::from_millis(50));
        }
    };
    let is_detected = || {
        flood_for_a_second();
        let alarms = cluster.any_api().list("/v1/alarms")?;
        let mut codes = alarms.iter().map(|alarm| &alarm["code"]);
        codes.any(|code| code == "SW0653").then_some(())
    };
    eventually(DEADLINE, "the spoofed calls raise an alarm", is_detected);
    let statuses = [(); 6].map(|()| {
        flood_for_a_second();
        carrier.status(server, &call(&carrier))
    });
    assert_eq!(statuses, [200; 6]);
}

#[test]
fn withheld_caller_id_is_in_the_cdr_but_not_presented() {
    let cluster = Cluster::single("basic.toml");
    let server = cluster.service(0);
    let ip = server.ip();
    let address = "127.0.3.9".parse().expect("an address");
    let callee = Phone::new(address, "1002", &cluster.password("1002"), 440);
    assert_eq!(callee.register(server, 600), Some(200));
    let anonymous = "sip:anonymous@anonymous.invalid";
    let (uri, password) = (format!("sip:1002@{ip}"), cluster.password("1001"));
    let client = RawClient::at(1);
    let with_privacy =
        |request: Message| request.with("Privacy", "id").with("P-Preferred-Identity", format!("<sip:1001@{ip}>"));
    let first = with_privacy(client.request("INVITE", &uri, anonymous));
    let challenged = client.transact(server, &first);
    assert_eq!(challenged.status(), Some(401));
    let value = digest_response(&challenged, ("INVITE", &uri), ("1001", &password));
    let authenticated = with_privacy(client.request("INVITE", &uri, anonymous)).with("Authorization", value);
    let sent = client.socket.send_to(&authenticated.bytes(), server);
    sent.expect("datagram sent");
    let incoming = callee.incoming(0, DEADLINE).expect("the callee rings");
    let invite = String::from_utf8_lossy(&incoming.peer_message().bytes()).into_owned();
    assert!(!invite.contains("1001"), "{invite}");
    assert!(invite.contains("anonymous.invalid"), "{invite}");
    incoming.hang_up();
    incoming.wait(DEADLINE, |view| view.phase == Phase::Ended).expect("the call ends");
    eventually(DEADLINE, "the CDR has the number", || {
        let records = cluster.any_api().cdrs()?;
        records.iter().any(|row| row["from"] == "1001").then_some(())
    });
}
