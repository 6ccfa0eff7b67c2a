//! Unauthenticated callers, password guessing, digest replay and withheld caller ID.

use std::cell::Cell;
use std::collections::BTreeSet;
use std::net::{SocketAddr, UdpSocket};
use std::time::{Duration, Instant};

use strowger_tests::api::Api;
use strowger_tests::cluster::Cluster;
use strowger_tests::phone::message::{Algorithm, Message, authorization, description};
use strowger_tests::phone::{Phase, Phone};
use strowger_tests::poll::{DEADLINE, eventually};

const RESEND: Duration = Duration::from_millis(500);
/// A ban, or its removal, reaches all nodes within this time.
const TOLD_MAX: Duration = Duration::from_secs(1);
/// A node on the same host responds within this time.
const ANSWER: Duration = Duration::from_millis(200);

/// A raw SIP client with its own source address.
struct Writer {
    socket: UdpSocket,
    serial: Cell<u32>,
}

impl Writer {
    fn at(last: u8) -> Self {
        let socket = UdpSocket::bind(SocketAddr::from(([127, 0, 3, last], 0))).expect("a local address");
        let tick = Some(Duration::from_millis(20));
        socket.set_read_timeout(tick).expect("timeout set");
        Self { socket, serial: Cell::new(0) }
    }

    fn local(&self) -> SocketAddr {
        self.socket.local_addr().expect("bound")
    }

    /// A request with `from` (a URI) in its From header.
    fn request(&self, method: &str, uri: &str, from: &str) -> Message {
        self.serial.set(self.serial.get() + 1);
        let (local, unique) = (self.local(), self.serial.get());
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
            return request.with_sdp(description(local.ip(), 40_000, "sendrecv", 1));
        }
        request
    }

    /// Sends a request and returns the final response, acknowledging it if the request is an INVITE.
    fn ask(&self, server: SocketAddr, request: &Message) -> Message {
        let until = Instant::now() + DEADLINE;
        let (call_id, mut sent) = (request.call_id(), None::<Instant>);
        let mut buffer = [0; 65_536];
        while Instant::now() < until {
            if sent.is_none_or(|at| at.elapsed() > RESEND) {
                let all = self.socket.send_to(&request.bytes(), server);
                all.expect("datagram sent");
                sent = Some(Instant::now());
            }
            let Ok((length, _)) = self.socket.recv_from(&mut buffer) else {
                continue;
            };
            let answer = Message::parse(&buffer[..length]);
            let Some(answer) = answer.filter(|answer| answer.call_id() == call_id) else {
                continue;
            };
            if answer.status().is_some_and(|status| status >= 200) {
                self.acknowledge(server, request, &answer);
                return answer;
            }
        }
        panic!("no response to {}", request.start);
    }

    fn status(&self, server: SocketAddr, request: &Message) -> u16 {
        self.ask(server, request).status().unwrap_or_default()
    }

    /// Registers as an extension with digest authentication. Returns the final status.
    fn log_in(&self, server: SocketAddr, account: (&str, &str)) -> u16 {
        let uri = format!("sip:{}", server.ip());
        let from = format!("sip:{}@{}", account.0, server.ip());
        let first = self.ask(server, &self.request("REGISTER", &uri, &from));
        let value = answer_to(&first, ("REGISTER", &uri), account);
        let again = self.request("REGISTER", &uri, &from);
        self.status(server, &again.with("Authorization", value))
    }

    fn acknowledge(&self, server: SocketAddr, request: &Message, answer: &Message) {
        let Some(uri) = request.start.strip_prefix("INVITE ") else {
            return;
        };
        let header = |name: &str| request.header(name).unwrap_or_default().to_owned();
        let ack = Message::new(format!("ACK {uri}"))
            .with("Via", header("Via"))
            .with("Max-Forwards", "70")
            .with("From", header("From"))
            .with("To", answer.header("To").unwrap_or_default())
            .with("Call-ID", header("Call-ID"))
            .with("CSeq", "1 ACK");
        let all = self.socket.send_to(&ack.bytes(), server);
        all.expect("datagram sent");
    }
}

/// The Authorization header value for the challenge in `challenged`.
fn answer_to(challenged: &Message, request: (&str, &str), account: (&str, &str)) -> String {
    let challenge = challenged.header("WWW-Authenticate").expect("a challenge");
    authorization(challenge, &[Algorithm::Md5], request, account).expect("an MD5 challenge")
}

/// Like [`digest_response`], but without `qop` (RFC 2069).
fn plain_answer_to(challenged: &Message, request: (&str, &str), account: (&str, &str)) -> String {
    let challenge = challenged.header("WWW-Authenticate").expect("a challenge");
    let challenge = challenge.replace("qop=", "old=");
    authorization(&challenge, &[Algorithm::Md5], request, account).expect("an MD5 challenge")
}

/// Waits until every node lists the ban of a source, or none does.
fn wait_listed(cluster: &Cluster, source: &str, is_listed: bool) {
    let what = format!("all nodes report {source} as banned={is_listed}");
    eventually(TOLD_MAX, &what, || {
        let apis = cluster.apis();
        let agree = apis.iter().all(|api| {
            let bans = api.list("/v1/bans");
            bans.is_some_and(|bans| bans.iter().any(|ban| ban["source"] == source) == is_listed)
        });
        agree.then_some(())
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
fn answering(last: u8, servers: &[SocketAddr]) -> usize {
    // Use a fresh port, so that late responses are not counted.
    let writer = Writer::at(last);
    for server in servers {
        let uri = format!("sip:{}", server.ip());
        let request = writer.request("OPTIONS", &uri, "sip:writer@elsewhere.invalid");
        let sent = writer.socket.send_to(&request.bytes(), server);
        sent.expect("datagram sent");
    }
    let (until, mut heard) = (Instant::now() + ANSWER, BTreeSet::new());
    let mut buffer = [0; 65_536];
    while heard.len() < servers.len() && Instant::now() < until {
        let answer = writer.socket.recv_from(&mut buffer);
        heard.extend(answer.ok().map(|(_, server)| server));
    }
    heard.len()
}

/// A source that guessed passwords on one node is blocked on the others until the ban is lifted. A manually banned
/// source gets no response from any node.
fn is_held_back_everywhere(cluster: &Cluster, guesser: &Writer, elsewhere: SocketAddr) {
    let (source, password) = (guesser.local().ip().to_string(), cluster.password("1001"));
    wait_listed(cluster, &source, true);
    let account = ("1001", &*password);
    assert_eq!(guesser.log_in(elsewhere, account), 401, "even with the correct password");
    let listed = cluster.command_list(&["ban", "list"]);
    let own = listed.iter().find(|ban| ban["source"] == *source);
    assert_eq!(own.and_then(|ban| ban["hold"].as_str()), Some("account"));
    let (code, _, err) = cluster.command(&["ban", "lift", &source]);
    assert_eq!(code, 0, "{err}");
    wait_listed(cluster, &source, false);
    assert_eq!(guesser.log_in(elsewhere, account), 200);

    let one_each = [1, 2, 3].map(|node| {
        let mut all = cluster.sip().iter().copied();
        let own = all.find(|address| cluster.holder(*address) == node);
        own.expect("every node holds an address")
    });
    let all_answer = || (answering(4, &one_each) == one_each.len()).then_some(());
    eventually(DEADLINE, "every node responds", all_answer);
    for (verb, is_heard) in [("add", false), ("lift", true)] {
        let (code, _, err) = cluster.command(&["ban", verb, "127.0.3.4"]);
        assert_eq!(code, 0, "{err}");
        if is_heard {
            eventually(TOLD_MAX, "every node responds again", all_answer);
        } else {
            eventually(TOLD_MAX, "no node responds", || (answering(4, &one_each) == 0).then_some(()));
        }
    }
}

/// After a password spray, only extensions already registered from that address can authenticate there.
fn tries_all_accounts(cluster: &Cluster, server: SocketAddr) {
    let guesser = Writer::at(5);
    let at = guesser.local().ip();
    let phone = Phone::new(at, "1006", &cluster.password("1006"), 440);
    assert_eq!(phone.register(server, 600), Some(200));
    for account in 1_007..1_017 {
        let account = account.to_string();
        assert_eq!(guesser.log_in(server, (&account, "123456")), 401);
    }
    wait_listed(cluster, &at.to_string(), true);
    for (account, status) in [("1005", 401), ("1006", 200)] {
        let password = cluster.password(account);
        let said = guesser.log_in(server, (account, &password));
        assert_eq!(said, status, "{account} with its password");
    }
}

/// An office's phones keep retrying their old passwords after a change. That bans nothing, and the first phone with its
/// new password registers.
fn tries_old_passwords(cluster: &Cluster, server: SocketAddr) {
    let file = cluster.site_folder().join("office.csv");
    let name = file.display().to_string();
    for word in ["old", "new"] {
        let rows: String = (30_001..=30_020).map(|n| format!("{n},{word}-{n}\n")).collect();
        std::fs::write(&file, format!("extension,password\n{rows}")).expect("writable directory");
        let (code, _, err) = cluster.command(&["extension", "import", &name]);
        assert_eq!(code, 0, "{err}");
    }
    let office = Writer::at(6);
    wait_for_site(cluster);
    for n in 30_001..30_020 {
        let (account, old) = (n.to_string(), format!("old-{n}"));
        assert_eq!(office.log_in(server, (&account, &old)), 401);
    }
    // Once this ban is listed, all nodes have also learnt of any earlier one.
    let guesser = Writer::at(7);
    for n in 0..5 {
        let guess = format!("guess {n}");
        assert_eq!(guesser.log_in(server, ("1001", &guess)), 401);
    }
    wait_listed(cluster, &guesser.local().ip().to_string(), true);
    wait_listed(cluster, &office.local().ip().to_string(), false);
    assert_eq!(office.log_in(server, ("30020", "new-30020")), 200);
}

/// Each node has already decrypted the old password, and must stop accepting it.
#[test]
fn changed_password_holds_at_nodes_that_knew_the_old_one() {
    let cluster = Cluster::start("basic.toml");
    let (file, writer) = (cluster.site_folder().join("one.csv"), Writer::at(1));
    for word in ["old-30001", "new-30001"] {
        let rows = format!("extension,password\n30001,{word}\n");
        std::fs::write(&file, rows).expect("writable directory");
        let (code, _, err) = cluster.command(&["extension", "import", &file.display().to_string()]);
        assert_eq!(code, 0, "{err}");
        wait_for_site(&cluster);
        for server in cluster.sip().iter().copied() {
            // The site version becomes visible slightly before its passwords.
            eventually(DEADLINE, "the node has the password", || {
                (writer.log_in(server, ("30001", word)) == 200).then_some(())
            });
        }
    }
    for server in cluster.sip().iter().copied() {
        assert_eq!(writer.log_in(server, ("30001", "old-30001")), 401);
    }
}

#[test]
fn repeated_register_gets_the_same_challenge_and_counts_once() {
    let cluster = Cluster::start("basic.toml");
    let (server, writer) = (cluster.service(0), Writer::at(1));
    let (uri, from) = (format!("sip:{}", server.ip()), format!("sip:1001@{}", server.ip()));
    let request = writer.request("REGISTER", &uri, &from);
    // Four unanswered challenges are logged, but retransmissions do not count.
    let challenges = [(); 4].map(|()| writer.ask(server, &request));
    for _ in 0..4 {
        let other = format!("sip:1002@{}", server.ip());
        writer.ask(server, &writer.request("REGISTER", &uri, &other));
    }
    let told = eventually(DEADLINE, "the unanswered challenges are logged", || {
        let mut lines = cluster.log(cluster.holder(server)).into_iter();
        lines.find(|line| line["fields"]["code"] == "SW0311")
    });
    assert_eq!(told["fields"]["extension"], "1002");
    for challenged in &challenges {
        assert_eq!(challenged.bytes(), challenges[0].bytes());
    }
}

#[test]
fn accounts_stay_secret_and_digest_answers_count_once() {
    let cluster = Cluster::start("basic.toml");
    let server = cluster.service(0);
    let (ip, writer) = (server.ip(), Writer::at(1));
    let phone = Phone::new("127.0.3.9".parse().expect("an address"), "1001", &cluster.password("1001"), 440);
    assert_eq!(phone.register(server, 600), Some(200));

    // 1003 exists, 1077 does not.
    for method in ["REGISTER", "INVITE", "OPTIONS", "SUBSCRIBE", "MESSAGE", "PUBLISH"] {
        for to in ["1002", "1077", "4008", "9123", "*11"] {
            let uri = if method == "REGISTER" { format!("sip:{ip}") } else { format!("sip:{to}@{ip}") };
            let said = ["1003", "1077"].map(|user| {
                let from = format!("sip:{user}@{ip}");
                let first = writer.ask(server, &writer.request(method, &uri, &from));
                let second = first.header("WWW-Authenticate").map(|_| {
                    let value = answer_to(&first, (method, &uri), (user, "guess"));
                    let again = writer.request(method, &uri, &from);
                    writer.status(server, &again.with("Authorization", value))
                });
                (first.status(), second)
            });
            assert_eq!(said[0], said[1], "{method} to {to}");
        }
    }
    let refused = cluster.command_list(&["cdr", "list"]);
    assert_eq!(refused.len(), 0, "unauthenticated calls leave no CDR: {refused:#?}");

    println!("a digest response is valid once, and cannot be replayed elsewhere");
    let password = cluster.password("1004");
    let (from, account) = (format!("sip:1004@{ip}"), ("1004", &*password));
    let elsewhere = cluster.sip().iter().copied();
    let mut elsewhere = elsewhere.filter(|&address| cluster.holder(address) != cluster.holder(server));
    let elsewhere = elsewhere.next().expect("three nodes share six addresses");
    let uri = format!("sip:7777@{ip}");
    // Like SIPp, use a digest URI without a user part.
    let alone = format!("sip:{ip}");
    for old in [false, true] {
        let first = writer.ask(server, &writer.request("INVITE", &uri, &from));
        let value = if old {
            plain_answer_to(&first, ("INVITE", &alone), account)
        } else {
            answer_to(&first, ("INVITE", &alone), account)
        };
        let sent_again = |by: &Writer, to: SocketAddr, method: &str, number: &str| {
            let uri = format!("sip:{number}@{}", to.ip());
            let request = by.request(method, &uri, &from);
            by.status(to, &request.with("Authorization", value.clone()))
        };
        // An eavesdropper at another address replays the digest response first.
        assert_eq!(sent_again(&Writer::at(2), server, "INVITE", "7777"), 401);
        assert_eq!(sent_again(&writer, elsewhere, "INVITE", "7777"), 401);
        assert_eq!(sent_again(&writer, server, "REGISTER", "7777"), 401);
        assert_eq!(sent_again(&writer, server, "INVITE", "7777"), 404, "legacy: {old}");
        assert_eq!(sent_again(&writer, server, "INVITE", "7777"), 401, "legacy: {old}");
        assert_eq!(sent_again(&writer, server, "INVITE", "7778"), 401, "legacy: {old}");
    }

    println!("password guessing is throttled and logged; the real phone still registers");
    let guesser = Writer::at(3);
    let login = |word: &str| guesser.log_in(server, ("1001", word));
    for n in 0..30 {
        assert_eq!(login(&format!("guess {n}")), 401);
    }
    assert_eq!(login(&cluster.password("1001")), 401, "already banned");
    is_held_back_everywhere(&cluster, &guesser, elsewhere);
    println!("a password spray is detected; registered phones at that address keep working");
    tries_all_accounts(&cluster, server);
    println!("stale passwords do not count as guesses");
    tries_old_passwords(&cluster, server);
    assert_eq!(phone.register(server, 600), Some(200));
    let api = cluster.api(cluster.holder(server));
    let failed = api.metric("strowger_logins_failed_total", &[]);
    assert!(failed.is_some_and(|failed| failed >= 31.0), "{failed:?}");
    let told = || -> Vec<_> {
        let log = cluster.log(cluster.holder(server));
        let about = |line: &serde_json::Value| {
            let fields = &line["fields"];
            fields["code"] == "SW0310" && fields["source"] == "127.0.3.3"
        };
        log.into_iter().filter(about).collect()
    };
    let lines = eventually(DEADLINE, "the failed logins are aggregated in the log", || {
        Some(told()).filter(|lines| {
            let counts = lines.iter().filter_map(|line| line["fields"]["count"].as_u64());
            counts.max().is_some_and(|most| most > 1)
        })
    });
    assert!(lines.len() < 12, "{lines:#?}");
    assert!(cluster.panics().is_empty(), "{:#?}", cluster.panics());
}

#[test]
fn carrier_gets_through_among_calls_forged_in_its_name() {
    // With 200 port pairs, a 30-channel trunk has 50 slots for unacknowledged calls.
    let cluster = Cluster::sized_in(1, "forged.toml", |_| vec![("STROWGER__LISTEN__RTP".into(), "20000-20399".into())]);
    let server = cluster.service(0);
    let (forger, carrier) = (Writer::at(50), Writer::at(50));
    let uri = format!("sip:4008@{}", server.ip());
    let call = |writer: &Writer| writer.request("INVITE", &uri, "sip:+4930123456@carrier.invalid");
    // Twenty calls a second would fill a hundred slots if each waited five seconds for its ACK.
    let forge_for_a_second = || {
        for _ in 0..20 {
            let sent = forger.socket.send_to(&call(&forger).bytes(), server);
            sent.expect("datagram sent");
            std::thread::sleep(Duration::from_millis(50));
        }
    };
    let is_doubted = || {
        forge_for_a_second();
        let alarms = cluster.any_api().list("/v1/alarms")?;
        let mut codes = alarms.iter().map(|alarm| &alarm["code"]);
        codes.any(|code| code == "SW0653").then_some(())
    };
    eventually(DEADLINE, "the spoofed calls raise an alarm", is_doubted);
    let statuses = [(); 6].map(|()| {
        forge_for_a_second();
        carrier.status(server, &call(&carrier))
    });
    assert_eq!(statuses, [200; 6]);
}

#[test]
fn hidden_number_is_recorded_and_shown_to_no_phone() {
    let cluster = Cluster::single("basic.toml");
    let server = cluster.service(0);
    let ip = server.ip();
    let address = "127.0.3.9".parse().expect("an address");
    let callee = Phone::new(address, "1002", &cluster.password("1002"), 440);
    assert_eq!(callee.register(server, 600), Some(200));
    let anonymous = "sip:anonymous@anonymous.invalid";
    let (uri, password) = (format!("sip:1002@{ip}"), cluster.password("1001"));
    let writer = Writer::at(1);
    let hidden =
        |request: Message| request.with("Privacy", "id").with("P-Preferred-Identity", format!("<sip:1001@{ip}>"));
    let first = hidden(writer.request("INVITE", &uri, anonymous));
    let challenged = writer.ask(server, &first);
    assert_eq!(challenged.status(), Some(401));
    let value = answer_to(&challenged, ("INVITE", &uri), ("1001", &password));
    let again = hidden(writer.request("INVITE", &uri, anonymous)).with("Authorization", value);
    let all = writer.socket.send_to(&again.bytes(), server);
    all.expect("datagram sent");
    let rung = callee.incoming(0, DEADLINE).expect("the callee rings");
    let seen = String::from_utf8_lossy(&rung.peer_message().bytes()).into_owned();
    assert!(!seen.contains("1001"), "{seen}");
    assert!(seen.contains("anonymous.invalid"), "{seen}");
    rung.hang_up();
    rung.wait(DEADLINE, |view| view.phase == Phase::Ended).expect("the call ends");
    eventually(DEADLINE, "the CDR has the number", || {
        let records = cluster.any_api().cdrs()?;
        records.iter().any(|row| row["from"] == "1001").then_some(())
    });
}
