//! Dead letters: deliveries rejected by their receiver.

use strowger_model::command::Command;
use strowger_model::operations::dead_letter::{DeadLetterChange, Delivery};
use strowger_model::site::WebhookSpec;

use crate::harness::{World, site, tenant};

#[test]
fn rejected_event_is_listed_once_until_removed() {
    let mut site = site();
    site.webhooks.insert("crm".into(), WebhookSpec::default());
    let mut world = World::with_site(site);
    let delivery =
        Delivery::Event { webhook: "crm".into(), client: None, position: (1, 0), event: world.events().remove(0) };
    let mut change = |change| -> Vec<(u64, bool)> {
        world.propose(Command::DeadLetters(change));
        world.state(|state| state.dead_letters.values().map(|row| (row.id, row.is_resending)).collect())
    };
    let rejected = DeadLetterChange::Rejected(tenant(), Box::new(delivery), "HTTP 400".to_owned());
    let id = change(rejected.clone())[0].0;
    assert_eq!(change(DeadLetterChange::Resend(vec![id])), [(id, true)]);
    assert_eq!(change(rejected), [(id, false)]);
    assert_eq!(change(DeadLetterChange::Remove(vec![id])), []);
}
