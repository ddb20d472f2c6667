# shellcheck shell=bash
# For benchmarks: laboratory hosts, by default four, under Asterism or under Debian's OVN. They end with the script.

hosts=(1 2 3 4)
# A script may have more hosts, and divide them into pools of one size.
pools=1
# Further options of `asterism-lab up`.
lab_options=()

# start_system ovn|OTHER: sets `work` to a temporary directory.
start_system() {
    work=$(mktemp -d)
    trap 'lab down >/dev/null 2>&1; jobs -p | xargs -r kill 2>/dev/null || true; rm -rf "$work"' EXIT
    start_laboratory "$1"
    [ "$1" != ovn ] || start_ovn
}

lab() {
    asterism-lab --lab "many$$" "$@"
}

# host_name NUMBER: prints it as `pool/host`.
host_name() {
    local size=$((${#hosts[@]} / pools))
    echo "p$((($1 - 1) / size + 1))/h$((($1 - 1) % size + 1))"
}

vsctl() {
    lab exec "$(host_name "$1")" -- ovs-vsctl "${@:2}"
}

# descendants PATTERN PID: prints the directories in /proc of those whose name matches.
descendants() {
    local child
    for child in $(pgrep --parent "$2"); do
        grep -qxE "$1" "/proc/$child/comm" 2>/dev/null && echo "/proc/$child"
        descendants "$1" "$child"
    done
}

# summary NAME: the median and the range of the numbers in that file of `work`.
summary() {
    sort -n "$work/$1" | awk '{ all[NR] = $1 } END { print all[int((NR + 1) / 2)] " (" all[1] "-" all[NR] ")" }'
}

# The switches and OVN's agents.
switches() {
    descendants 'ovs-vswitchd|ovn-controller' $$
}

# Prints the share of one core that they use in ten seconds, in percent.
idle_percent() {
    local processes before
    mapfile -t processes < <(switches)
    ticks() { awk '{ sum += $14 + $15 } END { print sum }' "${processes[@]/%//stat}"; }
    before=$(ticks)
    sleep 10
    echo $((($(ticks) - before) * 10 / $(getconf CLK_TCK)))
}

start_laboratory() {
    local size=$((${#hosts[@]} / pools))
    local controllers=3 ready=(ctl -- host show "p$pools/h$size")
    [ "$1" != ovn ] || controllers=0 ready=(exec "p$pools/h$size" -- ovs-vsctl show)
    lab up --pools $pools --hosts $size --controllers $controllers --tcp "${lab_options[@]}" >"$work/lab.log" 2>&1 &
    for _ in {1..60}; do
        ! lab "${ready[@]}" >/dev/null 2>&1 || return 0
        sleep 1
    done
    cat "$work/lab.log" >&2
    return 1
}

start_ovn() {
    local database host
    export OVN_RUNDIR=$work OVN_LOGDIR=$work
    for database in nb sb; do
        ovsdb-tool create "$work/$database.db" /usr/share/ovn/ovn-$database.ovsschema
        ovsdb-server "$work/$database.db" "--remote=punix:$work/ovn${database}_db.sock" \
            "--unixctl=$work/$database.ctl" -vconsole:off &
    done
    sleep 1
    ovn-nbctl --no-wait init
    ovn-sbctl init
    ovn-northd -vconsole:off &
    for host in "${hosts[@]}"; do
        vsctl "$host" set Open_vSwitch . "external_ids:ovn-remote=unix:$work/ovnsb_db.sock" \
            external_ids:ovn-encap-type=geneve "external_ids:ovn-encap-ip=10.20.$(host_name "$host" | tr -d ph | tr / .)" \
            external_ids:ovn-bridge-datapath-type=netdev
        lab exec "$(host_name "$host")" -- env "OVN_RUNDIR=$work" ovn-controller -vconsole:off 2>/dev/null &
    done
    sleep 3
}
