#!/bin/bash
# Tests host failures and planned moves of plain networks on the kernel datapath, which real hosts use. Times come from
# an emulated CPU, so they are reported but not checked.
set -euo pipefail
trap '[ $? = 0 ] || trouble' EXIT
. /share/networks.sh
. /share/ipv6.sh

networks=(
    "red 101"
    "green 102 --encapsulation gre"
)

main() {
    controllers 3
    create_networks
    vms
    every_pair_reaches_one_another
    told "four hosts and three controllers: every pair reaches one another over VXLAN and over GRE"

    local rows leader root other
    rows=$(tunnels)
    no_tunnel_is_left && { echo "found no tunnels"; exit 1; }
    leader=$(asterctl leader show -o json | sed -n 's/.*"node": *\([0-9]*\).*/\1/p')
    told "the leader killed: a gap of $(gap_during 15 101 a d kill -KILL "${controller_pids[$leader]}") ms"
    within 60 asterctl network list >/dev/null
    [ "$(tunnels)" = "$rows" ] || { echo "the next leader made tunnels anew"; exit 1; }
    told "another one leads, and each host has the tunnels that it had"
    start_controller "$leader"

    root=$(root_of red)
    other=$([ "$root" = a ] || [ "$root" = b ] && echo p2 || echo p1)
    moved "the root drained" host drain "${pool[$root]}/$root"
    moved "and let back in" host undrain "${pool[$root]}/$root"
    moved "the pool-center moved" network move-pool-center red --to "$other"
    within 60 is_pool_center red "$other"

    died "$(root_of red)"
    root=$(root_of red)
    kill -KILL "${controller_pids[@]}"
    told "the controllers killed"
    died "$root"
    for node in 1 2 3; do start_controller $node; done
    every_pair_reaches_one_another
    told "controllers are back, and every pair reaches one another"

    delete_networks
    within 60 no_tunnel_is_left

    networks=("vxlan6 103" "gre6 104 --encapsulation gre" "geneve6 105 --encapsulation geneve --resilience single")
    test_networks_over_ipv6
    delete_networks
    within 60 no_tunnel_is_left
    told "the networks are deleted, and no tunnel is left"
}

# moved WHAT ARGUMENTS...: measures the effect of a planned change on a pair of VMs in both networks.
moved() {
    local what=$1
    shift
    told "$what: a gap of $(gap_during 15 101 a d asterctl "$@") ms"
    every_pair_reaches_one_another
}

# died ROOT: powers the root off, measures the effect on other hosts, and restarts it.
died() {
    local name others=()
    for name in "${hosts[@]}"; do [ "$name" = "$1" ] || others+=("$name"); done
    told "the root without power: a gap of $(gap_during 15 101 "${others[0]}" "${others[2]}" off "$1") ms for others"
    host "$1" "$(cat "/tmp/hosts/$1/number")"
    vms
    every_pair_reaches_one_another
    told "it is back, and every pair reaches one another"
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
    asterctl explain "$1" | grep -q "; pool-center $2,"
}

main
