#!/bin/bash
# Measures the traffic between two leaves on the kernel datapath: over two plain tunnels, in a mesh and in stars.
set -euo pipefail
trap '[ $? = 0 ] || { cat /tmp/errors; print_diagnostics; }' EXIT
# Only the table is printed.
exec 2>/tmp/errors
. /share/networks.sh

networks=(
    "mesh 101 --shape mesh"
    "stars 102 --resilience single"
)

main() {
    controllers 1
    create_networks
    vms
    wait_for_all_pairs

    local from to name vni
    from=$(leaf_of a b) to=$(leaf_of c d)
    # The controller and frequent BFD packets would use most of the emulated CPUs, whichever network is measured.
    kill -KILL "${controller_pids[@]}"
    for name in "${hosts[@]}"; do slow_down_bfd "$name"; done
    for vni in 103 104; do
        add_plain_tunnel $vni "$from" "$to"
        add_plain_tunnel $vni "$to" "$from"
    done
    asterism-lab internal kernel-traffic --rounds "$(cat /share/times)" "$from" "$to" \
        192.168.{103,104,101,102}."$(cat "/tmp/hosts/$to/number")"
}

# leaf_of HOST HOST: the one of a pool's two hosts that is not its star-center.
leaf_of() {
    if [[ $(asterctl explain stars) == *"star-center of pool ${pool[$1]} is ${pool[$1]}/$1,"* ]]; then echo "$2"; else echo "$1"; fi
}

slow_down_bfd() {
    at "$1" 'ovs-vsctl $(printf " -- set interface %s bfd:min_tx=5000 bfd:min_rx=5000" \
        $(ovs-vsctl --bare --columns=name find interface type=vxlan))'
}

# add_plain_tunnel VNI HOST PEER: a bridge with one tunnel and one VM.
add_plain_tunnel() {
    local own peer
    own=$(cat "/tmp/hosts/$2/number") peer=$(cat "/tmp/hosts/$3/number")
    at "$2" "ovs-vsctl add-br plain$1 -- add-port plain$1 vm$1 -- set interface vm$1 type=internal mtu_request=1400 \
        -- add-port plain$1 tunnel$1 -- set interface tunnel$1 type=vxlan \
            options:key=$1 options:local_ip=10.0.0.$own options:remote_ip=10.0.0.$peer &&
        ip addr add 192.168.$1.$own/24 dev vm$1 && ip link set vm$1 up"
}

main
