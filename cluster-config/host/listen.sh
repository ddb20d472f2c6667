#!/bin/sh
# Makes the OVSDB listen for Asterism's controllers. Proxmox VE deletes the database at each boot.
# With --wait, it also provides the bridges, which VMs need in order to start: it creates those that proxmox.sh
# has saved, or else waits up to a minute for the leader.
# Without --replace-identity, it leaves a switch alone that has got another certificate.
set -eu
dir=/etc/openvswitch/asterism
target=pssl:6640:$(cat "$(dirname "$(readlink -f "$0")")/address")

vsctl() {
    ovs-vsctl --timeout=30 --no-wait "$@"
}

fence() {
    vsctl --if-exists get Open_vSwitch . external_ids:asterism-fence
}

# The bridges get no tunnels, so they connect only local VMs. One with an enforced firewall forwards nothing.
create_saved_bridges() {
    while IFS=, read -r name mtu datapath fail_mode firewall; do
        ! vsctl br-exists "$name" || continue
        mark=external_ids:asterism-network=${name#ast}
        vsctl add-br "$name" \
            -- set Bridge "$name" "$mark" "datapath_type=\"$datapath\"" "fail_mode=${fail_mode:-[]}" \
            ${firewall:+"external_ids:asterism-firewall=$firewall"} \
            -- set Port "$name" "$mark" vlan_mode=trunk trunks=4095 \
            -- set Interface "$name" "$mark" "mtu_request=${mtu:-[]}" ||
            echo "the bridge $name could not be created" >&2
    done <$dir/bridges
}

key=$(vsctl --bare --columns=private_key list SSL)
if [ "${key:-$dir/host.key}" != $dir/host.key ] && [ "${1:-}" != --replace-identity ]; then
    echo "Open vSwitch uses $key, so the controllers can't connect; see 'asterctl host prepare --help'" >&2
    exit 1
fi

needs_leader=
if [ "${1:-}" = --wait ] && [ -z "$(fence)" ]; then
    if [ -e $dir/bridges ]; then create_saved_bridges; else needs_leader=yes; fi
fi
# Without the leader's mark, the value stays when the host's last network goes.
vsctl set-ssl "$dir/host.key" "$dir/host.pem" "$dir/controllers.pem" \
    -- set Open_vSwitch . other_config:max-revalidator=100 -- remove Open_vSwitch . external_ids asterism-revalidator

# Other listeners on the port would block this one, or bypass TLS. Those on loopback serve local software.
for manager in $(vsctl --bare --columns=_uuid list Manager); do
    listener=$(vsctl --bare --columns=target list Manager "$manager")
    case $listener in
        "$target" | *:127.*.*.* | *:\[::1\]) ;;
        p???: | p???::* | p???:6640 | p???:6640:*)
            vsctl remove Open_vSwitch . manager_options "$manager"
            echo "note: removed the listener $listener; local software can have its own, ptcp:6640:127.0.0.1" >&2
            ;;
    esac
done
vsctl get-manager | grep -qxF "$target" ||
    vsctl -- --id=@new create Manager "target=\"$target\"" -- add Open_vSwitch . manager_options @new >/dev/null

[ -n "$needs_leader" ] || exit 0
# Each write of the leader changes the fence.
for _ in $(seq 20); do
    before=$(fence)
    sleep 3
    [ -z "$before" ] || [ "$(fence)" != "$before" ] || exit 0
done
echo "no controller has finished configuring this host; VMs on private networks may not start" >&2
