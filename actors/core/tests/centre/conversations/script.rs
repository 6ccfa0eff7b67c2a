//! Agent scripts on text channels.

use super::{Act, CHAT, act, close, configure, row, staffed, try_act, with_accounts, write};
use crate::harness::site;

fn answers(labels: &[&str]) -> Act {
    Act::Script(
        "order".to_owned(),
        labels.iter().map(ToString::to_string).collect(),
    )
}

#[test]
fn only_the_handling_agent_stores_a_valid_path() {
    let mut world = staffed(&["amy"]);
    let mut site = with_accounts(site());
    site.workplace.guides = [("order".to_owned(), crate::outcomes::guide())].into();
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
    assert_eq!(
        row(&world, id).script.expect("stored").text(),
        "order: new → by post"
    );
}
