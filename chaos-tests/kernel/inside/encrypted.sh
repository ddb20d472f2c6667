#!/bin/bash
# Tests encrypted networks over two pools of two hosts. A capture of the underlay checks that no host sends their
# traffic in clear text, from creation to deletion and under faults.
set -euo pipefail
trap '[ $? = 0 ] || print_diagnostics' EXIT
. /share/networks.sh
. /share/capture.sh

# Only one network is dual: BFD on more links would overload an emulated CPU.
networks=(
    "red 101 --encrypted"
    "blue 102 --encrypted --resilience single"
    "teal 103 --encrypted --resilience single"
    "green 104 --encrypted --encapsulation gre --resilience single"
    "plain 105 --encapsulation geneve --resilience single"
    "bare 106 --encapsulation geneve --resilience single"
)
times=$(cat /share/times)

main() {
    capture_underlay
    controllers 1
    leave_processors_to_ipsec
    report "four hosts, one controller"
    create_networks
    vms
    wait_for_all_pairs
    report "all pairs are connected in each network"
    asterctl host show p1/a | grep -i "ipsec daemon.*$ike" >/dev/null
    assert_no_clear_text
    [ "$(seen 'esp')" -gt 0 ]
    [ "$(seen 'udp port 6081')" -gt 0 ]

    at b "ipsec stop" >/dev/null 2>&1
    sleep 2
    # `set -e` ignores commands negated with `!`.
    reaches b a 101 && { echo "b reaches a without its IPsec daemon"; exit 1; }
    report "without its IPsec daemon a host sends nothing: $(dropped b) packets dropped by its guard"
    assert_no_clear_text
    at b "ipsec start" >/dev/null 2>&1
    wait_for_all_pairs
    report "the IPsec daemon is back, and the network works"

    off c
    host c 3
    vms
    wait_for_all_pairs
    report "a host rebooted, and all pairs are connected"
    assert_no_clear_text

    local gaps=() failures=0 name
    for _ in $(seq "$times"); do
        gaps+=("$(gap_during 40 101 a d asterctl network rotate-keys --wait committed)")
        report "keys rotated: a gap of ${gaps[-1]} ms"
        wait_for_all_pairs && continue
        failures=$((failures + 1))
        for name in "${hosts[@]}"; do at "$name" "ipsec restart" >/dev/null 2>&1; done
        wait_for_all_pairs
    done
    [ "$times" = 1 ] || report "keys rotated: $(summarise "${gaps[@]}")"
    [ $failures = 0 ] || report "FAILED: $failures times some hosts stayed disconnected until their IPsec daemons were restarted"
    local rotated
    rotated=$(asterctl network rotate-keys --wait verified --wait-timeout 10m 2>/dev/null)
    report "$rotated"
    wait_for_all_pairs
    assert_no_clear_text

    local root others
    gaps=()
    for _ in $(seq "$times"); do
        # The standby's tunnels must be back too.
        within 300 asterctl verify red >/dev/null 2>&1
        root=$(root_of red) others=()
        for name in "${hosts[@]}"; do [ "$name" = "$root" ] || others+=("$name"); done
        gaps+=("$(gap_during 15 101 "${others[0]}" "${others[2]}" ip link set "to-$root" down)")
        report "the root cut off: a gap of ${gaps[-1]} ms for others"
        ip link set "to-$root" up
        wait_for_all_pairs
    done
    [ "$times" = 1 ] || report "the root cut off: $(summarise "${gaps[@]}")"
    assert_no_clear_text

    for network in red blue teal green; do asterctl network delete "$network" --wait committed >/dev/null; done
    within 120 no_secret_is_left
    report "the encrypted networks are deleted, and their secrets with them"
    assert_no_clear_text

    # Fewer networks from here on leave more CPU to the IPsec daemons.
    for network in plain bare; do asterctl network delete "$network" --wait committed >/dev/null; done
    networks=("rose 107 --encrypted --resilience single" "lime 108 --encrypted --encapsulation gre --resilience single")
    create_networks
    vms
    wait_for_all_pairs
    for name in a d; do change_address $name 107; done
    delete_networks
    within 120 no_secret_is_left
    assert_no_clear_text

    for name in "${hosts[@]}"; do certify "$name"; done
    networks=("gold 109 --encrypted --authentication certificates --resilience single")
    create_networks
    vms
    wait_for_all_pairs
    report "all pairs are connected in a network whose hosts have certificates"
    assert_no_clear_text
    within 120 no_secret_is_left
    [ $failures = 0 ]
}

# change_address HOST VNI: moves a host from 10.0.0.N to 10.0.0.1N as docs/tasks/HOSTS.md says.
change_address() {
    local number old new peer=a gap
    number=$(cat "/tmp/hosts/$1/number")
    old=10.0.0.$number new=10.0.0.1$number
    [ "$1" != a ] || peer=d
    at "$1" "sysctl -q net.ipv4.conf.all.promote_secondaries=1 && ip addr add $new/24 dev eth0"
    # strongSwan takes its address from the route, and ignores the tunnel's `local_ip`.
    at "$1" "ip route replace 10.0.0.0/24 dev eth0 src $new"
    gap=$(gap_during 30 "$2" "$1" $peer asterctl host update "${pool[$1]}/$1" \
        --transport "vm=$new" --ovsdb "tcp:$new" --wait verified --wait-unreachable --wait-timeout 10m 2>progress) ||
        { tail -n 3 progress; exit 1; }
    at "$1" "ip addr del $old/24 dev eth0"
    wait_for_all_pairs
    [ "$(seen "esp and src $new")" -gt 0 ]
    assert_no_clear_text
    report "$1 has the address $new: a gap of $gap ms"
}

# Gives a host a certificate, as an operator does (cluster-config/host/README.md).
certify() {
    local etc=/tmp/hosts/$1/etc
    mkdir -p "$etc/asterism"
    cp "certificates/$1.pem" "certificates/$1.key" certificates/ca.pem "$etc/asterism/"
    case $ike in strongswan) cp certificates/ca.pem "$etc/ipsec.d/cacerts/asterism.pem" && at "$1" "ipsec rereadcacerts" ;; esac
    at "$1" "ovs-vsctl set Open_vSwitch . external_ids:system-id=$1 other_config:certificate=/etc/asterism/$1.pem \
        other_config:private_key=/etc/asterism/$1.key other_config:ca_cert=/etc/asterism/ca.pem"
}

# reaches FROM TO VNI
reaches() {
    at "$1" "ping -c 1 -W 1 192.168.$3.$(cat "/tmp/hosts/$2/number") >/dev/null"
}

dropped() {
    at "$1" "nft list table inet asterism_guard" | sed -n 's/.*counter packets \([0-9]*\).*/\1/p'
}

main
