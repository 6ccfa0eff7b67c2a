//! The SMPP connector: one transceiver bind, which receives texts and receipts, and shares its link with the outbox.

use std::convert::Infallible;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use rustls_pki_types::ServerName;
use strowger_model::conversation::sms::{SmsChange, SmsEnvelope, SmsPart};
use strowger_model::limits::SMS_PART_BYTES;
use strowger_model::time::TimeMs;
use strowger_platform::http_client::{parse_ca_certificates, tls_config};
use strowger_service::error::ApiError;
use tokio::net::TcpStream;
use tokio::sync::{mpsc, watch};
use tokio::time::{sleep, timeout};
use tokio_rustls::TlsConnector;
use tokio_rustls::client::TlsStream;
use tokio_util::either::Either;

use super::account::Account;
use super::link::{Link, UnackedPdu};
use super::pdu::{self, Delivery, Pdu, Segment};
use super::receipt::{Receipt, normalise};
use super::{alphabet, limits, reassembly, smpp_status};
use crate::channels::connector::{Connector, Session, with_timeout};

pub struct Smpp {
    /// The link while it is bound.
    pub bound: watch::Sender<Option<Arc<Link>>>,
}

impl Connector for Smpp {
    const ACTIVITY: &'static str = "SMPP";

    async fn run(&self, session: &Session) -> Result<Infallible, String> {
        let sms = &session.spec.sms;
        let bind = pdu::bind(&sms.user, &session.secret()?, &sms.system_type);
        let link = Arc::new(Link::new(with_timeout(limits::TIMEOUT, connect(session)).await?));
        let (texts, queued_texts) = mpsc::channel(limits::WINDOW);
        let (receipts, queued_receipts) = mpsc::channel(limits::WINDOW);
        let read_loop = async {
            let Err(reason) = link.read(&texts, &receipts).await;
            link.close(&reason);
            // `bind_task` reports the close reason, unless it first sees that the bind was rejected.
            std::future::pending::<Infallible>().await
        };
        let bind_task = async {
            let response = link.request(pdu::BIND_TRANSCEIVER, bind).await;
            let response = response.map_err(|failure| link.close_reason().unwrap_or(failure.message))?;
            if !response.is_success() {
                let failure = smpp_status::classify(response.status);
                return Err(format!("the SMSC refused the bind: {failure}"));
            }
            let bound = Bind {
                session,
                account: Account::from_session(session),
                link: &link,
                published: &self.bound,
                is_store_failing: AtomicBool::new(false),
            };
            self.bound.send_replace(Some(Arc::clone(&link)));
            tokio::select! {
                result = bound.keep_alive() => result,
                result = bound.receive_texts(queued_texts) => result,
                result = bound.receive_receipts(queued_receipts) => result,
            }
        };
        tokio::select! {
            never = read_loop => match never {},
            result = bind_task => result,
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
    let host = address.rsplit_once(':').unwrap_or_default().0.trim_matches(['[', ']']);
    let name = ServerName::try_from(host.to_owned()).map_err(|error| error.to_string())?;
    let config = tls_config(&parse_ca_certificates(session.spec.sms.ca_certs.as_deref().unwrap_or_default())?)?;
    TlsConnector::from(Arc::new(config)).connect(name, socket).await.map(Either::Right).map_err(failed)
}

struct Bind<'a> {
    session: &'a Session,
    account: Account<'a>,
    link: &'a Arc<Link>,
    published: &'a watch::Sender<Option<Arc<Link>>>,
    /// The last text could not be stored, so a keepalive does not count as a success.
    is_store_failing: AtomicBool,
}

/// Sends `unbind`, since a connector is stopped by dropping it. Otherwise, the SMSC may refuse the next connector as
/// already bound.
impl Drop for Bind<'_> {
    fn drop(&mut self) {
        self.link.close("not bound to the SMSC");
        self.published.send_replace(None);
        if let Ok(runtime) = tokio::runtime::Handle::try_current() {
            let link = Arc::clone(self.link);
            runtime.spawn(async move { timeout(limits::UNBIND_TIMEOUT, link.unbind()).await });
        }
    }
}

impl Bind<'_> {
    async fn keep_alive(&self) -> Result<Infallible, String> {
        loop {
            let response = self.link.request(pdu::ENQUIRE_LINK, Vec::new()).await;
            let status = response.map_err(|failure| failure.message)?.status;
            // An SMSC that throttles keepalives, or does not implement them, has still kept the bind.
            if ![pdu::OK, pdu::THROTTLED, pdu::INVALID_COMMAND].contains(&status) {
                return Err(format!("the SMSC refused a keepalive: {}", smpp_status::classify(status)));
            }
            if !self.is_store_failing.load(Ordering::Relaxed) {
                self.session.report_success();
            }
            sleep(limits::KEEPALIVE).await;
        }
    }

    async fn receive_texts(&self, mut queue: mpsc::Receiver<UnackedPdu>) -> Result<Infallible, String> {
        let bound_at: TimeMs = self.account.context.now();
        loop {
            if let Err(ApiError(error)) = reassembly::flush(self.account, bound_at).await {
                tracing::warn!(account = %self.account.id, reason = %error.what, "cannot store a long SMS yet");
            }
            if let Ok(Some((pdu, delivery))) = timeout(limits::KEEPALIVE, queue.recv()).await {
                let stored = self.store(&pdu, delivery).await;
                self.is_store_failing.store(stored.is_err(), Ordering::Relaxed);
                self.acknowledge(&pdu, stored).await?;
            }
        }
    }

    async fn store(&self, pdu: &Pdu, delivery: Option<Delivery>) -> Result<(), ApiError> {
        let account = self.account;
        let Some(Delivery { is_national, from, to, coding, data, segment, id, .. }) = delivery else {
            return account
                .quarantine(&account.normalise_address("", false), &pdu.body, None, "malformed SMPP PDU")
                .await;
        };
        let from = account.normalise_address(&from, is_national);
        let to = account.other_number(&to);
        if let Some(Segment { reference, total, number }) = segment.filter(|_| data.len() <= SMS_PART_BYTES) {
            let envelope = SmsEnvelope {
                account: account.id.clone(),
                from,
                reference,
                total,
                to: to.filter(|_| account.context.has_level(3)),
            };
            return account.commit(SmsChange::Part(envelope, number, SmsPart { coding, data })).await;
        }
        // An all-zero id is a placeholder. Using it for deduplication would make every text a duplicate.
        let id = id.filter(|id| normalise(id) != "0");
        match alphabet::decode(&data, coding, account.spec.sms.alphabet) {
            Some(text) => account.receive((&from, to), text, id.as_deref()).await,
            None => account.quarantine(&from, &data, id.as_deref(), "binary SMS").await,
        }
    }

    async fn receive_receipts(&self, mut queue: mpsc::Receiver<UnackedPdu>) -> Result<Infallible, String> {
        loop {
            // Not every SMSC redelivers receipts, so those that have arrived are recorded before a rebind.
            let (pdu, delivery) = tokio::select! {
                biased;
                Some(receipt) = queue.recv() => receipt,
                reason = self.link.closed() => return Err(reason),
            };
            let recorded =
                match delivery.and_then(|delivery| Receipt::from_smpp(&delivery, self.account.spec.sms.receipt_ids)) {
                    Some(receipt) => self.record(receipt).await,
                    None => Ok(()),
                };
            if let Err(reason) = self.acknowledge(&pdu, recorded).await {
                self.link.close(&reason);
            }
        }
    }

    async fn record(&self, Receipt { id, failure }: Receipt) -> Result<(), ApiError> {
        if failure.is_none() && self.account.receipt(&id, None).await? {
            return Ok(());
        }
        // A part's receipt may arrive while the next part is being sent, so wait until the send result has been
        // recorded.
        self.session.wait_settled().await;
        if !self.account.receipt(&id, failure).await? {
            tracing::warn!(account = %self.account.id, ?id, "SMS receipt matches no message; check `receipt_ids`");
        }
        Ok(())
    }

    async fn acknowledge(&self, pdu: &Pdu, committed: Result<(), ApiError>) -> Result<(), String> {
        if let Err(ApiError(error)) = &committed {
            tracing::warn!(account = %self.account.id, reason = %error.what, "asking the SMSC to redeliver");
        }
        self.link.write(pdu.response(if committed.is_ok() { pdu::OK } else { pdu::TEMPORARY_ERROR })).await
    }
}
