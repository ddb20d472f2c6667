#!/bin/sh
# guest.sh CLIENT SPEED: runs a DHCP client on eth0, with a clock that is SPEED times as fast. It gets its own /etc, /run
# and /var/lib, so it changes no file of this machine. The caller provides the namespaces.
PATH=$PATH:/usr/sbin:/sbin
mount -t tmpfs none /run
cp -a /etc /run/etc 2>/dev/null || true
mount --bind /run/etc /etc
mount -t tmpfs none /var/lib
# With a writable /sys, systemd-networkd would wait for udev.
mount -t sysfs -o ro none /sys
mkdir -p /var/lib/dhcp /var/lib/dhcpcd /run/systemd
rm -rf /etc/resolv.conf /etc/machine-id /etc/systemd/network
mkdir -p /etc/systemd/network
touch /etc/resolv.conf
echo abababababababababababababababab >/etc/machine-id
# A user namespace may have no user but root.
printf '%s\n' root:x:0:0::/:/bin/sh systemd-network:x:0:0::/:/bin/false >/etc/passwd

clock=
if [ "$2" != 1 ]; then
    mount -t tmpfs none /dev/shm
    # libfaketime takes the deadline of each timer for a date, so the other clocks must show the date too. They
    # must not be ahead: a timer would then fire early, and systemd-networkd would not set it again.
    offset=$(awk -v date="$(date +%s.%N)" '{ printf "%d", date - $1 - 0.02 }' /proc/uptime)
    clock="unshare --time --monotonic $offset --boottime $offset --fork"
    clock="$clock env LD_PRELOAD=$(echo /usr/lib/*/faketime/libfaketime.so.1)"
    export FAKETIME="+0 x$2"
fi

case $1 in
    dhclient) exec $clock dhclient -d eth0 ;;
    udhcpc) exec udhcpc -f -i eth0 ;;
    dhcpcd) exec $clock dhcpcd -4 -B eth0 ;;
    networkd)
        printf '%s\n' '[Match]' Name=eth0 '[Network]' DHCP=ipv4 '[DHCPv4]' UseMTU=yes >/etc/systemd/network/eth0.network
        exec $clock /lib/systemd/systemd-networkd
        ;;
esac
