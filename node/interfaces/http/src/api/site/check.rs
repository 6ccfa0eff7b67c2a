//! Validates a site file, describes what it does and lists all of its errors. Nothing is changed.

use axum::Json;
use strowger_api as api;
use strowger_model::site::Site;
use strowger_platform::operator_error::OperatorError;
use strowger_service::NodeContext;
use strowger_service::error::{ApiError, Body};
use strowger_service::reader::Unscoped;
use strowger_site as site;
use strowger_site::{describe, sources};
use strowger_supervisor::task;

use super::files::{MissingSecretFiles, fill_stored_secrets};
use super::versions::{active_version, attachments, mail_server_warning, require_single_tenant};
use crate::api::cluster::host_checks::{UploadedSiteFile, check_service_addresses};
use crate::api::ivr::tts::site_synthesizer;

pub async fn check(
    Unscoped(context): Unscoped,
    Body(mut upload): Body<api::SiteUpload>,
) -> Result<Json<api::SiteReport>, ApiError> {
    let missing_secrets = fill_stored_secrets(&context, &mut upload);
    let (file, text) = (upload.file.clone(), upload.text.clone());
    let (_, imported) = active_version(&context);
    let synthesizer = site_synthesizer(&context);
    let parse_task = task::spawn_blocking(move || {
        let parse = || {
            let attachments = attachments(&upload)?;
            site::read_with_tts(&upload.file, &upload.text, &attachments, &imported, &synthesizer)
        };
        (parse(), synthesizer.incomplete_error())
    });
    let (parsed, tts_incomplete) = parse_task.await?;
    let errors = match &parsed {
        Ok(parsed) => {
            let source = UploadedSiteFile { file: &file, text: &text };
            cluster_errors(&context, &parsed.site, source, &missing_secrets).await
        }
        Err(errors) => errors.clone().into_sorted(),
    };
    let mut report = match parsed {
        Ok(parsed) if errors.is_empty() => {
            let mut report = describe::report(&parsed.site);
            report.topics.extend(port_forwarding_topic(&context, &parsed.site));
            let source_warnings = sources::warnings(&context.state.read(), &parsed.site);
            report.warnings.extend(source_warnings);
            let zones = strowger_site::zones::warnings(&context.state.read(), &parsed.site);
            report.warnings.extend(zones);
            let unreachable = context.facade.unreachable_trunks(&parsed.site);
            report.warnings.extend(unreachable.into_values());
            report.warnings.extend_from_slice(&parsed.ineffective);
            report.warnings.extend(mail_server_warning(&context, &parsed.site));
            let pending_tts = tts_incomplete.map(|error| format!("{}; this can take a while", error.what));
            report.warnings.extend(pending_tts);
            report
        }
        _ => api::SiteReport::default(),
    };
    report.errors = errors.iter().map(OperatorError::to_problem).collect();
    Ok(Json(report))
}

/// The port forwarding that the NAT router needs, if the site is behind one.
fn port_forwarding_topic(context: &NodeContext, site: &Site) -> Option<api::SiteTopic> {
    let public = site.public.as_ref()?;
    Some(api::SiteTopic {
        title: format!("Port forwarding required on the router at {}", public.address),
        lines: context.facade.port_forwards(site),
    })
}

/// The reasons why this cluster would reject an otherwise valid site.
async fn cluster_errors(
    context: &NodeContext,
    site: &Site,
    source: UploadedSiteFile<'_>,
    missing_secrets: &MissingSecretFiles,
) -> Vec<OperatorError> {
    let tenant = require_single_tenant(context, &site.tenant).map_err(|error| error.0);
    let addresses = check_service_addresses(context, site, Some(source)).await;
    let checks = [tenant, addresses, missing_secrets.check(site)].into_iter();
    checks.filter_map(Result::err).collect()
}
