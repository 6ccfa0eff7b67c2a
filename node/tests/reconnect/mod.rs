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
    async fn register_phone(&self, extension: &str) {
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
    async fn restart_node(&self) {
        let node = self.context.state.read().nodes[&NodeId(1)].clone();
        let up = Command::NodeUp {
            node: node.id,
            incarnation: node.incarnation + 1,
            address: node.address,
            version: node.version,
            level: node.level,
            witness: false,
        };
        let reply = self.context.commands.propose(&up, DEADLINE).await;
        assert_eq!(reply, Ok(Reply::Done));
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn call_waits_for_phone_to_reconnect_unless_it_has_a_mailbox() {
    let bench = bench().await;
    let site = upload(&format!("{SITE}{MAILBOX}"), &[], false);
    let (status, _, text) = bench.request("POST", "/v1/site", Some(&site)).await;
    assert_eq!(status, 200, "{text}");
    let phones = [("1002", true), ("1050", false)];
    for (extension, _) in phones {
        bench.register_phone(extension).await;
    }
    bench.restart_node().await;
    for (extension, expected) in phones {
        let call = bench.call_to(extension).await;
        let leg = bench.leg(call, |role| matches!(role, LegRole::Extension(_)));
        let state = bench.context.state.read();
        let awaits_reconnect = bindings::awaits_reconnect(&state, &state.calls[&call], leg);
        assert_eq!(awaits_reconnect, expected, "{extension}");
    }
    bench.context.stop.cancel();
}
