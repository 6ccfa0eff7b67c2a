//! Calls to phones that have lost their connection.

use strowger_model::call::{FlowRef, LegRole, Transport};
use strowger_model::command::{Command, Reply};
use strowger_model::ids::NodeId;
use strowger_model::pbx::registration::{ContactRequest, Register};
use strowger_telephony::registrar::bindings;
use strowger_tests::poll::DEADLINE;

use super::{Bench, SITE, bench, upload};

const MAILBOX: &str = "[[extension]]\nrange = \"1050\"\n[[mailbox]]\nextension = \"1050\"\n";

impl Bench {
    /// Registers a phone over TLS.
    async fn registers(&self, extension: &str) {
        let contact = ContactRequest {
            contact: format!("sip:{extension}@192.168.1.7:5061"),
            expires_s: 30,
            ..ContactRequest::default()
        };
        let register = Command::Register(Register {
            tenant: "demo".into(),
            extension: extension.into(),
            flow: FlowRef {
                transport: Transport::Tls,
                local: ([127, 0, 0, 1], 5_061).into(),
                remote: ([127, 0, 0, 60], 40_001).into(),
                connection: Some(1),
                node: NodeId(1),
                path: Vec::new(),
            },
            call_id: extension.to_owned(),
            cseq: 1,
            contacts: vec![contact],
            remove_all: false,
        });
        let reply = self.context.commands.propose(&register, DEADLINE).await;
        assert!(matches!(reply, Ok(Reply::Registered { .. })), "{reply:?}");
    }

    /// Simulates a node restart, which drops all its connections.
    async fn starts_anew(&self) {
        let known = self.context.state.read().nodes[&NodeId(1)].clone();
        let up = Command::NodeUp {
            node: known.id,
            incarnation: known.incarnation + 1,
            address: known.address,
            version: known.version,
            level: known.level,
            witness: false,
        };
        let reply = self.context.commands.propose(&up, DEADLINE).await;
        assert_eq!(reply, Ok(Reply::Done));
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn caller_waits_for_a_lost_phone_that_has_no_mailbox() {
    let bench = bench().await;
    let site = upload(&format!("{SITE}{MAILBOX}"), &[], false);
    let (status, _, text) = bench.ask("POST", "/v1/site", Some(&site)).await;
    assert_eq!(status, 200, "{text}");
    let phones = [("1002", true), ("1050", false)];
    for (extension, _) in phones {
        bench.registers(extension).await;
    }
    bench.starts_anew().await;
    for (extension, is_awaited) in phones {
        let call = bench.call_to(extension).await;
        let leg = bench.leg(call, |role| matches!(role, LegRole::Extension(_)));
        let state = bench.context.state.read();
        let found = bindings::awaits_reconnect(&state, &state.calls[&call], leg);
        assert_eq!(found, is_awaited, "{extension}");
    }
    bench.context.stop.cancel();
}
