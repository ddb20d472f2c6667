#!/bin/sh
# Runs libvirtd on a host of the laboratory. Start it in a mount namespace of its own: it replaces libvirt's
# directories with empty ones, so that the machine's libvirt is not touched.
set -eu
for dir in /etc/libvirt /var/lib /var/log /var/cache /sys/fs/cgroup; do
    mount -t tmpfs libvirt $dir
done
# libvirt looks up its default user before it reads its configuration.
printf '%s:x:0:0::/:/bin/sh\n' root libvirt-qemu >/etc/libvirt/passwd
printf '%s:x:0:\n' root libvirt-qemu kvm >/etc/libvirt/group
mount --bind /etc/libvirt/passwd /etc/passwd
mount --bind /etc/libvirt/group /etc/group
echo 'auth_unix_rw = "none"' >/etc/libvirt/libvirtd.conf
# The id -1 keeps the current user: a user namespace has no other.
cat >/etc/libvirt/qemu.conf <<END
user = "+4294967295"
group = "+4294967295"
dynamic_ownership = 0
remember_owner = 0
security_driver = "none"
stdio_handler = "file"
cgroup_controllers = []
namespaces = []
END
exec libvirtd
