//! Monthly client statements, computed from CDRs.

use strowger_model::call::cdr::CdrRow;
use strowger_model::command::{Action, Command, Reply};
use strowger_model::encoding::decode_row;
use strowger_model::ids::{AgentId, ClientName, Extension, NodeId, QueueName};
use strowger_model::ports::{RowsRead, Table};
use strowger_model::site::{ClientSpec, PriceSpec, PricedUnit, RateSpec, Site};
use strowger_model::statistics::counted_event::CountedEvent;
use strowger_model::statistics::counters::StatsEvent;
use strowger_model::statistics::statement::{
    BillingTerms, Statement, StatementBuilder, StatementEntry, StatementRow, StatementStat, statement_key,
};
use strowger_model::time::TimeMs;

use crate::harness::{World, site, tenant};
use crate::trunk::channels::{is_trunk_leg, two_trunks};

fn acme() -> ClientName {
    ClientName::from("acme")
}

/// Acme owns the support queue and pays per call, minute, order and month. An agent minute costs the operator 0.40, and
/// a trunk minute 0.03.
pub fn outsourced(mut site: Site) -> Site {
    let price = |per, amount| PriceSpec { per, amount };
    let spec = ClientSpec {
        queues: [QueueName::from("support")].into(),
        numbers: ["4008".to_string()].into(),
        prices: vec![
            price(PricedUnit::Call, 800_000),
            price(PricedUnit::Minute, 100_000),
            price(PricedUnit::Outcome("order".to_string()), 5_000_000),
            price(PricedUnit::Month, 50_000_000),
        ],
        agent_minute: Some(400_000),
        ..ClientSpec::default()
    };
    site.clients.insert(acme(), spec);
    site.desktop.outcomes = vec!["order".to_string()];
    site.tariff.rates = vec![RateSpec { prefix: String::new(), per_minute: 30_000 }];
    site
}

pub fn terms(from: u64, site: &Site) -> BillingTerms {
    let rating = (site.numbering.clone(), site.tariff.clone());
    BillingTerms::new(TimeMs(from), site.clients[&acme()].clone(), rating)
}

pub fn statement(world: &World, terms: &[BillingTerms]) -> Statement {
    let mut builder = StatementBuilder::default();
    let cdrs = world.cdrs();
    for cdr in cdrs.iter().filter(|cdr| cdr.client == Some(acme())) {
        builder.add(cdr, BillingTerms::effective_at(terms, cdr.ended_at).expect("billing terms"));
    }
    builder.finish(terms.last().expect("billing terms"))
}

fn staffed_world(site: Site) -> World {
    let mut world = World::with_site(site);
    world.register("1001", "desk", 3_600);
    world.sign_in("amy");
    world
}

/// Amy talks with a caller for 61 s, takes an order, and wraps up for 10 s.
fn take_order(world: &mut World) -> CdrRow {
    let call = world.call("+4930555", "4008");
    world.agent_answers(call);
    world.advance(61_000);
    world.caller_hangs_up(call);
    world.act(Action::Outcome { call, agent: Some(AgentId::from("amy")), outcome: "order".to_string(), note: None });
    world.advance(20_000);
    world.cdr(call)
}

#[test]
fn each_call_is_billed_at_the_prices_then_in_effect() {
    let site = outsourced(site());
    let mut world = staffed_world(site.clone());
    let abandoned = world.call("+4930556", "4008");
    world.advance(6_000);
    world.caller_hangs_up(abandoned);
    let cdr = take_order(&mut world);
    let wrapped = cdr.counted.iter().find(|event| event.event == StatsEvent::WrapUpTime(10_000));
    assert!(wrapped.is_some(), "{:?}", cdr.counted);

    let mut repriced = site.clone();
    let spec = repriced.clients.get_mut(&acme()).expect("a configured client");
    spec.prices[0].amount = 900_000;
    spec.prices[3].amount = 60_000_000;
    let changed = terms(world.now, &repriced);
    take_order(&mut world);
    let invoice = statement(&world, &[terms(0, &site), changed]);
    let count = |stat| invoice.count(stat);
    for (stat, expected) in [
        (StatementStat::Calls, 3),
        (StatementStat::Offered, 3),
        (StatementStat::Answered, 2),
        (StatementStat::Abandoned, 1),
        (StatementStat::Contacts, 2),
        (StatementStat::WithoutOutcome, 0),
        (StatementStat::Shared, 0),
    ] {
        assert_eq!(count(stat), expected, "{}", stat.as_str());
    }
    assert_eq!(invoice.service_level(), Some(667));
    assert_eq!(invoice.handling_ms(), Some(71_000));
    assert_eq!(invoice.outcomes["order"], 2);
    let charges = invoice.charges.iter();
    let charges = charges.map(|charge| (charge.per.as_str(), charge.price, charge.units));
    let charges: Vec<_> = charges.collect();
    assert_eq!(
        charges,
        [
            ("call", 800_000, 1),
            ("call", 900_000, 1),
            // Each 61 s call rounds up to two minutes.
            ("minute", 100_000, 4),
            ("outcome", 5_000_000, 2),
            // The month's last price applies to the whole month.
            ("month", 60_000_000, 1),
            // 142 s of agent time.
            ("agent_minute", 400_000, 3),
        ]
    );
    assert_eq!((invoice.total(false), invoice.total(true)), (72_100_000, 1_200_000));
}

#[test]
fn outbound_call_costs_are_attributed_to_the_extensions_client() {
    let mut site = outsourced(two_trunks(5));
    let phone = site.extensions.get_mut(&Extension::from("1001"));
    phone.expect("a configured extension").client = Some(acme());
    let mut world = World::with_site(site.clone());
    for extension in ["1001", "1002"] {
        let call = world.call(extension, "85550");
        let leg = world.leg(call, is_trunk_leg).id;
        world.answer_leg(call, leg);
        world.advance(61_000);
        world.caller_hangs_up(call);
    }
    let invoice = statement(&world, &[terms(0, &site)]);
    assert_eq!(invoice.count(StatementStat::Contacts), 1);
    let trunk_charges = invoice.charges.iter();
    let mut trunk_charges = trunk_charges.filter(|charge| charge.per == PricedUnit::TrunkMinute);
    assert_eq!(trunk_charges.next().map(|charge| (charge.price, charge.units)), Some((30_000, 2)));
}

#[test]
fn call_through_several_queues_is_counted_once() {
    let site = outsourced(site());
    let mut world = staffed_world(site.clone());
    let cdr = take_order(&mut world);
    let terms = terms(0, &site);
    let event =
        |s: u64, event| CountedEvent { at: TimeMs(s * 1_000), queue: Some("support".into()), agent: None, event };
    let answered = |wait_ms| StatsEvent::Answered { wait_ms, in_target: true };
    let abandoned = |short| StatsEvent::Abandoned { in_target: true, short };
    let late = ["offered", "answered", "answered_late"];
    let table: [(&[CountedEvent], &[&str]); 7] = [
        (&[], &[]),
        (&[event(0, StatsEvent::AfterHours)], &["closed"]),
        (&[event(0, StatsEvent::Entered), event(20, answered(20_000))], &["offered", "answered", "answered_in_target"]),
        // The waits in both queues are summed.
        (
            &[
                event(0, StatsEvent::Entered),
                event(15, StatsEvent::Overflowed),
                event(15, StatsEvent::Entered),
                event(21, answered(6_000)),
            ],
            &late,
        ),
        // Abandoned after a transfer to a queue: still counts as answered.
        (
            &[
                event(0, StatsEvent::Entered),
                event(21, answered(21_000)),
                event(60, StatsEvent::Entered),
                event(62, abandoned(true)),
            ],
            &late,
        ),
        (&[event(0, StatsEvent::Entered), event(30, abandoned(false))], &["offered", "abandoned"]),
        (
            &[event(0, StatsEvent::Entered), event(3, abandoned(true))],
            &["offered", "abandoned", "abandoned_in_target", "short_abandoned"],
        ),
    ];
    for (counted, expected) in table {
        let cdr = CdrRow { counted: counted.to_vec(), ..cdr.clone() };
        let entry = StatementEntry::from_cdr(&cdr, &terms);
        let always = ["calls", "contacts"];
        let stats = StatementStat::ALL.into_iter();
        let stats = stats.filter(|stat| entry.counts_toward(*stat));
        let names = stats.map(StatementStat::as_str);
        let names: Vec<&str> = names.filter(|name| !always.contains(name)).collect();
        assert_eq!(names, expected, "{counted:?}");
    }
}

#[test]
fn first_statement_for_a_month_wins() {
    let mut world = World::with_site(outsourced(site()));
    let from = TimeMs(1_000);
    for node in [1, 2] {
        let row = StatementRow {
            tenant: tenant(),
            client: acme(),
            from,
            created_at: TimeMs(node),
            node: NodeId(node),
            statement: Statement::default(),
        };
        assert_eq!(world.propose(Command::Statement(row)), Reply::Done);
    }
    let key = statement_key(&tenant(), &acme(), from);
    let stored = world.replica.rows.get(Table::Statement, &key);
    let stored: StatementRow = decode_row(&stored.expect("a stored statement")).expect("a valid row");
    assert_eq!(stored.node, NodeId(1), "the second node's statement is ignored");
}
