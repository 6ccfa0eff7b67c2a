//! Signed links that let browsers and API clients fetch a recording's audio without a token.

use strowger_model::ids::RecordingId;
use strowger_model::security::access::Author;
use strowger_model::time::TimeMs;
use strowger_platform::secrets::{Vault, secret_hash, verify_secret};

use crate::NodeContext;
use crate::limits;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct PlaybackLink {
    pub recording: RecordingId,
    pub expires_at: TimeMs,
    /// The token that issued the link. The link has that token's scope and does not outlive it.
    pub author: Author,
}

/// Identifies a token in links and playback audit keys.
pub fn author_key(author: Author) -> String {
    match author {
        Author::Admin { renewals } => renewals.to_string(),
        Author::Token(token) => token.to_string(),
    }
}

fn parse_author_key(key: &str) -> Option<Author> {
    match key.parse() {
        Ok(renewals) => Some(Author::Admin { renewals }),
        Err(_) => key.parse().ok().map(Author::Token),
    }
}

/// The signature that ends a link. It is unguessable, and every node can verify it.
fn sign(vault: &Vault, payload: &str) -> String {
    vault.derive_name(&format!("link to a recording {payload}"))
}

impl PlaybackLink {
    /// A link for immediate playback, valid for an hour.
    pub fn new(recording: RecordingId, author: Author, now: TimeMs) -> Self {
        Self { recording, expires_at: now.plus(limits::RECORDING_LINK_MS), author }
    }

    pub fn path(&self, vault: &Vault) -> String {
        let author = author_key(self.author);
        let payload = format!("{}.{}.{author}", self.recording, self.expires_at.0);
        format!("/listen/{payload}.{}", sign(vault, &payload))
    }

    /// Parses and verifies the last segment of a link's path. `None` if the signature is invalid or the link has
    /// expired.
    pub fn verify(vault: &Vault, text: &str, now: TimeMs) -> Option<Self> {
        let (payload, signature) = text.rsplit_once('.')?;
        if !verify_secret(signature, &secret_hash(&sign(vault, payload))) {
            return None;
        }
        let mut fields = payload.split('.');
        let link = Self {
            recording: fields.next()?.parse().ok()?,
            expires_at: TimeMs(fields.next()?.parse().ok()?),
            author: parse_author_key(fields.next()?)?,
        };
        (now < link.expires_at).then_some(link)
    }
}

/// The path of a link for API clients, valid until `expires_at` or until the admin token is renewed.
pub fn path_until(context: &NodeContext, recording: RecordingId, expires_at: TimeMs) -> String {
    let renewals = context.state.read().meta.admin_renewals;
    let link = PlaybackLink { recording, expires_at, author: Author::Admin { renewals } };
    link.path(&context.vault)
}

#[cfg(test)]
mod tests {
    use strowger_model::ids::TokenId;

    use super::*;

    /// The path segment that a request passes to `verify`.
    fn text(link: &PlaybackLink, vault: &Vault) -> String {
        let path = link.path(vault);
        let text = path.strip_prefix("/listen/").expect("the /listen/ prefix");
        text.to_owned()
    }

    #[test]
    fn link_expires_after_an_hour() {
        let (vault, now) = (Vault::new(|_| [7; 32]), TimeMs(1_790_000_000_000));
        for author in [Author::Admin { renewals: 3 }, Author::Token(TokenId(77))] {
            let link = PlaybackLink::new(RecordingId(5), author, now);
            let text = text(&link, &vault);
            for (minutes, is_valid) in [(0, true), (59, true), (60, false), (6_000, false)] {
                let at = now.plus(minutes * 60_000);
                let verified = PlaybackLink::verify(&vault, &text, at);
                assert_eq!(verified, is_valid.then_some(link), "after {minutes} minutes");
            }
        }
    }

    #[test]
    fn forged_or_tampered_links_are_rejected() {
        let (vault, now) = (Vault::new(|_| [7; 32]), TimeMs(1_790_000_000_000));
        let author = Author::Token(TokenId(77));
        let link = PlaybackLink::new(RecordingId(5), author, now);
        let others = [
            PlaybackLink { recording: RecordingId(6), ..link },
            PlaybackLink { expires_at: link.expires_at.plus(1), ..link },
            PlaybackLink { author: Author::Admin { renewals: 0 }, ..link },
        ];
        let genuine = text(&link, &vault);
        let (_, signature) = genuine.rsplit_once('.').expect("a signature");
        for other in others {
            let other = text(&other, &vault);
            let (payload, _) = other.rsplit_once('.').expect("a signature");
            let forged = format!("{payload}.{signature}");
            assert_eq!(PlaybackLink::verify(&vault, &forged, now), None, "{forged}");
        }
        let foreign = text(&link, &Vault::new(|_| [8; 32]));
        for wrong in [&*foreign, "", ".", "rec_1", &genuine[1..]] {
            assert_eq!(PlaybackLink::verify(&vault, wrong, now), None, "{wrong}");
        }
    }
}
