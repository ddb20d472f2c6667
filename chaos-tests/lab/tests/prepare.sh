#!/bin/bash
# prepare.sh ASTERCTL CASE: runs the script of `asterctl host prepare` against a real ovsdb-server.
set -euo pipefail
[ -e /run/asterism-lab.sandbox ] || { echo "prepare.sh runs only in the laboratory's sandbox" >&2; exit 2; }

asterctl=$1 ip=10.0.0.4 dir=/etc/openvswitch/asterism listen=/usr/local/libexec/asterism/listen.sh
proxmox=$PWD/../../cluster-config/host/proxmox.sh
managers=--remote=db:Open_vSwitch,Open_vSwitch,manager_options table=db:Open_vSwitch,SSL
identity=("--private-key=$table,private_key" "--certificate=$table,certificate")
usual=("$managers" "${identity[@]}" "--bootstrap-ca-cert=$table,ca_cert")

listeners() {
    server "${usual[@]}"
    vsctl set-manager ptcp:6640 ptcp:6641:$ip ptcp:6642:127.0.0.1 -- set Open_vSwitch . external_ids:asterism-fence=1
    install -D /dev/null $dir/listen.sh
    exits 0 prepare ours
    said "removed the listener ptcp:6640" "ptcp:6641:$ip stays" "host update p1/a"
    exits 0 connect ours
    exits 1 connect other
    exits 1 ovsdb-client -p ours/admin.key -c ours/admin.pem -C both.pem list-dbs ssl:$ip:6640
    exits 1 ovsdb-client list-dbs tcp:$ip:6640
    exits 0 ovsdb-client list-dbs tcp:127.0.0.1:6642
    [ $dir/listen.sh -ef $listen ]

    server "${usual[@]}"
    exits 0 $listen
    exits 0 connect ours
    ip=10.0.0.5 exits 1 prepare ours
    ip=fd00::4 exits 0 prepare ours
    said "host add p1/a --ovsdb 'ssl:[fd00::4]'"
    ip='[fd00::4]' exits 0 connect ours
}

servers() {
    server "${usual[@]}" --remote=ptcp:6640:0.0.0.0
    refused ours "answers without TLS"
    server "${identity[@]}"
    refused ours "nothing answers"
    server "$managers" "${identity[@]}" --ca-cert=none
    refused ours "does not ask for a controller's certificate"

    server "$managers"
    vsctl set-manager ptcp:6640 -- set Manager ptcp:6640 inactivity_probe=9000 'external_ids:note="a: b"'
    refused ours "does not answer with the new certificate"
    exits 0 ovsdb-client list-dbs tcp:$ip:6640
}

authorities() {
    server "${usual[@]}"
    exits 0 prepare ours
    connect ours monitor Open_vSwitch Open_vSwitch next_cfg >session 2>&1 &
    local session=$!
    until [ -s session ]; do sleep 0.05; done
    cp $dir/host.key first.key
    exits 0 prepare ours
    cmp $dir/host.key first.key
    refused other --replace-ca --replace-identity
    cp -r other mixed
    cp ours/ovsdb-ca.pem mixed/
    refused mixed "its certificate is not from"
    rm mixed/ovsdb-ca.pem
    exits 7 prepare mixed
    said "pki replace-host-ca"

    kill -0 $session
    exits 0 prepare other --replace-ca
    exits 1 wait $session
    # A change that fails is undone.
    ovs-appctl -t ovsdb-server ovsdb-server/add-remote ptcp:6640:127.0.0.1
    ip=127.0.0.1 refused ours "another listener" --replace-ca
    exits 0 connect other
    exits 1 connect ours
}

identities() {
    server "${usual[@]}"
    vsctl set Open_vSwitch . external_ids:ovn-remote=ssl:$ip:6642
    refused ours OVN --replace-ca
    vsctl clear Open_vSwitch . external_ids -- add-br br0 -- set-controller br0 ssl:$ip
    refused ours OpenFlow
    vsctl set-ssl "$PWD"/other/{ovsdb.key,ovsdb.pem,ca.pem}
    refused ours other/ovsdb.key
    exits 0 prepare ours --replace-identity
    exits 0 connect ours

    vsctl set-ssl "$PWD"/other/{ovsdb.key,ovsdb.pem,ca.pem}
    exits 1 $listen
    exits 0 vsctl get-ssl
    said other/ovsdb.key
}

# Proxmox VE empties the database at each boot.
bridges() {
    server "${usual[@]}"
    exits 0 prepare ours
    vsctl add-br vmbr0 -- add-br ast1 -- add-br ast12 -- set Interface ast12 mtu_request=1400 \
        -- set Bridge ast1 external_ids:asterism-network=1 -- set Bridge ast12 external_ids:asterism-network=12 \
        external_ids:asterism-firewall=sealed fail_mode=secure datapath_type=netdev
    vsctl --columns=name,fail_mode,datapath_type,external_ids list Bridge ast1 ast12 >before
    bash "$proxmox" "$PWD" &>/dev/null &
    until [ -s $dir/bridges ]; do sleep 0.05; done

    server "${usual[@]}"
    exits 0 timeout 20 $listen --wait
    [ "$(vsctl list-br | xargs)" = "ast1 ast12" ]
    vsctl --columns=name,fail_mode,datapath_type,external_ids list Bridge ast1 ast12 | diff before -
    [ "$(vsctl get Interface ast12 mtu_request -- get Port ast12 trunks | xargs)" = "1400 [4095]" ]
}

# Starts a server with these options and an empty database.
server() {
    [ -z "${pid:-}" ] || { kill "$pid"; wait "$pid" || true; }
    rm -f conf.db db.sock
    ovsdb-tool create conf.db
    ovsdb-server conf.db --remote=punix:db.sock --pidfile -vconsole:off "$@" &
    pid=$!
    # The test waits until nothing has its output open.
    trap 'kill $pid' EXIT
    until [ -S db.sock ]; do sleep 0.02; done
    vsctl --retry init
}

# prepare CA [FLAG...]
prepare() {
    "$asterctl" host prepare p1/a --address $ip --dir "$@" | sh
}

# connect CA [COMMAND...]: as a controller of that CA, which accepts hosts of both.
connect() {
    ovsdb-client -p "$1/ovsdb.key" -c "$1/ovsdb.pem" -C both.pem "${2:-list-dbs}" ssl:$ip:6640 "${@:3}"
}

# refused CA REASON [FLAG...]
refused() {
    settings >before
    exits 1 prepare "$1" "${@:3}"
    said "is not prepared" "$2"
    settings | diff before -
}

settings() {
    vsctl get-ssl -- --columns=target,inactivity_probe,external_ids list Manager
    find /etc/openvswitch /usr/local/libexec -type f -exec sha256sum {} + | sort
}

exits() {
    local status=0
    "${@:2}" >output 2>&1 || status=$?
    [ $status = "$1" ] || { echo "${*:2}: exit code $status: $(<output)" >&2; exit 1; }
}

said() {
    for text; do
        grep -qF -- "$text" output || { echo "expected '$text' in: $(<output)" >&2; exit 1; }
    done
}

vsctl() {
    ovs-vsctl --no-wait "$@"
}

[ -d /usr/local/libexec ] || { mount -t tmpfs none /usr/local; mkdir /usr/local/libexec; }
mount -t tmpfs none /usr/local/libexec
mount -t tmpfs none /etc/openvswitch
ip link set lo up
ip address add $ip/32 dev lo
ip address add fd00::4/128 dev lo nodad
export OVS_RUNDIR=/run/host
mkdir $OVS_RUNDIR
cd $OVS_RUNDIR
for ca in ours other; do exits 0 "$asterctl" pki init --dir $ca; done
cat {ours,other}/ca.pem >both.pem
"$2"
