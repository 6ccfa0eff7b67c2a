//! Redial with real phones: a caller who abandons and calls back soon regains the queue position, even if the node that
//! handled the first call has crashed.

use std::net::IpAddr;
use std::time::Duration;

use serde_json::Value;
use strowger_tests::cluster::{Cluster, MUSIC_HZ};
use strowger_tests::phone::{Call, Phone};
use strowger_tests::poll::{DEADLINE, eventually};

const AGENT_HZ: u32 = 700;
/// How long the queue at 4010 reserves a position.
const SHORT_REDIAL_WINDOW: Duration = Duration::from_secs(2);
const A: &str = "5550010";
const B: &str = "5550020";

/// The queue at 4008 reserves positions for the default of one minute, the one at 4009 not at all, and the one at 4010
/// only briefly.
fn start() -> Cluster {
    Cluster::start_with("basic.toml", |dir| {
        let file = dir.join("basic.toml");
        let text = std::fs::read_to_string(&file).expect("readable site file");
        let queues = "queues = [\"main\", \"forgetful\", \"brief\"]";
        let mut text = text.replace("queues = [\"main\"]", queues);
        for (number, queue, redial_s) in [("4009", "forgetful", 0), ("4010", "brief", SHORT_REDIAL_WINDOW.as_secs())] {
            text.push_str(&format!(
                "\n[[number]]\nnumber = \"{number}\"\ntarget = \"queue:{queue}\"\npublic = true\n\
                 \n[[queue]]\nname = \"{queue}\"\nwrap_s = 0\nring_s = 30\nmusic = \"hold.wav\"\n\
                 redial_s = {redial_s}\n"
            ));
        }
        // Positions are reserved only for callers with a verified number.
        text.push_str(
            "\n[[trunk]]\nname = \"town\"\ndestinations = [\"sip:127.0.0.82:5070\"]\n\
             sources = [\"127.0.0.82/31\"]\nauth = \"ip\"\nchannels = 30\nqualify_s = 0\n",
        );
        std::fs::write(&file, text).expect("writable directory");
    })
}

/// Two callers and an agent.
struct Phones {
    a: Phone,
    b: Phone,
    agent: Phone,
}

impl Phones {
    fn new(cluster: &Cluster) -> Self {
        let phone = |last_octet, user: &str, password: &str, hz| {
            Phone::new(IpAddr::from([127, 0, 0, last_octet]), user, password, hz)
        };
        let agent = phone(81, "1001", &cluster.password("1001"), AGENT_HZ);
        assert_eq!(agent.register(cluster.service(0), 600), Some(200));
        Self { a: phone(82, A, "", 440), b: phone(83, B, "", 620), agent }
    }

    /// The agent signs in and serves both callers. Returns their numbers in order.
    fn serve(&self, cluster: &Cluster) -> Vec<String> {
        let before = self.agent.calls().len();
        let (code, _, err) = cluster.command(&["agent", "sign-in", "a1"]);
        assert_eq!(code, 0, "{err}");
        let mut served = Vec::new();
        for n in 0..2 {
            let offer = self.agent.incoming(before + n, DEADLINE).expect("the next caller is offered");
            offer.answer();
            let peer = offer.view().peer;
            let hz = if peer == A { 440 } else { 620 };
            offer.wait(DEADLINE, |_| offer.audio().detects_tone(hz)).expect("the agent hears the caller");
            served.push(peer);
            offer.hang_up();
        }
        let (code, _, err) = cluster.command(&["agent", "sign-out", "a1"]);
        assert_eq!(code, 0, "{err}");
        served
    }
}

fn position(cluster: &Cluster, from: &str) -> Option<u64> {
    let calls = cluster.any_api().list("/v1/calls")?;
    let row = calls.iter().find(|call| call["from"] == from)?;
    row["position"].as_u64()
}

fn wait_position(cluster: &Cluster, from: &str, expected: Option<u64>) {
    eventually(DEADLINE, &format!("{from} is at position {expected:?}"), || {
        (position(cluster, from) == expected).then_some(())
    });
}

/// Calls `number` through the service address with index `service`, and waits for music on hold.
fn call(cluster: &Cluster, phone: &Phone, service: usize, number: &str) -> Call {
    let call = phone.call(cluster.service(service), number);
    assert!(call.answered(DEADLINE), "{:?}", call.view());
    call.wait(DEADLINE, |_| call.audio().detects_tone(MUSIC_HZ)).expect("the caller hears music");
    call
}

/// Caller A joins the queue, then caller B. A hangs up and, after `between` has run, calls again through another
/// service address. Returns the callers' numbers in the order in which they are served.
fn redial(
    cluster: &mut Cluster,
    phones: &Phones,
    number: &str,
    (first_service, second_service): (usize, usize),
    between: impl FnOnce(&mut Cluster),
) -> Vec<String> {
    let abandoned = call(cluster, &phones.a, first_service, number);
    wait_position(cluster, A, Some(1));
    let b_call = call(cluster, &phones.b, second_service, number);
    wait_position(cluster, B, Some(2));
    abandoned.hang_up();
    wait_position(cluster, A, None);
    wait_position(cluster, B, Some(1));
    between(cluster);
    let redialled = call(cluster, &phones.a, second_service, number);
    let positions = [A, B].map(|from| position(cluster, from));
    println!("  A redialled: A is at position {:?}, B at {:?}", positions[0], positions[1]);
    let served = phones.serve(cluster);
    for call in [b_call, redialled] {
        let view = call.ended(DEADLINE).expect("the agent serves the call and hangs up");
        assert!(view.ended_by_peer, "{view:?}");
    }
    // The reported positions must match the order of service.
    let expected = if positions[0] < positions[1] { [A, B] } else { [B, A] };
    assert_eq!(served, expected, "{positions:?}");
    served
}

/// The dispositions of the calls from a number, oldest first.
fn dispositions(cluster: &Cluster, from: &str, min_count: usize) -> Vec<String> {
    let rows = eventually(DEADLINE, "each call has a CDR", || {
        let rows = cluster.any_api().cdrs()?;
        let matching = rows.into_iter().filter(|row| row["from"] == from);
        let matching: Vec<Value> = matching.collect();
        (matching.len() >= min_count).then_some(matching)
    });
    let dispositions = rows.iter().filter_map(|row| row["disposition"].as_str());
    dispositions.map(str::to_owned).collect()
}

#[test]
#[ignore = "make test-long PART=scenarios"]
fn redial_within_the_window_keeps_the_queue_position() {
    let mut cluster = start();
    let phones = Phones::new(&cluster);

    println!("with redial_s at its default");
    let served = redial(&mut cluster, &phones, "4008", (1, 2), |_| {});
    assert_eq!(served, [A, B], "A regains its position");
    assert_eq!(dispositions(&cluster, A, 2), ["abandoned", "answered"]);

    println!("with redial_s = 0");
    let served = redial(&mut cluster, &phones, "4009", (1, 2), |_| {});
    assert_eq!(served, [B, A], "A is behind B");

    println!("after the redial window has expired");
    let served = redial(&mut cluster, &phones, "4010", (1, 2), |_| {
        std::thread::sleep(SHORT_REDIAL_WINDOW + Duration::from_millis(500));
    });
    assert_eq!(served, [B, A], "A is behind B");
    assert!(cluster.panics().is_empty(), "{:#?}", cluster.panics());
}

#[test]
#[ignore = "make test-long PART=failover"]
fn reserved_position_survives_node_failure() {
    let mut cluster = start();
    let phones = Phones::new(&cluster);
    // The node of A's first call. The second call uses the address of another node.
    let victim = cluster.leader();
    let find_service = |cluster: &Cluster, on_victim: bool| {
        let mut services = 0..6;
        services
            .find(|at| (cluster.holder(cluster.service(*at)) == victim) == on_victim)
            .expect("each node holds addresses")
    };

    println!("A hangs up, then its node, the leader, is killed");
    let services = (find_service(&cluster, true), find_service(&cluster, false));
    let served = redial(&mut cluster, &phones, "4008", services, |cluster| {
        cluster.kill(victim);
    });
    assert_eq!(served, [A, B], "A regains its position");
    assert_eq!(dispositions(&cluster, A, 2), ["abandoned", "answered"]);
    cluster.restart(victim);
    eventually(DEADLINE, "the node holds addresses again", || {
        let addresses = cluster.sip().iter();
        let held = addresses.filter(|address| cluster.holder(**address) == victim);
        (held.count() > 0).then_some(())
    });

    println!("the node is killed while A is waiting; A then hangs up and redials");
    let (victim_service, other_service) = (find_service(&cluster, true), find_service(&cluster, false));
    let a_call = call(&cluster, &phones.a, victim_service, "4008");
    wait_position(&cluster, A, Some(1));
    let b_call = call(&cluster, &phones.b, other_service, "4008");
    wait_position(&cluster, B, Some(2));
    a_call.audio().clear_samples();
    cluster.kill(victim);
    a_call.wait(DEADLINE, |_| a_call.audio().detects_tone(MUSIC_HZ)).expect("A still hears music");
    a_call.hang_up();
    wait_position(&cluster, B, Some(1));
    let redialled = call(&cluster, &phones.a, other_service, "4008");
    assert_eq!(position(&cluster, A), Some(1));
    assert_eq!(position(&cluster, B), Some(2));
    assert_eq!(phones.serve(&cluster), [A, B], "A regains its position");
    for call in [b_call, redialled] {
        call.ended(DEADLINE).expect("the agent serves the call and hangs up");
    }
    assert_eq!(dispositions(&cluster, A, 4), ["abandoned", "answered", "abandoned", "answered"]);
    assert!(cluster.panics().is_empty(), "{:#?}", cluster.panics());
}
