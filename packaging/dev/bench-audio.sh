#!/usr/bin/env bash
# Runs the PESQ benchmark of the media engine.
#
#   packaging/dev/bench-audio.sh [COMMIT]    adds the scores of COMMIT's engine in parentheses
set -euo pipefail

cd "$(dirname "${BASH_SOURCE[0]}")/../.."
target=$(realpath -m "${CARGO_TARGET_DIR:-target}")
python=$(packaging/setup.sh pesq)
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
programs=()

# Builds the replay example of the source tree $1.
build() {
    CARGO_TARGET_DIR=$target "$1/packaging/setup.sh" run \
        cargo build --locked --release --workspace --example replay >&2
    programs+=("$work/replay-${#programs[@]}")
    cp "$target/release/examples/replay" "${programs[-1]}"
}

build .
if [ $# -gt 0 ]; then
    # That commit's own replay example matches its media API.
    mkdir "$work/source"
    git archive "$1" | tar -xm -C "$work/source"
    # In a shared target directory, cargo would mistake one tree's crates for the other's.
    target=$target/bench-audio build "$work/source"
fi
"$python" tests/benches/audio_quality.py /usr/share/codec2/raw/hts.raw "${programs[@]}"
