#!/usr/bin/env bash
# Prints the path of cargo-nextest. If the machine has none that is new enough, installs it into the user's cache
# directory, once: from conda-forge if micromamba is there, else the binary of its makers, else from source.
set -euo pipefail
cd "$(dirname "$0")/.."

version=0.9.132
root=${XDG_CACHE_HOME:-${HOME:-$PWD/target}/.cache}/asterism-nextest/$version

main() {
    if cargo-nextest nextest show-config version >/dev/null 2>&1; then
        command -v cargo-nextest
        return
    fi
    if ! is_installed; then
        echo "nextest.sh: installing cargo-nextest $version into $root"
        from_conda_forge || from_makers || cargo install --locked --force --root "$root" "cargo-nextest@$version"
    fi >&2
    echo "$root/bin/cargo-nextest"
}

is_installed() {
    "$root/bin/cargo-nextest" --version >/dev/null 2>&1
}

from_conda_forge() {
    command -v micromamba >/dev/null &&
        micromamba create --yes --quiet --prefix "$root" --channel conda-forge "cargo-nextest=$version"
}

from_makers() {
    local platform=linux
    [ "$(uname -m)" != aarch64 ] || platform=linux-arm
    mkdir -p "$root/bin"
    curl --fail --silent --show-error --location --connect-timeout 10 "https://get.nexte.st/$version/$platform" |
        tar -xz -C "$root/bin" && is_installed
}

main
