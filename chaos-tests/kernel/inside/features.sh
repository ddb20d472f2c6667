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

    asterctl network delete red --yes --wait committed >/dev/null
    asterctl network delete green --yes --wait committed >/dev/null
    within 120 no_secret_is_left
    report "the encrypted networks are deleted, and their secrets with them"

    [ "$(seen esp)" -gt 0 ]
    [ "$(seen 'udp port 6081')" -gt 0 ]
    assert_no_clear_text
    report "no encrypted network has sent clear text"
}

# The client may ping all VMs, and the VLAN may ping the client.
enforce_firewalls() {
    local network name vni host
    for network in "${networks[@]}"; do
        read -r name vni _ <<<"$network"
        for host in "${hosts[@]}"; do
            at "$host" "ovs-vsctl set Interface vm$vni external_ids:attached-mac='\"$(mac_of "$host" "$vni")\"'"
        done
        firewall set "$name" --mode enforce --default deny --fail closed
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
