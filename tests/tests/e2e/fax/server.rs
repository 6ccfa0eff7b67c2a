//! Fax termination: negotiation, retries, delivery and node failure.

mod asterisk;
pub mod gateway;
mod modem;
pub mod pages;

use std::fs;
use std::sync::mpsc::Receiver;

use serde_json::{Value, json};
use strowger_tests::cluster::{Cluster, node_number};
use strowger_tests::poll::{DEADLINE, eventually};

use self::gateway::Gateway;
use self::gateway::Media::{Audio, T38};
use crate::voicemail::mailboxes::mail_server;

/// Starts a cluster with one trunk to each address from 127.0.0.51 to 127.0.0.59. A trunk's dial prefix is the last
/// octet of its address.
fn start(nodes: u8, library: &str) -> (Cluster, Receiver<Vec<String>>) {
    let mut mail = None;
    let cluster = Cluster::sized_with_env(nodes, "fax.toml", |directory| {
        let mut site = fs::read_to_string(directory.join("fax.toml")).expect("the site");
        for host in 51..=59 {
            site += &format!(
                "[[trunk]]\nname = 'g{host}'\ndestinations = ['sip:127.0.0.{host}']\nsources = ['127.0.0.{host}/32']\n\
                 auth = 'ip'\nchannels = 20\nqualify_s = 0\n[[route]]\nprefix = '{host}'\nstrip = 2\ntrunk = 'g{host}'\n"
            );
        }
        fs::write(directory.join("fax.toml"), site).expect("written");
        let (server, emails) = mail_server();
        mail = Some(emails);
        let variables = [
            ("STROWGER__MAIL__SERVER", server.as_str()),
            ("STROWGER__MAIL__FROM", "pbx@example.com"),
            ("STROWGER_SPANDSP", library),
        ];
        variables.map(|(name, value)| (name.to_owned(), value.to_owned())).into()
    });
    fs::write(cluster.dir().join("fax.tiff"), pages::tiff(&document())).expect("written");
    (cluster, mail.expect("prepared"))
}

fn document() -> Vec<Vec<u8>> {
    pages::bitmaps(1, 50)
}

/// Runs `strowger fax send`, and returns its exit code and JSON output.
fn send(cluster: &Cluster, number: &str, options: &[&str]) -> (i32, Value) {
    let file = cluster.dir().join("fax.tiff").display().to_string();
    let (code, output, stderr) =
        cluster.command(&[&["fax", "send", number, &file, "--output", "json"], options].concat());
    (code, serde_json::from_str(&output).unwrap_or(json!(stderr)))
}

fn outcome(fax: &Value) -> Value {
    json!([fax["state"], fax["attempts"], fax["transport"]])
}

/// Waits for `count` inbound faxes and asserts that each contains `bitmaps`. Returns their transports, sorted.
fn verify_received_faxes(cluster: &Cluster, count: usize, bitmaps: &[Vec<u8>]) -> Vec<String> {
    let faxes = eventually(2 * DEADLINE, "all faxes are stored", || {
        let mut faxes = cluster.any_api().list("/v1/faxes")?;
        faxes.retain(|fax| fax["direction"] == "in");
        (faxes.len() >= count).then_some(faxes)
    });
    let file = cluster.dir().join("saved.pdf").display().to_string();
    let check = |fax: &Value| {
        assert_eq!(fax["state"], "received", "{fax}");
        assert_eq!(cluster.command(&["fax", "save", fax["id"].as_str().expect("an id"), &file]).0, 0);
        assert!(pages::from_pdf(&fs::read(&file).expect("saved")) == bitmaps, "{fax}");
        let last_page = format!("{}/preview?page={}", fax["pdf"].as_str().expect("a path"), bitmaps.len());
        assert!(cluster.any_api().download(&last_page).expect("a preview").starts_with(b"\x89PNG"));
        fax["transport"].as_str().expect("a transport").to_owned()
    };
    let mut transports: Vec<String> = faxes.iter().map(check).collect();
    transports.sort();
    transports
}

#[test]
fn faxes_are_delivered_under_every_t38_negotiation() {
    let (cluster, emails) = start(1, "libspandsp.so.2");
    let tiff = &pages::tiff(&document());
    let inbound = [
        ("session refresh during T.38", "4900", Audio, false, vec![(7, T38), (9, T38)], &[200, 200, 200][..], true),
        ("T.38 in the first INVITE", "4900", T38, false, vec![], &[200], true),
        ("their 488, then a refresh", "4900", Audio, true, vec![(9, Audio)], &[200, 200], false),
        ("our 488", "4901", Audio, false, vec![(1, T38)], &[200, 488], false),
        ("return to audio", "4900", T38, true, vec![(2, Audio)], &[200, 200], false),
    ];
    std::thread::scope(|scope| {
        for (host, (case, number, first, rejects_t38, reinvites, statuses, t38)) in (51..).zip(inbound) {
            let mut gateway = Gateway::new(host, cluster.service(0));
            (gateway.rejects_t38, gateway.reinvites) = (rejects_t38, reinvites);
            scope.spawn(move || {
                let report = gateway.send(number, first, tiff).report().expect("a report");
                let responses: Vec<u16> = gateway.responses.iter().filter_map(|response| response.status()).collect();
                assert_eq!((&responses[..], report.error, report.t38), (statuses, None, t38), "{case}");
                let sdp =
                    &gateway.responses.iter().rfind(|response| response.status() == Some(200)).expect("answered").body;
                let is_audio =
                    ["c=IN IP4", "m=audio", "a=rtpmap:0 PCMU/8000", "a=sendrecv"].iter().all(|line| sdp.contains(line));
                assert_eq!(is_audio, !t38, "{case}: {sdp}");
            });
        }
        for (host, rejects_t38) in [(56, false), (57, true)] {
            let mut gateway = Gateway::new(host, cluster.service(0));
            gateway.rejects_t38 = rejects_t38;
            scope.spawn(move || {
                assert_eq!(gateway.reject(486).user("From"), "4900");
                let mut modem = gateway.receive();
                assert_eq!(modem.report().map(|report| (report.error, report.t38)), Ok((None, !rejects_t38)));
                assert!(pages::from_pdf(&modem.pdf().expect("a PDF")) == document());
            });
        }
        let mut gateway = Gateway::new(58, cluster.service(0));
        scope.spawn(move || {
            gateway.reject(404);
            gateway.send("1001", T38, tiff);
            assert_eq!(gateway.responses[0].status(), Some(488), "a phone does not accept T.38");
        });
        let (code, fax) = send(&cluster, "580305550100", &["--line", "office", "--wait"]);
        assert_eq!((code, outcome(&fax)), (1, json!(["failed", 1, null])), "{fax}");
        assert_eq!(send(&cluster, "560305550100", &["--line", "office"]).0, 0);
        let (code, fax) = send(&cluster, "570305550100", &["--line", "office", "--wait"]);
        assert_eq!((code, outcome(&fax)), (0, json!(["sent", 2, "g711"])), "{fax}");
    });
    assert_eq!(verify_received_faxes(&cluster, 5, &document()), ["g711", "g711", "g711", "t38", "t38"]);
    let waiting = cluster.any_api().list("/v1/interactions?channel=fax&queue=main&state=waiting");
    assert_eq!(waiting.map(|faxes| faxes.len()), Some(4));
    let email = emails.recv_timeout(2 * DEADLINE).expect("an e-mail");
    for line in ["Subject: Fax, 1 page, from +49305550100", "Content-Type: application/pdf"] {
        assert!(email.iter().any(|actual| actual == line), "{email:#?}");
    }
    assert!(cluster.panics().is_empty(), "{:#?}", cluster.panics());
}

#[test]
fn missing_library_is_reported_by_send_and_doctor() {
    let (cluster, _) = start(1, "/nonexistent/libspandsp.so.2");
    let (code, error) = send(&cluster, "510305550100", &["--line", "office"]);
    assert!(code == 1 && error.to_string().contains("SW0840"), "{code}: {error}");
    eventually(2 * DEADLINE, "doctor names the package", || {
        let (_, output, _) = cluster.command(&["doctor", "--output", "csv"]);
        output
            .lines()
            .any(|line| line.starts_with("fax,wrong") && line.contains("apt install libspandsp2"))
            .then_some(())
    });
}

#[test]
#[ignore = "make test-long PART=scenarios"]
fn fax_is_retried_or_marked_unknown_when_its_node_dies() {
    let (mut cluster, _) = start(3, "libspandsp.so.2");
    for (host, line, expected) in
        [(51, "office", json!(["sent", 2, "t38"])), (52, "audio", json!(["unknown", 1, null]))]
    {
        let mut gateway = Gateway::new(host, cluster.service(0));
        let calls = expected[1].as_u64().expect("attempts");
        let far_end = std::thread::spawn(move || {
            (0..calls).map(|_| gateway.receive().report().expect("a report").pages).sum::<u32>()
        });
        let (_, fax) = send(&cluster, &format!("{host}0305550100"), &["--line", line]);
        let owner = eventually(2 * DEADLINE, "the call is answered", || {
            let calls = cluster.any_api().list("/v1/calls")?;
            node_number(&calls.iter().find(|call| call["state"] == "announcing")?["node"])
        });
        cluster.kill(owner);
        eventually(2 * DEADLINE, "the fax has its final state", || {
            let faxes = cluster.any_api().list("/v1/faxes")?;
            faxes.iter().any(|row| row["id"] == fax["id"] && outcome(row) == expected).then_some(())
        });
        assert_eq!(u64::from(far_end.join().expect("every call is ended")), calls - 1);
        cluster.restart(owner);
    }
}
