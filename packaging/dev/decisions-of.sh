#!/usr/bin/env bash
# Records what the core of another commit decides, with that commit's own simulator.
#
#   packaging/dev/decisions-of.sh COMMIT TARGET SEEDS    prints the folder of the record
#
# Built in a worktree below the target folder TARGET, together with whatever that has of its
# dependencies already. A record is kept: asked for again, it is there at once.
set -euo pipefail

root=$(cd "$(dirname "${BASH_SOURCE[0]}")/../.." && pwd)
[ $# -eq 3 ] || { echo "usage: packaging/dev/decisions-of.sh COMMIT TARGET SEEDS" >&2; exit 2; }
commit=$(git -C "$root" rev-parse --verify --quiet "$1^{commit}") \
    || { echo "decisions: $1 is no commit of this repository" >&2; exit 3; }
target=$(mkdir -p "$2" && cd "$2" && pwd)
folder=$target/decisions/$commit-$3
source=$target/decisions/source-$commit

if [ ! -d "$folder" ]; then
    git -C "$root" worktree prune
    [ -e "$source/.git" ] \
        || git -C "$root" worktree add --quiet --detach --force "$source" "$commit" >&2
    # Under its name only when it is whole.
    rm -rf "$folder.part"
    (cd "$source" && CARGO_TARGET_DIR=$target packaging/setup.sh run \
        cargo run --locked --release -p strowger-sim -- --record "$folder.part" --seeds "$3") >&2
    mv -T "$folder.part" "$folder"
    git -C "$root" worktree remove --force "$source" >&2
fi
printf '%s\n' "$folder"
