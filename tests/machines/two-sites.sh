#!/bin/bash
# The network of a two-site cluster, in namespaces named NAME-*. The caller's namespace becomes the
# phones' network, so it must be a private one.
#
#   two-sites.sh NAME DIR up PID        builds it, and tears it down when process PID exits
#   two-sites.sh NAME DIR down
#   two-sites.sh NAME DIR power-off N   also kills every process of machine N
#   two-sites.sh NAME DIR power-on N
#   two-sites.sh NAME DIR signal N PROGRAM SIGNAL
#   two-sites.sh NAME DIR run-bird N
#   two-sites.sh NAME DIR link up|down  the link between the buildings
#   two-sites.sh NAME DIR await-route ROUTER ADDRESS N
#   two-sites.sh NAME DIR north-uplink up|down    between the north's LAN and the router
#   two-sites.sh NAME DIR north-witness up|down   the north's route to the witness
#   two-sites.sh NAME DIR south-session enable|disable   the router's BGP session with the south
#   two-sites.sh NAME DIR await-release ADDRESS   until the north no longer has it
#
#   phones 10.75.9.0/24 ── router ── 20 ms ── 3: witness 10.75.3.1
#                          /    \
#        1: north 10.75.1.1 ─ 20 ms ─ 2: south 10.75.2.1
#                 10.76.1.1 \  / 10.76.2.1
#                         carrier ── sbc 10.9.0.1
#
# The host desk, 10.75.1.2, is on the north's LAN and reaches its node without the router.
# Delays are one-way. Every cable passes through a switch, so no failure shows as carrier loss.
set -euo pipefail
PATH=$PATH:/usr/sbin

name=$1 dir=$2
delay_ms=${DELAY_MS:-20}
shipped=$(cd "$(dirname "${BASH_SOURCE[0]}")/../../packaging" && pwd)/dist/bird

on() { ip netns exec "$name-$1" "${@:2}"; }
ip_on() { ip -n "$name-$1" "${@:2}"; }

# Network equipment has its own CPUs, so it runs at raised priority.
background() {
    ip netns exec "$name-$1" nice -n -15 "${@:2}" </dev/null >>"$dir/network-$1.log" 2>&1 &
}

add_host() {
    ip netns add "$name-$1"
    ip_on "$1" link set lo up
}

remove_host() {
    [ -e "/run/netns/$name-$1" ] || return 0
    ip netns pids "$name-$1" | xargs -r kill -KILL 2>/dev/null || true
    ip netns delete "$name-$1"
}

# plug HOST INTERFACE SEGMENT ADDRESS. The switch ports of machine N form link group N.
plug() {
    local mac group=0
    [[ $1 != [1-3] ]] || group=$1
    # shellcheck disable=SC2086 # one argument per octet
    printf -v mac '02:00:%02x:%02x:%02x:%02x' ${4//./ }
    ip_on switch link add "$1-$2" up group "$group" master "$3" type veth \
        peer name "$2" address "$mac" netns "$name-$1"
    ip_on "$1" address add "$4/24" dev "$2"
    ip_on "$1" link set "$2" up
}

# Joins two segments through wirefilter.
delay() {
    for segment; do
        ip_on switch tuntap add "tap-$segment" mode tap
        ip_on switch link set "tap-$segment" master "$segment" up
    done
    background switch dpipe vde_plug "tap://tap-$1" = wirefilter -d "$delay_ms" = vde_plug "tap://tap-$2"
}

# Runs BIRD on a host, with the configuration on stdin.
start_bird() {
    cat >"$dir/bird-$1.conf"
    run_bird "$1"
}

run_bird() {
    bird -p -c "$dir/bird-$1.conf"
    background "$1" bird -f -c "$dir/bird-$1.conf" -s "$dir/bird-$1.ctl"
}

# A shipped example with another router ID, up to its neighbours.
example() {
    sed -e '/^protocol bgp/,$d' -e "s/^router id.*/router id $2;/" -e 's/^log syslog/log stderr/' \
        -e 's/^# protocol static/protocol static/' -e "s|/usr/share/strowger/bird|$shipped|" "$shipped/$1.conf"
}

# start_router HOST PREFIX
start_router() {
    start_bird "$1" <<END
$(example router "$2.1.254")
protocol bgp north from peer4 { neighbor $2.1.1 as 65001; }
protocol bgp south from peer4 { neighbor $2.2.1 as 65001; }
END
}

power_on() {
    local other=$((3 - $1))
    add_host "$1"
    plug "$1" lan "lan$1" "10.75.$1.1"
    ip_on "$1" route add default via "10.75.$1.254"
    [ "$1" != 3 ] || return 0
    on "$1" sysctl -q -w net.ipv4.conf.all.arp_announce=2
    plug "$1" fibre "link$1" "10.75.0.$1"
    ip_on "$1" route add "10.75.$other.0/24" via "10.75.0.$other" src "10.75.$1.1"
    plug "$1" trunk "trunk$1" "10.76.$1.1"
    ip_on "$1" route add 10.9.0.0/16 via "10.76.$1.254"
    start_bird "$1" <<END
$(example node "10.75.$1.1")
protocol bgp office from strowger_ipv4 { local as 65001; neighbor 10.75.$1.254 as 65000; }
protocol bgp carrier from strowger_ipv4 { local as 65001; neighbor 10.76.$1.254 as 65000; }
END
}

power_off() {
    ip_on switch link delete group "$1"
    remove_host "$1"
}

up() {
    [ "$(ip -o link show up | grep -vc ': lo:')" = 0 ] || { echo "run this in a new network namespace" >&2; exit 2; }
    for host in switch router carrier sbc desk; do add_host "$host"; done
    setsid -f "$0" "$name" "$dir" down-after "$1" </dev/null >/dev/null 2>&1
    for segment in lan1 lan2 lan3 wan link1 link2 trunk1 trunk2 core; do
        ip_on switch link add name "$segment" up type bridge
    done
    delay link1 link2
    delay lan3 wan
    for site in 1 2; do
        plug router "lan$site" "lan$site" "10.75.$site.254"
        plug carrier "trunk$site" "trunk$site" "10.76.$site.254"
    done
    plug router wan wan 10.75.3.254
    on router sysctl -q -w net.ipv4.ip_forward=1
    on carrier sysctl -q -w net.ipv4.ip_forward=1
    plug carrier core core 10.9.0.254
    plug sbc uplink core 10.9.0.1
    ip_on sbc route add default via 10.9.0.254
    plug desk lan lan1 10.75.1.2
    ip_on desk route add 198.51.100.1 via 10.75.1.1

    ip link set lo up
    ip link add uplink up type veth peer name phones netns "$name-router"
    ip address add 10.75.9.1/24 dev uplink
    ip_on router address add 10.75.9.254/24 dev phones
    ip_on router link set phones up
    ip route add default via 10.75.9.254

    start_router router 10.75
    start_router carrier 10.76
    for machine in 1 2 3; do power_on "$machine"; done
}

down() { for host in 1 2 3 router carrier sbc desk switch; do remove_host "$host"; done; }

case $3 in
up) up "$4" ;;
down) down ;;
down-after)
    while [ -e "/proc/$4" ] && [ -e "/run/netns/$name-switch" ]; do sleep 1; done
    down
    ;;
power-off) power_off "$4" ;;
run-bird) run_bird "$4" ;;
signal)
    for pid in $(ip netns pids "$name-$4"); do
        if grep -qsx "$5" "/proc/$pid/comm"; then kill "-$6" "$pid"; fi
    done
    ;;
power-on) power_on "$4" ;;
await-route)
    until [[ $(ip_on "$4" route show "$5") = *" via "*".$6.1 "* ]]; do
        [ "$SECONDS" -lt 60 ] || { ip_on "$4" route >&2; exit 1; }
        sleep 0.2
    done
    ;;
await-release)
    while [ -n "$(ip_on 1 address show to "$4")" ]; do
        [ "$SECONDS" -lt 60 ] || { ip_on 1 route show table 7400 >&2; exit 1; }
        sleep 0.2
    done
    ;;
north-uplink)
    if [ "$4" = up ]; then ip_on switch link set router-lan1 master lan1; else ip_on switch link set router-lan1 nomaster; fi
    ;;
south-session) birdc -s "$dir/bird-router.ctl" "$4" south >/dev/null ;;
north-witness)
    if [ "$4" = up ]; then ip_on 1 route delete 10.75.3.1; else ip_on 1 route add blackhole 10.75.3.1; fi
    ;;
link)
    if [ "$4" = up ]; then ip_on switch link set tap-link1 master link1; else ip_on switch link set tap-link1 nomaster; fi
    ;;
*) echo "unknown command $3" >&2; exit 2 ;;
esac
