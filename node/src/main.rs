//! The `strowgerd` entry point: parses the command line and dispatches to the subcommand.

use std::fs::File;
use std::path::{Path, PathBuf};
use std::process::ExitCode;

use clap::error::ErrorKind;
use clap::{CommandFactory, Parser, Subcommand};
use clap_mangen::roff::{Roff, roman};
use strowger_analytics::query;
use strowger_node::daemon;
use strowger_platform::config::NodeConfig;
use strowger_platform::operator_error::{Exit, OperatorError, code};
use strowger_platform::{logging, systemd};
use strowger_tools::backup::migrate::{self, MigrateOptions};
use strowger_tools::backup::{BackupOptions, PreflightOptions, RestoreOptions};
use strowger_tools::demo::{self, DemoOptions};
use strowger_tools::doctor;
use strowger_tools::setup::{self, MoveOptions, SetupOptions};
use strowger_tools::{recover, repair};
use tikv_jemallocator::Jemalloc;

/// Also used by RocksDB, which allocates and frees memtables of tens of megabytes. glibc's allocator would retain much
/// of that memory.
#[global_allocator]
static ALLOCATOR: Jemalloc = Jemalloc;

/// jemalloc's options; `MALLOC_CONF` overrides them. By default it has four arenas per CPU, and each thread caches
/// blocks of up to 32 KB. Most of our threads are idle most of the time, so that memory would not be reused.
#[expect(unsafe_code, reason = "jemalloc reads this weak symbol as a `const char *`")]
#[unsafe(export_name = "malloc_conf")]
static ALLOCATOR_OPTIONS: &[u8; 26] = b"narenas:2,tcache_max:4096\0";

const EXAMPLES: &str = "strowgerd demo --dir /tmp/demo\nstrowgerd init --address 192.0.2.11";

const EXIT_STATUS: &str =
    "0  done\n1  refused or failed\n2  usage error\n3  not found\n4  unreachable, or timeout\n5  invalid file";

/// Node daemon of the Strowger PBX.
#[derive(Parser)]
#[command(name = "strowgerd", version = strowger_node::VERSION, about, arg_required_else_help = true)]
#[command(help_template = format!(
    "{{about}}\n\nUsage: {{usage}}\n\nCommands:\n{{subcommands}}\n\nExamples:\n  {}",
    EXAMPLES.replace('\n', "\n  ")
))]
struct Cli {
    #[command(subcommand)]
    command: Subcommands,
}

#[derive(Subcommand)]
enum Subcommands {
    /// Run a three-node demo cluster on this host
    ///
    /// Sixteen simulated agents serve the queues main (4008), sales (4001), billing (4002) and support (4003), and 4000
    /// is the IVR. There are also simulated chats, e-mail, a fax line (if the fax packages are installed), a CRM, cases,
    /// reviews, shifts and campaigns. Nothing leaves the host. `make demo` builds and runs it, with `DEMO_DIR` and
    /// `DEMO_ARGS`.
    ///
    /// Six weeks of synthetic history are loaded once; use --fresh to bring it up to date. Its CDRs carry the call data
    /// `synthetic`, its scores are random, and all-time totals and Prometheus metrics exclude it.
    ///
    /// Port 8090 has login links for the user who runs the demo: /call (a softphone on extension 1009), /desktop (agent
    /// a5) and /reports. Node N listens on 127.0.0.N, ports 8080 and 7400, and the service addresses are 127.0.0.1 to 6.
    /// Simulated phones and mock servers use 127.0.0.111 to 143.
    ///
    /// The directory holds site.toml, phones.csv (SIP passwords), admin.token, and each node's subdirectory, such as n1,
    /// with node.toml, pid, data and log. The socket demo.sock takes one line, `status`, `kill` or `restart`, and
    /// answers with JSON. A call has survived a kill if all its phones receive RTP again within six seconds; the gap is
    /// the longest time between two packets, which is 20 ms without any loss.
    ///
    /// Scripts can wait for `ready nodes=3 dir=DIR api=URL,… sip=ADDR:PORT,…` on stdout. SIGTERM, Ctrl-C or quitting the
    /// console stops all nodes within ten seconds. The next run keeps the data, and adopts nodes that are still running.
    /// A failed node is never restarted unasked.
    Demo(DemoOptions),
    /// Create a cluster with this host as its first node
    ///
    /// Writes the node file if it is missing, and generates the cluster's keys. It fails if the host lacks the node's
    /// address, and warns about an unsynchronised clock (install systemd-timesyncd or chrony), ports in use, missing
    /// capabilities, the open-file limit and disk space. With another --config than the default, data and logs go
    /// beside that file.
    Init {
        #[command(flatten)]
        options: SetupOptions,
        /// Cluster name
        #[arg(long, default_value = "strowger")]
        name: String,
    },
    /// Join a cluster with a token from `strowger node invite`
    ///
    /// Runs the same checks as `init`; a wrong --address does not consume the token. Once started, the node takes its
    /// share of the service addresses.
    Join {
        #[command(flatten)]
        options: SetupOptions,
        /// Join token
        #[arg(long)]
        token: String,
        /// Join as a witness, which votes but carries no calls or recordings
        #[arg(long)]
        witness: bool,
    },
    /// Run this node
    ///
    /// Prints `ready node=…` and notifies systemd once it is serving. SIGHUP reopens the log file. The daemon takes no
    /// snapshot backups itself.
    ///
    /// Floating IPs need `CAP_NET_ADMIN` and `CAP_NET_RAW`; without the latter, TCP and TLS phones also notice a
    /// failover only when they re-register. The kernel RTP relay needs `CAP_BPF` and `CAP_NET_ADMIN`, and port 443
    /// needs `CAP_NET_BIND_SERVICE`. Without `LimitNICE=-10` (`ulimit -e 30`), media threads run at normal priority, so
    /// load spikes can cause choppy audio. With `takeover = "reinvite"`, all are optional.
    ///
    /// Exits with 0 on SIGTERM or SIGINT. Restart it after exit code 1 (a possibly transient error, such as a port in
    /// use) and 4 (disk failure), but not after 2 (invalid command line) or 5 (invalid node file).
    Run {
        /// Node file
        #[arg(long, value_name = "FILE", default_value = NodeConfig::SERVICE_FILE)]
        config: PathBuf,
    },
    /// Check the data directory of a stopped node
    ///
    /// A read-only check of checksums, the Raft log, state invariants, audio files and attachments. It lists any damage
    /// and exits with 1. Table sizes are in bytes, excluding checksums. Nodes at the same log entry have the same
    /// `rows` hash when inspected by the same version.
    ///
    /// A node discards a torn, unacknowledged record at the end of its write-ahead log when it starts. `doctor` and
    /// `recover` do not, so start such a node once first.
    Doctor {
        /// Data directory of the node
        #[arg(long, value_name = "DIR")]
        data: PathBuf,
        /// Output format
        #[arg(long, value_enum, default_value_t)]
        output: strowger_platform::runtime::Output,
    },
    /// Back up a running cluster, or a stopped node's data directory
    ///
    /// Takes a consistent snapshot of all records, attachments, site audio files and voicemail, without keys,
    /// certificates or Raft votes. A running node needs quorum. A failed backup leaves `DIR.partial-…`. Voicemail that
    /// does not fit on the disk is omitted with a warning, but with --recordings the backup fails. `manifest.json`
    /// lists the cluster, node, log entry, state hash, feature level, version, and each file's length and BLAKE3 hash.
    ///
    /// Once the key has been saved, records and attachments are encrypted; until then, only passwords and recorded
    /// audio are. Prompts and music never are. The key grants no API or cluster access. It changes only on restore, so
    /// a running cluster can export it again.
    ///
    /// If the node is stopped, its data directory is read, including unapplied log entries up to the first that panics.
    /// Only that node's audio and attachments are included, and the rest is reported. Other nodes may have newer data.
    ///
    /// The package's timer runs this daily; `systemctl mask --now strowger-backup.timer` disables it.
    Backup(BackupOptions),
    /// Restore a backup, or a point in time, into a new cluster
    ///
    /// The new cluster has a new CA, admin token and backup key, and the old nodes cannot join it. Users log in again.
    /// Calls that were in progress get the disposition `node_lost`. New IDs never repeat earlier ones, provided that
    /// this host's clock is right. Recordings that are not in the backup must be copied back. A partly restored node
    /// cannot start.
    ///
    /// Some later changes stay in force, also those of clusters restored earlier. They are read from the `[backup]`
    /// destination, the snapshots beside this one, data directories moved aside such as `data.old`, and --erased. Give
    /// a rehearsal its own `[backup]` destination, or its changes count too.
    ///
    /// Erasures are applied again once the node runs, which needs the key; meanwhile calls are served, but
    /// `/health/ready` and most of the API return 503. DNC and blocklist entries are kept, and those removed later are
    /// listed again. Removed or disabled users, revoked tokens and removed phones stay so, also if a site change caused
    /// it. A later password, TOTP key, PIN or SIP password applies; if the order is unknown, neither does. A user whose
    /// role or scope changed is disabled until you set the role and enable them. A removed extension has no SIP
    /// password until you reset it or apply the site file.
    ///
    /// Audited deletions of conversations, cases, recordings and voicemail are reapplied. Other deleted data comes
    /// back, including removed customers and records, and voicemail deleted by phone. E-mail that arrived after the
    /// restored time is imported again, so delete it on the mail server too.
    ///
    /// To undo a mistake, restore a state from before it with a --skip option; --check lists the IDs and names. Files
    /// that an erasure deleted from the recording archive do not come back.
    Restore(RestoreOptions),
    /// Check this version against a backup, before an upgrade
    ///
    /// Replays a copy of the last day of the continuous backup through this version, and compares the state hashes.
    /// Without a continuous backup, it loads and checks the newest snapshot. It works in `$TMPDIR`, and fails with
    /// SW0475 if the upgrade is unsafe.
    Preflight(PreflightOptions),
    /// Update this node after all nodes' IP addresses changed at once
    ///
    /// Stop all nodes and reconfigure the hosts. On each, run this with one pair per node, such as
    /// `192.0.2.11=198.51.100.11`, and start the daemon. It writes `address` and `moved` in the node file, without
    /// which nodes cannot start or find each other. To correct a mistake, repeat the procedure with all pairs. Before
    /// reusing an old address, set `moved = []` and do a rolling restart.
    ///
    /// Afterwards, repeat `strowger login` on workstations. If the phones' subnet changed, nodes are not ready until
    /// you apply new `service_addresses`. Also update `[provisioning] networks`, DHCP, carriers and peer PBXs, and
    /// reconfigure or reboot the phones.
    Move(MoveOptions),
    /// Convert a data directory or backup from the older postcard format
    ///
    /// `strowger explain SW0413` lists the steps. Allow temporary space for an uncompressed copy. Ownership is
    /// preserved, and a backup keeps its key. An unconvertible record fails with SW0129 and leaves the target empty.
    ///
    /// Keeps site versions, audio files, imported extensions, passwords, customers, timelines, import reports,
    /// callbacks, statistics, agent states, registrations, business-hours overrides, events, CDRs and routing
    /// explanations. Drops other members and unused join tokens. Old CDRs lack segments, the inbound trunk and links
    /// from statistics. Calls in progress end at the last log entry as `node_lost`.
    Migrate(MigrateOptions),
    /// Replace this node's damaged or diverged store from its peers
    ///
    /// Run it as root or as the daemon's user. It replaces a corrupt, diverged, stale or missing store with a copy of
    /// the leader's, and prints its progress. The node keeps its identity, recordings, attachments and audio files. A
    /// fenced daemon exits to make way, and systemd restarts it afterwards; stop and start any other yourself.
    ///
    /// The other nodes need quorum without this one. If its store is missing, stale or cannot be opened, all other
    /// voters must respond. The disk needs room for a second store: the old one is untouched until the copy is
    /// complete, and is then deleted. An interrupted repair resumes if you rerun it within ten minutes, and otherwise
    /// starts again. Below feature level 3, replace a diverged node instead.
    Repair {
        /// Node file
        #[arg(long, value_name = "FILE", default_value = NodeConfig::SERVICE_FILE)]
        config: PathBuf,
    },
    /// Recover from permanent quorum loss with one surviving node
    Recover {
        /// Node file of the surviving node, which must be stopped
        #[arg(long, value_name = "FILE", default_value = NodeConfig::SERVICE_FILE)]
        config: PathBuf,
        /// Perform the recovery; otherwise only print its consequences
        #[arg(long)]
        force: bool,
    },
    /// Simulate a past day, a forecast or a call list on a site file
    ///
    /// The dial plan, business hours, IVR, ACD, overflow, callbacks, channel limits, call failover, campaign pacing,
    /// the abandon limit, blending, chat capacity and statistics are production code, on virtual time. Callers, agents,
    /// carriers, lookups and failure detection are modelled, and the report lists each assumption. There is no SIP,
    /// audio, Raft or disk, and no connection is opened. IVR canaries start afresh in each run, and the report warns if
    /// one rolls back.
    ///
    /// Every call has exactly one outcome, that of its first attempt. A call that overflows, is transferred, redials or
    /// is called back is offered again, and a blocked call is never offered. Occupancy and agent hours cover the period
    /// of the arrivals. A call that is still live three days after it is reported as unfinished. If the calls have
    /// waits, the first scenario also shows their recorded service level, abandon rate and ASA, by the site's formula
    /// and targets.
    ///
    /// Warnings name what is ignored: unused columns, skipped rows, unknown agents and transfers to unknown queues;
    /// campaigns without `--leads`, chats without `--chats`, agentless campaigns, e-mail, SMS, messengers and fax; AMD,
    /// preview time and callee time zones; surveys, exit keys, last-agent and external routing, answer confirmation and
    /// the trunk use of outside agents; and case priorities, segments' tiers, external CRMs, real lookup responses and
    /// self-service by bots. A campaign that placed no calls also gets a warning.
    #[command(alias = "rehearse")]
    Simulate(Box<strowger_rehearsal::RehearseOptions>),
    /// The child process that a node starts for each fax
    #[command(hide = true)]
    FaxModem,
    /// The child process that a node starts for each SQL query
    #[command(hide = true)]
    SqlQuery,
    /// Write the man pages into a directory
    #[command(hide = true)]
    Manual { directory: PathBuf },
}

fn main() -> ExitCode {
    clap_complete::CompleteEnv::with_factory(Cli::command).var("STROWGER_COMPLETE").complete();
    let cli = match Cli::try_parse() {
        Ok(cli) => cli,
        Err(error) => return report_usage(&error),
    };
    let result = match cli.command {
        Subcommands::Init { options, name } => setup::init(&options, &name),
        Subcommands::Join { options, token, witness } => setup::join(&options, &token, witness),
        Subcommands::Move(options) => setup::relocate(&options),
        Subcommands::Run { config } => run(&config),
        Subcommands::Doctor { data, output } => {
            let files = strowger_audio::recording::attachments::AttachmentStore::new(&data);
            doctor::run(&data, output, |file| files.get(file).is_some())
        }
        Subcommands::Backup(options) => strowger_tools::backup::backup(&options),
        Subcommands::Restore(options) => strowger_tools::backup::restore(&options),
        Subcommands::Preflight(options) => strowger_tools::backup::preflight(&options),
        Subcommands::Migrate(options) => migrate::migrate(&options),
        Subcommands::Repair { config } => repair::run(&config, daemon::cluster_config),
        Subcommands::Recover { config, force } => recover::run(&config, force),
        Subcommands::Simulate(options) => strowger_rehearsal::run(&options),
        Subcommands::Demo(options) => demo::run(&options),
        Subcommands::Manual { directory } => write_manual(&directory),
        Subcommands::SqlQuery => {
            query::process::serve();
            Ok(())
        }
        Subcommands::FaxModem => {
            strowger_media::fax::child::run();
            Ok(())
        }
    };
    match result {
        Ok(()) => ExitCode::SUCCESS,
        Err(error) => {
            eprintln!("{error}");
            systemd::notify_status(&error.to_string());
            tracing::error!(code = %error.code, %error, "command failed");
            ExitCode::from(error.exit as u8)
        }
    }
}

/// Prints help and version to stdout, and usage errors to stderr with their error code.
fn report_usage(error: &clap::Error) -> ExitCode {
    if !error.use_stderr() {
        // Nothing can be done about a closed standard output.
        let _ = error.print();
        return ExitCode::SUCCESS;
    }
    let text = error.to_string();
    if error.kind() == ErrorKind::DisplayHelpOnMissingArgumentOrSubcommand {
        eprint!("{text}");
        return ExitCode::from(Exit::Usage as u8);
    }
    let message = text.trim_start_matches("error: ").trim_end();
    eprintln!("{} {message}", code::USAGE);
    ExitCode::from(Exit::Usage as u8)
}

fn write_manual(directory: &Path) -> Result<(), OperatorError> {
    let mut root = Cli::command().disable_help_subcommand(true);
    root.build();
    let subcommands = root.get_subcommands().filter(|subcommand| !subcommand.is_hide_set());
    for command in subcommands.chain([&root]) {
        let page = clap_mangen::Man::new(command.clone()).section("8");
        let mut roff = Roff::new();
        let is_example = |line: &&str| line.starts_with(command.get_bin_name().unwrap_or("strowgerd"));
        let examples = EXAMPLES.lines().filter(is_example).collect::<Vec<_>>().join("\n");
        for (title, text) in [("EXAMPLES", examples.as_str()), ("EXIT STATUS", EXIT_STATUS)] {
            if !text.is_empty() {
                roff.control("SH", [title]).control("nf", []).text([roman(text)]).control("fi", []);
            }
        }
        File::create(directory.join(page.get_filename()))
            .and_then(|mut file| page.render(&mut file).and_then(|()| roff.to_writer(&mut file)))
            .map_err(|error| OperatorError::from_error(code::USAGE, &error, "name a writable directory"))?;
    }
    Ok(())
}

fn run(file: &Path) -> Result<(), OperatorError> {
    let config = NodeConfig::load(file)?;
    logging::start(&config.log)?;
    query::process::enable();
    daemon::run(config)
}

#[cfg(test)]
use strowger_tests::doc_commands;

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn help_fits_one_screen_and_its_examples_parse() {
        let help = Cli::command().render_long_help().to_string();
        assert!(help.lines().count() < 24 && help.lines().all(|line| line.len() <= 80), "{help}");
        for line in EXAMPLES.lines() {
            assert!(help.contains(line) && Cli::try_parse_from(line.split(' ')).is_ok(), "{line}");
        }
    }

    #[test]
    fn documented_commands_parse() {
        let all = doc_commands::documented("strowgerd");
        assert!(all.len() > 20, "found only {} documented commands", all.len());
        let failures = all.into_iter().filter_map(|documented| {
            let args = documented.args.iter().map(|arg| match arg.as_str() {
                "OLD=NEW" => "192.0.2.11=198.51.100.11",
                arg => arg,
            });
            let error = Cli::try_parse_from(args).err()?;
            let is_valid = match error.kind() {
                ErrorKind::DisplayHelp | ErrorKind::DisplayVersion => true,
                ErrorKind::MissingRequiredArgument | ErrorKind::DisplayHelpOnMissingArgumentOrSubcommand => {
                    documented.is_inline
                }
                _ => false,
            };
            (!is_valid).then(|| format!("{}: {error}", documented.location))
        });
        let failures: Vec<String> = failures.collect();
        assert!(failures.is_empty(), "{}", failures.join("\n"));
    }
}
