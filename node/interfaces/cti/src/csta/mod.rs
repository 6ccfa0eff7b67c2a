//! A subset of CSTA Phase III (ECMA-269) in XML (ECMA-323, edition 3) over TCP.
//!
//! A connection handles one request at a time, so a response precedes the events that its request caused.

mod agents;
mod application;
mod call_control;
mod events;
mod failure;
mod frame;
mod model;
mod monitors;
mod routing;
mod services;
mod status;
mod xml;

use std::io;
use std::sync::Arc;

use bytes::BytesMut;
use tokio::time::{MissedTickBehavior, interval, sleep_until};

use self::application::Application;
use self::failure::Failure;
use self::frame::{EVENT, InvokeId};
use self::monitors::Monitors;
use self::routing::Routing;
use self::services::Services;
use self::status::StatusRegistration;
use self::xml::Element;
use crate::Cti;
use crate::connection::Connection;
use crate::limits::CSTA_STATUS_INTERVAL;

const NAMESPACE: &str = "http://www.ecma-international.org/standards/ecma-323/csta/ed3";
/// The XML namespace of Avaya DMCC services and private data.
const AVAYA: &str = "http://www.avaya.com/csta";

pub(crate) async fn serve(cti: Arc<Cti>, connection: Connection) -> io::Result<()> {
    let mut link = Link { connection, input: BytesMut::new() };
    while let Some((invoke, request)) = link.receive().await? {
        let started = match request {
            Ok(request) if request.name == application::START => {
                Application::start(&cti, &mut link.connection, &request).await
            }
            Ok(_) => Err(Failure::operation("securityViolation", "send StartApplicationSession first").element()),
            Err(failure) => Err(failure.element()),
        };
        match started {
            Err(error_response) => link.respond(invoke, error_response).await?,
            Ok((response, application, session)) => {
                link.respond(invoke, response).await?;
                let services = Services {
                    context: Arc::clone(&cti.context),
                    session,
                    monitors: Monitors::default(),
                    routing: Routing::default(),
                    status: StatusRegistration::default(),
                };
                return run_session(link, application, services).await;
            }
        }
    }
    Ok(())
}

async fn run_session(mut link: Link, mut application: Application, mut services: Services) -> io::Result<()> {
    let mut status_check = interval(CSTA_STATUS_INTERVAL);
    status_check.set_missed_tick_behavior(MissedTickBehavior::Skip);
    let reason = loop {
        tokio::select! {
            // Send pending events before handling requests, so that an old event never arrives after a newer snapshot.
            biased;
            () = sleep_until(application.expires) => {
                break Element::leaf("definedTermReason", "sessionTimerExpired");
            }
            _ = status_check.tick(), if services.status.is_active() => {
                let change = services.status.poll_change(&services.context);
                link.send_events(Vec::from_iter(change)).await?;
            }
            batch = services.session.next() => match batch {
                Ok(batch) => {
                    let mut reports = Vec::new();
                    for update in &batch.updates {
                        reports.extend(services.monitors.reports(update));
                        reports.extend(services.routing.requests(update));
                    }
                    link.send_events(reports).await?;
                }
                Err(error) => break Element::leaf("serverTermReason", error),
            },
            received = link.receive() => {
                let Some((invoke, request)) = received? else { return Ok(()) };
                let response = match request {
                    // Acknowledgements of our own requests.
                    Ok(reply) if matches!(&*reply.name, "SystemStatusResponse" | "MonitorStopResponse" | "CSTAErrorCode") => continue,
                    Ok(request) if routing::REPLIES.contains(&&*request.name) => {
                        match services.route(&request).await {
                            Ok(reports) => {
                                link.send_events(reports).await?;
                                continue;
                            }
                            Err(failure) => failure.element(),
                        }
                    }
                    Ok(request) => match application.respond(&request) {
                        Some(response) => response,
                        None => services.respond(&request).await,
                    },
                    Err(failure) => failure.element(),
                };
                link.respond(invoke, response).await?;
                if application.is_stopped {
                    return Ok(());
                }
            }
        }
    };
    link.send_events(vec![application.terminated(reason)]).await
}

/// A connection that carries framed XML.
struct Link {
    connection: Connection,
    input: BytesMut,
}

impl Link {
    /// The next request; `None` at the end of the stream. Cancel-safe.
    async fn receive(&mut self) -> io::Result<Option<(InvokeId, Result<Element, Failure>)>> {
        loop {
            if let Some((invoke, document)) = frame::decode(&mut self.input)? {
                let invalid = |error| Failure::operation("generic", format!("invalid XML: {error}"));
                return Ok(Some((invoke, Element::parse(&document).map_err(invalid))));
            }
            if self.connection.read(&mut self.input).await? == 0 {
                return Ok(None);
            }
        }
    }

    async fn respond(&mut self, invoke: InvokeId, response: Element) -> io::Result<()> {
        let mut output = Vec::new();
        if let Err(error) = encode(&mut output, invoke, response) {
            let failure = Failure::resource("resourceLimitExceeded", error.to_string());
            encode(&mut output, invoke, failure.element())?;
        }
        self.connection.write(&output).await
    }

    async fn send_events(&mut self, events: Vec<Element>) -> io::Result<()> {
        if events.is_empty() {
            return Ok(());
        }
        let mut output = Vec::new();
        for event in events {
            encode(&mut output, EVENT, event)?;
        }
        self.connection.write(&output).await
    }
}

fn encode(output: &mut Vec<u8>, invoke: InvokeId, mut message: Element) -> io::Result<()> {
    message.namespace.get_or_insert(NAMESPACE);
    frame::encode(output, invoke, message.document().as_bytes())
}
