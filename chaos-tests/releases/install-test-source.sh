#!/usr/bin/env bash
# Runs make targets in a clone of HEAD on a new Debian system: chaos-tests/releases/install-test-source.sh ROOT USER TARGET...
#
# ROOT is a root file system from mmdebstrap. It gets `make`, this machine's Rust and trusted certificates, and the
# user USER. Everything else must come from the targets: root gets the missing packages installed, and for another
# user this script runs the command that `make` prints. A second run on the same ROOT keeps what was compiled.
# Needs root.
set -euo pipefail
cd "$(dirname "$0")/../.."

clone=/srv/asterism
certificates=/opt/certificates.pem

main() {
    [ $# -ge 3 ] || fail "usage: install-test-source.sh ROOT USER TARGET..."
    [ "$(id -u)" -eq 0 ] || fail "entering a root file system needs root"
    root=$(realpath "$1") user=$2
    [ "$root" != / ] && [ -e "$root/etc/debian_version" ] || fail "$1 is not a separate Debian root file system"
    shift 2
    prepare
    for target in "$@"; do
        echo "== make $target as $user (after $SECONDS s)"
        run_make "$target" || { install_named_packages && run_make "$target"; } || fail "make $target failed"
    done
    echo "== the targets passed in $SECONDS s"
}

prepare() {
    cp /etc/{hosts,resolv.conf} "$root/etc/"
    cp "${SSL_CERT_FILE:-/etc/ssl/certs/ca-certificates.crt}" "$root$certificates"
    # The system shares this machine's network, so its packages must not start services.
    printf '#!/bin/sh\nexit 101\n' | install /dev/stdin "$root/usr/sbin/policy-rc.d"
    mkdir -p "$root/opt/rust" "$root$clone"
    local git=(git -C "$root$clone" -c "safe.directory=$root$clone")
    "${git[@]}" init --quiet
    "${git[@]}" fetch --quiet "$PWD" HEAD
    # After the last run's chown, git would rewrite all files, and cargo would compile them again.
    "${git[@]}" update-index -q --refresh
    "${git[@]}" checkout --quiet --force --detach FETCH_HEAD
    enter root "apt-get -qq update && apt-get -qq install --no-install-recommends make passwd >/dev/null"
    enter root "id $user >/dev/null 2>&1 || useradd --create-home $user; chown -R $user: $clone"
}

run_make() {
    enter "$user" "make $1" 2>&1 | tee "$root/srv/make.log"
}

install_named_packages() {
    local command
    command=$(sed -n 's/^setup: missing packages; install them with: sudo //p' "$root/srv/make.log")
    [ -n "$command" ] && enter root "$command -qq >/dev/null"
}

# enter USER COMMAND: with the PATH of that user's login. For root, CI makes a test fail if it cannot run.
enter() {
    local home strict=() path=/opt/rust/bin:/usr/local/bin:/usr/bin:/bin
    home=$(grep "^$1:" "$root/etc/passwd" | cut -d: -f6)
    [ "$1" != root ] || path+=:/usr/sbin:/sbin strict=(CI=true)
    unshare --mount --ipc --pid --kill-child bash -ec "$(declare -f switch_root)"'; switch_root "$@"' - \
        "$root" "$(rustc --print sysroot)" setpriv --reuid "$1" --regid "$1" --init-groups \
        env --ignore-environment --chdir $clone HOME="$home" USER="$1" PATH="$path" "${strict[@]}" \
        DEBIAN_FRONTEND=noninteractive CARGO_BUILD_JOBS="${CARGO_BUILD_JOBS:-default}" \
        ${DEBIAN_MIRROR:+"DEBIAN_MIRROR=$DEBIAN_MIRROR"} {CARGO_HTTP_CAINFO,PIP_CERT}=$certificates \
        bash -ec "$2" </dev/null
}

# switch_root ROOT RUST COMMAND...
# The laboratory needs user namespaces with their own /proc. The kernel refuses the former in a plain chroot, and
# the latter where parts of /proc are covered, as in systemd-nspawn.
switch_root() {
    mount --bind "$1" "$1"
    cd "$1"
    mount --bind --read-only "$2" opt/rust
    mount -t proc proc proc
    mount -t sysfs sysfs sys
    mount -t tmpfs -o mode=755 tmpfs run
    mount -t tmpfs -o mode=755 tmpfs dev
    mkdir dev/{net,pts}
    mkdir -m 1777 dev/shm run/lock
    cp -a /dev/{null,zero,full,random,urandom,tty,ptmx,fd,stdin,stdout,stderr} dev/
    mknod -m 666 dev/net/tun c 10 200
    mknod -m 666 dev/fuse c 10 229
    mount -t devpts -o ptmxmode=666 devpts dev/pts
    mount --move . /
    # A shell stays as process 1, to reap orphans.
    exec chroot . bash -c '"$@"; exit' - "${@:3}"
}

fail() {
    echo "install-test-source.sh: $*" >&2
    exit 1
}

main "$@"
