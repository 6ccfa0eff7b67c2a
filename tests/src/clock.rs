//! A fake wall clock for cluster nodes, set ahead of the host's by an `LD_PRELOAD` library. Durations and the host's
//! own clock are unaffected.

use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::{SystemTime, UNIX_EPOCH};

use nix::unistd::Pid;

/// The C source of the preloaded library, which offsets the wall clock but not measured durations. If the directory
/// `CLOCK_LEAPS` contains a file named after a process's PID, each byte in that file advances the process's clock by
/// another hour.
const SOURCE: &str = r#"
#define _GNU_SOURCE
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>

int clock_gettime(clockid_t clock, struct timespec *at)
{
    long failed = syscall(SYS_clock_gettime, clock, at);
    const char *ahead = getenv("CLOCK_AHEAD_S");
    if (failed == 0 && ahead && (clock == CLOCK_REALTIME || clock == CLOCK_REALTIME_COARSE))
    {
        char leapt[512];
        struct stat leap;
        const char *folder = getenv("CLOCK_LEAPS");
        at->tv_sec += atol(ahead);
        if (folder && snprintf(leapt, sizeof leapt, "%s/%d", folder, (int)getpid()) > 0
            && stat(leapt, &leap) == 0)
            at->tv_sec += 3600 * leap.st_size;
    }
    return (int)failed;
}
"#;

/// A clock that runs ahead of the host's.
#[derive(Clone, Debug)]
pub struct FakeClock {
    library: PathBuf,
    ahead_s: u64,
}

/// A wall-clock time in UTC.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct UtcTime {
    /// Seconds since 1970.
    pub secs: u64,
}

impl FakeClock {
    /// A clock that currently reads `time`. Its library is built in `dir`.
    ///
    /// # Panics
    /// Without a C compiler, or if the time is in the past.
    pub fn starting_at(dir: &Path, time: UtcTime) -> Self {
        Self::real(dir).set_to(time)
    }

    /// A clock without an offset until [`Self::jump`]. Its library is built in `dir`.
    ///
    /// # Panics
    /// Without a C compiler.
    pub fn real(dir: &Path) -> Self {
        let source = dir.join("clock.c");
        let library = dir.join("clock.so");
        std::fs::write(&source, SOURCE).expect("writable directory");
        let built = Command::new("cc").args(["-shared", "-fPIC", "-O2", "-o"]).args([&library, &source]).status();
        assert!(built.is_ok_and(|status| status.success()), "failed to compile the clock library");
        Self { library, ahead_s: 0 }
    }

    /// A copy of this clock, set to `time`.
    pub fn set_to(&self, time: UtcTime) -> Self {
        let ahead_s = time.secs.checked_sub(UtcTime::now().secs);
        Self { library: self.library.clone(), ahead_s: ahead_s.expect("a time in the future") }
    }

    /// This clock's current time.
    pub fn now(&self) -> UtcTime {
        UtcTime { secs: UtcTime::now().secs + self.ahead_s }
    }

    /// The time remaining until this clock reads `time`.
    pub fn until(&self, time: UtcTime) -> std::time::Duration {
        let at = UNIX_EPOCH + std::time::Duration::from_secs(time.secs - self.ahead_s);
        at.duration_since(SystemTime::now()).unwrap_or_default()
    }

    /// The environment variables that make a process use this clock.
    pub fn environment(&self) -> [(String, String); 3] {
        let dir = self.library.parent().unwrap_or(Path::new("/"));
        [
            ("LD_PRELOAD", self.library.display().to_string()),
            ("CLOCK_AHEAD_S", self.ahead_s.to_string()),
            ("CLOCK_LEAPS", dir.display().to_string()),
        ]
        .map(|(name, value)| (name.to_owned(), value))
    }

    /// Steps the clock of one running process forward by `hours`.
    ///
    /// # Panics
    /// If the library's directory is not writable.
    pub fn jump(&self, pid: Pid, hours: usize) {
        let path = self.library.with_file_name(pid.to_string());
        std::fs::write(path, vec![b'h'; hours]).expect("writable directory");
    }
}

impl UtcTime {
    /// The host's current time.
    pub fn now() -> Self {
        let since = SystemTime::now().duration_since(UNIX_EPOCH);
        Self { secs: since.expect("after 1970").as_secs() }
    }

    /// The time `secs` seconds later.
    pub fn plus(self, secs: u64) -> Self {
        Self { secs: self.secs + secs }
    }

    /// Rounds up to a whole minute.
    pub fn next_minute(self) -> Self {
        Self { secs: self.secs.div_ceil(60) * 60 }
    }

    /// Date and time in RFC 3339, without fractions of a second (Gregorian calendar, UTC).
    pub fn to_rfc3339(self) -> String {
        let (days, secs_of_day) = (self.secs / 86_400, self.secs % 86_400);
        // Count years from March, so that the leap day is the last day of a year.
        let shifted = days + 719_468;
        let (era, day) = (shifted / 146_097, shifted % 146_097);
        let year = (day - day / 1_460 + day / 36_524 - day / 146_096) / 365;
        let day = day - (365 * year + year / 4 - year / 100);
        let month_from_march = (5 * day + 2) / 153;
        let day = day - (153 * month_from_march + 2) / 5 + 1;
        let month = if month_from_march < 10 { month_from_march + 3 } else { month_from_march - 9 };
        let year = era * 400 + year + u64::from(month <= 2);
        format!(
            "{year:04}-{month:02}-{day:02}T{:02}:{:02}:{:02}",
            secs_of_day / 3_600,
            secs_of_day / 60 % 60,
            secs_of_day % 60
        )
    }

    /// The date, such as `2027-06-04`.
    pub fn date(self) -> String {
        self.to_rfc3339()[..10].to_owned()
    }

    /// Hour and minute, such as `09:30`.
    pub fn time_of_day(self) -> String {
        self.to_rfc3339()[11..16].to_owned()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn formatting_matches_date_command() {
        for secs in [0, 951_782_400, 1_790_000_000, 1_803_945_599, 4_107_542_400] {
            let output = Command::new("date")
                .args(["-u", "-d", &format!("@{secs}"), "+%Y-%m-%dT%H:%M:%S"])
                .output()
                .expect("date runs");
            let output = String::from_utf8_lossy(&output.stdout);
            assert_eq!(UtcTime { secs }.to_rfc3339(), output.trim());
        }
        assert_eq!(UtcTime { secs: 61 }.next_minute(), UtcTime { secs: 120 });
    }

    #[test]
    fn child_process_sees_the_fake_clock() {
        let dir = tempfile::tempdir().expect("temporary directory");
        let later = UtcTime::now().plus(40 * 86_400);
        let clock = FakeClock::starting_at(dir.path(), later);
        let output =
            Command::new("date").args(["-u", "+%Y-%m-%d"]).envs(clock.environment()).output().expect("date runs");
        let output = String::from_utf8_lossy(&output.stdout);
        assert!([later, clock.now()].map(UtcTime::date).contains(&output.trim().to_owned()));
    }
}
