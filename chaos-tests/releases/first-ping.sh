#!/usr/bin/env bash
# Runs README's commands on new Debian systems with the packages in target/deb, up to a ping between two VMs. Then a
# host boots with an empty OVSDB.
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

declare -A address=([c1]=10.0.0.1 [c2]=10.0.0.2 [c3]=10.0.0.3 [you]=10.0.0.9 [a]=10.10.1.1 [b]=10.10.1.2) supervisor=()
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
    for name in a b; do
        on $name 'systemctl unmask --quiet ovsdb-server && systemctl start openvswitch-switch'
        plug_transport $name
    done
    follow_readme
    on you 'asterctl check quorum-critical certs hosts'

    echo "== host b boots with an empty OVSDB"
    halt b
    rm "$scratch/b/var/lib/openvswitch/conf.db"
    boot b
    # The boot has waited for the bridge.
    on b 'ovs-vsctl add-port ast1 vm0'
    plug_transport b
    on vm 'ping -c 1 -w 60 192.168.7.2'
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
            peer eth0 address "52:54:00:00:00:0${address[$1]##*.}" mtu 1446 netns "$net-vm-$1"
        ip -n "$net-vm-$1" -batch - <<<"link set eth0 up"$'\n'"address add 192.168.7.${address[$1]##*.}/24 dev eth0"
    fi
    boot "$1"
}

# The userspace datapath needs the address for tunnels on a bridge.
plug_transport() {
    on "$1" "ovs-vsctl add-br phy -- set Bridge phy datapath_type=netdev -- add-port phy storage
        ip link set storage up arp off && ip link set phy up && ip address replace 10.20.1.${address[$1]##*.}/24 dev phy"
}

follow_readme() {
    local prompt command count=0
    while read -r prompt command; do
        echo "$prompt $command"
        case $command in
            # `asterismd init` has printed these commands, in the same order.
            *:...) command=$(grep ' join ' "$scratch/output" | sed -n "${count}p" | grep -F "${command%...}") ;;
            "asterctl host add "*) command+=" --datapath netdev" ;;
        esac
        on "${prompt%?}" "$command" | tee --append "$scratch/output"
        count=$((count + 1))
    done < <(grep -E '^[a-z0-9]+[#$] ' README.md | sed 's/  *# .*//')
    grep -q '3 received' "$scratch/output" || fail "README's commands do not end with a ping"
    echo "== $count commands"
}

# on SYSTEM COMMANDS
on() {
    local enter=(ip netns exec "$net-vm-a")
    [ "$1" = vm ] || enter=(nsenter --all --target "$(init_of "$1")")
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
