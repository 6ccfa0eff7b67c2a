#!/usr/bin/env bash
# Runs the parts of `make test-long` that have a matching test, and prints a summary.
#
#   packaging/dev/test-long.sh WORD PART ...
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/../.."
only=$1
shift

commands=$(packaging/dev/run_tests.py --commands --only "$only")
if [ -z "${STROWGER_TEST_SUMMARY:-}" ]; then
    STROWGER_TEST_SUMMARY=$(mktemp)
    export STROWGER_TEST_SUMMARY
    trap 'rm -f "$STROWGER_TEST_SUMMARY"' EXIT
fi

status=0
for part in "$@"; do
    # Fuzz targets are not tests.
    [ "$part" = fuzz ] || grep -qxF "make test-long PART=$part" <<<"$commands" || continue
    began=$SECONDS result=passed
    make --no-print-directory "test-long-$part" "ONLY=$only" || { status=1 result=FAILED; }
    echo "part $part: $result in $((SECONDS - began)) s, with its build" >>"$STROWGER_TEST_SUMMARY"
done
if [ ! -s "$STROWGER_TEST_SUMMARY" ]; then
    echo "test-long: no test matches ONLY='$only' in PART='$*'" >&2
    [ -z "$commands" ] || printf 'These commands have one:\n%s\n' "$commands" >&2
    exit 2
fi
echo
cat "$STROWGER_TEST_SUMMARY"
exit "$status"
