//! Whether a leg must, may or must not use SRTP.

use strowger_model::call::{CallRow, Caller, LegRole, LegRow};
use strowger_model::pbx::dial_plan::emergency_service;
use strowger_model::site::{EncryptionPolicy, Site};

use crate::State;

/// The SRTP policy for a party. It is never mandatory for emergency calls, so that a misconfigured phone can still
/// place them.
pub fn media_security(site: &Site, party: &Caller, is_emergency: bool) -> EncryptionPolicy {
    match site.encryption_for(party) {
        EncryptionPolicy::Required if is_emergency => EncryptionPolicy::Wanted,
        secure => secure,
    }
}

impl State {
    pub fn leg_security(&self, call: &CallRow, leg: &LegRow) -> EncryptionPolicy {
        let Some(site) = self.site(&call.tenant) else {
            return EncryptionPolicy::Off;
        };
        let party = match leg.transport_role() {
            LegRole::Trunk(trunk, _) => Caller { trunk: Some(trunk.clone()), ..Caller::default() },
            LegRole::Caller | LegRole::Extension(_) | LegRole::Agent(_) | LegRole::Supervisor(_) => {
                self.party_at(call, leg)
            }
        };
        media_security(site, &party, self.is_emergency_call(call))
    }

    /// True for a call to an emergency number, even one that is answered internally.
    pub fn is_emergency_call(&self, call: &CallRow) -> bool {
        let site = self.site(&call.tenant);
        let is_service = site.is_some_and(|site| emergency_service(site, &call.to).is_some());
        call.emergency.is_some() || is_service
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use strowger_model::site::{ExtensionSpec, TrunkSpec};

    #[test]
    fn each_party_has_the_wish_of_its_line() {
        let mut site = Site::default();
        let spec = ExtensionSpec { secure: EncryptionPolicy::Required, ..ExtensionSpec::default() };
        site.extensions.insert("1001".into(), spec);
        site.extensions.insert("1002".into(), ExtensionSpec::default());
        let spec = TrunkSpec { secure: EncryptionPolicy::Wanted, ..TrunkSpec::default() };
        site.trunks.insert("telco".into(), spec);
        let at = |extension: &str| Caller::from_extension(extension.into());
        let over = |trunk: &str| Caller { trunk: Some(trunk.into()), ..at("1001") };
        let stranger = Caller { extension: None, ..at("1001") };
        for (party, usual, in_need) in [
            (at("1001"), EncryptionPolicy::Required, EncryptionPolicy::Wanted),
            (at("1002"), EncryptionPolicy::Off, EncryptionPolicy::Off),
            (at("1003"), EncryptionPolicy::Off, EncryptionPolicy::Off),
            (over("telco"), EncryptionPolicy::Wanted, EncryptionPolicy::Wanted),
            // The device of an agent without an extension.
            (over(""), EncryptionPolicy::Off, EncryptionPolicy::Off),
            (stranger, EncryptionPolicy::Off, EncryptionPolicy::Off),
        ] {
            let found = [false, true].map(|need| media_security(&site, &party, need));
            assert_eq!(found, [usual, in_need], "{party:?}");
        }
    }
}
