#!/usr/bin/env bash
# Installs packages from conda-forge into a new environment, with micromamba or conda.
#
#   packaging/build/conda.sh PREFIX SPEC ...
#
# Exits with 3 if neither is on the PATH. The installer's output goes to PREFIX.log.
set -euo pipefail

[ $# -ge 2 ] || { echo "usage: packaging/build/conda.sh PREFIX SPEC ..." >&2; exit 2; }
prefix=$1
shift
installer=$(command -v micromamba || command -v conda) || exit 3

echo "setup: installing $* from conda-forge into $prefix" >&2
mkdir -p "$(dirname "$prefix")"
if ! "$installer" create --yes --quiet --prefix "$prefix" --override-channels \
    --channel conda-forge "$@" </dev/null >"$prefix.log" 2>&1; then
    echo "setup: $installer failed; see $prefix.log" >&2
    exit 1
fi
