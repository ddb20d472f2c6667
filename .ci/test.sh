#!/usr/bin/env bash
# Runs everything that CI runs. A test that can't run names what is missing, and fails if CI is set.
# With --quick: only lint and the tests that need no laboratory.
#
# Tests with real timers run in the foreground. Pure computation runs beside them at idle priority.
set -euo pipefail
cd "$(dirname "$0")/.."

target=${CARGO_TARGET_DIR:-target}
nextest=(cargo nextest run --workspace --locked --profile)
cargo_test=(cargo test --workspace --locked --no-fail-fast)
simulation=(cargo test --release --package asterism-simulation --test fresh --locked)
install_nextest="cargo install --locked cargo-nextest"
failed=()
# The commands of background steps, by process id.
declare -A running=()

main() {
    logs=$(mktemp -d)
    export ASTERISM_SKIPPED_TESTS=$logs/skipped
    trap 'kill "${!running[@]}" 2>/dev/null || true; rm -r "$logs"' EXIT
    case "$*" in
        "") all ;;
        --quick) quick ;;
        *) echo "test.sh: unknown argument \`$*\`; expected --quick or none" >&2; exit 2 ;;
    esac
    [ ! -e "$ASTERISM_SKIPPED_TESTS" ] || cat "$ASTERISM_SKIPPED_TESTS" >&2
    echo "== done in $SECONDS s"
    [ ${#failed[@]} -eq 0 ] || { printf '== FAILED: %s\n' "${failed[@]}" >&2; exit 1; }
}

quick() {
    has_nextest || {
        echo "test.sh: cargo nextest is missing; install it with: $install_nextest" >&2
        exit 1
    }
    prepare
    background "${nextest[@]}" compute
    check "${nextest[@]}" components
    finish_background
}

all() {
    prepare
    step chaos-tests/lab/http-clients.sh "$target/tmp" python
    step "${simulation[@]}" --no-run
    check "${cargo_test[@]}" --doc
    # 3,000 new seeds find a failure that occurs once in 1,000 with a probability of 95 %.
    background env SIMULATION_SEEDS=3000 "${simulation[@]}" -- --nocapture
    if has_nextest; then
        background "${nextest[@]}" compute
        # CI has the time, and its machines may be slower.
        check "${nextest[@]}" laboratory ${CI:+--test-threads 1}
        other_versions
        check "${nextest[@]}" components
    else
        echo "test.sh: cargo nextest is missing, so tests run slower; install it with: $install_nextest"
        check "${cargo_test[@]}" --tests -- --test-threads 1 exclusive_
        check "${cargo_test[@]}" --tests -- --test-threads 2 --skip exclusive_
        other_versions
    fi
    # The kernel datapath with real IPsec, in an emulated machine.
    check env ASTERISM_BIN_DIR="$target/debug" chaos-tests/kernel/run.sh short
    finish_background
}

# An older and a newer Open vSwitch than that of Debian 12. Outside of CI they run beside the next step.
other_versions() {
    local run=concurrent release
    [ -z "${CI:-}" ] || run=check
    for release in bullseye trixie; do
        $run chaos-tests/lab/open-vswitch.sh $release centers
    done
}

prepare() {
    # The official client, for the tests of the XAPI simulator.
    step chaos-tests/xapi-sim/xenapi-client.sh "$target/tmp"
    step .ci/lint.sh
    # Building programs and tests separately would select different features and compile dependencies twice.
    step cargo build --profile test --workspace --bins --tests --locked
}

has_nextest() {
    cargo nextest --version >/dev/null 2>&1
}

# Runs a command whose failure ends the script.
step() {
    echo "== $* (after $SECONDS s)"
    "$@"
}

# Runs a command whose failure is reported at the end.
check() {
    step "$@" || failed+=("$*")
}

# Starts a command that gets only unused CPU time.
background() {
    concurrent chrt --idle 0 "$@"
}

# Starts a command whose output and failure are reported at the end. `timeout` also forwards signals to its children.
concurrent() {
    (exec timeout 2h "$@" >"$logs/$BASHPID" 2>&1) &
    running[$!]=$*
}

finish_background() {
    local pid
    for pid in "${!running[@]}"; do
        echo "== in the background: ${running[$pid]} (after $SECONDS s)"
        wait "$pid" || failed+=("${running[$pid]}")
        unset "running[$pid]"
        cat "$logs/$pid"
    done
}

main "$@"
