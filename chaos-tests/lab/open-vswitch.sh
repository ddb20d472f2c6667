#!/usr/bin/env bash
# Runs tests with the Open vSwitch of a Debian release: chaos-tests/lab/open-vswitch.sh bullseye [TEST...]
# TEST is part of the name of a laboratory test. The default is the conformance tests and all tests that start hosts.
# The packages and their libraries are unpacked once into the build directory; nothing is installed.
# ASTERISM_LAB_TESTS may name the built test program of the laboratory; nothing is compiled for its tests then.
set -euo pipefail
cd "$(dirname "$0")/../.."

main() {
    if [ $# -eq 0 ]; then
        echo "open-vswitch.sh: expected a Debian release, for example: chaos-tests/lab/open-vswitch.sh bullseye" >&2
        exit 2
    fi
    local target tree
    target=$(realpath -m "${CARGO_TARGET_DIR:-target}")
    tree=$target/open-vswitch/$1
    [ -d "$tree" ] || unpack "$1" "$tree"
    shift
    local tests=(env --chdir chaos-tests/lab "${ASTERISM_LAB_TESTS:-}")
    if [ -z "${ASTERISM_LAB_TESTS:-}" ]; then
        # As .ci/test.sh does, so that nothing is compiled twice.
        cargo build --workspace --bins --tests --locked
        tests=(cargo test --workspace --test lab --locked --no-fail-fast --)
    fi
    # A test that can't run here fails.
    export CI=true ASTERISM_LAB_OPENVSWITCH=$tree
    "$target/debug/asterism-lab" internal sandbox -- ovs-vswitchd --version
    if [ $# -eq 0 ]; then
        # The conformance tests find the selected programs in the laboratory's sandbox.
        "$target/debug/asterism-lab" internal sandbox -- \
            sh -c 'ip link set lo up && exec cargo test --workspace --test ovsdb --locked --offline'
    fi
    [ $# -gt 0 ] || set -- end_to_end:: hosts::
    if [[ $("${tests[@]}" --list "$@") != *": test"* ]]; then
        echo "open-vswitch.sh: no test has a name like $*" >&2
        exit 2
    fi
    "${tests[@]}" --test-threads 1 "$@"
}

# With directories of its own, apt leaves the machine's packages and sources as they are, and asks for no privilege.
unpack() {
    local release=$1 unfinished=$2.unfinished apt=$2.unfinished/apt package
    rm -rf "$unfinished"
    mkdir -p "$apt/lists/partial" "$apt/archives/partial" "$unfinished/tree"
    : >"$apt/status"
    # An archived release has expired, and its key moves to another file.
    local keys=/usr/share/keyrings/debian-archive mirror
    mirror=$(chaos-tests/releases/debian-mirror.sh "$release")
    echo "deb [check-valid-until=no signed-by=$keys-keyring.gpg,$keys-removed-keys.gpg] $mirror $release main" >"$apt/sources.list"
    cat >"$apt/apt.conf" <<CONFIGURATION
Dir::State "$apt";
Dir::State::status "$apt/status";
Dir::Cache "$apt";
Dir::Etc::sourcelist "$apt/sources.list";
Dir::Etc::sourceparts "/dev/null";
Dir::Etc::preferencesparts "/dev/null";
APT::Sandbox::User "root";
Acquire::Retries "5";
CONFIGURATION
    APT_CONFIG=$apt/apt.conf apt-get -qq update
    APT_CONFIG=$apt/apt.conf apt-get -qq install --download-only --no-install-recommends openvswitch-switch
    for package in "$apt"/archives/{lib,openvswitch-}*.deb; do
        dpkg-deb -x "$package" "$unfinished/tree"
    done
    mv "$unfinished/tree" "$2"
    rm -r "$unfinished"
}

main "$@"
