#!/bin/bash
# The short test of the kernel datapath: encrypted VXLAN and GRE networks and a plain one, over two pools of two hosts.
# Covers creation, key rotation, a disconnected root and deletion, and checks a capture of the underlay.
set -euo pipefail
trap '[ $? = 0 ] || trouble' EXIT
. /share/networks.sh
. /share/capture.sh

networks=(
    "red 101 --encrypted"
    "green 102 --encrypted --encapsulation gre --resilience single"
    "plain 103 --encapsulation geneve --resilience single"
)

main() {
    capture_underlay
    controllers 1
    leave_processors_to_ipsec
    told "four hosts, one controller"
    create_networks
    vms
    every_pair_reaches_one_another
    [ "$(seen esp)" -gt 0 ]
    [ "$(seen 'udp port 6081')" -gt 0 ]
    nothing_left_in_clear
    told "every pair reaches one another in each network, and what is to be encrypted is"

    asterctl network rotate-keys --wait committed >/dev/null
    every_pair_reaches_one_another
    nothing_left_in_clear
    told "keys turned, and every pair reaches one another"

    local root
    root=$(root_of red)
    ip link set "to-$root" down
    others_reach_one_another "$root"
    within 120 another_is_root "$root"
    told "the root cut off: another is elected, and others reach one another"
    ip link set "to-$root" up
    every_pair_reaches_one_another
    nothing_left_in_clear
    told "it is back, and every pair reaches one another"

    for network in red green; do asterctl network delete "$network" --wait committed >/dev/null; done
    within 120 no_secret_is_left
    nothing_left_in_clear
    told "the encrypted networks are deleted, and their secrets with them"
}

another_is_root() {
    local root
    root=$(root_of red)
    [ -n "$root" ] && [ "$root" != "$1" ]
}

main
