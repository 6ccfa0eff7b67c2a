//! Monthly client statements, computed from CDRs.

use strowger_model::call::cdr::CdrRow;
use strowger_model::command::{Action, Command, Reply};
use strowger_model::encoding::decode_row;
use strowger_model::ids::{AgentId, ClientName, Extension, NodeId, QueueName};
use strowger_model::ports::{RowsRead, Table};
use strowger_model::site::{ClientSpec, PriceSpec, PricedUnit, RateSpec, Site};
use strowger_model::statistics::counted::CountedFact;
use strowger_model::statistics::statement::{
    BillingTerms, Statement, StatementBuilder, StatementEntry, StatementFigure, StatementRow, statement_key,
};
use strowger_model::statistics::tally::Fact;
use strowger_model::time::TimeMs;

use crate::harness::{World, site, tenant};
use crate::trunk::channels::{is_out, two_trunks};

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
    site.workplace.outcomes = vec!["order".to_string()];
    site.tariff.rates = vec![RateSpec { prefix: String::new(), per_minute: 30_000 }];
    site
}

pub fn terms(from: u64, site: &Site) -> BillingTerms {
    let rest = (site.numbering.clone(), site.tariff.clone());
    BillingTerms::new(TimeMs(from), site.clients[&acme()].clone(), rest)
}

pub fn statement(world: &World, terms: &[BillingTerms]) -> Statement {
    let mut sums = StatementBuilder::default();
    let all = world.cdrs();
    for cdr in all.iter().filter(|cdr| cdr.client == Some(acme())) {
        sums.add(cdr, BillingTerms::effective_at(terms, cdr.ended_at).expect("billing terms"));
    }
    sums.finish(terms.last().expect("billing terms"))
}

fn at_work(site: Site) -> World {
    let mut world = World::with_site(site);
    world.register("1001", "desk", 3_600);
    world.sign_in("amy");
    world
}

/// Amy talks with a caller for 61 s, takes an order, and wraps up for 10 s.
fn order(world: &mut World) -> CdrRow {
    let call = world.call("+4930555", "4008");
    world.agent_answers(call);
    world.advance(61_000);
    world.leaves(call);
    world.act(Action::Outcome { call, agent: Some(AgentId::from("amy")), outcome: "order".to_string(), note: None });
    world.advance(20_000);
    world.cdr(call)
}

#[test]
fn a_month_is_charged_by_the_prices_of_each_call() {
    let site = outsourced(site());
    let mut world = at_work(site.clone());
    let gave_up = world.call("+4930556", "4008");
    world.advance(6_000);
    world.leaves(gave_up);
    let record = order(&mut world);
    let wrapped = record.counted.iter().find(|one| one.fact == Fact::Wrapped(10_000));
    assert!(wrapped.is_some(), "{:?}", record.counted);

    let mut dearer = site.clone();
    let spec = dearer.clients.get_mut(&acme()).expect("a configured client");
    spec.prices[0].amount = 900_000;
    spec.prices[3].amount = 60_000_000;
    let changed = terms(world.now, &dearer);
    order(&mut world);
    let sums = statement(&world, &[terms(0, &site), changed]);
    let count = |figure| sums.count(figure);
    for (figure, wanted) in [
        (StatementFigure::Calls, 3),
        (StatementFigure::Offered, 3),
        (StatementFigure::Answered, 2),
        (StatementFigure::Abandoned, 1),
        (StatementFigure::Contacts, 2),
        (StatementFigure::WithoutOutcome, 0),
        (StatementFigure::Shared, 0),
    ] {
        assert_eq!(count(figure), wanted, "{}", figure.as_str());
    }
    assert_eq!(sums.service_level(), Some(667));
    assert_eq!(sums.handling_ms(), Some(71_000));
    assert_eq!(sums.outcomes["order"], 2);
    let charges = sums.charges.iter();
    let charges = charges.map(|one| (one.per.as_str(), one.price, one.units));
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
    assert_eq!((sums.total(false), sums.total(true)), (72_100_000, 1_200_000));
}

#[test]
fn calls_outside_cost_the_client_of_their_extension() {
    let mut site = outsourced(two_trunks(5));
    let phone = site.extensions.get_mut(&Extension::from("1001"));
    phone.expect("a configured extension").client = Some(acme());
    let mut world = World::with_site(site.clone());
    for extension in ["1001", "1002"] {
        let call = world.call(extension, "85550");
        let leg = world.leg(call, is_out).id;
        world.answers(call, leg);
        world.advance(61_000);
        world.leaves(call);
    }
    let sums = statement(&world, &[terms(0, &site)]);
    assert_eq!(sums.count(StatementFigure::Contacts), 1);
    let outside = sums.charges.iter();
    let mut outside = outside.filter(|one| one.per == PricedUnit::TrunkMinute);
    assert_eq!(outside.next().map(|one| (one.price, one.units)), Some((30_000, 2)));
}

#[test]
fn each_call_is_counted_once_whatever_its_queues() {
    let site = outsourced(site());
    let mut world = at_work(site.clone());
    let record = order(&mut world);
    let terms = terms(0, &site);
    let fact = |s: u64, fact| CountedFact { at: TimeMs(s * 1_000), queue: Some("support".into()), agent: None, fact };
    let answered = |wait_ms| Fact::Answered { wait_ms, in_target: true };
    let gave_up = |short| Fact::Abandoned { in_target: true, short };
    let late = ["offered", "answered", "answered_late"];
    let table: [(&[CountedFact], &[&str]); 7] = [
        (&[], &[]),
        (&[fact(0, Fact::Closed)], &["closed"]),
        (&[fact(0, Fact::Entered), fact(20, answered(20_000))], &["offered", "answered", "answered_in_target"]),
        // The waits in both queues are summed.
        (
            &[fact(0, Fact::Entered), fact(15, Fact::Overflowed), fact(15, Fact::Entered), fact(21, answered(6_000))],
            &late,
        ),
        // Abandoned after a transfer to a queue: still counts as answered.
        (
            &[fact(0, Fact::Entered), fact(21, answered(21_000)), fact(60, Fact::Entered), fact(62, gave_up(true))],
            &late,
        ),
        (&[fact(0, Fact::Entered), fact(30, gave_up(false))], &["offered", "abandoned"]),
        (
            &[fact(0, Fact::Entered), fact(3, gave_up(true))],
            &["offered", "abandoned", "abandoned_in_target", "short_abandoned"],
        ),
    ];
    for (counted, wanted) in table {
        let record = CdrRow { counted: counted.to_vec(), ..record.clone() };
        let entry = StatementEntry::from_cdr(&record, &terms);
        let always = ["calls", "contacts"];
        let figures = StatementFigure::ALL.into_iter();
        let figures = figures.filter(|one| entry.counts_toward(*one));
        let names = figures.map(StatementFigure::as_str);
        let names: Vec<&str> = names.filter(|name| !always.contains(name)).collect();
        assert_eq!(names, wanted, "{counted:?}");
    }
}

#[test]
fn the_first_statement_of_a_month_stays() {
    let mut world = World::with_site(outsourced(site()));
    let from = TimeMs(1_000);
    for node in [1, 2] {
        let row = StatementRow {
            tenant: tenant(),
            client: acme(),
            from,
            made_at: TimeMs(node),
            node: NodeId(node),
            statement: Statement::default(),
        };
        assert_eq!(world.propose(Command::Statement(row)), Reply::Done);
    }
    let key = statement_key(&tenant(), &acme(), from);
    let kept = world.copy.rows.get(Table::Statement, &key);
    let kept: StatementRow = decode_row(&kept.expect("a stored statement")).expect("a valid row");
    assert_eq!(kept.node, NodeId(1), "the second node's statement is ignored");
}
