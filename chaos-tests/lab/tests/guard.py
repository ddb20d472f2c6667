"""guard.py RULES: sends tunnel packets through the guard of a host without IPsec."""

import socket
import subprocess
import sys
from contextlib import suppress
from pathlib import Path

MARK = 0xA57E
GRE = 47
PORTS = (4789, 6081, 0)
ENCRYPTED, OTHER_DIRECTION, PLAIN = 0xB01234, 0xC01234, 0x701235


def open_socket(address: str, port: int) -> socket.socket:
    """Open a UDP socket, or one for GRE if the port is 0."""
    family = socket.AF_INET6 if ":" in address else socket.AF_INET
    return socket.socket(family, socket.SOCK_DGRAM) if port else socket.socket(family, socket.SOCK_RAW, GRE)


def packets(port: int, key: int) -> list[bytes]:
    """List the forms in which a tunnel accepts this key. Open vSwitch sends the first."""
    if port:
        return [b"\x08\0\0\0" + key.to_bytes(3, "big") + bytes(20)]
    return [start + key.to_bytes(4, "big") + bytes(20) for start in (b"\x20\0eX", b"\xa0\0eX\0\0\0\0")]


def send(source: str, target: str, port: int, packet: bytes, mark: int = 0) -> None:
    """Send a packet. The guard refuses one with its mark."""
    with open_socket(source, port) as sender, suppress(PermissionError):
        sender.setsockopt(socket.SOL_SOCKET, socket.SO_MARK, mark)
        sender.bind((source, 0))
        sender.sendto(packet, (target, port))


def arrivals(own: str, peer: str, port: int, key: int) -> set[bool]:
    """Tell for each form of the peer's packets whether it arrives."""
    found = set()
    with open_socket(own, port) as receiver:
        receiver.bind((own, port))
        receiver.settimeout(0.2)
        for packet in packets(port, key):
            send(peer, own, port, packet)
            try:
                found.add(bool(receiver.recv(99)))
            except TimeoutError:
                found.add(False)
    return found


def check(own: str, peer: str, port: int) -> None:
    """Encrypt a tunnel, and end that."""
    outgoing = packets(port, ENCRYPTED)[0]
    send(own, peer, port, outgoing, MARK)
    found = [arrivals(own, peer, port, key) for key in (ENCRYPTED, OTHER_DIRECTION, PLAIN)]
    # Test packets have one key for all types of tunnels, of which only some may be encrypted.
    found.append({it for other in PORTS if other != port for it in arrivals(own, peer, other, ENCRYPTED)})
    send(own, peer, port, outgoing)
    found.append(arrivals(own, peer, port, ENCRYPTED))
    if found != [{False}, {False}, {True}, {True}, {True}]:
        sys.exit(f"from {peer} to port {port}: {found}")


def main() -> None:
    """Check each type of tunnel with both versions of IP."""
    if not Path("/run/asterism-lab.sandbox").exists():
        sys.exit("guard.py runs only in the laboratory's sandbox")
    pairs = [("192.0.2.1", "192.0.2.2"), ("2001:db8::1", "2001:db8::2")]
    setup = "link set lo up\n" + "".join(f"address add {it} dev lo nodad\n" for pair in pairs for it in pair)
    subprocess.run(["ip", "-batch", "-"], input=setup, text=True, check=True)
    subprocess.run(["nft", "-f", sys.argv[1]], check=True)
    for own, peer in pairs:
        for port in PORTS:
            check(own, peer, port)
    subprocess.run(["nft", "list", "ruleset"], check=True)


main()
