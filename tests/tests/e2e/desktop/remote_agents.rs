//! Remote agents who connect through the public DNS name: certificates issued by certbot and Pebble, and calls to a
//! browser behind NAT, with coturn as the TURN server.

use std::fs;
use std::net::IpAddr;
use std::time::Duration;

use serde_json::{Value, json};
use strowger_tests::baresip::{Account, Baresip};
use strowger_tests::binaries;
use strowger_tests::browser::{self, Browser};
use strowger_tests::clock::FakeClock;
use strowger_tests::cluster::Cluster;
use strowger_tests::netns_host::NetnsHost;
use strowger_tests::phone::Phone;
use strowger_tests::poll::{DEADLINE, eventually};

use crate::desktop::shift::wait_for_two_way_audio;
use crate::operations::http_proxy::{Server, apply, enter_namespace, run_ok, self_signed, shell};

const WEB: &str = "\n[web]\nname = \"pbx.example.com\"\n";

/// Starts the Pebble ACME server and its test DNS server, and writes Pebble's root certificate to `root.pem`.
fn start_pebble(cluster: &Cluster) -> [Server; 2] {
    let dir = cluster.site_dir();
    self_signed(&dir, "acme", "IP:127.0.0.1");
    let config = json!({"pebble": {
        "listenAddress": "127.0.0.1:14000", "managementListenAddress": "127.0.0.1:15000",
        "certificate": "acme.pem", "privateKey": "acme.key", "httpPort": 80, "tlsPort": 5001,
    }});
    fs::write(dir.join("pebble.json"), config.to_string()).expect("writable");
    let dns = "pebble-challtestsrv -defaultIPv6 '' -http01 '' -https01 '' -tlsalpn01 ''";
    let acme = "env PEBBLE_VA_NOSLEEP=1 PEBBLE_WFE_NONCEREJECT=0 pebble -config pebble.json -dnsserver 127.0.0.1:8053";
    let servers = [Server::start(&dir, dns, "127.0.0.1:8055"), Server::start(&dir, acme, "127.0.0.1:15000")];
    run_ok(&mut shell(&dir, "curl -sSf --cacert acme.pem https://127.0.0.1:15000/roots/0 -o root.pem"));
    servers
}

/// Runs certbot and returns the issued certificate.
fn certbot(cluster: &Cluster, arguments: &str) -> String {
    let script = format!(
        "certbot {arguments} -n --server https://127.0.0.1:14000/dir --config-dir le --work-dir le --logs-dir le"
    );
    let mut command = shell(&cluster.site_dir(), &script);
    command.envs(cluster.client().get_envs().filter_map(|(name, value)| Some((name, value?))));
    command.env("HOOK", binaries::repository().join("packaging/dist/certbot-deploy-hook"));
    run_ok(command.env("REQUESTS_CA_BUNDLE", "acme.pem"));
    fs::read_to_string(cluster.site_dir().join("le/live/pbx.example.com/cert.pem")).expect("issued")
}

fn await_certificate_served(cluster: &Cluster, certificate: &str) {
    for service in cluster.sip() {
        for port in [443, 5443] {
            let script = format!(
                "timeout 10 openssl s_client -connect {}:{port} -servername pbx.example.com </dev/null",
                service.ip()
            );
            eventually(DEADLINE, &script, || {
                let (_, out, _) = binaries::run(&mut shell(&cluster.site_dir(), &script));
                out.contains(certificate).then_some(())
            });
        }
    }
}

/// Checks that the API is reachable by clients that trust either the public CA or the cluster's, and that the softphone
/// is configured with the public name.
fn assert_clients_connect(cluster: &Cluster) {
    let dir = cluster.site_dir();
    let (_, token, _) = cluster.command(&["token", "create", "--role", "agent", "--agent", "a1"]);
    let script = "curl -sSf --cacert root.pem --resolve pbx.example.com:443:127.0.0.2 -X POST \
        --oauth2-bearer $TOKEN https://pbx.example.com/v1/desk/phone";
    let phone: Value = eventually(DEADLINE, "the softphone's settings", || {
        serde_json::from_str(&binaries::run(shell(&dir, script).env("TOKEN", token.trim())).1).ok()
    });
    assert_eq!(phone["servers"], json!(["wss://pbx.example.com:5443"]));
    let ca = cluster.node_file(1).with_file_name("data").join("ca.pem");
    run_ok(shell(&dir, "curl -sSf --cacert $CA https://127.0.0.2/health/live").env("CA", ca));
}

fn assert_bad_uploads_are_refused(cluster: &Cluster) {
    for (certificate, key, error) in [
        ("acme.pem", "acme.key", "does not cover pbx.example.com"),
        ("le/live/pbx.example.com/cert.pem", "acme.key", "does not match"),
        ("acme.key", "acme.pem", "no PEM certificate"),
    ] {
        let (code, _, err) = binaries::run(cluster.client().current_dir(cluster.site_dir()).args([
            "certificate",
            "install",
            certificate,
            key,
        ]));
        assert!(code != 0 && err.contains(error), "{err}");
    }
}

#[test]
fn public_and_node_certificates_rotate_during_a_call() {
    if !enter_namespace() {
        return;
    }
    let mut clock = None;
    let mut cluster =
        Cluster::start_with_env("basic.toml", |dir| clock.insert(FakeClock::real(dir)).environment().to_vec());
    let applied = apply(&cluster, WEB);
    assert_eq!(applied.0, 0, "{applied:?}");
    let _pebble = start_pebble(&cluster);
    let first = certbot(
        &cluster,
        "certonly --standalone -d pbx.example.com --deploy-hook \"$HOOK\" --agree-tos -m ops@example.com --no-eff-email",
    );
    await_certificate_served(&cluster, &first);
    assert_clients_connect(&cluster);
    assert_bad_uploads_are_refused(&cluster);

    let phone = |host: u8, user: &str| Phone::new(IpAddr::from([127, 0, 0, host]), user, &cluster.password(user), 440);
    let (caller, callee) = (phone(85, "1001"), phone(86, "1002"));
    assert_eq!(callee.register(cluster.service(0), 600), Some(200));
    let call = caller.call(cluster.service(0), "1002");
    let answered = callee.incoming(0, DEADLINE).expect("the callee rings");
    answered.answer();
    assert!(call.answered(DEADLINE));

    cluster.kill(3);
    let second = certbot(&cluster, "renew --force-renewal --no-random-sleep-on-renew");
    assert_ne!(first, second);
    await_certificate_served(&cluster, &second);

    // Makes the follower's key due for rotation by the time node 3 reconnects.
    let follower = 3 - cluster.leader();
    clock.expect("created during startup").jump(cluster.pid(follower), 1);
    cluster.restart(3);
    eventually(DEADLINE, "the node certificate rotates", || {
        cluster.log(follower).into_iter().find(|line| line.to_string().contains("rotated the node certificate"))
    });
    eventually(DEADLINE, "node 3 holds an address", || {
        cluster.sip().iter().copied().find(|service| cluster.holder(*service) == 3)
    });
    await_certificate_served(&cluster, &second);
    assert!(answered.view().ended.is_none());
    call.hang_up();
    answered.ended(DEADLINE).expect("the BYE arrives");

    assert_eq!(apply(&cluster, &WEB.replace("pbx", "other")).0, 0);
    let has_alarm = || cluster.command(&["alarm", "list"]).1.contains("SW0735");
    eventually(DEADLINE, "the name is not covered", || has_alarm().then_some(()));
    assert_eq!(cluster.command(&["certificate", "remove"]).0, 0);
    eventually(DEADLINE, "the alarm clears", || (!has_alarm()).then_some(()));
}

/// A shell script that simulates the company's router, with port forwards for six service addresses, and the source NAT
/// of the agent's home router.
const ROUTERS: &str = r#"
    for address in 203.0.113.5 198.51.100.7 198.51.100.9; do ip address add $address/32 dev lo; done
    sysctl -qw net.ipv4.conf.all.route_localnet=1
    nft 'add table r; add chain r forwards
        add chain r pre { type nat hook prerouting priority -100; ip daddr 203.0.113.5 jump forwards; }
        add chain r out { type nat hook output priority -100; ip daddr 203.0.113.5 jump forwards; }
        add chain r home { type nat hook input priority 100; ip saddr 10.7.0.0/16 snat to 198.51.100.7 random; }'
    printf '%s\n' "$FORWARDS" | sed -nE '
        s/.*TCP ([0-9]+) → ([0-9.:]+), for.*/add rule r forwards tcp dport \1 dnat to \2/p
        s/.*UDP ([0-9-]+) → ([0-9.]+), the same.*/add rule r forwards udp dport \1 dnat to \2/p' | nft -f -
    printf '#!/bin/sh\nexec %s --no-proxy-server --host-resolver-rules="MAP pbx.example.com 203.0.113.5" "$@"' "$BROWSER" >browser
    chmod +x browser"#;

/// Calls an agent whose browser is behind NAT and can reach only the port forwards that `site check` prints.
fn call_agent_behind_nat(blocks_udp: bool) {
    let Some(chromium) = browser::install() else {
        return;
    };
    run_ok(std::process::Command::new(binaries::repository().join("packaging/setup.sh")).arg("turn"));
    if !enter_namespace() {
        return;
    }
    let mut cluster = Cluster::start("basic.toml");
    let dir = cluster.site_dir();
    fs::write(dir.join("turn.secret"), "s3cret").expect("writable");
    let turn = "[[turn]]\nname = 'relay'\nurls = ['turn:198.51.100.9?transport=tcp']\nsecret_file = 'turn.secret'";
    let applied =
        apply(&cluster, &format!("{WEB}[public]\naddress = '203.0.113.5'\n{}", if blocks_udp { turn } else { "" }));
    assert_eq!(applied.0, 0, "{applied:?}");
    let forwards = run_ok(cluster.client().args(["site", "check"]).arg(dir.join("extended.toml")));
    run_ok(shell(&dir, ROUTERS).env("FORWARDS", forwards).env("BROWSER", chromium));
    let coturn = "turnserver -n -L 198.51.100.9 -E 198.51.100.9 -r test --use-auth-secret --static-auth-secret s3cret \
        --denied-peer-ip 0.0.0.0-255.255.255.255 --allowed-peer-ip 203.0.113.5 \
        --no-cli --no-tls --no-dtls -l stdout --pidfile turn.pid --db turn.db";
    let _coturn = Server::start(&dir, coturn, "198.51.100.9:3478");
    let home = NetnsHost::behind_nat(IpAddr::from([198, 51, 100, 7])).expect("a namespace");
    let mut page = home.enter(|| {
        binaries::ip("address add 127.0.0.1/8 dev lo").expect("for DevTools");
        if blocks_udp {
            run_ok(&mut shell(
                &dir,
                "nft 'add table f; add chain f out { type filter hook output priority 0; ip protocol udp drop; }'",
            ));
        }
        Browser::start(&dir.join("browser"), (1366, 700))
    });
    let mut phone = Baresip::start(&Account {
        address: "127.0.0.67".parse().expect("an address"),
        port: 0,
        server: Some(cluster.service(0)),
        user: "1002",
        password: &cluster.password("1002"),
        transport: "udp",
        tone_hz: 440,
        auto_answer: false,
    });
    assert!(phone.wait_registered(DEADLINE), "{}", phone.log());
    let (_, token, _) = cluster.command(&["token", "create", "--role", "agent", "--agent", "a1"]);
    page.open(&format!("https://pbx.example.com/agent#token={}", token.trim()));
    page.wait_for_text(DEADLINE, "Signed out");
    crate::desktop::shift::start_softphone(&mut page);
    eventually(DEADLINE, "the softphone registers", || {
        cluster.any_api().list("/v1/registrations").filter(|all| all.len() == 2)
    });
    phone.dial(&format!("sip:1001@{}", cluster.service(0).ip()));
    page.wait_for_text(DEADLINE, "Ringing");
    page.shortcut("Enter");
    page.wait_for_text(DEADLINE, "On call");
    wait_for_two_way_audio(&mut page, &phone);

    // This node owns the call and serves the page's address.
    cluster.kill(cluster.holder(cluster.service(0)));
    wait_for_two_way_audio(&mut page, &phone);
    eventually(DEADLINE, "the agent hangs up", || {
        page.shortcut("x");
        phone.wait_for("CALL_CLOSED", Duration::from_secs(3)).then_some(())
    });
}

#[test]
#[ignore = "make test-long PART=browser"]
fn call_to_agent_behind_nat_survives_failover() {
    call_agent_behind_nat(false);
}

#[test]
#[ignore = "make test-long PART=browser"]
fn agent_with_udp_blocked_connects_through_turn() {
    call_agent_behind_nat(true);
}
