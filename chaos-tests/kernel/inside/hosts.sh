# Test hosts. Each is a network namespace with a kernel-datapath switch, an IPsec daemon and the guard, as Debian
# packages them, and has its own files in /etc, /run and /var/lib/ipsec.
#
#   host NAME NUMBER      starts it, at 10.0.0.NUMBER on the bridge `underlay`; with the database that it had, if it had one
#   off NAME              takes its power away
#   at NAME COMMAND...    runs a command there

# strongswan or libreswan
ike=$(cat /setting/ike)

underlay() {
    # Without its own address, a bridge takes another when a port leaves.
    ip link add underlay address 02:00:00:00:01:00 type bridge
    ip addr add 10.0.0.100/24 dev underlay
    ip link set underlay up
}

host() {
    local name=$1 number=$2 home=/tmp/hosts/$1 own='' certificates=''
    mkdir -p "$home/run/openvswitch" "$home/ipsec/nss"
    [ -e "$home/etc" ] || cp -a /etc "$home/etc"
    case $ike in
        strongswan) cp /setting/strongswan.conf "$home/etc/strongswan.d/asterism.conf" ;;
        libreswan) own="mount --bind $home/ipsec /var/lib/ipsec;" certificates=--ipsec-d=/var/lib/ipsec/nss ;;
    esac
    echo "$number" >"$home/number"
    ip netns add "$name"
    ip link add "to-$name" type veth peer name eth0 netns "$name"
    ip link set "to-$name" master underlay up
    ip -n "$name" link set lo up
    ip -n "$name" link set eth0 up
    ip -n "$name" addr add "10.0.0.$number/24" dev eth0
    ip netns exec "$name" unshare --mount --propagation private bash -c "
        mount --bind $home/etc /etc; mount --bind $home/run /run; $own echo \$\$ >$home/pid; exec sleep infinity" >/dev/null 2>&1 &
    until [ -s "$home/pid" ]; do sleep 0.05; done
    at "$name" "
        [ -e $home/conf.db ] || ovsdb-tool create $home/conf.db /usr/share/openvswitch/vswitch.ovsschema
        ovsdb-server $home/conf.db --remote=punix:/run/openvswitch/db.sock --remote=ptcp:6640 --pidfile --detach --log-file=$home/ovsdb.log
        # Set the version as ovs-ctl does: a switch without one counts as never started.
        ovs-vsctl --no-wait init -- set Open_vSwitch . ovs_version=\$(ovs-vswitchd --version | sed -n 's/.* //p;q')
        nft -f /setting/guard.nft && ovs-vsctl --no-wait set Open_vSwitch . external_ids:asterism-guard=1
        ovs-vswitchd --pidfile --detach --log-file=$home/vswitchd.log
        /usr/share/openvswitch/scripts/ovs-monitor-ipsec --pidfile --ike-daemon=$ike --log-file=$home/ipsec.log --detach \
            $certificates unix:/run/openvswitch/db.sock
        ovs-vsctl --no-wait set Open_vSwitch . external_ids:asterism-ipsec=\"\$(ipsec --version | head -n 1 | tr ' ' _)\"
        until ipsec status; do sleep 0.5; done" >>"$home/log" 2>&1
    touch "$home/ready"
}

off() {
    local home=/tmp/hosts/$1
    ip netns pids "$1" | xargs -r kill -KILL
    ip netns del "$1"
    # The kernel removes the namespace asynchronously.
    while ip link show "to-$1" >/dev/null 2>&1; do sleep 0.1; done
    rm -rf "$home"/{pid,ready,run}
}

at() {
    local pid
    pid=$(cat "/tmp/hosts/$1/pid")
    shift
    nsenter --target "$pid" --mount --net bash -c "$*"
}
