#!/bin/bash
# Tests host failures and planned moves of plain networks on the kernel datapath, which real hosts use. Each pause of
# traffic must keep its promised limit.
set -euo pipefail
trap '[ $? = 0 ] || print_diagnostics' EXIT
. /share/networks.sh
. /share/ipv6.sh

# The gap between two answers is longer than the outage, by up to two intervals.
ping_interval_s=0.02
networks=(
    "red 101"
    "green 102 --encapsulation gre"
)

main() {
    controllers 3
    create_networks
    vms
    wait_for_all_pairs
    report "four hosts and three controllers: all pairs are connected over VXLAN and over GRE"

    local rows leader root other gap
    rows=$(tunnels)
    no_tunnel_is_left && { echo "found no tunnels"; exit 1; }
    leader=$(asterctl leader show -o json | sed -n 's/.*"node": *\([0-9]*\).*/\1/p')
    gap=$(gap_during 15 101 a d kill -KILL "${controller_pids[$leader]}")
    judge_gap "the leader killed" "$gap" "$move_limit_ms"
    within 60 asterctl network list >/dev/null
    [ "$(tunnels)" = "$rows" ] || { echo "the new leader recreated tunnels"; exit 1; }
    report "a new leader took over, and no tunnel changed"
    start_controller "$leader"

    root=$(root_of red)
    other=$([ "$root" = a ] || [ "$root" = b ] && echo p2 || echo p1)
    measure_move "the root drained" host drain "${pool[$root]}/$root"
    measure_move "the old root undrained" host undrain "${pool[$root]}/$root"
    measure_move "the pool-center moved" network move-pool-center red --to "$other"
    within 60 is_pool_center red "$other"

    measure_failure "$(root_of red)"
    root=$(root_of red)
    kill -KILL "${controller_pids[@]}"
    report "the controllers killed"
    measure_failure "$root"
    for node in 1 2 3; do start_controller $node; done
    wait_for_all_pairs
    report "controllers are back, and all pairs are connected"

    delete_networks
    within 60 no_tunnel_is_left

    networks=("vxlan6 103" "gre6 104 --encapsulation gre" "geneve6 105 --encapsulation geneve --resilience single")
    test_networks_over_ipv6
    delete_networks
    within 60 no_tunnel_is_left
    report "the networks are deleted, and no tunnel is left"
    [ "$missed_promises" = 0 ]
}

# measure_move WHAT ARGUMENTS...: measures the effect of a planned change on a pair of VMs in both networks.
measure_move() {
    local what=$1 gap
    shift
    gap=$(gap_during 15 101 a d asterctl "$@")
    judge_gap "$what" "$gap" "$move_limit_ms"
    wait_for_all_pairs
}

# measure_failure ROOT: powers the root off, measures the effect on other hosts, and restarts it.
measure_failure() {
    local name gap others=()
    for name in "${hosts[@]}"; do [ "$name" = "$1" ] || others+=("$name"); done
    gap=$(gap_during 15 101 "${others[0]}" "${others[2]}" off "$1")
    judge_gap "the root without power, for other hosts" "$gap" "$failover_limit_ms"
    host "$1" "$(cat "/tmp/hosts/$1/number")"
    vms
    wait_for_all_pairs
    report "the old root is back, and all pairs are connected"
}

# The tunnels' rows on each host.
tunnels() {
    local name
    for name in "${hosts[@]}"; do
        echo "$name" "$(at "$name" "ovs-vsctl --bare --columns=_uuid find interface 'options:remote_ip!=none'")"
    done
}

no_tunnel_is_left() {
    [ "$(tunnels | wc -w)" = ${#hosts[@]} ]
}

is_pool_center() {
    asterctl explain "$1" | grep -q "; the pool-center is $2,"
}

main
