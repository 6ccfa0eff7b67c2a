//! Parsing of broken, hostile and unusual mail.

use strowger_core::conversation::InboundMessage;

use super::parse::parse;

const HTML: &str = r#"<html><head><title>hidden</title><base href="https://remote.invalid/">
<style type="text/css">p { background: url(https://remote.invalid/a) }</style><script>alert("<p>")</script></head>
<div onclick="alert(1)" style="background: url(//remote.invalid/b)">Markup &lt;b&gt; <img src="//remote.invalid/c" alt="logo"></div>
<iframe src="//remote.invalid/d"></iframe><svg><image href="//remote.invalid/e"/></svg><!-- comment -->
<a href=" JaVa&#115;cript:alert(1)">bad</a> <a href='https://shop.invalid/?a="b"'><b>good"#;

const FROM: &str = "From: a@example.org\n";

fn message(rest: &str) -> InboundMessage {
    parse(format!("{FROM}{rest}").as_bytes())
        .expect(rest)
        .message
}

#[test]
fn broken_mail_is_refused_with_the_reason() {
    let multipart = format!("{FROM}Content-Type: multipart/mixed; boundary=b\n\n");
    let nested: String = (0..50)
        .map(|n| format!("Content-Type: multipart/mixed; boundary={n}\n\n--{n}\n"))
        .collect();
    for (raw, reason) in [
        ("not an e-mail".to_owned(), "no valid sender"),
        (format!("{multipart}text"), "boundary does not occur"),
        (
            format!("{FROM}Content-Transfer-Encoding: base64\n\n???\n"),
            "invalid base64",
        ),
        (format!("{multipart}--b\n{nested}"), "20 levels"),
        (multipart + &"--b\n\nx\n".repeat(500), "200 MIME parts"),
    ] {
        let error = parse(raw.as_bytes()).map(drop).expect_err(reason);
        assert!(error.contains(reason), "{reason}: {error}");
    }
}

#[test]
fn html_loses_its_active_content() {
    let content = message(&format!(
        "Content-Type: text/html\n\n{}",
        HTML.replace('\n', "")
    ))
    .content;
    assert_eq!(
        content.text,
        "Markup <b> [image: logo]\nbad good <https://shop.invalid/?a=\"b\">"
    );
    assert_eq!(
        content.html.expect("HTML"),
        "<div>Markup &lt;b&gt; [image: logo]</div><a>bad</a> \
         <a href=\"https://shop.invalid/?a=&quot;b&quot;\" target=\"_blank\" rel=\"noopener noreferrer\"><b>good</b></a>"
    );
}

#[test]
fn a_body_needs_no_blank_line() {
    assert_eq!(message("no blank line\n").content.text, "no blank line");
}

#[test]
fn a_reused_message_id_is_not_a_duplicate() {
    let [first, again, second] =
        [1, 1, 2].map(|page| message(&format!("Message-ID: <scan@example.org>\n\nscan\n{page}\n")));
    assert_eq!(first.dedup, again.dedup);
    assert_ne!(first.dedup, second.dedup);
    assert_eq!(second.content.text, "scan\n2");
}
