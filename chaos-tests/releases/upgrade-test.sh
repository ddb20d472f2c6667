#!/usr/bin/env bash
# Runs an older version of the controllers beside this one, in the laboratory: chaos-tests/releases/upgrade-test.sh [COMMIT]
# The default is the last release. This version's programs come from ASTERISM_BIN_DIR, or else they are built.
set -euo pipefail
cd "$(dirname "$0")/../.."

# The exit code for `not measured: this machine is too busy`.
not_measured=75

if [ -z "${ASTERISM_BIN_DIR:-}" ]; then
    # As `make demo` does, so that nothing is compiled twice. The older version reuses the dependencies.
    cargo build --workspace --bin asterismd --bin asterctl --bin asterism-lab --examples --locked
fi
ASTERISM_BIN_DIR=$(realpath "${ASTERISM_BIN_DIR:-${CARGO_TARGET_DIR:-target}/debug}")
export ASTERISM_BIN_DIR
older=$(chaos-tests/releases/older.sh "$@")

# A finalized upgrade cannot be undone, so each attempt needs a new laboratory.
for _ in 1 2 3; do
    status=0
    "$ASTERISM_BIN_DIR/asterism-lab" upgrade --from "$older/asterismd" || status=$?
    [ $status = $not_measured ] || break
done
exit "$status"
