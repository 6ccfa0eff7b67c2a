//! AMI as seen by a client: access control, limits, attended transfers and failover.

mod applications;
mod asterisk;
mod call_control;
mod client;
mod dialplan;
mod features;
mod headers;
mod queue_log_and_hep;

use std::cell::Cell;
use std::io::Write;
use std::net::{IpAddr, SocketAddr, TcpStream};
use std::process::Command;

use serde_json::{Value, json};
use strowger_tests::api::Api;
use strowger_tests::binaries::{repository, run};
use strowger_tests::cluster::Cluster;
use strowger_tests::phone::{Call, Phone};
use strowger_tests::poll::{DEADLINE, eventually};

use self::client::{Client, LIBRARIES, Message};

const CALLER: &str = "+4940555777";

#[test]
fn ami_enforces_scopes_and_controls_calls() {
    let cluster = start();
    let phones = Phones::of(&cluster);
    let mut admin = Client::login(follower_address(&cluster), cluster.token());
    check_scopes(&cluster, &phones, &mut admin);
    check_attended_transfers(&phones, &mut admin);
    admin.fails("Originate Channel=Local/1002@from-internal/n Exten=1001 Timeout=1", "Originate failed");
    admin.ok("QueueAdd Queue=other Interface=Agent/ann");
    admin.event("QueueMemberAdded queue=other");
    admin.ok("QueueRemove Queue=other Interface=SIP/1001");
    admin.event("QueueMemberRemoved queue=other");
    admin.fails("Reload", "Invalid/unknown command: Reload");
    admin.fails("Filter Operation=Add Filter=(", "did not compile");
    admin.fails(&format!("Ping Padding={}", "x".repeat(16_400)), "exceeds 16384 bytes");
    assert!(admin.is_disconnected());
    check_logins(&cluster);
    assert!(cluster.panics().is_empty());
}

fn check_scopes(cluster: &Cluster, phones: &Phones, admin: &mut Client) {
    let host = cluster.service(0).ip();
    let api = cluster.api(cluster.holder(cluster.service(0)));
    let login = |spec: Value| login_as(&api, host, &spec);
    let (mut reader, _) = login(json!({"role": "reader", "name": "board"}));
    let (mut acme, _) = login(json!({"role": "supervisor", "client": "acme", "name": "acme"}));
    let (mut zeta, token) = login(json!({"role": "supervisor", "client": "zeta", "name": "zeta"}));
    let (mut agent, _) = login(json!({"role": "agent", "agent": "ann"}));
    acme.ok("Filter Operation=Add Filter=Event:.(Newchannel|Hangup|QueueCallerJoin).*[[:cntrl:]]Context:.from-trunk");
    acme.ok("Events EventMask=call");
    agent.ok("QueueAdd Queue=main Interface=PJSIP/1001");
    let call = phones.carrier.call(phones.server, "4000");
    let dial = phones.answer(admin, "1001");
    let channel = &dial["channel"];
    agent.event("AgentConnect");
    let recording = admin.event("VarSet variable=MIXMONITOR_FILENAME")["value"].clone();
    admin.event(&format!("Newexten application=MixMonitor appdata={recording}"));
    eventually(DEADLINE, "the id names a recording", || api.download(&format!("/v1/recordings/{recording}")).ok());
    let id = admin.event("VarSet variable=STROWGER_CALL")["value"].clone();
    for (state, expected) in [(1, "paused"), (0, "on")] {
        admin.ok(&format!("MixMonitorMute Channel={channel} Direction=both State={state}"));
        eventually(DEADLINE, expected, || {
            api.list("/v1/calls")?.into_iter().find(|call| call["id"] == id.as_str() && call["recording"] == expected)
        });
    }
    agent.ok(&format!("Setvar Channel={channel} Variable=__PIN Value=1234"));
    agent.fails(&format!("Setvar Channel={channel} Variable=verstat Value=passed"), "reserved");
    agent.fails("QueueStatus", "Permission denied");
    reader.event("VarSet variable=PIN value=**** calleridnum=****5777");
    reader.fails(&format!("Hangup Channel={channel}"), "Permission denied");
    zeta.fails(&format!("Hangup Channel={channel}"), "No such channel");
    acme.fails("Originate Channel=PJSIP/3002 Application=ChanSpy Data=PJSIP/1001,q", "Permission denied");
    assert!(zeta.list("Status").is_empty());
    assert_eq!(zeta.list("QueueStatus").len(), 1);
    agent.ok(&format!("Hangup Channel={}", dial["destchannel"]));
    assert!(call.ended(DEADLINE).is_some());
    reader.event("AgentComplete reason=agent");
    assert!(!format!("{:?}", reader.log).contains(CALLER));
    acme.event("Hangup");
    let events: Vec<&str> = acme.log.iter().filter_map(|message| message.get("event").map(String::as_str)).collect();
    assert_eq!(events, ["FullyBooted", "SuccessfulAuth", "Newchannel", "Hangup"]);
    assert!(api.with_token(&token).download("/v1/queue-log").expect("permitted").is_empty());
    api.delete(&format!("/v1/tokens/{}", token.split_once('.').expect("an id").0)).expect("a response");
    assert!(zeta.is_disconnected());
    assert!(!format!("{:?}", zeta.log).contains("PJSIP"), "{:?}", zeta.log);
    admin.event("Hangup");
    admin.event("Hangup");
}

/// Logs in with a new token, and returns the client and the token.
fn login_as(api: &Api, host: IpAddr, spec: &Value) -> (Client, String) {
    let token = api.post("/v1/tokens", spec).expect("a response").json["token"].as_str().expect("a token").to_owned();
    eventually(DEADLINE, "the token is applied", || api.with_token(&token).list("/v1/calls"));
    (Client::login(host, &token), token)
}

/// Runs two attended transfers: one with the AMI `Atxfer` action, and one from the phone, with a second call and REFER.
fn check_attended_transfers(phones: &Phones, admin: &mut Client) {
    for channels in [3, 4] {
        admin.take_log();
        let call = phones.carrier.call(phones.server, "4000");
        assert!(call.answered(DEADLINE));
        let dial = phones.answer(admin, "1001");
        let first = phones.desks[0].calls().pop().expect("a call");
        if channels == 3 {
            admin.ok(&format!("Atxfer Channel={} Exten=1002#", dial["destchannel"]));
            admin.event("Hold channel=PJSIP/1001");
            phones.wait_for_ringing("1002").answer();
            admin.event("DialEnd channel=PJSIP/1001 dialstatus=ANSWER");
        } else {
            let second = phones.desks[0].call(phones.server, "1002");
            phones.answer(admin, "1002");
            assert!(second.answered(DEADLINE));
            assert_eq!(first.refer_replacing(&second), Some(202));
            assert!(second.ended(DEADLINE).is_some());
        }
        first.hang_up();
        admin.event("AttendedTransfer origtransfererchannel=PJSIP/1001 transfereechannel=PJSIP/carrier transfertargetchannel=PJSIP/1002");
        admin.event("AgentComplete reason=transfer");
        admin.event(&format!("BridgeEnter channel=PJSIP/1002 linkedid={}", dial["linkedid"]));
        call.hang_up();
        for _ in 0..channels {
            let id = admin.event("Newchannel")["uniqueid"].clone();
            admin.event(&format!("Hangup uniqueid={id}"));
        }
    }
}

fn check_logins(cluster: &Cluster) {
    let host = cluster.service(0).ip();
    let script = format!(
        "printf 'Action: Login\\nSecret: {}\\n\\nAction: Logoff\\n\\n' | timeout 30 openssl s_client -quiet -connect {host}:5039",
        cluster.token()
    );
    let (_, output, errors) = run(Command::new("sh").arg("-c").arg(script));
    assert!(output.starts_with("Asterisk Call Manager/11.0.0\r\nResponse: Success"), "{output}{errors}");
    for attempt in 0..11 {
        let mut client = Client::connect(host);
        client.fails("Status", "Permission denied");
        client.fails(
            "Login Secret=token_1.wrong",
            if attempt < 10 { "Authentication failed" } else { "too many failed logins" },
        );
        assert!(client.is_disconnected());
    }
    Client::login(host, cluster.token());
}

#[test]
#[ignore = "make test-long PART=scenarios"]
fn slow_reader_is_disconnected() {
    let cluster = start();
    let mut other = Client::login(cluster.service(0).ip(), cluster.token());
    let mut slow = TcpStream::connect((cluster.service(0).ip(), 5038)).expect("it listens");
    slow.set_write_timeout(Some(DEADLINE)).expect("a socket");
    write!(slow, "Action: Login\r\nSecret: {}\r\n\r\n", cluster.token()).expect("connected");
    let requests = "Action: ListCommands\r\n\r\n".repeat(1_000);
    let error = std::iter::repeat_with(|| slow.write_all(requests.as_bytes())).find_map(Result::err);
    assert_ne!(error.map(|error| error.kind()), Some(std::io::ErrorKind::WouldBlock));
    other.ok("Ping");
}

#[test]
fn reconnecting_clients_find_the_same_channels() {
    install_libraries();
    let mut cluster = start();
    let phones = Phones::of(&cluster);
    let mut clients = LIBRARIES.map(|library| Client::library(library, phones.server.ip(), cluster.token()));
    clients[0].ok("QueueAdd Queue=main Interface=PJSIP/1001");
    let talking = phones.carrier.call(phones.server, "4000");
    phones.answer(&mut clients[0], "1001");
    let waiting = phones.carrier.call(phones.server, "4000");
    assert!(talking.answered(DEADLINE) && waiting.answered(DEADLINE));
    let ids = |client: &mut Client| -> Vec<[String; 3]> {
        client
            .list("CoreShowChannels")
            .iter()
            .map(|channel| ["channel", "uniqueid", "linkedid"].map(|name| channel[name].clone()))
            .collect()
    };
    let before = ids(&mut clients[0]);
    assert_eq!(before.len(), 3);
    let holder = cluster.holder(phones.server);
    cluster.kill(holder);
    for client in &mut clients {
        client.event("FullyBooted");
        assert_eq!(ids(client), before);
    }
    waiting.hang_up();
    clients[0].event("QueueCallerAbandon");
    talking.hang_up();
    for client in &mut clients {
        for [channel, id, linked] in &before {
            client.event(&format!("Hangup channel={channel} uniqueid={id} linkedid={linked}"));
        }
    }
}

fn start() -> Cluster {
    let ports = [("AMI", "5038"), ("AMI_TLS", "5039")];
    Cluster::start_with_env("ami.toml", |_| {
        ports.map(|(key, port)| (format!("STROWGER__LISTEN__{key}"), port.to_owned())).to_vec()
    })
}

/// A service address held by a Raft follower, which applies log entries later than the leader.
fn follower_address(cluster: &Cluster) -> IpAddr {
    cluster.sip().iter().rfind(|address| cluster.holder(**address) != cluster.leader()).expect("three nodes").ip()
}

/// Installs the client libraries and returns their directory. The first call needs network access, which a running
/// cluster's namespace lacks.
fn install_libraries() -> String {
    let (code, directory, errors) = run(Command::new(repository().join("packaging/setup.sh")).arg("ami"));
    assert_eq!(code, 0, "{errors}");
    directory
}

struct Phones {
    server: SocketAddr,
    carrier: Phone,
    desks: [Phone; 2],
    /// How many of each phone's calls have already been handled.
    handled: [Cell<usize>; 3],
}

impl Phones {
    fn of(cluster: &Cluster) -> Self {
        let mut phones = Self {
            server: cluster.service(0),
            carrier: Phone::at(([127, 0, 0, 50], 5070).into(), CALLER, "", 440),
            desks: [(81_u8, "1001"), (82, "1002")]
                .map(|(host, user)| Phone::new([127, 0, 0, host].into(), user, &cluster.password(user), 620)),
            handled: Default::default(),
        };
        phones.register(cluster.service(0));
        phones
    }

    fn register(&mut self, server: SocketAddr) {
        self.server = server;
        for desk in &self.desks {
            assert_eq!(desk.register(server, 600), Some(200));
        }
    }

    fn wait_for_ringing(&self, endpoint: &str) -> Call {
        let index = self.desks.iter().position(|desk| desk.user() == endpoint).unwrap_or(2);
        let (phone, seen) = (self.desks.get(index).unwrap_or(&self.carrier), &self.handled[index]);
        let call = eventually(DEADLINE, "it rings", || {
            phone.calls().into_iter().skip(seen.get()).find(|call| call.view().incoming)
        });
        seen.set(phone.calls().len());
        call
    }

    /// Answers the ringing phone, waits until the call is bridged, and returns the `DialEnd` event.
    fn answer(&self, client: &mut Client, endpoint: &str) -> Message {
        let call = self.wait_for_ringing(endpoint);
        client.event(&format!("Newstate channel=PJSIP/{endpoint} channelstate=5"));
        call.answer();
        client.event("BridgeEnter bridgenumchannels=2");
        client.event(&format!("DialEnd destchannel=PJSIP/{endpoint} dialstatus=ANSWER"))
    }
}
