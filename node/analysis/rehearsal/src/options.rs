//! The command line of `strowgerd simulate`.

use std::path::PathBuf;

use jiff::civil::Date;
use strowger_platform::operator_error::{OperatorError, code};
use strowger_platform::runtime::Output;

use crate::{limits, time};

/// The options of `strowgerd simulate`.
#[derive(Clone, Debug, clap::Args)]
pub struct RehearseOptions {
    /// Site file
    ///
    /// The files that it names must be beside it, and it must declare every extension that it refers to.
    #[arg(long, value_name = "FILE")]
    pub(crate) site: PathBuf,
    /// CDR export, forecast (start,calls) or table of calls, in CSV or Excel; or Asterisk's queue log or CDR file
    ///
    /// The file has up to 2,000,000 calls over 400 days, and an invalid row stops the command. For a forecast, arrivals
    /// are Poisson within each interval, conditioned on the file's total. Talk time and patience are exponential, and
    /// wrap-up comes from the site.
    ///
    /// A table of calls needs only the arrival: `start` or `second`, as a local or RFC 3339 time, a time of day, Unix
    /// time, or seconds since the first midnight. `to` is the dialled number. `queue` or `type` is the queue that the
    /// caller wants; without `to`, they dial the number with the shortest way there. `dtmf` is IVR input without PINs,
    /// such as `2 1234#`, and defaults to that way. `talk_s` or `talk_ms` is sampled from the calls to the same queue
    /// if it is missing. `wait_s` or `wait_ms` is the recorded wait, and the patience of a caller who abandoned: one
    /// with `abandoned`, `NO ANSWER`, `0` or `no` in `disposition` or `answered`. `patience_s` defaults to the recorded
    /// wait plus an exponential time, whose mean is the total wait divided by the abandoned calls. `priority` is a tier
    /// name or a weight, `transfer_to` a queue, and `trunk` the one that the carrier tries first. A row that repeats a
    /// `call_id`, arrival and queue is a duplicate. Duplicates are skipped, as are outbound calls, callbacks and
    /// internal calls outside queues (`direction`, `callback`).
    ///
    /// A CDR export has no DTMF, so a call that reached no queue stays in the IVR for its recorded length. A
    /// transferred call spends its whole talk time with one agent of its last queue. That gives a warning unless you
    /// pass `--transfer`, with a count if there is a `transfers` column.
    ///
    /// In Asterisk's `queue_log` (up to 15 million lines), each `ENTERQUEUE` is a call. Rotated logs can be
    /// concatenated in any order, and a call that appears twice counts once. In `Master.csv`, or the `cdr` table with a
    /// header, a call is the rows of one channel whose last application is `Queue`, or every call if there are none.
    /// Times without an offset are local. If the dial plan answers first, the IVR and the wait count as talk time; the
    /// report then warns, and omits the recorded figures. In both files, a call that overflows or is transferred to a
    /// queue enters it as a new call at the recorded time, and any other transfer ends it; a warning says so.
    #[arg(long, value_name = "FILE")]
    pub(crate) calls: PathBuf,
    /// Shift plan; by default all agents are staffed for the whole period
    ///
    /// The table is that of `strowger shift import`. Agents are signed out during breaks and outside their shifts.
    #[arg(long, value_name = "FILE")]
    pub(crate) shifts: Option<PathBuf>,
    /// Recorded agent states, or Asterisk's queue log, instead of a shift plan
    ///
    /// Export them with `strowger query --period yesterday --output csv "SELECT agent, state, started_at, ended_at FROM
    /// agent_states WHERE ended_at > :from AND started_at < :to"`. A state is exported once it has ended. These times
    /// are in UTC; for local times, name the columns `start` and `end`.
    ///
    /// Agents take calls while they were `ready`, `offered`, `talking`, `held` or in `wrap_up`, even if that was for a
    /// call that is not replayed. They take none while `paused`, `no_phone` or `signed_out`, or outside their rows. In
    /// a queue log, a member is available while logged in to any queue and not paused, or from the start of the log if
    /// they never log in. Members are matched to agents by name, or by the extension in their interface.
    #[arg(long, value_name = "FILE", conflicts_with_all = ["shifts", "date"])]
    pub(crate) agent_states: Option<PathBuf>,
    /// Percentage of the planned working time that is lost to unplanned breaks and absence, such as 20%
    ///
    /// It applies after planned breaks, and is taken as five-minute breaks at random times, each after the current
    /// call. It does not model an agent who misses a whole day. Every run then replays a call list unchanged, and a
    /// result is the mean of the runs, ± the range of a single run.
    #[arg(long, value_name = "PERCENT", value_parser = crate::shrinkage::parse)]
    pub(crate) shrinkage: Option<f64>,
    /// Measure the shrinkage on these past calls, whose days the shift plan must also cover
    ///
    /// The calls need their waits. They are replayed about seven times to find the percentage that gives their recorded
    /// service level, which includes slow answers and overlong wrap-up. The report states the result, for later use
    /// with `--shrinkage`.
    #[arg(long, value_name = "FILE", requires = "shifts", conflicts_with = "shrinkage")]
    pub(crate) shrinkage_from: Option<PathBuf>,
    /// Alternative site file or shift plan (.csv, .xlsx); repeat it to change both
    #[arg(long, value_name = "FILE")]
    pub(crate) compare: Vec<PathBuf>,
    /// Fail a node or trunk: node:2@11:00, trunk:telco@2027-03-01T11:00+30m. Repeatable
    ///
    /// All given failures form one scenario. A time of day is on the first day, and without a duration there is no
    /// recovery.
    ///
    /// `partition:2` cuts node 2 off from the others. Calls to its addresses are lost until the failover, 1.25 s later.
    /// `disk:2` slows its disk, so that it hands over its addresses after 3 s, and takes none until 30 s after the
    /// recovery. The slower commits themselves are not modelled.
    #[arg(long, value_name = "WHAT@TIME[+DURATION]")]
    pub(crate) fail: Vec<String>,
    /// Fail each node and each trunk in turn, for 30 minutes of the busy hour
    #[arg(long)]
    pub(crate) chaos: bool,
    /// Random seed; the same seed gives the same result
    ///
    /// The same files, options, seed and version give the same result hash, with any number of cores.
    #[arg(long, value_name = "N", default_value_t = 1)]
    pub(crate) seed: u64,
    /// Runs per scenario; 6 to 20 by default. Too few for a confidence interval are raised to 3 or 4
    ///
    /// The default is 20 for up to 800 calls. For a forecast, a result is the mean of all runs, with a 95 % interval by
    /// Student's t that more runs narrow. For a call list it is the exact replay, which needs the fourth run. The other
    /// runs resample the calls, and their arrival within five minutes, so the interval shows the chance variation of
    /// such a period. Differences are paired by run, and `*` marks those whose interval excludes zero.
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u16).range(1..=limits::RUNS))]
    pub(crate) runs: Option<u16>,
    /// HTML report; overwritten if it exists
    #[arg(long, alias = "report", value_name = "FILE", default_value = "rehearsal.html")]
    pub(crate) html: PathBuf,
    /// Output format
    ///
    /// In JSON, each metric in `scenarios[].totals`, `.outcomes` and `.queues` has `value`, `margin` and, after the
    /// first scenario, `difference`. Rates are from 0 to 1, and the recorded figures are in `recorded`. The workload
    /// options add `transfers`, `redials`, `campaign_dials`, `campaign_connects`, `campaign_abandons`, `chats`,
    /// `chats_answered` and `chats_in_target` to the totals.
    #[arg(long, value_enum, default_value_t, hide_possible_values = true, value_name = "table|json")]
    pub(crate) output: Output,
    /// Move the calls so that they begin on this day
    ///
    /// Calls without dates begin on the first day of the shifts, or on Monday, 1 February 2027.
    #[arg(long, value_name = "YYYY-MM-DD", help_heading = "Model")]
    pub(crate) date: Option<Date>,
    /// Queue or number for calls without a known destination. Repeat it with shares: sales=70
    ///
    /// By default, such calls dial the number nearest to a queue.
    #[arg(long, value_name = "DESTINATION[=SHARE]", value_parser = parse_weighted_route, help_heading = "Model")]
    pub(crate) to: Vec<(String, u32)>,
    /// Send a call type, queue or number of the file to a queue or number of the site. Repeatable
    #[arg(long, value_name = "VALUE=DESTINATION", value_parser = parse_pair, help_heading = "Model")]
    pub(crate) route: Vec<(String, String)>,
    /// Mean talk time of calls that have none; by default sampled from the file, else 180s
    #[arg(long, value_name = "DURATION", value_parser = time::parse_seconds, help_heading = "Model")]
    pub(crate) talk: Option<u64>,
    /// Mean patience of callers; by default estimated from the file, else 180s
    #[arg(long, value_name = "DURATION", value_parser = time::parse_seconds, help_heading = "Model")]
    pub(crate) patience: Option<u64>,
    /// Time that a phone rings before it is answered
    #[arg(long, value_name = "DURATION", default_value = "0s", value_parser = time::parse_seconds, help_heading = "Model")]
    pub(crate) ring: u64,
    /// Percentage of callers who accept a callback offer
    #[arg(long, value_name = "N", default_value_t = 0, value_parser = clap::value_parser!(u8).range(0..=100), help_heading = "Model")]
    pub(crate) callback_percent: u8,
    /// Nodes in the cluster
    #[arg(long, value_name = "N", default_value_t = 3, value_parser = clap::value_parser!(u8).range(1..=9), help_heading = "Model")]
    pub(crate) nodes: u8,
    #[command(flatten)]
    pub(crate) workload: crate::workload::Workload,
    /// Read a column of the calls, given by heading or number, as this field. Repeatable
    #[arg(long, value_name = "COLUMN=FIELD", value_parser = parse_pair, help_heading = "Tables")]
    pub(crate) map: Vec<(String, String)>,
    /// Sheet of the workbook with the calls
    #[arg(long, value_name = "NAME", help_heading = "Tables")]
    pub(crate) sheet: Option<String>,
    /// Text encoding, such as gb18030; auto-detected by default
    #[arg(long, value_name = "NAME", help_heading = "Tables")]
    pub(crate) encoding: Option<String>,
    /// Order of day, month and year; auto-detected by default
    #[arg(long, value_name = "ORDER", value_parser = ["dmy", "mdy", "ymd"], help_heading = "Tables")]
    pub(crate) date_order: Option<String>,
    /// Decimal mark; auto-detected by default
    #[arg(long, value_name = "MARK", value_parser = ["point", "comma"], help_heading = "Tables")]
    pub(crate) decimal: Option<String>,
}

impl RehearseOptions {
    /// The defaults, for a replay without files.
    pub(crate) fn defaults() -> Self {
        use clap::{Args, FromArgMatches};
        let matches = Self::augment_args(clap::Command::new("")).get_matches_from(["", "--site=-", "--calls=-"]);
        Self::from_arg_matches(&matches).expect("the other options have defaults")
    }

    pub(crate) fn check_report_path(&self) -> Result<(), OperatorError> {
        let mut inputs = [&self.site, &self.calls]
            .into_iter()
            .chain(&self.shifts)
            .chain(&self.agent_states)
            .chain(&self.shrinkage_from)
            .chain(&self.compare);
        if let Ok(report) = self.html.canonicalize()
            && inputs.any(|input| input.canonicalize().is_ok_and(|input| input == report))
        {
            return Err(OperatorError::new(code::USAGE, "--html names an input file", "choose another file"));
        }
        Ok(())
    }
}

fn parse_pair(text: &str) -> Result<(String, String), &'static str> {
    let (name, value) = text.rsplit_once('=').ok_or("expected two names joined by =")?;
    Ok((name.trim().to_owned(), value.trim().to_owned()))
}

fn parse_weighted_route(text: &str) -> Result<(String, u32), &'static str> {
    let (name, weight) = text.rsplit_once('=').unwrap_or((text, "1"));
    let weight = weight.trim_end_matches('%').parse::<u32>().ok().filter(|weight| *weight > 0);
    Ok((name.to_owned(), weight.ok_or("the share must be a whole number above 0")?))
}
