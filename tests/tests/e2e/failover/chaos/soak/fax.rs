//! Alternating inbound and outbound T.38 faxes, each with a unique page. The mock gateway does not retransmit SIP
//! messages, so inbound faxes go to the node that is never killed; outbound faxes run on any node.

use std::net::IpAddr;
use std::path::PathBuf;
use std::time::Instant;

use serde_json::Value;
use strowger_tests::binaries;
use strowger_tests::netns_cluster::{NetnsCluster, nth_phone_ip, service};
use strowger_tests::poll::{DEADLINE, eventually};

use super::SURVIVOR;
use super::stored_data::{Stored, digest};
use super::workload::{Audit, Nodes, Workload};
use crate::conversation::email::field;
use crate::fax::server::gateway::{Gateway, Media};
use crate::fax::server::pages;
use crate::operations::http_proxy::run_ok;

struct Transmission {
    is_inbound: bool,
    /// The digest of the page bitmap.
    digest: String,
    /// How many times the gateway received a confirmation (inbound) or the page (outbound).
    completions: usize,
    span: [Instant; 2],
}

pub struct Fax {
    directory: PathBuf,
    transmissions: Vec<Transmission>,
}

fn gateway_ip() -> IpAddr {
    nth_phone_ip(13)
}

impl Fax {
    pub fn new(cluster: &NetnsCluster) -> Self {
        Self { directory: cluster.file(""), transmissions: Vec::new() }
    }

    /// Sends a fax from the cluster, and returns how many intact copies arrive.
    fn send(&self, gateway: &mut Gateway, document: &[Vec<u8>], nodes: &Nodes) -> usize {
        std::fs::write(self.directory.join("fax.tiff"), pages::tiff(document)).expect("writable");
        let output = run_ok(
            binaries::strowger()
                .current_dir(&self.directory)
                .env("STROWGER_API", nodes.survivor().base())
                .args("--token-file admin.token fax send 90305550100 fax.tiff --output json".split(' ')),
        );
        let fax: Value = serde_json::from_str(&output).expect("JSON");
        let (path, mut copies) = (format!("/v1/faxes/{}", field(&fax, "id")), 0);
        loop {
            let mut modem = gateway.receive();
            modem.report().expect("a report");
            copies += usize::from(modem.pdf().is_ok_and(|pdf| pages::from_pdf(&pdf) == document));
            let is_retried = eventually(2 * DEADLINE, "the attempt has a result", || {
                let fax = nodes.survivor().get(&path).ok()?.json;
                (fax["state"].as_str()? != "sending").then(|| fax["state"] == "queued")
            });
            if !is_retried {
                return copies;
            }
        }
    }
}

impl Workload for Fax {
    fn name(&self) -> &'static str {
        "fax"
    }

    fn site_sections(&self) -> String {
        let ip = gateway_ip();
        format!(
            "[[fax]]\nname = 'office'\nretry_s = 10\n[[number]]\nnumber = '5900'\ntarget = 'fax:office'\n\
             [[trunk]]\nname = 'gateway'\ndestinations = ['sip:{ip}']\nsources = ['{ip}/32']\nqualify_s = 0\n\
             [[route]]\nprefix = '9'\nstrip = 1\ntrunk = 'gateway'\n"
        )
    }

    fn contact(&mut self, n: usize, nodes: &Nodes) {
        let mut document = pages::bitmaps(1, 20);
        *document[0].last_chunk_mut().expect("pixels") = n.to_be_bytes();
        let mut gateway = Gateway::at(gateway_ip(), service(SURVIVOR));
        let (is_inbound, start) = (n % 2 == 1, Instant::now());
        let completions = if is_inbound {
            let report = gateway.send("5900", Media::T38, &pages::tiff(&document)).report();
            usize::from(report.expect("a report").error.is_none())
        } else {
            self.send(&mut gateway, &document, nodes)
        };
        self.transmissions.push(Transmission {
            is_inbound,
            digest: digest(&document[0]),
            completions,
            span: [start, Instant::now()],
        });
    }

    fn verify(&mut self, stored: &Stored, audit: &mut Audit) -> String {
        let (faxes, mut interrupted) = (stored.index("faxes", "digest"), 0);
        for (n, fax) in self.transmissions.iter().enumerate() {
            let rows = faxes(&fax.digest);
            let states: Vec<&str> = rows.iter().map(|row| field(row, "state")).collect();
            let is_valid = match (fax.is_inbound, &states[..], fax.completions) {
                (true, ["received"], 1) | (false, ["sent"], 1) => true,
                // The sender saw a failure, or the recipient got the page twice.
                (true, [] | [_], 0) | (false, ["sent"], 2) => {
                    interrupted += 1;
                    audit.was_interrupted(fax.span)
                }
                _ => false,
            };
            audit.check(is_valid, || format!("fax {n} completed {} times: {rows:?}", fax.completions));
        }
        format!("{} faxes, {interrupted} unconfirmed or repeated", self.transmissions.len())
    }
}
