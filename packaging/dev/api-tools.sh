#!/usr/bin/env bash
# Installs Python 3.13 with the OpenAPI tools that the tests use, and prints its bin directory.
set -euo pipefail

packages=(openapi-python-client==0.29.1 openapi-spec-validator==0.9.0 schemathesis==4.32.5 websockets==17.4)
tools=${STROWGER_CACHE:-${XDG_CACHE_HOME:-$HOME/.cache}/strowger}/tools
prefix=$tools/api-$(sha256sum <<<"${packages[*]}" | cut -c1-8)

mkdir -p "$tools"
exec 9>"$prefix.lock"
flock 9
if [ ! -e "$prefix/installed" ]; then
    rm -rf "$prefix"
    if ! "$(dirname "$0")/../build/conda.sh" "$prefix" python=3.13 pip; then
        echo "setup: conda-forge is unavailable; using the system's Python" >&2
        "$(dirname "$0")/../setup.sh" apt python3-venv >&2
        python3 -m venv --clear "$prefix"
    fi
    "$prefix/bin/python" -m pip install --quiet --no-compile "${packages[@]}" >&2
    touch "$prefix/installed"
fi
echo "$prefix/bin"
