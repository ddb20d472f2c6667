#!/usr/bin/env bash
# Builds the programs and Debian packages of an older commit, once, and prints their directory: chaos-tests/releases/older.sh COMMIT
set -euo pipefail
cd "$(dirname "$0")/../.."

if [ $# -ne 1 ] || ! commit=$(git rev-parse --verify --quiet "$1^{commit}"); then
    echo "older.sh: FROM must name a commit or a tag, as in: make upgrade-test FROM=bd983e3" >&2
    exit 2
fi
cache=$(realpath -m "${CARGO_TARGET_DIR:-target}")/older
older=$cache/$commit

build() {
    # Outside of this clone, because cargo also reads .cargo/config.toml of all parent directories.
    source=$(mktemp -d)
    trap 'rm -rf "$source"' EXIT
    git archive "$commit" | tar -x -m -C "$source"
    cd "$source"
    # A shared build directory would mix the programs of the two versions.
    export CARGO_TARGET_DIR=$cache/build
    # Commits without rocksdb.sh link Debian 12's RocksDB. Elsewhere they compile 7.9, which lacks this header for gcc 13.
    [ -e scripts/rocksdb.sh ] || [ -e .ci/rocksdb.sh ] || export CXXFLAGS="${CXXFLAGS:-} -include cstdint"
    make setup
    cargo build --locked --package asterismd --package asterctl --bins
    rm -rf "$older" "$older.unfinished"
    install -D --strip -t "$older.unfinished" "$CARGO_TARGET_DIR"/debug/{asterismd,asterctl}
    if command -v dpkg-deb >/dev/null; then
        # Commits up to 979d788 have the script in scripts/.
        local packaging=cluster-config/packaging
        [ -e $packaging/deb.sh ] || packaging=scripts
        $packaging/deb.sh --binaries "$older.unfinished" --out "$older.unfinished" --compression none
    fi
    mv "$older.unfinished" "$older"
}

[ -x "$older/asterctl" ] || build >&2
echo "$older"
