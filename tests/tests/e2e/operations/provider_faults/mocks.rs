//! The mock provider servers. Each translates a [`Reply`](super::provider::Reply) into its own protocol.

mod bot;
mod http;
mod sip;
mod smpp;
pub mod smtp;

use std::sync::Arc;

use strowger_tests::mock_server::serve;

use super::kinds::Protocol;
use super::provider::{Outage, Provider};

/// Starts the mock servers. Kinds with the same host share a server.
pub(super) fn start(cells: &[Arc<Provider>]) {
    for group in cells.chunk_by(|previous, next| previous.kind.host == next.kind.host) {
        let group = group.to_vec();
        if group[0].kind.is_voice() {
            sip::start(Arc::clone(&group[0]));
        }
        if group[0].outage() == Some(Outage::Down) {
            std::thread::spawn(move || {
                group.iter().for_each(|cell| cell.await_recovery());
                listen(group);
            });
        } else {
            listen(group);
        }
    }
}

fn listen(cells: Vec<Arc<Provider>>) {
    let cell = Arc::clone(&cells[0]);
    let address = cell.kind.address();
    match cell.kind.protocol {
        Protocol::Sip => {}
        Protocol::Smtp => serve(address, move |stream| smtp::session(stream, &cells)),
        Protocol::Smpp => serve(address, move |stream| smpp::session(stream, &cell)),
        Protocol::Bot => serve(address, move |stream| bot::session(stream, &cell)),
        _ => http::start(cell),
    }
}

/// The part of the provider's error that its alarm must quote.
pub(super) fn quote(protocol: Protocol, outage: Outage) -> String {
    match protocol {
        Protocol::Sip => sip::error(outage).to_owned(),
        _ if outage == Outage::Down => "refused".to_owned(),
        Protocol::Smtp => smtp::error(outage)[4..].to_owned(),
        Protocol::Smpp => smpp::error(outage).1.to_owned(),
        Protocol::Bot => http::error(protocol, outage).0.to_string(),
        _ => http::error(protocol, outage).2.to_owned(),
    }
}
