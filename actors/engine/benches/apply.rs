//! Benchmarks `apply` for one queued call, from arrival to end, with few and many agents, and reports its row size.
//!
//! Rows are held in a map, so the results cover routing, encoding and hashing, but not storage. Run with `cargo bench
//! -p strowger-engine --bench apply`.

use std::time::{Duration, Instant};

use criterion::{BatchSize, Criterion, criterion_group, criterion_main};
use strowger_kit::rows::Replica;
use strowger_kit::site;
use strowger_kit::world::{World, answered, ended};
use strowger_model::acd::skill::SkillRule;
use strowger_model::call::Cause;
use strowger_model::command::codec::encode_command;
use strowger_model::command::{Command, Observation};
use strowger_model::encoding::encode_row;
use strowger_model::ids::{AgentId, CallId, Extension};
use strowger_model::ports::{EntryMeta, Proposal, RequestId};
use strowger_model::site::{ExtensionSpec, NumberSpec, QueueSpec, Strategy, Target};

/// A contact centre with this many signed-in agents. The queue has no wrap-up, so the state is the same before and
/// after a call.
fn contact_centre(agents: u32) -> World {
    let mut site = site::site();
    site.agents.clear();
    for n in 0..agents {
        let extension = (2_000 + n).to_string();
        let extension_spec =
            ExtensionSpec { contact: None, qualify_s: None, calls_out: None, ..ExtensionSpec::default() };
        site.extensions.insert(Extension::from(extension.as_str()), extension_spec);
        let spec = site::agent_spec(Some(&extension), &["sales"], true);
        site.agents.insert(AgentId::from(format!("agent{n}")), spec);
    }
    let mut world = World::with_site(site);
    world.register("1001", "desk", 7_200);
    for n in 0..agents {
        world.register(&(2_000 + n).to_string(), "desk", 7_200);
    }
    world
}

/// Commits one call from arrival to end, one log entry per step, and returns the entries.
fn call_lifecycle(world: &mut World) -> Vec<(EntryMeta, Vec<Proposal>)> {
    let from = world.log.len();
    let reply = world.invite_at(1, "1001", "4009");
    let call: CallId = world.arrived.pop().unwrap_or_else(|| panic!("{reply:?}"));
    let (near, far) = (world.caller_leg(call), world.far_leg(call));
    let steps: [Vec<Observation>; 4] =
        [vec![answered(near)], vec![answered(far)], vec![ended(near, Cause::NORMAL)], vec![ended(far, Cause::NORMAL)]];
    for observations in steps {
        world.observe(call, observations);
    }
    world.log.split_off(from)
}

fn report_row_sizes() {
    let mut world = contact_centre(5);
    world.invite_at(1, "1001", "4009");
    let call = world.arrived[0];
    println!("CallRow, offered:  {:>5} bytes, excluding checkpoints", encode_row(&world.row(call)).len());
    let (near, far) = (world.caller_leg(call), world.far_leg(call));
    world.observe(call, vec![answered(near), answered(far)]);
    println!("CallRow, bridged:  {:>5} bytes, excluding checkpoints", encode_row(&world.row(call)).len());
    world.observe(call, vec![ended(near, Cause::NORMAL), ended(far, Cause::NORMAL)]);
    println!("CdrRow:            {:>5} bytes", encode_row(&world.cdr(call)).len());
}

/// Measures the cost of an assignment with many agents and queues, while `waiting` other callers are queued and cannot
/// be served. Each round applies two log entries: an arrival that is offered immediately, and the end of that call. The
/// time must not grow with the number of unrelated callers and agents.
fn measure_assignments(agents: u32, queues: u32, waiting: u32, rounds: u32) {
    let mut site = site::site();
    let device = |n: u32| format!("sip:a{n}@127.0.0.91");
    let name = |n: u32| format!("q{}", n % queues);
    site.queues = (0..queues)
        .map(|n| {
            let mut spec = QueueSpec::basic(Strategy::LongestIdle, 15_000, 0, 0);
            // The last queue requires a skill that no agent has.
            if n + 1 == queues {
                spec.skills = SkillRule::AtLeast("none".into(), 1);
            }
            (name(n).into(), spec)
        })
        .collect();
    site.numbers = (0..queues)
        .map(|n| {
            let target = Target::Queue(name(n).into());
            let number = NumberSpec {
                target,
                public: true,
                greeting: None,
                hours: None,
                record: None,
                alerting: Default::default(),
            };
            (format!("5{n:03}"), number)
        })
        .collect();
    site.agents = (0..agents)
        .map(|n| {
            let mut spec = site::agent_spec(None, &[], true);
            spec.contact = Some(device(n));
            spec.queues = (0..10).map(|k| name(n + k).into()).collect();
            (AgentId::from(format!("a{n}")), spec)
        })
        .collect();
    let mut world = World::with_site_unchecked(site);
    let stuck = format!("5{:03}", queues - 1);
    for _ in 0..waiting {
        world.invite_at(1, "anonymous", &stuck);
    }
    let mut elapsed = [Duration::ZERO; 2];
    for n in 0..rounds {
        let to = format!("5{:03}", n % (queues - 1));
        let started = Instant::now();
        world.invite_at(1, "anonymous", &to);
        elapsed[0] += started.elapsed();
        let Some(call) = world.arrived.pop() else {
            return;
        };
        let legs: Vec<_> = world.row(call).legs.iter().map(|leg| leg.id).collect();
        assert_eq!(legs.len(), 2, "offered immediately");
        let hangups = legs.iter().map(|leg| ended(*leg, Cause::CANCELLED));
        let hangups: Vec<Observation> = hangups.collect();
        let started = Instant::now();
        world.observe(call, hangups);
        elapsed[1] += started.elapsed();
    }
    let [offered_us, ended_us] = elapsed.map(|total| total.as_secs_f64() * 1e6 / f64::from(rounds));
    println!(
        "{agents} agents x {queues} queues, {waiting} wait: arrival and offer {offered_us:.0} us, \
         end {ended_us:.0} us, {:.0} assignments/s",
        1e6 / (offered_us + ended_us),
    );
    let agent = world.state(|state| state.agents.values().next().map(encode_row));
    println!("AgentRow: {:>5} bytes", agent.map_or(0, |row| row.len()));
    if let Some(call) = world.arrived.first() {
        let bytes = encode_row(&world.row(*call)).len();
        println!("CallRow, waiting:  {bytes:>5} bytes, excluding checkpoints");
    }
}

fn bench_apply(bench: &mut Criterion) {
    report_row_sizes();
    measure_assignments(50, 5, 0, 2_000);
    measure_assignments(500, 50, 0, 2_000);
    // Scale from a tenth of the largest contact centre to its full size.
    for size in [1_000, 3_000, 10_000] {
        measure_assignments(size, 50, size, 2_000);
    }
    for agents in [5, 50] {
        let mut world = contact_centre(agents);
        let rows = world.replica.rows.clone();
        let entries = call_lifecycle(&mut world);
        bench.bench_function(&format!("queued call lifecycle, {agents} agents"), |bench| {
            let setup = || Replica::restored(&rows);
            let replay = |mut replica: Replica| {
                for (meta, batch) in &entries {
                    replica.apply(*meta, batch);
                }
                replica
            };
            bench.iter_batched(setup, replay, BatchSize::LargeInput);
        });
    }
    let tick = vec![Proposal {
        request: RequestId { node: 9, incarnation: 1, sequence: 1 },
        command: encode_command(&Command::Tick),
    }];
    let mut world = contact_centre(50);
    let mut index = world.index;
    bench.bench_function("idle tick", |bench| {
        bench.iter(|| {
            index += 1;
            let stamp_ms = world.now;
            world.replica.apply(EntryMeta { index, stamp_ms }, &tick)
        });
    });
}

criterion_group!(benches, bench_apply);
criterion_main!(benches);
