#!/usr/bin/env bash
# Tests the packages in target/deb on new Debian systems:
#
#   chaos-tests/releases/install-test.sh [--build | --readme] OLDER_COMMIT RELEASE...
#
# Each system is a minimal root file system from mmdebstrap. It boots with systemd in a container without a network, and
# runs install-test-guest.sh. With --build, a copy of each system first builds the packages from a clean clone of HEAD.
# With --readme, a copy first runs `make demo` and `make test`. Both run as BUILD_USER, by default an ordinary user.
# Needs root. DEBIAN_MIRROR names another mirror.
set -euo pipefail
cd "$(dirname "$0")/../.."

source chaos-tests/releases/containers.sh

main() {
    local mode="" older release
    case ${1:-} in --build | --readme) mode=$1 && shift ;; esac
    [[ $# -ge 2 && $1 != -* ]] || fail "usage: install-test.sh [--build | --readme] OLDER_COMMIT RELEASE..."
    older=$(chaos-tests/releases/older.sh "$1")
    shift
    prepare_containers
    for release in "$@"; do
        local root=$scratch/$release packages=target/deb mirror
        mirror=$(chaos-tests/releases/debian-mirror.sh "$release")
        echo "== $release: create the system (after $SECONDS s)"
        mmdebstrap --quiet --variant=apt --include=systemd-sysv,dbus --aptopt='Acquire::Retries "5"' \
            "$release" "$root" "$mirror"
        case $mode in
        --build)
            make_in_copy "$root" "deb PROFILE=dev"
            packages=$scratch/copy/srv/asterism/target/deb
            ;;
        --readme) make_in_copy "$root" demo test ;;
        esac
        install -D -m 0644 -t "$root/srv/new" "$packages"/*.deb
        install -D -m 0644 -t "$root/srv/old" "$older"/*.deb
        install chaos-tests/releases/install-test-guest.sh "$root/srv/guest"
        container "$root" /srv/guest download "$mirror"
        echo "== $release: boot (after $SECONDS s)"
        boot_guest "$root" test || fail "the test failed on $release"
    done
    echo "== passed on $* in $SECONDS s"
}

# make_in_copy ROOT TARGET...
make_in_copy() {
    rm -rf --one-file-system "$scratch/copy"
    cp -a "$1" "$scratch/copy"
    chaos-tests/releases/install-test-source.sh "$scratch/copy" "${BUILD_USER:-tester}" "${@:2}"
}

main "$@"
