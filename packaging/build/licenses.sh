#!/usr/bin/env bash
# Writes the licenses of the libraries that the programs contain, from the sources cargo built them of.
#
#   packaging/build/licenses.sh FOLDER
#
# `libraries.txt.gz` lists the libraries, then has every text once with those it belongs to. Rust's own
# library has a file of its own, `rust-library.html.gz`. A library without a text is an error, unless
# its license is one whose text is known here.
set -euo pipefail

[ $# -eq 1 ] || { echo "usage: packaging/build/licenses.sh FOLDER" >&2; exit 2; }
out=$(cd "$1" && pwd)
cd "$(dirname "${BASH_SOURCE[0]}")/../.."
sources=${CARGO_HOME:-$HOME/.cargo}/registry/src
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT

fail() { echo "licenses: $*" >&2; exit 1; }

# C and C++ that libraries bring along, with the license under which we use it.
inside="
librocksdb-sys rocksdb/LICENSE.Apache
librocksdb-sys rocksdb/LICENSE.leveldb
lz4-sys liblz4/lib/LICENSE
opusic-sys opus/COPYING
ring third_party/fiat/LICENSE
tikv-jemalloc-sys jemalloc/COPYING"

# The text of the MIT license, for a library whose package leaves it out.
mit() {
    sed -n '/^authors = \[/,/\]/s/^ *"\(.*\)",$/Copyright (c) \1/p' "$1/Cargo.toml"
    cat <<'END'

Permission is hereby granted, free of charge, to any person obtaining a copy of this software and
associated documentation files (the "Software"), to deal in the Software without restriction,
including without limitation the rights to use, copy, modify, merge, publish, distribute,
sublicense, and/or sell copies of the Software, and to permit persons to whom the Software is
furnished to do so, subject to the following conditions:

The above copyright notice and this permission notice shall be included in all copies or
substantial portions of the Software.

THE SOFTWARE IS PROVIDED "AS IS", WITHOUT WARRANTY OF ANY KIND, EXPRESS OR IMPLIED, INCLUDING BUT
NOT LIMITED TO THE WARRANTIES OF MERCHANTABILITY, FITNESS FOR A PARTICULAR PURPOSE AND
NONINFRINGEMENT. IN NO EVENT SHALL THE AUTHORS OR COPYRIGHT HOLDERS BE LIABLE FOR ANY CLAIM, DAMAGES
OR OTHER LIABILITY, WHETHER IN AN ACTION OF CONTRACT, TORT OR OTHERWISE, ARISING FROM, OUT OF OR IN
CONNECTION WITH THE SOFTWARE OR THE USE OR OTHER DEALINGS IN THE SOFTWARE.
END
}

# Libraries that only help to build are not in the programs.
host=$(rustc -vV | sed -n 's/^host: //p')
cargo tree --locked --package strowger-node --package strowger --edges normal,no-proc-macro \
    --target "$host" --prefix none --format '{p}|{l}' >"$work/tree"
# Packages with a path are ours, and `(*)` marks a repetition.
grep -v '^$\| (/' "$work/tree" | sed 's/ (\*)$//' | sort -u >"$work/list"
[ -s "$work/list" ] || fail "cargo names no libraries"

# One line for each text: its hash, the library, the file.
shopt -s nullglob nocaseglob
while IFS='|' read -r package license; do
    library=${package/ v/-}
    folders=("$sources"/*/"$library")
    [ ${#folders[@]} -gt 0 ] || fail "the sources of $library are not in $sources"
    folder=${folders[0]}
    files=("$folder"/{license,licence,copying,copyright,notice,unlicense}*)
    while read -r name file; do
        [ "$name" != "${package%% *}" ] || files+=("$folder/$file")
    done <<<"$inside"
    if [ ${#files[@]} -eq 0 ]; then
        [[ $license == *MIT* ]] || fail "$library has no text of its license, $license"
        files=("$work/$library")
        mit "$folder" >"${files[0]}"
    fi
    for file in "${files[@]}"; do
        [ ! -f "$file" ] || printf '%s\0' "$file"
    done
done <"$work/list" | xargs -0 sha256sum | awk -v work="$work" -v sources="$sources" '
    {
        file = substr($0, 67)
        path = file
        if (index(path, work "/") == 1) {
            path = substr(path, length(work) + 2)
        } else {
            path = substr(path, length(sources) + 2)
            sub(/^[^\/]*\//, "", path)
        }
        if (!($1 in text)) { text[$1] = file; order[++count] = $1 }
        names[$1] = names[$1] "  " path "\n"
    }
    END {
        for (i = 1; i <= count; i++) {
            printf "\n%s\n%s\n", "--------", names[order[i]]
            while ((getline line < text[order[i]]) > 0) print line
            close(text[order[i]])
        }
    }' >"$work/texts"

modules=${STROWGER_NODE_MODULES:-$work/node_modules}
if [ -z "${STROWGER_NODE_MODULES:-}" ]; then
    cp node/web/vendor/package{,-lock}.json "$work"
    (cd "$work" && npm ci --omit=dev --ignore-scripts --prefer-offline --no-audit --no-fund >&2)
fi

{
    printf 'The programs contain these libraries. Their licenses follow, each text once.\n\n'
    awk -F'|' '{ printf "%-44s %s\n", $1, $2 }' "$work/list"
    cat "$work/texts"
    for library in "$modules"/*/package.json; do
        library=${library%/*}
        # It only bundles the others.
        [ "${library##*/}" != esbuild ] || continue
        files=("$library"/licen[cs]e*)
        [ ${#files[@]} -gt 0 ] || fail "$library has no text of its license"
        printf '\n%s\n%s\n\n' "--------" "  ${library##*/}, in the web pages"
        cat "${files[@]}"
    done
    printf '\n%s\n%s\n\n' "--------" "  SQLite, in libsqlite3-sys"
    echo "Its authors have dedicated SQLite to the public domain."
    printf '\n%s\n%s\n\n' "--------" "  Numbering plans, derived from libphonenumber's metadata"
    echo "Copyright The Libphonenumber Authors. Licensed under the Apache License 2.0, printed above."
} | gzip -9n >"$out/libraries.txt.gz"

rust=$(rustc --print sysroot)/share/doc/rust/COPYRIGHT-library.html
[ -f "$rust" ] || fail "this Rust has no $rust"
gzip -9nc "$rust" >"$out/rust-library.html.gz"
