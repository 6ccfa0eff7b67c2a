//! Erasure deletes only the data subject's own data.

use strowger_model::crm::Profile;
use strowger_model::crm::ownership::own_emails;
use strowger_model::site::ClientSpec;

use super::*;
use crate::crm::customers::{LEE, profile, put};
use crate::crm::erasure::{assert_not_mentioned, erase_as_previewed};

const ANNA: &str = "anna@example.org";
const DEALER: &str = "dealer@example.org";

fn customer(id: &str, fields: &[(&str, &str)]) -> Profile {
    let fields = fields.iter().map(|&(name, value)| (name.to_owned(), value.to_owned())).collect();
    Profile { fields, ..profile(id, &[]) }
}

fn exists(world: &World, id: InteractionId) -> bool {
    read::conversation(&world.replica.rows, id).is_some()
}

#[test]
fn field_name_determines_address_ownership() {
    let is_own = |name: &str| !own_emails(&customer("C-1", &[(name, ANNA)])).is_empty();
    assert!(
        ["email", "E-Mail", "email_2", "WorkEmail", "home_mail", "private_email", "电子邮箱"].into_iter().all(is_own)
    );
    assert!(!["dealer_email", "email_spouse", "referrer", "经销商邮箱"].into_iter().any(is_own));
}

#[test]
fn third_party_mail_is_only_unlinked() {
    for is_closed in [false, true] {
        let mut world = staffed_world(&[]);
        put(&mut world, customer("C-1", &[("email", ANNA), ("dealer_email", DEALER)]));
        let [annas, dealers] = [ANNA, DEALER].map(|from| receive_customer_message(&mut world, EMAIL, from));
        assert_eq!(row(&world, dealers).customer, Some("C-1".into()));
        if is_closed {
            act(&mut world, dealers, "", close());
        }
        erase_as_previewed(&mut world, "C-1");
        assert_eq!([annas, dealers].map(|id| exists(&world, id)), [false, true]);
        assert_not_mentioned(&world, &[b"C-1", ANNA.as_bytes()]);
    }
}

#[test]
fn shared_address_is_erased_with_its_last_customer() {
    let mut world = staffed_world(&[]);
    for id in ["C-1", "C-2"] {
        put(&mut world, customer(id, &[("email", ANNA)]));
    }
    let mail = receive_customer_message(&mut world, EMAIL, ANNA);
    erase_as_previewed(&mut world, "C-1");
    assert!(exists(&world, mail));
    erase_as_previewed(&mut world, "C-2");
    assert!(!exists(&world, mail));
}

#[test]
fn another_clients_rows_are_untouched() {
    let (mut world, mut site) = (staffed_world(&[]), with_accounts(site()));
    let beta =
        ClientSpec { queues: ["support".into()].into(), numbers: ["4008".to_owned()].into(), ..ClientSpec::default() };
    site.clients.extend([("acme".into(), ClientSpec::default()), ("beta".into(), beta)]);
    configure(&mut world, site);
    let mut anna = customer("C-1", &[("email", ANNA)]);
    (anna.client, anna.numbers) = (Some("acme".into()), vec![LEE.parse().expect("a number")]);
    put(&mut world, anna);
    let ids = [receive_customer_message(&mut world, EMAIL, ANNA), receive_customer_message(&mut world, SMS, LEE)];
    act(&mut world, ids[1], "", close());
    let call = world.call(LEE, "4008");
    world.advance(10_000);
    world.caller_hangs_up(call);
    let stored = |world: &World| {
        (
            ids.map(|id| row(world, id)),
            world.cdr(call),
            world.state(|state| (state.abandoned_callers.len(), state.saved_positions.len())),
        )
    };
    let before = stored(&world);
    erase_as_previewed(&mut world, "C-1");
    assert_eq!(stored(&world), before);
}
