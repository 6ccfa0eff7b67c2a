//! The CAs that a node trusts, and the steps of a CA rotation.
//!
//! Invariant: the CA sets before and after any step each trust the other's signing CA. Nodes that are one step apart
//! can therefore connect.

use serde::{Deserialize, Serialize};

use super::{Identity, certificate};
use crate::error::CaError;
use crate::limits;

/// A CA with its private key. It has no `Debug`, so that the key cannot reach a log.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Ca {
    /// The self-signed certificate, DER.
    pub certificate: Vec<u8>,
    /// PKCS #8 DER.
    pub(crate) key: Vec<u8>,
}

impl Ca {
    /// Expiry in ms since 1970; `None` if it never expires.
    pub fn expires_ms(&self) -> Option<u64> {
        certificate::expires_ms(&self.certificate)
    }
}

/// The trusted CAs. At most one of `next` and `previous` is set.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct CaSet {
    /// The number of steps since the cluster was founded.
    pub version: u64,
    /// Signs all certificates.
    pub active: Ca,
    /// Trusted, but does not sign yet.
    pub next: Option<Ca>,
    /// Still trusted, but no longer signs.
    pub previous: Option<Ca>,
    /// The keys from which admin tokens are derived, oldest first. Each is paired with the first renewal count that
    /// uses it.
    admin_keys: Vec<(u64, [u8; 32])>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum CaStep {
    /// Generates the next CA.
    Stage {
        /// Its lifetime.
        days: u32,
        /// How many times the admin token has been renewed. Later tokens are derived from a new key; otherwise anyone
        /// with a copy of an old data directory could compute them, and join a node to obtain the new CA.
        admin_renewals: u64,
    },
    /// Signs with the next CA.
    Activate,
    /// Stops trusting the previous CA.
    Retire,
    /// Undoes `Activate`.
    Rollback,
    /// Undoes `Stage`.
    Cancel,
}

impl CaSet {
    /// The set of a cluster that has never rotated its CA.
    pub(super) fn founding(active: Ca) -> Self {
        Self { version: 0, active, next: None, previous: None, admin_keys: Vec::new() }
    }

    /// All trusted CAs, the active one first.
    pub fn trusted(&self) -> impl Iterator<Item = &Ca> {
        std::iter::once(&self.active).chain(&self.next).chain(&self.previous)
    }

    pub(super) fn admin_key(&self, renewals: u64) -> Option<(u64, [u8; 32])> {
        self.admin_keys.iter().copied().rfind(|(first, _)| *first <= renewals)
    }
}

impl Identity {
    /// The set that results from `step`.
    pub(crate) fn cas_after(&self, step: CaStep, now_ms: u64) -> Result<CaSet, CaError> {
        let mut set = self.cas();
        set.version += 1;
        match (step, set.next.take(), set.previous.take()) {
            (CaStep::Stage { days, admin_renewals }, None, None) => {
                if !limits::CA_DAYS.contains(&days) {
                    return Err(CaError::Lifetime(days));
                }
                let next = certificate::generate_ca(self.cluster, &self.name, set.version, now_ms, days);
                set.next = Some(next.map_err(|error| CaError::Failed(error.to_string()))?);
                // Keep the key of the current admin token, so that the token stays valid until its next renewal.
                set.admin_keys = set.admin_key(admin_renewals).into_iter().collect();
                set.admin_keys.push((admin_renewals + 1, rand::random()));
            }
            (CaStep::Activate, Some(next), None) => {
                if next.expires_ms().is_some_and(|expires_ms| expires_ms <= now_ms) {
                    return Err(CaError::Expired);
                }
                set.previous = Some(std::mem::replace(&mut set.active, next));
            }
            (CaStep::Rollback, None, Some(previous)) => {
                set.next = Some(std::mem::replace(&mut set.active, previous));
            }
            (CaStep::Retire, None, Some(_)) | (CaStep::Cancel, Some(_), None) => {}
            (_, Some(_), _) => return Err(CaError::Staged),
            (_, None, Some(_)) => return Err(CaError::Activated),
            (_, None, None) => return Err(CaError::NoRotation),
        }
        Ok(set)
    }
}

#[cfg(test)]
mod tests {
    use super::CaStep::{Activate, Cancel, Retire, Rollback};
    use super::*;
    use crate::identity::{self, Keyring, NO_EXPIRY, SanFormat};
    use crate::transport::tls;

    const DAY_MS: u64 = 86_400_000;

    fn stage(admin_renewals: u64) -> CaStep {
        CaStep::Stage { days: 2, admin_renewals }
    }

    fn founder() -> Identity {
        identity::new("lab", 1, ([127, 0, 0, 1], 7_400).into()).expect("valid")
    }

    /// Applies `steps` at time zero (1970), so the CAs that they generate have long expired.
    fn after_steps(identity: &Identity, steps: &[CaStep]) -> Identity {
        steps
            .iter()
            .fold(identity.clone(), |identity, step| identity.with_cas(identity.cas_after(*step, 0).expect("allowed")))
    }

    fn accepts(verifier: &Identity, peer: &Identity) -> bool {
        let issued = peer.issue_server_certificate(&[], SanFormat::Standard, &NO_EXPIRY);
        tls::is_trusted(verifier, &issued.expect("issued").0.into())
    }

    #[test]
    fn nodes_one_step_apart_accept_each_other_even_after_expiry() {
        let first = founder();
        let mut behind = first.clone();
        for step in [stage(0), Activate, Rollback, Cancel, stage(0), Activate, Retire] {
            let ahead = after_steps(&behind, &[step]);
            assert!(accepts(&ahead, &behind) && accepts(&behind, &ahead), "{step:?}");
            behind = ahead;
        }
        assert!(!accepts(&behind, &first), "the old CA is retired");
        assert_eq!(behind.cas().active.expires_ms(), Some(2 * DAY_MS));
        assert_eq!(behind.derive_key("secrets"), first.derive_key("secrets"));
    }

    #[test]
    fn out_of_order_steps_are_rejected() {
        let stable = founder();
        let staged = after_steps(&stable, &[stage(0)]);
        let activated = after_steps(&staged, &[Activate]);
        for (identity, steps, error) in [
            (&stable, [Activate, Retire, Cancel], CaError::NoRotation),
            (&staged, [stage(0), Retire, Rollback], CaError::Staged),
            (&activated, [stage(0), Activate, Cancel], CaError::Activated),
        ] {
            for step in steps {
                assert_eq!(identity.cas_after(step, 0).err(), Some(error.clone()));
            }
        }
        assert_eq!(staged.cas_after(Activate, 2 * DAY_MS).err(), Some(CaError::Expired));
    }

    #[test]
    fn only_later_admin_tokens_get_a_new_key() {
        let key = |identity: &Identity, renewals| Keyring::from(identity.clone()).admin_key(renewals);
        let once = after_steps(&founder(), &[stage(3), Activate, Retire]);
        assert!(key(&once, 3).is_none() && key(&once, 4).is_some());
        let twice = after_steps(&once, &[stage(5)]);
        assert_eq!(key(&twice, 5), key(&once, 5));
        assert_ne!(key(&twice, 6), key(&once, 6));
    }
}
