//! Inbound MMS. Twilio's media URLs require the account's credentials, so the files become attachments.
//!
//! Twilio does not repeat a failed callback, so a file that cannot be fetched in time remains a link in the text.

use std::fmt::Write as _;
use std::time::Instant;

use serde_json::Value;
use strowger_model::conversation::{InboundMessage, InboundRouting};
use strowger_model::site::SmsProtocol;
use strowger_platform::http_client::{Client, Destinations, Response, describe_error};
use strowger_service::error::ApiError;
use tokio::sync::Semaphore;
use url::Url;

use super::account::Account;
use super::{gateway, limits};
use crate::channels::attachment::File;
use crate::channels::connector::{blocking, secret};
use crate::channels::inbound::store;

static DOWNLOADS: Semaphore = Semaphore::const_new(limits::MMS_CONCURRENT);

/// Stores a message with the media, if any, that its callback names.
pub async fn receive(account: Account<'_>, mut inbound: InboundMessage, fields: &Value) -> Result<(), ApiError> {
    let links: Vec<&str> = (0..u16::MAX).map_while(|index| fields[format!("MediaUrl{index}")].as_str()).collect();
    if !links.is_empty() {
        // A message with media needs an agent even if its text is only a keyword.
        inbound.routing = InboundRouting::Queue;
    }
    if !links.is_empty() && account.spec.sms.protocol == SmsProtocol::Twilio {
        match store_with_media(account, inbound.clone(), &links).await {
            Ok(()) => return Ok(()),
            Err(reason) => {
                tracing::warn!(account = %account.id, reason, "storing an MMS without its media")
            }
        }
    }
    for link in links {
        let _ = write!(inbound.content.text, "\n{link}");
    }
    store(account.context, inbound, Vec::new()).await.map(drop)
}

async fn store_with_media(account: Account<'_>, mut inbound: InboundMessage, links: &[&str]) -> Result<(), String> {
    let downloader = Downloader::new(account)?;
    let _permit = tokio::time::timeout(limits::MMS_TIMEOUT, DOWNLOADS.acquire())
        .await
        .map_err(|_| "too many concurrent downloads")?;
    let (mut files, mut remaining_bytes) = (Vec::new(), limits::MMS_BYTES);
    for (index, link) in links.iter().enumerate() {
        let (downloader, url) = (downloader.clone(), (*link).to_owned());
        match blocking(move || read_file(downloader.fetch(&url)?, index + 1, remaining_bytes)).await {
            Ok(file) => {
                remaining_bytes = remaining_bytes.saturating_sub(file.bytes.len() as u64);
                files.push(file);
            }
            Err(reason) => {
                tracing::warn!(account = %account.id, reason, "cannot download MMS media");
                let _ = write!(inbound.content.text, "\n{link} (not downloaded: {reason})");
            }
        }
    }
    store(account.context, inbound, files).await.map(drop).map_err(|error| error.0.what)
}

#[derive(Clone)]
struct Downloader {
    api: Url,
    /// For the API's origin.
    authenticated: Client,
    authorization: Option<String>,
    /// For other ports on the API's host, which `inside` and `ca_file` also cover.
    anonymous: Client,
    deadline: Instant,
}

impl Downloader {
    fn new(account: Account<'_>) -> Result<Self, String> {
        let anonymous = gateway::client(&account.spec.sms)?;
        let mut authenticated = anonymous.clone();
        authenticated.authenticate(account.context.credential(&account.site.tenant, account.id.to_string()));
        Ok(Self {
            api: Url::parse(&account.spec.endpoint).map_err(|reason| reason.to_string())?,
            authenticated,
            authorization: gateway::basic_auth(account, &secret(account.context, account.site, account.id)?),
            anonymous,
            deadline: Instant::now() + limits::MMS_TIMEOUT,
        })
    }

    /// Follows the redirects to Twilio's CDN.
    fn fetch(&self, link: &str) -> Result<Response, String> {
        let mut url = Url::parse(link).map_err(|_| "invalid URL")?;
        let mut status = 0;
        for _ in 0..limits::MMS_REQUESTS {
            let response = self.request(&url)?;
            let location = response.headers().get("location").and_then(|value| url.join(value.to_str().ok()?).ok());
            status = response.status().as_u16();
            match (status, location) {
                (200, _) => return Ok(response),
                (300..=399, Some(location)) => url = location,
                // The callback can precede its media.
                (404 | 429 | 500.., _) => std::thread::sleep(limits::RETRY_DELAY / 2),
                _ => break,
            }
        }
        Err(format!("HTTP {status}"))
    }

    fn request(&self, url: &Url) -> Result<Response, String> {
        let timeout = self.deadline.checked_duration_since(Instant::now()).ok_or("timed out")?;
        if url.origin() == self.api.origin() {
            let header = self.authorization.as_deref().map(|value| ("Authorization", value));
            self.authenticated.send(url.as_str(), header.as_slice(), None, timeout)
        } else if !["https", self.api.scheme()].contains(&url.scheme()) {
            Err("not an HTTPS URL".to_owned())
        } else if url.host() == self.api.host() {
            self.anonymous.send(url.as_str(), &[], None, timeout)
        } else {
            Client::new(&[], Destinations::Public).send(url.as_str(), &[], None, timeout)
        }
    }
}

fn read_file(mut response: Response, number: usize, remaining_bytes: u64) -> Result<File, String> {
    let body = response.body_mut();
    let media_type = format!("{:.100}", body.mime_type().unwrap_or("application/octet-stream"));
    let bytes = body.with_config().limit(remaining_bytes).read_to_vec().map_err(|reason| describe_error(&reason))?;
    if bytes.is_empty() {
        return Err("empty response".to_owned());
    }
    let extension = match media_type.split_once('/').unwrap_or_default() {
        (_, "vcard" | "x-vcard") => "vcf",
        ("text", _) => "txt",
        (_, "pdf") => "pdf",
        ("audio", "mpeg") => "mp3",
        (_, "quicktime") => "mov",
        (_, known @ ("jpeg" | "jpg" | "png" | "gif" | "webp" | "heic" | "mp4" | "3gpp" | "amr" | "ogg")) => known,
        _ => "bin",
    };
    Ok(File::new(&format!("mms-{number}.{extension}"), &media_type, bytes))
}
