//! Turns the replicated parts of concatenated texts into messages.

use strowger_model::conversation::sms::{Reassembly, SmsChange, SmsPartsRow};
use strowger_model::limits::SMS_REASSEMBLY_MS;
use strowger_model::site::SmsAlphabet;
use strowger_model::time::TimeMs;
use strowger_service::error::ApiError;

use super::account::Account;
use super::alphabet;

/// Placeholder for a part that never arrived.
const GAP: &str = "[…]";

/// Stores the texts that are complete or have timed out. Time spent unbound does not count towards the timeout.
pub async fn flush(account: Account<'_>, bound_at: TimeMs) -> Result<(), ApiError> {
    let now = account.context.now();
    let is_due = |row: &&SmsPartsRow| {
        let is_ready =
            row.parts.len() == usize::from(row.envelope.total) || now.since(row.at.max(bound_at)) >= SMS_REASSEMBLY_MS;
        is_ready && row.state == Reassembly::Pending && row.envelope.account == *account.id
    };
    let due: Vec<SmsPartsRow> = account.context.state.read().sms_parts.values().filter(is_due).cloned().collect();
    for row in due {
        let (from, id) = (row.envelope.from.as_str(), format!("parts {} {}", row.id, row.parts.len()));
        match join(&row, account.spec.sms.alphabet) {
            Some(text) => account.receive((from, row.envelope.to.clone()), text, Some(&id)).await?,
            None => {
                let data: Vec<u8> = row.parts.values().flat_map(|part| part.data.clone()).collect();
                account.quarantine(from, &data, Some(&id), "binary SMS").await?;
            }
        }
        account.commit(SmsChange::Finished(row.id)).await?;
    }
    Ok(())
}

/// Adjacent parts are decoded together, because senders split surrogate pairs and escape sequences.
fn join(row: &SmsPartsRow, alphabet: SmsAlphabet) -> Option<String> {
    let parts: Vec<_> = (1..=row.envelope.total).map(|number| row.parts.get(&number)).collect();
    let runs = parts.chunk_by(|previous, next| previous.map(|part| part.coding) == next.map(|part| part.coding));
    runs.map(|run| {
        let Some(Some(first)) = run.first() else {
            return Some(GAP.to_owned());
        };
        let data: Vec<u8> = run.iter().flatten().flat_map(|part| part.data.clone()).collect();
        alphabet::decode(&data, first.coding, alphabet)
    })
    .collect()
}

#[cfg(test)]
mod tests {
    use strowger_model::conversation::sms::{SmsEnvelope, SmsPart};

    use super::*;

    #[test]
    fn split_characters_are_joined_and_gaps_marked() {
        let part = |coding, data: &[u8]| SmsPart { coding, data: data.to_vec() };
        let row = SmsPartsRow {
            id: 1,
            tenant: "acme".into(),
            envelope: SmsEnvelope { account: "sms:main".into(), from: String::new(), reference: 1, total: 4, to: None },
            parts: [(1, part(8, b"\xd8\x3d")), (2, part(8, b"\xde\x00")), (4, part(0, b"end"))].into(),
            at: TimeMs(0),
            state: Reassembly::Pending,
        };
        assert_eq!(join(&row, SmsAlphabet::Gsm).as_deref(), Some("😀[…]end"));
    }
}
