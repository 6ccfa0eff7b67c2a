//! Agent scripts on text channels.

use super::{
    Act, CHAT, EMAIL, act, close, configure, receive_customer_message, row, staffed_world, try_act, with_accounts,
};
use crate::harness::site;

fn answers(labels: &[&str]) -> Act {
    Act::Script("order".to_owned(), labels.iter().map(ToString::to_string).collect())
}

#[test]
fn script_answers_must_be_valid_and_from_the_handling_agent() {
    let mut world = staffed_world(&["amy"]);
    let mut site = with_accounts(site());
    site.desktop.agent_scripts = [("order".to_owned(), crate::desktop::outcomes::agent_script())].into();
    configure(&mut world, site);
    let id = receive_customer_message(&mut world, CHAT, "visitor");
    act(&mut world, id, "amy", Act::Accept);
    act(&mut world, id, "amy", answers(&["known"]));
    act(&mut world, id, "amy", answers(&[]));
    assert_eq!(row(&world, id).script, None);

    act(&mut world, id, "amy", answers(&["new", "by post"]));
    assert!(try_act(&mut world, id, "bob", answers(&["known"])).is_err());
    assert!(try_act(&mut world, id, "amy", answers(&["by post"])).is_err());
    act(&mut world, id, "amy", close());
    assert!(try_act(&mut world, id, "", answers(&["known"])).is_err());
    assert_eq!(row(&world, id).script.expect("stored").text(), "order: new → by post");
}

#[test]
fn merge_into_closed_mail_keeps_queue_and_script_answers() {
    let (mut world, mut site) = (staffed_world(&["amy"]), with_accounts(site()));
    site.desktop.agent_scripts = [("order".to_owned(), crate::desktop::outcomes::agent_script())].into();
    configure(&mut world, site);
    let [source, target] = [(); 2].map(|()| receive_customer_message(&mut world, EMAIL, "ann@example.org"));
    act(&mut world, target, "", Act::ToQueue("sales".into()));
    act(&mut world, target, "", close());
    for action in [Act::Accept, answers(&["known"]), Act::Merge(target)] {
        act(&mut world, source, "amy", action);
    }
    let merged = row(&world, target);
    assert_eq!(merged.queue.as_str(), "support");
    assert_eq!(merged.script.expect("script answers").answers, ["known"]);
}
