#!/usr/bin/env bash
# Static checks. A warning is an error.
set -euo pipefail
cd "$(dirname "$0")/.."

for tool in fmt clippy; do
    cargo $tool --version >/dev/null 2>&1 || {
        echo "lint.sh: cargo $tool is missing; install it with: rustup component add rustfmt clippy" >&2
        exit 1
    }
done
python3 -B -m doctest .ci/dependencies.py
.ci/dependencies.py check
.ci/lint-scripts.sh
cargo fmt --all --check
cargo clippy --workspace --all-targets --locked -- -D warnings
RUSTDOCFLAGS="-D warnings" cargo doc --workspace --no-deps --locked
