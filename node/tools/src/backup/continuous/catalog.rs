//! The catalog of a timeline, built from its head and object names: recovery windows, lost objects, and the mapping
//! from time to log position.

use std::collections::{BTreeMap, BTreeSet};
use std::io;

use strowger_model::time::TimeMs;
use strowger_platform::operator_error::{OperatorError, code};

use super::head::{Base, Checkpoint, Head};
use super::repository::{Repository, is_damage, name_fields};

/// If a checkpoint is at most this long before a target time, the cluster's clock is assumed to have passed through
/// that time rather than jumped over it.
const NEAR_MS: u64 = 60_000;

/// A log segment, as described by its object name.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Segment {
    pub(super) first: u64,
    /// The checkpoint after the last entry. Its time and hash are zero if the segment ends only because a large backlog
    /// was split.
    pub(super) end: Checkpoint,
}

impl Segment {
    pub(super) fn name(self) -> String {
        let Checkpoint { index, at, hash } = self.end;
        format!("log/{:012}-{index:012}-{}-{hash}", self.first, at.0)
    }

    fn parse(name: &str) -> Option<Self> {
        let [first, index, at, hash] = name_fields(name)?;
        Some(Self { first, end: Checkpoint { index, at: TimeMs(at), hash } })
    }
}

/// The state to restore.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Target {
    Latest,
    Time(TimeMs),
    Entry(u64),
}

/// A range from one checkpoint to another. Both ends may be the same.
pub(super) type Span = (Checkpoint, Checkpoint);

/// The contents of a timeline.
pub(crate) struct Catalog {
    pub(super) timeline: Repository,
    pub(super) head: Head,
    /// Why the current head is unreadable. `head` is then an older copy, and the end of the log is unknown.
    pub(super) head_error: Option<String>,
    /// Ordered by their last entry. They may overlap.
    pub(super) segments: Vec<Segment>,
    pub(super) checkpoints: BTreeMap<u64, Checkpoint>,
    base_parts: BTreeSet<String>,
    other_timelines: Vec<u64>,
}

pub(super) fn read_error(error: io::Error) -> OperatorError {
    if is_damage(&error) {
        damaged_archive_error(error.to_string())
    } else if error.kind() == io::ErrorKind::Unsupported {
        OperatorError::new(code::BACKUP_FORMAT, error.to_string(), "restore it with that version")
    } else {
        OperatorError::new(
            code::BACKUP_ARCHIVE_UNREACHABLE,
            error.to_string(),
            "check the backup storage and [backup] in the node file, and retry",
        )
    }
}

pub(super) fn damaged_archive_error(what: String) -> OperatorError {
    let next = "recover the object from a copy of the archive, or restore another time with --until";
    OperatorError::new(code::BACKUP_ARCHIVE_DAMAGED, what, next)
}

impl Catalog {
    /// Opens the `requested` timeline, or the current one.
    pub(crate) fn open(archive: &Repository, requested: Option<u64>) -> Result<Self, OperatorError> {
        let (current, head_error) = match archive.head(None) {
            Ok(head) => (Some(head), None),
            Err(error) if is_damage(&error) => (None, Some(error.to_string())),
            Err(error) => return Err(read_error(error)),
        };
        let mut timelines = archive.timelines().map_err(read_error)?;
        timelines.extend(current.as_ref().map(|head| head.timeline));
        timelines.sort_unstable();
        timelines.dedup();
        let Some(&newest) = timelines.last() else {
            let next = "check the destination, and specify the key of the cluster that wrote to it";
            return Err(OperatorError::new(code::BACKUP_KEY, "there is no continuous backup for this key", next)
                .at(archive.location()));
        };
        let number = requested.unwrap_or(newest);
        if !timelines.contains(&number) {
            return Err(OperatorError::new(
                code::RESTORE_WINDOW,
                format!("there is no timeline {number}"),
                format!("choose one of {timelines:?}"),
            ));
        }
        let head = match current.filter(|head| head.timeline == number) {
            Some(head) => head,
            None => archive.head(Some(number)).map_err(read_error)?,
        };
        timelines.retain(|other| *other != number);
        Ok(Self {
            head_error: head_error.filter(|_| number == newest),
            other_timelines: timelines,
            ..Self::load(archive.timeline(number), head).map_err(read_error)?
        })
    }

    pub(super) fn load(timeline: Repository, head: Head) -> io::Result<Self> {
        let start = head.bases.first().map_or(u64::MAX, |base| base.point.index);
        let mut segments: Vec<Segment> = timeline.list("log")?.iter().filter_map(|name| Segment::parse(name)).collect();
        segments.retain(|segment| segment.end.index > start);
        segments.sort_by_key(|segment| (segment.end.index, segment.first));
        let ends = segments.iter().map(|segment| segment.end).filter(|end| end.hash != 0);
        let points = ends.chain(head.bases.iter().map(|base| base.point)).chain([head.point]);
        Ok(Self {
            checkpoints: points.map(|point| (point.index, point)).collect(),
            base_parts: timeline.list("base")?.iter().map(|name| format!("base/{name}")).collect(),
            timeline,
            head,
            head_error: None,
            segments,
            other_timelines: Vec::new(),
        })
    }

    /// The cluster's id, its name and the site's time zone.
    pub(crate) fn cluster(&self) -> (&str, &str, &str) {
        (&self.head.cluster, &self.head.name, &self.head.timezone)
    }

    /// The timelines of this archive that began after this one.
    pub(crate) fn later_timelines(&self) -> impl Iterator<Item = u64> {
        self.other_timelines.iter().copied().filter(|number| *number > self.head.timeline)
    }

    /// The last entry that was archived, or `u64::MAX` if the head that states it is lost.
    pub(crate) fn last_index(&self) -> u64 {
        self.head_error.as_ref().map_or(self.last().index, |_| u64::MAX)
    }

    pub(crate) fn location(&self) -> String {
        self.timeline.location()
    }

    /// Prints the recovery windows, and fails if objects are missing.
    pub(crate) fn print(&self) -> Result<(), OperatorError> {
        let head = &self.head;
        println!(
            "archive cluster={} timeline={} bases={} segments={} location={}",
            head.cluster,
            head.timeline,
            head.bases.len(),
            self.segments.len(),
            self.timeline.location()
        );
        for (from, to) in self.windows() {
            println!("window from={} until={} entries={}-{}", from.at, self.valid_until(to), from.index, to.index);
        }
        for other in &self.other_timelines {
            println!("the archive also has timeline {other}: see it with --timeline {other}");
        }
        match self.losses() {
            losses if !losses.is_empty() => Err(damaged_archive_error(losses.join("; ")).at(self.timeline.location())),
            _ if head.bases.is_empty() => Err(self.out_of_range(Target::Latest)),
            _ => Ok(()),
        }
    }

    /// The last checkpoint. It may be past the head if a writer crashed between writing a segment and the head.
    pub(super) fn last(&self) -> Checkpoint {
        self.checkpoints.values().next_back().copied().unwrap_or(self.head.point)
    }

    /// The latest time at which the state at `point` is known to have been current.
    pub(super) fn valid_until(&self, point: Checkpoint) -> TimeMs {
        if point == self.head.point { self.head.until } else { point.at }
    }

    /// The segments with entries after `index`.
    fn after(&self, index: u64) -> &[Segment] {
        &self.segments[self.segments.partition_point(|segment| segment.end.index <= index)..]
    }

    /// The segments that contain the entry after `index`.
    pub(super) fn continuations(&self, index: u64) -> impl Iterator<Item = Segment> {
        self.after(index).iter().copied().filter(move |segment| segment.first <= index + 1)
    }

    /// The last entry reachable from `index` without a hole.
    fn contiguous_end(&self, mut index: u64) -> u64 {
        while let Some(segment) = self.continuations(index).next() {
            index = segment.end.index;
        }
        index
    }

    /// Returns the last index and a description of the missing log range after `index`.
    pub(super) fn gap_after(&self, index: u64) -> (u64, String) {
        let (last, location) = match self.after(index).iter().min_by_key(|segment| segment.first) {
            Some(next) => (next.first.saturating_sub(1), format!("before {}", next.name())),
            None => (self.last().index, "at the end of the log".to_owned()),
        };
        (last, format!("log entries {} to {last} are missing {location}", index + 1))
    }

    fn missing_part(&self, base: &Base) -> Option<String> {
        (1..=base.parts).map(|part| base.part(part)).find(|name| !self.base_parts.contains(name))
    }

    /// Describes the objects that were written to the archive but are now missing.
    pub(super) fn losses(&self) -> Vec<String> {
        let parts = self.head.bases.iter().filter_map(|base| self.missing_part(base));
        let mut losses: Vec<String> =
            self.head_error.iter().cloned().chain(parts.map(|name| format!("{name} is missing"))).collect();
        let mut index = self.contiguous_end(self.head.bases.first().map_or(u64::MAX, |base| base.point.index));
        while index < self.last().index {
            let gap = self.head.gaps.iter().find(|gap| (gap.0..=gap.1).contains(&(index + 1)));
            let (last, hole) = self.gap_after(index);
            losses.extend(gap.is_none().then_some(hole));
            index = self.contiguous_end(gap.map_or(last, |gap| gap.1));
        }
        losses
    }

    /// The restorable spans, oldest first.
    pub(super) fn windows(&self) -> Vec<Span> {
        let mut windows: Vec<Span> = Vec::new();
        for base in self.head.bases.iter().filter(|base| self.missing_part(base).is_none()) {
            if windows.last().is_none_or(|(_, end)| end.index < base.point.index) {
                let end = self.checkpoints.range(..=self.contiguous_end(base.point.index)).next_back();
                windows.push((base.point, end.map_or(base.point, |(_, end)| *end)));
            }
        }
        windows
    }

    pub(super) fn reaches_head(&self) -> bool {
        self.windows().last().is_some_and(|(_, end)| end.index >= self.head.point.index)
    }

    pub(super) fn out_of_range(&self, target: Target) -> OperatorError {
        let what = match target {
            Target::Latest => "the latest state".to_owned(),
            Target::Time(at) => at.to_string(),
            Target::Entry(index) => format!("entry {index}"),
        };
        let windows =
            self.windows().into_iter().map(|(from, to)| format!("from {} to {}", from.at, self.valid_until(to)));
        let next = match windows.collect::<Vec<_>>().join(", or ") {
            windows if windows.is_empty() => {
                "this timeline has no complete base backup: use another timeline or backup".to_owned()
            }
            windows => format!("set --until to a time {windows}"),
        };
        OperatorError::new(code::RESTORE_WINDOW, format!("{what} is outside the recovery window"), next)
    }

    /// Returns the spans between adjacent checkpoints that contain `target`, with the best match last. There are
    /// several only if the cluster's clock has stepped back.
    pub(super) fn locate(&self, target: Target) -> Vec<Span> {
        let last = self.last();
        let time = match target {
            Target::Latest => return vec![(last, last)],
            Target::Entry(index) => {
                let span = self.checkpoints.range(..=index).next_back().zip(self.checkpoints.range(index..).next());
                return Vec::from_iter(span.map(|((_, from), (_, to))| (*from, *to)));
            }
            Target::Time(time) => time,
        };
        let points = || self.checkpoints.values().copied();
        // Candidate spans, each with its distance from the last known time before the target.
        let mut candidates: Vec<(u64, Span)> = Vec::new();
        for (from, to) in points().zip(points().skip(1)) {
            if (from.at..to.at).contains(&time) {
                candidates.push((time.since(from.at), (from, if from.at == time { from } else { to })));
            } else if to.at < from.at && (to.at.before(NEAR_MS)..to.at).contains(&time) {
                candidates.push((NEAR_MS, (from, to)));
            }
        }
        if (last.at..=self.valid_until(last)).contains(&time) {
            candidates.push((0, (last, last)));
        }
        let is_inside = (points().next().unwrap_or(last).at..=self.valid_until(last)).contains(&time);
        candidates.retain(|(distance, _)| is_inside || *distance <= NEAR_MS);
        // The sort is stable, so the later span wins a tie: the corrected clock is more likely to be right.
        candidates.sort_by_key(|(distance, _)| std::cmp::Reverse(distance / NEAR_MS));
        candidates.into_iter().map(|(_, span)| span).collect()
    }
}
