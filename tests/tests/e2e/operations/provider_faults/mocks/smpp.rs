//! A mock SMSC that sends no delivery receipts.

use std::io;
use std::net::TcpStream;

use strowger_tests::mock_server::Pdu;

use crate::operations::provider_faults::kinds::recipient_in;
use crate::operations::provider_faults::provider::{Outage, Provider, Reply};

const ESME_RINVDSTADR: u32 = 0x0b;

/// The status and its meaning (SMPP 3.4 §5.1.3).
pub fn error(outage: Outage) -> (u32, &'static str) {
    match outage {
        Outage::Throttled => (0x58, "throttled"),
        Outage::OverQuota => (0x14, "queue full"),
        Outage::ExpiredCredentials => (0x0e, "invalid password"),
        Outage::InternalError | Outage::Down => (0x08, "system error"),
    }
}

pub fn session(stream: &TcpStream, cell: &Provider) -> io::Result<()> {
    loop {
        let pdu = Pdu::read(stream)?;
        let response = match (pdu.command, cell.outage()) {
            (Pdu::BIND_TRANSCEIVER, Some(outage @ Outage::ExpiredCredentials)) => {
                return pdu.response(error(outage).0, "").write(stream);
            }
            (Pdu::BIND_TRANSCEIVER, _) => pdu.response(0, "smsc\0"),
            (Pdu::SUBMIT_SM, _) => {
                let item = recipient_in(&String::from_utf8_lossy(&pdu.body)).expect("a recipient");
                match cell.handle(&item, None) {
                    Reply::Accept => pdu.response(0, &format!("{item}\0")),
                    Reply::Refuse(outage) => pdu.response(error(outage).0, ""),
                    Reply::Reject => pdu.response(ESME_RINVDSTADR, ""),
                    Reply::Empty => pdu.response(0, "\0"),
                    Reply::Lose => return Ok(()),
                }
            }
            _ => pdu.response(0, ""),
        };
        response.write(stream)?;
    }
}
