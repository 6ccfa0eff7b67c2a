//! The carrier settings of an `[[sms]]` account.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use smart_default::SmartDefault;
use strowger_types::named_enum;

/// The default opt-out keywords.
const STOP_WORDS: &str = "STOP STOPALL UNSUBSCRIBE CANCEL END QUIT OPTOUT REVOKE TD 退订";

named_enum! {
    /// How the carrier is reached.
    #[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
    pub enum SmsProtocol {
        /// An SMPP 3.4 transceiver bind.
        #[default]
        Smpp = "smpp",
        /// Twilio's Messages API.
        Twilio = "twilio",
        /// Kannel's `sendsms` interface.
        Kannel = "kannel",
        /// An HTTP request template.
        Http = "http",
    }
}

named_enum! {
    /// The SMSC default alphabet (`data_coding` 0).
    #[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
    pub enum SmsAlphabet {
        /// Unpacked GSM-7.
        #[default]
        Gsm = "gsm",
        /// ISO 8859-1.
        Latin1 = "latin1",
    }
}

named_enum! {
    /// The format of the `submit_sm_resp` message id in a delivery receipt's text.
    #[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
    pub enum ReceiptIds {
        /// Unchanged, apart from case and zero padding.
        #[default]
        Same = "same",
        /// A hexadecimal id in decimal.
        Decimal = "decimal",
        /// A decimal id in hexadecimal.
        Hex = "hex",
    }
}

/// The carrier settings of an SMS account. The URL and password are the account's endpoint and secret.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, SmartDefault)]
pub struct SmsSpec {
    pub protocol: SmsProtocol,
    /// The sender: a number, short code or name.
    pub from: String,
    /// The system id, account SID or user name.
    pub user: String,
    /// The SMPP `system_type`.
    pub system_type: String,
    /// The SMSC's default alphabet.
    pub alphabet: SmsAlphabet,
    /// The form of ids in SMPP receipts.
    pub receipt_ids: ReceiptIds,
    /// The rate limit, in SMS segments per second.
    #[default(10)]
    pub per_second: u32,
    /// The allowed E.164 prefixes of recipients; empty = all.
    pub destinations: Vec<String>,
    #[default(STOP_WORDS.split(' ').map(str::to_owned).collect())]
    pub stop_words: Vec<String>,
    /// The base URL of the gateway's callbacks; `None` = the site's public name.
    pub callback_url: Option<String>,
    /// The template of a JSON body, a form, or a query that starts with `?`.
    pub request: String,
    /// The gateway's names for callback and response fields.
    pub fields: BTreeMap<String, String>,
    /// CA certificates in PEM, instead of the system's.
    #[serde(rename = "authorities")]
    pub ca_certs: Option<String>,
    /// The gateway may have a private address, and use plain HTTP.
    #[serde(rename = "inside")]
    pub allow_private: bool,
}

impl SmsSpec {
    /// The placeholders of `request`.
    pub const PLACEHOLDERS: [&'static str; 8] =
        ["to", "digits", "from", "text", "id", "user", "password", "receipt_url"];

    /// True if the whole text is an opt-out keyword, ignoring case, spaces and punctuation.
    pub fn is_stop(&self, text: &str) -> bool {
        let normalize = |text: &str| text.replace(|c: char| !c.is_alphanumeric(), "").to_uppercase();
        let text = normalize(text);
        !text.is_empty() && self.stop_words.iter().any(|word| normalize(word) == text)
    }

    /// Expands each placeholder for which `value` returns text, in a single pass. Other braces are left intact, because
    /// JSON templates contain them.
    pub fn expand(template: &str, mut value: impl FnMut(&str) -> Option<String>) -> String {
        let mut pieces = template.split('{');
        let mut text = pieces.next().unwrap_or_default().to_owned();
        for piece in pieces {
            let expanded = piece.split_once('}').and_then(|(name, rest)| Some(value(name)? + rest));
            text.push_str(&expanded.unwrap_or_else(|| format!("{{{piece}")));
        }
        text
    }
}
