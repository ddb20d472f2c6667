#!/usr/bin/env bash
# Installs the official Python client of XAPI, pinned by version and hash, into a directory below the one that is named
# (target/tmp), and prints the path of the Python that has it. An existing installation is reused. Tests drive it against the simulator.
set -euo pipefail
cd "$(dirname "$0")/../.."

requirements=chaos-tests/xapi-sim/tests/python_client/requirements.txt
place=${1:?name a directory for the virtual environment}/xenapi-client

if ! cmp -s "$requirements" "$place/requirements.txt"; then
    rm -rf "$place"
    mkdir -p "$(dirname "$place")"
    fresh=$(mktemp -d "$place.XXXXXX")
    trap 'rm -rf "$fresh"' EXIT
    python3 -m venv "$fresh" >&2
    "$fresh/bin/python" -m pip install --quiet --disable-pip-version-check --no-deps --require-hashes \
        --requirement "$requirements" >&2
    "$fresh/bin/python" -c 'import XenAPI' >&2
    cp "$requirements" "$fresh/requirements.txt"
    # The files in use contain no absolute paths, so the directory can be moved.
    mv -T "$fresh" "$place"
fi
echo "$place/bin/python"
