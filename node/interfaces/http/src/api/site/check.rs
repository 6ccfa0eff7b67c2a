//! Validates a site file, describes what it does and lists all of its errors. Nothing is changed.

use axum::Json;
use strowger_api as api;
use strowger_model::site::Site;
use strowger_platform::fault::OperatorError;
use strowger_service::NodeContext;
use strowger_service::error::{ApiError, Body};
use strowger_service::reader::Unscoped;
use strowger_site as site;
use strowger_site::{describe, sources};
use strowger_supervisor::task;

use super::files::{MissingSecretFiles, fill_stored_secrets};
use super::versions::{active_version, attachments, mail_server_warning, require_single_tenant};
use crate::api::cluster::host_checks::{UploadedSiteFile, check_service_addresses};
use crate::api::ivr::tts::site_voice;

pub async fn check(
    Unscoped(context): Unscoped,
    Body(mut upload): Body<api::SiteUpload>,
) -> Result<Json<api::SiteReport>, ApiError> {
    let lacking = fill_stored_secrets(&context, &mut upload);
    let (file, text) = (upload.file.clone(), upload.text.clone());
    let (_, imported) = active_version(&context);
    let voice = site_voice(&context);
    let reading = task::spawn_blocking(move || {
        let read = || {
            let attachments = attachments(&upload)?;
            site::read_with_tts(&upload.file, &upload.text, &attachments, &imported, &voice)
        };
        (read(), voice.incomplete_error())
    });
    let (read, unfinished) = reading.await?;
    let mistakes = match &read {
        Ok(read) => {
            let named = UploadedSiteFile { file: &file, text: &text };
            refusals(&context, &read.site, named, &lacking).await
        }
        Err(mistakes) => mistakes.clone().into_sorted(),
    };
    let mut report = match read {
        Ok(read) if mistakes.is_empty() => {
            let mut report = describe::report(&read.site);
            report.topics.extend(forwards(&context, &read.site));
            let shared = sources::warnings(&context.state.read(), &read.site);
            report.warnings.extend(shared);
            let zones = strowger_site::zones::warnings(&context.state.read(), &read.site);
            report.warnings.extend(zones);
            let unreachable = context.gauges.unreachable_trunks(&read.site);
            report.warnings.extend(unreachable.into_values());
            report.warnings.extend_from_slice(&read.ineffective);
            report.warnings.extend(mail_server_warning(&context, &read.site));
            let left = unfinished.map(|fault| format!("{}; this can take a while", fault.what));
            report.warnings.extend(left);
            report
        }
        _ => api::SiteReport::default(),
    };
    report.mistakes = mistakes.iter().map(OperatorError::to_problem).collect();
    Ok(Json(report))
}

/// The port forwarding that the NAT router needs, if the site is behind one.
fn forwards(context: &NodeContext, site: &Site) -> Option<api::SiteTopic> {
    let public = site.public.as_ref()?;
    Some(api::SiteTopic {
        title: format!("Port forwarding required on the router at {}", public.address),
        lines: context.gauges.port_forwards(site),
    })
}

/// The reasons why this cluster would reject an otherwise valid site.
async fn refusals(
    context: &NodeContext,
    site: &Site,
    named: UploadedSiteFile<'_>,
    lacking: &MissingSecretFiles,
) -> Vec<OperatorError> {
    let tenant = require_single_tenant(context, &site.tenant).map_err(|refused| refused.0);
    let addresses = check_service_addresses(context, site, Some(named)).await;
    let refused = [tenant, addresses, lacking.check(site)].into_iter();
    refused.filter_map(Result::err).collect()
}
