//! Queue treatment: music on hold, announcements and DTMF options for waiting callers.

use std::net::IpAddr;
use std::time::{Duration, Instant};

use strowger_tests::cluster::{Cluster, MUSIC_HZ};
use strowger_tests::phone::Phone;
use strowger_tests::poll::{DEADLINE, eventually};
use strowger_tests::tone;

const ADVERT_HZ: u32 = 1_200;
/// The analysis window, and the maximum energy ratio of a single tone in speech.
const ANALYSIS_WINDOW: Duration = Duration::from_millis(300);
const TONE_RATIO_MAX: f64 = 0.3;

/// Whether the samples are audible and dominated by neither of `tones`.
fn is_speech(samples: &[i16], tones: [u32; 2]) -> bool {
    if samples.len() < 2_400 {
        return false;
    }
    let peak = samples.iter().map(|sample| sample.unsigned_abs()).max();
    peak.is_some_and(|peak| peak > 1_000)
        && tones.iter().all(|&hz| tone::energy_ratio(samples, 8_000, hz) < TONE_RATIO_MAX)
}

#[test]
fn waiting_caller_hears_position_and_exits_by_dtmf() {
    let cluster = Cluster::single_with("basic.toml", |dir| {
        tone::write_wav(&dir.join("advert.wav"), ADVERT_HZ, 2);
        let file = dir.join("basic.toml");
        let text = std::fs::read_to_string(&file).expect("readable site file");
        let settings = "music = \"hold.wav\"\nlanguage = \"en\"\nannounce_s = 5\n\
                    announce_position = true\nadvert_key = \"2\"\nadvert = \"advert.wav\"\n\
                    exit_key = \"0\"\nexit = \"queue:second\"\n";
        let text = text.replacen("music = \"hold.wav\"\n", settings, 1);
        let second = "\n[[queue]]\nname = \"second\"\nmusic = \"hold.wav\"\n";
        std::fs::write(&file, text + second).expect("writable directory");
    });
    let api = cluster.any_api();
    let caller = Phone::new(IpAddr::from([127, 0, 0, 84]), "5550001", "", 440);
    let call = caller.call(cluster.service(0), "4008");
    assert!(call.answered(DEADLINE), "{:?}", call.view());
    let audio = call.audio();
    call.wait(DEADLINE, |_| audio.detects_tone(MUSIC_HZ)).expect("music after the greeting");
    let started = Instant::now();
    audio.clear_samples();
    call.wait(DEADLINE, |_| is_speech(&audio.recent_samples(ANALYSIS_WINDOW), [MUSIC_HZ, ADVERT_HZ]))
        .expect("the position is announced after 5 s");
    println!("position announced after {} ms", started.elapsed().as_millis());
    assert!(started.elapsed() >= Duration::from_secs(2), "not immediately");
    audio.clear_samples();
    call.wait(DEADLINE, |_| audio.detects_tone(MUSIC_HZ)).expect("the music resumes");

    audio.send_dtmf("2");
    call.wait(DEADLINE, |_| audio.detects_tone(ADVERT_HZ)).expect("the advert on request");
    let position = |queue: &str| {
        let calls = api.list("/v1/calls")?;
        let row = calls.iter().find(|call| call["from"] == "5550001")?;
        (row["queue"] == queue).then(|| row["position"].as_u64()).flatten()
    };
    assert_eq!(position("main"), Some(1), "the position is kept");
    // DTMF via SIP INFO.
    assert_eq!(call.info("application/dtmf-relay", "Signal=2\r\nDuration=160\r\n"), Some(200));
    audio.send_dtmf("0");
    eventually(DEADLINE, "the caller is in the second queue", || position("second"));
    call.hang_up();
    let cdr = eventually(DEADLINE, "the CDR is written", || {
        let rows = api.cdrs()?;
        rows.into_iter().find(|row| row["from"] == "5550001")
    });
    assert_eq!(cdr["exits"][0]["queue"], "main", "{cdr:#}");
    assert_eq!(cdr["exits"][0]["cause"], "key", "{cdr:#}");
    assert_eq!(cdr["disposition"], "abandoned", "{cdr:#}");
    for (queue, overflowed, abandoned) in [("main", 1.0, 0.0), ("second", 0.0, 1.0)] {
        let counter = |name: &str| {
            let name = format!("strowger_queue_{name}_total");
            api.metric(&name, &[("queue", queue)])
        };
        assert_eq!(counter("offered"), Some(1.0), "{queue}");
        assert_eq!(counter("overflowed"), Some(overflowed), "{queue}");
        assert_eq!(counter("abandoned"), Some(abandoned), "{queue}");
    }
    assert!(cluster.panics().is_empty(), "{:#?}", cluster.panics());
}

/// Frequency of the music whose file is initially missing on one node.
const LATE_MUSIC_HZ: u32 = 900;

#[test]
fn missing_music_starts_once_the_file_is_fetched() {
    let cluster = Cluster::start("basic.toml");
    let node = cluster.leader() % 3 + 1;
    println!("node {node} cannot store audio files");
    let blobs = cluster.dir().join(format!("n{node}/data/blobs"));
    let aside = blobs.with_file_name("blobs.aside");
    std::fs::rename(&blobs, &aside).expect("the blob directory exists");
    std::fs::write(&blobs, "in the way").expect("writable directory");

    let dir = cluster.site_dir();
    tone::write_wav(&dir.join("later.wav"), LATE_MUSIC_HZ, 3);
    let text = std::fs::read_to_string(dir.join("basic.toml")).expect("readable site file");
    let site = dir.join("later.toml");
    let text = text.replace("hold.wav", "later.wav");
    std::fs::write(&site, text).expect("writable directory");
    let (code, _, err) = cluster.command(&["site", "apply", site.to_str().expect("ASCII")]);
    assert_eq!(code, 0, "{err}");

    let mut addresses = cluster.sip().iter();
    let service = addresses.find(|address| cluster.holder(**address) == node);
    let caller = Phone::new(IpAddr::from([127, 0, 0, 82]), "5550001", "", 500);
    let call = caller.call(*service.expect("every node holds addresses"), "4008");
    assert!(call.answered(DEADLINE), "{:?}", call.view());
    eventually(DEADLINE, "the node logs the missing music", || {
        let is_missing_music = |event: &serde_json::Value| {
            let text = event.to_string();
            text.contains("audio file missing") && text.contains("Music(")
        };
        cluster.log(node).iter().any(is_missing_music).then_some(())
    });
    assert!(!call.audio().detects_tone(LATE_MUSIC_HZ), "the music cannot be played yet");

    println!("storage is restored and the node fetches the file");
    std::fs::remove_file(&blobs).expect("the test wrote it");
    std::fs::rename(&aside, &blobs).expect("the test moved it");
    call.wait(DEADLINE, |_| call.audio().detects_tone(LATE_MUSIC_HZ))
        .unwrap_or_else(|| panic!("the caller waits in silence: {:?}", call.view()));
    call.hang_up();
    assert!(cluster.panics().is_empty(), "{:#?}", cluster.panics());
}
