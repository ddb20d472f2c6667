#!/bin/bash
# Judges how long a server that only answers is unreachable when a star-center or the root dies without a controller.
# The hosts have the default settings of Open vSwitch, as in an XCP-ng pool, and get only what the leader writes.
# The sourced files define `controller_pids` and the limits, and read `networks`, `common_options` and `ping_interval_s`.
# shellcheck source=/dev/null disable=SC2034,SC2154
set -euo pipefail
trap '[ $? = 0 ] || print_diagnostics' EXIT
. /share/networks.sh

# The gap between two answers is longer than the outage, by up to two intervals.
ping_interval_s=0.02
networks=("red 101" "blue 102 --tunnels shared")
# The centers are a and c, and a is the root. The VMs of b and d call each other.
common_options=(--pool "p1:vm,prefer=a" --pool "p2:vm,prefer=c" --prefer-pool p1 --mtu 1400)

main() {
    controllers 1
    create_networks
    at b "sysctl -qw net.ipv6.conf.default.disable_ipv6=1"
    at d "sysctl -qw net.ipv6.conf.default.disable_ipv6=1"
    vms
    pin_neighbour b d
    pin_neighbour d b

    local round gap gaps=() centers=(c a) servers=(d d b b) callers=(b b d d)
    for ((round = 0; round < $(cat /share/times); round++)); do
        local center=${centers[round % 2]} server=${servers[round % 4]} vni=$((101 + (round + round / 4) % 2))
        within 300 is_calm
        # Each switch now knows the server, also those that its answers don't pass.
        at "$server" "ping -b -c 1 -W 0.1 192.168.$vni.255" >/dev/null 2>&1 || true
        kill -KILL "${controller_pids[1]}"
        # The outcome depends on when the switches last counted their packets.
        sleep "0.$((round * 7 % 10))"
        gap=$(gap_during 2 $vni "${callers[round % 4]}" "$server" ip link set "to-$center" nomaster)
        judge_gap "center $center dies, for the server on $server in network $((vni - 100))" "$gap" "$failover_limit_ms"
        gaps+=("$gap")
        ip link set "to-$center" master underlay
        start_controller 1
    done
    echo "a server that only answers, without a controller: $(summarise "${gaps[@]}");" \
        "$missed_promises not within $failover_limit_ms ms"
    trap - EXIT
    [ "$missed_promises" = 0 ]
}

# pin_neighbour HOST PEER: an ARP request would repair the switches' tables by chance.
pin_neighbour() {
    local vni mac
    for vni in 101 102; do
        mac=$(ip -n "$2" -brief link show "vm$vni" | awk '{ print $3 }')
        ip -n "$1" neigh replace "192.168.$vni.$(cat "/tmp/hosts/$2/number")" lladdr "$mac" dev "vm$vni" nud permanent
    done
}

# Whether the leader has nothing left to do, and the bonds use the preferred centers.
is_calm() {
    local network shown
    sleep 1
    asterctl verify >/dev/null 2>&1 || return
    for network in red blue; do
        shown=$(asterctl topology $network && asterctl explain $network) || return
        [ "$(grep -cE '^the star-center of pool p. is p./[ac],' <<<"$shown")" = 2 ] || return
        ! grep -qE 'detour|moving|drain|waits' <<<"$shown" || return
    done
}

main
