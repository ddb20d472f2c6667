#!/bin/bash
# proxmox.sh [DIRECTORY]: copies the MAC addresses of Proxmox VE's guests to their ports, until the OVSDB stops.
# A firewall needs them there, and Proxmox VE makes a new port at each start, migration and hot plug.
# It also saves the list of bridges, from which listen.sh creates them at the next boot.
set -euo pipefail
shopt -s nullglob
# The file of a guest that migrates here still belongs to its former node.
nodes=${1:-/etc/pve/nodes}
saved=/etc/openvswitch/asterism/bridges

main() {
    # A hot plug changes the file after the port, so the comparison is also repeated every 5 s.
    while read -r -t 5 || [ $? -gt 128 ]; do
        copy_addresses
        save_bridges
    done < <(ovsdb-client --format=json monitor Open_vSwitch Interface name)
}

copy_addresses() {
    local port ids mac
    rows Interface name,external_ids |
        while IFS=, read -r port ids; do
            [[ $port =~ ^(tap|veth|fwln|fwpr)([0-9]+)[iop]([0-9]+)$ ]] || continue
            read_address "${BASH_REMATCH[2]}" "net${BASH_REMATCH[3]}"
            [[ -z $mac || $ids == *"attached-mac=$mac"* ]] ||
                ovs-vsctl --timeout=30 --no-wait --if-exists set Interface "$port" "external_ids:attached-mac=\"$mac\""
        done
}

# One line for each bridge of VMs: NAME,MTU,DATAPATH,FAIL_MODE,FIREWALL.
save_bridges() {
    local bridges interfaces name datapath fail_mode ids list=
    # Until listen.sh has run, the empty database says nothing about the bridges.
    [[ $(ovs-vsctl --timeout=30 get-manager) == *pssl:* ]] || return 0
    bridges=$(rows Bridge name,datapath_type,fail_mode,external_ids)
    interfaces=$'\n'$(rows Interface name,mtu_request)
    while IFS=, read -r name datapath fail_mode ids; do
        [[ $name =~ ^ast[0-9]+$ && $ids == *asterism-network=* && $interfaces =~ $'\n'$name,([0-9]*) ]] || continue
        list+="$name,${BASH_REMATCH[1]},$datapath,$fail_mode,"
        [[ ! $ids =~ asterism-firewall=([a-z]+) ]] || list+=${BASH_REMATCH[1]}
        list+=$'\n'
    done < <(sort <<<"$bridges")
    cmp -s $saved <(printf %s "$list") || { printf %s "$list" >$saved.new && sync $saved.new && mv $saved.new $saved; }
}

# rows TABLE COLUMNS
rows() {
    ovs-vsctl --timeout=30 --format=csv --data=bare --no-headings "--columns=$2" list "$1"
}

# read_address GUEST INTERFACE: sets `mac`, which is empty unless the interface is on a bridge of Asterism.
read_address() {
    local file line
    mac=
    for file in "$nodes"/*/{qemu-server,lxc}/"$1.conf"; do
        # Sections have snapshots and pending changes.
        while read -r line && [[ $line != \[* ]]; do
            if [[ $line == "$2:"*bridge=ast* && $line =~ =(([[:xdigit:]]{2}:){5}[[:xdigit:]]{2})(,|$) ]]; then
                mac=${BASH_REMATCH[1],,}
            fi
        done <"$file" || true
    done
}

main
