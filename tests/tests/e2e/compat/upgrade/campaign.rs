//! An outbound campaign that runs during the upgrade. Its calls are counted at the mock carrier. It uses progressive
//! dialling, because a predictive dialer abandons some calls by design.

use std::net::SocketAddr;
use std::time::Duration;

use serde_json::Value;
use strowger_tests::netns_cluster::site::{Site, secret};
use strowger_tests::netns_cluster::{NetnsCluster, floating, nth_phone_ip};
use strowger_tests::phone::{Phone, Policy};
use strowger_tests::poll::{DEADLINE, eventually, poll_until};

/// The number of undialled leads at the start of each upgrade stage, which is enough to keep the dialer busy throughout
/// it.
const BACKLOG: usize = 20;
/// A campaign agent needs an extension to dial from.
const EXTENSIONS: [&str; 3] = ["1011", "1012", "1013"];
const RING_TIME: Duration = Duration::from_millis(500);
const TALK_TIME: Duration = Duration::from_millis(1_500);

fn carrier_address() -> SocketAddr {
    (nth_phone_ip(16), 5_070).into()
}

fn lead(n: usize) -> String {
    format!("+49301234{n:04}")
}

pub fn add_to(site: Site) -> Site {
    let (carrier, source) = (carrier_address(), carrier_address().ip());
    let days = ["mon", "tue", "wed", "thu", "fri", "sat", "sun"];
    let week = days.map(|day| format!("{day} = '00:00-24:00'\n")).concat();
    let agents = EXTENSIONS.map(|extension| {
        format!("[[agent]]\nid = 'd{extension}'\nextension = '{extension}'\nqueues = ['outbound']\nsigned_in = true\n")
    });
    Site::from_text(site.text().replace("[tenant]", "[tenant]\ncountry = '49'"))
        .queue("outbound", 0, 0)
        .append(&agents.concat())
        .append(&format!(
            "[[trunk]]\nname = 'carrier'\ndestinations = ['sip:{carrier}']\nsources = ['{source}/32']\n\
             qualify_s = 0\ndial_as = 'e164'\n\
             [[route]]\nprefix = '0'\ntrunk = 'carrier'\n\
             [[hours]]\nname = 'always'\ntimezone = 'UTC'\n{week}\
             [[campaign]]\nname = 'offer'\nqueue = 'outbound'\nhours = 'always'\npace = 'progressive'\n\
             caller_id = '5008'\nwrap_s = 0\n"
        ))
}

pub struct Campaign {
    carrier: Phone,
    _agents: Vec<Phone>,
    leads: usize,
}

impl Campaign {
    pub fn start() -> Self {
        let carrier = Phone::at(carrier_address(), "carrier", "", 880);
        carrier.set_policy(Policy::Answer { after: RING_TIME, talk_time: Some(TALK_TIME) });
        let agents = (1..).zip(EXTENSIONS).map(|(address, extension)| {
            let phone = Phone::new(nth_phone_ip(17), extension, &secret(extension), 440);
            phone.set_policy(Policy::Answer { after: Duration::ZERO, talk_time: None });
            assert_eq!(phone.register(floating(address), 3_600), Some(200));
            phone
        });
        Self { carrier, _agents: agents.collect(), leads: 0 }
    }

    /// Refills the call list, and waits for the next call.
    pub fn assert_progress(&mut self, cluster: &NetnsCluster) {
        let dialled = self.carrier.calls().len();
        let added: Vec<String> = (self.leads..dialled + BACKLOG).map(lead).collect();
        self.leads += added.len();
        let file = cluster.file("leads.csv");
        std::fs::write(&file, format!("number\n{}\n", added.join("\n"))).expect("writable");
        let (code, _, err) = cluster.command(&["task", "import", "offer", &file.to_string_lossy()]);
        assert_eq!(code, 0, "{err}");
        let next = self.carrier.incoming(dialled, DEADLINE);
        assert!(next.is_some(), "the dialer stalled: {}", status(cluster));
    }

    /// Waits for the list to drain, and asserts that every lead was dialled once and reached an agent.
    pub fn finish(self, cluster: &NetnsCluster) {
        poll_until(DEADLINE, || (status(cluster)["left"] == 0).then_some(()));
        let calls = self.carrier.calls();
        let mut dialled: Vec<String> = calls.iter().map(|call| call.peer_message().user("To")).collect();
        dialled.sort();
        let status = status(cluster);
        let leads: Vec<String> = (0..self.leads).map(lead).collect();
        assert_eq!(dialled, leads, "{status}");
        for view in calls.iter().map(|call| call.view()) {
            assert!(view.answered.is_some() && !view.ended_by_peer, "{view:?}");
        }
        assert_eq!(status["reached"], self.leads, "{status}");
        println!("  {} leads, each dialled once and reached", self.leads);
    }
}

fn status(cluster: &NetnsCluster) -> Value {
    eventually(DEADLINE, "a node shows the campaign", || {
        let response = cluster.any_api().get("/v1/campaigns/offer").ok()?;
        (response.status == 200).then_some(response.json)
    })
}
