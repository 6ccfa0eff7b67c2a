//! Day-two operations: generating a site from another PBX's extensions, importing 200 phones from CSV, renumbering
//! hosts, and CDR search and export.

use std::net::IpAddr;
use std::time::Duration;

use serde_json::Value;
use strowger_tests::api::Api;
use strowger_tests::cluster::Cluster;
use strowger_tests::daemon::verb;
use strowger_tests::phone::{Phone, Policy};
use strowger_tests::poll::{DEADLINE, eventually};
use strowger_tests::terminal::Terminal;

/// An extension from `sites/freepbx.csv` and its password.
const ANNA: (&str, &str) = ("201", "00112233445566778899aabbccddeeff");

fn phone(cluster: &Cluster, address: IpAddr, user: &str) -> Phone {
    let phone = Phone::new(address, user, &cluster.password(user), 440);
    assert_eq!(phone.register(cluster.service(0), 60), Some(200));
    phone
}

fn registers(cluster: &Cluster, phone: &Phone) {
    eventually(DEADLINE, "the phone registers with its old password", || {
        (phone.register(cluster.service(0), 60) == Some(200)).then_some(())
    });
}

/// Runs `site new` interactively. An empty answer accepts the default.
fn answer_questions(cluster: &Cluster, file: &str) {
    let mut command = cluster.client();
    command.args(["site", "new", file]);
    let mut terminal = Terminal::start(&command, 24, 100);
    for (question, answer) in [
        ("Company name", ""),
        ("SIP domain", "no domain"),
        ("invalid domain", ""),
        ("Country", "DE"),
        ("Extensions", "1001-1010"),
        ("Main DID", "030 555010"),
        ("Queue", "sales"),
        ("Service level formula", "answered"),
        ("SIP server", ""),
        ("Service addresses", ""),
    ] {
        let asked = terminal.wait(DEADLINE, |text| text.contains(question));
        assert!(asked.is_some(), "{question}: {}", terminal.text());
        terminal.send(&format!("{answer}\r"));
    }
    assert_eq!(terminal.ended(DEADLINE), Some(0), "{}", terminal.text());
    let (code, out, err) = cluster.command(&["site", "check", file]);
    assert_eq!(code, 0, "{out}{err}");
    assert!(out.contains("030555010 routes to queue sales"), "{out}");
}

/// Adds 200 extensions to the site and imports a phone for each from a CSV file in German Excel format.
fn add_two_hundred_phones(cluster: &Cluster, site: &str) {
    let text = std::fs::read_to_string(site).expect("written");
    let more = "\n[[extension]]\nrange = \"1001-1200\"\n\n\
                [provisioning]\nnetworks = [\"127.0.0.64/26\"]\n";
    std::fs::write(site, text + more).expect("writable");
    let (code, out, err) = cluster.command(&["site", "apply", site]);
    assert_eq!(code, 0, "{out}{err}");
    let phones = (1_001..=1_200).map(|number| format!("00156500{number};{number};yealink-t4x;Platz {number}\r\n"));
    let table = cluster.site_folder().join("phones.csv");
    let rows = phones.collect::<String>();
    let text = format!("\u{feff}mac;extension;model;label\r\n{rows}");
    std::fs::write(&table, text).expect("writable directory");
    let table = table.display().to_string();
    for counts in ["200 added, 0 changed, 0", "0 added, 0 changed, 200"] {
        let (code, out, err) = cluster.command(&["phone", "import", &table]);
        assert_eq!(code, 0, "{out}{err}");
        assert!(out.starts_with(counts), "{out}");
    }
    eventually(DEADLINE, "every node lists the phones", || {
        let mut all = cluster.apis().into_iter();
        let knows = all.all(|api| api.list("/v1/phones").is_some_and(|list| list.len() == 200));
        knows.then_some(())
    });
}

/// Changes every host's IP address while the cluster is down, using the same `move` command on each node.
fn move_all_machines(cluster: &mut Cluster) {
    let new = |node: u64| format!("127.0.0.{}", 10 + node);
    let pairs = [1, 2, 3].map(|node| format!("127.0.0.{node}={}", new(node)));
    let pairs = pairs.each_ref().map(String::as_str);
    for node in 1..=3 {
        cluster.kill(node);
    }
    for node in 1..=3 {
        let file = cluster.dir().join(format!("n{node}/node.toml"));
        let (code, out, err) = verb("move", &file, &pairs);
        assert_eq!(code, 0, "{err}");
        assert!(out.contains(&format!("address={}", new(node))), "{out}");
    }
    cluster.restart_all_with(&[]);
    let api = Api::new(&format!("http://{}:8080", new(2)), cluster.token());
    eventually(DEADLINE, "all nodes are up at their new addresses", || {
        let nodes = api.list("/v1/nodes")?;
        let is_there = |node: u64| {
            let there = |one: &Value| one["state"] == "up" && one["address"] == new(node).as_str();
            nodes.iter().any(there)
        };
        (1..=3).all(is_there).then_some(())
    });
}

#[test]
fn a_new_site_is_accepted_as_it_stands() {
    let mut cluster = Cluster::start("basic.toml");
    let folder = tempfile::tempdir().expect("temp dir");
    let path = |name: &str| folder.path().join(name).display().to_string();
    answer_questions(&cluster, &path("asked.toml"));
    let file = path("site.toml");
    let export = cluster.site_folder().join("freepbx.csv");
    let export = export.display().to_string();
    let flags = [
        "--extensions-file",
        &export,
        "--country",
        "CN",
        "--number",
        "01062345678",
        "--queue",
        "main",
        "--trunk",
        "192.0.2.50",
    ];
    let (code, out, err) = cluster.command(&[&["site", "new", &file], &flags[..]].concat());
    assert_eq!(code, 0, "{out}{err}");
    let (code, out, err) = cluster.command(&["site", "check", &file]);
    println!("{out}");
    assert_eq!(code, 0, "{out}{err}");
    assert!(out.contains("01062345678 routes to queue main"), "{out}");
    let (code, out, err) = cluster.command(&["site", "apply", &file]);
    assert_eq!(code, 0, "{out}{err}");
    let anna = Phone::new(IpAddr::from([127, 0, 0, 67]), ANNA.0, ANNA.1, 440);
    registers(&cluster, &anna);
    add_two_hundred_phones(&cluster, &file);

    let text = std::fs::read_to_string(&file).expect("written");
    let text = text.replace("ring_s", "rings").replace("channels = 30", "channels = 0");
    std::fs::write(&file, text).expect("writable");
    let (code, _, err) = cluster.command(&["site", "check", &file]);
    println!("{err}");
    assert_eq!((code, err.lines().count()), (5, 2), "{err}");

    move_all_machines(&mut cluster);
    registers(&cluster, &anna);
    assert!(cluster.panics().is_empty(), "{:#?}", cluster.panics());
}

#[test]
fn an_old_call_is_found_and_exported() {
    let cluster = Cluster::single("basic.toml");
    let address = "127.0.0.67".parse().expect("an address");
    let (a, b) = (phone(&cluster, address, "1001"), phone(&cluster, address, "1002"));
    b.set_policy(Policy::Answer { after: Duration::ZERO, talk: None });
    for _ in 0..3 {
        let call = a.call(cluster.service(0), "1002");
        assert!(call.answered(DEADLINE));
        call.hang_up();
    }
    let list = |words: &[&str]| cluster.command_list(&[&["cdr", "list"], words].concat());
    let all = eventually(DEADLINE, "three records", || Some(list(&[])).filter(|records| records.len() == 3));
    let cursor = |at: usize| all[at]["cursor"].as_str().unwrap_or_default().to_owned();
    assert!(cursor(0) > cursor(1), "newest first");
    assert_eq!(list(&["--last", "1"]), all[..1]);
    assert_eq!(list(&["--before", &cursor(0)]), all[1..]);
    assert_eq!(list(&["--after", &cursor(1)]), all[..1]);
    let oldest_first: Vec<_> = all.iter().rev().cloned().collect();
    assert_eq!(list(&["--after", ""]), oldest_first);
    assert_eq!(list(&["--number", "1002", "--from", "10m"]).len(), 3);
    assert!(list(&["--to", "10m"]).is_empty() && list(&["--gave-up"]).is_empty());

    let folder = tempfile::tempdir().expect("temp dir");
    let file = folder.path().join("calls.csv").display().to_string();
    let (code, out, err) = cluster.command(&["cdr", "export", &file, "--agent", "nobody"]);
    assert_eq!(code, 3, "unknown agent: {out}{err}");
    let (code, out, err) = cluster.command(&["cdr", "export", &file, "--gave-up"]);
    assert_eq!(code, 0, "{out}{err}");
    assert!(out.starts_with("exported 0 calls"), "{out}");
    let (code, out, err) = cluster.command(&["cdr", "export", &file]);
    assert_eq!(code, 0, "{out}{err}");
    let text = std::fs::read_to_string(&file).expect("written");
    assert_eq!(text.lines().count(), 4, "{text}");
}

#[test]
fn every_trunk_preset_gives_a_valid_site() {
    let node = strowger_tests::single::Single::found("");
    let run = |words: &[&str]| strowger_tests::programs::run(node.client(words).current_dir(node.home()));
    std::fs::write(node.home().join("carrier.secret"), "a long password").expect("writable");
    let new =
        ["site", "new", "--force", "--country", "DE", "--number", "+4930123450", "--address", "127.0.0.1", "--trunk"];
    for (preset, expected) in [
        ("twilio:acme", "sip:acme.pstn.twilio.com"),
        ("telnyx:acme1", "user = \"acme1\""),
        ("telekom:+4930123450:5511", "login = \"5511\""),
        ("telekom-companyflex:+49199296:5511", "sip:5511.primary.companyflex.de"),
        ("sipgate:1234567t0", "e164-no-plus"),
        ("e1-gateway:192.0.2.7", "192.0.2.7/32"),
    ] {
        assert_eq!(run(&[&new[..], &[preset]].concat()).0, 0, "{preset}");
        let text = std::fs::read_to_string(node.home().join("site.toml")).expect("written");
        assert!(text.contains(expected) && text.contains("not tested"), "{text}");
        let (code, out, err) = run(&["site", "check", "site.toml"]);
        assert_eq!(code, 0, "{preset}: {out}{err}");
    }
    let (code, _, err) = run(&[&new[..], &["twilio"]].concat());
    assert!(code == 2 && err.contains("twilio:NAME"), "{err}");
}
