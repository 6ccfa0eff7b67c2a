#!/usr/bin/env bash
# Unpacks a package of Debian unstable, or of another release, with its libraries into STROWGER_CACHE, and
# prints the folder:
#
#   packaging/dev/unpack.sh asterisk
#   packaging/dev/unpack.sh kamailio-tls-modules bookworm
#
# Nothing is installed on this machine. Demonstrations run such programs.
set -euo pipefail

cache=${STROWGER_CACHE:-${XDG_CACHE_HOME:-${HOME:?HOME is not set}/.cache}/strowger}
package=${1:?name a package}
suite=${2:-sid}
folder=$cache/$package${2:+-$2}

say() { printf '%s: %s\n' "$package" "$*" >&2; }

mkdir -p "$cache"
exec 9>"$folder.lock"
flock 9
if [ ! -d "$folder" ]; then
    say "unpacking it and its libraries into $folder (up to 100 MB to fetch, half a minute)"
    scratch=$cache/$package-$$
    trap 'rm -rf "$scratch"' EXIT
    mkdir -p "$scratch"/{lists,archives}/partial "$scratch/unpacked"
    mirror=$(apt-get indextargets --format '$(SITE)' 'Origin: Debian' 'Label: Debian' | head -n 1)
    keys=/usr/share/keyrings/debian-archive-keyring.gpg
    printf 'deb [signed-by=%s] %s %s main\n' \
        "$keys" "${mirror:-http://deb.debian.org/debian}" "$suite" >"$scratch/sources.list"
    # As if no package were installed, so that every library comes along.
    touch "$scratch/status"
    apt=(apt-get -q -y -o "Dir::Etc::SourceList=$scratch/sources.list" -o Dir::Etc::SourceParts=/dev/null
        -o "Dir::State::Lists=$scratch/lists" -o "Dir::State::Status=$scratch/status"
        -o "Dir::Cache=$scratch" -o Acquire::Languages=none)
    if ! { "${apt[@]}" update && "${apt[@]}" install --no-install-recommends --download-only "$package"; } \
        >"$folder.log" 2>&1; then
        say "apt could not fetch it; see $folder.log"
        exit 1
    fi
    for archive in "$scratch"/archives/*.deb; do
        dpkg-deb -x "$archive" "$scratch/unpacked"
    done
    # Older releases have libraries in two places.
    if [ -d "$scratch/unpacked/lib" ] && [ ! -L "$scratch/unpacked/lib" ]; then
        cp -a "$scratch/unpacked/lib/." "$scratch/unpacked/usr/lib/"
    fi
    rm -rf "$scratch"/unpacked/usr/share/{doc,locale,man}
    mv -T "$scratch/unpacked" "$folder"
fi
printf '%s\n' "$folder"
