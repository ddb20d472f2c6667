"""TCP transfers of two seconds between two VMs, for the benchmarks of a sick center.

transfers.py serve                  receives them
transfers.py rate ADDRESS           prints the median of three, in Mbit/s
transfers.py recover ADDRESS RATE   repeats them until one reaches 0.8 of the rate; prints the median rate
                                    until then, the last rate, and the seconds until the last one began
"""

import contextlib
import socket
import socketserver
import statistics
import struct
import sys
import time

PORT = 5201
SECONDS = 2
PATIENCE = 120
BLOCK = bytes(1 << 16)
# The place of `tcpi_bytes_acked` in Linux's `struct tcp_info`.
BYTES_ACKED = struct.Struct("120xQ")


class Sink(socketserver.BaseRequestHandler):
    def handle(self) -> None:
        with contextlib.suppress(OSError):
            while self.request.recv(len(BLOCK)):
                pass


def transfer(address: str) -> float:
    end = time.monotonic() + SECONDS
    with socket.socket() as stream:
        # Linux's default. BBR hardly reacts to loss.
        stream.setsockopt(socket.IPPROTO_TCP, socket.TCP_CONGESTION, b"cubic")
        # Unsent data must not compete with the next transfer.
        stream.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
        stream.settimeout(SECONDS)
        with contextlib.suppress(OSError):
            stream.connect((address, PORT))
            while (left := end - time.monotonic()) > 0:
                stream.settimeout(left)
                stream.send(BLOCK)
        time.sleep(max(0, end - time.monotonic()))
        (acked,) = BYTES_ACKED.unpack(stream.getsockopt(socket.IPPROTO_TCP, socket.TCP_INFO, BYTES_ACKED.size))
    return float(acked) * 8 / SECONDS / 1e6


def recover(address: str, rate: float) -> None:
    began = time.monotonic()
    slow: list[float] = []
    while True:
        waited = time.monotonic() - began
        last = transfer(address)
        if last >= 0.8 * rate or waited > PATIENCE:
            print(f"{statistics.median(slow or [last]):.1f} {last:.1f} {waited:.0f}")
            return
        slow.append(last)


match sys.argv[1:]:
    case ["serve"]:
        socketserver.ThreadingTCPServer(("", PORT), Sink).serve_forever()
    case ["rate", server]:
        print(f"{statistics.median(transfer(server) for _ in range(3)):.1f}")
    case ["recover", server, before]:
        recover(server, float(before))
    case _:
        sys.exit(__doc__)
