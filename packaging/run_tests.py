#!/usr/bin/env python3
"""Runs cargo-nextest, and ends with the tests that were skipped, flaky or failed.

The reason of an `#[ignore]` attribute is the make command that runs the test, and `--ignored-by`
selects by it. All other arguments go to `cargo nextest run`.
"""

import argparse
import os
import re
import subprocess
import sys
import tempfile
from pathlib import Path
from xml.etree import ElementTree

ROOT = Path(__file__).resolve().parent.parent
SOURCES = ("actors", "admin-tui", "cluster", "node", "tests")
IGNORED = re.compile(r'#\[ignore = "([^";]*)[^"]*"\]\s*(?:async )?fn (\w+)')


def ignored_tests(only: str) -> dict[str, list[str]]:
    """The functions of ignored tests by make command, if their path or name contains `only`."""
    tests: dict[str, list[str]] = {}
    for file in sorted(file for name in SOURCES for file in (ROOT / name).rglob("*.rs")):
        module = "::".join(file.relative_to(ROOT).with_suffix("").parts)
        for command, function in IGNORED.findall(file.read_text(encoding="utf-8")):
            if only in f"{module}::{function}":
                tests.setdefault(command, []).append(function)
    return tests


def summary(junit: Path, skips: Path) -> list[str]:
    """One line for each test that did not simply pass, then the totals."""
    skipped = {line.split()[1].rstrip(":"): line for line in skips.read_text().splitlines()}
    lines: dict[str, list[str]] = {"skipped": [], "flaky": [], "failed": []}
    passed = 0
    for case in ElementTree.parse(junit).iter("testcase"):
        name, results = case.attrib["name"], {child.tag for child in case}
        skip = skipped.pop(name, None)
        if results & {"failure", "error"}:
            lines["failed"].append(f"FAILED {name}")
        elif results & {"flakyFailure", "flakyError"}:
            lines["flaky"].append(f"FLAKY {name}: passed only on retry")
        elif skip:
            lines["skipped"].append(skip)
        elif "skipped" not in results:
            passed += 1
    # A skip that was reported from another thread does not carry its test's name.
    lines["skipped"] += skipped.values()
    counts = ", ".join(f"{len(names)} {kind}" for kind, names in lines.items())
    named = [line for names in lines.values() for line in sorted(names)]
    return [*named, f"tests: {passed} passed, {counts}"]


def run(arguments: list[str]) -> int:
    """Runs nextest, and prints the summary. `STROWGER_TEST_SUMMARY` names a file for a copy."""
    with tempfile.TemporaryDirectory() as directory:
        junit, skips, config = (Path(directory, name) for name in ("junit", "skips", "tool.toml"))
        skips.touch()
        profile = os.environ.get("NEXTEST_PROFILE", "default")
        config.write_text(f"[profile.{profile}.junit]\npath = '{junit}'\n")
        command = ["cargo", "nextest", "run", f"--tool-config-file=summary:{config}", *arguments]
        status = subprocess.call(command, env={**os.environ, "STROWGER_SKIPPED": str(skips)})
        if junit.exists():
            text = "\n".join(summary(junit, skips))
            print(text)
            if copy := os.environ.get("STROWGER_TEST_SUMMARY"):
                with open(copy, "a", encoding="utf-8") as file:
                    print(text, file=file)
        return status


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__, allow_abbrev=False)
    parser.add_argument("--ignored-by", metavar="COMMAND", help="run the tests of a make command")
    parser.add_argument("--only", default="", metavar="WORD", help="narrow the ignored tests")
    parser.add_argument("--commands", action="store_true", help="only list their make commands")
    options, arguments = parser.parse_known_args()
    if options.commands:
        print(*ignored_tests(options.only), sep="\n")
        return 0
    if options.ignored_by:
        functions = ignored_tests(options.only).get(options.ignored_by)
        if not functions:
            parser.error(f"no test of `{options.ignored_by}` matches {options.only!r}")
        arguments += ["--run-ignored=only", "-E", f"test(/(^|::)({'|'.join(functions)})$/)"]
        os.environ["NEXTEST_PROFILE"] = "long"
    return run(arguments)


if __name__ == "__main__":
    sys.exit(main())
