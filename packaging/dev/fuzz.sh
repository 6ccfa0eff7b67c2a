#!/usr/bin/env bash
# Builds the fuzz targets with coverage instrumentation, and runs each under libFuzzer.
#
#   packaging/dev/fuzz.sh OUT SECONDS [TARGET ...]
#
# The growing corpus stays in OUT. A failing input is saved in tests/fuzz/corpus, where `make test` replays it.
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/../.."
out=$1 seconds=$2
shift 2
[ $# -gt 0 ] || set -- tests/fuzz/corpus/*

features=libfuzzer-sys optimise=(--config profile.dev.package.strowger-fuzz.opt-level=2)
for target in "${@##*/}"; do
    case $target in
        sip | sdp | rtp | formula)
            features=libfuzzer-sys,switch
            optimise+=(--config profile.dev.package.strowger-sip.opt-level=2
                --config profile.dev.package.strowger-media.opt-level=2)
            ;;
    esac
done

flags=-Cpasses=sancov-module
for option in level=4 inline-8bit-counters pc-table trace-compares; do
    flags+=" -Cllvm-args=-sanitizer-coverage-$option"
done
# With an explicit target, build scripts and procedural macros are not instrumented.
host=$(rustc --print host-tuple)
RUSTFLAGS=$flags cargo build --locked -p strowger-fuzz --no-default-features --features "$features" \
    --target "$host" --target-dir "$out" "${optimise[@]}"

status=0
for target in "${@##*/}"; do
    mkdir -p "$out/corpus/$target"
    FUZZ_TARGET=$target "$out/$host/debug/fuzz" -max_total_time="$seconds" -max_len=2048 -timeout=20 \
        -artifact_prefix="tests/fuzz/corpus/$target/" "$out/corpus/$target" "tests/fuzz/corpus/$target" \
        || status=1
done
exit "$status"
