//! Tests of retention, gaps and clock steps, on an archive whose objects have names but no real content.

use strowger_cluster::Build;
use strowger_model::encoding::encode;
use strowger_model::ids::RecordingId;
use strowger_model::limits::DAY_MS;
use strowger_model::time::TimeMs;
use strowger_platform::object_store::Backend;
use strowger_state::State;
use tempfile::TempDir;

use super::audio::Audio;
use super::base;
use super::catalog::{Catalog, Segment, Target};
use super::head::{Base, Checkpoint, Head};
use super::repository::Repository;

/// Builds a timeline with a checkpoint every ten entries, at the given `times`, and base backups at the entries in
/// `bases`.
fn timeline(times: &[u64], bases: &[u64]) -> (TempDir, Repository, Head) {
    let directory = tempfile::tempdir().expect("a directory");
    let key = crate::backup::encryption::BackupKey::parse(&format!("swk1.{}", "07".repeat(32))).expect("a key");
    let archive = Repository::new(Backend::Directory(directory.path().into()), &key);
    let (timeline, mut head) = (archive.timeline(1), Head::default());
    for (index, at) in (10..).step_by(10).zip(times) {
        let point = Checkpoint { index, at: TimeMs(*at), hash: 1 };
        timeline.put(&Segment { first: index - 9, end: point }.name(), b"").expect("written");
        (head.point, head.until, head.running_ms, head.serial) = (point, point.at, *at, index);
        if bases.contains(&index) {
            let base = Base { point, id: index, parts: 1, running_ms: *at, retention_at: point.at, ..Base::default() };
            timeline.put(&base.part(0), &encode(&vec![RecordingId::from_parts(1, 0)])).expect("written");
            timeline.put(&base.part(1), b"").expect("written");
            head.bases.push(base);
        }
    }
    (directory, timeline, head)
}

fn windows(timeline: &Repository, head: &Head) -> (Vec<(u64, u64)>, Vec<String>) {
    let catalog = Catalog::load(timeline.clone(), head.clone()).expect("listed");
    let spans = catalog.windows().into_iter().map(|(from, to)| (from.index, to.index));
    (spans.collect(), catalog.losses())
}

#[test]
fn pruning_preserves_recovery_window_despite_clock_skew() {
    let (_directory, timeline, mut head) = timeline(&[1, 2, 3, 4, 5].map(|day| day * DAY_MS), &[10, 20, 30, 40]);
    let [in_base, deleted, local, newer] = [1, 2, 3, 25].map(|index| RecordingId::from_parts(index, 0));
    for id in [in_base, deleted, local, newer] {
        timeline.put(&format!("attachments/{}", id.0), b"").expect("written");
        timeline.put(&Audio { id, samples: 1, parts: 1 }.part(1), b"").expect("written");
    }
    head.expire(TimeMs(2 * DAY_MS), 3 * DAY_MS);
    assert_eq!(head.bases.len(), 4, "retention time is suspended");
    head.expire(TimeMs(365 * DAY_MS), 3 * DAY_MS);
    base::prune(&timeline, &head, |id| id == local).expect("pruned");
    assert_eq!(windows(&timeline, &head), (vec![(20, 50)], Vec::new()));
    assert_eq!(["base", "log"].map(|kind| timeline.list(kind).expect("listed").len()), [6, 3]);
    let audio = Audio::list(&timeline).expect("listed");
    assert_eq!(Vec::from_iter(audio.into_keys()), [in_base, local, newer]);
    let is_kept = |id: RecordingId| timeline.get(&format!("attachments/{}", id.0)).is_ok();
    assert_eq!([in_base, deleted, newer].map(is_kept), [true, false, true]);
}

#[test]
fn missing_segment_splits_window_and_is_reported_unless_purged() {
    let (_directory, timeline, mut head) = timeline(&[1, 2, 3, 4, 5], &[10, 40]);
    timeline.delete_if("log", |[first, ..]: [u64; 4]| first == 21).expect("deleted");
    let (spans, losses) = windows(&timeline, &head);
    assert_eq!(spans, [(10, 20), (40, 50)]);
    assert!(losses[0].contains("21 to 30"), "{losses:?}");
    head.gaps.push((21, 30));
    assert_eq!(windows(&timeline, &head), (spans, Vec::new()));
}

#[test]
fn base_backup_is_due_daily_after_gap_or_new_fingerprint() {
    let (_directory, _, head) = timeline(&[1, 2], &[10]);
    let (build, state) = (Build::default(), State::default());
    assert!(!base::is_due(&head, &build, &state));
    assert!(base::is_due(&head, &Build { fingerprint: Some("new".to_owned()), ..Build::default() }, &state));
    assert!(base::is_due(&Head { gaps: vec![(11, 20)], ..head.clone() }, &build, &state));
    assert!(base::is_due(&Head { running_ms: DAY_MS + 1, ..head }, &build, &state));
}

#[test]
fn locate_handles_clock_steps() {
    let ahead = [1_000, 1_010, 900_000, 900_010, 2_000, 2_010];
    let behind = [1_000, 1_010, 5, 15, 2_000, 2_010];
    let repeated = [1_000, 1_010, 1_020, 1_001, 1_011, 1_021];
    for (seconds, time, expected) in [
        (ahead, 1_005, Some(10)),
        (ahead, 1_995, Some(40)),
        (ahead, 2_005, Some(50)),
        (ahead, 900_005, Some(30)),
        (ahead, 5_000, None),
        (behind, 1_005, Some(10)),
        (behind, 500, None),
        (repeated, 1_005, Some(40)),
    ] {
        let (_directory, timeline, head) = timeline(&seconds.map(|second| second * 1_000), &[10]);
        let found = Catalog::load(timeline, head).expect("listed").locate(Target::Time(TimeMs(time * 1_000)));
        assert_eq!(found.last().map(|(from, _)| from.index), expected, "{time} in {seconds:?}");
    }
}
