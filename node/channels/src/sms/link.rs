//! An SMPP connection: it matches responses to requests, answers keepalives, and queues deliveries.

use std::collections::HashMap;
use std::convert::Infallible;
use std::sync::atomic::{AtomicU32, Ordering};

use parking_lot::Mutex;
use tokio::io::{AsyncRead, AsyncWrite, AsyncWriteExt, BufReader};
use tokio::sync::{mpsc, oneshot};
use tokio::time::timeout;

use super::limits;
use super::pdu::{self, Delivery, Pdu};

/// A PDU that awaits its acknowledgement, and its content unless it is malformed.
pub type UnackedPdu = (Pdu, Option<Delivery>);

/// The shared half of a connection.
pub struct Link {
    writer: tokio::sync::Mutex<Box<dyn AsyncWrite + Send + Unpin>>,
    /// By sequence number; `None` once the link is closed.
    pending: Mutex<Option<HashMap<u32, oneshot::Sender<Pdu>>>>,
    sequence: AtomicU32,
}

impl Link {
    pub fn new(writer: impl AsyncWrite + Send + Unpin + 'static) -> Self {
        Self {
            writer: tokio::sync::Mutex::new(Box::new(writer)),
            pending: Mutex::new(Some(HashMap::new())),
            sequence: AtomicU32::new(0),
        }
    }

    /// Fails all pending and future requests.
    pub fn close(&self) {
        *self.pending.lock() = None;
    }

    pub fn is_closed(&self) -> bool {
        self.pending.lock().is_none()
    }

    pub async fn request(&self, command: u32, body: Vec<u8>) -> Result<Pdu, String> {
        let closed = "the connection closed before the SMSC responded";
        let sequence = self.sequence.fetch_add(1, Ordering::Relaxed) % 0x7fff_ffff + 1;
        let (sender, response) = oneshot::channel();
        self.pending
            .lock()
            .as_mut()
            .ok_or(closed)?
            .insert(sequence, sender);
        self.write(Pdu {
            command,
            status: pdu::OK,
            sequence,
            body,
        })
        .await?;
        let response = timeout(limits::TIMEOUT, response)
            .await
            .map_err(|_| "the SMSC did not respond")?;
        response.map_err(|_| closed.to_owned())
    }

    pub async fn write(&self, pdu: Pdu) -> Result<(), String> {
        let writing = async {
            let mut writer = self.writer.lock().await;
            writer.write_all(&pdu.to_bytes()).await?;
            writer.flush().await
        };
        let written = timeout(limits::TIMEOUT, writing)
            .await
            .map_err(|_| "the SMSC stopped reading")?;
        written.map_err(|error| format!("connection to the SMSC lost: {error}"))
    }

    /// Reads until the connection fails. It never waits for a commit.
    pub async fn read(
        &self,
        reader: impl AsyncRead + Unpin,
        texts: &mpsc::Sender<UnackedPdu>,
        receipts: &mpsc::Sender<UnackedPdu>,
    ) -> Result<Infallible, String> {
        let mut reader = BufReader::new(reader);
        loop {
            let pdu = Pdu::read(&mut reader)
                .await
                .map_err(|error| format!("connection to the SMSC lost: {error}"))?;
            match pdu.command {
                pdu::RESPONSE.. => {
                    let waiting = self
                        .pending
                        .lock()
                        .as_mut()
                        .and_then(|pending| pending.remove(&pdu.sequence));
                    if let Some(waiting) = waiting {
                        let _ = waiting.send(pdu);
                    }
                }
                pdu::DELIVER_SM | pdu::DATA_SM => {
                    let (delivery, busy) =
                        (Delivery::parse(&pdu), pdu.response(pdu::TEMPORARY_ERROR));
                    let queue = if delivery
                        .as_ref()
                        .is_some_and(|delivery| delivery.is_receipt)
                    {
                        receipts
                    } else {
                        texts
                    };
                    if queue.try_send((pdu, delivery)).is_err() {
                        self.write(busy).await?;
                    }
                }
                pdu::ENQUIRE_LINK => self.write(pdu.response(pdu::OK)).await?,
                pdu::UNBIND => {
                    self.write(pdu.response(pdu::OK)).await?;
                    return Err("the SMSC ended the bind".to_owned());
                }
                pdu::ALERT_NOTIFICATION => {}
                _ => self.write(pdu.response(pdu::INVALID_COMMAND)).await?,
            }
        }
    }
}
