//! The scope of each SMPP `command_status` (3.4 §5.1.3; from 0x100 on, 5.0 §4.7.6).

use strowger_platform::external_error::{Failure, Scope};

use super::{limits, pdu};

/// Classifies a status other than 0.
pub fn classify(status: u32) -> Failure {
    use Scope::{Permanent, Provider, Unclassified, UnclassifiedTemporary};
    let (scope, meaning) = match status {
        0x01 => (Unclassified, "invalid message length"),
        0x0b | 0x33 | 0x34 | 0x40 | 0x44 | 0x50 | 0x51 | 0x106 => (Permanent, "invalid destination address"),
        0x65 | 0x66 | 0x103 => (Unclassified, "message rejected"),
        0x104 => (Unclassified, "invalid data coding"),
        pdu::INVALID_VALIDITY => (UnclassifiedTemporary, "invalid validity period"),
        pdu::TEMPORARY_ERROR | 0xfe => (UnclassifiedTemporary, "temporary delivery failure"),
        pdu::INVALID_COMMAND | 0x101 => (Provider, "operation not permitted"),
        0x04 => (Provider, "not bound"),
        0x05 => (Provider, "already bound"),
        0x0d => (Provider, "bind failed"),
        0x0e => (Provider, "invalid password"),
        0x0f => (Provider, "invalid system ID"),
        0x53 => (Provider, "invalid system type"),
        0x15 | 0x100 | 0x102 => (Provider, "service unavailable"),
        // These fields are the same in every message.
        0x06 | 0x07 | 0x54 | 0x61 | 0x63 => (Provider, "unsupported option"),
        // This may affect only one recipient's queue, but pausing is appropriate in either case.
        0x14 => (Provider, "message queue full"),
        pdu::THROTTLED => (Provider, "throttled"),
        // Some countries forbid senders that others allow.
        0x0a | 0x48 | 0x49 | 0x105 => (Unclassified, "invalid source address"),
        0x02 | 0x43 | 0xc0..=0xc4 => (Unclassified, "invalid parameter"),
        0x08 => (Unclassified, "system error"),
        0x45 => (Unclassified, "submission failed"),
        0x400..=0x4ff => (Unclassified, "vendor-specific error"),
        _ => (Unclassified, "rejected"),
    };
    Failure::new(scope, format!("{meaning} (SMPP status {status:#04x})"))
        .with_retry_after((status == pdu::THROTTLED).then_some(limits::RETRY_DELAY))
}

/// True if the SMSC no longer recognises the session.
pub fn needs_rebind(status: u32) -> bool {
    matches!(status, 0x04 | 0x05 | 0x0d..=0x0f | 0x53)
}
