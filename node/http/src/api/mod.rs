//! The HTTP and WebSocket interface, version 1, on every node.
//!
//! Reads summarise the state under a short lock. Changes are proposed as commands and answered
//! after their commit. Nothing is decided here. Bodies, times, connections and event readers
//! are limited.

mod actors;
mod at_hand;
mod audit;
mod audit_findings;
mod auth;
mod availability;
mod backup;
mod backward;
mod blocklist;
mod board;
mod call_data;
mod call_history;
mod campaigns;
mod cards;
mod cases;
mod certificate;
mod changes;
mod chat;
mod clock;
mod compliance;
mod connectors;
mod contacts;
mod conversations;
mod copies;
mod crm;
mod customers;
mod dead_letters;
mod demo;
mod desk_interaction;
mod desk_lists;
mod dial;
mod events;
mod faq;
mod finding;
mod forwarding;
mod health;
mod import_check;
mod import_runs;
mod imports;
mod kept_files;
mod ladder;
mod leads;
mod listen;
mod listening;
mod loans;
pub mod local;
mod login;
mod logins;
mod look_ups;
mod machines;
mod mailboxes;
mod merging;
mod openapi;
mod outages;
mod pages;
mod passwords;
mod phones;
mod planning;
mod queue_log;
mod reads;
mod recordings;
mod records;
mod report_page;
mod reports;
mod restore_hold;
mod reviews;
mod rights;
mod say;
mod segments;
mod sip_trace;
mod site_check;
mod site_edits;
mod sites;
mod sms;
mod spending;
mod statements;
mod targets;
mod tasks;
mod tokens;
mod training;
mod transcripts;
mod unwritten;
mod uploads;
mod web;
mod why;
mod workplace;

use std::net::{Ipv4Addr, SocketAddr};
use std::sync::Arc;
use std::sync::atomic::Ordering;

use axum::extract::DefaultBodyLimit;
use axum::routing::{delete, get, post, put};
use axum::{Router, middleware};
use strowger_cluster::beat;
use strowger_core::ids::NodeId;
use strowger_platform::fault::code;
use strowger_service::{NodeContext, error, open_alarms as alarms, page_phone, quorum};

pub use self::listen::ListenError;
use crate::limits;

/// Serves the interface at `address` until [`NodeContext::stop`] is cancelled: plain HTTP
/// on loopback, TLS elsewhere. A node elsewhere is served on loopback too, at the same port,
/// for commands on its machine; where several nodes share a machine the first has that port.
///
/// # Errors
/// [`ListenError`] when the address cannot be bound or TLS cannot be set up.
pub async fn serve(
    context: &Arc<NodeContext>,
    address: SocketAddr,
) -> Result<tokio::task::JoinHandle<()>, ListenError> {
    let certificate = context.certificates.https.clone();
    let listening = listen::Listening::bind(address, certificate).await?;
    let budget = listening.budget.clone();
    context.spawn("web", move |context| web::run(context, budget.clone()));
    let serving = listening.serve(router(Arc::clone(context)), context.stop.clone());
    if !address.ip().is_loopback() {
        let near = SocketAddr::new(Ipv4Addr::LOCALHOST.into(), address.port());
        match listen::Listening::bind(near, None).await {
            Ok(near) => {
                tokio::spawn(near.serve(router(Arc::clone(context)), context.stop.clone()));
            }
            Err(why) => tracing::info!(%why, "REST API not listening on loopback"),
        }
    }
    context.spawn("clock-offsets", |context| {
        strowger_platform::clock::watch_skew(
            NodeId(context.cluster.node()),
            context.conditions.clone(),
        )
    });
    context.spawn("invariants", watch_state);
    context.spawn("alarms", alarms::watch);
    context.spawn("joining-nodes", alarms::watch_newcomers);
    context.spawn("quorum", quorum::watch);
    context.spawn("token-file", tokens::keep_file);
    if let Some(certificate) = context.certificates.https.clone() {
        context.spawn("https-certificate", move |context| {
            Arc::clone(&certificate).keep(context.conditions.clone())
        });
    }
    context.spawn("crash-alarms", |context| {
        strowger_platform::alarms::report_crashes(context.conditions.clone())
    });
    context.spawn("conditions", |context| {
        let life = (
            NodeId(context.cluster.node()),
            context.cluster.incarnation(),
        );
        strowger_platform::alarms::run(
            context.conditions.clone(),
            context.commands.clone(),
            context.state.clone(),
            life,
        )
    });
    Ok(tokio::spawn(serving))
}

/// Checks the invariants of the committed state after a change, at most every second. If there are many calls and
/// agents, only the counts are checked, so that `apply` never waits long.
async fn watch_state(context: Arc<NodeContext>) {
    let mut every = beat::every(limits::CHECK_INTERVAL);
    let mut checked = 0;
    loop {
        every.tick().await;
        context.until(|state| state.meta.index != checked).await;
        let mut found = {
            let state = context.state.read();
            checked = state.meta.index;
            if state.calls.len() + state.agents.len() <= limits::CHECKED_WHOLE_MAX {
                state.check()
            } else {
                state.check_figures()
            }
        };
        found.truncate(limits::BREACHES_SHOWN_MAX);
        if !found.is_empty() {
            context.breaches.fetch_add(1, Ordering::Relaxed);
        }
        let mut broken = context.broken.lock();
        for what in found.iter().filter(|what| !broken.contains(what)) {
            tracing::error!(code = code::INVARIANT, what, "invariant violated");
        }
        *broken = found;
    }
}

/// Customers, their records, how they come here, and the campaigns for which they are called.
fn of_customers() -> Router<Arc<NodeContext>> {
    Router::new()
        .route(
            "/v1/customers",
            get(customers::list).post(customers::create),
        )
        .route(
            "/v1/customers/{id}",
            get(customers::card)
                .put(customers::put)
                .patch(customers::patch)
                .delete(customers::remove),
        )
        .route("/v1/customers/{id}/history", get(crm::customer_history))
        .route("/v1/customers/{id}/merge", post(merging::merge))
        .route("/v1/segments", get(segments::list))
        .route("/v1/segments/try", get(segments::try_out))
        .route("/v1/steps", get(segments::steps))
        .route("/v1/kinds", get(crm::kinds))
        .route("/v1/records/{kind}", get(crm::list).post(crm::create))
        .route(
            "/v1/records/{kind}/{id}",
            get(crm::show)
                .put(crm::put)
                .patch(crm::patch)
                .delete(crm::remove),
        )
        .route("/v1/records/{kind}/{id}/history", get(crm::record_history))
        .route("/v1/cases", get(cases::list).post(cases::create))
        .route(
            "/v1/cases/{id}",
            get(cases::show).patch(cases::patch).delete(cases::remove),
        )
        .route("/v1/cases/{id}/history", get(cases::history))
        .route("/v1/cases/kinds", get(cases::kinds))
        .route("/v1/cases/count", get(cases::count))
        .route("/v1/card", get(cards::test))
        .route("/v1/unwritten", get(unwritten::list))
        .route("/v1/import-runs", get(import_runs::list_runs))
        .route("/v1/import-runs/{id}", get(import_runs::show_run))
        .route("/v1/import-runs/{id}/spared", get(import_runs::spared_rows))
        .route("/v1/import-runs/{id}/undo", post(import_runs::undo_run))
        .route("/v1/imports", get(customers::imports))
        .route("/v1/imports/{id}", get(customers::progress))
        .route("/v1/imports/{id}/rejects", get(customers::rejects))
        .route("/v1/campaigns", get(campaigns::list))
        .route("/v1/campaigns/{name}", get(campaigns::show))
        .route("/v1/tasks/{id}/conversion", post(tasks::convert))
        .route("/v1/campaigns/{name}/try", get(campaigns::trial))
        .route(
            "/v1/campaigns/{name}/compliance",
            get(compliance::compliance_report),
        )
        .route("/v1/campaigns/{name}/pause", post(campaigns::pause))
        .route("/v1/campaigns/{name}/resume", post(campaigns::resume))
        .route("/v1/tasks", get(tasks::list).post(tasks::create))
        .route(
            "/v1/tasks/{id}",
            get(tasks::show).patch(tasks::edit).delete(tasks::remove),
        )
        .route("/v1/optouts", get(tasks::opt_outs).post(tasks::opt_out))
        .route("/v1/optouts/{number}", delete(tasks::opt_in))
        .route("/v1/copies", get(copies::list))
        .route("/v1/copies/{name}/run", post(copies::run))
        .route("/v1/erasures", get(rights::list).post(rights::erase))
}

fn router(context: Arc<NodeContext>) -> Router {
    let small = Router::new()
        .route("/v1/cluster", get(reads::cluster))
        .route("/v1/overview", get(reads::overview))
        .route("/v1/alarms", get(alarms::list))
        .route("/v1/board", get(board::show))
        .route("/v1/forecast", get(planning::forecast_calls))
        .route("/v1/shifts/coverage", get(planning::shift_coverage))
        .route("/v1/shifts/adherence", get(planning::shift_adherence))
        .route("/v1/unreached", get(board::unreached))
        .route("/v1/nodes", get(reads::nodes))
        .route("/v1/nodes/{id}", get(reads::node))
        .route("/v1/nodes/addresses", get(pages::addresses))
        .route("/v1/nodes/invite", post(changes::invite))
        .route("/v1/extensions", get(reads::extensions))
        .route("/v1/extensions/{number}", get(reads::extension))
        .route("/v1/registrations", get(reads::registrations))
        .route("/v1/agents", get(reads::agents))
        .route("/v1/agents/{id}", get(reads::agent))
        .route("/v1/desk", get(workplace::desk))
        .route("/v1/desk/customers", get(desk_lists::customer_search))
        .route("/v1/desk/directory", get(desk_lists::directory))
        .route("/v1/desk/history", get(desk_lists::call_history))
        .route("/v1/interactions/{id}/desk", get(desk_interaction::show))
        .route("/v1/desk/phone", post(page_phone::begin))
        .route("/v1/desk/products", get(leads::products))
        .route("/v1/faq", get(faq::faq))
        .route("/v1/queues", get(reads::queues))
        .route("/v1/queues/{name}", get(reads::queue))
        .route("/v1/hours", get(reads::all_hours))
        .route("/v1/hours/{name}", get(reads::hours))
        .route("/v1/hours/{name}/days/{date}", get(reads::hours_day))
        .route("/v1/calls", get(reads::calls))
        .route("/v1/calls/{id}", get(reads::call))
        .route("/v1/calls/{id}/why", get(reads::why))
        .route("/v1/calls/{id}/sentence", get(why::sentence))
        .route("/v1/calls/{id}/ladder", get(ladder::ladder))
        .route("/v1/trunks/{name}/trace", get(sip_trace::trunk_trace))
        .route(
            "/v1/extensions/{number}/trace",
            get(sip_trace::extension_trace),
        )
        .route("/v1/callbacks", get(reads::callbacks))
        .route("/v1/callbacks/{id}", delete(changes::withdraw))
        .route("/v1/trunks", get(reads::trunks))
        .route("/v1/trunks/{name}", get(reads::trunk))
        .route("/v1/route", get(reads::route))
        .route("/v1/blocklist", get(blocklist::list).post(blocklist::add))
        .route("/v1/blocklist/{caller}", delete(blocklist::remove))
        .route("/v1/outages/{id}", delete(outages::end))
        .route("/v1/targets", get(targets::list))
        .route("/v1/targets/{name}", get(targets::show))
        .route("/v1/targets/{name}/days", get(targets::days))
        .route("/v1/canaries", get(targets::canaries))
        .route("/v1/canaries/{name}", get(targets::canary))
        .route("/v1/canaries/{name}/rollback", post(targets::roll_back))
        .route("/v1/canaries/{name}/restart", post(targets::restart))
        .route("/v1/limits", get(spending::list))
        .route("/v1/limits/{of}", get(spending::show))
        .route("/v1/clock", get(clock::show))
        .route("/v1/clock/confirm", post(clock::confirm))
        .route("/v1/alarms/{code}/acknowledge", post(alarms::acknowledge))
        .route("/v1/actors", get(actors::list))
        .route("/v1/actors/{kind}/{id}/crash", post(actors::crash))
        .route(
            "/v1/certificate",
            get(certificate::show)
                .put(certificate::install)
                .delete(certificate::remove),
        )
        .route("/v1/restore-holds", get(restore_hold::list_holds))
        .route(
            "/v1/restore-holds/{id}/resume",
            post(restore_hold::resume_hold),
        )
        .route(
            "/v1/restore-holds/{id}/discard",
            post(restore_hold::discard_hold),
        )
        .route("/v1/dead-letters", get(dead_letters::list))
        .route(
            "/v1/dead-letters/{selector}/resend",
            post(dead_letters::resend),
        )
        .route("/v1/dead-letters/{selector}", delete(dead_letters::discard))
        .route("/v1/bans", get(spending::bans).post(spending::ban))
        .route("/v1/bans/{source}", delete(spending::lift))
        .route("/v1/flow", get(reads::flow))
        .route("/v1/look-up", get(look_ups::test))
        .route("/v1/cdrs", get(records::cdrs))
        .route("/v1/cdrs/page", get(records::page))
        .route("/v1/cdrs/{id}", get(records::show))
        .route("/v1/transcripts", get(transcripts::search))
        .route(
            "/v1/recordings/{id}/transcript",
            get(transcripts::show).post(transcripts::request),
        )
        .route(
            "/v1/training/calls",
            get(training::list).post(training::start),
        )
        .route("/v1/training/report", get(training::report))
        .route("/v1/recordings", get(recordings::list))
        .route(
            "/v1/recordings/{id}",
            get(recordings::show).delete(recordings::remove),
        )
        .route("/v1/recordings/{id}/sound", get(recordings::sound))
        .route("/v1/recordings/{id}/link", post(recordings::link))
        .route("/v1/recordings/{id}/play", post(recordings::play))
        .route("/v1/recordings/{id}/review", put(recordings::review))
        .route("/v1/recordings/{id}/hold", put(recordings::hold))
        .route("/v1/say", get(say::hear).post(say::play))
        .route("/v1/mailboxes", get(mailboxes::list))
        .route("/v1/mailboxes/{name}", get(mailboxes::show))
        .route("/v1/messages/{id}", delete(mailboxes::remove))
        .route("/v1/messages/{id}/sound", get(mailboxes::sound))
        .route("/v1/messages/{id}/play", post(mailboxes::play))
        .route("/v1/messages/{id}/forward", post(mailboxes::forward))
        .route("/v1/figures", get(reports::figures))
        .route("/v1/figures/intervals", get(reports::intervals))
        .route("/v1/queue-log", get(queue_log::export_queue_log))
        .route("/v1/figures/file", get(reports::file))
        .route("/v1/reports", get(reports::list))
        .route(
            "/v1/clients/{client}/statements/{month}",
            get(statements::show),
        )
        .route(
            "/v1/clients/{client}/statements/{month}/file",
            get(statements::file),
        )
        .route("/v1/site", get(sites::current))
        .route(
            "/v1/site/objects/{section}",
            get(site_edits::list_objects).post(site_edits::create_object),
        )
        .route(
            "/v1/site/objects/{section}/{name}",
            get(site_edits::show_object)
                .patch(site_edits::update_object)
                .delete(site_edits::delete_object),
        )
        .route("/v1/loans", post(loans::start_loan))
        .route("/v1/loans/{queue}/{agent}", delete(loans::end_loan))
        .route("/v1/site/history", get(sites::history))
        .route("/v1/site/rollback", post(sites::rollback))
        .route("/v1/commands", post(changes::command))
        .route("/v1/phones", get(phones::list).post(phones::add))
        .route("/v1/phones/{mac}", get(phones::show).delete(phones::remove))
        .route("/v1/phones/{mac}/renew", post(phones::renew))
        .route("/v1/tokens", get(tokens::list).post(tokens::create))
        .route("/v1/tokens/{id}", delete(tokens::revoke))
        .route("/v1/tokens/renew-admin", post(tokens::renew_admin))
        .merge(login::routes())
        .merge(reviews::routes())
        .route("/v1/audit", get(audit::list))
        .route("/v1/audit/findings", get(audit_findings::list))
        .route("/v1/openapi.json", get(openapi::document))
        .route("/metrics", get(health::metrics))
        .merge(of_customers())
        .layer(DefaultBodyLimit::max(limits::BODY_BYTES_MAX));
    let upload = Router::new()
        .route("/v1/site", post(sites::upload))
        .route("/v1/site/edits", post(site_edits::edit_site))
        .route("/v1/site/check", post(site_check::check))
        .layer(DefaultBodyLimit::max(limits::UPLOAD_BYTES_MAX));
    let import = Router::new()
        .route("/v1/imports/check", post(import_check::check))
        .route("/v1/customers/import", post(customers::import))
        .route("/v1/records/{kind}/import", post(crm::import))
        .route("/v1/campaigns/{name}/import", post(campaigns::import))
        .route("/v1/extensions/import", post(imports::import))
        .route("/v1/phones/import", post(phones::import))
        .route(
            "/v1/shifts",
            get(planning::list_shifts)
                .post(planning::import_shifts)
                .delete(planning::remove_shifts),
        )
        .route("/v1/demo/history", post(demo::load))
        .route("/v1/outages", get(outages::list).post(outages::start))
        .layer(DefaultBodyLimit::max(limits::IMPORT_BYTES_MAX));
    let timed = small
        .merge(upload)
        .merge(conversations::routes())
        .merge(import)
        .layer(middleware::from_fn_with_state(
            Arc::clone(&context),
            machines::with_room,
        ))
        .layer(middleware::from_fn(error::timed));
    let closed = timed
        .route("/v1/events", get(events::connect))
        .route("/v1/backup", get(backup::take))
        .route("/v1/reports/html", get(report_page::file))
        .route("/reports", get(report_page::page))
        .route("/reports/calls", get(call_history::page))
        .route("/v1/person/data", get(rights::data))
        .layer(middleware::map_response(error::as_json))
        .layer(middleware::from_fn_with_state(
            Arc::clone(&context),
            auth::admit,
        ));
    // Health checks reveal nothing that helps an attacker, and load balancers send them without a
    // token.
    Router::new()
        .route("/health/live", get(health::live))
        .route("/health/ready", get(health::ready))
        .route("/health/files", get(health::files))
        // The path itself is the secret.
        .route("/listen/{pass}", get(recordings::open))
        .merge(connectors::public_routes())
        // Files without data.
        .route("/agent", get(pages::agent))
        .route("/wall", get(pages::wall))
        .route("/review", get(pages::review))
        .route("/review/", get(pages::review))
        .route("/review/{id}", get(pages::review))
        .route("/page/{*name}", get(pages::part))
        .merge(chat::routes())
        .merge(sms::public_routes())
        .merge(login::public_routes())
        .merge(closed)
        .fallback(error::no_such_path)
        .method_not_allowed_fallback(error::no_such_method)
        .layer(middleware::from_fn_with_state(
            Arc::clone(&context),
            availability::gate,
        ))
        .layer(middleware::from_fn(pages::answer_pages))
        .with_state(context)
}
