#!/usr/bin/env python3
"""Runs the release checks that have not passed on the current sources, and prints a table.

The arguments select checks by name. Results are kept in packaging/release-checks.json, so a run
resumes after an interruption, and also on another machine once that file is committed.
"""

import hashlib
import json
import os
import subprocess
import sys
import tempfile
import time
from pathlib import Path
from typing import NotRequired, TypedDict

RESULTS = Path("packaging/release-checks.json")
# A pass is evidence about the product, so changing tests or documentation, or sealing a release,
# repeats no check. `make test` covers the manual's examples and the sealed files.
IGNORED = (
    "*.md",
    ".config/nextest.toml",
    "docs/images",
    "tests",
    "*/tests/*",
    "packaging/dev",
    "packaging/releases.toml",
    RESULTS,
)
# Hashed without the version's `-dev`.
VERSIONED = ("Cargo.toml", "Cargo.lock")
# These parts run no daemon, and depend only on STATE_MACHINE.
SIMULATED_PARTS = ("core", "sim", "sim-bugs")
STATE_MACHINE = ("actors", "cluster", "rust-toolchain.toml", *VERSIONED)
DEBUG_PARTS = ("crates", "scenarios", "failover", "providers", "browser", "interop")
# Those without a release build come first, so that their failures show early.
CHECKS: dict[str, str] = {
    "licenses": "check PART=licenses",
    **{part: f"test-long PART={part}" for part in (*DEBUG_PARTS, *SIMULATED_PARTS, "load")},
    "chaos": "chaos",
    "soak": "test-long PART=soak MINUTES=30",
    **{f"upgrade-{commit}": f"upgrade FROM={commit}" for commit in ("f97a28fe", "e448b38f")},
}
# Variables that would shrink a check, or reach it from the calling make.
OVERRIDES = ("MAKEFLAGS", "MFLAGS", "PART", "ONLY", "SEED", "SEEDS", "FAULTS", "MINUTES")


class Result(TypedDict):
    """The last run of a check."""

    sources: str
    passed: bool
    minutes: int
    failed_tests: NotRequired[list[str]]


def git(check: str, *arguments: str) -> bytes:
    """Runs git on the files that a check depends on."""
    paths = STATE_MACHINE if check in SIMULATED_PARTS else (".",)
    return subprocess.check_output(
        ["git", *arguments, "--", *paths, *(f":!{path}" for path in IGNORED)]
    )


def sources(check: str) -> str:
    """A hash of the committed sources that a check depends on."""
    if changes := git(check, "status", "--porcelain"):
        sys.exit(f"release checks: commit these changes first:\n{changes.decode()}")
    digest = hashlib.sha256()
    for entry in git(check, "ls-files", "--stage").splitlines():
        name = entry.partition(b"\t")[2].decode()
        is_versioned = name in VERSIONED
        digest.update(Path(name).read_bytes().replace(b'-dev"', b'"') if is_versioned else entry)
    return digest.hexdigest()[:16]


def load() -> dict[str, Result]:
    """The recorded results."""
    results: dict[str, Result] = json.loads(RESULTS.read_text()) if RESULTS.exists() else {}
    return results


def status(result: Result | None, current: str) -> str:
    """The state of a check on the current sources."""
    if result is None:
        return "not run"
    if result["sources"] != current:
        return "outdated"
    return "passed" if result["passed"] else "FAILED"


def run(check: str, current: str) -> Result:
    """Runs a check. The result names the failed tests, because the output stays on this machine."""
    environment = {name: value for name, value in os.environ.items() if name not in OVERRIDES}
    started = time.monotonic()
    with tempfile.NamedTemporaryFile("r", encoding="utf-8") as summary:
        environment["STROWGER_TEST_SUMMARY"] = summary.name
        command = ["make", *CHECKS[check].split()]
        code = subprocess.run(command, env=environment, check=False).returncode
        failed = [line.split()[1] for line in summary if line.startswith("FAILED ")]
    minutes = round((time.monotonic() - started) / 60)
    result = Result(sources=current, passed=code == 0, minutes=minutes)
    if failed:
        result["failed_tests"] = failed
    return result


def main(selected: list[str]) -> int:
    """Returns 0 if the selected checks have passed."""
    if unknown := [name for name in selected if name not in CHECKS]:
        sys.exit(f"release checks: no check is named {unknown[0]}; use {' '.join(CHECKS)}")
    current = {name: sources(name) for name in CHECKS}
    results = load()
    for name in selected:
        if status(results.get(name), current[name]) == "passed":
            continue
        print(f"release checks: make {CHECKS[name]}", flush=True)
        outcome = run(name, current[name])
        if sources(name) != current[name]:
            sys.exit(f"release checks: the sources changed during {name}; run it again")
        # Another run may have recorded other checks meanwhile.
        results = load() | {name: outcome}
        partial = RESULTS.with_suffix(".part")
        partial.write_text(json.dumps(results, indent=2, sort_keys=True) + "\n")
        partial.replace(RESULTS)
    print(f"\n{'CHECK':18}{'RESULT':10}{'MINUTES':>7}  COMMAND")
    for name, command in CHECKS.items():
        result = results.get(name)
        minutes = result["minutes"] if result else "-"
        print(f"{name:18}{status(result, current[name]):10}{minutes:>7}  make {command}")
        for test in result.get("failed_tests", []) if result else []:
            print(f"  {test}")
    return int(any(status(results.get(name), current[name]) != "passed" for name in selected))


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:] or list(CHECKS)))
