//! Agent scripts on text channels.

use super::{Act, CHAT, EMAIL, act, close, configure, row, staffed, try_act, with_accounts, write};
use crate::harness::site;

fn answers(labels: &[&str]) -> Act {
    Act::Script("order".to_owned(), labels.iter().map(ToString::to_string).collect())
}

#[test]
fn only_the_handling_agent_stores_a_valid_path() {
    let mut world = staffed(&["amy"]);
    let mut site = with_accounts(site());
    site.workplace.guides = [("order".to_owned(), crate::desktop::outcomes::guide())].into();
    configure(&mut world, site);
    let id = write(&mut world, CHAT, "visitor");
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
fn a_merge_into_a_closed_mail_keeps_the_queue_and_answers() {
    let (mut world, mut site) = (staffed(&["amy"]), with_accounts(site()));
    site.workplace.guides = [("order".to_owned(), crate::desktop::outcomes::guide())].into();
    configure(&mut world, site);
    let [source, target] = [(); 2].map(|()| write(&mut world, EMAIL, "ann@example.org"));
    act(&mut world, target, "", Act::ToQueue("sales".into()));
    act(&mut world, target, "", close());
    for action in [Act::Accept, answers(&["known"]), Act::Merge(target)] {
        act(&mut world, source, "amy", action);
    }
    let merged = row(&world, target);
    assert_eq!(merged.queue.as_str(), "support");
    assert_eq!(merged.script.expect("script answers").answers, ["known"]);
}
