# shellcheck shell=bash
# For benchmarks: four laboratory hosts under Asterism or under Debian's OVN. They end with the script.

hosts=(1 2 3 4)
# A script for Asterism may divide the hosts into two pools.
pools=1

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

vsctl() {
    lab exec "p1/h$1" -- ovs-vsctl "${@:2}"
}

start_laboratory() {
    local size=$((${#hosts[@]} / pools))
    local controllers=3 ready=(ctl -- host show "p$pools/h$size")
    [ "$1" != ovn ] || controllers=0 ready=(exec p1/h4 -- ovs-vsctl show)
    lab up --pools $pools --hosts $size --controllers $controllers >"$work/lab.log" 2>&1 &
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
            external_ids:ovn-encap-type=geneve "external_ids:ovn-encap-ip=10.20.1.$host" \
            external_ids:ovn-bridge-datapath-type=netdev
        lab exec "p1/h$host" -- env "OVN_RUNDIR=$work" ovn-controller -vconsole:off 2>/dev/null &
    done
    sleep 3
}
