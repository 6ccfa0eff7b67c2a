//! Says in words what a site file does, and names all of its mistakes. Nothing is changed.

use axum::Json;
use strowger_api as api;
use strowger_core::site::Site;
use strowger_platform::fault::Fault;
use strowger_service::NodeContext;
use strowger_service::commit::defect;
use strowger_service::error::{Body, Refused};
use strowger_service::reader::Unscoped;
use strowger_site as site;
use strowger_site::{describe, sources};

use super::files::{Lacking, stand_in};
use super::versions::{attachments, in_force, only_tenant, unsent};
use crate::api::cluster::host_checks::{Named, addresses_fit};
use crate::api::ivr::tts::site_voice;

pub async fn check(
    Unscoped(context): Unscoped,
    Body(mut upload): Body<api::SiteUpload>,
) -> Result<Json<api::SiteReport>, Refused> {
    let lacking = stand_in(&context, &mut upload);
    let (file, text) = (upload.file.clone(), upload.text.clone());
    let (_, imported) = in_force(&context);
    let voice = site_voice(&context);
    let reading = tokio::task::spawn_blocking(move || {
        let read = || {
            let attachments = attachments(&upload)?;
            site::read_aloud(&upload.file, &upload.text, &attachments, &imported, &voice)
        };
        (read(), voice.unfinished())
    });
    let (read, unfinished) = reading.await.map_err(|error| defect(&error))?;
    let mistakes = match &read {
        Ok(read) => {
            let named = Named {
                file: &file,
                text: &text,
            };
            refusals(&context, &read.site, named, &lacking).await
        }
        Err(mistakes) => mistakes.clone().by_line(),
    };
    let mut report = match read {
        Ok(read) if mistakes.is_empty() => {
            let mut report = describe::report(&read.site);
            report.topics.extend(forwards(&context, &read.site));
            let shared = sources::doubts(&context.state.read(), &read.site);
            report.warnings.extend(shared);
            report.warnings.extend_from_slice(&read.ineffective);
            report.warnings.extend(unsent(&context, &read.site));
            let left = unfinished.map(|fault| format!("{}; this can take a while", fault.what));
            report.warnings.extend(left);
            report
        }
        _ => api::SiteReport::default(),
    };
    report.mistakes = mistakes.iter().map(Fault::problem).collect();
    Ok(Json(report))
}

/// The forwards that the router needs, if the site has one in front of it.
fn forwards(context: &NodeContext, site: &Site) -> Option<api::SiteTopic> {
    let public = site.public.as_ref()?;
    Some(api::SiteTopic {
        title: format!(
            "Port forwarding required on the router at {}",
            public.address
        ),
        lines: context.gauges.forwards(site),
    })
}

/// The reasons why this exchange would refuse a site that is valid by itself.
async fn refusals(
    context: &NodeContext,
    site: &Site,
    named: Named<'_>,
    lacking: &Lacking,
) -> Vec<Fault> {
    let tenant = only_tenant(context, &site.tenant).map_err(|refused| refused.0);
    let addresses = addresses_fit(context, site, Some(named)).await;
    let refused = [tenant, addresses, lacking.check(site)].into_iter();
    refused.filter_map(Result::err).collect()
}
