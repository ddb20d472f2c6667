# The site of a gateway. Hosts a and b have VLAN 120 on their bridge br1, and this machine is on that VLAN.
# shellcheck shell=bash

create_site() {
    modprobe 8021q
    ip link add name site address 02:00:00:00:01:20 up type bridge
    ip link add link site name office mtu 1400 up type vlan id 120
    ip address add 192.168.101.254/24 dev office
    join_site a
    join_site b
}

join_site() {
    ip link add name "site-$1" master site up type veth peer name eth1 netns "$1"
    at "$1" "ip link set eth1 up; ovs-vsctl --may-exist add-br br1 -- --may-exist add-port br1 eth1"
}

# office_reaches NUMBER: whether the VM of the first network on that host answers the VLAN.
office_reaches() { ping -c 1 -W 1 "192.168.101.$1" >/dev/null; }
