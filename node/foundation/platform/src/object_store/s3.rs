//! A blocking S3 client. Its errors omit the request URL, because that contains the signature.

use std::borrow::Cow;
use std::io::{self, ErrorKind};
use std::time::Duration;

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use md5::{Digest, Md5};
use rustls_pki_types::CertificateDer;
use rusty_s3::{Bucket, Credentials, S3Action};
use ureq::http::{Method, Request};

use super::{HIDDEN, LOCKED};
use crate::external_error::{Failure, Scope, redact};
use crate::http_client::{self, Response};

/// Timeout of one transfer, and lifetime of its signature.
const TRANSFER_TIMEOUT: Duration = Duration::from_secs(900);
/// Timeout for connecting, and for the response headers.
const RESPONSE_TIMEOUT: Duration = Duration::from_secs(20);
/// Maximum size of a response body that is not an object.
const ERROR_BYTES: u64 = 64 * 1_024;
/// Maximum size of one listing page, which has up to 1,000 keys.
const LISTING_BYTES: u64 = 4 << 20;
/// The version ID of an object that was written while versioning was off.
const UNVERSIONED: &str = "null";

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct S3 {
    pub(crate) bucket: Bucket,
    pub(crate) credentials: Credentials,
    /// Empty for the public CAs.
    pub(crate) roots: Vec<CertificateDer<'static>>,
}

impl S3 {
    pub(super) fn put(&self, name: &str, content: &[u8]) -> io::Result<()> {
        let mut action = self.bucket.put_object(Some(&self.credentials), name);
        // Object Lock requires a checksum. Content-MD5 is used because older stores support it too.
        action.headers_mut().insert("content-md5", STANDARD.encode(Md5::digest(content)));
        self.request(Method::PUT, action, content, 0)?.check_success()
    }

    pub(super) fn get(&self, name: &str, bytes_max: u64) -> io::Result<Vec<u8>> {
        let action = self.bucket.get_object(Some(&self.credentials), name);
        let reply = self.request(Method::GET, action, &[], bytes_max)?;
        if !reply.response.status().is_success() {
            return Err(reply.error());
        }
        Ok(reply.body)
    }

    /// ListObjectsV2.
    pub(super) fn list(&self, prefix: &str) -> io::Result<Vec<String>> {
        let mut names: Vec<String> = Vec::new();
        loop {
            let after = names.last().cloned();
            let start = after.as_ref().map(|after| format!("{prefix}{after}"));
            let mut query = vec![("list-type", "2"), ("prefix", prefix)];
            query.extend(start.as_deref().map(|start| ("start-after", start)));
            let reply = self.query_bucket(&query)?;
            let page = reply.text();
            let keys = elements(&page, "Contents").map(|object| field(object, "Key"));
            names.extend(keys.filter_map(|key| key.strip_prefix(prefix).map(str::to_owned)));
            match field(&page, "IsTruncated").as_str() {
                "false" => return Ok(names),
                "true" if names.last() > after.as_ref() => {}
                _ => return Err(reply.error()),
            }
        }
    }

    /// ListObjectsV2 with a delimiter. Fails if one page, of 1,000 names, does not hold them all.
    pub(super) fn directories(&self, prefix: &str) -> io::Result<Vec<String>> {
        let reply = self.query_bucket(&[("list-type", "2"), ("prefix", prefix), ("delimiter", "/")])?;
        let page = reply.text();
        if field(&page, "IsTruncated") != "false" {
            return Err(reply.error());
        }
        let names = elements(&page, "CommonPrefixes").map(|entry| field(entry, "Prefix"));
        Ok(names.map(|name| name.trim_end_matches('/').to_owned()).collect())
    }

    /// Deletes every version of an object by its version ID, since a plain DELETE only hides a versioned object, even a
    /// locked one.
    ///
    /// The versions are listed again until none remain. This handles truncated listings, and detects stores that report
    /// success without deleting.
    pub(super) fn delete(&self, name: &str) -> io::Result<()> {
        let mut previous = Vec::new();
        loop {
            let listing = self.query_bucket(&[("versions", ""), ("prefix", name)])?;
            let page = listing.text();
            if listing.is_refusal() || page.contains("<ListBucketResult") {
                return self.delete_unversioned(name, &listing);
            }
            if !page.contains("</ListVersionsResult>") && !page.contains("<IsTruncated>") {
                return Err(listing.error());
            }
            // Delete markers are removed last, so that the object stays hidden if one of its versions is locked.
            let entries = elements(&page, "Version").chain(elements(&page, "DeleteMarker"));
            let matching = entries.filter(|entry| field(entry, "Key") == name);
            let versions: Vec<String> = matching.map(|entry| field(entry, "VersionId")).collect();
            if versions.is_empty() {
                return Ok(());
            }
            if versions == previous {
                return Err(io::Error::new(LOCKED, "the object is still listed after a successful delete"));
            }
            for version in &versions {
                let mut reply = self.delete_version(name, version)?;
                // Deleting the `null` version also needs `s3:DeleteObjectVersion`, which may not be granted on an
                // unversioned bucket. Fall back to a plain DELETE.
                if reply.is_refusal() && versions == [UNVERSIONED] {
                    reply = self.delete_version(name, "")?;
                }
                match reply.check_success() {
                    // The listing has just succeeded, so the credentials are valid and the refusal is specific to this
                    // object.
                    Err(reason) if reply.is_refusal() && reason.kind() != ErrorKind::NotFound => {
                        return Err(io::Error::new(LOCKED, reason));
                    }
                    result => result.or_else(super::ignore_not_found)?,
                }
            }
            previous = versions;
        }
    }

    /// The fallback for stores that lack ListObjectVersions, and for access keys that are not permitted to use it.
    fn delete_unversioned(&self, name: &str, listing: &Reply) -> io::Result<()> {
        let reply = self.delete_version(name, "")?;
        reply.check_success().or_else(super::ignore_not_found)?;
        let marker = reply.response.headers().get("x-amz-delete-marker");
        if marker.is_some_and(|value| value == "true") {
            let what = format!(
                "the bucket is versioned: grant s3:ListBucketVersions and s3:DeleteObjectVersion ({})",
                listing.error()
            );
            return Err(io::Error::new(HIDDEN, what));
        }
        Ok(())
    }

    /// An empty `version` sends a plain DELETE.
    fn delete_version(&self, name: &str, version: &str) -> io::Result<Reply> {
        let mut action = self.bucket.delete_object(Some(&self.credentials), name);
        if !version.is_empty() {
            action.query_mut().insert("versionId", version);
        }
        self.request(Method::DELETE, action, &[], 0)
    }

    fn query_bucket(&self, query: &[(&str, &str)]) -> io::Result<Reply> {
        let mut action = self.bucket.get_object(Some(&self.credentials), "");
        for &(key, value) in query {
            action.query_mut().insert(key, value);
        }
        self.request(Method::GET, action, &[], LISTING_BYTES)
    }

    fn request<'a>(&self, method: Method, mut action: impl S3Action<'a>, body: &[u8], limit: u64) -> io::Result<Reply> {
        let failed = |reason: ureq::Error| io::Error::other(http_client::describe_error(&reason));
        let mut request = Request::builder().method(method).uri(action.sign(TRANSFER_TIMEOUT).as_str());
        for (name, value) in action.headers_mut().iter() {
            request = request.header(name, value);
        }
        let agent = http_client::agent(&self.roots);
        let request = agent
            .configure_request(request.body(body).map_err(io::Error::other)?)
            .timeout_connect(Some(RESPONSE_TIMEOUT))
            .timeout_recv_response(Some(RESPONSE_TIMEOUT))
            .timeout_global(Some(TRANSFER_TIMEOUT));
        let mut response = agent.run(request.build()).map_err(failed)?;
        let body = response.body_mut().with_config().limit(limit + ERROR_BYTES).read_to_vec().map_err(failed)?;
        Ok(Reply { response, body })
    }
}

struct Reply {
    response: Response,
    body: Vec<u8>,
}

impl Reply {
    fn text(&self) -> Cow<'_, str> {
        String::from_utf8_lossy(&self.body)
    }

    /// True if the request is forbidden or unsupported, as opposed to an outage or throttling.
    fn is_refusal(&self) -> bool {
        matches!(self.response.status().as_u16(), 400 | 403..=405 | 409 | 501)
    }

    /// Checks the response to a write, which has no body on success. Even with status 200, the body may be an S3 error
    /// or a proxy's error page.
    fn check_success(&self) -> io::Result<()> {
        let text = self.text().to_lowercase();
        if !self.response.status().is_success() || text.contains("<error>") || text.contains("<html") {
            return Err(self.error());
        }
        Ok(())
    }

    /// Quotes only the code and message, because other elements repeat the signed request.
    fn error(&self) -> io::Error {
        let (text, status) = (self.text(), self.response.status().as_u16());
        let (code, message) = (field(&text, "Code"), redact(&field(&text, "Message")));
        let generic = Failure::from_http(&self.response, "");
        // S3 returns 400 for many account-level errors.
        let is_account = ["Token", "Authorization", "Quota", "Bucket"].iter().any(|word| code.contains(word));
        let scope = match generic.scope {
            _ if code == "EntityTooLarge" || status == 413 => Scope::Permanent,
            _ if is_account => Scope::Provider,
            Scope::Permanent => Scope::Unclassified,
            scope => scope,
        };
        let message = match (code.as_str(), message.as_str()) {
            ("", "") => format!("HTTP {status} without a valid S3 response"),
            (_, "") => format!("HTTP {status} {code:.64}"),
            _ => format!("HTTP {status} {code:.64}: {message:.200}"),
        };
        let kind = match code.as_str() {
            "NoSuchKey" | "NoSuchVersion" => ErrorKind::NotFound,
            _ => ErrorKind::Other,
        };
        io::Error::new(kind, Failure::new(scope, message).with_retry_after(generic.retry_after))
    }
}

/// The content of each XML element called `name`. String matching is enough, because below the root, S3 responses have
/// no attributes and no element nested in one of the same name.
fn elements<'x>(mut xml: &'x str, name: &str) -> impl Iterator<Item = &'x str> {
    let (start, end) = (format!("<{name}>"), format!("</{name}>"));
    std::iter::from_fn(move || {
        let (content, rest) = xml.split_once(&start)?.1.split_once(&end)?;
        xml = rest;
        Some(content)
    })
}

/// The text of the first element `name`; empty if there is none.
fn field(xml: &str, name: &str) -> String {
    let raw = elements(xml, name).next().unwrap_or_default();
    quick_xml::escape::unescape(raw).map_or_else(|_| raw.to_owned(), Cow::into_owned)
}
