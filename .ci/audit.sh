#!/usr/bin/env bash
# Compares Cargo.lock with RustSec's advisories, and records the result for `make lint`: .ci/audit.sh [DATABASE]
# DATABASE is a clone of the advisory database. Without it, the script downloads the current one.
set -euo pipefail

database=${1:-}
if [ -z "$database" ]; then
    database=$(mktemp -d)
    trap 'rm -rf "$database"' EXIT
    git clone --quiet --depth 1 https://github.com/RustSec/advisory-db "$database" || {
        echo "audit.sh: the download failed; name a clone of the database: make audit ADVISORY_DB=DIR" >&2
        exit 1
    }
fi
"$(dirname "$0")/dependencies.py" audit "$database"
