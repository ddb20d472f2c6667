#!/bin/sh
# Installs strongSwan, Open vSwitch's IPsec monitor and the guard from this directory. Needs apt and systemd.
set -eu

fail() {
    echo "$*" >&2
    exit 1
}

is_running() {
    ovs-appctl --timeout=5 -t ovs-monitor-ipsec tunnels/show && timeout 5 ipsec statusall | grep 'Status of IKE'
} >/dev/null 2>&1

# The packages start the daemon, which reads this file once.
action=start
cmp -s strongswan.conf /etc/strongswan.d/asterism.conf || action=restart
install -D -m 0644 strongswan.conf /etc/strongswan.d/asterism.conf
# The monitor needs the program `ipsec`, which Debian 13's package `strongswan` lacks, and AES-GCM.
DEBIAN_FRONTEND=noninteractive apt-get -qq install --no-remove --no-upgrade -o Dpkg::Options::=--force-confold \
    openvswitch-ipsec nftables strongswan-starter strongswan-charon libstrongswan-standard-plugins ||
    fail "apt can't install the packages; run 'apt-get update', and remove any other IKE daemon, such as charon-systemd"

# A restart interrupts encrypted traffic.
is_running || action=restart
systemctl enable --quiet openvswitch-ipsec
systemctl $action openvswitch-ipsec
tries=0
until is_running; do
    [ $((tries += 1)) -le 20 ] || fail "strongSwan or its monitor does not answer; see 'journalctl -u openvswitch-ipsec'"
    sleep 1
done

# The guard comes last, since it tells the controllers that the host is ready.
install -D -m 0644 guard.nft /etc/asterism/guard.nft
install -m 0644 asterism-guard.service /etc/systemd/system/
systemctl daemon-reload
systemctl enable --quiet asterism-guard
# A restart would take a ready host out of its networks for a moment.
action=reload-or-restart
ovs-vsctl --timeout=10 get Open_vSwitch . external_ids:asterism-guard >/dev/null 2>&1 || action=restart
systemctl $action asterism-guard
