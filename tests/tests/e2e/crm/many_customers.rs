//! Ten million customers on one node: lookup latency, memory and disk usage.

use std::time::{Duration, Instant};

use strowger_tests::customers;
use strowger_tests::rng::SeededRng;
use strowger_tests::single_node::{SingleNode, timed};

use crate::crm::customers::percentiles;

/// Customers per import file.
const FILE_ROWS: u64 = 1_000_000;
/// Lookups per method.
const LOOKUPS: usize = 2_000;

/// Looks up random customers, and returns the p99 latency.
fn lookup_p99(label: &str, rng: &mut SeededRng, total: u64, find: impl Fn(u64)) -> Duration {
    let time = |_| {
        let n = 1 + rng.next_u64() % total;
        let started = Instant::now();
        find(n);
        started.elapsed()
    };
    let mut times: Vec<Duration> = (0..LOOKUPS).map(time).collect();
    println!("{label}: {}", percentiles(&mut times));
    times[(LOOKUPS - 1) * 99 / 100]
}

#[test]
#[ignore = "make test-long PART=size; CUSTOMERS sets the size"]
fn lookups_stay_fast_with_ten_million_customers() {
    let env_total = std::env::var("CUSTOMERS").ok();
    let total: u64 = env_total.map_or(10_000_000, |text| text.parse().expect("a number"));
    let node = SingleNode::bootstrap("country = \"86\"\narea = \"10\"\n");
    let list = node.dir().join("customers.csv");
    let (started, mut next) = (Instant::now(), 1);
    while next <= total {
        let batch = next..(next + FILE_ROWS).min(total + 1);
        next = batch.end;
        customers::write(&list, batch, u64::MAX);
        timed(node.client(&["customer", "import"]).arg(&list));
        let seconds = started.elapsed().as_secs();
        println!("{} customers after {seconds} s", next - 1);
    }

    let api = node.daemon().api();
    let by_number = |n| {
        let number = customers::number(n);
        let found = api.list(&format!("/v1/customers?number={number}"));
        assert_eq!(found.expect("a list")[0]["id"], customers::id(n));
        let number_p99 = api.get(&format!("/v1/customers/{}", customers::id(n)));
        assert_eq!(number_p99.expect("a response").status, 200);
    };
    let by_name = |n: u64| {
        // A name prefix that a thousand other customers share.
        let n = (n / 1_000).max(1);
        let found = api.list(&format!("/v1/customers?name=customer%20{n}"));
        let found = found.expect("a list");
        assert!(found.iter().any(|customer| customer["id"] == customers::id(n)), "{n}");
    };
    let mut rng = SeededRng::new(1);
    let number_p99 = lookup_p99("by number, with the customer record", &mut rng, total, by_number);
    let name_p99 = lookup_p99("by name prefix", &mut rng, total, by_name);
    let memory = |name_p99: &str| node.daemon().memory_kib(name_p99).unwrap_or(0) / 1_024;
    println!(
        "memory {} MiB, of which {} MiB anonymous; disk {} MiB",
        memory("VmRSS"),
        memory("RssAnon"),
        node.disk_mib().unwrap_or(0)
    );
    assert!(number_p99 <= Duration::from_millis(5), "lookup by number took {number_p99:?}");
    assert!(name_p99 <= Duration::from_millis(50), "lookup by name took {name_p99:?}");
}
