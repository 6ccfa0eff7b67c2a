//! Silence detection, and statistics derived from RTP counters.

use super::*;

const SECOND: Duration = Duration::from_secs(1);

/// A monitor for a leg that is bridged to another from `now` on.
fn bridged(now: Instant) -> LegAudioMonitor {
    let mut monitor = LegAudioMonitor::default();
    monitor.set_audio(&Audio::Bridge(LegId(2)), now);
    monitor
}

#[test]
fn far_end_is_flagged_after_two_seconds_without_rtp() {
    let started = Instant::now();
    let mut monitor = bridged(started);
    // No RTP arrives while the other phone is still ringing.
    monitor.on_rtp_stopped(2 * SECOND, 0, started);
    monitor.check_no_audio(false, started + SECOND);
    monitor.check_no_audio(true, started + 2 * SECOND);
    assert_eq!(monitor.live_quality(started + 2 * SECOND), None, "the conversation has just started");
    let late = started + 3 * SECOND;
    monitor.check_no_audio(true, late);
    let live = monitor.live_quality(late).expect("flagged as silent");
    assert!(live.is_silent && live.cumulative.no_audio);
    assert!(!monitor.is_no_audio_confirmed(late) && monitor.is_no_audio_confirmed(late + SECOND));

    monitor.on_rtp_resumed(started + 5 * SECOND);
    let live = monitor.live_quality(started + 9 * SECOND).expect("earlier silence is recorded");
    assert!(!live.is_silent && !live.cumulative.no_audio);
    assert_eq!(live.cumulative.silent_ms, 4_000);
}

#[test]
fn silence_suppression_extends_the_timeout() {
    let started = Instant::now();
    let mut monitor = bridged(started);
    monitor.on_rtp_stopped(2 * SECOND, 90, started + 4 * SECOND);
    monitor.check_no_audio(true, started + 4 * SECOND);
    let live = monitor.live_quality(started + 4 * SECOND);
    assert!(live.is_some_and(|live| live.is_silent));
    monitor.on_rtp_resumed(started + 5 * SECOND);
    monitor.on_rtp_stopped(2 * SECOND, 99, started + 12 * SECOND);
    for (after, is_silent) in [(12_u32, false), (39, false), (40, true)] {
        let now = started + after * SECOND;
        monitor.check_no_audio(true, now);
        let live = monitor.live_quality(now);
        assert_eq!(live.map(|live| live.is_silent), Some(is_silent), "{after}");
    }
}

#[test]
fn held_leg_is_not_flagged_as_silent() {
    let started = Instant::now();
    let mut monitor = bridged(started);
    monitor.on_rtp_stopped(2 * SECOND, 90, started + 4 * SECOND);
    monitor.check_no_audio(true, started + 4 * SECOND);
    let resumed = started + 60 * SECOND;
    monitor.set_audio(&Audio::Silence, started + 5 * SECOND);
    monitor.check_no_audio(false, started + 5 * SECOND);
    monitor.set_audio(&Audio::Bridge(LegId(2)), resumed);
    monitor.check_no_audio(true, resumed + SECOND);
    let live = monitor.live_quality(resumed).expect("earlier silence is recorded");
    assert!(!live.is_silent);
    assert_eq!(live.cumulative.silent_ms, 3_000);
}

#[test]
fn counters_yield_statistics_for_both_directions() {
    let mut monitor = bridged(Instant::now());
    let mut stats = LegStats {
        packets_received: 240,
        packets_lost: 10,
        sent_when_reported: 250,
        remote_reports: 1,
        remote_highest: 1_000,
        ..LegStats::default()
    };
    let bad = QualityInterval { packets: 250, lost: 10, ..QualityInterval::default() };
    assert_eq!(monitor.measure(&stats), Some(bad));
    stats.packets_received += 250;
    stats.sent_when_reported += 250;
    (stats.remote_reports, stats.remote_highest) = (2, 1_250);
    stats.remote_lost = 25;
    let good = monitor.measure(&stats).map(|interval| interval.mos());
    assert_eq!(good, Some(440));
    let now = Instant::now();
    let quality = monitor.quality(now).expect("measured");
    assert_eq!(quality.received.loss, MeanAndWorst(20, 40));
    assert_eq!(quality.sent.loss, MeanAndWorst(100, 100));
    let loss = |report: RtcpReport| (report.serial, report.fraction_lost, report.lost);
    assert_eq!(monitor.rtcp_sent.map(loss), Some((1, 0, 10)));
    assert_eq!(monitor.rtcp_received.map(loss), Some((0, 25, 25)));
    assert!(monitor.take_update(now).is_some_and(|live| !live.receives_nothing));
    assert_eq!(monitor.take_update(now), None, "an update is reported once");

    // The phone still sends RTCP reports, but has received none of our packets.
    stats.sent_when_reported += 250;
    stats.remote_reports = 3;
    assert_eq!(monitor.measure(&stats), None, "no RTP was received from it either");
    let live = monitor.live_quality(now).expect("measured");
    assert!(live.receives_nothing && live.mos < 120, "{live:?}");
}

#[test]
fn poor_audio_from_phones_raises_an_alarm_until_it_recovers() {
    let (quality, alarms) = (AudioQualityTracker::default(), NodeAlarms::default());
    let interval = |lost: u32| QualityInterval {
        packets: 100,
        lost,
        jitter_us: 2_000,
        round_trip_us: (lost == 0).then_some(30_000),
    };
    let minute = |legs: u64, lost: u32| {
        for leg in 0..legs {
            quality.count(None, LegId(leg), &interval(lost));
        }
        quality.evaluate(&alarms);
        alarms.list().len()
    };
    assert_eq!(minute(2, 100), 0, "two legs are too few");
    assert_eq!(minute(3, 100), 1);
    assert_eq!(minute(1, 100), 1, "quality is still poor");
    assert_eq!(minute(4, 0), 0);
    let [(kind, phones), (_, trunks)] = quality.scores();
    assert_eq!(trunks, MosHistogram::default());
    assert_eq!((kind, phones.buckets), ("extension", [6, 0, 0, 0, 0, 4]));
    let [bad, good] = [100, 0].map(|lost| u64::from(interval(lost).mos()));
    assert_eq!(phones.sum, 6 * bad + 4 * good);
    assert_eq!((phones.packets, phones.lost), (1_000, 600));
    assert_eq!(phones.jitter_us, 10 * 2_000);
    let round_trips = (phones.round_trips, phones.round_trips_us);
    assert_eq!(round_trips, (4, 4 * 30_000));
    minute(3, 100);
    assert_eq!(minute(0, 0), 0, "no calls, no alarm");
    let trunk: TenantKey<TrunkName> = ("t".into(), "telco".into());
    quality.count(Some(trunk.clone()), LegId(1), &interval(100));
    assert_eq!(quality.evaluate(&alarms), [(trunk, QualitySample { legs: 1, intervals: 1, poor: 1 })]);
}

#[test]
fn packets_sent_after_an_rtcp_report_do_not_count_as_lost() {
    let mut monitor = LegAudioMonitor::default();
    let mut stats = LegStats {
        packets_sent: 250,
        sent_when_reported: 250,
        remote_reports: 1,
        remote_highest: 1_000,
        ..LegStats::default()
    };
    monitor.measure(&stats);
    // The phone reports while on hold, and the call resumes before the next measurement.
    (stats.remote_reports, stats.packets_sent) = (2, 450);
    monitor.measure(&stats);
    assert!(!monitor.receives_nothing);
}
