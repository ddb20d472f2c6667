#!/usr/bin/env bash
# Installs pinned clients for the tests of the HTTP API, once: chaos-tests/lab/http-clients.sh DIR python|opentofu
# They go to DIR/http-python (from PyPI) and DIR/http-opentofu (from conda-forge, with micromamba).
set -euo pipefail
cd "$(dirname "$0")/../.."

kind=${2:?usage: http-clients.sh DIR python|opentofu}
mkdir -p "$1"
place=$(realpath "$1")/http-$kind
pins=chaos-tests/lab/tests/http_clients/$kind.txt

exec 9>"$place.lock"
flock 9
# Installed programs contain their own path, so they stop working when the directory is moved.
stamp=$(echo "$place"; cat "$pins")
[ ! -f "$place/stamp" ] || [ "$(<"$place/stamp")" != "$stamp" ] || exit 0
rm -rf "$place"
case $kind in
python)
    python3 -m venv "$place"
    "$place/bin/pip" install --quiet --disable-pip-version-check --no-deps --only-binary :all: --requirement "$pins"
    ;;
opentofu)
    micromamba create --quiet --yes --prefix "$place" --override-channels --channel conda-forge --file "$pins"
    # The package files the provider under another namespace than the registry does.
    mkdir -p "$place/mirror/registry.opentofu.org"
    cp -rl "$place/plugins/registry.terraform.io/hashicorp" "$place/mirror/registry.opentofu.org/mastercard"
    ;;
esac
echo "$stamp" >"$place/stamp"
