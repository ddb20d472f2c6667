"""The DHCP clients of dhcp.sh, on the ports v1, v2, ... of one host.

usage: dhcp_clients.py new|known|flood ROUND HOST PORTS UNIX_TIME

`new` and `known` start all clients at that time, and print the milliseconds until the last has its address. `new` first
tells the switch their MAC addresses. `flood` sends requests from the first port until that time.
"""

import contextlib
import ctypes
import socket
import struct
import subprocess
import sys
import time

DISCOVER, OFFER, REQUEST, ACK = 1, 2, 3, 5
# Real clients wait for 1 to 4 s.
RETRY_S = 1.0
LIMIT_S = 120
IPV4 = 0x0800
SO_ATTACH_FILTER = 26
# Passes only frames to UDP port 68, so that the requests of other clients fill no buffer.
ANSWERS_ONLY = [(0x28, 0, 0, 36), (0x15, 0, 1, 68), (0x06, 0, 0, 2000), (0x06, 0, 0, 0)]


def main() -> None:
    mode = sys.argv[1]
    round_, host, count, at = map(int, sys.argv[2:])
    macs = {f"v{port}": struct.pack("!BBBBH", 2, 0x77, round_, host, port) for port in range(1, count + 1)}
    link = open_link()
    if mode == "flood":
        discover = frame(macs["v1"], b"")
        while time.time() < at:
            send(link, "v1", discover)
        return
    time.sleep(max(0.0, at - time.time()))
    if mode == "new":
        rows = [f'set Interface {port} external_ids:attached-mac="{mac.hex(":")}"' for port, mac in macs.items()]
        subprocess.run(["ovs-vsctl", "--no-wait", *" -- ".join(rows).split()], check=True)
    while macs:
        assert time.time() < at + LIMIT_S, f"{len(macs)} clients have no address"
        ask(link, macs)
    print(round(1000 * (time.time() - at)))


def open_link() -> socket.socket:
    link = socket.socket(socket.AF_PACKET, socket.SOCK_RAW, socket.htons(IPV4))
    program = ctypes.create_string_buffer(b"".join(struct.pack("HBBI", *step) for step in ANSWERS_ONLY))
    link.setsockopt(socket.SOL_SOCKET, SO_ATTACH_FILTER, struct.pack("HL", len(ANSWERS_ONLY), ctypes.addressof(program)))
    link.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 4 << 20)
    return link


def ask(link: socket.socket, macs: dict[str, bytes]) -> None:
    """Lets all clients ask once, and removes those that get an address."""
    for port, mac in macs.items():
        send(link, port, frame(mac, b""))
    end = time.monotonic() + RETRY_S
    with contextlib.suppress(TimeoutError):
        while macs and (left := end - time.monotonic()) > 0:
            link.settimeout(left)
            answer, (port, *_) = link.recvfrom(2000)
            if answer[70:76] != macs.get(port):
                continue
            # Both servers begin the options with the kind of the message, and then their own address.
            kind, server = answer[284], answer[285:291]
            if kind == OFFER:
                send(link, port, frame(macs[port], bytes([50, 4]) + answer[58:62] + server))
            elif kind == ACK:
                del macs[port]


def send(link: socket.socket, port: str, data: bytes) -> None:
    with contextlib.suppress(OSError):
        link.sendto(data, (port, IPV4))


def frame(mac: bytes, choice: bytes) -> bytes:
    """A request with the options of `choice`, or a discover without any."""
    options = bytes([99, 130, 83, 99, 53, 1, REQUEST if choice else DISCOVER]) + choice + b"\xff"
    message = (bytes([1, 1, 6, 0]) + mac[2:] + bytes(20) + mac + bytes(202) + options).ljust(300, b"\0")
    # All messages have 300 bytes, so the IP and UDP headers are constant.
    headers = bytes.fromhex("0800 4500 0148 0000 0000 4011 79a6 00000000 ffffffff 0044 0043 0134 0000")
    return b"\xff" * 6 + mac + headers + message


main()
