//! The `strowgerd init` and `strowgerd join` commands, which write the node file if it is missing, run preflight
//! checks, and print the command to run next. `strowgerd move` edits the node file.
//!
//! The node's identity is created by [`strowger_platform::bootstrap`]. A failed command leaves no new node file behind.
//! Standard output has one machine-readable line; the rest goes to standard error.

mod checks;
mod file;
mod readdress;

use std::net::IpAddr;
use std::path::{Path, PathBuf};

use file::NodeFile;
pub use readdress::{MoveOptions, relocate};
use strowger_cluster::identity::Identity;
use strowger_model::cluster::zone;
use strowger_platform::bootstrap;
use strowger_platform::config::NodeConfig;
use strowger_platform::file_owner::Owner;
use strowger_platform::operator_error::OperatorError;

const UNIT: &str = "/usr/lib/systemd/system/strowgerd.service";
/// This directory exists if the host runs systemd; see sd_booted(3).
const SYSTEMD: &str = "/run/systemd/system";

/// The options of both commands.
#[derive(Clone, Debug, clap::Args)]
pub struct SetupOptions {
    /// Node file; created if missing
    #[arg(long, value_name = "FILE", default_value = NodeConfig::SERVICE_FILE)]
    config: PathBuf,
    /// For a new node file: this host's IP address, if it has several
    #[arg(long, value_name = "ADDRESS")]
    address: Option<IpAddr>,
    /// For a new node file: the data directory
    #[arg(long, value_name = "DIR")]
    data: Option<PathBuf>,
    /// For a new node file: this host's failure domain, such as a building
    #[arg(long, value_name = "NAME", value_parser = parse_zone)]
    zone: Option<String>,
    /// System user that runs the daemon and owns the data directory and log
    #[arg(long, value_name = "USER")]
    user: Option<String>,
}

fn parse_zone(name: &str) -> Result<String, &'static str> {
    zone::is_valid_name(name).then(|| name.to_owned()).ok_or(zone::NAME_RULE)
}

/// Initialises a cluster called `name`, with this host as its first node.
///
/// # Errors
/// Fails if the node file, data directory or user is unusable, or the node's address is not local.
pub fn init(options: &SetupOptions, name: &str) -> Result<(), OperatorError> {
    let file = NodeFile::open(options)?;
    let result = Owner::for_daemon(&file.config, options.user.as_deref()).and_then(|owner| {
        checks::run_all(&file.config, owner)?;
        Ok((bootstrap::init(&file.config, name)?, owner))
    });
    let (identity, owner) = file.remove_on_error(result)?;
    owner.map_or(Ok(()), |owner| owner.chown_files(&file.config))?;
    println!(
        "initialised cluster={} node={} token={}",
        identity.cluster,
        identity.node,
        bootstrap::token_file(&file.config.data).display()
    );
    print_next_step(&file.config, &identity);
    Ok(())
}

/// Joins the cluster that issued `token`. A new node file gets the node id that the cluster assigns.
pub fn join(options: &SetupOptions, token: &str, witness: bool) -> Result<(), OperatorError> {
    let mut file = NodeFile::open(options)?;
    if witness {
        file.remove_on_error(file.set_witness())?;
    }
    let node_id = (!file.is_new).then_some(file.config.id);
    let joined = Owner::for_daemon(&file.config, options.user.as_deref()).and_then(|owner| {
        checks::run_all(&file.config, owner)?;
        Ok((bootstrap::join(&file.config, token, node_id)?, owner))
    });
    let (joined, owner) = file.remove_on_error(joined)?;
    checks::warn_clock_offset(joined.clock_offset_ms);
    let identity = joined.identity;
    file.set_node_id(identity.node)?;
    owner.map_or(Ok(()), |owner| owner.chown_files(&file.config))?;
    println!("joined cluster={} node={}", identity.cluster, identity.node);
    print_next_step(&file.config, &identity);
    Ok(())
}

/// Prints the fingerprint that `strowger login` shows, and the next command.
fn print_next_step(config: &NodeConfig, identity: &Identity) {
    let fingerprint = bootstrap::fingerprint(identity.ca_certificate());
    eprintln!("fingerprint   {fingerprint}");
    eprintln!("next: {}", next_command(config, is_service(config)));
}

/// True if the node file belongs to the packaged service, and systemd is running.
fn is_service(config: &NodeConfig) -> bool {
    config.is_packaged_service() && [UNIT, SYSTEMD].iter().all(|path| Path::new(path).exists())
}

fn next_command(config: &NodeConfig, is_service: bool) -> String {
    if is_service {
        return "systemctl enable --now strowgerd".to_owned();
    }
    format!("strowgerd run --config {}", config.file.display())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn options(file: &Path) -> SetupOptions {
        SetupOptions {
            config: file.to_owned(),
            address: Some([127, 0, 0, 1].into()),
            data: None,
            zone: None,
            user: None,
        }
    }

    #[test]
    fn init_creates_a_missing_node_file() {
        let dir = tempfile::tempdir().expect("temp dir");
        let file = dir.path().join("new/node.toml");
        init(&options(&file), "lab").expect("initialised");
        let config = NodeConfig::load(&file).expect("valid");
        let (identity, _) = bootstrap::load(&config).expect("identity exists");
        assert_eq!((identity.node, config.id), (1, 1));
        let error = init(&options(&file), "lab").expect_err("--address is for a new file");
        assert_eq!(error.code, "SW0110", "{error}");
        let command = next_command(&config, false);
        assert!(command.ends_with("new/node.toml"), "{command}");
    }

    #[test]
    fn failed_command_leaves_no_node_file() {
        let dir = tempfile::tempdir().expect("temp dir");
        let file = dir.path().join("node.toml");
        let error = join(&options(&file), "not-a-token", false).expect_err("no token");
        assert_eq!(error.code, "SW0430", "{error}");
        assert!(!file.exists());
        let unknown_user = SetupOptions { user: Some("no such user".to_owned()), ..options(&file) };
        init(&unknown_user, "lab").expect_err("unknown user");
        assert!(!file.exists());
        assert!(!dir.path().join("data/identity").exists());
    }

    #[test]
    fn non_local_address_is_rejected() {
        let dir = tempfile::tempdir().expect("temp dir");
        let file = dir.path().join("node.toml");
        let non_local = SetupOptions { address: Some([203, 0, 113, 7].into()), ..options(&file) };
        let init_error = init(&non_local, "lab").expect_err("non-local address");
        // The address is checked first, so that the token is not consumed.
        let join_error = join(&non_local, "not-a-token", false).expect_err("non-local address");
        for error in [init_error, join_error] {
            assert_eq!(error.code, "SW0107", "{error}");
            assert!(error.what.contains("203.0.113.7"), "{error}");
            assert!(!file.exists());
        }
    }
}
