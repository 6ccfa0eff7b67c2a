//! Tests that TTS prompts are synthesised only once, when a site is applied.

use std::fs;

use serde_json::Value;
use strowger_media::Clip;

use super::{Bench, SITE, bench, text_at, upload};

const MENU: &str = r#"[[menu]]
name = "main"
say = "For orders press 1."
keys = {1 = "queue:main"}
otherwise = "hang_up"
"#;

/// Installs a mock TTS command that logs each text and outputs a tone.
pub(super) fn install_mock_tts(bench: &Bench) {
    let dir = bench._dir.path();
    let tone = (0..4_000).map(|index| if index % 20 < 10 { 9_000 } else { -9_000 });
    let wav = Clip::from_pcm(tone.collect()).to_wav();
    fs::write(dir.join("tone.wav"), wav).expect("written");
    let (log, tone) = (dir.join("said"), dir.join("tone.wav"));
    let script = format!("echo \"$1: $(cat)\" >> {}\ncat {}\n", log.display(), tone.display());
    fs::write(dir.join("speaks"), script).expect("written");
}

/// The voices and texts synthesised so far.
fn synthesised(bench: &Bench) -> Vec<String> {
    let log = fs::read_to_string(bench._dir.path().join("said"));
    log.unwrap_or_default().lines().map(str::to_owned).collect()
}

async fn apply(bench: &Bench, text: &str) -> (u16, Value, String) {
    let site = upload(text, &[], false);
    bench.request("POST", "/v1/site", Some(&site)).await
}

#[tokio::test(flavor = "multi_thread")]
async fn prompts_are_synthesised_once_on_site_apply() {
    let bench = bench().await;
    let site = format!("{SITE}{MENU}");
    let (status, error, text) = apply(&bench, &site).await;
    assert_eq!((status, text_at(&error, "/error/code")), (422, "SW0230"), "{text}");
    let location = text_at(&error, "/error/where");
    let line = site.lines().position(|line| line.starts_with("say = "));
    assert_eq!(location, format!("site.toml:{}", line.expect("a `say` line") + 1));
    assert!(text_at(&error, "/error/what").contains("TTS failed for"), "{text}");

    install_mock_tts(&bench);
    let (status, _, text) = apply(&bench, &site).await;
    assert_eq!(status, 200, "{text}");
    assert_eq!(synthesised(&bench), ["en-us: For orders press 1."]);
    let prompt_audio = |bench: &Bench| {
        let state = bench.context.state.read();
        let row = state.sites.values().next().expect("applied").clone();
        let menu = row.site.menus.values().next().expect("a menu");
        assert!(row.site.blobs.contains_key(&menu.prompt.audio));
        menu.prompt.audio
    };
    let first = prompt_audio(&bench);

    let other = site.replace("range = \"1001-1003\"", "range = \"1001-1004\"");
    let (status, _, text) = apply(&bench, &other).await;
    assert_eq!(status, 200, "{text}");
    assert_eq!(prompt_audio(&bench), first);
    assert_eq!(synthesised(&bench).len(), 1, "an unchanged text is not synthesised again");

    let british = other.replace("[tenant]", "[tenant]\nvoice = \"en-gb\"");
    let (status, _, text) = apply(&bench, &british).await;
    assert_eq!(status, 200, "{text}");
    assert_eq!(synthesised(&bench)[1..], ["en-gb: For orders press 1."]);

    let path = "/v1/say?text=Good%20morning";
    let response = bench.range_request(Some(&bench.token), path, "0-").await;
    assert!(response.starts_with(b"HTTP/1.1 200"));
    assert!(response.windows(4).any(|bytes| bytes == b"RIFF"));
    assert_eq!(synthesised(&bench)[2..], ["en-gb: Good morning"]);
    let path = "/v1/say?text=Your%20total%20is%20%7Btotal:money%7D.";
    let (status, error, _) = bench.request("GET", path, None).await;
    assert_eq!(status, 400);
    assert!(text_at(&error, "/error/what").contains("{total:money}"));
    assert_eq!(synthesised(&bench).len(), 3, "placeholders are never synthesised");
    bench.context.stop.cancel();
}
