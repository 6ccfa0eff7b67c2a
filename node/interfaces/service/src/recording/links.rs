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
    pub ends_at: TimeMs,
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

fn author(word: &str) -> Option<Author> {
    match word.parse() {
        Ok(renewals) => Some(Author::Admin { renewals }),
        Err(_) => word.parse().ok().map(Author::Token),
    }
}

/// The signature that ends a link. It is unguessable, and every node can verify it.
fn seal(vault: &Vault, words: &str) -> String {
    vault.derive_name(&format!("link to a recording {words}"))
}

impl PlaybackLink {
    /// A link for immediate playback, valid for an hour.
    pub fn new(recording: RecordingId, author: Author, now: TimeMs) -> Self {
        Self { recording, ends_at: now.plus(limits::RECORDING_LINK_MS), author }
    }

    pub fn path(&self, vault: &Vault) -> String {
        let author = author_key(self.author);
        let words = format!("{}.{}.{author}", self.recording, self.ends_at.0);
        format!("/listen/{words}.{}", seal(vault, &words))
    }

    /// Parses and verifies the last segment of a link's path. `None` if the signature is invalid or the link has
    /// expired.
    pub fn verify(vault: &Vault, text: &str, now: TimeMs) -> Option<Self> {
        let (words, sealed) = text.rsplit_once('.')?;
        if !verify_secret(sealed, &secret_hash(&seal(vault, words))) {
            return None;
        }
        let mut words = words.split('.');
        let link = Self {
            recording: words.next()?.parse().ok()?,
            ends_at: TimeMs(words.next()?.parse().ok()?),
            author: author(words.next()?)?,
        };
        (now < link.ends_at).then_some(link)
    }
}

/// The path of a link for API clients, valid until `expires_at` or until the admin token is renewed.
pub fn path_until(context: &NodeContext, recording: RecordingId, ends_at: TimeMs) -> String {
    let renewals = context.state.read().meta.admin_renewals;
    let link = PlaybackLink { recording, ends_at, author: Author::Admin { renewals } };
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
    fn a_link_ends_after_an_hour() {
        let (vault, now) = (Vault::new(|_| [7; 32]), TimeMs(1_790_000_000_000));
        for author in [Author::Admin { renewals: 3 }, Author::Token(TokenId(77))] {
            let link = PlaybackLink::new(RecordingId(5), author, now);
            let text = text(&link, &vault);
            for (minutes, works) in [(0, true), (59, true), (60, false), (6_000, false)] {
                let then = now.plus(minutes * 60_000);
                let read = PlaybackLink::verify(&vault, &text, then);
                assert_eq!(read, works.then_some(link), "after {minutes} minutes");
            }
        }
    }

    #[test]
    fn nobody_can_change_a_link_or_make_one() {
        let (vault, now) = (Vault::new(|_| [7; 32]), TimeMs(1_790_000_000_000));
        let author = Author::Token(TokenId(77));
        let link = PlaybackLink::new(RecordingId(5), author, now);
        let others = [
            PlaybackLink { recording: RecordingId(6), ..link },
            PlaybackLink { ends_at: link.ends_at.plus(1), ..link },
            PlaybackLink { author: Author::Admin { renewals: 0 }, ..link },
        ];
        let own = text(&link, &vault);
        let (_, sealed) = own.rsplit_once('.').expect("a signature");
        for other in others {
            let other = text(&other, &vault);
            let (words, _) = other.rsplit_once('.').expect("a signature");
            let forged = format!("{words}.{sealed}");
            assert_eq!(PlaybackLink::verify(&vault, &forged, now), None, "{forged}");
        }
        let foreign = text(&link, &Vault::new(|_| [8; 32]));
        for wrong in [&*foreign, "", ".", "rec_1", &own[1..]] {
            assert_eq!(PlaybackLink::verify(&vault, wrong, now), None, "{wrong}");
        }
    }
}
