//! `strowger`, the program for operators. Its commands send a request to a node over HTTP and
//! print the answer; `strowger console` is the screen of supervisors, and `strowger agent` the
//! desk of an agent.
//!
//! Nothing here decides about calls, and no figure is computed here that a node computes. So all
//! commands and the console show the same values.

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
    let done = cli::main(std::env::args_os());
    ExitCode::from(done as u8)
}
