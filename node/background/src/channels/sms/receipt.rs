//! Delivery receipts: status values, the SMPP text format (Appendix B), and message id formats.

use super::pdu::Delivery;
use super::{ReceiptIds, SmsAlphabet, alphabet};

/// The final state of a submitted part.
#[derive(Debug, PartialEq, Eq)]
pub struct Receipt {
    /// Normalised.
    pub id: String,
    /// `None` if it was delivered.
    pub failure: Option<String>,
}

impl Receipt {
    /// `None` for a status that is not final.
    pub fn new(id: String, status: &str, error: Option<&str>) -> Option<Self> {
        let reason = match status.trim().to_ascii_lowercase().as_str() {
            "delivrd" | "delivered" | "read" => return Some(Self { id, failure: None }),
            "undeliv" | "undelivered" | "undeliverable" | "failed" => "undeliverable",
            "expired" => "expired",
            "deleted" | "canceled" | "cancelled" => "cancelled",
            "rejectd" | "rejected" => "rejected",
            _ => return None,
        };
        let failure = match error.filter(|error| !error.trim_matches('0').is_empty()) {
            Some(error) => format!("{reason} (carrier error {error:.32})"),
            None => reason.to_owned(),
        };
        Some(Self { id, failure: Some(failure) })
    }

    /// Parses an SMPP receipt. The id in the TLV is identical to the one in `submit_sm_resp`, so only an id in the
    /// receipt text needs converting between decimal and hex.
    pub fn from_smpp(delivery: &Delivery, id_format: ReceiptIds) -> Option<Self> {
        // Many SMSCs write ASCII but echo the coding of the original message.
        let coding = if delivery.data.first() == Some(&0) { alphabet::UCS2 } else { alphabet::DEFAULT };
        let text = alphabet::decode(&delivery.data, coding, SmsAlphabet::Latin1)?.to_ascii_lowercase();
        let field = |name: &str| {
            let mut tokens = text.split([' ', '\0', '\r', '\n']).take_while(|token| !token.starts_with("text:"));
            tokens.find_map(|token| token.strip_prefix(name))
        };
        let converted = field("id:").and_then(|id| match id_format {
            ReceiptIds::Same => None,
            ReceiptIds::Decimal => id.parse::<u128>().ok().map(|id| format!("{id:x}")),
            ReceiptIds::Hex => u128::from_str_radix(id, 16).ok().map(|id| id.to_string()),
        });
        let id = converted.as_deref().or(delivery.id.as_deref()).or(field("id:"))?;
        let status = match delivery.state {
            Some(2) => "delivered",
            Some(3) => "expired",
            Some(4) => "deleted",
            Some(5) => "undeliverable",
            Some(8) => "rejected",
            _ => field("stat:")?,
        };
        Self::new(normalise(id), status, field("err:"))
    }
}

/// SMSCs vary case and zero padding between response and receipt.
pub fn normalise(id: &str) -> String {
    format!("{:0>1}", id.trim().trim_start_matches('0').to_ascii_lowercase())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn parse(text: &str, id_format: ReceiptIds) -> Option<Receipt> {
        Receipt::from_smpp(&Delivery { data: text.into(), coding: alphabet::UCS2, ..Delivery::default() }, id_format)
    }

    #[test]
    fn receipts_match_in_every_id_format() {
        let uuid = "0B6E8C1A-52f4-4b7e-9d55-1f0c3a7e9b21";
        for (submitted, receipted, id_format) in [
            ("00AB12", "ab12", ReceiptIds::Same),
            ("77", "0000000077", ReceiptIds::Same),
            ("0000FF", "0000000255", ReceiptIds::Decimal),
            ("255", "00FF", ReceiptIds::Hex),
            ("FFFFFFFFFFFFFFFFFF", "4722366482869645213695", ReceiptIds::Decimal),
            (uuid, uuid, ReceiptIds::Same),
            (uuid, uuid, ReceiptIds::Hex),
        ] {
            let receipt = parse(&format!("id:{receipted} sub:001 stat:DELIVRD err:000 Text:"), id_format);
            assert_eq!(receipt, Some(Receipt { id: normalise(submitted), failure: None }));
        }
    }

    #[test]
    fn only_final_states_yield_a_receipt() {
        assert_eq!(parse("id:1 stat:ENROUTE text: stat:DELIVRD", ReceiptIds::Same), None);
        let failed = parse("id:1 stat:UNDELIV err:011", ReceiptIds::Same).expect("final");
        assert_eq!(failed.failure.as_deref(), Some("undeliverable (carrier error 011)"));
    }
}
