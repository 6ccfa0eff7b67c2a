//! Phones that reconnect as soon as their connection closes are not refused after a node crash.

use std::io::{Read, Write};
use std::net::{SocketAddr, TcpStream};
use std::time::Duration;

use strowger_tests::cluster::Cluster;
use strowger_tests::latency;
use strowger_tests::phone::{Phase, Phone};
use strowger_tests::poll::{DEADLINE, eventually};
use strowger_tests::softphone::{SoftphoneConfig, Softphones};

use crate::trunk::carrier_interop::wait_for_output;

/// Opens a TCP connection, and waits for the response to a CRLF keepalive.
fn connect(service: SocketAddr) -> TcpStream {
    let mut stream = TcpStream::connect(service).expect("the connection is accepted");
    stream.set_read_timeout(Some(DEADLINE)).expect("a TCP socket");
    stream.write_all(b"\r\n\r\n").expect("the connection is open");
    stream.read_exact(&mut [0; 2]).expect("a pong");
    stream
}

#[test]
fn immediate_reconnect_reaches_new_address_holder() {
    let mut cluster = Cluster::start("basic.toml");
    let service = cluster.service(0);
    let table_count = || {
        let listed = std::process::Command::new("nft").args(["list", "tables"]).output().ok()?;
        listed.status.success().then(|| String::from_utf8_lossy(&listed.stdout).matches("strowger_").count())
    };
    if table_count().is_none() {
        strowger_tests::prerequisite::missing("root, for nftables");
        return;
    }
    eventually(DEADLINE, "each node has its table", || table_count().filter(|count| *count == 3));
    let mut stream = connect(service);
    cluster.kill(cluster.holder(service));
    assert_eq!(stream.read(&mut [0]).ok(), Some(0));
    // The killed node's listener may still complete a handshake and then reset it, so only a refused connection counts
    // as a failure.
    for _ in 0..20 {
        TcpStream::connect_timeout(&service, DEADLINE)
            .map(drop)
            .or_else(|error| match error.kind() {
                std::io::ErrorKind::ConnectionReset => Ok(()),
                _ => Err(error),
            })
            .expect("no attempt is refused");
    }
    cluster.stop();
    assert_eq!(table_count(), Some(1), "a clean stop removes the table");
}

#[test]
#[ignore = "make test-long PART=interop"]
fn linphone_over_tls_rings_within_five_seconds_of_a_crash() {
    let Some(softphones) = Softphones::install() else {
        return;
    };
    let mut cluster = Cluster::start("basic.toml");
    let (service, ca_file) = (cluster.service(0), cluster.dir().join("n1/data/ca.pem"));
    let linphone = softphones.linphone(&SoftphoneConfig {
        address: [127, 0, 0, 82].into(),
        server: service.ip(),
        user: "1002",
        password: &cluster.password("1002"),
        tone_hz: 620,
        ca_file: Some(&ca_file),
    });
    wait_for_output(&cluster, "extension trace 1002", "SIP/2.0 200");
    let caller = Phone::new([127, 0, 0, 65].into(), "1001", &cluster.password("1001"), 440);
    let killed_at = cluster.kill(cluster.holder(service));
    let mut call = caller.call(service, "1002");
    eventually(DEADLINE, "Linphone rings", || {
        if call.ended(Duration::ZERO).is_some() {
            call = caller.call(service, "1002");
        }
        linphone.phases().contains(&Phase::Ringing).then_some(())
    });
    latency::record("Linphone rings after kill -9", killed_at.elapsed(), Duration::from_secs(5));
}
