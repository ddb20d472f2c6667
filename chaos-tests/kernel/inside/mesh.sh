#!/bin/bash
# Tests an encrypted mesh and a plain one, and their conversion in both directions. A capture of the underlay checks that
# the encrypted network sends nothing in clear text, whatever its tunnels and their VNI are.
set -euo pipefail
trap '[ $? = 0 ] || print_diagnostics' EXIT
. /share/networks.sh
. /share/capture.sh

networks=(
    "red 101 --shape mesh --encrypted"
    "plain 102 --shape mesh --encapsulation geneve"
)

main() {
    capture_underlay
    controllers 1
    leave_processors_to_ipsec
    create_networks
    vms
    wait_for_all_pairs
    every_pair_has_sent_esp
    assert_no_clear_text
    report "an encrypted mesh and a plain one connect all pairs directly"

    local gap
    gap=$(gap_during 5 101 a d ip link set to-b down)
    report "a host disconnected: a gap of $gap ms for others"
    wait_for_other_pairs b
    ip link set to-b up
    wait_for_all_pairs

    convert plain 102 --shape stars
    convert plain 102 --shape mesh
    # Single stars leave pairs without a tunnel, which must negotiate new keys for the mesh.
    convert red 101 --shape stars --resilience single
    convert red 101 --shape mesh

    asterctl network delete red --wait committed >/dev/null
    within 120 no_secret_is_left
    assert_no_clear_text
    report "the encrypted mesh and its secrets are deleted"
}

every_pair_has_sent_esp() {
    local from to
    for from in 1 2 3; do
        for to in $(seq $((from + 1)) 4); do
            [ "$(seen "esp and src 10.0.0.$from and dst 10.0.0.$to")" -gt 0 ]
        done
    done
}

main
