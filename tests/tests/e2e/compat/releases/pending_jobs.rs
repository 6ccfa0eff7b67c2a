//! Jobs that a release left pending run exactly once.

use std::sync::mpsc::{Receiver, channel};

use strowger_tests::mock_server::{Response, serve, serve_http};
use strowger_tests::poll::{DEADLINE, poll_until};

use super::fixture::{Fixture, response};
use crate::operations::provider_faults::mocks::smtp;

const SMTP: &str = "smtp://127.0.0.88:2525";

/// Patterns for the requests that the level 2 fixture's pending jobs must make: three CRM write-backs, a dead-lettered
/// webhook, an archive deletion, an e-mail reply, a fax and a transcription. A request matches if it contains every
/// word of a pattern.
const LEVEL_2: [&str; 8] = [
    "/calls call_000000002J000",
    "/calls call_000000002Y000",
    "/calls call_000000006R000",
    "/rejected optout.added",
    "DELETE rec_",
    "anna@example.com Your part has arrived.",
    "fax@compat.invalid int_000000009P000.pdf",
    "/v1/audio/transcriptions RIFF",
];

#[test]
fn level_2_pending_jobs_run() {
    let fixture = Fixture::resume("level-2");
    let received = serve_providers();
    let node = fixture.start_with(
        "n1",
        &[
            ("STROWGER__MAIL__SERVER", SMTP),
            ("STROWGER__MAIL__FROM", "pbx@compat.invalid"),
            ("STROWGER__ARCHIVE__ENDPOINT", "http://127.0.0.88:8000"),
            ("STROWGER__ARCHIVE__BUCKET", "archive"),
            ("STROWGER__ARCHIVE__ACCESS_KEY", "pbx"),
            ("STROWGER__ARCHIVE__SECRET_KEY_FILE", "../site/shared.secret"),
        ],
    );
    // The recorded account needs a publicly trusted certificate.
    let site = fixture.read("site/site.toml");
    fixture.write("site/site.toml", &site.replace("smtps://127.0.0.88", SMTP));
    fixture.cli("n1", "site apply site/site.toml");
    fixture.cli("n1", "dead-letter resend shop");

    let (api, mut requests) = (node.api(), Vec::<String>::new());
    let mut counts = [0; LEVEL_2.len()];
    let drained = poll_until(DEADLINE, || {
        let is_drained = api.list("/v1/jobs")?.is_empty();
        requests.extend(received.try_iter());
        counts = LEVEL_2.map(|pattern| {
            let matches = |request: &&String| pattern.split(' ').all(|word| request.contains(word));
            requests.iter().filter(matches).count()
        });
        (is_drained && !counts.contains(&0)).then_some(())
    });
    assert!(drained.is_some(), "{counts:?} of {LEVEL_2:?}; left: {}", response(&api, "/v1/jobs"));
    // A transcription has a request per utterance.
    assert_eq!(counts[..7], [1; 7], "{LEVEL_2:?}");
    let transcript = response(&api, "/v1/recordings/rec_000000007R000/transcript");
    assert_eq!(transcript["segments"][0]["text"], "Hello", "{transcript}");
    for path in ["/v1/unwritten", "/v1/dead-letters"] {
        assert_eq!(api.list(path), Some(Vec::new()), "{path}");
    }
}

/// Accepts everything, and forwards each request and e-mail to the channel as text.
fn serve_providers() -> Receiver<String> {
    let (sender, received) = channel();
    for address in ["127.0.0.87:8000", "127.0.0.88:8000"] {
        let sender = sender.clone();
        serve_http(address, move |request| {
            let body = String::from_utf8_lossy(&request.body);
            sender.send(format!("{} {} {body}", request.method, request.path)).ok()?;
            Some(match request.method.as_str() {
                // A store without ListObjectVersions.
                "GET" => Response::new(501, ""),
                "DELETE" => Response::new(204, ""),
                _ => Response::new(200, r#"{"text": "Hello"}"#),
            })
        });
    }
    serve(SMTP.trim_start_matches("smtp://"), move |stream| {
        smtp::serve_session(stream, smtp::LOGGED_IN, |recipient, message| {
            sender.send(format!("{recipient} {message}")).ok()?;
            Some(smtp::QUEUED)
        })
    });
    received
}
