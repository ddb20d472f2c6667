#!/bin/sh
# Makes the OVSDB listen for Asterism's controllers. Proxmox VE deletes the database at each boot.
# With --wait, it then waits up to a minute for the bridges, which VMs need in order to start.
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

key=$(vsctl --bare --columns=private_key list SSL)
if [ "${key:-$dir/host.key}" != $dir/host.key ] && [ "${1:-}" != --replace-identity ]; then
    echo "Open vSwitch uses $key, so the controllers can't connect; see 'asterctl host prepare --help'" >&2
    exit 1
fi

was_managed=$(fence)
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

[ "${1:-}" = --wait ] && [ -z "$was_managed" ] || exit 0
# Each write of the leader changes the fence.
for _ in $(seq 20); do
    before=$(fence)
    sleep 3
    [ -z "$before" ] || [ "$(fence)" != "$before" ] || exit 0
done
echo "no controller has finished configuring this host; VMs on private networks may not start" >&2
