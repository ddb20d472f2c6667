#!/bin/bash
# Four hosts on one underlay, with nothing in their databases yet.
set -euo pipefail
. /setting/hosts.sh
install -m 755 /setting/systemctl /usr/sbin/

underlay
number=0
for name in a b c d; do
    number=$((number + 1))
    host $name $number &
done
for name in a b c d; do
    until [ -e /tmp/hosts/$name/ready ]; do sleep 0.5; done
done
