//! Ten million customers on one node: lookup latency, memory and disk usage.

use std::time::{Duration, Instant};

use strowger_tests::customers;
use strowger_tests::dice::Dice;
use strowger_tests::single::{Single, timed};

use crate::crm::customers::spread;

/// Customers per import file.
const FILE_ROWS: u64 = 1_000_000;
/// Lookups per method.
const LOOKS: usize = 2_000;

/// Looks up random customers, and returns the p99 latency.
fn look(what: &str, dice: &mut Dice, all: u64, find: impl Fn(u64)) -> Duration {
    let time = |_| {
        let n = 1 + dice.roll() % all;
        let asked = Instant::now();
        find(n);
        asked.elapsed()
    };
    let mut times: Vec<Duration> = (0..LOOKS).map(time).collect();
    println!("{what}: {}", spread(&mut times));
    times[(LOOKS - 1) * 99 / 100]
}

#[test]
#[ignore = "make test-long PART=size; CUSTOMERS sets the size"]
fn ten_million_customers_are_found_at_once() {
    let wanted = std::env::var("CUSTOMERS").ok();
    let wanted: u64 = wanted.map_or(10_000_000, |text| text.parse().expect("a number"));
    let node = Single::found("country = \"86\"\narea = \"10\"\n");
    let list = node.folder().join("customers.csv");
    let (began, mut next) = (Instant::now(), 1);
    while next <= wanted {
        let part = next..(next + FILE_ROWS).min(wanted + 1);
        next = part.end;
        customers::write(&list, part, u64::MAX);
        timed(node.client(&["customer", "import"]).arg(&list));
        let seconds = began.elapsed().as_secs();
        println!("{} customers after {seconds} s", next - 1);
    }

    let api = node.daemon().api();
    let by_number = |n| {
        let number = customers::number(n);
        let found = api.list(&format!("/v1/customers?number={number}"));
        assert_eq!(found.expect("a list")[0]["id"], customers::id(n));
        let card = api.get(&format!("/v1/customers/{}", customers::id(n)));
        assert_eq!(card.expect("a response").status, 200);
    };
    let by_name = |n: u64| {
        // A name prefix that a thousand other customers share.
        let n = (n / 1_000).max(1);
        let found = api.list(&format!("/v1/customers?name=customer%20{n}"));
        let found = found.expect("a list");
        assert!(found.iter().any(|one| one["id"] == customers::id(n)), "{n}");
    };
    let mut dice = Dice::new(1);
    let card = look("by number, with the customer record", &mut dice, wanted, by_number);
    let name = look("by name prefix", &mut dice, wanted, by_name);
    let memory = |name: &str| node.daemon().memory_kib(name).unwrap_or(0) / 1_024;
    println!(
        "memory {} MiB, of which {} MiB anonymous; disk {} MiB",
        memory("VmRSS"),
        memory("RssAnon"),
        node.disk_mib().unwrap_or(0)
    );
    assert!(card <= Duration::from_millis(5), "lookup by number took {card:?}");
    assert!(name <= Duration::from_millis(50), "lookup by name took {name:?}");
}
