#!/usr/bin/env python3
"""Runs cargo-nextest, and ends with the slowest tests and those that were skipped or failed.

The reason of an `#[ignore]` attribute is the make command that runs the test, and `--ignored-by`
selects by it. All other arguments go to `cargo nextest run`.
"""

import argparse
import os
import re
import shutil
import subprocess
import sys
import tempfile
from pathlib import Path
from xml.etree import ElementTree

ROOT = Path(__file__).resolve().parents[2]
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
    """The slowest tests, those that did not pass, and the totals."""
    skipped = {line.split()[1].rstrip(":"): line for line in skips.read_text().splitlines()}
    lines: dict[str, list[str]] = {"skipped": [], "failed": []}
    passed = 0
    seconds: list[tuple[float, str]] = []
    for case in ElementTree.parse(junit).iter("testcase"):
        name, results = case.attrib["name"], {child.tag for child in case}
        seconds.append((float(case.get("time", 0)), name))
        skip = skipped.pop(name, None)
        if results & {"failure", "error"}:
            lines["failed"].append(f"FAILED {name}")
        elif skip:
            lines["skipped"].append(skip)
        elif "skipped" not in results:
            passed += 1
    # A skip that was reported from another thread does not carry its test's name.
    lines["skipped"] += skipped.values()
    counts = ", ".join(f"{len(names)} {kind}" for kind, names in lines.items())
    named = [line for names in lines.values() for line in sorted(names)]
    slowest = [f"SLOWEST {time:5.1f} s {name}" for time, name in sorted(seconds, reverse=True)[:10]]
    return [*slowest, *named, f"tests: {passed} passed, {counts}"]


def user_namespace() -> list[str]:
    """A command prefix with which a user who is not root can give each test its own network.

    Without it those tests take turns on the machine's loopback addresses.
    """
    if os.geteuid() == 0:
        return []
    prefix = ["unshare", "--map-current-user", "--keep-caps"]
    probe = subprocess.run([*prefix, "unshare", "--net", "true"], capture_output=True, check=False)
    return prefix if probe.returncode == 0 else []


def run(arguments: list[str]) -> int:
    """Runs nextest, and prints the summary.

    `STROWGER_TEST_SUMMARY` names a file for a copy, and `STROWGER_JUNIT` one for every test's time.
    """
    with tempfile.TemporaryDirectory() as directory:
        junit, skips, config = (Path(directory, name) for name in ("junit", "skips", "tool.toml"))
        skips.touch()
        profile = os.environ.get("NEXTEST_PROFILE", "default")
        config.write_text(f"[profile.{profile}.junit]\npath = '{junit}'\n")
        command = ["cargo", "nextest", "run", f"--tool-config-file=summary:{config}", *arguments]
        # Debian leaves `ip` and `nft` off an ordinary user's PATH.
        path = f"{os.environ['PATH']}:/usr/sbin"
        environment = {**os.environ, "PATH": path, "STROWGER_SKIPPED": str(skips)}
        status = subprocess.call([*user_namespace(), *command], env=environment)
        if junit.exists():
            if report := os.environ.get("STROWGER_JUNIT"):
                shutil.copy(junit, report)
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
