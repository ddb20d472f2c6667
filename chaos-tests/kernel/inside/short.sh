#!/bin/bash
# The short test of the kernel datapath: encrypted VXLAN and GRE networks and a plain one, over two pools of two hosts.
# Covers creation, key rotation, a disconnected root and deletion, and checks a capture of the underlay.
set -euo pipefail
trap '[ $? = 0 ] || print_diagnostics' EXIT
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
    report "four hosts, one controller"
    create_networks
    vms
    wait_for_all_pairs
    [ "$(seen esp)" -gt 0 ]
    [ "$(seen 'udp port 6081')" -gt 0 ]
    assert_no_clear_text
    report "all pairs are connected in each network, and no encrypted network sends clear text"

    asterctl network rotate-keys --wait committed >/dev/null
    wait_for_all_pairs
    assert_no_clear_text
    report "keys rotated, and all pairs are connected"

    local root
    root=$(root_of red)
    ip link set "to-$root" down
    wait_for_other_pairs "$root"
    within 120 another_is_root "$root"
    report "the root was cut off: a new root is elected, and the other hosts are connected"
    ip link set "to-$root" up
    wait_for_all_pairs
    assert_no_clear_text
    report "the old root is back, and all pairs are connected"

    for network in red green; do asterctl network delete "$network" --wait committed >/dev/null; done
    within 120 no_secret_is_left
    assert_no_clear_text
    report "the encrypted networks are deleted, and their secrets with them"
}

another_is_root() {
    local root
    root=$(root_of red)
    [ -n "$root" ] && [ "$root" != "$1" ]
}

main
