//! Changes the owner of a node's files to the daemon's user, so that `strowgerd init` can run as root and the daemon
//! need not.

use std::io;
use std::os::unix::fs::lchown;
use std::path::Path;

use crate::config::NodeConfig;
use crate::operator_error::{OperatorError, code};

/// The system's user database (passwd(5)).
const PASSWD: &str = "/etc/passwd";

/// The user that the package creates for its service.
const SERVICE_USER: &str = "strowger";

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Owner {
    uid: u32,
    gid: u32,
}

impl Owner {
    /// The user that the daemon runs as: `user` if given, otherwise the service user if `config` is the node file
    /// installed by the package.
    pub fn for_daemon(config: &NodeConfig, user: Option<&str>) -> Result<Option<Self>, OperatorError> {
        match user {
            Some(name) => Self::from_name(name).map(Some),
            None if config.is_packaged_service() => Ok(Self::from_name(SERVICE_USER).ok()),
            None => Ok(None),
        }
    }

    /// Resolves a user name, or a `UID:GID` pair such as `1001:1001`.
    pub fn from_name(name: &str) -> Result<Self, OperatorError> {
        let users = std::fs::read_to_string(PASSWD).unwrap_or_default();
        Self::find(name, &users).ok_or_else(|| {
            let what = format!("user \"{name}\" not found in {PASSWD}");
            let next = "create the user first, or specify UID:GID, such as 1001:1001";
            OperatorError::new(code::USAGE, what, next)
        })
    }

    pub fn is_root(self) -> bool {
        self.uid == 0
    }

    fn find(name: &str, users: &str) -> Option<Self> {
        let from_ids = |uid: &str, gid: &str| {
            let (uid, gid) = (uid.parse().ok()?, gid.parse().ok()?);
            Some(Self { uid, gid })
        };
        if let Some((uid, gid)) = name.split_once(':') {
            return from_ids(uid, gid);
        }
        users.lines().find_map(|line| {
            let mut fields = line.split(':');
            let is_match = fields.next() == Some(name);
            let (uid, gid) = (fields.nth(1)?, fields.next()?);
            is_match.then(|| from_ids(uid, gid))?
        })
    }

    /// Changes the owner of the data directory and the log to this user. The log directory is created if missing; a
    /// shared one, such as `/var/log`, keeps its owner.
    pub fn chown_files(self, config: &NodeConfig) -> Result<(), OperatorError> {
        let failed = |path: &Path, error: &io::Error| {
            let next = "run this command as root";
            OperatorError::new(code::DATA_DIR, error.to_string(), next).at(path.display().to_string())
        };
        self.chown_recursive(&config.data).map_err(|error| failed(&config.data, &error))?;
        let Some(log) = &config.log.file else {
            return Ok(());
        };
        self.chown_log(log).map_err(|error| failed(log, &error))
    }

    /// Copies the permissions of `from` to the directory `to`. As root, also copies the owner, recursively.
    pub fn copy_permissions(from: &Path, to: &Path) -> io::Result<()> {
        use std::os::unix::fs::{MetadataExt, PermissionsExt};

        let source = from.metadata()?;
        // The source may be a read-only copy.
        std::fs::set_permissions(to, std::fs::Permissions::from_mode(source.mode() | 0o700))?;
        if !rustix::process::geteuid().is_root() {
            return Ok(());
        }
        let (uid, gid) = (source.uid(), source.gid());
        Self { uid, gid }.chown_recursive(&to.canonicalize()?)
    }

    /// If running as root, drops privileges to the owner of `directory`. Call it before starting any thread.
    pub fn switch_to_owner(directory: &Path) -> Result<(), OperatorError> {
        use rustix::process::{Gid, Uid, geteuid};
        use std::os::unix::fs::MetadataExt;

        let switched = directory.metadata().and_then(|owner| {
            if geteuid().is_root() {
                rustix::thread::set_thread_gid(Gid::from_raw(owner.gid()))?;
                rustix::thread::set_thread_uid(Uid::from_raw(owner.uid()))?;
            }
            Ok(())
        });
        switched.map_err(|error| {
            let next = "run this command as the owner of the data directory";
            OperatorError::new(code::DATA_DIR, error.to_string(), next).at(directory.display().to_string())
        })
    }

    fn chown_log(self, log: &Path) -> io::Result<()> {
        if let Some(dir) = log.parent() {
            std::fs::create_dir_all(dir)?;
            let name = log.file_name().unwrap_or_default().as_encoded_bytes();
            let mut files = std::fs::read_dir(dir)?.flatten();
            if files.all(|file| file.file_name().as_encoded_bytes().starts_with(name)) {
                return self.chown_recursive(dir);
            }
        }
        std::fs::OpenOptions::new().create(true).append(true).open(log)?;
        self.chown(log)
    }

    /// Does not follow symlinks.
    fn chown_recursive(self, path: &Path) -> io::Result<()> {
        if path.symlink_metadata()?.is_dir() {
            for entry in std::fs::read_dir(path)? {
                self.chown_recursive(&entry?.path())?;
            }
        }
        self.chown(path)
    }

    fn chown(self, path: &Path) -> io::Result<()> {
        lchown(path, Some(self.uid), Some(self.gid))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn finds_user_by_name_or_ids() {
        let users = "root:x:0:0:root:/root:/bin/bash\nstrowger:x:998:997::/:/usr/sbin/nologin\n";
        let owner = |uid, gid| Some(Owner { uid, gid });
        assert_eq!(Owner::find("strowger", users), owner(998, 997));
        assert_eq!(Owner::find("7001:7002", users), owner(7001, 7002));
        assert_eq!(Owner::find("strow", users), None);
    }
}
