//! `strowger`, the operator CLI. Each command sends an HTTP request to a node and prints the response. `strowger
//! console` is the supervisor TUI, and `strowger agent` the agent desktop.
//!
//! The CLI makes no call control decisions and recomputes no statistics that a node provides, so all commands and the
//! console show the same values.

mod agent;
mod cli;
mod client;
mod console;
mod endpoint;
mod error;
mod files;
mod limits;
mod nodes;
mod render;
mod sheet;
mod stream;
mod text;
mod tls;
mod transfer;

use std::process::ExitCode;

fn main() -> ExitCode {
    let exit = cli::main(std::env::args_os());
    ExitCode::from(exit as u8)
}
