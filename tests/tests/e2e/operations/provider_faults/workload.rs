//! A cluster with [`ITEMS`] items of every kind, created through calls and the public API.

use std::fs;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use serde_json::json;
use strowger_tests::clock::{FakeClock, UtcTime};
use strowger_tests::cluster::{Cluster, GREETING_HZ};
use strowger_tests::phone::Phone;
use strowger_tests::poll::eventually;
use strowger_tests::tone;

use super::kinds::{CASE, ITEMS, Kind, Protocol, RELAY, Source, caller};
use super::provider::Provider;
use super::snapshot::Snapshot;
use super::{PHASE_TIMEOUT, mocks};
use crate::failover::reinvite::auto_answer;
use crate::fax::server::gateway::{Gateway, Media};
use crate::fax::server::pages;

const SITE: &str = "provider-faults.toml";
const SECRET: &str = "0123456789abcdef0123456789abcdef";
const DAY_S: u64 = 86_400;
/// Long enough for the greeting, the beep and the shortest accepted voicemail, plus a margin.
const TALK_TIME: Duration = Duration::from_secs(6);

type Environment = Vec<(String, String)>;

pub struct Workload {
    pub cluster: Cluster,
    environment: Environment,
    preview_requests: u32,
    _agents: Phone,
}

impl Workload {
    pub fn start(cells: &[Arc<Provider>], nodes: u8) -> Self {
        let (mut environment, mut clock) = (Vec::new(), None);
        let cluster = Cluster::sized_with_env(nodes, SITE, |directory| {
            mocks::start(cells);
            // Start at noon, so that no report period ends on its own during the test.
            let noon = UtcTime { secs: (UtcTime::now().secs / DAY_S + 1) * DAY_S + DAY_S / 2 };
            environment = configure(directory, cells);
            environment.extend(clock.insert(FakeClock::starting_at(directory, noon)).environment());
            environment.clone()
        });
        // The agents are silent, so that each recording contains only the caller's audio.
        let agents = Phone::at(([127, 0, 0, 60], 6060).into(), "agents", "", 0);
        auto_answer(&agents);
        let mut workload = Self { cluster, environment, preview_requests: 0, _agents: agents };
        workload.end_report_periods(&clock.expect("prepared"));
        workload.receive_faxes_and_calls();
        for item in 1..=ITEMS {
            cells.iter().for_each(|cell| workload.enqueue(cell.kind, item));
        }
        workload
    }

    pub fn restart(&mut self, node: u64) {
        let environment: Vec<_> =
            self.environment.iter().map(|(name, value)| (name.as_str(), value.as_str())).collect();
        self.cluster.restart_with(node, &environment);
    }

    /// Requests the next task as the preview campaign's agent. The request is refused while the trunk's circuit breaker
    /// is open, so it has to be repeated.
    pub fn request_previews(&mut self, snapshot: &Snapshot) {
        if snapshot.tasks.iter().any(|task| task["campaign"] == "preview" && task["state"] != "done") {
            self.preview_requests += 1;
            let id = format!("next-{}", self.preview_requests);
            let request = json!({"id": id, "type": "task_next", "agent": "preview"});
            let _ = self.cluster.any_api().post("/v1/commands", &request);
        }
    }

    fn end_report_periods(&mut self, clock: &FakeClock) {
        for node in 1..=self.cluster.ready().nodes {
            clock.jump(self.cluster.pid(node), 24 * usize::from(ITEMS));
        }
        let now = clock.now().plus(DAY_S * u64::from(ITEMS));
        // A clock jump does not survive a process restart.
        self.environment.extend(clock.set_to(now).environment());
        eventually(PHASE_TIMEOUT, "cluster time follows the clock", || {
            let response = self.cluster.api(1).get("/v1/clock").ok()?;
            response.json["now_at"].as_str()?.starts_with(&now.date()).then_some(())
        });
        let (code, _, error) = self.cluster.command(&["clock", "confirm", &now.date()]);
        assert_eq!(code, 0, "{error}");
    }

    /// Generates inbound faxes, voicemails and queue calls. Voicemails also trigger the webhooks, and queue calls
    /// trigger CRM write-back, transcription and archiving. Callers redial, because an overloaded node sheds calls.
    fn receive_faxes_and_calls(&self) {
        let (server, tiff) = (self.cluster.service(0), &pages::tiff(&pages::bitmaps(1, 20)));
        std::thread::scope(|scope| {
            let mut callers = Vec::new();
            for item in 1..=ITEMS {
                scope.spawn(move || {
                    eventually(PHASE_TIMEOUT, "the fax is received", || {
                        let mut modem = Gateway::new(50 + item, server).send("4900", Media::T38, tiff);
                        modem.report().ok().filter(|report| report.error.is_none())
                    });
                });
                let (number, hz) = caller(item);
                let phone = Phone::new([127, 0, 0, 50].into(), &format!("+{number}"), "", hz);
                for number in ["4008".to_owned(), format!("400{item}")] {
                    eventually(PHASE_TIMEOUT, &number, || {
                        phone.call(server, &number).answered(PHASE_TIMEOUT).then_some(())
                    });
                }
                callers.push(phone);
            }
            std::thread::sleep(TALK_TIME);
            for (phone, mailbox) in callers.iter().zip(1001..) {
                phone.calls().iter().for_each(|call| call.hang_up());
                eventually(PHASE_TIMEOUT, "the voicemail is stored", || {
                    self.cluster.api(1).list(&format!("/v1/mailboxes/{mailbox}"))?.pop()
                });
            }
        });
    }

    fn enqueue(&self, kind: &Kind, item: u8) {
        let to = kind.recipient(item);
        let (path, body) = match (kind.source, kind.protocol) {
            (CASE, _) => ("/v1/cases", json!({"kind": kind.name})),
            (_, Protocol::LanguageModel) => return self.handle_conversation(kind, item),
            (Source::Job(_), _) => return,
            (Source::Outbox, protocol) => {
                let subject = if protocol == Protocol::Smtp { "Order" } else { "" };
                ("/v1/interactions", json!({"account": kind.target(), "to": to, "subject": subject, "text": "Hello"}))
            }
            (_, Protocol::Smtp) => ("/v1/tasks", json!({"campaign": kind.name, "data": {"email": to}})),
            _ => ("/v1/tasks", json!({"campaign": kind.name, "number": to})),
        };
        let response = self.cluster.api(1).post(path, &body).expect("node 1 is up");
        assert!(response.status < 300, "{body}: {}", response.text);
    }

    /// Long numbers are masked, so the text is only the item's index.
    fn handle_conversation(&self, kind: &Kind, item: u8) {
        let (api, path) = (self.cluster.api(1), format!("/connectors/{}/messages", kind.name));
        let message = json!({"id": item.to_string(), "from": kind.recipient(item), "text": item.to_string()});
        let received = api.with_token(SECRET).post(&path, &message).expect("node 1 is up");
        let path = format!("/v1/interactions/{}/commands", received.json["interaction"].as_str().expect("an id"));
        for command in ["accept", "close"] {
            eventually(PHASE_TIMEOUT, command, || {
                api.post(&path, &json!({"type": command})).ok().filter(|response| response.status == 200)
            });
        }
    }
}

/// Appends the cells' sections to the site file and returns the node settings as environment variables.
fn configure(directory: &Path, cells: &[Arc<Provider>]) -> Environment {
    let mut site = fs::read_to_string(directory.join(SITE)).expect("the fixture");
    site.extend(cells.iter().map(|cell| cell.kind.site_sections()));
    fs::write(directory.join(SITE), site).expect("writable");
    fs::write(directory.join("secret"), SECRET).expect("writable");
    let password = directory.join("password");
    fs::write(&password, "secret12").expect("writable");
    tone::write_wav(&directory.join("notice.wav"), GREETING_HZ, 60);
    let address =
        |predicate: fn(&Kind) -> bool| cells.iter().find(|cell| predicate(cell.kind)).expect("a kind").kind.address();
    let settings = [
        ("MAIL__SERVER", format!("smtp://{}", address(|kind| kind.host == RELAY))),
        ("MAIL__FROM", "pbx@example.com".to_owned()),
        ("MAIL__USER", "pbx".to_owned()),
        ("MAIL__PASSWORD_FILE", password.display().to_string()),
        ("ARCHIVE__ENDPOINT", format!("http://{}", address(|kind| kind.protocol == Protocol::S3))),
        ("ARCHIVE__BUCKET", "calls".to_owned()),
        ("ARCHIVE__ACCESS_KEY", "pbx".to_owned()),
        ("ARCHIVE__SECRET_KEY_FILE", password.display().to_string()),
        ("ARCHIVE__AFTER_DAYS", "0".to_owned()),
    ];
    settings.map(|(key, value)| (format!("STROWGER__{key}"), value)).into()
}
