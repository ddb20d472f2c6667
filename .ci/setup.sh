#!/usr/bin/env bash
# Prepares a machine for the build, the tests and the laboratory: .ci/setup.sh [FURTHER_PACKAGE...]
# As root on a Debian system it installs missing packages; otherwise it prints the command. Then it compiles RocksDB, once.
# A package written as optional:NAME is needed only on systems that have it.
set -euo pipefail
cd "$(dirname "$0")/.."

packages=(
    # to build
    g++ pkg-config libssl-dev libclang-dev python3
    # to run the tests
    curl jq mount
    # to run hosts in the laboratory
    openvswitch-switch openssl iproute2 nftables iputils-ping ethtool uidmap procps util-linux
    "$@"
)

main() {
    is_complete=true
    check_rust
    if command -v dpkg-query >/dev/null; then
        install_missing
    else
        check_programs
    fi
    $is_complete || exit 1
    link_rocksdb
}

check_rust() {
    local needed found install
    needed=$(sed -n 's/^rust-version = "\(.*\)"/\1/p' Cargo.toml)
    found=$(command -v cargo >/dev/null && rustc --version 2>/dev/null | cut -d' ' -f2) || found=
    printf '%s\n' "$needed" "${found:-0}" | sort --version-sort --check=quiet && return
    if command -v rustup >/dev/null; then
        install="rustup toolchain install $needed && rustup override set $needed"
    else
        install="curl -sSf https://sh.rustup.rs | sh -s -- -y --default-toolchain $needed && . ~/.cargo/env"
    fi
    report_missing "Rust $needed or later with cargo is missing (found: ${found:-none}); install it with: $install"
}

check_programs() {
    say "not a Debian system; install the equivalents of these Debian packages: ${packages[*]#optional:}"
    local compiler=${CXX:-g++} program
    for program in "${compiler%% *}" ar pkg-config python3 flock; do
        command -v "$program" >/dev/null || report_missing "the program $program is missing"
    done
}

install_missing() {
    local missing
    find_missing
    [ ${#missing[@]} -eq 0 ] && return
    if [ "$(id -u)" -ne 0 ]; then
        report_missing "missing packages; install them with: sudo apt-get install --no-install-recommends ${missing[*]}"
    fi
    $is_complete || return 0
    say "installing ${missing[*]}"
    keep_services_down
    export DEBIAN_FRONTEND=noninteractive
    apt-get update -q >&2
    # The new lists may have optional packages.
    find_missing
    apt-get install -q -y --no-install-recommends "${missing[@]}" >&2
}

find_missing() {
    local package name
    missing=()
    for package in "${packages[@]}"; do
        name=${package#optional:}
        if dpkg-query --show --showformat '${Status}' "$name" 2>/dev/null | grep -q 'ok installed'; then
            continue
        fi
        if [ "$name" = "$package" ] || [ -n "$(apt-cache show "$name" 2>/dev/null)" ]; then
            missing+=("$name")
        fi
    done
}

# The laboratory starts switches of its own; the packages' services would only stand beside them.
keep_services_down() {
    local policy=/usr/sbin/policy-rc.d
    [ -e $policy ] && return
    printf '#!/bin/sh\nexit 101\n' >$policy
    chmod +x $policy
    # shellcheck disable=SC2064
    trap "rm -f $policy" EXIT
}

# .cargo/config.toml includes the written file, so that plain `cargo` links the same library as `make`.
link_rocksdb() {
    local settings=target/rocksdb.toml library
    if [ -n "${ROCKSDB_LIB_DIR:-}" ]; then
        say "linking the RocksDB in ROCKSDB_LIB_DIR, $ROCKSDB_LIB_DIR"
        rm -f $settings
        return
    fi
    library=$(.ci/rocksdb.sh)
    mkdir -p target
    keep_file $settings <<END
[env]
ROCKSDB_LIB_DIR = "$library"
ROCKSDB_STATIC = "1"
END
}

# Writes a file unless it says so already, since cargo looks at its time.
keep_file() {
    local content
    content=$(cat)
    [ -e "$1" ] && [ "$(cat "$1")" = "$content" ] || printf '%s\n' "$content" >"$1"
}

report_missing() {
    say "$@"
    is_complete=false
}

say() {
    echo "setup: $*" >&2
}

main
