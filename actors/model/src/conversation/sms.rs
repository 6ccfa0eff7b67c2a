//! Reassembly state of concatenated inbound SMS. The parts are replicated, because the SMSC discards each part once we
//! acknowledge it.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use super::MessageId;
use crate::ids::{AccountId, TenantId};
use crate::number::E164;
use crate::time::TimeMs;

/// Marks a text that the carrier reported as an opt-out, regardless of its content. Never set before feature level 3.
pub const OPT_OUT_HEADER: &str = "opt-out";
/// Marks a keyword that answered an agent's question and so is not an opt-out. Never set before feature level 3.
pub const ANSWER_HEADER: &str = "answer";
/// The header with the number that a text was sent to, if that is not the account's `from`.
pub const TO_HEADER: &str = "to";

/// The fields shared by all parts of one text.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct SmsEnvelope {
    /// The receiving account.
    pub account: AccountId,
    pub from: String,
    /// The concatenation reference, which handsets reuse.
    pub reference: u16,
    /// The number of parts.
    pub total: u8,
    /// The number that it was sent to, if that is not the account's `from`.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub to: Option<String>,
}

/// Undecoded user data: a character may span two parts.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct SmsPart {
    /// The SMPP `data_coding`.
    pub coding: u8,
    /// The bytes after the header.
    #[serde(with = "crate::encoding::bytes")]
    pub data: Vec<u8>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Reassembly {
    /// Every part so far duplicates a part of a finished text.
    Duplicate,
    /// Still to be added to a conversation.
    Pending,
    /// Added, and kept only to recognise redelivered parts.
    Finished,
}

/// A concatenated text.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct SmsPartsRow {
    /// Unique, and ascending.
    pub id: u64,
    pub tenant: TenantId,
    pub envelope: SmsEnvelope,
    /// By number, from 1.
    pub parts: BTreeMap<u8, SmsPart>,
    /// When it last changed.
    pub at: TimeMs,
    pub state: Reassembly,
}

/// A change that an SMS connector proposes.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum SmsChange {
    /// Stores the part with this number.
    Part(SmsEnvelope, u8, SmsPart),
    /// This text has been added to its conversation.
    Finished(u64),
    /// This number opted out of this account's texts.
    Stop(AccountId, E164),
    /// This number withdrew that opt-out.
    Start(AccountId, E164),
    /// The SMSC has accepted the leading parts of an outbound text, under these ids.
    Accepted(AccountId, MessageId, Vec<String>),
}
