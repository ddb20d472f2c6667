#!/bin/bash
# Measures TCP through a sick root on the kernel datapath. The VMs are at its standby and in the other pool.
# The sourced files read `hosts` and `networks`.
# shellcheck source=/dev/null disable=SC2034
set -euo pipefail
trap '[ $? = 0 ] || print_diagnostics' EXIT
. /share/networks.sh
. /share/defects.sh

networks=("red 101")
hosts=(a b c)

underlay_nft() { nft "$@"; }
transfers() { ip netns exec b python3 /share/transfers.py "$1" 192.168.101.3 "${@:2}"; }

off d
controllers 1
create_networks
vms
wait_for_all_pairs
# Frames on a wire are no larger than the MTU.
ip -n b link set vm101 gso_max_segs 1
ip netns exec c python3 /share/transfers.py serve &
measure_defects "emulated kernel" p1/a to-a
