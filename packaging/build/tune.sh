#!/usr/bin/env bash
# Builds the programs with profile-guided optimisation, into TARGET/release.
#
#   packaging/build/tune.sh TARGET
#
# The daemon is compiled twice. The first one counts which way each branch goes while it rehearses the work of an
# exchange, and the second one is compiled for those ways. Nothing is done if no source has changed since.
set -euo pipefail

[ $# -eq 1 ] || { echo "usage: packaging/build/tune.sh TARGET" >&2; exit 2; }
root=$(cd "$(dirname "${BASH_SOURCE[0]}")/../.." && pwd)
target=$(mkdir -p "$1" && cd "$1" && pwd)
profile=$target/rehearsal.profdata
# When the last build that came to its end began.
tuned=$target/tuned
cd "$root"

say() { printf 'tune: %s\n' "$*" >&2; }
cargo() { CARGO_TARGET_DIR=$target packaging/setup.sh run cargo "$@"; }

# compile OPTION ARGUMENT ...    builds with this option of the compiler
compile() {
    # Cargo does not see the option, so it would keep crates that were compiled with the other one.
    cargo clean --quiet --release -p strowger-types -p strowger-port
    TUNING=$1 RUSTC_WORKSPACE_WRAPPER=$root/packaging/build/tuned-rustc \
        cargo build --locked --release -p strowger-node -p strowger "${@:2}"
}

sources=(Cargo.toml Cargo.lock rust-toolchain.toml node actors cluster admin-tui docs packaging)
if [ -e "$tuned" ] && [ -z "$(find "${sources[@]}" -type f -newer "$tuned" ! -name benchmarks.md ! -name capacity.md -print -quit)" ]; then
    exit 0
fi
merger=$(packaging/setup.sh tuning)
counts=$(mktemp -d)
trap 'rm -rf "$counts"' EXIT
rm -f "$tuned"
touch "$tuned.begun"

say "compiling a daemon that counts (the first of two release builds)"
compile -Cprofile-generate --bin strowgerd
say "rehearsing (a minute)"
LLVM_PROFILE_FILE=$counts/%p.profraw packaging/build/rehearse.sh "$target/release/strowgerd"
# A node that was killed leaves an empty file.
find "$counts" -name '*.profraw' -size +0 -exec "$merger" merge -o "$profile" {} +
say "compiling the programs with those counts"
compile "-Cprofile-use=$profile"
mv "$tuned.begun" "$tuned"
