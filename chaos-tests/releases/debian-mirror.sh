#!/usr/bin/env bash
# Prints the first mirror that has a Debian release: DEBIAN_MIRROR, Debian's own, or its archive of old releases.
set -euo pipefail

release=${1:?usage: debian-mirror.sh RELEASE}
mirrors=(${DEBIAN_MIRROR:+"$DEBIAN_MIRROR"} http://deb.debian.org/debian http://archive.debian.org/debian)
for mirror in "${mirrors[@]}"; do
    if curl --fail --silent --location --retry 3 --max-time 60 --output /dev/null "$mirror/dists/$release/InRelease"; then
        echo "$mirror"
        exit
    fi
done
echo "debian-mirror.sh: release $release is on none of ${mirrors[*]}; set DEBIAN_MIRROR" >&2
exit 1
