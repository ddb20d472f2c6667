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
    [site]=10.0.0.8) supervisor=()
# The prefix of this run's network namespaces.
net=first-ping-$$

main() {
    local name
    prepare_containers
    trap 'tear_down; clean_up' EXIT
    create_system "${1:-bookworm}"
    ip netns add $net
    ip -n $net link add lan up type bridge
    for name in "${!address[@]}"; do create_machine "$name"; done
    ip -n $net-a link add storage up type veth peer storage netns $net-b
    for name in c1 c2 c3; do on $name 'dpkg --install /srv/*.deb' >/dev/null; done
    on you 'dpkg --install /srv/asterctl*.deb' >/dev/null
    for name in a b site; do on $name 'systemctl unmask --quiet ovsdb-server && systemctl start openvswitch-switch'; done
    for name in a b; do plug_transport $name; done
    plug_vlan
    follow_readme
    check_traffic
    on you 'asterctl check quorum-critical certs hosts'

    echo "== host b boots with an empty OVSDB"
    halt b
    rm "$scratch/b/var/lib/openvswitch/conf.db"
    boot b
    # The boot has waited for the bridge.
    on b 'ovs-vsctl add-port ast1 vm0 -- set Interface vm0 external_ids:attached-mac=\"52:54:00:00:00:02\"'
    plug_transport b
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
    if [[ $1 = [ab] ]]; then
        ip netns add "$net-vm-$1"
        ip -n "$net-$1" link add vm0 up mtu 1446 type veth \
            peer eth0 address "52:54:00:00:00:0${address[$1]##*.}" netns "$net-vm-$1"
        ip -n "$net-vm-$1" link set eth0 up
        # The userspace datapath does not complete checksums.
        ip netns exec "$net-vm-$1" ethtool --offload eth0 tx off >/dev/null
    fi
    boot "$1"
}

# The userspace datapath needs the address for tunnels on a bridge.
plug_transport() {
    on "$1" "ovs-vsctl add-br phy -- set Bridge phy datapath_type=netdev -- add-port phy storage
        ip link set storage up arp off && ip link set phy up && ip address replace 10.20.1.${address[$1]##*.}/24 dev phy"
}

# Host a has a NIC to a switch of the site, which itself has an address in VLAN 120.
plug_vlan() {
    local name
    ip -n $net-a link add office up type veth peer office netns $net-site
    for name in a site; do
        on $name 'ip link set office up arp off
            ovs-vsctl add-br br1 -- set Bridge br1 datapath_type=netdev -- add-port br1 office'
    done
    on site 'ovs-vsctl set Port br1 tag=120 && ip link set br1 up && ip address add 192.168.7.254/24 dev br1'
}

follow_readme() {
    local prompt command count=0 dhcp="udhcpc --foreground --quit --now --retries 10 --interface eth0"
    while read -r prompt command; do
        echo "$prompt $command"
        case $command in
            # `asterismd init` has printed these commands, in the same order.
            *:...) command=$(grep ' join ' "$scratch/output" | sed -n "${count}p" | grep -F "${command%...}") ;;
            "asterctl host add "*) command+=" --datapath netdev" ;;
            # The guests boot.
            "ping "*) on web "$dhcp" && on db "$dhcp" ;;
            # Without a terminal, nobody can confirm.
            *" --gateway "* | *" --mode enforce "*) command+=" --yes" ;;
        esac
        on "${prompt%?}" "$command" | tee --append "$scratch/output"
        count=$((count + 1))
    done < <(grep -E '^[a-z0-9]+[#$] ' README.md | sed 's/  *# .*//')
    grep -q '3 received' "$scratch/output" || fail "README's commands lead to no ping"
    echo "== $count commands"
}

check_traffic() {
    on db 'ping -c 1 -w 5 192.168.7.254' >/dev/null || fail "db does not reach the VLAN"
    ! answers site 192.168.7.2/5432 || fail "the VLAN passes the firewall"
    answers web 192.168.7.2/5432 || fail "the rule does not let web reach db"
    ! answers web 192.168.7.2/22 || fail "web reaches another port of db"
    ! answers db "$(on web 'ip -4 -brief address show eth0' | grep -o '192[^/]*')/5432" || fail "db reaches web"
    echo "== the gateway works, and the firewall passes only what its rules allow"
}

# answers SYSTEM ADDRESS/PORT: nothing listens there, so the answer is a reset.
answers() {
    [[ $(on "$1" "timeout 3 bash -c '</dev/tcp/$2'" 2>&1) = *"Connection refused"* ]]
}

# on SYSTEM COMMANDS
on() {
    local enter
    case $1 in
        web) enter=(ip netns exec "$net-vm-a") ;;
        db) enter=(ip netns exec "$net-vm-b") ;;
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
