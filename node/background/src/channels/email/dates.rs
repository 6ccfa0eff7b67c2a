//! The age of existing mail. A migration between servers may reset `INTERNALDATE`, and `Date` comes from the
//! sender's clock.

use mail_parser::DateTime;
use strowger_model::time::TimeMs;

use super::import::Download;
use super::mime;
use crate::channels::connector::{Session, blocking};
use crate::channels::limits;

/// A date before 1990 comes from a clock that was never set.
const EARLIEST_DATE_S: u64 = 631_152_000;

#[derive(Clone, Copy)]
pub(super) struct MailDates {
    /// `INTERNALDATE`.
    arrived: TimeMs,
    /// The topmost `Received`, which the recipient's server wrote.
    received: Option<TimeMs>,
    /// `Date`.
    sent: Option<TimeMs>,
}

impl MailDates {
    pub async fn read(session: &Session, download: &Download) -> Self {
        let (raw, now) = (&download.raw, session.context.now());
        let header = raw.get(..limits::HEADER_BYTES).unwrap_or(raw).to_vec();
        let arrived = download.listed.arrived_at.map_or(now, |at| at.min(now));
        let parsed = blocking(move || Self::parse(&header, arrived)).await;
        parsed.unwrap_or(Self { arrived, received: None, sent: None })
    }

    /// The delivery time, which decides whether the mail is queued, so it ignores the sender's clock.
    pub fn delivered(self) -> TimeMs {
        self.received.unwrap_or(self.arrived)
    }

    /// The date shown in the history. Sent mail has no `Received`.
    pub fn original(self) -> TimeMs {
        self.received.or(self.sent).unwrap_or(self.arrived)
    }

    /// The earliest of the dates. An auto-reply is suppressed if any of them shows that the mail is old.
    pub fn earliest(self) -> TimeMs {
        self.delivered().min(self.sent.unwrap_or(self.arrived))
    }

    fn parse(raw: &[u8], arrived: TimeMs) -> Result<Self, String> {
        let header = mime::header(raw)?;
        let plausible = |date: DateTime| {
            let seconds = u64::try_from(date.is_valid().then(|| date.to_timestamp())?).ok()?;
            (seconds >= EARLIEST_DATE_S).then_some(arrived.min(TimeMs(seconds * 1_000)))
        };
        let received = header.all_received().find_map(|received| received.date()).and_then(plausible);
        let sent = header.date().and_then(plausible);
        Ok(Self { arrived, received, sent })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn delivery_time_ignores_a_wrong_date_header() {
        let [y2001, y2020, now] = [978_307_200_000, 1_577_836_800_000, 1_800_000_000_000].map(TimeMs);
        let hops = "Received: by mx.example.com; Wed, 1 Jan 2020 00:00:00 +0000\n\
            Received: by pc.example.org; Mon, 1 Jan 2001 00:00:00 +0000\n";
        for (trace, expected) in [("", [now, y2001, y2001]), (hops, [y2020, y2020, y2001])] {
            let raw = format!("{trace}Date: 1 Jan 2001 00:00:00 +0000\n\n");
            let dates = MailDates::parse(raw.as_bytes(), now).expect("a header");
            assert_eq!([dates.delivered(), dates.original(), dates.earliest()], expected);
        }
    }
}
