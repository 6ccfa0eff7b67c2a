//! `strowgerd move`: readdresses a cluster whose hosts have all changed IP address at once. A node knows its peers only
//! by their old addresses, so this command writes an old-to-new address map into its node file. Run the same command on
//! every host.

use std::collections::BTreeMap;
use std::net::IpAddr;
use std::path::PathBuf;

use strowger_platform::config::{self, NodeConfig};
use strowger_platform::operator_error::{OperatorError, code};

use super::file::{set_key, write_error};
use super::{checks, is_service, next_command};

/// The options of `strowgerd move`.
#[derive(Clone, Debug, clap::Args)]
pub struct MoveOptions {
    /// Node file; the node must be stopped
    #[arg(long, value_name = "FILE", default_value = NodeConfig::SERVICE_FILE)]
    config: PathBuf,
    /// Old and new IP address of every node in the cluster
    #[arg(value_name = "OLD=NEW", required = true, value_parser = parse_pair)]
    moved: Vec<(IpAddr, IpAddr)>,
}

fn parse_pair(text: &str) -> Result<(IpAddr, IpAddr), String> {
    let pair = config::parse_address_move(text);
    pair.ok_or_else(|| "expected OLD=NEW, such as 192.0.2.11=198.51.100.11".to_owned())
}

/// Maps old addresses to new ones. No address may appear in two pairs: peers would remap a reused address and connect
/// to the wrong host.
fn address_map(pairs: &[(IpAddr, IpAddr)]) -> Result<BTreeMap<IpAddr, IpAddr>, OperatorError> {
    for (index, (old, new)) in pairs.iter().enumerate() {
        let mut earlier = pairs.iter().take(index).flat_map(|(old, new)| [old, new]);
        if let Some(duplicate) = earlier.find(|address| [old, new].contains(address)) {
            let what = format!("{duplicate} appears in two pairs");
            let next = "specify one pair per node, and do not reuse another node's old address";
            return Err(OperatorError::new(code::USAGE, what, next));
        }
    }
    Ok(pairs.iter().copied().collect())
}

/// This node's new address; `None` if the map does not cover this host.
fn new_address(before: &NodeConfig, moved: &BTreeMap<IpAddr, IpAddr>) -> Option<IpAddr> {
    let current = before.listen.address;
    // If a previous run set a wrong address, look this node up by its original one. The wrong address may be another
    // host's correct one.
    let corrected = || {
        let mut earlier = before.moved.iter().filter(|(_, new)| **new == current);
        earlier.find_map(|(old, _)| moved.get(old))
    };
    // The node file already has the new address.
    let already_set = || moved.values().find(|new| **new == current);
    let new = moved.get(&current).or_else(corrected).or_else(already_set);
    new.copied()
}

/// Merges the new address pairs with those of earlier runs. The earlier pairs are still needed when correcting a wrong
/// address, because peers may only know the host's original one.
fn merge_with_earlier(before: &NodeConfig, moved: &BTreeMap<IpAddr, IpAddr>) -> BTreeMap<IpAddr, IpAddr> {
    let newest = |new: &IpAddr| moved.get(new).copied().unwrap_or(*new);
    let earlier = before.moved.iter().map(|(old, new)| (*old, newest(new)));
    let mut merged: BTreeMap<IpAddr, IpAddr> = earlier.collect();
    merged.extend(moved);
    merged
}

/// Returns a warning if the new address is not local.
fn non_local_warning(new_ip: IpAddr) -> Option<String> {
    let warning = format!(
        "warning: {new_ip} is not a local address, and the node cannot start without it; if it is \
         wrong, rerun with the correct address"
    );
    (!checks::is_local_address(new_ip)).then_some(warning)
}

/// Writes this node's new address and the address map into its node file.
///
/// # Errors
/// Fails if the node file cannot be read or written, its address is not among the old ones, or an address appears in
/// two pairs.
pub fn relocate(options: &MoveOptions) -> Result<(), OperatorError> {
    let path = &options.config;
    let before = NodeConfig::load(path)?;
    let location = path.display().to_string();
    let moved = address_map(&options.moved)?;
    let Some(new_ip) = new_address(&before, &moved) else {
        let current = before.listen.address;
        let what = format!("this node's address, {current}, is not among the old addresses");
        let next = "specify OLD=NEW for every node, including those whose address is unchanged";
        return Err(OperatorError::new(code::USAGE, what, next).at(location));
    };
    let moved = merge_with_earlier(&before, &moved);
    let pairs = moved.iter().map(|(old, new)| format!("{old}={new}"));
    let pairs = toml::Value::from(pairs.collect::<Vec<String>>()).to_string();
    let text = std::fs::read_to_string(path).map_err(|error| write_error(path, &error))?;
    let text = rewrite(&text, new_ip, &pairs);
    let after = NodeConfig::parse(path, &text, std::env::vars()).ok();
    let after = after.filter(|after| (&after.moved, after.listen.address) == (&moved, new_ip));
    let Some(after) = after else {
        let address = format!("address = \"{new_ip}\" in [listen]");
        let next = format!("set {address}, and moved = {pairs} in [node]");
        let what = "cannot edit the node file automatically";
        return Err(OperatorError::new(code::NODE_FILE_VALUE, what, next).at(location));
    };
    std::fs::write(path, text).map_err(|error| write_error(path, &error))?;
    println!("moved node={} address={new_ip}", after.id);
    if let Some(warning) = non_local_warning(new_ip) {
        eprintln!("{warning}");
    }
    eprintln!("next: {}", next_command(&after, is_service(&after)));
    Ok(())
}

/// Rewrites a node file with a new listen address and these pairs.
fn rewrite(text: &str, new_ip: IpAddr, pairs: &str) -> String {
    let text = set_key(text, "address", &format!("\"{new_ip}\""));
    if text.lines().any(|line| line.starts_with("moved = ")) {
        return set_key(&text, "moved", pairs);
    }
    text.replacen("[node]\n", &format!("[node]\nmoved = {pairs}\n"), 1)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn options(config: PathBuf, pairs: &[&str]) -> MoveOptions {
        let moved = pairs.iter().map(|text| parse_pair(text).expect("a pair"));
        MoveOptions { config, moved: moved.collect() }
    }

    #[test]
    fn same_command_moves_each_node_to_its_own_address() {
        let dir = tempfile::tempdir().expect("temp dir");
        let pairs = ["192.0.2.11=198.51.100.11", "192.0.2.12=198.51.100.12"];
        let full = include_str!("node.toml").replace("192.0.2.11", "192.0.2.12");
        let short = "[node]\nid = 1\n\n[listen]\naddress = \"192.0.2.11\"\n".to_owned();
        for (text, expected) in [(short, "198.51.100.11"), (full, "198.51.100.12")] {
            let file = dir.path().join("node.toml");
            std::fs::write(&file, text).expect("written");
            for _ in 0..2 {
                relocate(&options(file.clone(), &pairs)).expect("moved");
                let config = NodeConfig::load(&file).expect("valid");
                assert_eq!(config.listen.address.to_string(), expected);
                assert_eq!(config.moved.len(), 2);
            }
            let others = options(file.clone(), &["203.0.113.1=203.0.113.2"]);
            let error = relocate(&others).expect_err("this node is not listed");
            assert!(error.what.contains(expected), "{error}");
        }
        assert!(parse_pair("192.0.2.11").is_err());
    }

    #[test]
    fn duplicate_addresses_are_rejected_and_wrong_ones_correctable() {
        let dir = tempfile::tempdir().expect("temp dir");
        let file = dir.path().join("node.toml");
        let text = "[node]\nid = 1\n\n[listen]\naddress = \"192.0.2.11\"\n";
        std::fs::write(&file, text).expect("written");
        for pairs in [
            // A duplicate old address, a duplicate new address, and reuse of another host's old address.
            ["192.0.2.11=198.51.100.11", "192.0.2.11=198.51.100.12"],
            ["192.0.2.11=198.51.100.11", "192.0.2.12=198.51.100.11"],
            ["192.0.2.11=192.0.2.12", "192.0.2.12=192.0.2.13"],
        ] {
            let error = relocate(&options(file.clone(), &pairs)).expect_err("two pairs");
            assert_eq!(error.code, code::USAGE, "{error}");
        }
        for new in ["198.51.100.99", "198.51.100.11"] {
            let pair = format!("192.0.2.11={new}");
            relocate(&options(file.clone(), &[&*pair])).expect("moved");
            let config = NodeConfig::load(&file).expect("valid");
            assert_eq!(config.listen.address.to_string(), new);
        }
    }

    /// Peers still know this host by its original address, so that mapping must survive a mistyped new address.
    #[test]
    fn correcting_a_mistyped_address_keeps_the_original_mapping() {
        let dir = tempfile::tempdir().expect("temp dir");
        let file = dir.path().join("node.toml");
        let text = "[node]\nid = 1\n\n[listen]\naddress = \"192.0.2.11\"\n";
        std::fs::write(&file, text).expect("written");
        let other = "192.0.2.12=198.51.100.12";
        for (pairs, new_ip) in [
            (["192.0.2.11=198.51.100.99", other], "198.51.100.99"),
            (["198.51.100.99=198.51.100.11", other], "198.51.100.11"),
            (["198.51.100.99=198.51.100.11", other], "198.51.100.11"),
            // Two hosts' addresses are swapped by mistake, then corrected.
            (["192.0.2.11=198.51.100.12", "192.0.2.12=198.51.100.11"], "198.51.100.12"),
            (["192.0.2.11=198.51.100.11", other], "198.51.100.11"),
        ] {
            relocate(&options(file.clone(), &pairs)).expect("moved");
            let config = NodeConfig::load(&file).expect("valid");
            assert_eq!(config.listen.address.to_string(), new_ip, "{pairs:?}");
            let old: IpAddr = "192.0.2.11".parse().expect("an address");
            assert_eq!(config.moved.get(&old), Some(&config.listen.address));
        }
    }

    #[test]
    fn non_local_new_address_gives_a_warning() {
        assert_eq!(non_local_warning([127, 0, 0, 1].into()), None);
        let warning = non_local_warning([203, 0, 113, 7].into()).expect("non-local address");
        assert!(warning.contains("203.0.113.7 is not a local"), "{warning}");
    }

    #[test]
    fn unrecognised_file_layout_is_left_untouched() {
        let dir = tempfile::tempdir().expect("temp dir");
        let file = dir.path().join("node.toml");
        for text in [
            "node.id = 1\nlisten.address = \"192.0.2.11\"\n",
            "[node]\nid = 1\nmoved = [\n]\n[listen]\naddress = \"192.0.2.11\"\n",
        ] {
            std::fs::write(&file, text).expect("written");
            let error = relocate(&options(file.clone(), &["192.0.2.11=192.0.2.12"]));
            let error = error.expect_err("unrecognised layout");
            assert_eq!(error.code, code::NODE_FILE_VALUE, "{error}");
            assert_eq!(std::fs::read_to_string(&file).expect("readable file"), text);
        }
    }
}
