//! Backup keys, and the encryption of a snapshot's rows and attachments.
//!
//! An encrypted file is a [`RowsFile`] of sealed chunks. Each is bound to its file and position, so chunks cannot be
//! reordered.

use std::fs::File;
use std::io::{self, Write};
use std::path::Path;

use strowger_cluster::identity::Identity;
use strowger_cluster::online_copy::{RowsFile, Seal};
use strowger_platform::operator_error::{OperatorError, code};
use strowger_platform::secrets::{SealKey, Vault};

use super::attachments::PACK;

const KEY_ID_CONTEXT: &str = "strowger 2026 id of a backup key";

/// A valid backup key, in text form.
#[derive(Clone)]
pub(crate) struct BackupKey(String);

pub(crate) fn wrong_key_error(location: &Path, what: impl ToString) -> OperatorError {
    let next = "specify the file that `strowgerd backup --key-to` wrote for this backup";
    OperatorError::new(code::BACKUP_KEY, what.to_string(), next).at(location.display().to_string())
}

impl BackupKey {
    pub(crate) fn parse(text: &str) -> Option<Self> {
        SealKey::parse(text).map(|_| Self(text.to_ascii_lowercase()))
    }

    pub(crate) fn read(file: &Path) -> Result<Self, OperatorError> {
        let text = std::fs::read_to_string(file).map_err(|error| wrong_key_error(file, error))?;
        Self::parse(text.trim_start_matches('\u{feff}').trim()).ok_or_else(|| wrong_key_error(file, "not a backup key"))
    }

    pub(crate) fn from_vault(vault: &Vault) -> Self {
        Self(vault.export_key())
    }

    pub(crate) fn from_identity(identity: &Identity) -> Self {
        Self::from_vault(&Vault::new(|context| identity.derive_key(context)))
    }

    pub(crate) fn text(&self) -> &str {
        &self.0
    }

    /// Identifies the key without revealing it.
    pub(crate) fn id(&self) -> String {
        hex::encode(&blake3::derive_key(KEY_ID_CONTEXT, self.0.as_bytes())[..8])
    }

    pub(crate) fn cipher(&self) -> SealKey {
        SealKey::parse(&self.0).expect("the key was validated")
    }

    /// Encrypts the chunks of the file `name`.
    pub(crate) fn seal(&self, name: &'static str) -> Seal {
        let (cipher, mut number) = (self.cipher(), 0);
        Box::new(move |chunk| {
            number += 1;
            cipher.seal_secret(&position(name, number), chunk)
        })
    }

    /// Decrypts the rows of the snapshot in `from` into the directory `to`.
    pub(crate) fn decrypt_rows(&self, from: &Path, to: &Path) -> io::Result<()> {
        let mut file = RowsFile::create(&to.join("rows"), None)?;
        self.open(from, "rows", |chunk| file.add(chunk))?;
        file.finish()
    }

    /// Decrypts the attachments of the snapshot in `from` into the directory `to`.
    pub(crate) fn decrypt_attachments(&self, from: &Path, to: &Path) -> io::Result<()> {
        let mut file = File::create_new(to.join(PACK))?;
        self.open(from, PACK, |chunk| file.write_all(chunk))
    }

    fn open(&self, dir: &Path, name: &str, mut write: impl FnMut(&[u8]) -> io::Result<()>) -> io::Result<()> {
        let cipher = self.cipher();
        for (number, sealed) in (1..).zip(RowsFile::encoded_chunks(&dir.join(name))?) {
            let chunk = cipher.open_secret(&position(name, number), &sealed?);
            write(&chunk.ok_or_else(|| io::Error::other(format!("cannot decrypt the file `{name}`")))?)?;
        }
        Ok(())
    }
}

fn position(name: &str, number: u64) -> Vec<u8> {
    format!("snapshot/{name}/{number}").into_bytes()
}
