# Networks whose tunnels use IPv6.

# Gives each host an IPv6 transport, and tests `networks` on it with the MTU that Asterism computes.
test_networks_over_ipv6() {
    local name address network vni common_options=(--pool p1:vm6 --pool p2:vm6)
    for name in "${hosts[@]}"; do
        address=fd00::$(cat "/tmp/hosts/$name/number")
        ip -n "$name" addr add "$address/64" dev eth0 nodad
        asterctl host update "${pool[$name]}/$name" --transport "vm6=$address" --wait committed >/dev/null
    done
    create_networks
    vms
    wait_for_all_pairs
    for network in "${networks[@]}"; do
        read -r name vni _ <<<"$network"
        within 300 asterctl verify "$name" >/dev/null 2>&1
        largest_packet_passes "$name" "$vni"
    done
}

# largest_packet_passes NETWORK VNI: from the first host to the last, without fragments on the underlay.
largest_packet_passes() {
    local mtu name fragments
    mtu=$(asterctl network show "$1" -o json | sed -n '0,/"mtu"/s/.*"mtu": *\([0-9]*\).*/\1/p')
    for name in a d; do at $name "ovs-vsctl set interface vm$2 mtu_request=$mtu"; done
    fragments=$(at a "grep Ip6FragCreates /proc/net/snmp6")
    within 60 at a "ping -c 1 -W 1 -M do -s $((mtu - 28)) 192.168.$2.4 >/dev/null"
    [ "$(at a "grep Ip6FragCreates /proc/net/snmp6")" = "$fragments" ] || { echo "$1: packets are fragmented"; exit 1; }
    report "$1 is verified over IPv6, and carries packets of $mtu bytes"
}
