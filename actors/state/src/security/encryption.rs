//! Whether a leg must, may or must not use SRTP.

use strowger_model::call::{CallRow, Caller, LegRole, LegRow};
use strowger_model::pbx::dial_plan::emergency_service;
use strowger_model::site::{EncryptionPolicy, Site};

use crate::State;

/// The SRTP policy for a party. It is never mandatory for emergency calls, so that a misconfigured phone can still
/// place them.
pub fn media_security(site: &Site, party: &Caller, is_emergency: bool) -> EncryptionPolicy {
    match site.encryption_for(party) {
        EncryptionPolicy::Required if is_emergency => EncryptionPolicy::Preferred,
        policy => policy,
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
        let is_emergency_number = site.is_some_and(|site| emergency_service(site, &call.to).is_some());
        call.emergency.is_some() || is_emergency_number
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use strowger_model::site::{ExtensionSpec, TrunkSpec};

    #[test]
    fn policy_follows_extension_or_trunk() {
        let mut site = Site::default();
        let spec = ExtensionSpec { secure: EncryptionPolicy::Required, ..ExtensionSpec::default() };
        site.extensions.insert("1001".into(), spec);
        site.extensions.insert("1002".into(), ExtensionSpec::default());
        let spec = TrunkSpec { secure: EncryptionPolicy::Preferred, ..TrunkSpec::default() };
        site.trunks.insert("telco".into(), spec);
        let extension_caller = |extension: &str| Caller::from_extension(extension.into());
        let trunk_caller = |trunk: &str| Caller { trunk: Some(trunk.into()), ..extension_caller("1001") };
        let guest = Caller { extension: None, ..extension_caller("1001") };
        for (party, normal, emergency) in [
            (extension_caller("1001"), EncryptionPolicy::Required, EncryptionPolicy::Preferred),
            (extension_caller("1002"), EncryptionPolicy::Off, EncryptionPolicy::Off),
            (extension_caller("1003"), EncryptionPolicy::Off, EncryptionPolicy::Off),
            (trunk_caller("telco"), EncryptionPolicy::Preferred, EncryptionPolicy::Preferred),
            // The device of an agent without an extension.
            (trunk_caller(""), EncryptionPolicy::Off, EncryptionPolicy::Off),
            (guest, EncryptionPolicy::Off, EncryptionPolicy::Off),
        ] {
            let found = [false, true].map(|is_emergency| media_security(&site, &party, is_emergency));
            assert_eq!(found, [normal, emergency], "{party:?}");
        }
    }
}
