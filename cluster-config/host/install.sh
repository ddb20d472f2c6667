#!/bin/sh
# install.sh POOL/HOST IP: installs the files that the script of `asterctl host prepare` has unpacked here.
set -eu
umask 022
host=$1 address=$2 dir=/etc/openvswitch/asterism

fail() {
    echo "$host is not prepared, and nothing was changed: $*" >&2
    exit 1
}

[ "$(id -u)" = 0 ] || fail "this script needs root"
[ ! -e /etc/xensource-inventory ] || fail "XAPI manages this host; use 'asterctl pool add --xapi'"
key=$(ovs-vsctl --timeout=10 --bare --columns=private_key list SSL) ||
    fail "Open vSwitch does not run; on Debian, install openvswitch-switch"
[ -n "$(ip -oneline address show to "$address")" ] || fail "$address is not an address of this machine"
[ "${key:-$dir/host.key}" = $dir/host.key ] ||
    fail "Open vSwitch has one TLS identity, and uses $key; if nothing needs that, run 'ovs-vsctl del-ssl'"

if [ -e guard.nft ]; then
    { command -v apt-get >/dev/null && [ -d /run/systemd/system ]; } ||
        fail "--encryption needs apt and systemd; cluster-config/host/README.md has the steps for other systems"
    DEBIAN_FRONTEND=noninteractive apt-get -qq install openvswitch-ipsec openssl strongswan nftables
    install -D -m 0644 guard.nft /etc/asterism/guard.nft
    install -m 0644 strongswan.conf /etc/strongswan.d/asterism.conf
    install -m 0644 asterism-guard.service /etc/systemd/system/
fi

case $address in *:*) address="[$address]" ;; esac
install -d $dir
install -m 0644 host.pem controllers.pem $dir
# Some distributions run Open vSwitch as its own user.
install -m 0600 -o "$(stat -c %u /etc/openvswitch)" host.key $dir
install listen.sh $dir
echo "$address" >$dir/address
$dir/listen.sh

if [ -d /run/systemd/system ]; then
    install -m 0644 asterism-host.service /etc/systemd/system/
    systemctl daemon-reload
    systemctl enable --quiet asterism-host
    [ ! -e guard.nft ] || systemctl enable --quiet --now asterism-guard openvswitch-ipsec
else
    echo "note: without systemd, run '$dir/listen.sh --wait' at each boot if the OVSDB does not survive it" >&2
fi
echo "$host is prepared. Next: asterctl host add $host --ovsdb 'ssl:$address' --transport NAME=IP"
