#!/usr/bin/env bash
# Fuzzes each parser of untrusted input: chaos-tests/fuzz/fuzz.sh [SECONDS [TARGET...]]
# Findings are in chaos-tests/fuzz/artifacts. Commit them to chaos-tests/fuzz/seeds/TARGET with the fix, and the tests will run them.
set -euo pipefail
cd "$(dirname "$0")/../.."

seconds=${1:-60}
shift || true
[ $# -gt 0 ] || set -- ovsdb api stored config xapi openflow dhcp

if ! cargo fuzz --version >/dev/null 2>&1; then
    echo "fuzz: cargo-fuzz is missing; install it with: cargo install cargo-fuzz --locked" >&2
    exit 1
fi
for target in "$@"; do
    mkdir -p "chaos-tests/fuzz/corpus/$target"
    echo "== $target for $seconds s"
    # No address sanitizer: the code is safe Rust, and a stable compiler then suffices.
    cargo fuzz run --fuzz-dir chaos-tests/fuzz --sanitizer none --dev "$target" \
        "chaos-tests/fuzz/corpus/$target" "chaos-tests/fuzz/seeds/$target" -- \
        -max_total_time="$seconds" -max_len=32768 -timeout=10 -rss_limit_mb=4096 -print_final_stats=1
done
