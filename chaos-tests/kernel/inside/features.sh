#!/bin/bash
# Sends packets through shared tunnels, a gateway and firewalls on the kernel datapath, plain and encrypted, before and
# after the root is cut off. A capture of the underlay checks that encrypted networks send nothing in clear text, from
# their creation through new keys to their deletion.
# The sourced files define `hosts` and read `networks`.
# shellcheck source=/dev/null disable=SC2034,SC2154
set -euo pipefail
trap '[ $? = 0 ] || print_diagnostics' EXIT
. /share/networks.sh
. /share/capture.sh
. /share/site.sh

networks=(
    "red 101 --encrypted --tunnels shared --gateway p1:br1,vlan=120,allow-unencrypted --yes"
    "green 102 --encrypted --encapsulation gre"
    "plain 103 --encapsulation geneve --tunnels shared"
)
# The client is on host c. Its packets to the other pool pass the root, a or b.
hosts=(a b c)

main() {
    off d
    capture_underlay
    create_site
    controllers 1
    leave_processors_to_ipsec
    create_networks
    vms
    wait_for_all_pairs
    within 300 office_reaches 3
    report "all pairs are connected in each network, and the VLAN reaches the other pool"

    within 300 all_paths_are_measured
    report "test packets pass each path"

    asterctl network rotate-keys --wait verified --wait-timeout 10m >/dev/null 2>&1
    wait_for_all_pairs
    report "keys rotated, and all pairs are connected"

    check_host_is_outside
    report "with the settings of XCP-ng, a guest reaches its host only while that is declared a member"

    enforce_firewalls
    check_firewalls a
    check_firewalls b
    report "each firewall admits the client and its replies, and refuses the other direction"

    local root other
    root=$(root_of red)
    other=$([ "$root" = a ] && echo b || echo a)
    ip link set "to-$root" down
    ip link set "site-$root" down
    check_firewalls "$other"
    within 120 is_root "$other"
    report "the same after the root was cut off, and the standby is elected"

    ip link set "to-$root" up
    ip link set "site-$root" up
    check_firewalls "$root"
    report "the same after the old root is back"

    check_reset_opens_nothing
    report "a reset of the switch without a leader opens no firewall"

    asterctl network delete red --yes --wait committed >/dev/null
    asterctl network delete green --yes --wait committed >/dev/null
    within 120 no_secret_is_left
    report "the encrypted networks are deleted, and their secrets with them"

    [ "$(seen esp)" -gt 0 ]
    [ "$(seen 'udp port 6081')" -gt 0 ]
    assert_no_clear_text
    report "no encrypted network has sent clear text"
}

# XCP-ng sets each bridge up, and accepts packets there for any address of the host.
check_host_is_outside() {
    at b "sysctl -q net.ipv4.conf.{all,ast3}.rp_filter=0 net.ipv6.conf.ast3.disable_ipv6=1 && ip link set ast3 up
        nft 'add table ip probe; add chain ip probe in { type filter hook input priority 0; }
            add rule ip probe in iifname ast3 udp dport 5514 counter'"
    at c "ip route add 10.9.9.9 dev vm103 && ip neigh add 10.9.9.9 lladdr ff:ff:ff:ff:ff:ff dev vm103"
    at b "ip addr add 10.9.9.9/32 dev lo"
    assert_refused host_hears_guest
    at b "ovs-vsctl set Interface ast3 external_ids:vm-id=host"
    within 120 host_hears_guest
    at b "ovs-vsctl remove Interface ast3 external_ids vm-id && ovs-vsctl wait-until Port ast3 trunks=4095"
}

host_hears_guest() {
    at c "for _ in 1 2 3; do echo >/dev/udp/10.9.9.9/5514; sleep 0.2; done"
    [[ $(at b "nft list table ip probe") != *"packets 0 "* ]]
}

# The toolstack of XCP-ng runs `emer-reset` at each start, after which the switch forwards without rules.
check_reset_opens_nothing() {
    at c "ovs-vsctl add-port ast3 near -- set Interface near type=internal external_ids:iface-id=near \
            external_ids:attached-mac='\"02:00:00:00:00:99\"' mac='\"02:00:00:00:00:99\"' mtu_request=1400
        ip netns add near && ip link set near netns near
        ip -n near addr add 192.168.103.99/24 dev near && ip -n near link set near up"
    within 300 reaches c 192.168.103.99
    at c "ovs-vsctl wait-until Port near protected=true"
    assert_refused at c "ip netns exec near ping -c 1 -W 1 192.168.103.3 >/dev/null"

    kill -STOP "${controller_pids[1]}"
    at c "ovs-vsctl emer-reset && ovs-ofctl dump-flows ast3" | grep "priority=0 actions=NORMAL" >/dev/null
    assert_refused at c "ip netns exec near ping -c 3 -W 1 192.168.103.3 >/dev/null"
    kill -CONT "${controller_pids[1]}"
    within 300 reaches c 192.168.103.99
}

# The client may ping all VMs, and the VLAN may ping the client.
enforce_firewalls() {
    local network name vni host
    for network in "${networks[@]}"; do
        read -r name vni _ <<<"$network"
        for host in "${hosts[@]}"; do
            at "$host" "ovs-vsctl set Interface vm$vni external_ids:attached-mac='\"$(mac_of "$host" "$vni")\"'"
        done
        firewall set "$name" --mode enforce --default deny
        firewall allow "$name" client --from "mac:$(mac_of c "$vni")" icmp
    done
    firewall allow red office --from 192.168.101.254 --to "mac:$(mac_of c 101)" icmp
    within 600 asterctl verify >/dev/null 2>&1
}

# check_firewalls SERVER: an allowed ping before each forbidden one shows that the path works.
check_firewalls() {
    local vni number
    number=$(cat "/tmp/hosts/$1/number")
    for vni in 101 102 103; do
        within 300 reaches c "192.168.$vni.$number"
        assert_refused reaches "$1" "192.168.$vni.3"
    done
    within 300 office_reaches 3
    assert_refused office_reaches "$number"
}

# Each pair of hosts has one path for each of VXLAN, GRE and Geneve.
all_paths_are_measured() {
    [[ $(asterctl verify 2>&1) = *" 9 paths measured"* ]]
}

assert_refused() {
    ! "$@" || { echo "a forbidden ping was answered: $*"; exit 1; }
}

is_root() { [ "$(root_of red)" = "$1" ]; }
firewall() { asterctl firewall "$@" --yes --wait committed >/dev/null; }
mac_of() { ip -n "$1" -brief link show "vm$2" | awk '{ print $3 }'; }
reaches() { ip netns exec "$1" ping -c 1 -W 1 "$2" >/dev/null; }

main
