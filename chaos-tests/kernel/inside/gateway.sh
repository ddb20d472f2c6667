#!/bin/bash
# Tests the failures of a gateway on the kernel datapath. Each pause of traffic must keep its promised limit.
# shellcheck disable=SC1091,SC2034,SC2154
set -euo pipefail
trap '[ $? = 0 ] || print_diagnostics' EXIT
. /share/networks.sh
. /share/site.sh

networks=("red 101 --gateway p1:br1,vlan=120 --yes")
# The promises of docs/internals/FAILURE-LIMITS.md for a gateway.
move_limit_ms=500
failover_limit_ms=700
lost_vlan_limit_ms=2500

main() {
    create_site
    stop_ipsec_monitors
    controllers 1
    create_networks
    start_vms

    local leader
    for leader in with without; do
        try "root without power" off boot root
        try "root frozen" freeze thaw root
        try "root cut off" unplug plug root
        try "root and standby partitioned" part unpart root
        try "standby without power" off boot standby
    done
    leader=with
    try "root without carrier" lose_carrier restore_carrier root $lost_vlan_limit_ms
    settle
    cp "/tmp/hosts/$root/conf.db" backup.db
    try "planned exchange" promote true standby $move_limit_ms
    leader=without
    try "former root with its old database" restore true standby
    move_silent_addresses
    [ "$missed_promises" = 0 ]
}

# Host d has 500 addresses that send one frame each. Only announcements can move them to the standby.
move_silent_addresses() {
    settle
    cat >/tmp/silent.py <<'END'
import socket, time
link = socket.socket(socket.AF_PACKET, socket.SOCK_RAW)
link.bind(("vm101", 0))
for number in range(500):
    link.send(bytes.fromhex(f"ffffffffffff02aa0000{number:04x}88b5") + bytes(50))
    time.sleep(0.1)
END
    # An emulated switch can't revalidate a hundred flows for each new address.
    local name known relearned
    for name in "${hosts[@]}"; do at "$name" ovs-vsctl set Open_vSwitch . other_config:max-idle=1000; done
    at d "python3 /tmp/silent.py"
    # Learning may overload the emulated switches, and move the roles.
    settle
    known=$(learned_at "$root")
    unplug "$root"
    sleep 20
    relearned=$(learned_at "$standby")
    report "root cut off: the site had $known of 500 silent addresses there, and relearned $relearned"
    ((known == 500 && relearned == 500)) || miss_promise "the site must learn all addresses"
}

learned_at() { bridge fdb show dev "site-$1" | grep -c '^02:aa:00:00' || true; }

# try WHAT FAULT REPAIR ROLE [LIMIT_MS]: both commands get the host with that role.
try() {
    settle
    local host=${!4} pings gap
    [ "$leader" = with ] || kill -KILL "${controller_pids[1]}"
    ping -D -i 0.05 -w 12 192.168.101.4 >pings &
    pings=$!
    sleep 1
    "$2" "$host"
    wait $pings || true
    gap=$(longest_gap 11 <pings)
    check_reached 4
    check_quiet
    "$3" "$host"
    check_quiet
    [ "$leader" = with ] || start_controller 1
    judge_gap "$1, $leader a controller" "$gap" "${5:-$failover_limit_ms}"
}

# Waits until the standby could take over and all VMs answer. Sets `root` and `standby`.
settle() {
    local number
    within 180 is_at_rest
    for number in 1 2 3 4; do
        check_reached $number
    done
    root=$(root_of red)
    standby=$([ "$root" = a ] && echo b || echo a)
}

# After a failure, an ARP request lets the other cases run.
check_reached() {
    ! ping -c 1 -w 20 "192.168.101.$1" >/dev/null || return 0
    local mac name
    mac=$(ip neigh show "192.168.101.$1" dev office | awk '{ print $3 }')
    miss_promise "VM $1 is unreachable; the site has $(bridge fdb show br site | grep "$mac")"
    for name in "${hosts[@]}"; do
        echo "$name: $(at "$name" ovs-appctl -T 3 fdb/show ast1 | grep "$mac")"
    done
    ip neigh del "192.168.101.$1" dev office
    within 30 office_reaches "$1"
    ip neigh replace "192.168.101.$1" lladdr "$mac" dev office
}

is_at_rest() {
    local found
    found=$(asterctl verify red 2>&1) && ! grep -q 'detour\|changed\|waits' <<<"$found"
}

# In a loop, one broadcast would return thousands of times.
check_quiet() {
    local counter=/sys/class/net/site/statistics/rx_packets before
    before=$(cat $counter)
    ping -b -c 1 -W 2 192.168.101.255 >/dev/null 2>&1 || true
    [ $(($(cat $counter) - before)) -lt 200 ] || { echo "the VLAN has a loop"; exit 1; }
}

# No network is encrypted, and the monitors would read every change.
stop_ipsec_monitors() { pkill -f ovs-monitor-ipsec || true; }

# The VMs send no ARP and no IPv6, from which switches would learn their places.
start_vms() {
    local number mac
    vms
    for number in "${!hosts[@]}"; do
        mac=$(at "${hosts[$number]}" "sysctl -qw net.ipv6.conf.vm101.disable_ipv6=1
            ip neigh replace 192.168.101.254 lladdr $(cat /sys/class/net/office/address) dev vm101
            ip -br link show vm101" | awk '{ print $3 }')
        at "${hosts[$number]}" "ovs-vsctl set Interface vm101 external_ids:attached-mac='\"$mac\"'"
        ip neigh replace "192.168.101.$((number + 1))" lladdr "$mac" dev office
    done
}

boot() {
    while ip link show "site-$1" >/dev/null 2>&1; do sleep 0.1; done
    host "$1" "$(cat "/tmp/hosts/$1/number")"
    join_site "$1"
    stop_ipsec_monitors
    start_vms
}

restore() {
    off "$1"
    cp backup.db "/tmp/hosts/$1/conf.db"
    boot "$1"
}

# The kernel keeps forwarding the cached flows.
freeze() { ip netns pids "$1" | xargs kill -STOP; }
thaw() { ip netns pids "$1" | xargs kill -CONT; }
unplug() { ip link set "to-$1" down; }
plug() { ip link set "to-$1" up; }
part() { ip -n a route add blackhole 10.0.0.2; }
unpart() { ip -n a route del blackhole 10.0.0.2; }
lose_carrier() { ip link set "site-$1" down; }
restore_carrier() { ip link set "site-$1" up; }
promote() { asterctl network move-center red --to "p1/$1" >/dev/null; }

main
