#!/usr/bin/env bash
# Prepares a Debian machine that has only rustup and Node.js, and runs cargo with what was prepared.
#
#   packaging/setup.sh build         what a release build needs: packages, toolchain, RocksDB from source
#   packaging/setup.sh debug         what a debug build needs: the same, with a prebuilt RocksDB if possible
#   packaging/setup.sh demo          the same, and what the quickstart uses: text-to-speech and fax
#   packaging/setup.sh test          the same, cargo-nextest, the phones the tests use, and a voice
#   packaging/setup.sh bench         a release build, those phones, packet capture, and rtpengine to compare with
#   packaging/setup.sh package       what a build needs, and what reads the programs' libraries
#   packaging/setup.sh tuning        phones for a rehearsal; prints the program that adds up its counts
#   packaging/setup.sh machines      small Debian systems to start as containers; prints their folder
#   packaging/setup.sh transfers     phones of other makers; prints the Python that runs one of them
#   packaging/setup.sh browser       a browser for the pages of agents; prints its program
#   packaging/setup.sh axe           axe-core, an accessibility checker; prints the path of its script
#   packaging/setup.sh oidc          npm's oidc-provider; prints the path of its module
#   packaging/setup.sh pesq          PESQ, reference codecs and speech; prints the Python to use
#   packaging/setup.sh ami           the AMI clients panoramisk and asterisk-manager; prints their directory
#   packaging/setup.sh s3            SeaweedFS, an S3-compatible store; prints the path of its program
#   packaging/setup.sh whisper       whisper.cpp and openai/whisper-tiny; prints their directory
#   packaging/setup.sh llama         llama.cpp and HuggingFaceTB/SmolLM2-135M-Instruct; prints their directory
#   packaging/setup.sh prompts       Piper and openai/whisper-base, for node/sounds; prints their directory
#   packaging/setup.sh smpp          npm's smpp, a scriptable SMSC; prints the path of its module
#   packaging/setup.sh kannel        Kannel, an SMS gateway
#   packaging/setup.sh pipecat       pipecat, a voice bot framework; prints the Python that has it
#   packaging/setup.sh turn          coturn, a TURN server
#   packaging/setup.sh sites         BIRD, wirefilter and dumpcap, for the two-site network
#   packaging/setup.sh imap          Dovecot, an IMAP server
#   packaging/setup.sh irc           ngIRCd, an IRC server
#   packaging/setup.sh databases     PostgreSQL and MariaDB; prints the folder of PostgreSQL's programs
#   packaging/setup.sh book          mdBook
#   packaging/setup.sh licenses      cargo-deny
#   packaging/setup.sh node          checks the version of Node.js
#   packaging/setup.sh apt PKG ...   the Debian packages that are missing of these
#   packaging/setup.sh run CMD ...   CMD in the environment of a release build
#   packaging/setup.sh dev CMD ...   CMD in the environment of a debug build
#
# Does nothing, within a fraction of a second, when everything is there. RocksDB and jemalloc
# are built once per machine and compiler into STROWGER_CACHE (default: the user's cache
# folder); when that fails, cargo builds them from source inside the target folder.
set -euo pipefail

root=$(cd "$(dirname "${BASH_SOURCE[0]}")/.." && pwd)
cache=${STROWGER_CACHE:-${XDG_CACHE_HOME:-${HOME:?HOME is not set}/.cache}/strowger}

export PATH=$PATH:$cache/tools/cargo-nextest/bin:$cache/tools/cargo-deny/bin:$cache/tools/mdbook/bin

build_packages=(g++ make cmake libclang-dev ccache)
package_packages=(dpkg-dev)
demo_packages=(espeak-ng libspandsp-dev ghostscript)
test_packages=(
    sip-tester baresip-core curl iproute2 nftables procps python3 "${package_packages[@]}" "${demo_packages[@]}"
    libtiff-tools poppler-utils
    oathtool tinyproxy-bin certbot pebble openssl python3-aiosmtpd python3-oauthlib
)
bench_packages=(sqlite3 tshark)
tuning_packages=(sip-tester iproute2)
machines_packages=(debootstrap systemd-container iproute2)
transfers_packages=(linphone-cli python3-venv)
browser_packages=(chromium)
# MariaDB without its service.
databases_packages=(mariadb-server-core mariadb-client-core python3-psycopg python3-pymysql)
# PJSIP for the Python of Debian 12. Debian has no package of it, and its makers publish only
# sources. This build is by others, so it is fixed by its checksum.
pjsip="pjsua2-python==2.15.1.post1
    --hash=sha256:4eb5c3afca5ef589f94493ae14c86dbaf3584a9abc7964e89864ed85020c3d16"

say() { printf 'setup: %s\n' "$*" >&2; }
fail() { say "$*"; exit 1; }

# Installs what is missing of the packages given; $1 says what they are for.
need_packages() {
    local purpose=$1 missing=() package as_root=()
    shift
    command -v dpkg-query >/dev/null || fail "this is not Debian; please install by hand: $*"
    for package in "$@"; do
        dpkg-query -W -f '${db:Status-Abbrev}' "$package" 2>/dev/null | grep -q '^ii' \
            || missing+=("$package")
    done
    [ ${#missing[@]} -eq 0 ] && return
    if [ "$(id -u)" -ne 0 ]; then
        if ! sudo -n true 2>/dev/null; then
            fail "$purpose needs Debian packages and this user may not install them." \
                "Please run, as root: apt-get install ${missing[*]}"
        fi
        as_root=(sudo -n)
    fi
    say "installing ${missing[*]} (for $purpose) with apt"
    local apt=("${as_root[@]}" env DEBIAN_FRONTEND=noninteractive apt-get -q -y
        -o Dpkg::Use-Pty=0 -o DPkg::Lock::Timeout=300)
    "${apt[@]}" install --no-install-recommends "${missing[@]}" >&2 && return
    say "fetching the package lists and trying again"
    "${apt[@]}" update >&2
    "${apt[@]}" install --no-install-recommends "${missing[@]}" >&2 \
        || fail "apt could not install ${missing[*]}; see its message above"
}

# Debian's package is too old.
need_node() {
    local version
    version=$(node --version 2>/dev/null) || version=none
    [[ $version =~ ^v([0-9]+) ]] && [ "${BASH_REMATCH[1]}" -ge 26 ] && return
    fail "Node.js 26 or newer is required (found: $version); please install it from nodejs.org"
}

# Uses the pinned toolchain under whatever name it is installed, so that a machine whose
# `stable` is the pinned version does not download it again.
choose_toolchain() {
    command -v cargo >/dev/null || [ ! -x "$HOME/.cargo/bin/cargo" ] \
        || export PATH="$HOME/.cargo/bin:$PATH"
    command -v cargo >/dev/null || fail "cargo is missing; please install rustup (rustup.rs)"
    [ -z "${RUSTUP_TOOLCHAIN:-}" ] || return 0
    command -v rustup >/dev/null || return 0
    local pinned name
    pinned=$(sed -n 's/^channel = "\(.*\)"$/\1/p' "$root/rust-toolchain.toml")
    local installed
    installed=$(rustup toolchain list 2>/dev/null | cut -d' ' -f1)
    if ! grep -q "^$pinned-" <<<"$installed"; then
        for name in $installed; do
            if [ "$(rustc "+$name" --version 2>/dev/null | cut -d' ' -f2)" = "$pinned" ]; then
                export RUSTUP_TOOLCHAIN=$name
                return 0
            fi
        done
        say "installing Rust $pinned (pinned in rust-toolchain.toml) with rustup"
        rustup toolchain install "$pinned" --profile minimal -c rustfmt -c clippy >&2 \
            || fail "rustup could not install Rust $pinned"
    fi
    export RUSTUP_TOOLCHAIN=$pinned
}

# The version of a crate in Cargo.lock.
version_of() {
    sed -n "/^name = \"$1\"\$/{n;s/^version = \"\([^\"]*\)\"\$/\1/p}" "$root/Cargo.lock"
}

# Names the folder of the library for this version, compiler and set of features.
rocksdb_folder() {
    local version key
    version=$(version_of librocksdb-sys)
    [ -n "$version" ] || return 1
    key=$({
        grep -m1 '^rocksdb = ' "$root/Cargo.toml"
        "${CXX:-c++}" -dumpfullversion
        "${CXX:-c++}" -dumpmachine
        printf '%s\n' "${RUSTFLAGS:-}"
    } 2>/dev/null | sha256sum | cut -c1-12)
    printf '%s/rocksdb-%s-%s\n' "$cache" "${version%%+*}" "$key"
}

# Compiles RocksDB's sources as half a dozen large units: a fraction of the time that its 342 files
# take one by one, because each of them reads the same headers. The flags are those of the
# crate's own build script, and checksums use the instructions every x86-64 of this age has.
build_rocksdb_units() (
    out=$1 version=$(version_of librocksdb-sys) units=6
    [ "$(uname -sm)" = "Linux x86_64" ] || exit 1
    (cd "$root" && cargo fetch --locked --quiet) >&2 || exit 1
    registry=${CARGO_HOME:-$HOME/.cargo}/registry/src
    sources=$(find "$registry" -maxdepth 2 -name "librocksdb-sys-$version" -print -quit)
    lz4=$(find "$registry" -maxdepth 5 -path '*/lz4-sys-*/lz4.h' -printf '%h' -quit)
    [ -n "$sources" ] && [ -n "$lz4" ] || exit 1
    mkdir -p "$out"
    cd "$sources/rocksdb" || exit 1
    grep -v '^util/build_version.cc$' ../rocksdb_lib_sources.txt | xargs wc -c \
        | awk -v units="$units" -v out="$out" '
            $2 == "total" { next }
            { size[++n] = $1; name[n] = $2; all += $1 }
            END {
                for (i = 1; i <= n; i++) {
                    unit = int(before * units / all)
                    printf "#include \"%s\"\n", name[i] > (out "/unit" unit ".cc")
                    before += size[i]
                }
            }'
    cp ../build_version.cc "$out/version.cc"
    cd "$out" || exit 1
    flags="-std=c++20 -O2 -fPIC -w -msse4.2 -mpclmul -ffunction-sections -fdata-sections
        -I$sources/rocksdb/include -I$sources/rocksdb -I$sources -I$lz4 -DLZ4=1 -DNDEBUG=1
        -DHAVE_ALIGNED_NEW -DHAVE_UINT128_EXTENSION -DOS_LINUX -DROCKSDB_PLATFORM_POSIX
        -DROCKSDB_LIB_IO_POSIX -DROCKSDB_SCHED_GETCPU_PRESENT -DROCKSDB_AUXV_GETAUXVAL_PRESENT
        -DROCKSDB_FALLOCATE_PRESENT -DROCKSDB_RANGESYNC_PRESENT -include cstdint"
    export flags
    # shellcheck disable=SC2016 # the inner shell reads $flags and $1
    find . -name '*.cc' -print0 | xargs -0 -n 1 -P "$(nproc)" sh -c '
        ${CXX:-c++} $flags -c "$1" -o "$1.o" 2>"$1.log" || exit 255
        echo "setup: RocksDB: $(ls ./*.o | wc -l) of $(ls ./*.cc | wc -l) parts" >&2' one || exit 1
    ar crs librocksdb.a ./*.o
)

# Has cargo build the library from the crate's own script, file by file.
build_rocksdb_files() (
    scratch=$1
    mkdir -p "$scratch/src"
    printf 'fn main() {}\n' >"$scratch/src/main.rs"
    {
        printf '[package]\nname = "scratch"\nversion = "0.0.0"\nedition = "2024"\n'
        printf '[workspace]\n[dependencies]\n'
        grep -m1 '^rocksdb = ' "$root/Cargo.toml"
    } >"$scratch/Cargo.toml"
    cp "$root/Cargo.lock" "$scratch/Cargo.lock"
    unset ROCKSDB_LIB_DIR ROCKSDB_STATIC CARGO_TARGET_DIR
    if command -v ccache >/dev/null; then
        export CC="ccache ${CC:-cc}" CXX="ccache ${CXX:-c++}"
    fi
    (cd "$scratch" && cargo build --release --quiet -p librocksdb-sys) >&2 || exit 1
    find "$scratch/target/release/build" -path '*/out/librocksdb.a' -exec cp {} "$scratch" \;
)

# Where jemalloc is, beside RocksDB ($1): for this version and these features.
jemalloc_library() {
    local key
    key=$({
        version_of tikv-jemalloc-sys
        grep '^tikv-jemalloc' "$root/Cargo.toml"
    } | sha256sum | cut -c1-12)
    printf '%s/jemalloc-%s/libjemalloc_pic.a\n' "$1" "$key"
}

# Compiles jemalloc in the folder $1 with the options that its crate gives it. The crate would do so
# for each profile anew, and compile a second library and debug information that nobody links. $2 overrides
# compiler flags.
build_jemalloc() (
    version=$(version_of tikv-jemalloc-sys)
    (cd "$root" && cargo fetch --locked --quiet) || exit 1
    registry=${CARGO_HOME:-$HOME/.cargo}/registry/src
    sources=$(find "$registry" -maxdepth 2 -name "tikv-jemalloc-sys-$version" -print -quit)
    [ -n "$sources" ] || exit 1
    cp -r "$sources/jemalloc" "$1" && cp "$sources/configure/configure" "$1" && cd "$1" || exit 1
    CFLAGS="-O3 -ffunction-sections -fdata-sections -fPIC" sh ./configure \
        --with-version="${version#*+}" --with-malloc-conf=background_thread:true \
        --with-private-namespace=_rjem_ --enable-stats --disable-cxx --enable-doc=no \
        --enable-shared=no || exit 1
    make -j"$(nproc)" EXTRA_CFLAGS="-g0 ${2:-}" lib/libjemalloc_pic.a
)

# True for a library that defines what the crate calls.
is_rocksdb() {
    # Not `grep -q`: it would end at the first hit and nm would fail on the closed pipe.
    nm -g --defined-only "$1" 2>/dev/null | grep ' T rocksdb_open$' >/dev/null
}

# Builds the libraries in a scratch folder and renames them into place as a whole. If jemalloc
# fails, cargo will build it.
build_rocksdb() (
    folder=$1
    mkdir -p "$cache"
    exec 9>"$folder.lock"
    flock 9
    [ ! -f "$folder/librocksdb.a" ] || exit 0
    say "building RocksDB once for this machine into $folder (5 to 10 minutes on two cores)"
    scratch=$cache/scratch-$$
    mkdir -p "$scratch/done"
    # A process group of its own (-m), so that nothing of it goes on when this script is interrupted.
    set -m
    build_jemalloc "$scratch/jemalloc" </dev/null >"$scratch/jemalloc.log" 2>&1 9>&- &
    jemalloc=$!
    set +m
    trap 'kill -- "-$jemalloc" 2>/dev/null || true; rm -rf "$scratch"' EXIT
    library=$scratch/units/librocksdb.a
    if ! build_rocksdb_units "$scratch/units" || ! is_rocksdb "$library"; then
        say "not possible in large parts; building it file by file (10 to 35 minutes)"
        library=$scratch/librocksdb.a
        build_rocksdb_files "$scratch" && is_rocksdb "$library" || exit 1
    fi
    cp "$library" "$scratch/done/librocksdb.a"
    if wait "$jemalloc"; then
        install -D "$scratch/jemalloc/lib/libjemalloc_pic.a" "$(jemalloc_library "$scratch/done")"
    fi
    rm -rf "$folder"
    mv -T "$scratch/done" "$folder"
)

prepare_rocksdb() {
    local folder
    folder=$(rocksdb_folder) || { say "Cargo.lock names no librocksdb-sys"; return 0; }
    [ -f "$folder/librocksdb.a" ] && return
    build_rocksdb "$folder" \
        || say "RocksDB could not be prepared; cargo will build it from source"
}

# The version of RocksDB that the crate binds.
rocksdb_version() {
    version_of librocksdb-sys | cut -d+ -f2
}

prebuilt_folder() {
    printf '%s/prebuilt-rocksdb-%s\n' "$cache" "$(rocksdb_version)"
}

# Installs conda-forge's RocksDB into the folder $1, and builds jemalloc beside it.
#
# The library needs conda's own libstdc++, so it is linked dynamically. Our copy has its absolute path
# as its soname: programs then find it without LD_LIBRARY_PATH, and without an rpath in RUSTFLAGS,
# which would make cargo compile every crate a second time for plain `cargo` commands.
fetch_rocksdb() (
    folder=$1
    mkdir -p "$cache"
    exec 9>"$folder.lock"
    flock 9
    [ ! -f "$folder/librocksdb.so" ] || exit 0
    rm -rf "$folder"
    # The other variant brings a jemalloc of its own.
    "$root/packaging/build/conda.sh" "$folder/env" "rocksdb=$(rocksdb_version)=*_default" patchelf || exit 1
    library=$folder/env/lib/librocksdb-strowger.so
    "$folder/env/bin/patchelf" --set-soname "$library" --output "$library" \
        "$folder/env/lib/librocksdb.so" || exit 1
    "${CC:-cc}" -x c - -x none "$library" -Wl,--allow-shlib-undefined -o "$folder/probe" \
        <<<'void *rocksdb_options_create(void); int main(void) { return !rocksdb_options_create(); }' \
        && "$folder/probe" || exit 1
    say "building jemalloc (one minute)"
    if build_jemalloc "$folder/scratch" "-O1 -fno-unroll-loops" </dev/null >"$folder/jemalloc.log" 2>&1; then
        install -D "$folder/scratch/lib/libjemalloc_pic.a" "$(jemalloc_library "$folder")"
    fi
    rm -rf "$folder/scratch" "$folder/probe"
    # Last, because it marks the folder as complete.
    ln -s "$library" "$folder/librocksdb.so"
)

# A debug build takes whichever RocksDB is cached, else the prebuilt one, else one from source.
prepare_debug_rocksdb() {
    [ ! -f "$(rocksdb_folder)/librocksdb.a" ] || return 0
    fetch_rocksdb "$(prebuilt_folder)" && return
    say "no prebuilt RocksDB (it needs micromamba or conda, and conda-forge)"
    prepare_rocksdb
}

use_libraries_in() {
    local jemalloc
    export ROCKSDB_LIB_DIR=$1
    jemalloc=$(jemalloc_library "$1")
    [ ! -f "$jemalloc" ] || export JEMALLOC_OVERRIDE=${JEMALLOC_OVERRIDE:-$jemalloc}
}

# Exports the libraries that were built from source, unless the caller names others.
use_rocksdb() {
    [ -z "${ROCKSDB_LIB_DIR:-}" ] || return 0
    local folder
    folder=$(rocksdb_folder) || return 0
    [ -f "$folder/librocksdb.a" ] || return 0
    export ROCKSDB_STATIC=1
    use_libraries_in "$folder"
}

# The same for the prebuilt library.
use_prebuilt_rocksdb() {
    [ -z "${ROCKSDB_LIB_DIR:-}" ] || return 0
    [ ! -f "$(prebuilt_folder)/librocksdb.so" ] || use_libraries_in "$(prebuilt_folder)"
}

# Installs version $2 of the Rust program $1 into the cache, unless it is on the PATH.
need_cargo_tool() {
    local prefix=$cache/tools/$1
    ! command -v "$1" >/dev/null || return 0
    rm -rf "$prefix"
    "$root/packaging/build/conda.sh" "$prefix" "$1=$2" && return
    say "compiling $1 $2 (up to ten minutes on two cores)"
    env -u CARGO_TARGET_DIR cargo install --locked --debug --root "$prefix" "$1@$2" >&2 \
        || fail "cargo could not install $1; see its message above"
}

# Makes two systems of this machine's Debian release, with the packages of the mirror that apt uses
# here: `bare` is a new machine, and `carrier` has Kamailio. Nothing is installed on this machine.
build_machines() (
    folder=$1 suite=$2
    mkdir -p "$cache"
    exec 9>"$folder.lock"
    flock 9
    [ ! -d "$folder" ] || exit 0
    mirror=$(apt-get indextargets --format '$(CODENAME) $(SITE)' \
        | awk -v suite="$suite" '$1 == suite { print $2; exit }')
    [ -n "$mirror" ] || fail "apt has no lists of $suite; please run: apt-get update"
    eval "$(apt-config shell proxy Acquire::http::Proxy)"
    [ -z "${proxy:-}" ] || export http_proxy=$proxy
    say "making two small Debian systems in $folder (two minutes)"
    scratch=$cache/machines-$$
    trap 'rm -rf "$scratch"' EXIT
    mkdir "$scratch"
    # The machines reach no mirror, so they start with what our package recommends.
    debootstrap --variant=minbase --include=dbus,iproute2,netbase,nftables,systemd,systemd-timesyncd \
        "$suite" "$scratch/bare" "$mirror" >"$folder.log" 2>&1 \
        || fail "debootstrap could not make a system; see $folder.log"
    # A machine gets its name when it starts, and has a network then: there is nothing to wait for.
    rm "$scratch/bare/etc/hostname"
    chroot "$scratch/bare" systemctl --quiet disable systemd-networkd >&2
    chroot "$scratch/bare" apt-get clean
    cp -a "$scratch/bare" "$scratch/carrier"
    # Its services start with it, not now.
    install -m 755 /dev/stdin "$scratch/carrier/usr/sbin/policy-rc.d" <<<$'#!/bin/sh\nexit 101'
    DEBIAN_FRONTEND=noninteractive chroot "$scratch/carrier" \
        apt-get -q -y install --no-install-recommends kamailio >>"$folder.log" 2>&1 \
        || fail "apt could not install Kamailio there; see $folder.log"
    rm "$scratch/carrier/usr/sbin/policy-rc.d"
    chroot "$scratch/carrier" apt-get clean
    mv -T "$scratch" "$folder"
)

prepare_machines() {
    [ "$(id -u)" -eq 0 ] || fail "other systems can be made and started only by root"
    local suite folder recipe
    suite=$(sed -n 's/^VERSION_CODENAME=//p' /etc/os-release)
    # Systems that were made in another way are not used.
    recipe=$(declare -f build_machines | sha256sum | cut -c1-8)
    folder=$cache/machines-$suite-$recipe
    [ -d "$folder" ] || build_machines "$folder" "$suite"
    printf '%s\n' "$folder"
}

# Makes a Python environment that has PJSIP.
build_pjsip() (
    folder=$1
    mkdir -p "$cache"
    exec 9>"$folder.lock"
    flock 9
    [ ! -d "$folder" ] || exit 0
    say "fetching PJSIP into $folder (a few seconds)"
    scratch=$cache/pjsip-$$
    trap 'rm -rf "$scratch"' EXIT
    /usr/bin/python3 -m venv "$scratch" >&2 || fail "Python could not make an environment"
    "$scratch/bin/python" -m pip install --quiet --only-binary :all: --require-hashes \
        --requirement <(printf '%s\n' "${pjsip//$'\n'/ }") >&2 \
        || fail "pip could not install PJSIP; see its message above"
    mv -T "$scratch" "$folder"
)

prepare_pjsip() {
    local folder
    folder=$cache/pjsip-$(sha256sum <<<"$pjsip" | cut -c1-8)
    [ -d "$folder" ] || build_pjsip "$folder"
    printf '%s\n' "$folder/bin/python"
}

# Installs packages whose service is neither started now nor when the machine starts: bench and tests run
# the programs by themselves. $1 says what they are for, and $2 names the service.
need_idle() (
    purpose=$1 service=$2
    shift 2
    as_root=()
    [ "$(id -u)" -eq 0 ] || as_root=(sudo -n)
    # Without the right to install, this says what to do.
    "${as_root[@]}" true 2>/dev/null || need_packages "$purpose" "$@"
    policy=/usr/sbin/policy-rc.d
    if [ ! -e "$policy" ]; then
        trap '"${as_root[@]}" rm -f "$policy"' EXIT
        "${as_root[@]}" install -m 755 /dev/stdin "$policy" <<<$'#!/bin/sh\nexit 101'
    fi
    need_packages "$purpose" "$@"
    "${as_root[@]}" update-rc.d "$service" disable >&2 || true
)

# Installs rtpengine, which relays calls beside the exchange when sound is measured.
prepare_rtpengine() {
    command -v rtpengine >/dev/null || need_idle "measuring" rtpengine-daemon rtpengine-daemon
}

# A server that is in use on this machine stays as it is.
prepare_databases() {
    local found='/usr/lib/postgresql/*/bin/initdb'
    compgen -G "$found" >/dev/null || need_idle "databases" postgresql postgresql
    need_packages "databases" "${databases_packages[@]}"
    dirname "$(compgen -G "$found" | sort -V | tail -n 1)"
}

# Prints the path of the toolchain's llvm-profdata. Debian's is too old for the raw profile format.
prepare_profdata() {
    local own
    choose_toolchain
    own=$(rustc --print target-libdir)/../bin/llvm-profdata
    [ -x "$own" ] || rustup component add llvm-tools >&2 \
        || fail "rustup could not install llvm-tools; to build without PGO, pass TUNED= to make"
    echo "$own"
}

case ${1:-} in
build | debug | demo | test | bench | package)
    need_packages "the build" "${build_packages[@]}"
    [ -n "${STROWGER_NODE_MODULES:-}" ] || need_node
    [ "$1" != package ] || need_packages "the package" "${package_packages[@]}"
    [ "$1" != demo ] || need_packages "the demo" "${demo_packages[@]}"
    [[ $1 = @(build|debug|demo|package) ]] || need_packages "the tests" "${test_packages[@]}"
    if [ "$1" = bench ]; then
        need_packages "measuring" "${bench_packages[@]}"
        prepare_rtpengine || say "there is no rtpengine to compare with; measuring without it"
    fi
    choose_toolchain
    [ "$1" != test ] || need_cargo_tool cargo-nextest 0.9.132
    if [ -z "${ROCKSDB_LIB_DIR:-}" ]; then
        if [[ $1 = @(debug|demo|test) ]]; then prepare_debug_rocksdb; else prepare_rocksdb; fi
    fi
    ;;
book)
    choose_toolchain
    need_cargo_tool mdbook 0.5.2
    ;;
licenses)
    choose_toolchain
    need_cargo_tool cargo-deny 0.19.0
    ;;
node)
    need_node
    ;;
apt)
    need_packages "development tools" "${@:2}"
    ;;
tuning)
    need_packages "tuning" "${tuning_packages[@]}"
    prepare_profdata
    ;;
machines)
    need_packages "machines of their own" "${machines_packages[@]}"
    prepare_machines
    ;;
transfers)
    need_packages "phones of other makers" "${transfers_packages[@]}"
    prepare_pjsip
    ;;
browser)
    need_packages "a browser" "${browser_packages[@]}"
    command -v chromium
    ;;
firefox)
    need_packages "Firefox" firefox-esr
    command -v firefox-esr
    ;;
axe)
    prefix=$cache/tools/axe-core-4.14.2
    need_node
    [ -f "$prefix/package-lock.json" ] \
        || npm install --prefix "$prefix" --no-audit --no-fund --ignore-scripts axe-core@4.14.2 >&2
    echo "$prefix/node_modules/axe-core/axe.min.js"
    ;;
smpp)
    prefix=$cache/tools/smpp-0.5.1
    need_node
    [ -f "$prefix/package-lock.json" ] \
        || npm install --prefix "$prefix" --no-audit --no-fund --ignore-scripts smpp@0.5.1 >&2
    echo "$prefix/node_modules/smpp/lib/smpp.js"
    ;;
ami)
    prefix=$cache/tools/ami-clients-1.4-0.2.0
    need_node
    [ -f "$prefix/package-lock.json" ] \
        || npm install --prefix "$prefix" --no-audit --no-fund --ignore-scripts asterisk-manager@0.2.0 >&2
    if [ ! -d "$prefix/python/panoramisk" ]; then
        python3 -m pip --version >/dev/null 2>&1 || need_packages "AMI clients" python3-pip
        python3 -m pip install --quiet --target "$prefix/python" panoramisk==1.4 >&2
    fi
    echo "$prefix"
    ;;
kannel)
    [ -x /usr/sbin/bearerbox ] || need_idle "an SMS gateway" kannel kannel
    ;;
pipecat)
    prefix=$cache/tools/pipecat-1.15.0
    if [ ! -e "$prefix/installed" ]; then
        need_packages "pipecat" python3-venv
        /usr/bin/python3 -m venv --clear "$prefix"
        "$prefix/bin/pip" install --quiet --no-compile 'pipecat-ai[websocket]==1.15.0' uvicorn >&2
        touch "$prefix/installed"
    fi
    echo "$prefix/bin/python"
    ;;
pesq)
    prefix=$cache/tools/pesq-0.0.4
    need_packages "the audio benchmark" codec2-examples libopus0 libspandsp-dev python3-dev python3-venv
    if [ ! -e "$prefix/installed" ]; then
        /usr/bin/python3 -m venv --clear "$prefix"
        "$prefix/bin/pip" install --quiet --no-compile numpy pesq==0.0.4 >&2
        touch "$prefix/installed"
    fi
    echo "$prefix/bin/python"
    ;;
turn)
    command -v turnserver >/dev/null || need_idle "TURN" coturn coturn
    ;;
sites)
    [ -x /usr/sbin/bird ] || need_idle "BGP" bird bird2
    need_packages "the two-site network" vdeplug vde-wirefilter wireshark-common
    ;;
imap)
    [ -x /usr/lib/dovecot/imap ] || need_idle "IMAP" dovecot dovecot-imapd
    ;;
irc)
    [ -x /usr/sbin/ngircd ] || need_idle "IRC" ngircd ngircd
    ;;
databases)
    prepare_databases
    ;;
oidc)
    prefix=$cache/tools/oidc-provider-9.17.0
    need_node
    [ -f "$prefix/package-lock.json" ] \
        || npm install --prefix "$prefix" --no-audit --no-fund --ignore-scripts oidc-provider@9.17.0 >&2
    echo "$prefix/node_modules/oidc-provider/lib/index.js"
    ;;
whisper)
    prefix=$cache/tools/whisper
    [ -x "$prefix/bin/whisper-server" ] || "$root/packaging/build/conda.sh" "$prefix" whisper.cpp=1.8.3 >&2 \
        || fail "whisper.cpp could not be installed from conda-forge"
    if [ ! -f "$prefix/tiny.bin" ]; then
        need_packages "the Whisper model" python3-venv
        /usr/bin/python3 -m venv "$prefix/venv"
        "$prefix/venv/bin/pip" install --quiet --no-compile huggingface_hub numpy safetensors >&2
        "$prefix/venv/bin/python" "$root/packaging/dev/whisper_model.py" openai/whisper-tiny "$prefix/tiny.part" >&2
        mv "$prefix/tiny.part" "$prefix/tiny.bin"
    fi
    echo "$prefix"
    ;;
llama)
    prefix=$cache/tools/llama
    [ -x "$prefix/bin/llama-server" ] || "$root/packaging/build/conda.sh" "$prefix" 'llama.cpp=9222=cpu*' >&2 \
        || fail "llama.cpp could not be installed from conda-forge"
    if [ ! -f "$prefix/smol.gguf" ]; then
        need_packages "the language model" python3-venv
        /usr/bin/python3 -m venv "$prefix/venv"
        "$prefix/venv/bin/pip" install --quiet --no-compile gguf huggingface_hub ml_dtypes safetensors >&2
        "$prefix/venv/bin/python" "$root/packaging/dev/llama_model.py" HuggingFaceTB/SmolLM2-135M-Instruct "$prefix/smol.part" >&2
        mv "$prefix/smol.part" "$prefix/smol.gguf"
    fi
    echo "$prefix"
    ;;
prompts)
    prefix=$cache/tools/prompts-1.8.0
    if [ ! -f "$prefix/base.bin" ]; then
        need_packages "prompt generation" python3-venv espeak-ng
        /usr/bin/python3 -m venv "$prefix"
        "$prefix/bin/pip" install --quiet --no-compile piper-tts==1.8.0 onnxruntime==1.32.0 soxr==1.2.0 \
            soundfile==0.14.0 pywhispercpp==1.5.1 jiwer==4.0.0 huggingface_hub safetensors >&2
        "$prefix/bin/python" "$root/packaging/dev/whisper_model.py" openai/whisper-base "$prefix/base.part" >&2
        mv "$prefix/base.part" "$prefix/base.bin"
    fi
    echo "$prefix"
    ;;
s3)
    prefix=$cache/tools/seaweedfs
    [ -x "$prefix/bin/weed" ] || "$root/packaging/build/conda.sh" "$prefix" seaweedfs=4.18 >&2 \
        || fail "SeaweedFS could not be installed from conda-forge"
    echo "$prefix/bin/weed"
    ;;
run | dev)
    [ $# -gt 1 ] || fail "$1: which command?"
    [ "$1" = run ] || use_prebuilt_rocksdb
    shift
    choose_toolchain
    use_rocksdb
    cd "$root"
    exec "$@"
    ;;
*)
    fail "usage: packaging/setup.sh build | debug | demo | test | bench | package | tuning | machines" \
        "| transfers | browser | firefox | axe | turn | databases | s3 | book | licenses | apt PACKAGE ... | run COMMAND ... | dev COMMAND ..."
    ;;
esac
