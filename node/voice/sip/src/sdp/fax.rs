//! Fax in the place of sound (ITU-T T.38 Annex D): the terms on which two gateways agree.
//!
//! The two agree with each other, and the exchange passes their terms on. They are typed all the same,
//! so that nothing reaches a gateway but what the standard knows.

use std::fmt;

use serde::{Deserialize, Serialize};
use strowger_types::named_enum;

use crate::limits;

named_enum! {
    /// How it is checked that the modems understand each other (`T38FaxRateManagement`).
    #[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
    pub enum RateManagement {
        /// Each gateway checks its own modem.
        Local = "localTCF",
        /// The check passes through to the other machine.
        Transferred = "transferredTCF",
    }
}

named_enum! {
    /// How lost datagrams are made good (`T38FaxUdpEC`).
    #[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
    pub enum ErrorCorrection {
        /// Each datagram repeats those before it.
        Redundancy = "t38UDPRedundancy",
        /// Each datagram has parity of those before it.
        Parity = "t38UDPFEC",
        /// Not at all.
        Nothing = "t38UDPNoEC",
    }
}

/// The terms of one side. Those that it did not name are `None` or false.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct T38Params {
    pub version: Option<u32>,
    /// Highest rate of the modem, in bit/s.
    pub bit_rate: Option<u32>,
    /// The side can take out fill bits.
    pub removes_fill_bits: bool,
    /// The side can convert to and from MMR.
    pub converts_mmr: bool,
    /// The side can convert to and from JBIG.
    pub converts_jbig: bool,
    /// The check of the modems.
    pub rate_management: Option<RateManagement>,
    /// Bytes that the side can hold back.
    pub buffer: Option<u32>,
    /// Longest datagram that the side takes, in bytes.
    pub datagram: Option<u32>,
    pub error_correction: Option<ErrorCorrection>,
}

impl T38Params {
    /// Takes in an attribute of a section. Unknown ones are dropped.
    pub(super) fn parse_attribute(&mut self, name: &str, value: &str) {
        let value = value.trim();
        let number: Option<u32> = value.parse().ok();
        // Its name alone says that a side can do something. Old gateways write `:0` and `:1` behind it.
        let can = value != "0";
        // Their spelling differs as well.
        match name.to_ascii_lowercase().as_str() {
            "t38faxversion" => self.version = number,
            "t38maxbitrate" | "t38faxmaxbitrate" => self.bit_rate = number,
            "t38faxfillbitremoval" => self.removes_fill_bits = can,
            "t38faxtranscodingmmr" => self.converts_mmr = can,
            "t38faxtranscodingjbig" => self.converts_jbig = can,
            "t38faxratemanagement" => {
                let mut all = RateManagement::ALL.into_iter();
                self.rate_management = all.find(|one| value.eq_ignore_ascii_case(one.as_str()));
            }
            "t38faxmaxbuffer" => self.buffer = number,
            "t38faxmaxdatagram" => {
                self.datagram = number.map(|bytes| bytes.min(limits::FAX_DATAGRAM_MAX));
            }
            "t38faxudpec" => {
                let mut all = ErrorCorrection::ALL.into_iter();
                self.error_correction = all.find(|one| value.eq_ignore_ascii_case(one.as_str()));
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
        number("T38FaxMaxBuffer", self.buffer)?;
        number("T38FaxMaxDatagram", self.datagram)?;
        for (name, can) in [
            ("T38FaxFillBitRemoval", self.removes_fill_bits),
            ("T38FaxTranscodingMMR", self.converts_mmr),
            ("T38FaxTranscodingJBIG", self.converts_jbig),
        ] {
            if can {
                write!(f, "a={name}\r\n")?;
            }
        }
        if let Some(way) = self.rate_management {
            write!(f, "a=T38FaxRateManagement:{}\r\n", way.as_str())?;
        }
        if let Some(way) = self.error_correction {
            write!(f, "a=T38FaxUdpEC:{}\r\n", way.as_str())?;
        }
        Ok(())
    }
}
