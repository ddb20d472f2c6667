#!/bin/bash
# Sets up a network with a subnet for addresses.py.
# shellcheck source=/dev/null
set -euo pipefail
trap '[ $? = 0 ] || print_diagnostics' EXIT
. /share/networks.sh

# No network is encrypted, and the monitors would read every change.
pkill -f ovs-monitor-ipsec
controllers 1
asterctl network create red --pool p1:vm --pool p2:vm --tunnels shared --subnet 192.168.7.0/24 --wait verified \
    --wait-timeout 120s
export -f at asterctl start_controller
python3 -B -u /share/addresses.py
