//! A site of your own and a table of calls, played instead of the site and the callers of a seed:
//! will these agents do for that many callers?
//!
//! Phones and trunks of the site are replaced by simulated ones, and all agents are at work. Callers
//! come at random, as many an hour as the table says.

use std::fs;
use std::path::Path;

use strowger_core::pbx::business_hours::OpenTimes;
use strowger_core::site::{Choice, Site, TakeoverMode};
use strowger_core::time::TimeMs;

use crate::chance::Chance;
use crate::site;

const HOUR: u64 = 3_600_000;
const HEADER: &str = "hour,number,calls";

/// Calls to one number within one hour of the day.
#[derive(Clone, Debug, PartialEq, Eq)]
struct Rate {
    hour: u64,
    number: String,
    calls: u64,
}

/// A site and the calls that are made to it.
#[derive(Clone, Debug)]
pub struct Scenario {
    /// The site, with simulated phones.
    pub site: Site,
    /// The times at which its hours are open.
    pub times: Vec<OpenTimes>,
    /// When it begins: on a Monday, in the first hour of the table.
    pub start_ms: u64,
    /// How long it lasts, ms: to the end of the last hour of the table.
    pub lasts_ms: u64,
    /// Mean length of a talk, ms.
    pub talk_ms: u64,
    /// Mean time after which a caller who nobody answers gives up, ms.
    pub patience_ms: u64,
    first_hour: u64,
    rates: Vec<Rate>,
}

impl Scenario {
    /// Reads a site file and a table of calls: lines `hour,number,calls` under that header, with
    /// hours of the day from 0 to 23 in the site's time zone.
    ///
    /// # Errors
    /// The first mistake, with its file and line.
    pub fn read(site_file: &Path, calls_file: &Path) -> Result<Self, String> {
        let text = |path: &Path| {
            fs::read_to_string(path).map_err(|error| format!("{}: {error}", path.display()))
        };
        let site = daemon::site(site_file, &text(site_file)?)?;
        let rates = rates(&text(calls_file)?)
            .map_err(|(line, why)| format!("{}:{line}: {why}", calls_file.display()))?;
        let hours_of_day = || rates.iter().map(|rate| rate.hour);
        let first_hour = hours_of_day().min().unwrap_or(0);
        let last_hour = hours_of_day().max().unwrap_or(0);
        let start_ms = monday_ms(&site.timezone)? + first_hour * HOUR;
        let site = with_simulated_phones(site);
        Ok(Self {
            times: daemon::times(&site, TimeMs(start_ms)),
            site,
            start_ms,
            lasts_ms: (last_hour + 1 - first_hour) * HOUR,
            talk_ms: 180_000,
            patience_ms: 120_000,
            first_hour,
            rates,
        })
    }

    /// The pause to the next caller, and the number that the caller dials; without a number, nobody
    /// calls in this hour. `now` is the time since the start, ms.
    pub fn next_call(&self, now: u64, chance: &mut Chance) -> (u64, Option<&str>) {
        let hour = self.first_hour + now / HOUR;
        let rates = || self.rates.iter().filter(|rate| rate.hour == hour);
        let calls: u64 = rates().map(|rate| rate.calls).sum();
        if calls == 0 {
            return (HOUR - now % HOUR, None);
        }
        let mut turn = chance.within(1, calls);
        let number = rates().find(|rate| {
            let is_meant = turn <= rate.calls;
            turn = turn.saturating_sub(rate.calls);
            is_meant
        });
        let pause = around(HOUR / calls, chance);
        (pause, number.map(|rate| rate.number.as_str()))
    }
}

/// The daemon's own code for site files.
#[cfg(feature = "scenarios")]
mod daemon {
    use std::path::Path;

    pub use strowger_dialplan::business_hours::times;
    use strowger_site::{files, read};

    /// Reads the text of a site file.
    pub fn site(file: &Path, text: &str) -> Result<super::Site, String> {
        let folder = file.parent().unwrap_or(Path::new(""));
        let attachments = files::beside(folder, text);
        let read = read(&file.display().to_string(), text, &attachments);
        read.map(|read| read.site)
            .map_err(|fault| fault.to_string())
    }
}

/// The same without the daemon, which takes long to build.
#[cfg(not(feature = "scenarios"))]
mod daemon {
    use std::path::Path;

    use strowger_core::pbx::business_hours::OpenTimes;
    use strowger_core::time::TimeMs;

    pub fn times(_site: &super::Site, _now: TimeMs) -> Vec<OpenTimes> {
        Vec::new()
    }

    pub fn site(file: &Path, _text: &str) -> Result<super::Site, String> {
        let file = file.display();
        Err(format!(
            "{file}: this simulator was built without `scenarios`"
        ))
    }
}

/// [`around`] gives less than so many times its mean.
pub const AROUND_MAX: u64 = 14;

/// A duration from the exponential distribution with this mean, ms: that of the pauses between
/// callers who know nothing of each other.
pub fn around(mean_ms: u64, chance: &mut Chance) -> u64 {
    const PARTS: u32 = 1_000_000;
    let drawn = u32::try_from(chance.within(1, u64::from(PARTS))).unwrap_or(PARTS);
    let share = -(f64::from(drawn) / f64::from(PARTS)).ln();
    let thousandths = (share * 1_000.0) as u64;
    (mean_ms * thousandths / 1_000).max(1)
}

/// The table, or the number of the first wrong line and what is wrong there.
fn rates(text: &str) -> Result<Vec<Rate>, (usize, String)> {
    let mut lines = text
        .lines()
        .enumerate()
        .map(|(n, line)| (n + 1, line.trim()));
    let header = lines
        .next()
        .map(|(_, line)| line.trim_start_matches('\u{feff}'));
    if header != Some(HEADER) {
        return Err((1, format!("the first line is to be {HEADER}")));
    }
    let rate = |line: &str| {
        let mut fields = line.split(',').map(str::trim);
        let (hour, number, calls) = (fields.next()?, fields.next()?, fields.next()?);
        let hour = hour.parse().ok().filter(|hour| *hour < 24)?;
        let calls = calls.parse().ok().filter(|calls| *calls <= HOUR)?;
        let is_whole = fields.next().is_none() && !number.is_empty();
        let number = number.to_owned();
        is_whole.then_some(Rate {
            hour,
            number,
            calls,
        })
    };
    let mut rates = Vec::new();
    for (n, line) in lines.filter(|(_, line)| !line.is_empty()) {
        let why = || {
            (
                n,
                format!("not an hour from 0 to 23, a number and calls: {line}"),
            )
        };
        rates.push(rate(line).ok_or_else(why)?);
    }
    if rates.iter().all(|rate| rate.calls == 0) {
        return Err((2, "nobody calls".to_owned()));
    }
    Ok(rates)
}

/// The beginning of a Monday in this time zone, ms since 1970.
fn monday_ms(timezone: &str) -> Result<u64, String> {
    let monday = jiff::civil::date(2026, 9, 28).in_tz(timezone);
    let monday = monday.map_err(|error| format!("{timezone}: {error}"))?;
    u64::try_from(monday.timestamp().as_millisecond()).map_err(|error| error.to_string())
}

/// The site with phones and trunks of the simulator, and all agents at work.
fn with_simulated_phones(mut site: Site) -> Site {
    site.tenant = site::tenant();
    site.service_addresses = site::service_addresses();
    site.takeover = TakeoverMode::Address;
    for (n, spec) in (1..).zip(site.agents.values_mut()) {
        spec.extension = None;
        spec.contact = Some(site::agent_uri(n));
        spec.devices.clear();
        (spec.signed_in, spec.qualify_s) = (true, 0);
    }
    for (n, spec) in (1..).zip(site.extensions.values_mut()) {
        spec.contact = Some(site::extension_uri(n));
        spec.qualify_s = Some(0);
    }
    for spec in site.trunks.values_mut() {
        let destinations = site::TRUNK.map(|uri| Choice::plain(uri.to_string()));
        (spec.destinations, spec.qualify_s) = (destinations.to_vec(), 0);
    }
    site
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn wrong_lines_are_named() {
        let line = |text: &str| rates(text).expect_err("a wrong table").0;
        assert_eq!(line("hour,calls\n"), 1);
        assert_eq!(line("hour,number,calls\n9,4001,60\n\n24,4001,60\n"), 4);
        assert_eq!(line("hour,number,calls\n9,4001\n"), 2);
        assert_eq!(line("hour,number,calls\n9,4001,0\n"), 2);
    }

    #[test]
    fn pauses_have_the_wanted_mean() {
        let mut chance = Chance::new(1);
        let sum: u64 = (0..20_000).map(|_| around(1_000, &mut chance)).sum();
        assert!((970..1_030).contains(&(sum / 20_000)), "{sum}");
    }
}
