//! Queue and voicemail prompts from a prompt pack.

use std::fs;
use std::path::Path;

use strowger_tests::cluster::Cluster;
use strowger_tests::phone::Phone;
use strowger_tests::tone::write_wav;

use crate::failover::reinvite::assert_tone;

const SITE: &str = r#"
[[language]]
name = "gsw"
words = "pack"
[[queue]]
name = "swiss"
language = "gsw"
announce_s = 5
announce_position = true
[[mailbox]]
extension = "1005"
language = "gsw"
[[number]]
number = "4100"
target = "queue:swiss"
[[number]]
number = "4101"
target = "mailbox:1005"
"#;

/// Adds a pack with German rules, whose recordings are tones.
fn add_pack(directory: &Path) {
    let pack = directory.join("pack");
    fs::create_dir(&pack).expect("created");
    let words = include_str!("../../../../node/sounds/de/words");
    fs::write(pack.join("words"), words).expect("written");
    fs::write(pack.join("rules"), include_str!("../../../../node/sounds/de/rules")).expect("written");
    for name in words.lines().filter_map(|line| line.split(' ').next()) {
        let (hz, seconds) = match name {
            "position" => (700, 2),
            "eins" => (900, 2),
            "mail-greeting" => (1_100, 2),
            _ => (1_500, 1),
        };
        write_wav(&pack.join(format!("{name}.wav")), hz, seconds);
    }
    let site = directory.join("basic.toml");
    fs::write(&site, fs::read_to_string(&site).expect("read") + SITE).expect("written");
}

#[test]
fn queue_and_voicemail_play_the_pack() {
    let cluster = Cluster::single_with("basic.toml", add_pack);
    let phone = Phone::new([127, 0, 0, 93].into(), "1003", &cluster.password("1003"), 440);
    let queued = phone.call(cluster.service(1), "4100");
    assert_tone(&queued, 700, "the position announcement");
    assert_tone(&queued, 900, "the number one");
    assert_tone(&phone.call(cluster.service(2), "4101"), 1_100, "the voicemail greeting");
}
