#!/usr/bin/env bash
# Measures networks over all 15 combinations of four pools, with Asterism or with Debian's OVN, and prints a table row.
#
#   tunnel-sets.sh asterism|ovn    with asterism-lab on PATH
#   tunnel-sets.sh                 prints the table's header
#
# Two networks have a gateway, and three are made again after a restore. All controllers are killed, and then the
# center of each pool in turn. The script fails if a network then pauses for longer than promised.
set -euo pipefail

# shellcheck source=chaos-tests/lab/four-hosts.sh
. "$(dirname "$0")/four-hosts.sh"
hosts=({1..12}) pools=4 lab_options=(--vlan)
# The bits of each number are the pools of one network.
networks=({1..15} 1 6 14)
# By the network's place in that list, from 1.
declare -A vlans=([3]=120 [15]=121) restore_before=([11]=1 [17]=1)

main() {
    [ $# -gt 0 ] || { print_row "" NETWORKS SETS "IDLE, %" "DEATH, ms" "WITH A GATEWAY, ms" && return; }
    [[ $1 =~ ^(asterism|ovn)$ ]] || { echo "unknown system \`$1\`: expected asterism or ovn" >&2; exit 2; }
    start_system "$1"
    "measure_$1"
}

print_row() {
    printf '%-8s %9s %5s %8s %14s %19s\n' "$@"
}

# pools_of PLACE: prints the numbers of a network's pools.
pools_of() {
    local pool
    for pool in 1 2 3 4; do
        if ((networks[$1 - 1] >> (pool - 1) & 1)); then echo "$pool"; fi
    done
}

measure_ovn() {
    local place pool host
    for place in $(seq ${#networks[@]}); do
        ovn-nbctl ls-add "n$place"
        for pool in $(pools_of "$place"); do
            for host in $(seq $((pool * 3 - 2)) $((pool * 3))); do
                ovn-nbctl lsp-add "n$place" "n$place-$host" -- lsp-set-addresses "n$place-$host" unknown
                vsctl "$host" add-port br-int "v$place" \
                    -- set Interface "v$place" type=internal "external_ids:iface-id=n$place-$host"
            done
        done
    done
    ovn-nbctl --timeout 120 --wait=hv sync
    sleep 5
    print_row ovn ${#networks[@]} - "$(idle_percent)" - -
}

measure_asterism() {
    local place idle sets node pool plain gateway probes=()
    for place in $(seq ${#networks[@]}); do create "$place"; done
    for place in $(seq ${#networks[@]}); do add_vms "$place"; done
    sleep 10
    idle=$(idle_percent)
    sets=$(lab ctl -- network list --sets -o json | jq '.items | length')
    for node in 1 2 3; do lab kill "c$node" >/dev/null; done
    for pool in 1 2 3 4; do sleep 4 && lab kill "p$pool/h1" >/dev/null; done &
    for place in $(seq ${#networks[@]}); do
        longest_gap "$place" >>"$work/gaps${vlans[$place]:+-gateway}" &
        probes+=($!)
    done
    wait "${probes[@]}"
    plain=$(sort -n "$work/gaps" | tail -1) gateway=$(sort -n "$work/gaps-gateway" | tail -1)
    print_row asterism ${#networks[@]} "$sets" "$idle" "$plain (<500)" "$gateway (<700)"
    [ "$plain" -lt 500 ] && [ "$gateway" -lt 700 ]
}

# Host h1 is the center of each pool.
create() {
    local pool options=()
    if [ -n "${restore_before[$1]:-}" ]; then
        ctl backup save "$work/backup"
        ctl backup restore "$work/backup" --yes
    fi
    for pool in $(pools_of "$1"); do options+=(--pool "p$pool,prefer=h1"); done
    [ -z "${vlans[$1]:-}" ] || options+=(--gateway "p1:xenbr2,vlan=${vlans[$1]}")
    ctl network create "n$1" "${options[@]}" --tunnels shared --yes --wait verified --wait-timeout 120s
}

ctl() {
    lab ctl -- "$@" >"$work/command.log" 2>&1 || { cat "$work/command.log" >&2 && exit 1; }
}

# A client in the network's first pool, and in its last a server that only answers.
add_vms() {
    lab vm add "client$1" --host "p$(pools_of "$1" | head -1)/h2" --network "n$1" --address "10.7.$1.1/24" >/dev/null
    lab vm add "server$1" --host "p$(pools_of "$1" | tail -1)/h3" --network "n$1" --address "10.7.$1.2/24" >/dev/null
}

# The longest time between two answers to pings every 50 ms. Without an answer at the end, it is the whole time.
longest_gap() {
    { lab exec "client$1" -- ping -D -i 0.05 -w 22 "10.7.$1.2" || true; } | awk -F '[][]' '
        /bytes from/ { if (last && $2 - last > gap) gap = $2 - last; if (!first) first = $2; last = $2 }
        END { printf "%d\n", (last - first > 20 ? gap * 1000 : 22000) }'
}

main "$@"
