"""Tests a subnet on the kernel datapath, with BusyBox's DHCP client. `web` and `db` start in different pools."""

import contextlib
import socket
import threading
import time

from guests import Guest, shell, until

BYTES = 10_000_000
# The documented limit of a port, and its burst.
REQUESTS_PER_S, BURST = 8, 4
web, db = Guest("web", 1, "b"), Guest("db", 2, "c")


def main() -> None:
    for guest in web, db:
        boot(guest)
    transfer(80)
    print(f"{web.ip} sent 10 MB to {db.ip}, with the address and the MTU from DHCP")

    before = db.ip
    db.migrate("a")
    boot(db)
    assert db.ip == before
    transfer(81)
    print("a VM has the same address after a migration to another pool")

    shell("asterctl firewall set red --mode enforce --default deny --assigned-addresses on --yes --wait committed")
    shell(f"asterctl firewall allow red up --from mac:{web.mac} --to {db.ip} --yes --wait verified --wait-timeout 120s")
    flood()

    shell("pkill -KILL -f 'lib/[a]sterismd'")
    shell("at b /usr/share/openvswitch/scripts/ovs-ctl --no-ovsdb-server --no-monitor restart")
    until("VMs reach each other without a controller", lambda: web.reaches(db))
    assert "controller(meter_id=" in shell("at b ovs-ofctl -O OpenFlow14 dump-flows ast1")
    assert not db.reaches(web)
    print("ovs-ctl restarts a switch without a controller: VMs keep their addresses and their rules")
    shell("start_controller 1")
    until("the network is verified", lambda: shell("asterctl verify red >&2 && echo yes || true"))
    flood()


def boot(guest: Guest) -> None:
    """The guest starts without an address, and with an MTU that is too large."""
    name = guest.name
    shell(f"""ip -n {name} address flush dev eth0; ip -n {name} link set eth0 mtu 1500
        ip -n {guest.host} link set {name} mtu 1446
        ip netns exec {name} udhcpc --foreground --quit --now --retries 20 --interface eth0""")
    shown = shell(f"ip -n {name} -4 address show eth0")
    assert "mtu 1446" in shown, shown
    guest.ip = shown.split("inet ")[1].split("/")[0]
    assert f"{guest.ip}\t{name}.red" in shell("asterctl vm list -o hosts")


def transfer(port: int) -> None:
    until("the VMs reach each other", lambda: web.reaches(db))
    client, server = web.connect(db, port)
    with client, server:
        for end in client, server:
            end.settimeout(120)
        threading.Thread(target=client.sendall, args=(bytes(BYTES),)).start()
        with server.makefile("rb") as stream:
            assert len(stream.read(BYTES)) == BYTES


def flood() -> None:
    """The kernel must drop the excess itself, so that the switch's daemon does not see it."""
    mac = bytes.fromhex(web.mac.replace(":", ""))
    message = bytes([1, 1, 6]) + bytes(25) + mac + bytes(202) + bytes([99, 130, 83, 99, 53, 1, 1, 255])
    with web.udp(68) as client:
        client.setsockopt(socket.SOL_SOCKET, socket.SO_BROADCAST, 1)
        client.sendto(message, ("192.168.7.255", 67))
        client.recv(2000)
        began, misses, sent, answers = time.monotonic(), cache_misses(), 0, 0
        while time.monotonic() < began + 5:
            client.sendto(message, ("192.168.7.255", 67))
            sent += 1
        seconds, misses = time.monotonic() - began, cache_misses() - misses
        with contextlib.suppress(TimeoutError):
            while client.recv(2000):
                answers += 1
    print(f"a guest sent {sent} requests in {seconds:.0f} s: {answers} answers, {misses} cache misses")
    assert 0 < answers <= REQUESTS_PER_S * (seconds + 1) + BURST and misses < sent / 10


def cache_misses() -> int:
    return int(shell(f"at {web.host} ovs-appctl dpctl/show").split("missed:")[1].split()[0])


main()
