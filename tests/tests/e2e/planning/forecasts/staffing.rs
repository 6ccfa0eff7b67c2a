//! Checks the Erlang models against reference values confirmed with pyworkforce 0.5.4.

use strowger_tests::binaries::strowger;

use super::{assert_near, run_offline, run_with_csv};

#[test]
fn erlang_models_match_the_reference_values() {
    for (channels, erlangs, blocking) in [(10, 4.46, 0.009_985), (30, 20.34, 0.010_013), (100, 84.06, 0.009_992)] {
        assert_near(
            &run_offline(&format!("staffing --erlangs {erlangs} --channels {channels}"), "")["blocking"],
            blocking,
            1e-6,
        );
    }
    for (line, wait_probability, (field, ratio), wait_ms) in [
        ("14 --erlangs 10 --aht 3:00", 0.174_132, ("service_level", 0.888_350), 7_836),
        ("50 --erlangs 48 --aht 1m", 0.694_456, ("service_level", 0.643_455), 20_834),
        ("1015 --erlangs 1000 --aht 180", 0.527_625, ("service_level", 0.900_344), 6_332),
        ("50 --erlangs 48 --aht 60s --patience 2m", 0.467_774, ("abandoned", 0.030_912), 3_709),
    ] {
        let result = run_offline(&format!("staffing --agents {line}"), "");
        assert_near(&result["wait_probability"], wait_probability, 1e-6);
        assert_near(&result[field], ratio, 1e-6);
        assert_eq!(result["mean_wait_ms"], wait_ms, "{line}");
    }
}

#[test]
fn staffing_finds_the_fewest_agents_and_channels() {
    for (options, field, count) in [
        ("--interval 30m --target 80/20", "agents", 14),
        ("--shrinkage 30%", "agents", 20),
        ("--shrinkage 0.3 --agents 20", "available_agents", 14),
        ("--max-occupancy 50%", "agents", 20),
        ("--blocking 1%", "channels", 18),
    ] {
        assert_eq!(run_offline(&format!("staffing --calls 100 --aht 180s {options}"), "")[field], count, "{options}");
    }
    let rows =
        run_offline("staffing --forecast in.csv --aht 180s", "start,calls\n2026-03-02T08:00,0\n2026-03-02T09:00,200\n");
    assert_eq!([0_usize, 1].map(|row| rows[row]["agents"].as_u64()), [Some(0), Some(14)]);
}

#[test]
fn extreme_loads_converge_to_their_limits() {
    let overload = "staffing --erlangs 5000 --agents 1000 --aht 60s";
    assert_eq!(run_offline(overload, "")["overloaded"], true);
    assert_near(&run_offline(&format!("{overload} --patience 5m"), "")["abandoned"], 0.8, 1e-6);
    let patient = run_offline("staffing --erlangs 10 --agents 14 --aht 180s --patience 24h", "");
    assert_near(&patient["service_level"], 0.888_350, 1e-3);
    for options in ["-1", "NaN", "1e8", "9 --target 100/20", "9 --shrinkage 100%", "9 --interval 30"] {
        assert_eq!(run_with_csv(strowger(), &format!("staffing --aht 3m --calls {options}"), "").0, 2, "{options}");
    }
}
