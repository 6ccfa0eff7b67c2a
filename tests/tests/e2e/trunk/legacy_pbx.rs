//! Migration from a legacy PBX (Asterisk) with twenty phones, following `docs/operators/legacy-pbx.md`. The
//! configuration is read from that page.

use std::net::{IpAddr, SocketAddr};
use std::time::{Duration, Instant};

use strowger_tests::asterisk::Asterisk;
use strowger_tests::cluster::Cluster;
use strowger_tests::phone::{Call, Phase, Phone, Policy};
use strowger_tests::poll::{DEADLINE, eventually};
use strowger_tests::programs;
use strowger_tests::unpacked::Unpacked;

use crate::failover::reinvite::hears;

const AT_ONCE: Policy = Policy::Answer { after: Duration::ZERO, talk: None };
/// Maps the documented addresses to those of the test.
const PLACES: [(&str, &str); 5] = [
    ("192.0.2.21", "127.0.0.1"),
    ("192.0.2.22", "127.0.0.2"),
    ("192.0.2.23", "127.0.0.3"),
    ("192.0.2.50", "127.0.0.50"),
    ("192.0.2.5", "127.0.0.40"),
];
const OLD: &str = "127.0.0.40";

/// The legacy PBX's original `internal` context.
const INTERNAL: &str = "[internal]
exten => _1XXX,1,Dial(PJSIP/${EXTEN},20)
exten => 4000,1,Answer()
 same => n,Queue(sales)
exten => _0X.,1,Dial(PJSIP/${EXTEN}@line)
";
/// The legacy PBX's phones and carrier trunk.
const ENDPOINTS: &str = "[udp]
type = transport
protocol = udp
bind = 127.0.0.40:5060

[any](!)
type = endpoint
context = strowger-first
disallow = all
allow = alaw,ulaw
direct_media = no

[line](any)
aors = line

[line]
type = aor
contact = sip:127.0.0.50:5060

[line]
type = identify
endpoint = line
match = 127.0.0.50
";
const QUEUES: &str = "[sales]
strategy = linear
member => PJSIP/1006
member => PJSIP/1007
";

/// The documentation page, with its addresses substituted.
struct Page(String);

impl Page {
    fn read() -> Self {
        let path = programs::repository().join("docs/operators/legacy-pbx.md");
        let mut text = std::fs::read_to_string(path).expect("readable page");
        for (there, here) in PLACES {
            text = text.replace(there, here);
        }
        Self(text)
    }

    fn block(&self, kind: &str, number: usize) -> &str {
        let begin = format!("\n```{kind}\n");
        let rest = self.0.split(&begin).nth(number + 1);
        let block = rest.and_then(|rest| rest.split("```").next());
        block.unwrap_or_else(|| panic!("the page has no {kind} block {number}"))
    }
}

/// The site file as edited during the migration.
struct SiteFile<'c> {
    cluster: &'c Cluster,
    text: String,
}

impl SiteFile<'_> {
    fn add(&mut self, block: &str) {
        self.text += "\n";
        self.text += block;
    }

    /// Applies a `diff` block.
    fn change(&mut self, block: &str) {
        for part in block.split("\n\n") {
            let side = |other: char| {
                let lines = part.lines().filter(|line| !line.starts_with(other));
                let lines = lines.filter_map(|line| line.get(1..));
                lines.collect::<Vec<_>>().join("\n")
            };
            let (before, after) = (side('+'), side('-'));
            assert!(self.text.contains(&before), "the site has no {before:?}");
            self.text = self.text.replace(&before, &after);
        }
    }

    fn apply(&self) {
        let path = self.cluster.site_folder().join("beside.toml");
        std::fs::write(&path, &self.text).expect("writable directory");
        self.command(&["site", "apply", &path.display().to_string()]);
    }

    fn command(&self, words: &[&str]) {
        let began = Instant::now();
        let (code, out, err) = self.cluster.command(words);
        assert_eq!(code, 0, "{words:?}: {out}{err}");
        let [first, second, ..] = words else { return };
        println!("$ strowger {first} {second}   ({} ms)", began.elapsed().as_millis());
    }
}

fn without_comments(text: &str) -> String {
    let line = |line: &str| format!("{}\n", line.split("  #").next().unwrap_or_default().trim_end());
    text.lines().map(line).collect()
}

/// Each phone sends a distinct tone.
fn tone_of(number: u32) -> u32 {
    300 + 40 * (number % 100)
}

fn phone(number: u32, password: &str, server: SocketAddr) -> Phone {
    let address = IpAddr::from([127, 0, 0, 60]);
    let phone = Phone::new(address, &number.to_string(), password, tone_of(number));
    assert_eq!(phone.register(server, 600), Some(200), "{number} registers");
    phone.set_policy(AT_ONCE);
    phone
}

/// Both legs of a call, with the tone that each sends.
struct Talk {
    ends: [(Call, u32); 2],
}

impl Talk {
    /// `from` calls `number`, and one of `phones` answers.
    fn begin(from: &Phone, server: SocketAddr, number: &str, phones: &[&Phone]) -> Self {
        let before: Vec<usize> = phones.iter().map(|phone| phone.calls().len()).collect();
        let call = from.call(server, number);
        assert!(call.answered(DEADLINE), "{number}: {:?}", call.view());
        let taken = eventually(DEADLINE, "a phone answers", || {
            let mut new = phones.iter().zip(&before);
            new.find_map(|(phone, before)| {
                let call = phone.calls().into_iter().nth(*before)?;
                (call.view().phase == Phase::Up).then(|| (call, phone.tone_hz()))
            })
        });
        let talk = Self { ends: [(call, from.tone_hz()), taken] };
        talk.goes_on();
        talk
    }

    /// Whether the legacy PBX delivered the call to the answering phone.
    fn is_by_old(&self) -> bool {
        let invite = self.ends[1].0.peer_message();
        invite.header("Via").is_some_and(|via| via.contains(OLD))
    }

    /// Asserts two-way audio.
    fn goes_on(&self) {
        for (place, (call, _)) in self.ends.iter().enumerate() {
            call.audio().forget();
            hears(call, self.ends[1 - place].1, "the other end");
        }
    }

    fn end(self) {
        self.ends[0].0.hang_up();
        self.ends[1].0.ended(DEADLINE).expect("the callee is disconnected");
    }
}

#[test]
#[ignore = "make test-long PART=interop"]
fn numbers_move_from_an_old_exchange_and_back_under_calls() {
    let began = Instant::now();
    // Fetch packages before the cluster starts, because its network is isolated.
    let Some(package) = Unpacked::new("asterisk") else {
        return;
    };
    let page = Page::read();
    let site = without_comments(page.block("toml", 0));
    let cluster = Cluster::start_with("beside.toml", |folder| {
        std::fs::write(folder.join("beside.toml"), &site).expect("writable directory");
    });
    let accounts = (1001..=1020).map(|number| {
        format!(
            "\n[{number}](any)\nauth = {number}\naors = {number}\n\
             \n[{number}]\ntype = auth\nusername = {number}\npassword = secret-{number}\n\
             \n[{number}]\ntype = aor\nmax_contacts = 1\n"
        )
    });
    let endpoints = format!("{ENDPOINTS}{}\n{}", accounts.collect::<String>(), page.block("ini", 0));
    let dialplan = format!("{}\n{INTERNAL}", page.block("ini", 1));
    let files = [("pjsip.conf", endpoints), ("extensions.conf", dialplan.clone()), ("queues.conf", QUEUES.to_owned())];
    let asterisk = Asterisk::start(package, &files);
    let old: SocketAddr = format!("{OLD}:5060").parse().expect("an address");
    let new = cluster.service(0);
    let phones: Vec<Phone> = (1001..=1020).map(|number| phone(number, &format!("secret-{number}"), old)).collect();
    let at = |number: usize| &phones[number - 1001];
    let own = ["1101", "1102"].map(|name| {
        let number = name.parse().expect("a number");
        phone(number, &cluster.password(name), new)
    });
    let line = Phone::at("127.0.0.50:5060".parse().expect("an address"), "+4930123450", "", tone_of(90));
    line.set_policy(AT_ONCE);
    println!("Asterisk has twenty phones, 1001 to 1020. Strowger has 1101 and 1102.");

    Talk::begin(at(1001), old, "1101", &[&own[0]]).end();
    Talk::begin(&own[0], new, "1002", &[at(1002)]).end();
    Talk::begin(at(1003), old, "1004", &[at(1004)]).end();
    println!("1001 called 1101, and 1101 called 1002, with two-way audio.");

    let mut site = SiteFile { cluster: &cluster, text: site };
    site.add(page.block("toml", 1));
    site.apply();

    println!("\nThe first extension, 1005:");
    let before = Talk::begin(&own[0], new, "1005", &[at(1005)]);
    let users = page.0.split("\n```\n").find(|part| part.starts_with("extension,"));
    let moved = cluster.site_folder().join("moved.csv");
    std::fs::write(moved, users.expect("the documented CSV")).expect("writable directory");
    site.add(page.block("toml", 2));
    site.apply();
    let waits = Talk::begin(at(1001), old, "1005", &[at(1005)]);
    assert!(waits.is_by_old());
    waits.end();
    println!("Until the phone registers with Strowger, it rings through the legacy PBX.");
    assert_eq!(at(1005).register(new, 600), Some(200));
    let here = Talk::begin(at(1001), old, "1005", &[at(1005)]);
    assert!(!here.is_by_old());
    println!("Afterwards, 1001 on the legacy PBX reaches it through Strowger.");
    site.command(&["site", "rollback"]);
    let again = Talk::begin(at(1001), old, "1005", &[at(1005)]);
    assert!(again.is_by_old());
    [&before, &here].into_iter().for_each(Talk::goes_on);
    println!("Rollback: it rings through the legacy PBX. Both existing calls survived.");
    [before, here, again].into_iter().for_each(Talk::end);
    site.apply();
    assert_eq!(at(1005).register(new, 600), Some(200));
    Talk::begin(&own[1], new, "1005", &[at(1005)]).end();
    println!("Migrated again, with the same password.");

    println!("\nThe first queue, 4000:");
    let agents = [at(1006), at(1007)];
    let there = Talk::begin(at(1010), old, "4000", &agents);
    site.add(page.block("toml", 3));
    site.apply();
    let here = Talk::begin(at(1011), old, "4000", &agents);
    let answered = |number: u64| {
        eventually(DEADLINE, "the new queue has counted its callers", || {
            let figures = cluster.any_api().list("/v1/figures")?;
            (figures.first()?["answered"] == number).then_some(())
        });
    };
    answered(1);
    println!("An agent of the new queue answered 1011 on a phone of the legacy PBX.");
    here.end();
    agents.iter().for_each(|agent| agent.set_policy(Policy::Ring));
    let rings = || {
        let mut calls = agents.iter().flat_map(|agent| agent.calls());
        calls.find(|call| call.view().phase == Phase::Ringing)
    };
    let waits = at(1012).call(old, "4000");
    let offer = eventually(DEADLINE, "the next caller is offered to an agent", rings);
    site.command(&["site", "rollback"]);
    offer.answer();
    answered(2);
    agents.iter().for_each(|agent| agent.set_policy(AT_ONCE));
    Talk::begin(at(1013), old, "4000", &agents).end();
    answered(2);
    there.goes_on();
    println!("Rollback: the waiting caller was answered in the new queue, the next one in the legacy queue.");
    waits.hang_up();
    there.end();

    println!("\nThe carrier trunk:");
    let outside = |from: usize| Talk::begin(at(from), old, "030123450", &[&line]);
    let asks = dialplan
        .replace("include => internal\n\n[from", &format!("{}include => internal\n\n[from", page.block("ini", 2)));
    assert_ne!(asks, dialplan);
    asterisk.write("extensions.conf", &asks);
    asterisk.command("dialplan reload");
    let by_old = outside(1014);
    assert!(by_old.is_by_old());
    site.change(page.block("diff", 0));
    site.add(page.block("toml", 4));
    site.apply();
    let by_new = outside(1015);
    assert!(!by_new.is_by_old());
    let shown = by_new.ends[1].0.view().peer;
    println!("1015 called the PSTN through Strowger with caller ID {shown}.");
    assert_eq!(shown, "+4930551015");
    let emergency = Talk::begin(at(1018), old, "112", &[&line]);
    assert!(!emergency.is_by_old());
    emergency.end();
    println!("An emergency call took the same route.");
    Talk::begin(&line, new, "+4930551016", &[at(1016)]).end();
    println!("A customer called 1016, which is still on the legacy PBX.");
    site.command(&["site", "rollback"]);
    let again = outside(1017);
    assert!(again.is_by_old());
    [&by_old, &by_new].into_iter().for_each(Talk::goes_on);
    println!("Rollback: calls use the legacy PBX's trunk. Both existing calls survived.");
    [by_old, by_new, again].into_iter().for_each(Talk::end);

    assert!(cluster.panics().is_empty(), "{:#?}", cluster.panics());
    println!("\nOf the twenty phones, only 1005 was reconfigured. Total time: {} s.", began.elapsed().as_secs());
}
