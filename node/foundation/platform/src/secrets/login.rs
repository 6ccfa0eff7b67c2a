//! Login secrets: TOTP keys, AMI secrets, and the cookie of a pending single sign-on.

use md5::{Digest, Md5};
use strowger_model::keys::secret_key;
use strowger_model::ports::{RowsRead, Table};
use strowger_model::security::access::TokenRow;
use strowger_model::security::user::UserRow;
use subtle::ConstantTimeEq;

use super::{Vault, open_with, seal_with};

const PENDING_LOGIN: &[u8] = b"pending single sign-on";

impl Vault {
    pub fn seal_totp_key(&self, user: &UserRow, key: &[u8]) -> Vec<u8> {
        seal_with(&self.seal, &totp_name(user), key)
    }

    pub fn totp_key(&self, rows: &dyn RowsRead, user: &UserRow) -> Option<Vec<u8>> {
        let name = totp_name(user);
        open_with(&self.seal, &name, &rows.get(Table::Secret, &name)?)
    }

    /// Whether `key` is this token's response to the AMI MD5 `challenge`.
    pub fn verify_ami_key(&self, rows: &dyn RowsRead, token: &TokenRow, challenge: &str, key: &str) -> bool {
        let Some(secret) = self.named_secret(rows, &token.spec.tenant, &token.spec.ami_secret_name()) else {
            return false;
        };
        let mut input = format!("{challenge}{}.", token.id).into_bytes();
        input.extend(secret);
        let digest: [u8; 16] = Md5::digest(&input).into();
        hex::encode(digest).as_bytes().ct_eq(key.to_ascii_lowercase().as_bytes()).into()
    }

    /// Seals a pending single sign-on for the browser.
    pub fn seal_login(&self, plain: &[u8]) -> Vec<u8> {
        seal_with(&self.seal, PENDING_LOGIN, plain)
    }

    /// Decrypts a value sealed by [`Self::seal_login`] on any node of the cluster.
    pub fn open_login(&self, sealed: &[u8]) -> Option<Vec<u8>> {
        open_with(&self.seal, PENDING_LOGIN, sealed)
    }
}

fn totp_name(user: &UserRow) -> Vec<u8> {
    let (tenant, name) = user.totp_secret();
    secret_key(&tenant, &name)
}
