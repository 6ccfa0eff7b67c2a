//! Checks the envelope recipients that the SMTP server receives for Cc, forwards and corrected addresses.

use super::*;

const COMPLAINT: &str = "From: anna@example.org\nTo: support@example.com\nCc: ben@example.org\nSubject: Vase\n\
    Message-ID: <vase@example.org>\nContent-Type: multipart/mixed; boundary=b\n\n--b\n\nIt is broken\n--b\n\
    Content-Type: application/pdf; name=bill.pdf\n\nPDF\n--b--\n";

fn cli(cluster: &Cluster, verb: &str, first: &Value, args: &str) {
    let args: Vec<&str> =
        ["interaction", verb, field(first, "interaction")].into_iter().chain(args.split(' ')).collect();
    let (code, _, error) = cluster.command(&args);
    assert_eq!(code, 0, "{args:?}: {error}");
}

#[test]
#[ignore = "make test-long PART=scenarios"]
fn each_recipient_gets_only_their_mail_once() {
    let (cluster, provider) = Provider::start_on(Cluster::single);
    configure(&cluster, &format!("{ACCOUNT}{PASSWORD}signature = \"{{agent}}\\nShop\"\n"));
    provider.deliver(COMPLAINT);
    let first = expect_received(&cluster, "It is broken");

    cli(&cluster, "forward", &first, "1 Replace --to parts@bücher.example");
    let forward = provider.expect_sent("Replace");
    assert_eq!(forward["rcpt_to"], json!(["parts@xn--bcher-kva.example"]));
    assert_eq!([&forward["subject"], &forward["files"]["bill.pdf"]], ["Fwd: Vase", "504446"]);
    let parent = field(&forward, "message-id");
    provider.deliver(format!("From: parts@xn--bcher-kva.example\nIn-Reply-To: {parent}\n\nOur fault\n"));
    let supplier_reply = expect_received(&cluster, "Our fault");
    assert!(
        supplier_reply["interaction"] == first["interaction"] && supplier_reply["forwarded"] == true,
        "{supplier_reply}"
    );

    cli(&cluster, "reply", &first, "Sorry --reply-all --quote --cc mistyped@example.org");
    let reply = provider.expect_sent("Sorry");
    let text = field(&reply, "text").replace('\r', "");
    assert!(text.contains("-- \nShop") && text.contains("> It is broken") && !text.contains("fault"), "{text}");
    assert_eq!(expect_message(&cluster, "email", "Sorry", "failed")["undelivered"], json!(["mistyped@example.org"]));
    cli(&cluster, "readdress", &first, "4 --to cleo@example.org");
    expect_message(&cluster, "email", "Sorry", "sent");

    let parent = field(&reply, "message-id");
    provider.deliver(format!(
        "From: postmaster@example.org\nIn-Reply-To: {parent}\nContent-Type: multipart/report; boundary=b\n\n\
         --b\nContent-Type: message/delivery-status\n\nFinal-Recipient: rfc822; anna@example.org\nAction: delayed\n\n\
         Final-Recipient: rfc822; ben@example.org\nAction: failed\nStatus: 5.2.2\n--b--\n"
    ));
    expect_message(&cluster, "email", "Sorry", "failed");
    cli(&cluster, "retry", &first, "4");
    expect_message(&cluster, "email", "Sorry", "sent");
    let envelopes: Value = provider.sent().iter().skip(1).map(|message| message["rcpt_to"].clone()).collect();
    assert_eq!(envelopes, json!([["anna@example.org", "ben@example.org"], ["cleo@example.org"], ["ben@example.org"]]));
}
