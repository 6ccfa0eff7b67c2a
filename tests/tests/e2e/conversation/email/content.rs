//! Follows malformed, oversized and 8-bit mail from the IMAP mailbox to the API. The parser itself is tested in
//! `strowger-channels`.

use serde_json::Value;
use strowger_tests::cluster::Cluster;

use super::{Provider, expect_received, field, mail, messages, path};

fn attachment(cluster: &Cluster, message: &Value) -> (String, Vec<u8>) {
    let file = &message["attachments"][0];
    let bytes = cluster.any_api().download(&path(message, &format!("/attachments/{}", field(file, "id"))));
    (field(file, "name").to_owned(), bytes.expect("stored"))
}

pub fn malformed_mail_does_not_block_later_mail(cluster: &Cluster, provider: &Provider) {
    provider.deliver("not an e-mail");
    provider.deliver(mail("a", "", "huge") + &format!("{:76}\n", "").repeat(500_000));
    let huge = expect_received(cluster, "huge");
    assert!(huge["notices"].to_string().contains("exceeds 36 MiB") && huge["original"].is_null(), "{huge}");
    let mut quarantined = messages(cluster);
    quarantined.retain(|message| message["status"] == "set_aside");
    assert!(field(&quarantined[0], "error").contains("no valid sender"));
    assert_eq!(attachment(cluster, &quarantined[0]), ("original.eml".to_owned(), b"not an e-mail".to_vec()));
    let problems = cluster.any_api().list("/v1/message-problems").expect("a list");
    assert_eq!(problems.iter().filter(|problem| problem["status"] == "set_aside").count(), 1);
}

pub fn images_and_originals_are_served(cluster: &Cluster, provider: &Provider) {
    let html = "pasted\n<img src='data:image/gif;base64,R0lGODlh'><blockquote>earlier</blockquote>";
    let raw = mail("a", "Content-Type: text/html\n", html).replace('\n', "\r\n");
    provider.deliver(&raw);
    let (message, api) = (expect_received(cluster, "pasted"), cluster.any_api());
    assert_eq!(message["new_text"], "pasted [image: attachment-1.gif]");
    assert_eq!(message["attachments"][0]["previews"], 1);
    let [image, original] = [field(&message["attachments"][0], "id"), field(&message, "original")]
        .map(|id| path(&message, &format!("/attachments/{id}")));
    assert_eq!(api.download(&format!("{image}/preview")).expect("an image"), b"GIF89a");
    assert_eq!(api.download(&original).expect("stored"), raw.as_bytes());
    assert_eq!(api.get(&format!("{original}/preview")).expect("a response").status, 404);
}

pub fn bodies_are_decoded_and_sanitised(cluster: &Cluster, provider: &Provider) {
    let long = "long\n".to_owned() + &"文".repeat(100_000);
    provider.deliver(
        "From: a@example.org\nContent-Type: multipart/mixed; boundary=b\n\n--b\n\
         Content-Type: multipart/alternative; boundary=b2\n\n--b2\n\
         Content-Type: text/plain; charset=GB2312\nContent-Transfer-Encoding: quoted-printable\n\n=C4=E3=\n=BA=C3 1=1\n\
         --b2\nContent-Type: text/html\n\n<p onclick=x>rich\n--b2--\n--b\n\
         Content-Type: text/csv; charset=gbk; name=\"=?gbk?B?xOO6ww==?=.csv\"\nContent-Transfer-Encoding: base64\n\nxOO6ww==\n",
    );
    provider.deliver(mail("a", "", &long));
    provider.deliver("From: silent@example.org\nSubject: only a subject\n");
    provider.deliver(b"From: a@example.org\n\nViele Gr\xfc\xdfe aus M\xfcnchen");

    expect_received(cluster, "Viele Grüße aus München");
    assert!(messages(cluster).iter().any(|message| message["headers"]["subject"] == "only a subject"));
    let chinese = expect_received(cluster, "你好 1=1");
    assert_eq!(chinese["html"], "<p>rich</p>");
    assert_eq!(attachment(cluster, &chinese), ("你好.csv".to_owned(), b"\xc4\xe3\xba\xc3".to_vec()));
    assert!(attachment(cluster, &expect_received(cluster, "long")).1 == long.as_bytes());
}
