//! The SMPP connector: one transceiver bind that sends, receives and collects receipts.

use std::convert::Infallible;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use rustls_pki_types::ServerName;
use strowger_core::conversation::sms::{SmsChange, SmsEnvelope, SmsPart};
use strowger_core::conversation::{Message, SendResult};
use strowger_core::limits::SMS_PART_BYTES;
use strowger_core::time::TimeMs;
use strowger_platform::http_client::{parse_ca_certificates, tls_config};
use strowger_service::error::ApiError;
use tokio::net::TcpStream;
use tokio::sync::{Mutex, mpsc};
use tokio::time::{Interval, MissedTickBehavior, sleep, timeout};
use tokio_rustls::TlsConnector;
use tokio_rustls::client::TlsStream;
use tokio_util::either::Either;

use super::account::Account;
use super::link::{Link, UnackedPdu};
use super::pdu::{self, Delivery, Pdu, Segment};
use super::receipt::{Receipt, normalise};
use super::{alphabet, limits, reassembly};
use crate::connector::{Connector, Session, with_timeout};

pub struct Smpp;

impl Connector for Smpp {
    const ACTIVITY: &'static str = "SMPP";

    async fn run(&self, session: &Session) -> Result<Infallible, String> {
        let sms = &session.spec.sms;
        let bind = pdu::bind(&sms.user, &session.secret()?, &sms.system_type);
        let (reader, writer) =
            tokio::io::split(with_timeout(limits::TIMEOUT, connect(session)).await?);
        let bound = Bind {
            session,
            account: Account::from_session(session),
            link: Link::new(writer),
            sending: Mutex::new(()),
            is_refusing: AtomicBool::new(false),
        };
        let (texts, queued_texts) = mpsc::channel(limits::WINDOW);
        let (receipts, queued_receipts) = mpsc::channel(limits::WINDOW);
        let reading = async {
            let failed = bound.link.read(reader, &texts, &receipts).await;
            bound.link.close();
            // A rejected bind is reported first, and the message in flight is settled.
            drop(bound.sending.lock().await);
            failed
        };
        let working = async {
            let binding = bound.sending.lock().await;
            let status = bound
                .link
                .request(pdu::BIND_TRANSCEIVER, bind)
                .await?
                .status;
            if status != pdu::OK {
                return Err(format!(
                    "the SMSC refused the bind: {}",
                    pdu::describe(status)
                ));
            }
            drop(binding);
            tokio::select! {
                failed = bound.keep_alive() => failed,
                failed = bound.send_all() => failed,
                failed = bound.receive_texts(queued_texts) => failed,
                failed = bound.receive_receipts(queued_receipts) => failed,
            }
        };
        tokio::select! {
            failed = reading => failed,
            failed = working => failed,
        }
    }
}

async fn connect(session: &Session) -> Result<Either<TcpStream, TlsStream<TcpStream>>, String> {
    let (scheme, rest) = session.spec.endpoint.split_once("://").unwrap_or_default();
    let address = rest.split(['/', '?']).next().unwrap_or_default();
    let failed = |error: std::io::Error| format!("cannot connect to {address}: {error}");
    let socket = TcpStream::connect(address).await.map_err(failed)?;
    socket.set_nodelay(true).map_err(failed)?;
    if scheme == "smpp" {
        return Ok(Either::Left(socket));
    }
    let host = address
        .rsplit_once(':')
        .unwrap_or_default()
        .0
        .trim_matches(['[', ']']);
    let name = ServerName::try_from(host.to_owned()).map_err(|error| error.to_string())?;
    let config = tls_config(&parse_ca_certificates(
        session.spec.sms.authorities.as_deref().unwrap_or_default(),
    )?)?;
    TlsConnector::from(Arc::new(config))
        .connect(name, socket)
        .await
        .map(Either::Right)
        .map_err(failed)
}

struct Bind<'a> {
    session: &'a Session,
    account: Account<'a>,
    link: Link,
    /// Held from the claim of a message until its result is committed.
    sending: Mutex<()>,
    /// The last text could not be stored, so a keepalive is no success.
    is_refusing: AtomicBool,
}

impl Bind<'_> {
    async fn keep_alive(&self) -> Result<Infallible, String> {
        loop {
            self.link.request(pdu::ENQUIRE_LINK, Vec::new()).await?;
            if !self.is_refusing.load(Ordering::Relaxed) {
                self.session.report_success();
            }
            sleep(limits::KEEPALIVE).await;
        }
    }

    async fn send_all(&self) -> Result<Infallible, String> {
        let mut pace = tokio::time::interval(self.account.part_interval());
        pace.set_missed_tick_behavior(MissedTickBehavior::Delay);
        loop {
            self.session.wait_due().await;
            let _sending = self.sending.lock().await;
            // One at a time, so that a node failure leaves at most one message unknown.
            for (row, message) in self.session.claim(1, limits::LEASE, false).await? {
                let result = self.submit(&row.party.address, &message, &mut pace).await;
                self.session.settle(message.id, result.clone()).await;
                if let SendResult::Unknown(error) = result {
                    return Err(error);
                }
            }
        }
    }

    async fn submit(&self, to: &str, message: &Message, pace: &mut Interval) -> SendResult {
        let sms = &self.session.spec.sms;
        let encoded = alphabet::encode(&message.content.text, sms.alphabet);
        let total = u8::try_from(encoded.parts.len()).unwrap_or(u8::MAX);
        // Stable across retries, so that the handset can complete a partly sent text.
        let reference =
            u16::try_from((message.id.conversation.0 % 251 + u64::from(message.id.seq)) % 256)
                .unwrap_or(0);
        let mut ids = Vec::new();
        for (data, number) in encoded.parts.iter().zip(1..=total) {
            pace.tick().await;
            if number == 1 && self.link.is_closed() {
                return self.session.retry(message, "not bound to the SMSC");
            }
            let body = pdu::submit(
                &sms.from,
                to,
                encoded.coding,
                Segment {
                    reference,
                    total,
                    number,
                },
                data,
            );
            let response = match self.submit_part(body).await {
                Ok(response) => response,
                Err(error) => return SendResult::Unknown(error),
            };
            let error = pdu::describe(response.status);
            match response.status {
                pdu::OK => ids.push(
                    normalise(&pdu::c_string(&response.body))
                        .chars()
                        .take(limits::ID_CHARACTERS)
                        .collect(),
                ),
                _ if number > 1 => {
                    return SendResult::Failed(format!("part {number} of {total}: {error}"));
                }
                pdu::THROTTLED | pdu::QUEUE_FULL | pdu::SYSTEM_ERROR => {
                    return self.session.retry(message, error);
                }
                _ => return SendResult::Failed(error),
            }
        }
        SendResult::Sent(ids)
    }

    async fn submit_part(&self, body: Vec<u8>) -> Result<Pdu, String> {
        for _ in 1..limits::THROTTLED_ATTEMPTS {
            let response = self.link.request(pdu::SUBMIT_SM, body.clone()).await?;
            if response.status != pdu::THROTTLED {
                return Ok(response);
            }
            sleep(limits::RETRY_PAUSE).await;
        }
        self.link.request(pdu::SUBMIT_SM, body).await
    }

    async fn receive_texts(
        &self,
        mut queue: mpsc::Receiver<UnackedPdu>,
    ) -> Result<Infallible, String> {
        let bound_at: TimeMs = self.account.context.now();
        loop {
            if let Err(ApiError(fault)) = reassembly::flush(self.account, bound_at).await {
                tracing::warn!(account = %self.account.id, reason = %fault.what, "cannot store a long SMS yet");
            }
            if let Ok(Some((pdu, delivery))) = timeout(limits::KEEPALIVE, queue.recv()).await {
                let stored = self.store(&pdu, delivery).await;
                self.is_refusing.store(stored.is_err(), Ordering::Relaxed);
                self.acknowledge(&pdu, stored).await?;
            }
        }
    }

    async fn store(&self, pdu: &Pdu, delivery: Option<Delivery>) -> Result<(), ApiError> {
        let account = self.account;
        let Some(Delivery {
            is_national,
            from,
            coding,
            data,
            segment,
            id,
            ..
        }) = delivery
        else {
            return account
                .set_aside(
                    &account.address("", false),
                    &pdu.body,
                    None,
                    "malformed SMPP PDU",
                )
                .await;
        };
        let from = account.address(&from, is_national);
        if let Some(Segment {
            reference,
            total,
            number,
        }) = segment.filter(|_| data.len() <= SMS_PART_BYTES)
        {
            let envelope = SmsEnvelope {
                account: account.id.clone(),
                from,
                reference,
                total,
            };
            return account
                .commit(SmsChange::Part(envelope, number, SmsPart { coding, data }))
                .await;
        }
        // Zeros are a placeholder, and would make every text a duplicate.
        let id = id.filter(|id| normalise(id) != "0");
        match alphabet::decode(&data, coding, account.spec.sms.alphabet) {
            Some(text) => account.receive(&from, text, id.as_deref()).await,
            None => {
                account
                    .set_aside(&from, &data, id.as_deref(), "binary SMS")
                    .await
            }
        }
    }

    async fn receive_receipts(
        &self,
        mut queue: mpsc::Receiver<UnackedPdu>,
    ) -> Result<Infallible, String> {
        loop {
            let (pdu, delivery) = queue.recv().await.ok_or("the connection closed")?;
            let recorded = match delivery.and_then(|delivery| {
                Receipt::from_smpp(&delivery, self.account.spec.sms.receipt_ids)
            }) {
                Some(receipt) => self.record(receipt).await,
                None => Ok(()),
            };
            self.acknowledge(&pdu, recorded).await?;
        }
    }

    async fn record(&self, Receipt { id, failure }: Receipt) -> Result<(), ApiError> {
        if self.account.receipt(&id, failure.clone()).await? {
            return Ok(());
        }
        // The receipt of a part may arrive while the next is being sent.
        drop(self.sending.lock().await);
        if !self.account.receipt(&id, failure).await? {
            tracing::warn!(account = %self.account.id, ?id, "SMS receipt matches no message; check `receipt_ids`");
        }
        Ok(())
    }

    async fn acknowledge(&self, pdu: &Pdu, committed: Result<(), ApiError>) -> Result<(), String> {
        if let Err(ApiError(fault)) = &committed {
            tracing::warn!(account = %self.account.id, reason = %fault.what, "asking the SMSC to redeliver");
        }
        self.link
            .write(pdu.response(if committed.is_ok() {
                pdu::OK
            } else {
                pdu::TEMPORARY_ERROR
            }))
            .await
    }
}
