//! T.38 fax parameters (ITU-T T.38 Annex D).
//!
//! The two gateways negotiate end to end, and the PBX relays their parameters. They are still parsed into typed values,
//! so that only standard attributes reach a gateway.

use std::fmt;

use serde::{Deserialize, Serialize};
use strowger_types::named_enum;

use crate::limits;

named_enum! {
    /// How the modem training check (TCF) is handled (`T38FaxRateManagement`).
    #[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
    pub enum RateManagement {
        /// Each gateway handles TCF locally.
        Local = "localTCF",
        /// TCF is passed end to end.
        Transferred = "transferredTCF",
    }
}

named_enum! {
    /// How lost datagrams are recovered (`T38FaxUdpEC`).
    #[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
    pub enum ErrorCorrection {
        /// Each datagram repeats earlier packets.
        Redundancy = "t38UDPRedundancy",
        /// Each datagram carries parity FEC for earlier packets.
        Parity = "t38UDPFEC",
        #[serde(rename = "Nothing")]
        NoEc = "t38UDPNoEC",
    }
}

/// One side's T.38 parameters. Omitted ones are `None` or false.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct T38Params {
    pub version: Option<u32>,
    /// Maximum modem rate, in bit/s.
    pub bit_rate: Option<u32>,
    /// Supports fill bit removal.
    pub removes_fill_bits: bool,
    /// Supports MMR transcoding.
    pub converts_mmr: bool,
    /// Supports JBIG transcoding.
    pub converts_jbig: bool,
    pub rate_management: Option<RateManagement>,
    /// Receive buffer size, in bytes.
    #[serde(rename = "buffer")]
    pub max_buffer: Option<u32>,
    /// Largest accepted datagram, in bytes.
    #[serde(rename = "datagram")]
    pub max_datagram: Option<u32>,
    pub error_correction: Option<ErrorCorrection>,
}

impl T38Params {
    /// Parses a media attribute, ignoring unknown ones.
    pub(super) fn parse_attribute(&mut self, name: &str, value: &str) {
        let value = value.trim();
        let number: Option<u32> = value.parse().ok();
        // A boolean attribute is true when present, but old gateways append `:0` or `:1`.
        let enabled = value != "0";
        // Spelling and case also vary between gateways.
        match name.to_ascii_lowercase().as_str() {
            "t38faxversion" => self.version = number,
            "t38maxbitrate" | "t38faxmaxbitrate" => self.bit_rate = number,
            "t38faxfillbitremoval" => self.removes_fill_bits = enabled,
            "t38faxtranscodingmmr" => self.converts_mmr = enabled,
            "t38faxtranscodingjbig" => self.converts_jbig = enabled,
            "t38faxratemanagement" => {
                let mut all = RateManagement::ALL.into_iter();
                self.rate_management = all.find(|management| value.eq_ignore_ascii_case(management.as_str()));
            }
            "t38faxmaxbuffer" => self.max_buffer = number,
            "t38faxmaxdatagram" => {
                self.max_datagram = number.map(|bytes| bytes.min(limits::FAX_DATAGRAM_MAX));
            }
            "t38faxudpec" => {
                let mut all = ErrorCorrection::ALL.into_iter();
                self.error_correction = all.find(|correction| value.eq_ignore_ascii_case(correction.as_str()));
            }
            _ => {}
        }
    }
}

impl fmt::Display for T38Params {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let mut number = |name: &str, value: Option<u32>| match value {
            Some(value) => write!(f, "a={name}:{value}\r\n"),
            None => Ok(()),
        };
        number("T38FaxVersion", self.version)?;
        number("T38MaxBitRate", self.bit_rate)?;
        number("T38FaxMaxBuffer", self.max_buffer)?;
        number("T38FaxMaxDatagram", self.max_datagram)?;
        for (name, enabled) in [
            ("T38FaxFillBitRemoval", self.removes_fill_bits),
            ("T38FaxTranscodingMMR", self.converts_mmr),
            ("T38FaxTranscodingJBIG", self.converts_jbig),
        ] {
            if enabled {
                write!(f, "a={name}\r\n")?;
            }
        }
        if let Some(mode) = self.rate_management {
            write!(f, "a=T38FaxRateManagement:{}\r\n", mode.as_str())?;
        }
        if let Some(mode) = self.error_correction {
            write!(f, "a=T38FaxUdpEC:{}\r\n", mode.as_str())?;
        }
        Ok(())
    }
}
