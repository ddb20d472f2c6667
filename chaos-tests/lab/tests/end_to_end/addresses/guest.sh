#!/bin/sh
# guest.sh CLIENT: runs a DHCP client on eth0. It gets its own /etc, /run and /var/lib, so it changes no file of this
# machine. The caller provides the namespaces.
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

case $1 in
    dhclient) exec dhclient -d eth0 ;;
    udhcpc) exec udhcpc -f -i eth0 ;;
    dhcpcd) exec dhcpcd -4 -B eth0 ;;
    networkd)
        printf '%s\n' '[Match]' Name=eth0 '[Network]' DHCP=ipv4 '[DHCPv4]' UseMTU=yes >/etc/systemd/network/eth0.network
        exec /lib/systemd/systemd-networkd
        ;;
esac
