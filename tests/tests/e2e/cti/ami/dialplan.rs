//! Checks that events report the dial plan context and the ringing extension in the form that FreePBX connectors
//! expect.

use std::net::IpAddr;

use super::Phones;
use super::client::Client;

/// Two AMI clients with the same token and filter see the same calls, but only the `+freepbx` login gets FreePBX's
/// context names.
pub fn check_contexts(host: IpAddr, token: &str, phones: &Phones) {
    let [mut plain, mut freepbx] = ["crm", "crm+freepbx"].map(|user| {
        let mut client = Client::connect(host);
        client.ok(&format!("Login Username={user} Secret={token}"));
        client.ok("Filter Operation=Add Filter=!Event:.Newexten");
        client
    });
    let inbound = phones.carrier.call(phones.server, "1002");
    let caller = plain.event("DialBegin context=from-trunk")["channel"].clone();
    let status = plain.list(&format!("Status Channel={caller}"));
    assert_eq!(status[0]["connectedlinenum"], "1002");
    phones.answer(&mut plain, "1002");
    freepbx.event("Newchannel context=from-trunk exten=1002");
    inbound.hang_up();

    freepbx.ok("Originate Channel=Local/1001@from-internal Exten=0305550 Async=true ChannelId=click-1 Account=lead-17 Variable=CLICK=1");
    freepbx.event("VarSet variable=CLICK uniqueid=click-1 linkedid=click-1");
    phones.wait_for_ringing("1001").answer();
    phones.answer(&mut plain, "carrier");
    plain.event("DialBegin context=from-internal accountcode=lead-17 destlinkedid=click-1");
    for event in ["DialBegin", "DialState", "DialEnd"] {
        for headers in [
            "context=macro-dial-one destcalleridnum=1002",
            "context=macro-dial-one destcalleridnum=1001 linkedid=click-1",
            "context=macro-dialout-trunk destcalleridnum=0305550 linkedid=click-1",
        ] {
            freepbx.event(&format!("{event} {headers}"));
        }
    }
    plain.ok("Hangup Channel=click-1");
    plain.event("Hangup uniqueid=click-1");
    assert!(!format!("{:?}", plain.log).contains("macro-"));
}
