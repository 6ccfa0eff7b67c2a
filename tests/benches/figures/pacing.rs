//! Simulates predictive pacing on virtual time. Measures agent occupancy, and whether the abandon rate stays within its
//! limit when faults are injected. With `SCALE=10`, each occupancy run covers a whole abandon-rate period of thirty
//! shifts.

use std::fmt::Write as _;

use strowger_kit::dialer::Simulation;
use strowger_tests::bench::scale_factor;

const LIMIT_PERCENT: u32 = 3;
/// Team sizes, each with the occupancy of the best fixed dial ratio for that size.
const TEAMS: [(u32, f64); 4] = [(5, 74.0), (10, 80.9), (20, 85.2), (50, 90.8)];

pub fn measure(text: &mut String) {
    let scale = scale_factor();
    let (hours, seeds) = ((24.0 * scale).ceil() as u64, (200.0 * scale.min(1.0)).ceil() as u64);
    let disturbed = std::thread::spawn(move || measure_with_faults(seeds));
    let _ = writeln!(
        text,
        "## Predictive pacing\n\nThe real pacing and `apply` run on virtual time, for the first {hours} hours of a \
        30-day period with a limit of {LIMIT_PERCENT} %. 30 % of the calls are answered after 5 to 20 s, and the rest \
        time out at 25 s. Talk time is lognormal with mean and standard deviation 120 s, and wrap-up takes 15 s. \
        Occupancy is talk plus wrap-up, and includes the progressive start and the redials of abandoned calls.\n\n\
        The fixed-ratio column is a constant reference, not measured by this run. It comes from a separate simulation \
        of 500 hours, which keeps a fixed number of calls ringing per \
        idle agent, tuned for each team size. Progressive dialling reaches 66 % there.\n\n\
        | Agents | Occupancy | Fixed ratio | Answered | Abandoned | Peak abandon rate |\n|---|---|---|---|---|---|"
    );
    for (agents, baseline) in TEAMS {
        let mut simulation = Simulation::new(agents, LIMIT_PERCENT, 1);
        simulation.run(hours * 60);
        let (answered, abandoned) = simulation.calls();
        let (occupancy, peak) = (simulation.occupancy_percent(), simulation.peak_percent());
        let _ = writeln!(
            text,
            "| {agents} | {occupancy:.1} % | {baseline:.1} % | {answered} | {abandoned} | {peak:.2} % |"
        );
    }
    text.push_str(&disturbed.join().expect("the simulation completes"));
}

fn measure_with_faults(seeds: u64) -> String {
    let (mut exceeded, mut abandoned, mut peak) = (0, 0, 0f64);
    for seed in 0..seeds {
        let mut simulation = Simulation::new(20, LIMIT_PERCENT, seed);
        simulation.run_with_faults(60, seed.is_multiple_of(2));
        exceeded += u32::from(simulation.peak_percent() > f64::from(LIMIT_PERCENT));
        abandoned += simulation.calls().1;
        peak = peak.max(simulation.peak_percent());
    }
    format!(
        "\nThe limit was exceeded in {exceeded} of {seeds} disturbed runs, with {abandoned} abandoned calls and a peak \
        rate of {peak:.2} %. Each run has 20 agents and lasts an hour across the end of a period. Every minute, the \
        answer rate may jump to 100 % or 5 %, all agents may go Not ready, sign out or answer late, inbound calls may \
        arrive, or a node may fail. In half of the runs the pacer also asks for unlimited calls.\n\n"
    )
}
