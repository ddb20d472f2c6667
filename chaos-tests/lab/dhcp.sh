#!/usr/bin/env bash
# Starts 1,000 interfaces at once on four laboratory hosts, and prints a table row with the time until all have an
# address: from Asterism's subnet, or from dnsmasq in a VM. For Asterism, also the cost of a guest that floods requests.
#
#   dhcp.sh asterism|dnsmasq ROUNDS    with asterism-lab on PATH
#   dhcp.sh                            prints the table's header
set -euo pipefail

# shellcheck source=chaos-tests/lab/four-hosts.sh
. "$(dirname "$0")/four-hosts.sh"
clients=$(realpath "$(dirname "$0")/dhcp_clients.py")
per_host=250

main() {
    if [ $# -eq 0 ]; then
        print_row "" RUNS "NEW INTERFACES, ms" "KNOWN ONES, ms" "FLOOD, % OF A CORE"
        return
    fi
    system=$1 rounds=${2:-}
    [[ $system =~ ^(asterism|dnsmasq)$ ]] || { echo "unknown system \`$system\`: expected asterism or dnsmasq" >&2; exit 2; }
    [[ $rounds =~ ^[1-9][0-9]*$ ]] || { echo "ROUNDS is \`$rounds\`: expected a number from 1" >&2; exit 2; }
    start_system "$system"
    "create_with_$system"
    add_ports
    for round in $(seq "$rounds"); do
        measure new "$round"
        sleep 2
        measure known "$round"
    done
    local flood=-
    [ "$system" = dnsmasq ] || flood=$(flood_percent)
    print_row "$system" "$rounds" "$(summary new)" "$(summary known)" "$flood"
}

print_row() {
    printf '%-8s %5s %22s %22s %20s\n' "$@"
}

create_with_asterism() {
    lab ctl -- network create n1 --pool p1:storage --subnet 10.7.0.0/16 --wait verified >/dev/null
}

# dnsmasq neither pings an address before it offers it, nor stores a lease. Both would only slow it down.
create_with_dnsmasq() {
    lab ctl -- network create n1 --pool p1:storage --wait verified >/dev/null
    lab vm add server --host p1/h1 --network n1 --address 10.7.255.254/16 >/dev/null
    lab exec server -- dnsmasq --keep-in-foreground --no-daemon --conf-file=/dev/null --port=0 --quiet-dhcp --no-ping \
        --leasefile-ro --dhcp-lease-max=65000 --dhcp-range=10.7.0.1,10.7.254.254,1h >"$work/dnsmasq.log" 2>&1 &
}

add_ports() {
    local host port ports
    for host in "${hosts[@]}"; do
        ports=()
        for port in $(seq $per_host); do ports+=(-- add-port ast1 "v$port" -- set Interface "v$port" type=internal); done
        vsctl "$host" "${ports[@]}"
        seq -f 'link set v%g up' $per_host | lab exec "$(host_name "$host")" -- ip -batch -
    done
}

# measure new|known ROUND: a new interface gets its MAC address when it starts, so no leader has seen that before.
measure() {
    local host start running=()
    start=$(($(date +%s) + 5))
    for host in "${hosts[@]}"; do
        lab exec "$(host_name "$host")" -- python3 -B "$clients" "$1" "$2" "$host" $per_host $start >"$work/host$host" &
        running+=($!)
    done
    for host in "${running[@]}"; do wait "$host"; done
    sort -n "$work"/host? | tail -1 >>"$work/$1"
}

# What a flood of 20 s adds to the CPU time of all three controllers.
flood_percent() {
    local idle before
    sleep 70 # The interfaces of earlier rounds are forgotten by then.
    before=$(controllers_ns)
    sleep 20
    idle=$(($(controllers_ns) - before)) before=$(controllers_ns)
    lab exec p1/h1 -- python3 -B "$clients" flood "$rounds" 1 1 "$(($(date +%s) + 20))"
    awk -v ns=$(($(controllers_ns) - before - idle)) 'BEGIN { printf "%.2f\n", ns / 20e7 }'
}

controllers_ns() {
    local process sum=0
    for process in $(descendants asterismd $$); do
        sum=$((sum + $(awk '{ sum += $1 } END { printf "%.0f", sum }' "$process"/task/*/schedstat)))
    done
    echo $sum
}

main "$@"
