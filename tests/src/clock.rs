//! A fake wall clock for cluster nodes, set ahead of the host's by an `LD_PRELOAD` library. Durations and the host's
//! own clock are unaffected.

use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::{SystemTime, UNIX_EPOCH};

use nix::unistd::Pid;

/// Offsets only the wall clock, not measured durations. If the directory `CLOCK_LEAPS` has a file named after a
/// process's PID, each byte in it moves that process ahead by another hour.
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
pub struct Clock {
    library: PathBuf,
    ahead_s: u64,
}

/// A wall-clock time in UTC.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Moment {
    /// Seconds since 1970.
    pub s: u64,
}

impl Clock {
    /// A clock that currently reads `time`. Its library is built in `dir`.
    ///
    /// # Panics
    /// Without a C compiler, or if the time is in the past.
    pub fn showing(folder: &Path, moment: Moment) -> Self {
        Self::real(folder).moved_to(moment)
    }

    /// A clock without an offset until [`Self::jump`]. Its library is built in `dir`.
    ///
    /// # Panics
    /// Without a C compiler.
    pub fn real(folder: &Path) -> Self {
        let source = folder.join("clock.c");
        let library = folder.join("clock.so");
        std::fs::write(&source, SOURCE).expect("writable directory");
        let built = Command::new("cc").args(["-shared", "-fPIC", "-O2", "-o"]).args([&library, &source]).status();
        assert!(built.is_ok_and(|status| status.success()), "failed to compile the clock library");
        Self { library, ahead_s: 0 }
    }

    /// A copy of this clock, set to `time`.
    pub fn moved_to(&self, moment: Moment) -> Self {
        let ahead_s = moment.s.checked_sub(Moment::real().s);
        Self { library: self.library.clone(), ahead_s: ahead_s.expect("a time in the future") }
    }

    /// This clock's current time.
    pub fn now(&self) -> Moment {
        Moment { s: Moment::real().s + self.ahead_s }
    }

    /// The time remaining until this clock reads `time`.
    pub fn until(&self, moment: Moment) -> std::time::Duration {
        let at = UNIX_EPOCH + std::time::Duration::from_secs(moment.s - self.ahead_s);
        at.duration_since(SystemTime::now()).unwrap_or_default()
    }

    /// The environment variables that make a process use this clock.
    pub fn environment(&self) -> [(String, String); 3] {
        let folder = self.library.parent().unwrap_or(Path::new("/"));
        [
            ("LD_PRELOAD", self.library.display().to_string()),
            ("CLOCK_AHEAD_S", self.ahead_s.to_string()),
            ("CLOCK_LEAPS", folder.display().to_string()),
        ]
        .map(|(name, value)| (name.to_owned(), value))
    }

    /// Steps the clock of one running process forward by `hours`.
    ///
    /// # Panics
    /// If the library's directory is not writable.
    pub fn leap(&self, pid: Pid, hours: usize) {
        let leapt = self.library.with_file_name(pid.to_string());
        std::fs::write(leapt, vec![b'h'; hours]).expect("writable directory");
    }
}

impl Moment {
    /// The host's current time.
    pub fn real() -> Self {
        let since = SystemTime::now().duration_since(UNIX_EPOCH);
        Self { s: since.expect("after 1970").as_secs() }
    }

    /// The time `secs` seconds later.
    pub fn plus(self, s: u64) -> Self {
        Self { s: self.s + s }
    }

    /// Rounds up to a whole minute.
    pub fn next_minute(self) -> Self {
        Self { s: self.s.div_ceil(60) * 60 }
    }

    /// Date and time in RFC 3339, without fractions of a second (Gregorian calendar, UTC).
    pub fn text(self) -> String {
        let (days, of_day) = (self.s / 86_400, self.s % 86_400);
        // Count years from March, so that the leap day is the last day of a year.
        let shifted = days + 719_468;
        let (era, day) = (shifted / 146_097, shifted % 146_097);
        let year = (day - day / 1_460 + day / 36_524 - day / 146_096) / 365;
        let day = day - (365 * year + year / 4 - year / 100);
        let march = (5 * day + 2) / 153;
        let day = day - (153 * march + 2) / 5 + 1;
        let month = if march < 10 { march + 3 } else { march - 9 };
        let year = era * 400 + year + u64::from(month <= 2);
        format!("{year:04}-{month:02}-{day:02}T{:02}:{:02}:{:02}", of_day / 3_600, of_day / 60 % 60, of_day % 60)
    }

    /// The date, such as `2027-06-04`.
    pub fn date(self) -> String {
        self.text()[..10].to_owned()
    }

    /// Hour and minute, such as `09:30`.
    pub fn minute(self) -> String {
        self.text()[11..16].to_owned()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn moments_are_told_as_the_system_tells_them() {
        for s in [0, 951_782_400, 1_790_000_000, 1_803_945_599, 4_107_542_400] {
            let told = Command::new("date")
                .args(["-u", "-d", &format!("@{s}"), "+%Y-%m-%dT%H:%M:%S"])
                .output()
                .expect("date runs");
            let told = String::from_utf8_lossy(&told.stdout);
            assert_eq!(Moment { s }.text(), told.trim());
        }
        assert_eq!(Moment { s: 61 }.next_minute(), Moment { s: 120 });
    }

    #[test]
    fn a_program_sees_the_other_clock() {
        let folder = tempfile::tempdir().expect("temporary directory");
        let later = Moment::real().plus(40 * 86_400);
        let clock = Clock::showing(folder.path(), later);
        let told =
            Command::new("date").args(["-u", "+%Y-%m-%d"]).envs(clock.environment()).output().expect("date runs");
        let told = String::from_utf8_lossy(&told.stdout);
        assert!([later, clock.now()].map(Moment::date).contains(&told.trim().to_owned()));
    }
}
