//! Two-way SMS over SMPP 3.4 and HTTP gateways.
//!
//! An inbound text, part or receipt is acknowledged only after its commit. An outbound text is sent at most once: if the
//! carrier's response is lost, it is marked unknown.

mod account;
mod alphabet;
pub mod callback;
mod gateway;
mod gateway_errors;
mod limits;
mod link;
mod mms;
mod pacer;
mod pdu;
mod reassembly;
mod receipt;
pub(crate) mod receipt_monitor;
mod smpp;
mod smpp_status;
mod submit;

// The codecs import their settings from here, so that the fuzz target builds without the state machine.
use strowger_model::site::{ReceiptIds, SmsAlphabet, SmsProtocol};

use crate::channels::connector::Session;

pub(crate) async fn run(session: &Session) {
    if session.spec.sms.protocol == SmsProtocol::Smpp {
        let (bound, link) = tokio::sync::watch::channel(None);
        tokio::join!(session.supervise(smpp::Smpp { bound }), session.run_outbox(submit::Submitter::new(link)));
    } else {
        session.run_outbox(gateway::Gateway::default()).await;
    }
}
