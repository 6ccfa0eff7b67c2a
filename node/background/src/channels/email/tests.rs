//! Parsing of broken, hostile and unusual mail.

use strowger_model::conversation::InboundMessage;

use super::auto_generated::Origin;
use super::parse::{Email, parse};

const HTML: &str = r#"<html><head><title>hidden</title><base href="https://remote.invalid/">
<style type="text/css">p { background: url(https://remote.invalid/a) }</style><script>alert("<p>")</script></head>
<div onclick="alert(1)" style="background: url(//remote.invalid/b)">Markup &lt;b&gt; <img src="//remote.invalid/c" alt="logo"></div>
<iframe src="//remote.invalid/d"></iframe><svg><image href="//remote.invalid/e"/></svg><!-- comment -->
<a href=" JaVa&#115;cript:alert(1)">bad</a> <a href='https://shop.invalid/?a="b"'><b>good"#;

const FROM: &str = "From: a@example.org\n";

fn message(rest: &str) -> InboundMessage {
    parse(format!("{FROM}{rest}").as_bytes()).expect(rest).message
}

fn multipart(subtype: &str, parts: &[&str]) -> Email {
    let raw = format!("{FROM}Content-Type: multipart/{subtype}; boundary=b\n\n--b\n{}\n--b--\n", parts.join("\n--b\n"));
    parse(raw.as_bytes()).expect("readable")
}

fn names(email: &Email) -> Vec<&str> {
    email.files.iter().map(|file| file.name.as_str()).collect()
}

#[test]
fn malformed_mail_keeps_its_text_and_gets_a_notice() {
    let nested: String = (0..50).map(|n| format!("Content-Type: multipart/mixed; boundary={n}\n\n--{n}\n")).collect();
    let files = ["Content-Type: application/pdf\n\nx"; 51].join("\n--b\n");
    let parts = "--b\n\nx\n".repeat(500);
    for (part, notice) in [
        ("Content-Type: multipart/mixed\n\ntext", "boundary is missing"),
        ("Content-Type: application/pdf\nContent-Transfer-Encoding: base64\n\n???", "invalid base64"),
        (nested.as_str(), "20 levels"),
        (parts.as_str(), "200 MIME parts"),
        (files.as_str(), "omitted: attachment-51.pdf"),
    ] {
        let content = multipart("mixed", &["\nhello", part]).message.content;
        assert!(
            content.text.starts_with("hello") && content.notices.concat().contains(notice),
            "{notice}: {content:?}"
        );
    }
    let anonymous = parse(b"From: Anna\n\nhello").expect("readable");
    assert_eq!((anonymous.origin, anonymous.message.content.notices.len()), (Origin::Machine, 1));
    assert!(parse(b"not an e-mail").is_err());
}

#[test]
fn plain_text_footer_after_base64_body_is_not_decoded() {
    for footer in ["-- \nScanned.", "Scanned by Gateway", "Scanned"] {
        let text = message(&format!("Content-Transfer-Encoding: base64\n\naGVsbG8h\n\n{footer}\n")).content.text;
        assert_eq!(text, format!("hello!\n{footer}"));
    }
}

#[test]
fn embedded_images_become_attachments() {
    let logo = "Content-Type: image/png; name=logo.png\nContent-ID: <Logo@x>\n\n<svg/>";
    let mut parts = vec![logo; 60];
    parts.insert(
        0,
        "Content-Type: text/html\n\n<img src='data:image/png;base64,R0lGODlhAQ%3D='> <img src='cid:Logo@x'>",
    );
    let email = multipart("related", &parts);
    assert_eq!(email.message.content.text, "[image: attachment-2.png] [image: logo.png]");
    let types: Vec<&str> = email.files.iter().map(|file| file.media_type.as_str()).collect();
    assert_eq!(types, ["application/octet-stream", "image/gif"]);
    assert!(email.message.content.notices.is_empty());
}

#[test]
fn oversized_html_replaces_its_plain_stub() {
    let table = format!("Content-Type: text/html\n\n<table>{}<tr><td>total", "<tr><td>1</td></tr>".repeat(15_000));
    let content = multipart("alternative", &["\nPlease view as HTML", &table]).message.content;
    assert!(content.text.ends_with("total") && content.html.is_none());
    assert_eq!(content.notices.len(), 1);
}

#[test]
fn forwarded_message_is_rendered_inline() {
    let inner = "Content-Type: message/rfc822\n\nFrom: Bob <b@example.org>\nContent-Type: multipart/mixed; boundary=c\n\n\
        --c\n\nYour invoice\n--c\nContent-Type: application/pdf; name=7.pdf\n\nx\n--c--";
    let email = multipart("mixed", &["\nSee below", inner]);
    assert_eq!(
        email.message.content.text,
        "See below\n\n---------- Forwarded message ----------\nFrom: Bob <b@example.org>\n\nYour invoice"
    );
    assert_eq!(names(&email), ["7.pdf", "attachment-1.eml"]);
}

#[test]
fn winmail_is_unpacked_and_kept_only_if_damaged() {
    let mut tnef = b"\x78\x9f\x3e\x22\0\0".to_vec();
    let attributes: [(u32, &[u8]); 4] = [
        (0x6_9002, b""),
        (0x1_8010, b"A~1\0"),
        (0x6_800f, b"content"),
        (0x6_9005, b"\x01\0\0\0\x1f\0\x07\x37\x01\0\0\0\x06\0\0\0\xa2\x8b\x55\x53\0\0\0\0"),
    ];
    for (id, value) in attributes {
        tnef.push(2);
        tnef.extend([id, value.len() as u32].map(u32::to_le_bytes).concat());
        tnef.extend([value, b"\0\0".as_slice()].concat());
    }
    let head = format!("{FROM}Content-Type: application/ms-tnef; name=winmail.dat\n\n");
    let raw = [head.as_bytes(), &tnef].concat();
    let [intact, truncated] = [0, 5].map(|missing| parse(&raw[..raw.len() - missing]).expect("readable"));
    assert_eq!(names(&intact), ["订单"]);
    assert_eq!(intact.files[0].bytes, b"content");
    assert_eq!(names(&truncated), ["A~1", "winmail.dat"]);
}

#[test]
fn malformed_encodings_are_repaired() {
    assert_eq!(message("\n\x1b$BF|K\\\x1b(B").content.text, "日本");
    for subject in ["=?UTF-8?B?6K6i5Q==?=\n =?utf-8?Q?=8D=95?=", "=?gbk?Q?=B6=A9=B5?= =?gbk?Q?=A5?="] {
        assert_eq!(message(&format!("Subject: Re: {subject} 7\n\nx")).subject, "Re: 订单 7");
    }
    for name in ["a.pdf", "\"a.pdf\""] {
        let part = format!("Content-Disposition: attachment; filename=\r\n {name}\r\n\r\nx");
        assert_eq!(names(&multipart("mixed", &[&part])), ["a.pdf"]);
    }
}

#[test]
fn active_content_is_stripped_from_html() {
    let content = message(&format!("Content-Type: text/html\n\n{}", HTML.replace('\n', ""))).content;
    assert_eq!(content.text, "Markup <b> [image: logo]\nbad good <https://shop.invalid/?a=\"b\">");
    assert_eq!(
        content.html.expect("HTML"),
        "<div>Markup &lt;b&gt; [image: logo]</div><a>bad</a> \
         <a href=\"https://shop.invalid/?a=&quot;b&quot;\" target=\"_blank\" rel=\"noopener noreferrer\"><b>good</b></a>"
    );
}

#[test]
fn body_without_blank_line_is_parsed() {
    assert_eq!(message("no blank line\n").content.text, "no blank line");
}

#[test]
fn reused_message_id_is_not_a_duplicate() {
    let [first, duplicate, second] =
        [1, 1, 2].map(|page| message(&format!("Message-ID: <scan@example.org>\n\nscan\n{page}\n")));
    assert_eq!(first.dedup, duplicate.dedup);
    assert_ne!(first.dedup, second.dedup);
    assert_eq!(second.content.text, "scan\n2");
}

#[test]
fn mail_with_bare_carriage_returns_is_parsed() {
    let raw = b"From: Anna <anna@a.example>\rSubject: Order 4711\r\rPlease cancel.\rThanks\r\n";
    let message = parse(raw).expect("readable").message;
    assert_eq!((message.from.name.as_str(), message.from.address.as_str()), ("Anna", "anna@a.example"));
    assert_eq!((message.subject.as_str(), message.content.text.as_str()), ("Order 4711", "Please cancel.\nThanks"));
    let only_in_the_body = parse(b"From: anna@a.example\r\n\r\none\rtwo\r\n").expect("readable").message;
    assert_eq!(only_in_the_body.content.text, "one\ntwo");
}
