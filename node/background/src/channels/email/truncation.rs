//! Detects truncated downloads. `RFC822.SIZE` alone is not enough, because Exchange only estimates it.

use tokio::time::Instant;

use crate::channels::limits;

/// After this many consecutive downloads that match their listed size exactly, the server's sizes are trusted.
const EXACT_STREAK: u32 = 3;

/// Compares the downloads of a folder with their listed sizes.
#[derive(Default)]
pub(super) struct SizeCheck {
    exact: u32,
}

/// The length of a truncated download, and when that length was first seen.
pub(super) type ShortDownload = Option<(usize, Instant)>;

impl SizeCheck {
    /// Fails if the download must be retried. One that stays truncated is eventually accepted, with a notice for the
    /// agent.
    pub fn check(&mut self, raw: &[u8], size: u32, previous: &mut ShortDownload) -> Result<Option<String>, String> {
        if size > limits::EMAIL_BYTES {
            // Only its beginning was requested.
            return Ok(None);
        }
        let (length, size) = (raw.len(), size as usize);
        // The margin allows for line endings.
        let is_undersized = length < size - size / 10;
        let is_truncated = is_undersized && (self.exact >= EXACT_STREAK || !has_body(raw))
            || length + "\r\n".len() < size && !raw.ends_with(b"\n");
        let error = is_truncated.then(|| format!("the server sent only {length} of {size} bytes"));
        if let Some(error) = &error {
            previous.take_if(|(previous_length, _)| *previous_length != length);
            let (_, since) = previous.get_or_insert((length, Instant::now()));
            if since.elapsed() < limits::TRUNCATION_TIMEOUT {
                return Err(error.clone());
            }
        }
        self.exact = if length == size { self.exact.saturating_add(1) } else { 0 };
        Ok(error.map(|error| {
            format!("This e-mail may be incomplete: {error}. The original remains unread in the mailbox.")
        }))
    }
}

fn has_body(raw: &[u8]) -> bool {
    raw.trim_ascii().split(|byte| *byte == b'\n').any(|line| matches!(line, [] | [b'\r']))
}

#[cfg(test)]
mod tests {
    use super::*;

    const MAIL: &[u8] = b"To: a\r\n\r\none\r\ntwo\r\n";

    #[test]
    fn estimated_sizes_do_not_count_as_truncation() {
        let mut sizes = SizeCheck::default();
        for size in [900, 10, 19, 19, 19] {
            assert!(sizes.check(&MAIL[..11], 19, &mut None).is_err());
            assert_eq!(sizes.check(MAIL, size, &mut None), Ok(None));
        }
        assert!(sizes.check(&MAIL[..14], 19, &mut None).is_err());
    }

    #[tokio::test(start_paused = true)]
    async fn stable_short_download_is_accepted_with_a_notice() {
        let (mut sizes, mut previous) = (SizeCheck::default(), None);
        for length in [7, 9] {
            assert!(sizes.check(&MAIL[..length], 19, &mut previous).is_err());
            tokio::time::advance(limits::TRUNCATION_TIMEOUT).await;
        }
        assert!(matches!(sizes.check(&MAIL[..9], 19, &mut previous), Ok(Some(_))));
    }
}
