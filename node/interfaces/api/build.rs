//! Makes utoipa describe typed ids and timestamps as the plain strings that they are in JSON.

use utoipa_config::Config;

fn main() {
    println!("cargo::rerun-if-changed=build.rs");
    strowger_types::wire::NAMES
        .iter()
        .fold(Config::new(), |config, name| config.alias_for(name, "String"))
        .write_to_file();
}
