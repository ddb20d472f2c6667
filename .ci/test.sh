#!/usr/bin/env bash
# Runs tests, in the same way with and without CI. A test without a verdict says why, and fails if CI is set.
#
#   test.sh               pure tests, components, and the basic tests on real switches; any load is fine
#   test.sh --quick       the same without real switches
#   test.sh --lab         the other tests of the laboratory, which judge times and duplicates
#   test.sh --external    the tests that need other software
#   test.sh --rest        all tests that the first form leaves out: those two, all cases of the properties, the slow
#                         tests, the upgrade, and lint
#   test.sh --benchmarks  a short run of most benchmarks, which shows only that they still work
#
# This script selects the tests. .config/nextest.toml says how many of them run at once.
set -euo pipefail
cd "$(dirname "$0")/.."

# Sets of tests, in nextest's filter language.
laboratory='(binary(=lab) | binary(=chaos) & test(/^process::/))'
computing="(package(/^asterism-(model|planner|simulation|chaos)$/) - $laboratory)"
other_properties='(package(/^asterism(-(api|dhcp|firewall|ovsdb|pki|xapi)|d)$/) & kind(lib) | package(/-(dhcp|pki)$/)
    | package(asterism-firewall) & test(/^laws::/) | package(asterism-xapi) & test(/^hostile::values::/))'
basic='test(/::basic_/)'
exclusive='test(/::exclusive_/)'
external='test(/::external_/)'
slow='test(/::slow_/)'

export PROPTEST_RNG_SEED=${PROPTEST_RNG_SEED:-1}
[ -n "${PROPTEST_CASES:-}" ] || unset PROPTEST_CASES
# Shrinking a case that never comes to rest would take hours, in which nothing is reported.
export PROPTEST_MAX_SHRINK_TIME=60000
export RUSTC_WRAPPER=${RUSTC_WRAPPER-$PWD/.ci/rustc-wrapper.sh}
programs=${CARGO_TARGET_DIR:-target}/debug

main() {
    nextest=$(.ci/nextest.sh)
    logs=$(mktemp -d)
    export ASTERISM_SKIPPED_TESTS=$logs/skipped
    touch "$logs"/{skipped,failed,results}
    trap 'stop_children $$; rm -r "$logs"' EXIT
    case "$*" in
        "") build; tests "pure tests, components and features" "($basic | not $laboratory) - $slow - $external" ;;
        --quick) build; tests "pure tests and components" "not ($laboratory | $slow | $external)" ;;
        --lab) build; timed "$laboratory - $basic - $external" ;;
        --external) build; timed "$external"; scripts; kernel ;;
        --rest) rest ;;
        --benchmarks) benchmarks ;;
        *) echo "test.sh: unknown argument \`$*\`; expected --quick, --lab, --external, --rest, --benchmarks or none" >&2; exit 2 ;;
    esac
    wait
    echo "== done in $SECONDS s"
    cat "$logs/skipped" "$logs/failed"
    awk -v skipped="$(grep -c 'NO VERDICT' "$logs/skipped")" '{ run += $1; passed += $4 }
        END { printf "%d passed, %d failed, %d skipped\n", passed - skipped, run - passed, skipped }' "$logs/results"
    [ ! -s "$logs/failed" ]
}

# Work without timers gets only the time that the tests with real timers leave.
rest() {
    local compiling
    build
    optimise
    tests "properties of components" "$other_properties - $slow - $external"
    when_idle compile &
    compiling=$!
    when_idle kernel &
    # The emulator has one thread. With a smaller share of the idle time, it would end last, and alone.
    when_idle after $compiling compute &
    timed "($laboratory | $external | $slow) - $basic - $computing"
    scripts
    wait $compiling
    # It allows no loss, so no other laboratory runs beside it.
    ASTERISM_BIN_DIR=$programs check chaos-tests/releases/upgrade-test.sh
}

# Most tests only drive the programs, so they stay as the quick build has made them. Only the programs and the tests
# that compute are compiled again.
optimise() {
    unset RUSTC_WORKSPACE_WRAPPER
    cargo build --workspace --bins --examples --locked
    list=optimised build --test={model,planner,simulation}
}

# The simulations have no properties, so `make test` leaves only their slow tests.
compute() {
    list=optimised tests "properties and long simulations" "not binary(=simulation) | $slow"
    tests "properties in unit tests, and the protocol" "$computing & (not kind(test) | binary(=chaos) & $slow)"
}

when_idle() {
    chrt --idle --pid 0 $BASHPID
    "$@"
}

# after PID COMMAND...
after() {
    tail --pid "$1" --follow /dev/null
    "${@:2}"
}

compile() {
    check chaos-tests/releases/older.sh
    check .ci/lint.sh
}

# The kernel datapath with real IPsec, in an emulated machine. Its clock counts instructions, so it can run beside other
# work.
kernel() {
    ASTERISM_BIN_DIR=$programs check chaos-tests/kernel/run.sh features
    ASTERISM_BIN_DIR=$programs check chaos-tests/kernel/run.sh failover strongswan 4
}

timed() {
    local slots_per_core=4
    tests "tests that allow no loss" "($1) & $exclusive" --no-tests pass
    # A switch that a packet wakes then lets the sender finish, and forwards several packets at once.
    chrt --batch --pid 0 $$
    tests "tests with real timers" "($1) - $exclusive"
    chrt --other --pid 0 $$
}

# The scripts mostly wait, so four of them run at once, as laboratories do.
scripts() {
    local running=() lab_tests release
    check chaos-tests/xen-orchestra/run.sh &
    running+=($!)
    # An older and a newer Open vSwitch than that of Debian 12.
    lab_tests=$(jq -er '."rust-binaries"."asterism-lab::lab"."binary-path"' "$logs/built")
    for release in bullseye trixie; do
        ASTERISM_LAB_TESTS=$lab_tests check chaos-tests/lab/open-vswitch.sh $release centers:: &
        running+=($!)
    done
    check chaos-tests/releases/system-files.sh
    wait "${running[@]}"
}

benchmarks() {
    local lab=$programs/asterism-lab
    cargo build --workspace --bins --bench={cost,scale,waits,web} --locked --message-format json-render-diagnostics \
        >"$logs/benches"
    benchmark cost --seconds 1 --clients 1 --kills 1 --out "$logs/cost"
    benchmark scale
    benchmark waits
    benchmark web
    check "$lab" scale --pools 2 --hosts 2 --steady 5
    check "$lab" shapes idle --hosts 6 --rounds 1
    check "$lab" shapes traffic --rounds 1
    check "$lab" distance controllers --only "80 ms" --seconds 1 --rounds 1 --no-verdict
    check "$lab" distance pools --seconds 1 --no-verdict
    check "$lab" sharing conversions --rounds 1
}

# benchmark NAME [ARGUMENT...]: runs it in the directory of its crate, as cargo does.
benchmark() {
    local title="benchmark $1" manifest program
    IFS=$'\t' read -r manifest program < <(
        jq -r --arg name "$1" 'select(.target.name == $name) | [.manifest_path, .executable] | @tsv' "$logs/benches"
    )
    check env --chdir "${manifest%/*}" CARGO_MANIFEST_DIR="${manifest%/*}" "$program" "${@:2}"
}

# Always selects the whole workspace: cargo would compile some dependencies again for a part of it. With the list of
# the programs, nextest does not wait for another cargo that is running.
build() {
    "$nextest" nextest list --workspace --locked --list-type binaries-only --message-format json "$@" >"$logs/${list:-built}"
    echo "== built after $SECONDS s"
}

# tests TITLE FILTER [OPTION...]
tests() {
    local title=$1
    check "$nextest" nextest run --binaries-metadata "$logs/${list:-built}" --test-threads $((${slots_per_core:-3} * $(nproc))) --filterset "${@:2}"
}

# Runs a command whose failure is reported at the end. Commands in the background print when they have ended.
check() {
    local title=${title:-$*} log=$logs/$BASHPID status=0
    local TIMEFORMAT="%0R s; processor time: %0U s, and %0S s in the kernel"
    if [ $BASHPID = $$ ]; then
        echo "== $title"
        { time timeout --foreground 2h "$@" 2>&1 | tee "$log" || status=$?; } 2>"$log.time"
    else
        { time timeout --foreground 2h "$@" >"$log" 2>&1 || status=$?; } 2>"$log.time"
        echo "== in the background: $title"$'\n'"$(<"$log")"
    fi
    echo "== $title ended after $SECONDS s with status $status, and took $(<"$log.time")"
    grep -oE '[0-9]+ tests? run: [0-9]+ passed' "$log" >>"$logs/results" || true
    if [ $status -ne 0 ]; then
        echo "== FAILED: $title"
        grep -A 6 --no-group-separator -e ' panicked at ' -e '^✖ ' -e '^older.sh: ' "$log" | cut -c -300 ||
            tail -n 25 "$log" | cut -c -300
    fi >>"$logs/failed"
}

# Background commands of a script ignore Ctrl-C.
stop_children() {
    local child
    for child in $(pgrep --parent "$1"); do
        kill -STOP "$child" 2>/dev/null || continue
        stop_children "$child"
        kill -KILL "$child"
    done
}

main "$@"
