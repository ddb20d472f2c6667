#!/usr/bin/env bash
# Runs the script of `asterctl host prepare --encryption` on new Debian systems, and boots them again:
#
#   chaos-tests/releases/host-test.sh ASTERCTL RELEASE...
#
# Needs root. Each system has a private network, so the packages that the script may ask for are downloaded first.
set -euo pipefail
cd "$(dirname "$0")/../.."
# shellcheck source=chaos-tests/releases/containers.sh
source chaos-tests/releases/containers.sh

main() {
    [ $# -ge 2 ] || fail "usage: host-test.sh ASTERCTL RELEASE..."
    local release root step
    prepare_containers
    "$1" pki init --dir "$scratch/srv" >/dev/null
    "$1" host prepare p1/a --address 127.0.0.1 --dir "$scratch/srv" --encryption >"$scratch/srv/prepare"
    cp chaos-tests/releases/host-test-guest.sh "$scratch/srv/guest"
    for release in "${@:2}"; do
        root=$scratch/$release
        mmdebstrap --quiet --variant=apt --aptopt='Acquire::Retries "5"' \
            --include=systemd-sysv,dbus,iproute2,openvswitch-switch \
            "$release" "$root" "$(chaos-tests/releases/debian-mirror.sh "$release")"
        cp -a "$scratch/srv" "$root"
        container "$root" /srv/guest download
        for step in prepare rebooted; do
            echo "== $release: $step (after $SECONDS s)"
            boot_guest "$root" $step multi-user.target || fail "the test failed on $release"
        done
    done
    echo "== passed on ${*:2} in $SECONDS s"
}

main "$@"
