#!/usr/bin/env bash
# Runs README's commands on new Debian systems with the packages in target/deb, up to a network over two pools with a
# subnet, and then a gateway and a firewall. Then a host boots with an empty OVSDB.
#
#   chaos-tests/releases/first-ping.sh [RELEASE]
#
# The prompt of a command names its system; commands with a bare `$` are skipped.
# Needs root. The systems share a private network. A container can't load a kernel module, so the hosts use the
# userspace datapath, and the VMs are network namespaces.
set -euo pipefail
cd "$(dirname "$0")/../.."
# shellcheck source=chaos-tests/releases/containers.sh
source chaos-tests/releases/containers.sh

declare -A address=([c1]=10.0.0.1 [c2]=10.0.0.2 [c3]=10.0.0.3 [you]=10.0.0.9 [a]=10.10.1.1 [b]=10.10.1.2
    [c]=10.10.1.3 [site]=10.0.0.8) supervisor=()
hosts=(a b c)
# The prefix of this run's network namespaces.
net=first-ping-$$

main() {
    local name findings
    prepare_containers
    trap 'tear_down; clean_up' EXIT
    create_system "${1:-bookworm}"
    ip netns add $net
    for name in lan storage office; do ip -n $net link add $name up type bridge; done
    for name in "${!address[@]}"; do create_machine "$name"; done
    for name in "${hosts[@]}"; do connect "$name" storage 1600; done
    create_vm web a 01
    create_vm db c 02
    for name in c1 c2 c3; do on $name 'dpkg --install /srv/*.deb' >/dev/null; done
    on you 'dpkg --install /srv/asterctl*.deb' >/dev/null
    for name in "${hosts[@]}" site; do
        on "$name" 'systemctl unmask --quiet ovsdb-server && systemctl start openvswitch-switch'
    done
    for name in "${hosts[@]}"; do plug_transport "$name"; done
    plug_vlan
    follow_readme
    check_traffic
    findings=$(on you 'asterctl doctor') || true
    [ "$findings" = 'nothing is wrong' ] || fail "doctor says: $findings"

    echo "== host c boots with an empty OVSDB"
    halt c
    rm "$scratch/c/var/lib/openvswitch/conf.db"
    boot c
    # The boot has waited for the bridge.
    on c 'ovs-vsctl add-port ast1 vm0 -- set Interface vm0 external_ids:attached-mac=\"52:54:00:00:00:02\"'
    plug_transport c
    on db 'ping -c 1 -w 60 192.168.7.254'
    echo "== passed in $SECONDS s"
}

create_system() {
    local root=$scratch/system
    mmdebstrap --quiet --variant=apt --aptopt='Acquire::Retries "5"' \
        --include=systemd-sysv,dbus,iproute2,openssh-server,openvswitch-switch \
        "$1" "$root" "$(chaos-tests/releases/debian-mirror.sh "$1")"
    cp target/deb/*.deb "$root/srv"
    ln -sf /bin/true "$root/usr/share/openvswitch/scripts/ovs-kmod-ctl"
    container "$root" sh -ec 'systemctl mask --quiet ovsdb-server
        mkdir -p ~/.ssh && cd ~/.ssh && ssh-keygen -q -t ed25519 -N "" -f id_ed25519 && cp id_ed25519.pub authorized_keys
        sed "s/^/* /" /etc/ssh/*.pub >known_hosts'
}

create_machine() {
    cp -a "$scratch/system" "$scratch/$1"
    ip netns add "$net-$1"
    ip -n $net link add "to-$1" up master lan type veth peer eth0 netns "$net-$1"
    ip -n "$net-$1" -batch - <<<"link set lo up"$'\n'"link set eth0 up"$'\n'"address add ${address[$1]}/8 dev eth0"
    boot "$1"
}

# connect SYSTEM NETWORK MTU: gives the system a NIC that is named after the physical network.
connect() {
    ip -n $net link add "$2-$1" up mtu "$3" master "$2" type veth peer "$2" mtu "$3" netns "$net-$1"
}

# create_vm NAME HOST LAST_BYTE_OF_MAC
create_vm() {
    ip netns add "$net-$1"
    ip -n "$net-$2" link add vm0 up type veth peer eth0 address "52:54:00:00:00:$3" netns "$net-$1"
    ip -n "$net-$1" link set eth0 up
    # The userspace datapath does not complete checksums.
    ip netns exec "$net-$1" ethtool --offload eth0 tx off >/dev/null
}

# The userspace datapath needs the address for tunnels on a bridge.
plug_transport() {
    on "$1" "ovs-vsctl add-br phy -- set Bridge phy datapath_type=netdev -- add-port phy storage
        ovs-vsctl set Interface phy mtu_request=1600
        ip link set storage up arp off && ip link set phy up && ip address replace 10.20.1.${address[$1]##*.}/24 dev phy"
}

# The hosts of p1 have a NIC to a switch of the site, which itself has an address in VLAN 120.
plug_vlan() {
    local name
    for name in a b site; do
        connect $name office 1500
        on $name 'ip link set office up arp off
            ovs-vsctl add-br br1 -- set Bridge br1 datapath_type=netdev -- add-port br1 office'
    done
    on site 'ovs-vsctl set Port br1 tag=120 && ip link set br1 up && ip address add 192.168.7.254/24 dev br1'
}

follow_readme() {
    local prompt command count=0
    while read -r prompt command; do
        echo "$prompt $command"
        case $command in
            # `asterismd init` has printed these commands, in the same order.
            *:...) command=$(grep ' join ' "$scratch/output" | sed -n "${count}p" | grep -F "${command%...}") ;;
            "asterctl host add "*) command+=" --datapath netdev" ;;
            # The guests boot.
            "ping "*) start_dhcp web && start_dhcp db ;;
            # Without a terminal, nobody can confirm.
            *" --gateway "* | *" --mode enforce "*) command+=" --yes" ;;
        esac
        on "${prompt%?}" "$command" 2>&1 | tee --append "$scratch/output"
        count=$((count + 1))
    done < <(grep -E '^[a-z0-9]+[#$] ' README.md | sed 's/  *# .*//')
    grep -q '3 received' "$scratch/output" || fail "README's commands lead to no ping"
    echo "== $count commands"
}

# A VM sees the files of this machine, so udhcpc's own script would overwrite /etc/resolv.conf.
start_dhcp() {
    cat >"$scratch/lease.sh" <<'END'
#!/bin/sh -e
[ "$1" = bound ] || exit 0
ip link set eth0 mtu "$mtu"
ip address add "$ip/$mask" dev eth0
END
    chmod +x "$scratch/lease.sh"
    on "$1" "udhcpc --foreground --quit --now --retries 10 --interface eth0 -O mtu --script $scratch/lease.sh"
}

check_traffic() {
    on db 'ping -c 1 -w 5 192.168.7.254' >/dev/null || fail "db does not reach the VLAN"
    ! answers site 192.168.7.2/5432 || fail "the VLAN passes the firewall"
    moves_file || fail "the rule does not let web send a large file to db"
    ! answers web 192.168.7.2/22 || fail "web reaches another port of db"
    ! answers db "$(on web 'ip -4 -brief address show eth0' | grep -o '192[^/]*')/5432" || fail "db reaches web"
    echo "== the gateway works, and the firewall passes only what its rules allow"
}

# Sends 10 MB from web to the port of db that README's rule allows.
moves_file() {
    local receive='import socket, shutil, sys
shutil.copyfileobj(socket.create_server(("", 5432)).accept()[0].makefile("rb"), sys.stdout.buffer)'
    head --bytes 10M /dev/urandom >"$scratch/sent"
    ip netns exec "$net-db" timeout 60 python3 -c "$receive" >"$scratch/received" &
    # shellcheck disable=SC2016
    on db 'for _ in {1..100}; do [ -z "$(ss -Hlt sport 5432)" ] || break; sleep 0.1; done'
    on web "timeout 60 cat $scratch/sent >/dev/tcp/192.168.7.2/5432" && wait $! && cmp "$scratch"/{sent,received}
}

# answers SYSTEM ADDRESS/PORT: nothing listens there, so the answer is a reset.
answers() {
    [[ $(on "$1" "timeout 3 bash -c '</dev/tcp/$2'" 2>&1) = *"Connection refused"* ]]
}

# on SYSTEM COMMANDS
on() {
    local enter
    case $1 in
        web | db) enter=(ip netns exec "$net-$1") ;;
        *) enter=(nsenter --all --target "$(init_of "$1")") ;;
    esac
    "${enter[@]}" env -i HOME=/root PATH=/usr/sbin:/usr/bin bash -eo pipefail -c "$2" </dev/null
}

init_of() {
    pgrep --exact systemd --parent "$(pgrep --full -- "^systemd-nspawn .* --directory $scratch/$1 " | paste -sd,)"
}

boot() {
    container "$scratch/$1" --network-namespace-path="/run/netns/$net-$1" --capability=CAP_NET_ADMIN --boot \
        >"$scratch/console-$1" 2>&1 &
    supervisor[$1]=$!
    for _ in {1..120}; do
        ! on "$1" 'systemctl is-active --quiet multi-user.target' 2>/dev/null || return 0
        sleep 1
    done
    fail "$1 does not boot: $(<"$scratch/console-$1")"
}

halt() {
    kill -KILL "$(init_of "$1")" || true
    wait "${supervisor[$1]}" || true
}

tear_down() {
    local name
    for name in "${!supervisor[@]}"; do halt "$name"; done
    for name in "/run/netns/$net" "/run/netns/$net"-*; do [ ! -e "$name" ] || ip netns delete "${name##*/}"; done
}

main "$@"
