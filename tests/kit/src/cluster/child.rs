//! Runs a node in a child process, by re-executing the test binary.

use std::io::{BufRead, BufReader};
use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};

use strowger_cluster::{Cluster, ClusterConfig};

use super::Counter;

const DIR: &str = "STROWGER_TEST_DIR";
const ADDRESS: &str = "STROWGER_TEST_ADDRESS";

/// The body of the ignored test that acts as the child. Runs until it is killed.
pub fn run_child(tune: impl Fn(&mut ClusterConfig)) {
    let (Ok(dir), Ok(address)) = (std::env::var(DIR), std::env::var(ADDRESS)) else {
        return;
    };
    super::init_logging();
    let mut config = ClusterConfig::new(PathBuf::from(dir), address.parse::<SocketAddr>().expect("address"));
    tune(&mut config);
    let _cluster = Cluster::open(config, Counter::default()).expect("open");
    println!("child is up");
    loop {
        std::thread::park();
    }
}

/// Starts this binary's test `name` as a node with its data in `dir`.
pub fn spawn(name: &str, dir: &Path, address: SocketAddr, environment: &[(&str, &str)]) -> Child {
    let mut command = Command::new(std::env::current_exe().expect("this binary"));
    command.args(["--exact", name, "--ignored", "--nocapture", "--test-threads=1"]);
    command.env(DIR, dir).env(ADDRESS, address.to_string()).envs(environment.iter().copied());
    command.stdout(Stdio::piped()).spawn().expect("spawn")
}

/// Waits until the child reports that it has started; false if it exits first.
pub fn wait_until_up(child: &mut Child) -> bool {
    let out = child.stdout.take().expect("piped");
    let mut lines = BufReader::new(out).lines();
    let up = lines.by_ref().map_while(Result::ok).any(|line| line.contains("child is up"));
    // Keep reading, or the child blocks when the pipe is full.
    std::thread::spawn(move || lines.for_each(drop));
    up
}
