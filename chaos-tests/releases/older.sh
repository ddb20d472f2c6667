#!/usr/bin/env bash
# Builds the programs and Debian packages of an older commit, once, and prints their directory:
# chaos-tests/releases/older.sh [COMMIT]. The default is the last release.
#
# The build has a directory of its own, so it changes none of this version's programs, and takes no lock that another
# cargo needs. It starts from a copy of the compiled dependencies, and does not optimise Asterism's crates.
set -euo pipefail
cd "$(dirname "$0")/../.."

last_release=9bd5b8d25f22061ae7d9e8ae5663d1a2f240ca4c
clone=$PWD
target=$(realpath -m "${CARGO_TARGET_DIR:-target}")

main() {
    local name=${1:-$last_release}
    commit=$(git rev-parse --verify --quiet "$name^{commit}") || report_missing "$name"
    older=$target/older/$commit
    # A second caller waits for the first.
    mkdir -p "$target/older"
    exec {lock}>"$target/older/lock"
    flock "$lock"
    [ -x "$older/asterctl" ] || build >&2
    echo "$older"
}

report_missing() {
    case $(git rev-parse --is-shallow-repository 2>/dev/null) in
        true) echo "older.sh: this shallow clone lacks the commit $1; get it with: git fetch --unshallow" ;;
        false) echo "older.sh: this clone has no commit or tag $1; name one, as in: make upgrade-test FROM=bd983e3" ;;
        *) echo "older.sh: the commit $1 is needed, but this directory is no clone with a history" ;;
    esac >&2
    exit 2
}

build() {
    # Outside of this clone, because cargo also reads .cargo/config.toml of all parent directories.
    source=$(mktemp -d)
    export CARGO_TARGET_DIR=$target/older/build
    trap 'rm -rf "$source" "$CARGO_TARGET_DIR"' EXIT
    git archive "$commit" | tar -x -m -C "$source"
    cd "$source"
    copy_dependencies
    use_current_profiles
    link_rocksdb
    # These targets select the same features of the dependencies as `make demo` and the tests do.
    cargo build --locked --workspace --bin asterismd --bin asterctl --examples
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

# Asterism's own crates are left out: cargo compares modification times, and could take this version for the older one.
# Another cargo may add and remove files meanwhile, for which tar exits with 1. This build needs none of these files.
copy_dependencies() {
    rm -rf "$CARGO_TARGET_DIR"
    mkdir -p "$CARGO_TARGET_DIR/debug"
    [ -d "$target/debug/deps" ] || return 0
    {
        tar -c -C "$target/debug" --format posix --warning none --exclude '*asterism*' --exclude '*asterctl*' \
            --null --files-from <(list_dependencies) || [ $? = 1 ]
    } | tar -x -C "$CARGO_TARGET_DIR/debug"
}

# The programs of tests have no extension. They are the largest files.
list_dependencies() {
    (cd "$target/debug" && printf '%s\0' .fingerprint build deps/*.{rlib,rmeta,so,d})
}

# Cargo reuses a dependency only with the same profile. Without their lines, Asterism's crates get no optimisation.
use_current_profiles() {
    {
        awk '/^\[/ { is_profile = /^\[profile/ } !is_profile' Cargo.toml
        awk '/^\[/ { is_profile = /^\[profile/ } is_profile && !/^asterism/' "$clone/Cargo.toml"
    } >Cargo.toml.new
    mv Cargo.toml.new Cargo.toml
}

# This version's library fits an older one that has the same source of RocksDB.
link_rocksdb() {
    local crate=(grep -A 1 '^name = "librocksdb-sys"')
    if [ -e "$clone/target/rocksdb.toml" ] && grep -qs rocksdb.toml .cargo/config.toml &&
        [ "$("${crate[@]}" Cargo.lock)" = "$("${crate[@]}" "$clone/Cargo.lock")" ]; then
        install -D "$clone/target/rocksdb.toml" target/rocksdb.toml
        return
    fi
    # Commits without rocksdb.sh link Debian 12's RocksDB. Elsewhere they compile 7.9, which lacks this header for gcc 13.
    [ -e scripts/rocksdb.sh ] || [ -e .ci/rocksdb.sh ] || export CXXFLAGS="${CXXFLAGS:-} -include cstdint"
    make setup
}

main "$@"
