//! An SMPP connection: it matches responses to requests, answers keepalives, and queues deliveries.

use std::collections::HashMap;
use std::convert::Infallible;
use std::sync::atomic::{AtomicU32, Ordering};

use parking_lot::Mutex;
use strowger_platform::external_error::Failure;
use tokio::io::{AsyncRead, AsyncWrite, AsyncWriteExt, BufReader};
use tokio::sync::{mpsc, oneshot, watch};
use tokio::time::{sleep, timeout};

use super::limits;
use super::pdu::{self, Delivery, Pdu};

/// A PDU that awaits its acknowledgement, and its content unless it is malformed.
pub type UnackedPdu = (Pdu, Option<Delivery>);

/// A connection, shared by the bind and the outbox.
pub struct Link {
    reader: tokio::sync::Mutex<Box<dyn AsyncRead + Send + Unpin>>,
    writer: tokio::sync::Mutex<Box<dyn AsyncWrite + Send + Unpin>>,
    /// By sequence number.
    pending: Mutex<HashMap<u32, oneshot::Sender<Pdu>>>,
    sequence: AtomicU32,
    /// Why the link was closed.
    closed: watch::Sender<Option<String>>,
}

impl Link {
    pub fn new(stream: impl AsyncRead + AsyncWrite + Send + 'static) -> Self {
        let (reader, writer) = tokio::io::split(stream);
        Self {
            reader: tokio::sync::Mutex::new(Box::new(BufReader::new(reader))),
            writer: tokio::sync::Mutex::new(Box::new(writer)),
            pending: Mutex::default(),
            sequence: AtomicU32::new(0),
            closed: watch::Sender::new(None),
        }
    }

    /// Fails all pending and future requests, which ends the bind.
    pub fn close(&self, reason: &str) {
        self.closed.send_modify(|stored_reason| {
            stored_reason.get_or_insert_with(|| reason.to_owned());
        });
    }

    pub fn close_reason(&self) -> Option<String> {
        Option::clone(&self.closed.borrow())
    }

    /// Waits until the link is closed, and returns the reason.
    pub async fn closed(&self) -> String {
        let _ = self.closed.subscribe().wait_for(Option::is_some).await;
        self.close_reason().unwrap_or_default()
    }

    /// Sends a request and awaits its response. If none arrives, the link is closed.
    pub async fn request(&self, command: u32, body: Vec<u8>) -> Result<Pdu, Failure> {
        if let Some(reason) = self.close_reason() {
            return Err(Failure::provider(reason));
        }
        let (request, (sender, response)) = (self.next_pdu(command, body), oneshot::channel());
        self.pending.lock().insert(request.sequence, sender);
        let result = match self.write(request).await {
            Err(error) => Err(error),
            Ok(()) => tokio::select! {
                // An SMSC may disconnect immediately after responding.
                biased;
                Ok(response) = response => Ok(response),
                _ = self.closed() => Err("the connection closed before the SMSC responded".to_owned()),
                () = sleep(limits::TIMEOUT) => Err("the SMSC did not respond".to_owned()),
            },
        };
        result.inspect_err(|reason| self.close(reason)).map_err(Failure::unknown_outcome)
    }

    /// Ends the session, once [`Self::read`] has stopped. The SMSC redelivers whatever arrives meanwhile.
    pub async fn unbind(&self) -> Option<()> {
        self.write(self.next_pdu(pdu::UNBIND, Vec::new())).await.ok()?;
        let mut reader = self.reader.lock().await;
        while Pdu::read(&mut *reader).await.ok()?.command != pdu::UNBIND | pdu::RESPONSE {}
        self.writer.lock().await.shutdown().await.ok()
    }

    fn next_pdu(&self, command: u32, body: Vec<u8>) -> Pdu {
        let sequence = self.sequence.fetch_add(1, Ordering::Relaxed) % 0x7fff_ffff + 1;
        Pdu { command, status: pdu::OK, sequence, body }
    }

    pub async fn write(&self, pdu: Pdu) -> Result<(), String> {
        let write = async {
            let mut writer = self.writer.lock().await;
            writer.write_all(&pdu.to_bytes()).await?;
            writer.flush().await
        };
        let written = timeout(limits::TIMEOUT, write).await.map_err(|_| "the SMSC stopped reading")?;
        written.map_err(|error| format!("connection to the SMSC lost: {error}"))
    }

    /// Reads until the connection fails. It never waits for a commit.
    pub async fn read(
        &self,
        texts: &mpsc::Sender<UnackedPdu>,
        receipts: &mpsc::Sender<UnackedPdu>,
    ) -> Result<Infallible, String> {
        let mut reader = self.reader.lock().await;
        loop {
            let pdu = Pdu::read(&mut *reader).await.map_err(|error| format!("connection to the SMSC lost: {error}"))?;
            match pdu.command {
                pdu::RESPONSE.. => {
                    let waiter = self.pending.lock().remove(&pdu.sequence);
                    if let Some(waiter) = waiter {
                        let _ = waiter.send(pdu);
                    }
                }
                pdu::DELIVER_SM | pdu::DATA_SM => {
                    let (delivery, busy) = (Delivery::parse(&pdu), pdu.response(pdu::TEMPORARY_ERROR));
                    let queue =
                        if delivery.as_ref().is_some_and(|delivery| delivery.is_receipt) { receipts } else { texts };
                    if queue.try_send((pdu, delivery)).is_err() {
                        self.write(busy).await?;
                    }
                }
                pdu::ENQUIRE_LINK => self.write(pdu.response(pdu::OK)).await?,
                pdu::UNBIND => {
                    self.write(pdu.response(pdu::OK)).await?;
                    let _ = timeout(limits::UNBIND_TIMEOUT, self.writer.lock().await.shutdown()).await;
                    return Err("the SMSC ended the bind".to_owned());
                }
                pdu::ALERT_NOTIFICATION => {}
                _ => self.write(pdu.response(pdu::INVALID_COMMAND)).await?,
            }
        }
    }
}
