#!/usr/bin/env bash
# Runs everything that CI runs. A test that can't run names what is missing, and fails if CI is set.
# With --quick: only lint and the tests that need no laboratory.
set -euo pipefail
cd "$(dirname "$0")/.."

step() {
    echo "== $* (after ${SECONDS} s)"
    "$@"
}

# The official client that the XAPI simulator is driven with.
step scripts/xenapi-client.sh "${CARGO_TARGET_DIR:-target}/tmp"
step scripts/lint.sh
# The laboratory's tests start the real programs. Built together with the tests: alone they would have their dependencies
# without what tests need of them, and everything would be compiled twice.
step cargo build --workspace --bins --tests --locked
if [ "${1:-}" = --quick ]; then
    cargo nextest --version >/dev/null 2>&1 || {
        echo "test.sh: cargo nextest is missing; install it with: cargo install --locked cargo-nextest" >&2
        exit 1
    }
    # Half of these tests' time is spent waiting for timers.
    step cargo nextest run --workspace --locked --profile quick --test-threads $((3 * $(nproc)))
    echo "== done in ${SECONDS} s"
    exit
fi
step scripts/http-clients.sh "${CARGO_TARGET_DIR:-target}/tmp" python
step cargo test --workspace --doc --locked
if cargo nextest --version >/dev/null 2>&1; then
    step cargo nextest run --workspace --locked
else
    echo "cargo-nextest is not there: cargo's own runner does, slower"
    # The laboratory's tests want the machine for themselves (.config/nextest.toml says so to nextest).
    step cargo test --workspace --exclude asterism-lab --exclude asterism-chaos --lib --bins --tests --locked
    step cargo test --package asterism-lab --package asterism-chaos --lib --bins --tests --locked -- --test-threads 1
fi
# With an older and a newer Open vSwitch than Debian 12 has: some 25 s each, and as long again where it is yet to be unpacked.
for release in bullseye trixie; do
    step scripts/open-vswitch.sh "$release" centers
done
# So many fresh seeds show what fails once in a thousand with 95 %. Optimised, which few crates need.
SIMULATION_SEEDS=3000 step cargo test --release --package asterism-simulation --test fresh --locked -- --nocapture
# On the kernel's datapath, with real IPsec: alone, since an emulated machine takes all processors.
ASTERISM_BIN_DIR=${CARGO_TARGET_DIR:-target}/debug step e2e-kernel/run.sh short
echo "== all of it in ${SECONDS} s"
