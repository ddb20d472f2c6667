#!/usr/bin/env bash
# Runs an older version of the controllers beside this one, in the laboratory: chaos-tests/releases/upgrade-test.sh COMMIT
set -euo pipefail
cd "$(dirname "$0")/../.."

older=$(chaos-tests/releases/older.sh "$@")
cargo build --locked --bin asterismd --bin asterctl --bin asterism-lab
"${CARGO_TARGET_DIR:-target}/debug/asterism-lab" upgrade --from "$older/asterismd"
