//! Phones that accept the failover re-INVITE late or not at all: each row of the table for `takeover = "reinvite"` in
//! docs/operators/high-availability.md.

use std::net::SocketAddr;
use std::time::{Duration, Instant};

use serde_json::Value;
use strowger_tests::apart::site::passwords;
use strowger_tests::apart::{Apart, service};
use strowger_tests::cluster::node_number;
use strowger_tests::phone::{Call, Changes, Phone};
use strowger_tests::poll::{DEADLINE, eventually};

use crate::failover::reinvite::{answers, hears, phone, site};

/// How long a slow phone takes to answer a re-INVITE: longer than failure detection, but shorter than the redial
/// timeout.
const SLOW: Duration = Duration::from_secs(3);

/// A connected call to such a phone.
struct Talk {
    number: String,
    phone: Phone,
    /// The caller's and the callee's leg.
    ends: [Call; 2],
}

impl Talk {
    /// The call continues in a new dialog, in which the phone then hangs up.
    fn assert_redialled(&self, cluster: &Apart) {
        let redial = self.phone.incoming(1, DEADLINE).expect("a second INVITE");
        hears(&redial, 440, &self.number);
        self.ends[0].audio().forget();
        hears(&self.ends[0], 620, &self.number);
        redial.hang_up();
        self.ends[0].ended(DEADLINE).expect("the caller gets a BYE");
        one_record(cluster, &self.number);
    }

    /// Connects a call through the victim to the phone at `number`, which handles re-INVITEs according to `policy`.
    fn begin(caller: &Phone, [dying, living]: [SocketAddr; 2], number: &str, changes: Changes) -> Self {
        let called = phone(living, number, 620);
        answers(&called);
        called.set_changes(changes);
        let call = caller.call(dying, number);
        assert!(call.answered(DEADLINE), "{number}: {:?}", call.view());
        let other = called.incoming(0, DEADLINE).expect("the callee received the call");
        hears(&call, 620, number);
        hears(&other, 440, number);
        Self { number: number.to_owned(), phone: called, ends: [call, other] }
    }
}

/// Checks that the call to `number` has exactly one CDR, with disposition `answered`.
pub(crate) fn one_record(cluster: &Apart, number: &str) {
    let own = |row: &Value| row["to"] == number;
    let rows = eventually(DEADLINE, &format!("{number} has a CDR"), || {
        let rows: Vec<Value> = cluster.any_api().cdrs()?.into_iter().filter(own).collect();
        (!rows.is_empty()).then_some(rows)
    });
    assert_eq!(rows.len(), 1, "{rows:#?}");
    assert_eq!(rows[0]["disposition"], "answered", "{rows:#?}");
}

#[test]
#[ignore = "make test-long PART=failover"]
fn phones_that_refuse_the_move_are_asked_again_or_ended() {
    let Some(mut cluster) = Apart::start(site().text(), &passwords()) else {
        return;
    };
    let victim = cluster.leader();
    let (dying, living) = (service(victim), service(victim % 3 + 1));
    let caller = phone(living, "1001", 440);
    let kinds = [
        ("1002", Changes::Refused(491, 3)),
        ("1003", Changes::Refused(500, 2)),
        ("1004", Changes::Refused(403, 1)),
        ("1005", Changes::Refused(488, 1)),
        ("1006", Changes::Refused(481, 1)),
    ];
    let talks = kinds.map(|(number, changes)| Talk::begin(&caller, [dying, living], number, changes));

    println!("node {victim} is killed; its address cannot move");
    for end in talks.iter().flat_map(|talk| &talk.ends) {
        end.audio().forget();
    }
    let killed_at: Instant = cluster.kill(victim);
    let [changing, failing, forbidding, unable, forgetful] = &talks;

    for (talk, status) in [(forbidding, 403), (unable, 488)] {
        talk.assert_redialled(&cluster);
        let logged = cluster.numbers().any(|number| {
            let mut lines = cluster.log(number).into_iter();
            lines.any(|line| line["fields"]["code"] == "SW0303" && line["fields"]["status"] == status)
        });
        assert!(logged, "SW0303 is logged with status {status}");
        println!("{} refused with {status}: redialled and logged", talk.number);
    }
    let told = forgetful.ends[0].ended(DEADLINE).expect("the caller receives a BYE");
    assert!(told.ended_by_peer, "{told:?}");
    one_record(&cluster, &forgetful.number);
    println!("{} had lost the dialog: call ended", forgetful.number);

    for (talk, refusals) in [(changing, 3), (failing, 2)] {
        for (end, hz) in talk.ends.iter().zip([620, 440]) {
            hears(end, hz, &talk.number);
        }
        let seen = talk.phone.changes_seen();
        assert!(seen > refusals, "{}: {seen} re-INVITEs", talk.number);
        println!("{} received {seen} re-INVITEs and has audio again after {} ms", talk.number, killed_at.elapsed().as_millis());
    }
    assert_eq!(changing.ends[1].hold(), Some(200), "hold works");
    assert_eq!(changing.ends[1].resume(), Some(200), "resume works");
    for talk in [changing, failing] {
        talk.ends[1].hang_up();
        talk.ends[0].ended(DEADLINE).expect("the caller receives a BYE");
        one_record(&cluster, &talk.number);
    }
    assert!(cluster.panics().is_empty(), "{:#?}", cluster.panics());
}

#[test]
#[ignore = "make test-long PART=scenarios"]
fn phone_that_never_hears_of_the_move_is_redialled() {
    let Some(mut cluster) = Apart::start(site().text(), &passwords()) else {
        return;
    };
    let victim = cluster.leader();
    let places = [victim, victim % 3 + 1].map(service);
    let caller = phone(places[1], "1001", 440);
    let behind = Talk::begin(&caller, places, "1007", Changes::Unheard);
    cluster.kill(victim);
    behind.assert_redialled(&cluster);
    assert!(cluster.panics().is_empty(), "{:#?}", cluster.panics());
}

#[test]
#[ignore = "make test-long PART=failover"]
fn phone_busy_with_offer_of_dead_node_is_asked_again() {
    let Some(mut cluster) = Apart::start(site().text(), &passwords()) else {
        return;
    };
    let caller = phone(service(1), "1001", 440);
    let called = phone(service(1), "1002", 620);
    answers(&called);
    called.set_changes(Changes::Slow(SLOW));
    let call = caller.call(service(1), "1002");
    assert!(call.answered(DEADLINE), "{:?}", call.view());
    let other = called.incoming(0, DEADLINE).expect("the callee received the call");
    let ends = [(&call, 620), (&other, 440)];
    for (end, hz) in ends {
        hears(end, hz, "before");
    }

    let drained = cluster.id(1).to_string();
    let (code, _, err) = cluster.command(&["node", "drain", &drained, "--within-s", "0"]);
    assert!(code == 0 || err.contains("SW0913"), "{err}");
    let holder = eventually(DEADLINE, "another node owns the call and sends a re-INVITE", || {
        let calls = cluster.any_api().list("/v1/calls")?;
        let holder = node_number(&calls.first()?["node"])?;
        (holder != cluster.id(1) && called.changes_seen() == 1).then_some(holder)
    });
    let victim = cluster.machine(holder).expect("a known node");
    println!("node {victim} is killed while its offer is unanswered");
    let killed_at = cluster.kill(victim);
    eventually(DEADLINE, "the next offer arrives while the first is pending", || {
        (called.changes_seen() > 1 && killed_at.elapsed() < SLOW).then_some(())
    });
    for (end, _) in ends {
        end.audio().forget();
    }
    for (end, hz) in ends {
        hears(end, hz, "after");
    }
    println!("two-way audio after {} ms and {} offers", killed_at.elapsed().as_millis(), called.changes_seen());
    called.set_changes(Changes::Taken);
    for (end, _) in ends {
        assert_eq!(end.hold(), Some(200), "hold works");
        assert_eq!(end.resume(), Some(200), "resume works");
    }
    other.hang_up();
    call.ended(DEADLINE).expect("the caller receives a BYE");
    one_record(&cluster, "1002");
    assert!(cluster.panics().is_empty(), "{:#?}", cluster.panics());
}
