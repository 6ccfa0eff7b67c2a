//! Voice selection, and espeak-ng's pronunciation of Chinese.

use std::process::Command;

use super::*;

#[test]
fn voice_matches_the_script_of_the_text() {
    for (site_voice, text, voice, language) in [
        (None, "Welcome", "en-us", Some(Language::En)),
        (None, "欢迎", "cmn-latn-pinyin", Some(Language::Zh)),
        (Some("en-gb"), "Welcome", "en-gb", Some(Language::En)),
        (Some("en-gb"), "欢迎", "cmn-latn-pinyin", Some(Language::Zh)),
        (None, "{total:money}。", "cmn-latn-pinyin", Some(Language::Zh)),
        (Some("yue"), "欢迎", "yue", None),
        (Some("yue"), "Welcome", "en-us", Some(Language::En)),
        (Some("de"), "Willkommen", "de", None),
        (Some("ja"), "ようこそ", "ja", None),
        (Some("zh_CN-huayan"), "欢迎", "zh_CN-huayan", Some(Language::Zh)),
        (Some("anna"), "Welcome", "anna", Some(Language::En)),
        (Some("mb-us1"), "Welcome", "mb-us1", Some(Language::En)),
    ] {
        let utterance = Utterance::new(site_voice, text);
        let found = (utterance.voice.as_str(), utterance.language());
        assert_eq!(found, (voice, language), "{site_voice:?} {text}");
    }
    assert_eq!(Utterance::new(None, " Press\n one. ").text, "Press one.");
}

#[test]
fn voice_names_must_be_safe_on_a_command_line() {
    for name in ["en-us", "cmn-latn-pinyin", "en+f3", "zh_CN-huayan-medium"] {
        assert!(is_valid_voice_name(name), "{name}");
    }
    for name in ["", "-x", "a b", "../a", "a;b", "a/b", "$(id)"] {
        assert!(!is_valid_voice_name(name), "{name}");
    }
}

/// The phonemes of a text, in espeak-ng's notation.
fn phonemes(voice: &str, text: &str) -> String {
    let output = Command::new("espeak-ng").args(["-q", "-x", "-v", voice, "--", text]).output();
    let output = output.expect("`packaging/setup.sh test` installs espeak-ng");
    String::from_utf8_lossy(&output.stdout).trim().to_owned()
}

/// Sentences and their Pinyin.
const SENTENCES: [(&str, &str); 10] = [
    ("您的订单已经发货", "nin2 de5 ding4 dan1 yi3 jing1 fa1 huo4"),
    ("请按一", "qing3 an4 yi1"),
    ("两百零五", "liang3 bai3 ling2 wu3"),
    ("今天是十二月二十四号", "jin1 tian1 shi4 shi2 er4 yue4 er4 shi2 si4 hao4"),
    ("现在是非工作时间", "xian4 zai4 shi4 fei1 gong1 zuo4 shi2 jian1"),
    ("请稍后再拨", "qing3 shao1 hou4 zai4 bo1"),
    ("请输入订单号", "qing3 shu1 ru4 ding4 dan1 hao4"),
    ("感谢您的耐心等待", "gan3 xie4 nin2 de5 nai4 xin1 deng3 dai4"),
    ("总共三百二十元五角", "zong3 gong4 san1 bai3 er4 shi2 yuan2 wu3 jiao3"),
    ("预计等待时间", "yu4 ji4 deng3 dai4 shi2 jian1"),
];

#[test]
fn chinese_sentences_are_read_as_their_pinyin() {
    for (sentence, pinyin) in SENTENCES {
        let voice = Utterance::new(None, sentence).voice;
        let actual = phonemes(&voice, sentence);
        assert!(!actual.is_empty(), "{sentence}");
        assert_eq!(actual, phonemes(&voice, pinyin), "{sentence}");
    }
}

#[tokio::test]
async fn default_command_synthesizes_english_and_chinese() {
    for text in ["Welcome to our house.", "欢迎致电。"] {
        let utterance = Utterance::new(None, text);
        let output = TtsCommand::new(DEFAULT_TTS_COMMAND).run(&utterance).await;
        let file = output.expect("`packaging/setup.sh test` installs espeak-ng");
        let clip = postprocess::decode_clip(file, text).expect("valid audio");
        let ms = clip.duration_ms();
        assert!((500..5_000).contains(&ms), "{text}: {ms} ms");
    }
}
