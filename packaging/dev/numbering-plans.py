#!/usr/bin/env python3
"""Generates node/voice/dialplan/src/phone/metadata.rs from libphonenumber's metadata.

Needs the `phonenumbers` package, in the version that packaging/dev/lint/requirements.txt pins.
The metadata is copyright The Libphonenumber Authors, under the Apache License 2.0.
"""

import json
import re
from collections.abc import Iterable, Iterator
from pathlib import Path

import phonenumbers
from phonenumbers import PhoneMetadata

OUTPUT = Path(__file__).resolve().parents[2] / "node/voice/dialplan/src/phone/metadata.rs"
DIGITS = "0123456789"
SUBSCRIBER = ("fixed_line", "mobile")
SERVICE = ("toll_free", "shared_cost", "personal_number", "voip", "pager", "uan", "voicemail")
# Shorter prefixes would bar unallocated ranges that may become ordinary ones.
PREMIUM_DIGITS_MIN = 3
# Longer prefixes would bloat the stored site for a handful of numbers.
PREMIUM_DIGITS_MAX = 6
# Mexican mobile numbers are still widely written with the retired 1 after the country code.
TRUNK_PREFIXES = {52: "1"}

# Numbers of one length: the digits allowed at each position.
Range = tuple[str, ...]


def expand(tokens: list[str]) -> set[Range]:
    """Consumes a pattern up to the end of the current group, and returns what it matches."""
    alternatives: set[Range] = set()
    sequence: set[Range] = {()}
    while tokens and (token := tokens.pop(0)) != ")":
        if token == "|":
            alternatives |= sequence
            sequence = {()}
            continue
        atom = expand(tokens) if token == "(?:" else {("".join(re.findall(token, DIGITS)),)}
        counts = [1]
        if tokens and tokens[0][0] in "?{":
            counts = [int(count) for count in re.findall(r"\d+", tokens.pop(0))] or [0, 1]
        for count in range(counts[-1]):
            longer = {head + tail for head in sequence for tail in atom}
            sequence = longer if count < counts[0] else sequence | longer
    return alternatives | sequence


def ranges(regions: list[PhoneMetadata], kinds: Iterable[str]) -> set[Range]:
    """The national numbers of these types."""
    found: set[Range] = set()
    for description in (getattr(region, kind) for kind in kinds for region in regions):
        if description and (pattern := description.national_number_pattern):
            tokens = re.findall(r"\(\?:|\\d|\[[\d-]+]|\{\d+(?:,\d+)?}|[\d|)?]", pattern)
            if "".join(tokens) != pattern:
                raise ValueError(f"unsupported syntax in {pattern}")
            found |= {span for span in expand(tokens) if len(span) in description.possible_length}
    return found


def after(numbers: set[Range], digit: str) -> set[Range]:
    """The remainders of the numbers that start with a digit."""
    return {span[1:] for span in numbers if span and digit in span[0]}


def premium_rules(premium: set[Range], ordinary: set[Range], prefix: str) -> list[tuple[str, int]]:
    """Prefixes that match no ordinary number, each with a maximum length (0 for any)."""
    if not premium or len(prefix) > PREMIUM_DIGITS_MAX:
        return []
    if len(prefix) >= PREMIUM_DIGITS_MIN:
        if not ordinary:
            return [(prefix, 0)]
        shortest = min(map(len, ordinary))
        if max(map(len, premium)) < shortest:
            return [(prefix, len(prefix) + shortest - 1)]
    rules = [
        rule
        for digit in DIGITS
        for rule in premium_rules(after(premium, digit), after(ordinary, digit), prefix + digit)
    ]
    if rules and rules == [(prefix + digit, rules[0][1]) for digit in DIGITS]:
        return [(prefix, rules[0][1])]
    return rules


def common_prefixes(numbers: set[Range], prefix: str) -> Iterator[str]:
    """The longest common prefix of the numbers under each first digit."""
    digits = [digit for digit in DIGITS if after(numbers, digit)]
    if prefix and len(digits) != 1:
        yield prefix
        return
    for digit in digits:
        yield from common_prefixes(after(numbers, digit), prefix + digit)


def plan(code: int, regions: list[PhoneMetadata]) -> str:
    """The table row of a country code. Its main region comes first."""
    subscribers, services = ranges(regions, SUBSCRIBER), ranges(regions, SERVICE)
    premium = ranges(regions, ["premium_rate"])
    starts: dict[int, int] = {}
    for span in subscribers:
        bits = sum(1 << int(first + second) for first in span[0] for second in span[1])
        starts[len(span)] = starts.get(len(span), 0) | bits
    special = {span for span in services | premium if len(span) not in starts or "0" in span[0]}
    prefixes = [
        f'("{prefix}", {length})'
        for length in sorted(set(map(len, special)))
        for prefix in common_prefixes({span for span in special if len(span) == length}, "")
    ]
    examples = [kind.example_number for kind in (regions[0].fixed_line, regions[0].mobile) if kind]
    rules = premium_rules(premium, subscribers | services, "")
    fields = {
        "code": code,
        "trunk_prefix": json.dumps(TRUNK_PREFIXES.get(code, regions[0].national_prefix or "")),
        "typical_length": min((len(example) for example in examples if example), default=0),
        "subscribers": array(f"({length}, {bits:#x})" for length, bits in sorted(starts.items())),
        "services": array(prefixes),
        "premium": array(f'("{prefix}", {longest})' for prefix, longest in rules),
    }
    return "    Plan { " + ", ".join(f"{key}: {value}" for key, value in fields.items()) + " },\n"


def array(items: Iterable[str]) -> str:
    """A Rust slice literal."""
    return f"&[{', '.join(items)}]"


def main() -> None:
    """Writes the table."""
    rows = []
    for code, names in sorted(phonenumbers.COUNTRY_CODE_TO_REGION_CODE.items()):
        regions = [PhoneMetadata.metadata_for_region_or_calling_code(code, name) for name in names]
        rows.append(plan(code, [region for region in regions if region]))
    OUTPUT.write_text(
        "//! Numbering plans by country code. Generated by `packaging/dev/numbering-plans.py`;"
        " do not edit.\n//!\n"
        f"//! Derived from the metadata of libphonenumber {phonenumbers.__version__},\n"
        "//! copyright The Libphonenumber Authors, under the Apache License 2.0.\n\n"
        "use super::plan::Plan;\n\n"
        f"#[rustfmt::skip]\npub(super) static PLANS: &[Plan] = &[\n{''.join(rows)}];\n"
    )


if __name__ == "__main__":
    main()
