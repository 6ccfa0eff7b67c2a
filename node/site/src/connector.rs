//! `[[connector]]`: messengers that attach through the connector API.

use strowger_core::conversation::Medium;
use strowger_platform::egress::signing_key;
use strowger_platform::fault::{Fault, code};

use super::account::AccountKey;
use super::look_up::{authority_words, certificates};
use super::read::{Part, Reading};
use super::webhook::{check_url, refusal};

/// The secret is a bearer token on a public route, so it must resist guessing.
const SECRET_MIN: usize = 16;

pub(super) const CONNECTOR: &[AccountKey] = &[
    AccountKey::text(
        "url",
        "\"https://bridge.example/outbound\"",
        "URL that receives outbound messages",
        |_, spec, text| {
            check_url(&text)?;
            spec.endpoint = text.value;
            Ok(())
        },
    ).since(2)
    .needed()
    .shown(|spec| spec.endpoint.clone()),
    AccountKey::apart(
        "secret_file",
        "\"bridge.secret\"",
        "file containing only the secret for both directions, of at least 16 characters; stored encrypted",
    ).since(2)
    .needed(),
    AccountKey::flag(
        "inside",
        "false",
        "whether the URL may use `http:`, or a loopback or private address",
        |spec| &mut spec.connector.inside,
    ).since(2),
    AccountKey::text(
        "ca_file",
        "\"company-ca.pem\"",
        "CA certificates (PEM) that replace the default trust store",
        |reading, spec, text| {
            spec.connector.authorities = Some(certificates(&text, reading.attachment(&text)?)?);
            Ok(())
        },
    ).since(2)
    .shown(|spec| authority_words(spec.connector.authorities.as_ref())),
];

impl Reading<'_> {
    /// Reads `[[connector]]`.
    pub(super) fn connector_account(&mut self, mut part: Part<'_, '_>) -> Result<(), Fault> {
        let (id, mut spec) = self.account(Medium::Connector, CONNECTOR, &mut part)?;
        if let Some((what, next)) = refusal(&spec.endpoint, spec.connector.inside) {
            let place = part.written("url").unwrap_or_else(|| part.place());
            return Err(Fault::new(code::SITE_VALUE, what, next).at(place));
        }
        let path = part.required("secret_file")?;
        self.account_secret(&id, &mut spec, &path)?;
        let is_valid = |secret: &String| {
            secret.len() >= SECRET_MIN
                && secret.bytes().all(|byte| byte.is_ascii_graphic())
                && signing_key(secret).is_some()
        };
        if !self.read.look_ups.get(&id.secret()).is_some_and(is_valid) {
            let what = format!(
                "the secret in \"{}\" is malformed or shorter than {SECRET_MIN} characters",
                path.value
            );
            let next = "generate one with `openssl rand -hex 24`";
            return Err(Fault::new(code::SITE_ATTACHMENT, what, next).at(path.place));
        }
        self.read.site.accounts.insert(id, spec);
        Ok(())
    }
}
