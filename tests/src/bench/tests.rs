//! The publication rules, on synthetic results.

use std::fs;
use std::path::Path;
use std::process::Command;

use tempfile::{TempDir, tempdir};

use super::conditions::{self, Build};
use super::documents::{CHART, GENERATED, HEADLINE_SECTIONS, Metrics, is_intact, publish, published};
use super::section::Section;
use super::*;
use crate::binaries::{fixture, repository, run};

fn build(commit: &str) -> Build {
    Build {
        description: format!("commit {commit}"),
        hardware: "2 cores".into(),
        binaries: String::new(),
        blockers: Vec::new(),
    }
}

fn section(name: &str) -> Section {
    Section { name: name.into(), text: format!("## {name}\n\nResult.\n"), ..Section::default() }
}

fn full_run(changed: &[(BenchMetric, f64)]) -> [Section; 1] {
    let metrics = [
        (BenchMetric::FailoverCalls, 200.0),
        (BenchMetric::KillGapP99Ms, 91.0),
        (BenchMetric::PowerLossGapP99Ms, 300.0),
        (BenchMetric::CentreComparedCalls, 50.0),
        (BenchMetric::CentreCpuRatio, 0.25),
        (BenchMetric::CentreCalls, 200.0),
        (BenchMetric::CentreCpuPercent, 0.25),
        (BenchMetric::CentreMemoryMib, 400.0),
        (BenchMetric::SaturationCallRate, 400.0),
        (BenchMetric::SaturationCpuRatio, 0.5),
        (BenchMetric::LowLoadCpuRatio, 1.5),
        (BenchMetric::SetupMs, 8.0),
        (BenchMetric::AsteriskSetupMs, 4.0),
        (BenchMetric::ScaleAgents, 3_000.0),
        (BenchMetric::ScaleMemoryMib, 600.0),
        (BenchMetric::CallDiskBytes, 4_000.0),
        (BenchMetric::CallRaftMs, 2.0),
    ];
    let mut all = section("all");
    let metrics = metrics.iter().chain(changed);
    all.results.metrics.extend(metrics.map(|(metric, value)| (format!("{metric:?}"), *value)));
    [all]
}

fn copy_documents() -> TempDir {
    let root = tempdir().expect("a directory");
    for name in GENERATED.into_iter().chain([CHART]) {
        let path = root.path().join(name);
        fs::create_dir_all(path.parent().expect("a parent")).expect("writable");
        fs::copy(repository().join(name), path).expect("writable");
    }
    root
}

fn write_file(root: &Path, name: &str) {
    let path = root.join(name);
    fs::create_dir_all(path.parent().expect("a parent")).expect("writable");
    fs::write(path, name).expect("writable");
}

fn read_documents(root: &Path) -> [String; 3] {
    GENERATED.map(|name| fs::read_to_string(root.join(name)).expect(name))
}

#[test]
fn percentiles_need_ten_samples_in_the_tail() {
    for (percent, needed) in [(50, 20), (90, 100), (99, 1_000)] {
        let samples: Vec<f64> = (1..=needed).rev().map(f64::from).collect();
        assert_eq!(percentile(&samples, percent).value(), Some(f64::from(needed - 10)));
        assert_eq!(percentile(&samples[1..], percent).value(), None);
    }
    assert_eq!(format!("{:.1}", percentile(&[], 99)), "n/a (0 samples)");
    assert_eq!(format!("{:.1}", percentile(&[1.26; 20], 50)), "1.3");
}

#[test]
fn ratio_is_suppressed_for_overloaded_peer() {
    let fixed = |busy, dropped| Load::Fixed { busy, dropped };
    for load in [fixed(0.69, false), Load::Saturation] {
        assert_eq!(ratio(1.0, 4.0, load), MetricValue::Value(0.25));
        assert_eq!(ratio(1.0, 0.0, load), MetricValue::Undefined);
        assert_eq!(ratio(1.0, percentile(&[1.0], 50), load), MetricValue::TooFewSamples(1));
    }
    for load in [fixed(0.7, false), fixed(0.1, true), fixed(f64::NAN, false)] {
        assert_eq!(ratio(1.0, 4.0, load), MetricValue::Saturated);
    }
}

#[test]
fn effect_is_significant_only_if_all_rounds_agree() {
    let without = [10.0; 5];
    assert_eq!(effect(&[11.0, 15.0, 12.0, 13.0, 11.0], &without), "1.20 (1.10–1.50)");
    assert_eq!(effect(&[6.0, 6.0, 7.0, 13.0, 6.0], &without), "within noise (0.60–1.30)");
    assert_eq!(effect(&[6.0, 6.0, 7.0, f64::NAN, 6.0], &without), "n/a (4 valid rounds)");
    assert_eq!(effect(&[6.0], &[10.0]), "n/a (1 valid rounds)");
}

#[test]
fn round_with_too_few_samples_suppresses_percentile() {
    let without = [1.0, 5.0, 2.0, 4.0, 3.0].map(|ms| vec![ms; 1_000]);
    let mut with = vec![vec![6.0; 1_000]; 5];
    assert_eq!(median_percentile(&without, 99), MetricValue::Value(3.0));
    assert_eq!(p99_effect(&with, &without), "2.00 (1.20–6.00)");
    with[4].truncate(20);
    assert_eq!(median_percentile(&with, 99), MetricValue::TooFewSamples(20));
    assert_eq!(p99_effect(&with, &without), "n/a (20 samples)");
}

#[test]
fn overrides_and_suppressed_metrics_block_publication() {
    assert_eq!(numeric_setting("AN_UNSET_VARIABLE", 7), 7);
    record(BenchMetric::SetupMs, 8.0);
    assert!(recorded().blockers.is_empty());
    assert!(setting("PATH").is_some());
    record(BenchMetric::KillGapP99Ms, percentile(&[28.0; 400], 99));
    assert_eq!(recorded().blockers.len(), 2);
    assert_eq!(recorded().metrics, [("SetupMs".to_owned(), 8.0)].into());
}

#[test]
fn section_names_its_commit_unless_it_is_unpublishable() {
    let clean = build("c0ffee00");
    let dirty = Build { blockers: vec!["uncommitted".into()], ..clean.clone() };
    let rebuilt = Build { binaries: "other".into(), ..clean.clone() };
    let [mut scaled, mut undefined] = ["gap"; 2].map(section);
    scaled.results.blockers.insert("SCALE".into());
    undefined.text.push_str("| NaN |");
    for (result, reason) in [
        (section("gap").attributed(&clean, &clean, 11.0), "not idle"),
        (scaled.attributed(&clean, &clean, 0.0), "SCALE"),
        (undefined.attributed(&clean, &clean, 0.0), "finite"),
        (section("gap").attributed(&clean, &dirty, 0.0), "uncommitted"),
        (section("gap").attributed(&dirty, &clean, 0.0), "uncommitted"),
        (section("gap").attributed(&clean, &build("other"), 0.0), "changed"),
        (section("gap").attributed(&clean, &rebuilt, 0.0), "changed"),
    ] {
        assert!(result.expect_err(reason).contains(reason));
    }
    let gap = section("gap").attributed(&clean, &clean, 2.0).expect("publishable");
    assert_eq!(
        gap.text,
        "## gap\n\n`make bench ONLY=gap`: commit c0ffee00, on 2 cores; background load 2 %.\n\nResult."
    );
    let moved = Build { hardware: "4 cores".into(), ..clean.clone() };
    assert_eq!([&clean, &build("other"), &moved].map(|build| gap.is_from(build)), [true, false, false]);
}

#[test]
fn headline_figures_change_only_once_they_are_from_one_build() {
    let root = copy_documents();
    let (root, new) = (root.path(), build("c0ffee00"));
    let (before, mut sections) = (read_documents(root), published(root).expect("readable"));
    assert!(publish(root, &[section("gap")]).is_err());
    assert_eq!(read_documents(root), before);
    for name in HEADLINE_SECTIONS {
        assert_eq!(read_documents(root)[1], before[1], "before {name}");
        let measured = sections.iter_mut().find(|section| section.name == name).expect("published");
        measured.results.metrics.entry("KillGapP99Ms".into()).and_modify(|ms| *ms = 91.0);
        *measured = measured.clone().attributed(&new, &new, 0.0).expect("publishable");
        publish(root, &sections).expect("complete");
        assert_eq!(published(root).expect("readable"), sections);
    }
    let [_, readme, _] = read_documents(root);
    assert!(readme.starts_with("# Strowger") && readme.contains("200 recorded SRTP calls | 91 ms"));
    assert!(is_intact(&readme) && !is_intact(&readme.replace("91 ms", "28 ms")));
    assert!(fs::read_to_string(root.join(CHART)).expect("a chart").contains(": memory<"));
}

#[test]
fn only_product_commits_change_the_measured_commit() {
    let root = tempdir().expect("a directory");
    let git = |arguments: &str| {
        let (code, out, error) = run(Command::new("git")
            .args(["-c", "user.name=Test", "-c", "user.email=test@example.com"])
            .args(arguments.split(' '))
            .current_dir(root.path()));
        assert_eq!(code, 0, "{error}");
        out.trim().to_owned()
    };
    let commit = |name: &str| {
        write_file(root.path(), name);
        git("add .");
        git("commit --no-gpg-sign --no-verify -m Change");
        Some(git("rev-parse HEAD"))
    };
    git("init");
    for name in ["node/main.rs", "Cargo.lock"] {
        assert_eq!(commit(name), conditions::measured_commit(root.path()));
    }
    let measured = conditions::measured_commit(root.path());
    for name in GENERATED.into_iter().chain([CHART, "docs/errors/SW0001.md", "tests/a.rs"]) {
        assert_ne!(commit(name), measured);
        assert_eq!(conditions::measured_commit(root.path()), measured, "{name}");
    }
}

#[test]
fn only_generated_documents_may_be_uncommitted() {
    let root = copy_documents();
    assert_eq!(run(Command::new("git").arg("init").arg(root.path())).0, 0);
    assert_eq!(conditions::uncommitted_changes(root.path()), None);
    write_file(root.path(), "main.rs");
    assert!(conditions::uncommitted_changes(root.path()).is_some_and(|reason| reason.contains("main.rs")));
}

#[test]
fn build_and_node_overrides_are_detected() {
    for name in ["CARGO_PROFILE_RELEASE_OPT_LEVEL", "RUSTFLAGS", "STROWGER__LISTEN__RTP", "STROWGER_BENCH_CALLS"] {
        assert!(conditions::is_override(name), "{name}");
    }
    for name in ["CARGO_TARGET_DIR", "STROWGER_BIN_DIR", "STROWGER_FROM_DIR"] {
        assert!(!conditions::is_override(name), "{name}");
    }
}

#[test]
fn io_wait_and_steal_count_as_background_load() {
    assert_eq!(conditions::busy_ms("cpu  1 2 4 9000 8 16 32 64 1 1\ncpu0 1"), 1_270.0);
}

#[test]
fn the_capacity_table_ends_at_the_lowest_limit() {
    let render = |changed: &[_]| capacity::render(&Metrics(&full_run(changed))).expect("complete");
    let text = render(&[]);
    assert!(text.contains("| 1000 | 8 | 5 | 311 | 100 | 48000 |"), "{text}");
    assert!(text.contains("250 calls/s, or 45000 agents"), "{text}");
    for (text, agents) in [
        (text, 3_000),
        (render(&[(BenchMetric::CentreCpuPercent, 1.0)]), 1_200),
        (render(&[(BenchMetric::CallRaftMs, 100.0)]), 900),
    ] {
        let last = text.lines().rfind(|line| line.starts_with('|')).expect("a table");
        assert!(last.starts_with(&format!("| {agents} |")), "{text}");
        assert!(text.contains(&format!("**{agents} agents**")), "{text}");
    }
}

#[test]
fn derived_pages_are_up_to_date() {
    let copy = copy_documents();
    let root = if std::env::var_os("STROWGER_RECORD").is_some() { repository() } else { copy.path() };
    publish(root, &published(root).expect("readable")).expect("complete");
    for name in GENERATED.into_iter().chain([CHART]) {
        let [derived, committed] = [root, repository()].map(|root| fs::read(root.join(name)).expect(name));
        assert!(derived == committed, "{name}: run `make record WHAT=docs`");
    }
}

#[test]
fn generated_text_is_not_edited_by_hand() {
    let documents = read_documents(repository());
    for (name, text) in GENERATED.iter().zip(&documents) {
        assert!(is_intact(text), "{name}: change the generator, and run `make bench`");
    }
    let page = &documents[0];
    assert!(page.starts_with("<!-- Generated by make bench. -->\n# Benchmarks\n\n<!-- make bench overwrites"));
    let (_, history) = page.split_once("-->\n\n## Large histories\n").expect("the history suite follows the block");
    assert!(!history.contains("\n## "), "every other section is generated");
}

#[test]
fn benchmarks_use_percentile_and_setting_helpers() {
    let mut paths = vec![fixture("benches/figures")];
    while let Some(path) = paths.pop() {
        if let Ok(entries) = fs::read_dir(&path) {
            paths.extend(entries.flatten().map(|entry| entry.path()));
            continue;
        }
        let source = fs::read_to_string(&path).expect("a source file");
        for (unguarded, guarded) in [("quantile(", "percentile"), ("env::var", "setting")] {
            assert!(!source.contains(unguarded), "{}: use bench::{guarded}", path.display());
        }
    }
}
