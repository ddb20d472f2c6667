#!/usr/bin/env bash
# Makes the npm archive of xo-server-asterism: npm.sh [DIR], by default in target/npm.
set -euo pipefail
top=$(realpath "$(dirname "$0")/../..")
out=$(realpath -m "${1:-$top/target/npm}")

command -v npm >/dev/null || { echo "npm.sh: npm is missing; install it with: sudo apt-get install npm" >&2 && exit 1; }
stage=$(mktemp -d)
trap 'rm -r "$stage"' EXIT
cp -r "$top/cluster-config/xo-server-asterism" "$stage/package"
cp "$top/LICENSE" "$stage/package/"
cp "$top/docs/tasks/XEN-ORCHESTRA.md" "$stage/package/README.md"
mkdir -p "$out"
archive=$(npm pack --loglevel error --offline --no-update-notifier --cache "$stage/cache" --pack-destination "$out" \
    "$stage/package")
echo "npm.sh: built $out/$archive"
