#!/usr/bin/env bash
# Runs the PGO training workload for packaging/build/tune.sh, which takes about a minute and a half.
#
#   packaging/build/rehearse.sh DAEMON
#
# The demo runs first. Then phones register, call each other at saturation and at 50 calls/s, and call a queue. Last,
# a node is killed under 200 calls. The demo's addresses are fixed, so this runs in a network namespace if it can.
set -euo pipefail

[ $# -eq 1 ] || { echo "usage: packaging/build/rehearse.sh DAEMON" >&2; exit 2; }
if [ -z "${REHEARSES_APART:-}" ] && unshare --map-root-user --net true 2>/dev/null; then
    REHEARSES_APART=1 exec unshare --map-root-user --net "${BASH_SOURCE[0]}" "$1"
fi
[ -z "${REHEARSES_APART:-}" ] || PATH=$PATH:/usr/sbin ip link set lo up

root=$(cd "$(dirname "${BASH_SOURCE[0]}")/../.." && pwd)
daemon=$(realpath "$1")
work=$(mktemp -d)
trap 'kill $(jobs -p) 2>/dev/null || true; wait; rm -rf "$work"' EXIT
cd "$work"

fail() { echo "rehearsal: $*" >&2; exit 1; }

# start FOLDER OPTION ...    starts three nodes and waits until they serve
start() {
    "$daemon" demo --headless --dir "$@" >said 2>&1 &
    demo=$!
    until grep -qs '^ready ' said; do
        kill -0 "$demo" 2>/dev/null || fail "the nodes did not start: $(cat said)"
        sleep 0.2
    done
}

# Nodes write down what they have counted only when they end in order.
stop() {
    kill "$demo"
    wait "$demo" || fail "the nodes did not end in order: $(cat said)"
    rm said
}

# phones SCENARIO PORT OPTION ...    SIPp, in place of the shell that calls this. Phones are called at port 6090.
phones() {
    exec sipp -sf "$root/tests/scenarios/$1.xml" -i 127.0.0.1 -mi 127.0.0.1 -p "$2" \
        -key contact 127.0.0.1:6090 -s 0 -nostdin "${@:3}" >/dev/null 2>&1
}

# play SCENARIO PORT OPTION ...    waits for SIPp to exit. A busy machine may fail a few calls, but not most.
play() {
    (phones "$@" -inf "$1.csv" -timeout 120s -timeout_error -trace_stat -stf "$2.stats" 127.0.0.1:5060) || [ $? -eq 1 ] \
        || fail "SIPp could not play tests/scenarios/$1.xml"
    awk -F';' 'NR == 1 { for (i = 1; i <= NF; i++) column[$i] = i }
        END { exit $column["SuccessfulCall(C)"] <= $column["FailedCall(C)"] }' "$2.stats" \
        || fail "most calls of tests/scenarios/$1.xml failed"
    rm "$2.stats"
}

# start_callees REGISTRATIONS    They register from the port where they answer, or the nodes would assume NAT.
start_callees() {
    play register 6090 -m "$1" -r 20000 -l 50
    phones answer_until_bye 6090 -aa -m 1000000 -l 1000 &
    callees=$!
}

start sample
sleep 20
stop

cp "$root/tests/sites/figures.toml" .
echo extension,password >users.csv
echo SEQUENTIAL | tee register.csv >call_auth.csv
for ((own = 20000; own < 21000; own++)); do
    login="[authentication username=$own password=p$own]"
    echo "$own,p$own" >>users.csv
    echo "$own;$login" >>register.csv
    ((own >= 20500)) || echo "$own;$login;$((own + 500))" >>call_auth.csv
done
printf "[[number]]\nnumber = '4008'\ntarget = 'queue:main'\n[[queue]]\nname = 'main'\nwrap_s = 1\n" >>figures.toml
for ((own = 20850; own < 21000; own++)); do
    printf "[[agent]]\nid = 'a%s'\nextension = '%s'\nqueues = ['main']\nsigned_in = true\n" "$own" "$own"
done >>figures.toml

start busy --no-traffic --site figures.toml
start_callees 6000
play call_auth 6091 -m 1500 -r 20000 -l 50 -key talk_ms 0
play call_auth 6091 -m 600 -r 50 -l 1000 -key talk_ms 500
sed -i.direct '2,$s/[0-9]*$/4008/' call_auth.csv
play call_auth 6091 -m 1000 -r 50 -l 1000 -key talk_ms 500
mv call_auth.csv.direct call_auth.csv
stop
kill "$callees"
wait "$callees" || true

start dying --no-traffic --site figures.toml
start_callees 1000
(sleep 3 && kill -KILL "$(cat dying/n1/pid)") &
play call_auth 6092 -m 200 -r 200 -l 200 -key talk_ms 4000
stop
