#!/usr/bin/env bash
# Prints the commit that `make bench` measures: the last one that changed the product's code or build.
set -euo pipefail

git log -1 --format=%H -- . ':!tests' ':!*.md' ':!docs/images' ':!packaging/dev' ':!packaging/release-checks.json'
