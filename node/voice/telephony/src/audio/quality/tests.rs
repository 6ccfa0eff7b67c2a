//! Silence detection, and statistics derived from RTP counters.

use super::*;

const SECOND: Duration = Duration::from_secs(1);

/// A monitor for a leg that is bridged to another from `now` on.
fn talking(now: Instant) -> LegAudioMonitor {
    let mut sound = LegAudioMonitor::default();
    sound.set_audio(&Audio::Bridge(LegId(2)), now);
    sound
}

#[test]
fn a_far_end_is_missed_after_two_seconds_of_talk() {
    let began = Instant::now();
    let mut sound = talking(began);
    // No RTP arrives while the other phone is still ringing.
    sound.on_rtp_stopped(2 * SECOND, 0, began);
    sound.check_no_audio(false, began + SECOND);
    sound.check_no_audio(true, began + 2 * SECOND);
    assert_eq!(sound.live_quality(began + 2 * SECOND), None, "the conversation has just started");
    let late = began + 3 * SECOND;
    sound.check_no_audio(true, late);
    let live = sound.live_quality(late).expect("flagged as silent");
    assert!(live.is_silent && live.so_far.no_sound);
    assert!(!sound.is_no_audio_confirmed(late) && sound.is_no_audio_confirmed(late + SECOND));

    sound.on_rtp_resumed(began + 5 * SECOND);
    let live = sound.live_quality(began + 9 * SECOND).expect("earlier silence is recorded");
    assert!(!live.is_silent && !live.so_far.no_sound);
    assert_eq!(live.so_far.silent_ms, 4_000);
}

#[test]
fn pauses_of_a_phone_that_makes_them_are_no_silence() {
    let began = Instant::now();
    let mut sound = talking(began);
    sound.on_rtp_stopped(2 * SECOND, 90, began + 4 * SECOND);
    sound.check_no_audio(true, began + 4 * SECOND);
    let live = sound.live_quality(began + 4 * SECOND);
    assert!(live.is_some_and(|live| live.is_silent));
    sound.on_rtp_resumed(began + 5 * SECOND);
    sound.on_rtp_stopped(2 * SECOND, 99, began + 12 * SECOND);
    for (after, is_missed) in [(12_u32, false), (39, false), (40, true)] {
        let now = began + after * SECOND;
        sound.check_no_audio(true, now);
        let live = sound.live_quality(now);
        assert_eq!(live.map(|live| live.is_silent), Some(is_missed), "{after}");
    }
}

#[test]
fn who_is_on_hold_is_not_missed() {
    let began = Instant::now();
    let mut sound = talking(began);
    sound.on_rtp_stopped(2 * SECOND, 90, began + 4 * SECOND);
    sound.check_no_audio(true, began + 4 * SECOND);
    let resumed = began + 60 * SECOND;
    sound.set_audio(&Audio::Silence, began + 5 * SECOND);
    sound.check_no_audio(false, began + 5 * SECOND);
    sound.set_audio(&Audio::Bridge(LegId(2)), resumed);
    sound.check_no_audio(true, resumed + SECOND);
    let live = sound.live_quality(resumed).expect("earlier silence is recorded");
    assert!(!live.is_silent);
    assert_eq!(live.so_far.silent_ms, 3_000);
}

#[test]
fn counts_become_figures_of_both_directions() {
    let mut sound = talking(Instant::now());
    let mut stats = LegStats {
        packets_received: 240,
        packets_lost: 10,
        sent_when_reported: 250,
        remote_reports: 1,
        remote_highest: 1_000,
        ..LegStats::default()
    };
    let bad = QualityInterval { packets: 250, lost: 10, ..QualityInterval::default() };
    assert_eq!(sound.measure(&stats), Some(bad));
    stats.packets_received += 250;
    stats.sent_when_reported += 250;
    (stats.remote_reports, stats.remote_highest) = (2, 1_250);
    stats.remote_lost = 25;
    let good = sound.measure(&stats).map(|one| one.mos());
    assert_eq!(good, Some(440));
    let now = Instant::now();
    let quality = sound.quality(now).expect("measured");
    assert_eq!(quality.from.loss, MeanAndWorst(20, 40));
    assert_eq!(quality.to.loss, MeanAndWorst(100, 100));
    let loss = |report: RtcpReport| (report.serial, report.fraction_lost, report.lost);
    assert_eq!(sound.rtcp_sent.map(loss), Some((1, 0, 10)));
    assert_eq!(sound.rtcp_received.map(loss), Some((0, 25, 25)));
    assert!(sound.take_update(now).is_some_and(|live| !live.hears_nothing));
    assert_eq!(sound.take_update(now), None, "an update is reported once");

    // The phone still sends RTCP reports, but has received none of our packets.
    stats.sent_when_reported += 250;
    stats.remote_reports = 3;
    assert_eq!(sound.measure(&stats), None, "no RTP was received from it either");
    let live = sound.live_quality(now).expect("measured");
    assert!(live.hears_nothing && live.mos < 120, "{live:?}");
}

#[test]
fn poor_audio_from_phones_is_an_alarm_until_it_recovers() {
    let (quality, conditions) = (AudioQualityTracker::default(), NodeAlarms::default());
    let stretch = |lost: u32| QualityInterval {
        packets: 100,
        lost,
        jitter_us: 2_000,
        round_trip_us: (lost == 0).then_some(30_000),
    };
    let minute = |legs: u64, lost: u32| {
        for leg in 0..legs {
            quality.count(None, LegId(leg), &stretch(lost));
        }
        quality.judge(&conditions);
        conditions.list().len()
    };
    assert_eq!(minute(2, 100), 0, "two legs are too few");
    assert_eq!(minute(3, 100), 1);
    assert_eq!(minute(1, 100), 1, "quality is still poor");
    assert_eq!(minute(4, 0), 0);
    let [(kind, phones), (_, trunks)] = quality.scores();
    assert_eq!(trunks, MosHistogram::default());
    assert_eq!((kind, phones.classes), ("extension", [6, 0, 0, 0, 0, 4]));
    let [bad, good] = [100, 0].map(|lost| u64::from(stretch(lost).mos()));
    assert_eq!(phones.sum, 6 * bad + 4 * good);
    assert_eq!((phones.packets, phones.lost), (1_000, 600));
    assert_eq!(phones.jitter_us, 10 * 2_000);
    let trips = (phones.round_trips, phones.round_trips_us);
    assert_eq!(trips, (4, 4 * 30_000));
    minute(3, 100);
    assert_eq!(minute(0, 0), 0, "no calls, no alarm");
    let trunk: TenantKey<TrunkName> = ("t".into(), "telco".into());
    quality.count(Some(trunk.clone()), LegId(1), &stretch(100));
    assert_eq!(quality.judge(&conditions), [(trunk, QualitySample { legs: 1, intervals: 1, poor: 1 })]);
}

#[test]
fn sound_that_begins_after_a_report_is_not_lost() {
    let mut sound = LegAudioMonitor::default();
    let mut stats = LegStats {
        packets_sent: 250,
        sent_when_reported: 250,
        remote_reports: 1,
        remote_highest: 1_000,
        ..LegStats::default()
    };
    sound.measure(&stats);
    // The phone reports while on hold, and the call resumes before the next measurement.
    (stats.remote_reports, stats.packets_sent) = (2, 450);
    sound.measure(&stats);
    assert!(!sound.hears_nothing);
}
