#!/usr/bin/env bash
# Measures what the tests of paths achieve and cost on four laboratory hosts, with asterism-lab on PATH.
#
#   sick-center.sh own|shared|root    prints rows: TCP through a sick center with such tunnels, or the root of two pools
#   sick-center.sh                    prints their header
#   sick-center.sh idle ROUNDS        compares the CPU time of idle switches with and without the tests
#   sick-center.sh calm MINUTES       fails on a move or a false critical alarm, while TCP saturates the center at times
#   sick-center.sh flood MINUTES      the same with UDP that has no limit
set -euo pipefail

inside=$(realpath "$(dirname "$0")/../kernel/inside")
# shellcheck source=chaos-tests/lab/four-hosts.sh
. "$(dirname "$0")/four-hosts.sh"
# shellcheck source=chaos-tests/kernel/inside/defects.sh
. "$inside/defects.sh"

main() {
    case $* in
        "") print_defect "" "ITS PORT" "MBIT/S BEFORE" SICK AFTER "BACK AFTER, s" NAMED ;;
        own | shared) start p1/h3 p1/h4 --tunnels "$1" && measure_defects "$1 tunnels" p1/h1 p1h1t ;;
        root) pools=2 && start p1/h2 p2/h2 --pool p2 && measure_defects "root of two pools" p1/h1 p1h1t ;;
        "idle "[1-9]*) start p1/h3 p1/h4 && compare_idle "$2" ;;
        "calm "[1-9]*) start p1/h3 p1/h4 && stay_calm "$2" TCP --parallel 8 --congestion cubic ;;
        "flood "[1-9]*) start p1/h3 p1/h4 && stay_calm "$2" UDP --udp --bitrate 0 --length 1400 ;;
        *) echo "unknown arguments \`$*\`: expected own, shared, root, idle ROUNDS, calm or flood MINUTES" >&2 && exit 2 ;;
    esac
}

asterctl() { lab ctl -- "$@"; }
underlay_nft() { lab exec fabric -- nft "$@"; }
transfers() { lab exec client -- python3 "$inside/transfers.py" "$1" 192.168.7.2 "${@:2}"; }

# start CLIENT_HOST SERVER_HOST OPTION...
start() {
    start_system asterism &&
        asterctl network create red --pool p1 "${@:3}" --wait verified >/dev/null &&
        lab vm add client --host "$1" --network red --address 192.168.7.1/24 >/dev/null &&
        lab vm add server --host "$2" --network red --address 192.168.7.2/24 >/dev/null || return
    lab exec server -- python3 "$inside/transfers.py" serve 2>/dev/null &
}

compare_idle() {
    local setting before
    local -A used=([on]=0 [off]=0)
    for _ in $(seq "$1"); do
        for setting in off on on off; do
            asterctl settings --measure-paths $setting >/dev/null
            sleep 3
            before=$(switch_time)
            sleep 12
            used[$setting]=$((used[$setting] + $(switch_time) - before))
        done
    done
    echo "${used[off]} ${used[on]}" | awk -v ms=$(($1 * 24000)) '{
        printf "four idle switches, of one core: %.1f %% without tests, %.1f %% with them; ratio %.2f\n",
            100 * $1 / ms, 100 * $2 / ms, $2 / $1 }'
}

# The CPU time of the laboratory's switches, in ms.
switch_time() {
    # shellcheck disable=SC2016
    lab exec fabric -- sh -c 'for pid in $(pgrep -x "ovs-vswitchd|ovsdb-server"); do cat /proc/$pid/task/*/schedstat; done' |
        awk '{ sum += $1 } END { printf "%.0f\n", sum / 1e6 }'
}

# stay_calm MINUTES LABEL IPERF3_OPTION...: one minute in four has traffic.
stay_calm() {
    local minute known moves alarms
    lab exec server -- iperf3 --server --port 5202 >/dev/null 2>&1 &
    sleep 1
    known=$(asterctl events | wc -l)
    for minute in $(seq "$1"); do
        if ((minute % 4 == 1)); then saturate "${@:3}"; else sleep 60; fi
    done
    asterctl events | tail -n +$((known + 1)) | tee "$work/events" >&2
    moves=$(grep -cE 'star-center|standby' "$work/events" || true)
    # VMs do lose packets at a saturated host, so only that alarm is true.
    alarms=$(grep -i critical "$work/events" | grep -vc saturated || true)
    echo "$1 minutes without faults, a quarter saturated by $2: $moves events about roles, $alarms false critical alarms"
    ((moves + alarms == 0))
}

saturate() {
    lab exec client -- iperf3 --client 192.168.7.2 --port 5202 --time 60 "$@" | grep receiver | tail -n 1 >&2
}

main "$@"
