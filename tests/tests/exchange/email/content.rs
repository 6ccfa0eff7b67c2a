//! Broken, oversized and unusually encoded mail.

use serde_json::Value;
use strowger_tests::cluster::Cluster;

use super::{Provider, field, mail, messages, path, received};

const HTML: &str = r#"<html><head><title>hidden</title><base href="https://remote.invalid/">
<style type="text/css">p { background: url(https://remote.invalid/a) }</style><script>alert("<p>")</script></head>
<div onclick="alert(1)" style="background: url(//remote.invalid/b)">Markup &lt;b&gt; <img src="//remote.invalid/c" alt="logo"></div>
<iframe src="//remote.invalid/d"></iframe><svg><image href="//remote.invalid/e"/></svg><!-- comment -->
<a href=" JaVa&#115;cript:alert(1)">bad</a> <a href='https://shop.invalid/?a="b"'><b>good"#;

fn attachment(cluster: &Cluster, message: &Value) -> (String, Vec<u8>) {
    let file = &message["attachments"][0];
    let bytes = cluster.any_api().download(&path(
        message,
        &format!("/attachments/{}", field(file, "id")),
    ));
    (field(file, "name").to_owned(), bytes.expect("stored"))
}

pub fn broken_mail_blocks_nothing(cluster: &Cluster, provider: &Provider) {
    let multipart = "From: a@example.org\nContent-Type: multipart/mixed; boundary=b\n\n";
    let nested: String = (0..50)
        .map(|n| format!("Content-Type: multipart/mixed; boundary={n}\n\n--{n}\n"))
        .collect();
    let broken = [
        ("not an e-mail".to_owned(), "no valid sender"),
        (format!("{multipart}text"), "boundary does not occur"),
        (
            mail("a", "Content-Transfer-Encoding: base64\n", "???"),
            "invalid base64",
        ),
        (format!("{multipart}--b\n{nested}"), "20 levels"),
        (
            multipart.to_owned() + &"--b\n\nx\n".repeat(500),
            "200 MIME parts",
        ),
        (
            multipart.to_owned() + &"--b\nContent-Type: image/png\n\nx\n".repeat(51),
            "51 attachments",
        ),
        (
            mail("a", "", "huge") + &format!("{:76}\n", "").repeat(500_000),
            "only the header",
        ),
    ];
    for (raw, _) in &broken {
        provider.deliver(raw);
    }
    provider.deliver(mail("a", "", "after the broken ones"));
    received(cluster, "after the broken ones");
    let mut set_aside = messages(cluster);
    set_aside.retain(|message| message["status"] == "set_aside");
    assert_eq!(set_aside.len(), broken.len(), "{set_aside:?}");
    for (message, (_, reason)) in set_aside.iter().zip(&broken) {
        assert!(
            field(message, "error").contains(reason),
            "{reason}: {message}"
        );
    }
    assert_eq!(
        attachment(cluster, &set_aside[0]),
        ("original.eml".to_owned(), b"not an e-mail".to_vec())
    );
    let problems = cluster
        .any_api()
        .list("/v1/message-problems")
        .expect("a list");
    assert_eq!(
        problems
            .iter()
            .filter(|problem| problem["status"] == "set_aside")
            .count(),
        broken.len()
    );
}

pub fn bodies_are_decoded_and_sanitised(cluster: &Cluster, provider: &Provider) {
    let long = "long\n".to_owned() + &"文".repeat(100_000);
    provider.deliver(format!(
        "From: a@example.org\nContent-Type: text/html\n\n{}",
        HTML.replace('\n', "")
    ));
    provider.deliver(
        "From: a@example.org\nContent-Type: multipart/mixed; boundary=b\n\n--b\n\
         Content-Type: multipart/alternative; boundary=b2\n\n--b2\n\
         Content-Type: text/plain; charset=GB2312\nContent-Transfer-Encoding: quoted-printable\n\n=C4=E3=\n=BA=C3 1=1\n\
         --b2\nContent-Type: text/html\n\n<p>rich\n--b2--\n--b\n\
         Content-Type: text/csv; charset=gbk; name=\"=?gbk?B?xOO6ww==?=.csv\"\nContent-Transfer-Encoding: base64\n\nxOO6ww==\n",
    );
    provider.deliver(mail("a", "", &long));
    provider.deliver(mail("scanner", "", "scan\n1"));
    provider.deliver(mail("scanner", "", "scan\n2"));
    provider.deliver("From: script@example.org\nno blank line\n");
    provider.deliver("From: silent@example.org\nSubject: only a subject\n");
    provider.deliver(b"From: a@example.org\n\nViele Gr\xfc\xdfe aus M\xfcnchen");

    received(cluster, "Viele Grüße aus München");
    received(cluster, "no blank line");
    received(cluster, "scan\n2");
    assert!(
        messages(cluster)
            .iter()
            .any(|message| message["headers"]["subject"] == "only a subject")
    );
    let markup = received(cluster, "Markup");
    assert_eq!(
        markup["text"],
        "Markup <b> [image: logo]\nbad good <https://shop.invalid/?a=\"b\">"
    );
    assert_eq!(
        markup["html"],
        "<div>Markup &lt;b&gt; [image: logo]</div><a>bad</a> \
         <a href=\"https://shop.invalid/?a=&quot;b&quot;\" target=\"_blank\" rel=\"noopener noreferrer\"><b>good</b></a>"
    );
    let chinese = received(cluster, "你好 1=1");
    assert_eq!(chinese["html"], "<p>rich</p>");
    assert_eq!(
        attachment(cluster, &chinese),
        ("你好.csv".to_owned(), b"\xc4\xe3\xba\xc3".to_vec())
    );
    assert!(attachment(cluster, &received(cluster, "long")).1 == long.as_bytes());
}
